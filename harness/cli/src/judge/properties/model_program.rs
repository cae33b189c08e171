//! Judges a history by the user's model program.

mod process;
mod program;

use std::path::Path;

use anyhow::anyhow;
use testimony_checker::own::OwnModel;
use testimony_checker::{Budget, Judgement, Reason};
use testimony_history::{Model, Recording};

use super::{Check, as_recorded};
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::files::run_folder::RunFolder;
use crate::judge::judged::Judged;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;
use program::ModelProgram;

pub(super) struct CustomModel {
    command: String,
    model: OwnModel,
}

impl CustomModel {
    /// Starts the program. It gives the initial state, unless the file or the user did.
    pub(super) fn start(file: &mut HistoryFile) -> Result<Self, Failure> {
        let refuse = |why| Failure::usage(anyhow!("{}: {why}", file.name));
        let Some(command) = file.model_program.clone() else {
            let plan = Path::new(&file.name)
                .parent()
                .and_then(|it| RunFolder::open(it).ok()?.plan().ok());
            let named = plan
                .as_ref()
                .and_then(|it| it.model_program())
                .map(testimony_engine::quoted);
            let hint = named.map(|it| format!("if you trust the run's plan: --model-program {it}"));
            let why = anyhow!(
                "{}: the model `own` needs --model-program COMMAND",
                file.name
            );
            return Err(Failure::usage_with_hint(why, hint.as_deref()));
        };
        if file.beginning == Beginning::Any {
            return Err(refuse("a model program needs a known initial state"));
        }
        let (program, greeting) =
            ModelProgram::start(&command).map_err(|it| failed(&command, &it))?;
        let model = OwnModel::new(
            Box::new(program),
            file.initial.get_or_insert(greeting.initial),
        );
        let model = greeting.reads.iter().fold(model, |it, f| it.with_read(f));
        let overwrites = greeting.overwrites.iter();
        let model = overwrites.fold(model, |it, f| it.with_overwrite(f));
        Ok(CustomModel { command, model })
    }
}

impl Check for CustomModel {
    fn judge(&self, file: &mut HistoryFile, limits: &Limits) -> Judged {
        let (watch, (budget, _deadline)) = (Stopwatch::start(), limits.start());
        let history = file.history.expand();
        let decision = self.model.decide(&history, &budget);
        let judged = Judged::conclude(decision, limits.logs_shrinking, watch.seconds());
        if let Some(found) = judged.judgement.verdict.counterexample() {
            file.recall(&as_recorded(found, file));
        }
        judged
    }

    fn recheck(&self, written: &Recording, budget: &Budget) -> Result<Option<Judgement>, String> {
        let (history, _) = written.history(Model::Own).map_err(|it| it.to_string())?;
        let decision = self.model.decide(&history, budget);
        Ok((!decision.is_illegal()).then(|| decision.conclude()))
    }

    fn failure(&self) -> Option<Failure> {
        match self.model.failure()? {
            Reason::NotCovered(why) => Some(failed(&self.command, &why)),
            _ => None,
        }
    }
}

fn failed(command: &str, why: &str) -> Failure {
    Failure::usage(anyhow!(
        "the model program `{command}` failed: {why}; see `testimony manual recording`"
    ))
}
