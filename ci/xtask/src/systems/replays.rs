//! Runs and replays each packaged system and each example in the virtual lab.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use super::recording::Recording;
use super::runner::Runner;
use crate::toolbox;

const ROWS: &str = "ci/systems/replays";
const OPTIONS: &[&str] = &["--lab", "virtual", "--seed", "1"];

/// Tests the rows whose name has the text `only`. Returns whether each run had a verdict and an
/// equal replay.
pub(crate) fn run(only: &str) -> Result<bool> {
    let runner = Runner::new(&toolbox::testimony_binary()?)?;
    let rows = fs::read_to_string(toolbox::root().join(ROWS)).context(ROWS)?;
    let rows = rows.lines().filter(|line| !line.starts_with('#'));
    let rows = rows.filter_map(|line| line.split_once('|'));
    let rows = Vec::from_iter(rows.filter(|(name, _)| name.contains(only)));
    ensure!(
        !rows.is_empty(),
        "no row of {ROWS} has {only:?} in its name"
    );
    let mut all_hold = true;
    for (name, arguments) in rows {
        all_hold &= measure(&runner, name.trim(), arguments)?;
    }
    Ok(all_hold)
}

/// Tests that a run is repeatable: makes it, replays it, and prints what that took. Returns
/// whether the run had a verdict and the replay was identical.
fn measure(runner: &Runner, name: &str, arguments: &str) -> Result<bool> {
    toolbox::say(&format!("{name}: testimony run{arguments}"));
    let folder_name = name.replace(|letter: char| !letter.is_alphanumeric(), "");
    let out = toolbox::root().join("runs/replays").join(folder_name);

    let words: Vec<&str> = arguments.split_whitespace().collect();
    let first = runner.run(&words, OPTIONS, &out.join("first"))?;
    if !first.has_verdict() {
        toolbox::say(&first.log);
        return Ok(false);
    }
    let recording = Recording::latest_in(&out.join("first"));

    let replay = runner.replay(&recording.0, &working_folder(&words), &out.join("replay"))?;
    let replayed = Recording::latest_in(&out.join("replay"));
    let is_equal = replay.code == first.code && is_identical(&replayed, &recording)?;

    // Time the replay, because a first run also builds its recipe, and runs a finding twice.
    let comparison = if is_equal { "equal" } else { "differs" };
    toolbox::print(&format!(
        "{name}: {}, {comparison}, {:.0} s of virtual time, {:.1} s of processor time",
        first.outcome(),
        recording.seconds()?,
        replay.cpu_seconds
    ));
    Ok(is_equal)
}

/// The folder in which to replay a run. A recipe needs its own, which has files that the run's
/// folder lacks, such as the model program.
fn working_folder(arguments: &[&str]) -> PathBuf {
    match arguments {
        ["recipe", recipe, ..] => toolbox::root().join("examples").join(recipe),
        _ => toolbox::root(),
    }
}

/// Whether a replay has the same history and the same exact digest as the original run.
fn is_identical(replay: &Recording, original: &Recording) -> Result<bool> {
    let read_history = |run: &Path| fs::read(run.join("history.jsonl")).ok();
    // A run in which a thread was preempted has no exact digest, and is not repeatable.
    Ok(read_history(&replay.0) == read_history(&original.0)
        && replay.exact_digest()?.is_some()
        && replay.exact_digest()? == original.exact_digest()?)
}
