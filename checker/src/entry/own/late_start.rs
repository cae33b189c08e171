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

    /// Moves on to the moment at which the operation `returning` returns, by which it must have
    /// taken effect. Returns `None` if a limit is exceeded.
    fn advance_past_return(&mut self, returning: usize) -> Option<()> {
        self.open_calls_until(self.end(returning));
        if self.open.len() > MOST_OPEN {
            return None;
        }

        let slot = self.open.iter().position(|&op| op == returning)?;
        self.search_until_applied(slot)?;
        self.open.remove(slot);
        Some(())
    }

    /// Applies the open operations in every order, depth first, until the one in `target_slot` has
    /// taken effect. The results replace `self.configurations`. `None` if a limit is exceeded.
    ///
    /// A configuration is a state, with a bit mask of the open operations that were applied.
    fn search_until_applied(&mut self, target_slot: usize) -> Option<()> {
        let prerequisites = self.prerequisites_by_slot();
        let mut stack = std::mem::take(&mut self.configurations);
        let mut visited = FxHashSet::default();
        while let Some((state, applied)) = stack.pop() {
            if self.should_give_up(visited.len()) {
                return None;
            }

            let applied = self.with_legal_reads(state, applied);
            if !visited.insert((state, applied)) {
                continue;
            }

            if has_slot(applied, target_slot) {
                // The target is about to return, so it no longer needs a bit.
                self.configurations
                    .push((state, without_slot(applied, target_slot)));
            } else {
                self.push_successors(state, applied, &prerequisites, &mut stack);
            }
        }
        Some(())
    }

    /// For each open operation, a bit mask of those to apply before it. Of equal operations, those
    /// that return earlier may as well go first.
    fn prerequisites_by_slot(&self) -> Vec<u128> {
        self.open
            .iter()
            .map(|&op| self.equal_and_returning_earlier(op))
            .collect()
    }

    /// Whether the search has exceeded a limit, or was cancelled.
    fn should_give_up(&self, configurations: usize) -> bool {
        configurations > MOST_CONFIGURATIONS || self.steps > MOST_STEPS || self.budget.stopped()
    }

    /// Pushes each configuration that results from applying one more update in `state`.
    fn push_successors(
        &mut self,
        state: u32,
        applied: u128,
        prerequisites: &[u128],
        stack: &mut Vec<Candidate>,
    ) {
        for (slot, required) in prerequisites.iter().enumerate() {
            let must_wait = required & !applied != 0;
            if must_wait || has_slot(applied, slot) || self.is_read(self.open[slot]) {
                continue;
            }
            for next_state in self.step(state, slot) {
                stack.push((next_state, applied | 1 << slot));
            }
        }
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
    /// Shortens a history by replacing everything before this cut with one operation that sets the
    /// object's state. Returns the call index of that operation, and the shortened history.
    ///
    /// Returns `None` if no operation ended early enough to be rewritten in this way.
    fn history_after(
        &self,
        states: &OwnStates<'_>,
        operations: &[Recorded],
    ) -> Option<(u64, Vec<Recorded>)> {
        let mut operations = operations.to_vec();
        let mut keep = self.may_happen_later(operations.len());
        self.relax_overlapping_operations(&mut operations);

        let start = last_return_before_kept(&operations, &keep)?;
        keep[start] = true;
        self.rewrite_to_set_state(&mut operations[start], states);
        Some((operations[start].call.index, select(&operations, &keep)))
    }

    /// For each operation, whether it may take effect after this cut.
    fn may_happen_later(&self, operation_count: usize) -> Vec<bool> {
        let mut is_later: Vec<bool> = (0..operation_count).map(|op| op >= self.called).collect();
        for (slot, &op) in self.open.iter().enumerate() {
            is_later[op] = !has_slot(self.done_in_all, slot);
        }
        is_later
    }

    /// Removes the constraints that need not hold for operations in progress at this cut.
    fn relax_overlapping_operations(&self, operations: &mut [Recorded]) {
        // What may have taken effect already need not do so again, so make its outcome unknown.
        for (slot, &op) in self.open.iter().enumerate() {
            if has_slot(self.done_in_some, slot) {
                open(&mut operations[op]);
            }
        }

        // Drop the links to earlier calls, because the search may have swapped equal operations.
        for op in operations {
            op.after = op.after.filter(|&before| before as usize >= self.called);
        }
    }

    /// Rewrites an operation to put the object into any state that is possible at this cut.
    fn rewrite_to_set_state(&self, operation: &mut Recorded, states: &OwnStates<'_>) {
        let possible_states = self.states.iter().map(|&state| states.model.state(state));
        operation.input.f = START.into();
        operation.input.value = Some(Value::list(possible_states));
        operation.outcome = Outcome::Completed(Answer::default());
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
