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
use testimony_core::RecordedHistory;

use super::versions::KeyVersions;
use crate::consistency::findings::Findings;
use crate::consistency::staleness::Stale;
use crate::consistency::time::{Moment, NEVER};

/// An update that took effect between `start` and `end`. The return of operation `by` proves it.
#[derive(Clone, Copy)]
struct Update {
    start: Moment,
    end: Moment,
    version: u32,
    by: u32,
}

/// Lists the stale answers of a key, in the order of their calls. An answer is stale if an update
/// had replaced its version, and had ended, before the call. O(n log n).
pub(super) fn stale_reads(key: &KeyVersions, findings: &Findings<'_>) -> Vec<Stale> {
    let mut updates = updates(key);
    let next_update_of_client = if findings.has_clock_error {
        next_update_of_client(key, &updates, findings.history)
    } else {
        FxHashMap::default()
    };
    updates.sort_unstable_by_key(|update| (update.start, update.end, update.version));
    let first_to_end_from = earliest_from(&updates);

    let mut stale = Vec::new();
    let mut read_windows = Vec::new();
    for access in &key.accesses {
        let Some(version) = key.seen(access) else {
            continue;
        };

        // Of the updates that surely came after the version, find the one that ended first.
        let present_at = key.versions[version as usize].known_written_at;
        // This excludes the version's own update, which was called before the version was present.
        let first_later_update = updates.partition_point(|update| update.start <= present_at);
        let replacers = first_to_end_from
            .get(first_later_update)
            .into_iter()
            .chain(next_update_of_client.get(&version));
        let Some(replacer) = replacers.min_by_key(|update| update.end) else {
            continue;
        };

        if replacer.end < access.start {
            read_windows.push(ReadWindow {
                present_at,
                called: access.start,
            });
            stale.push(Stale {
                read: access.source,
                by: key.accesses[replacer.by as usize].source,
                lag: access.start.abs_diff(replacer.end),
                versions: 0,
            });
        }
    }

    // One sweep counts the missed versions of all reads. Each missed at least its replacer.
    for (stale, newer) in stale.iter_mut().zip(newer_versions(key, &read_windows)) {
        stale.versions = newer.max(1);
    }
    stale
}

/// The updates that surely took effect and changed the value.
fn updates(key: &KeyVersions) -> Vec<Update> {
    let made = (0..).zip(&key.versions).skip(1);
    made.filter(|(_, version)| version.known_written_at < NEVER && version.changes)
        .map(|(number, version)| Update {
            start: version.start,
            end: version.known_written_at,
            version: number,
            by: version.proved_by,
        })
        .collect()
}

/// For each version, the first update to end that a client called right after it had made or seen
/// that version, where the clock cannot order the two calls. `updates` are sorted by version.
fn next_update_of_client(
    key: &KeyVersions,
    updates: &[Update],
    history: &RecordedHistory,
) -> FxHashMap<u32, Update> {
    let mut successors: FxHashMap<u32, Update> = FxHashMap::default();
    let mut last_known: FxHashMap<u64, u32> = FxHashMap::default();
    for access in &key.accesses {
        let operation = &history.operations()[access.source as usize];
        let client = history.client(operation.process);
        if operation.after.is_some()
            && let Some(&known) = last_known.get(&client)
            && let Some(made) = access.made.filter(|made| *made != known)
            && let Ok(place) = updates.binary_search_by_key(&made, |update| update.version)
        {
            let successor = successors.entry(known).or_insert(updates[place]);
            if updates[place].end < successor.end {
                *successor = updates[place];
            }
        }
        if access.end.is_some()
            && let Some(version) = access.made.or(key.seen(access))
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

/// The time from when a version was surely present to the call of a stale read of it.
#[derive(Clone, Copy)]
struct ReadWindow {
    present_at: Moment,
    called: Moment,
}

/// Counts for each stale read how many versions it missed: the updates that were called and surely
/// took effect within its window, from when its version was present to its own call. It sweeps over
/// the windows' ends, with a Fenwick tree over the updates' calls.
fn newer_versions(key: &KeyVersions, queries: &[ReadWindow]) -> Vec<u64> {
    if queries.is_empty() {
        return Vec::new();
    }

    // The first version is the initial value, which no update made.
    let mut updates_by_effect: Vec<(Moment, Moment)> = key
        .versions
        .iter()
        .skip(1)
        .filter(|version| version.known_written_at < NEVER && version.changes)
        .map(|version| (version.known_written_at, version.start))
        .collect();
    updates_by_effect.sort_unstable();
    let mut starts: Vec<Moment> = updates_by_effect.iter().map(|&(_, start)| start).collect();
    starts.sort_unstable();
    let mut queries_by_end: Vec<usize> = (0..queries.len()).collect();
    queries_by_end.sort_unstable_by_key(|&query| queries[query].called);

    let mut counts = vec![0; queries.len()];
    let mut tree = Fenwick::new(starts.len());
    let mut updates_in_tree = 0;
    for query in queries_by_end {
        let ReadWindow { present_at, called } = queries[query];
        while let Some(&(known_written_at, update_start)) = updates_by_effect.get(updates_in_tree)
            && known_written_at < called
        {
            tree.add(starts.partition_point(|&start| start < update_start));
            updates_in_tree += 1;
        }

        // The tree holds the updates that took effect by the window's end. Those that were called
        // before its start do not count.
        let called_too_early = tree.sum(starts.partition_point(|&start| start <= present_at));
        counts[query] = updates_in_tree as u64 - called_too_early;
    }
    counts
}

/// A Fenwick tree (1994): counts insertions by position, with prefix sums in O(log n).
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

    /// The number of insertions at positions below `place`.
    fn sum(&self, place: usize) -> u64 {
        let mut at = place;
        let mut sum = 0;
        while at > 0 {
            sum += self.0[at];
            at &= at - 1;
        }
        sum
    }
}
