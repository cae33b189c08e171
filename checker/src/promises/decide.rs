//! Hands a history to the decider of its promise.

use std::time::Duration;

use rustc_hash::FxHashSet;
use testimony_core::{Promise, RecordedHistory};

use super::attempt::{Attempt, Failure, Suspects};
use super::joint::{self, Pair};
use super::views::{self, Groundwork};
use super::{Inquiry, delivery, timed};
use crate::spec::operations::Recorded;
use crate::spec::partition::narrow;
use crate::spec::verdict::{Counterexample, Reason, Verdict, Witness};

/// A promise, and how to decide it.
#[derive(Clone, Copy)]
pub(super) struct Decider<'a> {
    pub(super) promise: Promise,
    pub(super) inquiry: &'a Inquiry<'a>,
    /// What is shared with the other promises, if the history to decide is a part of the inquiry's.
    pub(super) groundwork: Option<&'a Groundwork>,
    /// Whether to find the operations behind a violation even if that needs a run of the shrinker.
    pub(super) wants_explanation: bool,
}

impl Decider<'_> {
    /// Decides one key, or all keys if the promise spans them.
    pub(super) fn decide(
        self,
        attempt: &Attempt<'_>,
        history: &RecordedHistory,
    ) -> Result<(), Failure> {
        let all = history.operations();
        match self.promise {
            Promise::Linearizable => {
                let witness = self.linearize(attempt, history, history)?;
                if !joint::links_keys(all) {
                    return Ok(());
                }

                // Each key has an order, but the clients' orders may close a cycle through several
                // keys.
                let mut pairs = joint::in_real_time(attempt, all, 0..narrow(all.len()))?;
                pairs.extend(joint::in_sessions(all));
                self.in_one_order(attempt, all, &witness, &pairs)
            }
            promise if promise.is_of_delivery() => delivery::decide(attempt, promise, history),
            Promise::Stale(lag) => self.stale(attempt, history, lag),
            Promise::Lease(lease) => self.leased(attempt, history, lease),
            _ => self.find_views(attempt, all, None),
        }
    }

    /// Decides a lease: linearizes the history with each hold ending when its lease may expire.
    fn leased(
        self,
        attempt: &Attempt<'_>,
        history: &RecordedHistory,
        lease: Duration,
    ) -> Result<(), Failure> {
        let decided = self
            .linearize(attempt, history, &timed::expiring(attempt, history, lease)?)
            .map(drop);

        // A violation counts only if it remains without the processes whose releases cannot be
        // paired with their acquires.
        if let Err(Failure::Broken(_)) = decided
            && let Some(plain) = timed::untangled(history)
        {
            self.linearize(attempt, history, &timed::expiring(attempt, &plain, lease)?)?;
            let why = "a process uses a lock again after an unknown outcome, so its releases fit \
                       several leases. Let a new process take its place";
            return Err(Reason::Untested(why.to_owned()).into());
        }
        decided
    }

    /// Searches for views. The `pairs`, if given, replace the order of sessions.
    fn find_views(
        self,
        attempt: &Attempt<'_>,
        all: &[Recorded],
        pairs: Option<&[Pair]>,
    ) -> Result<(), Failure> {
        let promise = match pairs {
            Some(_) => Promise::Sequential,
            None => self.promise,
        };
        let fresh = Groundwork::default();
        let groundwork = self.groundwork.unwrap_or(&fresh);
        let likely_order = || self.inquiry.likely_order(all);
        views::decide(attempt, promise, all, groundwork, &likely_order, pairs)
    }

    /// Whether one order keeps these pairs and explains every answer, as the witness does.
    fn in_one_order(
        self,
        attempt: &Attempt<'_>,
        all: &[Recorded],
        witness: &Witness,
        pairs: &[Pair],
    ) -> Result<(), Failure> {
        if joint::merges(all, witness, pairs) {
            return Ok(());
        }
        self.find_views(attempt, all, Some(pairs))
    }

    /// Decides bounded staleness: linearizes the history with its reads backdated by `lag`.
    /// Backdating drops a read's links to its client's other calls, so their order is tested
    /// afterwards.
    fn stale(
        self,
        attempt: &Attempt<'_>,
        history: &RecordedHistory,
        lag: Duration,
    ) -> Result<(), Failure> {
        let all = history.operations();
        let moved = timed::backdated(attempt, history, lag)?;
        let witness = self.linearize(attempt, history, &moved)?;
        if attempt.slack == 0 && all.iter().all(|op| op.after.is_none()) {
            return Ok(());
        }
        let mut pairs = timed::in_stale_sessions(attempt, all, lag);
        if joint::merges(all, &witness, &pairs) {
            return Ok(());
        }
        let moved = moved.operations();
        let numbers = joint::numbers(all);
        let number = |op: u32| numbers[&moved[op as usize].call.index];
        let in_time = joint::in_real_time(attempt, moved, 0..narrow(moved.len()))?;
        pairs.extend(
            in_time
                .into_iter()
                .map(|(first, then)| (number(first), number(then))),
        );
        self.in_one_order(attempt, all, &witness, &pairs)
    }

    /// Looks for a linearization of `retimed`, a copy of `history` whose times were adjusted to the
    /// promise. A failure refers to the operations of `history`.
    fn linearize(
        self,
        attempt: &Attempt<'_>,
        history: &RecordedHistory,
        retimed: &RecordedHistory,
    ) -> Result<Witness, Failure> {
        let decision = attempt.linearize(retimed);

        // Building a counterexample is costly, so skip it unless it is wanted.
        if decision.is_illegal() && !self.wants_explanation {
            return Err(Failure::Broken(Suspects::default()));
        }
        match decision.conclude().verdict {
            Verdict::Linearizable(witness) => Ok(witness),
            Verdict::Undecided(why) => Err(why.reason.into()),
            Verdict::Illegal(counterexample) => {
                Err(Failure::Broken(self.suspects_in(history, *counterexample)))
            }
        }
    }

    /// Translates a counterexample from a retimed copy of `history` back to `history` itself.
    fn suspects_in(self, history: &RecordedHistory, counterexample: Counterexample) -> Suspects {
        // Moving the calls renumbers the operations, so match them by their invocations' indices.
        let suspect_calls: FxHashSet<u64> = counterexample
            .operations
            .operations()
            .iter()
            .map(|op| op.call.index)
            .collect();
        let operations = (0..)
            .zip(history.operations())
            .filter(|(_, op)| suspect_calls.contains(&op.call.index))
            .map(|(number, _)| number)
            .collect();

        // The sentences about a lease would name processes and releases that were never recorded.
        let headline_applies =
            counterexample.explanation.is_plain() && !matches!(self.promise, Promise::Lease(_));
        Suspects {
            operations,
            headline: headline_applies.then_some(counterexample.explanation.headline),
            ..Suspects::default()
        }
    }
}
