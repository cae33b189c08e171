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
    let [epoll_fd, events_at, max_events, ..] = call.args;
    let max_events = match usize::try_from(int(max_events)) {
        Ok(max_events @ 1..) => max_events.min(EVENTS_MAX),
        _ => return Err(Errno::INVAL),
    };
    let deadline = epoll_deadline(machine, call)?;
    let file = machine.descriptor(call, int(epoll_fd))?;

    let events = collect_epoll_events(machine, call, &file, max_events, translate)?;
    if events.bytes.is_empty() && machine.clock.now() < deadline {
        return if events.hidden.is_empty() {
            wait(vec![(file, PollFlags::IN)], deadline, signal_mask_arg(call))
        } else {
            retry_on_timer(machine, call, deadline)
        };
    }

    call.thread.write(events_at, &events.bytes)?;
    Reply::count(events.bytes.len() / EVENT_BYTES)
}

/// The virtual time at which `epoll_wait` or one of its variants times out.
fn epoll_deadline(machine: &Machine, call: &mut Call) -> Result<u64> {
    const TIMEOUT_ARG: usize = 3;

    match call.number {
        SYS_epoll_pwait2 => deadline_from_duration_arg(machine, call, TIMEOUT_ARG, NANOSECOND),
        _ => deadline_from_millis_arg(machine, call, TIMEOUT_ARG),
    }
}

/// The address of the signal mask under which a variant of `poll` or `epoll_wait` waits.
fn signal_mask_arg(call: &Call) -> u64 {
    match call.number {
        SYS_poll | SYS_epoll_wait => NO_SIGNAL_MASK,
        libc::SYS_ppoll => call.args[3],
        _ => call.args[4],
    }
}

/// Has a `poll` or `epoll_wait` try again soon. If it waited for its descriptors, an event that is
/// hidden from the program would wake it again and again.
fn retry_on_timer(machine: &Machine, call: &Call, deadline: u64) -> Answer {
    let retry_at = deadline.min(next_try(machine));
    wait(Vec::new(), retry_at, signal_mask_arg(call))
}

/// The events that are ready in an epoll.
#[derive(Default)]
struct EpollEvents {
    /// The events for the program, as an array of `struct epoll_event`.
    bytes: Vec<u8>,
    /// The user data of the events that the program would not get outside the box.
    hidden: BTreeSet<u64>,
}

impl EpollEvents {
    /// Adds an event for the program, or counts it as hidden if it has no visible flags.
    fn add_or_hide(&mut self, event: epoll::Event, visible: PollFlags) {
        let epoll::Event { data, .. } = event;
        if visible.is_empty() {
            self.hidden.insert(data.u64());
        } else {
            self.bytes.extend(u32::from(visible.bits()).to_ne_bytes());
            self.bytes.extend(data.u64().to_ne_bytes());
        }
    }
}

/// Fetches the ready events of an epoll for a sandboxed program, without blocking. Events that are
/// only side effects of the sandbox's emulation are hidden from the program.
fn collect_epoll_events(
    machine: &mut Machine,
    call: &Call,
    epoll_file: &Descriptor,
    max_events: usize,
    translate: Translate<'_>,
) -> Result<EpollEvents> {
    let zero_timeout = Timespec::default();
    let mut buffer = [MaybeUninit::uninit(); EVENTS_MAX];
    let mut collected = EpollEvents::default();
    let mut cache = None;

    loop {
        let hidden_before = collected.hidden.len();
        let (batch, _) = epoll::wait(epoll_file, &mut buffer[..max_events], Some(&zero_timeout))?;
        for event in batch.iter().copied() {
            let flags = visible_flags(machine, call, event, epoll_file, &mut cache, translate);
            collected.add_or_hide(event, flags);
        }

        // A batch full of hidden events may have crowded out real ones, so fetch another.
        let is_full_of_hidden = collected.bytes.is_empty() && batch.len() >= max_events;
        let may_find_more = is_full_of_hidden && collected.hidden.len() > hidden_before;
        if !may_find_more {
            return Ok(collected);
        }
    }
}

/// Corrects the flags of an epoll event, so that a program cannot tell that some of its descriptors
/// are emulated by descriptors of another kind.
fn visible_flags(
    machine: &mut Machine,
    call: &Call,
    event: epoll::Event,
    epoll_file: &Descriptor,
    cached_fdinfo: &mut Option<String>,
    translate: Translate<'_>,
) -> PollFlags {
    let flags = poll_flags_of(event);

    // TCP is emulated by Unix sockets, which hang up earlier. A hang-up with an error is a reset,
    // which both report alike.
    if flags.contains(PollFlags::HUP) && !flags.contains(PollFlags::ERR) {
        let sources = possible_sources(event, epoll_file, cached_fdinfo);
        return hang_up_as_tcp(&hung_up(machine, call, sources), flags, translate);
    }

    // A signalfd or a timerfd is never writable, but the eventfd in its place is.
    if flags.contains(PollFlags::OUT) && has_unwritable(machine, call) {
        let sources = possible_sources(event, epoll_file, cached_fdinfo);
        if let [source] = sources[..] {
            return flags & possible_events(machine, call, source.number);
        }
    }
    flags
}

/// The flags of an epoll event, as `poll` would report them.
fn poll_flags_of(event: epoll::Event) -> PollFlags {
    let epoll::Event { flags, .. } = event;
    PollFlags::from_bits_retain(u16::try_from(flags.bits()).unwrap_or(0))
}

/// The descriptors that are registered with an event's user data, by the epoll's `fdinfo`.
fn possible_sources(
    event: epoll::Event,
    epoll_file: &Descriptor,
    cached_fdinfo: &mut Option<String>,
) -> Vec<Interest> {
    let epoll::Event { data, .. } = event;
    let fdinfo = cached_fdinfo.get_or_insert_with(|| epoll_file.info());
    interests::with_data(fdinfo, data.u64())
}

/// The events that TCP would report for these sockets, where the kernel reports a hang-up.
fn hang_up_as_tcp(sockets: &[Interest], flags: PollFlags, translate: Translate<'_>) -> PollFlags {
    sockets
        .iter()
        .map(|socket| translate(socket.file, flags) & (socket.events | ALWAYS_REPORTED))
        .reduce(PollFlags::union)
        .unwrap_or(flags)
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

/// Emulates `poll` and `ppoll` for a sandboxed program: returns the number of ready descriptors, or
/// has the thread wait in virtual time.
pub(crate) fn poll(machine: &mut Machine, call: &mut Call, translate: Translate<'_>) -> Answer {
    // Copy the array of `struct pollfd` out of the program's memory.
    let [array_address, count, ..] = call.args;
    let count = size(count);
    if count > DESCRIPTORS_MAX {
        return Err(Errno::INVAL);
    }
    let mut array = call.thread.read(array_address, pollfd::BYTES * count)?;
    let (entries, _) = array.as_chunks_mut::<{ pollfd::BYTES }>();
    let deadline = poll_deadline(machine, call)?;

    // Ask the kernel without blocking, and hide the events that only our emulation of TCP causes.
    let targets = PollTargets::look_up(machine, call, entries);
    let kernel_events = ready_events(&targets.watched)?;
    targets.store_visible_events(entries, &kernel_events, translate);

    let ready_count = count_ready_entries(entries);
    if ready_count > 0 || machine.clock.now() >= deadline {
        call.thread.write(array_address, &array)?;
        return Reply::count(ready_count);
    }

    // Nothing is ready, so wait. A hidden event would end that wait at once, so it needs a timer.
    if kernel_events.iter().all(PollFlags::is_empty) {
        wait(targets.watched, deadline, signal_mask_arg(call))
    } else {
        retry_on_timer(machine, call, deadline)
    }
}

/// The virtual time at which `poll` or `ppoll` times out.
fn poll_deadline(machine: &Machine, call: &mut Call) -> Result<u64> {
    const TIMEOUT_ARG: usize = 2;

    match call.number {
        SYS_poll => deadline_from_millis_arg(machine, call, TIMEOUT_ARG),
        _ => deadline_from_duration_arg(machine, call, TIMEOUT_ARG, NANOSECOND),
    }
}

/// Counts the entries of a `poll` that have events to report.
fn count_ready_entries(entries: &[PollEntry]) -> usize {
    entries
        .iter()
        .filter(|entry| pollfd::has_revents(entry))
        .count()
}

/// The bytes of a `struct pollfd`.
type PollEntry = [u8; pollfd::BYTES];

/// The open descriptors that a `poll` asks about.
#[derive(Default)]
struct PollTargets {
    watched: Watched,
    /// For each watched descriptor, the index of its entry in the program's array.
    entry_indexes: Vec<usize>,
}

impl PollTargets {
    /// Looks up the supervisor's copy of each entry's descriptor. Clears the entry's returned
    /// events, or sets them to `POLLNVAL` if the descriptor is not open.
    fn look_up(machine: &mut Machine, call: &Call, entries: &mut [PollEntry]) -> Self {
        let mut targets = PollTargets::default();
        for (index, entry) in entries.iter_mut().enumerate() {
            let fd = pollfd::fd(entry);
            pollfd::set_revents(entry, PollFlags::empty());
            match machine.descriptor(call, fd) {
                Ok(file) => {
                    let requested = pollfd::events(entry) & possible_events(machine, call, fd);
                    targets.watched.push((file, requested));
                    targets.entry_indexes.push(index);
                }
                // `poll` ignores a negative descriptor.
                Err(_) if fd < 0 => {}
                Err(_) => pollfd::set_revents(entry, PollFlags::NVAL),
            }
        }
        targets
    }

    /// Stores the kernel's events for each watched descriptor in its entry. A Unix socket hangs up
    /// earlier than the TCP socket that it stands for, so a hang-up is translated.
    fn store_visible_events(
        &self,
        entries: &mut [PollEntry],
        kernel_events: &[PollFlags],
        translate: Translate<'_>,
    ) {
        for (index, (file, requested)) in self.watched.iter().enumerate() {
            let mut events = kernel_events[index];
            if events.contains(PollFlags::HUP) {
                events = translate(file.id(), events) & (*requested | ALWAYS_REPORTED);
            }
            pollfd::set_revents(&mut entries[self.entry_indexes[index]], events);
        }
    }
}

/// Emulates `select` and `pselect6` for a sandboxed program: returns the number of ready
/// descriptors, or has the thread wait in virtual time.
pub(crate) fn select(machine: &mut Machine, call: &mut Call) -> Answer {
    const TIMEOUT_ARG: usize = 4;

    let fd_count = usize::try_from(call.int(0)).map_err(|_| Errno::INVAL)?;
    let signal_mask = select_signal_mask(call)?;
    let timeout_unit = match call.number {
        SYS_select => MICROSECOND,
        _ => NANOSECOND,
    };
    let deadline = deadline_from_duration_arg(machine, call, TIMEOUT_ARG, timeout_unit)?;

    let outcome = SelectOutcome::poll_sets(machine, call, fd_count.min(DESCRIPTORS_MAX))?;

    // Like Linux, write the remaining time back into the timeout.
    let time_left = deadline.saturating_sub(machine.clock.now());
    let timeout = encode_duration(time_left, timeout_unit);
    call.thread.write_words(call.args[TIMEOUT_ARG], &timeout)?;
    if outcome.ready_count == 0 && time_left > 0 {
        return wait(outcome.watched, deadline, signal_mask);
    }

    for (address, set) in &outcome.ready_sets {
        call.thread.write(*address, set)?;
    }
    Reply::count(outcome.ready_count)
}

/// The address of the signal mask to wait under. Only `pselect6` may point to such an address.
fn select_signal_mask(call: &Call) -> Result<u64> {
    let [.., mask_pointer_at] = call.args;
    if call.number == SYS_select || mask_pointer_at == 0 {
        return Ok(NO_SIGNAL_MASK);
    }
    let [signal_mask] = call.thread.read_words(mask_pointer_at)?;
    Ok(signal_mask)
}

/// The events that make a descriptor ready in one of the sets of `select`.
struct SelectEvents {
    requested: PollFlags,
    also_reported: PollFlags,
}

/// The events of the sets for reading, writing and exceptions; see fs/select.c.
const EVENTS_BY_SET: [SelectEvents; 3] = [
    SelectEvents {
        requested: PollFlags::IN,
        also_reported: PollFlags::HUP.union(PollFlags::ERR),
    },
    SelectEvents {
        requested: PollFlags::OUT,
        also_reported: PollFlags::ERR,
    },
    SelectEvents {
        requested: PollFlags::PRI,
        also_reported: PollFlags::empty(),
    },
];

/// What one try of a `select` has found.
#[derive(Default)]
struct SelectOutcome {
    ready_count: usize,
    /// The address of each set, and its bits for the descriptors that are ready.
    ready_sets: Vec<(u64, Vec<u8>)>,
    /// The descriptors to wait for if none is ready.
    watched: Watched,
}

impl SelectOutcome {
    /// Polls the descriptors below `fd_count` in each of the call's bit sets, without blocking.
    fn poll_sets(machine: &mut Machine, call: &Call, fd_count: usize) -> Result<Self> {
        let [_, set_addresses @ .., _, _] = call.args;
        let mut outcome = SelectOutcome::default();
        for (address, events) in set_addresses.into_iter().zip(&EVENTS_BY_SET) {
            if address == 0 {
                continue;
            }
            let mut set = call.thread.read(address, fd_count.div_ceil(8))?;
            for fd in 0..fd_count {
                let byte = &mut set[fd / 8];
                let bit = 1 << (fd % 8);
                if *byte & bit == 0 {
                    continue;
                }
                let is_ready = outcome.poll_descriptor(machine, call, int(fd as u64), events)?;
                if !is_ready {
                    *byte &= !bit;
                }
            }
            outcome.ready_sets.push((address, set));
        }
        Ok(outcome)
    }

    /// Polls one descriptor, records the result, and returns whether it is ready.
    fn poll_descriptor(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        fd: i32,
        events: &SelectEvents,
    ) -> Result<bool> {
        let file = machine.descriptor(call, fd)?;
        let polled = vec![(file, events.requested & possible_events(machine, call, fd))];
        let found = ready_events(&polled)?[0];
        if found.intersects(events.requested | events.also_reported) {
            self.ready_count += 1;
            return Ok(true);
        }

        // Do not wait on a descriptor with a hang-up that `select` does not report here, since it
        // would wake the thread again and again.
        if found.is_empty() {
            self.watched.extend(polled);
        }
        Ok(false)
    }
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
    let is_late = |span| machine.is_lean && call.number == libc::SYS_epoll_pwait && span > 1;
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
