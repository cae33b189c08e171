//! Judges a history by the user's model program.

mod process;
mod program;

use anyhow::anyhow;
use testimony_checker::own::OwnModel;
use testimony_checker::{Exhausted, Reason, Verdict};

use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::judge::judging::{self, Judged};
use crate::judge::shrinking::conclude;
use crate::judge::simplest_key::Comparison;
use crate::shell::args::Limits;
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;
use program::ModelProgram;

/// # Errors
/// If no program is named, or it fails: that is never a verdict.
pub(super) fn judge(file: &mut HistoryFile, limits: &Limits) -> Result<Judged, Failure> {
    let refuse = |why| Failure::usage(anyhow!("{}: {why}", file.name));
    let command = file
        .model_program
        .clone()
        .ok_or_else(|| refuse("the model `own` needs --model-program COMMAND"))?;
    if file.beginning == Beginning::Any {
        return Err(refuse("a model program needs a known initial state"));
    }
    let failed = |why| {
        Failure::usage(anyhow!(
            "the model program `{command}` failed: {why}; see `testimony manual your-model`"
        ))
    };
    let model = start(&command, file).map_err(failed)?;
    let (watch, (budget, _deadline)) = (Stopwatch::start(), limits.start());
    let history = file.history.expand();
    let decision = model.decide(&history, &budget);
    let check_seconds = watch.seconds();
    let (mut judgement, shrinking) = conclude(decision, limits.logs_shrinking);
    if let Verdict::Illegal(found) = &judgement.verdict {
        file.recall(&judging::recorded(found, &file.history));
        let (budget, _deadline) = limits.judge_again(watch.seconds(), check_seconds);
        let written = judging::written(found, file).map_err(Reason::EvidenceFailed);
        if let Err(reason) =
            written.and_then(|written| judging::stands(model.decide(&written, &budget)))
        {
            judgement.verdict = Verdict::Undecided(Exhausted::because(reason));
        }
    }
    if let Some(Reason::NotCovered(why)) = model.failure() {
        return Err(failed(why));
    }
    Ok(Judged {
        judgement,
        shrinking,
        examination: None,
        levels: None,
        keys: Comparison::default(),
        check_seconds,
        explain_seconds: watch.seconds() - check_seconds,
    })
}

/// The program gives the initial state, unless the file or the user did.
fn start(command: &str, file: &mut HistoryFile) -> Result<OwnModel, String> {
    let (program, greeting) = ModelProgram::start(command)?;
    let model = OwnModel::new(
        Box::new(program),
        file.initial.get_or_insert(greeting.initial),
    );
    let model = greeting
        .reads
        .iter()
        .fold(model, |model, f| model.with_read(f));
    Ok(greeting
        .overwrites
        .iter()
        .fold(model, |model, f| model.with_overwrite(f)))
}
