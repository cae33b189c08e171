//! What all chores use: the workspace's folder, cargo and other programs, and the terminal.

use std::ffi::{OsStr, OsString};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;

use anyhow::{Context, Result, ensure};

/// The workspace's folder, from where this crate was compiled.
pub(crate) fn root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).unwrap_or(here).to_path_buf()
}

/// The folder that cargo builds in.
pub(crate) fn target_folder() -> PathBuf {
    let named = std::env::var_os("CARGO_TARGET_DIR");
    root().join(named.unwrap_or_else(|| "target".into()))
}

#[expect(clippy::disallowed_methods, reason = "chores run other programs")]
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    Command::new(program)
}

/// The cargo that has started this chore, or else the one on the path.
pub(crate) fn cargo_program() -> OsString {
    std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into())
}

/// Run cargo in the workspace's folder, with extra environment variables, and fail if it fails.
pub(crate) fn cargo(arguments: &[&str], environment: &[(&str, String)]) -> Result<()> {
    say(&format!("cargo {}", arguments.join(" ")));
    let status = command(cargo_program())
        .current_dir(root())
        .args(arguments)
        .envs(environment.iter().map(|(name, value)| (name, value)))
        .status()
        .context("cargo could not be started")?;
    ensure!(
        status.success(),
        "`cargo {}` failed: {status}",
        arguments.join(" ")
    );
    Ok(())
}

/// The program that `TESTIMONY` names, or else ours, built as it is released.
pub(crate) fn testimony_binary() -> Result<PathBuf> {
    program_with(&[])
}

/// The program that `TESTIMONY` names, or else a release build with these further cargo arguments.
pub(crate) fn program_with(arguments: &[&str]) -> Result<PathBuf> {
    if let Some(program) = std::env::var_os("TESTIMONY").filter(|path| !path.is_empty()) {
        return Ok(program.into());
    }
    let build = ["build", "--release", "--package", "testimony"];
    cargo(&[&build, arguments].concat(), &[])?;
    Ok(target_folder().join("release").join("testimony"))
}

/// Run a tool in the workspace's folder, with its progress shown, and fail if it fails.
pub(crate) fn stdout_of(tool: impl AsRef<OsStr>, arguments: &[&str]) -> Result<String> {
    let mut command = command(&tool);
    let tool = tool.as_ref().display();
    let output = command
        .current_dir(root())
        .args(arguments)
        .stderr(Stdio::inherit())
        .output()
        .with_context(|| format!("{tool} could not be started"))?;
    ensure!(output.status.success(), "{tool} failed: {}", output.status);
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Does `work` on both inputs at the same time, so that whatever else the machine does slows both
/// alike.
pub(crate) fn side_by_side<Input: Send, Output: Send>(
    [first, second]: [Input; 2],
    work: impl Fn(Input) -> Result<Output> + Sync,
) -> Result<[Output; 2]> {
    thread::scope(|scope| {
        let first = scope.spawn(|| work(first));
        let second = work(second);
        let first = first.join().unwrap_or_else(|panic| resume_unwind(panic));
        Ok([first?, second?])
    })
}

/// Adds up the last line of a shell's `times`, which is about its children: `5m1.20s 0m18.30s`.
pub(crate) fn cpu_seconds(times: &str) -> Result<f64> {
    let seconds = |time: &str| {
        let (minutes, seconds) = time.strip_suffix('s')?.split_once('m')?;
        Some(minutes.parse::<f64>().ok()? * 60.0 + seconds.replace(',', ".").parse::<f64>().ok()?)
    };
    let children = times.lines().last();
    let sum = children.and_then(|line| line.split(' ').map(seconds).sum());
    sum.with_context(|| format!("`times` said {times:?}"))
}

/// One line of a chore's answer.
#[expect(clippy::print_stdout, reason = "a chore answers on stdout")]
pub(crate) fn print(line: &str) {
    println!("{line}");
}

/// One line of progress.
#[expect(
    clippy::print_stderr,
    reason = "a chore talks to the person at the terminal"
)]
pub(crate) fn say(line: &str) {
    eprintln!("xtask: {line}");
}

/// Say why a chore failed.
pub(crate) fn complain(error: &anyhow::Error) {
    say(&format!("{error:#}"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_and_system_time_of_the_children_are_added() {
        let times = "0m0.00s 0m0.01s\n5m1.250s 0m18,25s\n";
        assert_eq!(cpu_seconds(times).ok(), Some(319.5));
        assert!(cpu_seconds("soon").is_err());
    }
}
