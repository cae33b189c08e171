//! Fields whose names fit a key as well as a node or a count, so that their values decide.
//!
//! `target` is the node that was called in one file, and the register in another. `index` numbers
//! records or versions, or selects a cell of an array.

use rustc_hash::FxHashMap;
use testimony_core::words::{lists, words};
use testimony_core::{Process, Value};

use crate::account::words::{AREAS, NEUTRAL, NODE_ROLES, PLACES, POSITIONS, has_word};

/// A field is taken for a counter once the updates of clients have raised it this many times.
const RISES_MIN: u64 = 3;

/// What an ambiguous field name suggests: a place, as `target` does, or a position, as `index`
/// does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AmbiguousName {
    Place,
    Position,
}

impl AmbiguousName {
    /// Classifies a field name such as `target` or `index`. Returns `None` for any other name,
    /// including one that only contains such a word, as `target_node` does.
    pub(crate) fn of(name: &str) -> Option<Self> {
        let mut words = words(name);
        words.retain(|word| !lists(NEUTRAL, word));
        match &words[..] {
            [word] if lists(PLACES, word) => Some(AmbiguousName::Place),
            [word] if lists(POSITIONS, word) => Some(AmbiguousName::Position),
            _ => None,
        }
    }
}

/// Whether a value in a field for a place looks like an object or a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Look {
    Object,
    /// A name such as `north` or `user:1001`, which may be an object's or a node's.
    Either,
    Node,
}

impl Look {
    /// Guesses from its spelling whether a value names a node, as `us-east-1` does, or an object.
    pub(crate) fn guess(value: &Value) -> Self {
        let Value::Str(text) = value else {
            return Look::Object;
        };
        let text = text.trim_start_matches(':').to_lowercase();
        let words = words(&text.replace(|letter: char| letter.is_ascii_digit(), " "));

        if is_cloud_region(&text, &words) || has_word(&words, NODE_ROLES) {
            return Look::Node;
        }

        // Keys can look like addresses and places too, as `user:1001` does.
        let stem =
            text.trim_end_matches(|letter: char| letter.is_ascii_digit() || "-_ ".contains(letter));
        let is_compass = COMPASS_POINTS.contains(&&*text);
        let has_port = text
            .rsplit_once(':')
            .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        if has_port || is_compass || lists(AREAS, stem) || text.contains('.') {
            Look::Either
        } else {
            Look::Object
        }
    }
}

/// Tracks whether a field's numbers rise or repeat. A counter or a version rises with each update
/// of a client, and reads seldom lag behind it. The values of a key repeat.
#[derive(Default)]
pub(super) struct Movement {
    /// For each client, the greatest number so far and that of its latest update.
    clients: FxHashMap<Process, (i64, Option<i64>)>,
    rises: u64,
    has_update_behind: bool,
    reads: u64,
    reads_behind: u64,
}

impl Movement {
    pub(super) fn note(&mut self, number: i64, client: &Process, is_update: bool) {
        let (greatest, updated) = self.clients.entry(client.clone()).or_insert((number, None));
        if !is_update {
            self.reads += 1;
            self.reads_behind += u64::from(number < *greatest);
        } else if let Some(before) = updated.replace(number) {
            self.rises += u64::from(number > before);
            self.has_update_behind |= number <= before;
        }
        *greatest = number.max(*greatest);
    }

    /// Whether the field's numbers repeat or fall, as keys do and counters do not.
    pub(super) fn comes_back(&self) -> bool {
        // One stale read must not make a version look like a key.
        self.has_update_behind || (self.reads_behind > 1 && 3 * self.reads_behind > self.reads)
    }

    /// Whether the field's numbers have risen steadily for long enough to be a counter.
    pub(super) fn counts(&self) -> bool {
        self.rises >= RISES_MIN && !self.comes_back()
    }
}

const COMPASS_POINTS: [&str; 5] = ["north", "south", "east", "west", "central"];

/// Whether a name has a point of the compass and an area, as `us-east-1` and `eastus` do.
fn is_cloud_region(name: &str, words: &[String]) -> bool {
    let is_area = |word: &String| {
        lists(AREAS, word)
            || COMPASS_POINTS
                .iter()
                .filter_map(|point| word.strip_prefix(point))
                .any(|rest| lists(AREAS, rest))
    };
    COMPASS_POINTS.iter().any(|point| name.contains(point)) && words.iter().any(is_area)
}
