//! The example programs of the repository, copied to where a person would try them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use prerequisites::skip_without;

use crate::program::has_lab;

/// The interpreter itself: a version manager's script in front of it would take seconds.
pub(crate) const PYTHON: &str = "/usr/bin/python3";

/// A folder with a copy of `examples/NAME`. Without `python3`, reports a skip and returns `None`.
pub(crate) fn example(name: &str) -> Option<tempfile::TempDir> {
    if !has_python() {
        skip_without("python3", "the examples are in Python");
        return None;
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    let from = examples().join(name);
    for entry in fs::read_dir(&from).expect("the example is there") {
        let path = entry.expect("it can be listed").path();
        if path.is_file() {
            let name = path.file_name().expect("a file has a name");
            fs::copy(&path, folder.path().join(name)).expect("it can be copied");
        }
    }
    Some(folder)
}

/// A copy of `examples/NAME` to run in this lab. If Python or the lab is missing, reports a skip
/// and returns `None`.
pub(crate) fn example_in_lab(name: &str, lab: &str) -> Option<tempfile::TempDir> {
    let folder = example(name)?;
    if lab != "process" && !has_lab(lab) {
        return None;
    }
    Some(folder)
}

/// An empty folder for the virtual lab. If the box or Python is missing, reports a skip and returns
/// `None`.
pub(crate) fn workplace() -> Option<tempfile::TempDir> {
    if !has_lab("virtual") {
        return None;
    }
    if !Path::new(PYTHON).exists() {
        skip_without("python3", "the programs for the box are in Python");
        return None;
    }
    Some(tempfile::tempdir().expect("a temporary folder"))
}

/// Replaces the first `old` in a file by `new`, and fails if there is none.
pub(crate) fn change(folder: &Path, name: &str, old: &str, new: &str) {
    let path = folder.join(name);
    let text = fs::read_to_string(&path).expect("the file is text");
    assert!(text.contains(old), "{name} has no {old}");
    fs::write(path, text.replacen(old, new, 1)).expect("it can be written");
}

fn examples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples")
}

#[expect(
    clippy::disallowed_methods,
    reason = "the examples are started by hand, as a person does"
)]
pub(crate) fn has_python() -> bool {
    let mut python = Command::new("python3");
    python.arg("--version").stdout(Stdio::null());
    python.status().is_ok_and(|status| status.success())
}
