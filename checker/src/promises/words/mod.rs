//! Puts a promise, and the operations that break it, into sentences.

mod cycle;

use std::time::Duration;

use testimony_core::{Function, Origin, Promise, RecordedHistory, Value};

use super::attempt::{Attempt, MissedOperation, by_key};
use super::needs::{OperationFacts, needs_by_operation};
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
pub(super) const NAMED_MAX: usize = 12;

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
        Promise::ReadAfterWrite => {
            "a read returns the value of a write that overlaps it, or of an earlier write that no \
             other has wholly followed before the read began"
        }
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

/// Builds the failure report for a violation of `promise`, which was `shrunk` from `original`.
pub(super) fn counterexample(
    attempt: &Attempt<'_>,
    promise: Promise,
    shrunk: BrokenPromise,
    original: &RecordedHistory,
) -> Counterexample {
    let explanation = explain_violation(attempt, promise, &shrunk, original);
    let key = only_key(shrunk.history.operations());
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
        explanation,
        operations: shrunk.history,
    }
}

/// The key of the operations, if they all have the same one.
pub(super) fn only_key(operations: &[Recorded]) -> Option<Value> {
    if by_key(operations).len() == 1 {
        key_of(&operations[0].input)
    } else {
        None
    }
}

/// Explains a consistency violation to the user: a headline, what each process did, and the rule
/// that this breaks.
///
/// `shrunk` holds the small part of the `original` history that still violates the `promise`.
fn explain_violation(
    check: &Attempt<'_>,
    promise: Promise,
    shrunk: &BrokenPromise,
    original: &RecordedHistory,
) -> Explanation {
    let operations = shrunk.history.operations();
    let violating_ops = &shrunk.core;
    let missed_update = shrunk.suspects.missed;
    let known_cause = &shrunk.suspects.headline;

    // Look for a dependency cycle to blame, unless the checker has already named the cause.
    let dependencies = all_dependencies(check, operations);
    let cycle = match known_cause {
        Some(_) => None,
        None => cycle::shortest(promise, operations, &dependencies),
    };
    let cycle_edges = cycle.as_deref().unwrap_or_default();
    let ops_to_mention = operations_to_name(operations, violating_ops, missed_update, cycle_edges);

    // Quote the operations from the original history, because shrinking strips answers.
    let describer = words_for_model(check, &shrunk.history, original);

    // An impossible compare-and-set is a bug under any promise, so it has a rule of its own.
    let impossible_swap =
        impossible_swap_headline(check, &describer, &dependencies, &ops_to_mention);
    let broken_rule = match impossible_swap {
        Some(_) => "No promise allows an answer that no update can have caused.".to_owned(),
        None => meaning(promise),
    };

    // Take the most specific headline that applies.
    let headline = if let Some(cause) = known_cause {
        cause.clone()
    } else if let Some(about_swap) = impossible_swap {
        about_swap
    } else if let Some(about_lease) = lease_headline(promise, &describer, &ops_to_mention) {
        about_lease
    } else if let Some(edges) = &cycle
        && let Some(about_cycle) = cycle_headline(edges, operations, &describer)
    {
        about_cycle
    } else {
        fallback_headline(promise, &describer, &ops_to_mention, missed_update)
    };

    let mut sentences = sentences_by_process(operations, &describer, &ops_to_mention);
    sentences.push(broken_rule);
    let highlighted = ops_to_mention.iter().map(|&op| operations[op].call.index);
    Explanation {
        headline,
        sentences,
        marked: highlighted.collect(),
        cycle,
        ..Explanation::default()
    }
}

/// Finds the updates that each answer may depend on. The list is empty if that fails.
fn all_dependencies(attempt: &Attempt<'_>, operations: &[Recorded]) -> Vec<OperationFacts> {
    needs_by_operation(&attempt.within(u64::MAX), operations, &|_| true).unwrap_or_default()
}

/// Prepares to describe the operations of `shrunk` as `original` has them, in the model's terms.
fn words_for_model<'a>(
    attempt: &Attempt<'_>,
    shrunk: &'a RecordedHistory,
    original: &'a RecordedHistory,
) -> Words<'a> {
    let model = attempt.model;
    Words::of_original(for_object!(model, B => B::wording(model)), shrunk, original)
}

/// Chooses the operations that the sentences name: all of a short history, or else the last ones of
/// its `core`. Those of a miss or a cycle are always among them.
fn operations_to_name(
    all: &[Recorded],
    core: &[u64],
    missed: Option<MissedOperation>,
    cycle: &[CycleEdge],
) -> Vec<usize> {
    let core = sorted_once(core.iter().copied());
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

/// The headline for an answer that only an impossible compare-and-set explains: a read of 2, say,
/// where only a swap from 1 to 2 writes it and the value was never 1.
///
/// Returns `None` if none of the `named` operations has such an answer.
fn impossible_swap_headline(
    attempt: &Attempt<'_>,
    words: &Words<'_>,
    excerpt_facts: &[OperationFacts],
    named: &[usize],
) -> Option<String> {
    let (reader, writer) = named
        .iter()
        .find_map(|&op| Some((op, impossible_only_source(excerpt_facts, op)?)))?;
    let swap = words.relaxed(writer);
    if swap.input.f != Function::Cas {
        return None;
    }
    let expected = items(swap.input.value.as_ref()?).first()?;

    // Consult the whole history, because the excerpt lacks the writes that came too late.
    let never_written = is_impossible_in(attempt, words.original(), swap)?;
    let when = if never_written { "never" } else { "not yet" };
    Some(format!(
        "{}, which only {} can have written, but {} was {when} {}",
        words.deed(reader),
        words.doing(writer),
        words.it(writer),
        short(expected)
    ))
}

/// The only update that can explain the answer of `op`, if that update is itself impossible.
fn impossible_only_source(facts: &[OperationFacts], op: usize) -> Option<usize> {
    match facts.get(op)?.sources()[..] {
        [only] if facts[only as usize].is_impossible() => Some(only as usize),
        _ => None,
    }
}

/// Whether nothing in `history` provides the value that `op` needs; `None` if that is not known.
fn is_impossible_in(attempt: &Attempt<'_>, history: &[Recorded], op: &Recorded) -> Option<bool> {
    let position = history
        .iter()
        .position(|other| other.call.index == op.call.index)?;
    let is_wanted = |other: u32| other as usize == position;
    let history_facts = needs_by_operation(&attempt.within(u64::MAX), history, &is_wanted).ok()?;
    Some(history_facts[position].is_impossible())
}

/// The headline for two conflicting grants of a lock: the fencing token did not increase, or the
/// leases overlapped. Returns `None` unless the `named` operations have exactly two such acquires.
fn lease_headline(promise: Promise, words: &Words<'_>, named: &[usize]) -> Option<String> {
    let Promise::Lease(lease) = promise else {
        return None;
    };
    let [first, second] = acquires(words, named)[..] else {
        return None;
    };
    if is_refusal(words.relaxed(first)) || is_refusal(words.relaxed(second)) {
        return None;
    }

    if token_failed_to_increase(words, words.relaxed(first), words.relaxed(second)) {
        let first_grant = words.deed(first);
        let first_time = words.returned(first);
        let second_grant = words.deed_at(second);
        return Some(format!(
            "{second_grant}, but {first_grant} {first_time}: the token did not increase"
        ));
    }

    let one = proof_of_grant(words, named, first)?;
    let other = proof_of_grant(words, named, second)?;
    takeover_headline(lease, words, named, one.min(other), one.max(other))
}

/// Whether two acquires got the same fencing token, or a strictly later one got a lower token.
/// Overlapping acquires may get their tokens in either order.
fn token_failed_to_increase(words: &Words<'_>, first: &Recorded, second: &Recorded) -> bool {
    let Some(Value::Int(first_token)) = result(first) else {
        return false;
    };
    let Some(Value::Int(second_token)) = result(second) else {
        return false;
    };
    second_token == first_token || (second_token < first_token && words.ends_before(first, second))
}

/// The operation that shows that `acquire` was granted: itself if it returned, or else a renewal.
fn proof_of_grant(words: &Words<'_>, named: &[usize], acquire: usize) -> Option<usize> {
    let recorded = words.relaxed(acquire);
    if recorded.returned.is_some() {
        return Some(acquire);
    }
    named.iter().copied().find(|&op| {
        let renewal = words.relaxed(op);
        op > acquire && renewal.process == recorded.process && has_renewed(renewal)
    })
}

fn acquires(words: &Words<'_>, named: &[usize]) -> Vec<usize> {
    named
        .iter()
        .copied()
        .filter(|&op| words.relaxed(op).input.f == Function::Acquire)
        .collect()
}

/// Writes the headline of a failure report for a leased lock that wrongly passed from one process
/// (the holder) to another (the taker). Returns `None` if the `shown` operations prove no fault.
fn takeover_headline(
    lease: Duration,
    words: &Words<'_>,
    shown: &[usize],
    old_grant: usize,
    new_grant: usize,
) -> Option<String> {
    let takeover = find_takeover(lease, words, shown, old_grant, new_grant)?;
    let taker = words.process(new_grant);
    let lock = words.it(new_grant);
    let holder = words.process(old_grant);
    let takeover_time = words.moment(&takeover.taken_at);

    if !takeover.was_released && takeover.taken_at.time < takeover.old_expiry.time {
        let expiry = words.moment(&takeover.old_expiry);
        return Some(format!(
            "{taker} had {lock} by {takeover_time}, but the lease of {holder} lasted until \
             {expiry}, and {holder} had not released it"
        ));
    }

    // The takeover itself was allowed, but the old holder may not renew its lease after it.
    let renewal_time = words.moment(&takeover.late_renewal?);
    Some(format!(
        "{holder} renewed its lease of {lock} at {renewal_time}, but {taker} had taken it over by \
         {takeover_time}"
    ))
}

/// How a leased lock passed from one process to another.
struct LockTakeover {
    /// When the new holder learned that it had the lock.
    taken_at: Origin,
    /// When the lease of the old holder could expire.
    old_expiry: Origin,
    /// Whether the old holder had called a release before the takeover completed.
    was_released: bool,
    /// When the old holder first renewed a lease that it had certainly lost.
    late_renewal: Option<Origin>,
}

/// Looks up two grants of a lock and the old holder's `shown` operations, and analyzes them.
fn find_takeover(
    lease: Duration,
    words: &Words<'_>,
    shown: &[usize],
    old_grant: usize,
    new_grant: usize,
) -> Option<LockTakeover> {
    let old = words.relaxed(old_grant);
    let new = words.relaxed(new_grant);
    let renewals = successful_renewals(words, shown, old.process);
    let release = next_release(words, shown, old_grant);
    analyze_takeover(lease, old, new, &renewals, release)
}

/// Gathers the facts that show whether a leased lock changed hands wrongly: it was taken before it
/// was released or expired, or its old holder renewed it after losing it.
///
/// The grants are the acquires of the two holders. `renewals` and `release` are the old holder's.
/// Returns `None` if a needed time was not recorded.
fn analyze_takeover(
    lease: Duration,
    old_grant: &Recorded,
    new_grant: &Recorded,
    renewals: &[&Recorded],
    release: Option<&Recorded>,
) -> Option<LockTakeover> {
    // Select the operations by their positions in the order of events, which need no clock.
    let takeover_position = new_grant.returned?;
    let began_before_takeover = |op: &Recorded| op.called <= takeover_position;

    // The lease runs from the holder's last renewal before the takeover, or from its grant.
    let timely_renewal = renewals.iter().rfind(|op| began_before_takeover(op));
    let last_lease_request = timely_renewal.copied().unwrap_or(old_grant);

    // If the grants overlap, either may have come last, so a later renewal proves nothing.
    let grants_overlap = old_grant
        .returned
        .is_some_and(|returned| returned >= new_grant.called);
    let late_renewal = if grants_overlap {
        None
    } else {
        renewals.iter().find(|op| !began_before_takeover(op))
    };

    // A lease expires by the clock, so return the events `call` and `end`, which have timestamps.
    Some(LockTakeover {
        taken_at: new_grant.end?,
        old_expiry: delayed_by(last_lease_request.call, lease)?,
        was_released: release.is_some_and(began_before_takeover),
        late_renewal: late_renewal.map(|op| op.call),
    })
}

/// The successful renewals of `process` among the `shown` operations.
fn successful_renewals<'a>(words: &Words<'a>, shown: &[usize], process: u64) -> Vec<&'a Recorded> {
    shown
        .iter()
        .map(|&op| words.relaxed(op))
        .filter(|op| op.process == process && has_renewed(op))
        .collect()
}

/// The first release after `grant` by the same process, among the `shown` operations.
fn next_release<'a>(words: &Words<'a>, shown: &[usize], grant: usize) -> Option<&'a Recorded> {
    let holder = words.relaxed(grant).process;
    shown
        .iter()
        .filter(|&&op| op > grant)
        .map(|&op| words.relaxed(op))
        .find(|op| op.input.f == Function::Release && op.process == holder)
}

/// Adds `delay` to the time of `event`. Returns `None` if it has no time, or on overflow.
fn delayed_by(mut event: Origin, delay: Duration) -> Option<Origin> {
    let nanoseconds = u64::try_from(delay.as_nanos()).ok()?;
    event.time = Some(event.time?.checked_add(nanoseconds)?);
    Some(event)
}

/// The headline if no more specific one applies. It blames an operation that `missed` an update, or
/// a needless refusal of a lock, and otherwise just lists the `named` operations.
fn fallback_headline(
    promise: Promise,
    words: &Words<'_>,
    named: &[usize],
    missed: Option<MissedOperation>,
) -> String {
    // Blame only the last operation shown, because an earlier one may be right on its own.
    if let Some(miss) = missed
        && named.last() == Some(&(miss.observer as usize))
    {
        let stale_answer = words.deed(miss.observer as usize);
        let missed_update = words.doing(miss.missed as usize);
        return format!("{stale_answer}, but had to come after {missed_update}");
    }

    if let [only_acquire] = acquires(words, named)[..]
        && is_refusal(words.relaxed(only_acquire))
    {
        let refusal = words.deed_at(only_acquire);
        return format!("{refusal}, but no process can have held it then");
    }

    let descriptions: Vec<String> = named.iter().map(|&op| words.deed_at(op)).collect();
    let what_happened = descriptions.join(", and ");
    format!("\"{promise}\" cannot explain that {what_happened}")
}
