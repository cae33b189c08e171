//! Measures a claim about the virtual lab: that a run is repeatable, is fast, or finds a race.

use std::num::NonZeroU64;
use std::path::{self, Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, hint, thread};

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};

use super::recording::Recording;
use super::runner::Runner;
use crate::launcher::{Ended, PASS, VIOLATION};
use crate::toolbox;

const VIRTUAL: &[&str] = &["--lab", "virtual", "--seed", "1", "--keep-data"];
/// How often the claim `fast` is tried, since another program on the core can halve a try's speed.
const TRIES: usize = 3;
/// The nice value of the busy loops, which should disturb the replays without starving them.
const BUSY_NICE: i32 = 10;
/// How much of a command's output is shown when it ends with the wrong code.
const LOG_LINES: usize = 40;

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Claim {
    /// The run passes, and every replay leaves the same files while all cores are busy
    Equal,
    /// The command takes less processor time than the run takes virtual time, in one of 3 tries
    Fast,
    /// One of 200 interleavings is a violation, and so is every replay of it, with the same files
    Race,
}

/// The arguments of `cargo xtask claim`.
#[derive(Args)]
pub(crate) struct ClaimArgs {
    kind: Claim,
    /// How often the run is replayed.
    replays: NonZeroU64,
    /// The folder for the runs.
    out: PathBuf,
    /// Arguments of `testimony run`, or `recipe` and the arguments of `ci/systems/recipe`.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    row: Vec<String>,
}

/// What was measured, in words, and whether the claim holds.
pub(super) struct ClaimResult {
    pub(super) words: String,
    pub(super) holds: bool,
}

impl ClaimArgs {
    /// Prints what was measured, and returns whether the claim holds.
    pub(crate) fn run(&self) -> Result<bool> {
        let runner = Runner::new(&toolbox::testimony_binary()?)?;
        let row = Vec::from_iter(self.row.iter().map(String::as_str));
        let out = path::absolute(&self.out)?;
        let measured = self.kind.measure(&runner, &row, self.replays.get(), &out)?;
        toolbox::print(&measured.words);
        Ok(measured.holds)
    }
}

impl Claim {
    /// Tests this claim on the run that `arguments` describes. The runs go into a new folder in
    /// `out`.
    pub(super) fn measure(
        self,
        runner: &Runner,
        arguments: &[&str],
        replays: u64,
        out: &Path,
    ) -> Result<ClaimResult> {
        let folder = tempfile::Builder::new()
            .prefix("claim.")
            .tempdir_in(out)
            .with_context(|| out.display().to_string())?
            .keep();
        let first_run = folder.join("first");
        let trial = Trial {
            runner,
            recording: Recording::latest_in(&first_run),
            replays,
            out: folder,
        };

        match self {
            Claim::Equal => trial.run_and_replay_under_load(arguments, &first_run),
            Claim::Fast => trial.time(|| runner.run(arguments, VIRTUAL, &first_run)),
            Claim::Race => trial.find_and_replay_race(arguments, &first_run),
        }
    }
}

struct Trial<'a> {
    runner: &'a Runner,
    /// The first run, which the replays are compared with.
    recording: Recording,
    replays: u64,
    out: PathBuf,
}

impl Trial<'_> {
    /// Makes a passing run in `out`, and checks that its replays equal it.
    fn run_and_replay_under_load(&self, arguments: &[&str], out: &Path) -> Result<ClaimResult> {
        let ended = self.runner.run(arguments, VIRTUAL, out)?;
        if let Some(failure) = failure_unless_exit_code(&ended, PASS) {
            return Ok(failure);
        }

        // A replay must not depend on the load of the machine.
        while_cores_are_busy(|| self.replay(PASS))
    }

    /// Searches thread interleavings for a violation, and checks that its replays equal it.
    fn find_and_replay_race(&self, arguments: &[&str], out: &Path) -> Result<ClaimResult> {
        let options = [VIRTUAL, &["--interleavings", "0..200"]].concat();
        let ended = self.runner.run(arguments, &options, out)?;
        if let Some(failure) = failure_unless_exit_code(&ended, VIOLATION) {
            return Ok(failure);
        }

        let interleaving = self.recording.interleaving()?;
        let ClaimResult { words, holds } = self.replay(VIOLATION)?;
        let words = format!("interleaving {interleaving}, {words}");
        Ok(ClaimResult { words, holds })
    }

    /// Replays the first run. A replay that differs from it is kept.
    fn replay(&self, code: i32) -> Result<ClaimResult> {
        let mut equal = 0;
        for number in 1..=self.replays {
            let out = self.out.join(number.to_string());
            let replayed = self
                .runner
                .replay(&self.recording.0, Path::new("."), &out)?;
            if let Some(wrong) = failure_unless_exit_code(&replayed, code) {
                return Ok(wrong);
            }
            let folders =
                [&self.recording.0, &Recording::latest_in(&out).0].map(|folder| folder.join(""));
            let diff = toolbox::command("diff")
                .args(["--recursive", "--brief"])
                .args(folders)
                .stdout(std::io::stderr())
                .status();
            if diff.context("diff could not be started")?.success() {
                equal += 1;
                fs::remove_dir_all(out)?;
            }
        }
        Ok(ClaimResult {
            words: format!("{equal} of {} replays equal", self.replays),
            holds: equal == self.replays,
        })
    }

    fn time(&self, run: impl Fn() -> Result<Ended>) -> Result<ClaimResult> {
        let mut tries = Vec::new();
        let mut holds = false;
        while !holds && tries.len() < TRIES {
            let ended = run()?;
            if let Some(wrong) = failure_unless_exit_code(&ended, PASS) {
                return Ok(wrong);
            }
            let simulated = self.recording.seconds()?;
            let spent = ended.cpu_seconds;
            tries.push(format!("{simulated:.1} virtual s in {spent:.1} s"));
            holds = spent < simulated;
        }
        let words = tries.join("; ");
        Ok(ClaimResult { words, holds })
    }
}

/// Shows the end of the output of a command that did not end with `code`.
fn failure_unless_exit_code(ended: &Ended, code: i32) -> Option<ClaimResult> {
    (ended.code != Some(code)).then(|| {
        let lines = Vec::from_iter(ended.log.lines());
        toolbox::say(&lines[lines.len().saturating_sub(LOG_LINES)..].join("\n"));
        let words = match ended.code {
            Some(code) => format!("exit code {code}"),
            None => "killed".to_owned(),
        };
        ClaimResult {
            words,
            holds: false,
        }
    })
}

fn while_cores_are_busy<T>(work: impl FnOnce() -> T) -> T {
    /// Stops the loops, also when the work panics.
    struct Stop<'a>(&'a AtomicBool);
    impl Drop for Stop<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        let _stop = Stop(&is_done);
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                // On Linux, which the virtual lab needs, `nice` affects only the calling thread.
                let _ = rustix::process::nice(BUSY_NICE);
                while !is_done.load(Ordering::Relaxed) {
                    hint::spin_loop();
                }
            });
        }
        work()
    })
}
