//! Lists the moves without the pruning rules, for confirming a counterexample.
//!
//! Two prunings remain, because they lose no order. An unknown dequeue never takes the value of an
//! unknown enqueue, since both can be dropped. Dequeues that can find the queue empty at the same
//! point all do so there.

use super::lane::{EMPTY, Lanes, NONE};
use super::moves::{DequeueMove, From, PairState};

impl PairState {
    /// Lists, without pruning, each dequeue that can come next together with each enqueue that can
    /// supply it. A spare is an enqueue of unknown outcome. A move is left out only if a waiting
    /// operation could then no longer happen before its return.
    pub(super) fn every_move(&self, lanes: &Lanes) -> Vec<DequeueMove> {
        let mut moves = Vec::new();
        let mut list = |dequeue, from| {
            moves.push(DequeueMove {
                takes: 0,
                dequeue,
                from,
            });
        };

        // A completed dequeue can be paired with any enqueue of its value.
        for &dequeue in &self.dequeues.waiting {
            let value = lanes.dequeues[dequeue as usize].value;
            if value == EMPTY {
                list(dequeue, From::Nowhere);
                continue;
            }
            for &at in &self.enqueues.waiting {
                if lanes.enqueues[at as usize].value == value {
                    list(dequeue, From::Lane(at));
                }
            }
            if self.has_spare(value, lanes) {
                list(dequeue, From::Spare);
            }
        }

        // A dequeue of unknown outcome can take any value.
        if self.unused(0, lanes.unknown_dequeues.len()).is_some() {
            for &at in &self.enqueues.waiting {
                list(NONE, From::Lane(at));
            }
        }

        moves.retain(|next| self.is_in_time(*next, lanes));
        moves
    }

    /// Whether `value` has an unused enqueue of unknown outcome.
    fn has_spare(&self, value: u32, lanes: &Lanes) -> bool {
        let first = lanes.first_spare[value as usize];
        let count = lanes.spares[value as usize].len();
        self.unused(first, count).is_some()
    }

    fn is_in_time(&self, next: DequeueMove, lanes: &Lanes) -> bool {
        let mut after = self.clone();
        after.make(next, lanes, &mut |_| {});
        after.in_from <= self.enqueues.deadline(&lanes.enqueues)
            && after.out_from <= self.dequeues.deadline(&lanes.dequeues)
    }
}
