//! Locks on files. The kernel does not tell when one is released, so a waiting call looks again.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;

use libc::{F_SETLKW, F_UNLCK, F_WRLCK};
use rustix::fs::{FlockOperation, flock as try_flock, fstat, tell};
use rustix::io::{Errno, Result};

use crate::clocks::MILLISECOND;
use crate::kernel::int;
use crate::kernel::setup::test_lock;
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, OnSignal, Reply, Wait};
use crate::machine::descriptor::Descriptor;

/// A `struct flock`: its type and origin, start, length and owner.
type Lock = [u64; 4];

/// When to try a call again whose wait has no event that would end it.
pub(super) fn next_try(machine: &Machine) -> u64 {
    machine.clock.now() + MILLISECOND
}

/// Has the call tried again soon.
pub(crate) fn retry_soon(machine: &Machine) -> Answer {
    Wait::until(Cause::Time, next_try(machine), OnSignal::Kernel)
}

pub(crate) fn flock(machine: &mut Machine, call: &Call) -> Answer {
    let operation = match call.int(1) {
        libc::LOCK_SH => FlockOperation::NonBlockingLockShared,
        libc::LOCK_EX => FlockOperation::NonBlockingLockExclusive,
        _ => return Ok(Reply::Kernel),
    };
    // An `flock` lock belongs to the open file, so the supervisor can take it through its copy of
    // the descriptor.
    match try_flock(machine.descriptor(call, call.int(0))?, operation) {
        Err(Errno::AGAIN) => retry_soon(machine),
        taken => taken.and(Reply::DONE),
    }
}

/// `fcntl` with `F_SETLKW` or `F_OFD_SETLKW`.
pub(crate) fn wait_for_lock(machine: &mut Machine, call: &Call) -> Answer {
    match holder(machine, call)? {
        None => Ok(Reply::Kernel),
        // Linux looks for deadlocks only among the locks that processes own: fcntl_locking(2).
        Some(holder) if call.int(1) == F_SETLKW && waits_for(machine, holder, call.process) => {
            Err(Errno::DEADLK)
        }
        Some(_) => retry_soon(machine),
    }
}

/// Whether `waiter` waits for a lock of `process`, directly or through other processes. Each wait
/// is checked anew, because its lock may have been released since the thread last looked.
fn waits_for(machine: &mut Machine, waiter: Tracee, process: Tracee) -> bool {
    let mut open = vec![waiter];
    let mut seen = BTreeSet::new();
    while let Some(waiter) = open.pop() {
        if waiter == process {
            return true;
        }
        if seen.insert(waiter) {
            let calls = machine
                .threads
                .values()
                .filter_map(|thread| thread.call.as_deref());
            let calls = calls.filter(|call| call.process == waiter && call.has_waited);
            let calls =
                calls.filter(|call| call.number == libc::SYS_fcntl && call.int(1) == F_SETLKW);
            for call in Vec::from_iter(calls.cloned()) {
                open.extend(holder(machine, &call).ok().flatten());
            }
        }
    }
    false
}

/// Finds the owner of a lock that conflicts with the one that a blocking `fcntl` asks for. Returns
/// `None` if the call would not block. The lock of an open file description has the owner -1.
fn holder(machine: &mut Machine, call: &Call) -> Result<Option<Tracee>> {
    let test_command = match call.int(1) {
        F_SETLKW => libc::F_GETLK,
        _ => libc::F_OFD_GETLK,
    };
    let file = machine.descriptor(call, call.int(0))?;
    let wanted: Lock = call.thread.read_words(call.args[2])?;

    // The kernel overwrites `found` with a lock that is in the way, or else marks it as unlocked.
    let mut found = wanted;
    if kind(&wanted) == F_UNLCK
        || test_lock(&file.file, test_command, &mut found).is_err()
        || kind(&found) == F_UNLCK
    {
        return Ok(None);
    }
    let [.., owner] = found;
    let owner = Tracee(int(owner));
    if test_command == libc::F_OFD_GETLK || owner != call.process {
        return Ok(Some(owner));
    }

    // The lock that the supervisor found is the caller's own. It may hide another process's lock,
    // as when two readers both want to write, so search `/proc`.
    conflicting_owner_in_proc(machine, call, &file, &wanted)
}

/// Searches `/proc` for locks of other processes that conflict with `wanted`, and returns the owner
/// with the lowest id.
fn conflicting_owner_in_proc(
    machine: &Machine,
    call: &Call,
    file: &Descriptor,
    wanted: &Lock,
) -> Result<Option<Tracee>> {
    let (first, last) = range(file, wanted)?;
    let conflicting = machine
        .processes
        .keys()
        .flat_map(|process| held(*process, file))
        .filter(|lock| {
            let excludes = lock.is_exclusive || kind(wanted) == F_WRLCK;
            lock.owner != call.process && excludes && lock.first <= last && first <= lock.last
        });
    Ok(conflicting.map(|lock| lock.owner).min())
}

fn kind(lock: &Lock) -> i32 {
    int(lock[0]) & i32::from(u16::MAX)
}

/// The first and the last byte of a lock.
fn range(file: &Descriptor, lock: &Lock) -> Result<(i64, i64)> {
    let origin = match int(lock[0]) >> u16::BITS {
        libc::SEEK_CUR => tell(file)?.cast_signed(),
        libc::SEEK_END => fstat(file)?.st_size,
        _ => 0,
    };
    let start = origin.saturating_add(lock[1].cast_signed());
    Ok(match lock[2].cast_signed() {
        0 => (start, i64::MAX),
        length @ 1.. => (start, start.saturating_add(length - 1)),
        length => (start.saturating_add(length), start.saturating_sub(1)),
    })
}

/// A record lock as `/proc` lists it.
struct Held {
    owner: Tracee,
    is_exclusive: bool,
    first: i64,
    last: i64,
}

/// The record locks on a file that were taken through the descriptors of a process.
fn held(process: Tracee, file: &Descriptor) -> Vec<Held> {
    let descriptors = fs::read_dir(format!("/proc/{}/fd", process.0));
    let mut locks = Vec::new();
    for entry in descriptors.into_iter().flatten().flatten() {
        if fs::metadata(entry.path())
            .is_ok_and(|metadata| (metadata.dev(), metadata.ino()) == file.id())
        {
            let info = process.proc(&format!("fdinfo/{}", entry.file_name().display()));
            locks.extend(info.lines().filter_map(Held::parse));
        }
    }
    locks
}

impl Held {
    /// The format is that of proc_locks(5).
    fn parse(line: &str) -> Option<Held> {
        let fields = Vec::from_iter(line.strip_prefix("lock:")?.split_whitespace());
        let [_, "POSIX" | "OFDLCK", _, kind, owner, _, first, last] = fields[..] else {
            return None;
        };
        Some(Held {
            owner: Tracee(owner.parse().ok()?),
            is_exclusive: kind == "WRITE",
            first: first.parse().ok()?,
            last: last.parse().unwrap_or(i64::MAX),
        })
    }
}
