//! What a failed compare-and-set says: that the value was another one, or only that nothing
//! happened.
//!
//! A client that compares versions (an ETag, a revision, the token of memcached's `cas`) is refused
//! with `precondition-failed` though the value be the same again. So such a word is a mismatch only
//! where the value that was found is told.

use super::calls::Calls;
use crate::events::event::{Event, Kind};
use crate::events::recording::{Recording, Warning};
use crate::models::function::Function;
use crate::reading::mismatch;
use crate::reading::options::FailedCas;
use crate::value::Value;

/// Makes answers of failed comparisons, where they are some. O(n).
pub(super) fn read(recording: &mut Recording, calls: &Calls, failed_cas: FailedCas) {
    let mut silent: Option<(u32, u64)> = None;
    for index in 0..recording.events.len() {
        let event = &recording.events[index];
        if event.f != Function::Cas || !event.is_of_client() {
            continue;
        }
        let Some(call) = calls.partner(index) else {
            continue;
        };
        let Some(expected) = expected(&recording.events[call]) else {
            continue;
        };
        let line = recording.line(index);
        let event = &mut recording.events[index];
        match event.kind {
            Kind::Ok if event.swapped == Some(false) && failed_cas == FailedCas::Silent => {
                event.kind = Kind::Fail;
                event.swapped = None;
            }
            Kind::Ok => {
                event.swapped.get_or_insert(true);
            }
            Kind::Fail if says_mismatch(event, &expected, failed_cas) => refuse(event),
            Kind::Fail if failed_cas == FailedCas::Detect && names_comparison(event) => {
                silent.get_or_insert((line, 0)).1 += 1;
            }
            Kind::Fail | Kind::Info | Kind::Invoke => {}
        }
    }
    if let Some((line, times)) = silent {
        recording.warnings.push(Warning::SilentCas { line, times });
    }
}

/// The value that a comparison looks for. Nobody knows it where the client chose it and failed.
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
            None => word(event).is_some_and(|word| mismatch::NAMES_THE_VALUE.contains(&word)),
        },
    }
}

/// The value that a failed comparison says it found.
fn found(event: &Event) -> Option<Value> {
    if let Some(actual) = &event.actual {
        return Some(actual.clone());
    }
    // A text behind the word may be a message, a number is none.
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
    word(event).is_some_and(|word| mismatch::MISMATCHES.contains(&word))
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

/// A comparison that did not match is an answer.
fn refuse(event: &mut Event) {
    event.actual = found(event);
    mismatch::refuse(event);
    event.value = None;
    // Our own format says that with a field.
    event
        .error
        .take_if(|error| *error == Value::str(mismatch::NO_MATCH));
}
