//! The rule `folder-syncs`: which folders the sync of one folder makes durable.
//!
//! A sync makes only its own folder's entries durable. Two exceptions keep the result realistic:
//! folders between which a file has moved, and folders that were synced before they were moved in.

use std::collections::BTreeSet;
use std::path::Path;

use super::image::{Id, id};
use super::journal::FileSystemJournal;

#[derive(Debug, Default)]
pub(super) struct FolderSyncs {
    /// Folders between which a file has moved. A rename is atomic, so they are synced together;
    /// otherwise the file could end up in both or in neither.
    tied: BTreeSet<(Id, Id)>,
    /// Folders that were synced outside the node's data folder, and may be moved into it.
    outside: BTreeSet<Id>,
}

impl FolderSyncs {
    /// Ties the two folders of a rename or link, so that they are synced together.
    pub(super) fn tie(&mut self, from: &Path, to: &Path) {
        let folder = |path: &Path| Some(id(&path.parent()?.metadata().ok()?));
        if let (Some(from), Some(to)) = (folder(from), folder(to)) {
            self.tied.extend([(from, to), (to, from)]);
        }
    }

    /// Marks a folder's entries as synced, and those of all folders that renames tie to it. The
    /// journal has just been committed.
    pub(super) fn sync(&mut self, folder: Id, journal: &mut FileSystemJournal) {
        let mut waiting = vec![folder];
        let mut seen = BTreeSet::new();
        while let Some(folder) = waiting.pop() {
            if seen.insert(folder) {
                let ties = self.tied.iter().filter(|(from, _)| *from == folder);
                waiting.extend(ties.map(|(_, other)| *other));
                journal.sync_entries(folder);
            }
        }
        if !journal.inodes.contains_key(&folder) {
            self.outside.insert(folder);
        }
    }

    /// After a journal commit, marks as synced the folders that were synced outside the data folder
    /// and have moved into it.
    pub(super) fn adopt(&mut self, journal: &mut FileSystemJournal) {
        self.outside.retain(|folder| !journal.sync_entries(*folder));
    }
}
