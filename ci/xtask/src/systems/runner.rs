//! Starts `testimony`, or a recipe that starts it, and keeps the output.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::launcher::{self, Ended, Launch};
use crate::toolbox;

/// The program under test.
pub(super) struct Runner {
    program: PathBuf,
}

impl Runner {
    /// A runner for this `testimony` binary. A bare name is looked up in `PATH`.
    pub(super) fn new(program: &Path) -> Result<Self> {
        // A recipe runs in its own folder, so it needs an absolute path.
        let program = launcher::absolute(program)?;
        Ok(Runner { program })
    }

    /// Runs the arguments of a row, and then these options, with the run folder in `out`.
    pub(super) fn run(&self, row: &[&str], options: &[&str], out: &Path) -> Result<Ended> {
        let mut launch;
        if let ["recipe", arguments @ ..] = row {
            launch = Launch::new(&toolbox::root().join("ci/systems/recipe"))?;
            launch.command.args(arguments);
        } else {
            launch = Launch::new(&self.program)?;
            launch.command.arg("run").args(row);
        }
        launch.command.args(options);
        self.start(launch, out)
    }

    /// Replays a run, with `folder` as the current one.
    pub(super) fn replay(&self, recording: &Path, folder: &Path, out: &Path) -> Result<Ended> {
        // The recipes' programs import the client package, as under `ci/systems/recipe`.
        let python_path = toolbox::root().join("clients/python");
        let mut launch = Launch::new(&self.program)?;
        launch
            .command
            .current_dir(folder)
            .env("PYTHONPATH", python_path)
            .arg("replay")
            .arg(recording)
            .arg("--keep-data");
        self.start(launch, out)
    }

    /// Runs a call with its run folder in `out`. Its log has both stdout and stderr.
    fn start(&self, mut launch: Launch, out: &Path) -> Result<Ended> {
        fs::create_dir_all(out).with_context(|| out.display().to_string())?;
        // A command that leaves no run folder must not be judged by that of an earlier one.
        let _ = fs::remove_file(out.join("latest"));

        let log = out.join("log");
        let file = File::create(&log).with_context(|| log.display().to_string())?;
        launch
            .command
            .arg("--out")
            .arg(out)
            .env("TESTIMONY", &self.program)
            .stdout(file.try_clone()?)
            .stderr(file);
        launch.run_with_log(&log)
    }
}
