//! Where the project of a virtual run is: in a working copy, or in the folder of the run.

use std::fs;
use std::path::{Component, Path, PathBuf};

use anyhow::anyhow;
use testimony_box::Project;

use crate::shell::failure::Failure;

/// The subfolder of a failed run with copies of the project files that the run read.
pub(crate) const CARRIED: &str = "project";

/// The folder with a run's copies of project files, if `project` has none of those files itself.
pub(crate) fn stand_in(run: &Path, project: &Project) -> Option<PathBuf> {
    let carried = run.join(CARRIED);
    let is_needed = carried.is_dir() && !has_any_of(project, &carried, Path::new(""));
    is_needed.then_some(carried)
}

/// Finds the project for a plan that starts in its subfolder `start`. The top is the folder from
/// which `start` leads to `here`, or else the enclosing Git repository that has `start`. If there
/// is neither, `here` alone takes the place of `start`.
pub(crate) fn project_at(here: &Path, start: &Path) -> Result<Project, Failure> {
    if !start
        .components()
        .all(|part| matches!(part, Component::Normal(_)))
    {
        let why = anyhow!("[virtual] folder = {start:?} must be a path below the project's top");
        return Err(Failure::usage(why));
    }
    let top = if here.ends_with(start) {
        here.ancestors().nth(start.iter().count())
    } else {
        None
    };
    let has_start = |folder: &&Path| folder.join(".git").exists() && folder.join(start).is_dir();
    let top = top.or_else(|| here.ancestors().find(has_start));
    Ok(Project {
        source: top.unwrap_or(here).to_owned(),
        place: top.map_or(start, |_| Path::new("")).to_owned(),
        start: start.to_owned(),
    })
}

/// Where a path relative to the project's top is on this machine. `None` if it is outside of
/// `project.place`, the part that is present.
pub(crate) fn within(project: &Project, relative: &Path) -> Option<PathBuf> {
    Some(
        project
            .source
            .join(relative.strip_prefix(&project.place).ok()?),
    )
}

/// Whether the project has one of the files below `relative` in `carried`.
fn has_any_of(project: &Project, carried: &Path, relative: &Path) -> bool {
    let entries = fs::read_dir(carried.join(relative))
        .into_iter()
        .flatten()
        .flatten();
    entries.into_iter().any(|entry| {
        let relative = relative.join(entry.file_name());
        if entry.path().is_dir() {
            has_any_of(project, carried, &relative)
        } else {
            within(project, &relative).is_some_and(|file| file.is_file())
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_cannot_start_outside_of_its_project() {
        assert!(project_at(Path::new("/a/b"), Path::new("../run")).is_err());
        assert!(project_at(Path::new("/a/b"), Path::new("/etc")).is_err());
    }
}
