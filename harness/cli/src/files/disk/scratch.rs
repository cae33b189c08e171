//! Temporary files and folders, which a later command removes if this one is killed.
//!
//! A scratch file is locked for as long as its owner lives, so an unlocked one is abandoned. A
//! scratch folder belongs to the scratch file beside it.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

const PREFIX: &str = ".testimony-";
const EXTENSION: &str = "scratch";

/// A locked file that is removed when it is dropped.
pub(crate) struct ScratchFile {
    path: PathBuf,
    pub(super) file: File,
    is_kept: bool,
}

/// A folder that is removed with all in it when it is dropped.
pub(crate) struct ScratchFolder {
    path: PathBuf,
    lock: ScratchFile,
}

impl ScratchFile {
    pub(super) fn new_in(parent: &Path) -> io::Result<Self> {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        loop {
            // A name may be taken, since processes in different namespaces share their numbers.
            let count = COUNT.fetch_add(1, Ordering::Relaxed);
            let path = path_of(parent, &format!("{}-{count}", std::process::id()))?;
            match ScratchFile::lock(path, OpenOptions::new().create_new(true)) {
                Ok(Some(scratch)) => return Ok(scratch),
                Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
        }
    }

    /// Claims `name` in a folder. `None` if it is claimed already, by any process.
    pub(crate) fn claim(parent: &Path, name: &str) -> io::Result<Option<Self>> {
        ScratchFile::lock(path_of(parent, name)?, OpenOptions::new().create(true))
    }

    /// Opens and locks a file. `None` if it has another owner.
    fn lock(path: PathBuf, options: &mut OpenOptions) -> io::Result<Option<Self>> {
        let file = open(&path, options)?;
        // On a file system without locks the file is still of use, and `sweep` leaves it alone.
        let is_taken = matches!(file.try_lock(), Err(TryLockError::WouldBlock));
        if is_taken || !is_at(&file, &path) {
            return Ok(None);
        }
        Ok(Some(ScratchFile {
            path,
            file,
            is_kept: false,
        }))
    }

    /// Gives the file a lasting name, in place of any file that has it.
    pub(super) fn keep_as(mut self, path: &Path) -> io::Result<()> {
        fs::rename(&self.path, path)?;
        self.is_kept = true;
        Ok(())
    }
}

impl Drop for ScratchFile {
    fn drop(&mut self) {
        if !self.is_kept {
            let _ = fs::remove_file(&self.path);
        }
    }
}

impl ScratchFolder {
    /// A new folder in the system's folder for temporary files.
    pub(crate) fn new() -> io::Result<Self> {
        ScratchFolder::new_in(&std::env::temp_dir())
    }

    pub(crate) fn new_in(parent: &Path) -> io::Result<Self> {
        sweep(parent);
        let described = |error: io::Error| {
            let why = format!("no temporary folder can be made in {}", parent.display());
            io::Error::new(error.kind(), format!("{why}: {error}"))
        };
        loop {
            let lock = ScratchFile::new_in(parent).map_err(described)?;
            let path = lock.path.with_extension("");
            match fs::create_dir(&path) {
                Ok(()) => return Ok(ScratchFolder { path, lock }),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(described(error)),
            }
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for ScratchFolder {
    fn drop(&mut self) {
        // A dying process may still write into the folder. A later command then tries again.
        let _ = fs::remove_dir_all(&self.path);
        self.lock.is_kept = self.path.exists();
    }
}

/// Whether a path has the name of a scratch file.
pub(crate) fn is_scratch(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().as_encoded_bytes();
    name.starts_with(PREFIX.as_bytes()) && path.extension().is_some_and(|end| end == EXTENSION)
}

/// Removes what this user's killed commands have left in `parent`. A process looks only once.
pub(crate) fn sweep(parent: &Path) {
    static SWEPT: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
    let mut swept = SWEPT.lock().unwrap_or_else(PoisonError::into_inner);
    if !swept.insert(parent.to_owned()) {
        return;
    }

    let user = rustix::process::geteuid().as_raw();
    for path in super::entries(parent).filter(|path| is_scratch(path)) {
        if !fs::symlink_metadata(&path).is_ok_and(|about| about.is_file() && about.uid() == user) {
            continue;
        }
        let Ok(file) = open(&path, &mut OpenOptions::new()) else {
            continue;
        };
        if file.try_lock().is_ok() && is_at(&file, &path) {
            drop(ScratchFolder {
                path: path.with_extension(""),
                lock: ScratchFile {
                    path,
                    file,
                    is_kept: false,
                },
            });
        }
    }
}

/// The path is absolute, because `bisect` changes the working directory.
fn path_of(parent: &Path, name: &str) -> io::Result<PathBuf> {
    std::path::absolute(parent.join(format!("{PREFIX}{name}.{EXTENSION}")))
}

/// Opens a file for writing, which an exclusive lock needs on NFS; see flock(2).
fn open(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    let options = options.write(true).custom_flags(libc::O_NOFOLLOW);
    options.open(path)
}

/// Whether `path` still names this file. Its last owner may have removed it before the lock was
/// free.
fn is_at(file: &File, path: &Path) -> bool {
    let (Ok(opened), Ok(named)) = (file.metadata(), fs::symlink_metadata(path)) else {
        return false;
    };
    super::is_same_file(&opened, &named)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::disk::entries;

    #[test]
    fn a_sweep_removes_what_is_abandoned_and_nothing_else() {
        let parent = tempfile::tempdir().unwrap();
        let at = |name: &str| parent.path().join(name);
        let alive = ScratchFile::claim(parent.path(), "alive").unwrap().unwrap();
        for folder in [
            ".testimony-alive",
            ".testimony-dead",
            ".testimony-notes",
            "mine",
        ] {
            fs::create_dir(at(folder)).unwrap();
            fs::write(at(folder).join("file"), "text").unwrap();
        }
        fs::write(at(".testimony-dead.scratch"), "").unwrap();
        fs::write(at(".testimony-torn.scratch"), "half a page").unwrap();
        std::os::unix::fs::symlink("mine/file", at(".testimony-notes.scratch")).unwrap();

        sweep(parent.path());
        drop(alive);

        let left = BTreeSet::from_iter(entries(parent.path()));
        let names = [
            ".testimony-alive",
            ".testimony-notes",
            ".testimony-notes.scratch",
            "mine",
        ];
        assert_eq!(left, names.map(at).into());
    }

    #[test]
    fn a_claim_has_one_owner_at_a_time() {
        let parent = tempfile::tempdir().unwrap();
        let owners = AtomicU64::new(0);
        let claims = AtomicU64::new(0);
        let contend = || {
            for _ in 0..500 {
                if let Some(_claim) = ScratchFile::claim(parent.path(), "name").unwrap() {
                    assert_eq!(owners.fetch_add(1, Ordering::SeqCst), 0);
                    std::thread::yield_now();
                    owners.fetch_sub(1, Ordering::SeqCst);
                    claims.fetch_add(1, Ordering::SeqCst);
                }
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(contend);
            }
        });
        assert!(claims.into_inner() > 0);
    }

    #[test]
    fn a_folder_leaves_nothing() {
        let parent = tempfile::tempdir().unwrap();
        let folder = ScratchFolder::new_in(parent.path()).unwrap();
        fs::write(folder.path().join("file"), "text").unwrap();
        drop(folder);
        assert_eq!(entries(parent.path()).count(), 0);
    }
}
