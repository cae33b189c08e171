//! Puts a promise, and the operations that break it, into sentences.

use std::time::Duration;

use testimony_core::{Function, Promise, RecordedHistory, Value};

use super::attempt::{Attempt, MissedOperation, by_key};
use super::cycle;
use super::needs::{OperationFacts, facts};
use super::shrink::BrokenPromise;
use super::timed::{has_renewed, is_refusal};
use crate::explain::words::Words;
use crate::explain::words::values::short;
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::sorting::sorted_once;
use crate::spec::decode::key_of;
use crate::spec::explanation::{CycleEdge, Explanation, Why};
use crate::spec::operations::{Recorded, result};
use crate::spec::values::items;
use crate::spec::verdict::{ConfirmedBy, Counterexample};

/// In a counterexample of at most this many operations, the sentences name every one.
const FEW: usize = 8;
/// The most operations that sentences name.
const NAMED_MAX: usize = 12;

/// The definition of a promise, in one sentence.
pub fn meaning(promise: Promise) -> String {
    let demand = match promise {
        Promise::Sequential => {
            "one order over all keys explains every answer and keeps each process's order"
        }
        Promise::Causal => {
            "an operation sees all that its process wrote or saw before, and all that led to it"
        }
        Promise::ReadYourWrites => "an operation sees its process's earlier updates of the key",
        Promise::MonotonicReads => "an operation sees all that its process saw of the key before",
        Promise::MonotonicWrites => {
            "an update is seen only after its process's earlier updates of the key"
        }
        Promise::WritesFollowReads => {
            "an update is seen only after all that its process had seen of the key"
        }
        Promise::Stale(_) => "updates are linearizable, and no read lags by more than that time",
        Promise::AtLeastOnce => {
            "a queue may repeat and reorder elements, but loses and invents none"
        }
        Promise::AtLeastOnceAcked => {
            "a queue may repeat and reorder elements, but loses and invents none, and that a \
             dequeue without an answer takes nothing"
        }
        Promise::Lease(_) => {
            "a lock is a mutex whose holder may lose it that long after invoking the acquire or \
             its last renewal, and no sooner"
        }
        Promise::Eventual(_) => {
            "after the last heal and a quiet time, all reads agree, show every acknowledged update, \
             and show nothing that was never sent"
        }
        Promise::SetFull => "the last read has every element that was acknowledged or read before",
        Promise::Stream(_) => {
            "every acknowledged message stays at one offset of its own, and that polls return the \
             messages in order and leave none out"
        }
        Promise::Watch(_) => {
            "updates get rising revisions, and that a watch delivers every change from its first \
             revision on, in order, once, and together with the others of its revision"
        }
        Promise::Semaphore(_) => {
            "no more than that many permits are held at once, and that an acquire is refused only \
             if all of them may be held"
        }
        Promise::Reentrant => {
            "one process holds the lock at a time, until it has released it as often as it acquired \
             it"
        }
        Promise::Unique => "no id is given out twice",
        Promise::Echo => "every answer repeats the argument of its call",
        _ => "one order explains every answer and respects real time",
    };
    format!("The promise \"{promise}\" says that {demand}.")
}

/// Puts a `shrunk` history that breaks the promise into words: a headline, what each process did,
/// and what the promise demands. The sentences describe the operations as `original` recorded them,
/// since shrinking strips answers.
pub(super) fn counterexample(
    attempt: &Attempt<'_>,
    promise: Promise,
    shrunk: BrokenPromise,
    original: &RecordedHistory,
) -> Counterexample {
    let BrokenPromise {
        history,
        core,
        suspects,
    } = shrunk;
    let all = history.operations();
    let model = attempt.model;

    let facts = facts(&attempt.within(u64::MAX), all, &|_| true).unwrap_or_default();
    let cycle = match suspects.headline {
        Some(_) => None,
        None => cycle::shortest(promise, all, &facts),
    };
    let words = Words::of_original(
        for_object!(model, B => B::wording(model)),
        &history,
        original,
    );

    let missed = suspects.missed;
    let named = operations_to_name(all, core, missed, cycle.as_deref().unwrap_or_default());

    // Take the most specific headline that applies.
    let impossible_swap = impossible_swap_headline(attempt, &words, &facts, &named);
    let depends_on_promise = impossible_swap.is_none();
    let headline = suspects
        .headline
        .or(impossible_swap)
        .or_else(|| lease_headline(promise, &words, &named))
        .or_else(|| cycle_headline(cycle.as_deref()?, all, &words))
        .unwrap_or_else(|| fallback_headline(promise, &words, &named, missed));
    let mut sentences = sentences_by_process(all, &words, &named);
    sentences.push(if depends_on_promise {
        meaning(promise)
    } else {
        "No promise allows an answer that no update can have caused.".to_owned()
    });

    let marked = named.iter().map(|&op| all[op].call.index).collect();
    let key = if by_key(all).len() == 1 {
        key_of(&all[0].input)
    } else {
        None
    };
    let original_operations = original
        .operations()
        .iter()
        .filter(|op| key.is_none() || key_of(&op.input) == key)
        .count();
    Counterexample {
        original_operations,
        key,
        notes: Vec::new(),
        confirmed_by: ConfirmedBy::SecondCheck,
        explanation: Explanation {
            headline,
            sentences,
            marked,
            cycle,
            ..Explanation::default()
        },
        operations: history,
    }
}

/// Chooses the operations that the sentences name: all of a short history, or else the last ones of
/// its `core`. Those of a miss or a cycle are always among them.
fn operations_to_name(
    all: &[Recorded],
    core: Vec<u64>,
    missed: Option<MissedOperation>,
    cycle: &[CycleEdge],
) -> Vec<usize> {
    let core = sorted_once(core);
    let mut chosen: Vec<usize> = (0..all.len())
        .rev()
        .filter(|&op| all.len() <= FEW || core.binary_search(&all[op].call.index).is_ok())
        .take(NAMED_MAX)
        .collect();
    if let Some(miss) = missed {
        chosen.extend([miss.observer as usize, miss.missed as usize]);
    }
    for edge in cycle {
        chosen.extend((0..all.len()).filter(|&op| all[op].call.index == edge.from));
    }
    sorted_once(chosen)
}

/// A sentence for each process.
fn sentences_by_process(all: &[Recorded], words: &Words<'_>, named: &[usize]) -> Vec<String> {
    let mut sentences = Vec::new();
    for process in sorted_once(named.iter().map(|&op| all[op].process)) {
        let own = named.iter().filter(|&&op| all[op].process == process);
        let deeds: Vec<String> = own.map(|&op| words.sentence(op)).collect();
        sentences.push(deeds.join(", then ") + ".");
    }
    sentences
}

/// The headline for a cycle, in the terms that are used for cycles of transactions.
fn cycle_headline(cycle: &[CycleEdge], all: &[Recorded], words: &Words<'_>) -> Option<String> {
    let place = |index: u64| all.iter().position(|op| op.call.index == index);
    let mut missed = Vec::new();
    for edge in cycle.iter().filter(|edge| edge.why == Why::Missed) {
        let deed = words.deed(place(edge.from)?);
        let update = words.doing(place(edge.to)?);
        missed.push(format!("{deed} and missed {update}"));
    }

    let misses = missed.join("; ");
    let count = cycle.len();
    Some(match missed.len() {
        0 => format!(
            "circular information flow: each of {count} operations comes before the next, and the last before the first"
        ),
        // A cycle of two operations needs no headline of its own, because the default one describes
        // it.
        1 if count == 2 => return None,
        1 => format!(
            "causality violation: {misses}, which leads to it through a cycle of {count} operations"
        ),
        _ => format!("no common order: {misses}. With each process's own order, that is a cycle"),
    })
}

/// The headline for an answer that rests on a compare-and-set of unknown outcome which cannot have
/// matched: a read of 2, say, where only a swap from 1 to 2 writes it and the value was never 1.
/// `None` if none of the `named` operations has such an answer.
fn impossible_swap_headline(
    attempt: &Attempt<'_>,
    words: &Words<'_>,
    excerpt_facts: &[OperationFacts],
    named: &[usize],
) -> Option<String> {
    // Find an answer whose only source is itself impossible.
    let (op, cas) = named
        .iter()
        .find_map(|&op| match excerpt_facts.get(op)?.sources()[..] {
            [only] if excerpt_facts[only as usize].is_impossible() => Some((op, only as usize)),
            _ => None,
        })?;
    let cas_operation = words.relaxed(cas);
    if cas_operation.input.f != Function::Cas {
        return None;
    }
    let expected = items(cas_operation.input.value.as_ref()?).first()?;

    // The excerpt lacks the writes that came too late, so only the whole history tells whether the
    // expected value was ever written.
    let whole_history = words.original();
    let cas_in_whole = whole_history
        .iter()
        .position(|other| other.call.index == cas_operation.call.index)?;
    let whole_facts = facts(&attempt.within(u64::MAX), whole_history, &|other| {
        other as usize == cas_in_whole
    })
    .ok()?;
    let when = if whole_facts[cas_in_whole].is_impossible() {
        "never"
    } else {
        "not yet"
    };

    Some(format!(
        "{}, which only {} can have written, but {} was {when} {}",
        words.deed(op),
        words.doing(cas),
        words.it(cas),
        short(expected)
    ))
}

/// The headline for two grants of a lock: a token did not increase, or a lease had not expired.
/// `None` unless the `named` operations have exactly two acquires, which show one of these.
fn lease_headline(promise: Promise, words: &Words<'_>, named: &[usize]) -> Option<String> {
    let Promise::Lease(lease) = promise else {
        return None;
    };
    let [first, second] = acquires(words, named)[..] else {
        return None;
    };
    let [earlier, later] = [first, second].map(|op| words.relaxed(op));
    if is_refusal(earlier) || is_refusal(later) {
        return None;
    }

    // Overlapping grants may get their tokens in either order, but never the same one.
    if let (Some(Value::Int(first_token)), Some(Value::Int(second_token))) =
        (result(earlier), result(later))
        && (second_token == first_token
            || second_token < first_token && words.ends_before(earlier, later))
    {
        let first_grant = words.deed(first);
        let returned = words.returned(first);
        return Some(format!(
            "{}, but {first_grant} {returned}: the token did not increase",
            words.deed_at(second)
        ));
    }

    // Only a renewal shows that an acquire of unknown outcome was granted.
    let proof_of_grant = |acquire: usize| {
        let recorded = words.relaxed(acquire);
        if recorded.returned.is_some() {
            return Some(acquire);
        }
        named.iter().copied().find(|&op| {
            let renewal = words.relaxed(op);
            op > acquire && renewal.process == recorded.process && has_renewed(renewal)
        })
    };
    let one = proof_of_grant(first)?;
    let other = proof_of_grant(second)?;
    takeover_headline(lease, words, named, [one.min(other), one.max(other)])
}

fn acquires(words: &Words<'_>, named: &[usize]) -> Vec<usize> {
    named
        .iter()
        .copied()
        .filter(|&op| words.relaxed(op).input.f == Function::Acquire)
        .collect()
}

/// The headline for a lock that passed from one process to another, as the operations `old_grant`
/// and `new_grant` show. Either it was taken before the holder's lease expired, or the holder still
/// renewed its lease afterwards. `None` if the `named` operations show neither.
fn takeover_headline(
    lease: Duration,
    words: &Words<'_>,
    named: &[usize],
    [old_grant, new_grant]: [usize; 2],
) -> Option<String> {
    let [hold, takeover] = [old_grant, new_grant].map(|op| words.relaxed(op));

    let taken_by = takeover.returned?;

    // The lease runs from the holder's last renewal before the takeover, or from its acquire.
    let (late_renewals, timely_renewals): (Vec<&Recorded>, Vec<&Recorded>) = named
        .iter()
        .map(|&op| words.relaxed(op))
        .filter(|op| op.process == hold.process && has_renewed(op))
        .partition(|op| op.called > taken_by);
    let mut expiry = timely_renewals.last().unwrap_or(&hold).call;
    let lease_nanos = u64::try_from(lease.as_nanos()).ok()?;
    expiry.time = Some(expiry.time?.checked_add(lease_nanos)?);

    let release = named
        .iter()
        .filter(|&&op| op > old_grant)
        .map(|&op| words.relaxed(op))
        .find(|op| op.input.f == Function::Release && op.process == hold.process);
    let is_released = release.is_some_and(|release| release.called <= taken_by);

    let taker = words.process(new_grant);
    let lock = words.it(new_grant);
    let holder = words.process(old_grant);
    let had_it = words.moment(&takeover.end?);
    if !is_released && takeover.end?.time < expiry.time {
        return Some(format!(
            "{taker} had {lock} by {had_it}, but the lease of {holder} lasted until {}, and \
             {holder} had not released it",
            words.moment(&expiry)
        ));
    }

    // The takeover itself was allowed, but the old holder may not renew its lease after it.
    if hold
        .returned
        .is_some_and(|returned| returned >= takeover.called)
    {
        return None;
    }
    let renewal = late_renewals.first()?;
    Some(format!(
        "{holder} renewed its lease of {lock} at {}, but {taker} had taken it over by {had_it}",
        words.moment(&renewal.call)
    ))
}

/// The headline if no more specific one applies. It blames an operation that `missed` an update, or
/// a needless refusal of a lock, and otherwise just lists the `named` operations.
fn fallback_headline(
    promise: Promise,
    words: &Words<'_>,
    named: &[usize],
    missed: Option<MissedOperation>,
) -> String {
    // Blame the operation that missed an update only if it is the last one shown. An earlier one
    // may be wrong only given a later one.
    if let Some(miss) = missed
        && named.last() == Some(&(miss.observer as usize))
    {
        return format!(
            "{}, but had to come after {}",
            words.deed(miss.observer as usize),
            words.doing(miss.missed as usize)
        );
    }

    if let [only] = acquires(words, named)[..]
        && is_refusal(words.relaxed(only))
    {
        return format!(
            "{}, but no process can have held it then",
            words.deed_at(only)
        );
    }

    let deeds: Vec<String> = named.iter().map(|&op| words.deed_at(op)).collect();
    format!("\"{promise}\" cannot explain that {}", deeds.join(", and "))
}
