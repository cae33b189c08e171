//! The supervisor's copy of a program's descriptor. Both share one open file, with its flags.

use std::cell::OnceCell;
use std::fs::File;
use std::io::{Read, Seek};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, OFlags, Stat, fcntl_getfl, fstat};
use rustix::io::{Result, retry_on_intr};

/// The initial buffer size for an `fdinfo` file, enough for an epoll with some two hundred
/// descriptors.
const INFO_BYTES: usize = 1 << 14;

/// The device numbers of `/dev/random` and `/dev/urandom`; see random(4).
const RANDOM: u64 = libc::makedev(1, 8);
const URANDOM: u64 = libc::makedev(1, 9);

/// A device and an inode, as the kernel numbers them.
pub(crate) type FileId = (u64, u64);

pub(crate) struct Descriptor {
    pub(crate) file: OwnedFd,
    /// The file's status at the time when the copy was made.
    pub(crate) stat: Stat,
    /// The descriptor's `fdinfo` file. It stays open, because opening costs more than reading.
    info: OnceCell<Option<File>>,
}

impl AsFd for Descriptor {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}

impl Descriptor {
    pub(crate) fn new(file: OwnedFd) -> Result<Self> {
        let stat = fstat(&file)?;
        Ok(Descriptor {
            file,
            stat,
            info: OnceCell::new(),
        })
    }

    pub(crate) fn id(&self) -> FileId {
        (self.stat.st_dev, self.stat.st_ino)
    }

    /// The file's current `fdinfo` from `/proc`.
    pub(crate) fn info(&self) -> String {
        let open = || File::open(format!("/proc/self/fdinfo/{}", self.file.as_raw_fd())).ok();
        let mut text = String::with_capacity(INFO_BYTES);
        if let Some(mut info) = self.info.get_or_init(open).as_ref() {
            let _ = info
                .rewind()
                .and_then(|()| info.take(u64::MAX).read_to_string(&mut text));
        }
        text
    }

    pub(crate) fn kind(&self) -> FileType {
        FileType::from_raw_mode(self.stat.st_mode)
    }

    /// Whether a call on the file may wait for another thread, as on a socket, pipe or eventfd.
    pub(crate) fn may_wait(&self) -> bool {
        let kind = self.kind();
        matches!(kind, FileType::Socket | FileType::Fifo | FileType::Unknown)
    }

    pub(crate) fn blocks(&self) -> Result<bool> {
        Ok(!fcntl_getfl(&self.file)?.contains(OFlags::NONBLOCK))
    }

    /// Whether the file is `/dev/random` or `/dev/urandom`.
    pub(crate) fn is_random(&self) -> bool {
        self.kind() == FileType::CharacterDevice && matches!(self.stat.st_rdev, RANDOM | URANDOM)
    }

    /// Makes an eventfd readable, or counts it up.
    pub(crate) fn raise(&self) -> Result<()> {
        rustix::io::write(self, &1_u64.to_ne_bytes()).map(drop)
    }

    /// Sets an eventfd back to zero.
    pub(crate) fn lower(&self) -> Result<()> {
        if !self.events(PollFlags::IN)?.is_empty() {
            rustix::io::read(self, &mut [0; 8])?;
        }
        Ok(())
    }

    /// Which of these events the file has now, errors and hang-ups included.
    pub(crate) fn events(&self, events: PollFlags) -> Result<PollFlags> {
        let mut polled = [PollFd::new(&self.file, events)];
        poll_now(&mut polled)?;
        Ok(polled[0].revents())
    }
}

/// Polls without waiting. Returns how many have an event.
pub(crate) fn poll_now(descriptors: &mut [PollFd<'_>]) -> Result<usize> {
    retry_on_intr(|| poll(descriptors, Some(&Timespec::default())))
}

/// The process that a pidfd stands for.
pub(crate) fn process_of(pidfd: &Descriptor) -> Option<i32> {
    let info = pidfd.info();
    let number = info.lines().find_map(|line| line.strip_prefix("Pid:"))?;
    number.trim().parse().ok().filter(|number| *number > 0)
}
