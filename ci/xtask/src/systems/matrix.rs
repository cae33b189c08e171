//! Runs each row of the tables with several seeds, and prints what was expected and what came.

use std::fs;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use clap::{Args, ValueEnum};

use super::claim::Claim;
use super::recording::Recording;
use super::runner::Runner;
use crate::launcher::{Ended, NOT_RUN};
use crate::toolbox;

const TABLES: [&str; 5] = ["rows", "protocols", "power", "recipes", "virtual"];
/// What `testimony run` says when a server is too old for a row.
const TOO_OLD: &str = "lacks the setting";

/// The arguments of `cargo xtask matrix`.
#[derive(Args)]
#[command(args_override_self = true)]
pub(crate) struct Matrix {
    /// Seeds of each row.
    #[arg(long, default_value = "3")]
    seeds: NonZeroU64,
    /// A row that passes under power losses takes more seeds until it has survived this many.
    #[arg(long, default_value = "20")]
    losses: NonZeroU64,
    /// Replays of each row that claims to be repeatable.
    #[arg(long, default_value = "10")]
    replays: NonZeroU64,
    /// Only this table of ci/systems: rows, protocols, power, recipes or virtual.
    #[arg(long, value_name = "NAME")]
    table: Option<String>,
    /// The folder for the runs, relative to the workspace.
    #[arg(long, default_value = "runs/matrix", value_name = "DIR")]
    out: PathBuf,
    /// Only the rows that have this in their arguments.
    #[arg(allow_hyphen_values = true)]
    word: Option<String>,
}

/// A line of a table: `expected | arguments | reason`.
struct Row {
    expected: String,
    arguments: String,
}

/// What the runs of one row came to.
#[derive(Default)]
struct Tally {
    /// The outcome of each run.
    outcomes: Vec<String>,
    seconds: Vec<String>,
    losses: u64,
    wrong: usize,
}

impl Matrix {
    /// Returns whether every run came to what its row expects.
    pub(crate) fn run(&self) -> Result<bool> {
        let (table, wrong) = self.run_with(&toolbox::program_with(&["--features", "systems"])?)?;
        toolbox::print(&table);
        if wrong > 0 {
            toolbox::say(&format!(
                "{wrong} runs did not reach the verdict that is true of their system"
            ));
        }
        Ok(wrong == 0)
    }

    /// Tests each chosen row with `program`. Returns the table of results, and the number of runs
    /// with an unexpected outcome.
    pub(super) fn run_with(&self, program: &Path) -> Result<(String, usize)> {
        let runner = Runner::new(program)?;
        let out = toolbox::root().join(&self.out);
        fs::create_dir_all(&out).with_context(|| out.display().to_string())?;

        let head = ["expected", "came", "seconds", "losses", "testimony run"];
        let mut lines = vec![line(head)];
        let mut total_runs = 0;
        let mut wrong_runs = 0;
        for row in self.rows()? {
            let tally = self.run_row(&row, &runner, &out)?;
            total_runs += tally.seconds.len();
            wrong_runs += tally.wrong;
            lines.push(tally.to_line(&row));
        }

        // A matrix that has tested nothing must not pass.
        let word = self.word.as_deref().unwrap_or_default();
        ensure!(
            total_runs > 0,
            "no row that can run here has {word:?} in its arguments: nothing was run"
        );
        Ok((lines.join("\n"), wrong_runs))
    }

    /// Tests what a row expects: either a claim about the virtual lab, or the outcome of each run.
    fn run_row(&self, row: &Row, runner: &Runner, out: &Path) -> Result<Tally> {
        let ignore_case = false;
        match Claim::from_str(&row.expected, ignore_case) {
            Ok(claim) => self.measure(claim, row, runner, out),
            Err(_) => self.run_seeds(row, runner, out),
        }
    }

    /// Reads the rows that the command line selects. By default, those are all rows of all tables.
    fn rows(&self) -> Result<Vec<Row>> {
        let tables = match self.table.as_deref() {
            Some(table) => vec![table],
            None => TABLES.to_vec(),
        };

        let mut rows = Vec::new();
        for table in tables {
            rows.extend(read_table(table)?);
        }
        if let Some(word) = &self.word {
            rows.retain(|row| row.arguments.contains(word));
        }
        Ok(rows)
    }

    fn measure(&self, claim: Claim, row: &Row, runner: &Runner, out: &Path) -> Result<Tally> {
        toolbox::say(&format!(
            "{}: testimony run {}",
            row.expected, row.arguments
        ));
        let (measured, seconds) =
            timed(|| claim.measure(runner, &row.words(), self.replays.get(), out));
        let measured = measured?;
        Ok(Tally {
            outcomes: vec![measured.words],
            seconds: vec![seconds],
            losses: 0,
            wrong: usize::from(!measured.holds),
        })
    }

    /// Runs a row with seeds from 1 on, and compares each outcome with the expected one.
    fn run_seeds(&self, row: &Row, runner: &Runner, out: &Path) -> Result<Tally> {
        let mut tally = Tally::default();
        let recording = Recording::latest_in(out);
        for seed in 1.. {
            toolbox::say(&format!("testimony run {} --seed {seed}", row.arguments));
            let (ended, seconds) =
                timed(|| runner.run(&row.words(), &["--seed", &seed.to_string()], out));
            let ended = ended?;
            if ended.code == Some(NOT_RUN) && ended.log.contains(TOO_OLD) {
                toolbox::say(ended.log.trim_end());
                tally.outcomes = vec!["skipped: the server is too old".to_owned()];
                break;
            }

            let run = RunResult::read(&ended, row, &recording)?;
            tally.add_outcome(run.outcome, row, &ended.log);
            tally.seconds.push(seconds);
            tally.losses += run.power_losses;

            // Surviving a few power losses may be luck, so add seeds until there have been enough.
            let needs_more_losses = run.survived_power_loss && tally.losses < self.losses.get();
            if seed >= self.seeds.get() && !needs_more_losses {
                break;
            }
        }
        Ok(tally)
    }
}

/// Parses a table in `ci/systems`, and skips its comments and blank lines.
fn read_table(table: &str) -> Result<Vec<Row>> {
    let path = toolbox::root().join("ci/systems").join(table);
    let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;

    let mut rows = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        if line.starts_with('#') || line.trim().is_empty() {
            continue;
        }
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let [expected, arguments, ..] = cells[..] else {
            bail!("{table}:{number}: a row is `expected | arguments | reason`");
        };
        rows.push(Row {
            expected: expected.to_owned(),
            arguments: arguments.to_owned(),
        });
    }
    Ok(rows)
}

impl Tally {
    /// Records a run's outcome. If `row` expects another, counts it as wrong and prints its `log`.
    fn add_outcome(&mut self, outcome: String, row: &Row, log: &str) {
        let expected = &row.expected;
        if outcome != *expected {
            self.wrong += 1;
            toolbox::say(&format!("expected {expected}, but came {outcome}:\n{log}"));
        }
        self.outcomes.push(outcome);
    }

    /// Formats the line for `row` in the table of results.
    fn to_line(&self, row: &Row) -> String {
        let outcomes = self.outcomes.join(",");
        let seconds = self.seconds.join(" ");
        let losses = self.losses.to_string();
        line([&row.expected, &outcomes, &seconds, &losses, &row.arguments])
    }
}

/// The result of running a row with one seed.
struct RunResult {
    outcome: String,
    /// How many power losses could have lost an update.
    power_losses: u64,
    /// Whether the run passed as expected, after at least one such power loss.
    survived_power_loss: bool,
}

impl RunResult {
    /// Takes the outcome from the exit code, and refines it by what the run has recorded.
    fn read(ended: &Ended, row: &Row, recording: &Recording) -> Result<Self> {
        let mut run = RunResult {
            outcome: ended.outcome(),
            power_losses: 0,
            survived_power_loss: false,
        };
        // A recipe that only runs `cargo test` leaves no run folder.
        let is_recorded = recording.0.exists() || row.words().first() != Some(&"recipe");
        if !is_recorded || !ended.has_verdict() {
            return Ok(run);
        }

        run.power_losses = recording.power_losses()?;
        let is_expected_pass = run.outcome == "pass" && row.expected == "pass";
        if run.outcome == "violation" && recording.is_unavailable()? {
            run.outcome = "unavailable".to_owned();
        } else if is_expected_pass && recording.plans_power_loss()? {
            if run.power_losses == 0 {
                run.outcome = "nothing to lose".to_owned();
            } else {
                run.survived_power_loss = true;
            }
        }
        Ok(run)
    }
}

impl Row {
    fn words(&self) -> Vec<&str> {
        self.arguments.split_whitespace().collect()
    }
}

fn line([expected, outcomes, seconds, losses, arguments]: [&str; 5]) -> String {
    format!("{expected:11} | {outcomes:40} | {seconds:12} | {losses:>6} | {arguments}")
}

/// Does the work, and also returns the whole seconds that it took.
fn timed<T>(work: impl FnOnce() -> T) -> (T, String) {
    #[expect(clippy::disallowed_methods, reason = "the table shows real time")]
    let start = Instant::now();
    (work(), start.elapsed().as_secs().to_string())
}
