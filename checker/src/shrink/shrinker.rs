//! Shrinking by sound steps: whatever explains the history before a step explains it after, so that
//! the result being illegal proves that the recorded history is. A write is never just dropped: the
//! read that saw it would look like a read from nowhere.
//!
//! Let an order of the history be given. Each step leaves an order:
//!
//! - *Cut* to a prefix: later calls are dropped, later returns made unknown. Of the order, keep
//!   what comes before the first operation that is dropped; it holds all that returned.
//! - *Anchor*: after some operations the state is known, whatever it was before. All that returned
//!   before the anchor's call is dropped, and the anchor is replaced by a write of that state, or
//!   dropped if it is the initial one. Of the order, keep what comes after the anchor. What
//!   overlaps it is made unknown (pure ones dropped); or it comes before the write, if it can
//!   happen whatever was before.
//! - *Start late*: of what was done to a set before some moment little is left, since each element
//!   was there or was not; see [`late_start`](crate::objects::set::shrink::late_start).
//! - *Elements* that play no part are left out; each object's `shrink.rs` has the proof.
//! - Operations that no operation can tell apart are *folded*: taken as one, or left out; see
//!   [`folding`](crate::objects::log::shrink::folding).
//! - A pure operation is *dropped*: it changes no state.
//! - A completed operation is *opened*, made unknown: the same order holds.
//! - An operation is replaced by a *weaker* form, by its meaning.
//! - An unknown compare-and-set is taken as a write that may have happened: what led to the value
//!   that it needs can go then.
//! - All others are dropped at once where one cannot be true whatever they did; see
//!   [`divisor`](crate::objects::counter::divisor).
//! - An unknown operation that no other can notice is dropped, and so is one beside which there are
//!   enough others like it; each object proves that.
//!
//! An unknown operation that could happen and would not help is kept, though what is left is
//! illegal without it too. Take a queue that was given 1, then perhaps 2, and gave 2: without the
//! second operation it is illegal for another reason, which is not true of the recording.
//!
//! A long history is first cut where it was found that nothing gets past, and anchored near there.
//! So most judgements are of a few dozen operations, however long the history.

mod elision;
mod locality;
#[cfg(test)]
mod tests;

use rustc_hash::FxHashSet;
use testimony_core::{History, Operation, Outcome, Position};

use super::judge::Judge;
use super::reductions::{Anchor, JOINED, LATEST, Lead, Reductions, Relaxed};
use crate::decide::solution::{Solution, Solved};
use crate::spec::budget::Budget;
use crate::spec::operations::{prefix, select};
use crate::spec::verdict::Note;
use locality::LOCALIZE_PASSES;

/// A step limit that is never reached.
const UNLIMITED: u64 = u64::MAX;
/// The least step limit for checking one candidate.
const CHECK_STEPS: u64 = 50_000;
/// A candidate may also cost this many times the steps of the first check.
const CHECK_FACTOR: u64 = 2;
/// The least step limit for all checks of one phase of shrinking.
const PHASE_STEPS: u64 = 6_000_000;
/// A phase may also cost this many times the steps of the first check.
const PHASE_FACTOR: u64 = 8;
/// The step limit for all phases together: a few seconds, since a user waits no longer for a
/// counterexample. A long history gets as many steps as narrowing it may take.
const TOTAL_STEPS: u64 = 20_000_000;
/// The limit on the steps spent in searches: some seconds. It is separate because these steps are
/// much slower than those charged for scanning operations.
const SEARCHED_MOST: u64 = 8_000_000;
/// The extra factor on a phase's budget if the object can fold operations. Hundreds fold into a few
/// once enough reads are dropped. Giving up earlier costs more, because a large counterexample is
/// hard to confirm.
const FOLDING_FACTOR: u64 = 20;
/// The cost of a judgement per operation, beyond the steps of its search.
const STEPS_PER_OPERATION: u64 = 10;

/// A history with more operations than this is first narrowed to the part around its contradiction.
const LONG: usize = 64;
/// A history with more operations than this is not relaxed one operation at a time. It is too long
/// to read anyway, and each check is slow.
const MOST_RELAXED: usize = 4096;
/// The most unknown outcomes after a step that removes no operation. Each multiplies the orders
/// that the confirmation has to try: ten open appends to a log have ten million.
const MOST_OPENED: usize = 2;
/// A counterexample of at most this many operations is easy to read, so some passes skip it.
const SMALL: usize = 10;
/// If narrowing to two contradicting answers leaves at most this many operations, no second attempt
/// is made.
const FEW: usize = 4;
/// The longest history that is shrunk a second time, ignoring the suspected elements.
const RETRIED: usize = 1024;

const LEFT_OPEN: &str = "whether and when it returned is left open";

/// The result of shrinking.
pub(super) struct Shrunk<I, O> {
    pub(super) operations: Vec<Operation<I, O>>,
    pub(super) notes: Vec<Note>,
    /// The `index` of the invocation of the operation before which nothing matters, if there is
    /// one.
    pub(super) anchor: Option<u64>,
}

/// The part of an update that the shrinker forgets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Forget {
    /// The update's answer, if the operation has a weaker form without it.
    Answer,
    /// Whether the update happened: its outcome becomes unknown.
    Outcome,
}

/// A history being shrunk.
pub(super) struct Shrinker<'a, I, O> {
    judge: &'a dyn Judge<I, O>,
    reductions: &'a dyn Reductions<I, O>,
    budget: &'a Budget,
    phase_steps: u64,
    /// The steps that all phases have spent, and their limit.
    total_steps: u64,
    total_limit: u64,
    /// The steps that searches have spent in all phases, and their limit.
    search_steps: u64,
    search_limit: u64,
    check_limit: u64,
    phase_limit: u64,
    /// The remaining operations, which are known to be illegal.
    current: Vec<Operation<I, O>>,
    notes: Vec<Note>,
    anchor: Option<u64>,
    /// The end of a prefix that is probably illegal.
    until: Option<Position>,
    follows_leads: bool,
    /// Whether an element is erased only if no other gets a new offset by that.
    keeps_offsets: bool,
}

impl<'a, I: Clone + Eq, O: Clone + Eq> Shrinker<'a, I, O> {
    /// Creates a shrinker, which reduces the illegal `operations` of one key to a small
    /// counterexample. `failure_time` is a hint at when they become illegal.
    pub(super) fn new(
        judge: &'a dyn Judge<I, O>,
        budget: &'a Budget,
        operations: Vec<Operation<I, O>>,
        failure_time: Option<Position>,
    ) -> Self {
        Shrinker {
            judge,
            reductions: judge.reductions(),
            budget,
            phase_steps: 0,
            total_steps: 0,
            search_steps: 0,
            total_limit: total_step_limit(operations.len()),
            search_limit: search_step_limit(budget),
            check_limit: UNLIMITED,
            phase_limit: UNLIMITED,
            current: operations,
            notes: Vec::new(),
            anchor: None,
            until: failure_time,
            follows_leads: true,
            keeps_offsets: false,
        }
    }

    /// A new shrinker for `history` that changes no offsets.
    pub(super) fn restart_keeping_offsets(
        self,
        history: &History<I, O>,
        failure_time: Option<Position>,
    ) -> Self {
        let operations = history.operations().to_vec();
        Shrinker {
            keeps_offsets: true,
            ..Shrinker::new(self.judge, self.budget, operations, failure_time)
        }
    }

    /// Shrinks the history to a few operations that are still illegal. It first follows the lead,
    /// the object's hint at the contradiction. If that leaves too many, it may try again without
    /// the lead, and keeps the shorter result.
    pub(super) fn shrink(&mut self) -> Shrunk<I, O> {
        let lead = self.reductions.lead(&self.current);
        if let Some(Lead::Only(places)) = &lead {
            let keep: Vec<bool> = (0..self.current.len())
                .map(|op| places.contains(&op))
                .collect();
            self.adopt_if_illegal(select(&self.current, &keep));
        }

        let is_short = self.current.len() <= RETRIED;
        if let Some(unshrunk) = self.narrow_between_answers(lead.as_ref()) {
            let with_lead = self.shrink_nearby();
            return self.retry_without_lead(unshrunk, with_lead, FEW);
        }
        if is_short && matches!(lead, Some(Lead::Elements(_))) {
            let small_enough = self.minimal_length();
            let unshrunk = self.current.clone();
            let with_lead = self.shrink_all(lead);
            return self.retry_without_lead(unshrunk, with_lead, small_enough);
        }
        self.shrink_all(lead)
    }

    /// The length at which a counterexample counts as minimal: two operations, or one if the object
    /// can be cut to a range of offsets or turns.
    fn minimal_length(&self) -> usize {
        if self.reductions.places(&self.current).is_empty() {
            2
        } else {
            1
        }
    }

    /// Shrinks again without the object's hint, unless `with_lead` is small enough, and returns the
    /// shorter result. A history may have several contradictions, and the hint need not name the
    /// smallest.
    fn retry_without_lead(
        &mut self,
        unshrunk: Vec<Operation<I, O>>,
        with_lead: Shrunk<I, O>,
        small_enough: usize,
    ) -> Shrunk<I, O> {
        if with_lead.operations.len() <= small_enough {
            return with_lead;
        }

        self.follows_leads = false;
        self.go_back_to(Shrunk {
            operations: unshrunk,
            notes: Vec::new(),
            anchor: None,
        });
        let without_lead = self.shrink_all(None);
        if without_lead.operations.len() < with_lead.operations.len() {
            without_lead
        } else {
            with_lead
        }
    }

    fn shrink_all(&mut self, lead: Option<Lead>) -> Shrunk<I, O> {
        if self.current.len() > LONG {
            self.localize(lead);
        }
        self.take_ending();
        self.shrink_nearby()
    }

    /// Runs the fine-grained passes, on a history that is short or could not be narrowed further.
    fn shrink_nearby(&mut self) -> Shrunk<I, O> {
        // Measure one check first, because a history that is hard to check needs higher limits.
        let Some(check_cost) = self.measure_check() else {
            return self.shrunk();
        };
        self.scale_limits_to(check_cost);

        // Drop operations in bulk first, because trying them one by one takes a check for each.
        self.drop_in_bulk();
        let checkpoint = self.shrunk();
        if self.current.len() > MOST_RELAXED {
            return checkpoint;
        }
        self.new_phase().relax();

        let result = self.shrunk();
        if self.reads_best_from_start(&result) {
            return result;
        }
        self.go_back_to(checkpoint);
        self.retry_from_known_state(result)
    }

    /// Runs the passes that drop many operations at once.
    fn drop_in_bulk(&mut self) {
        if self.follows_leads {
            self.new_phase().narrow_to_suspects();
        }
        self.new_phase().excerpt();
        self.new_phase().erase_elements();
        // Try an excerpt again, because dropping elements may have created more places to cut.
        self.new_phase().excerpt();
        self.new_phase().cut_to_prefix();
        self.new_phase().start_late();
    }

    /// Whether a counterexample begins in the initial state, and is easiest to follow that way. It
    /// is not if it is long, or concerns one element, for which two answers suffice in any state.
    fn reads_best_from_start(&self, shrunk: &Shrunk<I, O>) -> bool {
        shrunk.operations.len() <= SMALL
            && shrunk.anchor.is_none()
            && self.reductions.only_element(&shrunk.operations).is_none()
    }

    /// Drops all before an operation that determines the state, and shrinks the rest. Returns the
    /// result if it is shorter than `best`, and otherwise `best`.
    fn retry_from_known_state(&mut self, best: Shrunk<I, O>) -> Shrunk<I, O> {
        if self.new_phase().anchor() {
            self.relax();
        }
        if self.current.len() < best.operations.len() {
            self.shrunk()
        } else {
            best
        }
    }

    /// Sets the step limits of one check and of one phase, given the cost of a first check.
    fn scale_limits_to(&mut self, check_cost: u64) {
        self.check_limit = CHECK_STEPS.max(check_cost.saturating_mul(CHECK_FACTOR));
        let folding_factor = if self.reductions.folds() {
            FOLDING_FACTOR
        } else {
            1
        };
        self.phase_limit =
            PHASE_STEPS.max(check_cost.saturating_mul(PHASE_FACTOR * folding_factor));
    }

    fn go_back_to(&mut self, earlier: Shrunk<I, O>) {
        self.current = earlier.operations;
        self.notes = earlier.notes;
        self.anchor = earlier.anchor;
    }

    /// The cost of finding the remaining operations illegal, without limits; `None` if stopped.
    fn measure_check(&mut self) -> Option<u64> {
        self.lift_limits();
        let all = History::from_operations(self.current.clone());
        let is_illegal = self.is_illegal(&all);
        is_illegal.then_some(self.phase_steps)
    }

    fn lift_limits(&mut self) {
        self.check_limit = UNLIMITED;
        self.phase_limit = UNLIMITED;
        self.phase_steps = 0;
    }

    /// Starts a new phase by resetting the count of its steps.
    fn new_phase(&mut self) -> &mut Self {
        self.phase_steps = 0;
        self
    }

    fn shrunk(&self) -> Shrunk<I, O> {
        Shrunk {
            operations: self.current.clone(),
            notes: self.notes.clone(),
            anchor: self.anchor,
        }
    }

    /// Repeats the passes that drop, open and weaken single operations, until nothing changes.
    fn relax(&mut self) {
        while !self.is_out_of_budget() {
            let before = self.current.clone();
            let (fewer, notes) = self.simplified(&self.current);
            self.current = fewer;
            self.notes.extend(notes);
            // Try merging updates before their outcomes are made unknown, because often only
            // completed ones can be merged.
            if self.reductions.folds() {
                self.relax_groups(Forget::Answer);
                self.fold();
            }
            self.loosen_each();
            self.relax_groups(Forget::Outcome);
            self.weaken_each();
            self.cut_to_prefix();
            self.fold();
            if self.current == before {
                return;
            }
        }
    }

    fn is_out_of_budget(&self) -> bool {
        let enough = self.total_steps >= self.total_limit || self.search_steps >= self.search_limit;
        enough || self.phase_steps >= self.phase_limit || self.budget.stopped()
    }

    /// Adopts `operations` if they are still illegal, and returns whether they are.
    fn adopt_if_illegal(&mut self, operations: Vec<Operation<I, O>>) -> bool {
        self.replace(operations).is_some()
    }

    /// Adopts `operations` if they are still illegal, and then returns the previous ones.
    fn replace(&mut self, operations: Vec<Operation<I, O>>) -> Option<Vec<Operation<I, O>>> {
        let history = History::from_operations(operations);
        if !self.is_illegal(&history) {
            return None;
        }
        let before = std::mem::replace(&mut self.current, history.into_operations());
        self.note_opened(&before);
        Some(before)
    }

    /// Whether a candidate is proven illegal within the limits. An undecided one is not.
    fn is_illegal(&mut self, history: &History<I, O>) -> bool {
        if self.is_out_of_budget() {
            return false;
        }
        let Ok(solution) = self.judge.solve(history, &self.budget_for_one_check()) else {
            return false;
        };
        self.charge_check(history, &solution);
        matches!(solution.decision, Solved::Illegal(..))
    }

    /// The resources that the next check of a candidate may use.
    fn budget_for_one_check(&self) -> Budget {
        // A check without a limit is indispensable, so it may exceed the searches' total, too.
        let steps = match self.check_limit {
            UNLIMITED => UNLIMITED,
            limit => limit.min(self.search_limit - self.search_steps),
        };
        Budget {
            steps: steps.min(self.budget.steps),
            threads: 1,
            ..self.budget.clone()
        }
    }

    /// Charges a check of `history` to the budgets.
    fn charge_check(&mut self, history: &History<I, O>, solution: &Solution) {
        // A check costs time for each operation, even if its search takes no step.
        let cost = solution.work.steps + history.operations().len() as u64 * STEPS_PER_OPERATION;
        self.phase_steps += cost;
        self.total_steps += cost;
        self.search_steps += solution.work.steps;
    }

    fn note_opened(&mut self, before: &[Operation<I, O>]) {
        let was_open = |op: &&Operation<I, O>| op.outcome == Outcome::Unknown;
        let index = |op: &Operation<I, O>| op.call.index;
        let before: FxHashSet<u64> = before.iter().filter(was_open).map(index).collect();
        let opened = self.current.iter().filter(was_open).map(index);
        let opened = opened.filter(|index| !before.contains(index));
        self.notes.extend(opened.map(|operation| Note {
            operation,
            text: LEFT_OPEN.to_owned(),
        }));
    }

    /// Cuts the history to its shortest prefix that is still illegal.
    fn cut_to_prefix(&mut self) {
        let mut returns: Vec<Position> = self.current.iter().filter_map(|op| op.returned).collect();
        returns.sort_unstable();
        returns.dedup();
        if returns.is_empty() {
            return;
        }

        // Even a prefix with all returns can be shorter, as it lacks the calls after the last one.
        let needed_returns = self.shortest_illegal_length(&returns);
        let prefix = self.prefix(returns[needed_returns - 1]);
        if prefix.len() < self.current.len() || needed_returns < returns.len() {
            self.adopt_if_illegal(prefix);
        }
    }

    /// How many of the sorted `returns` a prefix needs to be illegal. That is usually nearly all,
    /// so the search goes back in doubling steps until a prefix is legal, and then bisects.
    fn shortest_illegal_length(&mut self, returns: &[Position]) -> usize {
        let mut longest_legal: usize = 0;
        let mut shortest_illegal = returns.len();
        let mut step = 1;
        while longest_legal + 1 < shortest_illegal && !self.is_out_of_budget() {
            let has_found_legal = longest_legal > 0;
            let length = if has_found_legal {
                longest_legal.midpoint(shortest_illegal)
            } else {
                shortest_illegal.saturating_sub(step).max(1)
            };
            step *= 2;

            let prefix = History::from_operations(self.prefix(returns[length - 1]));
            if self.is_illegal(&prefix) {
                shortest_illegal = length;
            } else {
                longest_legal = length;
            }
        }
        shortest_illegal
    }

    fn prefix(&self, until: Position) -> Vec<Operation<I, O>> {
        prefix(&self.current, until, |op| self.judge.is_pure(op))
    }

    /// Starts at the last operation after which the state is known and the rest is still illegal.
    /// Whether there is one.
    fn anchor(&mut self) -> bool {
        let only = self.reductions.only_element(&self.current);
        for place in (0..self.current.len()).rev() {
            if self.is_out_of_budget() {
                return false;
            }
            if let Some(anchor) = self.reductions.anchor(&self.current[place], only.as_ref())
                && self.start_at(place, &anchor)
            {
                return true;
            }
        }
        false
    }

    /// Starts at an anchor, if what follows is illegal.
    fn start_at(&mut self, place: usize, anchor: &Anchor<I, O>) -> bool {
        let anchored = self.anchored_at(place, anchor);
        let operation = self.current[place].call.index;
        if anchored.len() >= self.current.len() || !self.adopt_if_illegal(anchored) {
            return false;
        }
        if let Anchor::State(weaker) = anchor {
            self.notes.push(Note {
                operation,
                text: weaker.text.to_owned(),
            });
        }
        self.anchor = Some(operation);
        true
    }

    /// Drops the operations of unknown outcome that no answer can depend on.
    fn without_unnoticed(&self, operations: &[Operation<I, O>]) -> Vec<Operation<I, O>> {
        let history = History::from_operations(operations.to_vec());
        let matters = self.judge.matters(&history, self.budget);
        let keep: Vec<bool> = operations
            .iter()
            .zip(matters)
            .map(|(op, matters)| matters || op.outcome != Outcome::Unknown)
            .collect();
        select(operations, &keep)
    }

    /// Drops pure operations and relaxes others, in ever smaller groups.
    fn relax_groups(&mut self, forget: Forget) {
        let mut size = self.current.len().div_ceil(2).max(1);
        loop {
            let mut start = 0;
            while start < self.current.len() && !self.is_out_of_budget() {
                let end = (start + size).min(self.current.len());
                if !self.relax_group(start..end, forget) {
                    start += size;
                }
            }
            if size == 1 || self.is_out_of_budget() {
                return;
            }
            size = size.div_ceil(2);
        }
    }

    /// Removes the precondition of each unknown operation, if that lets other operations be
    /// dropped.
    fn loosen_each(&mut self) {
        let indices: Vec<u64> = self.current.iter().map(|op| op.call.index).collect();
        for index in indices {
            if let Some(place) = self.place_of(index)
                && let Some(looser) = self.reductions.looser(&self.current[place])
                && !self.is_out_of_budget()
            {
                let mut operations = self.current.clone();
                let note = weaken(&mut operations[place], looser);
                let left = self.without_unnoticed(&operations);
                if left.len() < operations.len() && self.adopt_if_illegal(left) {
                    self.notes.push(note);
                }
            }
        }
    }

    /// The place in `current` of the operation with this invocation index, if it is still there.
    fn place_of(&self, index: u64) -> Option<usize> {
        let mut current = self.current.iter();
        current.position(|op| op.call.index == index)
    }

    /// Whether the operation at `place` is the anchor, which stands for everything before it.
    fn is_anchor(&self, place: usize) -> bool {
        Some(self.current[place].call.index) == self.anchor
    }

    /// Whether an operation was recorded on the same line as its predecessor, as the dequeues of a
    /// drain are. It must stay completed, because no file could express its order otherwise.
    fn continues_a_drain(&self, place: usize) -> bool {
        let operation = &self.current[place];
        let before = operation.after.map(|before| &self.current[before as usize]);
        let line = operation.call.line;
        line != 0 && before.is_some_and(|before| before.call.line == line)
    }

    /// Whether the operation represents others that shrinking merged into it or dropped before it.
    fn stands_for_others(&self, operation: &Operation<I, O>) -> bool {
        let stands = |note: &Note| [JOINED, LATEST].contains(&&*note.text);
        let mut notes = self.notes.iter();
        notes.any(|note| note.operation == operation.call.index && stands(note))
    }

    fn weaken_each(&mut self) {
        for place in 0..self.current.len() {
            if self.is_out_of_budget() {
                return;
            }
            if self.is_anchor(place) {
                continue;
            }
            if let Some(weaker) = self.reductions.weaker(&self.current[place]) {
                let mut operations = self.current.clone();
                let note = weaken(&mut operations[place], weaker);
                if self.adopt_if_illegal(operations) {
                    self.notes.push(note);
                }
            }
        }
    }
}

/// The steps for all phases together. A long history gets as many as narrowing it may take.
fn total_step_limit(operations: usize) -> u64 {
    TOTAL_STEPS.max(operations as u64 * STEPS_PER_OPERATION * LOCALIZE_PASSES)
}

/// The steps for all searches together. A small step budget limits shrinking, too.
fn search_step_limit(budget: &Budget) -> u64 {
    SEARCHED_MOST.min(budget.steps.saturating_mul(PHASE_FACTOR))
}

fn weaken<I, O>(operation: &mut Operation<I, O>, weaker: Relaxed<I, O>) -> Note {
    operation.input = weaker.input;
    operation.outcome = weaker.outcome;
    Note {
        operation: operation.call.index,
        text: weaker.text.to_owned(),
    }
}
