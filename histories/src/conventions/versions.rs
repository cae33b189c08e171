//! Values behind their versions, as Jepsen's test of etcd records them: a write of 5 is `[nil 5]`,
//! and `[3 5]` when it has become version 3.

use super::calls::Calls;
use crate::events::event::{Event, Kind};
use crate::events::recording::Recording;
use crate::models::function::Function;
use crate::value::Value;

/// Takes the versions away, if reads ask for `[nil nil]` and all else is `[nil v]`. No model knows
/// them. O(n).
pub(super) fn drop(recording: &mut Recording, calls: &Calls) {
    let invoked = |event: &&Event| event.is_call();
    let mut calling = recording.events.iter().filter(invoked);
    let is_versioned = |event: &Event| match event.f {
        Function::Read => is_open(event),
        // To compare with nil is to create.
        Function::Cas => false,
        _ => has_no_version(event),
    };
    let mut all = recording.events.iter().filter(invoked);
    if !all.all(has_no_version) || !calling.any(is_versioned) {
        return;
    }
    for index in 0..recording.events.len() {
        let is_call = recording.events[index].kind == Kind::Invoke;
        let is_paired = is_call || calls.partner(index).is_some();
        if let Some(Value::List(parts)) = &recording.events[index].value
            && let [_, value] = &parts[..]
            && is_paired
        {
            recording.events[index].value = Some(value.clone());
        }
    }
}

fn is_open(event: &Event) -> bool {
    matches!(&event.value, Some(Value::List(parts)) if **parts == [Value::Null, Value::Null])
}

fn has_no_version(event: &Event) -> bool {
    matches!(&event.value, Some(Value::List(parts)) if parts.len() == 2 && parts[0] == Value::Null)
}
