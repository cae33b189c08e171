//! `epoll_wait`, `poll` and `select`, answered from copies of the descriptors.

use std::collections::BTreeSet;
use std::mem::MaybeUninit;
use std::rc::Rc;

use libc::{SYS_epoll_pwait2, SYS_epoll_wait, SYS_poll, SYS_select};
use rustix::event::{PollFd, PollFlags, Timespec, epoll};
use rustix::io::{Errno, Result};

use super::interests::{self, Interest};
use super::locks::next_try;
use crate::clocks::{MICROSECOND, MILLISECOND, NANOSECOND, NEVER, read_span, span_words};
use crate::kernel::size;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, OnSignal, Reply, Wait};
use crate::machine::descriptor::{Descriptor, FileId, poll_now};

/// The most descriptors that `poll` and `select` handle. No process in the box can have more open.
const DESCRIPTORS_MAX: usize = 4096;

/// The most events that one `epoll_wait` returns, even if the caller has room for more.
const EVENTS_MAX: usize = 256;
/// The size of a `struct epoll_event`.
const EVENT_BYTES: usize = 12;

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
    let max_events = match usize::try_from(call.int(2)) {
        Ok(max_events @ 1..) => max_events.min(EVENTS_MAX),
        _ => return Err(Errno::INVAL),
    };
    let deadline = match call.number {
        SYS_epoll_pwait2 => after_span(machine, call, 3, NANOSECOND)?,
        _ => after_milliseconds(machine, call, 3)?,
    };
    let file = machine.descriptor(call, call.int(0))?;

    // Poll the supervisor's copy of the epoll without blocking. Events that the program would not
    // get outside the box are hidden, and the others are encoded for it.
    let mut buffer = [MaybeUninit::uninit(); EVENTS_MAX];
    let mut bytes = Vec::new();
    let mut hidden = BTreeSet::new();
    let mut epoll_info = None;
    loop {
        let (events, _) =
            epoll::wait(&file, &mut buffer[..max_events], Some(&Timespec::default()))?;
        let hidden_before = hidden.len();
        for epoll::Event { flags, data } in events.iter().copied() {
            let mut flags = PollFlags::from_bits_retain(u16::try_from(flags.bits()).unwrap_or(0));
            // A Unix socket hangs up earlier than TCP, so translate a plain hang-up. One with an
            // error is a reset, which TCP reports alike.
            if flags & (PollFlags::HUP | PollFlags::ERR) == PollFlags::HUP {
                let epoll_info = epoll_info.get_or_insert_with(|| file.info());
                let hung_up = hung_up(machine, call, interests::with_data(epoll_info, data.u64()));
                let shown = hung_up.into_iter().map(|interest| {
                    translate(interest.file, flags) & (interest.events | ALWAYS_REPORTED)
                });
                flags = shown.reduce(PollFlags::union).unwrap_or(flags);
            } else if flags.contains(PollFlags::OUT) && has_unwritable(machine, call) {
                // A signalfd or a timerfd is never writable, but the eventfd in its place is.
                let epoll_info = epoll_info.get_or_insert_with(|| file.info());
                if let [interest] = interests::with_data(epoll_info, data.u64())[..] {
                    flags &= possible_events(machine, call, interest.number);
                }
            }

            if flags.is_empty() {
                hidden.insert(data.u64());
            } else {
                bytes.extend(u32::from(flags.bits()).to_ne_bytes());
                bytes.extend(data.u64().to_ne_bytes());
            }
        }

        // Poll again if suppressed hang-ups have filled the whole buffer. The kernel then returns
        // the other events.
        if !bytes.is_empty() || events.len() < max_events || hidden.len() == hidden_before {
            break;
        }
    }

    if bytes.is_empty() && machine.clock.now() < deadline {
        let signal_mask = match call.number {
            SYS_epoll_wait => 0,
            _ => call.args[4],
        };
        // A hidden event would wake the thread again and again, so in that case retry on a timer.
        return if hidden.is_empty() {
            wait(vec![(file, PollFlags::IN)], deadline, signal_mask)
        } else {
            wait(Vec::new(), deadline.min(next_try(machine)), signal_mask)
        };
    }

    call.thread.write(call.args[1], &bytes)?;
    Reply::count(bytes.len() / EVENT_BYTES)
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
    let count = size(call.args[1]);
    if count > DESCRIPTORS_MAX {
        return Err(Errno::INVAL);
    }
    let mut bytes = call.thread.read(call.args[0], 8 * count)?;
    let (deadline, signal_mask) = match call.number {
        SYS_poll => (after_milliseconds(machine, call, 2)?, 0),
        _ => (after_span(machine, call, 2, NANOSECOND)?, call.args[3]),
    };

    // `struct pollfd`: the descriptor, the events asked for, the events found.
    let (entries, _) = bytes.as_chunks_mut::<8>();
    let mut watched = Vec::new();
    let mut entry_indexes = Vec::new();
    for (index, entry) in entries.iter_mut().enumerate() {
        let [number @ .., asked_low, asked_high, _, _] = *entry;
        let number = i32::from_ne_bytes(number);
        let [_, _, _, _, _, _, found @ ..] = entry;
        *found = [0; 2];
        match machine.descriptor(call, number) {
            Ok(file) => {
                let asked =
                    PollFlags::from_bits_retain(u16::from_ne_bytes([asked_low, asked_high]));
                watched.push((file, asked & possible_events(machine, call, number)));
                entry_indexes.push(index);
            }
            // `poll` ignores a negative descriptor.
            Err(_) if number < 0 => {}
            Err(_) => *found = PollFlags::NVAL.bits().to_ne_bytes(),
        }
    }

    // A Unix socket hangs up earlier than the TCP socket that it stands for, so a hang-up is
    // translated.
    let all_found = events(&watched)?;
    for ((index, found), (file, asked)) in entry_indexes.into_iter().zip(&all_found).zip(&watched) {
        let shown = if found.contains(PollFlags::HUP) {
            translate(file.id(), *found) & (*asked | ALWAYS_REPORTED)
        } else {
            *found
        };
        entries[index][6..].copy_from_slice(&shown.bits().to_ne_bytes());
    }

    let ready = entries.iter().filter(|entry| entry[6..] != [0, 0]).count();
    if ready == 0 && machine.clock.now() < deadline {
        // A hang-up that is hidden from the program would wake it again and again, so in that case
        // retry on a timer.
        return if all_found.iter().all(PollFlags::is_empty) {
            wait(watched, deadline, signal_mask)
        } else {
            wait(Vec::new(), deadline.min(next_try(machine)), signal_mask)
        };
    }

    call.thread.write(call.args[0], &bytes)?;
    Reply::count(ready)
}

/// Answers `select` and `pselect6`: returns the ready descriptors, or has the thread wait in
/// virtual time.
pub(crate) fn select(machine: &mut Machine, call: &mut Call) -> Answer {
    let count = usize::try_from(call.int(0))
        .map_err(|_| Errno::INVAL)?
        .min(DESCRIPTORS_MAX);
    // `pselect6` counts in nanoseconds, and may point to the address of a signal mask.
    let (unit, signal_mask) = match (call.number, call.args[5]) {
        (SYS_select, _) => (MICROSECOND, 0),
        (_, 0) => (NANOSECOND, 0),
        (_, pair) => (NANOSECOND, call.thread.words::<1>(pair)?[0]),
    };
    let deadline = after_span(machine, call, 4, unit)?;

    // The event that each of the three sets polls for, and those that also count; see fs/select.c.
    let kinds = [
        (PollFlags::IN, PollFlags::HUP | PollFlags::ERR),
        (PollFlags::OUT, PollFlags::ERR),
        (PollFlags::PRI, PollFlags::empty()),
    ];

    // Each set has a bit for each descriptor. Its answer keeps the bits of those that are ready.
    let mut watched = Vec::new();
    let mut answers = Vec::new();
    let mut ready = 0;
    for (address, (asked, besides)) in call.args[1..4].iter().zip(kinds) {
        if *address == 0 {
            continue;
        }
        let mut set = call.thread.read(*address, count.div_ceil(8))?;
        for number in 0..count {
            let byte = &mut set[number / 8];
            let bit = 1 << (number % 8);
            if *byte & bit == 0 {
                continue;
            }

            let number = crate::kernel::int(number as u64);
            let file = machine.descriptor(call, number)?;
            let polled = vec![(file, asked & possible_events(machine, call, number))];
            let found = events(&polled)?[0];
            if found.intersects(asked | besides) {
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
        answers.push((*address, set));
    }

    // Linux writes the remaining time back into the timeout.
    let left = deadline.saturating_sub(machine.clock.now());
    call.thread.put(call.args[4], &span_words(left, unit))?;
    if ready == 0 && left > 0 {
        return wait(watched, deadline, signal_mask);
    }

    for (address, set) in answers {
        call.thread.write(address, &set)?;
    }
    Reply::count(ready)
}

fn events(watched: &Watched) -> Result<Vec<PollFlags>> {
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
        0 => OnSignal::Fail,
        mask => OnSignal::FailUnderMask(mask),
    };
    Wait::until(Cause::Descriptors(watched), until, on_signal)
}

/// The deadline of a call whose argument `index` is a timeout in milliseconds, or negative for
/// none.
fn after_milliseconds(machine: &Machine, call: &mut Call, index: usize) -> Result<u64> {
    // Go rounds a timeout down to milliseconds, wakes too early, and waits again. With `is_lean`,
    // an extra millisecond saves that second wait.
    let is_late =
        |span| machine.behaviours.is_lean && call.number == libc::SYS_epoll_pwait && span > 1;
    let slack = u64::from(is_late(call.int(index)));
    let after = |span: u64| machine.clock.now() + (span + slack) * MILLISECOND;
    call.deadline(|call| Ok(u64::try_from(call.int(index)).map_or(NEVER, after)))
}

/// The deadline of a call whose argument points to a span, or is null.
pub(super) fn after_span(
    machine: &Machine,
    call: &mut Call,
    index: usize,
    unit: u64,
) -> Result<u64> {
    call.deadline(|call| match call.args[index] {
        0 => Ok(NEVER),
        at => Ok(read_span(call.thread, at, unit)?.saturating_add(machine.clock.now())),
    })
}
