//! Repeats a hunt's run that had an unexplained symptom, as [`repeats::next`] directs.

use testimony_engine::finding::PATIENCE;
use testimony_engine::proof::Proof;
use testimony_engine::{Plan, Scenario};
use testimony_report::RunOutcome;

use super::evidence;
use super::real_time::RealTimeLab;
use super::runs::HuntRuns;
use super::setup::HuntSetup;
use crate::campaign::account::trials::TrialKind;
use crate::campaign::decision::repeats::{self, Next, Repeat, Settlement};
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{FirstRun, RunId};
use crate::judge::decided_run::proofs::Proofs;
use crate::shell::failure::Failure;
use crate::shell::{console, interrupts};

/// The seed of a hunt's first runs. It is fixed, so that each later seed gives the same plan
/// wherever the hunt begins.
pub(super) const FIRST_RUNS_SEED: u64 = 0;
/// The factor by which the limit of events is raised when a simulation that hit it is repeated.
const MORE_EVENTS: u64 = 4;

impl HuntRuns<'_, '_> {
    /// Repeats a suspicious test run, to learn whether its symptom is a bug or a fluke.
    ///
    /// Returns the first repeat that shows a violation, or else `original` with the conclusion.
    /// `scenario` is the test description from which `original` was planned.
    pub(super) fn repeat_until_settled(
        &self,
        setup: &HuntSetup<'_>,
        scenario: &Scenario,
        mut original: RunResult,
    ) -> Result<RunResult, Failure> {
        // A run's evidence ("proofs") says which of the conditions for a pass it has met.
        let mut evidence_per_run = vec![original.proofs.clone()];
        // Simulated runs are too quick to need progress messages.
        let mut shows_progress = !setup.lab.is_simulated();

        let conclusion = loop {
            let repeat = match self.decide_next_step(setup, &original, &evidence_per_run) {
                Next::Settle(conclusion) => break conclusion,
                Next::Repeat(repeat) => repeat,
            };

            if shows_progress {
                announce_repeat(&original);
            }
            // One message covers a repeat in real time and all those after it.
            if repeat.needs_real_time {
                shows_progress = false;
            }

            let Some(rerun) = self.repeat(setup, scenario, &original, repeat)? else {
                break Settlement::Unsettled;
            };

            // Only one run counts as the result: a repeat with a violation, or else the original.
            if rerun.outcome == RunOutcome::Violation {
                self.record_uncounted_run(TrialKind::Repeat, &original);
                return Ok(rerun);
            }
            self.record_uncounted_run(TrialKind::Repeat, &rerun);

            // Draw no conclusion from a run that may have been cut short.
            if rerun.is_interrupted || self.is_past_deadline() {
                break Settlement::Unsettled;
            }
            evidence_per_run.push(rerun.proofs);
        };

        original.settlement = Some(conclusion);
        Ok(original)
    }

    /// Decides whether to repeat `original` once more. Gives up after the deadline or a Ctrl-C.
    fn decide_next_step(
        &self,
        setup: &HuntSetup<'_>,
        original: &RunResult,
        evidence_per_run: &[Proofs],
    ) -> Next {
        // The run without faults is the baseline for the other runs, and has no baseline itself.
        let is_baseline = original
            .id
            .first_run
            .is_some_and(FirstRun::is_without_faults);
        let is_seen_in_baseline =
            |proof| !is_baseline && self.baseline(setup).seen.contains(&proof);

        match repeats::next(evidence_per_run, &is_seen_in_baseline) {
            Next::Repeat(_) if self.is_past_deadline() || interrupts::count() > 0 => {
                Next::Settle(Settlement::Unsettled)
            }
            next => next,
        }
    }

    /// Repeats a run once. Returns `None` if it has no plan, or if no suitable lab can run it.
    fn repeat(
        &self,
        setup: &HuntSetup<'_>,
        scenario: &Scenario,
        original: &RunResult,
        repeat: Repeat,
    ) -> Result<Option<RunResult>, Failure> {
        if repeat.needs_real_time {
            let seed = original.id.seed;
            let Some((lab, plan)) = self.find_real_time_lab(setup, scenario, seed) else {
                return Ok(None);
            };
            let _lock = lab.take_turn();
            let rerun = self.run(&lab.setup, original.id, plan_of_repeat(plan, repeat))?;
            return Ok(Some(rerun));
        }

        let Some(plan) = original.plan.clone() else {
            return Ok(None);
        };
        let rerun = self.run(setup, original.id, plan_of_repeat(plan, repeat))?;
        Ok(Some(rerun))
    }

    /// Finds a real-time lab in which the system works, and the plan for running `scenario` there.
    fn find_real_time_lab(
        &self,
        setup: &HuntSetup<'_>,
        scenario: &Scenario,
        seed: u64,
    ) -> Option<(&RealTimeLab<'_>, Plan)> {
        let labs = self.real_time.all(&setup.hunt);
        let same_plans = labs.iter().filter_map(|lab| {
            let mut scenario = scenario.clone();
            scenario.lab = Some(lab.setup.lab.name().to_owned());
            Some((lab, lab.setup.plan(scenario).ok()?))
        });

        // If no lab supports the plan's faults, draw a plan for the lab from the same seed, which
        // keeps the drawn settings.
        let same_seeds = labs.iter().filter_map(|lab| {
            let scenario = lab.setup.draft(seed).ok()?;
            Some((lab, lab.setup.plan(scenario).ok()?))
        });

        same_plans
            .chain(same_seeds)
            .find(|(lab, _)| self.works_in(lab))
    }

    /// Which conditions for a pass (proofs) the scenario meets without faults. That baseline is
    /// made now if the hunt has none.
    fn baseline(&self, setup: &HuntSetup<'_>) -> &Proofs {
        self.baseline
            .get_or_init(|| self.run_without_faults(setup).unwrap_or_default())
    }

    /// Whether the system answers calls in this real-time lab. A run without faults finds that out
    /// once.
    fn works_in(&self, lab: &RealTimeLab<'_>) -> bool {
        let baseline = lab.baseline.get_or_init(|| {
            let _turn = lab.take_turn();
            self.run_without_faults(&lab.setup)
        });
        baseline.is_some()
    }

    /// Makes a run without faults. `None` if the system answers no call in it.
    fn run_without_faults(&self, setup: &HuntSetup<'_>) -> Option<Proofs> {
        let plan = setup.plan(setup.hunt.baseline_run(FIRST_RUNS_SEED)?).ok()?;
        let id = RunId::of_first(FirstRun::WithoutFaults, FIRST_RUNS_SEED);
        let mut run = self.run(setup, id, plan).ok()?;
        let proofs = run.has_answered().then(|| run.proofs.clone());

        self.record_uncounted_run(TrialKind::Baseline, &run);
        evidence::look_past_known(setup, &mut run);
        if run.counts_as() == RunOutcome::Violation {
            self.failed_baseline.get_or_init(|| run);
        }
        proofs
    }
}

/// Tells the user which run is being repeated, and what was suspicious about it.
fn announce_repeat(run: &RunResult) {
    console::progress(&format!("repeating {}: {}", run.id, run.in_brief()));
}

/// The plan for repeating a run. It names the condition for a pass (proof) that the earlier run
/// missed, so that missing it again is a finding, also in a replay, a shrunk plan or a regression.
fn plan_of_repeat(mut plan: Plan, repeat: Repeat) -> Plan {
    let Some(proof) = repeat.accuses else {
        return plan;
    };
    plan.keys.findings.recurred.push(proof);
    // Raise the limit of events: a protocol that only sends much then finishes, and an endless
    // loop still does not.
    if let (Proof::Recording, Some(events)) = (proof, &mut plan.keys.sim.events) {
        *events = events.saturating_mul(MORE_EVENTS);
    }
    if proof != Proof::Keys {
        return plan;
    }
    // A key that could not be read may only be slow to recover, so the final reads wait as long as
    // for an unresponsive node.
    let patience = plan.keys.findings.patience.unwrap_or(PATIENCE);
    plan.final_reads = plan.final_reads.max(patience);
    plan
}
