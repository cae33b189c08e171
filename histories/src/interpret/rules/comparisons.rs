//! Decides whether a failed compare-and-set means a different value, or only that nothing happened.
//!
//! A client that compares versions (an ETag, a revision, the token of memcached's `cas`) is refused
//! with `precondition-failed` though the value be the same again. So such a word is a mismatch only
//! where the value that was found is told.

use testimony_core::{Event, Kind, Value};

use crate::reading::options::FailedCas;
use crate::reading::outcomes;

/// Turns a failed compare-and-set into a completed mismatch, if its error or `failed_cas` says so.
/// Returns true if it stays a plain failure although its error looks like a mismatch.
pub(super) fn read(call: &Event, end: &mut Event, failed_cas: FailedCas) -> bool {
    let Some(expected) = expected(call) else {
        return false;
    };
    match end.kind {
        Kind::Ok if end.swapped == Some(false) && failed_cas == FailedCas::Silent => {
            end.kind = Kind::Fail;
            end.swapped = None;
        }
        Kind::Ok => {
            end.swapped.get_or_insert(true);
        }
        Kind::Fail if says_mismatch(end, &expected, failed_cas) => refuse(end),
        Kind::Fail => return failed_cas == FailedCas::Detect && names_comparison(end),
        Kind::Info | Kind::Invoke => {}
    }
    false
}

/// The value that a comparison looks for. It is unknown where the client chose it and failed.
fn expected(call: &Event) -> Option<Value> {
    match &call.value {
        Some(Value::List(pair)) if **pair != [Value::Null, Value::Null] => {
            pair.first().map(Value::canonical)
        }
        _ => None,
    }
}

fn says_mismatch(event: &Event, expected: &Value, failed_cas: FailedCas) -> bool {
    match failed_cas {
        FailedCas::Silent => false,
        FailedCas::Mismatch => true,
        FailedCas::Detect => match found(event) {
            // The value was right, so something else was compared.
            Some(found) => found.canonical() != *expected,
            None => word(event).is_some_and(|word| outcomes::NAMES_THE_VALUE.contains(&word)),
        },
    }
}

/// The value that a failed comparison says it found.
fn found(event: &Event) -> Option<Value> {
    if let Some(actual) = &event.actual {
        return Some(actual.clone());
    }
    // A number after the error's keyword is the value found. A string may be just a message.
    match &event.error {
        Some(Value::List(parts)) if names_comparison(event) => match &parts[..] {
            [_, found @ (Value::Int(_) | Value::Number(_))] => Some(found.clone()),
            _ => None,
        },
        _ => None,
    }
}

/// Whether an error has the look of a comparison that did not match.
fn names_comparison(event: &Event) -> bool {
    word(event).is_some_and(|word| outcomes::MISMATCHES.contains(&word))
}

/// The word of an error: the error itself, or the keyword before what is said about it.
fn word(event: &Event) -> Option<&str> {
    match event.error.as_ref()? {
        Value::Str(word) => Some(word),
        Value::List(parts) => match parts.first()? {
            Value::Str(word) => word.strip_prefix(':'),
            _ => None,
        },
        _ => None,
    }
}

/// Rewrites a failed compare-and-set as one that completed without swapping.
fn refuse(event: &mut Event) {
    event.actual = found(event);
    outcomes::refuse(event);
    event.value = None;
    // The error is redundant now that `swapped` is false.
    event
        .error
        .take_if(|error| *error == Value::str(outcomes::NO_MATCH));
}
