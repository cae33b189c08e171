//! Lists a folder's entries sorted by name, because each file system has an order of its own.

use std::collections::BTreeMap;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;

use rustix::fs::{FileType, RawDir, tell};
use rustix::io::Errno;

use super::{Files, Origin, PYTHON_CACHE, path_of_descriptor};
use crate::kernel::size;
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};

/// The unread entries of the listings in progress, by process and descriptor, and then by name.
pub(super) type Listings = BTreeMap<(Tracee, i32), BTreeMap<Vec<u8>, FolderEntry>>;

pub(super) struct FolderEntry {
    inode: u64,
    /// The file's type as a `DT_` constant.
    kind: u8,
}

/// The bytes of a `struct linux_dirent64` before its name.
const HEAD: usize = 19;
/// The type of an entry is the file's mode above this many bits, as in the macro `IFTODT`.
const TYPE_SHIFT: u32 = 12;
const BUFFER_BYTES: usize = 32 * 1024;

impl Files {
    /// Handles the system call `getdents64`, which returns the next entries of a folder. They are
    /// sorted by name and get virtual inode numbers, so that they are alike on every file system.
    pub(crate) fn getdents64(&mut self, machine: &mut Machine, call: &Call) -> Answer {
        let fd = call.int(0);
        let [_, buffer_at, buffer_size, ..] = call.args;
        let folder = machine.descriptor(call, fd)?;

        let mut unread = self.take_unread_entries(call, fd, &folder.file)?;
        let bytes = self.take_entries_that_fit(&mut unread, folder.stat.st_dev, size(buffer_size));

        // The rest waits for the next call. An empty answer would mean the end of the folder, so a
        // buffer that is too small for one entry is an error.
        if !unread.is_empty() {
            self.listings.insert((call.process, fd), unread);
            if bytes.is_empty() {
                return Err(Errno::INVAL);
            }
        }

        call.thread.write(buffer_at, &bytes)?;
        Reply::count(bytes.len())
    }

    /// Takes the entries of a folder that the calling process has not yet read through `fd`.
    fn take_unread_entries(
        &mut self,
        call: &Call,
        fd: i32,
        folder: &OwnedFd,
    ) -> Result<BTreeMap<Vec<u8>, FolderEntry>, Errno> {
        let key = (call.process, fd);
        // Reading the whole folder moves its offset, so an offset of 0 means that the descriptor is
        // new or rewound.
        if tell(folder)? == 0 {
            let mut entries = read_entries(folder)?;
            if self.origin(&path_of_descriptor(call, fd)?) == Origin::Project {
                entries.remove(PYTHON_CACHE.as_bytes());
            }
            self.listings.insert(key, entries);
        }
        Ok(self.listings.remove(&key).unwrap_or_default())
    }

    /// Removes as many of the first `entries` as fit into `capacity` bytes, and encodes each as a
    /// `struct linux_dirent64`: inode, next offset, record length, type and name.
    fn take_entries_that_fit(
        &mut self,
        entries: &mut BTreeMap<Vec<u8>, FolderEntry>,
        device: u64,
        capacity: usize,
    ) -> Vec<u8> {
        let mut bytes = Vec::new();
        while let Some(entry) = entries.first_entry() {
            let length = (HEAD + entry.key().len() + 1).next_multiple_of(8);
            let end = bytes.len() + length;
            if end > capacity {
                break;
            }
            let (name, FolderEntry { inode, kind }) = entry.remove_entry();
            let number = self.inodes.number((device, inode));
            bytes.extend(number.to_ne_bytes());
            bytes.extend(end.to_ne_bytes());
            bytes.extend(&length.to_le_bytes()[..2]);
            bytes.push(kind);
            bytes.extend(name);
            bytes.resize(end, 0);
        }
        bytes
    }
}

/// Reads an open folder to its end, and returns its entries by name.
fn read_entries(folder: &OwnedFd) -> Result<BTreeMap<Vec<u8>, FolderEntry>, Errno> {
    let mut buffer = vec![MaybeUninit::uninit(); BUFFER_BYTES];
    let mut reader = RawDir::new(folder, &mut buffer);
    let mut entries = BTreeMap::new();
    while let Some(entry) = reader.next().transpose()? {
        let name = entry.file_name().to_bytes().to_vec();
        let inode = entry.ino();
        let kind = match entry.file_type() {
            FileType::Unknown => libc::DT_UNKNOWN,
            known => (known.as_raw_mode() >> TYPE_SHIFT).to_le_bytes()[0],
        };
        entries.insert(name, FolderEntry { inode, kind });
    }
    Ok(entries)
}
