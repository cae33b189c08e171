//! Replaces the beginning of a history by the states that it can lead to, for any model.
//!
//! One pass in breadth finds, after each return, every state together with the open operations
//! that have happened. An open operation that has happened in all of these belongs to the
//! beginning; one that has in none stays as it is; any other gets an unknown outcome. An order of
//! the history passes through one of them, and its rest explains what is left.

use std::collections::VecDeque;

use rustc_hash::FxHashSet;
use testimony_core::{Answer, Outcome, Position, Value};

use super::states::{OwnStates, START};
use crate::decide::timeline::NEVER;
use crate::sorting::{Sorting, sorted_once};
use crate::spec::budget::Budget;
use crate::spec::model::Model;
use crate::spec::operations::{Recorded, answer, open, prefix, select};

/// How many returns before the contradiction a counterexample may start.
const FURTHEST: usize = 512;
/// Limits on the configurations at one return and on all steps. They end the sweep within seconds.
const MOST_CONFIGURATIONS: usize = 100_000;
const MOST_STEPS: u64 = 20_000_000;
/// Each open operation needs a bit of a `u128`.
const MOST_OPEN: usize = 128;

/// A state, and a bit for each open operation that has happened.
type Candidate = (u32, u128);

/// A summary of the possible configurations after a return.
struct Cut {
    /// How many operations have been called. `open` lists those that have not returned.
    called: usize,
    open: Vec<usize>,
    states: Vec<u32>,
    /// The open operations that have happened in all configurations, and in some.
    done_in_all: u128,
    done_in_some: u128,
}

struct Sweep<'a> {
    states: &'a OwnStates<'a>,
    operations: &'a [Recorded],
    budget: &'a Budget,
    called: usize,
    open: Vec<usize>,
    configurations: Vec<Candidate>,
    steps: u64,
}

/// Lists ever longer suffixes of an illegal history, for the shrinker to try. In each, one
/// operation is rewritten to set the states that the dropped prefix can reach; its index comes with
/// the suffix.
///
/// A suffix starts at a cut: a summary of the possible states after one return.
pub(super) fn late_starts(
    states: &OwnStates<'_>,
    operations: &[Recorded],
    budget: &Budget,
) -> Vec<(u64, Vec<Recorded>)> {
    let Some((cuts, stuck_at)) = Sweep::new(states, operations, budget).run() else {
        return Vec::new();
    };

    // Go back in ranges that double, and take from each the cut with the fewest uncertain
    // operations, then the fewest states. The latest cut would leave the wrong answer alone,
    // without what led to it.
    let mut suffixes = Vec::new();
    let mut distance = 2;
    while let Some(cut) = cuts
        .iter()
        .rev()
        .skip(distance)
        .take(distance)
        .min_by_key(|cut| (cut.uncertain_operations(), cut.states.len()))
    {
        if let Some((index, rest)) = cut.history_after(states, operations) {
            let suffix = prefix(&rest, stuck_at, |op| states.model.reads(&op.input.f));
            suffixes.push((index, suffix));
        }
        distance *= 2;
    }
    suffixes
}

impl<'a> Sweep<'a> {
    /// Starts in the initial state, number 0, with no operation done.
    fn new(states: &'a OwnStates<'a>, operations: &'a [Recorded], budget: &'a Budget) -> Self {
        Sweep {
            states,
            operations,
            budget,
            called: 0,
            open: Vec::new(),
            configurations: vec![(0, 0)],
            steps: 0,
        }
    }

    /// Returns the last cuts, and the return that no order gets past. The sweep ignores links, so
    /// it may get through; then that is the last return. `None` if it takes too long.
    fn run(mut self) -> Option<(VecDeque<Cut>, Position)> {
        let mut returns: Vec<usize> = (0..self.operations.len())
            .filter(|&op| self.end(op) != NEVER)
            .collect();
        returns.order_by(|&op| self.end(op));
        let mut cuts = VecDeque::new();
        for &op in &returns {
            self.advance_past_return(op)?;
            if self.configurations.is_empty() {
                return Some((cuts, self.end(op)));
            }
            if cuts.len() == FURTHEST {
                cuts.pop_front();
            }
            let done = || self.configurations.iter().map(|&(_, done)| done);
            cuts.push_back(Cut {
                called: self.called,
                open: self.open.clone(),
                states: sorted_once(self.configurations.iter().map(|&(state, _)| state)),
                done_in_all: done().fold(u128::MAX, |all, done| all & done),
                done_in_some: done().fold(0, |any, done| any | done),
            });
        }
        Some((cuts, self.end(*returns.last()?)))
    }

    fn end(&self, op: usize) -> Position {
        self.operations[op].returned.unwrap_or(NEVER)
    }

    fn is_read(&self, op: usize) -> bool {
        self.states.model.reads(&self.operations[op].input.f)
    }

    /// Advances all configurations past the return of `returning`, by applying open operations in
    /// every order until it has taken effect. `None` if a limit is exceeded.
    ///
    /// A configuration is a state and a set `done`, whose bit i says that `self.open[i]` has
    /// happened.
    fn advance_past_return(&mut self, returning: usize) -> Option<()> {
        self.open_calls_until(self.end(returning));

        if self.open.len() > MOST_OPEN {
            return None;
        }

        let returning_slot = self.open.iter().position(|&op| op == returning)?;
        // Of equal operations, those that return earlier may as well go first.
        let predecessors_by_slot: Vec<u128> = self
            .open
            .iter()
            .map(|&op| self.equal_and_returning_earlier(op))
            .collect();
        let mut to_expand = std::mem::take(&mut self.configurations);
        let mut seen = FxHashSet::default();
        while let Some((state, done)) = to_expand.pop() {
            if seen.len() > MOST_CONFIGURATIONS || self.steps > MOST_STEPS || self.budget.stopped()
            {
                return None;
            }

            let done = self.with_legal_reads(state, done);
            if !seen.insert((state, done)) {
                continue;
            }

            if has_slot(done, returning_slot) {
                self.configurations
                    .push((state, without_slot(done, returning_slot)));
                continue;
            }

            // The returning operation has yet to happen, so try each update that may come next.
            for (update, predecessors) in predecessors_by_slot.iter().enumerate() {
                let predecessors_are_done = predecessors & !done == 0;
                let may_be_next = !has_slot(done, update) && predecessors_are_done;
                if may_be_next && !self.is_read(self.open[update]) {
                    for next in self.step(state, update) {
                        to_expand.push((next, done | 1 << update));
                    }
                }
            }
        }

        self.open.remove(returning_slot);
        Some(())
    }

    /// Opens the operations that were called by `now`, except reads without an answer, which show
    /// nothing.
    fn open_calls_until(&mut self, now: Position) {
        while let Some(op) = self.operations.get(self.called)
            && op.called <= now
        {
            let is_unanswered_read = self.is_read(self.called) && self.end(self.called) == NEVER;
            if !is_unanswered_read {
                self.open.push(self.called);
            }
            self.called += 1;
        }
    }

    /// Adds the open reads that are legal in `state` to the set `done`. A read changes nothing, so
    /// it may as well take effect at once.
    fn with_legal_reads(&mut self, state: u32, mut done: u128) -> u128 {
        for slot in 0..self.open.len() {
            if !has_slot(done, slot)
                && self.is_read(self.open[slot])
                && !self.step(state, slot).is_empty()
            {
                done |= 1 << slot;
            }
        }
        done
    }

    /// A bit for each open operation that equals `op` and returns earlier. Those may as well go
    /// first.
    fn equal_and_returning_earlier(&self, op: usize) -> u128 {
        let said = |op: usize| (&self.operations[op].input, &self.operations[op].outcome);
        let goes_first =
            |other| (self.end(other), other) < (self.end(op), op) && said(other) == said(op);
        self.open
            .iter()
            .rev()
            .fold(0, |bits, &other| bits << 1 | u128::from(goes_first(other)))
    }

    fn step(&mut self, state: u32, slot: usize) -> Vec<u32> {
        self.steps += 1;
        let op = &self.operations[self.open[slot]];
        self.states
            .step(&vec![state], &op.input, answer(op))
            .unwrap_or_default()
    }
}

impl Cut {
    /// Returns the history without what happened before this cut. One earlier operation stays,
    /// rewritten to set the states that are possible at the cut, and its index is returned too.
    /// `None` if no operation can take that part.
    fn history_after(
        &self,
        states: &OwnStates<'_>,
        operations: &[Recorded],
    ) -> Option<(u64, Vec<Recorded>)> {
        // An open operation is dropped if it has happened in all configurations. If it has in only
        // some, its outcome becomes unknown.
        let mut operations = operations.to_vec();
        let mut keep: Vec<bool> = (0..operations.len()).map(|op| op >= self.called).collect();
        for (slot, &op) in self.open.iter().enumerate() {
            keep[op] = !has_slot(self.done_in_all, slot);
            if has_slot(self.done_in_some, slot) {
                open(&mut operations[op]);
            }
        }

        // The sweep may have let equal operations change places against their links.
        for op in &mut operations {
            op.after = op.after.filter(|&before| before as usize >= self.called);
        }

        // One earlier operation becomes the one that sets the possible states.
        let start_at = last_return_before_kept(&operations, &keep)?;
        keep[start_at] = true;
        let start = &mut operations[start_at];
        start.input.f = START.into();
        start.input.value = Some(Value::list(
            self.states.iter().map(|&state| states.model.state(state)),
        ));
        start.outcome = Outcome::Completed(Answer::default());
        Some((start.call.index, select(&operations, &keep)))
    }

    /// How many open operations have happened in some configurations, but not in all.
    fn uncertain_operations(&self) -> u32 {
        (self.done_in_all ^ self.done_in_some).count_ones()
    }
}

fn has_slot(set: u128, slot: usize) -> bool {
    set >> slot & 1 == 1
}

/// Removes a slot's bit from a set, and shifts the higher bits down, as `Vec::remove` does.
fn without_slot(set: u128, slot: usize) -> u128 {
    let lower_slots = (1 << slot) - 1;
    (set & lower_slots) | ((set >> 1) & !lower_slots)
}

/// The last operation to return before the call of the first completed one that is kept.
fn last_return_before_kept(operations: &[Recorded], keep: &[bool]) -> Option<usize> {
    let first_completed =
        (0..keep.len()).find(|&op| keep[op] && operations[op].returned.is_some())?;
    let first_call = operations[first_completed].called;
    (0..first_completed)
        .filter(|&op| operations[op].returned.is_some_and(|end| end < first_call))
        .max_by_key(|&op| operations[op].returned)
}
