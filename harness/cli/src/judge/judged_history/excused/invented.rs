//! Finds answers with a value that no update has supplied. Neither a lost write nor a stale read
//! explains one, so no excuse covers it.

use std::collections::{BTreeMap, BTreeSet};
use std::ptr;

use testimony_history::{Function, Model, Outcome, RecordedHistory, Value};

use super::{RecordedCall, as_unknown, changes_nothing, time_of};

/// For each key that has such an answer, a history of the first one and of the updates before it.
/// Each of these updates may be lost. The checker has the last word on these histories, since a
/// value may also be the initial one.
pub(super) fn suspects(operations: &[RecordedCall], model: Model) -> Vec<RecordedHistory> {
    let mut by_key = BTreeMap::<_, Vec<&RecordedCall>>::new();
    for operation in operations {
        if operation.outcome != Outcome::Failed {
            let key = &operation.input.key;
            by_key.entry(key).or_default().push(operation);
        }
    }
    let mut histories = Vec::new();
    for calls in by_key.values() {
        if calls.iter().any(|call| computes_a_value(call, model)) {
            continue;
        }
        if let Some(suspect) = first_suspect(calls) {
            histories.push(with_earlier_updates(suspect, calls));
        }
    }
    histories
}

/// Whether the call stores a sum or a longer text, and not its argument.
fn computes_a_value(call: &RecordedCall, model: Model) -> bool {
    let combines = matches!(
        call.input.f,
        Function::Add | Function::Append | Function::Increment | Function::Decrement
    );
    combines && matches!(model, Model::Kv | Model::Counter)
}

/// The first of a key's calls that answers with a value which no update had supplied by its return.
fn first_suspect<'a>(calls: &[&'a RecordedCall]) -> Option<&'a RecordedCall> {
    let mut supplied_at = BTreeMap::new();
    for update in calls.iter().filter(|call| !changes_nothing(call)) {
        for part in parts_of(update.input.value.as_ref()) {
            supplied_at.entry(part).or_insert(time_of(update).start);
        }
    }
    calls.iter().copied().find(|call| {
        let Outcome::Completed(answer) = &call.outcome else {
            return false;
        };
        let returned = time_of(call).end;
        let shown = parts_of(answer.value.as_ref().or(answer.actual.as_ref()));
        shown
            .into_iter()
            .any(|part| supplied_at.get(part).is_none_or(|time| *time > returned))
    })
}

/// The elements of a list, or else the value itself. Null is left out, since a lost key reads so.
fn parts_of(value: Option<&Value>) -> BTreeSet<&Value> {
    match value {
        None | Some(Value::Null) => BTreeSet::new(),
        Some(Value::List(elements)) => {
            let parts = elements.iter().map(|element| parts_of(Some(element)));
            parts.flatten().collect()
        }
        Some(single) => BTreeSet::from([single]),
    }
}

fn with_earlier_updates(suspect: &RecordedCall, calls: &[&RecordedCall]) -> RecordedHistory {
    let returned = time_of(suspect).end;
    let mut kept = Vec::new();
    for call in calls {
        if ptr::eq(*call, suspect) {
            kept.push(RecordedCall {
                after: None,
                ..suspect.clone()
            });
        } else if !changes_nothing(call) && time_of(call).start <= returned {
            kept.push(as_unknown(call));
        }
    }
    RecordedHistory::from_operations(kept)
}
