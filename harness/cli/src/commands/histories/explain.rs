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
    let input = &arguments.input;
    let reading = &arguments.reading;
    let key = arguments.key.as_deref();
    let layout = console::installed().layout().brief(false);

    // With `--key` or another property, a run's history is judged without its run.
    let is_run = key.is_none() && !reading.names_a_property() && input.join("plan.toml").exists();
    let (answer, outcome, mut judged) = if is_run {
        let folder = RunFolder::open(input)?;
        check_model_program(&folder)?;
        let run = DecidedRun::load(folder, &limits)?;
        let answer = to_json(&run.report_here(), &run.judged, arguments)
            .unwrap_or_else(|| run.text_in(layout));
        (answer, run.outcome(), run.judged)
    } else {
        let judged = JudgedHistory::load(input, reading, key, &limits)?;
        let report = judged.report();
        let answer = to_json(&report, &judged, arguments).unwrap_or_else(|| report.to_text(layout));
        (answer, report.outcome(), judged)
    };

    let more = if arguments.json {
        "\n".to_owned()
    } else {
        order(&mut judged).unwrap_or_default() + &shrinking(&judged, arguments)
    };
    terminal::verdict(&(answer + &more));
    Ok(outcome)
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
    judged.detailed.shrinking.as_ref()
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
