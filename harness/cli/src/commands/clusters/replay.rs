//! `testimony replay`: the same plan again. On real processes that fixes the plan, not the
//! interleaving, so a violation may take several tries. In the virtual lab it fixes both.

mod stopped_nodes;
mod stopped_replicas;

use std::ops::Range;

use anyhow::anyhow;
use serde::Serialize;
use testimony_engine::Plan;
use testimony_report::{RunOutcome, counted};

use crate::answer::{Answer, AnswerJson};
use crate::commands::args::ReplayArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::files::runs::{Hold, Runs};
use crate::judge::decided_run::DecidedRun;
use crate::running::planning;
use crate::running::planning::targets::for_the_virtual_lab;
use crate::running::runner::Runner;
use crate::running::stopping::When;
use crate::shell::failure::Failure;
use crate::shell::program;

#[derive(Serialize)]
struct ReplayJson<'a> {
    /// How many runs were made.
    runs: u64,
    /// The last run with the worst outcome, as `run` prints it.
    run: Option<AnswerJson<'a>>,
}

/// Repeats a recorded run until a violation, or as often as asked, and reports the worst outcome.
pub(crate) fn run(arguments: &ReplayArguments) -> Result<RunOutcome, Failure> {
    let original = RunFolder::open(&arguments.run)?;
    let plan = plan_to_replay(&original, arguments)?;
    if let Some(when) = &arguments.stop_at {
        stop(when, plan, &original, arguments)?;
        return Ok(RunOutcome::Pass);
    }

    let mut runner = Runner {
        require_recovery: arguments.require_recovery,
        interrupts_simulations: true,
        ..Runner::new(Runs::new(&arguments.storage), &arguments.limits)
    };
    let summary = replay_until_violation(&mut runner, &plan, &original, arguments)?;
    Ok(terminal::conclude(
        arguments.format,
        &summary.to_text(),
        &summary.to_answer(),
    ))
}

/// Loads the plan of the `original` run, and applies the command-line options to it.
fn plan_to_replay(original: &RunFolder, arguments: &ReplayArguments) -> Result<Plan, Failure> {
    let mut plan = original.artifacts()?.plan;
    if arguments.interleavings.is_some() && !plan.lab_kind().row().has_interleavings {
        plan = for_the_virtual_lab(original)?;
    }
    planning::overridden(plan, &arguments.overrides)
}

/// Runs `plan` as often as the user asked, but stops early at a violation or at Ctrl-C.
fn replay_until_violation(
    runner: &mut Runner<'_>,
    plan: &Plan,
    original: &RunFolder,
    arguments: &ReplayArguments,
) -> Result<ReplaySummary, Failure> {
    let mut summary = ReplaySummary::new();
    for attempt in attempt_numbers(arguments) {
        let run = if arguments.interleavings.is_some() {
            runner.repeat(&plan.interleaved(attempt), original)?
        } else {
            runner.repeat(plan, original)?
        };
        if !arguments.format.json {
            terminal::verdict(&run.text());
        }

        let is_interrupted = run.is_interrupted();
        summary.add(run);
        if is_interrupted || summary.outcome == RunOutcome::Violation {
            break;
        }
    }
    Ok(summary)
}

/// One number for each replay. With `--interleavings`, it selects the order of the threads.
fn attempt_numbers(arguments: &ReplayArguments) -> Range<u64> {
    match &arguments.interleavings {
        Some(range) => range.clone(),
        None => 0..arguments.until_violation.into(),
    }
}

/// The combined result of several replays.
struct ReplaySummary {
    runs: u64,
    /// The worst outcome so far.
    outcome: RunOutcome,
    /// The last run with that outcome.
    worst_run: Option<DecidedRun>,
}

impl ReplaySummary {
    fn new() -> Self {
        ReplaySummary {
            runs: 0,
            outcome: RunOutcome::Pass,
            worst_run: None,
        }
    }

    /// Counts a run, and keeps it unless an earlier one was worse.
    fn add(&mut self, run: DecidedRun) {
        self.runs += 1;
        self.outcome = self.outcome.worse(run.outcome());
        if run.outcome() == self.outcome {
            self.worst_run = Some(run);
        }
    }

    /// The closing line, such as "1 of 3 runs found a violation".
    fn to_text(&self) -> String {
        let violations = u8::from(self.outcome == RunOutcome::Violation);
        let runs = counted(self.runs, "run");
        format!("{violations} of {runs} found a violation\n")
    }

    /// The JSON result, with the command to suggest next.
    fn to_answer(&self) -> Answer {
        let runs = self.runs;
        let Some(worst) = &self.worst_run else {
            return Answer::new(self.outcome, ReplayJson { runs, run: None }, None);
        };
        let answer = worst.answer();
        let run = Some(answer.to_object());
        Answer::new(self.outcome, ReplayJson { runs, run }, worst.next())
            .about_report(&worst.report())
    }
}

fn stop(
    when: &When,
    plan: Plan,
    earlier: &RunFolder,
    arguments: &ReplayArguments,
) -> Result<(), Failure> {
    if !plan.lab_kind().row().repeatable {
        let why = anyhow!(
            "--stop-at needs a run that repeats, and the {} lab runs in real time",
            plan.lab
        );
        let hint = "look for the finding in the virtual lab with --interleavings 0..200, and stop \
                    that run";
        return Err(Failure::usage_with_hint(
            why,
            program::has_virtual_lab().then_some(hint),
        ));
    }
    when.check(&plan)?;
    let _hold = Hold::on(earlier.path());
    if plan.lab_kind().is_simulated() {
        stopped_replicas::show(when, &plan, earlier, arguments)
    } else {
        stopped_nodes::show(when, plan, earlier, arguments)
    }
}
