//! Numbers that a counter cannot have been at, whatever the order.
//!
//! An operation that observed a value gives a lower bound from then on: that value, plus all that
//! was certainly added since, minus all that may have been subtracted since. Such a *floor* holds
//! for every operation that is called later. The initial value is the first floor, and the only one
//! that Jepsen's counter checker uses. A ceiling is a floor of the negated counter.

use super::CounterOp;
use crate::decide::timeline::{Event, Timeline};
use crate::objects::counter::model::{CounterInput, CounterOutput};

/// The most lower bounds that are kept: that of the initial value, and the newest others. An older
/// one adds information only while an add stays open for long.
const MOST_FLOORS: usize = 32;

/// Whether some number was seen that is below a floor or above a ceiling. O(n).
pub(super) fn is_violated(initial: i128, ops: &[CounterOp], timeline: &Timeline) -> bool {
    [1, -1]
        .into_iter()
        .any(|sign| Floors::new(sign, initial, ops, timeline).is_violated())
}

/// Lower bounds on the counter, or on its negation if the sign is negative.
struct Floors<'a> {
    sign: i128,
    ops: &'a [CounterOp],
    timeline: &'a Timeline,
    /// The lower bounds, oldest first. Each still has to be lowered by `may_be_gone`.
    floors: Vec<Floor>,
    /// The sum of the negative amounts that were called so far.
    may_be_gone: i128,
    /// The sum of the negative amounts that have returned so far.
    certainly_gone: i128,
    /// For each operation, the bounds at its call.
    at_call: Vec<BoundsAtCall>,
}

#[derive(Clone, Copy, Default)]
struct BoundsAtCall {
    /// The highest lower bound on the counter when the operation was called.
    highest: i128,
    /// The sum of the negative amounts that had returned.
    gone: i128,
}

struct Floor {
    /// The place of the return of the operation that observed the value.
    since: u32,
    least: i128,
}

impl<'a> Floors<'a> {
    fn new(sign: i128, initial: i128, ops: &'a [CounterOp], timeline: &'a Timeline) -> Self {
        let start = Floor {
            since: 0,
            least: sign * initial,
        };
        Floors {
            sign,
            ops,
            timeline,
            floors: vec![start],
            may_be_gone: 0,
            certainly_gone: 0,
            at_call: vec![BoundsAtCall::default(); ops.len()],
        }
    }

    fn is_violated(&mut self) -> bool {
        let timeline = self.timeline;
        timeline.events.iter().any(|event| match *event {
            Event::Call(op) => {
                self.call(op);
                false
            }
            Event::Return(op) => self.end(op),
        })
    }

    fn amount(&self, op: u32) -> i128 {
        match self.ops[op as usize].input {
            CounterInput::Add(amount) => self.sign * amount,
            CounterInput::Read => 0,
        }
    }

    /// Handles the call of `op`: saves the current lower bound for its return, and counts a
    /// negative amount as possibly applied.
    fn call(&mut self, op: u32) {
        let highest = self.floors.iter().map(|floor| floor.least).max();
        self.at_call[op as usize] = BoundsAtCall {
            highest: highest.unwrap_or(i128::MIN),
            gone: self.certainly_gone,
        };
        self.may_be_gone += self.amount(op).min(0);
    }

    /// Processes a return, and reports whether the operation observed a value below a floor.
    fn end(&mut self, op: u32) -> bool {
        let amount = self.amount(op);
        let called = self.timeline.calls[op as usize];
        let BoundsAtCall { highest, gone } = self.at_call[op as usize];
        let mut is_violated = false;
        if let Some(CounterOutput::Value(observed)) = self.ops[op as usize].seen {
            let observed = self.sign * observed;
            is_violated = observed < highest + self.may_be_gone + amount.max(0);
            // A subtraction that had not returned before this call may take effect after it.
            self.floors.push(Floor {
                since: self.timeline.returns[op as usize],
                least: observed - gone,
            });
            if self.floors.len() > MOST_FLOORS {
                self.floors.remove(1);
            }
        }
        self.certainly_gone += amount.min(0);
        // An add raises the floors from before its call. The initial floor precedes even place 0.
        let before = |floor: &&mut Floor| floor.since == 0 || floor.since < called;
        for floor in self.floors.iter_mut().filter(before) {
            floor.least += amount.max(0);
        }
        is_violated
    }
}
