//! The folder that holds run folders, which is pruned so that it does not fill a disk.
//!
//! Only a folder with a [`MARK`] is ever removed, and only while it is as its run left it. No link
//! is followed. So the user's own files are never removed, nor is a run that was stored without a
//! limit. A red run loses only its nodes' data, unless its command has kept another run with the
//! same findings. The mark is locked while its run is in use.

mod contents;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use testimony_engine::Plan;
use testimony_report::{RunOutcome, counted};

use crate::files::disk;
use crate::files::run_folder::RunFolder;
use crate::shell::console;
use crate::shell::failure::Failure;
use contents::MARK;

/// The default limit on the size of all runs together, in bytes.
const LIMIT: u64 = 5_000_000_000;
/// The most bytes of nodes' data that are kept for one run.
const DATA_MAX: u64 = 1_000_000_000;
/// The mark of a red run that shows nothing new, in place of its outcome.
const REPEAT: &str = "repeat";

/// Where run folders go, and which of them are kept.
#[derive(Clone, Debug, Default)]
pub(crate) struct Storage {
    pub(crate) out: PathBuf,
    pub(crate) out_limit: Option<u64>,
    pub(crate) keep_data: bool,
    pub(crate) open: bool,
}

/// Where runs are recorded.
#[derive(Serialize, Deserialize)]
pub(crate) struct Runs {
    out: PathBuf,
    /// The most bytes for all runs together. `None` keeps every run.
    limit: Option<u64>,
    keeps_data: bool,
    /// The size of the prunable runs at the last scan, plus the runs added since, in bytes. It
    /// saves a scan of all folders after each run.
    taken: Option<u64>,
    /// Whether this is a worker process, which leaves pruning to its parent.
    is_of_a_worker: bool,
    /// The signatures of the violations in the red runs that this command has kept.
    #[serde(skip)]
    kept_findings: BTreeSet<String>,
}

/// Keeps a run's folder from being removed, also by other processes.
pub(crate) struct Hold {
    _mark: Option<File>,
}

/// The stages of pruning, in order. Each stage removes the oldest first.
#[derive(Clone, Copy, PartialEq)]
enum PruneStage {
    Passes,
    Data,
    Others,
}

impl Hold {
    pub(crate) fn on(folder: &Path) -> Self {
        let mark = File::open(folder.join(MARK)).ok();
        Hold {
            _mark: mark.filter(|mark| mark.lock_shared().is_ok()),
        }
    }
}

impl Runs {
    pub(crate) fn new(storage: &Storage) -> Self {
        Runs {
            limit: storage.out_limit.or(Some(LIMIT)),
            keeps_data: storage.keep_data,
            ..Runs::unlimited(&storage.out)
        }
    }

    /// Stores runs in `out`, under the default size limit.
    pub(crate) fn usual(out: &Path) -> Self {
        Runs {
            limit: Some(LIMIT),
            ..Runs::unlimited(out)
        }
    }

    /// Stores runs in `out`, and never removes any.
    pub(crate) fn unlimited(out: &Path) -> Self {
        Runs {
            out: out.to_owned(),
            limit: None,
            keeps_data: false,
            taken: None,
            is_of_a_worker: false,
            kept_findings: BTreeSet::new(),
        }
    }

    /// The settings for a worker process, which makes one run and leaves pruning to this process.
    pub(crate) fn for_a_worker(&self) -> Self {
        Runs {
            out: self.out.clone(),
            is_of_a_worker: true,
            kept_findings: BTreeSet::new(),
            ..*self
        }
    }

    /// The folder that holds the runs.
    pub(crate) fn out(&self) -> &Path {
        &self.out
    }

    /// The folder of a new run.
    pub(crate) fn begin(&self, plan: &Plan) -> Result<(RunFolder, Hold), Failure> {
        let folder = RunFolder::make(&self.out, plan)?;
        if self.limit.is_some() {
            folder.write(MARK, b"")?;
        }
        let hold = Hold::on(folder.path());
        Ok((folder, hold))
    }

    /// Ends a run: removes its nodes' data unless they are needed, and prunes older runs.
    /// `findings` are the signatures of its violations.
    pub(crate) fn end(
        &mut self,
        folder: &RunFolder,
        outcome: RunOutcome,
        findings: &BTreeSet<String>,
    ) {
        if !self.keeps_data {
            prune_data(folder.path(), outcome, DATA_MAX);
        }
        if self.limit.is_none() {
            return;
        }
        contents::record(folder);
        mark(folder.path(), outcome.name());
        if !self.is_of_a_worker {
            self.make_room(folder.path(), findings);
        }
    }

    /// Counts a run that is over, and removes older ones if the folder is too full.
    pub(crate) fn make_room(&mut self, run: &Path, findings: &BTreeSet<String>) {
        let Some(limit) = self.limit else { return };
        if has_mark(run, &[RunOutcome::Violation.name()]) {
            if !findings.is_empty() && findings.is_subset(&self.kept_findings) {
                mark(run, REPEAT);
            }
            self.kept_findings.extend(findings.iter().cloned());
        }

        let taken = match self.taken {
            Some(taken) => taken + disk::size(run),
            None => size(&self.prunable_runs()),
        };
        let room = disk::free(&self.out).map_or(limit, |free| free.saturating_add(taken) / 2);
        let is_full = taken > limit.min(room);
        self.taken = Some(if is_full {
            self.prune(run, limit, room)
        } else {
            taken
        });
    }

    /// The run folders that may be pruned, oldest first. Their names begin with the time.
    fn prunable_runs(&self) -> Vec<PathBuf> {
        let is_marked = |path: &PathBuf| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            RunFolder::is_name(&name) && !path.is_symlink() && path.join(MARK).is_file()
        };
        let mut marked: Vec<PathBuf> = disk::entries(&self.out).filter(is_marked).collect();
        marked.sort();
        marked
    }

    /// Frees disk space if the runs exceed a size limit, and returns the bytes still used. It
    /// removes passed runs first, then nodes' data, and then the runs that show no finding of
    /// their own, each oldest first and never `newest`.
    fn prune(&self, newest: &Path, user_limit: u64, disk_limit: u64) -> u64 {
        // Spare a folder that has changed since its run, because it may hold the user's own files.
        let mut runs = self.prunable_runs();
        runs.retain(|run| contents::is_untouched(run));
        let mut used_bytes = size(&runs);
        runs.retain(|run| run != newest);

        for stage in [PruneStage::Passes, PruneStage::Data, PruneStage::Others] {
            let limit = match stage {
                PruneStage::Passes | PruneStage::Data => user_limit.min(disk_limit),
                // A run that did not pass is never removed just because the disk is filling up.
                PruneStage::Others => user_limit,
            };
            if used_bytes <= limit {
                break;
            }
            self.prune_stage(stage, &runs, limit, &mut used_bytes);
        }
        used_bytes
    }

    /// Applies `stage` to one run after another until `used_bytes` is well below `limit`, and tells
    /// the user what was removed.
    fn prune_stage(&self, stage: PruneStage, runs: &[PathBuf], limit: u64, used_bytes: &mut u64) {
        // Leave a tenth of the limit free for the next runs.
        let target_bytes = limit - limit / 10;
        let mut pruned_runs = 0;
        for run in runs {
            if *used_bytes <= target_bytes {
                break;
            }
            let freed = stage.remove_from(run);
            *used_bytes = used_bytes.saturating_sub(freed);
            if freed > 0 {
                pruned_runs += 1;
            }
        }

        if pruned_runs > 0 {
            console::tell(&format!(
                "{}: removed {}, to stay below {} (--out-limit)",
                self.out.display(),
                stage.in_words(pruned_runs),
                disk::in_words(limit)
            ));
        }
    }
}

impl PruneStage {
    /// Removes what this stage removes of a run, unless the run is in use. Returns the bytes freed.
    fn remove_from(self, run: &Path) -> u64 {
        let Some(_locked) = File::open(run.join(MARK))
            .ok()
            .filter(|mark| mark.try_lock().is_ok())
        else {
            return 0;
        };
        // A run that was killed has an empty mark. It stays, since it may be red.
        let removable: &[&str] = match self {
            PruneStage::Data => return remove(&data(run)),
            PruneStage::Passes => &[RunOutcome::Pass.name()],
            PruneStage::Others => &[
                REPEAT,
                RunOutcome::Undecided.name(),
                RunOutcome::Broken.name(),
            ],
        };
        if !has_mark(run, removable) {
            return 0;
        }
        remove(&[run.to_owned()])
    }

    fn in_words(self, count: u64) -> String {
        let runs = counted(count, "old run");
        match self {
            PruneStage::Passes => format!("{runs} that passed"),
            PruneStage::Data => format!("the nodes' data of {runs}"),
            PruneStage::Others => format!("{runs} without a finding of their own"),
        }
    }
}

/// Writes the mark in place, since a [`Hold`] locks that very file. If this fails, the mark is
/// empty and the run stays.
fn mark(run: &Path, word: &str) {
    let _ = fs::write(run.join(MARK), word);
}

fn has_mark(run: &Path, words: &[&str]) -> bool {
    fs::read_to_string(run.join(MARK)).is_ok_and(|word| words.contains(&word.as_str()))
}

/// Removes the nodes' data if the run passed, or if they take more than `most` bytes.
fn prune_data(run: &Path, outcome: RunOutcome, most: u64) {
    let data = data(run);
    if outcome == RunOutcome::Pass {
        remove(&data);
    } else if size(&data) > most {
        let size = disk::in_words(remove(&data));
        console::tell(&format!(
            "the nodes' data took {size} and were removed; --keep-data keeps them"
        ));
    }
}

/// The folders of the nodes' data. Links are not followed, since they may lead to the user's own
/// files.
fn data(run: &Path) -> Vec<PathBuf> {
    let nodes = run.join("nodes");
    disk::entries(&nodes)
        .filter(|node| disk::is_folder(&nodes) && disk::is_folder(node))
        .map(|node| node.join("data"))
        .filter(|data| disk::is_folder(data))
        .collect()
}

fn size(folders: &[PathBuf]) -> u64 {
    folders.iter().map(|folder| disk::size(folder)).sum()
}

/// Removes the folders, and returns the bytes freed.
fn remove(folders: &[PathBuf]) -> u64 {
    let before = size(folders);
    for folder in folders {
        console::warn_on_error(disk::remove(folder));
    }
    before.saturating_sub(size(folders))
}

#[cfg(test)]
mod tests;
