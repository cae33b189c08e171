//! The options of a hunt, and the scenario that it draws its runs from.

mod first_seed;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use testimony_engine::hunt::{Debt, Hunt, Promises};
use testimony_engine::plan::Choices;
use testimony_engine::{FaultKind, LabKind, NodeSource, Plan, PlanError, Scenario, TargetInfo};
use testimony_sim::Simulator;
use xxhash_rust::xxh64::xxh64;

use crate::answer::NextStep;
use crate::campaign::account::debts::Debts;
use crate::campaign::races::{self, SAMPLE_STEPS};
use crate::campaign::schedule::shard::Shard;
use crate::campaign::subject::Variety;
use crate::campaign::views::files::ResultFiles;
use crate::files::runs::{Runs, Storage};
use crate::running::planning::{self, Overrides};
use crate::running::runner::Runner;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

/// The steps of a sample take one part in this many of a hunt's time. With 170,000 steps, a hunt
/// of two minutes may miss the race of `examples/races/tokio-lock`.
const SAMPLE_SHARE: u32 = 7;
/// A shorter hunt takes no sample.
const SAMPLED_HUNT_MIN: Duration = Duration::from_secs(60);
/// How many steps of a sample each run of a hunt pays for.
const STEPS_PER_RUN: u64 = 7_500;
/// A smaller sample would not cover one request of each kind.
const SAMPLE_STEPS_MIN: u64 = 150_000;

/// The options of a hunt. Those without a comment are explained in `testimony hunt --help`.
#[derive(Clone, Copy)]
pub(crate) struct HuntOptions<'a> {
    pub(crate) variety: Variety,
    /// No run begins after this time.
    pub(crate) duration: Option<Duration>,
    /// How many seeds to run, over all shards.
    pub(crate) runs: Option<u64>,
    /// Whether `--seeds` names the very seeds to run.
    pub(crate) has_seed_range: bool,
    /// The judged seeds that a pass needs if the time ends the hunt, unless the scenario says.
    pub(crate) floor: u64,
    pub(crate) keep_going: bool,
    pub(crate) shrinking: Shrinking,
    pub(crate) no_regressions: bool,
    /// Whether a Rust test only repeats one of its seeds, which cannot pay the debts of all.
    pub(crate) is_replay: bool,
    pub(crate) no_audit: bool,
    pub(crate) jobs: Option<u16>,
    pub(crate) shard: Option<Shard>,
    pub(crate) earlier: &'a [PathBuf],
    /// Whether other hunts write into the same folder at the same time, as a crate's tests do.
    pub(crate) shares_folder: bool,
    pub(crate) overrides: &'a Overrides,
    pub(crate) storage: &'a Storage,
    pub(crate) limits: &'a Limits,
    pub(crate) simulator: Simulator,
}

/// Whether a hunt shrinks its first finding, and for how long.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Shrinking {
    Never,
    /// In what is left of the hunt's time.
    InTimeLeft,
    /// Within this many simulated events, unless the finding is that of a regression, which is
    /// small already.
    WithinEvents(u64),
}

/// A scenario in the lab that was chosen for it.
pub(crate) struct HuntSetup<'a> {
    pub(crate) options: HuntOptions<'a>,
    pub(crate) lab: LabKind,
    pub(crate) hunt: Hunt,
    /// The scenario's base plan, before the hunt randomizes anything.
    pub(crate) usual: Plan,
    /// The settings that a hunt might vary, with their values in the base plan.
    pub(super) usual_settings: BTreeMap<String, String>,
    /// The first seed, if the command line or the scenario gives one.
    pub(crate) first_seed: Option<u64>,
    pub(crate) scenario: Option<PathBuf>,
    /// Whether the hunt also makes some runs in real time, as it does when it chose the virtual lab
    /// itself.
    pub(crate) adds_real_time_runs: bool,
    /// For each stronger lab that the hunt could not use, a sentence with the reason, the lost
    /// coverage and the remedy.
    pub(crate) lab_fallback_warnings: Vec<String>,
    /// The command that goes on after a pass. The hunt adds the seed at which it has stopped.
    pub(crate) follow_up_command: Option<NextStep>,
    unused_keys: Vec<String>,
    draft: Scenario,
}

impl<'a> HuntOptions<'a> {
    /// A runner that records the hunt's runs.
    pub(crate) fn runner(&self) -> Runner<'a> {
        Runner {
            announces: false,
            simulator: self.simulator,
            ..Runner::new(Runs::new(self.storage), self.limits)
        }
    }
}

impl<'a> HuntSetup<'a> {
    /// Prepares a hunt: a search for bugs that runs random variations of the test plan `draft`.
    /// `setting_choices` lists the values to try for the target's settings.
    pub(crate) fn new(
        options: HuntOptions<'a>,
        scenario_path: Option<PathBuf>,
        mut draft: Scenario,
        mut target: TargetInfo,
        setting_choices: Choices,
    ) -> Result<Self, Failure> {
        // Make this a blind test: the search gets no hints about the target's planted bugs.
        Hunt::blind(&mut target);

        // Each run gets a seed of its own, so take the user's seed out and leave a placeholder.
        let first_seed = draft.seed.replace(0);

        // Resolve the unvaried plan first, so that a mistake in the file is reported with its line.
        let resolved = planning::resolved(draft.clone(), &target, scenario_path.as_deref())?;
        let base_plan = planning::overridden(resolved, options.overrides)?;
        planning::require_faults(&draft, &base_plan, &target)?;

        // Keep all variations in the base plan's test environment (lab).
        draft.lab = Some(base_plan.lab.clone());
        let hunt = Hunt::new(draft.clone(), target, setting_choices)?;

        Ok(HuntSetup {
            options,
            lab: base_plan.lab_kind(),
            // These are warnings about configuration keys without effect. They cover only the keys
            // of other labs, because a variation may use those of another workload.
            unused_keys: base_plan.keys_of_other_labs(&draft),

            // The usual values are those that a run has before anything is varied.
            usual_settings: hunt.settings_in(&base_plan),
            usual: base_plan,

            hunt,
            draft,
            first_seed,
            scenario: scenario_path,

            // The caller fills these in once it has settled on a lab.
            adds_real_time_runs: false,
            lab_fallback_warnings: Vec::new(),
            follow_up_command: None,
        })
    }

    /// Tells the hunt what its target promises, and what a simulated protocol declares.
    pub(crate) fn set_promises(&mut self, mut promises: Promises) {
        if self.lab.is_simulated() {
            let declared = self.options.simulator.guarantees(&self.usual);
            promises.guards_member_changes = declared.guards_its_changes();
        }
        self.hunt.set_promises(promises);
    }

    pub(crate) fn announce(&self) {
        for sentence in &self.unused_keys {
            console::warn(sentence);
        }
        let file = self.scenario.as_ref();
        let file = file.map_or_else(String::new, |path| format!(" ({})", path.display()));
        let name = self.usual.system_name();
        let lab = self.lab;
        let system = self.unnamed_scenario().unwrap_or(format!("{name}{file}"));
        console::progress(&format!("hunting {system} in the {lab} lab"));
    }

    /// Says which stronger labs the hunt could not use.
    pub(crate) fn warn_of_weaker_lab(&self) {
        for sentence in &self.lab_fallback_warnings {
            console::warn(sentence);
        }
    }

    /// What the hunt owes before its first run.
    pub(super) fn debts(&self) -> Debts {
        let mut debts = Debts {
            floor: self.options.floor,
            ..Debts::default()
        };
        if self.options.variety == Variety::Drawn {
            debts.owed = self.hunt.debts();
            debts.at_least = self.hunt.minimums().clone();
            debts.requires_failover = self.hunt.requires_failover();
        }

        // `--set` gives a variable one value in all runs, in place of its list.
        let assignments = self.options.overrides.variables.iter();
        for (set, _) in assignments.filter_map(|assignment| assignment.split_once('=')) {
            debts
                .owed
                .retain(|debt| !matches!(debt, Debt::Value { name, .. } if name == set));
        }
        debts
    }

    /// The scenario's file name, if it describes a system and gives that no name.
    pub(super) fn unnamed_scenario(&self) -> Option<String> {
        if self.usual.system.is_none() || self.usual.keys.name.is_some() {
            return None;
        }
        Some(self.scenario.as_ref()?.file_name()?.display().to_string())
    }

    /// Where the hunt keeps its results and its page. Plain seeds have neither.
    pub(super) fn claim_result_files(&self) -> Result<ResultFiles, Failure> {
        let out = &self.options.storage.out;
        if self.options.variety == Variety::Seeds {
            return Ok(ResultFiles::default());
        }
        if !self.options.shares_folder {
            return ResultFiles::claim_for_hunt(out, self.options.shard);
        }
        let hash = xxh64(self.usual.to_toml().as_bytes(), 0) >> u32::BITS;
        ResultFiles::claim_with_page(out, &format!("hunt-{hash:08x}.json"))
    }

    /// Whether the runs are in real time, and can go on at once without disturbing each other.
    /// Outside of namespaces, a user's servers may have fixed ports.
    pub(super) fn can_share_real_time(&self) -> bool {
        let lab = self.lab.row();
        let is_apart = lab.has_addresses || self.usual.system.is_none();
        !lab.repeatable && lab.nodes == NodeSource::Started && is_apart
    }

    /// The most instructions that the hunt single-steps, to find places for breakpoints. It is 0 if
    /// the hunt is too short for a useful sample.
    pub(super) fn sample_steps(&self) -> u64 {
        let options = self.options;
        let steps = match options.runs {
            Some(runs) => runs.saturating_mul(STEPS_PER_RUN).min(SAMPLE_STEPS),
            None => SAMPLE_STEPS,
        };
        let has_time = options.duration.is_none_or(|time| time >= SAMPLED_HUNT_MIN);
        let is_useful = has_time && steps >= SAMPLE_STEPS_MIN && races::may_deal(&self.usual);
        if is_useful { steps } else { 0 }
    }

    /// The real time that those steps may take.
    pub(super) fn sample_time(&self) -> Option<Duration> {
        let share = self.options.duration? / SAMPLE_SHARE;
        Some(Duration::from_secs(share.as_secs()))
    }

    /// The keys that the scenario sets, and that a hunt would otherwise randomize.
    pub(super) fn fixed_keys(&self) -> impl Iterator<Item = &'static str> {
        let draft = &self.draft;
        let keys = [
            ("clients", draft.clients.is_some()),
            ("nemesis", draft.nemesis.is_some()),
            ("nodes", draft.nodes.is_some()),
            ("rate", draft.rate.is_some()),
            ("time", draft.time.is_some()),
            ("workload", draft.workload.is_some()),
        ];
        keys.into_iter()
            .filter_map(|(key, is_set)| is_set.then_some(key))
    }

    /// The draft of the plan for one seed.
    pub(crate) fn draft(&self, seed: u64) -> Result<Scenario, PlanError> {
        match self.options.variety {
            Variety::Drawn => self.hunt.draft(seed),
            Variety::Seeds => Ok(Scenario {
                seed: Some(seed),
                ..self.draft.clone()
            }),
        }
    }

    /// The plan of one of the hunt's drafts.
    pub(crate) fn plan(&self, scenario: Scenario) -> Result<Plan, Failure> {
        let plan = planning::resolved(scenario, self.hunt.target(), self.scenario.as_deref())?;
        let mut plan = planning::overridden(plan, self.options.overrides)?;
        if !self.lab.is_simulated() {
            return Ok(plan);
        }

        // Whether a protocol relies on its clocks may depend on the settings that were drawn.
        let declared = self.options.simulator.guarantees(&plan);
        if declared.relies_on_clocks() && !self.names_clock_skew() {
            plan.injections
                .retain(|fault| fault.kind != FaultKind::ClockSkew);
        }

        let events = Hunt::events_max(&plan);
        plan.keys.sim.audit &= !self.options.no_audit;
        plan.keys.sim.events.get_or_insert(events);
        Ok(plan)
    }

    /// Whether the scenario itself asks for wrong clocks.
    fn names_clock_skew(&self) -> bool {
        let nemesis = self.draft.nemesis.as_ref();
        let kinds = nemesis.and_then(|nemesis| nemesis.kinds.as_ref());
        self.draft.injections.is_some()
            || kinds.is_some_and(|kinds| kinds.contains(&FaultKind::ClockSkew))
    }
}
