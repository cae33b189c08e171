//! Judges a history by the user's model program.

pub(crate) mod process;
mod program;

use std::path::Path;

use anyhow::anyhow;
use testimony_checker::own::OwnModel;
use testimony_checker::trace::Tracer;
use testimony_checker::{Budget, Judgement, Reason};
use testimony_history::{Model, Recording, Value};

use super::{Check, as_recorded};
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::files::run_folder::{RunFolder, model};
use crate::judge::detailed_judgement::DetailedJudgement;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;
use program::ModelProgram;

pub(super) struct CustomModel {
    command: String,
    model: OwnModel,
}

impl CustomModel {
    /// Starts the user's model program. Its first line gives the initial state, unless the file or
    /// the user did.
    pub(super) fn start(file: &mut HistoryFile) -> Result<Self, Failure> {
        let (model, initial) = CustomModel::start_from_initial(file)?;
        file.initial = Some(initial);
        Ok(model)
    }

    /// Starts the program again, and passes its tracer to `work`. Returns `None` if the program
    /// fails, since it then seems to refuse every call.
    pub(super) fn with_tracer<T>(
        file: &HistoryFile,
        budget: &Budget,
        work: impl FnOnce(&Tracer<'_>) -> T,
    ) -> Option<T> {
        let (CustomModel { model, .. }, _) = CustomModel::start_from_initial(file).ok()?;
        let result = work(&model.tracer(budget));
        model.failure().is_none().then_some(result)
    }

    /// Starts the program, and returns its model with the initial state.
    fn start_from_initial(file: &HistoryFile) -> Result<(Self, Value), Failure> {
        let refuse = |why| Failure::usage(anyhow!("{}: {why}", file.name));
        let command = match &file.model_program {
            Some(command) => command.clone(),
            None => command_of_run(&file.name)?,
        };
        if file.beginning == Beginning::Any {
            return Err(refuse("a model program needs a known initial state"));
        }
        let started = ModelProgram::start(&command, file.model_folder());
        let (program, greeting) = started.map_err(|why| failed(&command, &why))?;
        let initial = file.initial.clone().unwrap_or(greeting.initial);
        let model = OwnModel::new(Box::new(program), &initial);
        let model = greeting
            .reads
            .iter()
            .fold(model, |model, f| model.with_read(f));
        let overwrites = greeting.overwrites.iter();
        let model = overwrites.fold(model, |model, f| model.with_overwrite(f));
        Ok((CustomModel { command, model }, initial))
    }
}

impl Check for CustomModel {
    fn judge(&self, file: &mut HistoryFile, limits: &Limits) -> DetailedJudgement {
        let watch = Stopwatch::start();
        let (budget, _deadline) = limits.start();
        let history = file.history.expand();
        let decision = self.model.decide(&history, &budget);
        let detailed = DetailedJudgement::conclude(decision, watch.seconds());
        if let Some(found) = detailed.judgement.verdict.counterexample() {
            file.recall(&as_recorded(found, file));
        }
        detailed
    }

    fn recheck(&self, written: &Recording, budget: &Budget) -> Result<Option<Judgement>, String> {
        let (history, _) = written
            .history(Model::Own)
            .map_err(|error| error.to_string())?;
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

/// The model program of the run in whose folder a history lies, if the user's scenario names it
/// too.
fn command_of_run(history: &str) -> Result<String, Failure> {
    let folder = Path::new(history).parent();
    let plan = folder.and_then(|folder| RunFolder::open(folder).ok()?.plan().ok());
    let named = plan.as_ref().and_then(|plan| plan.model_program());
    if let Some(command) = named
        && model::is_trusted(command)
    {
        return Ok(command.to_owned());
    }
    let hint = named
        .map(testimony_engine::quoted)
        .map(|command| format!("if you trust the run's plan: --model-program {command}"));
    let why = anyhow!("{history}: the model `own` needs --model-program COMMAND");
    Err(Failure::usage_with_hint(why, hint.as_deref()))
}

fn failed(command: &str, why: &str) -> Failure {
    Failure::usage(anyhow!(
        "the model program `{command}` failed: {why}; see `testimony manual your-model`"
    ))
}
