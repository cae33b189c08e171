//! Alarms, POSIX timers and timer descriptors in virtual time. A timerfd is an eventfd that the
//! supervisor raises.

use std::cell::Cell;
use std::rc::Rc;

use libc::CLOCK_MONOTONIC;
use rustix::io::{Errno, Result};
use rustix::process::{PidfdGetfdFlags, pidfd_getfd};

use crate::clocks::{MICROSECOND, NANOSECOND, NEVER, SECOND, encode_duration, read_duration};
use crate::kernel::tracee::Tracee;
use crate::kernel::{int, register, upper_int};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::Descriptor;
use crate::machine::signals::{Signals, set_of};
use crate::machine::thread::{Notice, Timer, TimerId};

const DISARMED: Timer = Timer {
    clock: CLOCK_MONOTONIC,
    due: NEVER,
    interval: 0,
    has_expired: false,
    notice: None,
};

fn shared(timer: Timer) -> Rc<Cell<Timer>> {
    Rc::new(Cell::new(timer))
}

/// When a timer of a process expires next.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Expiry {
    pub(crate) due: u64,
    pub(crate) process: Tracee,
    pub(crate) timer_id: TimerId,
}

/// The timer that expires first.
pub(crate) fn next(machine: &Machine) -> Option<Expiry> {
    let all = machine.processes.iter().flat_map(|(number, process)| {
        process.timers.iter().map(|(timer_id, timer)| Expiry {
            due: timer.get().due,
            process: *number,
            timer_id: *timer_id,
        })
    });
    all.min()
}

/// Sends a timer's notification, and sets its next expiry if it is periodic.
pub(crate) fn expire(machine: &mut Machine, process: Tracee, timer_id: TimerId) -> Result<()> {
    let owner = machine.process(process)?;
    let cell = owner.timers.get(&timer_id).ok_or(Errno::INVAL)?;
    let mut timer = cell.get();
    timer.has_expired = true;
    timer.due = match timer.interval {
        0 => NEVER,
        interval => timer.due.saturating_add(interval.max(MICROSECOND)),
    };
    cell.set(timer);

    match (timer_id, timer.notice) {
        // A timerfd sends no signal. The eventfd in its place becomes readable.
        (TimerId::Descriptor(number), _) => {
            let file = pidfd_getfd(&owner.handle, number, PidfdGetfdFlags::empty())?;
            return Descriptor::new(file)?.raise();
        }
        (TimerId::Alarm, _) => process.kill(libc::SIGALRM)?,
        (TimerId::Posix(number), Some(notice)) => {
            process.signal_timer(notice.thread, notice.signal, number, notice.value)?;
        }
        (TimerId::Posix(_), None) => {}
    }
    machine.wake_signal_receivers(process);
    Ok(())
}

/// Answers `timer_create`: registers a disarmed timer in virtual time, under the lowest free id.
pub(crate) fn timer_create(machine: &mut Machine, call: &Call) -> Answer {
    let clock = call.int(0);
    if !matches!(
        clock,
        libc::CLOCK_REALTIME | CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME
    ) {
        return Ok(Reply::Unknown("timer_create for processor time".to_owned()));
    }

    let timers = &mut machine.process(call.process)?.timers;
    let id = (0..i32::MAX)
        .find(|id| !timers.contains_key(&TimerId::Posix(*id)))
        .ok_or(Errno::AGAIN)?;

    let [_, sigevent_at, id_at, ..] = call.args;
    let notice = read_sigevent(call, sigevent_at, id)?;

    call.thread.write(id_at, &id.to_ne_bytes())?;
    let timer = Timer {
        clock,
        notice,
        ..DISARMED
    };
    timers.insert(TimerId::Posix(id), shared(timer));
    Reply::DONE
}

/// Reads how a timer notifies its process from the `struct sigevent` at `address`. A null address
/// asks for `SIGALRM` with the timer's id. Returns `None` for a timer that sends no signal.
fn read_sigevent(call: &Call, address: u64, timer_id: i32) -> Result<Option<Notice>> {
    let [value, signal_and_method, thread_id] = match address {
        0 => [register(timer_id), register(libc::SIGALRM), 0],
        _ => call.thread.read_words(address)?,
    };
    let thread = match upper_int(signal_and_method) {
        libc::SIGEV_NONE => return Ok(None),
        libc::SIGEV_THREAD_ID => Some(Tracee(int(thread_id))),
        _ => None,
    };
    Ok(Some(Notice {
        signal: int(signal_and_method),
        value,
        thread,
    }))
}

/// The calls on a POSIX timer. None ever overruns.
pub(crate) fn timer(machine: &mut Machine, call: &Call) -> Answer {
    let timer_id = TimerId::Posix(call.int(0));
    let is_absolute = call.int(1) & libc::TIMER_ABSTIME != 0;
    match call.number {
        libc::SYS_timer_settime => set(
            machine,
            call,
            timer_id,
            call.args[2],
            call.args[3],
            is_absolute,
        ),
        libc::SYS_timer_gettime => set(machine, call, timer_id, 0, call.args[1], false),
        libc::SYS_timer_delete => {
            let deleted = machine.process(call.process)?.timers.remove(&timer_id);
            deleted.ok_or(Errno::INVAL).and(Reply::DONE)
        }
        _ => Reply::DONE,
    }
}

pub(crate) fn alarm(machine: &mut Machine, call: &Call) -> Answer {
    let now = machine.clock.now();
    let due = due(now, u64::from(call.int(0).cast_unsigned()) * SECOND);
    let timers = &mut machine.process(call.process)?.timers;
    let old = timers.insert(TimerId::Alarm, shared(Timer { due, ..DISARMED }));
    Ok(Reply::Value(
        time_left(old.map_or(DISARMED, |timer| timer.get()), now)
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
    timers
        .entry(TimerId::Alarm)
        .or_insert_with(|| shared(DISARMED));
    set(machine, call, TimerId::Alarm, new, old, false)
}

pub(crate) fn timerfd_create(machine: &mut Machine, call: &mut Call) -> Answer {
    // A timerfd and an eventfd take the same flags.
    let number = machine.execute_as(call, libc::SYS_eventfd2, &[0, call.args[1]])?;
    let timer_id = TimerId::Descriptor(int(register(number)));
    let clock = call.int(0);
    let timers = &mut machine.process(call.process)?.timers;
    timers.insert(timer_id, shared(Timer { clock, ..DISARMED }));
    Ok(Reply::Value(number))
}

/// `timerfd_gettime` and `timerfd_settime`.
pub(crate) fn timerfd(machine: &mut Machine, call: &Call) -> Answer {
    let timer_id = TimerId::Descriptor(call.int(0));
    if !machine
        .process(call.process)?
        .timers
        .contains_key(&timer_id)
    {
        return Ok(Reply::Unknown(
            "timerfd_settime on a descriptor that came over a socket".to_owned(),
        ));
    }
    if call.number == libc::SYS_timerfd_gettime {
        return set(machine, call, timer_id, 0, call.args[1], false);
    }
    machine.descriptor(call, call.int(0))?.lower()?;
    let is_absolute = call.int(1) & libc::TFD_TIMER_ABSTIME != 0;
    set(
        machine,
        call,
        timer_id,
        call.args[2],
        call.args[3],
        is_absolute,
    )
}

/// Emulates `timer_settime` and similar system calls: reads a timer's new setting from the calling
/// process's memory, and writes the old setting back. A null address skips that part.
///
/// A setting is a repeat interval followed by an expiry time. The new expiry is a time on the
/// timer's clock if `is_absolute` is set, and otherwise a delay from now.
fn set(
    machine: &mut Machine,
    call: &Call,
    timer_id: TimerId,
    new_address: u64,
    old_address: u64,
    is_absolute: bool,
) -> Answer {
    let unit = time_unit(timer_id);
    let now = machine.clock.now();
    // Linux's `setitimer` has two quirks.
    let has_itimer_quirks = timer_id == TimerId::Alarm;
    let process = machine.process(call.process)?;
    let timer_cell = process.timers.get(&timer_id).ok_or(Errno::INVAL)?;
    let old_timer = timer_cell.get();

    // Work out the old setting. The first quirk is that the next period begins only when the last
    // one's signal is delivered.
    let remaining = if has_itimer_quirks {
        time_left_or_zero_if_signal_pending(old_timer, call, now)
    } else {
        time_left(old_timer, now)
    };
    let old_setting = [old_timer.interval, remaining].map(|span| encode_duration(span, unit));

    if new_address != NULL {
        let expiry = read_duration(call.thread, expiry_field_address(new_address), unit)?;
        let interval = read_duration(call.thread, new_address, unit)?;

        let disarms = expiry == 0;
        let due = if disarms {
            NEVER
        } else if is_absolute {
            let deadline = process
                .wall_clock
                .to_virtual_time(old_timer.clock, expiry, now);
            deadline.max(now)
        } else {
            now.saturating_add(expiry)
        };

        // The second quirk is that a disarmed timer forgets its interval.
        let clears_interval = has_itimer_quirks && disarms;
        timer_cell.set(Timer {
            due,
            interval: if clears_interval { 0 } else { interval },
            has_expired: false,
            ..old_timer
        });
    }

    if old_address != NULL {
        call.thread
            .write_words(old_address, old_setting.as_flattened())?;
    }
    Reply::DONE
}

/// A null pointer among the arguments of a system call.
const NULL: u64 = 0;

/// The unit in which a timer's system calls give fractions of a second.
fn time_unit(timer_id: TimerId) -> u64 {
    match timer_id {
        TimerId::Alarm => MICROSECOND,
        TimerId::Posix(_) | TimerId::Descriptor(_) => NANOSECOND,
    }
}

/// The address of `it_value`, which follows the interval in an `itimerspec` or an `itimerval`.
fn expiry_field_address(setting_address: u64) -> u64 {
    setting_address.wrapping_add(size_of::<libc::timespec>() as u64)
}

/// The time left on a timer of `setitimer`. It stays zero while the signal is pending, because
/// Linux starts the next period only when the signal is delivered.
fn time_left_or_zero_if_signal_pending(timer: Timer, call: &Call, now: u64) -> u64 {
    if timer.has_expired && Signals::read(call.thread).pending() & set_of(libc::SIGALRM) != 0 {
        return 0;
    }
    time_left(timer, now)
}

/// When a timer expires that is set to `span`. Zero switches it off.
fn due(now: u64, span: u64) -> u64 {
    match span {
        0 => NEVER,
        span => now.saturating_add(span),
    }
}

fn time_left(timer: Timer, now: u64) -> u64 {
    match timer.due {
        NEVER => 0,
        due => due.saturating_sub(now).max(MICROSECOND),
    }
}
