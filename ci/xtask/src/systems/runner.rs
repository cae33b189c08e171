//! Starts `testimony`, or a recipe that starts it, and keeps the output.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::path::{self, Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result};

use crate::toolbox;

/// The program under test.
pub(super) struct Runner {
    program: PathBuf,
}

/// A command that has ended.
pub(super) struct Ended {
    /// The command's exit code. `None` if a signal ended it.
    pub(super) code: Option<i32>,
    /// What the command wrote to stdout and stderr.
    pub(super) log: String,
    /// The processor time of the command and all that it waited for.
    pub(super) cpu_seconds: f64,
}

impl Runner {
    /// A runner for this `testimony` binary. A bare name is looked up in `PATH`.
    pub(super) fn new(program: &Path) -> Result<Self> {
        // A recipe runs in its own folder, so it needs an absolute path.
        let program = match program.components().count() {
            1 => program.to_owned(),
            _ => path::absolute(program)?,
        };
        Ok(Runner { program })
    }

    /// Runs the arguments of a row, and then these options, with the run folder in `out`.
    pub(super) fn run(&self, row: &[&str], options: &[&str], out: &Path) -> Result<Ended> {
        let recipe = toolbox::root().join("ci/systems/recipe");
        let mut words: Vec<OsString> = match row {
            ["recipe", rest @ ..] => [recipe.into()].into_iter().chain(owned(rest)).collect(),
            _ => [self.program.clone().into(), "run".into()]
                .into_iter()
                .chain(owned(row))
                .collect(),
        };
        words.extend(owned(options));
        self.start(&words, out)
    }

    /// Replays a run, with `folder` as the current one.
    pub(super) fn replay(&self, recording: &Path, folder: &Path, out: &Path) -> Result<Ended> {
        // The recipes' programs import the client package, as under `ci/systems/recipe`.
        let mut python_path = OsString::from("PYTHONPATH=");
        python_path.push(toolbox::root().join("clients/python"));
        let words: [&OsStr; 8] = [
            "env".as_ref(),
            "-C".as_ref(),
            folder.as_ref(),
            &python_path,
            self.program.as_ref(),
            "replay".as_ref(),
            recording.as_ref(),
            "--keep-data".as_ref(),
        ];
        self.start(&words.map(OsStr::to_owned), out)
    }

    fn start(&self, words: &[OsString], out: &Path) -> Result<Ended> {
        fs::create_dir_all(out).with_context(|| out.display().to_string())?;
        // A command that leaves no run folder must not be judged by that of an earlier one.
        let _ = fs::remove_file(out.join("latest"));
        let log = out.join("log");
        let script = r#""$@" >"$0" 2>&1; code=$?; times; exit $code"#;
        let output = toolbox::command("sh")
            .args(["-c", script])
            .arg(&log)
            .args(words)
            .arg("--out")
            .arg(out)
            .env("TESTIMONY", &self.program)
            .stdin(Stdio::null())
            .output()
            .context("sh could not be started")?;
        let log = fs::read(&log).with_context(|| log.display().to_string())?;
        Ok(Ended {
            code: output.status.code(),
            log: String::from_utf8_lossy(&log).into_owned(),
            cpu_seconds: toolbox::cpu_seconds(&String::from_utf8_lossy(&output.stdout))?,
        })
    }
}

fn owned(words: &[&str]) -> impl Iterator<Item = OsString> {
    words.iter().map(OsString::from)
}
