//! Forbids a pass if an update succeeded on a version that another update had replaced.
//!
//! A version is replaced once an update has run from start to end after every operation that showed
//! the version. That holds for numbers and etags alike, and also if a version can come back.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_core::words::words;
use testimony_core::{Event, Kind, ReadError, Value};

use super::conditions::names_version;
use super::evidence::replaces_value;
use super::inference::ClauseInference;
use crate::interpret::extras::Extras;
use crate::interpret::rules::clauses::field;
use crate::interpret::rules::roles::is_blank;

/// A completed operation on one key.
struct Versioned {
    called: u64,
    returned: u64,
    line: u32,
    has_updated: bool,
    expected: Option<Value>,
    shown: Option<Value>,
}

impl ClauseInference<'_> {
    /// Forbids a pass if an update succeeded with a stale version in the field `condition`. It
    /// needs another field that shows the current versions. O(n log n).
    pub(super) fn doubt_versions(
        &mut self,
        condition: &Arc<str>,
        extras: &Extras,
    ) -> Result<(), ReadError> {
        // A store may count both the versions of a key and its own revisions, so match the names:
        // `if_rev` goes with `mod_revision`.
        let version_field = extras.usages().find(|(name, usage)| {
            usage.is_version
                && (!names_version(condition)
                    || initial_of_last_word(name) == initial_of_last_word(condition))
        });
        let Some((version, _)) = version_field else {
            return Ok(());
        };

        let mut operations_by_key: FxHashMap<Option<Value>, Vec<Versioned>> = FxHashMap::default();
        self.rules.for_each_pair(self.packed, &mut |_, pair| {
            let (Some(call), Some(end)) = (&pair.call, &pair.end) else {
                return;
            };
            if end.event.kind != Kind::Ok {
                return;
            }

            // Without times, lines give the order. Two clocks may be twice their error apart.
            let returned = end.event.time.unwrap_or(end.line.into());
            let operation = Versioned {
                called: call.event.time.unwrap_or(call.line.into()),
                returned: returned.saturating_add(self.clock_error.saturating_mul(2)),
                line: call.line,
                has_updated: replaces_value(&call.event.f)
                    && self.has_succeeded(&call.event, Some(&end.event)),
                expected: version_in(condition, &call.event, &end.event),
                shown: version_in(version, &call.event, &end.event),
            };
            operations_by_key
                .entry(call.event.key.clone())
                .or_default()
                .push(operation);
        })?;

        if let Some(line) = operations_by_key
            .into_values()
            .filter_map(first_stale)
            .min()
        {
            let question = format!(
                "this update succeeded although another had replaced its {condition:?}, and no \
                 model has such a condition"
            );
            self.forbid_pass(condition, line, question);
        }
        Ok(())
    }
}

/// The first letter of a name's last word, which `rev` and `mod_revision` share.
fn initial_of_last_word(name: &str) -> Option<char> {
    words(name).pop()?.chars().next()
}

/// An operation's value in the field `name`, unless that is a placeholder.
fn version_in(name: &str, call: &Event, end: &Event) -> Option<Value> {
    field(end, name)
        .or(field(call, name))
        .filter(|value| !is_blank(value))
        .cloned()
}

/// The line of the first update of a key that succeeded on a replaced version.
fn first_stale(mut operations: Vec<Versioned>) -> Option<u32> {
    operations.sort_by_key(|operation| operation.returned);
    let shown = operations
        .iter()
        .filter_map(|operation| Some((operation.shown.as_ref()?, operation.returned)));
    let last_shown: FxHashMap<&Value, u64> = shown.collect();
    let updates = Vec::from_iter(operations.iter().filter(|operation| operation.has_updated));
    // For each update, the latest call among it and those that returned before it.
    let mut latest_calls = Vec::new();
    for update in &updates {
        let before = updates.partition_point(|other| other.returned < update.called);
        let shown = update
            .expected
            .as_ref()
            .and_then(|version| last_shown.get(version));
        if shown.is_some() && shown < latest_calls.get(..before).and_then(<[u64]>::last) {
            return Some(update.line);
        }
        latest_calls.push(update.called.max(latest_calls.last().copied().unwrap_or(0)));
    }
    None
}
