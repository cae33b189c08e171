//! One operation of each function in words, so that the user sees how a file was understood.

use std::fmt::Write;
use std::time::Duration;

use testimony_core::{Event, Kind, Process, Value, excerpt};

use crate::account::Example;
use crate::interpret::file_statistics::FileStatistics;
use crate::interpret::is_read;
use crate::interpret::unpacking::Events;

/// The limit on functions that get an example.
const FUNCTIONS_MAX: usize = 12;

/// The first operation of each function that completed, or else its first.
pub(super) fn describe(statistics: &FileStatistics, events: &Events) -> Vec<Example> {
    let mut numbers: Vec<u32> = statistics
        .functions
        .values()
        .map(|calls| calls.example)
        .collect();
    numbers.sort_unstable();
    let example = |number: u32| {
        let mut pair = events.packed.pair(number);
        events.rules.apply(number, &mut pair).ok()?;
        let mut places: Vec<_> = pair
            .events()
            .map(|placed| placed.place(|columns| columns.event))
            .collect();
        places.dedup();
        let understood = in_words(&pair.call?.event, pair.end.as_ref().map(|end| &end.event));
        Some(Example { places, understood })
    };
    numbers
        .into_iter()
        .take(FUNCTIONS_MAX)
        .filter_map(example)
        .collect()
}

/// Describes an operation in one line: its call, its times and its outcome.
fn in_words(call: &Event, end: Option<&Event>) -> String {
    let mut text = call.f.name().to_owned();
    if let Process::Client(_) = call.process {
        let _ = write!(text, " by {}", call.process);
    }
    let argument = call.value.as_ref().filter(|value| **value != Value::Null);
    push_part(&mut text, "key", call.key.as_ref());
    push_part(&mut text, "argument", argument);

    if let Some(time) = call.time {
        let _ = write!(text, ", from {:?}", Duration::from_nanos(time));
    }
    if let Some(time) = end.and_then(|end| end.time) {
        let _ = write!(text, " to {:?}", Duration::from_nanos(time));
    }

    match end {
        Some(end) if end.kind == Kind::Ok => push_completion(&mut text, call, end),
        Some(end) if end.kind == Kind::Fail => text += ": failed, or left out",
        _ => text += ": unknown outcome",
    }
    text
}

/// Appends the outcome of a completed operation, such as ": completed, answer 5".
fn push_completion(text: &mut String, call: &Event, end: &Event) {
    text.push_str(": completed");
    if let Some(swapped) = end.swapped {
        push_part(text, "swapped", Some(&Value::Bool(swapped)));
    } else if end.result.is_some() {
        push_part(text, "answer", end.result.as_ref());
    } else if is_read(&call.f) || end.value != call.value {
        // The value of an update is no answer if it only repeats the argument.
        push_part(text, "answer", end.value.as_ref());
    }
    push_part(text, "found", end.actual.as_ref());
}

fn push_part(text: &mut String, name: &str, value: Option<&Value>) {
    if let Some(value) = value {
        let _ = write!(text, ", {name} {}", excerpt(&value.to_string()));
    }
}
