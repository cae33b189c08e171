//! Finds the key that `--key` names, and cuts a history down to it.

use anyhow::{anyhow, bail};
use testimony_history::{CompactHistory, Value};

/// The most keys that are compared for the simplest counterexample, or listed in a message.
pub(crate) const KEYS_MAX: usize = 8;

/// A history with the operations on one key only.
pub(crate) fn only(history: &CompactHistory, key: Option<&Value>) -> CompactHistory {
    CompactHistory::of(history.model(), &history.select(&history.on_key(key)))
}

/// Finds the history's key that `--key` names, either as JSON or as a string without quotes.
pub(crate) fn named(history: &CompactHistory, typed: &str) -> anyhow::Result<Value> {
    let keys: Vec<Value> = history.by_key().into_iter().map(|(key, _)| key).collect();
    if keys.is_empty() {
        bail!("its operations have no keys: leave --key out");
    }
    let text = Value::str(typed);
    let found = keys.iter().find(|key| key.to_string() == typed);
    let found = found.or_else(|| keys.iter().find(|key| **key == text));
    found.cloned().ok_or_else(|| {
        anyhow!(
            "the history has no key {typed}; its keys are {}",
            listed(&keys)
        )
    })
}

pub(crate) fn listed(keys: &[Value]) -> String {
    let first: Vec<String> = keys.iter().take(KEYS_MAX).map(Value::to_string).collect();
    let more = if keys.len() > KEYS_MAX { ", ..." } else { "" };
    first.join(", ") + more
}
