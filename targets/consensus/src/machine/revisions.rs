//! The recent changes of a store, by revision, for watches.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The number of revisions between compactions. Each keeps the last [`KEPT`] revisions.
const COMPACT_EVERY: u64 = 50;
const KEPT: u64 = 100;
/// An answer to a watch ends with the revision that brings it to this many events.
const EVENTS_MAX: usize = 40;

/// Asks for the changes of the keys with a prefix, from a revision on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watch {
    prefix: String,
    from: u64,
    /// The planted bug [`WatchMissesRemoval`](crate::bug::Bug::WatchMissesRemoval).
    pub(super) misses_removal: bool,
}

impl Watch {
    /// A watch of the keys with `prefix`, starting at revision `from`.
    pub fn new(prefix: String, from: u64) -> Self {
        Watch {
            prefix,
            from,
            misses_removal: false,
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Revisions {
    newest: u64,
    /// The first revision that the last compaction has left.
    oldest: u64,
    /// Each change as `(revision, key, value)`, which is its form in snapshots and answers.
    events: Vec<(u64, String, Value)>,
}

impl Revisions {
    /// Records `changes` under the next revision. Returns that revision, or false if `changes` is
    /// empty.
    pub(super) fn record(&mut self, changes: Vec<(String, Value)>) -> Value {
        if changes.is_empty() {
            return false.into();
        }
        self.newest += 1;
        let events = changes
            .into_iter()
            .map(|(key, value)| (self.newest, key, value));
        self.events.extend(events);
        if self.newest.is_multiple_of(COMPACT_EVERY) {
            self.oldest = self.newest.saturating_sub(KEPT);
            self.events
                .retain(|(revision, ..)| *revision >= self.oldest);
        }
        json!({ "revision": self.newest })
    }

    /// Answers a watch with its next events and a bookmark. If they were compacted, the answer
    /// names the oldest revision that is left.
    pub(super) fn answer(&self, watch: &Watch) -> Value {
        if watch.from < self.oldest {
            return json!({ "compacted": self.oldest });
        }
        let wanted = self.events.iter().filter(|(revision, key, value)| {
            let is_missed = watch.misses_removal && *revision == self.oldest && value.is_null();
            *revision >= watch.from && key.starts_with(&watch.prefix) && !is_missed
        });
        // The events of one revision are never split between two answers.
        let event_at_limit = wanted.clone().nth(EVENTS_MAX - 1);
        let last = event_at_limit.map_or(self.newest, |(revision, ..)| *revision);
        let events = wanted
            .take_while(|(revision, ..)| *revision <= last)
            .map(|event| json!(event));
        events.chain([json!([last])]).collect()
    }
}
