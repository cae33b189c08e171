//! Finds and reads the files of shards, and the recordings beside them.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::campaign::results::Results;
use crate::files::disk;

/// The files that shards have left in a folder or below it, but not in their runs.
pub(crate) fn find_shards(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in disk::entries(folder) {
        let name = entry.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with("shard-") && name.ends_with(".json") && entry.is_file() {
            files.push(entry);
        } else if disk::is_folder(&entry) && !entry.join("plan.toml").exists() {
            files.extend(find_shards(&entry));
        }
    }
    files.sort();
    files
}

/// Parses a shard's results, and points them to the recordings near `file`. `None` if the shard was
/// killed before it had written them whole, or printed an error in their place.
pub(crate) fn parse(bytes: &[u8], file: &Path) -> Result<Option<Results>> {
    let mut results = match Results::from_json(bytes) {
        Ok(results) => results,
        Err(error) if error.downcast_ref().is_some_and(serde_json::Error::is_eof) => {
            return Ok(None);
        }
        Err(_) if is_error_object(bytes) => return Ok(None),
        Err(error) => return Err(error),
    };
    let beside = file.parent().unwrap_or(Path::new(""));
    results.relocate(&|folder| {
        let named = Path::new(folder).parent().unwrap_or(Path::new(""));
        let places = [beside, &beside.join(named), named];
        let found = places.iter().find_map(|place| run_by_name(folder, place));
        // Keep the old path, since the recording may still be on the shard's machine.
        found.or_else(|| Some(folder.to_owned()))
    });
    Ok(Some(results))
}

fn is_error_object(bytes: &[u8]) -> bool {
    let object = serde_json::from_slice::<serde_json::Value>(bytes);
    object.is_ok_and(|object| object["error"].is_string())
}

/// Finds the local copy in `runs` of a run's `folder` on another machine, by the folder's name.
pub(crate) fn run_by_name(folder: &str, runs: &Path) -> Option<String> {
    let path = runs.join(Path::new(folder).file_name()?);
    let is_run = path.join("plan.toml").is_file();
    is_run.then(|| path.display().to_string())
}
