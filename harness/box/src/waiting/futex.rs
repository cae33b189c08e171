//! Emulates futexes as futex(2) describes them, without the kernel's wait queues.

use libc::{CLOCK_MONOTONIC, CLOCK_REALTIME};
use rustix::io::{Errno, Result};

use crate::clocks::{NANOSECOND, NEVER, read_duration};
use crate::kernel::int;
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, FutexKey, OnSignal, Reply, Wait};

const ALL_BITS: u32 = u32::MAX;

/// Whether the timeout of a wait is a duration or a point in time.
#[derive(Clone, Copy)]
enum FutexTimeout {
    Relative,
    Absolute,
}

/// Emulates futex(2), so that the supervisor and not the kernel decides which thread wakes.
pub(crate) fn futex(machine: &mut Machine, call: &mut Call) -> Answer {
    let operation = call.int(1) & libc::FUTEX_CMD_MASK;
    // The last argument is a bit set or an expected value, depending on the operation.
    let bits = call.int(5).cast_unsigned();
    let expected = call.int(5);
    let wake_max = usize::try_from(call.int(2)).unwrap_or(usize::MAX);
    // Some operations involve a second futex, with its own limit of waiters.
    let [address, _, _, _, second_address, _] = call.args;
    let second_max = usize::try_from(call.int(3)).unwrap_or(usize::MAX);

    match operation {
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET if bits == 0 => Err(Errno::INVAL),
        libc::FUTEX_WAIT => wait(machine, call, ALL_BITS, FutexTimeout::Relative),
        libc::FUTEX_WAIT_BITSET => wait(machine, call, bits, FutexTimeout::Absolute),
        libc::FUTEX_WAKE => Reply::count(wake(
            machine,
            &key(call, address),
            ALL_BITS,
            wake_max.max(1),
        )),
        libc::FUTEX_WAKE_BITSET => {
            Reply::count(wake(machine, &key(call, address), bits, wake_max.max(1)))
        }
        libc::FUTEX_CMP_REQUEUE if call.thread.int(address)? != expected => Err(Errno::AGAIN),
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
            let woken = wake(machine, &key(call, address), ALL_BITS, wake_max);
            let moved = requeue(
                machine,
                &key(call, address),
                &key(call, second_address),
                second_max,
            );
            Reply::count(woken + moved)
        }
        libc::FUTEX_WAKE_OP => {
            let mut woken = 0;
            let comparison_holds = apply_wake_op(call)?;
            if comparison_holds {
                woken += wake(machine, &key(call, second_address), ALL_BITS, second_max);
            }
            woken += wake(machine, &key(call, address), ALL_BITS, wake_max);
            Reply::count(woken)
        }
        _ => Ok(Reply::Unknown(format!("futex operation {operation}"))),
    }
}

/// Wakes a waiter on the word that the kernel cleared when a thread of the process ended.
pub(crate) fn wake_exit_futex(machine: &mut Machine, process: Tracee, address: u64) {
    wake(machine, &FutexKey::Private(process, address), ALL_BITS, 1);
}

/// Has the thread sleep on a futex until it is woken with one of `bits`, or times out. After the
/// sleep the call comes here again, and gets its result.
fn wait(machine: &mut Machine, call: &mut Call, bits: u32, timeout_kind: FutexTimeout) -> Answer {
    let was_woken = call.progress > 0;
    if was_woken {
        return Reply::DONE;
    }

    let [address, _, expected, timeout_at, ..] = call.args;
    let now = machine.clock.now();
    let wall_clock = machine.process(call.process)?.wall_clock;
    let deadline = call.deadline(|call| {
        let clock = match call.int(1) & libc::FUTEX_CLOCK_REALTIME {
            0 => CLOCK_MONOTONIC,
            _ => CLOCK_REALTIME,
        };
        if timeout_at == 0 {
            return Ok(NEVER);
        }
        let timeout = read_duration(call.thread, timeout_at, NANOSECOND)?;
        match timeout_kind {
            FutexTimeout::Absolute => Ok(wall_clock.instant(clock, timeout, now)),
            FutexTimeout::Relative => Ok(now.saturating_add(timeout)),
        }
    })?;
    if call.has_waited && now >= deadline {
        return Err(Errno::TIMEDOUT);
    }

    // The thread sleeps only if the word still has the value that it expects.
    if call.thread.int(address)? != int(expected) {
        return Err(Errno::AGAIN);
    }

    let key = key(call, address);
    let since = machine.moment;
    let on_signal = match timeout_at {
        0 => OnSignal::Kernel,
        _ => OnSignal::Fail,
    };
    Wait::until(Cause::Futex { key, bits, since }, deadline, on_signal)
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
    let moved = waiters(machine, from, ALL_BITS, count);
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

/// Applies the operation that a `FUTEX_WAKE_OP` call encodes to its second futex word. Returns
/// whether the word's old value passes the encoded comparison.
fn apply_wake_op(call: &Call) -> Result<bool> {
    let code = call.int(5);
    let address = call.args[4];
    let old = call.thread.int(address)?;

    // The fields of the code, from the highest bit down; see futex(2). The last two are signed and
    // have 12 bits, so each is shifted to the top and back to extend its sign.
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
    call.thread.write(address, &new.to_ne_bytes())?;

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

/// The futex at this address of the caller.
fn key(call: &Call, address: u64) -> FutexKey {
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
