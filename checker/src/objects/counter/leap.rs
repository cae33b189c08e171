//! Two answers of a counter that are further apart than what can have been added between them. One
//! look at the additions between a few pairs finds most contradictions of a counter, with all that
//! takes part.

use testimony_history::{Outcome, Position};

use super::divisor::{added, told};
use crate::sorting::Sorting;
use crate::spec::operations::Recorded;

/// With how many of the answers that came last before it each one is compared.
const EARLIER: usize = 4;

/// An operation that was told the value after it.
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
    /// The latest return of this one and those called before it.
    latest: Position,
}

/// Where a value must be.
#[derive(Clone, Copy)]
pub(crate) struct LeapBounds {
    pub(crate) least: i128,
    pub(crate) most: i128,
}

impl LeapBounds {
    /// Those of a value that is known.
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

/// The places of an answer, and of a later one that is too far from it, among operations on one key
/// in the order of their calls: those with the fewest additions between them. O(n · processes).
pub(super) fn leap(operations: &[Recorded]) -> Option<(usize, usize)> {
    let counter = LeapCounter::of(operations);
    let mut by_return = counter.told.clone();
    by_return.order_by(|told| told.returned);
    let leaps = counter.told.iter().flat_map(|then| {
        let before = by_return.partition_point(|told| told.returned < then.called);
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
    told: Vec<CounterReading>,
    /// Those that ended.
    added: Vec<LeapAddition>,
    /// The calls of unknown ones, with what they may have made of 0 by then.
    unknown: Vec<(Position, LeapBounds)>,
}

impl LeapCounter {
    fn of(operations: &[Recorded]) -> Self {
        let mut counter = LeapCounter {
            told: Vec::new(),
            added: Vec::new(),
            unknown: Vec::new(),
        };
        for (place, operation) in operations.iter().enumerate() {
            counter.see(place, operation);
        }
        counter
    }

    fn see(&mut self, place: usize, operation: &Recorded) {
        let (amount, called) = (added(operation), operation.called);
        let (Outcome::Completed(_), Some(returned)) = (&operation.outcome, operation.returned)
        else {
            let mut sums = self.unknown(Position::MAX).0;
            sums.add(amount.unwrap_or_default(), false);
            return self.unknown.push((called, sums));
        };
        self.told
            .extend(told(operation).map(|value| CounterReading {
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
        let called = self.unknown.partition_point(|it| it.0 <= by);
        let last = called.checked_sub(1).map(|last| self.unknown[last].1);
        (last.unwrap_or(LeapBounds::at(0)), called)
    }

    /// The bounds of what the later of two can have been told, and how many other additions
    /// say so.
    fn between(&self, first: &CounterReading, then: &CounterReading) -> (LeapBounds, usize) {
        let (mut bounds, mut additions) = self.unknown(then.returned);
        bounds.add(first.value, true);
        let called = self.added.partition_point(|it| it.called <= then.returned);
        let open = self.added[..called].iter().rev();
        for addition in open.take_while(|it| it.latest >= first.called) {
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
    use testimony_history::Model;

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
        // It may not have happened yet.
        let pending = "2 invoke add 5";
        assert_eq!(found(7, pending, 7), None);
        assert_eq!(found(7, pending, 13), Some((0, 2)));
    }
}
