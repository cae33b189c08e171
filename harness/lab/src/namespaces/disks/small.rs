//! Gives a node a disk in memory, which can be made full or read-only at once.
//!
//! In the virtual lab a data folder is in memory already, and only the supervisor may remount it.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::fs::statvfs;
use rustix::mount::{MountFlags, UnmountFlags, mount, mount_remount, unmount};
use testimony_box::inside;

/// The size of the write that tests whether a disk is writable. It exceeds the room left on a full
/// disk, where space is counted in whole pages.
const PROBE_BYTES: usize = 64 * 1024;
const PROBE: &str = ".testimony-probe";
/// How often filling a disk is tried, since its node may write or delete meanwhile.
const TRIES: u32 = 20;
/// The smallest size of a disk. To tmpfs, a size of 0 means no limit.
const PAGE_BYTES: u64 = 4_096;
const FLAGS: MountFlags = MountFlags::NOSUID.union(MountFlags::NODEV);

/// A file system in memory, mounted over a folder. Dropping it unmounts it; what was in it is gone.
#[derive(Debug)]
pub struct SmallDisk {
    folder: PathBuf,
    bytes: u64,
    mounted: AtomicBool,
}

/// The reason why writes to a disk fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// No room is left on the disk.
    Full,
    /// The disk can only be read.
    ReadOnly,
}

impl SmallDisk {
    /// Mounts a tmpfs of size `bytes` over a folder. Only this process and its children see it.
    ///
    /// # Errors
    /// If there is no such folder, or this process may not mount anything.
    pub fn mount(folder: &Path, bytes: u64) -> io::Result<SmallDisk> {
        let mounts = !inside::is_inside();
        if mounts {
            mount("tmpfs", folder, "tmpfs", FLAGS, c"mode=0755")?;
        }
        let disk = SmallDisk {
            folder: folder.to_owned(),
            bytes,
            mounted: AtomicBool::new(mounts),
        };
        disk.remount(bytes, false).map(|()| disk)
    }

    /// The folder on which the disk is mounted.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Shrinks the disk to the bytes in use, and returns their number. Verifies that writes fail.
    ///
    /// # Errors
    /// If its owner keeps writing and deleting, so that there is always some room.
    pub fn fill(&self) -> io::Result<u64> {
        let mut last = io::Error::other("it was not tried");
        for _ in 0..TRIES {
            let used = self.used()?;
            // The kernel refuses to shrink the disk if the node has written more since the
            // measurement.
            match self
                .remount(used.max(PAGE_BYTES), false)
                .and_then(|()| self.obstacle())
            {
                Ok(Some(Obstacle::Full)) => return Ok(used),
                Ok(other) => {
                    last = io::Error::other(format!(
                        "the disk should be full, but a write returned {other:?}"
                    ));
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// Restores the disk's size. Verifies that a write succeeds.
    ///
    /// # Errors
    /// If the disk still cannot be written.
    pub fn make_room(&self) -> io::Result<()> {
        self.remount(self.bytes, false)?;
        self.expect(None)
    }

    /// Makes the disk read-only. Verifies that writes fail.
    ///
    /// # Errors
    /// If a process has a file open for writing: the kernel does not revoke that.
    pub fn lock(&self) -> io::Result<()> {
        self.remount(self.bytes, true)?;
        self.expect(Some(Obstacle::ReadOnly))
    }

    /// Makes the disk writable again. Verifies that a write succeeds.
    ///
    /// # Errors
    /// If the disk still cannot be written.
    pub fn unlock(&self) -> io::Result<()> {
        self.remount(self.bytes, false)?;
        self.expect(None)
    }

    /// Tries a write, and returns what made it fail.
    ///
    /// # Errors
    /// If the probe fails for another reason.
    pub fn obstacle(&self) -> io::Result<Option<Obstacle>> {
        let probe = self.folder.join(PROBE);
        let written = File::create(&probe).and_then(|mut file| file.write_all(&[1; PROBE_BYTES]));
        match fs::remove_file(&probe) {
            Err(error) if written.is_ok() => return Err(error),
            _ => {}
        }
        match written.map_err(|error| (error.kind(), error)) {
            Ok(()) => Ok(None),
            Err((ErrorKind::StorageFull, _)) => Ok(Some(Obstacle::Full)),
            Err((ErrorKind::ReadOnlyFilesystem, _)) => Ok(Some(Obstacle::ReadOnly)),
            Err((_, error)) => Err(error),
        }
    }

    /// Unmounts the disk. With `keep`, its files are copied into the folder.
    ///
    /// # Errors
    /// If it cannot be copied, or not be unmounted.
    pub fn put_away(&self, keep: bool) -> io::Result<()> {
        if !self.mounted.swap(false, Ordering::SeqCst) {
            return Ok(());
        }
        let kept = self.folder.with_extension("kept");
        let copied = if keep {
            copy(&self.folder, &kept)
        } else {
            Ok(())
        };
        // The unmount is lazy, because a process may still use the disk.
        unmount(&self.folder, UnmountFlags::DETACH)?;
        copied?;
        if keep {
            fs::rename(kept, &self.folder)
        } else {
            Ok(())
        }
    }

    fn expect(&self, wanted: Option<Obstacle>) -> io::Result<()> {
        let found = self.obstacle()?;
        if found == wanted {
            return Ok(());
        }
        let word = |obstacle: Option<Obstacle>| match obstacle {
            None => "writable",
            Some(Obstacle::Full) => "full",
            Some(Obstacle::ReadOnly) => "read-only",
        };
        let folder = self.folder.display();
        let wanted = word(wanted);
        let found = word(found);
        Err(io::Error::other(format!(
            "{folder} should be {wanted}, but is {found}"
        )))
    }

    fn used(&self) -> io::Result<u64> {
        if inside::is_inside() {
            return Ok(inside::used_bytes(&self.folder)? as u64);
        }
        let disk = statvfs(&self.folder)?;
        Ok((disk.f_blocks - disk.f_bfree) * disk.f_frsize)
    }

    fn remount(&self, bytes: u64, is_read_only: bool) -> io::Result<()> {
        if inside::is_inside() {
            return inside::remount(&self.folder, bytes, is_read_only);
        }
        let mut flags = FLAGS;
        flags.set(MountFlags::RDONLY, is_read_only);
        Ok(mount_remount(&self.folder, flags, format!("size={bytes}"))?)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        if let Err(error) = self.put_away(false) {
            tracing::warn!(folder = %self.folder.display(), %error, "a disk is still mounted");
        }
    }
}

/// Copies a folder recursively, and skips links and special files.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        let target = to.join(entry.file_name());
        if kind.is_dir() {
            copy(&entry.path(), &target)?;
        } else if kind.is_file() {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
