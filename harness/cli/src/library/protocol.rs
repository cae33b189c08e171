//! Describes a user's protocol as a target, and tests whether its runs repeat.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, anyhow};
use testimony_consensus::machine::store::Store;
use testimony_consensus::replica::{Role, Setup};
use testimony_consensus::{NodeId, Replica};
use testimony_engine::{Draft, FaultKind, LabKind, NemesisDraft, RunSpec, TargetInfo};
use testimony_history::Model;
use testimony_sim::{SimOptions, Simulator};

use super::options::Options;
use super::watchdog::Watchdog;
use crate::shell::failure::Failure;

pub(super) const NOT_DETERMINISTIC: &str = "the protocol is not deterministic: two runs of one plan \
    differ, so no finding can be repeated or shrunk. Look for a `HashMap` or `HashSet` that is \
    iterated, random numbers that do not come from `Setup::seed`, a clock other than `now`, a \
    thread or a global variable, also in its dependencies";

/// All that depends on the type of a protocol.
#[derive(Clone, Copy)]
pub(super) struct Protocol {
    pub(super) simulator: Simulator,
    first_role: fn(&Setup) -> Option<Role>,
    watchdog: &'static Watchdog,
}

impl Protocol {
    pub(super) fn of<R: Replica<Machine = Store>>(watchdog: &'static Watchdog) -> Self {
        testimony_sim::keep_panics_quiet();
        Protocol {
            simulator: Simulator::of::<R>().watched_by(watchdog),
            watchdog,
            first_role: |setup| Some(R::start(setup, &R::Disk::default()).ok()?.view().role),
        }
    }

    /// The scenario of the options, and a target that has the mode and the settings which it names.
    pub(super) fn target(self, options: &Options) -> Result<(Draft, TargetInfo), Failure> {
        let draft = Draft::from_toml(&options.scenario).context("the scenario");
        let mut draft = draft.map_err(Failure::usage)?;
        if draft.target.is_some() || draft.system.is_some() {
            let why =
                "the test names the protocol: remove `target` and `[system]` from its scenario";
            return Err(Failure::usage(anyhow!(why)));
        }
        let settings = own_settings(&draft, &options.scenario);
        let nodes = (1..=draft.nodes.unwrap_or(3).clamp(1, 99)).map(|it| NodeId(it.into()));
        let setup = Setup {
            mode: draft.mode.clone(),
            settings: settings.clone(),
            ..Setup::new(NodeId(1), nodes.collect())
        };
        let watched = self.watchdog.follow(None);
        let leaderless = (self.first_role)(&setup) == Some(Role::Peer);
        drop(watched);
        let info = TargetInfo {
            name: Simulator::OWN_TARGET.to_owned(),
            modes: Vec::from_iter(setup.mode),
            labs: vec![LabKind::Sim.to_string()],
            leaderless,
            models: vec![
                Model::Kv,
                Model::CasRegister,
                Model::Register,
                Model::Counter,
                Model::Mutex,
            ],
            faults: faults(leaderless, &options.faults)?,
            beyond: FaultKind::known().collect(),
            settings,
            ..TargetInfo::default()
        };
        draft.target = Some(info.name.clone());
        draft.change_keys(|keys| keys.name = Some(options.name.clone()))?;
        Ok((draft, info))
    }

    /// Whether two runs of the plan give the same answers, states and faults at the same times.
    pub(super) fn repeats(self, plan: &RunSpec) -> Result<bool, Failure> {
        let run = || {
            let run = self.simulator.run(plan, SimOptions::default());
            let it = run
                .map_err(|error| Failure::Broken(error.into()))?
                .simulated;
            Ok::<_, Failure>((it.history, it.status, it.injections))
        };
        Ok(run()? == run()?)
    }
}

/// The `[settings]` of a scenario. Its draft keeps other keys among them.
fn own_settings(draft: &Draft, scenario: &str) -> BTreeMap<String, String> {
    let (written, mut settings) = (
        scenario.parse::<toml::Table>().unwrap_or_default(),
        draft.settings.clone(),
    );
    settings.retain(|name, _| {
        written
            .get("settings")
            .is_some_and(|it| it.get(name).is_some())
    });
    settings
}

/// The faults that ask nothing of a protocol, and the `further` ones.
fn faults(leaderless: bool, further: &str) -> Result<BTreeSet<FaultKind>, Failure> {
    use FaultKind::{IsolateLeader, KillLeader, PauseLeader};
    let mut faults =
        BTreeSet::from_iter(FaultKind::of_crashes().filter(|it| !it.asks_an_operator()));
    faults.retain(|it| !(leaderless && matches!(it, IsolateLeader | KillLeader | PauseLeader)));
    let named = (!further.is_empty()).then(|| NemesisDraft::from_words(further));
    let named = named.transpose().map_err(Failure::usage)?;
    for kind in named.into_iter().flat_map(|it| it.kinds).flatten() {
        if !kind.is_possible_in(LabKind::Sim.name()) {
            return Err(Failure::usage(anyhow!(
                "the simulator has no fault `{kind}`; `testimony manual faults` lists those of each lab"
            )));
        }
        faults.insert(kind);
    }
    Ok(faults)
}
