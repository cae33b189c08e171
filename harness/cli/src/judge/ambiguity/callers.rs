//! Processes with names whose calls are not judged, though they change what others see.

use anyhow::anyhow;
use testimony_checker::Counterexample;
use testimony_history::{Contents, Event, Function, Model, Outcome, Process, Value, Warning};

use super::parts;
use crate::files::history_file::HistoryFile;
use crate::shell::failure::Failure;

/// Whether the file has such processes.
fn are_named(file: &HistoryFile) -> bool {
    let calls = |warning: &Warning| matches!(warning, Warning::NamedCaller { .. });
    file.recording.warnings.iter().any(calls)
}

/// An error if a violation rests on what a process with a name has done.
pub(super) fn heed(file: &HistoryFile, found: &Counterexample) -> Result<(), Failure> {
    if !are_named(file) {
        return Ok(());
    }
    let seen = seen(found);
    let events = file.recording.events.iter();
    let of_key = |event: &&Event| event.key.is_none() || event.key == found.key;
    let mut changes = events.filter(|event| changes(event)).filter(of_key);
    let Some(event) = changes.find(|event| matters(file.model(), event, &seen)) else {
        return Ok(());
    };
    let Process::Named(name) = &event.process else {
        return Ok(());
    };
    let value = event
        .value
        .as_ref()
        .map_or_else(String::new, |value| format!(" {value}"));
    Err(Failure::usage(anyhow!(
        "{}: the violation would rest on what process {name:?} did (event {}: {}{value}), and \
         only numbered processes are checked; give it a number that no other process has",
        file.name,
        event.index,
        event.f,
    )))
}

/// What the operations of a counterexample asked and were told.
fn seen(found: &Counterexample) -> Vec<Value> {
    let mut seen = Vec::new();
    for operation in found.operations.operations() {
        seen.extend(operation.input.value.iter().flat_map(parts).cloned());
        if let Outcome::Completed(answer) = &operation.outcome {
            let told = [&answer.value, &answer.actual, &answer.result];
            seen.extend(told.into_iter().flatten().flat_map(parts).cloned());
        }
    }
    seen
}

/// Whether something with a name may have changed an object. What a nemesis does is no such thing.
fn changes(event: &Event) -> bool {
    let is_caller = matches!(&event.process, Process::Named(name) if &**name != "nemesis");
    is_caller
        && !matches!(
            event.f,
            Function::Read | Function::Contains | Function::Other(_)
        )
}

/// Whether what others saw may come from it.
fn matters(model: Model, event: &Event, seen: &[Value]) -> bool {
    let of_whole = match model.contents() {
        Contents::Number | Contents::Holder => true,
        // An append moves the offsets of all later elements.
        Contents::Sequence => event.f == Function::Append,
        Contents::Value | Contents::Set | Contents::Bag => false,
    };
    let values = event.value.iter().flat_map(parts);
    let mut values = values.filter(|value| **value != Value::Null).peekable();
    let takes_none = matches!(event.f, Function::Dequeue | Function::Remove);
    let is_any = takes_none && values.peek().is_none();
    of_whole || is_any || values.any(|value| seen.contains(value))
}
