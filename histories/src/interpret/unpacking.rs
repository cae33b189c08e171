//! The packed events of a foreign file, unpacked as our format has them.

use std::ops::Range;

use rustc_hash::FxHashMap;
use testimony_core::{Occurrences, ReadError, Recording, Warning};

use super::rules::Rules;
use crate::interpret::packed::{LocatedEvent, Names, Packed, Pair, PairEnd};

/// Packed events, and the rules that are applied to each pair of them.
#[derive(Default)]
pub(crate) struct Events {
    pub(super) packed: Packed,
    pub(super) rules: Rules,
    /// Whether indices repeat, so that every event gets its position instead.
    pub(super) renumbers: bool,
}

/// Counts the compare-and-sets that were read as plain failures, but may be mismatches.
#[derive(Clone, Copy, Default)]
pub(crate) struct UnclearFailures(Option<Occurrences>);

impl UnclearFailures {
    fn add_line(&mut self, line: u32) {
        self.add(UnclearFailures(Some(Occurrences { line, times: 1 })));
    }

    pub(crate) fn add(&mut self, more: UnclearFailures) {
        if let UnclearFailures(Some(Occurrences { line, times })) = more {
            let total = self.0.get_or_insert(Occurrences { line, times: 0 });
            total.line = line.min(total.line);
            total.times += times;
        }
    }

    pub(crate) fn warning(self) -> Option<Warning> {
        self.0
            .map(|Occurrences { line, times }| Warning::SilentCas { line, times })
    }
}

/// Unpacks events on one thread.
pub(crate) struct Unpacker<'a> {
    events: &'a Events,
    names: Names,
}

impl Events {
    /// How many events there are.
    pub(crate) fn len(&self) -> usize {
        self.packed.steps.len()
    }

    /// Splits the positions of all events into ranges of at most `size`.
    pub(crate) fn ranges(&self, size: usize) -> impl Iterator<Item = Range<usize>> + Send {
        let starts = (0..self.len()).step_by(size);
        starts.map(move |start| start..self.len().min(start + size))
    }

    /// The events at `positions`, each as a reference to the call or the end of an operation.
    fn encoded(&self, positions: Range<usize>) -> &[PairEnd] {
        &self.packed.steps[positions]
    }

    pub(crate) fn unpacker(&self) -> Unpacker<'_> {
        let names = self.packed.copy_names();
        Unpacker {
            events: self,
            names,
        }
    }

    /// Adds the events that `keeps` asks for to a recording.
    pub(super) fn unpack(
        self,
        into: &mut Recording,
        keeps: &dyn Fn(&LocatedEvent) -> bool,
    ) -> Result<(), ReadError> {
        let silent = self.unpacker().for_each_event(0..self.len(), |_, placed| {
            if keeps(placed) {
                into.events.push(placed.event.clone());
                into.lines.push(placed.line);
                into.columns.push(placed.columns);
            }
        })?;
        into.warnings.extend(silent.warning());
        Ok(())
    }

    /// The index and the line of each event, in order.
    pub(super) fn indices(&self) -> impl Iterator<Item = (u64, u32)> {
        (0..)
            .zip(&self.packed.steps)
            .filter_map(|(position, step)| {
                let placed = self.packed.event(*step)?;
                let is_own = placed.is_indexed && !self.renumbers;
                Some((
                    if is_own { placed.event.index } else { position },
                    placed.line,
                ))
            })
    }
}

impl Unpacker<'_> {
    /// Decodes the events at `positions`, and calls `visit` on each in order. Returns a count of
    /// the compare-and-sets that failed for an unclear reason, so that the user can be warned.
    ///
    /// An operation has two events, its call and its end, which can only be decoded together.
    /// So the end is decoded at the call's position, and waits until its own position comes.
    pub(crate) fn for_each_event(
        &self,
        positions: Range<usize>,
        mut visit: impl FnMut(usize, &LocatedEvent),
    ) -> Result<UnclearFailures, ReadError> {
        let mut unclear_failures = UnclearFailures::default();
        let mut waiting_ends = FxHashMap::default();

        let encoded_events = self.events.encoded(positions.clone());
        let mut events = positions.zip(encoded_events).peekable();
        while let Some((position, event)) = events.next() {
            let operation_id = event.operation_id();
            if event.is_end() {
                let mut end = self.take_or_decode_end(operation_id, &mut waiting_ends)?;
                self.emit(position, end.as_mut(), &mut visit);
                continue;
            }

            let mut operation = self.decode_operation(operation_id, &mut unclear_failures)?;
            self.emit(position, operation.call.as_mut(), &mut visit);

            // A shortcut, only for speed: an end that directly follows its call need not wait.
            if let Some((end_position, _)) =
                events.next_if(|(_, next)| next.operation_id() == operation_id)
            {
                self.emit(end_position, operation.end.as_mut(), &mut visit);
                continue;
            }

            if let Some(end) = operation.end {
                waiting_ends.insert(operation_id, end);
            }
        }
        Ok(unclear_failures)
    }

    /// Decodes both events of an operation, and counts it if it is a failure of unclear reason.
    #[inline]
    fn decode_operation(
        &self,
        number: u32,
        unclear_failures: &mut UnclearFailures,
    ) -> Result<Pair, ReadError> {
        let mut pair = self.events.packed.pair_with(number, &self.names);
        let may_be_mismatch = self.events.rules.apply(number, &mut pair)?;
        if may_be_mismatch && let Some(end) = &pair.end {
            unclear_failures.add_line(end.line);
        }
        Ok(pair)
    }

    /// Takes the waiting end of an operation, or decodes it if its call was out of range.
    #[inline]
    fn take_or_decode_end(
        &self,
        number: u32,
        waiting_ends: &mut FxHashMap<u32, LocatedEvent>,
    ) -> Result<Option<LocatedEvent>, ReadError> {
        if let Some(end) = waiting_ends.remove(&number) {
            return Ok(Some(end));
        }

        // A pair that spans two ranges is decoded twice, so it is counted only at its call.
        let mut discarded_count = UnclearFailures::default();
        Ok(self.decode_operation(number, &mut discarded_count)?.end)
    }

    /// Passes an event to `visit` with its final index, if there is one.
    #[inline]
    fn emit(
        &self,
        position: usize,
        event: Option<&mut LocatedEvent>,
        visit: &mut impl FnMut(usize, &LocatedEvent),
    ) {
        if let Some(event) = event {
            visit(position, self.with_index(position, event));
        }
    }

    /// Gives an event its position as its index, unless it can keep an index of its own.
    #[inline]
    fn with_index<'p>(&self, position: usize, placed: &'p mut LocatedEvent) -> &'p LocatedEvent {
        if self.events.renumbers || !placed.is_indexed {
            placed.event.index = position as u64;
        }
        placed
    }
}
