//! The completed operations that are open at one moment. Each has a slot: its bit in a set.

use crate::decide::timeline::{Event, NEVER, Timeline};
use crate::objects::counter::decide::{CounterOp, added};
use crate::objects::counter::model::CounterOutput;

/// The weights of [`SumOp::burden`]. They were tuned on simulated counters with 24 and 30 clients.
const MOST_FREEDOM: u64 = 32;
const READING_BURDEN: u64 = 16;
const URGENCY: u64 = 4;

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
    /// Gives each completed operation a slot. `None` if there are too few, or if a sum could
    /// overflow.
    pub(super) fn place_all(
        initial: i128,
        ops: &[CounterOp],
        timeline: &Timeline,
    ) -> Option<Vec<SumOp>> {
        let reach: i128 = ops.iter().map(|op| added(op.input).abs()).sum();
        i64::try_from(8 * reach).ok()?;

        let mut placed = Vec::with_capacity(ops.len());
        for (number, op) in ops.iter().enumerate() {
            let total = match op.seen {
                Some(CounterOutput::Value(seen)) if (seen - initial).abs() > reach => return None,
                Some(CounterOutput::Value(seen)) => Some(i64::try_from(seen - initial).ok()?),
                Some(CounterOutput::Done) | None => None,
            };
            placed.push(SumOp {
                returned: timeline.returns[number],
                amount: i64::try_from(added(op.input)).ok()?,
                total,
                slot: 0,
            });
        }

        let mut taken: SlotSet = 0;
        for &event in &timeline.events {
            match event {
                Event::Call(op) if placed[op as usize].returned == NEVER => {}
                Event::Call(op) => {
                    let slot = SlotSet::checked_shl(1, taken.trailing_ones())?;
                    placed[op as usize].slot = slot;
                    taken |= slot;
                }
                Event::Return(op) => taken &= !placed[op as usize].slot,
            }
        }
        Some(placed)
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

    /// Removes the operation that returns first.
    pub(super) fn close_first(&mut self, ops: &[SumOp]) {
        let slot = ops[self.ops.remove(0) as usize].slot;
        self.readings &= !slot;
        self.changes &= !slot;
    }

    /// Whether a state with `done` can do all that one with `other` can. An add can still happen
    /// at any moment, and a reading that has happened asks for nothing more.
    pub(super) fn covers(&self, done: SlotSet, other: SlotSet) -> bool {
        (done & !other & self.changes) | (other & !done & self.readings) == 0
    }
}
