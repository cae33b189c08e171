//! Measures how soon `testimony hunt` finds each planted bug and that it accuses no correct
//! protocol, and writes the results into the documentation. That takes hours, so it goes on from
//! what the tables already count.

pub(crate) mod pace;
mod unseen;

use std::num::NonZeroUsize;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::{fmt, iter, thread};

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use serde_json::Value;

use super::campaigns::{targets, text};
use super::known_bugs::KnownBugs;
use crate::launcher;
use crate::region;
use crate::toolbox;

const FILE: &str = "targets/consensus/docs/bugs.md";
/// The bundled protocols that keep their promises under every fault.
pub(crate) const CORRECT: [CorrectProtocol; 7] = [
    CorrectProtocol::new("raft", 20_000, 1_200, 3),
    CorrectProtocol::new("multi-paxos", 5_000, 900, 3),
    CorrectProtocol::new("paxos", 2_000, 600, 1),
    CorrectProtocol::new("paxos-register", 2_000, 600, 0),
    CorrectProtocol::new("quorum", 2_000, 600, 0),
    CorrectProtocol::new("two-phase-commit", 2_000, 600, 3),
    CorrectProtocol::new("single", 2_000, 600, 1),
];
/// The table's columns for a protocol without bugs, each with the fields of a hunt's JSON that it
/// sums.
const COUNTS: [(&str, &[&str]); 4] = [
    ("runs of the hunt", &["runs"]),
    ("strikes", &["strikes"]),
    ("with a finding", &["violations"]),
    ("broken or undecided", &["broken", "undecided"]),
];
/// The index of the column in [`COUNTS`] that counts the runs.
const RUNS_MADE: usize = 0;
/// The planted bug that is hunted in real time, as a sample of such hunts. On real servers only a
/// power loss shows it.
const NEEDS_POWER_LOSS: &str = "write-without-sync";
/// The planted bugs whose harm to a client takes too rare a schedule for a hunt. They are hunted
/// only with the audit, and so have no row in the table.
pub(crate) const NEED_THE_AUDIT: [&str; 1] = ["campaign-before-fsync"];
const REAL_TIME_LAB: &str = "netns";
/// The distance between the first seeds of two hunts for one bug. No hunt uses that many seeds.
const SEEDS_APART: u64 = 1_000_000;
/// The number of runs for correct real servers, which keeps them up for over half an hour.
const REAL_RUNS: u64 = 120;
/// The limits of time assume this many free cores.
const CORES: f64 = 2.0;

pub(crate) struct CorrectProtocol {
    pub(crate) name: &'static str,
    /// How many runs the table of the documentation counts.
    runs: u64,
    /// How many seeds the gate hunts, from 0 on.
    pub(crate) gate_seeds: u64,
    /// How many of those runs may test too little. So many did in release 0.1.5.
    pub(crate) broken_max: u64,
}

impl CorrectProtocol {
    const fn new(name: &'static str, runs: u64, gate_seeds: u64, broken_max: u64) -> Self {
        CorrectProtocol {
            name,
            runs,
            gate_seeds,
            broken_max,
        }
    }
}

/// How the planted bugs are hunted for one column of the table.
struct Column {
    head: &'static str,
    lab: &'static str,
    /// The most hunts for one bug, each from another first seed.
    starts: u64,
    /// No further hunt is started once this many have found the bug.
    enough: u64,
    /// The time limit of one hunt, in seconds.
    limit: f64,
    /// The runs of one batch. The limit of time is checked between batches.
    runs: u64,
}

const SIMULATED: Column = Column {
    head: "simulator",
    lab: "sim",
    starts: 10,
    enough: 10,
    limit: 30.0,
    runs: 200,
};
const REAL: Column = Column {
    head: "real servers",
    lab: "virtual",
    starts: 3,
    enough: 2,
    limit: 600.0,
    runs: 16,
};

/// What to measure.
#[derive(Args)]
pub(crate) struct Hunts {
    /// Only these parts. All of them take many hours on two cores.
    #[arg(long, value_delimiter = ',')]
    part: Vec<Part>,
    /// Only these bugs.
    #[arg(long, value_delimiter = ',')]
    bug: Vec<String>,
    /// Only the correct protocols with these names, or the real servers in these labs.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Seeds of each correct protocol. The default is 20,000 for Raft, and 2,000 for each other.
    #[arg(long)]
    seeds: Option<u64>,
    /// A list of bugs that were patched into the program which TESTIMONY names. Each line has a
    /// value of `UNSEEN_BUG` and a target.
    #[arg(long, value_name = "FILE", required_if_eq("part", "unseen"))]
    unseen: Vec<PathBuf>,
    /// At most so many starts of each bug, those in the table included.
    #[arg(long)]
    starts: Option<u64>,
    /// Forget what the tables count, as a change of the search demands.
    #[arg(long)]
    anew: bool,
    /// How many hunts run at a time. The default is one for each core.
    #[arg(long)]
    jobs: Option<NonZeroUsize>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Each planted bug in the simulator: 10 starts of 30 s.
    Simulated,
    /// Each correct protocol in the simulator.
    Correct,
    /// Each bug of Raft on real servers: up to 3 starts of 10 minutes.
    Real,
    /// Correct Raft in two labs, for half an hour each. The part `known` does that for etcd.
    RealCorrect,
    /// The bugs that --unseen lists, for 30 s each.
    Unseen,
    /// What `cargo xtask known-bugs` does.
    Known,
}

/// One unit of work, which runs on one core: a planted bug's table cell, or a correct protocol's
/// row.
enum Measurement {
    Bug(&'static Column, String),
    Correct(&'static CorrectProtocol),
    RealCorrect {
        target: &'static str,
        lab: &'static str,
    },
    Unseen(PathBuf),
}

impl Hunts {
    /// Measures, and sets each cell as soon as it is known.
    pub(crate) fn update_docs(&self) -> Result<()> {
        let program = toolbox::testimony_binary()?;
        self.measure_side_by_side(&program)?;
        if self.has(Part::Known) {
            KnownBugs::all(self.anew).run()?;
        }
        Ok(())
    }

    fn has(&self, part: Part) -> bool {
        self.part.is_empty() || self.part.contains(&part)
    }

    fn measure_side_by_side(&self, program: &Path) -> Result<()> {
        let waiting = Mutex::new(self.measurements(program)?.into_iter());
        let next = || waiting.lock().ok()?.next();
        let work =
            || iter::from_fn(next).try_for_each(|measurement| self.measure(program, &measurement));
        let jobs = self.jobs.map_or_else(thread::available_parallelism, Ok)?;
        thread::scope(|scope| {
            let workers = Vec::from_iter((0..jobs.get()).map(|_| scope.spawn(work)));
            let mut ends = workers.into_iter().map(|worker| worker.join());
            ends.try_for_each(|end| end.unwrap_or_else(|panic| resume_unwind(panic)))
        })
    }

    fn measurements(&self, program: &Path) -> Result<Vec<Measurement>> {
        let is_named =
            |name: &&str| self.only.is_empty() || self.only.iter().any(|chosen| chosen == name);
        let mut all = Vec::new();
        for part in Part::value_variants()
            .iter()
            .filter(|part| self.has(**part))
        {
            match part {
                Part::Simulated => all.extend(self.bugs(program, &SIMULATED)?),
                Part::Real => all.extend(self.bugs(program, &REAL)?),
                Part::Correct => {
                    let chosen = CORRECT.iter().filter(|protocol| is_named(&protocol.name));
                    all.extend(chosen.map(Measurement::Correct));
                }
                Part::RealCorrect => {
                    let servers = [("raft", REAL_TIME_LAB), ("raft", REAL.lab)];
                    let chosen = servers
                        .into_iter()
                        .filter(|(target, lab)| is_named(target) || is_named(lab));
                    all.extend(
                        chosen.map(|(target, lab)| Measurement::RealCorrect { target, lab }),
                    );
                }
                Part::Unseen => all.extend(self.unseen.iter().cloned().map(Measurement::Unseen)),
                Part::Known => {}
            }
        }
        Ok(all)
    }

    fn bugs(&self, program: &Path, column: &'static Column) -> Result<Vec<Measurement>> {
        let targets = targets(program)?;
        let is_hunted = |target: &&Value| column.lab == SIMULATED.lab || target["name"] == "raft";
        let targets = targets.iter().filter(is_hunted);
        let bugs = targets
            .filter_map(|target| target["bugs"].as_array())
            .flatten();
        let is_chosen =
            |bug: &&str| self.bug.is_empty() || self.bug.iter().any(|chosen| chosen == bug);
        let bugs = bugs
            .filter_map(Value::as_str)
            .filter(|bug| is_chosen(bug) && !NEED_THE_AUDIT.contains(bug));
        let bugs = Vec::from_iter(bugs.map(|bug| Measurement::Bug(column, bug.to_owned())));
        ensure!(!bugs.is_empty(), "the table has no such planted bug");
        Ok(bugs)
    }

    fn measure(&self, program: &Path, measurement: &Measurement) -> Result<()> {
        match measurement {
            Measurement::Bug(column, bug) => self.bug(program, column, bug),
            Measurement::Correct(protocol) => {
                let runs = self.seeds.unwrap_or(protocol.runs);
                self.hunt_correct_target(
                    program,
                    protocol.name,
                    SIMULATED.lab,
                    runs,
                    SIMULATED.runs,
                )
            }
            Measurement::RealCorrect { target, lab } => {
                self.hunt_correct_target(program, target, lab, REAL_RUNS, REAL.runs)
            }
            Measurement::Unseen(list) => unseen::measure(program, list),
        }
    }

    fn bug(&self, program: &Path, column: &Column, bug: &str) -> Result<()> {
        let lab = match bug {
            NEEDS_POWER_LOSS if column.lab == REAL.lab => REAL_TIME_LAB,
            _ => column.lab,
        };
        let row = format!("`{bug}`");
        let mut starts = Starts::read(&self.read_cell(&row, column.head)?);
        while starts.made < self.starts.unwrap_or(column.starts) && starts.found < column.enough {
            let seed = (starts.made + 1) * SEEDS_APART;
            starts.add(column.time_to_find(program, lab, bug, seed)?);
            write_cell(&row, column.head, &starts.to_string())?;
        }
        Ok(())
    }

    /// Checks for false alarms: tests a target without bugs `runs` times, and keeps the totals in
    /// the documentation's table.
    fn hunt_correct_target(
        &self,
        program: &Path,
        target: &str,
        lab: &str,
        runs: u64,
        batch_size: u64,
    ) -> Result<()> {
        // Resume from what the table already counts.
        let row = format!("`{target}`, {lab} lab");
        let mut totals = self.read_totals(&row)?;

        while totals[RUNS_MADE] < runs {
            // The seeds begin far beyond those of the gate, and follow each other.
            let runs_made = totals[RUNS_MADE];
            let count = batch_size.min(runs - runs_made);
            let summary = hunt_batch(program, target, lab, SEEDS_APART + runs_made, count)?;

            // Save after each batch, so that an interruption loses only one.
            add_and_save_totals(&row, &mut totals, &summary)?;
        }
        Ok(())
    }

    /// Reads the columns [`COUNTS`] of a row. A cell without a number counts as 0.
    fn read_totals(&self, row: &str) -> Result<[u64; COUNTS.len()]> {
        let mut totals = [0; COUNTS.len()];
        for (total, (column, _)) in totals.iter_mut().zip(COUNTS) {
            *total = self.read_cell(row, column)?.parse().unwrap_or(0);
        }
        Ok(totals)
    }

    /// The value that the documentation's table already has in this cell, to resume from. Empty
    /// with `--anew`.
    fn read_cell(&self, row: &str, column: &str) -> Result<String> {
        if self.anew {
            Ok(String::new())
        } else {
            region::cell(FILE, row, column)
        }
    }
}

/// Makes `runs` runs from `seed` on, prints their findings, and returns the hunt's JSON summary.
fn hunt_batch(program: &Path, target: &str, lab: &str, seed: u64, runs: u64) -> Result<Value> {
    let seeds = format!("{seed}..{}", seed + runs);
    let arguments = ["--target", target, "--seeds", &seeds, "--keep-going"];
    let (summary, _) = hunt(program, lab, &arguments, &[])?;

    for finding in summary["findings"].as_array().into_iter().flatten() {
        let what = text(finding, "what");
        let folder = text(finding, "folder");
        toolbox::say(&format!("{target}: {what}: {folder}"));
    }
    Ok(summary)
}

/// Adds the counts of a hunt's JSON summary to `totals`, and writes those into the table's `row`.
fn add_and_save_totals(row: &str, totals: &mut [u64], summary: &Value) -> Result<()> {
    for (total, (column, fields)) in totals.iter_mut().zip(COUNTS) {
        let counts = fields.iter().filter_map(|field| summary[field].as_u64());
        *total += counts.sum::<u64>();
        write_cell(row, column, &total.to_string())?;
    }
    Ok(())
}

impl Column {
    /// The seconds that a hunt from `seed` needs to find the bug, if that is within the limit. They
    /// are derived from CPU time, so that other load does not matter. Runs in real time mostly
    /// wait, so they use the wall clock.
    fn time_to_find(&self, program: &Path, lab: &str, bug: &str, seed: u64) -> Result<Option<f64>> {
        let mut seconds = 0.0;
        let mut runs = 0;
        while seconds < self.limit {
            let first = seed + runs;
            let seeds = format!("{first}..{}", first + self.runs);
            let words = ["--bug", bug, "--seeds", &seeds];
            let (hunt, cpu_seconds) =
                hunt(program, lab, &[&words[..], &["--no-audit"]].concat(), &[])?;
            seconds += match lab {
                REAL_TIME_LAB => hunt["seconds"].as_f64().context("the hunt tells no time")?,
                _ => cpu_seconds / CORES,
            };
            runs += hunt["runs"].as_u64().context("the hunt tells no runs")?;
            let found = hunt["findings"].get(0).map(|finding| text(finding, "what"));
            let what = found.as_deref().unwrap_or("nothing");
            toolbox::say(&format!("{bug}, {runs} runs, {seconds:.1} s: {what}"));
            if found.is_some() {
                return Ok((seconds <= self.limit).then_some(seconds));
            }
        }
        Ok(None)
    }
}

/// Runs a hunt, and returns its JSON and its processor time in seconds.
fn hunt(
    program: &Path,
    lab: &str,
    words: &[&str],
    environment: &[(&str, &str)],
) -> Result<(Value, f64)> {
    let out = toolbox::root()
        .join("target")
        .join("hunts")
        .display()
        .to_string();
    let fixed = ["hunt", "--json", "--no-shrink", "--lab", lab, "--out", &out];
    let words = [&fixed[..], &["--jobs", "1"], words].concat();
    let ended = launcher::run(program, &words, environment)?;
    let sum: Value = ended
        .json()
        .with_context(|| format!("`testimony {}` failed", words.join(" ")))?;
    ensure!(sum["interrupted"] != true, "the hunt was interrupted");
    Ok((sum, ended.cpu_seconds))
}

fn write_cell(row: &str, column: &str, value: &str) -> Result<()> {
    toolbox::say(&format!("{row}, {column}: {value}"));
    region::set_cell(FILE, row, column, value)
}

/// A bug's table cell: how many hunts were made, how many found it in time, and how long the
/// slowest of those took.
#[derive(Debug, Default, PartialEq)]
struct Starts {
    found: u64,
    made: u64,
    slowest: f64,
}

impl Starts {
    fn read(cell: &str) -> Self {
        let mut numbers = cell
            .split([' ', ','])
            .filter_map(|word| word.parse::<u32>().ok());
        let mut next = || numbers.next().unwrap_or(0);
        Starts {
            found: next().into(),
            made: next().into(),
            slowest: next().into(),
        }
    }

    fn add(&mut self, seconds: Option<f64>) {
        self.made += 1;
        self.found += u64::from(seconds.is_some());
        self.slowest = self.slowest.max(seconds.unwrap_or(0.0).ceil());
    }
}

impl fmt::Display for Starts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.found, self.made)?;
        match self.found {
            0 => Ok(()),
            _ => write!(f, ", within {:.0} s", self.slowest),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_counts_the_starts_names_the_slowest_and_is_read_again() {
        let mut starts = Starts::read("");
        starts.add(None);
        assert_eq!(starts.to_string(), "0 of 1");
        starts.add(Some(7.1));
        starts.add(Some(0.2));
        assert_eq!(starts.to_string(), "2 of 3, within 8 s");
        assert_eq!(Starts::read(&starts.to_string()), starts);
    }
}
