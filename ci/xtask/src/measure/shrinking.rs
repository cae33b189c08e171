//! Measures how far `testimony shrink` gets with each planted bug on real servers.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde_json::Value;

use super::campaigns::{targets, text};
use super::hunts::NEED_THE_AUDIT;
use crate::launcher::{self, PASS, VIOLATION};
use crate::toolbox;

const RUN: &str = "run --lab virtual --nemesis all --nodes 3 --rate 50 --jobs 1 --no-regressions";
/// A run is small enough with at most this many injections.
const INJECTIONS_MAX: usize = 4;
/// The seconds of each call of `shrink`, five minutes in all, until the run is small enough.
const TIME_LIMITS: [u32; 5] = [15, 15, 30, 60, 180];

/// What to measure.
#[derive(Args)]
pub(crate) struct Shrinking {
    /// Only these bugs.
    #[arg(long, value_delimiter = ',')]
    bug: Vec<String>,
    /// A bug that does not show in so many seeds is left out.
    #[arg(long, default_value_t = 5)]
    seeds: u64,
}

impl Shrinking {
    /// Measures, and prints each result as soon as it is known.
    pub(crate) fn run(&self) -> Result<()> {
        let program = toolbox::testimony_binary()?;
        let mut measured = 0;
        for target in targets(&program)? {
            let bugs = target["bugs"].as_array().into_iter().flatten();
            for bug in bugs.filter_map(Value::as_str) {
                let is_chosen = self.bug.is_empty() || self.bug.iter().any(|chosen| chosen == bug);
                if is_chosen && !NEED_THE_AUDIT.contains(&bug) {
                    let result = self.measure(&program, &text(&target, "name"), bug)?;
                    toolbox::print(&format!("{bug}: {result}"));
                    measured += 1;
                }
            }
        }
        ensure!(measured > 0, "there is no such planted bug");
        Ok(())
    }

    /// Finds a run that shows a planted bug, and measures how many of its faults shrinking removes.
    /// Returns a text such as `12 to 3, within 30 s`.
    fn measure(&self, program: &Path, target: &str, bug: &str) -> Result<String> {
        let folder = toolbox::root().join("target").join("shrinking").join(bug);
        // Delete earlier results, or `shrink` would resume from them.
        let _ = fs::remove_dir_all(&folder);
        let failing = folder.join("red").display().to_string();
        let shrunk = folder.join("small").display().to_string();

        let seeds = format!("0..{}", self.seeds);
        let mut arguments: Vec<&str> = RUN.split(' ').collect();
        arguments.extend(["--target", target, "--bug", bug]);
        arguments.extend(["--seeds", &seeds, "--out", &failing]);
        match launcher::run(program, &arguments, &[])?.code {
            Some(VIOLATION) => shrink_until_small(program, &format!("{failing}/latest"), &shrunk),
            Some(PASS) => Ok("not found".to_owned()),
            _ => anyhow::bail!("`testimony {}` has no verdict", arguments.join(" ")),
        }
    }
}

/// Shrinks a run into `out` until few faults are left or the time is up.
fn shrink_until_small(program: &Path, failing_run: &str, out: &str) -> Result<String> {
    let faults_before = count_injections(failing_run)?;
    let mut faults_after = faults_before;
    let mut seconds = 0;

    // Each call of `shrink` resumes from the one before, so their times add up.
    for time_limit in TIME_LIMITS {
        let within = format!("{time_limit}s");
        let mut arguments = vec!["shrink", failing_run];
        arguments.extend(["--within", &within, "--jobs", "1", "--out", out]);
        launcher::run(program, &arguments, &[])?;
        seconds += time_limit;

        // A call of `shrink` that finds no smaller plan may record no run.
        faults_after = count_injections(&format!("{out}/latest")).unwrap_or(faults_after);
        if faults_after <= INJECTIONS_MAX {
            break;
        }
    }
    Ok(format!(
        "{faults_before} to {faults_after}, within {seconds} s"
    ))
}

fn count_injections(run: &str) -> Result<usize> {
    let path = format!("{run}/plan.toml");
    let plan: Value = toml::from_str(&fs::read_to_string(&path).context(path)?)?;
    let injections = plan["injections"].as_array();
    Ok(injections.context("the plan lists no injections")?.len())
}
