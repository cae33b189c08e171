//! Compares the processor time of the README's two commands with that of an earlier commit.

use std::path::Path;
use std::process::Stdio;
use std::time::Instant;
use std::{fmt, fs};

use anyhow::{Context, Result, anyhow, ensure};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::toolbox::{self, print, say};

/// The commit against which build costs are limited: release 0.1.3.
pub(crate) const BASELINE: &str = "e33c78f6";

/// The arguments of cargo in the README's two commands.
const BUILD: &str = "build --release";
const TEST: &str = "test --workspace --no-fail-fast";
/// The most CPU time that the build and the tests may take, as a multiple of their time at
/// [`BASELINE`].
const BUILD_RATIO_MAX: f64 = 1.2;
const TEST_RATIO_MAX: f64 = 1.2;

/// What a command took, in seconds.
#[derive(Serialize, Deserialize)]
struct Cost {
    processor: f64,
    clock: f64,
    failed: bool,
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let processor = self.processor;
        let clock = self.clock;
        let ending = if self.failed { ", and failed" } else { "" };
        write!(
            f,
            "{processor:.0} s of processor time, {clock:.0} s on the clock{ending}"
        )
    }
}

/// Runs both commands in `commit` and in the working tree, each from an empty target folder.
/// It fails if one of them fails in the working tree, or costs too much beside the baseline.
pub(crate) fn compare(commit: &str) -> Result<()> {
    let hash = hash_of(commit)?;
    let old = clone_of(&hash)?;
    let new = copy_of_working_tree()?;
    let old = old.path();
    let new = new.path();
    for sources in [old, new] {
        ensure!(!cost_of(sources, "fetch")?.failed, "`cargo fetch` failed");
    }
    let is_limited = hash.starts_with(BASELINE);
    let mut problems = Vec::new();
    let mut judge = |arguments: &str, [then, now]: [Cost; 2], ratio_max: f64| {
        let ratio = now.processor / then.processor;
        print(&format!("cargo {arguments}: {ratio:.2} times"));
        print(&format!("  {commit}: {then}\n  this tree: {now}"));
        if now.failed {
            problems.push(format!("`cargo {arguments}` failed"));
        } else if is_limited && ratio > ratio_max {
            problems.push(format!(
                "`cargo {arguments}` may take {ratio_max} times the processor time of {commit} \
                 (ci/docs/building.md)"
            ));
        }
    };
    let builds = toolbox::side_by_side([old, new], |sources| cost_of(sources, BUILD))?;
    judge(BUILD, builds, BUILD_RATIO_MAX);
    // Tests that start clusters would disturb each other, so these run one after the other.
    let tests = [tests_of_commit(old, &hash)?, cost_of(new, TEST)?];
    judge(TEST, tests, TEST_RATIO_MAX);
    ensure!(problems.is_empty(), "{}", problems.join("; "));
    Ok(())
}

fn hash_of(commit: &str) -> Result<String> {
    let name = format!("{commit}^{{commit}}");
    let hash = toolbox::stdout_of("git", &["rev-parse", "--quiet", "--verify", &name]);
    let hash = hash.map_err(|_| {
        anyhow!("there is no commit {commit}; check its name, or run `git fetch --unshallow`")
    })?;
    Ok(hash.trim().to_owned())
}

/// The cost of an earlier commit's tests. Measuring takes long, so it is cached for each commit and
/// compiler.
fn tests_of_commit(sources: &Path, hash: &str) -> Result<Cost> {
    let compiler = toolbox::stdout_of("rustc", &["--version"])?;
    let version = compiler.split(' ').nth(1).unwrap_or_default();
    let folder = toolbox::target_folder().join("build-cost");
    let kept = folder.join(format!("{}-rust-{version}.json", &hash[..8]));
    if let Ok(cost) = serde_json::from_slice(&fs::read(&kept).unwrap_or_default()) {
        say(&format!(
            "the time of the earlier commit's tests comes from {}; delete it to measure again",
            kept.display()
        ));
        return Ok(cost);
    }
    let cost = cost_of(sources, TEST)?;
    if !cost.failed {
        fs::create_dir_all(&folder)?;
        fs::write(&kept, serde_json::to_string(&cost)?)?;
    }
    Ok(cost)
}

fn clone_of(hash: &str) -> Result<TempDir> {
    let clone = empty_clone()?;
    git_in(clone.path(), &["checkout", "--quiet", "--detach", hash])?;
    Ok(clone)
}

/// Copies the working tree into a fresh clone, so that it is measured under the same conditions as
/// the earlier commit.
fn copy_of_working_tree() -> Result<TempDir> {
    let clone = empty_clone()?;
    let tree = format!("--work-tree={}", toolbox::root().display());
    git_in(clone.path(), &["read-tree", "HEAD"])?;
    git_in(clone.path(), &[&tree, "add", "--all"])?;
    git_in(clone.path(), &["checkout-index", "--all"])?;
    Ok(clone)
}

/// A clone of the repository in a temporary folder, with no file checked out.
fn empty_clone() -> Result<TempDir> {
    let folder = tempfile::tempdir()?;
    let to = folder.path().display().to_string();
    let clone = ["clone", "--quiet", "--shared", "--no-checkout", ".", &to];
    toolbox::stdout_of("git", &clone)?;
    Ok(folder)
}

fn git_in(folder: &Path, arguments: &[&str]) -> Result<String> {
    let folder = folder.display().to_string();
    toolbox::stdout_of("git", &[&["-C", &folder], arguments].concat())
}

/// Runs cargo from an empty target folder, and measures its CPU time with the shell's `times`,
/// which works on every system.
fn cost_of(sources: &Path, arguments: &str) -> Result<Cost> {
    let target = sources.join("target");
    if target.exists() {
        fs::remove_dir_all(&target)?;
    }
    say(&format!("cargo {arguments}, in {}", sources.display()));
    let script = format!("cargo {arguments} --locked >&2; code=$?; times; exit $code");
    let mut shell = toolbox::command("sh");
    shell.current_dir(sources).args(["-c", &script]);
    // The cargo that runs xtask has set these from this tree's configuration.
    for variable in ["CFLAGS", "PROPTEST_RNG_SEED"] {
        shell.env_remove(variable);
    }
    shell
        .env_remove("CARGO_TARGET_DIR")
        .stderr(Stdio::inherit());
    #[expect(clippy::disallowed_methods, reason = "the time is the result")]
    let begun = Instant::now();
    let output = shell.output().context("sh could not be started")?;
    Ok(Cost {
        processor: toolbox::cpu_seconds(&String::from_utf8_lossy(&output.stdout))?,
        clock: begun.elapsed().as_secs_f64(),
        failed: !output.status.success(),
    })
}
