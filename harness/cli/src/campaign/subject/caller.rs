//! Phrases hints in the caller's terms: command-line options, or the methods of a Rust test.

use std::time::Duration;

use testimony_engine::Plan;
use testimony_sim::Simulator;

/// The variable that has a Rust test run one seed.
pub(crate) const SEED: &str = "TESTIMONY_SEED";

/// Whether the command line or a Rust test started the runs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Caller {
    #[default]
    Command,
    RustTest,
}

impl Caller {
    pub(crate) fn of(plan: &Plan) -> Self {
        if plan.target == Simulator::OWN_TARGET {
            Caller::RustTest
        } else {
            Caller::Command
        }
    }

    pub(crate) fn duration_option(self) -> &'static str {
        match self {
            Caller::Command => "--for",
            Caller::RustTest => "`.duration(..)`",
        }
    }

    /// What to do if the runs need this `time`, which is in whole minutes.
    pub(crate) fn how_to_run_for(self, time: Duration) -> String {
        let minutes = time.as_secs() / 60;
        match self {
            Caller::Command => format!("at this pace, that takes --for {minutes}m"),
            Caller::RustTest => format!(
                "give a `.duration(..)` of {minutes} min, set `opt-level = 2` under \
                 `[profile.test]`, or ask for fewer `.runs(..)`"
            ),
        }
    }

    pub(crate) fn option_for_seed(self, seed: u64) -> String {
        let seeds = format!("{seed}..{}", seed.saturating_add(1));
        match self {
            Caller::Command => format!("--seeds {seeds}"),
            Caller::RustTest => format!("`.seeds({seeds})`"),
        }
    }

    pub(crate) fn how_to_vary(self) -> &'static str {
        match self {
            Caller::Command => "`testimony manual hunt` says how to let them vary",
            Caller::RustTest => {
                "a hunt draws the keys that `.scenario(..)` leaves out, and the settings that its \
                 `hunt.settings` lists"
            }
        }
    }

    pub(crate) fn how_to_shrink_longer(self) -> &'static str {
        match self {
            Caller::Command => "shrink --tries, --within",
            Caller::RustTest => "`testimony::shrink` with a long `.duration(..)`",
        }
    }
}
