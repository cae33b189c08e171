//! Decides whether a command runs in this process or in new namespaces, and enters them.
//!
//! Namespaces are entered first of all, since a process with several threads cannot enter a user
//! namespace.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use testimony_engine::{LabKind, Scenario};
use testimony_lab::netns;
use testimony_report::RunOutcome;
use testimony_systems::targets;

use crate::commands::args::{
    Command, EnterArguments, FirstArguments, HuntArguments, RunArguments, SharedArguments,
};
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::running::planning::targets::target_name;
use crate::running::scenario_file;
use crate::shell::failure::Failure;
use crate::shell::program;

/// Whether the command's lab is in namespaces of its own. An invalid command stays in this process,
/// which reports the error.
pub(crate) fn needs_namespaces(command: &Command) -> bool {
    let lab = match command {
        Command::Client(arguments) => {
            let path = scenario_file::or_usual(arguments.scenario.as_deref());
            let written = scenario_file::as_written(path.as_deref(), Scenario::default());
            written.ok().and_then(|(draft, _)| draft.lab)
        }
        Command::Run(arguments) if !arguments.dry_run => lab_of(arguments),
        Command::Replay(arguments)
            if arguments.interleavings.is_none() && arguments.stop_at.is_none() =>
        {
            let folder = RunFolder::open(&arguments.run).ok();
            folder.and_then(|folder| Some(folder.plan().ok()?.lab))
        }
        Command::Try => return true,
        _ => None,
    };
    lab.is_some_and(|lab| LabKind::of(&lab).row().has_addresses)
}

/// The folders in which a command reads or writes, and which its namespaces must not hide.
pub(crate) fn folders_of(command: &Command) -> Vec<PathBuf> {
    match command {
        Command::Run(arguments) => shared_folders(arguments),
        Command::Replay(arguments) => vec![arguments.run.clone(), arguments.storage.out.clone()],
        Command::Client(arguments) => arguments
            .scenario
            .iter()
            .map(|file| folder_at(file))
            .collect(),
        _ => Vec::new(),
    }
}

pub(super) fn folders_of_hunt(arguments: &HuntArguments) -> Vec<PathBuf> {
    let mut folders = shared_folders(arguments);
    folders.extend(arguments.earlier.iter().map(|path| folder_at(path)));
    folders
}

fn shared_folders(arguments: &SharedArguments) -> Vec<PathBuf> {
    let mut folders = vec![arguments.storage.out.clone()];
    folders.extend(arguments.junit.as_deref().map(folder_at));
    folders.extend(arguments.chosen_scenario().as_deref().map(folder_at));
    folders
}

/// The path if it is a folder, and otherwise the folder of that file.
fn folder_at(path: &Path) -> PathBuf {
    match path.parent() {
        Some(parent) if !path.is_dir() => parent.to_owned(),
        _ => path.to_owned(),
    }
}

/// Calls this program again, with the same words, in namespaces of its own. Returns its exit code.
pub(crate) fn enter(folders: &[PathBuf]) -> Result<u8, Failure> {
    let words = program::words();
    netns::enter(&words, folders).or_else(|error| refused(&error, &words))
}

/// `__enter`: enters the new namespaces.
pub(crate) fn cross(arguments: &EnterArguments) -> Result<u8, Failure> {
    netns::cross(arguments.parent, &arguments.words)
        .or_else(|error| refused(&error, &arguments.words))
}

/// `__first`: acts as PID 1 of the new namespaces.
pub(crate) fn be_first(arguments: &FirstArguments) -> Result<u8, Failure> {
    netns::be_first(&arguments.words).or_else(|error| refused(&error, &arguments.words))
}

/// Handles a failure to create namespaces. `__try` prints it as its answer, and any other command
/// fails.
fn refused(error: &std::io::Error, words: &[OsString]) -> Result<u8, Failure> {
    if words == [netns::TRY_SUBCOMMAND] {
        terminal::answer(&serde_json::Value::from(error.to_string()).to_string())?;
        return Ok(RunOutcome::Broken.exit_code());
    }
    Err(Failure::without_namespaces(error))
}

/// The lab that `run` would use. `None` for invalid arguments, whose error the run reports later.
fn lab_of(arguments: &RunArguments) -> Option<String> {
    let scenario = arguments.chosen_scenario();
    let (draft, _) =
        scenario_file::as_written(scenario.as_deref(), arguments.draft().ok()?).ok()?;
    let name = target_name(&draft);
    let info = targets().into_iter().find(|info| info.name == name)?;
    info.lab_for(&draft).map(str::to_owned)
}
