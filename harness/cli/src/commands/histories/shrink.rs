//! `testimony shrink`: the few operations that contradict each other, as a history of their own.

use std::io::Write;

use testimony_report::text::Layout;
use testimony_report::{RunOutcome, counted};

use crate::answer::{Answer, NextStep};
use crate::commands::args::ShrinkArguments;
use crate::commands::clusters::shrink_run::{self, ShrinkJson};
use crate::commands::terminal;
use crate::files::disk::write_to;
use crate::judge::judged_history::JudgedHistory;
use crate::shell::console;
use crate::shell::failure::Failure;

/// Shrinks a run's plan where that is possible. For a plain history, or with `--output`, writes the
/// counterexample instead, if there is one.
pub(crate) fn run(arguments: &ShrinkArguments) -> Result<RunOutcome, Failure> {
    if arguments.plan || (shrink_run::is_for(arguments) && !arguments.reading.names_a_property()) {
        return shrink_run::run(arguments);
    }

    let judged = JudgedHistory::load(
        &arguments.input,
        &arguments.reading,
        arguments.key.as_deref(),
        &arguments.limits,
    )?;
    let report = judged.report();
    let mut fields = ShrinkJson::default();
    let Some(found) = report.counterexample() else {
        console::tell(&report.to_text(Layout::new(false)));
        let answer = Answer::new(report.outcome(), fields, None).about(report.in_a_sentence());
        return Ok(terminal::conclude(arguments.format, "", &answer));
    };

    let write = |out: &mut dyn Write| report.write_counterexample(out);
    let written = match &arguments.output {
        None if arguments.format.json => {
            terminal::text_of(write).map(|text| fields.history = Some(text))
        }
        None => terminal::answer_with(write),
        Some(path) => write_to(path, |out| write(out)),
    };
    let operations = found.operations.operations().len();
    let from = counted(found.original_operations as u64, "operation");
    console::tell(&format!(
        "{operations} of {from}: {}",
        found.explanation.headline
    ));
    fields.operations = Some(operations as u64);

    let mut next = None;
    if console::warn_on_error(written)
        && let Some(path) = &arguments.output
    {
        fields.path = Some(path.display().to_string());
        next = Some(NextStep::on("check", path));
    }
    if arguments.input.join("plan.toml").exists() && !arguments.reading.names_a_property() {
        next = Some(NextStep::on("confirm", &arguments.input));
    }
    let answer = Answer::new(report.outcome(), fields, next).about(report.in_a_sentence());
    Ok(terminal::conclude(arguments.format, "", &answer))
}
