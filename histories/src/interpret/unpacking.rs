//! The packed events of a foreign file, unpacked as our format has them.

use std::ops::Range;

use rustc_hash::FxHashMap;
use testimony_core::place::Occurrences;
use testimony_core::{ReadError, Recording, Warning};

use super::rules::Rules;
use crate::interpret::packed::{Names, Packed, Placed};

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
pub(crate) struct PossibleMismatches(Option<Occurrences>);

impl PossibleMismatches {
    fn add_line(&mut self, line: u32) {
        self.add(PossibleMismatches(Some(Occurrences { line, times: 1 })));
    }

    pub(crate) fn add(&mut self, more: PossibleMismatches) {
        if let PossibleMismatches(Some(Occurrences { line, times })) = more {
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
        keeps: &dyn Fn(&Placed) -> bool,
    ) -> Result<(), ReadError> {
        let silent = self.unpacker().each(0..self.len(), |_, placed| {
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
    /// Unpacks the events at `positions`, converts them to our format, and calls `visit` on each in
    /// order. Returns the count of failed compare-and-sets that may really be mismatches.
    ///
    /// The conversion needs a call and its completion together. So both are unpacked at the call,
    /// and the completion waits until its position comes.
    pub(crate) fn each(
        &self,
        positions: Range<usize>,
        mut visit: impl FnMut(usize, &Placed),
    ) -> Result<PossibleMismatches, ReadError> {
        let Events { packed, rules, .. } = self.events;
        let mut possible_mismatches = PossibleMismatches::default();
        let mut waiting_ends = FxHashMap::default();

        let mut steps = positions.clone().zip(&packed.steps[positions]).peekable();
        while let Some((position, step)) = steps.next() {
            let number = step.pair();
            // A completion was unpacked with its call, if that lies in this range.
            if step.is_end()
                && let Some(end) = &mut waiting_ends.remove(&number)
            {
                visit(position, self.with_index(position, end));
                continue;
            }

            let mut pair = packed.pair_with(number, &self.names);
            let may_be_mismatch = rules.apply(number, &mut pair)?;
            // A pair that spans two ranges is unpacked twice, so it is counted only at its call.
            if may_be_mismatch
                && !step.is_end()
                && let Some(end) = &pair.end
            {
                possible_mismatches.add_line(end.line);
            }

            let current_event = if step.is_end() {
                &mut pair.end
            } else {
                &mut pair.call
            };
            if let Some(placed) = current_event {
                visit(position, self.with_index(position, placed));
            }

            // Keep the unpacked completion until its position comes, unless it is the next event.
            if !step.is_end()
                && let Some(end) = &mut pair.end
            {
                match steps.next_if(|(_, next)| next.pair() == number) {
                    Some((position, _)) => visit(position, self.with_index(position, end)),
                    None => waiting_ends.extend(pair.end.map(|end| (number, end))),
                }
            }
        }
        Ok(possible_mismatches)
    }

    /// Gives an event its position as its index, unless it can keep an index of its own.
    #[inline]
    fn with_index<'p>(&self, position: usize, placed: &'p mut Placed) -> &'p Placed {
        if self.events.renumbers || !placed.is_indexed {
            placed.event.index = position as u64;
        }
        placed
    }
}
