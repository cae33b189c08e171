//! Guesses the value of a register before its first recorded operation.

use std::collections::VecDeque;

use testimony_history::{Function, Position, Value};

use crate::objects::guesses::{Guesses, MOST, SOMETHING, added};
use crate::objects::starts::Starts;
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer};

/// Stands for a number that was there at first, and that no answer tells.
const SOME_NUMBER: i64 = 1 << 40;

pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    from_found(operations, told_of_cell)
}

/// A compare-and-set without an answer may also have found what it expected.
pub(super) fn starts(operations: &[&Recorded]) -> Starts {
    let may_have_found = |op: &Recorded| match (&op.input.f, &op.input.value, answer(op)) {
        (Function::Cas, Some(Value::List(pair)), None) => pair.first().cloned(),
        _ => told_of_cell(op),
    };
    from_found(operations, may_have_found).into()
}

/// A register, or a key of a map. Once an operation has told what was there, or surely changed it,
/// the first value is told or gone: it is among what operations called before that have told.
fn from_found(operations: &[&Recorded], found: fn(&Recorded) -> Option<Value>) -> Guesses {
    let tells = |op: &Recorded| told_of_cell(op).is_some() || changes_cell(op);
    let end = operations
        .iter()
        .find(|op| answer(op).is_some() && tells(op));
    let end = end.and_then(|op| op.returned).unwrap_or(Position::MAX);
    let early = || operations.iter().filter(|op| op.called <= end);
    let appended = sorted_once(early().filter_map(|op| appended(op)));
    let told: Vec<Value> = early().filter_map(|op| found(op)).collect();
    let added = sums(early().filter_map(|op| added(op)));
    let numbers: Vec<Value> = told
        .iter()
        .filter_map(|value| match value {
            Value::Int(number) => Some(number),
            _ => None,
        })
        .flat_map(|number| added.iter().map(|sum| number.saturating_sub(*sum)))
        .map(Value::Int)
        .collect();
    let something = (added.len() > 1).then_some(Value::Int(SOME_NUMBER));
    let something = [Value::str(SOMETHING)].into_iter().chain(something);
    let texts = before_appends(told, &appended).into_iter();
    let empty = |op: &&&Recorded| {
        let seen = answer(op).and_then(|answer| answer.value.as_ref());
        op.input.f == Function::Read && seen == Some(&Value::Null)
    };
    Guesses {
        was_empty: early().any(|op| empty(&op)),
        ..Guesses::all(texts.chain(numbers).chain(something))
    }
}

/// The subset sums of these numbers. A list longer than [`MOST`] means that there are too many.
fn sums(numbers: impl Iterator<Item = i64>) -> Vec<i64> {
    let mut sums = vec![0];
    for number in numbers {
        let with: Vec<i64> = sums
            .iter()
            .map(|sum: &i64| sum.saturating_add(number))
            .collect();
        sums = sorted_once([sums, with].concat());
        if sums.len() > MOST {
            break;
        }
    }
    sums
}

/// The value that an operation found when it took effect.
fn told_of_cell(op: &Recorded) -> Option<Value> {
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
fn before_appends(told: Vec<Value>, appended: &[&str]) -> Vec<Value> {
    let mut open: VecDeque<Value> = told.into();
    let mut all = Vec::new();
    while let Some(value) = open.pop_front() {
        if all.len() > MOST || all.contains(&value) {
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
