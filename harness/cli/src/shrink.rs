//! `testimony shrink` and `testimony explain`: the few operations that contradict each other, as a
//! history of their own and in words.

use std::io::Write;

use testimony_checker::Verdict;
use testimony_history::CompactHistory;
use testimony_report::order::Order;
use testimony_report::{RunOutcome, RunReport, counted, evidence, text};

use crate::args::{ExplainArguments, ShrinkArguments};
use crate::check::Checked;
use crate::failure::Failure;
use crate::files::write_to;
use crate::run_folder::RunFolder;
use crate::verdict_of_run::JudgedRun;
use crate::{shrink_run, terminal};

/// Makes the plan of a simulated run smaller. Of anything else, and where a file is named, writes
/// the counterexample; a history that is not illegal has none.
pub(crate) fn shrink(arguments: &ShrinkArguments) -> Result<RunOutcome, Failure> {
    if shrink_run::is_for(arguments) {
        return shrink_run::run(arguments);
    }
    let checked = Checked::load(
        &arguments.input,
        &arguments.reading,
        arguments.key.as_deref(),
        &arguments.limits,
    )?;
    let report = checked.report();
    let Verdict::Illegal(found) = &report.judgement.verdict else {
        terminal::tell(&text::check(&report, false));
        return Ok(report.outcome());
    };
    let write = |out: &mut dyn Write| {
        let mut out = out;
        evidence::write_counterexample(
            found,
            report.recording,
            report.model,
            report.initial,
            &mut out,
        )
    };
    let written = match &arguments.output {
        None => terminal::answer_with(write),
        Some(path) => write_to(path, |out| write(out)),
    };
    let operations = found.operations.operations().len();
    let from = counted(found.original_operations as u64, "operation");
    terminal::tell(&format!(
        "{operations} of {from}: {}",
        found.explanation.headline
    ));
    terminal::survive(written);
    Ok(report.outcome())
}

/// Says what is wrong with a history, with the faults around it; or, if nothing is, in which order
/// it can have happened.
pub(crate) fn explain(arguments: &ExplainArguments) -> Result<RunOutcome, Failure> {
    if arguments.key.is_none() && arguments.input.join("plan.toml").exists() {
        let judged = JudgedRun::of(RunFolder::open(&arguments.input)?, &arguments.limits)?;
        let report = judged.report_here();
        let order = order_of_run(&report).unwrap_or_default();
        terminal::verdict(&(judged.text() + &order));
        return Ok(judged.outcome);
    }
    let mut checked = Checked::load(
        &arguments.input,
        &arguments.reading,
        arguments.key.as_deref(),
        &arguments.limits,
    )?;
    let order = order(&mut checked).unwrap_or_default();
    terminal::verdict(&(checked.text() + &order));
    Ok(checked.report().outcome())
}

/// The order that explains a history, if there is one.
fn order(checked: &mut Checked) -> Option<String> {
    let Verdict::Linearizable(witness) = &checked.judged.judgement.verdict else {
        return None;
    };
    let file = &mut checked.file;
    let order = Order::of(witness, &file.history, file.initial.as_ref());
    file.recall(order.operations());
    Some(terminal::layout().order(&order, &file.recording.events))
}

fn order_of_run(report: &RunReport<'_>) -> Option<String> {
    let Verdict::Linearizable(witness) = &report.judgement?.verdict else {
        return None;
    };
    let (model, recording) = (report.plan.model(), report.events);
    let (history, _) = recording.history(model).ok()?;
    let history = CompactHistory::of(model, &history);
    let order = Order::of(witness, &history, recording.header.initial.as_ref());
    Some(terminal::layout().order(&order, &recording.events))
}
