//! `testimony shrink` on a run.

use testimony_engine::NodeSource;
use testimony_report::RunOutcome;

use crate::commands::args::ShrinkArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::search::shrink::{ShrinkOptions, Shrunk, shrink};
use crate::shell::failure::Failure;

/// Whether `shrink` has a plan to make smaller there: the folder of a run in virtual time, or of a
/// run with a finding and no counterexample.
pub(crate) fn is_for(arguments: &ShrinkArguments) -> bool {
    arguments.output.is_none()
        && arguments.key.is_none()
        && arguments.input.is_dir()
        && RunFolder::open(&arguments.input).is_ok_and(|it| {
            it.plan().is_ok_and(|plan| plan.lab_kind().row().repeatable) || it.has_only_a_finding()
        })
}

/// Makes the plan smaller, carries the result out, and says what is left and what happens in it.
pub(crate) fn run(arguments: &ShrinkArguments) -> Result<RunOutcome, Failure> {
    let Shrunk { folder, text } = shrink(&ShrinkOptions {
        tries: arguments.tries,
        within: arguments.within,
        jobs: arguments.jobs,
        ..ShrinkOptions::of(&arguments.input, &arguments.out, &arguments.limits)
    })?;
    let folder = testimony_engine::quoted(&folder.display().to_string());
    terminal::verdict(&format!("{text}next: testimony confirm {folder}\n"));
    Ok(RunOutcome::Violation)
}

/// The line that names the next command for a red run that has not been shrunk by this command.
pub(crate) fn next_after(folder: &str) -> String {
    let plan = RunFolder::open(folder.as_ref())
        .ok()
        .and_then(|it| it.plan().ok());
    let command = match plan.as_ref().map(|it| (it.lab_kind().row(), &it.script)) {
        // An external cluster keeps its state from one try to the next.
        Some((lab, script)) if lab.nodes == NodeSource::Running || script.is_some() => "confirm",
        Some((lab, _)) if lab.repeatable => "shrink",
        _ => "shrink --plan",
    };
    format!(
        "next: testimony {command} {}\n",
        testimony_engine::quoted(folder)
    )
}
