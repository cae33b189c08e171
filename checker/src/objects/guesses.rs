//! Guesses the value of an object before its first recorded operation.
//!
//! Of a register, a map's key or a counter these are all values that matter. Sets, queues and logs
//! grow: there an element counts as having been there at first only if an operation saw it before
//! the call that put it there. Or else each element that came out of turn would have an excuse.

use std::collections::{HashMap, HashSet};

use testimony_history::{Function, Outcome, Position, RecordedHistory, Value};

use crate::sorting::Sorting;
use crate::spec::operations::Recorded;

/// More first values than these are not tried.
pub(crate) const MOST: usize = 64;

/// The values that may explain what nothing does not.
#[derive(Debug, Default)]
pub(crate) struct Guesses {
    /// The likeliest first.
    pub(crate) values: Vec<Value>,
    /// Whether no other value would explain what none of these does.
    pub(crate) are_all: bool,
    /// Whether an operation saw that there was nothing at first.
    pub(crate) was_empty: bool,
}

impl Guesses {
    /// The candidate initial values of an object with these operations.
    pub(crate) fn of(history: &RecordedHistory, guess: fn(&[&Recorded]) -> Self) -> Self {
        let happened = |op: &&Recorded| !matches!(op.outcome, Outcome::Failed);
        let mut operations: Vec<&Recorded> = history.operations().iter().filter(happened).collect();
        operations.order_by(|op| op.returned.unwrap_or(Position::MAX));
        guess(&operations)
    }

    pub(crate) fn all(values: impl IntoIterator<Item = Value>) -> Self {
        let mut seen = HashSet::new();
        let distinct = values
            .into_iter()
            .filter(|value| seen.insert(value.clone()));
        let mut values: Vec<Value> = distinct.take(MOST + 1).collect();
        let are_all = values.len() <= MOST;
        values.truncate(MOST);
        Guesses {
            values,
            are_all,
            was_empty: false,
        }
    }
}

pub(crate) fn added(op: &Recorded) -> Option<i64> {
    match (&op.input.f, &op.input.value) {
        (Function::Add, Some(Value::Int(number))) => Some(*number),
        _ => None,
    }
}

/// When something was first called with a value, and when such a call first returned.
#[derive(Clone, Copy)]
pub(crate) struct FirstCalls {
    pub(super) called: Position,
    pub(super) returned: Position,
}

/// The first calls of a function, by their values. O(n).
pub(crate) fn makers<'a>(
    operations: &[&'a Recorded],
    f: &Function,
) -> HashMap<&'a Value, FirstCalls> {
    let mut makers: HashMap<&Value, FirstCalls> = HashMap::new();
    for op in operations.iter().filter(|op| op.input.f == *f) {
        let Some(value) = &op.input.value else {
            continue;
        };
        let (called, returned) = (op.called, op.returned.unwrap_or(Position::MAX));
        let first = makers
            .entry(value)
            .or_insert(FirstCalls { called, returned });
        first.called = first.called.min(called);
        first.returned = first.returned.min(returned);
    }
    makers
}
