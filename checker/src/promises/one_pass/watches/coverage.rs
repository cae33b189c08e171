//! Which keys and revisions the watches cover, and the changes in there that they lack.

use std::collections::BinaryHeap;
use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::CompactHistory;

use super::changes::Revised;
use super::evidence::{deed, excerpt};
use super::keys::KeyOrder;
use super::shapes::{KeyRange, answer_of, asked_revision, listed, named};
use super::{GAPS, NEVER_WATCHED, WatchRule};
use crate::promises::one_pass::inspection::Inspection;
use crate::sorting::Sorting;
use crate::spec::partition::narrow;
use crate::spec::verdict::{Counterexample, Reason};

/// The revisions of which a watch claims to have delivered every event.
pub(super) struct WatchSpan {
    pub(super) op: u32,
    pub(super) events: u32,
    pub(super) first: i64,
    pub(super) last: i64,
    /// The numbers of the watched keys, which [`number_keys`] fills in.
    pub(super) keys: Range<u32>,
}

/// Gives each watch the numbers of its keys.
pub(super) fn number_keys(history: &CompactHistory, keys: &KeyOrder, watches: &mut [WatchSpan]) {
    for watch in watches {
        let range = KeyRange::of(history, watch.op).expect("the shapes were checked");
        watch.keys = keys.within(&range);
    }
}

/// How many changes each key has had, as a Fenwick tree.
struct ChangeCounts(Vec<u32>);

impl ChangeCounts {
    fn add(&mut self, key: u32) {
        let mut at = key as usize;
        while let Some(count) = self.0.get_mut(at) {
            *count += 1;
            at |= at + 1;
        }
    }

    /// How many changes the keys below `key` have had.
    fn below(&self, key: u32) -> u32 {
        let mut end = key as usize;
        let mut sum = 0;
        while end > 0 {
            sum += self.0[end - 1];
            end &= end - 1;
        }
        sum
    }
}

/// The places of the changes, of any key, at the revisions of a watch.
fn places(changes: &[Revised], watch: &WatchSpan) -> Range<usize> {
    let start = changes.partition_point(|change| change.revision < watch.first);
    let later = &changes[start..];
    // Most watches are short, and a search of all later changes would miss the cache.
    let mut reach = 1;
    while later
        .get(reach)
        .is_some_and(|change| change.revision <= watch.last)
    {
        reach *= 2;
    }
    let near = &later[..reach.min(later.len())];
    start..start + near.partition_point(|change| change.revision <= watch.last)
}

/// Accuses the watches that have fewer events than their keys had changes. One pass over the
/// changes counts those for all watches, however many different ranges they have.
pub(super) fn find_gaps(
    changes: &[Revised],
    keys: &KeyOrder,
    watches: &[WatchSpan],
    inspection: &mut Inspection<'_>,
) -> Result<(), Reason> {
    let history = inspection.history;

    // Note where each watch starts and ends among the changes. One with an event for every change
    // of any key can have missed nothing.
    let mut boundaries: Vec<(u32, u32)> = Vec::new();
    for (number, watch) in (0..).zip(watches) {
        let places = places(changes, watch);
        if places.len() > watch.events as usize {
            boundaries.push((narrow(places.start), number));
            boundaries.push((narrow(places.end), number));
        }
    }
    boundaries.sort_unstable();

    // The changes that were due to a watch are those of its keys up to its end, less those before
    // its start.
    let mut counts_by_key = ChangeCounts(vec![0; keys.names.len()]);
    let mut counted = 0;
    let mut due = vec![0; watches.len()];
    for (place, number) in boundaries {
        for &key in &keys.of_change[counted..place as usize] {
            counts_by_key.add(key);
        }
        counted = place as usize;
        let range = &watches[number as usize].keys;
        let due = &mut due[number as usize];
        // The watch's start stores the count so far, and its end turns that into the difference.
        *due = counts_by_key.below(range.end) - counts_by_key.below(range.start) - *due;
    }

    for (watch, due) in watches.iter().zip(due) {
        if due <= watch.events {
            continue;
        }
        inspection.check_stop()?;

        // The missed change is looked up only if it is reported.
        let missed = || first_missed(history, changes, keys, watch);
        inspection
            .census
            .count(GAPS, &|| Some(missed().revision.into()));
        inspection.accuse(WatchRule::Complete as u8, &|| gap(history, watch, missed()));
    }
    Ok(())
}

/// The first change that a watch lacks. The watch must have fewer events than were due.
fn first_missed<'a>(
    history: &CompactHistory,
    changes: &'a [Revised],
    keys: &KeyOrder,
    watch: &WatchSpan,
) -> &'a Revised {
    let answer = answer_of(history, watch.op);
    let events: FxHashSet<_> = listed(&answer)
        .filter_map(|notice| Some((notice.revision, notice.key()?)))
        .collect();
    places(changes, watch)
        .filter(|&at| watch.keys.contains(&keys.of_change[at]))
        .map(|at| &changes[at])
        .find(|change| !events.contains(&(change.revision, change.key())))
        .expect("the watch has fewer events than were due")
}

fn gap(history: &CompactHistory, watch: &WatchSpan, missed: &Revised) -> Counterexample {
    let op = watch.op;
    let revision = missed.revision;
    let mut revisions = spanning(history, op, revision);
    revisions.push(revision);
    let excerpt = excerpt(history, &[op, missed.shown_by], &revisions, None);
    let answer = answer_of(history, op);
    let next = listed(&answer).find(|notice| notice.revision >= revision);
    let next = next.expect("the watch came to its last revision");
    let how = match next.change() {
        Some(other) if next.revision == revision => {
            format!("got only a part of revision {revision}: {}", named(&other))
        }
        _ => format!("came to revision {}", next.revision),
    };
    let process = excerpt.process(op);
    let shown = deed(history, &excerpt, missed.shown_by);
    let when = excerpt.returned(op);
    let shown_at = excerpt.returned(missed.shown_by);
    excerpt.into_counterexample(format!(
        "{process} watched from revision {} and {how} {when}, but missed {}; {shown} revision \
         {revision} {shown_at}",
        watch.first,
        named(&missed.change)
    ))
}

/// The revisions that a watch has to keep in a counterexample, so that it still reaches from its
/// beginning to this one.
pub(super) fn spanning(history: &CompactHistory, op: u32, revision: i64) -> Vec<i64> {
    let answer = answer_of(history, op);
    let first = match asked_revision(history, op) {
        Some(_) => None,
        None => listed(&answer).next(),
    };
    let next = listed(&answer).find(|notice| notice.revision >= revision);
    first
        .iter()
        .chain(&next)
        .map(|notice| notice.revision)
        .collect()
}

/// Counts the acknowledged changes that no watch delivered. Returns the revision of the first one
/// that may still be on its way: its key is watched, but no watch of it came that far. A history
/// with such a change ended too early to pass.
pub(super) fn awaited(
    changes: &[Revised],
    keys: &KeyOrder,
    watches: &[WatchSpan],
    inspection: &mut Inspection<'_>,
) -> Option<i64> {
    // The last revision of each watched range of keys, sorted so that the lowest start pops first.
    let mut ranges: FxHashMap<Range<u32>, i64> = FxHashMap::default();
    for watch in watches {
        let reached = ranges.entry(watch.keys.clone()).or_insert(-1);
        *reached = watch.last.max(*reached);
    }
    let mut ranges: Vec<_> = ranges.into_iter().collect();
    ranges.order_by(|(range, _)| u32::MAX - range.start);

    // A sweep over the keys finds the highest revision that a watch of each key reached. The heap
    // has the last revision and the end of each range that has begun.
    let mut begun: BinaryHeap<(i64, u32)> = BinaryHeap::new();
    let mut reached = Vec::with_capacity(keys.names.len());
    for key in 0..narrow(keys.names.len()) {
        while let Some((range, last)) = ranges.pop_if(|(range, _)| range.start <= key) {
            begun.push((last, range.end));
        }
        while begun.peek().is_some_and(|&(_, end)| end <= key) {
            begun.pop();
        }
        // No change is awaited on a key without a watch.
        reached.push(begun.peek().map_or(i64::MAX, |&(last, _)| last));
    }

    let mut awaited = None;
    for (change, &key) in changes.iter().zip(&keys.of_change) {
        if !change.is_watched() && change.is_acknowledged(inspection.history) {
            inspection.census.count(NEVER_WATCHED, &|| None);
            if awaited.is_none() && change.revision > reached[key as usize] {
                awaited = Some(change.revision);
            }
        }
    }
    awaited
}

/// Finds a watch that covers a key at a revision: an interval tree, laid out in the sorted list.
pub(super) struct WatchIndex<'a> {
    by_first: Vec<&'a WatchSpan>,
    /// For each node of the implicit interval tree, the highest last revision of the watches in its
    /// subtree.
    reach: Vec<i64>,
}

impl<'a> WatchIndex<'a> {
    pub(super) fn build(watches: &'a [WatchSpan]) -> Self {
        let mut by_first = Vec::from_iter(watches.iter().filter(|watch| watch.first <= watch.last));
        by_first.order_by(|watch| watch.first.cast_unsigned());
        let reach = vec![0; by_first.len()];
        let mut index = WatchIndex { by_first, reach };
        index.measure(0..index.reach.len());
        index
    }

    /// Fills in `reach` for a part of the list, and returns the highest last revision in it.
    fn measure(&mut self, part: Range<usize>) -> i64 {
        if part.is_empty() {
            return -1;
        }
        let middle = part.start.midpoint(part.end);
        let halves = [part.start..middle, middle + 1..part.end].map(|half| self.measure(half));
        self.reach[middle] = halves
            .into_iter()
            .fold(self.by_first[middle].last, i64::max);
        self.reach[middle]
    }

    /// The earliest watch that covers `key` at `revision`.
    pub(super) fn covering(&self, key: u32, revision: i64) -> Option<&'a WatchSpan> {
        self.search(0..self.reach.len(), key, revision)
    }

    fn search(&self, part: Range<usize>, key: u32, revision: i64) -> Option<&'a WatchSpan> {
        let middle = part.start.midpoint(part.end);
        if part.is_empty() || self.reach[middle] < revision {
            return None;
        }
        self.search(part.start..middle, key, revision).or_else(|| {
            let watch = self.by_first[middle];
            if watch.first > revision {
                return None;
            }
            if revision <= watch.last && watch.keys.contains(&key) {
                Some(watch)
            } else {
                self.search(middle + 1..part.end, key, revision)
            }
        })
    }
}
