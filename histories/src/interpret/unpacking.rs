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
pub(crate) struct Silent(Option<Occurrences>);

impl Silent {
    pub(crate) fn add(&mut self, more: Silent) {
        if let Silent(Some(Occurrences { line, times })) = more {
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
    /// Unpacks the events at these positions, and shows each to `see`, in order and with its
    /// position. The rules need a call and its completion together, so the two are unpacked as a
    /// pair. Returns the count of compare-and-sets that were read as plain failures, but may be
    /// mismatches.
    pub(crate) fn each(
        &self,
        positions: Range<usize>,
        mut see: impl FnMut(usize, &Placed),
    ) -> Result<Silent, ReadError> {
        let Events { packed, rules, .. } = self.events;
        let mut possible_mismatches = Silent::default();
        let mut waiting_ends = FxHashMap::default();

        let mut steps = positions.clone().zip(&packed.steps[positions]).peekable();
        while let Some((position, step)) = steps.next() {
            let number = step.pair();
            // A completion was unpacked with its call, if that lies in this range.
            if step.is_end()
                && let Some(end) = &mut waiting_ends.remove(&number)
            {
                see(position, self.indexed(position, end));
                continue;
            }

            let mut pair = packed.pair_with(number, &self.names);
            // A pair is unpacked twice if its call lies in an earlier range, and counted once.
            if rules.apply(number, &mut pair)? && !step.is_end() {
                possible_mismatches.add(Silent(pair.end.as_ref().map(|end| Occurrences {
                    line: end.line,
                    times: 1,
                })));
            }

            let half = if step.is_end() {
                &mut pair.end
            } else {
                &mut pair.call
            };
            if let Some(placed) = half {
                see(position, self.indexed(position, placed));
            }

            // Keep the unpacked completion until its position comes, unless it is the next event.
            if !step.is_end()
                && let Some(end) = &mut pair.end
            {
                match steps.next_if(|(_, next)| next.pair() == number) {
                    Some((position, _)) => see(position, self.indexed(position, end)),
                    None => waiting_ends.extend(pair.end.map(|end| (number, end))),
                }
            }
        }
        Ok(possible_mismatches)
    }

    /// Gives an event its position as its index, unless it can keep an index of its own.
    #[inline]
    fn indexed<'p>(&self, position: usize, placed: &'p mut Placed) -> &'p Placed {
        if self.events.renumbers || !placed.is_indexed {
            placed.event.index = position as u64;
        }
        placed
    }
}
