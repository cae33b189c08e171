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
use crate::interpret::packed::LocatedEvent;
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
    /// Keeps the history from passing if a conditional update succeeded although the version in its
    /// field `condition`, such as `if_rev`, was out of date. O(n log n).
    pub(super) fn doubt_versions(
        &mut self,
        condition: &Arc<str>,
        extras: &Extras,
    ) -> Result<(), ReadError> {
        // A version can be seen to be stale only if another field reports the current one.
        let Some((version_field, _)) = extras
            .usages()
            .find(|(name, usage)| usage.is_version && may_refer_to(condition, name))
        else {
            return Ok(());
        };

        let by_key = self.versioned_operations_by_key(condition, version_field)?;
        let first_stale_line = by_key.into_values().filter_map(first_stale).min();
        if let Some(line) = first_stale_line {
            let question = format!(
                "this update succeeded although another had replaced its {condition:?}, and no \
                 model has such a condition"
            );
            self.forbid_pass(condition, line, question);
        }
        Ok(())
    }

    /// Groups the `ok` operations by key, each with the version that it required (from
    /// `condition_field`) and the version that the store reported (from `version_field`).
    fn versioned_operations_by_key(
        &self,
        condition_field: &str,
        version_field: &str,
    ) -> Result<FxHashMap<Option<Value>, Vec<Versioned>>, ReadError> {
        // Two clocks may be twice their error apart, so extend each operation by that much.
        let max_clock_skew = self.clock_error.saturating_mul(2);

        let mut by_key: FxHashMap<Option<Value>, Vec<Versioned>> = FxHashMap::default();
        self.rules.for_each_pair(self.packed, &mut |_, operation| {
            if let Some(call) = &operation.call
                && let Some(end) = &operation.end
                && end.event.kind == Kind::Ok
            {
                let key = call.event.key.clone();
                by_key.entry(key).or_default().push(Versioned {
                    called: time_or_line(call),
                    returned: time_or_line(end).saturating_add(max_clock_skew),
                    line: call.line,
                    has_updated: replaces_value(&call.event.f)
                        && self.has_succeeded(&call.event, Some(&end.event)),
                    expected: version_in(condition_field, &call.event, &end.event),
                    shown: version_in(version_field, &call.event, &end.event),
                });
            }
        })?;
        Ok(by_key)
    }
}

/// An event's time, or its line number, which gives the order in a file without times.
fn time_or_line(placed: &LocatedEvent) -> u64 {
    placed.event.time.unwrap_or(placed.line.into())
}

/// Whether two field names may mean the same counter, as `if_rev` and `mod_revision` do. A store
/// may count both the versions of a key and its own revisions.
fn may_refer_to(condition_field: &str, version_field: &str) -> bool {
    !names_version(condition_field)
        || initial_of_last_word(version_field) == initial_of_last_word(condition_field)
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
