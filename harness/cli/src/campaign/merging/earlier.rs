//! Reads the results of earlier hunts, which `--earlier` names.
//!
//! The comparison never changes the exit code, so an unusable file only causes a warning. The first
//! nightly hunt has no earlier file, and a CI cache may lose one.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use super::{Merger, files};
use crate::campaign::results::Results;
use crate::campaign::review::Review;
use crate::campaign::subject::Subject;
use crate::campaign::views::files::RESULTS;
use crate::shell::console;

/// The hunts in the files of `--earlier`.
#[derive(Default)]
pub(crate) struct EarlierHunts {
    hunts: Vec<Results>,
    /// Why files are left out.
    notes: Vec<String>,
}

impl EarlierHunts {
    /// Reads these files or folders. `None` if there are none.
    pub(crate) fn read(typed: &[PathBuf], own: &Subject) -> Option<Self> {
        if typed.is_empty() {
            return None;
        }
        let mut earlier = EarlierHunts::default();
        for file in typed.iter().flat_map(|path| files_in(path)) {
            if matches!(file.try_exists(), Ok(false)) {
                let note = format!("no earlier hunt yet in {}", file.display());
                console::tell(&note);
                earlier.notes.push(note);
                continue;
            }

            let read = read(&file, own);
            if let Err(error) = read.and_then(|hunt| add_hunt(&mut earlier.hunts, hunt)) {
                let note = format!(
                    "the earlier results in {} are left out, so their findings count as new: \
                     {error:#}",
                    file.display()
                );
                console::warn(&note);
                earlier.notes.push(note);
            }
        }
        Some(earlier)
    }

    pub(crate) fn last(&self) -> Option<&Results> {
        self.hunts
            .iter()
            .max_by_key(|hunt| hunt.hunt_facts().map(|facts| facts.started))
    }

    /// Adds the hunts to `results` as earlier ones, with all hunts that they remember.
    pub(crate) fn add_to(self, results: &mut Results) {
        let mut records = Vec::new();
        for mut hunt in self.hunts {
            records.extend(hunt.earlier.take().into_iter().flatten());
            records.push(Review::new(&hunt).record());
        }
        results.remember(records);
        results.notes.extend(self.notes);
    }
}

fn files_in(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path.to_owned()];
    }
    let whole = path.join(RESULTS);
    let shards = files::find_shards(path);
    if whole.exists() || shards.is_empty() {
        return vec![whole];
    }
    shards
}

fn read(file: &Path, own: &Subject) -> Result<Results> {
    let earlier = Results::from_json(&fs::read(file)?)?;
    let subject = &earlier.subject;
    ensure!(
        subject.target == own.target && subject.method == own.method,
        "they are about {subject}"
    );
    Ok(earlier)
}

/// Appends `earlier` as a new hunt, or merges it into the last one if it is another shard of that.
fn add_hunt(hunts: &mut Vec<Results>, mut earlier: Results) -> Result<()> {
    let lacks_this_shard = |hunt: &mut Results| {
        let is_complement = hunt.accounts.iter().all(|own| {
            let mut others = earlier.accounts.iter().map(|other| other.part);
            others.all(|other| other != own.part && other.is_sibling_of(own.part))
        });
        hunt.subject == earlier.subject && is_complement
    };
    if let Some(siblings) = hunts.pop_if(lacks_this_shard) {
        let mut merger = Merger::default();
        merger.add(siblings)?;
        merger.add(earlier)?;
        earlier = merger.finish()?;
    }
    hunts.push(earlier);
    Ok(())
}
