//! Whether the model program in a run's plan is the user's own, and where it runs.
//!
//! A run's folder may be a stranger's. A command that only reads it runs no program but the one
//! that the user's scenario names, and none of the folder's files.

use std::fs;
use std::path::{Path, PathBuf};

use testimony_engine::{Plan, Scenario};

/// The file that `testimony init` writes and `testimony run` looks for.
pub(crate) const SCENARIO: &str = "scenario.toml";

/// Whether the scenario in the current folder names this command as its model program.
pub(crate) fn is_trusted(command: &str) -> bool {
    named_by_scenario().as_deref() == Some(command)
}

fn named_by_scenario() -> Option<String> {
    let text = fs::read_to_string(SCENARIO).ok()?;
    let scenario = Scenario::from_toml(&text).ok()?;
    scenario.keys.own_test.workload?.model_program
}

/// The working directory of a run's model program, if the run's copies of the project's files
/// replace the project. A trusted command never runs there, since the copies may be a stranger's.
pub(crate) fn folder(run: &Path, plan: &Plan) -> Option<PathBuf> {
    if is_trusted(plan.model_program()?) {
        return None;
    }
    let start = plan.virtual_lab.folder.as_deref()?;
    carried_folder(run, Path::new(start))
}

#[cfg(feature = "cli")]
fn carried_folder(run: &Path, start: &Path) -> Option<PathBuf> {
    let here = std::env::current_dir().ok()?;
    let project = super::project::project_at(&here, start).ok()?;
    Some(super::project::stand_in(run, &project)?.join(start))
}

/// Only runs of the virtual lab hold copies of project files, and this build has no such lab.
#[cfg(not(feature = "cli"))]
fn carried_folder(_run: &Path, _start: &Path) -> Option<PathBuf> {
    None
}
