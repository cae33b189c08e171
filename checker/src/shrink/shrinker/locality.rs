//! From a long history to the few operations around a contradiction, if possible without ever
//! judging the whole again.

use testimony_core::{Operation, Position, Value};

use super::{CHECK_FACTOR, CHECK_STEPS, LONG, PHASE_FACTOR, SMALL, STEPS_PER_OPERATION, Shrinker};
use crate::shrink::reductions::{Anchor, Folded, LATEST, Lead, SUMMED_UP};
use crate::spec::operations::{filter, open, prefix, select};
use crate::spec::verdict::Note;

/// The budget for narrowing a long history, in passes over all its operations.
pub(super) const LOCALIZE_PASSES: u64 = 40;
/// The fixed number of steps that narrowing may cost on top of its passes.
const STEPS_LOCALIZE: u64 = 300_000;
/// The length, in operations, of the first suffix that the shrinker tries as a counterexample.
const NEAREST: usize = 1;
/// The factor by which each suffix that the shrinker tries is longer than the last.
const FARTHER: usize = 2;
/// How many operations at the end of the suspected prefix are tried before all of it is judged.
const NEARBY: usize = 4096;

impl<I: Clone + Eq, O: Clone + Eq> Shrinker<'_, I, O> {
    /// Narrows a long history to a small illegal part, if it finds one.
    pub(super) fn localize(&mut self, lead: Option<Lead>) {
        self.set_limits(0);
        if self.follow(lead) {
            self.drop_pure();
        } else {
            self.halve();
            self.excerpt();
        }
        if self.current.len() <= LONG {
            return;
        }
        if self.until.is_none() {
            self.until = self.judge.first_illegal(&self.current, self.budget);
        }
        if !self.start_nearby() && !self.fold_nearby() {
            self.cut_and_anchor();
        }
        if self.current.len() > LONG {
            self.start_late();
        }
    }

    /// If the lead names two contradicting answers, narrows the history to the part between them.
    /// On success, returns the previous operations.
    pub(super) fn narrow_between_answers(
        &mut self,
        lead: Option<&Lead>,
    ) -> Option<Vec<Operation<I, O>>> {
        let &Lead::Between(first, then) = lead? else {
            return None;
        };
        let index = self.current[first].call.index;
        let until = self.current[then].returned?;
        let since = self.current[first.saturating_sub(NEARBY)].called;
        self.start_within(self.between(since, until), |shrinker| {
            shrinker.place_of(index).is_some_and(|place| {
                let anchor = shrinker.reductions.anchor(&shrinker.current[place], None);
                anchor.is_some_and(|anchor| shrinker.start_at(place, &anchor))
            })
        })
    }

    /// Tentatively replaces the history by `part`, in which `start` looks for an illegal suffix. On
    /// success, returns the previous operations; otherwise restores them.
    fn start_within(
        &mut self,
        part: Vec<Operation<I, O>>,
        start: impl FnOnce(&mut Self) -> bool,
    ) -> Option<Vec<Operation<I, O>>> {
        let whole = std::mem::replace(&mut self.current, part);
        if start(self) {
            self.note_opened(&whole);
            return Some(whole);
        }
        self.current = whole;
        None
    }

    /// Tries to drop all pure operations at once. The rest of a queue's history often has thousands
    /// of empty dequeues, and without them a contradiction needs no anchor.
    fn drop_pure(&mut self) {
        let changes = |op: &Operation<I, O>| !self.judge.is_pure(op);
        let keep: Vec<bool> = self.current.iter().map(changes).collect();
        if keep.contains(&false) {
            self.adopt_if_illegal(select(&self.current, &keep));
        }
    }

    /// Sets the step limits from the number of operations left, and from the cost of the `first`
    /// check of them (0 if unknown).
    fn set_limits(&mut self, first: u64) {
        let whole = self.current.len() as u64;
        self.check_limit =
            (CHECK_STEPS + whole * CHECK_FACTOR).max(first.saturating_mul(CHECK_FACTOR));
        self.phase_limit = STEPS_LOCALIZE + whole * STEPS_PER_OPERATION * LOCALIZE_PASSES;
        self.phase_limit = self.phase_limit.max(first.saturating_mul(PHASE_FACTOR));
    }

    /// Looks for an anchor near the end of the suspected prefix, without judging the whole prefix.
    fn start_nearby(&mut self) -> bool {
        let Some(until) = self.until else {
            return false;
        };
        let count = self.current.partition_point(|op| op.called <= until);
        let Some(first) = self.current.get(count.saturating_sub(NEARBY)) else {
            return false;
        };
        let since = first.called;
        let nearby = self.between(since, until);
        let found = self.start_within(nearby, |shrinker| shrinker.anchor_near_the_end(since));
        found.is_some()
    }

    /// The prefix up to `until`, without what returned before `since`. An anchor from then on would
    /// drop that anyway.
    fn between(&self, since: Position, until: Position) -> Vec<Operation<I, O>> {
        let is_near = |op: &Operation<I, O>| op.returned.is_none_or(|returned| returned >= since);
        prefix(&filter(&self.current, is_near), until, |op| {
            self.judge.is_pure(op)
        })
    }

    /// Drops as much of the beginning as possible, and allows every state that it could have led
    /// to. A history of one element is skipped, because an anchor leaves fewer operations there.
    pub(super) fn start_late(&mut self) {
        if self.current.len() <= SMALL || self.reductions.only_element(&self.current).is_some() {
            return;
        }
        let calls: Vec<Position> = self.current.iter().map(|op| op.called).collect();
        let mut last = NEAREST;
        while last < calls.len() && !self.is_out_of_budget() {
            let moment = calls[calls.len() - last];
            let Some(since) = self.reductions.since(&self.current, moment) else {
                return;
            };
            let since = self.without_unnoticed(&since);
            if since.len() < self.current.len() && self.adopt_if_illegal(since) {
                return self.note_latest(moment);
            }
            last *= FARTHER;
        }
    }

    /// Narrows the history to the shortest illegal suffix that the object offers, if any.
    pub(super) fn take_ending(&mut self) {
        if self.current.len() <= SMALL {
            return;
        }
        for (operation, ending) in self.reductions.endings(&self.current, self.budget) {
            self.set_limits(0);
            if self.adopt_if_illegal(ending) {
                self.notes.push(Note {
                    operation,
                    text: SUMMED_UP.to_owned(),
                });
                return;
            }
        }
    }

    /// Notes on each operation that ended before `moment` that it stands for earlier updates.
    fn note_latest(&mut self, moment: Position) {
        let had_ended = |op: &&Operation<I, O>| op.returned.is_some_and(|end| end < moment);
        let latest = self.current.iter().filter(had_ended);
        self.notes.extend(latest.map(|op| Note {
            operation: op.call.index,
            text: LATEST.to_owned(),
        }));
    }

    /// Drops the early reads, so that the additions before the remaining ones can be merged. An
    /// anchor does not work for a busy counter: it makes the overlapping additions optional, and
    /// they can then explain any error.
    fn fold_nearby(&mut self) -> bool {
        if !self.reductions.folds() {
            return false;
        }
        let Some(until) = self.until else {
            return false;
        };
        let Some(nearby) = self.folded_before_last(&self.prefix(until), NEARBY) else {
            return false;
        };
        let mut last = LONG;
        while last < nearby.operations.len() && !self.is_out_of_budget() {
            let fewer = self.folded_before_last(&nearby.operations, last);
            if fewer.is_some_and(|fewer| self.accept_changed(fewer.operations, fewer.text)) {
                return true;
            }
            last *= FARTHER;
        }
        self.accept_changed(nearby.operations, nearby.text)
    }

    /// Drops the pure operations called before the `last` final operations, and folds the rest.
    pub(super) fn folded_before_last(
        &self,
        all: &[Operation<I, O>],
        last: usize,
    ) -> Option<Folded<I, O>> {
        let since = all.get(all.len().checked_sub(last)?)?.called;
        let keep = |op: &Operation<I, O>| op.called >= since || !self.judge.is_pure(op);
        let keep: Vec<bool> = all.iter().map(keep).collect();
        let folded = self.reductions.folded(&select(all, &keep), None)?;
        Some(Folded {
            operations: select(&folded.operations, &folded.keep),
            ..folded
        })
    }

    /// Cuts the history to an illegal prefix, and then tries to start it at a late operation that
    /// reveals the state.
    fn cut_and_anchor(&mut self) {
        self.lift_limits();
        let is_cut = self
            .until
            .is_some_and(|until| self.adopt_if_illegal(self.prefix(until)));
        self.set_limits(self.phase_steps);
        if !is_cut {
            self.cut_to_prefix();
        }
        self.anchor_near_the_end(0);
    }

    /// Tries anchors ever farther from the end, among the operations called from `since` on.
    /// Operations that returned before `since` may be missing, as such an anchor drops them anyway.
    fn anchor_near_the_end(&mut self, since: Position) -> bool {
        let only = self.reductions.only_element(&self.current);
        let mut after = NEAREST;
        while after < self.current.len() && !self.is_out_of_budget() {
            if self.anchor_before(after, since, only.as_ref()) {
                return true;
            }
            after *= FARTHER;
        }
        false
    }

    /// Of the anchors between `after` and twice `after` operations from the end, starts at the one
    /// with the shortest duration, if the rest is illegal.
    fn anchor_before(&mut self, after: usize, since: Position, only: Option<&Value>) -> bool {
        let last = self.current.len() - after;
        let length = |op: &Operation<I, O>| op.returned.map(|returned| returned - op.called);
        let places = last.saturating_sub(after)..last;
        let briefest = places
            .filter(|&place| self.current[place].called >= since)
            .filter(|&place| length(&self.current[place]).is_some())
            .filter_map(|place| Some((place, self.reductions.anchor(&self.current[place], only)?)))
            .min_by_key(|(place, _)| length(&self.current[*place]));
        briefest.is_some_and(|(place, anchor)| self.start_at(place, &anchor))
    }

    /// Returns the history from the anchor at `anchor_index` on. An anchor is an operation after
    /// which the state is known, whatever came before.
    pub(super) fn anchored_at(
        &self,
        anchor_index: usize,
        anchor: &Anchor<I, O>,
    ) -> Vec<Operation<I, O>> {
        let anchor_op = &self.current[anchor_index];
        let operations = self.current.iter();
        let mut keep: Vec<bool> = operations
            .map(|op| !self.is_superseded_by(op, anchor_op))
            .collect();
        // No operation is needed to set the initial state.
        keep[anchor_index] = !matches!(anchor, Anchor::Start);

        let mut anchored = select(&self.current, &keep);
        for operation in &mut anchored {
            if let Anchor::State(write) = anchor
                && operation.call == anchor_op.call
            {
                // What led to the anchor's state is gone, so turn the anchor into a write of it.
                operation.input = write.input.clone();
                operation.outcome = write.outcome.clone();
            } else if may_precede(operation, anchor_op) {
                self.weaken_overlapping_update(operation, anchor);
            }
        }
        self.without_unnoticed(&anchored)
    }

    /// Whether `op` returned before the anchor's call, or is pure and overlaps the anchor.
    fn is_superseded_by(&self, op: &Operation<I, O>, anchor_op: &Operation<I, O>) -> bool {
        op.returned.is_some_and(|end| end < anchor_op.called)
            || (may_precede(op, anchor_op) && self.judge.is_pure(op))
    }

    /// Forgets the answer or the outcome of an update that overlaps the anchor. It stays completed
    /// only if it can happen in any state, and so before the anchor's write.
    fn weaken_overlapping_update(&self, update: &mut Operation<I, O>, anchor: &Anchor<I, O>) {
        if let Anchor::State(_) = anchor
            && let Some(outcome) = self.reductions.always_legal_outcome(update)
        {
            update.outcome = outcome;
        } else {
            open(update);
        }
    }
}

/// Whether `op` is another completed operation that was called by the time the anchor returned.
fn may_precede<I, O>(op: &Operation<I, O>, anchor_op: &Operation<I, O>) -> bool {
    op.returned.is_some() && Some(op.called) <= anchor_op.returned && op.call != anchor_op.call
}
