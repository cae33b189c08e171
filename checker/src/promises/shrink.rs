//! Cuts a history that breaks a promise down to a few operations that break it on their own.
//!
//! An operation brings along every update that its answer may rest on, so whatever explains the
//! history explains the excerpt. Those updates lose their own answers, and bring nothing further.

use std::rc::Rc;

use rustc_hash::FxHashSet;
use testimony_core::{Function, Promise, RecordedHistory};

use super::attempt::{Attempt, Failure, Suspects, blind, excerpt};
use super::decide::Decider;
use super::needs::{OperationFacts, needs_by_operation};
use super::timed::{is_refusal, is_renewal, matching_acquires};
use super::views::Groundwork;
use super::views::rules::heeds_real_time;
use super::words::NAMED_MAX;
use crate::spec::budget::{ALWAYS_EXPLAINED, bytes_to_explain};
use crate::spec::operations::Recorded;
use crate::spec::partition::narrow;

/// The steps for all attempts to drop operations.
const STEPS_MAX: u64 = 5_000_000;

/// An excerpt of more operations has all updates of a long counter, log or set. It is not judged
/// again and again only to drop one of the few operations that the explanation names.
const LONG_EXCERPT: usize = 4_000;

/// A history that breaks a promise.
pub(super) struct BrokenPromise {
    pub(super) history: RecordedHistory,
    /// The invocation indices of the operations that break the promise. The others are only the
    /// sources of their answers.
    pub(super) core: Vec<u64>,
    pub(super) suspects: Suspects,
}

/// Reduces a history that violates a consistency guarantee to a few operations that still do.
/// Returns the whole history if that fails.
pub(super) fn shrink(
    attempt: &Attempt<'_>,
    decider: Decider<'_>,
    history: &RecordedHistory,
    suspects: Suspects,
) -> BrokenPromise {
    let all = history.operations();

    // Try the suspects first, because they probably show the violation on their own.
    let every_operation: Vec<u32> = (0..narrow(all.len())).collect();
    for candidates in [suspects.operations.clone(), every_operation] {
        let Ok(shrinker) = prepare_cutter(attempt, decider, all, &candidates) else {
            break;
        };
        if let Some(shrunk) = shrinker.minimize(candidates) {
            return shrunk;
        }
    }

    // The violation stands even if it cannot be shrunk.
    BrokenPromise {
        history: history.clone(),
        core: call_indices(all, &suspects.operations),
        suspects,
    }
}

/// The memory for the history and for the excerpt that shrinking begins with, if the budget lacks
/// it. The excerpt may be long, since a read of a counter brings all adds along.
pub(super) fn bytes_if_lacking(
    attempt: &Attempt<'_>,
    decider: Decider<'_>,
    all: &[Recorded],
    suspects: &Suspects,
) -> Option<u64> {
    if attempt.has_room_to_explain(2 * all.len()) {
        return None;
    }
    let core = &suspects.operations;
    let count = match prepare_cutter(attempt, decider, all, core) {
        Ok(cutter) if !core.is_empty() => cutter.around(core).operations().len(),
        _ => all.len(),
    };
    let both = all.len() + count;
    (count > ALWAYS_EXPLAINED && !attempt.has_room_to_explain(both)).then(|| bytes_to_explain(both))
}

/// Prepares to shrink the sorted `candidates`, by finding the updates that their answers depend on.
fn prepare_cutter<'a>(
    attempt: &'a Attempt<'a>,
    decider: Decider<'a>,
    all: &'a [Recorded],
    candidates: &[u32],
) -> Result<Cutter<'a>, Failure> {
    let is_candidate = |op: u32| candidates.binary_search(&op).is_ok();
    let facts = match decider.promise {
        // Queues and locks are shrunk without those dependencies.
        Promise::AtLeastOnce | Promise::AtLeastOnceAcked | Promise::Lease(_) => Rc::default(),
        _ if let Some(facts) = decider.groundwork.and_then(Groundwork::facts) => facts,
        _ => needs_by_operation(&attempt.within(u64::MAX), all, &is_candidate)?.into(),
    };
    Ok(Cutter {
        attempt,
        decider,
        all,
        facts,
    })
}

fn call_indices(all: &[Recorded], numbers: &[u32]) -> Vec<u64> {
    numbers
        .iter()
        .map(|&op| all[op as usize].call.index)
        .collect()
}

struct Cutter<'a> {
    attempt: &'a Attempt<'a>,
    decider: Decider<'a>,
    all: &'a [Recorded],
    facts: Rc<[OperationFacts]>,
}

impl Cutter<'_> {
    /// Shrinks `core` by dropping ever shorter runs of it, as long as the promise stays broken.
    /// `None` if `core` does not break it to begin with.
    fn minimize(&self, mut core: Vec<u32>) -> Option<BrokenPromise> {
        let total = self.attempt.within(STEPS_MAX);
        let whole = self.around(&core);
        if core.len() <= NAMED_MAX && whole.operations().len() > LONG_EXCERPT {
            return self.judge(&core, whole, true, &total);
        }
        let mut least = self.judge(&core, whole, false, &total)?;

        // Halve the length of the dropped runs in each round. The suspects of a failed delivery
        // need no further shrinking.
        let mut run = core.len();
        while run > 1 && !self.decider.promise.is_of_delivery() {
            run = run.div_ceil(2);
            let mut end = core.len();
            while end > 0 && total.may_go_on().is_ok() {
                let start = end.saturating_sub(run);
                let fewer = [&core[..start], &core[end..]].concat();
                if let Some(smaller) = self.judge(&fewer, self.around(&fewer), false, &total) {
                    core = fewer;
                    least = smaller;
                }
                end = start;
            }
        }

        // Only the last judgement pays for an explanation.
        let explained = self.judge(&core, self.around(&core), true, &total);
        explained.or(Some(least))
    }

    /// The `history` around `core`, if a brief attempt shows that it breaks the promise. The work
    /// is charged to `total`.
    fn judge(
        &self,
        core: &[u32],
        history: RecordedHistory,
        wants_explanation: bool,
        total: &Attempt<'_>,
    ) -> Option<BrokenPromise> {
        let attempt = self.attempt.briefly(&history);
        let decider = Decider {
            groundwork: None,
            wants_explanation,
            ..self.decider
        };
        let decided = decider.decide(&attempt, &history);
        total.spend(attempt.steps() + history.operations().len() as u64);
        total.visit(self.all.len());

        let Err(Failure::Broken(suspects)) = decided else {
            return None;
        };
        Some(BrokenPromise {
            history,
            core: call_indices(self.all, core),
            suspects,
        })
    }

    /// For each operation on a lock, whether an excerpt around the operations `core` must keep it.
    /// A hold, which is an acquire with its renewals and its release, stays or goes as a whole. It
    /// stays if it has an operation of the core, or may explain a refused acquire in the core.
    fn whole_holds(&self, core: &[u32]) -> Vec<bool> {
        // A hold goes by the number of its acquire.
        let holds = matching_acquires(self.all);

        let mut is_kept = self.holds_overlapping_refusals(core, &holds);
        for &op in core {
            is_kept[holds[op as usize] as usize] = true;
        }

        // If the process of a kept hold acquires again, its release belongs to the second hold.
        // Keep that too, or the process would seem never to have released.
        let core_end = core
            .iter()
            .filter_map(|&op| self.all[op as usize].returned)
            .max();
        let mut holders = FxHashSet::default();
        for (op, &hold) in self.all.iter().zip(&holds) {
            if op.input.f == Function::Release {
                holders.remove(&op.process);
            } else if !is_refusal(op) && core_end.is_some_and(|end| op.called < end) {
                is_kept[hold as usize] |= holders.contains(&op.process);
                if is_kept[hold as usize] {
                    holders.insert(op.process);
                }
            }
        }

        holds.iter().map(|&hold| is_kept[hold as usize]).collect()
    }

    /// Marks the acquire of each hold that may explain a refusal in `core`: it began before the
    /// last refusal returned, and was not released before the first one was called. `holds` has the
    /// acquire that each operation belongs to.
    fn holds_overlapping_refusals(&self, core: &[u32], holds: &[u32]) -> Vec<bool> {
        let mut overlaps = vec![false; self.all.len()];
        let refusals = core
            .iter()
            .map(|&op| &self.all[op as usize])
            .filter(|op| is_refusal(op));
        let first_call = refusals.clone().map(|op| op.called).min();
        let last_return = refusals.filter_map(|op| op.returned).max();
        let (Some(first_call), Some(last_return)) = (first_call, last_return) else {
            return overlaps;
        };

        for (number, op) in self.all.iter().enumerate() {
            let acquire = holds[number] as usize;
            if acquire == number {
                overlaps[acquire] = !is_refusal(op) && op.called <= last_return;
            } else if !is_renewal(op) && op.returned.is_some_and(|returned| returned < first_call) {
                overlaps[acquire] = false;
            }
        }
        overlaps
    }

    /// The history of the operations `core`, with the updates or holds that their answers rest on.
    fn around(&self, core: &[u32]) -> RecordedHistory {
        let promise = self.decider.promise;
        if let Promise::Lease(_) = promise {
            let kept = self.all.iter().zip(self.whole_holds(core));
            return excerpt(
                kept.filter(|&(_, is_kept)| is_kept)
                    .map(|(op, _)| op.clone())
                    .collect(),
            );
        }
        with_sources(self.all, &self.facts, core, heeds_real_time(promise))
    }
}

/// Some operations, and the updates that their answers may rest on. With `is_timed`, no answer
/// rests on an update that was invoked after it.
pub(super) fn with_sources(
    all: &[Recorded],
    facts: &[OperationFacts],
    core: &[u32],
    is_timed: bool,
) -> RecordedHistory {
    let mut is_whole = vec![false; all.len()];
    let mut is_source = vec![false; all.len()];
    for number in core.iter().map(|&op| op as usize) {
        is_whole[number] = true;
        let end = if is_timed { all[number].returned } else { None };
        let sources = facts.get(number).map(OperationFacts::sources);
        for source in sources.into_iter().flatten().map(|source| source as usize) {
            is_source[source] |= end.is_none_or(|end| all[source].called <= end);
        }
    }
    let kept = |(number, op): (usize, &Recorded)| {
        if is_whole[number] {
            Some(op.clone())
        } else {
            is_source[number].then(|| blind(op))
        }
    };
    excerpt(all.iter().enumerate().filter_map(kept).collect())
}
