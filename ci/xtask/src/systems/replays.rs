//! Runs and replays each packaged system and each example in the virtual lab, and writes the table
//! of the results.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::recording::Recording;
use super::runner::Runner;
use crate::region;
use crate::toolbox;

const FILE: &str = "harness/docs/virtual-results.md";
const ROWS: &str = "ci/systems/replays";
const OPTIONS: &[&str] = &["--lab", "virtual", "--seed", "1"];

/// Measures the rows whose name has the text `only`, and sets each cell as soon as it is known.
/// Returns whether each run had a verdict and an equal replay.
pub(crate) fn write(only: &str) -> Result<bool> {
    let runner = Runner::new(&toolbox::program()?)?;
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

/// Runs a system in the virtual lab, replays that run, and writes the results into the row `name`
/// of the documentation's table. Returns whether the run had a verdict and the replay was
/// identical.
fn measure(runner: &Runner, name: &str, arguments: &str) -> Result<bool> {
    toolbox::say(&format!("{name}: testimony run{arguments}"));
    let folder_name = name.replace(|letter: char| !letter.is_alphanumeric(), "");
    let out = toolbox::root().join("runs/replays").join(folder_name);

    let words: Vec<&str> = arguments.split_whitespace().collect();
    let first = runner.run(&words, OPTIONS, &out.join("first"))?;
    region::set_cell(FILE, name, "verdict", &first.outcome())?;
    if !first.has_verdict() {
        toolbox::say(&first.log);
        return Ok(false);
    }
    let recording = Recording::latest_in(&out.join("first"));

    // Replay a recipe in its own folder, which has files that the run's folder lacks, such as the
    // model program.
    let folder = match words[..] {
        ["recipe", recipe, ..] => toolbox::root().join("examples").join(recipe),
        _ => toolbox::root(),
    };
    let replay = runner.replay(&recording.0, &folder, &out.join("replay"))?;
    let replayed = Recording::latest_in(&out.join("replay"));

    // A run in which a thread was preempted has no exact digest, and is not repeatable.
    let read_history = |run: &Path| fs::read(run.join("history.jsonl")).ok();
    let is_equal = replay.code == first.code
        && read_history(&replayed.0) == read_history(&recording.0)
        && replayed.exact_digest()?.is_some()
        && replayed.exact_digest()? == recording.exact_digest()?;

    // A first run also builds its recipe, and runs a finding twice. The replay costs one run.
    let cells = [
        (
            "replay",
            if is_equal { "equal" } else { "differs" }.to_owned(),
        ),
        ("virtual time", format!("{:.0} s", recording.seconds()?)),
        ("processor time", format!("{:.1} s", replay.cpu_seconds)),
    ];
    for (column, cell) in &cells {
        region::set_cell(FILE, name, column, cell)?;
    }
    let cells = cells.map(|(_, cell)| cell).join(", ");
    toolbox::print(&format!("{name}: {}, {cells}", first.outcome()));
    Ok(is_equal)
}
