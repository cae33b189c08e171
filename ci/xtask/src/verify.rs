//! Everything that a change must pass.

use std::collections::BTreeSet;
use std::process::{Child, Stdio};
use std::thread;

use anyhow::{Context, Result, ensure};

use crate::rules::{layers, tidy};
use crate::toolbox::{self, cargo};

/// Lints all code but that of the features `https` and `systems`.
const LINTS: &str = "clippy --workspace --all-targets --locked \
    --features=slow-tests,porcupine,testimony-consensus/tikv-raft -- -D warnings";
/// The arguments of cargo for the default tests, as the README gives them.
const TESTS: &str = "test --workspace --locked";
/// The arguments of cargo for the tests of TiKV's Raft, which is behind a feature.
const TIKV_TESTS: &str = "test --locked --lib --package=testimony-consensus --all-features tikv";
/// The arguments of cargo for the optimised tests, which use the README's release build.
const OPTIMISED_TESTS: &str = "test --release --locked --no-fail-fast";
/// The crates that have optimised tests. The others would change the features of dependencies.
const PACKAGES: &str = "--package=testimony --package=testimony-checker --package=testimony-engine \
    --package=testimony-history --package=testimony-lab";
const OF_LIBRARIES: &str = "--test=claims --test=engine --test=lab";
const OF_COMMANDS: &str = "--test=cli";
/// The factor on the number of random cases in the libraries' optimised tests. The tests of the
/// commands keep their number, since each case starts the program.
const TIMES: u32 = 3;

/// Many tests wait for their clusters, so more of them run at once than there are cores.
const THREADS_PER_CORE: usize = 2;

/// Checks format, layers, tidiness and lints, and runs the README's tests and the slow ones.
///
/// Tests leave the cores idle for much of their time, so the later builds go on beside them.
pub(crate) fn run() -> Result<()> {
    // Running the optimised tests later reports any errors of this build again.
    let optimised = format!("{OPTIMISED_TESTS} {PACKAGES}");
    let build = format!("{optimised} {OF_COMMANDS} {OF_LIBRARIES} --no-run");
    let build = Background::start(&build, Stdio::null())?;

    cargo(&["fmt", "--all", "--check"], &[])?;
    layers::check()?;
    tidy::check()?;
    ensure_tests_use_the_release_build()?;
    cargo(&words(TESTS), &[test_threads()])?;

    // Listing the default tests needs the lock that the lints will hold. The tests are asked for
    // their names, since a filter would silently miss a slow test with another name.
    let _ = build.wait();
    let list = |tests: &str| {
        let arguments = format!("{tests} {OF_COMMANDS} --quiet -- --list");
        toolbox::stdout_of(toolbox::cargo_program(), &words(&arguments))
    };
    let slow_tests = added_tests(&list(TESTS)?, &list(&optimised)?);
    ensure!(
        !slow_tests.is_empty(),
        "no slow test of a command was found"
    );

    let lints = Background::start(LINTS, Stdio::inherit())?;
    let tikv_tests = Background::start(TIKV_TESTS, Stdio::inherit())?;
    let commands = run_optimised(OF_COMMANDS, &slow_tests, 1);
    let libraries = run_optimised(OF_LIBRARIES, &[], TIMES);
    lints
        .wait()
        .and(tikv_tests.wait())
        .and(commands)
        .and(libraries)
        .and(ensure_both_builds_give_one_digest())
}

/// Fails if the optimised tests give a crate other features than `cargo build --release` does.
/// Cargo would then compile all that depends on it again, and replace the binary.
fn ensure_tests_use_the_release_build() -> Result<()> {
    let tree = |selection: &str| {
        let mut arguments = words("tree --locked --prefix=none --no-dedupe --format={p}|{f}");
        arguments.extend(words(selection));
        toolbox::stdout_of(toolbox::cargo_program(), &arguments)
    };
    let of_program = tree("--edges=normal,no-proc-macro")?;
    let of_tests = tree(&format!("--edges=normal,dev,no-proc-macro {PACKAGES}"))?;

    let of_tests = BTreeSet::from_iter(of_tests.lines());
    let changed = BTreeSet::from_iter(of_program.lines().filter(|line| !of_tests.contains(line)));
    ensure!(
        changed.is_empty(),
        "the tests turn on further features of {changed:?}; `cargo tree --edges features --invert \
         CRATE {PACKAGES}` shows which. Turn them on with the feature `cli` too"
    );
    Ok(())
}

fn ensure_both_builds_give_one_digest() -> Result<()> {
    let script = toolbox::root().join("ci/release/same-digest");
    let binaries = ["release", "debug"]
        .map(|profile| toolbox::target_folder().join(profile).join("testimony"));
    let status = toolbox::command(script).args(binaries).status()?;
    ensure!(status.success(), "ci/release/same-digest failed: {status}");
    Ok(())
}

/// The tests that the second list has beyond the first.
fn added_tests(default: &str, all: &str) -> Vec<String> {
    let default = BTreeSet::from_iter(default.lines());
    all.lines()
        .filter(|line| !default.contains(line))
        .filter_map(|line| line.strip_suffix(": test"))
        .map(str::to_owned)
        .collect()
}

/// Runs these `tests` of the `programs`, or all if none is named.
fn run_optimised(programs: &str, tests: &[String], times: u32) -> Result<()> {
    let arguments = format!("{OPTIMISED_TESTS} {PACKAGES} {programs}");
    toolbox::say(&format!("cargo {arguments}"));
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
    fn the_slow_tests_are_those_that_the_default_build_lacks() {
        let default = "a::b: test\nc: test\n\n2 tests\n";
        let all = "a::b: test\na::slow::d: test\nc: test\ne: test\n\n4 tests\n";
        assert_eq!(added_tests(default, all), ["a::slow::d", "e"]);
    }
}
