//! `testimony shrink` on a run in real time: with `--plan`, or if it has no counterexample.
//!
//! Every try is a whole run, and a race may not happen again. So only the changes that save the
//! most are tried: an earlier end, fewer faults, and less time before them.

use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::shrink::ddmin;
use testimony_engine::{Plan, PlannedInjection, RunSpec};

use super::shrink_run::{Allowance, Shrunk, Size, end_of_finding, told};
use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::judge::judged_run::JudgedRun;
use crate::running::runner::Runner;
use crate::shell::args::ShrinkArguments;
use crate::shell::failure::Failure;
use crate::shell::terminal;

const WITHIN: Duration = Duration::from_secs(600);
/// The time of faults that is left after the last one.
const REST: Duration = Duration::from_secs(1);
/// How often the smallest plan is run to record its finding.
const RECORDINGS: usize = 3;

pub(super) fn run(arguments: &ShrinkArguments, earlier: &RunFolder) -> Result<Shrunk, Failure> {
    let judged = JudgedRun::of(earlier.clone(), &arguments.limits)?;
    let nothing = || Failure::usage(anyhow!("this run found nothing, so nothing can be shrunk"));
    let mut trials = RealTrials {
        arguments,
        earlier,
        signature: judged.report().signature().ok_or_else(nothing)?,
        best: judged.plan().clone(),
        allowance: Allowance::new(arguments, WITHIN),
    };
    terminal::progress("shrinking in real time: each try runs the cluster (--tries, --within)");
    if let Some(end) = end_of_finding(&judged) {
        trials.shows(trials.best.until(end))?;
    }
    if let Some(strikes) = earlier.strikes() {
        trials.shows(RunSpec::of(&trials.best).pinned(&strikes).into_plan())?;
    }
    let (whole, mut failure) = (trials.best.clone(), None);
    ddmin(whole.injections.clone(), |injections| {
        let shown = trials.shows(with_injections(&whole, injections));
        shown.map_err(|it| failure = Some(it)).unwrap_or(false)
    });
    failure.map_or(Ok(()), Err)?;
    trials.shows(at_once(&trials.best))?;
    trials.record(judged.plan())
}

struct RealTrials<'a> {
    arguments: &'a ShrinkArguments,
    earlier: &'a RunFolder,
    signature: String,
    best: Plan,
    allowance: Allowance,
}

impl RealTrials<'_> {
    /// Runs the plan, and keeps it if it shows the finding. A try waits only as long as the plan's
    /// `recovery` and its own measurements demand, since the recorded run has the whole patience.
    fn shows(&mut self, plan: Plan) -> Result<bool, Failure> {
        if plan == self.best || !self.allowance.take() {
            return Ok(false);
        }
        let Ok(mut hasty) = RunSpec::try_from(&plan) else {
            return Ok(false);
        };
        hasty.change_keys(|keys| {
            keys.findings.patience.get_or_insert(plan.recovery);
        });
        let place = tempfile::tempdir()?;
        let mut runner = Runner::new(Runs::unlimited(place.path()), &self.arguments.limits);
        runner.announces = false;
        let tried = runner.repeat(&hasty, self.earlier);
        let tried = tried.inspect_err(|_| self.allowance.give_up())?;
        if tried.is_interrupted() {
            self.allowance.give_up();
        }
        let shows = self.is_shown_by(&tried);
        let word = if shows { "shows it" } else { "does not" };
        terminal::progress(&format!("{}: {word}", Size::of(&plan)));
        if shows {
            self.best = plan;
        }
        Ok(shows)
    }

    fn is_shown_by(&self, run: &JudgedRun) -> bool {
        run.report().signature().as_ref() == Some(&self.signature)
    }

    /// Records the smallest plan as a run of its own.
    fn record(&self, before: &Plan) -> Result<Shrunk, Failure> {
        let sizes = [before, &self.best].map(Size::of);
        let summary = self
            .allowance
            .summary(&self.signature, &sizes[0], &sizes[1]);
        let mut runner = Runner::new(Runs::usual(&self.arguments.out), &self.arguments.limits);
        for _ in 0..RECORDINGS {
            let again = runner.repeat(&self.best, self.earlier)?;
            if self.is_shown_by(&again) {
                return Ok(told(summary, &again));
            }
            if again.is_interrupted() {
                break;
            }
        }
        Err(Failure::Broken(anyhow!(
            "the finding did not come back in real time; `testimony replay {} --interleavings \
             0..200` looks for it in the virtual lab, where it would repeat",
            self.earlier.path().display()
        )))
    }
}

fn with_injections(plan: &Plan, injections: &[PlannedInjection]) -> Plan {
    Plan {
        injections: injections.to_vec(),
        ..plan.clone()
    }
}

/// The plan whose first fault begins at once, and whose time of faults ends soon after the last.
fn at_once(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    let first = plan.injections.iter().map(|it| it.at).min();
    // The calls of a script have their times too.
    if let (Some(first), None) = (first, &plan.script) {
        plan.injections.iter_mut().for_each(|it| it.at -= first);
    }
    let last = plan.injections.iter().map(|it| it.at + it.duration).max();
    plan.time = plan.time.min(last.unwrap_or_default() + REST);
    plan
}
