//! `epoll_wait`, `poll` and `select`, answered from copies of the descriptors.

use std::collections::BTreeSet;
use std::mem::MaybeUninit;
use std::rc::Rc;

use libc::{SYS_epoll_pwait2, SYS_epoll_wait, SYS_poll, SYS_select};
use rustix::event::{PollFd, PollFlags, Timespec, epoll};
use rustix::io::{Errno, Result};

use super::interests::{self, Interest};
use super::locks::next_try;
use crate::clocks::{MICROSECOND, MILLISECOND, NANOSECOND, NEVER, encode_duration, read_duration};
use crate::kernel::{int, size};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, OnSignal, Reply, Wait};
use crate::machine::descriptor::{Descriptor, FileId, poll_now};

/// The most descriptors that `poll` and `select` handle. No process in the box can have more open.
const DESCRIPTORS_MAX: usize = 4096;

/// The most events that one `epoll_wait` returns, even if the caller has room for more.
const EVENTS_MAX: usize = 256;
/// The size of a `struct epoll_event`.
const EVENT_BYTES: usize = 12;
/// The null address, with which a call keeps its thread's signal mask.
const NO_SIGNAL_MASK: u64 = 0;

/// The events that a program gets without asking for them.
const ALWAYS_REPORTED: PollFlags = PollFlags::HUP.union(PollFlags::ERR);

type Watched = Vec<(Rc<Descriptor>, PollFlags)>;

/// Gives the events that a program is to see of a file for which the kernel reports a hang-up.
pub(crate) type Translate<'a> = &'a mut dyn FnMut(FileId, PollFlags) -> PollFlags;

/// Answers `epoll_wait` and its variants: returns the ready events, or has the thread wait in
/// virtual time. `translate` turns the hang-up of a Unix socket into the events of the TCP socket
/// that it stands for.
pub(crate) fn epoll_wait(
    machine: &mut Machine,
    call: &mut Call,
    translate: Translate<'_>,
) -> Answer {
    const TIMEOUT_ARG: usize = 3;

    let [epoll_fd, events_at, max_events, _, signal_mask_at, _] = call.args;
    let max_events = match usize::try_from(int(max_events)) {
        Ok(max_events @ 1..) => max_events.min(EVENTS_MAX),
        _ => return Err(Errno::INVAL),
    };
    let deadline = match call.number {
        SYS_epoll_pwait2 => deadline_from_duration_arg(machine, call, TIMEOUT_ARG, NANOSECOND)?,
        _ => deadline_from_millis_arg(machine, call, TIMEOUT_ARG)?,
    };
    let file = machine.descriptor(call, int(epoll_fd))?;

    let EpollEvents {
        bytes,
        has_hidden_events,
    } = collect_epoll_events(machine, call, &file, max_events, translate)?;

    if bytes.is_empty() && machine.clock.now() < deadline {
        let signal_mask = match call.number {
            SYS_epoll_wait => NO_SIGNAL_MASK,
            _ => signal_mask_at,
        };
        // A hidden event would wake the thread again and again, so in that case retry on a timer.
        return if has_hidden_events {
            wait(Vec::new(), deadline.min(next_try(machine)), signal_mask)
        } else {
            wait(vec![(file, PollFlags::IN)], deadline, signal_mask)
        };
    }

    call.thread.write(events_at, &bytes)?;
    Reply::count(bytes.len() / EVENT_BYTES)
}

/// The events that are ready in an epoll.
struct EpollEvents {
    /// The events for the program, as an array of `struct epoll_event`.
    bytes: Vec<u8>,
    /// Whether the kernel has also reported events that the program would not get outside the box.
    has_hidden_events: bool,
}

/// Polls an epoll without blocking, and encodes the ready events for the program. Events that only
/// the box's emulation of a descriptor causes are hidden.
fn collect_epoll_events(
    machine: &mut Machine,
    call: &Call,
    epoll_file: &Descriptor,
    max_events: usize,
    translate: Translate<'_>,
) -> Result<EpollEvents> {
    let mut buffer = [MaybeUninit::uninit(); EVENTS_MAX];
    let mut bytes = Vec::new();
    let mut hidden = BTreeSet::new();
    let mut cached_fdinfo = None;

    loop {
        let (events, _) = epoll::wait(
            epoll_file,
            &mut buffer[..max_events],
            Some(&Timespec::default()),
        )?;
        let hidden_before = hidden.len();
        for event in events.iter().copied() {
            let epoll::Event { data, .. } = event;
            let flags = visible_flags(
                machine,
                call,
                event,
                epoll_file,
                &mut cached_fdinfo,
                translate,
            );
            if flags.is_empty() {
                hidden.insert(data.u64());
            } else {
                bytes.extend(u32::from(flags.bits()).to_ne_bytes());
                bytes.extend(data.u64().to_ne_bytes());
            }
        }

        // If hidden events have filled the whole buffer, another poll returns the other events.
        let is_full_of_hidden = bytes.is_empty() && events.len() >= max_events;
        let may_find_more = is_full_of_hidden && hidden.len() > hidden_before;
        if !may_find_more {
            return Ok(EpollEvents {
                bytes,
                has_hidden_events: !hidden.is_empty(),
            });
        }
    }
}

/// Returns the flags that an epoll event would have outside the box, where no descriptor is
/// emulated. The epoll's `fdinfo` tells which descriptors are registered with the event's data.
fn visible_flags(
    machine: &mut Machine,
    call: &Call,
    event: epoll::Event,
    epoll_file: &Descriptor,
    cached_fdinfo: &mut Option<String>,
    translate: Translate<'_>,
) -> PollFlags {
    let epoll::Event { flags, data } = event;
    let flags = PollFlags::from_bits_retain(u16::try_from(flags.bits()).unwrap_or(0));

    // TCP is emulated by Unix sockets, which hang up earlier. A hang-up with an error is a reset,
    // which both report alike.
    if flags.contains(PollFlags::HUP) && !flags.contains(PollFlags::ERR) {
        let fdinfo = cached_fdinfo.get_or_insert_with(|| epoll_file.info());
        let registered = interests::with_data(fdinfo, data.u64());
        return hung_up(machine, call, registered)
            .into_iter()
            .map(|interest| translate(interest.file, flags) & (interest.events | ALWAYS_REPORTED))
            .reduce(PollFlags::union)
            .unwrap_or(flags);
    }

    // A signalfd or a timerfd is never writable, but the eventfd in its place is.
    if flags.contains(PollFlags::OUT) && has_unwritable(machine, call) {
        let fdinfo = cached_fdinfo.get_or_insert_with(|| epoll_file.info());
        if let [interest] = interests::with_data(fdinfo, data.u64())[..] {
            return flags & possible_events(machine, call, interest.number);
        }
    }
    flags
}

/// Which of the files that are registered with an epoll event's user data may have caused its
/// hang-up.
fn hung_up(machine: &mut Machine, call: &Call, mut interests: Vec<Interest>) -> Vec<Interest> {
    if interests.len() > 1 {
        interests.retain(|interest| {
            let file = machine.descriptor(call, interest.number);
            let events = file.and_then(|file| file.events(PollFlags::empty()));
            events.is_ok_and(|events| events.contains(PollFlags::HUP))
        });
    }
    interests
}

/// Whether the caller has a descriptor that [`possible_events`] restricts.
fn has_unwritable(machine: &Machine, call: &Call) -> bool {
    machine.read_only_descriptors(call).next().is_some()
}

/// The events that the caller's descriptor can have on Linux.
fn possible_events(machine: &Machine, call: &Call, number: i32) -> PollFlags {
    if machine.is_read_only(call, number) {
        !(PollFlags::OUT | PollFlags::WRNORM)
    } else {
        PollFlags::all()
    }
}

/// Answers `poll` and `ppoll`: returns the ready descriptors, or has the thread wait in virtual
/// time.
pub(crate) fn poll(machine: &mut Machine, call: &mut Call, translate: Translate<'_>) -> Answer {
    const TIMEOUT_ARG: usize = 2;

    let [entries_at, count, _, signal_mask_at, ..] = call.args;
    let count = size(count);
    if count > DESCRIPTORS_MAX {
        return Err(Errno::INVAL);
    }
    let mut bytes = call.thread.read(entries_at, pollfd::BYTES * count)?;
    let (deadline, signal_mask) = match call.number {
        SYS_poll => (
            deadline_from_millis_arg(machine, call, TIMEOUT_ARG)?,
            NO_SIGNAL_MASK,
        ),
        _ => (
            deadline_from_duration_arg(machine, call, TIMEOUT_ARG, NANOSECOND)?,
            signal_mask_at,
        ),
    };

    // Look up the supervisor's copy of each descriptor.
    let (entries, _) = bytes.as_chunks_mut::<{ pollfd::BYTES }>();
    let mut watched = Vec::new();
    let mut entry_indexes = Vec::new();
    for (index, entry) in entries.iter_mut().enumerate() {
        let fd = pollfd::fd(entry);
        pollfd::set_revents(entry, PollFlags::empty());
        match machine.descriptor(call, fd) {
            Ok(file) => {
                let requested = pollfd::events(entry) & possible_events(machine, call, fd);
                watched.push((file, requested));
                entry_indexes.push(index);
            }
            // `poll` ignores a negative descriptor.
            Err(_) if fd < 0 => {}
            Err(_) => pollfd::set_revents(entry, PollFlags::NVAL),
        }
    }

    // A Unix socket hangs up earlier than the TCP socket that it stands for, so a hang-up is
    // translated.
    let kernel_events = ready_events(&watched)?;
    for ((index, revents), (file, requested)) in
        entry_indexes.into_iter().zip(&kernel_events).zip(&watched)
    {
        let visible = if revents.contains(PollFlags::HUP) {
            translate(file.id(), *revents) & (*requested | ALWAYS_REPORTED)
        } else {
            *revents
        };
        pollfd::set_revents(&mut entries[index], visible);
    }

    let ready = entries
        .iter()
        .filter(|entry| pollfd::has_revents(entry))
        .count();
    if ready == 0 && machine.clock.now() < deadline {
        // A hang-up that is hidden from the program would wake it again and again, so in that case
        // retry on a timer.
        return if kernel_events.iter().all(PollFlags::is_empty) {
            wait(watched, deadline, signal_mask)
        } else {
            wait(Vec::new(), deadline.min(next_try(machine)), signal_mask)
        };
    }

    call.thread.write(entries_at, &bytes)?;
    Reply::count(ready)
}

/// Answers `select` and `pselect6`: returns the ready descriptors, or has the thread wait in
/// virtual time.
pub(crate) fn select(machine: &mut Machine, call: &mut Call) -> Answer {
    const TIMEOUT_ARG: usize = 4;

    let [count, set_addresses @ .., timeout_at, mask_pointer_at] = call.args;
    let count = usize::try_from(int(count))
        .map_err(|_| Errno::INVAL)?
        .min(DESCRIPTORS_MAX);
    // `pselect6` counts in nanoseconds, and may point to the address of a signal mask.
    let (unit, signal_mask) = if call.number == SYS_select {
        (MICROSECOND, NO_SIGNAL_MASK)
    } else if mask_pointer_at == 0 {
        (NANOSECOND, NO_SIGNAL_MASK)
    } else {
        let [signal_mask] = call.thread.read_words(mask_pointer_at)?;
        (NANOSECOND, signal_mask)
    };
    let deadline = deadline_from_duration_arg(machine, call, TIMEOUT_ARG, unit)?;

    // The event that each of the three sets polls for, and those that also count; see fs/select.c.
    let events_by_set = [
        (PollFlags::IN, PollFlags::HUP | PollFlags::ERR),
        (PollFlags::OUT, PollFlags::ERR),
        (PollFlags::PRI, PollFlags::empty()),
    ];

    // Each set has a bit for each descriptor. Its answer keeps the bits of those that are ready.
    let mut watched = Vec::new();
    let mut result_sets = Vec::new();
    let mut ready = 0;
    for (address, (requested, also_reported)) in set_addresses.iter().zip(events_by_set) {
        if *address == 0 {
            continue;
        }
        let mut set = call.thread.read(*address, count.div_ceil(8))?;
        for fd in 0..count {
            let byte = &mut set[fd / 8];
            let bit = 1 << (fd % 8);
            if *byte & bit == 0 {
                continue;
            }

            let fd = int(fd as u64);
            let file = machine.descriptor(call, fd)?;
            let polled = vec![(file, requested & possible_events(machine, call, fd))];
            let found = ready_events(&polled)?[0];
            if found.intersects(requested | also_reported) {
                ready += 1;
                continue;
            }

            *byte &= !bit;
            // Do not wait on a descriptor with a hang-up that `select` does not report here, since
            // it would wake the thread again and again.
            if found.is_empty() {
                watched.extend(polled);
            }
        }
        result_sets.push((*address, set));
    }

    // Linux writes the remaining time back into the timeout.
    let time_left = deadline.saturating_sub(machine.clock.now());
    call.thread
        .write_words(timeout_at, &encode_duration(time_left, unit))?;
    if ready == 0 && time_left > 0 {
        return wait(watched, deadline, signal_mask);
    }

    for (address, set) in result_sets {
        call.thread.write(address, &set)?;
    }
    Reply::count(ready)
}

fn ready_events(watched: &Watched) -> Result<Vec<PollFlags>> {
    let mut all = Vec::from_iter(
        watched
            .iter()
            .map(|(file, asked)| PollFd::new(file, *asked)),
    );
    poll_now(&mut all)?;
    Ok(all.iter().map(PollFd::revents).collect())
}

fn wait(watched: Watched, until: u64, mask: u64) -> Answer {
    let on_signal = match mask {
        NO_SIGNAL_MASK => OnSignal::Fail,
        mask => OnSignal::FailUnderMask(mask),
    };
    Wait::until(Cause::Descriptors(watched), until, on_signal)
}

/// The deadline of a call whose argument `index` is a timeout in milliseconds, or negative for
/// none.
fn deadline_from_millis_arg(machine: &Machine, call: &mut Call, index: usize) -> Result<u64> {
    // Go rounds a timeout down to milliseconds, wakes too early, and waits again. With `is_lean`,
    // an extra millisecond saves that second wait.
    let is_late =
        |span| machine.behaviours.is_lean && call.number == libc::SYS_epoll_pwait && span > 1;
    let slack = u64::from(is_late(call.int(index)));
    let after = |span: u64| machine.clock.now() + (span + slack) * MILLISECOND;
    call.deadline(|call| Ok(u64::try_from(call.int(index)).map_or(NEVER, after)))
}

/// The deadline of a call whose argument points to a span, or is null.
pub(super) fn deadline_from_duration_arg(
    machine: &Machine,
    call: &mut Call,
    index: usize,
    unit: u64,
) -> Result<u64> {
    call.deadline(|call| match call.args[index] {
        0 => Ok(NEVER),
        at => Ok(read_duration(call.thread, at, unit)?.saturating_add(machine.clock.now())),
    })
}

/// Accesses the fields in the bytes of a `struct pollfd`.
mod pollfd {
    use rustix::event::PollFlags;

    pub(super) const BYTES: usize = size_of::<libc::pollfd>();
    const REVENTS_AT: usize = std::mem::offset_of!(libc::pollfd, revents);

    pub(super) fn fd(entry: &[u8; BYTES]) -> i32 {
        let [fd @ .., _, _, _, _] = *entry;
        i32::from_ne_bytes(fd)
    }

    pub(super) fn events(entry: &[u8; BYTES]) -> PollFlags {
        let [_, _, _, _, events @ .., _, _] = *entry;
        PollFlags::from_bits_retain(u16::from_ne_bytes(events))
    }

    pub(super) fn has_revents(entry: &[u8; BYTES]) -> bool {
        entry[REVENTS_AT..] != [0, 0]
    }

    pub(super) fn set_revents(entry: &mut [u8; BYTES], revents: PollFlags) {
        entry[REVENTS_AT..].copy_from_slice(&revents.bits().to_ne_bytes());
    }
}
