//! Guesses the value of an object before its first recorded operation.
//!
//! For a register, a map's key or a counter, the guesses cover all values that matter. In sets,
//! queues and logs, an element counts as initial only if an operation saw it before the call that
//! inserted it. Otherwise a guess could excuse every element that appeared out of turn.

use std::collections::{HashMap, HashSet};

use testimony_core::{Function, Outcome, Position, RecordedHistory, Value};

use crate::spec::operations::Recorded;

/// The most initial values that are tried.
pub(crate) const MOST_GUESSES: usize = 64;

/// A placeholder for an initial value that no answer reveals.
pub(crate) const PLACEHOLDER: &str = "(unknown)";

/// Initial values that may explain a history which is illegal from an empty object.
#[derive(Debug, Default)]
pub(crate) struct Guesses {
    /// The guessed values, the likeliest first.
    pub(crate) values: Vec<Value>,
    /// Whether the guesses are exhaustive: if none explains the history, no plausible value does.
    pub(crate) is_exhaustive: bool,
    /// Whether an operation saw that there was nothing at first.
    pub(crate) was_empty: bool,
}

impl Guesses {
    /// The candidate initial values of an object with these operations.
    pub(crate) fn from_history(history: &RecordedHistory, guess: fn(&[&Recorded]) -> Self) -> Self {
        guess(&Vec::from_iter(&by_return(history)))
    }

    pub(crate) fn all(values: impl IntoIterator<Item = Value>) -> Self {
        let mut seen = HashSet::new();
        let distinct = values
            .into_iter()
            .filter(|value| seen.insert(value.clone()));
        let mut values: Vec<Value> = distinct.take(MOST_GUESSES + 1).collect();
        let is_exhaustive = values.len() <= MOST_GUESSES;
        values.truncate(MOST_GUESSES);
        Guesses {
            values,
            is_exhaustive,
            ..Guesses::default()
        }
    }
}

/// The operations that may have happened, in the order of their returns and with their values as
/// the models compare them.
pub(super) fn by_return(history: &RecordedHistory) -> Vec<Recorded> {
    let mut all = history.operations().to_vec();
    for (place, op) in (0..).zip(&mut all) {
        // `precedes` needs each call's client, and its place among that client's calls.
        op.process = history.client(op.process);
        op.call.index = place;
        op.input.value = op.input.value.as_ref().map(Value::canonical);
        if let Outcome::Completed(answer) = &mut op.outcome {
            for value in [&mut answer.value, &mut answer.actual, &mut answer.result] {
                *value = value.as_ref().map(Value::canonical);
            }
        }
    }
    all.retain(|op| op.outcome != Outcome::Failed);
    all.sort_by_key(|op| op.returned.unwrap_or(Position::MAX));
    all
}

pub(crate) fn added(op: &Recorded) -> Option<i64> {
    match (&op.input.f, &op.input.value) {
        (Function::Add, Some(Value::Int(number))) => Some(*number),
        (Function::Increment, _) => Some(1),
        (Function::Decrement, _) => Some(-1),
        _ => None,
    }
}

/// Whether an operation ended before another began. A client's calls keep their order under equal
/// times and under an error of the clocks.
pub(crate) fn precedes(first: &Recorded, then: &Recorded) -> bool {
    let is_own = first.process == then.process && first.call.index < then.call.index;
    first
        .returned
        .is_some_and(|end| is_own || end < then.called)
}

/// When an operation saw an element, compared with the calls that put it there.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sighted {
    Before,
    During,
    After,
}

/// The calls that put each element into an object.
pub(crate) struct Insertions<'a>(HashMap<&'a Value, Vec<&'a Recorded>>);

impl<'a> Insertions<'a> {
    pub(crate) fn new(operations: &[&'a Recorded], f: &Function) -> Self {
        let mut insertions: HashMap<&Value, Vec<&Recorded>> = HashMap::new();
        for op in operations.iter().filter(|op| op.input.f == *f) {
            if let Some(value) = &op.input.value {
                insertions.entry(value).or_default().push(op);
            }
        }
        Insertions(insertions)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether `op` was called no later than every insertion of `element`.
    pub(crate) fn is_first(&self, element: &Value, op: &Recorded) -> bool {
        self.0
            .get(element)
            .into_iter()
            .flatten()
            .all(|insertion| op.called <= insertion.called)
    }

    /// Whether `by` ran before all other insertions of `element`, after one of them, or neither.
    /// The insertions are in the order of their returns, so the first one usually decides.
    pub(crate) fn sighted(&self, element: &Value, by: &Recorded) -> Sighted {
        let insertions = self.0.get(element).into_iter().flatten();
        let mut others = insertions.filter(|insertion| insertion.call != by.call);
        if others.clone().any(|insertion| precedes(insertion, by)) {
            Sighted::After
        } else if others.all(|insertion| precedes(by, insertion)) {
            Sighted::Before
        } else {
            Sighted::During
        }
    }
}
