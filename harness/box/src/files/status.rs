//! Answers `stat` and `statfs` with fixed inode numbers, blocks and times.

use std::collections::BTreeMap;

use rustix::fs::Stat;
use rustix::io::Errno;

use super::{Files, Origin, is_hidden, path_of, path_of_descriptor};
use crate::clocks::day::Day;
use crate::clocks::{NANOSECOND, START, span_words};
use crate::kernel::register;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::FileId;
use crate::sandbox::facts::{DISK_BYTES, USER};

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
    pub(crate) renamed: u64,
}

impl Inodes {
    pub(super) fn number(&mut self, key: FileId) -> u64 {
        let next = self.numbers.len() as u64 + 2;
        *self.numbers.entry(key).or_insert(next)
    }

    /// Records that a file was opened for writing. If it is empty, it counts as just created.
    pub(super) fn create(&mut self, file: &Stat, now: u64) {
        if file.st_size == 0 {
            self.renamed = now;
            self.modify(file, now);
        }
    }

    pub(crate) fn modify(&mut self, file: &Stat, now: u64) {
        self.modified.insert((file.st_dev, file.st_ino), now);
    }
}

impl Files {
    /// `stat`, `lstat`, `fstat` and `newfstatat`.
    pub(crate) fn stat(&mut self, machine: &mut Machine, call: &mut Call) -> Answer {
        let (path, address) = match call.number {
            libc::SYS_fstat => (path_of_descriptor(call, call.int(0))?, call.args[1]),
            libc::SYS_newfstatat => (path_of(call)?, call.args[2]),
            _ => (path_of(call)?, call.args[1]),
        };
        let origin = self.origin(&path);
        if origin == Origin::Project && is_hidden(&path) {
            return Err(Errno::NOENT);
        }

        // The kernel fills in the `struct stat` first. The fields that could differ between runs or
        // file systems are then replaced.
        machine.execute(call)?;
        let real: [u64; STAT_WORDS] = call.thread.words(address)?;
        let [device, inode, links, mode_and_user, _, special, size, ..] = real;
        let [.., seconds, nanos, _changed_seconds, _changed_nanos] = real;
        let mode = mode_and_user & u64::from(u32::MAX);
        let is_folder = mode & u64::from(libc::S_IFMT) == u64::from(libc::S_IFDIR);
        let (links, size) = if is_folder { (1, BLOCK) } else { (links, size) };

        let modified = match self.inodes.modified.get(&(device, inode)) {
            Some(modified) => *modified,
            None if is_folder && origin == Origin::Run => self.inodes.renamed.max(START),
            None => START,
        };
        let time = match origin {
            // System files keep their real mtime, which their package sets. Python and Java
            // validate their caches by it.
            Origin::System if !is_folder => [seconds, nanos],
            _ => span_words(
                Day::default().reading(libc::CLOCK_REALTIME, modified),
                NANOSECOND,
            ),
        };

        // All files lie on device 1 and belong to the box's user and group. One time stands for
        // those of access, modification and change.
        let number = self.inodes.number((device, inode));
        let user = u64::from(USER);
        let blocks = size.div_ceil(BLOCK) * (BLOCK / SECTOR);
        let fields = [
            1,
            number,
            links,
            mode | user << u32::BITS,
            user,
            special,
            size,
            BLOCK,
            blocks,
        ];
        call.thread
            .put(address, &[&fields[..], &time, &time, &time].concat())?;
        Reply::DONE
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
    call.thread.put(call.args[1], &fields).and(Reply::DONE)
}
