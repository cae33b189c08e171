//! `wait4` and `waitid`: the kernel gets the call once it has something to answer.

use std::collections::BTreeSet;

use rustix::io::Result;

use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, Reply, Wait};
use crate::machine::descriptor::process_of;

/// The words of a `struct rusage`.
pub(crate) const USAGE: [u64; 18] = [0; 18];

/// Which children a call is about.
enum Wanted {
    Any,
    Process(i32),
    Group(i32),
}

pub(crate) fn wait(machine: &mut Machine, call: &mut Call) -> Answer {
    let (options, usage) = match call.number {
        libc::SYS_wait4 => (call.int(2), call.args[3]),
        _ => (call.int(3), call.args[4]),
    };
    if options & libc::WNOHANG == 0 {
        let wanted = wanted(machine, call)?;
        let mut children = children(machine, call.process);
        children.retain(|child| match wanted {
            Wanted::Any => true,
            Wanted::Process(process) => child.0 == process,
            Wanted::Group(group) => group_of(*child) == Some(group),
        });
        if !children.is_empty() && children.iter().all(|it| machine.processes.contains_key(it)) {
            return Ok(Reply::Wait(Wait::on(Cause::Children)));
        }
    }
    let result = machine.execute(call)?;
    // What a child has used was measured in real time.
    call.thread.put(usage, &USAGE)?;
    Ok(Reply::Value(result))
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
    let threads = machine.threads.iter().filter(|it| it.1.process == parent);
    let lists: Vec<_> = threads
        .map(|(it, _)| it.proc(&format!("task/{}/children", it.0)))
        .collect();
    let numbers = lists.iter().flat_map(|list| list.split_whitespace());
    numbers
        .filter_map(|it| it.parse().ok().map(Tracee))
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
