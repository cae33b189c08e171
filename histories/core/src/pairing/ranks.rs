//! The places of calls and returns in the order of a history, where equal times count as
//! simultaneous.
//!
//! Events that carry the same time are a run. An event without a time that stands between two of
//! them cannot have another, so it belongs to them; whether it does shows only when the next time
//! comes, and until then it waits. Within a run calls rank before returns, so that none of its
//! events comes before another; what one process does is kept in order by a link
//! ([`Operation::after`](crate::Operation::after)).
//!
//! Where clocks may be wrong, a return ranks as if it came later by the errors of two clocks. The
//! same links keep each process in order, since all its times come from one clock.

use std::collections::VecDeque;

use crate::compact::transactions::Span;
use crate::compact::{CompactHistory, NEVER};
use crate::operations::history::Position;

/// Operations in the making, to which ranks are given. Operations are numbered in the order of
/// their calls.
pub trait Ranked {
    /// Gives an operation the rank of its call. Operations are given theirs in order.
    fn set_called(&mut self, operation: u32, position: Position);
    /// Gives an operation the rank of its return.
    fn set_returned(&mut self, operation: u32, position: Position);
    /// Whether an operation has the rank of its return.
    fn has_returned(&self, operation: u32) -> bool;
    /// Puts an operation after an earlier one. Operations are linked in order.
    fn link(&mut self, operation: u32, earlier: u32);
}

impl Ranked for CompactHistory {
    #[inline]
    fn set_called(&mut self, operation: u32, position: Position) {
        self.rows[operation as usize].called = position;
    }

    #[inline]
    fn set_returned(&mut self, operation: u32, position: Position) {
        self.rows[operation as usize].returned = position;
    }

    #[inline]
    fn has_returned(&self, operation: u32) -> bool {
        self.rows[operation as usize].returned != NEVER
    }

    #[inline]
    fn link(&mut self, operation: u32, earlier: u32) {
        self.after.push((operation, earlier));
    }
}

impl Ranked for Vec<Span> {
    #[inline]
    fn set_called(&mut self, operation: u32, position: Position) {
        self[operation as usize].called = position;
    }

    #[inline]
    fn set_returned(&mut self, operation: u32, position: Position) {
        self[operation as usize].returned = position;
    }

    #[inline]
    fn has_returned(&self, operation: u32) -> bool {
        self[operation as usize].returned != NEVER
    }

    /// Every level that respects real time keeps each client's order too, so links add nothing.
    #[inline]
    fn link(&mut self, _operation: u32, _earlier: u32) {}
}

/// Gives ranks to the events of a history one by one.
#[derive(Clone, Debug, Default)]
pub struct Ranks {
    next: Position,
    /// The time of the current run of simultaneous events.
    now: Option<u64>,
    /// Twice the clock error: a return is ordered as if it came this many nanoseconds later.
    slack: u64,
    returns: VecDeque<UnrankedReturn>,
    /// The events without a time that came after the latest event with one.
    waiting: Vec<RankStep>,
}

/// A return that has no rank yet.
#[derive(Clone, Debug)]
struct UnrankedReturn {
    /// The latest time at which a call is still concurrent with this return.
    due: u64,
    operation: u32,
}

/// The call or the return of an operation.
#[derive(Clone, Copy, Debug)]
pub enum RankStep {
    /// An operation is called.
    Call {
        /// The number of the operation that is called.
        operation: u32,
        /// The last operation that the same process completed.
        completed: Option<u32>,
    },
    /// An operation returns.
    Return {
        /// The number of the operation that returns.
        operation: u32,
    },
}

impl Ranks {
    /// Ranks for events whose times may each be wrong by so many nanoseconds.
    pub fn with_clock_error(error: u64) -> Self {
        Ranks {
            slack: error.saturating_mul(2),
            ..Ranks::default()
        }
    }

    /// An event carries a time; to be called before [`Ranks::take`] with its step, and also with
    /// the times of events that are no step of an operation. O(1), amortised.
    pub fn time(&mut self, time: u64, ranked: &mut impl Ranked) {
        if self.now == Some(time) || self.slack > 0 {
            // An event without a time may have been as early as the last one, or as late as this.
            self.now = Some(time);
            for step in std::mem::take(&mut self.waiting) {
                self.add_to_run(step, ranked);
            }
            self.rank_returns(|due| due < time, ranked);
        } else {
            self.finish(ranked);
            self.now = Some(time);
        }
    }

    /// Takes the next call or return. `timed` says whether its event has a time.
    pub fn take(&mut self, step: RankStep, timed: bool, ranked: &mut impl Ranked) {
        match self.now {
            Some(_) if timed => self.add_to_run(step, ranked),
            Some(_) => self.waiting.push(step),
            None => self.rank_alone(step, ranked),
        }
    }

    /// Ends the current run of simultaneous events, and ranks all events that still wait.
    pub fn finish(&mut self, ranked: &mut impl Ranked) {
        if self.slack > 0 {
            self.time(self.now.unwrap_or(0), ranked);
        }
        self.rank_returns(|_| true, ranked);
        for step in std::mem::take(&mut self.waiting) {
            self.rank_alone(step, ranked);
        }
        self.now = None;
    }

    fn rank_alone(&mut self, step: RankStep, ranked: &mut impl Ranked) {
        self.add_to_run(step, ranked);
        self.rank_returns(|_| true, ranked);
    }

    fn add_to_run(&mut self, step: RankStep, ranked: &mut impl Ranked) {
        match step {
            RankStep::Return { operation } => {
                let due = self.now.unwrap_or(0).saturating_add(self.slack);
                self.returns.push_back(UnrankedReturn { due, operation });
            }
            RankStep::Call {
                operation,
                completed,
            } => {
                let position = self.step();
                ranked.set_called(operation, position);
                // A return that has no rank yet will get a later one than this call.
                if let Some(earlier) = completed.filter(|&earlier| !ranked.has_returned(earlier)) {
                    ranked.link(operation, earlier);
                }
            }
        }
    }

    fn rank_returns(&mut self, is_past: impl Fn(u64) -> bool, ranked: &mut impl Ranked) {
        while let Some(UnrankedReturn { operation, .. }) =
            self.returns.pop_front_if(|unranked| is_past(unranked.due))
        {
            let position = self.step();
            ranked.set_returned(operation, position);
        }
    }

    fn step(&mut self) -> Position {
        let position = self.next;
        self.next = position
            .checked_add(1)
            .expect("a history holds at most 2^32 events");
        position
    }
}
