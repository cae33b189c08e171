//! Everything that a change must pass.

use std::process::{Child, Stdio};
use std::thread;

use anyhow::{Context, Result, ensure};

use crate::rules::{layers, public, tidy};
use crate::toolbox::{self, cargo};

/// Lints all code but that of the features `https` and `systems`.
const LINTS: &str = "clippy --workspace --all-targets --locked \
    --features=slow-tests,porcupine,testimony-consensus/tikv-raft -- -D warnings";
/// The arguments of cargo for the default tests, as the README gives them.
const TESTS: &str = "test --workspace --locked";
/// The arguments of cargo for the tests of TiKV's Raft, which is behind a feature.
const TIKV_TESTS: &str = "test --locked --lib --package=testimony-consensus --all-features tikv";
/// The arguments of cargo for the slow tests, which use the README's release build. The other tests
/// in the same binaries run again, and one of them shows that an optimised simulator writes the
/// same bytes.
const SLOW_TESTS: &str = "test --release --workspace --locked --no-fail-fast --features=slow-tests";
const OF_LIBRARIES: &str = "--test=claims --test=engine --test=lab";
const OF_COMMANDS: &str = "--test=cli";
/// The factor on the number of random cases in the libraries' optimised tests. The tests of the
/// commands keep their number, since each case starts the program.
const TIMES: u32 = 3;

/// Many tests wait for their clusters, so more of them run at once than there are cores.
const THREADS_PER_CORE: usize = 2;

/// Checks format, layers, tidiness and lints, and runs the README's tests and the slow ones.
///
/// The slow tests of the commands come first, because they leave the cores idle for much of their
/// time. All other builds use that time.
pub(crate) fn run() -> Result<()> {
    // Build the default tests in the background, silently: running them later reports any errors
    // again.
    let quick_build = Background::start(&format!("{TESTS} --no-run"), Stdio::null())?;
    cargo(&["fmt", "--all", "--check"], &[])?;
    layers::check()?;
    tidy::check()?;
    public::check()?;
    cargo(&words(&format!("{SLOW_TESTS} {OF_COMMANDS} --no-run")), &[])?;
    let lints = Background::start(LINTS, Stdio::inherit())?;
    let tikv_tests = Background::start(TIKV_TESTS, Stdio::inherit())?;
    let commands = slow_tests(OF_COMMANDS, 1);
    let libraries = slow_tests(OF_LIBRARIES, TIMES);
    let _ = quick_build.wait();
    cargo(&words(TESTS), &[test_threads()])?;
    no_warnings(TESTS)?;
    lints
        .wait()
        .and(tikv_tests.wait())
        .and(commands)
        .and(libraries)
}

fn slow_tests(programs: &str, times: u32) -> Result<()> {
    let arguments = format!("{SLOW_TESTS} {programs}");
    cargo(
        &words(&arguments),
        &[("TESTIMONY_TIMES", times.to_string()), test_threads()],
    )
}

/// The variable that says how many tests run at once.
fn test_threads() -> (&'static str, String) {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    ("RUST_TEST_THREADS", (THREADS_PER_CORE * cores).to_string())
}

fn words(arguments: &str) -> Vec<&str> {
    arguments.split_whitespace().collect()
}

/// Fails if building `tests` gives warnings. Code that only slow tests use is unused without their
/// feature, which the lints cannot see. Cargo repeats the warnings of a finished build, so this
/// needs no second pass of clippy.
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

/// A cargo process at low priority, which uses the cores while tests wait for their clusters. It is
/// killed on drop.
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
        let status = self.child.wait()?;
        let arguments = &self.arguments;
        ensure!(status.success(), "`cargo {arguments}` failed: {status}");
        Ok(())
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        // Errors are ignored: `kill` and `wait` fail only if cargo has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
