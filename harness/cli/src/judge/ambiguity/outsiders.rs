//! Doubts about named processes, whose calls are not judged but may change what clients see.

use std::collections::BTreeSet;

use testimony_history::account::Concern;
use testimony_history::{Contents, Event, Function, Model, Process, Value, Warning};

use super::alternative::{Advice, Alternative, BaselineVerdict, Change};
use super::values::{parts, values_of};
use crate::files::reading::options::Reading;

/// In our own formats only numbered processes are clients. This alternative takes the named
/// processes for clients too.
pub(super) fn named_clients(baseline: &BaselineVerdict<'_>) -> Option<Alternative> {
    let call = baseline.file.named_call()?;
    let name = call.process.to_string();
    let before = format!(
        "only numbered processes are checked, but {name:?} calls {} at event {}. If that is a \
         client, ",
        call.f, call.index
    );
    let after = ". Give it a number that no other process has, or name it with --not-client";
    let as_clients = |reading: &mut Reading| reading.given.has_named_clients = true;
    let is_of_object = call.key.is_some() || !matches!(call.f, Function::Other(_));
    // A process whose calls fit no object injects faults.
    if !is_of_object && baseline.file.read_otherwise(as_clients).is_err() {
        return None;
    }
    let change = Change::options(as_clients);
    let advice = Advice::Compared { before, after };
    Some(Alternative::new(baseline.either(), change, advice))
}

/// Refuses the file if an update by a named process may explain its violation.
pub(super) fn named_update(baseline: &BaselineVerdict<'_>) -> Option<Alternative> {
    let file = baseline.file;
    let found = baseline.found?;
    let mut warnings = file.recording.warnings.iter();
    warnings.find(|warning| matches!(warning, Warning::NamedCaller { .. }))?;
    let seen = values_of(found.operations.operations());
    let events = file.recording.events.iter();
    let of_key = |event: &&Event| event.key.is_none() || event.key == found.key;
    let is_caller =
        |event: &&Event| matches!(&event.process, Process::Named(name) if &**name != "nemesis");
    let event = events
        .filter(is_caller)
        .filter(of_key)
        .find(|event| matters(file.model(), &event.f, event.value.as_ref(), &seen))?;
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

/// Whether a call of `f` with `value` may have produced any of the `seen` values.
pub(super) fn matters(
    model: Model,
    f: &Function,
    value: Option<&Value>,
    seen: &BTreeSet<Value>,
) -> bool {
    let values = value.into_iter().flat_map(parts);
    let mut values = values.filter(|value| **value != Value::Null).peekable();
    match (f, model.contents()) {
        (Function::Read | Function::Contains | Function::Other(_), _) => false,
        // An append changes all that follows it, and so does an addition to a number.
        (_, Contents::Number | Contents::Holder)
        | (Function::Append, _)
        | (Function::Add, Contents::Value) => true,
        (Function::Dequeue | Function::Remove, _) if values.peek().is_none() => true,
        _ => values.any(|value| seen.contains(value)),
    }
}
