//! The operations of a foreign file, packed while the rest of it is read.
//!
//! The meaning of an event in such a file may depend on the file's last line. An [`Event`] takes
//! some three hundred bytes, so until then operations wait here, at some sixty bytes each.

mod coarse;
mod sequences;
mod tape;

use rustc_hash::FxHashMap;
use testimony_core::{Columns, Event, Kind, Place, Process, ReadError, index32};

use crate::reading::recording_builder::Latest;
pub(crate) use sequences::NAMELESS;
pub(crate) use tape::Names;
use tape::Tape;

/// An event, and where it stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LocatedEvent {
    pub(crate) event: Event,
    pub(crate) line: u32,
    pub(crate) columns: Columns,
    /// Whether the file gives the event an index.
    pub(crate) is_indexed: bool,
}

impl LocatedEvent {
    /// The place of a part, or of the event where that part is absent.
    pub(crate) fn place(&self, part: impl Fn(&Columns) -> u32) -> Place {
        let column = match part(&self.columns) {
            0 => self.columns.event,
            column => column,
        };
        let line = self.line;
        Place { line, column }
    }
}

/// A call and its completion. A nemesis's note has no call, and a call may never complete.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pair {
    pub(crate) call: Option<LocatedEvent>,
    pub(crate) end: Option<LocatedEvent>,
}

impl Pair {
    pub(crate) fn events(&self) -> impl Iterator<Item = &LocatedEvent> {
        self.call.iter().chain(&self.end)
    }

    pub(crate) fn events_mut(&mut self) -> impl Iterator<Item = &mut Event> {
        let both = self.call.iter_mut().chain(&mut self.end);
        both.map(|placed| &mut placed.event)
    }

    /// The call and the completion, if a client made the call.
    pub(crate) fn of_client(&self) -> Option<(&Event, Option<&Event>)> {
        let call = &self.call.as_ref()?.event;
        let end = self.end.as_ref().map(|end| &end.event);
        call.is_of_client().then_some((call, end))
    }
}

/// The call or the completion of a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PairEnd(u32);

impl PairEnd {
    pub(crate) fn call(pair: u32) -> Self {
        PairEnd(pair << 1)
    }

    pub(crate) fn completion(pair: u32) -> Self {
        PairEnd(pair << 1 | 1)
    }

    pub(crate) fn operation_id(self) -> u32 {
        self.0 >> 1
    }

    pub(crate) fn is_end(self) -> bool {
        self.0 & 1 == 1
    }
}

/// The fields of an operation that are needed to order its events. The others are serialized in the
/// [`Tape`].
#[derive(Clone, Copy, Debug, Default)]
struct Slot {
    times: [u64; 2],
    is_timed: [bool; 2],
    kinds: [Option<Kind>; 2],
    line: u32,
    process: u32,
    at: u32,
}

impl Slot {
    fn call_time(&self) -> Option<u64> {
        self.time(false)
    }

    fn end_time(&self) -> Option<u64> {
        self.time(true)
    }

    fn time(&self, is_end: bool) -> Option<u64> {
        let half = usize::from(is_end);
        self.is_timed[half].then_some(self.times[half])
    }
}

/// The facts about an event that are needed to compare the order of times with that of lines.
pub(crate) struct TimedEvent {
    /// The code of the event's process.
    pub(crate) process: u32,
    pub(crate) kind: Kind,
    pub(crate) time: u64,
    pub(crate) call_line: u32,
}

/// A file's operations in serialized form, and the order of their calls and completions.
#[derive(Default)]
pub(crate) struct Packed {
    slots: Vec<Slot>,
    pub(crate) steps: Vec<PairEnd>,
    tape: Tape,
    /// Every process, by its code.
    pub(crate) processes: Vec<Process>,
    codes: FxHashMap<Process, u32>,
}

impl Packed {
    /// How many pairs there are.
    pub(crate) fn len(&self) -> u32 {
        index32(self.slots.len())
    }

    /// How many bytes the packed events take; `None` if 32-bit offsets leave no room for more.
    pub(crate) fn bytes(&self) -> Option<u64> {
        let slot = size_of::<Slot>() + 2 * size_of::<PairEnd>();
        let has_room = self.tape.len() < 3 << 30 && self.slots.len() < 1 << 30;
        has_room.then(|| (self.slots.len() * slot + self.tape.len()) as u64)
    }

    /// The code of a process.
    pub(crate) fn code(&mut self, process: &Process) -> u32 {
        if let Some(code) = self.codes.get(process) {
            return *code;
        }
        let code = index32(self.processes.len());
        self.processes.push(process.clone());
        self.codes.insert(process.clone(), code);
        code
    }

    /// Gives the next pair its number, by the code of its process. It is [stored](Self::store)
    /// once it is complete.
    pub(crate) fn reserve(&mut self, process: u32) -> u32 {
        let slot = Slot::default();
        self.slots.push(Slot { process, ..slot });
        self.len() - 1
    }

    pub(crate) fn store(&mut self, number: u32, pair: &Pair) {
        let slot = &mut self.slots[number as usize];
        slot.at = index32(self.tape.len());
        slot.line = pair.events().next().map_or(0, |placed| placed.line);
        for (half, placed) in [&pair.call, &pair.end].into_iter().enumerate() {
            let Some(placed) = placed else { continue };
            slot.kinds[half] = Some(placed.event.kind);
            slot.is_timed[half] = placed.event.time.is_some();
            slot.times[half] = placed.event.time.unwrap_or(0);
            let call = if half == 1 { pair.call.as_ref() } else { None };
            self.tape.write(placed, call, slot.line);
        }
    }

    /// Unpacks the call and the completion of one operation.
    pub(crate) fn pair(&self, number: u32) -> Pair {
        self.pair_with(number, self.tape.names())
    }

    /// Copies of the texts that many events share, for one thread.
    pub(crate) fn copy_names(&self) -> Names {
        self.tape.names().copy(&self.processes)
    }

    /// Unpacks a pair, taking shared strings from `names`, which may be a thread's own copy.
    pub(crate) fn pair_with(&self, number: u32, names: &Names) -> Pair {
        let slot = &self.slots[number as usize];
        let mut cursor = self.tape.cursor(slot.at as usize, names);
        let code = slot.process as usize;
        let process = names.processes.get(code).unwrap_or(&self.processes[code]);
        let mut half = |is_end: bool, call: Option<&LocatedEvent>| {
            let kind = slot.kinds[usize::from(is_end)]?;
            Some(cursor.read(process.clone(), kind, slot.time(is_end), call, slot.line))
        };
        let mut pair = Pair {
            call: half(false, None),
            end: None,
        };
        pair.end = half(true, pair.call.as_ref());
        pair
    }

    pub(crate) fn event(&self, step: PairEnd) -> Option<LocatedEvent> {
        let Pair { call, end } = self.pair(step.operation_id());
        if step.is_end() { end } else { call }
    }

    fn slot(&self, step: PairEnd) -> &Slot {
        &self.slots[step.operation_id() as usize]
    }

    /// The line on which a pair begins.
    pub(crate) fn line(&self, number: u32) -> u32 {
        self.slots[number as usize].line
    }

    pub(crate) fn time(&self, step: PairEnd) -> Option<u64> {
        self.slot(step).time(step.is_end())
    }

    /// The code of the process and the kind of each event, in order.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = (u32, Kind)> {
        self.steps.iter().filter_map(|step| {
            let slot = self.slot(*step);
            Some((slot.process, slot.kinds[usize::from(step.is_end())]?))
        })
    }

    /// Takes `zero` off every time. Times below zero, and such a `zero`, have wrapped around.
    pub(crate) fn count_time_from(&mut self, zero: u64) {
        self.change_times(|time| time.wrapping_sub(zero));
    }

    pub(crate) fn change_times(&mut self, change: impl Fn(u64) -> u64) {
        for slot in &mut self.slots {
            for half in (0..2).filter(|half| slot.is_timed[*half]) {
                slot.times[half] = change(slot.times[half]);
            }
        }
    }

    /// The earliest and the latest time, where those that have wrapped around are below zero.
    pub(crate) fn time_range(&self) -> Option<(i64, i64)> {
        let times = self
            .slots
            .iter()
            .flat_map(|slot| [slot.call_time(), slot.end_time()])
            .flatten();
        let spans = times.map(|time| (time.cast_signed(), time.cast_signed()));
        spans.reduce(|(earliest, latest), (time, _)| (earliest.min(time), latest.max(time)))
    }

    /// Whether every event has a time and no process goes back in it, so that times can order the
    /// events. O(n).
    pub(crate) fn can_be_sorted(&self) -> bool {
        let mut latest = vec![0; self.processes.len()];
        self.steps.iter().all(|step| {
            let latest = &mut latest[self.slot(*step).process as usize];
            let time = self.time(*step);
            time.is_some_and(|time| std::mem::replace(latest, time) <= time)
        })
    }

    /// Orders the events by their times; equal times keep their order. O(n log n).
    pub(crate) fn sort_by_time(&mut self) {
        let mut steps = std::mem::take(&mut self.steps);
        steps.sort_by_key(|step| self.time(*step));
        self.steps = steps;
    }

    /// An error at the first time that is before an earlier one. O(n).
    pub(crate) fn refuse_backwards(&self) -> Result<(), ReadError> {
        let times = self.steps.iter().filter_map(|step| self.time(*step));
        if times.is_sorted() {
            return Ok(());
        }
        let mut latest = Latest::default();
        for placed in self.steps.iter().filter_map(|step| self.event(*step)) {
            let Some(time) = placed.event.time else {
                continue;
            };
            let watched = latest.watch(time, placed.line);
            watched.map_err(|backwards| backwards.at(placed.place(|columns| columns.event)))?;
        }
        Ok(())
    }

    /// The events that have a time and whose pair has a call, in order.
    pub(crate) fn timed(&self) -> impl Iterator<Item = TimedEvent> {
        self.steps.iter().filter_map(|step| {
            let slot = self.slot(*step);
            let kind = slot.kinds[0].and(slot.kinds[usize::from(step.is_end())])?;
            Some(TimedEvent {
                process: slot.process,
                kind,
                time: slot.time(step.is_end())?,
                call_line: slot.line,
            })
        })
    }
}
