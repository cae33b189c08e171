//! Lists the moves without the pruning rules, for confirming a counterexample.
//!
//! Two prunings remain, because they lose no order. An unknown dequeue never takes the value of an
//! unknown enqueue, since both can be dropped. Dequeues that can find the queue empty at the same
//! point all do so there.

use super::lane::{EMPTY, Lanes, NONE};
use super::moves::{DequeueMove, From, PairState};

impl PairState {
    /// All moves after which whatever still waits can happen before it returns.
    pub(super) fn every_move(&self, lanes: &Lanes) -> Vec<DequeueMove> {
        let enqueues = &self.enqueues.waiting;
        let dequeues = &self.dequeues.waiting;
        let of_value = |value: u32| {
            let given = enqueues.iter().copied();
            let given = given.filter(move |at| lanes.enqueues[*at as usize].value == value);
            given.map(From::Lane)
        };
        let mut moves = Vec::new();
        let mut list = |dequeue, from| {
            moves.push(DequeueMove {
                takes: 0,
                dequeue,
                from,
            });
        };
        for &dequeue in dequeues {
            match lanes.dequeues[dequeue as usize].value {
                EMPTY => list(dequeue, From::Nowhere),
                value => {
                    of_value(value).for_each(|from| list(dequeue, from));
                    if self.has_spare(value, lanes) {
                        list(dequeue, From::Spare);
                    }
                }
            }
        }
        if self.unused(0, lanes.unknown_dequeues.len()).is_some() {
            enqueues.iter().for_each(|at| list(NONE, From::Lane(*at)));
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
