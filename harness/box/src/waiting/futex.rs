//! Emulates futexes as futex(2) describes them, without the kernel's wait queues.

use libc::{CLOCK_MONOTONIC, CLOCK_REALTIME};
use rustix::io::{Errno, Result};

use crate::clocks::{NANOSECOND, NEVER, read_span};
use crate::kernel::int;
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, FutexKey, OnSignal, Reply, Wait};

const ANY: u32 = u32::MAX;

/// Emulates futex(2), so that the supervisor and not the kernel decides which thread wakes.
pub(crate) fn futex(machine: &mut Machine, call: &mut Call) -> Answer {
    let operation = call.int(1) & libc::FUTEX_CMD_MASK;
    let bits = call.int(5).cast_unsigned();
    let wake_max = usize::try_from(call.int(2)).unwrap_or(usize::MAX);
    // The futex is in argument 0. Some operations name a second one in argument 4, and limit its
    // waiters in argument 3.
    let second_max = usize::try_from(call.int(3)).unwrap_or(usize::MAX);

    match operation {
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET if bits == 0 => Err(Errno::INVAL),
        libc::FUTEX_WAIT => wait(machine, call, ANY, false),
        libc::FUTEX_WAIT_BITSET => wait(machine, call, bits, true),
        libc::FUTEX_WAKE => Reply::count(wake(machine, &key(call, 0), ANY, wake_max.max(1))),
        libc::FUTEX_WAKE_BITSET => {
            Reply::count(wake(machine, &key(call, 0), bits, wake_max.max(1)))
        }
        libc::FUTEX_CMP_REQUEUE if call.thread.int(call.args[0])? != call.int(5) => {
            Err(Errno::AGAIN)
        }
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
            let woken = wake(machine, &key(call, 0), ANY, wake_max);
            let moved = requeue(machine, &key(call, 0), &key(call, 4), second_max);
            Reply::count(woken + moved)
        }
        libc::FUTEX_WAKE_OP => {
            let mut woken = 0;
            if operate(call)? {
                woken += wake(machine, &key(call, 4), ANY, second_max);
            }
            woken += wake(machine, &key(call, 0), ANY, wake_max);
            Reply::count(woken)
        }
        _ => Ok(Reply::Unknown(format!("futex operation {operation}"))),
    }
}

/// Wakes a waiter on the word that the kernel cleared when a thread of the process ended.
pub(crate) fn wake_exit_futex(machine: &mut Machine, process: Tracee, address: u64) {
    wake(machine, &FutexKey::Private(process, address), ANY, 1);
}

/// Has the thread sleep on a futex until it is woken with one of `bits`, or its timeout is up. That
/// is a point in time if it `is_absolute`, and otherwise a duration.
fn wait(machine: &mut Machine, call: &mut Call, bits: u32, is_absolute: bool) -> Answer {
    // A call that has waited is tried again from here. Its progress says that it was woken.
    if call.progress > 0 {
        return Reply::DONE;
    }

    let timeout_at = call.args[3];
    let now = machine.clock.now();
    let day = machine.process(call.process)?.day;
    let until = call.deadline(|call| {
        let clock = match call.int(1) & libc::FUTEX_CLOCK_REALTIME {
            0 => CLOCK_MONOTONIC,
            _ => CLOCK_REALTIME,
        };
        if timeout_at == 0 {
            return Ok(NEVER);
        }
        let timeout = read_span(call.thread, timeout_at, NANOSECOND)?;
        if is_absolute {
            Ok(day.instant(clock, timeout, now))
        } else {
            Ok(now.saturating_add(timeout))
        }
    })?;
    if call.has_waited && now >= until {
        return Err(Errno::TIMEDOUT);
    }

    // The thread sleeps only if the word still has the value that it expects.
    if call.thread.int(call.args[0])? != call.int(2) {
        return Err(Errno::AGAIN);
    }

    let key = key(call, 0);
    let since = machine.moment;
    let on_signal = match timeout_at {
        0 => OnSignal::Kernel,
        _ => OnSignal::Fail,
    };
    Wait::until(Cause::Futex { key, bits, since }, until, on_signal)
}

/// The threads that wait on a futex, the longest first.
fn waiters(machine: &Machine, wanted: &FutexKey, mask: u32, count: usize) -> Vec<Tracee> {
    let waiting =
        machine
            .threads
            .iter()
            .filter_map(|(number, thread)| match &thread.wait.as_ref()?.cause {
                Cause::Futex { key, bits, since } if key == wanted && bits & mask != 0 => {
                    Some((*since, *number))
                }
                _ => None,
            });
    let waiting = std::collections::BTreeSet::from_iter(waiting);
    waiting
        .into_iter()
        .take(count)
        .map(|(_, thread)| thread)
        .collect()
}

fn wake(machine: &mut Machine, key: &FutexKey, bits: u32, count: usize) -> usize {
    let woken = waiters(machine, key, bits, count);
    for thread in &woken {
        if let Some(call) = machine
            .thread(*thread)
            .ok()
            .and_then(|thread| thread.call.as_mut())
        {
            call.progress = 1;
        }
        machine.wake(*thread);
    }
    woken.len()
}

fn requeue(machine: &mut Machine, from: &FutexKey, to: &FutexKey, count: usize) -> usize {
    let moved = waiters(machine, from, ANY, count);
    for thread in &moved {
        let wait = machine
            .thread(*thread)
            .ok()
            .and_then(|thread| thread.wait.as_mut());
        if let Some(Cause::Futex { key, .. }) = wait.map(|wait| &mut wait.cause) {
            key.clone_from(to);
        }
    }
    moved.len()
}

/// Changes the second word of `FUTEX_WAKE_OP`. Whether its old value passes the comparison.
fn operate(call: &Call) -> Result<bool> {
    let code = call.int(5);
    let old = call.thread.int(call.args[4])?;

    // The fields of the code, from the highest bit down; see futex(2). The operands have a sign.
    let operation = code >> 28 & 0xf;
    let comparison = code >> 24 & 0xf;
    let mut operand = code << 8 >> 20;
    let compared = code << 20 >> 20;
    if operation & libc::FUTEX_OP_OPARG_SHIFT != 0 {
        operand = 1_i32.wrapping_shl(operand.cast_unsigned());
    }

    let new = match operation & !libc::FUTEX_OP_OPARG_SHIFT {
        libc::FUTEX_OP_SET => operand,
        libc::FUTEX_OP_ADD => old.wrapping_add(operand),
        libc::FUTEX_OP_OR => old | operand,
        libc::FUTEX_OP_ANDN => old & !operand,
        libc::FUTEX_OP_XOR => old ^ operand,
        _ => return Err(Errno::NOSYS),
    };
    call.thread.write(call.args[4], &new.to_ne_bytes())?;

    match comparison {
        libc::FUTEX_OP_CMP_EQ => Ok(old == compared),
        libc::FUTEX_OP_CMP_NE => Ok(old != compared),
        libc::FUTEX_OP_CMP_LT => Ok(old < compared),
        libc::FUTEX_OP_CMP_LE => Ok(old <= compared),
        libc::FUTEX_OP_CMP_GT => Ok(old > compared),
        libc::FUTEX_OP_CMP_GE => Ok(old >= compared),
        _ => Err(Errno::NOSYS),
    }
}

/// The futex at the address in an argument.
fn key(call: &Call, index: usize) -> FutexKey {
    let address = call.args[index];
    let may_be_shared = int(call.args[1]) & libc::FUTEX_PRIVATE_FLAG == 0;
    if may_be_shared && let Some(shared) = shared_key(&call.thread.proc("maps"), address) {
        return shared;
    }
    FutexKey::Private(call.process, address)
}

/// The file and offset of `address`, if it lies in a shared mapping. Processes may map one file at
/// different addresses.
fn shared_key(maps: &str, address: u64) -> Option<FutexKey> {
    let hex = |digits| u64::from_str_radix(digits, 16).ok();
    maps.lines().find_map(|line| {
        let mut fields = line.split(' ');
        let (start, end) = fields.next()?.split_once('-')?;
        let start = hex(start)?;
        let end = hex(end)?;
        if !(start..end).contains(&address) || !fields.next()?.ends_with('s') {
            return None;
        }
        let offset = hex(fields.next()?)? + address - start;
        let file = format!("{} {}", fields.next()?, fields.next()?);
        Some(FutexKey::Shared(file, offset))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_futex_is_the_same_wherever_it_is_mapped() {
        let one = "1000-3000 rw-s 00000000 00:01 77 /dev/zero\n3000-4000 rw-p 00000000 00:00 0";
        let other = "9000-a000 rw-s 00001000 00:01 77 /dev/zero";
        assert!(shared_key(one, 0x2010).is_some());
        assert_eq!(shared_key(one, 0x2010), shared_key(other, 0x9010));
        assert_eq!(shared_key(one, 0x3010), None);
    }
}
