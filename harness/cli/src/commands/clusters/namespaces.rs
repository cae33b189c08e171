//! Where a command is carried out: here, or in namespaces in which its lab may do as it likes.
//!
//! That is decided before anything else happens, since a process with threads is not let in.

use testimony_engine::{Draft, LabKind};
use testimony_lab::netns;
use testimony_systems::targets;

use crate::commands::args::{Command, EnterArguments, FirstArguments, RunArguments};
use crate::files::run_folder::RunFolder;
use crate::running::planning::targets::target_name;
use crate::running::scenario_file;
use crate::shell::failure::Failure;
use crate::shell::program;

/// Whether the command's lab is in namespaces of its own. A command that cannot be carried out is
/// here, where that is told.
pub(crate) fn is_elsewhere(command: &Command) -> bool {
    let lab = match command {
        Command::Client(arguments) => {
            let path = scenario_file::or_usual(arguments.scenario.as_deref());
            let written = scenario_file::as_written(path.as_deref(), Draft::default());
            written.ok().and_then(|(draft, _)| draft.lab)
        }
        Command::Run(arguments) if !arguments.dry_run => lab_of(arguments),
        Command::Replay(arguments)
            if arguments.interleavings.is_none() && arguments.stop_at.is_none() =>
        {
            let folder = RunFolder::open(&arguments.run).ok();
            folder.and_then(|folder| Some(folder.plan().ok()?.into_plan().lab))
        }
        Command::Try => return true,
        _ => None,
    };
    lab.is_some_and(|lab| LabKind::of(&lab).row().has_addresses)
}

/// Calls this program again, with the same words, in namespaces of its own. Its exit code.
pub(crate) fn enter() -> Result<u8, Failure> {
    netns::enter(&program::words()).map_err(broken)
}

/// On the way there.
pub(crate) fn cross(arguments: &EnterArguments) -> Result<u8, Failure> {
    netns::cross(arguments.parent, &arguments.words).map_err(broken)
}

/// The first process there.
pub(crate) fn be_first(arguments: &FirstArguments) -> Result<u8, Failure> {
    netns::be_first(&arguments.words).map_err(broken)
}

fn broken(error: std::io::Error) -> Failure {
    Failure::Broken(error.into())
}

/// The lab that a call asks for, as far as it is understood: what is not is told when it is
/// carried out.
fn lab_of(arguments: &RunArguments) -> Option<String> {
    let scenario = arguments.choice().scenario();
    let (draft, _) =
        scenario_file::as_written(scenario.as_deref(), arguments.draft().ok()?).ok()?;
    let name = target_name(&draft);
    let info = targets().into_iter().find(|info| info.name == name)?;
    info.lab_for(&draft).map(str::to_owned)
}
