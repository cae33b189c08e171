//! Everything that a change must pass.

use std::panic::resume_unwind;
use std::process::{Child, Stdio};
use std::thread;

use anyhow::{Context, Result, ensure};

use crate::rules::{layers, tidy};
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

/// The slow tests that take minutes each, most of which they wait.
const JOURNEYS: &str = "journeys::";

/// Checks format, layers, tidiness and lints, and runs the README's tests and the slow ones.
pub(crate) fn run() -> Result<()> {
    cargo(&["fmt", "--all", "--check"], &[])?;
    layers::check()?;
    tidy::check()?;
    let head_start = HeadStart::of(SLOW_TESTS)?;
    cargo(&words(TESTS), &[])?;
    no_warnings(TESTS)?;
    head_start.wait()?;
    let slow = |filter: &[&str]| {
        let arguments = [&words(SLOW_TESTS), &["--"][..], filter].concat();
        cargo(&arguments, &[("TESTIMONY_TIMES", TIMES.to_string())])
    };
    thread::scope(|scope| {
        let journeys = scope.spawn(|| slow(&[JOURNEYS, "--test-threads=4"]));
        let others = cargo(&words(LINTS), &[])
            .and_then(|()| cargo(&words(TIKV_TESTS), &[]))
            .and_then(|()| slow(&["--skip", JOURNEYS]));
        others.and(journeys.join().unwrap_or_else(|it| resume_unwind(it)))
    })
}

fn words(arguments: &str) -> Vec<&str> {
    arguments.split_whitespace().collect()
}

/// Code that only slow tests use is unused without their feature, which the lints cannot see. Cargo
/// repeats the warnings of a finished build, so this costs no second pass of clippy.
fn no_warnings(tests: &str) -> Result<()> {
    let arguments = [&words(tests)[..], &["--no-run", "--quiet", "--color=never"]].concat();
    let output = toolbox::command("cargo")
        .current_dir(toolbox::root())
        .args(arguments)
        .output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(!said.contains("warning"), "`cargo {tests}` warns:\n{said}");
    Ok(())
}

/// A build that uses the cores while tests wait for their clusters. It ends when this is dropped.
struct HeadStart(Child);

impl HeadStart {
    /// It is silent, because the command that needs the build reports its errors again.
    fn of(tests: &str) -> Result<Self> {
        let child = toolbox::command("nice")
            .current_dir(toolbox::root())
            .args(["-n", "19", "cargo"])
            .args(words(tests))
            .arg("--no-run")
            .stderr(Stdio::null())
            .spawn();
        Ok(HeadStart(child.context("nice could not be started")?))
    }

    fn wait(mut self) -> Result<()> {
        toolbox::say("building the slow tests with --release, which takes minutes");
        self.0.wait()?;
        Ok(())
    }
}

impl Drop for HeadStart {
    fn drop(&mut self) {
        // Both fail only if the build has ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
