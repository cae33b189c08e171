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
        let mut push_move = |dequeue, from| {
            moves.push(DequeueMove {
                removals: 0,
                dequeue,
                from,
            });
        };

        // A completed dequeue can be paired with any enqueue of its value.
        for &dequeue in &self.dequeues.waiting {
            let value = lanes.dequeues[dequeue as usize].value;
            if value == EMPTY {
                push_move(dequeue, From::Nowhere);
                continue;
            }
            for &enqueue in &self.enqueues.waiting {
                if lanes.enqueues[enqueue as usize].value == value {
                    push_move(dequeue, From::Lane(enqueue));
                }
            }
            if self.has_spare(value, lanes) {
                push_move(dequeue, From::Spare);
            }
        }

        // A dequeue of unknown outcome can take any value.
        let has_unknown_dequeue = self.first_unused(0, lanes.unknown_dequeues.len()).is_some();
        if has_unknown_dequeue {
            for &enqueue in &self.enqueues.waiting {
                push_move(NONE, From::Lane(enqueue));
            }
        }

        moves.retain(|next| self.is_in_time(*next, lanes));
        moves
    }

    /// Whether `value` has an unused enqueue of unknown outcome.
    fn has_spare(&self, value: u32, lanes: &Lanes) -> bool {
        let first = lanes.first_spare[value as usize];
        let count = lanes.spares[value as usize].len();
        self.first_unused(first, count).is_some()
    }

    fn is_in_time(&self, next: DequeueMove, lanes: &Lanes) -> bool {
        let mut after = self.clone();
        after.apply(next, lanes, &mut |_| {});
        after.last_enqueue_point <= self.enqueues.deadline(&lanes.enqueues)
            && after.last_dequeue_point <= self.dequeues.deadline(&lanes.dequeues)
    }
}
