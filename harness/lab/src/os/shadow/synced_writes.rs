//! The writes that sync themselves, as with `O_DSYNC`, and that may still be under way.
//!
//! Such a write makes only its own pages durable: see `generic_write_sync` in Linux's
//! include/linux/fs.h. It is reported before it runs, so the shadow reads those pages later.

use std::ops::Range;

use super::image::Id;
use super::status::Scope;

/// A write that syncs its own pages.
#[derive(Clone, Debug)]
pub(crate) struct SyncedWrite {
    /// The bytes of the file among which the write lands.
    pub(crate) bytes: Range<u64>,
    /// Whether it begins at its descriptor's position, which another write may move first.
    pub(crate) is_at_position: bool,
    pub(crate) scope: Scope,
    /// The thread that waits for the write. `None` if it is asynchronous, and its end goes unseen.
    pub(crate) writer: Option<u32>,
}

#[derive(Debug, Default)]
pub(super) struct WritesUnderWay(Vec<(Id, SyncedWrite)>);

impl WritesUnderWay {
    pub(super) fn add(&mut self, file: Id, mut new: SyncedWrite) {
        let length = new.bytes.end - new.bytes.start;
        let of_file = self.0.iter_mut().filter(|(other, _)| *other == file);
        for (_, old) in of_file {
            // Asynchronous writes never leave the list, so one entry spans all those of a file.
            if old.writer.is_none() && new.writer.is_none() {
                old.bytes = old.bytes.start.min(new.bytes.start)..old.bytes.end.max(new.bytes.end);
                old.scope = old.scope.max(new.scope);
                return;
            }
            // Two threads that write at one position may land in either order.
            if old.is_at_position && new.is_at_position && old.bytes.contains(&new.bytes.start) {
                old.bytes.end = old.bytes.end.saturating_add(length);
                new.bytes.end = new.bytes.end.max(old.bytes.end);
            }
        }
        self.0.push((file, new));
    }

    /// Removes and returns the writes of the threads that have left them.
    pub(super) fn take_over(&mut self, has_left: impl Fn(u32) -> bool) -> Vec<(Id, SyncedWrite)> {
        let is_over = |(_, write): &mut (Id, SyncedWrite)| write.writer.is_some_and(&has_left);
        self.0.extract_if(.., is_over).collect()
    }

    pub(super) fn all(&self) -> Vec<(Id, SyncedWrite)> {
        self.0.clone()
    }

    pub(super) fn has(&self, file: Id) -> bool {
        self.0.iter().any(|(other, _)| *other == file)
    }
}
