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

/// Lists the stale reads of one key: those that returned a version which had already been
/// overwritten when the read began. They are in call order. O(n log n).
pub(super) fn stale_reads(key: &KeyVersions, findings: &Findings<'_>) -> Vec<Stale> {
    let overwrites = OverwriteIndex::new(key, findings);
    let mut stale = Vec::new();
    let mut windows = Vec::new();

    for read in &key.accesses {
        if let Some(version) = key.seen(read)
            && let Some(overwrite) = overwrites.earliest_overwrite_of(version, key)
            && overwrite.end < read.start
        {
            stale.push(Stale {
                read: read.source,
                by: key.accesses[overwrite.by as usize].source,
                lag: read.start.abs_diff(overwrite.end),
                versions: 1, // The read missed at least this overwrite.
            });
            windows.push(ReadWindow {
                present_at: key.versions[version as usize].known_written_at,
                called: read.start,
            });
        }
    }

    // Count the missed versions of all reads together, because that takes only one sweep.
    for (read, missed) in stale.iter_mut().zip(newer_versions(key, &windows)) {
        read.versions = read.versions.max(missed);
    }
    stale
}

/// The updates of a key, arranged for finding out by when a version had been overwritten.
struct OverwriteIndex {
    by_start: Vec<Update>,
    /// For each index of `by_start`, the update that ends first from there on.
    first_to_end_from: Vec<Update>,
    /// For each version, an update that only the order of a client's calls shows to be later.
    next_update_of_client: FxHashMap<u32, Update>,
}

impl OverwriteIndex {
    fn new(key: &KeyVersions, findings: &Findings<'_>) -> Self {
        let mut updates = updates(key);
        let next_update_of_client = if findings.has_clock_error {
            next_update_of_client(key, &updates, findings.history)
        } else {
            FxHashMap::default()
        };
        updates.sort_unstable_by_key(|update| (update.start, update.end, update.version));
        OverwriteIndex {
            first_to_end_from: earliest_from(&updates),
            by_start: updates,
            next_update_of_client,
        }
    }

    /// Of the updates that surely came after `version`, the one that ended first.
    fn earliest_overwrite_of(&self, version: u32, key: &KeyVersions) -> Option<&Update> {
        let present_at = key.versions[version as usize].known_written_at;
        // This excludes the version's own update, which was called before the version was present.
        let first_later = self
            .by_start
            .partition_point(|update| update.start <= present_at);
        let later_by_clock = self.first_to_end_from.get(first_later);
        let later_by_client = self.next_update_of_client.get(&version);
        let candidates = later_by_clock.into_iter().chain(later_by_client);
        candidates.min_by_key(|update| update.end)
    }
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

/// Counts how many versions each stale read missed: the updates that both began and ended within
/// the read's window of time.
fn newer_versions(key: &KeyVersions, windows: &[ReadWindow]) -> Vec<u64> {
    if windows.is_empty() {
        return Vec::new();
    }

    // Go through the windows by their ends, so that each update is added to the counter only once.
    let mut indices_by_end: Vec<usize> = (0..windows.len()).collect();
    indices_by_end.sort_unstable_by_key(|&index| windows[index].called);

    let mut counter = UpdateCounter::new(updates(key));
    let mut counts = vec![0; windows.len()];
    for index in indices_by_end {
        let window = windows[index];
        counter.add_updates_ended_before(window.called);
        counts[index] = counter.count_started_after(window.present_at);
    }
    counts
}

/// Takes in updates in the order of their ends, and counts them by their starts in O(log n).
struct UpdateCounter {
    by_end: Vec<Update>,
    added_count: usize,
    sorted_starts: Vec<Moment>,
    /// Counts the added updates at each index of `sorted_starts`.
    tree: Fenwick,
}

impl UpdateCounter {
    fn new(mut updates: Vec<Update>) -> Self {
        updates.sort_unstable_by_key(|update| update.end);
        let mut sorted_starts: Vec<Moment> = updates.iter().map(|update| update.start).collect();
        sorted_starts.sort_unstable();
        UpdateCounter {
            tree: Fenwick::new(updates.len()),
            by_end: updates,
            added_count: 0,
            sorted_starts,
        }
    }

    /// Adds the remaining updates that ended before `time`.
    fn add_updates_ended_before(&mut self, time: Moment) {
        while let Some(update) = self.by_end.get(self.added_count)
            && update.end < time
        {
            let rank = self
                .sorted_starts
                .partition_point(|&start| start < update.start);
            self.tree.add(rank);
            self.added_count += 1;
        }
    }

    /// How many of the added updates started after `time`.
    fn count_started_after(&self, time: Moment) -> u64 {
        let first_later = self.sorted_starts.partition_point(|&start| start <= time);
        self.added_count as u64 - self.tree.sum(first_later)
    }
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
            at += at.isolate_lowest_one();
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
