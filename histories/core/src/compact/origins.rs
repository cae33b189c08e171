//! Where the events of a history stood in its file, and when they were.

use std::ops::Range;

use crate::compact::runs::Runs;
use crate::operations::history::Origin;

/// The [`Origin`]s of the calls and ends of operations.
///
/// The events of a file are numbered from 0. Most files have one event a line and count their
/// `index` up with them, so lines and indices are kept as their distance from that number, where
/// it changes.
#[derive(Clone, Debug, Default)]
pub struct Origins {
    line_ahead: Runs<u32>,
    index_ahead: Runs<u64>,
    is_timed: Runs<bool>,
    call: Vec<u32>,
    call_time: Vec<u64>,
    end: Vec<u32>,
    end_time: Vec<u64>,
}

/// The event number that stands for a missing completion.
const NONE: u32 = u32::MAX;

impl Origins {
    /// Records the origin of an event. Events must come in the order of their numbers.
    pub fn event(&mut self, number: u32, origin: Origin) {
        let index_ahead = origin.index.wrapping_sub(u64::from(number));
        self.line_ahead
            .push(number, origin.line.wrapping_sub(number));
        self.index_ahead.push(number, index_ahead);
        self.is_timed.push(number, origin.time.is_some());
    }

    /// Adds an operation whose call is this event.
    pub fn call(&mut self, event: u32, time: Option<u64>) {
        self.call.push(event);
        self.call_time.push(time.unwrap_or(0));
        self.end.push(NONE);
        self.end_time.push(0);
    }

    /// Records this event as the completion of an operation.
    pub fn end(&mut self, operation: usize, event: u32, time: Option<u64>) {
        self.end[operation] = event;
        self.end_time[operation] = time.unwrap_or(0);
    }

    /// Where an operation was called.
    pub(crate) fn of_call(&self, operation: usize) -> Origin {
        self.of(self.call[operation], self.call_time[operation])
    }

    /// Where an operation ended, if it did.
    pub(crate) fn of_end(&self, operation: usize) -> Option<Origin> {
        let event = self.end[operation];
        (event != NONE).then(|| self.of(event, self.end_time[operation]))
    }

    /// The index of an operation's call.
    pub(crate) fn index(&self, operation: usize) -> u64 {
        self.index_of(self.call[operation])
    }

    /// The line of an operation's call.
    pub fn line(&self, operation: usize) -> u32 {
        self.line_of(self.call[operation])
    }

    /// The line of an event.
    pub fn line_of(&self, event: u32) -> u32 {
        event.wrapping_add(self.line_ahead.get(event))
    }

    /// Splits the events into ranges with consecutive indices. Each comes with its first index.
    pub fn index_runs(&self, events: u32) -> impl Iterator<Item = (Range<u32>, u64)> + '_ {
        let runs = self.index_ahead.below(events);
        runs.map(|(events, ahead)| {
            let first_index = u64::from(events.start).wrapping_add(ahead);
            (events, first_index)
        })
    }

    /// The least time of all events; 0 if one has none.
    pub(crate) fn earliest(&self) -> u64 {
        let ends = self.end.iter().zip(&self.end_time);
        let ends = ends.filter_map(|(event, time)| (*event != NONE).then_some(time));
        self.call_time
            .iter()
            .chain(ends)
            .copied()
            .min()
            .unwrap_or(0)
    }

    pub(crate) fn count_time_from(&mut self, zero: u64) {
        for time in self.call_time.iter_mut().chain(&mut self.end_time) {
            *time = time.saturating_sub(zero);
        }
    }

    /// Every event's index is its number from now on.
    pub fn renumber(&mut self) {
        self.index_ahead = Runs::default();
    }

    fn index_of(&self, event: u32) -> u64 {
        u64::from(event).wrapping_add(self.index_ahead.get(event))
    }

    fn of(&self, event: u32, time: u64) -> Origin {
        Origin {
            index: self.index_of(event),
            time: self.is_timed.get(event).then_some(time),
            line: self.line_of(event),
        }
    }
}
