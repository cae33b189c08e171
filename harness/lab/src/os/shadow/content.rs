//! The durable content of one file, and how a sync finds the changed pages.
//!
//! Comparing a whole log takes milliseconds, so a file that keeps changing at one advancing place
//! is compared only there. Its other pages are then in doubt, and a loss leaves them as they are.

use std::fs::{File, Metadata};
use std::io;
use std::ops::Range;
use std::path::Path;

use super::pages::{CHUNK, ChangedPage, PAGE, Pages};
use super::status::{Scope, Status, Written};

/// A sync always compares all pages of a file that has at most this many.
const SMALL: u64 = 64;
/// After this many syncs in a row whose changes continue those of the previous one, a file counts
/// as an append-only log.
const STREAK: u32 = 2;

#[derive(Debug, Default)]
pub(super) struct Content {
    pub(super) durable: Pages,
    /// The pages that survive a power loss under the disk rule `bare-renames`, if ext4 may have
    /// flushed more without a sync.
    pub(super) bare: Option<Pages>,
    pub(super) status: Status,
    /// The last page that a sync changed.
    tip: u64,
    /// How many syncs in a row have continued where the previous one ended, up to [`STREAK`].
    streak: u32,
    /// The pages that the last sync compared, unless it compared all.
    window: Option<Range<u64>>,
}

impl Content {
    /// Makes the present content durable. Returns whether that commits the journal. The answer
    /// is exact only if it `matters`, that is, if the journal has something to commit.
    pub(super) fn sync(
        &mut self,
        file: &File,
        seen: &Metadata,
        scope: Scope,
        matters: bool,
    ) -> io::Result<bool> {
        // The sync of a part may have seen the present size without making it durable.
        let is_resized = self.durable.size() != seen.len();
        let written = self.compare_cheaply(file, seen.len())?;
        let commits = self.status.sync(seen, written, scope) || is_resized;
        // A first write to preallocated space commits the journal. Only the content shows it, so
        // compare the pages that the sync skipped too.
        if matters && !commits && self.status.is_preallocated {
            return Ok(self.compare_rest(file)? == Written::Zeros);
        }
        Ok(commits)
    }

    /// Makes the pages with these bytes durable, and the size that covers them. Returns whether
    /// that commits the journal.
    pub(super) fn sync_part(
        &mut self,
        file: &File,
        bytes: &Range<u64>,
        scope: Scope,
    ) -> io::Result<bool> {
        let seen = file.metadata()?;
        let pages = bytes.start / PAGE..bytes.end.div_ceil(PAGE);
        let end = pages.end.saturating_mul(PAGE).min(seen.len());
        let grows = bytes.start < end && self.durable.size() < end;
        if grows {
            self.durable.resize(end);
        }
        let changed = self.durable.read(file, pages)?;
        Ok(self.status.sync_part(&seen, written(&changed), scope) || grows)
    }

    /// Makes the file's present content durable as part of a journal commit, and compares every
    /// page.
    pub(super) fn save(&mut self, file: &File) -> io::Result<()> {
        let seen = file.metadata()?;
        self.status.settle(&seen);
        self.compare_all(file, seen.len()).map(drop)
    }

    /// Counts the pages that the last sync did not compare as durable in their present state, since
    /// that sync may have covered them.
    pub(super) fn finish_last_sync(&mut self, file: &File) -> io::Result<()> {
        self.compare_rest(file).map(drop)
    }

    /// Puts the durable pages back into the file, as if the kernel had failed to write the others
    /// and then evicted them. The size stays. Returns whether any page changed.
    pub(super) fn drop_unsynced(&mut self, file: &File, path: &Path) -> io::Result<bool> {
        self.finish_last_sync(file)?;
        let mut durable = self.durable.clone();
        durable.resize(file.metadata()?.len());
        let mut present = durable.clone();
        if present.read(file, 0..u64::MAX)?.is_empty() {
            return Ok(false);
        }
        durable.write_pages(&present, &File::options().write(true).open(path)?)?;
        Ok(true)
    }

    /// Updates the durable pages. A large file that is written like a log is compared only near its
    /// last change, and any other file as a whole.
    fn compare_cheaply(&mut self, file: &File, size: u64) -> io::Result<Written> {
        if self.streak < STREAK || self.durable.end() <= SMALL || size < self.durable.size() {
            return self.compare_all(file, file.metadata()?.len());
        }
        self.durable.resize(size);
        let start = self.tip.saturating_sub(1);
        let end = self.durable.end();
        let mut at = start;
        let mut tip = None;
        let mut found = Written::Nothing;
        // Half a chunk of unchanged pages ends the search.
        while at < end.min(tip.unwrap_or(start) + CHUNK / 2) {
            let changed = self.durable.read_chunk(file, at..end)?;
            tip = changed.last().map(|last| last.number).or(tip);
            found = found.max(written(&changed));
            at += CHUNK;
        }
        let Some(tip) = tip else {
            return self.compare_all(file, file.metadata()?.len());
        };
        self.tip = tip;
        self.window = Some(start..at);
        Ok(found)
    }

    fn compare_all(&mut self, file: &File, size: u64) -> io::Result<Written> {
        self.durable.resize(size);
        let changed = self.durable.read(file, 0..u64::MAX)?;
        self.window = None;
        if let (Some(first), Some(last)) = (changed.first(), changed.last()) {
            let first = first.number;
            let last = last.number;
            // The file looks like a log if the changed pages lie close together, and none is before
            // the previous sync's last change.
            let continues = first >= self.tip && last - first < 2 * changed.len() as u64;
            self.streak = if continues {
                STREAK.min(self.streak + 1)
            } else {
                0
            };
            self.tip = last;
        }
        Ok(written(&changed))
    }

    /// Updates the durable pages that the last sync did not compare, and returns what kind of write
    /// it found there.
    fn compare_rest(&mut self, file: &File) -> io::Result<Written> {
        let Some(window) = self.window.take() else {
            return Ok(Written::Nothing);
        };
        let before = written(&self.durable.read(file, 0..window.start)?);
        Ok(before.max(written(&self.durable.read(file, window.end..u64::MAX)?)))
    }
}

fn written(changed: &[ChangedPage]) -> Written {
    match changed {
        [] => Written::Nothing,
        _ if changed.iter().any(|change| change.was_zeros) => Written::Zeros,
        _ => Written::Over,
    }
}
