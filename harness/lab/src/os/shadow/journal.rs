//! The durable names below a folder. As in ext4's journal, a commit makes all of them durable.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::mem::{MaybeUninit, take};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::fs::{Advice, Mode, OFlags, fadvise, open};
use rustix::io::Errno;

use super::content::Content;
use super::image::{Id, id};

/// The most times that one commit rescans folders that change while it reads them.
const ROUNDS_MAX: usize = 100;
/// How many files without a name in the folder are remembered.
const STRAYS_MAX: usize = 1_024;
/// If a newly found file's mtime is over this many seconds before its ctime, the kernel has already
/// written its content back.
const WRITE_BACK_AGE_SECONDS: i64 = 30;

/// A file, folder or symbolic link. It stays open, so no other file gets its number.
#[derive(Debug)]
pub(super) struct Inode {
    pub(super) file: File,
    pub(super) is_file: bool,
    pub(super) content: Content,
    /// Whether a committed directory entry leads to this inode.
    pub(super) is_named: bool,
    /// Whether the file has or had a second name, so that it may be in use under one that is gone.
    has_other_name: bool,
    /// The committed directory entries, if this inode is a folder.
    entries: Vec<(OsString, Id)>,
    /// A folder's entries at its own last sync. Only the rule `folder-syncs` keeps them.
    synced_entries: Vec<(OsString, Id)>,
}

/// Which of a folder's entries count as durable.
#[derive(Clone, Copy)]
pub(super) enum Names {
    /// The entries of the last commit, as in ext4.
    Committed,
    /// The entries of the folder's own last sync.
    Synced,
}

#[derive(Debug)]
pub(super) struct FileSystemJournal {
    root: Id,
    pub(super) inodes: BTreeMap<Id, Inode>,
    /// Files whose content becomes durable with the first commit that finds a name for them.
    pub(super) durable_at_next_commit: BTreeSet<Id>,
    /// Files that may get a name yet, such as those of `O_TMPFILE`; the oldest first.
    strays: VecDeque<Id>,
    inotify: OwnedFd,
    watches: BTreeMap<i32, Id>,
    /// Folders that changed since the last commit.
    dirty: BTreeSet<Id>,
}

impl FileSystemJournal {
    pub(super) fn new(folder: &Path) -> io::Result<Self> {
        let flags = CreateFlags::CLOEXEC | CreateFlags::NONBLOCK;
        let mut journal = FileSystemJournal {
            root: Id::default(),
            inodes: BTreeMap::new(),
            durable_at_next_commit: BTreeSet::new(),
            strays: VecDeque::new(),
            inotify: inotify::init(flags).map_err(inotify_error)?,
            watches: BTreeMap::new(),
            dirty: BTreeSet::new(),
        };
        journal.root = journal.track(folder, &folder.metadata()?)?;
        Ok(journal)
    }

    /// Makes the present names durable. Returns whether any folder had changed.
    pub(super) fn commit(&mut self) -> io::Result<bool> {
        self.read_events()?;
        if self.dirty.is_empty() {
            return Ok(false);
        }
        // Rescan until no folder changes. A file that moves between two folders during a scan would
        // be in both or in neither.
        for _ in 0..ROUNDS_MAX {
            for folder in take(&mut self.dirty) {
                self.scan(folder)?;
            }
            self.read_events()?;
            if self.dirty.is_empty() {
                break;
            }
        }
        self.sweep();
        Ok(true)
    }

    /// Whether a commit would make a name or an ordered file durable.
    pub(super) fn has_changes(&mut self) -> io::Result<bool> {
        self.read_events()?;
        let is_named = |file| self.inodes.get(file).is_some_and(|inode| inode.is_named);
        Ok(!self.dirty.is_empty() || self.durable_at_next_commit.iter().any(is_named))
    }

    /// The regular file at `path`, inside the folder or not.
    pub(super) fn file(&mut self, path: &Path) -> io::Result<Option<Id>> {
        path.metadata()
            .map_or(Ok(None), |seen| self.seen_file(path, &seen))
    }

    /// Like [`Self::file`], for a path whose metadata was just read.
    pub(super) fn seen_file(&mut self, path: &Path, seen: &Metadata) -> io::Result<Option<Id>> {
        if !seen.is_file() || self.inodes.contains_key(&id(seen)) {
            return Ok(seen.is_file().then(|| id(seen)));
        }
        match self.track(path, seen) {
            Ok(file) => {
                // Since it was looked up, the path may have been replaced by a tracked file that
                // has a name.
                if !self.inodes[&file].is_named {
                    self.strays.push_back(file);
                }
                Ok(Some(file))
            }
            // Ignore a file that is gone or unreadable. If an unreadable file is inside the folder,
            // the next commit fails.
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::NotFound | ErrorKind::PermissionDenied
                ) =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    pub(super) fn note_other_name(&mut self, file: Id) {
        if let Some(inode) = self.inodes.get_mut(&file) {
            inode.has_other_name = true;
        }
    }

    pub(super) fn files_with_other_names(&self) -> Vec<Id> {
        let files = self.inodes.iter().filter(|(_, inode)| inode.has_other_name);
        files.map(|(file, _)| *file).collect()
    }

    /// Whether the journal remembers too many files without a name.
    pub(super) fn has_too_many_unnamed_files(&self) -> bool {
        self.strays.len() > STRAYS_MAX
    }

    /// Forgets the older half of the files without a name. Call it right after a commit.
    pub(super) fn forget_old_unnamed_files(&mut self) {
        let listed = self.listed();
        for stray in self.strays.drain(..self.strays.len() / 2) {
            if !listed.contains(&stray) {
                self.inodes.remove(&stray);
            }
            self.durable_at_next_commit.remove(&stray);
        }
    }

    /// Closes the files that have no name anywhere.
    pub(super) fn close_deleted(&mut self) {
        let listed = self.listed();
        self.inodes
            .retain(|id, inode| listed.contains(id) || !inode.is_deleted());
        self.strays.retain(|stray| self.inodes.contains_key(stray));
        self.durable_at_next_commit
            .retain(|file| self.inodes.contains_key(file));
    }

    /// Watches a file, so that the first commit after a writer closes it makes its content durable.
    pub(super) fn order_on_close(&mut self, file: Id) -> io::Result<()> {
        self.watch(file, WatchFlags::CLOSE_WRITE | WatchFlags::ONESHOT)
    }

    /// Counts a folder's committed entries as synced. Returns false if it knows no such inode.
    pub(super) fn sync_entries(&mut self, folder: Id) -> bool {
        let Some(inode) = self.inodes.get_mut(&folder) else {
            return false;
        };
        inode.synced_entries.clone_from(&inode.entries);
        true
    }

    /// The durable paths, relative to the folder.
    pub(super) fn paths(&self, names: Names) -> Vec<(PathBuf, Id)> {
        let mut paths = vec![(PathBuf::new(), self.root)];
        let mut next = 0;
        let mut seen = BTreeSet::new();
        while let Some((path, inode)) = paths.get(next).cloned() {
            if seen.insert(inode) {
                let entries = match names {
                    Names::Committed => self.inodes[&inode].entries.iter(),
                    Names::Synced => self.inodes[&inode].synced_entries.iter(),
                };
                paths.extend(entries.map(|(name, inode)| (path.join(name), *inode)));
            }
            next += 1;
        }
        paths.split_off(1)
    }

    /// Opens an inode and starts tracking it, unless it is known. A folder is watched for changes,
    /// and scanned at the next commit.
    fn track(&mut self, path: &Path, path_metadata: &Metadata) -> io::Result<Id> {
        if self.inodes.contains_key(&id(path_metadata)) {
            return Ok(id(path_metadata));
        }

        // Read the metadata again, because the path may lead to another inode by now.
        let file = open_inode(path, path_metadata)?;
        let metadata = file.metadata()?;
        let inode_id = id(&metadata);

        // Turn read-ahead off: it fills preallocated space with cached zeros, which count as data.
        let _ = fadvise(&file, 0, None, Advice::Random);
        self.inodes
            .entry(inode_id)
            .or_insert(Inode::new(file, &metadata));

        if metadata.is_dir() {
            let entry_changes = WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVE;
            self.watch(inode_id, entry_changes)?;
            self.dirty.insert(inode_id);
        } else if metadata.is_file() && is_already_written_back(&metadata) {
            self.durable_at_next_commit.insert(inode_id);
        }
        Ok(inode_id)
    }

    fn watch(&mut self, inode: Id, events: WatchFlags) -> io::Result<()> {
        let watch = inotify::add_watch(&self.inotify, self.inodes[&inode].path(), events);
        self.watches.insert(watch.map_err(inotify_error)?, inode);
        Ok(())
    }

    /// Drains inotify: changed folders become dirty, and closed files ordered. After an overflow,
    /// every watch counts as having fired.
    fn read_events(&mut self) -> io::Result<()> {
        let mut buffer = [MaybeUninit::uninit(); 1_024];
        let mut reader = inotify::Reader::new(&self.inotify, &mut buffer);
        loop {
            let event = match reader.next() {
                Err(Errno::AGAIN) => return Ok(()),
                event => event?,
            };
            if event.events().contains(ReadFlags::IGNORED) {
                self.watches.remove(&event.wd());
            }
            let watches = if event.events().contains(ReadFlags::QUEUE_OVERFLOW) {
                0..=i32::MAX
            } else {
                event.wd()..=event.wd()
            };
            for (_, watched) in self.watches.range(watches) {
                match self.inodes.get(watched) {
                    Some(inode) if inode.is_file => self.durable_at_next_commit.insert(*watched),
                    Some(_) => self.dirty.insert(*watched),
                    None => false,
                };
            }
        }
    }

    fn scan(&mut self, folder: Id) -> io::Result<()> {
        let Some(inode) = self.inodes.get(&folder) else {
            return Ok(());
        };
        let mut entries = Vec::new();
        for entry in fs::read_dir(inode.path())? {
            let tracked = entry.and_then(|entry| {
                let seen = entry.metadata()?;
                if seen.is_file() || seen.is_dir() || seen.is_symlink() {
                    entries.push((entry.file_name(), self.track(&entry.path(), &seen)?));
                }
                Ok(())
            });
            match tracked {
                // The entry was renamed just now, and the event may not have arrived yet.
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    self.dirty.insert(folder);
                }
                other => other?,
            }
        }
        self.inodes
            .entry(folder)
            .and_modify(|inode| inode.entries = entries);
        Ok(())
    }

    /// The inodes that committed or synced entries lead to. A loss may bring any of them back.
    fn listed(&self) -> BTreeSet<Id> {
        let mut waiting = vec![self.root];
        let mut listed = BTreeSet::new();
        while let Some(id) = waiting.pop() {
            if let Some(inode) = self.inodes.get(&id)
                && listed.insert(id)
            {
                let entries = inode.entries.iter().chain(&inode.synced_entries);
                waiting.extend(entries.map(|(_, id)| *id));
            }
        }
        listed
    }

    /// Drops the inodes that lost their last name. A file that moved out may come back.
    fn sweep(&mut self) {
        let paths = self.paths(Names::Committed).into_iter();
        let listed = self.listed();
        let named: BTreeSet<Id> = paths.map(|(_, inode)| inode).chain([self.root]).collect();
        self.strays.retain(|stray| !named.contains(stray));
        self.inodes.retain(|id, inode| {
            inode.is_named = named.contains(id);
            if inode.is_named || self.strays.contains(id) {
                return true;
            }
            let moved = inode.is_file && !inode.is_deleted();
            self.strays.extend(moved.then_some(*id));
            moved || listed.contains(id)
        });
        self.durable_at_next_commit
            .retain(|file| self.inodes.contains_key(file));
    }
}

/// Opens a file or a folder for reading, or a symbolic link without following it.
fn open_inode(path: &Path, metadata: &Metadata) -> io::Result<File> {
    let access = if metadata.is_symlink() {
        OFlags::PATH | OFlags::NOFOLLOW
    } else {
        OFlags::RDONLY | OFlags::NONBLOCK
    };
    Ok(open(path, access | OFlags::CLOEXEC, Mode::empty())?.into())
}

/// Whether a newly found file's content is so old that the kernel has written it to disk.
fn is_already_written_back(metadata: &Metadata) -> bool {
    metadata.ctime().saturating_sub(metadata.mtime()) > WRITE_BACK_AGE_SECONDS
}

impl Inode {
    /// An inode of which nothing is durable yet.
    fn new(file: File, metadata: &Metadata) -> Self {
        Inode {
            file,
            is_file: metadata.is_file(),
            content: Content::default(),
            is_named: false,
            has_other_name: metadata.is_file() && metadata.nlink() > 1,
            entries: Vec::new(),
            synced_entries: Vec::new(),
        }
    }

    /// A path in `/proc` that leads to this inode, whatever its name is now.
    pub(super) fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.file.as_raw_fd()).into()
    }

    pub(super) fn is_deleted(&self) -> bool {
        self.file
            .metadata()
            .is_ok_and(|metadata| metadata.nlink() == 0)
    }
}

/// Explains an error of inotify. The kernel reports its limits as too many open files, or as a full
/// disk.
fn inotify_error(error: Errno) -> io::Error {
    io::Error::other(format!(
        "cannot watch the folder ({error}); raise fs.inotify.max_user_instances and \
         fs.inotify.max_user_watches"
    ))
}
