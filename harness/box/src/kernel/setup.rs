//! Prepares the box and its first process.

use std::ffi::CString;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rustix::io::{Errno, Result};

use super::tracee::Tracee;
use super::{WORD_BYTES, checked, int, register, size};
use crate::terms::{MARK_TIME_ZERO_CALL, REQUEST_CALL};

/// `_NSIG` of the kernel.
const LAST_SIGNAL: i32 = 64;

/// Returns the child in the parent, and `None` in the child. Refuses a process with threads.
pub(crate) fn fork() -> io::Result<Option<Tracee>> {
    if std::fs::read_dir("/proc/self/task")?.count() > 1 {
        return Err(io::Error::other("the supervisor must have one thread"));
    }
    // SAFETY: no other thread can hold a lock that the child needs.
    let child = int(register(checked(unsafe { libc::fork() })?));
    Ok((child != 0).then_some(Tracee(child)))
}

/// Makes a mount and all below it read-only.
pub(crate) fn make_read_only(path: &Path) -> Result<()> {
    let path = CString::new(path.as_os_str().as_bytes()).map_err(|_| Errno::INVAL)?;
    // `struct mount_attr`: what to set, what to clear, the propagation, a namespace.
    let attributes = [libc::MOUNT_ATTR_RDONLY, 0, 0, 0];
    // SAFETY: the path ends with a zero, and the size of the attributes is given.
    let done = unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            libc::AT_FDCWD,
            path.as_ptr(),
            libc::AT_RECURSIVE,
            attributes.as_ptr(),
            size_of_val(&attributes),
        )
    };
    checked(done).map(drop)
}

/// Brings up `lo` in the network namespace of the socket.
pub(crate) fn raise_loopback(socket: &OwnedFd) -> Result<()> {
    // `struct ifreq`: the name, then the flags.
    let mut request = [0_u8; size_of::<libc::ifreq>()];
    request[..2].copy_from_slice(b"lo");
    request[libc::IFNAMSIZ..][..size_of::<i32>()].copy_from_slice(&libc::IFF_UP.to_le_bytes());
    let socket = socket.as_raw_fd();
    let command = libc::SIOCSIFFLAGS;
    // SAFETY: the request has the size that the kernel reads.
    let done = unsafe { libc::syscall(libc::SYS_ioctl, socket, command, request.as_ptr()) };
    checked(done).map(drop)
}

/// Keeps this process and all that it starts from preempting another when they wake; see sched(7).
pub(crate) fn never_preempt() -> Result<()> {
    // `struct sched_param` has only a priority.
    let policy = libc::SCHED_BATCH;
    let priority = 0_i32;
    // SAFETY: the kernel reads one `sched_param`, which is a single int.
    let done =
        unsafe { libc::syscall(libc::SYS_sched_setscheduler, 0, policy, &raw const priority) };
    checked(done).map(drop)
}

/// Resets the process state that survives an exec, so that a program starts alike from any shell.
/// Also switches off two sources of nondeterminism: random addresses and `rdtsc`.
pub(crate) fn reset_inherited_state() -> Result<()> {
    restore_default_signal_handlers();
    unblock_all_signals();
    close_extra_files_on_exec()?;

    // SAFETY: the call takes no pointer, and affects the memory layout only after an exec.
    checked(unsafe { libc::personality(register(libc::ADDR_NO_RANDOMIZE)) })?;
    allow_rdtsc(false)
}

fn restore_default_signal_handlers() {
    // A `struct sigaction` of zeros has the default handler.
    let action = [0_u64; 4];
    for signal in 1..=LAST_SIGNAL {
        // SAFETY: the kernel reads at most the four words of `action`.
        unsafe {
            libc::syscall(
                libc::SYS_rt_sigaction,
                signal,
                action.as_ptr(),
                0_u64,
                WORD_BYTES,
            );
        }
    }
}

fn unblock_all_signals() {
    let empty_set = [0_u64];
    // SAFETY: the kernel reads only the one word of `empty_set`.
    unsafe {
        libc::syscall(
            libc::SYS_rt_sigprocmask,
            libc::SIG_SETMASK,
            empty_set.as_ptr(),
            0_u64,
            WORD_BYTES,
        );
    }
}

/// Marks all descriptors except the three standard streams as close-on-exec.
fn close_extra_files_on_exec() -> Result<()> {
    let first = libc::STDERR_FILENO + 1;
    let last = u32::MAX;
    let at_exec = libc::CLOSE_RANGE_CLOEXEC;
    // SAFETY: the descriptors stay open until the exec.
    checked(unsafe { libc::syscall(libc::SYS_close_range, first, last, at_exec) })?;
    Ok(())
}

/// Decides whether `rdtsc` works or faults in this thread. Reading the real clock needs it.
pub(crate) fn allow_rdtsc(is_allowed: bool) -> Result<()> {
    use rustix::process::TimeStampCounterReadability::{RaiseSIGSEGV, Readable};
    rustix::process::set_time_stamp_counter_readability(if is_allowed {
        Readable
    } else {
        RaiseSIGSEGV
    })
}

/// Has the kernel run a filter on every call of this process and of all that it starts.
pub(crate) fn install_filter(filter: &[libc::sock_filter]) -> Result<()> {
    let program = libc::sock_fprog {
        len: u16::try_from(filter.len()).map_err(|_| Errno::TOOBIG)?,
        filter: filter.as_ptr().cast_mut(),
    };
    rustix::thread::set_no_new_privs(true)?;
    // Before Linux 5.16 a filter also switches on slow defences against speculation.
    let mode = libc::SECCOMP_SET_MODE_FILTER;
    let flags = libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    // SAFETY: the program points to as many instructions as it says; the kernel only reads them.
    checked(unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) }).map(drop)
}

/// Asks which lock keeps `lock`, a `struct flock`, from being taken; `command` selects the kind of
/// owner.
pub(crate) fn test_lock(file: &OwnedFd, command: i32, lock: &mut [u64; 4]) -> Result<()> {
    const { assert!(size_of::<libc::flock>() == 32) };
    if !matches!(command, libc::F_GETLK | libc::F_OFD_GETLK) {
        return Err(Errno::INVAL);
    }
    // SAFETY: both commands read and write one `struct flock`, and `lock` has that size.
    checked(unsafe { libc::fcntl(file.as_raw_fd(), command, lock.as_mut_ptr()) }).map(drop)
}

/// In the box: passes a request to the supervisor, and returns its answer.
pub(crate) fn ask_the_supervisor(request: &[u8]) -> io::Result<usize> {
    // SAFETY: the supervisor only reads these bytes. Outside the box the kernel knows no such call.
    let answer = unsafe { libc::syscall(REQUEST_CALL, request.as_ptr(), request.len()) };
    Ok(size(register(checked(answer)?)))
}

/// In the box: tells the supervisor that the command's clock starts.
pub(crate) fn start_clock() {
    // SAFETY: the call has no arguments.
    unsafe { libc::syscall(MARK_TIME_ZERO_CALL) };
}
