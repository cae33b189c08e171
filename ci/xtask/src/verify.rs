//! Everything that a change must pass.

use anyhow::Result;

use crate::rules::{layers, tidy};
use crate::toolbox::cargo;

/// The features that hide tests and benchmarks. The protocol that others wrote is behind the last.
const FEATURES: &str = "--features=slow-tests,porcupine,testimony-consensus/tikv-raft";

/// Checks format, layers, tidiness and lints, and runs the README's tests and the slow ones.
pub(crate) fn run() -> Result<()> {
    cargo(&["fmt", "--all", "--check"], &[])?;
    layers::check()?;
    tidy::check()?;
    let clippy = ["clippy", "--workspace", "--all-targets", "--locked"];
    for features in [&[][..], &[FEATURES]] {
        cargo(
            &[&clippy, features, &["--", "-D", "warnings"]].concat(),
            &[],
        )?;
    }
    cargo(&["test", "--workspace", "--locked"], &[])?;
    let consensus = ["--package=testimony-consensus", "--all-features"];
    cargo(
        &[&["test", "--locked", "--lib"], &consensus[..], &["tikv"]].concat(),
        &[],
    )?;
    optimised_tests()
}

/// Runs the test programs that hold slow tests, built as the README's first command builds. Their
/// other tests run again, with ten times the random cases. One of them shows that an optimised
/// simulator writes the same bytes.
fn optimised_tests() -> Result<()> {
    let arguments = [
        "test",
        "--release",
        "--workspace",
        "--locked",
        "--no-fail-fast",
        "--features=slow-tests",
        "--test=claims",
        "--test=engine",
        "--test=lab",
        "--test=cli",
    ];
    cargo(&arguments, &[("TESTIMONY_TIMES", "10".to_owned())])
}
