//! Tries the views that a lagging replica gives: each is a prefix of one order of the updates, to
//! which the replica may add the later updates of its own client. O(n log n).
//!
//! The search pays for each view of a counter or a log with a pass over all updates. This attempt
//! refutes nothing, so the search still follows if it fails.

use rustc_hash::FxHashMap;
use testimony_core::Promise;

use super::replay::{PrefixView, ViewReplay};
use super::rules::{PromiseRules, heeds_real_time};
use crate::consistency::need::{Need, Sum};
use crate::promises::attempt::Attempt;
use crate::sorting::Sorting;
use crate::spec::operations::answer;
use crate::spec::partition::narrow;

/// What the budget is charged for each operation.
const VISITS_PER_OPERATION: usize = 64;

/// The updates of one key, in the order that is tried.
struct KeyPrefixes {
    updates: Vec<u32>,
    /// The place of each among the updates of all keys.
    places: Vec<u32>,
    /// For each prefix, its sum and the last of its updates to be called.
    sums: Vec<i128>,
    last_called: Vec<Option<u32>>,
    /// The lengths of the prefixes that have each sum, in ascending order.
    lengths_by_sum: FxHashMap<i128, Vec<u32>>,
    views: Vec<PrefixView>,
}

/// What one client has done so far. A place counts the updates of all keys before it.
#[derive(Default)]
struct Session {
    /// The end of the longest prefix in its views.
    seen_until: u32,
    /// The place behind its last completed update.
    updated_until: u32,
    /// By key: its completed updates, each with the sum of them up to it.
    own: FxHashMap<u32, Vec<(u32, i128)>>,
    /// The place of each of its updates that is yet to come, or of a later one if that is lower.
    /// The next comes last.
    coming: Vec<u32>,
}

/// Whether prefixes of the updates in `order` explain every answer, and keep the promise.
pub(super) fn explain_all(
    attempt: &Attempt<'_>,
    rules: &PromiseRules<'_>,
    replay: &dyn ViewReplay,
    order: &[u32],
) -> bool {
    let promise = rules.promise;
    attempt.visit(VISITS_PER_OPERATION * order.len());

    let (mut keys, places) = place_updates(rules, order);
    let count = narrow(places.iter().flatten().count());
    let mut sessions = sessions_at_the_start(rules, &places);

    let (keeps_views, keeps_updates) = rules.session_keeps();
    let may_add_own = matches!(promise, Promise::ReadYourWrites | Promise::Causal);
    let follows_views = !heeds_real_time(promise) && promise != Promise::MonotonicWrites;
    for ((op, recorded), facts) in (0..).zip(rules.all).zip(rules.facts.iter()) {
        let key = &mut keys[facts.key.number as usize];
        let session = sessions.entry(recorded.process).or_default();
        let place = places[op as usize];
        let seen_until = if follows_views { session.seen_until } else { 0 };
        if place.is_some_and(|place| place < session.updated_until.max(seen_until)) {
            return false;
        }

        // The view ends somewhere from `earliest` to `latest`.
        let kept_until = if keeps_views { session.seen_until } else { 0 };
        let mut earliest = kept_until;
        if keeps_updates {
            earliest = earliest.max(session.updated_until);
        }
        let mut latest = place.unwrap_or(count);
        if let (Promise::Sequential, Some(place)) = (promise, place) {
            earliest = earliest.max(place);
        }
        if heeds_real_time(promise) {
            latest = latest.min(session.coming.last().copied().unwrap_or(count));
            let is_early = |last: &Option<u32>| {
                last.is_none_or(|last| {
                    let called = rules.all[last as usize].called;
                    recorded.returned.is_none_or(|returned| called <= returned)
                })
            };
            let length = key.last_called.partition_point(is_early) - 1;
            latest = latest.min(key.places.get(length).copied().unwrap_or(count));
        }
        if place.is_some() {
            session.coming.pop();
        }
        if answer(recorded).is_none() {
            // An unknown compare-and-set may be in a view only if it can have matched.
            if facts.needs.is_empty() {
                continue;
            }
            return false;
        }

        let own = session.own.entry(facts.key.number).or_default();
        let mut end = if may_add_own { kept_until } else { earliest };
        if let [need] = &facts.needs[..] {
            let longest = key.length_until(latest);
            let shortest = key.length_until(earliest);
            let view = match key.shortest_prefix(need, shortest, &places) {
                Some(length) if length <= longest && earliest <= latest => {
                    end = earliest;
                    Some(PrefixView::plain(op, length))
                }
                _ if may_add_own && facts.key.only_grows => key
                    .with_own_updates(op, need, longest, own, &places)
                    .filter(|view| view.length >= key.length_until(kept_until)),
                _ => None,
            };
            let Some(view) = view else { return false };
            end = end.max(key.place_behind(view.length));
            attempt.visit(view.further.len());
            attempt.store(size_of_val(&view.further[..]));
            if attempt.may_go_on().is_err() {
                return false;
            }
            key.views.push(view);
        } else if !facts.needs.is_empty() {
            return false;
        }

        session.seen_until = session.seen_until.max(end);
        if let Some(place) = place {
            session.updated_until = place + 1;
            let before = own.last().map_or(0, |&(_, sum)| sum);
            own.push((op, before + facts.amount));
        }
    }

    keys.iter_mut().all(|key| {
        key.views.order_by(|view| narrow(view.length));
        replay.gives_answers(&key.updates, &key.views)
    })
}

/// The updates of each key in `order`, and for each operation its place if it is an update.
fn place_updates(rules: &PromiseRules<'_>, order: &[u32]) -> (Vec<KeyPrefixes>, Vec<Option<u32>>) {
    let mut keys = Vec::new();
    let mut places = vec![None; order.len()];
    let mut count = 0;
    for &op in order {
        let facts = &rules.facts[op as usize];
        let number = facts.key.number as usize;
        keys.resize_with(keys.len().max(number + 1), KeyPrefixes::new);
        if rules.is_update(op) {
            keys[number].push(op, count, facts.amount);
            places[op as usize] = Some(count);
            count += 1;
        }
    }
    (keys, places)
}

/// The session of each client before its first call. `places` has those of all updates.
fn sessions_at_the_start(
    rules: &PromiseRules<'_>,
    places: &[Option<u32>],
) -> FxHashMap<u64, Session> {
    let mut sessions = FxHashMap::<u64, Session>::default();
    for (op, place) in rules.all.iter().zip(places).rev() {
        let coming = &mut sessions.entry(op.process).or_default().coming;
        if let Some(place) = *place {
            coming.push(coming.last().map_or(place, |&later| later.min(place)));
        }
    }
    sessions
}

impl KeyPrefixes {
    fn new() -> Self {
        KeyPrefixes {
            updates: Vec::new(),
            places: Vec::new(),
            sums: vec![0],
            last_called: vec![None],
            lengths_by_sum: FxHashMap::from_iter([(0, vec![0])]),
            views: Vec::new(),
        }
    }

    fn push(&mut self, update: u32, place: u32, amount: i128) {
        let length = self.updates.len();
        let sum = self.sums[length] + amount;
        self.updates.push(update);
        self.places.push(place);
        self.sums.push(sum);
        self.last_called
            .push(self.last_called[length].max(Some(update)));
        let lengths = self.lengths_by_sum.entry(sum).or_default();
        lengths.push(narrow(length + 1));
    }

    /// How many updates of the key come before a place.
    fn length_until(&self, end: u32) -> usize {
        self.places.partition_point(|&place| place < end)
    }

    /// The first place that has so many updates of the key before it.
    fn place_behind(&self, length: usize) -> u32 {
        self.places[..length].last().map_or(0, |place| place + 1)
    }

    /// The length of the first prefix from `least` on that meets a need. `places` has those of all
    /// updates.
    fn shortest_prefix(&self, need: &Need, least: usize, places: &[Option<u32>]) -> Option<usize> {
        match need {
            Need::Sum(Sum {
                total,
                until: Some(last),
                ..
            }) => {
                let before = self.length_until(places[*last as usize]?);
                (self.sums[before] == *total).then_some(least.max(before + 1))
            }
            Need::Sum(sum) if sum.or_less => (self.sums[least] <= sum.total).then_some(least),
            Need::Sum(sum) => {
                let lengths = self.lengths_by_sum.get(&sum.total)?;
                let first = lengths.partition_point(|&length| (length as usize) < least);
                Some(*lengths.get(first)? as usize)
            }
            Need::Ending(ending) if let ([base], []) = (&ending.bases[..], &ending.tail[..]) => {
                let length = self.length_until(places[*base as usize]?) + 1;
                if ending.from_start && least == 0 {
                    return Some(0);
                }
                (length >= least).then_some(length)
            }
            Need::Ending(ending) => {
                let length = ending.tail.len();
                let is_prefix = ending.from_start && self.updates.starts_with(&ending.tail);
                (is_prefix && length >= least).then_some(length)
            }
            Need::Replay => None,
        }
    }

    /// The view of a sum that consists of a prefix, at most `longest`, and of the session's `own`
    /// updates behind it. The key only grows.
    fn with_own_updates(
        &self,
        op: u32,
        need: &Need,
        longest: usize,
        own: &[(u32, i128)],
        places: &[Option<u32>],
    ) -> Option<PrefixView> {
        let Need::Sum(sum @ Sum { until: None, .. }) = need else {
            return None;
        };
        let sum_of_first = |count: usize| own[..count].last().map_or(0, |&(_, sum)| sum);
        let own_within = |length: usize| {
            let end = self.place_behind(length);
            own.partition_point(|&(update, _)| places[update as usize] < Some(end))
        };
        let total_with = |length: usize| {
            self.sums[length] + sum_of_first(own.len()) - sum_of_first(own_within(length))
        };

        // The longest prefix leaves the fewest updates to replay one by one.
        let mut length = 0;
        let mut too_long = longest + 1;
        while length + 1 < too_long {
            let middle = length.midpoint(too_long);
            if total_with(middle) <= sum.total {
                length = middle;
            } else {
                too_long = middle;
            }
        }

        let total = total_with(length);
        let further = own[own_within(length)..].iter();
        (total == sum.total || (sum.or_less && total < sum.total)).then(|| PrefixView {
            op,
            length,
            further: further.map(|&(update, _)| update).collect(),
        })
    }
}
