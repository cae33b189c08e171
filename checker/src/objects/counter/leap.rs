//! Finds a leap: two answers of a counter that differ by more than the adds between them explain.
//! Checking a few pairs finds most contradictions of a counter, with all operations involved.

use testimony_core::{Outcome, Position};

use super::divisor::{added, value_after};
use crate::sorting::Sorting;
use crate::spec::operations::Recorded;

/// Each answer is compared with this many of the answers that returned last before its call.
const EARLIER: usize = 4;

/// An operation that returned the counter's value after it.
#[derive(Clone, Copy)]
struct CounterReading {
    place: usize,
    value: i128,
    called: Position,
    returned: Position,
}

/// An operation that adds.
#[derive(Clone, Copy)]
struct LeapAddition {
    place: usize,
    amount: i128,
    called: Position,
    returned: Position,
    /// The latest return among this add and the adds called before it.
    latest: Position,
}

/// The inclusive range in which the counter's value must lie.
#[derive(Clone, Copy)]
pub(crate) struct LeapBounds {
    pub(crate) least: i128,
    pub(crate) most: i128,
}

impl LeapBounds {
    /// The bounds of an exactly known value.
    pub(super) fn at(value: i128) -> Self {
        LeapBounds {
            least: value,
            most: value,
        }
    }

    /// Counts an addition that is certainly in the value, or may be.
    pub(super) fn add(&mut self, amount: i128, is_certain: bool) {
        self.least += if is_certain { amount } else { amount.min(0) };
        self.most += if is_certain { amount } else { amount.max(0) };
    }

    pub(super) fn contains(self, value: i128) -> bool {
        (self.least..=self.most).contains(&value)
    }
}

/// Finds two answers whose values differ by more than the adds between them explain, and returns
/// their indices. Of several pairs it takes the one with the fewest adds. The operations are those
/// of one key, in call order. O(n · processes).
pub(super) fn leap(operations: &[Recorded]) -> Option<(usize, usize)> {
    let counter = LeapCounter::new(operations);
    let mut by_return = counter.readings.clone();
    by_return.order_by(|reading| reading.returned);
    let leaps = counter.readings.iter().flat_map(|then| {
        let before = by_return.partition_point(|reading| reading.returned < then.called);
        let earlier = &by_return[before.saturating_sub(EARLIER)..before];
        earlier.iter().filter_map(|first| {
            let (bounds, additions) = counter.between(first, then);
            let is_leap = !bounds.contains(then.value);
            is_leap.then_some((additions, first.place, then.place))
        })
    });
    leaps.min().map(|(_, first, then)| (first, then))
}

struct LeapCounter {
    readings: Vec<CounterReading>,
    /// The completed adds, in the order of their calls.
    added: Vec<LeapAddition>,
    /// Running bounds on the sum of the adds of unknown outcome, with an entry for each such
    /// operation in call order.
    unknown: Vec<UnknownAdds>,
}

/// The bounds on the sum of all unknown adds that were called by a position.
struct UnknownAdds {
    called: Position,
    sums: LeapBounds,
}

impl LeapCounter {
    fn new(operations: &[Recorded]) -> Self {
        let mut counter = LeapCounter {
            readings: Vec::new(),
            added: Vec::new(),
            unknown: Vec::new(),
        };
        for (place, operation) in operations.iter().enumerate() {
            counter.record(place, operation);
        }
        counter
    }

    fn record(&mut self, place: usize, operation: &Recorded) {
        let amount = added(operation);
        let called = operation.called;
        let (Outcome::Completed(_), Some(returned)) = (&operation.outcome, operation.returned)
        else {
            let (mut sums, _) = self.unknown(Position::MAX);
            sums.add(amount.unwrap_or_default(), false);
            return self.unknown.push(UnknownAdds { called, sums });
        };
        self.readings
            .extend(value_after(operation).map(|value| CounterReading {
                place,
                value,
                called,
                returned,
            }));
        let latest = self.added.last().map_or(0, |last| last.latest);
        self.added.extend(amount.map(|amount| LeapAddition {
            place,
            amount,
            called,
            returned,
            latest: latest.max(returned),
        }));
    }

    /// The bounds on the sum of the unknown adds called by position `by`, and their number.
    fn unknown(&self, by: Position) -> (LeapBounds, usize) {
        let called = self.unknown.partition_point(|adds| adds.called <= by);
        let last = called.checked_sub(1).map(|last| self.unknown[last].sums);
        (last.unwrap_or(LeapBounds::at(0)), called)
    }

    /// The bounds of the value of `then`, given that of `first`, and the number of other adds
    /// involved.
    fn between(&self, first: &CounterReading, then: &CounterReading) -> (LeapBounds, usize) {
        let (mut bounds, mut additions) = self.unknown(then.returned);
        bounds.add(first.value, true);
        let called = self
            .added
            .partition_point(|addition| addition.called <= then.returned);
        let open = self.added[..called].iter().rev();
        for addition in open.take_while(|addition| addition.latest >= first.called) {
            if addition.returned < first.called || addition.place == first.place {
                continue;
            }
            let is_between = first.returned < addition.called && addition.returned < then.called;
            bounds.add(addition.amount, is_between || addition.place == then.place);
            additions += usize::from(addition.place != then.place);
        }
        (bounds, additions)
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::Model;

    use super::*;
    use crate::objects::tests::lines::history;

    #[test]
    fn two_answers_that_no_addition_explains_are_found() {
        let found = |first: i32, add: &str, then: i32| {
            let read = |value| format!("1 invoke read null\n1 ok read {value}\n");
            let lines = format!("{}{add}\n{}", read(first), read(then));
            leap(history(Model::Counter, &lines).operations())
        };
        let added = "2 invoke add 5\n2 ok add 5";
        assert_eq!(found(7, added, 12), None);
        assert_eq!(found(7, added, 13), Some((0, 2)));
        assert_eq!(found(7, added, 7), Some((0, 2)));
        // A pending add may or may not have happened.
        let pending = "2 invoke add 5";
        assert_eq!(found(7, pending, 7), None);
        assert_eq!(found(7, pending, 13), Some((0, 2)));
    }
}
