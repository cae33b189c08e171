//! `testimony explain`: the contradiction in words, or an order that explains every answer.

use testimony_checker::Verdict;
use testimony_history::CompactHistory;
use testimony_report::order::Order;
use testimony_report::{RunOutcome, RunReport};

use crate::files::run_folder::RunFolder;
use crate::judge::checked::Checked;
use crate::judge::judged_run::JudgedRun;
use crate::shell::args::ExplainArguments;
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// Says what is wrong with a history, with the faults around it; or, if nothing is, in which order
/// it can have happened.
pub(crate) fn run(arguments: &ExplainArguments) -> Result<RunOutcome, Failure> {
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
