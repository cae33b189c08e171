//! `testimony replay`: the same plan again. On real processes that fixes the plan, not the
//! interleaving, so a violation may take several tries. In the virtual lab it fixes both.

mod stopped_nodes;
mod stopped_replicas;

use anyhow::anyhow;
use serde::Serialize;
use testimony_engine::RunSpec;
use testimony_report::{RunOutcome, counted};

use crate::answer::{Answer, AnswerJson};
use crate::commands::args::ReplayArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::files::runs::{Hold, Runs};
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
    let earlier = RunFolder::open(&arguments.run)?;
    let mut plan = earlier.artifacts()?.plan;
    if arguments.interleavings.is_some() && !plan.lab_kind().row().has_interleavings {
        plan = for_the_virtual_lab(&earlier)?;
    }
    let plan = planning::overridden(plan, &arguments.overrides)?;
    if let Some(when) = &arguments.stop_at {
        stop(when, plan, &earlier, arguments)?;
        return Ok(RunOutcome::Pass);
    }

    let tries = match &arguments.interleavings {
        Some(range) => range.clone(),
        None => 0..arguments.until_violation.into(),
    };
    let mut runner = Runner {
        require_recovery: arguments.require_recovery,
        ..Runner::new(Runs::new(&arguments.storage), &arguments.limits)
    };

    let mut outcome = RunOutcome::Pass;
    let mut runs = 0;
    let mut worst = None;
    for number in tries {
        let decided = if arguments.interleavings.is_some() {
            runner.repeat(&plan.interleaved(number), &earlier)?
        } else {
            runner.repeat(&plan, &earlier)?
        };
        runs += 1;
        outcome = outcome.worse(decided.outcome());
        if !arguments.format.json {
            terminal::verdict(&decided.text());
        }

        let is_last = outcome == RunOutcome::Violation || decided.is_interrupted();
        if decided.outcome() == outcome {
            worst = Some(decided);
        }
        if is_last {
            break;
        }
    }

    let text = format!(
        "{} of {} found a violation\n",
        u8::from(outcome == RunOutcome::Violation),
        counted(runs, "run"),
    );
    let object = match worst {
        Some(worst) => {
            let answer = worst.answer();
            let run = Some(answer.to_object());
            Answer::new(outcome, ReplayJson { runs, run }, worst.next())
                .about_report(&worst.report())
        }
        None => Answer::new(outcome, ReplayJson { runs, run: None }, None),
    };
    Ok(terminal::conclude(arguments.format, &text, &object))
}

fn stop(
    when: &When,
    plan: RunSpec,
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
