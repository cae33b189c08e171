//! Works out which intercepted system calls write to a node's data files, and cuts a write short.

use std::fs::{self, Metadata};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use testimony_box::inside;
use testimony_engine::WriteError;

use super::caller::{AsyncOperation, BUFFERS_MAX, Caller, OpenState, as_c_int};
use super::room::{PAGE_BYTES, Reservations, is_page_written};
use crate::os::kernel::{self, Decision, StoppedCall};
use crate::os::seccomp::is_native;

/// The modes of `fallocate` that reserve space. The others free or move a range.
const RESERVING: i32 = libc::FALLOC_FL_KEEP_SIZE | libc::FALLOC_FL_ZERO_RANGE;
/// The most bytes of a write that is cut short.
const PART_MAX: u64 = 1 << 20;

/// A call that writes to a file below the data folder, or makes that file larger.
pub(super) struct DataWrite {
    caller: Caller,
    descriptor: u64,
    file: Metadata,
    form: WriteForm,
}

/// The part of a write that was made.
pub(super) struct ShortWrite {
    pub(super) bytes: usize,
    /// Whether it ends within a page.
    pub(super) is_torn: bool,
}

enum WriteForm {
    /// A call of the `write` family. Without an `offset` it writes at the descriptor's position.
    Buffers {
        /// The address and the length of the first buffer that is not empty.
        first: [u64; 2],
        total: u64,
        offset: Option<u64>,
    },
    /// A write with flags, or one whose bytes come from another descriptor.
    Other,
    /// `fallocate` of these bytes.
    Allocation(Range<u64>),
    /// An `ftruncate` to a larger size.
    Growth,
    /// A write among the requests of `io_submit`.
    Asynchronous,
}

impl DataWrite {
    /// `None` if the call writes nothing, or writes elsewhere, or has a bad argument.
    pub(super) fn of(call: &StoppedCall, data: &Path) -> Option<DataWrite> {
        if !is_native(call) {
            return None;
        }
        let caller = Caller::of(call);
        let args = call.arguments;
        let number = libc::c_long::from(call.number);
        let data_file = |descriptor: u64| {
            let link = caller.descriptor_path(descriptor);
            if !fs::read_link(&link).ok()?.starts_with(data) {
                return None;
            }
            let file = link.metadata().ok()?;
            file.is_file().then_some((descriptor, file))
        };

        let (descriptor, file) = match number {
            libc::SYS_io_submit => {
                let requests = caller.async_requests(call).ok()?.into_iter();
                requests
                    .filter(|request| matches!(request.operation, AsyncOperation::Write(_)))
                    .find_map(|request| data_file(request.descriptor))?
            }
            libc::SYS_copy_file_range | libc::SYS_splice => data_file(args[2])?,
            _ => data_file(args[0])?,
        };

        let form = match number {
            libc::SYS_write => WriteForm::of_buffers(&args[1..3], None)?,
            libc::SYS_pwrite64 => WriteForm::of_buffers(&args[1..3], Some(args[3]))?,
            libc::SYS_pwritev2 if as_c_int(args[5]) != 0 => WriteForm::Other,
            libc::SYS_writev | libc::SYS_pwritev | libc::SYS_pwritev2 if args[2] <= BUFFERS_MAX => {
                // To `pwritev2`, the offset -1 means the descriptor's position.
                let has_offset = number != libc::SYS_writev && args[3] != u64::MAX;
                let buffers = caller.read_words(args[1], 2 * args[2]).ok()?;
                WriteForm::of_buffers(&buffers, has_offset.then_some(args[3]))?
            }
            libc::SYS_sendfile | libc::SYS_copy_file_range | libc::SYS_splice => WriteForm::Other,
            libc::SYS_fallocate => WriteForm::Allocation(reserved_by(call)?),
            libc::SYS_ftruncate if args[1] > file.len() => WriteForm::Growth,
            libc::SYS_io_submit => WriteForm::Asynchronous,
            _ => return None,
        };
        Some(DataWrite {
            caller,
            descriptor,
            file,
            form,
        })
    }

    /// The file's inode, which a rename does not change.
    pub(super) fn inode(&self) -> u64 {
        self.file.ino()
    }

    /// The file's path below the folder `data`.
    pub(super) fn path_below(&self, data: &Path) -> Option<PathBuf> {
        let path = fs::read_link(self.caller.descriptor_path(self.descriptor)).ok()?;
        Some(path.strip_prefix(data).ok()?.to_owned())
    }

    /// Whether a full disk has room for none of the call's bytes, or not for all of an allocation.
    pub(super) fn needs_room(&self, reserved: &Reservations) -> bool {
        let Some([first, last]) = self.first_and_last_byte() else {
            return false;
        };
        let is_allocation = matches!(self.form, WriteForm::Allocation(_));
        !self.has_room_at(first, reserved) || (is_allocation && !self.has_room_at(last, reserved))
    }

    /// Whether the call stays within reserved space or older content, so that it cannot run out of
    /// room on ext4. An append can, wherever it happens to begin.
    pub(super) fn has_own_room(&self, reserved: &Reservations) -> bool {
        let is_own = |byte: u64| {
            reserved.has(self.inode(), byte)
                || (byte < self.file.len() && self.has_room_at(byte, reserved))
        };
        self.first_and_last_byte()
            .is_some_and(|bytes| bytes.into_iter().all(is_own))
    }

    fn has_room_at(&self, byte: u64, reserved: &Reservations) -> bool {
        reserved.has(self.inode(), byte)
            || is_page_written(&self.caller.descriptor_path(self.descriptor), byte)
    }

    /// `None` if the lab does not know where the call writes.
    fn first_and_last_byte(&self) -> Option<[u64; 2]> {
        match &self.form {
            WriteForm::Buffers { offset, total, .. } => {
                let start = self.start(*offset, &self.caller.open_state(self.descriptor).ok()?);
                Some([start, start.saturating_add(total - 1)])
            }
            WriteForm::Allocation(bytes) => Some([bytes.start, bytes.end.saturating_sub(1)]),
            WriteForm::Other | WriteForm::Growth | WriteForm::Asynchronous => None,
        }
    }

    /// Fails the call with `error`, or with the nearest one that its manual page lists.
    pub(super) fn fail(&self, error: WriteError) -> Decision {
        Decision::Fail(match (&self.form, error) {
            // A disk's error would come with the request's completion, which the lab cannot change.
            (WriteForm::Asynchronous, _) => libc::EAGAIN,
            (WriteForm::Growth, _) | (_, WriteError::Io) => libc::EIO,
            _ => libc::ENOSPC,
        })
    }

    /// Writes a first part of the call's bytes. `None` if the disk would not cut this call short,
    /// and then nothing was written.
    pub(super) fn cut_short(&self, tears_appends: bool) -> Option<ShortWrite> {
        let WriteForm::Buffers {
            first: [address, length],
            total,
            offset,
        } = self.form
        else {
            return None;
        };
        let open = self.caller.open_state(self.descriptor).ok()?;
        if open.flags & libc::O_DIRECT != 0 {
            return None;
        }
        let start = self.start(offset, &open);
        let tears_from = if tears_appends {
            self.file.len()
        } else {
            u64::MAX
        };
        let planned = short_length(start, total, length, tears_from)?;
        let is_torn = !start.wrapping_add(planned).is_multiple_of(PAGE_BYTES);
        let mut bytes = usize::try_from(planned).ok()?;

        if !inside::is_inside() {
            // If a signal restarted the call now, its first bytes would be written twice.
            if !kernel::shields_stopped_calls() {
                return None;
            }
            bytes = self.write_for_caller(address, bytes, offset).ok()?;
        }
        (bytes > 0).then_some(ShortWrite { bytes, is_torn })
    }

    /// Where in the file a write begins. With `O_APPEND`, Linux ignores its offset.
    fn start(&self, offset: Option<u64>, open: &OpenState) -> u64 {
        if open.flags & libc::O_APPEND != 0 {
            return self.file.len();
        }
        offset.unwrap_or(open.position)
    }

    fn write_for_caller(
        &self,
        address: u64,
        bytes: usize,
        offset: Option<u64>,
    ) -> io::Result<usize> {
        let mut part = vec![0; bytes];
        let read = self.caller.read(address, &mut part)?;
        let mut file = self.caller.duplicate(self.descriptor)?;
        match offset {
            Some(offset) => file.write_at(&part[..read], offset),
            None => file.write(&part[..read]),
        }
    }
}

impl WriteForm {
    /// `words` has the address and the length of each buffer. `None` if all are empty.
    fn of_buffers(words: &[u64], offset: Option<u64>) -> Option<WriteForm> {
        let (buffers, _) = words.as_chunks::<2>();
        let first = *buffers.iter().find(|[_, length]| *length > 0)?;
        let lengths = buffers.iter().map(|[_, length]| *length);
        Some(WriteForm::Buffers {
            first,
            total: lengths.fold(0, u64::saturating_add),
            offset,
        })
    }
}

/// The bytes that a call of `fallocate` reserves, if it does.
pub(super) fn reserved_by(call: &StoppedCall) -> Option<Range<u64>> {
    let [_, mode, offset, length, ..] = call.arguments;
    (as_c_int(mode) & !RESERVING == 0).then(|| offset..offset.saturating_add(length))
}

/// How many bytes are left of a write that is cut short. It begins at `start`, and `first` of its
/// `total` bytes are in its first buffer.
///
/// An error ends a write only at the end of a page (`generic_perform_write` in Linux's
/// mm/filemap.c), and servers rely on that. But a file may reach the limit of its size at any byte,
/// as POSIX says of `write`, so a stricter disk ends it anywhere from `tears_from` on.
fn short_length(start: u64, total: u64, first: u64, tears_from: u64) -> Option<u64> {
    let half = (total / 2).min(first).min(PART_MAX);
    let to_end_of_page = PAGE_BYTES - start % PAGE_BYTES;
    if to_end_of_page < total && to_end_of_page <= first {
        let further_pages = half.saturating_sub(to_end_of_page) / PAGE_BYTES;
        return Some(to_end_of_page + further_pages * PAGE_BYTES);
    }
    (half > 0 && start.saturating_add(half) >= tears_from).then_some(half)
}

#[cfg(test)]
mod tests {
    use testimony_engine::Chance;

    use super::*;

    #[test]
    fn a_short_write_ends_at_the_end_of_a_page_unless_it_may_be_torn() {
        assert_eq!(short_length(7, 10, 10, 8_192), None);
        assert_eq!(short_length(7, 10, 10, 7), Some(5));
        assert_eq!(short_length(7, 10, 10, u64::MAX), None);
        assert_eq!(short_length(4_093, 10, 10, 8_192), Some(3));
        assert_eq!(short_length(0, 32_768, 32_768, 1 << 20), Some(16_384));

        let mut chance = Chance::new(1, "test");
        for _ in 0..10_000 {
            let [start, total, size] = [(); 3].map(|()| chance.log_uniform(1, 100_000));
            let first = chance.between(1, total);
            if let Some(length) = short_length(start, total, first, size) {
                let end = start + length;
                assert!(0 < length && length < total && length <= first);
                assert!(end.is_multiple_of(PAGE_BYTES) || end >= size);
            }
        }
    }
}
