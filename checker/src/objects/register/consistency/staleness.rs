//! How long ago the value of an answer had been replaced.
//!
//! A version that only one operation can have made is there once, without a gap: from its maker to
//! the next update. If it was surely there at some moment, because its update or a read of it had
//! ended, an update called after that moment comes later in every order that real time allows. So
//! once that update has surely taken effect the version has been replaced, and no later call may
//! see it.
//!
//! Other reads do not prove that a version was replaced, since they may be the stale ones. A read
//! does prove that its value had been written.

use rustc_hash::FxHashMap;
use testimony_history::RecordedHistory;

use super::versions::KeyVersions;
use crate::consistency::findings::Findings;
use crate::consistency::staleness::Stale;
use crate::consistency::time::{Moment, NEVER};

/// A version was made: called at `start` or later, and surely there at `end`.
#[derive(Clone, Copy)]
struct Update {
    start: Moment,
    end: Moment,
    version: u32,
    by: u32,
}

/// The stale answers of a key, in the order of their calls. O(n log n).
pub(super) fn stale_reads(key: &KeyVersions, found: &Findings<'_>) -> Vec<Stale> {
    let mut updates = updates(key);
    let successors = if found.has_clock_error {
        successors(key, &updates, found.history)
    } else {
        FxHashMap::default()
    };
    updates.sort_unstable_by_key(|update| (update.start, update.end, update.version));
    let earliest = earliest_from(&updates);
    let mut stale = Vec::new();
    let mut queries = Vec::new();
    for deed in &key.deeds {
        let Some(version) = key.seen(deed) else {
            continue;
        };
        let there = key.versions[version as usize].effect;
        // The maker of the version itself was called before it was there.
        let after = updates.partition_point(|update| update.start <= there);
        let replacers = earliest
            .get(after)
            .into_iter()
            .chain(successors.get(&version));
        let Some(other) = replacers.min_by_key(|update| update.end) else {
            continue;
        };
        if other.end < deed.start {
            queries.push((there, deed.start));
            stale.push(Stale {
                read: deed.source,
                by: key.deeds[other.by as usize].source,
                lag: deed.start.abs_diff(other.end),
                versions: 0,
            });
        }
    }
    for (stale, newer) in stale.iter_mut().zip(newer_versions(key, &queries)) {
        stale.versions = newer.max(1);
    }
    stale
}

/// The updates that surely took effect and changed the value.
fn updates(key: &KeyVersions) -> Vec<Update> {
    let made = (0..).zip(&key.versions).skip(1);
    made.filter(|(_, version)| version.effect < NEVER && version.changes)
        .map(|(number, version)| Update {
            start: version.start,
            end: version.effect,
            version: number,
            by: version.effect_by,
        })
        .collect()
}

/// For each version, the first update to end that a client called right after it had made or seen
/// that version, where the clock cannot order the two calls. `updates` are sorted by version.
fn successors(
    key: &KeyVersions,
    updates: &[Update],
    history: &RecordedHistory,
) -> FxHashMap<u32, Update> {
    let mut successors: FxHashMap<u32, Update> = FxHashMap::default();
    let mut last_known: FxHashMap<u64, u32> = FxHashMap::default();
    for deed in &key.deeds {
        let operation = &history.operations()[deed.source as usize];
        let client = history.client(operation.process);
        if operation.after.is_some()
            && let Some(&known) = last_known.get(&client)
            && let Some(made) = deed.made.filter(|made| *made != known)
            && let Ok(place) = updates.binary_search_by_key(&made, |update| update.version)
        {
            let successor = successors.entry(known).or_insert(updates[place]);
            if updates[place].end < successor.end {
                *successor = updates[place];
            }
        }
        if deed.end.is_some()
            && let Some(version) = deed.made.or(key.seen(deed))
        {
            last_known.insert(client, version);
        }
    }
    successors
}

/// For each update, in the order of their starts, which of it and all later ones ends first.
fn earliest_from(updates: &[Update]) -> Vec<Update> {
    let mut earliest = updates.to_vec();
    for at in (1..earliest.len()).rev() {
        if earliest[at].end < earliest[at - 1].end {
            earliest[at - 1] = earliest[at];
        }
    }
    earliest
}

/// For each pair of moments, how many versions were called after the first and surely there before
/// the second. A sweep over the second moment, with a Fenwick tree over the first.
fn newer_versions(key: &KeyVersions, queries: &[(Moment, Moment)]) -> Vec<u64> {
    if queries.is_empty() {
        return Vec::new();
    }
    let changes = key.versions.iter().skip(1);
    let mut made: Vec<(Moment, Moment)> = changes
        .filter(|version| version.effect < NEVER && version.changes)
        .map(|version| (version.effect, version.start))
        .collect();
    made.sort_unstable();
    let mut starts: Vec<Moment> = made.iter().map(|&(_, start)| start).collect();
    starts.sort_unstable();
    let mut order: Vec<usize> = (0..queries.len()).collect();
    order.sort_unstable_by_key(|&query| queries[query].1);
    let mut counts = vec![0; queries.len()];
    let mut tree = Fenwick::new(starts.len());
    let mut added = 0;
    for query in order {
        let (there, called) = queries[query];
        while added < made.len() && made[added].0 < called {
            tree.add(starts.partition_point(|&start| start < made[added].1));
            added += 1;
        }
        let before = tree.sum(starts.partition_point(|&start| start <= there));
        counts[query] = added as u64 - before;
    }
    counts
}

/// Counts of places (Fenwick 1994).
struct Fenwick(Vec<u64>);

impl Fenwick {
    fn new(places: usize) -> Self {
        Fenwick(vec![0; places + 1])
    }

    fn add(&mut self, place: usize) {
        let mut at = place + 1;
        while at < self.0.len() {
            self.0[at] += 1;
            at += at & at.wrapping_neg();
        }
    }

    /// How many were added to places below this one.
    fn sum(&self, place: usize) -> u64 {
        let (mut at, mut sum) = (place, 0);
        while at > 0 {
            sum += self.0[at];
            at &= at - 1;
        }
        sum
    }
}
