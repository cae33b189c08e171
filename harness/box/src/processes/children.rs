//! Handles `wait4` and `waitid`, which go to the kernel only once they cannot block.

use std::collections::BTreeSet;

use rustix::io::{Errno, Result};
use testimony_engine::plan::virtual_lab::Difference;

use crate::kernel::int;
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, Reply, Wait};
use crate::machine::descriptor::process_of;
use crate::machine::thread::Change;
use crate::sandbox::facts::USER;

/// The words of a `struct rusage`.
pub(crate) const ZERO_RUSAGE: [u64; 18] = [0; 18];
/// The wait status for which `WIFCONTINUED` holds.
const CONTINUED: i32 = 0xffff;

/// Which children a call is about.
enum Wanted {
    Any,
    Process(i32),
    Group(i32),
}

/// Answers `wait4` and `waitid`. The kernel gets the call only if it would not block. Otherwise the
/// thread waits in virtual time.
pub(crate) fn wait(machine: &mut Machine, call: &mut Call) -> Answer {
    let (options, usage_at) = match call.number {
        libc::SYS_wait4 => (call.int(2), call.args[3]),
        _ => (call.int(3), call.args[4]),
    };

    let may_wait = options & libc::WNOHANG == 0;
    let wants_stops_or_continuations = options & (libc::WSTOPPED | libc::WCONTINUED) != 0;
    if may_wait || wants_stops_or_continuations {
        let children = matching_children(machine, call)?;

        // Stops and continuations are emulated, so the kernel cannot report them.
        if let Some((child, change)) = take_stop_or_continuation(machine, &children, options) {
            call.thread.write_words(usage_at, &ZERO_RUSAGE)?;
            return report(call, child, change);
        }
        if may_wait && would_block(machine, call, &children, options) {
            return Ok(Reply::Wait(Wait::on(Cause::Children)));
        }
    }

    let result = machine.execute(call)?;
    // The kernel measured the child's resource usage in real time, so it is replaced.
    call.thread.write_words(usage_at, &ZERO_RUSAGE)?;
    Ok(Reply::Value(result))
}

/// Finds the first child with a stop or continuation that the wait's `options` ask for. The change
/// is consumed, unless they include `WNOWAIT`.
fn take_stop_or_continuation(
    machine: &mut Machine,
    children: &BTreeSet<Tracee>,
    options: i32,
) -> Option<(Tracee, Change)> {
    for &child in children {
        if let Some(process) = machine.processes.get_mut(&child)
            && let Some(change) = process.change
            && options & option_for(change) != 0
        {
            if options & libc::WNOWAIT == 0 {
                process.change = None;
            }
            return Some((child, change));
        }
    }
    None
}

/// Lists the caller's children that the wait is about, also those that have ended.
fn matching_children(machine: &mut Machine, call: &Call) -> Result<BTreeSet<Tracee>> {
    let wanted = wanted(machine, call)?;
    let mut children = children(machine, call.process);
    children.retain(|child| match wanted {
        Wanted::Any => true,
        Wanted::Process(process) => child.0 == process,
        Wanted::Group(group) => group_of(*child) == Some(group),
    });
    Ok(children)
}

/// Whether the kernel would block a wait for these children: one still runs, and there is no exit
/// to report.
fn would_block(machine: &Machine, call: &Call, children: &BTreeSet<Tracee>, options: i32) -> bool {
    let alive = children
        .iter()
        .filter(|child| machine.processes.contains_key(child))
        .count();
    let wants_exits = call.number == libc::SYS_wait4 || options & libc::WEXITED != 0;
    let has_exit_to_report = wants_exits && alive < children.len();
    alive > 0 && !has_exit_to_report
}

/// The wait option that asks for this change. `WSTOPPED` and `WUNTRACED` are the same bit.
fn option_for(change: Change) -> i32 {
    match change {
        Change::Stopped => libc::WSTOPPED,
        Change::Continued => libc::WCONTINUED,
    }
}

/// Answers a wait with a child's stop or continuation. The box emulates both, so the kernel cannot.
fn report(call: &Call, child: Tracee, change: Change) -> Answer {
    let (status, code, signal) = match change {
        Change::Stopped => (
            libc::W_STOPCODE(libc::SIGSTOP),
            libc::CLD_STOPPED,
            libc::SIGSTOP,
        ),
        Change::Continued => (CONTINUED, libc::CLD_CONTINUED, libc::SIGCONT),
    };
    // `siginfo_t`: the signal, an error, the code, padding, the child, its user and its signal.
    let info = [
        libc::SIGCHLD,
        0,
        code,
        0,
        child.0,
        USER.cast_signed(),
        signal,
    ];
    let (address, fields, result) = match call.number {
        libc::SYS_wait4 => (call.args[1], &[status][..], child.0),
        _ => (call.args[2], &info[..], 0),
    };
    if address != 0 {
        let bytes = Vec::from_iter(fields.iter().flat_map(|field| field.to_ne_bytes()));
        call.thread.write(address, &bytes)?;
    }
    Ok(Reply::Value(result.into()))
}

/// A process has stopped or continued. Its parent can wait for that, and gets `SIGCHLD`.
pub(super) fn tell_parent(machine: &mut Machine, child: Tracee, change: Change) -> Result<()> {
    machine.process(child)?.change = Some(change);
    let parent = child.stat_field(4).and_then(|field| field.parse().ok());
    let parent = Tracee(parent.ok_or(Errno::SRCH)?);
    machine.wake_all(|thread, cause| thread.process == parent && matches!(cause, Cause::Children));
    let flags = machine.process(parent)?.child_signal_flags;
    if flags & libc::SA_NOCLDSTOP == 0 {
        if flags & libc::SA_SIGINFO != 0 && parent != machine.first_process {
            machine.journal.note_difference(Difference::AnonymousChild);
        }
        parent.kill(libc::SIGCHLD)?;
        machine.wake_signal_receivers(parent);
    }
    Ok(())
}

/// Records the flags of an `rt_sigaction` for `SIGCHLD`. The supervisor cannot ask the kernel for
/// them later.
pub(crate) fn sigaction(machine: &mut Machine, call: &Call) -> Answer {
    if call.args[1] != 0 {
        let [_handler, flags] = call.thread.read_words(call.args[1])?;
        machine.process(call.process)?.child_signal_flags = int(flags);
    }
    Ok(Reply::Kernel)
}

fn wanted(machine: &mut Machine, call: &Call) -> Result<Wanted> {
    let own = || Wanted::Group(group_of(call.process).unwrap_or(0));
    if call.number == libc::SYS_wait4 {
        return Ok(match call.int(0) {
            -1 => Wanted::Any,
            0 => own(),
            group @ ..0 => Wanted::Group(group.saturating_neg()),
            process => Wanted::Process(process),
        });
    }
    Ok(match (call.int(0).cast_unsigned(), call.int(1)) {
        (libc::P_PID, process) => Wanted::Process(process),
        (libc::P_PGID, 0) => own(),
        (libc::P_PGID, group) => Wanted::Group(group),
        (libc::P_PIDFD, number) => {
            Wanted::Process(process_of(&*machine.descriptor(call, number)?).unwrap_or(0))
        }
        _ => Wanted::Any,
    })
}

/// The children of a process, also those that have ended and are not yet waited for.
fn children(machine: &Machine, parent: Tracee) -> BTreeSet<Tracee> {
    let threads = machine
        .threads
        .iter()
        .filter(|(_, thread)| thread.process == parent);
    let lists: Vec<_> = threads
        .map(|(thread, _)| thread.proc(&format!("task/{}/children", thread.0)))
        .collect();
    let numbers = lists.iter().flat_map(|list| list.split_whitespace());
    numbers
        .filter_map(|number| number.parse().ok().map(Tracee))
        .collect()
}

/// The process and all its descendants that still run.
pub(crate) fn family(machine: &Machine, process: Tracee) -> Vec<Tracee> {
    let mut found = vec![process];
    let mut next = 0;
    while let Some(member) = found.get(next) {
        found.extend(children(machine, *member));
        next += 1;
    }
    found.retain(|member| machine.processes.contains_key(member));
    found
}

pub(crate) fn group_of(process: Tracee) -> Option<i32> {
    process.stat_field(5)?.parse().ok()
}
