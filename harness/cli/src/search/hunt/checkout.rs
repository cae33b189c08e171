//! The commit of the code that is under test.

use std::env;
use std::process::Command;

/// Where GitHub and GitLab name the commit of a job. A job's container may have no git.
const VARIABLES: [&str; 2] = ["GITHUB_SHA", "CI_COMMIT_SHA"];

/// The commit that is checked out in the present folder, or else the one that a CI system names.
pub(super) fn commit() -> Option<String> {
    let told = || VARIABLES.iter().find_map(|name| env::var(name).ok());
    let commit = head().or_else(told)?.trim().to_owned();
    (!commit.is_empty()).then_some(commit)
}

#[expect(clippy::disallowed_methods, reason = "git ends by itself, at once")]
fn head() -> Option<String> {
    let words = ["rev-parse", "--verify", "--quiet", "HEAD"];
    let output = Command::new("git").args(words).output().ok()?;
    if !output.status.success() {
        return None;
    }
    String::from_utf8(output.stdout).ok()
}
