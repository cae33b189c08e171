//! Processes with names whose calls are not judged, though they change what others see.

use std::collections::BTreeSet;

use testimony_history::account::Concern;
use testimony_history::{Contents, Event, Function, Model, Process, Value, Warning};

use super::alternative::{Advice, Alternative, Change, Subject};
use super::values::{parts, values_of};
use crate::files::reading::options::Reading;

/// In our own formats only numbered processes are clients. One with a name may be meant as one.
pub(super) fn named_clients(subject: &Subject<'_>) -> Option<Alternative> {
    let call = subject.file.named_call()?;
    let name = call.process.to_string();
    let before = format!(
        "only numbered processes are checked, but {name:?} calls {} at event {}. If that is a \
         client, ",
        call.f, call.index
    );
    let after = ". Give it a number that no other process has, or name it with --not-client";
    let as_clients = |reading: &mut Reading| reading.has_named_clients = true;
    let is_of_object = call.key.is_some() || !matches!(call.f, Function::Other(_));
    let change = if is_of_object && subject.file.read_otherwise(as_clients).is_err() {
        Change::Unknown
    } else {
        Change::options(as_clients)
    };
    let advice = Advice::Compared { before, after };
    Some(Alternative::new(subject.either(), change, advice))
}

/// A violation may rest on what a process with a name has done.
pub(super) fn named_update(subject: &Subject<'_>) -> Option<Alternative> {
    let file = subject.file;
    let found = subject.found?;
    let mut warnings = file.recording.warnings.iter();
    warnings.find(|warning| matches!(warning, Warning::NamedCaller { .. }))?;
    let seen = values_of(found.operations.operations());
    let events = file.recording.events.iter();
    let of_key = |event: &&Event| event.key.is_none() || event.key == found.key;
    let mut changes = events.filter(|event| changes(event)).filter(of_key);
    let event = changes.find(|event| matters(file.model(), event, &seen))?;
    let value = event.value.as_ref().map(|value| format!(" {value}"));
    let advice = Advice::Refusal(format!(
        "the violation would rest on what process {:?} did (event {}: {}{}), and only numbered \
         processes are checked; give it a number that no other process has",
        event.process.to_string(),
        event.index,
        event.f,
        value.unwrap_or_default()
    ));
    Some(Alternative::new(
        Concern::Violation,
        Change::Unknown,
        advice,
    ))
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
fn matters(model: Model, event: &Event, seen: &BTreeSet<Value>) -> bool {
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
