//! `testimony explain`: the contradiction in words, or an order that explains every answer.

use serde::Serialize;
use testimony_checker::{ShrinkLog, Verdict};
use testimony_report::order::Order;
use testimony_report::{Report, RunOutcome, json, text};

use crate::commands::args::ExplainArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::judge::judged_history::JudgedHistory;
use crate::running::scenario_file::check_model_program;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

/// Says what is wrong with a history, with the faults around it; or, if nothing is, in which order
/// it can have happened.
pub(crate) fn run(arguments: &ExplainArguments) -> Result<RunOutcome, Failure> {
    let limits = Limits {
        logs_shrinking: arguments.shrinking,
        ..arguments.limits.clone()
    };
    let layout = console::installed().layout().brief(false);

    // With `--key` or another property, a run's history is judged without its run.
    let is_whole_run = arguments.key.is_none()
        && !arguments.reading.names_a_property()
        && arguments.input.join("plan.toml").exists();
    if is_whole_run {
        explain_run(arguments, &limits, layout)
    } else {
        explain_history(arguments, &limits, layout)
    }
}

/// Judges the run in a folder, and prints the explanation.
fn explain_run(
    arguments: &ExplainArguments,
    limits: &Limits,
    layout: text::Layout,
) -> Result<RunOutcome, Failure> {
    let folder = RunFolder::open(&arguments.input)?;
    check_model_program(&folder)?;
    let mut run = DecidedRun::load(folder, limits)?;
    let text =
        to_json(&run.report_here(), &run.judged, arguments).unwrap_or_else(|| run.text_in(layout));
    let outcome = run.outcome();
    terminal::verdict(&(text + &appendix(&mut run.judged, arguments)));
    Ok(outcome)
}

/// Judges a history on its own, and prints the explanation.
fn explain_history(
    arguments: &ExplainArguments,
    limits: &Limits,
    layout: text::Layout,
) -> Result<RunOutcome, Failure> {
    let key = arguments.key.as_deref();
    let mut judged = JudgedHistory::load(&arguments.input, &arguments.reading, key, limits)?;
    let report = judged.report();
    let text = to_json(&report, &judged, arguments).unwrap_or_else(|| report.to_text(layout));
    let outcome = report.outcome();
    terminal::verdict(&(text + &appendix(&mut judged, arguments)));
    Ok(outcome)
}

/// What follows the report: any legal order and the shrinker's log, or only a newline after JSON.
fn appendix(judged: &mut JudgedHistory, arguments: &ExplainArguments) -> String {
    if arguments.json {
        return "\n".to_owned();
    }
    order(judged).unwrap_or_default() + &shrinking(judged, arguments)
}

/// The report as JSON, if the user asked for that.
fn to_json(
    report: &Report<'_>,
    judged: &JudgedHistory,
    arguments: &ExplainArguments,
) -> Option<String> {
    #[derive(Serialize)]
    struct Explained<'a> {
        #[serde(flatten)]
        report: &'a Report<'a>,
        what: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        shrinking: Option<serde_json::Value>,
    }
    let shrinking = arguments
        .shrinking
        .then(|| log(judged).map(json::shrinking).into());
    let what = report.cause().map(|(_, what)| what);
    let object = arguments.json.then_some(Explained {
        report,
        what,
        shrinking,
    })?;
    Some(serde_json::to_string(&object).expect("a report is JSON"))
}

fn log(judged: &JudgedHistory) -> Option<&ShrinkLog> {
    judged.detailed.judgement.verdict.counterexample()?;
    judged.detailed.shrink_log.as_ref()
}

/// The shrinker's log, if the user asked for it.
fn shrinking(judged: &JudgedHistory, arguments: &ExplainArguments) -> String {
    match (
        judged.detailed.judgement.verdict.counterexample(),
        log(judged),
    ) {
        _ if !arguments.shrinking => String::new(),
        (Some(_), None) => "\n  This counterexample was shrunk without a log.\n".to_owned(),
        (_, log) => format!("\n{}", text::shrinking(log)),
    }
}

/// The order of the operations or commits that explains a history, if there is one.
fn order(JudgedHistory { file, detailed, .. }: &mut JudgedHistory) -> Option<String> {
    let Verdict::Linearizable(witness) = &detailed.judgement.verdict else {
        return None;
    };
    if let Some((levels, database)) = detailed.detail.levels.as_ref().zip(file.database.as_ref()) {
        return Some(console::installed().layout().commits(
            witness,
            levels.witnessed?,
            &database.transactions,
        ));
    }
    if !file.has_order(witness) {
        return None;
    }
    let order = Order::of(witness, &file.history, file.initial.as_ref());
    file.recall(order.operations());
    Some(
        console::installed()
            .layout()
            .order(&order, &file.recording.events),
    )
}
