//! Sorts the returns of operations that arrive in the order of their calls.

use testimony_core::Position;

/// A return's position in the high 32 bits and its operation in the low ones, to sort as an
/// integer.
pub(super) type Return = u64;

pub(super) fn position(packed: Return) -> Position {
    (packed >> 32) as Position
}

pub(super) fn number(packed: Return) -> u32 {
    (packed & 0xffff_ffff) as u32
}

/// The most operations that may be open at once: a bit of a word each.
const MOST_OPEN: usize = u64::BITS as usize;
/// How many of the latest returns are kept sorted without branches. With few clients, a new return
/// overtakes no more than these.
const NEAR: usize = 4;

/// An insertion sort: a return overtakes only the operations that were open at its call.
pub(super) struct Returns {
    /// The sorted returns before `latest`, after a padding of [`NEAR`] zeros.
    earlier: Vec<Return>,
    /// The latest returns, in ascending order.
    latest: [Return; NEAR],
}

impl Returns {
    pub(super) fn with_capacity(operations: usize) -> Self {
        Returns {
            earlier: Vec::with_capacity(operations + NEAR),
            latest: [0; NEAR],
        }
    }

    /// Inserts the return of `op`. `None` if too many operations are open at once, or this one
    /// returns before its call.
    #[inline(always)]
    pub(super) fn insert(&mut self, op: u32, called: Position, returned: Position) -> Option<()> {
        let mut at = self.earlier.len();
        let is_crowded = at >= MOST_OPEN && position(self.earlier[at + NEAR - MOST_OPEN]) >= called;
        if is_crowded || returned < called {
            return None;
        }
        let mut lowest = Return::from(returned) << 32 | Return::from(op);
        for other in self.latest.iter_mut().rev() {
            let higher = lowest.max(*other);
            lowest = lowest.min(*other);
            *other = higher;
        }
        self.earlier.push(lowest);
        while at > 0 && self.earlier[at - 1] > lowest {
            self.earlier[at] = self.earlier[at - 1];
            at -= 1;
        }
        self.earlier[at] = lowest;
        Some(())
    }

    pub(super) fn in_order(mut self) -> Vec<Return> {
        self.earlier.extend(self.latest);
        self.earlier.drain(..NEAR);
        self.earlier
    }
}
