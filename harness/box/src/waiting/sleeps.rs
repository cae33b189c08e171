//! Calls that wait for time to pass or for a signal.

use rustix::io::Errno;

use super::polls::deadline_from_duration_arg;
use crate::clocks::{MICROSECOND, NANOSECOND, NEVER, read_duration};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, OnSignal, Reply, Wait};
use crate::machine::signals::Signals;

/// Every sleep lasts at least this long, as Linux allows. Go's sysmon thread sleeps for 20 µs,
/// which would otherwise be a third of all calls.
const SLEEP_MIN: u64 = 500 * MICROSECOND;
/// The sleep that Go's watchdog thread asks for.
const GO_NAP: u64 = 20 * MICROSECOND;
/// How long the 20 µs sleep of Go's sysmon thread lasts in a run that skips idle work. Go itself
/// lets it grow to 10 ms.
const LEAN_GO_NAP: u64 = 5_000 * MICROSECOND;

/// `nanosleep` and `clock_nanosleep`.
pub(crate) fn sleep(machine: &mut Machine, call: &mut Call) -> Answer {
    let (is_absolute, span, rest) = match call.number {
        libc::SYS_nanosleep => (false, call.args[0], call.args[1]),
        _ => (
            call.int(1) & libc::TIMER_ABSTIME != 0,
            call.args[2],
            call.args[3],
        ),
    };
    let now = machine.clock.now();
    let wall_clock = machine.process(call.process)?.wall_clock;
    let until = call.deadline(|call| {
        let span = read_duration(call.thread, span, NANOSECOND)?;
        let asked = if is_absolute {
            wall_clock.to_virtual_time(call.int(0), span, now)
        } else if machine.is_lean && call.number == libc::SYS_nanosleep && span == GO_NAP {
            now + LEAN_GO_NAP
        } else {
            now.saturating_add(span)
        };
        Ok(asked.max(now + SLEEP_MIN))
    })?;
    let on_signal = OnSignal::FailWithRest(if is_absolute { 0 } else { rest });
    pass_time(machine, until, on_signal)
}

/// A thread that keeps yielding waits for another one, and each further yield takes longer.
pub(crate) fn sched_yield(machine: &mut Machine, call: &mut Call) -> Answer {
    let now = machine.clock.now();
    let thread = machine.thread(call.thread)?;
    thread.yields = thread.yields.saturating_add(u32::from(!call.has_waited));
    let span = MICROSECOND << (thread.yields / 2).min(9);
    let until = call.deadline(|_| Ok(now + span))?;
    // Count the yield's delay as processor time, because on Linux the thread would have spun.
    if !call.has_waited {
        machine.charge(call.thread, span)?;
    }
    pass_time(machine, until, OnSignal::Return(0))
}

/// `fsync` and its kin take time, as on a disk. No signal cuts them short.
pub(crate) fn sync(machine: &mut Machine, call: &mut Call) -> Answer {
    if call.has_waited {
        return Ok(Reply::Kernel);
    }
    let stable_id = machine.thread(call.thread)?.stable_id;
    let until = machine.moment + machine.scheduler.sync(stable_id, machine.moment);
    Wait::until(Cause::Time, until, OnSignal::Kernel)
}

/// `pause` and `rt_sigsuspend`.
pub(crate) fn suspend(call: &Call) -> Answer {
    let on_signal = match call.number {
        libc::SYS_pause => OnSignal::Fail,
        _ => OnSignal::FailUnderMask(call.args[0]),
    };
    Wait::until(Cause::Time, NEVER, on_signal)
}

pub(crate) fn rt_sigtimedwait(machine: &mut Machine, call: &mut Call) -> Answer {
    let [set] = call.thread.read_words(call.args[0])?;
    let until = deadline_from_duration_arg(machine, call, 2, NANOSECOND)?;
    if Signals::read(call.thread).pending() & set != 0 {
        return Ok(Reply::Kernel);
    }
    if machine.clock.now() >= until {
        return Err(Errno::AGAIN);
    }
    Wait::until(Cause::Signals(set), until, OnSignal::Fail)
}

fn pass_time(machine: &Machine, until: u64, on_signal: OnSignal) -> Answer {
    if machine.clock.now() >= until {
        Reply::DONE
    } else {
        Wait::until(Cause::Time, until, on_signal)
    }
}
