//! Measures how many bugs a hunt finds that played no part in its tuning.
//!
//! The held-out bugs are not in the repository. `TESTIMONY` names a binary into which they were
//! patched, and in which `UNSEEN_BUG` switches one on.

use std::path::Path;

use anyhow::{Context, Result};

use super::{Starts, hunt};
use crate::toolbox;

const LIMIT: f64 = 30.0;
const FIRST_SEED: u64 = 1_000;
/// The runs of one batch. The limit of time is checked between batches.
const BATCH: u64 = 40;

/// Hunts each held-out bug in `list`, and prints how many were found. Each line has a value of
/// `UNSEEN_BUG` and a target.
pub(super) fn measure(program: &Path, list: &Path) -> Result<()> {
    let text = std::fs::read_to_string(list).with_context(|| list.display().to_string())?;
    let mut starts = Starts::default();
    for line in text.lines() {
        let words = line.split_once(' ');
        let (bug, target) =
            words.with_context(|| format!("`{line}` is not a bug and its target"))?;
        starts.add(time_to_find(program, bug, target)?);
    }
    toolbox::print(&format!("{}: {starts}", list.display()));
    Ok(())
}

fn time_to_find(program: &Path, bug: &str, target: &str) -> Result<Option<f64>> {
    let mut seconds = 0.0;
    let mut seed = FIRST_SEED;
    while seconds < LIMIT {
        let seeds = format!("--seeds={seed}..{}", seed + BATCH);
        let words = ["--no-audit", "--target", target, &seeds];
        let (sum, cpu_seconds) = hunt(program, "sim", &words, &[("UNSEEN_BUG", bug)])?;
        seconds += cpu_seconds;
        seed += BATCH;
        if let Some(finding) = sum["findings"].get(0) {
            toolbox::say(&format!("{bug}, {seconds:.1} s: {}", finding["what"]));
            return Ok((seconds <= LIMIT).then_some(seconds));
        }
    }
    Ok(None)
}
