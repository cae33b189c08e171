//! Everything that a change must pass.

use std::process::{Child, Stdio};
use std::thread;

use anyhow::{Context, Result, ensure};

use crate::rules::{layers, public, tidy};
use crate::toolbox::{self, cargo};

/// Lints all code but that of the features `https` and `systems`.
const LINTS: &str = "clippy --workspace --all-targets --locked \
    --features=slow-tests,porcupine,testimony-consensus/tikv-raft -- -D warnings";
/// The README's second command.
const TESTS: &str = "test --workspace --locked";
/// The protocol that others wrote is behind a feature.
const TIKV_TESTS: &str = "test --locked --lib --package=testimony-consensus --all-features tikv";
/// The test programs that hold slow tests, built as the README's first command builds. Their other
/// tests run again, and one of those shows that an optimised simulator writes the same bytes.
const SLOW_TESTS: &str = "test --release --workspace --locked --no-fail-fast \
    --features=slow-tests --test=claims --test=engine --test=lab --test=cli";
/// How many times their default number of cases the optimised tests draw.
const TIMES: u32 = 3;

/// Most slow tests wait for their clusters, so more of them run at once than there are cores.
const THREADS_PER_CORE: usize = 2;

/// Checks format, layers, tidiness and lints, and runs the README's tests and the slow ones.
pub(crate) fn run() -> Result<()> {
    cargo(&["fmt", "--all", "--check"], &[])?;
    layers::check()?;
    tidy::check()?;
    public::check()?;
    // It is silent, because the command that needs this build reports its errors again.
    let head_start = Background::start(&format!("{SLOW_TESTS} --no-run"), Stdio::null())?;
    cargo(&words(TESTS), &[])?;
    no_warnings(TESTS)?;
    toolbox::say("building the slow tests with --release, which takes minutes");
    let _ = head_start.wait();
    let lints = Background::start(LINTS, Stdio::inherit())?;
    let tikv_tests = Background::start(TIKV_TESTS, Stdio::inherit())?;
    let threads = THREADS_PER_CORE * thread::available_parallelism().map_or(1, usize::from);
    let slow_tests = format!("{SLOW_TESTS} -- --test-threads={threads}");
    let times = [("TESTIMONY_TIMES", TIMES.to_string())];
    let tested = cargo(&words(&slow_tests), &times);
    lints.wait().and(tikv_tests.wait()).and(tested)
}

fn words(arguments: &str) -> Vec<&str> {
    arguments.split_whitespace().collect()
}

/// Code that only slow tests use is unused without their feature, which the lints cannot see. Cargo
/// repeats the warnings of a finished build, so this costs no second pass of clippy.
fn no_warnings(tests: &str) -> Result<()> {
    let arguments = [&words(tests)[..], &["--no-run", "--quiet", "--color=never"]].concat();
    let output = toolbox::command(toolbox::cargo_program())
        .current_dir(toolbox::root())
        .args(arguments)
        .output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(!said.contains("warning"), "`cargo {tests}` warns:\n{said}");
    Ok(())
}

/// A cargo that uses the cores while tests wait for their clusters. It ends when this is dropped.
struct Background {
    child: Child,
    arguments: String,
}

impl Background {
    fn start(arguments: &str, errors: Stdio) -> Result<Self> {
        let child = toolbox::command("nice")
            .current_dir(toolbox::root())
            .args(["-n", "19"])
            .arg(toolbox::cargo_program())
            .args(words(arguments))
            .stderr(errors)
            .spawn();
        Ok(Background {
            child: child.context("nice could not be started")?,
            arguments: words(arguments).join(" "),
        })
    }

    fn wait(mut self) -> Result<()> {
        let (status, arguments) = (self.child.wait()?, &self.arguments);
        ensure!(status.success(), "`cargo {arguments}` failed: {status}");
        Ok(())
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        // Both fail only if the build has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
