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
/// The arguments of cargo for the slow tests, which use the README's release build.
const SLOW_TESTS: &str = "test --release --workspace --locked --no-fail-fast --features=slow-tests";
const OF_LIBRARIES: &str = "--test=claims --test=engine --test=lab";
const OF_COMMANDS: &str = "--test=cli";
/// The one test that runs twice, to show that an optimised simulator writes the same bytes.
const SAME_BYTES: &str = "bytes::a_plan_gives_these_bytes_everywhere";
/// The factor on the number of random cases in the libraries' slow tests. The tests of the
/// commands keep their number, since each case starts the program.
const TIMES: u32 = 3;

/// Many tests wait for their clusters, so more of them run at once than there are cores.
const THREADS_PER_CORE: usize = 2;

/// Checks format, layers, tidiness and lints, and runs the README's tests and the slow ones.
///
/// Tests leave the cores idle for much of their time, so the later builds go on beside them.
pub(crate) fn run() -> Result<()> {
    // Running the slow tests later reports any errors of this build again.
    let slow_build = format!("{SLOW_TESTS} {OF_COMMANDS} {OF_LIBRARIES} --no-run");
    let slow_build = Background::start(&slow_build, Stdio::null())?;

    cargo(&["fmt", "--all", "--check"], &[])?;
    layers::check()?;
    tidy::check()?;
    public::check()?;
    cargo(&words(TESTS), &[test_threads()])?;
    no_warnings(TESTS)?;

    // Listing the default tests needs the lock that the lints will hold.
    let _ = slow_build.wait();
    let of_commands = slow_tests_in(OF_COMMANDS)?;
    let mut of_libraries = slow_tests_in(OF_LIBRARIES)?;
    of_libraries.push(SAME_BYTES.to_owned());

    let lints = Background::start(LINTS, Stdio::inherit())?;
    let tikv_tests = Background::start(TIKV_TESTS, Stdio::inherit())?;
    let commands = run_optimised(OF_COMMANDS, &of_commands, 1);
    let libraries = run_optimised(OF_LIBRARIES, &of_libraries, TIMES);
    lints
        .wait()
        .and(tikv_tests.wait())
        .and(commands)
        .and(libraries)
}

/// The names of the tests that these programs have only with the feature `slow-tests`. They are
/// asked for their lists, since a filter on names would silently miss a test with another name.
fn slow_tests_in(programs: &str) -> Result<Vec<String>> {
    let list = |tests: &str| {
        let arguments = format!("{tests} {programs} --quiet -- --list");
        toolbox::stdout_of(toolbox::cargo_program(), &words(&arguments))
    };
    let slow = added_tests(&list(TESTS)?, &list(SLOW_TESTS)?);
    ensure!(!slow.is_empty(), "no slow test was found in {programs}");
    Ok(slow)
}

/// The tests that the second list has beyond the first. Two programs may have tests of one name, so
/// each line of the first list takes away only one.
fn added_tests(without_feature: &str, with_feature: &str) -> Vec<String> {
    let mut added: Vec<&str> = with_feature.lines().collect();
    for line in without_feature.lines() {
        if let Some(place) = added.iter().position(|other| *other == line) {
            added.remove(place);
        }
    }
    added
        .into_iter()
        .filter_map(|line| line.strip_suffix(": test"))
        .map(str::to_owned)
        .collect()
}

fn run_optimised(programs: &str, tests: &[String], times: u32) -> Result<()> {
    let arguments = format!("{SLOW_TESTS} {programs}");
    toolbox::say(&format!("cargo {arguments}, for {} tests", tests.len()));
    let status = toolbox::command(toolbox::cargo_program())
        .current_dir(toolbox::root())
        .args(words(&arguments))
        .args(["--", "--exact"])
        .args(tests)
        .envs([("TESTIMONY_TIMES", times.to_string()), test_threads()])
        .status()
        .context("cargo could not be started")?;
    ensure!(status.success(), "`cargo {arguments}` failed: {status}");
    Ok(())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_test_is_run_although_another_program_has_a_default_test_of_its_name() {
        let default = "a::b: test\nc: test\n";
        let all = "a::b: test\na::slow::d: test\nc: test\nc: test\n";
        assert_eq!(added_tests(default, all), ["a::slow::d", "c"]);
    }

    #[test]
    fn the_test_of_the_simulators_bytes_exists() {
        let (module, test) = SAME_BYTES.split_once("::").unwrap();
        let file = toolbox::root().join(format!("harness/lab/tests/lab/{module}.rs"));
        let source = std::fs::read_to_string(file).unwrap();
        assert!(source.contains(&format!("fn {test}()")));
    }
}
