//! Finds how the promises beside the requested one stand. What follows from another promise, or
//! from its counterexample, needs no pass over the history.

use std::iter::successors;
use std::time::Duration;

use testimony_core::{Promise, RecordedHistory};

use super::attempt::{Failure, by_key};
use super::views::rules::{heeds_real_time, spans_keys};
use super::{Attempted, Inquiry, PromiseRole, one_pass};
use crate::spec::verdict::Standing;

/// A longer counterexample costs about as much to judge as the history itself.
const COUNTEREXAMPLE_MAX: usize = 1_000;

/// The next stronger promise, if it implies this one.
fn stronger(promise: Promise) -> Option<Promise> {
    match promise {
        Promise::Causal => Some(Promise::Sequential),
        Promise::MonotonicWrites | Promise::WritesFollowReads => Some(Promise::Causal),
        _ => None,
    }
}

impl Inquiry<'_> {
    /// How the promises other than `asked` stand after a brief attempt, stronger ones first. Of the
    /// staleness bounds 1 ms, 10 ms, ... 100 s it gives the last broken and the first kept.
    pub fn others(&self, asked: Promise) -> Vec<(Promise, Standing)> {
        // The search across all keys may take what time is left, so the cheap promises go first.
        let mut cheap = Vec::from_iter(Promise::all_for(self.context.model));
        cheap.retain(|&promise| !spans_keys(promise) && stronger(promise).is_none());
        self.standings(cheap, asked);
        self.standings(Promise::all_for(self.context.model), asked)
    }

    fn standings(
        &self,
        promises: impl IntoIterator<Item = Promise>,
        asked: Promise,
    ) -> Vec<(Promise, Standing)> {
        let standing = |promise| (promise, self.standing(promise));
        let mut others = Vec::new();
        for promise in promises {
            match promise {
                Promise::Stale(_) if !self.is_linearizable() => {
                    let bounds = (0..6).map(|power| Duration::from_millis(10_u64.pow(power)));
                    let mut bounds = bounds.map(Promise::Stale).map(standing).peekable();
                    others.extend(
                        std::iter::from_fn(|| {
                            bounds.next_if(|&(_, found)| found == Standing::Violated)
                        })
                        .last(),
                    );
                    others.extend(bounds.next().filter(|&(_, found)| found == Standing::Holds));
                }
                Promise::Stale(_) | Promise::Lease(_) => {}
                _ if promise == asked || promise == Promise::AtLeastOnceAcked => {}
                _ if one_pass::covers(promise) => {}
                _ => others.push(standing(promise)),
            }
        }
        others.retain(|&(promise, _)| promise != asked);
        others
    }

    fn standing(&self, promise: Promise) -> Standing {
        let known = self
            .cached_verdicts
            .borrow()
            .iter()
            .rfind(|&&(known, _)| known == promise)
            .copied();
        match known {
            Some((_, standing)) => standing,
            None if self.has_impossible_answer.get() => Standing::Violated,
            None if self.weaker_promise_is_violated(promise) => Standing::Violated,
            None if self.counterexample_breaks(promise) => Standing::Violated,
            None if self.stronger_promise_holds(promise) => Standing::Holds,
            None => self.note(promise, &self.find(promise, PromiseRole::Supplementary)),
        }
    }

    /// Remembers how a promise stands, and returns that standing.
    pub(super) fn note(&self, promise: Promise, found: &Attempted<'_>) -> Standing {
        let standing = match found {
            Ok(()) => Standing::Holds,
            Err((Failure::Broken(suspects), _)) => {
                self.has_impossible_answer
                    .update(|before| before || suspects.is_impossible);
                Standing::Violated
            }
            Err((Failure::Undecided(_), _)) => Standing::Undecided,
        };
        self.cached_verdicts.borrow_mut().push((promise, standing));
        standing
    }

    /// Whether a stronger promise holds.
    pub(super) fn stronger_promise_holds(&self, promise: Promise) -> bool {
        stronger(promise).is_some_and(|stronger| self.standing(stronger) == Standing::Holds)
    }

    fn weaker_promise_is_violated(&self, promise: Promise) -> bool {
        self.cached_verdicts
            .borrow()
            .iter()
            .any(|&(weaker, standing)| {
                let mut stronger_ones = successors(stronger(weaker), |&next| stronger(next));
                standing == Standing::Violated && stronger_ones.any(|other| other == promise)
            })
    }

    /// Remembers a short counterexample to a promise about order, since it may break others too.
    pub(super) fn keep_counterexample(&self, promise: Promise, history: &RecordedHistory) {
        let is_about_order = !promise.is_of_delivery() && !matches!(promise, Promise::Lease(_));
        if is_about_order && history.operations().len() <= COUNTEREXAMPLE_MAX {
            self.counterexample
                .get_or_init(|| (promise, history.clone()));
        }
    }

    fn counterexample_breaks(&self, promise: Promise) -> bool {
        let Some((broken, history)) = self.counterexample.get() else {
            return false;
        };
        // Under real time, the updates that were called after an answer have been left out.
        let may_lack_sources = heeds_real_time(*broken) && !heeds_real_time(promise);
        let is_one_part = spans_keys(promise) || by_key(history.operations()).len() == 1;
        if may_lack_sources || !is_one_part {
            return false;
        }

        let attempt = self.context.briefly(history);
        let decided = self.decider(promise).decide(&attempt, history);
        matches!(decided, Err(Failure::Broken(_)))
    }
}
