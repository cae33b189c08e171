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

/// Guesses what a register or a map's key held before the recording began. For example, if a read
/// saw 7 during an add of 2, the guesses include 7 and 5.
fn from_found(operations: &[&Recorded], observed_value: fn(&Recorded) -> Option<Value>) -> Guesses {
    // Ignore what was called after the value had been revealed or overwritten: it tells no more.
    let cutoff = when_revealed_or_overwritten(operations).unwrap_or(Position::MAX);
    let early_operations = || operations.iter().copied().filter(|op| op.called <= cutoff);
    let observed: Vec<Value> = early_operations().filter_map(observed_value).collect();

    // An observed value may include any of the adds and appends, so undo every combination.
    let possible_sums = subset_sums(early_operations().filter_map(added));
    let initial_numbers = subtract_each_sum(&observed, &possible_sums);
    let suffixes = sorted_once(early_operations().filter_map(appended));
    let mut values = strip_appended_suffixes(observed, &suffixes);
    values.extend(initial_numbers);

    // Add placeholders, because the initial value may be one that no answer reveals.
    values.push(Value::str(PLACEHOLDER));
    let has_adds = possible_sums.len() > 1;
    if has_adds {
        values.push(Value::Int(SOME_NUMBER));
    }

    Guesses {
        was_empty: early_operations().any(is_read_of_null),
        ..Guesses::all(values)
    }
}

/// The return of the first completed operation that reveals or overwrites the register's value.
fn when_revealed_or_overwritten(operations: &[&Recorded]) -> Option<Position> {
    let mut completed = operations.iter().filter(|op| answer(op).is_some());
    let first = completed.find(|op| value_found(op).is_some() || changes_cell(op))?;
    first.returned
}

/// Subtracts each of `sums` from each number among `values`.
fn subtract_each_sum(values: &[Value], sums: &[i64]) -> Vec<Value> {
    let mut differences = Vec::new();
    for value in values {
        if let Value::Int(number) = value {
            for sum in sums {
                differences.push(Value::Int(number.saturating_sub(*sum)));
            }
        }
    }
    differences
}

/// Whether `op` is a read that found no value.
fn is_read_of_null(op: &Recorded) -> bool {
    let seen = answer(op).and_then(|answer| answer.value.as_ref());
    op.input.f == Function::Read && seen == Some(&Value::Null)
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
