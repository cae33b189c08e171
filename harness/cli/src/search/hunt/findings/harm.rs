//! Goes on from a broken invariant with other faults, to see whether a client can be harmed.

use std::time::Duration;

use testimony_engine::RunSpec;
use testimony_engine::finding::FindingKind;
use testimony_sim::SimOptions;

use super::FirstFinding;
use crate::campaign::account::cause::Continued;
use crate::files::run_folder::RunFolder;
use crate::running::simulation;
use crate::search::hunt::Hunter;
use crate::search::hunt::setup::{HuntSetup, Shrinking};
use crate::shell::{console, interrupts};

/// The most continuations of one run.
const CONTINUATIONS: u64 = 64;

/// A run that has broken an invariant, with the faults of its triggers listed.
struct BrokenRun {
    pinned: RunSpec,
    /// How long after the start of its faults it broke the invariant.
    after: Duration,
}

impl Hunter {
    /// If the first finding is only a broken invariant, looks for a continuation of its run in
    /// which a client gets a wrong answer, and notes what came of that.
    pub(in crate::search::hunt) fn look_for_harm(
        &mut self,
        setup: &HuntSetup<'_>,
        first: &FirstFinding,
    ) {
        let is_wanted = setup.options.shrinking != Shrinking::Never && setup.lab.is_simulated();
        if !is_wanted || first.is_regression || first.is_erratic {
            return;
        }
        let Some(broken) = broken_run(setup, first) else {
            return;
        };

        console::progress("going on from the broken invariant, to see whether a client is harmed");
        let mut continued = Continued::default();
        while continued.runs < CONTINUATIONS && continued.harm.is_none() {
            if interrupts::count() > 0 || self.time_left().is_some_and(|left| left.is_zero()) {
                break;
            }
            let next = (setup.hunt).continuation(&broken.pinned, broken.after, continued.runs);
            let Some(plan) = next else {
                break;
            };
            continued.runs += 1;

            if has_wrong_answer(setup, &plan)
                && let Ok(run) = setup.options.runner().perform(&plan)
            {
                continued.harm = Some(run.report().in_a_sentence());
                continued.folder = run.folder().display().to_string();
            }
        }
        if continued.runs == 0 {
            return;
        }

        if let Ok(recorded) = RunFolder::open(first.run.folder.as_ref()) {
            recorded.point_latest_here(&setup.options.storage.out);
        }
        self.sweep.amend(|results| {
            results.change_run(first.found.id(), &|kept| {
                kept.continued = Some(continued.clone());
            });
        });
    }
}

/// The run of the finding, if that is a broken invariant and no client got a wrong answer.
fn broken_run(setup: &HuntSetup<'_>, first: &FirstFinding) -> Option<BrokenRun> {
    let options = setup.options;
    let plan = RunFolder::open(first.run.folder.as_ref())
        .ok()?
        .plan()
        .ok()?;
    let mut run = options.simulator.run(&plan, SimOptions::default()).ok()?;

    let mut findings = run.findings.iter();
    let breach = findings.find(|finding| finding.kind == FindingKind::Invariant)?;
    let after = breach.time.since(run.faults_began?);
    let pinned = match run.strikes.take() {
        Some(strikes) => plan.pinned(&strikes),
        None => plan.clone(),
    };

    let assessed = simulation::judge(&plan, run, &options.limits.for_verdict());
    (!assessed.has_wrong_answer).then_some(BrokenRun { pinned, after })
}

fn has_wrong_answer(setup: &HuntSetup<'_>, plan: &RunSpec) -> bool {
    let options = setup.options;
    let Ok(run) = options.simulator.run(plan, SimOptions::default()) else {
        return false;
    };
    simulation::judge(plan, run, &options.limits.for_verdict()).has_wrong_answer
}
