//! What a system of the user's own gets from the machine: its project's files, and some variables.
//!
//! The first run records the working directory and the environment in the plan, as paths inside the
//! box. Later runs follow the plan, whatever directory or shell they are started from.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::Context;
use testimony_box::{Project, paths};
use testimony_engine::Plan;
use testimony_engine::plan::virtual_lab::{Fingerprint, SEARCH_PATHS, Virtual};
use testimony_engine::scenario::secrets::Secrets;

use crate::files::run_folder::RunFolder;
use crate::files::run_folder::private::{
    NO_HASH, Privacy, PrivateFiles, files_of_project, up_to_hidden,
};
use crate::files::run_folder::project::{CARRIED, project_at, stand_in, within};
use crate::running::secrets;
use crate::shell::failure::Failure;
use crate::shell::{console, program};

const CARRIED_BYTES_MAX: u64 = 500_000_000;

#[derive(Clone, Default)]
pub(super) struct Surroundings {
    pub(super) project: Option<Project>,
    /// The entries of the machine's temporary folders that the plan names, which the box makes
    /// visible.
    pub(super) visible_temp_paths: Vec<PathBuf>,
    /// Whether the project is the copy in the folder of an earlier run.
    pub(super) is_carried: bool,
    /// The values of the plan's secrets, as the box sees them.
    pub(super) secret_values: BTreeMap<String, String>,
    /// The secrets that make a file private.
    pub(super) revealing: Secrets,
    private_files: Option<PrivateFiles>,
}

/// The environment of every program in the box, unless the plan overrides it.
pub(super) fn fixed_environment() -> BTreeMap<String, String> {
    let variables = [
        ("HOME", paths::HOME),
        ("LANG", "C.UTF-8"),
        ("PYTHONDONTWRITEBYTECODE", "1"),
        ("TZ", "UTC0"),
    ];
    variables
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
}

impl Surroundings {
    /// Decides which files and environment variables the sandbox ("virtual lab") gets from this
    /// machine. Also returns a copy of `plan` that records the choice, so replays get the same.
    ///
    /// In a replay, `earlier_fingerprint` lists the files and programs that `earlier_run` used.
    pub(super) fn find(
        plan: &Plan,
        secrets: &Secrets,
        earlier_run: Option<&RunFolder>,
        earlier_fingerprint: Option<&Fingerprint>,
    ) -> Result<(Self, Plan), Failure> {
        let mut surroundings = Surroundings {
            secret_values: secrets.values().clone(),
            revealing: secrets::revealing(secrets),
            ..Surroundings::default()
        };
        // A value from the environment may name a file, although the plan's text lacks it.
        let names = plan.names_from_environment();
        let taken = Vec::from_iter(names.iter().map(|name| secrets.values()[name].as_str()));

        // A built-in target needs none of the user's project files.
        let is_built_in_target = plan.system.is_none();
        if is_built_in_target {
            let plan = with_environment_of_target(plan);
            let server = plan.keys.server.ran.as_ref().map(|ran| ran.path.as_str());
            let values = plan.virtual_lab.environment.values().map(String::as_str);
            let texts = values.chain(server).chain(taken);
            surroundings.visible_temp_paths = named_temporary_entries(texts);
            return Ok((surroundings, plan));
        }

        let mut settings = plan.virtual_lab.clone();
        // Only a replay's plan has a folder already: `locate_project` sets it in the first run.
        let is_first_run = settings.folder.is_none();

        // The project has to include the paths that the plan mentions, so search the plan's text.
        let plan_text = toml_without_generated_paths(plan) + &taken.join("\n");
        let project = locate_project(&mut settings, &plan_text)?;

        // A replay keeps the first run's environment, unless its programs are no longer there.
        if is_first_run {
            record_environment(&mut settings, plan, &project);
        } else if earlier_fingerprint.is_some_and(lacks_programs) {
            use_current_search_paths(&mut settings, &project);
        }

        // The plan is written to disk, so keep secrets out of it.
        settings
            .environment
            .retain(|name, _| !secrets.values().contains_key(name));
        for name in names.intersection(&settings.inherit) {
            let value = as_seen_inside(&secrets.values()[name], &project);
            surroundings.secret_values.insert(name.clone(), value);
        }

        surroundings.use_project_or_saved_copy(project, plan, earlier_run);
        if let Some(fingerprint) = earlier_fingerprint {
            surroundings.warn_of_lacking_files(fingerprint);
        }

        // The sandbox hides temporary files, so show those that the run refers to.
        let variable_values = settings.environment.values().map(String::as_str);
        surroundings.visible_temp_paths =
            named_temporary_entries(variable_values.chain([plan_text.as_str()]));

        let updated_plan = plan.with_virtual_lab(|old_settings| *old_settings = settings);
        Ok((surroundings, updated_plan))
    }

    /// Uses the project's own files, or the copy in an earlier run's folder if they are missing.
    fn use_project_or_saved_copy(
        &mut self,
        mut project: Project,
        plan: &Plan,
        earlier_run: Option<&RunFolder>,
    ) {
        let saved_copy = earlier_run.and_then(|folder| stand_in(folder.path(), &project));
        self.is_carried = saved_copy.is_some();
        if let Some(source) = saved_copy {
            console::tell(&format!(
                "the project's files are not here, so this run uses {}",
                source.display()
            ));
            project.source = source;
            project.place = PathBuf::new();
        }
        let run = earlier_run.map(RunFolder::path);
        self.private_files = Some(PrivateFiles::new(&project, plan, run));
        self.project = Some(project);
    }

    /// Names the files of the project that an earlier run has read, and that are not here.
    fn warn_of_lacking_files(&self, earlier: &Fingerprint) {
        let Some(project) = &self.project else { return };
        let mut lacking = BTreeSet::new();
        for (relative, _) in files_of_project(earlier) {
            let restored = self
                .revealing
                .restore(&relative.to_string_lossy())
                .into_owned();
            if !within(project, restored.as_ref()).is_some_and(|file| file.exists()) {
                lacking.insert(up_to_hidden(relative));
            }
        }
        if !lacking.is_empty() {
            console::warn(&format!(
                "the recorded run has read files that this one lacks: {}. No run's folder or pack \
                 has private files, so put your own into {}",
                listed(&lacking),
                project.source.display()
            ));
        }
    }

    /// Maps a path inside the box to the file on this machine.
    pub(super) fn locate(&self, path: &Path) -> Option<PathBuf> {
        match (path.strip_prefix(paths::PROJECT), &self.project) {
            (Ok(relative), Some(project)) => within(project, relative),
            _ if path == Path::new(paths::PROGRAM) => program::path().ok(),
            _ => Some(path.to_owned()),
        }
    }

    /// Why the file at this path below the project's top is private, if it is.
    pub(super) fn privacy(&self, relative: &Path) -> Option<Privacy> {
        if let Some(privacy) = self.private_files.as_ref()?.judge(relative) {
            return Some(privacy);
        }
        let file = within(self.project.as_ref()?, relative)?;
        let holds_secret = self.revealing.occur_in(&relative.to_string_lossy())
            || testimony_lab::holds_secret(&file, &self.revealing).unwrap_or(true);
        holds_secret.then_some(Privacy::HoldsSecret)
    }

    /// Copies the project files that a run has read into its folder, so that it replays elsewhere.
    pub(super) fn carry(
        &self,
        fingerprint: &Fingerprint,
        folder: &RunFolder,
    ) -> Result<(), Failure> {
        let files = self.files_to_copy(fingerprint);
        let total_bytes: u64 = files.iter().filter_map(ProjectFile::size).sum();
        if total_bytes > CARRIED_BYTES_MAX {
            console::warn(
                "the run has read over 500 MB of the project, which its folder does not carry",
            );
            return Ok(());
        }

        for file in files {
            file.copy_into(&folder.file(CARRIED))?;
        }
        Ok(())
    }

    /// Copies the project into a run's folder, without its private files and its links.
    pub(super) fn carry_all(&self, folder: &RunFolder) -> Result<(), Failure> {
        let Some(project) = &self.project else {
            return Ok(());
        };
        let mut paths = vec![PathBuf::new()];
        while let Some(relative) = paths.pop() {
            let source = project.source.join(&relative);
            let kind = fs::symlink_metadata(&source)?;
            if kind.is_dir() {
                for entry in fs::read_dir(&source)? {
                    paths.push(relative.join(entry?.file_name()));
                }
            } else if kind.is_file() && self.privacy(&relative).is_none() {
                let relative = relative.as_path();
                ProjectFile { relative, source }.copy_into(&folder.file(CARRIED))?;
            }
        }
        Ok(())
    }

    /// The project files that a run has read. Private ones are reported and left out.
    fn files_to_copy<'a>(&self, fingerprint: &'a Fingerprint) -> Vec<ProjectFile<'a>> {
        let mut files = Vec::new();
        let mut private: BTreeMap<Privacy, BTreeSet<&Path>> = BTreeMap::new();
        for (relative, hash) in files_of_project(fingerprint) {
            if hash == NO_HASH {
                // A name that has lost a secret leads to no file.
                let privacy = self.privacy(relative).unwrap_or(Privacy::HoldsSecret);
                let names = private.entry(privacy).or_default();
                names.insert(up_to_hidden(relative));
            } else if let Some(source) = self.locate(&Path::new(paths::PROJECT).join(relative)) {
                files.push(ProjectFile { relative, source });
            }
        }

        let groups = private.iter();
        let groups =
            Vec::from_iter(groups.map(|(why, names)| format!("{} ({why})", listed(names))));
        if !groups.is_empty() {
            let groups = groups.join("; ");
            console::tell(&format!("the run's folder gets no private file: {groups}"));
        }
        files
    }
}

fn listed(paths: &BTreeSet<&Path>) -> String {
    Vec::from_iter(paths.iter().map(|path| path.to_string_lossy())).join(", ")
}

/// The plan of a built-in target with the variables that it inherits. A third party's server may
/// need other programs, such as `java`, and so gets the first run's `PATH` too.
fn with_environment_of_target(plan: &Plan) -> Plan {
    let has_server = plan.keys.server.ran.is_some();
    let mut names = recorded_names(plan);
    names.extend(has_server.then(|| "PATH".to_owned()));
    if names.is_empty() {
        return plan.clone();
    }
    plan.with_virtual_lab(|settings| {
        settings.assertions |= has_server && !settings.environment.contains_key("PATH");
        for name in names {
            if let Ok(value) = env::var(&name) {
                settings.environment.entry(name).or_insert(value);
            }
        }
    })
}

/// The inherited variables whose values the plan records. Programs get a secret or a variable of
/// the scenario from the lab instead.
fn recorded_names(plan: &Plan) -> BTreeSet<String> {
    let mut names = &plan.virtual_lab.inherit - &plan.secret_names();
    let variables = plan.variables();
    names.retain(|name| !variables.contains_key(name));
    names
}

/// A file's path within the project, and its path on this machine.
struct ProjectFile<'a> {
    relative: &'a Path,
    source: PathBuf,
}

impl ProjectFile<'_> {
    /// The file's size in bytes, if that can be read.
    fn size(&self) -> Option<u64> {
        Some(self.source.metadata().ok()?.len())
    }

    /// Copies the file to the same relative path below `folder`.
    fn copy_into(&self, folder: &Path) -> Result<(), Failure> {
        let copy = folder.join(self.relative);
        fs::create_dir_all(copy.parent().unwrap_or(&copy))
            .and_then(|()| fs::copy(&self.source, &copy))
            .with_context(|| format!("{} cannot be written", copy.display()))
            .map_err(Failure::Broken)?;
        Ok(())
    }
}

/// The text of the plan that is searched for paths. Those that Testimony has added must not count.
fn toml_without_generated_paths(plan: &Plan) -> String {
    let mut user_plan = plan.with_virtual_lab(|settings| *settings = Virtual::default());
    user_plan.keys.origin = None;
    user_plan.to_toml()
}

/// Finds the project around the working directory. A first run records in `settings` where in the
/// project that directory lies.
fn locate_project(settings: &mut Virtual, plan_text: &str) -> Result<Project, Failure> {
    let working_dir = env::current_dir()?;
    let path_in_project = settings
        .folder
        .get_or_insert_with(|| path_from_project_top(&working_dir, plan_text));
    let project = project_at(&working_dir, Path::new(path_in_project))?;
    Ok(project)
}

/// Records the environment of a first run. The scenario's variables win.
fn record_environment(settings: &mut Virtual, plan: &Plan, project: &Project) {
    let mut environment = inherited(&recorded_names(plan), project);
    environment.insert("RUST_BACKTRACE".to_owned(), "1".to_owned());
    environment.append(&mut settings.environment);
    settings.environment = environment;
}

/// Overrides the recorded search paths, such as `PATH`, with the user's, and says so.
fn use_current_search_paths(settings: &mut Virtual, project: &Project) {
    console::tell(
        "some programs of the recorded run are missing, so this run takes your search paths",
    );
    settings
        .environment
        .extend(inherited(&BTreeSet::new(), project));
}

/// The path of `here` relative to the project's top. The top is that of its Git repository, or
/// higher if a `../` in the plan reaches further.
fn path_from_project_top(here: &Path, plan: &str) -> String {
    let repository = here
        .ancestors()
        .position(|folder| folder.join(".git").exists());
    let reach = (1..)
        .take_while(|up| plan.contains(&"../".repeat(*up)))
        .count();
    let names = Vec::from_iter(here.iter().skip(1).map(|name| name.to_string_lossy()));
    let depth = repository.unwrap_or(0).max(reach).min(names.len());
    names[names.len() - depth..].join("/")
}

fn lacks_programs(fingerprint: &Fingerprint) -> bool {
    let files = fingerprint.files.keys().map(Path::new);
    let mut outside = files.filter(|path| !path.starts_with("/box"));
    outside
        .any(|path| path.parent().is_some_and(|folder| folder.ends_with("bin")) && !path.exists())
}

/// The caller's search paths and its variables with these `names`, as the box sees them.
fn inherited(names: &BTreeSet<String>, project: &Project) -> BTreeMap<String, String> {
    let names = SEARCH_PATHS
        .into_iter()
        .chain(names.iter().map(String::as_str));
    let variables = names.filter_map(|name| {
        let value = env::var(name).ok().or_else(|| implied_value(name))?;
        Some((name.to_owned(), as_seen_inside(&value, project)))
    });
    variables.collect()
}

/// A variable's value with the box's path in place of each path into the project.
fn as_seen_inside(value: &str, project: &Project) -> String {
    let inside = |part: &str| {
        if !part.starts_with('/') {
            return None;
        }
        let real = fs::canonicalize(part).ok()?;
        let relative = real.strip_prefix(&project.source).ok()?;
        let path = [Path::new(paths::PROJECT), &project.place, relative];
        Some(
            PathBuf::from_iter(path.iter().flat_map(|piece| piece.components()))
                .display()
                .to_string(),
        )
    };
    let parts = value
        .split(':')
        .map(|part| inside(part).unwrap_or_else(|| part.to_owned()));
    Vec::from_iter(parts).join(":")
}

/// The default for `PYTHONUSERBASE`. Without it, the box would miss the packages in the user's home
/// directory.
fn implied_value(name: &str) -> Option<String> {
    let base = Path::new(&env::var_os("HOME")?).join(".local");
    (name == "PYTHONUSERBASE" && base.join("lib").is_dir()).then(|| base.display().to_string())
}

/// The entries of `/run`, `/tmp` and `/var/tmp` in which these texts name something.
fn named_temporary_entries<'a>(texts: impl Iterator<Item = &'a str>) -> Vec<PathBuf> {
    let words =
        texts.flat_map(|text| text.split(|c: char| c.is_whitespace() || "\"':=,".contains(c)));
    let entry = |word: &str| {
        let path = Path::new(word);
        let is_temporary = |folder: &Path| {
            ["/run", "/tmp", "/var/tmp"]
                .map(Path::new)
                .contains(&folder)
        };
        let entry = path
            .ancestors()
            .find(|folder| folder.parent().is_some_and(is_temporary))?;
        path.exists().then(|| entry.to_owned())
    };
    BTreeSet::from_iter(words.filter_map(entry))
        .into_iter()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_project_reaches_as_far_up_as_its_commands_or_its_repository() {
        let top = tempfile::tempdir().unwrap();
        let here = top.path().join("a/b/c");
        fs::create_dir_all(&here).unwrap();
        assert_eq!(path_from_project_top(&here, "./node"), "");
        assert_eq!(
            path_from_project_top(&here, "python3 ../../x/client.py"),
            "b/c"
        );
        fs::create_dir(top.path().join(".git")).unwrap();
        assert_eq!(path_from_project_top(&here, "../node"), "a/b/c");
    }
}
