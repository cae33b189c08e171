//! Measures what a hunt of etcd does in three minutes, and what one of its runs costs.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::{Hunts, set};
use crate::launcher::{self, PASS};

const COLUMN: &str = "etcd in the virtual lab";
const HUNT: &str = "hunt --target etcd --for 3m";
const RUN: &str = "run --target etcd --lab virtual --time 20s --seed 1";

impl Hunts {
    /// Times a hunt and a run of etcd. They need all cores, so nothing else may run meanwhile.
    pub(super) fn pace(&self, program: &Path) -> Result<()> {
        for command in [HUNT, RUN] {
            let row = format!("`{command}`");
            if !self.known(&row, COLUMN)?.is_empty() {
                continue;
            }
            // In a new folder, the hunt cannot reuse a failover time that was measured earlier.
            let folder = tempfile::tempdir()?;
            let out = format!("--out={}", folder.path().display());
            let words = Vec::from_iter(command.split(' ').chain(["--json", &out]));
            let answer = launcher::run(program, &words, &[])?;
            ensure!(
                answer.code == Some(PASS),
                "{row} did not pass:\n{}",
                answer.stdout
            );
            let cell = match command {
                HUNT => in_words(&answer.json()?).context("the hunt's JSON lacks a field")?,
                _ => format!("{:.1} s of processor time", answer.cpu_seconds),
            };
            set(&row, COLUMN, &cell)?;
        }
        Ok(())
    }
}

fn in_words(hunt: &Value) -> Option<String> {
    let had = hunt["faults"].as_object()?.len();
    let missed = hunt["never_injected"].as_array()?.len();
    Some(format!(
        "{} runs in {:.0} s, with {had} of {} kinds of faults and a backlog of {} updates",
        hunt["runs"],
        hunt["seconds"].as_f64()?,
        had + missed,
        hunt["backlog"]
    ))
}
