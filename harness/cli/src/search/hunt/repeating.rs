//! Repeats a hunt's run that had an unexplained symptom, as [`repeats::next`] directs.

use testimony_engine::finding::PATIENCE;
use testimony_engine::proof::Proof;
use testimony_engine::{Draft, RunSpec};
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
    /// Repeats a run that had an unexplained symptom, to see whether that recurs. Returns a repeat
    /// that is a violation, or else `first` marked with what the repeats showed.
    pub(super) fn repeat_until_settled(
        &self,
        setup: &HuntSetup<'_>,
        draft: &Draft,
        mut first: RunResult,
    ) -> Result<RunResult, Failure> {
        // The run without faults is the baseline for the other runs, and has no baseline itself.
        let is_control = first.id.first_run.is_some_and(FirstRun::is_without_faults);
        let is_seen_in_control = |proof| !is_control && self.control(setup).seen.contains(&proof);

        let mut proofs_of_runs = vec![first.proofs.clone()];
        let mut has_used_real_time = false;
        let settlement = loop {
            let repeat = match repeats::next(&proofs_of_runs, &is_seen_in_control) {
                Next::Settle(settlement) => break settlement,
                Next::Repeat(repeat) => repeat,
            };
            if self.is_too_late() || interrupts::count() > 0 {
                break Settlement::Unsettled;
            }

            if !setup.lab.is_simulated() && !has_used_real_time {
                console::progress(&format!("repeating {}: {}", first.id, first.in_brief()));
            }
            has_used_real_time |= repeat.leaves_the_box;
            let Some(run) = self.repeat(setup, draft, &first, repeat)? else {
                break Settlement::Unsettled;
            };

            if run.outcome == RunOutcome::Violation {
                self.note_trial(TrialKind::Repeat, &first);
                return Ok(run);
            }
            self.note_trial(TrialKind::Repeat, &run);
            if run.is_interrupted || self.is_too_late() {
                break Settlement::Unsettled;
            }
            proofs_of_runs.push(run.proofs);
        };

        first.settlement = Some(settlement);
        Ok(first)
    }

    /// Makes one repeat. `None` if it needs a lab in real time, and the system runs in none.
    fn repeat(
        &self,
        setup: &HuntSetup<'_>,
        draft: &Draft,
        first: &RunResult,
        repeat: Repeat,
    ) -> Result<Option<RunResult>, Failure> {
        if !repeat.leaves_the_box {
            let Some(plan) = first.plan.clone() else {
                return Ok(None);
            };
            let run = self.run(setup, first.id, plan_of_repeat(plan, repeat))?;
            return Ok(Some(run));
        }

        let labs = self.real_time.all(&setup.hunt);
        let same_plans = labs.iter().filter_map(|lab| {
            let mut draft = draft.clone();
            draft.lab = Some(lab.setup.lab.name().to_owned());
            Some((lab, lab.setup.plan(draft).ok()?))
        });
        // If no lab supports the plan's faults, draw a plan for the lab from the same seed, which
        // keeps the drawn settings.
        let same_seeds = labs.iter().filter_map(|lab| {
            let draft = lab.setup.draft(first.id.seed).ok()?;
            Some((lab, lab.setup.plan(draft).ok()?))
        });

        for (lab, plan) in same_plans.chain(same_seeds) {
            if self.works_in(lab) {
                let _turn = lab.take_turn();
                let run = self.run(&lab.setup, first.id, plan_of_repeat(plan, repeat))?;
                return Ok(Some(run));
            }
        }
        Ok(None)
    }

    /// Which conditions for a pass (proofs) the scenario meets without faults. That control run is
    /// made now if the hunt has none.
    fn control(&self, setup: &HuntSetup<'_>) -> &Proofs {
        self.control
            .get_or_init(|| self.run_without_faults(setup).unwrap_or_default())
    }

    /// Whether the system answers calls in this real-time lab. A run without faults finds that out
    /// once.
    fn works_in(&self, lab: &RealTimeLab<'_>) -> bool {
        let control = lab.control.get_or_init(|| {
            let _turn = lab.take_turn();
            self.run_without_faults(&lab.setup)
        });
        control.is_some()
    }

    /// Makes a control run. `None` if the system answers no call in it.
    fn run_without_faults(&self, setup: &HuntSetup<'_>) -> Option<Proofs> {
        let plan = setup.plan(setup.hunt.control_run(FIRST_RUNS_SEED)?).ok()?;
        let id = RunId::of_first(FirstRun::WithoutFaults, FIRST_RUNS_SEED);
        let mut run = self.run(setup, id, plan).ok()?;
        let proofs = run.has_answered().then(|| run.proofs.clone());

        self.note_trial(TrialKind::Control, &run);
        evidence::look_past_known(setup, &mut run);
        if run.counts_as() == RunOutcome::Violation {
            self.failed_control.get_or_init(|| run);
        }
        proofs
    }
}

/// The plan for repeating a run. It names the condition for a pass (proof) that the earlier run
/// missed, so that missing it again is a finding, also in a replay, a shrunk plan or a regression.
fn plan_of_repeat(mut plan: RunSpec, repeat: Repeat) -> RunSpec {
    let Some(proof) = repeat.accuses else {
        return plan;
    };
    plan.change_keys(|keys| {
        keys.findings.recurred.push(proof);
        // Raise the limit of events: a protocol that only sends much then finishes, and an endless
        // loop still does not.
        if let (Proof::Recording, Some(events)) = (proof, &mut keys.sim.events) {
            *events = events.saturating_mul(MORE_EVENTS);
        }
    });
    if proof != Proof::Keys {
        return plan;
    }
    // A key that could not be read may only be slow to recover, so the final reads wait as long as
    // for an unresponsive node.
    let mut patient = plan.clone().into_plan();
    let patience = plan.keys().findings.patience.unwrap_or(PATIENCE);
    patient.final_reads = patient.final_reads.max(patience);
    RunSpec::try_from(patient).unwrap_or(plan)
}
