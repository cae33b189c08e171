//! The answer of a poll: `[[offset, message], ...]` if it names a key, and else a map from keys to
//! such lists.

use std::sync::Arc;

use testimony_core::{CompactHistory, Value};

use crate::promises::one_pass::inspection::{answer, key};
use crate::spec::values::items;

/// A key as text, since the keys of a map are always text.
pub(super) fn name(key: &Value) -> Arc<str> {
    match key {
        Value::Str(text) => Arc::clone(text),
        other => other.to_string().into(),
    }
}

/// The offset and the message in a pair.
pub(super) fn message(pair: &Value) -> Option<(i64, &Value)> {
    match items(pair) {
        [Value::Int(offset), message] if (0..i64::MAX).contains(offset) => Some((*offset, message)),
        _ => None,
    }
}

/// The list of pairs for each stream that a poll tells of; `None` if its answer has another shape.
pub(super) fn batches(history: &CompactHistory, poll: u32) -> Option<Vec<(Arc<str>, Value)>> {
    let batches = match (key(history, poll), answer(history, poll)) {
        (None, Value::Map(streams)) => streams.to_vec(),
        (None, Value::Null) => Vec::new(),
        (key, pairs) => vec![(name(&key.unwrap_or_default()), pairs)],
    };
    let is_batch = |pairs: &Value| match pairs {
        Value::List(pairs) => pairs.iter().all(|pair| message(pair).is_some()),
        other => *other == Value::Null,
    };
    batches
        .iter()
        .all(|(_, pairs)| is_batch(pairs))
        .then_some(batches)
}
