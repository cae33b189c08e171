//! The operations that have happened, and their order.

use std::hint::select_unpredictable;
use std::ops::Range;

use crate::spec::partition::narrow;

/// The flag of a write in the trail. The numbers of operations are below 2^30.
pub(super) const WRITE: u32 = 1 << 30;
/// The flag of an operation that is linearized just before the last write.
pub(super) const HIDDEN: u32 = 1 << 31;

/// The operations in the order in which the search applied them, with the flags `WRITE` and
/// `HIDDEN`. The flags are unpredictable, so the code avoids branching on them.
#[derive(Default)]
pub(super) struct Trail(Vec<u32>);

impl Trail {
    pub(super) fn with_capacity(operations: usize) -> Self {
        Trail(Vec::with_capacity(operations + 1))
    }

    #[inline(always)]
    pub(super) fn push_if(&mut self, happens: bool, marked: u32) {
        let length = self.0.len() + usize::from(happens);
        self.0.push(marked);
        self.0.truncate(length);
    }

    pub(super) fn extend(&mut self, ops: Range<u32>) {
        self.0.extend(ops);
    }

    pub(super) fn len(&self) -> u32 {
        narrow(self.0.len())
    }

    pub(super) fn truncate(&mut self, length: u32) {
        self.0.truncate(length as usize);
    }

    /// The linearization: each operation flagged `HIDDEN` moves in front of the last write before
    /// it, and the flags are removed.
    pub(super) fn order(mut self) -> Vec<u32> {
        if self.0.iter().fold(0, |marks, op| marks | op) < HIDDEN {
            self.0.iter_mut().for_each(|op| *op %= WRITE);
            return self.0;
        }
        let spare = self.0.len();
        let mut order = vec![0; spare + 1];
        // Place the unhidden operations. Each moves right by the number of hidden ones between it
        // and the next write. The extra last element takes the stores that a branch would skip.
        let mut shift = 0;
        for (at, &op) in self.0.iter().enumerate().rev() {
            order[select_unpredictable(op >= HIDDEN, spare, at + shift)] = op % WRITE;
            shift = select_unpredictable(op & WRITE != 0, 0, shift + usize::from(op >= HIDDEN));
        }
        // Fill the gap before each write with the operations that were later linearized just before
        // it.
        let mut gap = 0;
        for (at, &op) in self.0.iter().enumerate() {
            order[select_unpredictable(op >= HIDDEN, gap, spare)] = op % WRITE;
            gap = select_unpredictable(op & WRITE != 0, at, gap + usize::from(op >= HIDDEN));
        }
        order.pop();
        order
    }
}
