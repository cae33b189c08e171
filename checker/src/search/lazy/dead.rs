//! Configurations from which no order leads on, and those that they dominate.
//!
//! At one return and state, with the same updates done, a configuration can do all that another can
//! if: it has done the pure operations that the other has; it has every write left that the other
//! has, and any further one is in its past, where it can be hidden; what both have left is in its
//! past if it is in the other's; and it has used no unknown operation that the other has not.

use rustc_hash::FxHashMap;

use super::position::Here;

/// How many dead configurations of one key are compared. To miss one costs only time.
const MOST_COMPARED: usize = 48;

#[derive(Default)]
pub(super) struct Dead {
    /// The latest entry for each position, state and set of updates done.
    latest: FxHashMap<DeadKey, usize>,
    entries: Vec<DeadEntry>,
    /// No position from this one on has an entry.
    end: u32,
}

/// The parts in which two configurations must be equal for one to dominate the other.
#[derive(PartialEq, Eq, Hash)]
struct DeadKey {
    position: u32,
    state: u64,
    updates_done: u64,
}

struct DeadEntry {
    done: u64,
    open_at_last_write: u64,
    used: u64,
    unknown_at_last_write: u8,
    earlier: Option<usize>,
}

fn key(here: &Here) -> DeadKey {
    DeadKey {
        position: here.position,
        state: here.state,
        updates_done: here.done & here.updates,
    }
}

impl DeadEntry {
    /// Whether this dead configuration can do all that `other` can, so that `other` is dead too.
    fn dominates(&self, other: &Here) -> bool {
        let lacks = other.done & !self.done & (other.pure | !self.open_at_last_write);
        let has_spent = self.done & !other.done & other.writes;
        let cannot_hide = other.open_at_last_write
            & !self.open_at_last_write
            & !(self.done | other.done | other.updates);
        lacks | has_spent | cannot_hide | (self.used & !other.used) == 0
            && self.unknown_at_last_write >= other.unknown_at_last_write
    }
}

impl Dead {
    #[inline]
    pub(super) fn contains(&self, here: &Here) -> bool {
        self.find(here, |_| true).is_some()
    }

    /// The number of an entry that dominates a configuration, among those that are `valid`.
    #[inline]
    pub(super) fn find(&self, here: &Here, valid: impl Fn(usize) -> bool) -> Option<usize> {
        if here.position >= self.end {
            return None;
        }
        self.dominating(here, valid)
    }

    fn dominating(&self, here: &Here, valid: impl Fn(usize) -> bool) -> Option<usize> {
        let alike = std::iter::successors(self.latest.get(&key(here)).copied(), |&at| {
            self.entries[at].earlier
        });
        alike
            .take(MOST_COMPARED)
            .find(|&at| self.entries[at].dominates(here) && valid(at))
    }

    pub(super) fn insert(&mut self, here: &Here) {
        self.end = self.end.max(here.position + 1);
        let earlier = self.latest.insert(key(here), self.entries.len());
        self.entries.push(DeadEntry {
            done: here.done,
            open_at_last_write: here.open_at_last_write,
            used: here.used,
            unknown_at_last_write: here.unknown_at_last_write,
            earlier,
        });
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Memory in use, counting what growing would add.
    pub(super) fn bytes(&self) -> usize {
        3 * (self.entries.capacity() + self.latest.capacity()) * size_of::<DeadEntry>()
    }
}
