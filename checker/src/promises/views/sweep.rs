//! Finds what one answer or one session contradicts by itself, and sums or offsets that no single
//! order gives. O(n log n).
//!
//! The search would find that too, but each view of a counter or a log costs it a pass over all
//! updates.

use std::cmp::Reverse;

use rustc_hash::FxHashMap;

use super::rules::PromiseRules;
use crate::consistency::need::{Need, Sum};
use crate::promises::attempt::{MissedOperation, Suspects};
use crate::promises::needs::OperationFacts;
use crate::sorting::Sorting;
use crate::spec::operations::answer;
use crate::spec::partition::narrow;

/// The first operation whose answer no choice of updates gives.
pub(super) fn impossible_answer(rules: &PromiseRules<'_>) -> Option<Suspects> {
    // The least and the greatest sum of each key.
    let mut sums = FxHashMap::<u32, (i128, i128)>::default();
    for facts in rules.facts.iter().filter(|facts| facts.amount != 0) {
        let (least, most) = sums.entry(facts.key.number).or_default();
        *least += facts.amount.min(0);
        *most += facts.amount.max(0);
    }

    let is_impossible = |op: u32| {
        let facts = &rules.facts[op as usize];
        let Some(Need::Sum(sum)) = facts.needs.first().map(AsRef::as_ref) else {
            return facts.is_impossible();
        };
        let (least, most) = sums.get(&facts.key.number).copied().unwrap_or_default();
        sum.total < least || (sum.total > most && !sum.or_less)
    };
    let op = (0..narrow(rules.all.len())).find(|&op| rules.is_judged(op) && is_impossible(op))?;
    Some(Suspects {
        operations: vec![op],
        is_impossible: true,
        ..Suspects::default()
    })
}

/// The size that a session's next view of a key has at least, and the operations that show it.
#[derive(Default)]
struct SessionFloor {
    size: i128,
    operations: Vec<u32>,
}

/// The first answer that shows less of a growing key than its session has seen or added.
pub(super) fn shrunk_view(rules: &PromiseRules<'_>) -> Option<Suspects> {
    let (keeps_views, keeps_updates) = rules.session_keeps();
    if !keeps_views && !keeps_updates {
        return None;
    }

    let mut floors = FxHashMap::<(u64, u32), SessionFloor>::default();
    for ((op, recorded), facts) in (0..).zip(rules.all).zip(rules.facts.iter()) {
        if !facts.key.only_grows || answer(recorded).is_none() {
            continue;
        }
        let floor = floors
            .entry((recorded.process, facts.key.number))
            .or_default();
        let (least, most) = sizes_of_view(facts);

        if most.is_some_and(|most| most < floor.size)
            && let Some(&missed) = floor.operations.last()
        {
            return Some(Suspects {
                operations: [&floor.operations[..], &[op]].concat(),
                missed: Some(MissedOperation {
                    observer: op,
                    missed,
                }),
                ..Suspects::default()
            });
        }

        if keeps_views && least > 0 && least >= floor.size {
            floor.size = least;
            floor.operations = vec![op];
        }
        if keeps_updates && facts.amount > 0 {
            floor.size += facts.amount;
            if floor.operations.last() != Some(&op) {
                floor.operations.push(op);
            }
        }
    }
    None
}

/// An answer that shows the sum of a growing counter.
struct SeenSum {
    op: u32,
    key: u32,
    sum: i128,
    /// What the session had added to the key by then.
    added: i128,
}

/// Answers of several sessions, each of which is less than these sessions had added together. The
/// last of them in a sequential order would follow all those adds. That is how a lost add shows.
pub(super) fn outnumbered_sum(rules: &PromiseRules<'_>) -> Option<Suspects> {
    let mut added_by_session = FxHashMap::<(u64, u32), i128>::default();
    let mut answers = Vec::new();
    for ((op, recorded), facts) in (0..).zip(rules.all).zip(rules.facts.iter()) {
        if !facts.key.only_grows || answer(recorded).is_none() {
            continue;
        }
        let key = facts.key.number;
        let added = added_by_session.entry((recorded.process, key)).or_default();
        if let Some(&sum) = facts.observed_size.as_deref() {
            let added = *added;
            answers.push(SeenSum {
                op,
                key,
                sum,
                added,
            });
        }
        *added += facts.amount;
    }
    answers.order_by_key(|seen| (seen.key, seen.sum));

    for of_key in answers.chunk_by(|one, other| one.key == other.key) {
        // By session: its answer after the most adds, among those up to the present sum.
        let mut latest = FxHashMap::<u64, &SeenSum>::default();
        let mut total = 0;
        for seen in of_key {
            let process = rules.all[seen.op as usize].process;
            let before = latest.get(&process).map_or(0, |earlier| earlier.added);
            if seen.added <= before {
                continue;
            }
            latest.insert(process, seen);
            total += seen.added - before;
            if total <= seen.sum {
                continue;
            }

            // The sessions with the most adds make the shortest contradiction.
            let mut sessions = Vec::from_iter(latest.into_values());
            sessions.order_by_key(|other| (Reverse(other.added), other.op));
            while let Some(least) = sessions.pop_if(|least| total - least.added > seen.sum) {
                total -= least.added;
            }
            let mut operations = Vec::from_iter(sessions.iter().map(|other| other.op));
            operations.sort_unstable();
            let headline = format!(
                "{} processes had added {total} in all before these answers, and the last answer \
                 must include that, but none includes more than {}",
                operations.len(),
                seen.sum
            );
            return Some(Suspects {
                operations,
                headline: Some(headline),
                ..Suspects::default()
            });
        }
    }
    None
}

/// Two answers that put one element of a log at two offsets, or two elements at one. A sequential
/// order gives each element one offset, which its append and every read of it must show.
pub(super) fn moved_element(rules: &PromiseRules<'_>) -> Option<Suspects> {
    // Each holds the first answer that has shown a place, with the rest of that place.
    let mut by_append = FxHashMap::<u32, (u32, i128)>::default();
    let mut by_offset = FxHashMap::<(u32, i128), (u32, u32)>::default();
    for (op, facts) in (0..).zip(rules.facts.iter()) {
        let Some(&Need::Sum(Sum {
            total: offset,
            or_less: false,
            until,
        })) = facts.needs.first().map(AsRef::as_ref)
        else {
            continue;
        };
        let append = until.unwrap_or(op);

        let (of_append, known_offset) = *by_append.entry(append).or_insert((op, offset));
        let place = (facts.key.number, offset);
        let (of_offset, known_append) = *by_offset.entry(place).or_insert((op, append));
        let earlier = if known_offset != offset {
            of_append
        } else if known_append != append {
            of_offset
        } else {
            continue;
        };
        return Some(Suspects {
            operations: vec![earlier, op],
            ..Suspects::default()
        });
    }
    None
}

/// How much an answer shows its operation to have seen at least, and at most.
fn sizes_of_view(facts: &OperationFacts) -> (i128, Option<i128>) {
    if let Some(size) = facts.observed_size.as_deref() {
        return (*size, Some(*size));
    }
    match facts.needs.first().map(AsRef::as_ref) {
        Some(Need::Sum(sum)) if sum.or_less => (0, Some(sum.total)),
        Some(Need::Sum(sum)) if sum.until.is_some() => (sum.total + 1, None),
        _ => (0, None),
    }
}
