//! One operation of each function in words, so that the user sees how a file was understood.

use std::fmt::Write;
use std::time::Duration;

use testimony_core::place::excerpt;
use testimony_core::{Event, Kind, Process, Value};

use crate::account::Example;
use crate::interpret::glance::Glance;
use crate::interpret::is_read;
use crate::interpret::unpacking::Events;

/// The limit on functions that get an example.
const FUNCTIONS_MAX: usize = 12;

/// The first operation of each function that completed, or else its first.
pub(super) fn of(glance: &Glance, events: &Events) -> Vec<Example> {
    let mut numbers: Vec<u32> = glance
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

fn in_words(call: &Event, end: Option<&Event>) -> String {
    let mut text = call.f.name().to_owned();
    if let Process::Client(_) = call.process {
        let _ = write!(text, " by {}", call.process);
    }
    let part = |text: &mut String, name: &str, value: Option<&Value>| {
        if let Some(value) = value {
            let _ = write!(text, ", {name} {}", excerpt(&value.to_string()));
        }
    };
    part(&mut text, "key", call.key.as_ref());
    part(
        &mut text,
        "argument",
        call.value.as_ref().filter(|value| **value != Value::Null),
    );
    for (word, time) in [(", from", call.time), (" to", end.and_then(|end| end.time))] {
        if let Some(time) = time {
            let _ = write!(text, "{word} {:?}", Duration::from_nanos(time));
        }
    }
    match end.map(|end| (end.kind, end)) {
        Some((Kind::Ok, end)) => {
            text += ": completed";
            let is_told = |value: &&Value| is_read(&call.f) || Some(*value) != call.value.as_ref();
            let answer = end.result.as_ref().or(end.value.as_ref().filter(is_told));
            if end.swapped.is_none() {
                part(&mut text, "answer", answer);
            }
            part(&mut text, "swapped", end.swapped.map(Value::Bool).as_ref());
            part(&mut text, "found", end.actual.as_ref());
        }
        Some((Kind::Fail, _)) => text += ": failed, or left out",
        _ => text += ": unknown outcome",
    }
    text
}
