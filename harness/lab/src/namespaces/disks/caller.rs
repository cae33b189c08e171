//! Looks, with the help of `/proc`, at the thread that has made an intercepted system call.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use crate::os::kernel::StoppedCall;
use crate::os::seccomp::WRITING;

/// The longest path, with its final zero.
const PATH_MAX: usize = 4_096;
/// The default of `fs.aio-max-nr`. No queue takes more requests at once.
const REQUESTS_MAX: u64 = 65_536;
/// `UIO_MAXIOV`. The kernel refuses a write of more buffers.
pub(super) const BUFFERS_MAX: u64 = 1_024;

/// The calling thread's folder in `/proc`.
pub(super) struct Caller(PathBuf);

/// A request of `io_submit` that writes or syncs a file.
#[derive(Clone, Copy)]
pub(super) struct AsyncRequest {
    pub(super) descriptor: u64,
    pub(super) operation: AsyncOperation,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AsyncOperation {
    Write(WriteRequest),
    Fsync,
    Fdatasync,
}

/// What a call asks to have written to a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct WriteRequest {
    /// `None` for the descriptor's position.
    pub(super) offset: Option<u64>,
    pub(super) length: u64,
    /// The flags of `pwritev2`.
    pub(super) flags: i32,
}

/// The state of an open file that its descriptors share.
pub(super) struct OpenState {
    pub(super) position: u64,
    pub(super) flags: i32,
}

impl Caller {
    pub(super) fn of(call: &StoppedCall) -> Self {
        Caller::of_thread(call.thread)
    }

    pub(super) fn of_thread(thread: u32) -> Self {
        Caller(format!("/proc/{thread}").into())
    }

    /// The path of one of the thread's files in `/proc`.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// Whether the calling thread still has its memory. A killed thread loses that first, and
    /// `/proc` then denies access to its other files.
    pub(super) fn is_alive(&self) -> bool {
        match fs::read(self.file("statm")) {
            Ok(sizes) => !sizes.starts_with(b"0 "),
            Err(error) => !matches!(error.raw_os_error(), Some(libc::ENOENT | libc::ESRCH)),
        }
    }

    /// Whether the thread surely is in no write: it has ended, or it waits in another call.
    pub(super) fn is_outside_writes(&self) -> bool {
        // The file begins with the number of the call, with -1 or with `running`: see
        // proc_pid_syscall(5).
        let mut start = [0; 4];
        match File::open(self.file("syscall")).and_then(|mut file| file.read(&mut start)) {
            Ok(_) => {
                let start = String::from_utf8_lossy(&start);
                let number = start
                    .split_once(' ')
                    .and_then(|(word, _)| word.parse().ok());
                number.is_some_and(|number| number >= 0 && !WRITING.contains(&number))
            }
            Err(_) => matches!(self.0.try_exists(), Ok(false)),
        }
    }

    pub(super) fn descriptor_path(&self, descriptor: u64) -> PathBuf {
        match as_c_int(descriptor) {
            libc::AT_FDCWD => self.file("cwd"),
            number => self.file(&format!("fd/{number}")),
        }
    }

    /// The path at `address`, as the caller would resolve it from the folder `base`.
    pub(super) fn path(&self, base: u64, address: u64) -> io::Result<PathBuf> {
        let mut bytes = [0; PATH_MAX];
        self.read(address, &mut bytes)?;
        let text = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
        let path = Path::new(OsStr::from_bytes(text));
        let starts = [
            ("/proc/self", ""),
            ("/proc/thread-self", ""),
            ("/dev/fd", "fd"),
            ("/", "root"),
        ];
        let absolute = starts
            .iter()
            .find_map(|(start, own)| Some(self.file(own).join(path.strip_prefix(start).ok()?)));
        Ok(absolute.unwrap_or_else(|| self.descriptor_path(base).join(path)))
    }

    /// Reads the caller's memory, as far as it is mapped.
    pub(super) fn read(&self, address: u64, bytes: &mut [u8]) -> io::Result<usize> {
        File::open(self.file("mem"))?.read_at(bytes, address)
    }

    /// Reads an array of 64-bit words from the caller's memory.
    pub(super) fn read_words(&self, address: u64, count: u64) -> io::Result<Vec<u64>> {
        let mut bytes = vec![0; usize::try_from(count * 8).map_err(io::Error::other)?];
        File::open(self.file("mem"))?.read_exact_at(&mut bytes, address)?;
        let (words, _) = bytes.as_chunks::<8>();
        Ok(words.iter().map(|word| u64::from_ne_bytes(*word)).collect())
    }

    /// The total length of `count` buffers, as `writev` takes them.
    pub(super) fn length_of_buffers(&self, address: u64, count: u64) -> io::Result<u64> {
        if count > BUFFERS_MAX {
            return Ok(0);
        }
        let words = self.read_words(address, 2 * count)?;
        let lengths = words.into_iter().skip(1).step_by(2);
        Ok(lengths.fold(0, u64::saturating_add))
    }

    /// The writes and syncs among the requests of an `io_submit`. Like the kernel, it stops at the
    /// first request with a bad address.
    pub(super) fn async_requests(&self, call: &StoppedCall) -> io::Result<Vec<AsyncRequest>> {
        let [_, count, list, ..] = call.arguments;
        let memory = File::open(self.file("mem"))?;
        let mut requests = Vec::new();
        for index in 0..count.min(REQUESTS_MAX) {
            let mut address = [0; 8];
            // The start of a `struct iocb`; the offsets and codes are from `linux/aio_abi.h`.
            let mut iocb = [0; 48];
            let read = memory
                .read_exact_at(&mut address, list.wrapping_add(8 * index))
                .and_then(|()| memory.read_exact_at(&mut iocb, u64::from_ne_bytes(address)));
            if read.is_err() {
                break;
            }

            let flags = i32::from_ne_bytes([iocb[12], iocb[13], iocb[14], iocb[15]]);
            let (words, _) = iocb.as_chunks::<8>();
            let [buffer, size, offset] = [3, 4, 5].map(|index| u64::from_ne_bytes(words[index]));
            let write = |length| {
                AsyncOperation::Write(WriteRequest {
                    offset: Some(offset),
                    length,
                    flags,
                })
            };
            let operation = match u16::from_ne_bytes([iocb[16], iocb[17]]) {
                1 => write(size),
                8 => write(self.length_of_buffers(buffer, size).unwrap_or(u64::MAX)),
                2 => AsyncOperation::Fsync,
                3 => AsyncOperation::Fdatasync,
                _ => continue,
            };
            requests.push(AsyncRequest {
                descriptor: u32::from_ne_bytes([iocb[20], iocb[21], iocb[22], iocb[23]]).into(),
                operation,
            });
        }
        Ok(requests)
    }

    pub(super) fn open_state(&self, descriptor: u64) -> io::Result<OpenState> {
        let name = format!("fdinfo/{}", as_c_int(descriptor));
        let info = fs::read_to_string(self.file(&name))?;
        let position = field(&info, "pos:").unwrap_or_default();
        let flags = field(&info, "flags:").unwrap_or_default();
        Ok(OpenState {
            position: position.parse().map_err(io::Error::other)?,
            flags: i32::from_str_radix(flags, 8).map_err(io::Error::other)?,
        })
    }

    /// A copy of one of the caller's descriptors. The two share their position and their flags.
    pub(super) fn duplicate(&self, descriptor: u64) -> io::Result<File> {
        let status = fs::read_to_string(self.file("status"))?;
        let process = field(&status, "Tgid:").and_then(|id| Pid::from_raw(id.parse().ok()?));
        let process = process.ok_or_else(|| io::Error::other("the thread names no process"))?;
        let handle = pidfd_open(process, PidfdFlags::empty())?;
        Ok(pidfd_getfd(handle, as_c_int(descriptor), PidfdGetfdFlags::empty())?.into())
    }
}

/// The value of a line such as `pos: 7` in a file of `/proc`.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    Some(value.trim())
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "the kernel ignores the upper half of an int"
)]
pub(super) fn as_c_int(argument: u64) -> i32 {
    argument as i32
}
