//! Starts `testimony` for a chore, and reads its exit code, its output and its times.

use std::fs;
use std::path::{self, Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde::de::DeserializeOwned;
use tempfile::{NamedTempFile, TempPath};

use crate::toolbox;

// The exit codes of `testimony`.
pub(crate) const PASS: i32 = 0;
pub(crate) const VIOLATION: i32 = 1;
pub(crate) const NOT_RUN: i32 = 2;
pub(crate) const UNDECIDED: i32 = 3;
pub(crate) const BROKEN: i32 = 4;

/// A call of `testimony`, or of a recipe that calls it. It runs under a shell, whose `times` gives
/// the processor time of this call alone while others go on beside it.
pub(crate) struct Launch {
    /// Takes the arguments, the folder, the environment and the redirections of the call.
    pub(crate) command: Command,
    times: TempPath,
}

/// A call that has ended.
pub(crate) struct Ended {
    /// The exit code. `None` if a signal ended the shell.
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    /// What the call wrote to stderr, or to the file that took its place.
    pub(crate) log: String,
    /// The time on the clock.
    pub(crate) seconds: f64,
    /// The processor time of the call and all that it waited for.
    pub(crate) cpu_seconds: f64,
}

/// The program's path as it holds in any folder. A bare name stays, to be looked up in `PATH`.
pub(crate) fn absolute(program: &Path) -> Result<PathBuf> {
    if program.components().count() == 1 {
        return Ok(program.to_owned());
    }
    Ok(path::absolute(program)?)
}

/// Runs the program in the workspace's folder, with further environment variables.
pub(crate) fn run(program: &Path, words: &[&str], environment: &[(&str, &str)]) -> Result<Ended> {
    let mut launch = Launch::new(program)?;
    launch
        .command
        .current_dir(toolbox::root())
        .args(words)
        .envs(environment.iter().copied());
    let ended = launch.run()?;

    // A shell has these codes for a program that it cannot execute or find.
    ensure!(
        !matches!(ended.code, Some(126 | 127)),
        "{} could not be started: {}",
        program.display(),
        ended.log.trim_end()
    );
    Ok(ended)
}

impl Launch {
    pub(crate) fn new(program: &Path) -> Result<Self> {
        let times = NamedTempFile::new()?.into_temp_path();
        let mut command = toolbox::command("sh");
        let script = r#"file=$1; shift; "$@"; code=$?; times >"$file"; exit $code"#;
        command
            .args(["-c", script, "sh"])
            .arg(&times)
            .arg(program)
            .stdin(Stdio::null());
        Ok(Launch { command, times })
    }

    /// Waits for the end of the call, and captures the output that is not redirected.
    pub(crate) fn run(mut self) -> Result<Ended> {
        #[expect(clippy::disallowed_methods, reason = "the time is a result")]
        let begun = Instant::now();
        let output = self.command.output().context("sh could not be started")?;
        Ok(Ended {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            log: String::from_utf8_lossy(&output.stderr).into_owned(),
            seconds: begun.elapsed().as_secs_f64(),
            cpu_seconds: toolbox::cpu_seconds(&fs::read_to_string(&self.times)?)?,
        })
    }

    /// Runs a call whose stderr is redirected to the file `log`, and reads that file.
    pub(crate) fn run_with_log(self, log: &Path) -> Result<Ended> {
        let mut ended = self.run()?;
        let bytes = fs::read(log).with_context(|| log.display().to_string())?;
        ended.log = String::from_utf8_lossy(&bytes).into_owned();
        Ok(ended)
    }
}

impl Ended {
    pub(crate) fn has_verdict(&self) -> bool {
        matches!(self.code, Some(PASS | VIOLATION))
    }

    /// The exit code in the words of the tables.
    pub(crate) fn outcome(&self) -> String {
        match self.code {
            Some(PASS) => "pass".to_owned(),
            Some(VIOLATION) => "violation".to_owned(),
            Some(NOT_RUN) => "not run".to_owned(),
            Some(UNDECIDED) => "undecided".to_owned(),
            Some(BROKEN) => "broken".to_owned(),
            Some(code) => format!("exit {code}"),
            None => "killed".to_owned(),
        }
    }

    /// What the call printed for `--json`.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T> {
        serde_json::from_str(&self.stdout).with_context(|| {
            let outcome = self.outcome();
            let log = self.log.trim_end();
            format!("testimony did not print the expected JSON ({outcome}):\n{log}")
        })
    }

    /// A field of the JSON. It is null if it is missing, or if the call printed no JSON.
    pub(crate) fn field(&self, name: &str) -> serde_json::Value {
        self.json::<serde_json::Value>().unwrap_or_default()[name].clone()
    }
}
