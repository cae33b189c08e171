//! Whether the sync of a file commits ext4's journal, and with it the names of all files.
//!
//! `ext4_fsync_journal` (fs/ext4/fsync.c) waits only for the last transaction that changed the
//! file's inode. For `fsync` any change counts (`i_sync_tid`). For `fdatasync` only those count
//! that the data depend on (`i_datasync_tid`), such as a new size: see `ext4_do_update_inode` in
//! fs/ext4/inode.c. The first write to a hole or to preallocated space counts as well.
//!
//! The journal may also commit at any other time. So an extra commit gives a state that ext4 may
//! leave, and a missed commit does not. In doubt, the model commits.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;

/// The part of a file that a sync makes durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope {
    /// The file's content and the metadata needed to read it, as with `fdatasync`, `msync` and
    /// `O_DSYNC`.
    Data,
    /// The whole inode: `fsync` and `O_SYNC`.
    Inode,
}

/// The change that a comparison found in a file's content, the most significant last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Written {
    Nothing,
    /// Pages that had content have changed.
    Over,
    /// A page of zeros has changed. It may have been a hole or preallocated space.
    Zeros,
}

/// The fields of an inode that show a change. Older kernels advance times only every few
/// milliseconds, so the times alone would not do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Fields {
    size_and_blocks: (u64, u64),
    modified: (i64, i64),
    changed: (i64, i64),
    links_mode_and_owner: (u64, u32, u32, u32),
}

impl Fields {
    fn of(metadata: &Metadata) -> Self {
        Fields {
            size_and_blocks: (metadata.len(), metadata.blocks()),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
            changed: (metadata.ctime(), metadata.ctime_nsec()),
            links_mode_and_owner: (
                metadata.nlink(),
                metadata.mode(),
                metadata.uid(),
                metadata.gid(),
            ),
        }
    }
}

/// The state of a file's inode since its last sync.
#[derive(Debug, Default)]
pub(super) struct Status {
    /// The inode's fields at the last sync. `None` for a new file.
    synced: Option<Fields>,
    /// Whether the inode has a change that the next `fsync` would commit.
    pub(super) is_dirty: bool,
    /// Whether a page of zeros may be preallocated space, and not zeros that a program wrote.
    pub(super) is_preallocated: bool,
}

impl Status {
    /// Records the inode's fields after a write-back and a journal commit. `is_dirty` stays set,
    /// since the rename that set it may not have run yet.
    pub(super) fn settle(&mut self, seen: &Metadata) {
        self.synced = Some(Fields::of(seen));
    }

    /// Like [`Self::sync`], for some of the file's pages. If the file has taken more room, others
    /// may have yet to get their blocks, and their sync commits as one of preallocated space does.
    pub(super) fn sync_part(&mut self, seen: &Metadata, written: Written, scope: Scope) -> bool {
        let before = self.synced.map(|fields| fields.size_and_blocks);
        self.is_preallocated |= before != Some(Fields::of(seen).size_and_blocks);
        self.sync(seen, written, scope)
    }

    /// Records a sync of the file, and returns whether ext4 would commit its journal for it.
    pub(super) fn sync(&mut self, seen: &Metadata, written: Written, scope: Scope) -> bool {
        let now = Fields::of(seen);
        let Some(before) = self.synced.replace(now) else {
            return true;
        };
        let may_fill = match written {
            // No page differs, but a new mtime may mean that the program wrote zeros into
            // preallocated space.
            Written::Nothing => now.modified != before.modified,
            Written::Over => false,
            Written::Zeros => true,
        };
        self.is_dirty |= now != before || written != Written::Nothing;
        let commits = now.size_and_blocks != before.size_and_blocks
            || may_fill && self.is_preallocated
            || self.is_dirty && scope == Scope::Inode;
        self.is_dirty &= !commits;
        commits
    }
}
