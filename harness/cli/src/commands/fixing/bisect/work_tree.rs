//! A temporary Git work tree in which `git bisect` runs, so that the user's own checkout is not
//! changed.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::files::disk::scratch::ScratchFolder;

/// Variables with which a hook or `git rebase --exec` would point git back at the user's work tree.
const OF_THE_CALLER: [&str; 3] = ["GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE"];

pub(super) struct WorkTree {
    /// The working directory in which the user started `testimony bisect`.
    here: PathBuf,
    /// The path from the top of the repository to `here`.
    prefix: String,
    top: ScratchFolder,
    /// The good and the bad commit at the ends of the range.
    pub(super) good: String,
    pub(super) bad: String,
}

impl WorkTree {
    /// Creates a temporary work tree for a range such as `v1.2..HEAD`.
    pub(super) fn new(range: &str) -> Result<Self> {
        let here = std::env::current_dir()?;
        let ends = range.split_once("..").filter(|(good, _)| !good.is_empty());
        let (good, bad) = ends.context("give the commits as GOOD..BAD, such as v1.2..HEAD")?;
        let prefix = git(&here, &["rev-parse", "--show-prefix"])?;

        let good = resolve(&here, good)?;
        let bad = resolve(&here, bad)?;
        let is_ancestor = git(&here, &["merge-base", "--is-ancestor", &good, &bad]).is_ok();
        ensure!(
            is_ancestor && good != bad,
            "in {range}, the good commit has to be an ancestor of the bad one"
        );

        let top = ScratchFolder::new()?;
        let path = top.path().to_string_lossy();
        git(&here, &["worktree", "add", "--detach", &path, &bad])?;
        Ok(WorkTree {
            here,
            prefix,
            top,
            good,
            bad,
        })
    }

    pub(super) fn check_out(&self, commit: &str) -> Result<()> {
        self.git(&["checkout", "--force", "--detach", commit])
            .map(drop)
    }

    /// Goes to the folder that corresponds to the one where the command was typed, and builds
    /// there. An error has the end of what the build said.
    pub(super) fn build(&self, command: &str) -> Result<()> {
        let folder = self.top.path().join(&self.prefix);
        std::env::set_current_dir(&folder)
            .with_context(|| format!("it has no folder {}", self.prefix))?;
        let script = format!("exec 1>&2\n{command}");
        run("sh", &folder, &["-c", &script]).map(drop)
    }

    /// Begins to bisect. Git only names the commits: its own checkout would refuse to overwrite a
    /// file that a build has made, such as a lock file that a later commit tracks.
    pub(super) fn start(&self) -> Result<()> {
        let start = ["bisect", "start", "--no-checkout"];
        self.git(&[&start[..], &[&self.bad, &self.good, "--"]].concat())
            .map(drop)
    }

    /// Tells git that a commit is `good`, `bad` or one to `skip`.
    pub(super) fn mark(&self, commit: &str, word: &str) {
        // Git also fails once only skipped commits are left, which `suspects` shows.
        let _ = self.git(&["bisect", word, commit]);
    }

    /// The commit that git wants tested next.
    pub(super) fn candidate(&self) -> Result<String> {
        self.git(&["rev-parse", "BISECT_HEAD"])
    }

    /// The commits that may be the first bad one. The first of them is known to be bad.
    pub(super) fn suspects(&self) -> Result<Vec<String>> {
        let range = ["refs/bisect/bad", "--not", "--glob=refs/bisect/good-*"];
        let list = self.git(&[&["rev-list", "--topo-order"], &range[..]].concat())?;
        Ok(list.lines().map(str::to_owned).collect())
    }

    /// The short hash and the subject of a commit.
    pub(super) fn describe(&self, commit: &str) -> String {
        let line = self.git(&[
            "log",
            "-1",
            "--no-show-signature",
            "--format=%h %s",
            commit,
            "--",
        ]);
        line.unwrap_or_else(|_| commit.to_owned())
    }

    fn git(&self, words: &[&str]) -> Result<String> {
        git(self.top.path(), words)
    }
}

impl Drop for WorkTree {
    fn drop(&mut self) {
        let _ = std::env::set_current_dir(&self.here);
        let path = self.top.path().to_string_lossy();
        // If this fails, git forgets the work tree by itself once its folder is gone.
        let _ = git(&self.here, &["worktree", "remove", "--force", &path]);
    }
}

fn git(folder: &Path, words: &[&str]) -> Result<String> {
    run("git", folder, words).with_context(|| format!("git {}", words[0]))
}

/// Runs a program, and returns its standard output. An error has the last lines of its standard
/// error.
fn run(program: &str, folder: &Path, words: &[&str]) -> Result<String> {
    #[expect(
        clippy::disallowed_methods,
        reason = "git and the user's build are no nodes"
    )]
    let mut command = Command::new(program);
    command.args(words).current_dir(folder).stdin(Stdio::null());
    for name in OF_THE_CALLER {
        command.env_remove(name);
    }
    let output = command.output();
    let output = output.with_context(|| format!("{program} cannot be started"))?;
    let said = String::from_utf8_lossy(&output.stderr);
    let mut last = Vec::from_iter(said.trim().lines().rev().take(5));
    last.reverse();
    ensure!(
        output.status.success(),
        "{}\n{}",
        output.status,
        last.join("\n")
    );
    Ok(String::from_utf8_lossy(&output.stdout)
        .trim_end()
        .to_owned())
}

/// The hash of the commit with this name. An empty name means `HEAD`, as at the end of a range.
fn resolve(folder: &Path, name: &str) -> Result<String> {
    let name = if name.is_empty() { "HEAD" } else { name };
    let commit = format!("{name}^{{commit}}");
    git(
        folder,
        &["rev-parse", "--verify", "--end-of-options", &commit],
    )
    .with_context(|| format!("{name} is not a commit"))
}
