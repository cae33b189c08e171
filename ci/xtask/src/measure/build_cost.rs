//! Compares the processor time of the README's two commands with that of an earlier commit.

use std::path::Path;
use std::process::Stdio;
use std::time::Instant;
use std::{fmt, fs};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::toolbox::{self, print, say};

/// Release 0.1.2.
pub(crate) const BASELINE: &str = "44cabffc";

/// A command of the README, and what it may cost.
struct Allowance {
    /// The arguments of cargo.
    arguments: &'static str,
    /// The most that it may take, as a share of the processor time at [`BASELINE`].
    ratio_max: f64,
}

/// The goals are 0.8 and 0.4, and all later changes together may add a tenth to them.
const COMMANDS: [Allowance; 2] = [
    Allowance {
        arguments: "build --release",
        ratio_max: 0.88,
    },
    Allowance {
        arguments: "test --workspace --no-fail-fast",
        ratio_max: 0.44,
    },
];

/// What a command took, in seconds.
#[derive(Serialize, Deserialize)]
struct Cost {
    processor: f64,
    clock: f64,
    failed: bool,
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (processor, clock) = (self.processor, self.clock);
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
    let then = costs_of_commit(&hash)?;
    let now = costs_of_working_tree()?;
    let limited = hash.starts_with(BASELINE);
    let mut problems = Vec::new();
    for ((command, then), now) in COMMANDS.iter().zip(then).zip(now) {
        let ratio = now.processor / then.processor;
        print(&format!("cargo {}: {ratio:.2} times", command.arguments));
        print(&format!("  {commit}: {then}\n  this tree: {now}"));
        if now.failed {
            problems.push(format!("`cargo {}` failed", command.arguments));
        }
        if limited && ratio > command.ratio_max {
            problems.push(format!(
                "`cargo {}` may take {} times the processor time of {commit} \
                 (docs/internals/building.md)",
                command.arguments, command.ratio_max
            ));
        }
    }
    ensure!(problems.is_empty(), "{}", problems.join("; "));
    Ok(())
}

fn hash_of(commit: &str) -> Result<String> {
    let name = format!("{commit}^{{commit}}");
    let hash = toolbox::stdout_of("git", &["rev-parse", "--quiet", "--verify", &name])
        .with_context(|| format!("this clone has no commit {commit}; is it a full clone?"))?;
    Ok(hash.trim().to_owned())
}

/// A commit never changes, so it is measured once on each machine and with each compiler.
fn costs_of_commit(hash: &str) -> Result<Vec<Cost>> {
    let compiler = toolbox::stdout_of("rustc", &["--version"])?;
    let version = compiler.split(' ').nth(1).unwrap_or_default();
    let folder = toolbox::target_folder().join("build-cost");
    let kept = folder.join(format!("{}-rust-{version}.json", &hash[..8]));
    let text = fs::read_to_string(&kept).unwrap_or_default();
    if let Ok(costs) = serde_json::from_str::<[Cost; COMMANDS.len()]>(&text) {
        say(&format!(
            "the earlier commit's times come from {}; delete it to measure them again",
            kept.display()
        ));
        return Ok(costs.into());
    }
    let clone = empty_clone()?;
    git_in(clone.path(), &["checkout", "--quiet", "--detach", hash])?;
    let costs = costs_in(clone.path(), &hash[..8])?;
    fs::create_dir_all(&folder)?;
    fs::write(&kept, serde_json::to_string(&costs)?)?;
    Ok(costs)
}

/// The working tree is copied, so that its tests find no more around them than the other's do.
fn costs_of_working_tree() -> Result<Vec<Cost>> {
    let clone = empty_clone()?;
    let tree = format!("--work-tree={}", toolbox::root().display());
    git_in(clone.path(), &["read-tree", "HEAD"])?;
    git_in(clone.path(), &[&tree, "add", "--all"])?;
    git_in(clone.path(), &["checkout-index", "--all"])?;
    costs_in(clone.path(), "this tree")
}

/// A clone of the repository in a temporary folder, with no file checked out.
fn empty_clone() -> Result<tempfile::TempDir> {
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

/// The commands run one after the other, because tests that start clusters disturb each other.
fn costs_in(sources: &Path, name: &str) -> Result<Vec<Cost>> {
    let fetched = cost_of(sources, "fetch")?;
    ensure!(!fetched.failed, "cannot fetch the dependencies of {name}");
    let measure = |command: &Allowance| {
        say(&format!("{name}: cargo {}", command.arguments));
        cost_of(sources, command.arguments)
    };
    COMMANDS.iter().map(measure).collect()
}

/// A shell knows the processor time of its children on every system.
fn cost_of(sources: &Path, arguments: &str) -> Result<Cost> {
    let target = sources.join("target");
    if target.exists() {
        fs::remove_dir_all(&target)?;
    }
    let script = format!("cargo {arguments} --locked >&2; code=$?; times; exit $code");
    let mut shell = toolbox::command("sh");
    shell.current_dir(sources).args(["-c", &script]);
    // The cargo that runs xtask has set these from this tree's configuration.
    for variable in ["CFLAGS", "PROPTEST_RNG_SEED", "RUST_TEST_THREADS"] {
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
