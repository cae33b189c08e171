//! The completed operations that are open at one moment. Each has a slot: its bit in a set.

use crate::decide::timeline::{Event, NEVER, Timeline};
use crate::objects::counter::decide::{CounterOp, added};
use crate::objects::counter::model::CounterOutput;

/// The weights of [`SumOp::burden`]. They were tuned on simulated counters with 24 and 30 clients.
const MOST_FREEDOM: u64 = 32;
const READING_BURDEN: u64 = 16;
const URGENCY: u64 = 4;
/// The search adds and subtracts several sums, so this multiple of the largest must fit 64 bits.
const OVERFLOW_MARGIN: i128 = 8;

/// A set of open operations.
pub(super) type SlotSet = u64;

/// An operation, with amounts of 64 bits.
#[derive(Clone, Copy)]
pub(super) struct SumOp {
    /// The place of its return on the timeline.
    pub(super) returned: u32,
    pub(super) amount: i64,
    /// For a reading, the sum of all adds up to and including itself.
    pub(super) total: Option<i64>,
    /// Empty for an operation of unknown outcome.
    pub(super) slot: SlotSet,
}

impl SumOp {
    /// Converts a counter's operations to 64-bit amounts, with observed values relative to
    /// `initial`, and assigns their slots. `None` if too many are open at once, a sum could
    /// overflow, or a value is out of reach.
    pub(super) fn place_all(
        initial: i128,
        ops: &[CounterOp],
        timeline: &Timeline,
    ) -> Option<Vec<SumOp>> {
        let max_change: i128 = ops.iter().map(|op| added(op.input).abs()).sum();
        i64::try_from(OVERFLOW_MARGIN * max_change).ok()?;

        let mut sum_ops = Vec::with_capacity(ops.len());
        for (number, op) in ops.iter().enumerate() {
            let total = match op.seen {
                Some(CounterOutput::Value(seen)) if (seen - initial).abs() > max_change => {
                    return None;
                }
                Some(CounterOutput::Value(seen)) => Some(i64::try_from(seen - initial).ok()?),
                Some(CounterOutput::Done) | None => None,
            };
            sum_ops.push(SumOp {
                returned: timeline.returns[number],
                amount: i64::try_from(added(op.input)).ok()?,
                total,
                slot: 0,
            });
        }

        Self::assign_slots(&mut sum_ops, timeline)?;
        Some(sum_ops)
    }

    /// Gives each completed operation the lowest bit that is free from its call to its return.
    /// `None` if the bits run out.
    fn assign_slots(sum_ops: &mut [SumOp], timeline: &Timeline) -> Option<()> {
        let mut taken: SlotSet = 0;
        for &event in &timeline.events {
            match event {
                Event::Call(op) if sum_ops[op as usize].returned == NEVER => {}
                Event::Call(op) => {
                    let slot = SlotSet::checked_shl(1, taken.trailing_ones())?;
                    sum_ops[op as usize].slot = slot;
                    taken |= slot;
                }
                Event::Return(op) => taken &= !sum_ops[op as usize].slot,
            }
        }
        Some(())
    }

    /// What it costs a state that this add has happened by `now`, or that this reading has not.
    /// An add that stays open for long could still serve many readings, and a reading that returns
    /// soon has few chances left. Time is measured against the number of `open` operations.
    pub(super) fn burden(self, now: usize, open: usize) -> u64 {
        let left = u64::from(self.returned) - now as u64;
        let freedom = MOST_FREEDOM * left / (left + open as u64);
        if self.total.is_some() {
            READING_BURDEN + URGENCY * (MOST_FREEDOM - freedom)
        } else {
            1 + freedom
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct SumWindow {
    /// The open operations, in the order of their returns.
    pub(super) ops: Vec<u32>,
    /// The readings among them, and those that change the counter.
    pub(super) readings: SlotSet,
    pub(super) changes: SlotSet,
}

impl SumWindow {
    pub(super) fn open(&mut self, number: u32, ops: &[SumOp]) {
        let op = &ops[number as usize];
        let place = self
            .ops
            .partition_point(|&other| ops[other as usize].returned < op.returned);
        self.ops.insert(place, number);
        if op.total.is_some() {
            self.readings |= op.slot;
        }
        if op.amount != 0 {
            self.changes |= op.slot;
        }
    }

    /// The open operations with these slots, in the order of their returns.
    pub(super) fn ops_in<'a>(
        &'a self,
        slots: SlotSet,
        ops: &'a [SumOp],
    ) -> impl Iterator<Item = &'a SumOp> {
        self.ops
            .iter()
            .map(move |&number| &ops[number as usize])
            .filter(move |op| op.slot & slots != 0)
    }

    /// The readings that are not `done`, and can be part of a move with an `untried` operation.
    pub(super) fn reads_to_try(&self, done: SlotSet, untried: SlotSet) -> SlotSet {
        let pending = self.readings & !done;
        let has_untried_add = untried & !self.readings != 0;
        if has_untried_add {
            pending
        } else {
            pending & untried
        }
    }

    /// Removes the operation that returns first.
    pub(super) fn close_first(&mut self, ops: &[SumOp]) {
        let slot = ops[self.ops.remove(0) as usize].slot;
        self.readings &= !slot;
        self.changes &= !slot;
    }

    /// Whether a state with `done` can do all that one with `other` can. An add can still happen
    /// at any moment, and a reading that has happened asks for nothing more.
    pub(super) fn dominates(&self, done: SlotSet, other: SlotSet) -> bool {
        (done & !other & self.changes) | (other & !done & self.readings) == 0
    }
}
