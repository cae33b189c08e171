//! The recent changes of a store, by revision, for watches.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Every so many revisions, the changes are compacted to those of the last [`KEPT`].
const COMPACT_EVERY: u64 = 50;
const KEPT: u64 = 100;
/// An answer ends with the revision in which it comes to so many events.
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
    /// A watch of these keys from this revision on.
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
    events: Vec<(u64, String, Value)>,
}

impl Revisions {
    /// Gives changes the next revision, and answers with it; with false if there are none.
    pub(super) fn record(&mut self, changes: Vec<(String, Value)>) -> Value {
        if changes.is_empty() {
            return false.into();
        }
        self.newest += 1;
        let events = changes.into_iter().map(|it| (self.newest, it.0, it.1));
        self.events.extend(events);
        if self.newest.is_multiple_of(COMPACT_EVERY) {
            self.oldest = self.newest.saturating_sub(KEPT);
            self.events.retain(|event| event.0 >= self.oldest);
        }
        json!({ "revision": self.newest })
    }

    /// The next events and a bookmark, or the revision from which on there still are events.
    pub(super) fn answer(&self, watch: &Watch) -> Value {
        if watch.from < self.oldest {
            return json!({ "compacted": self.oldest });
        }
        let wanted = self.events.iter().filter(|(revision, key, value)| {
            let is_missed = watch.misses_removal && *revision == self.oldest && value.is_null();
            *revision >= watch.from && key.starts_with(&watch.prefix) && !is_missed
        });
        let last = wanted
            .clone()
            .nth(EVENTS_MAX - 1)
            .map_or(self.newest, |it| it.0);
        let events = wanted.take_while(|it| it.0 <= last).map(|it| json!(it));
        events.chain([json!([last])]).collect()
    }
}
