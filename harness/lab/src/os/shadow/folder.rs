//! The rules by which a folder's changes become durable, and the loss of the rest.
//!
//! The durability rules are those of ext4 with its default options `data=ordered`, `auto_da_alloc`
//! and `commit=5` (ext4(5)). Redis, NATS and etcd rely on them, and would fail under strict POSIX.
//! The stricter rules are therefore optional, and are applied on top, so that the shadow can tell
//! what each one changed.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::io;
use std::mem::take;
use std::ops::Range;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use testimony_engine::power::Forgotten;
use testimony_engine::{Chance, DiskRule, DiskRules};

use super::content::Content;
use super::folder_syncs::FolderSyncs;
use super::image::{Entry, Id, Image, NAMED_MAX, id};
use super::journal::{FileSystemJournal, Names};
use super::pages::{Pages, check_memory_limit};
use super::status::{Scope, Status};
use super::synced_writes::{SyncedWrite, WritesUnderWay};

/// The journal commits by itself this often.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);
/// No page stays dirty for longer: the default of `vm.dirty_expire_centisecs`.
const DIRTY_EXPIRY: Duration = Duration::from_secs(30);

/// A system call that affects durability, reported just before it runs. Any path that leads to the
/// file will do.
#[derive(Debug)]
pub(crate) enum FileEffect {
    /// Syncs a file or a folder. The supervisor passes on the metadata that it has read, to save a
    /// costly second lookup.
    Sync(PathBuf, Metadata, Scope),
    /// Syncs these bytes of a mapped file. It has no path if it was mapped under a name that is
    /// gone.
    SyncMapped(Option<PathBuf>, Range<u64>),
    /// Syncs the file system.
    SyncAll,
    /// Opens a descriptor whose writes sync themselves. That alone makes nothing durable.
    OpenSynced,
    /// Writes to a file, and syncs the written pages.
    WriteThrough(PathBuf, SyncedWrite),
    /// Sets a file's size.
    Truncate(PathBuf, u64),
    /// Preallocates a file up to a size.
    Allocate(PathBuf, u64),
    /// Removes or moves a range of a file.
    Punch(PathBuf),
    /// Gives a file another name, by a rename or a link.
    RenameOrLink {
        from: PathBuf,
        to: PathBuf,
        /// Whether it replaces a file of that name. A link fails then, and an exchange keeps both.
        may_replace: bool,
    },
}

/// The effect of a power loss on a folder.
#[derive(Debug)]
pub struct Loss {
    /// The folder just before the power loss, with its unsynced changes.
    pub before: Image,
    /// The folder after the power loss, with only the changes that reached the disk.
    pub after: Image,
    /// What the loss has removed.
    pub forgotten: Forgotten,
}

/// For each stricter rule, the paths that it has left in another state than ext4 would have.
pub(crate) type Effects = BTreeMap<DiskRule, BTreeSet<PathBuf>>;

/// A file's size and time of change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    size: u64,
    ctime: i64,
    ctime_nanos: i64,
}

/// The durable state of a folder.
#[derive(Debug)]
pub(crate) struct Shadow {
    folder: PathBuf,
    rules: DiskRules,
    effects: Effects,
    journal: FileSystemJournal,
    folder_syncs: FolderSyncs,
    /// Files that are being truncated or hole-punched, with their earlier size and ctime. A call is
    /// reported before it runs, so another thread's sync may come in between.
    pending_truncations: BTreeMap<Id, Stamp>,
    /// Files that are being extended, with their new sizes.
    pending_extensions: BTreeMap<Id, u64>,
    writes_under_way: WritesUnderWay,
    /// Whether a write has synced itself, or a descriptor was opened for that.
    expects_synced_writes: bool,
    /// How many pages the shadow holds in memory.
    pages_in_memory: usize,
    since_commit: Duration,
    since_write_back: Duration,
}

impl Shadow {
    /// The shadow of a folder whose present state is durable.
    pub(crate) fn read(folder: &Path, rules: DiskRules) -> io::Result<Self> {
        Shadow::sharing(&folder.canonicalize()?, rules, &Image::default())
    }

    /// Starts to model which of a folder's data would survive a power loss. Its present state
    /// counts as durable. To save memory, the model shares the pages that `image` already has.
    fn sharing(folder: &Path, rules: DiskRules, image: &Image) -> io::Result<Self> {
        let mut journal = FileSystemJournal::new(folder)?;
        journal.commit()?;
        share_file_contents(&mut journal, image);

        let mut shadow = Shadow {
            folder: folder.to_owned(),
            pages_in_memory: pages_in_memory(&journal),
            rules,
            effects: Effects::new(),
            journal,
            folder_syncs: FolderSyncs::default(),
            pending_truncations: BTreeMap::new(),
            pending_extensions: BTreeMap::new(),
            writes_under_way: WritesUnderWay::default(),
            expects_synced_writes: false,
            since_commit: Duration::ZERO,
            since_write_back: Duration::ZERO,
        };
        shadow.sync_all()?;
        Ok(shadow)
    }

    /// Updates the model of what is durable on disk, for a system call that is about to run. After
    /// an error the model is incomplete, and must not be written to the folder.
    pub(crate) fn note(&mut self, notice: &FileEffect) -> io::Result<()> {
        if self.journal.has_too_many_unnamed_files() {
            self.commit()?;
            self.journal.forget_old_unnamed_files();
        }

        match notice {
            FileEffect::Sync(path, metadata, scope) => self.sync(path, metadata, *scope),
            FileEffect::SyncMapped(path, bytes) => self.sync_mapped(path.as_deref(), bytes),
            FileEffect::SyncAll => self.sync_all(),
            FileEffect::OpenSynced => {
                self.expects_synced_writes = true;
                Ok(())
            }
            FileEffect::WriteThrough(path, write) => self.note_write_through(path, write),
            FileEffect::Truncate(path, size) => {
                self.note_extension(path, *size)?;
                self.note_truncation(path, Some(*size))
            }
            FileEffect::Allocate(path, size) => {
                self.preallocate(path)?;
                self.note_extension(path, *size)
            }
            FileEffect::Punch(path) => {
                self.preallocate(path)?;
                self.note_truncation(path, None)
            }
            FileEffect::RenameOrLink {
                from,
                to,
                may_replace,
            } => self.note_rename_or_link(from, to, *may_replace),
        }
    }

    /// Whether plain writes have to be looked at. Until then, none can sync itself.
    pub(crate) fn expects_synced_writes(&self) -> bool {
        self.expects_synced_writes
    }

    /// Makes the pages of the writes durable that have synced themselves and are over. A thread
    /// `has_left` its write when it makes another call, or ends.
    pub(crate) fn finish_writes(&mut self, has_left: impl Fn(u32) -> bool) -> io::Result<()> {
        let over = self.writes_under_way.take_over(has_left);
        self.sync_writes(over)
    }

    fn note_write_through(&mut self, path: &Path, write: &SyncedWrite) -> io::Result<()> {
        self.expects_synced_writes = true;
        if let Some(file) = self.journal.file(path)? {
            self.writes_under_way.add(file, write.clone());
        }
        Ok(())
    }

    /// Notes that the file at `from` is about to get the name `to`.
    fn note_rename_or_link(&mut self, from: &Path, to: &Path, may_replace: bool) -> io::Result<()> {
        // First account for the writes that sync themselves, so that they do not seem to have
        // committed the new name.
        self.sync_writes(self.writes_under_way.all())?;
        for metadata in [from, to].into_iter().flat_map(fs::metadata) {
            self.with_status(id(&metadata), |status| status.is_dirty = true);
        }
        if let Some(file) = self.journal.file(from)? {
            self.journal.note_other_name(file);
        }
        if self.rules.has(DiskRule::FolderSyncs) {
            self.folder_syncs.tie(from, to);
        }

        // ext4 writes a file's content before a rename that replaces another file.
        if may_replace && to.symlink_metadata().is_ok() {
            self.replace_with(from)?;
        }
        Ok(())
    }

    /// Under the rule `failed-syncs`, drops the unsynced pages of a file whose sync is about to
    /// fail. They leave the file at once: Linux marks them clean, and may then evict them at any
    /// time.
    pub(crate) fn fail_sync(&mut self, path: &Path, metadata: &Metadata) -> io::Result<()> {
        if !self.rules.has(DiskRule::FailedSyncs) {
            return Ok(());
        }
        let file = self.journal.seen_file(path, metadata)?;
        let Some(file) = file.filter(|file| !self.writes_under_way.has(*file)) else {
            return Ok(());
        };
        self.commit()?;
        let Some(own_path) = self.journal.inodes.get(&file).map(|inode| inode.path()) else {
            return Ok(());
        };
        if self.update(file, |content, file| content.drop_unsynced(file, &own_path))? == Some(true)
        {
            let paths = self.journal.paths(Names::Committed).into_iter();
            let paths = paths.filter(|(_, id)| *id == file).map(|(path, _)| path);
            self.record_rule_effect(DiskRule::FailedSyncs, paths);
        }
        Ok(())
    }

    pub(crate) fn effects(&self) -> &Effects {
        &self.effects
    }

    /// Lets time pass, in which the kernel commits and writes back by itself.
    pub(crate) fn age(&mut self, time: Duration) -> io::Result<()> {
        self.since_commit += time;
        self.since_write_back += time;
        if self.since_write_back >= DIRTY_EXPIRY {
            self.sync_all()?;
        } else if self.since_commit >= COMMIT_INTERVAL {
            self.commit()?;
        }
        Ok(())
    }

    /// Makes everything durable, and closes deleted files, which would block a read-only remount.
    pub(crate) fn settle(&mut self) -> io::Result<()> {
        self.sync_all()?;
        self.journal.close_deleted();
        Ok(())
    }

    /// Simulates a power loss, and returns snapshots of the folder before and after it. Synced data
    /// survives, and so do a random `surviving_percent` of the unsynced pages.
    ///
    /// No program may use the folder any more. It is unchanged until [`Self::put_back`].
    pub(crate) fn lose(&mut self, surviving_percent: u32, rng: &mut Chance) -> io::Result<Loss> {
        self.finish_syncs_before_loss(surviving_percent)?;
        let mut after = self.durable_image(surviving_percent)?;

        // The kernel may have flushed some unsynced pages by itself, so let those survive too.
        let before = self.image_with_unsynced_changes()?;
        if surviving_percent > 0 {
            after.write_back(&before, surviving_percent, rng);
        }

        let forgotten = Forgotten {
            outside: self.synced_paths_outside(),
            ..before.lost_in(&after)
        };
        Ok(Loss {
            before,
            after,
            forgotten,
        })
    }

    /// Brings the durable state up to date for a power loss that spares `surviving_percent` of the
    /// unsynced pages.
    fn finish_syncs_before_loss(&mut self, surviving_percent: u32) -> io::Result<()> {
        self.sync_writes(self.writes_under_way.all())?;
        // Pages that were written back may have made a file longer, which takes a commit.
        if surviving_percent > 0 {
            self.commit()?;
        }
        self.update_all(Content::finish_last_sync)?;
        Ok(())
    }

    /// Takes an image of the folder as programs see it. Afterwards everything counts as synced.
    fn image_with_unsynced_changes(&mut self) -> io::Result<Image> {
        self.sync_all()?;
        self.image(Names::Committed)
    }

    /// Takes an image of the durable state. The stricter disk rules apply on top of what ext4 would
    /// leave, so that the effect of each can be recorded.
    fn durable_image(&mut self, written_back: u32) -> io::Result<Image> {
        let mut after = self.image(Names::Committed)?;
        if self.rules.has(DiskRule::FolderSyncs) && written_back == 0 {
            let committed = std::mem::replace(&mut after, self.image(Names::Synced)?);
            let undone = committed.names_unlike(&after).into_iter().cloned();
            self.record_rule_effect(DiskRule::FolderSyncs, undone);
        }
        self.strip_replaced(&mut after);
        Ok(after)
    }

    /// Gives the folder its state after the loss, reads it back, and goes on from there.
    pub(crate) fn put_back(&mut self, loss: &Loss) -> io::Result<()> {
        self.journal.inodes.clear();
        loss.after.write_over(&loss.before, &self.folder)?;
        *self = Shadow {
            effects: take(&mut self.effects),
            ..Shadow::sharing(&self.folder, self.rules.clone(), &loss.after)?
        };
        if self.image(Names::Committed)?.reads_like(&loss.after) {
            Ok(())
        } else {
            Err(io::Error::other(
                "another process still writes to the folder",
            ))
        }
    }

    /// Notes that the file at `path` is being renamed over another. Its content becomes durable
    /// with the next commit, because ext4 writes it before the rename.
    fn replace_with(&mut self, path: &Path) -> io::Result<()> {
        let Some(file) = self.journal.file(path)? else {
            return Ok(());
        };
        // Skip a file whose content is already due at the next commit: it may have been synced
        // while it had no name.
        if self.journal.durable_at_next_commit.insert(file) && self.rules.has(DiskRule::BareRenames)
        {
            self.update(file, Content::finish_last_sync)?;
            self.with_content(file, |content| {
                content.bare.get_or_insert_with(|| content.durable.clone());
            });
        }
        Ok(())
    }

    /// Applies the rule `bare-renames`: replaced files lose the content that was never synced, and
    /// that only ext4's `auto_da_alloc` has saved.
    fn strip_replaced(&mut self, image: &mut Image) {
        for (path, entry) in &mut image.entries {
            let inode = self.journal.inodes.get(&entry.id());
            let bare = inode.and_then(|inode| inode.content.bare.clone());
            // A file whose truncation is not committed still has its old content.
            let bare = bare.filter(|pages| {
                *pages != entry.pages && !self.pending_truncations.contains_key(&entry.id())
            });
            if let Some(bare) = bare {
                entry.pages = bare;
                self.record_rule_effect(DiskRule::BareRenames, [path.clone()]);
            }
        }
    }

    /// Records that a stricter rule has changed what a loss leaves of these paths.
    fn record_rule_effect(&mut self, rule: DiskRule, paths: impl IntoIterator<Item = PathBuf>) {
        for path in paths {
            self.effects.entry(rule).or_default().insert(path);
        }
    }

    fn sync(&mut self, path: &Path, metadata: &Metadata, scope: Scope) -> io::Result<()> {
        match self.journal.seen_file(path, metadata)? {
            Some(file) => self.sync_file(file, metadata, scope, None),
            None => self.sync_folder(id(metadata)),
        }
    }

    /// Makes a range of a mapped file durable. Without a path, that file is deleted, or is one of
    /// those that have had another name.
    fn sync_mapped(&mut self, path: Option<&Path>, bytes: &Range<u64>) -> io::Result<()> {
        let files = if let Some(path) = path {
            Vec::from_iter(self.journal.file(path)?)
        } else {
            self.commit()?;
            self.journal.files_with_other_names()
        };
        for file in files {
            self.sync_bytes(file, Scope::Data, bytes)?;
        }
        Ok(())
    }

    fn sync_bytes(&mut self, file: Id, scope: Scope, bytes: &Range<u64>) -> io::Result<()> {
        let Some(inode) = self.journal.inodes.get(&file) else {
            return Ok(());
        };
        let metadata = inode.file.metadata()?;
        self.sync_file(file, &metadata, scope, Some(bytes))
    }

    /// The sync of a folder always commits: `ext4_fsync_journal` in fs/ext4/fsync.c.
    fn sync_folder(&mut self, folder: Id) -> io::Result<()> {
        self.commit()?;
        if self.rules.has(DiskRule::FolderSyncs) {
            self.folder_syncs.sync(folder, &mut self.journal);
        }
        Ok(())
    }

    /// Makes a file's content durable, or only the pages with the bytes `part`, and commits the
    /// journal if ext4 would.
    fn sync_file(
        &mut self,
        file: Id,
        metadata: &Metadata,
        scope: Scope,
        part: Option<&Range<u64>>,
    ) -> io::Result<()> {
        self.with_content(file, |content| content.bare = None);
        // Assume a commit for a file without a durable name: it is new, or lies outside the tracked
        // folder.
        let is_named = self
            .journal
            .inodes
            .get(&file)
            .is_some_and(|inode| inode.is_named);
        let is_resized = self.pending_truncations.contains_key(&file)
            || self.pending_extensions.contains_key(&file);
        let surely_commits = !is_named || is_resized;
        if surely_commits {
            self.commit()?;
        }
        let matters = !(self.pending_truncations.is_empty() && self.pending_extensions.is_empty())
            || self.journal.has_changes()?;
        let commits = self.update(file, |content, file| match part {
            Some(bytes) => content.sync_part(file, bytes, scope),
            None => content.sync(file, metadata, scope, matters),
        })?;
        match commits {
            Some(true) if matters && !surely_commits => self.commit()?,
            Some(_) => {}
            None => drop(self.journal.durable_at_next_commit.insert(file)),
        }
        Ok(())
    }

    /// Counts the pages of these writes as synced in their present state.
    fn sync_writes(&mut self, writes: Vec<(Id, SyncedWrite)>) -> io::Result<()> {
        for (file, write) in writes {
            self.sync_bytes(file, write.scope, &write.bytes)?;
        }
        Ok(())
    }

    fn sync_all(&mut self) -> io::Result<()> {
        self.since_write_back = Duration::ZERO;
        self.commit()?;
        for id in Vec::from_iter(self.journal.inodes.keys().copied()) {
            self.with_content(id, |content| content.bare = None);
            if self.rules.has(DiskRule::FolderSyncs) {
                self.journal.sync_entries(id);
            }
        }
        self.update_all(Content::save)
    }

    /// Models a commit of ext4's journal. It makes the present names and sizes durable, and the
    /// content that ext4 writes before them.
    fn commit(&mut self) -> io::Result<()> {
        self.since_commit = Duration::ZERO;
        let have_names_changed = self.journal.commit()?;
        if have_names_changed {
            self.pages_in_memory = pages_in_memory(&self.journal);
            self.folder_syncs.adopt(&mut self.journal);
            // Count the writes that sync themselves as part of this commit. A later commit for
            // them would also make later names durable.
            for (file, write) in self.writes_under_way.all() {
                self.update(file, |content, file| {
                    content.sync_part(file, &write.bytes, Scope::Inode)
                })?;
            }
        }

        self.commit_truncations()?;
        self.commit_extensions()?;
        self.commit_ordered_content()
    }

    /// Makes the content of truncated files durable. A call is reported before it runs, so a
    /// truncation that does not show yet stays pending for the next commit.
    fn commit_truncations(&mut self) -> io::Result<()> {
        for (file, earlier_stamp) in take(&mut self.pending_truncations) {
            if self.stamp(file) == Some(earlier_stamp) {
                self.pending_truncations.insert(file, earlier_stamp);
                // The file is unchanged, so its truncation may have failed. A power loss must then
                // not empty it.
                self.with_content(file, |content| content.bare = None);
            }
            self.update(file, Content::save)?;
        }
        Ok(())
    }

    /// Makes the sizes of extended files durable. An extension that does not show yet stays pending
    /// for the next commit.
    fn commit_extensions(&mut self) -> io::Result<()> {
        for (file, size) in take(&mut self.pending_extensions) {
            if self.stamp(file).is_some_and(|stamp| stamp.size < size) {
                self.pending_extensions.insert(file, size);
            } else if let Some(inode) = self.journal.inodes.get_mut(&file) {
                inode.content.finish_last_sync(&inode.file)?;
                let durable = &mut inode.content.durable;
                durable.resize(size.max(durable.size()));
            }
        }

        Ok(())
    }

    /// Makes the content durable that ext4 writes before a commit. A file without a name in the
    /// folder waits for the commit that finds one.
    fn commit_ordered_content(&mut self) -> io::Result<()> {
        for file in take(&mut self.journal.durable_at_next_commit) {
            if self.update(file, Content::save)?.is_none() {
                self.journal.durable_at_next_commit.insert(file);
            }
        }
        Ok(())
    }

    /// If the file is about to grow to `size`, notes the new size for the next journal commit, and
    /// marks the file as preallocated.
    fn note_extension(&mut self, path: &Path, size: u64) -> io::Result<()> {
        if let Some(file) = self.journal.file(path)?
            && self.stamp(file).is_some_and(|stamp| stamp.size < size)
        {
            self.pending_extensions.insert(file, size);
            self.preallocate(path)?;
        }
        Ok(())
    }

    fn preallocate(&mut self, path: &Path) -> io::Result<()> {
        if let Some(file) = self.journal.file(path)? {
            self.with_status(file, |status| status.is_preallocated = true);
        }
        Ok(())
    }

    fn with_status(&mut self, file: Id, change: impl FnOnce(&mut Status)) {
        self.with_content(file, |content| change(&mut content.status));
    }

    fn with_content(&mut self, file: Id, change: impl FnOnce(&mut Content)) {
        if let Some(inode) = self.journal.inodes.get_mut(&file) {
            change(&mut inode.content);
        }
    }

    /// Notes that a file is about to be truncated to `size`, or with `None` to lose a range. The
    /// next journal commit makes that durable.
    fn note_truncation(&mut self, path: &Path, size: Option<u64>) -> io::Result<()> {
        let Some(file) = self.journal.file(path)? else {
            return Ok(());
        };
        if let Some(stamp) = self.stamp(file).filter(|stamp| size < Some(stamp.size)) {
            self.update(file, Content::finish_last_sync)?;
            self.pending_extensions.remove(&file);
            self.pending_truncations.insert(file, stamp);
        }
        if size == Some(0) && self.rules.has(DiskRule::BareRenames) {
            self.with_content(file, |content| content.bare = Some(Pages::default()));
        }
        // ext4 writes an emptied file on close. ZooKeeper never syncs its first snapshot, and would
        // not start without this rule.
        match size {
            Some(0) => self.journal.order_on_close(file),
            _ => Ok(()),
        }
    }

    /// Updates the durable content of a file. Returns `None` if the folder has no such file.
    fn update<T>(
        &mut self,
        file: Id,
        update: impl FnOnce(&mut Content, &File) -> io::Result<T>,
    ) -> io::Result<Option<T>> {
        let inode = self.journal.inodes.get_mut(&file);
        let Some(inode) = inode.filter(|inode| inode.is_file && inode.is_named) else {
            return Ok(None);
        };
        let others = self
            .pages_in_memory
            .saturating_sub(inode.content.durable.pages_in_memory());
        let result = update(&mut inode.content, &inode.file)?;
        self.pages_in_memory = others + inode.content.durable.pages_in_memory();
        check_memory_limit(self.pages_in_memory).map(|()| Some(result))
    }

    fn update_all(&mut self, update: fn(&mut Content, &File) -> io::Result<()>) -> io::Result<()> {
        let all: Vec<Id> = self.journal.inodes.keys().copied().collect();
        all.into_iter()
            .try_for_each(|file| self.update(file, update).map(drop))
    }

    fn stamp(&self, file: Id) -> Option<Stamp> {
        let metadata = self.journal.inodes.get(&file)?.file.metadata().ok()?;
        Some(Stamp {
            size: metadata.len(),
            ctime: metadata.ctime(),
            ctime_nanos: metadata.ctime_nsec(),
        })
    }

    fn image(&self, names: Names) -> io::Result<Image> {
        let mut image = Image::default();
        for (path, id) in self.journal.paths(names) {
            let inode = &self.journal.inodes[&id];
            let metadata = inode.file.metadata()?;
            let read_link = || rustix::fs::readlinkat(&inode.file, "", Vec::new());
            let target = metadata.is_symlink().then(read_link).transpose()?;
            let entry = Entry {
                metadata,
                pages: inode.content.durable.clone(),
                is_preallocated: inode.content.status.is_preallocated,
                target: target.map(|target| OsString::from_vec(target.into_bytes()).into()),
            };
            image.entries.insert(path, entry);
        }
        Ok(image)
    }

    /// The paths of a few files that the programs meant to make durable, but that lie outside the
    /// tracked folder.
    fn synced_paths_outside(&self) -> Vec<String> {
        let strays = self
            .journal
            .durable_at_next_commit
            .iter()
            .filter_map(|id| self.journal.inodes.get(id));
        let kept = strays.filter(|inode| !inode.is_deleted());
        let paths = kept.filter_map(|inode| fs::read_link(inode.path()).ok());
        paths
            .take(NAMED_MAX)
            .map(|path| path.display().to_string())
            .collect()
    }
}

/// Sets the durable content of each file in `journal` to that of the same path in `image`.
fn share_file_contents(journal: &mut FileSystemJournal, image: &Image) {
    for (path, id) in journal.paths(Names::Committed) {
        if let Some(inode) = journal.inodes.get_mut(&id) {
            let entry = image.entries.get(&path);
            inode.content.durable = entry.map(|entry| entry.pages.clone()).unwrap_or_default();
            // The zeros in a file that existed before tracking began may be preallocated space, so
            // assume that they are.
            inode.content.status.is_preallocated = entry.is_none_or(|entry| entry.is_preallocated);
        }
    }
}

fn pages_in_memory(journal: &FileSystemJournal) -> usize {
    journal
        .inodes
        .values()
        .map(|inode| inode.content.durable.pages_in_memory())
        .sum()
}
