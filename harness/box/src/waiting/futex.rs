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
    let [address, operation_and_flags, .., bits_or_expected] = call.args;
    let operation = int(operation_and_flags) & libc::FUTEX_CMD_MASK;
    let bits = int(bits_or_expected).cast_unsigned();
    let expected = int(bits_or_expected);

    match operation {
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET if bits == 0 => Err(Errno::INVAL),
        libc::FUTEX_WAIT => wait(machine, call, ALL_BITS, FutexTimeout::Relative),
        libc::FUTEX_WAIT_BITSET => wait(machine, call, bits, FutexTimeout::Absolute),
        libc::FUTEX_WAKE => answer_wake(machine, call, ALL_BITS),
        libc::FUTEX_WAKE_BITSET => answer_wake(machine, call, bits),
        libc::FUTEX_CMP_REQUEUE if call.thread.int(address)? != expected => Err(Errno::AGAIN),
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => answer_requeue(machine, call),
        libc::FUTEX_WAKE_OP => answer_wake_op(machine, call),
        _ => Ok(Reply::Unknown(format!("futex operation {operation}"))),
    }
}

/// Wakes threads that wait for one of `bits`. As in Linux, a limit of zero still wakes one.
fn answer_wake(machine: &mut Machine, call: &Call, bits: u32) -> Answer {
    let [address, _, wake_max, ..] = call.args;
    let count = waiter_limit(wake_max).max(1);
    Reply::count(wake(machine, &key(call, address), bits, count))
}

/// Wakes some waiters of one futex, and moves others to a second futex.
fn answer_requeue(machine: &mut Machine, call: &Call) -> Answer {
    let [from, _, wake_max, move_max, to, _] = call.args;
    let woken = wake(machine, &key(call, from), ALL_BITS, waiter_limit(wake_max));
    let moved = requeue(
        machine,
        &key(call, from),
        &key(call, to),
        waiter_limit(move_max),
    );
    Reply::count(woken + moved)
}

/// Changes the second futex, and wakes its waiters if its old value passes a comparison. The
/// waiters of the first futex are woken in either case.
fn answer_wake_op(machine: &mut Machine, call: &Call) -> Answer {
    let [first, _, first_max, second_max, second, _] = call.args;
    let mut woken = 0;
    let comparison_holds = apply_wake_op(call)?;
    if comparison_holds {
        woken += wake(
            machine,
            &key(call, second),
            ALL_BITS,
            waiter_limit(second_max),
        );
    }
    woken += wake(
        machine,
        &key(call, first),
        ALL_BITS,
        waiter_limit(first_max),
    );
    Reply::count(woken)
}

/// Reads an argument that limits a number of waiters. A negative one sets no limit.
fn waiter_limit(argument: u64) -> usize {
    usize::try_from(int(argument)).unwrap_or(usize::MAX)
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
    let deadline = wait_deadline(machine, call, timeout_kind)?;
    if call.has_waited && machine.clock.now() >= deadline {
        return Err(Errno::TIMEDOUT);
    }

    // The thread sleeps only if the word still has the value that it expects.
    let [address, _, expected, timeout_at, ..] = call.args;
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

/// The virtual time at which a futex wait times out, or `NEVER` if its timeout is a null pointer.
fn wait_deadline(machine: &mut Machine, call: &mut Call, kind: FutexTimeout) -> Result<u64> {
    let [_, operation_and_flags, _, timeout_at, ..] = call.args;
    let now = machine.clock.now();
    let wall_clock = machine.process(call.process)?.wall_clock;
    let clock = match int(operation_and_flags) & libc::FUTEX_CLOCK_REALTIME {
        0 => CLOCK_MONOTONIC,
        _ => CLOCK_REALTIME,
    };

    call.deadline(|call| {
        if timeout_at == 0 {
            return Ok(NEVER);
        }
        let timeout = read_duration(call.thread, timeout_at, NANOSECOND)?;
        match kind {
            FutexTimeout::Absolute => Ok(wall_clock.to_virtual_time(clock, timeout, now)),
            FutexTimeout::Relative => Ok(now.saturating_add(timeout)),
        }
    })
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
    let [.., address, code] = call.args;
    let wake_op = WakeOp::decode(int(code));

    let old = call.thread.int(address)?;
    let new = wake_op.apply_to(old)?;
    call.thread.write(address, &new.to_ne_bytes())?;
    wake_op.compare(old)
}

/// The fields in the last argument of `FUTEX_WAKE_OP`, from the highest bit down; see futex(2).
struct WakeOp {
    operation: i32,
    comparison: i32,
    operand: i32,
    compared: i32,
}

impl WakeOp {
    /// Unpacks the fields. The last two are signed and have 12 bits, so each is shifted to the top
    /// and back to extend its sign.
    fn decode(code: i32) -> Self {
        WakeOp {
            operation: code >> 28 & 0xf,
            comparison: code >> 24 & 0xf,
            operand: code << 8 >> 20,
            compared: code << 20 >> 20,
        }
    }

    /// Computes the futex word's new value.
    fn apply_to(&self, old: i32) -> Result<i32> {
        let mut operand = self.operand;
        if self.operation & libc::FUTEX_OP_OPARG_SHIFT != 0 {
            operand = 1_i32.wrapping_shl(operand.cast_unsigned());
        }
        match self.operation & !libc::FUTEX_OP_OPARG_SHIFT {
            libc::FUTEX_OP_SET => Ok(operand),
            libc::FUTEX_OP_ADD => Ok(old.wrapping_add(operand)),
            libc::FUTEX_OP_OR => Ok(old | operand),
            libc::FUTEX_OP_ANDN => Ok(old & !operand),
            libc::FUTEX_OP_XOR => Ok(old ^ operand),
            _ => Err(Errno::NOSYS),
        }
    }

    /// Whether the futex word's old value passes the comparison.
    fn compare(&self, old: i32) -> Result<bool> {
        match self.comparison {
            libc::FUTEX_OP_CMP_EQ => Ok(old == self.compared),
            libc::FUTEX_OP_CMP_NE => Ok(old != self.compared),
            libc::FUTEX_OP_CMP_LT => Ok(old < self.compared),
            libc::FUTEX_OP_CMP_LE => Ok(old <= self.compared),
            libc::FUTEX_OP_CMP_GT => Ok(old > self.compared),
            libc::FUTEX_OP_CMP_GE => Ok(old >= self.compared),
            _ => Err(Errno::NOSYS),
        }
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
