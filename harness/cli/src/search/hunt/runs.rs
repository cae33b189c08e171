//! Makes the single runs of a hunt: within its time, and without faults that cannot take effect.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use testimony_engine::{Draft, FaultKind, RunSpec};
use testimony_report::RunOutcome;

use super::setup::{HuntOptions, HuntSetup};
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::RunId;
use crate::campaign::sweep::Sweep;
use crate::campaign::workers::{GRACE, Urge, Workers};
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;

/// How long the other runs may go on after the finding that stops a hunt. One of them may be about
/// to show another cause, but a long one would keep the report waiting for minutes.
const AFTER_FINDING: Duration = Duration::from_secs(30);

pub(super) struct HuntRuns<'a> {
    workers: Workers<'a>,
    watch: Stopwatch,
    /// When the hunt's time, with its grace, is over.
    time_limit: Option<Duration>,
    /// When a finding stopped the hunt.
    stopped_at: OnceLock<Duration>,
    /// Whether each kind of fault that depends on the server has ever taken effect.
    effects: Mutex<BTreeMap<FaultKind, bool>>,
    /// Whether the server has refused a drawn `value_size`.
    refuses_large_values: AtomicBool,
}

impl<'a> HuntRuns<'a> {
    pub(super) fn new(options: HuntOptions<'a>, sweep: &Sweep<'_>) -> Self {
        HuntRuns {
            workers: Workers::apart(options.runner(), None, sweep.jobs),
            watch: sweep.watch,
            time_limit: sweep.duration.map(|it| it.saturating_add(GRACE)),
            stopped_at: OnceLock::new(),
            effects: Mutex::default(),
            refuses_large_values: AtomicBool::new(false),
        }
    }

    /// When the runs in progress have to end.
    fn end(&self) -> Option<Duration> {
        let after_finding = self.stopped_at.get().map(|it| *it + AFTER_FINDING);
        after_finding.into_iter().chain(self.time_limit).min()
    }

    /// Whether a run that began now would be ended at once.
    pub(super) fn is_too_late(&self) -> bool {
        self.end()
            .is_some_and(|it| self.watch.left_of(it).is_zero())
    }

    /// The kinds of faults that the hunt has given up.
    pub(super) fn dropped(&self) -> BTreeSet<FaultKind> {
        let effects = self.effects();
        effects.iter().filter(|it| !it.1).map(|it| *it.0).collect()
    }

    /// Makes a run, and looks past its violations if the scenario knows all of them.
    pub(super) fn perform(
        &self,
        setup: &HuntSetup<'_>,
        id: RunId,
        draft: Draft,
        measures: bool,
    ) -> Result<RunResult, Failure> {
        let mut run = self.judged(setup, id, draft, measures)?;
        let known = |words: &String| setup.hunt.known_causes().iter().find(|it| it.is_in(words));
        if run.violations.iter().all(|it| known(it).is_some())
            && let Some(cause) = run.violations.first().and_then(known)
        {
            (run.known_cause, run.outcome) = (Some(cause.to_string()), RunOutcome::Pass);
        }
        if run.outcome == RunOutcome::Violation && !setup.options.keep_going {
            self.stopped_at
                .get_or_init(|| Duration::from_secs_f64(self.watch.seconds()));
        }
        Ok(run)
    }

    /// A simulated run is recorded only later, if it is kept. Only one that `measures` looks for
    /// its failover.
    fn judged(
        &self,
        setup: &HuntSetup<'_>,
        id: RunId,
        draft: Draft,
        measures: bool,
    ) -> Result<RunResult, Failure> {
        let plan = match setup.plan(draft) {
            Ok(plan) => plan,
            // The draws of this seed gave no possible plan.
            Err(failure) if !measures => return Ok(RunResult::lost(id, failure.to_string())),
            Err(failure) => return Err(failure),
        };
        if setup.lab.is_simulated() {
            return Ok(RunResult::simulated(
                setup.options.simulator,
                id,
                plan,
                setup.options.limits,
                measures,
            ));
        }
        let (dropped, had_faults) = (self.dropped(), !plan.injections.is_empty());
        let mut plan = plan.into_plan();
        plan.injections.retain(|it| !dropped.contains(&it.kind));
        let plan = RunSpec::try_from(plan)?;
        if had_faults && plan.fault_kinds().next().is_none() {
            let why = "none of its faults can take effect on this server";
            return Ok(RunResult::lost(id, why.to_owned()));
        }
        let run = self.on_servers(setup, id, plan)?;
        self.note_effects(&run);
        Ok(run)
    }

    /// A server need not store large values. A run that finds that out is made again without them.
    fn on_servers(
        &self,
        setup: &HuntSetup<'_>,
        id: RunId,
        mut plan: RunSpec,
    ) -> Result<RunResult, Failure> {
        let urge = || Urge::at(self.watch, self.end(), setup.lab);
        let own_size = setup.usual.keys().value_size;
        if plan.keys().value_size != own_size && !self.refuses_large_values.load(Ordering::Relaxed)
        {
            let run = self.workers.perform_until(id, plan.clone(), &urge)?;
            let names_it = run
                .cause
                .as_ref()
                .is_some_and(|it| it.1.contains("`value_size`"));
            if run.outcome != RunOutcome::Broken || !names_it {
                return Ok(run);
            }
            if !self.refuses_large_values.swap(true, Ordering::Relaxed) {
                console::tell(
                    "this server does not store large texts, so the hunt keeps values small",
                );
            }
        }
        plan.change_keys(|keys| keys.value_size = own_size);
        self.workers.perform_until(id, plan, &urge)
    }

    fn note_effects(&self, run: &RunResult) {
        let faults = run.summary.injections.iter();
        let faults =
            faults.filter(|(kind, it)| kind.depends_on_the_server() && it.verified + it.failed > 0);
        for (kind, counts) in faults {
            let mut effects = self.effects();
            if counts.verified == 0 && !effects.contains_key(kind) {
                console::tell(&format!(
                    "{kind} took no effect on this server, so the hunt drops it"
                ));
            }
            *effects.entry(*kind).or_default() |= counts.verified > 0;
        }
    }

    fn effects(&self) -> MutexGuard<'_, BTreeMap<FaultKind, bool>> {
        self.effects.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
