//! Values behind their versions, as Jepsen's test of etcd records them: a write of 5 is `[nil 5]`,
//! and `[3 5]` when it has become version 3.

use testimony_core::{Event, Function, Value};

/// Whether a call shows that values have the form `[version value]`: a read has `[nil nil]`, or an
/// update `[nil v]`. A compare-and-set of `[nil v]` creates its key, and so shows nothing.
pub(super) fn shows_versions(call: &Event) -> bool {
    match call.f {
        Function::Read => is_pair_of_nulls(call),
        Function::Cas => false,
        _ => has_no_version(call),
    }
}

/// Replaces `[version value]` by the value, since no model has versions.
pub(super) fn drop(event: &mut Event) {
    if let Some(Value::List(parts)) = &event.value
        && let [_, value] = &parts[..]
    {
        event.value = Some(value.clone());
    }
}

fn is_pair_of_nulls(event: &Event) -> bool {
    matches!(&event.value, Some(Value::List(parts)) if **parts == [Value::Null, Value::Null])
}

pub(super) fn has_no_version(event: &Event) -> bool {
    matches!(&event.value, Some(Value::List(parts)) if parts.len() == 2 && parts[0] == Value::Null)
}
