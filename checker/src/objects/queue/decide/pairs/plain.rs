//! Lists the moves without the pruning rules, for confirming a counterexample.
//!
//! Two prunings remain, because they lose no order. An unknown dequeue never takes the value of an
//! unknown enqueue, since both can be dropped. Dequeues that can find the queue empty at the same
//! point all do so there.

use super::lane::{EMPTY, Lanes, NONE};
use super::moves::{DequeueMove, From, PairState};

impl PairState {
    /// Lists, without pruning, each dequeue that can come next together with each enqueue that can
    /// supply it. A move is left out only if a waiting operation could then no longer happen before
    /// its return.
    pub(super) fn every_move(&self, lanes: &Lanes) -> Vec<DequeueMove> {
        let mut moves = Vec::new();
        for &dequeue in &self.dequeues.waiting {
            self.list_moves_of_completed_dequeue(dequeue, lanes, &mut moves);
        }
        self.list_moves_of_unknown_dequeue(lanes, &mut moves);
        moves.retain(|next| self.is_in_time(*next, lanes));
        moves
    }

    /// Pairs `dequeue` with each available enqueue of the value that it returned.
    fn list_moves_of_completed_dequeue(
        &self,
        dequeue: u32,
        lanes: &Lanes,
        moves: &mut Vec<DequeueMove>,
    ) {
        let value = lanes.dequeues[dequeue as usize].value;
        if value == EMPTY {
            moves.push(direct_move(dequeue, From::Nowhere));
            return;
        }
        for &enqueue in &self.enqueues.waiting {
            if lanes.enqueues[enqueue as usize].value == value {
                moves.push(direct_move(dequeue, From::Lane(enqueue)));
            }
        }
        if self.has_spare(value, lanes) {
            moves.push(direct_move(dequeue, From::Spare));
        }
    }

    /// Pairs the next dequeue of unknown outcome, if one is left, with each waiting enqueue, since
    /// it can have taken any value.
    fn list_moves_of_unknown_dequeue(&self, lanes: &Lanes, moves: &mut Vec<DequeueMove>) {
        let has_unknown_dequeue = self.first_unused(0, lanes.unknown_dequeues.len()).is_some();
        if has_unknown_dequeue {
            for &enqueue in &self.enqueues.waiting {
                moves.push(direct_move(NONE, From::Lane(enqueue)));
            }
        }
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

/// The move that pairs `dequeue` with an enqueue, without removing other values first.
fn direct_move(dequeue: u32, from: From) -> DequeueMove {
    DequeueMove {
        removals: 0,
        dequeue,
        from,
    }
}
