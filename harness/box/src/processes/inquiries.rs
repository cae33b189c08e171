//! Answers questions about the time, random bytes and the machine, the same way in every box.

use rustix::io::{Errno, Result};

use super::children::{ZERO_RUSAGE, family};
use crate::clocks::wall_clock::WallClock;
use crate::clocks::{MICROSECOND, MILLISECOND, NANOSECOND, SECOND, encode_duration};
use crate::kernel::size;
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::sandbox::facts::{HOST, MEMORY_BYTES, PROCESSORS, RELEASE};

/// The unit of `times`.
const TICK: u64 = 10 * MILLISECOND;
/// `getrandom` may return less than was asked for.
const RANDOM_BYTES_MAX: usize = 1 << 20;
/// The machine code of the instructions that read the cycle counter.
const RDTSC: &[u8] = &[0x0f, 0x31];
const RDTSCP: &[u8] = &[0x0f, 0x01, 0xf9];
/// The size of each field of a `struct utsname`.
const UNAME_FIELD_BYTES: usize = 65;

/// Answers the calls that tell the time from the virtual clock, for programs that bypass the vDSO.
pub(crate) fn time(machine: &mut Machine, call: &Call) -> Answer {
    let wall_clock = machine.process(call.process)?.wall_clock;
    let now = machine.clock.read();
    let time_of_day = wall_clock.reading(libc::CLOCK_REALTIME, now);

    match call.number {
        libc::SYS_clock_gettime => clock_gettime(machine, call, wall_clock, now),
        libc::SYS_clock_getres => answer_with_timespec(call, NANOSECOND),
        libc::SYS_gettimeofday => gettimeofday(call, time_of_day),
        libc::SYS_times => times(machine, call, now),
        libc::SYS_getrusage => getrusage(machine, call),
        // Only `time` is left, which both stores and returns the seconds.
        _ => {
            let seconds = time_of_day / SECOND;
            call.thread.write_words(call.args[0], &[seconds])?;
            Ok(Reply::Value(seconds.cast_signed()))
        }
    }
}

/// Answers `clock_gettime` with the virtual time of the clock that it names.
fn clock_gettime(machine: &Machine, call: &Call, wall_clock: WallClock, now: u64) -> Answer {
    let [process_time, thread_time] = machine.clock.processor_times();
    let nanos = match call.int(0) {
        libc::CLOCK_PROCESS_CPUTIME_ID => process_time,
        libc::CLOCK_THREAD_CPUTIME_ID => thread_time,
        // A negative clock names the process or thread whose time it counts.
        clock @ ..0 => processor_time(machine, call, clock).ok_or(Errno::INVAL)?,
        clock => wall_clock.reading(clock, now),
    };
    answer_with_timespec(call, nanos)
}

/// Stores `nanos` in the `timespec` of a call to `clock_gettime` or `clock_getres`.
fn answer_with_timespec(call: &Call, nanos: u64) -> Answer {
    let timespec = encode_duration(nanos, NANOSECOND);
    call.thread.write_words(call.args[1], &timespec)?;
    Reply::DONE
}

/// Answers `gettimeofday` with these nanoseconds since the epoch.
fn gettimeofday(call: &Call, time_of_day: u64) -> Answer {
    let timeval = encode_duration(time_of_day, MICROSECOND);
    call.thread.write_words(call.args[0], &timeval)?;
    Reply::DONE
}

/// Answers `times`. All processor time counts as user time.
fn times(machine: &Machine, call: &Call, now: u64) -> Answer {
    let [process_time, _] = machine.clock.processor_times();
    let user_ticks = process_time / TICK;
    call.thread
        .write_words(call.args[0], &[user_ticks, 0, 0, 0])?;
    Ok(Reply::Value((now / TICK).cast_signed()))
}

/// Answers `getrusage`. All processor time counts as user time.
fn getrusage(machine: &Machine, call: &Call) -> Answer {
    let [process_time, thread_time] = machine.clock.processor_times();
    let user_time = match call.int(0) {
        libc::RUSAGE_SELF => process_time,
        libc::RUSAGE_THREAD => thread_time,
        _ => 0,
    };
    // A `struct rusage` begins with the user time. All else stays zero.
    let mut usage = ZERO_RUSAGE;
    usage[..2].copy_from_slice(&encode_duration(user_time, MICROSECOND));
    call.thread.write_words(call.args[1], &usage)?;
    Reply::DONE
}

/// Reads a clock from `clock_getcpuclockid` or `pthread_getcpuclockid`. It holds the complement of
/// its owner's number above three bits, of which the highest marks a thread.
fn processor_time(machine: &Machine, call: &Call, clock: i32) -> Option<u64> {
    let owner = Tracee(!(clock >> 3));
    let [of_process, of_thread] = machine.clock.processor_times();
    let is_own = owner == Tracee(0);
    let is_thread_clock = clock & 4 != 0;
    if is_thread_clock {
        if is_own || owner == call.thread {
            return Some(of_thread);
        }
        return machine.threads.get(&owner).map(|thread| thread.busy);
    }
    if is_own || owner == call.process {
        return Some(of_process);
    }
    machine.processes.get(&owner).map(|process| process.busy)
}

/// Answers `rdtsc` or `rdtscp`, if that is what the thread has faulted on.
pub(crate) fn emulate_rdtsc(machine: &Machine, thread: Tracee) -> Result<bool> {
    let mut registers = thread.registers()?;
    let code = thread.read(registers.rip, RDTSCP.len()).unwrap_or_default();
    if code.starts_with(RDTSC) {
        registers.rip += RDTSC.len() as u64;
    } else if code == RDTSCP {
        registers.rip += RDTSCP.len() as u64;
        // `rdtscp` also returns the processor's number, which is always 0 here.
        registers.rcx = 0;
    } else {
        return Ok(false);
    }
    let cycles = machine.clock.read();
    registers.rax = cycles & u64::from(u32::MAX);
    registers.rdx = cycles >> u32::BITS;
    thread.set_registers(&registers).map(|()| true)
}

/// Skews the time of day of a process and its descendants, and answers with their number.
pub(crate) fn skew_wall_clock(
    machine: &mut Machine,
    process: Tracee,
    jump_ms: i64,
    drift_ppm: i64,
) -> Answer {
    let wall_clock = WallClock {
        jump_ms,
        drift_ppm,
        since: machine.clock.now(),
    };
    let family = family(machine, process);
    for member in &family {
        machine.process(*member)?.wall_clock = wall_clock;
    }
    match family.len() {
        0 => Err(Errno::SRCH),
        count => Reply::count(count),
    }
}

pub(crate) fn getrandom(machine: &mut Machine, call: &Call) -> Answer {
    let bytes = machine.random(call.thread, size(call.args[1]).min(RANDOM_BYTES_MAX))?;
    call.thread.write(call.args[0], &bytes)?;
    Reply::count(bytes.len())
}

pub(crate) fn uname(call: &Call) -> Answer {
    let fields = ["Linux", HOST, RELEASE, "#1", "x86_64", "(none)"];
    let padded = fields
        .map(|field| format!("{field:\0<UNAME_FIELD_BYTES$}"))
        .concat();
    call.thread
        .write(call.args[0], padded.as_bytes())
        .and(Reply::DONE)
}

pub(crate) fn sysinfo(machine: &Machine, call: &Call) -> Answer {
    // The fields of `struct sysinfo`: uptime, three load averages, total and free memory, and near
    // the end a process count of 1 and a memory unit of 1 byte.
    let uptime = machine.clock.now() / SECOND;
    let memory = MEMORY_BYTES;
    let info = [uptime, 0, 0, 0, memory, memory, 0, 0, 0, 0, 1, 0, 0, 1];
    call.thread
        .write_words(call.args[0], &info)
        .and(Reply::DONE)
}

pub(crate) fn sched_getaffinity(call: &Call) -> Answer {
    if call.int(1) < 8 {
        return Err(Errno::INVAL);
    }
    call.thread
        .write_words(call.args[2], &[(1 << PROCESSORS) - 1])
        .and(Reply::count(8))
}

/// Moves no thread, but notes a mask that leaves fewer than two of the box's processors.
pub(crate) fn sched_setaffinity(machine: &mut Machine, call: &Call) -> Answer {
    if let Ok(mask) = call.thread.read(call.args[2], 1)
        && (mask[0] & ((1 << PROCESSORS) - 1)).count_ones() < 2
    {
        let host = machine.thread(call.thread)?.host;
        machine.pinning_hosts.insert(host);
    }
    Reply::DONE
}

pub(crate) fn getcpu(call: &Call) -> Answer {
    let mut asked = call.args[..2].iter().filter(|address| **address != 0);
    asked
        .try_for_each(|address| call.thread.write(*address, &[0; 4]))
        .and(Reply::DONE)
}
