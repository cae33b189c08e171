//! Tells a run folder that is as its run left it from one that a person has renamed, edited or
//! added to.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use crate::files::disk;
use crate::files::disk::scratch::is_scratch;
use crate::files::run_folder::{PAGE, RunFolder, SHRUNK, UNSHRUNK};

/// The file that allows a run's folder to be removed. It has the outcome, once there is one.
pub(super) const MARK: &str = ".removable";
/// The file with all paths that the folder held at the end of its run, each followed by a zero.
const LIST: &str = ".contents";

/// The files that the end of a run, `report` or `shrink` may write after the [`LIST`].
const WRITTEN_LATER: [&str; 9] = [
    SHRUNK,
    UNSHRUNK,
    MARK,
    LIST,
    PAGE,
    "verdict.json",
    "witness.jsonl",
    "counterexample.jsonl",
    "story.jsonl",
];

/// The top-level names that count as a run's own if it has no [`LIST`]. Such a run was killed, or
/// made by an older version.
const USUAL: [&str; 24] = [
    "plan.toml",
    "history.jsonl",
    "injections.jsonl",
    "exits.jsonl",
    "status.jsonl",
    "summary.json",
    "stretch.json",
    "ending.json",
    "strikes.json",
    "output-sizes.jsonl",
    "findings.jsonl",
    "power.jsonl",
    "failed-restarts.jsonl",
    "harness.log",
    "failure.json",
    "calls.log",
    "nodes",
    "client",
    "commands",
    "workload",
    "check",
    "assertions.json",
    "project",
    "second",
];

/// Lists what the folder holds now. Without the list, only the usual names count as the run's.
pub(super) fn record(folder: &RunFolder) {
    let mut list = Vec::new();
    for path in paths(folder.path()) {
        list.extend(path.as_os_str().as_bytes());
        list.push(0);
    }
    let _ = folder.write(LIST, &list);
}

/// Whether the folder has the name that its run gave it, and holds nothing from anyone else.
pub(super) fn is_untouched(run: &Path) -> bool {
    let list = fs::read(run.join(LIST));
    let listed: Option<BTreeSet<&Path>> = list.as_ref().ok().map(|list| {
        let names = list.split(|byte| *byte == 0).map(OsStr::from_bytes);
        names.map(Path::new).collect()
    });
    // Only the top-level files are compared, since a dying node may still write to its own.
    let modified = |name: &Path| {
        let about = fs::metadata(run.join(name)).ok().filter(Metadata::is_file);
        about?.modified().ok()
    };
    let ended = modified(LIST.as_ref());
    let is_edited = |path: &Path| path.iter().count() == 1 && modified(path) > ended;

    let is_of_the_run = |path: &PathBuf| match &listed {
        _ if WRITTEN_LATER.iter().any(|name| path == Path::new(name)) || is_scratch(path) => true,
        Some(listed) => listed.contains(path.as_path()) && !is_edited(path),
        None => is_usual(path),
    };
    paths(run).iter().all(is_of_the_run) && RunFolder::has_its_own_name(run)
}

fn is_usual(path: &Path) -> bool {
    let mut names = path.iter().map(OsStr::to_string_lossy);
    match (names.next().as_deref(), names.next()) {
        (Some("nodes"), Some(node)) => node
            .strip_prefix('n')
            .is_some_and(|number| number.parse::<u32>().is_ok()),
        (top, _) => top.is_some_and(|top| USUAL.contains(&top)),
    }
}

/// All paths in a folder, relative to it. Links are not followed.
fn paths(top: &Path) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::new();
    let mut folders = vec![top.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in disk::entries(&folder) {
            found.extend(entry.strip_prefix(top).map(Path::to_owned));
            if disk::is_folder(&entry) {
                folders.push(entry);
            }
        }
    }
    found
}
