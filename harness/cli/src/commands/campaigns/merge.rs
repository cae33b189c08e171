//! `testimony merge`: combines the results of a campaign's shards.

use std::fs;
use std::path::Path;

use anyhow::{Context, anyhow};
use testimony_report::RunOutcome;

use crate::campaign::merging::earlier::EarlierHunts;
use crate::campaign::merging::{Merger, files};
use crate::campaign::results::{ForcedOutcome, Results};
use crate::campaign::review::Review;
use crate::campaign::subject::Variety;
use crate::campaign::views::files::ResultFiles;
use crate::campaign::views::json::ListFormat;
use crate::commands::args::{FormatArgs, MergeArguments};
use crate::commands::clusters::output;
use crate::commands::terminal;
use crate::shell::console;
use crate::shell::failure::Failure;

const HINT: &str = "name a hunt's results.json, or what `run` or `hunt` wrote with --shard K/N";

/// Runs `testimony merge`: combines the result files of shards, and reports on the whole.
pub(crate) fn run(arguments: &MergeArguments) -> Result<RunOutcome, Failure> {
    let files = ResultFiles::claim_for_hunt(&arguments.out, None)?;

    let mut merger = Merger::default();
    let mut unreadable = Vec::new();
    for path in &arguments.files {
        unreadable.extend(merge_path(&mut merger, path)?);
    }
    let mut merged = merger.finish().map_err(|error| match unreadable.first() {
        Some(why) => Failure::usage(anyhow!("{error}: {why}")),
        None => Failure::usage_with_hint(error, Some(HINT)),
    })?;

    record_unreadable_files(&mut merged, unreadable);
    if let Some(earlier) = EarlierHunts::read(&arguments.earlier, &merged.subject) {
        earlier.add_to(&mut merged);
    }

    let outcome = present(&merged, &files, arguments.json);
    // Incomplete input is a usage error, unless there is a violation to report.
    match merged.why_incomplete() {
        Some(why) if outcome != RunOutcome::Violation => Err(Failure::usage(anyhow!(why))),
        _ => Ok(outcome),
    }
}

/// Merges a result file, or those in a folder. Returns a message for each file without results.
fn merge_path(merger: &mut Merger, path: &Path) -> Result<Vec<String>, Failure> {
    let files = if path.is_dir() {
        files::find_shards(path)
    } else {
        vec![path.to_owned()]
    };

    // Read one file at a time, so that only the largest has to fit into memory.
    let mut unreadable = Vec::new();
    for file in files {
        let name = file.display().to_string();
        let bytes = fs::read(&file)
            .with_context(|| format!("{name} cannot be read"))
            .map_err(Failure::usage)?;
        match read(&bytes, &file)? {
            Some(results) => merger.add(results).context(name).map_err(Failure::usage)?,
            None => unreadable.push(format!(
                "{name} is empty or cut short, or has only an error"
            )),
        }
    }
    Ok(unreadable)
}

/// Adds the messages about unreadable files to the results.
fn record_unreadable_files(merged: &mut Results, messages: Vec<String>) {
    let has_unsharded_input = merged.accounts.iter().any(|account| account.part.of == 1);
    if has_unsharded_input && merged.why_incomplete().is_none() {
        // The loss would go unnoticed, so prevent a pass.
        let outcome = RunOutcome::Broken;
        merged.doubts = messages
            .into_iter()
            .map(|why| ForcedOutcome { outcome, why })
            .collect();
    } else {
        // A note is enough, because an unreadable shard shows as a missing one.
        merged.notes = messages;
    }
}

/// Writes the page and the JSON file, and prints the results.
pub(super) fn present(results: &Results, files: &ResultFiles, json: bool) -> RunOutcome {
    for warning in results.warnings().iter() {
        console::print_warning(warning.clone());
    }

    let review = Review::new(results);
    console::warn_on_error(files.write(&review));
    output::summarise_step(&review);
    let mut text = results.to_text();
    if results.subject.variety() == Variety::Drawn || results.earlier.is_some() {
        text += &review.to_rows(console::installed().layout());
    }
    files.to_line().lines().for_each(console::progress);
    terminal::conclude(
        FormatArgs { json },
        &text,
        &review.to_answer(ListFormat::OfRuns, files),
    )
}

fn read(bytes: &[u8], file: &Path) -> Result<Option<Results>, Failure> {
    files::parse(bytes, file).map_err(|error| {
        let what = format!("{} does not hold the results of a shard", file.display());
        Failure::usage_with_hint(error.context(what), Some(HINT))
    })
}
