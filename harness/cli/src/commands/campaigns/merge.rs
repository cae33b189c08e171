//! `testimony merge`: what the shards of a campaign came to together.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use testimony_report::RunOutcome;

use crate::campaign::merging::Merger;
use crate::campaign::page;
use crate::campaign::results::Results;
use crate::commands::args::MergeArguments;
use crate::commands::terminal;
use crate::files::disk;
use crate::shell::console;
use crate::shell::failure::Failure;

const HINT: &str = "`run` and `hunt` write such results only with --shard K/N; 1/1 takes all seeds";

/// Reads one file at a time, so that only the largest has to fit into memory.
pub(crate) fn run(arguments: &MergeArguments) -> Result<RunOutcome, Failure> {
    let (mut merger, mut unreadable) = (Merger::default(), Vec::new());
    for typed in &arguments.files {
        let files = match typed.is_dir() {
            true => shard_files(typed),
            false => vec![typed.clone()],
        };
        for file in files {
            let name = file.display().to_string();
            let bytes = fs::read(&file).with_context(|| format!("{name} cannot be read"));
            match read(&bytes.map_err(Failure::usage)?, &file)? {
                Some(results) => merger.add(results).context(name).map_err(Failure::usage)?,
                None => unreadable.push(format!("{name} is empty or cut short")),
            }
        }
    }
    let whole = merger.finish().map_err(|error| match unreadable.first() {
        Some(why) => Failure::usage(anyhow!("{error}: {why}")),
        None => Failure::usage_with_hint(error, Some(HINT)),
    });
    let mut whole = whole?;
    // Unless the other shards say which one that is, it may have had seeds of its own.
    if whole.missing().is_empty() && whole.accounts.iter().any(|it| it.part.of == 1) {
        whole.doubts = Vec::from_iter(unreadable.into_iter().map(|it| (RunOutcome::Broken, it)));
    } else {
        whole.notes = unreadable;
    }
    let outcome = present(&whole, &arguments.out, arguments.json);
    // Input that is incomplete is a usage error, but no failure hides a violation.
    match whole.missing().into_iter().next() {
        Some(why) if outcome != RunOutcome::Violation => Err(Failure::usage(anyhow!(why))),
        _ => Ok(outcome),
    }
}

/// Writes the page, and says the results.
pub(super) fn present(results: &Results, out: &Path, json: bool) -> RunOutcome {
    let page = page::write(results, out);
    terminal::verdict(&match json {
        true => results.to_json(),
        false => results.to_text(),
    });
    console::survive(page.map(|it| console::progress(&format!("page: {}", it.display()))));
    results.outcome()
}

/// The files that shards have left in a folder or below it, but not in their runs.
fn shard_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in disk::entries(folder) {
        let name = entry.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with("shard-") && name.ends_with(".json") && entry.is_file() {
            files.push(entry);
        } else if disk::is_folder(&entry) && !entry.join("plan.toml").exists() {
            files.extend(shard_files(&entry));
        }
    }
    files.sort();
    files
}

/// `None` for the file of a shard that was killed before it had printed its results.
fn read(bytes: &[u8], file: &Path) -> Result<Option<Results>, Failure> {
    let mut results = match Results::from_json(&as_utf8(bytes)) {
        Ok(results) => results,
        Err(error) if error.downcast_ref().is_some_and(serde_json::Error::is_eof) => {
            return Ok(None);
        }
        Err(error) => {
            let what = format!("{} does not hold the results of a shard", file.display());
            return Err(Failure::usage_with_hint(error.context(what), Some(HINT)));
        }
    };
    let beside = file.parent().unwrap_or(Path::new(""));
    results.relocate(&|folder| {
        let named = Path::new(folder).parent().unwrap_or(Path::new(""));
        let places = [beside, &beside.join(named), named];
        let found = places.iter().find_map(|it| page::by_its_name(folder, it));
        // It may be on the shard's machine still.
        found.or_else(|| Some(folder.to_owned()))
    });
    Ok(Some(results))
}

/// PowerShell's `>` writes UTF-16, and some editors put a byte order mark before UTF-8.
fn as_utf8(bytes: &[u8]) -> std::borrow::Cow<'_, [u8]> {
    let Some(wide) = bytes.strip_prefix(b"\xff\xfe") else {
        return bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes).into();
    };
    let units = wide
        .chunks_exact(2)
        .map(|it| u16::from_le_bytes([it[0], it[1]]));
    String::from_utf16_lossy(&Vec::from_iter(units))
        .into_bytes()
        .into()
}
