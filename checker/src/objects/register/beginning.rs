//! Guesses the value of a register before its first recorded operation.

use std::collections::VecDeque;

use testimony_core::{Function, Position, Value};

use crate::objects::guesses::{Guesses, MOST_GUESSES, PLACEHOLDER, added};
use crate::objects::starts::Starts;
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer};

/// A placeholder for an initial number that no answer reveals.
const SOME_NUMBER: i64 = 1 << 40;

pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    from_found(operations, value_found)
}

/// The register's candidate initial values, including those that a compare-and-set of unknown
/// outcome expected.
pub(super) fn starts(operations: &[&Recorded]) -> Starts {
    let may_have_found = |op: &Recorded| match (&op.input.f, &op.input.value, answer(op)) {
        (Function::Cas, Some(Value::List(pair)), None) => pair.first().cloned(),
        _ => value_found(op),
    };
    from_found(operations, may_have_found).into()
}

/// Guesses the initial value of a register or a map's key. The first operation to return that
/// reveals or overwrites the value bounds the search: only operations called by then can have seen
/// the initial value. Their adds and appends are undone in every combination.
fn from_found(operations: &[&Recorded], observed_value: fn(&Recorded) -> Option<Value>) -> Guesses {
    let end = operations
        .iter()
        .find(|op| answer(op).is_some() && (value_found(op).is_some() || changes_cell(op)))
        .and_then(|op| op.returned)
        .unwrap_or(Position::MAX);
    let early_operations = || operations.iter().filter(|op| op.called <= end);
    let observed: Vec<Value> = early_operations()
        .filter_map(|op| observed_value(op))
        .collect();

    // An observed number may include any subset of the adds.
    let possible_sums = subset_sums(early_operations().filter_map(|op| added(op)));
    let mut initial_numbers = Vec::new();
    for value in &observed {
        if let Value::Int(number) = value {
            for sum in &possible_sums {
                initial_numbers.push(Value::Int(number.saturating_sub(*sum)));
            }
        }
    }

    // An observed text may end with any of the appends.
    let appended = sorted_once(early_operations().filter_map(|op| appended(op)));
    let mut values = strip_appended_suffixes(observed, &appended);
    values.extend(initial_numbers);

    // Placeholders stand for an initial value that no answer reveals.
    values.push(Value::str(PLACEHOLDER));
    if possible_sums.len() > 1 {
        values.push(Value::Int(SOME_NUMBER));
    }

    let was_empty = early_operations().any(|op| {
        let seen = answer(op).and_then(|answer| answer.value.as_ref());
        op.input.f == Function::Read && seen == Some(&Value::Null)
    });
    Guesses {
        was_empty,
        ..Guesses::all(values)
    }
}

/// The subset sums of these numbers. A list longer than [`MOST_GUESSES`] means that there are too
/// many.
fn subset_sums(numbers: impl Iterator<Item = i64>) -> Vec<i64> {
    let mut sums = vec![0];
    for number in numbers {
        let with: Vec<i64> = sums
            .iter()
            .map(|sum: &i64| sum.saturating_add(number))
            .collect();
        sums = sorted_once([sums, with].concat());
        if sums.len() > MOST_GUESSES {
            break;
        }
    }
    sums
}

/// The value that an operation found when it took effect.
fn value_found(op: &Recorded) -> Option<Value> {
    let answer = answer(op)?;
    match (&op.input.f, &op.input.value) {
        (Function::Read, _) => answer.value.clone().filter(|value| *value != Value::Null),
        (Function::Cas, Some(Value::List(pair))) if answer.swapped == Some(true) => {
            pair.first().cloned()
        }
        (Function::Cas, _) => answer.actual.clone(),
        (Function::Add, _) => match &answer.result {
            Some(Value::Int(sum)) => Some(Value::Int(sum.checked_sub(added(op)?)?)),
            _ => None,
        },
        _ => None,
    }
}

fn changes_cell(op: &Recorded) -> bool {
    matches!(op.input.f, Function::Write | Function::Remove)
}

fn appended(op: &Recorded) -> Option<&str> {
    match &op.input.value {
        Some(Value::Str(text)) if op.input.f == Function::Append => Some(text),
        _ => None,
    }
}

/// The texts that remain when some of the appended suffixes are stripped.
fn strip_appended_suffixes(observed: Vec<Value>, appended: &[&str]) -> Vec<Value> {
    let mut open: VecDeque<Value> = observed.into();
    let mut all = Vec::new();
    while let Some(value) = open.pop_front() {
        if all.len() > MOST_GUESSES || all.contains(&value) {
            continue;
        }
        if let Value::Str(text) = &value {
            let shorter = appended.iter().filter(|end| !end.is_empty());
            let shorter = shorter.filter_map(|end| text.strip_suffix(end));
            open.extend(shorter.map(Value::str));
        }
        all.push(value);
    }
    all
}
