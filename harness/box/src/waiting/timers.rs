//! Alarms and timer descriptors in virtual time. A timerfd is an eventfd that the supervisor raises.

use libc::CLOCK_MONOTONIC;
use rustix::io::{Errno, Result};
use rustix::process::{PidfdGetfdFlags, pidfd_getfd};

use crate::clocks::{MICROSECOND, NEVER, SECOND, read_span, span_words};
use crate::kernel::tracee::Tracee;
use crate::kernel::{int, register};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::thread::{Bell, Timer};

const IDLE: Timer = Timer {
    clock: CLOCK_MONOTONIC,
    due: NEVER,
    every: 0,
};

/// The timer that expires first.
pub(crate) fn next(machine: &Machine) -> Option<(u64, Tracee, Bell)> {
    let all = machine.processes.iter().flat_map(|(number, process)| {
        process
            .timers
            .iter()
            .map(|(bell, it)| (it.due, *number, *bell))
    });
    all.min()
}

/// The timer expires.
pub(crate) fn ring(machine: &mut Machine, process: Tracee, bell: Bell) -> Result<()> {
    let owner = machine.process(process)?;
    if let Some(timer) = owner.timers.get_mut(&bell) {
        timer.due = match timer.every {
            0 => NEVER,
            every => timer.due.saturating_add(every.max(MICROSECOND)),
        };
    }
    match bell {
        Bell::Alarm => process
            .kill(libc::SIGALRM)
            .map(|()| machine.signalled(process)),
        Bell::Descriptor(number) => {
            let file = pidfd_getfd(&owner.handle, number, PidfdGetfdFlags::empty())?;
            rustix::io::write(file, &1_u64.to_ne_bytes()).map(drop)
        }
    }
}

pub(crate) fn alarm(machine: &mut Machine, call: &Call) -> Answer {
    let now = machine.clock.now();
    let due = due(now, u64::from(call.int(0).cast_unsigned()) * SECOND);
    let timers = &mut machine.process(call.process)?.timers;
    let old = timers.insert(Bell::Alarm, Timer { due, ..IDLE });
    Ok(Reply::Value(
        left(old.unwrap_or(IDLE), now)
            .div_ceil(SECOND)
            .cast_signed(),
    ))
}

/// `getitimer` and `setitimer`.
pub(crate) fn itimer(machine: &mut Machine, call: &Call) -> Answer {
    if call.int(0) != libc::ITIMER_REAL {
        return Ok(Reply::Unknown("setitimer for processor time".to_owned()));
    }
    let (new, old) = match call.number {
        libc::SYS_getitimer => (0, call.args[1]),
        _ => (call.args[1], call.args[2]),
    };
    let timers = &mut machine.process(call.process)?.timers;
    timers.entry(Bell::Alarm).or_insert(IDLE);
    set(machine, call, Bell::Alarm, [new, old], false)
}

pub(crate) fn timerfd_create(machine: &mut Machine, call: &mut Call) -> Answer {
    // Both kinds of descriptors have the same flags.
    let number = machine.execute_as(call, libc::SYS_eventfd2, &[0, call.args[1]])?;
    let (bell, clock) = (Bell::Descriptor(int(register(number))), call.int(0));
    let timers = &mut machine.process(call.process)?.timers;
    timers.insert(bell, Timer { clock, ..IDLE });
    Ok(Reply::Value(number))
}

/// `timerfd_gettime` and `timerfd_settime`.
pub(crate) fn timerfd(machine: &mut Machine, call: &Call) -> Answer {
    let bell = Bell::Descriptor(call.int(0));
    if !machine.process(call.process)?.timers.contains_key(&bell) {
        return Ok(Reply::Unknown(
            "timerfd_settime on a copy of a timerfd".to_owned(),
        ));
    }
    if call.number == libc::SYS_timerfd_gettime {
        return set(machine, call, bell, [0, call.args[1]], false);
    }
    let descriptor = machine.descriptor(call, call.int(0))?;
    if !descriptor.events(rustix::event::PollFlags::IN)?.is_empty() {
        rustix::io::read(&descriptor.file, &mut [0; 8])?;
    }
    let is_absolute = call.int(1) & libc::TFD_TIMER_ABSTIME != 0;
    set(
        machine,
        call,
        bell,
        [call.args[2], call.args[3]],
        is_absolute,
    )
}

/// Tells the old setting and takes the new one, unless their addresses are null. Each is an
/// interval and then a first expiry.
fn set(
    machine: &mut Machine,
    call: &Call,
    bell: Bell,
    [new, old]: [u64; 2],
    is_absolute: bool,
) -> Answer {
    let unit = if bell == Bell::Alarm { MICROSECOND } else { 1 };
    let now = machine.clock.now();
    let process = machine.process(call.process)?;
    let timer = process.timers.get_mut(&bell).ok_or(Errno::INVAL)?;
    let told = [timer.every, left(*timer, now)].map(|span| span_words(span, unit));
    if new != 0 {
        let first = read_span(call.thread, new.wrapping_add(16), unit)?;
        timer.every = read_span(call.thread, new, unit)?;
        timer.due = match is_absolute && first > 0 {
            true => process.day.instant(timer.clock, first, now).max(now),
            false => due(now, first),
        };
    }
    call.thread.put(old, told.as_flattened())?;
    Reply::DONE
}

/// A span of zero switches a timer off.
fn due(now: u64, span: u64) -> u64 {
    match span {
        0 => NEVER,
        span => now.saturating_add(span),
    }
}

fn left(timer: Timer, now: u64) -> u64 {
    match timer.due {
        NEVER => 0,
        due => due.saturating_sub(now).max(MICROSECOND),
    }
}
