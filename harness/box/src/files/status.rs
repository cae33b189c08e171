//! Answers `stat` and `statfs` with fixed inode numbers, blocks and times.

use std::collections::BTreeMap;

use rustix::fs::Stat;
use rustix::io::Errno;

use super::{Files, Origin, is_hidden, path_of, path_of_descriptor, terminal};
use crate::clocks::wall_clock::WallClock;
use crate::clocks::{NANOSECOND, START, encode_duration};
use crate::kernel::register;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::FileId;
use crate::sandbox::facts::{DISK_BYTES, USER};

/// The device on which all files seem to lie.
const DEVICE: u64 = 1;
const BLOCK: u64 = 4096;
/// The unit of `st_blocks`.
const SECTOR: u64 = 512;
/// The words of a `struct stat` before its padding.
const STAT_WORDS: usize = 15;
const INODES: u64 = 1 << 20;
const NAME_BYTES_MAX: u64 = 255;
/// The flag of `statfs` which says that the kernel has filled in the flags.
const ST_VALID: u64 = 0x20;

#[derive(Default)]
pub(crate) struct Inodes {
    /// The inode numbers that programs see, assigned in the order in which files are first seen.
    numbers: BTreeMap<FileId, u64>,
    modified: BTreeMap<FileId, u64>,
    /// When a file was last made, renamed or removed. This is the modification time of every folder
    /// of the run.
    pub(crate) last_folder_change: u64,
}

impl Inodes {
    pub(super) fn number(&mut self, key: FileId) -> u64 {
        let next = self.numbers.len() as u64 + 2;
        *self.numbers.entry(key).or_insert(next)
    }

    /// Records that a file was opened for writing. If it is empty, it counts as just created.
    pub(super) fn create(&mut self, file: &Stat, now: u64) {
        if file.st_size == 0 {
            self.last_folder_change = now;
            self.modify(file, now);
        }
    }

    pub(crate) fn modify(&mut self, file: &Stat, now: u64) {
        self.modified.insert((file.st_dev, file.st_ino), now);
    }
}

/// The fields of a `struct stat` from which the box derives all others.
struct FileStatus {
    device: u64,
    inode: u64,
    links: u64,
    mode: u64,
    rdev: u64,
    size: u64,
    /// Seconds and nanoseconds.
    mtime: [u64; 2],
}

impl FileStatus {
    fn decode(words: [u64; STAT_WORDS]) -> Self {
        let [device, inode, links, mode_and_user, _, rdev, size, ..] = words;
        let [.., seconds, nanos, _changed_seconds, _changed_nanos] = words;
        FileStatus {
            device,
            inode,
            links,
            mode: mode_and_user & u64::from(u32::MAX),
            rdev,
            size,
            mtime: [seconds, nanos],
        }
    }

    /// Encodes a `struct stat` with the box's user and group. The time of modification also stands
    /// for those of access and change.
    fn encode(&self) -> Vec<u64> {
        let mode_and_user = self.mode | u64::from(USER) << u32::BITS;
        let group = u64::from(USER);
        let blocks = self.size.div_ceil(BLOCK) * (BLOCK / SECTOR);
        let fields = [
            self.device,
            self.inode,
            self.links,
            mode_and_user,
            group,
            self.rdev,
            self.size,
            BLOCK,
            blocks,
        ];
        [&fields[..], &self.mtime, &self.mtime, &self.mtime].concat()
    }
}

impl Files {
    /// Handles the system calls `stat`, `lstat`, `fstat` and `newfstatat` deterministically.
    pub(crate) fn stat(&mut self, machine: &mut Machine, call: &mut Call) -> Answer {
        let path = match call.number {
            libc::SYS_fstat => path_of_descriptor(call, call.int(0))?,
            _ => path_of(call)?,
        };
        let buffer_at = match call.number {
            libc::SYS_newfstatat => call.args[2],
            _ => call.args[1],
        };
        let origin = self.origin(&path);
        if origin == Origin::Project && is_hidden(&path) {
            return Err(Errno::NOENT);
        }

        // Let the kernel fill in the `struct stat`, and correct it before the program sees it.
        machine.execute(call)?;
        let mut status = FileStatus::decode(call.thread.read_words(buffer_at)?);
        self.make_deterministic(&mut status, origin);
        call.thread.write_words(buffer_at, &status.encode())?;
        Reply::DONE
    }

    /// Overwrites the fields of a file's status that could differ between runs or file systems.
    fn make_deterministic(&mut self, status: &mut FileStatus, origin: Origin) {
        let file = (status.device, status.inode);
        let is_folder = status.mode & u64::from(libc::S_IFMT) == u64::from(libc::S_IFDIR);

        status.device = DEVICE;
        status.inode = self.inodes.number(file);
        if is_folder {
            status.links = 1;
            status.size = BLOCK;
        }
        if self.terminals.contains(&file) {
            status.mode = terminal::MODE.into();
            status.rdev = terminal::DEVICE;
        }

        // System files keep their real mtime, which their package sets. Python and Java validate
        // their caches by it.
        if origin == Origin::System && !is_folder {
            return;
        }
        let modified_at = match self.inodes.modified.get(&file) {
            Some(modified_at) => *modified_at,
            None if is_folder && origin == Origin::Run => self.inodes.last_folder_change.max(START),
            None => START,
        };
        let time_of_day = WallClock::default().reading(libc::CLOCK_REALTIME, modified_at);
        status.mtime = encode_duration(time_of_day, NANOSECOND);
    }
}

/// `statfs` and `fstatfs`: an empty ext4.
pub(crate) fn statfs(machine: &mut Machine, call: &mut Call) -> Answer {
    machine.execute(call)?;
    let kind = register(libc::EXT4_SUPER_MAGIC);
    let blocks = DISK_BYTES / BLOCK;
    let fields = [
        kind,
        BLOCK,
        blocks,
        blocks,
        blocks,
        INODES,
        INODES,
        0,
        NAME_BYTES_MAX,
        BLOCK,
        ST_VALID,
    ];
    call.thread
        .write_words(call.args[1], &fields)
        .and(Reply::DONE)
}
