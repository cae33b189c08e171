//! Arguments that the client chose: the call has none, and its completion tells it.

use std::collections::VecDeque;

use rustc_hash::{FxHashMap, FxHashSet};

use super::calls::Calls;
use crate::events::event::{Event, Kind};
use crate::events::recording::{Recording, Warning};
use crate::models::function::Function;
use crate::models::row::{Contents, Shape, Takes};
use crate::models::table::Model;
use crate::value::Value;

/// Stands for a value that nobody learnt, and that nobody saw.
const NOT_TOLD: &str = "(not told)";

/// Gives calls without an argument that of their completion. O(n).
///
/// A call that timed out may have taken effect, and nobody learnt with which value: it has one that
/// was seen and that no other call explains, if there is one. So an order that explains everything
/// is one; where none does, another value might, and a warning tells those calls.
pub(super) fn complete(recording: &mut Recording, calls: &Calls, model: Option<Model>) {
    // Where nothing says what it is, a set has the most words that take anything.
    let model = model.unwrap_or(Model::Set);
    let lacking: Vec<usize> = (0..recording.events.len())
        .filter(|&index| lacks_argument(&recording.events[index], model))
        .collect();
    let chosen = chosen(recording, calls, &lacking);
    let mut unlearnt = Vec::new();
    for call in lacking {
        if !chosen.contains(&recording.events[call].f) {
            continue;
        }
        if let Some(value) = learnt(recording, calls, call) {
            recording.events[call].value = Some(value);
            continue;
        }
        match calls.partner(call).map(|end| recording.events[end].kind) {
            // It completed, so it did that with nothing.
            Some(Kind::Ok) => {}
            // It did nothing, so that anything will do.
            Some(Kind::Fail) => {
                let f = recording.events[call].f.clone();
                recording.events[call].value = Some(any_argument(model, &f, Value::str(NOT_TOLD)));
            }
            Some(Kind::Info | Kind::Invoke) | None => unlearnt.push(call),
        }
    }
    if !unlearnt.is_empty() {
        guess(recording, calls, model, &unlearnt);
    }
}

/// The functions whose calls leave their argument to the client. A null beside other values is a
/// value.
fn chosen(recording: &Recording, calls: &Calls, lacking: &[usize]) -> FxHashSet<Function> {
    let mut all: FxHashMap<&Function, usize> = FxHashMap::default();
    if lacking.is_empty() {
        return FxHashSet::default();
    }
    for event in &recording.events {
        if event.kind == Kind::Invoke {
            *all.entry(&event.f).or_default() += 1;
        }
    }
    let mut without: FxHashMap<&Function, (usize, bool)> = FxHashMap::default();
    for &call in lacking {
        let (count, is_told) = without.entry(&recording.events[call].f).or_default();
        *count += 1;
        *is_told |= learnt(recording, calls, call).is_some();
    }
    let is_chosen = |(f, (count, is_told)): (&Function, (usize, bool))| {
        (is_told || all.get(f) == Some(&count)).then(|| f.clone())
    };
    without.into_iter().filter_map(is_chosen).collect()
}

fn lacks_argument(event: &Event, model: Model) -> bool {
    let is_call = event.is_call();
    is_call
        && matches!(event.value, None | Some(Value::Null))
        && model
            .function(&event.f)
            .is_some_and(|f| matches!(model.takes(&f), Takes::Needed(_)))
}

/// What the completion of a call says that its argument was.
fn learnt(recording: &Recording, calls: &Calls, call: usize) -> Option<Value> {
    let completion = &recording.events[calls.partner(call)?];
    let value = completion.value.clone();
    value.filter(|value| !matches!(value, Value::Null | Value::Bool(_)))
}

/// Gives calls of unknown outcome values that were seen after them and that no other call explains.
fn guess(recording: &mut Recording, calls: &Calls, model: Model, unlearnt: &[usize]) {
    let mut orphans = orphans(recording, calls);
    for &call in unlearnt {
        let event = &recording.events[call];
        let of_key = orphans.get_mut(&event.key);
        let seen = of_key.and_then(|of_key| {
            while of_key.pop_front_if(|(seen, _)| *seen < call).is_some() {}
            of_key.pop_front()
        });
        let value = seen.map_or_else(|| Value::str(NOT_TOLD), |(_, value)| value);
        let f = event.f.clone();
        recording.events[call].value = Some(any_argument(model, &f, value));
    }
    recording.warnings.push(Warning::UnlearntArguments {
        line: recording.line(unlearnt[0]),
        calls: unlearnt
            .iter()
            .map(|&call| recording.events[call].index)
            .collect(),
    });
}

/// The values of each key that were seen and are no call's, each where it was seen first.
fn orphans(
    recording: &Recording,
    calls: &Calls,
) -> FxHashMap<Option<Value>, VecDeque<(usize, Value)>> {
    let mut known: FxHashSet<(Option<Value>, Value)> = FxHashSet::default();
    for event in recording
        .events
        .iter()
        .filter(|event| event.kind == Kind::Invoke)
    {
        for value in parts(event) {
            known.insert((event.key.clone(), value.canonical()));
        }
    }
    let mut orphans: FxHashMap<_, VecDeque<_>> = FxHashMap::default();
    for (index, event) in recording.events.iter().enumerate() {
        let call = calls.partner(index).map(|call| &recording.events[call]);
        let Some(call) = call.filter(|_| event.kind == Kind::Ok) else {
            continue;
        };
        for value in parts(event) {
            if known.insert((call.key.clone(), value.canonical())) {
                let of_key: &mut VecDeque<_> = orphans.entry(call.key.clone()).or_default();
                of_key.push_back((index, value));
            }
        }
    }
    orphans
}

/// What an event names: a value, and what is in it.
fn parts(event: &Event) -> Vec<Value> {
    match &event.value {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::List(parts)) => parts.to_vec(),
        Some(value) => vec![value.clone()],
    }
}

/// An argument of the shape that a function takes, with this value if that has it.
fn any_argument(model: Model, f: &Function, value: Value) -> Value {
    match (model.contents(), model.takes(f)) {
        (_, Takes::Needed(Shape::Pair)) => Value::list([Value::str(NOT_TOLD), value]),
        (contents, Takes::Needed(shape)) if contents.has_elements() => shape.like(value),
        (Contents::Number, _) => Value::Int(0),
        (_, Takes::Needed(Shape::Text)) => Value::str(""),
        _ => value,
    }
}
