//! Measures how soon `testimony hunt` finds each planted bug and that it accuses no correct
//! protocol, and writes the results into the documentation.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use serde_json::Value;

use super::campaigns::{targets, testimony, text};
use super::region;
use crate::toolbox;

const FILE: &str = "docs/results/bugs.md";
const CORRECT: [&str; 7] = [
    "raft",
    "multi-paxos",
    "paxos",
    "paxos-register",
    "quorum",
    "two-phase-commit",
    "single",
];
/// Only a power loss shows this bug on real servers, and only the netns lab has one.
const NEEDS_POWER_LOSS: &str = "write-without-sync";
/// The starts of one bug are so many seeds apart, which no hunt uses up.
const SEEDS_APART: u64 = 1_000_000;

/// What to measure.
#[derive(Args)]
pub(crate) struct Hunts {
    /// Only these parts. All four take up to ten hours on two cores.
    #[arg(long, value_delimiter = ',')]
    part: Vec<Part>,
    /// Only this bug.
    #[arg(long)]
    bug: Option<String>,
    /// Seeds of each correct protocol.
    #[arg(long, default_value_t = 10_000)]
    seeds: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Each planted bug in the simulator: 10 starts of 30 s.
    Simulated,
    /// Each correct protocol in the simulator.
    Correct,
    /// Each bug of Raft on real servers: 3 starts of 10 minutes.
    Real,
    /// Correct Raft on real servers, for an hour.
    RealCorrect,
}

impl Hunts {
    /// Measures, and sets each cell as soon as it is known.
    pub(crate) fn write(&self) -> Result<()> {
        let program = toolbox::program()?;
        let all = Part::value_variants();
        for part in all
            .iter()
            .filter(|it| self.part.is_empty() || self.part.contains(it))
        {
            match part {
                Part::Simulated | Part::Real => self.bugs(&program, *part == Part::Real)?,
                Part::Correct => {
                    let seeds = self.seeds.to_string();
                    for target in CORRECT {
                        correct(&program, target, "sim", &["--runs", &seeds])?;
                    }
                }
                Part::RealCorrect => correct(&program, "raft", "virtual", &["--for", "1h"])?,
            }
        }
        Ok(())
    }

    fn bugs(&self, program: &Path, is_real: bool) -> Result<()> {
        let (column, starts, limit) = match is_real {
            true => ("hunt, real", 3, 600),
            false => ("hunt, simulated", 10, 30),
        };
        let targets = targets(program)?;
        let targets = targets.iter().filter(|it| !is_real || it["name"] == "raft");
        let bugs = targets.filter_map(|it| it["bugs"].as_array()).flatten();
        let is_chosen = |bug: &&str| self.bug.as_deref().is_none_or(|only| only == *bug);
        let bugs = Vec::from_iter(bugs.filter_map(Value::as_str).filter(is_chosen));
        ensure!(!bugs.is_empty(), "there is no such planted bug");
        for bug in bugs {
            let lab = match is_real {
                true if bug == NEEDS_POWER_LOSS => "netns",
                true => "virtual",
                false => "sim",
            };
            let mut times = Vec::new();
            for start in 1..=starts {
                let (seed, duration) = ((start * SEEDS_APART).to_string(), format!("{limit}s"));
                let words = [
                    "--bug",
                    bug,
                    "--seed",
                    &seed,
                    "--for",
                    &duration,
                    "--no-audit",
                ];
                let hunt = hunt(program, lab, &words)?;
                let seconds = hunt["seconds"].as_f64().context("the hunt tells no time")?;
                let is_found = hunt["outcome"] == "violation" && seconds <= f64::from(limit);
                times.push(is_found.then_some(seconds));
            }
            set(&format!("`{bug}`"), column, &cell(&times))?;
        }
        Ok(())
    }
}

fn correct(program: &Path, target: &str, lab: &str, limit: &[&str]) -> Result<()> {
    let words = [&["--target", target, "--seed", "0", "--keep-going"], limit].concat();
    let hunt = hunt(program, lab, &words)?;
    for finding in hunt["findings"].as_array().into_iter().flatten() {
        toolbox::say(&format!(
            "{target}: {}: {}",
            text(finding, "what"),
            text(finding, "folder")
        ));
    }
    let number = |name: &str| hunt[name].as_u64().unwrap_or(0);
    let cells = [
        ("runs of the hunt", number("runs")),
        ("strikes", number("strikes")),
        ("with a finding", number("violations")),
        (
            "broken or undecided",
            number("broken") + number("undecided"),
        ),
    ];
    let row = format!("`{target}`, {lab} lab");
    cells
        .iter()
        .try_for_each(|(column, value)| set(&row, column, &value.to_string()))
}

fn hunt(program: &Path, lab: &str, words: &[&str]) -> Result<Value> {
    let out = toolbox::root()
        .join("target")
        .join("hunts")
        .display()
        .to_string();
    let fixed = ["hunt", "--json", "--no-shrink", "--lab", lab, "--out", &out];
    testimony(program, &[&fixed[..], words].concat())
}

fn set(row: &str, column: &str, value: &str) -> Result<()> {
    toolbox::say(&format!("{row}, {column}: {value}"));
    region::set_cell(FILE, row, column, value)
}

/// How many starts found the bug in time, and how long the slowest of those took.
fn cell(times: &[Option<f64>]) -> String {
    let found = || times.iter().flatten().copied();
    let slowest = found().reduce(f64::max);
    let slowest = slowest.map_or_else(String::new, |it| format!(", within {:.0} s", it.ceil()));
    format!("{} of {}{slowest}", found().count(), times.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_counts_the_starts_that_found_the_bug_and_names_the_slowest() {
        assert_eq!(cell(&[Some(0.2), None, Some(7.1)]), "2 of 3, within 8 s");
        assert_eq!(cell(&[None]), "0 of 1");
    }
}
