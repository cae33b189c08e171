//! The passes that leave out elements, keep excerpts, relax groups of operations, and fold what no
//! answer tells apart.

use std::ops::Range;
use std::slice;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Operation, Outcome, Value};

use super::{Forget, MOST_OPENED, SMALL, STEPS_PER_OPERATION, Shrinker, weaken};
use crate::shrink::reductions::{ELIDED, Lead, Relaxed};
use crate::spec::operations::{open, select};
use crate::spec::values::distinct;
use crate::spec::verdict::Note;

/// The elements of the last operation are tried first only if it has at most this many.
const FEW: usize = 2;
/// While a history has more elements than this, the shrinker tries to drop half of them at once.
const MANY: usize = 256;
/// The pairs of quarters of the elements to try keeping. Late quarters come first, because a run
/// ends soon after its first violation.
const HALVES: [[usize; 2]; 6] = [[2, 3], [1, 2], [0, 1], [1, 3], [0, 2], [0, 3]];
/// If no half of the elements is illegal, they are split into this many parts, and one is dropped.
const PARTS: [usize; 3] = [4, 8, 16];
/// The budget for trying one element alone, as a multiple of one pass over all operations.
const EACH_ALONE: u64 = 4;
/// The most steps for trying each element alone, in total: about a second.
const ALONE_MOST: u64 = 20_000_000;

impl<I: Clone + Eq, O: Clone + Eq> Shrinker<'_, I, O> {
    /// Repeatedly drops half of the elements while there are very many. A contradiction rarely
    /// needs more than two elements, and any two lie within two quarters. Trying all pairs of
    /// quarters costs at most three passes over the operations, and half as much in each later
    /// round. If no pair is illegal, as with several lost elements, smaller parts are dropped.
    pub(super) fn halve(&mut self) {
        let mut in_halves = true;
        loop {
            let elements = self.reductions.elements(&self.current);
            if elements.len() <= MANY {
                return;
            }
            in_halves = in_halves && self.leave_out_a_half(&elements);
            if !in_halves && !self.leave_out_a_part(&elements) {
                return;
            }
        }
    }

    fn leave_out_a_half(&mut self, elements: &[Value]) -> bool {
        let quarters: Vec<&[Value]> = elements.chunks(elements.len().div_ceil(4)).collect();
        HALVES.iter().any(|half| {
            let gone = (0..quarters.len()).filter(|quarter| !half.contains(quarter));
            let gone = gone.flat_map(|quarter| quarters[quarter]).cloned();
            !self.is_out_of_budget() && self.erase_these(&gone.collect())
        })
    }

    fn leave_out_a_part(&mut self, elements: &[Value]) -> bool {
        PARTS.iter().any(|parts| {
            let mut parts = elements.chunks(elements.len().div_ceil(*parts));
            parts.any(|part| {
                !self.is_out_of_budget() && self.erase_these(&part.iter().cloned().collect())
            })
        })
    }

    /// Leaves out elements: all but one, if one will do, or else in ever smaller groups.
    pub(super) fn erase_elements(&mut self) {
        if self.is_out_of_budget() {
            return;
        }
        let elements = self.reductions.elements(&self.current);
        let usual = self.phase_limit;
        self.phase_limit = usual.max(self.steps_to_try_each(elements.len()));
        self.erase_all_but_few(&elements);
        self.phase_limit = usual;
    }

    /// The steps to try each element alone. That leaves a few operations of thousands, and a
    /// history of one element is judged fast.
    fn steps_to_try_each(&self, elements: usize) -> u64 {
        let per_element = self.current.len() as u64 * STEPS_PER_OPERATION * EACH_ALONE;
        let all = per_element.saturating_mul(elements as u64).min(ALONE_MOST);
        all.min(self.budget.steps)
    }

    fn erase_all_but_few(&mut self, elements: &[Value]) {
        let all: FxHashSet<Value> = elements.iter().cloned().collect();
        // The operation that no order gets past most likely names the culprit element, unless it is
        // a full read.
        let last = self.current.iter().max_by_key(|op| op.returned);
        let own = last.map_or_else(Vec::new, |op| self.reductions.elements(slice::from_ref(op)));
        let suspects = if own.len() <= FEW { &*own } else { &[] };
        for element in suspects.iter().chain(elements.iter().rev()) {
            if self.is_out_of_budget() {
                return;
            }
            let gone = all.iter().filter(|other| *other != element).cloned();
            let gone: FxHashSet<Value> = gone.collect();
            if !gone.is_empty() && self.erase_these(&gone) {
                return;
            }
        }
        let mut size = elements.len().div_ceil(2);
        while size > 0 && !self.is_out_of_budget() {
            for group in elements.chunks(size) {
                self.erase_these(&group.iter().cloned().collect());
            }
            size = if size == 1 { 0 } else { size.div_ceil(2) };
        }
    }

    /// Narrows a log or queue to a range of its places, unless it is small already. It tries to cut
    /// half from either end, and then ever less.
    pub(super) fn excerpt(&mut self) {
        if self.current.len() <= SMALL {
            return;
        }
        let mut cut = self.reductions.places(&self.current).len().div_ceil(2);
        while cut > 0 && !self.is_out_of_budget() {
            let Range { start, end } = self.reductions.places(&self.current);
            let shorter = end - start > cut
                && (self.take_excerpt(start + cut..end) || self.take_excerpt(start..end - cut));
            if !shorter {
                cut /= 2;
            }
        }
    }

    /// Keeps only the elements or places that a lead names, if they are illegal, and returns
    /// whether so.
    pub(super) fn follow(&mut self, lead: Option<Lead>) -> bool {
        match lead {
            Some(Lead::Places(places)) => self.take_excerpt(places),
            Some(Lead::Elements(kept)) => {
                let gone = distinct(self.reductions.elements(&self.current).iter(), &kept);
                self.erase_these(&gone.into_iter().collect())
            }
            Some(Lead::Only(_) | Lead::Between(..)) | None => false,
        }
    }

    /// Narrows the history to the elements that most likely contradict each other.
    pub(super) fn narrow_to_suspects(&mut self) {
        let lead = self.reductions.lead(&self.current);
        self.follow(lead.filter(|lead| matches!(lead, Lead::Elements(_))));
    }

    fn take_excerpt(&mut self, places: Range<usize>) -> bool {
        self.phase_steps += self.current.len() as u64 * STEPS_PER_OPERATION;
        let left = self.reductions.excerpt(&self.current, &places);
        left.is_some_and(|left| self.accept_changed(self.without_unnoticed(&left), ELIDED))
    }

    fn erase_these(&mut self, gone: &FxHashSet<Value>) -> bool {
        self.phase_steps += self.current.len() as u64 * STEPS_PER_OPERATION;
        let Some(left) = self.reductions.without(&self.current, gone) else {
            return false;
        };
        if self.keeps_offsets && self.reductions.shifts_offsets(&self.current, &left) {
            return false;
        }
        left != self.current && self.accept_changed(left, ELIDED)
    }

    /// Merges or drops the updates that no answer tells apart, if the result is still illegal.
    pub(super) fn fold(&mut self) {
        if let Some(folded) = self.reductions.folded(&self.current, self.anchor) {
            let left = select(&folded.operations, &folded.keep);
            self.accept_changed(left, folded.text);
        }
    }

    /// Applies the steps that need no check: drops the unknown operations that no answer depends
    /// on, and folds if the fold is exact. Returns the rest, with notes on the changed operations.
    pub(super) fn simplified(
        &self,
        operations: &[Operation<I, O>],
    ) -> (Vec<Operation<I, O>>, Vec<Note>) {
        let noticed = self.without_unnoticed(operations);
        let folded = self.reductions.folded(&noticed, self.anchor);
        let Some(folded) = folded.filter(|folded| folded.exact) else {
            return (noticed, Vec::new());
        };
        let left = select(&folded.operations, &folded.keep);
        let notes = notes_on_changes(&noticed, &left, folded.text);
        (left, notes)
    }

    /// Adopts `operations` if they are still illegal, and adds the note `text` to each changed one.
    pub(super) fn accept_changed(&mut self, operations: Vec<Operation<I, O>>, text: &str) -> bool {
        let Some(before) = self.replace(operations) else {
            return false;
        };
        let notes = notes_on_changes(&before, &self.current, text);
        self.notes.extend(notes);
        true
    }

    /// Tries to simplify the counterexample: drops the pure operations of `group`, and lets its
    /// updates `forget` their answers or outcomes. The change is kept if the history stays illegal.
    /// Returns whether it became shorter, so that other operations now have the group's indices.
    pub(super) fn relax_group(&mut self, group: Range<usize>, forget: Forget) -> bool {
        let length_before = self.current.len();
        let Some(relaxed) = self.with_group_relaxed(group, forget) else {
            return false;
        };
        let (candidate, merge_notes) = self.simplified(&relaxed.operations);

        // Each unknown outcome multiplies the orders that the confirmation has to try, so a step
        // that removes nothing may leave only a few.
        let removes_nothing = candidate.len() == length_before;
        if forget == Forget::Outcome && removes_nothing && count_unknown(&candidate) > MOST_OPENED {
            return false;
        }

        if !self.adopt_if_illegal(candidate) {
            return false;
        }
        self.notes.extend(relaxed.notes);
        self.notes.extend(merge_notes);
        self.current.len() < length_before
    }

    /// A copy of the history with each operation of `group` simplified; `None` if none can be.
    fn with_group_relaxed(&self, group: Range<usize>, forget: Forget) -> Option<RelaxedCopy<I, O>> {
        let mut operations = self.current.clone();
        let mut keep = vec![true; operations.len()];
        let mut notes = Vec::new();
        let mut has_changed = false;
        for index in group {
            match self.choose_edit(index, forget) {
                Some(RelaxingEdit::Drop) => keep[index] = false,
                Some(RelaxingEdit::MakeUnknown) => open(&mut operations[index]),
                Some(RelaxingEdit::Weaken(to)) => notes.push(weaken(&mut operations[index], to)),
                None => continue,
            }
            has_changed = true;
        }
        if !has_changed {
            return None;
        }

        // `select` passes the `after` link of a dropped operation on to its successor.
        Some(RelaxedCopy {
            operations: select(&operations, &keep),
            notes,
        })
    }

    /// How to simplify the operation at `index`; `None` if it must stay as it is.
    fn choose_edit(&self, index: usize, forget: Forget) -> Option<RelaxingEdit<I, O>> {
        let operation = &self.current[index];
        let is_unknown = operation.returned.is_none();
        let keeps_answer = self.reductions.keeps_answer(&self.current, index);
        if is_unknown || keeps_answer || self.is_anchor(index) || self.continues_a_drain(index) {
            return None;
        }
        if self.judge.is_pure(operation) {
            return Some(RelaxingEdit::Drop);
        }

        match forget {
            // If a merged addition became optional, it could be dropped as too large for a read.
            // The explanation would then omit an amount that was certainly added.
            Forget::Outcome if self.stands_for_others(operation) => None,
            Forget::Outcome => Some(RelaxingEdit::MakeUnknown),
            Forget::Answer => self.reductions.weaker(operation).map(RelaxingEdit::Weaken),
        }
    }
}

/// A way to make one operation demand less of an order.
enum RelaxingEdit<I, O> {
    Drop,
    MakeUnknown,
    Weaken(Relaxed<I, O>),
}

/// A history after some edits, with the notes that tell the user of weakened operations.
struct RelaxedCopy<I, O> {
    operations: Vec<Operation<I, O>>,
    notes: Vec<Note>,
}

/// How many of the operations have an unknown outcome.
fn count_unknown<I, O: Eq>(operations: &[Operation<I, O>]) -> usize {
    operations
        .iter()
        .filter(|op| op.outcome == Outcome::Unknown)
        .count()
}

/// A note with `text` for each operation whose input or outcome differs from that in `before`.
fn notes_on_changes<I: Eq, O: Eq>(
    before: &[Operation<I, O>],
    after: &[Operation<I, O>],
    text: &str,
) -> Vec<Note> {
    // `before` may have millions of operations, so index only those that are left.
    let left: FxHashSet<u64> = after.iter().map(|op| op.call.index).collect();
    let before = before.iter().filter(|op| left.contains(&op.call.index));
    let before = before.map(|op| (op.call.index, (&op.input, &op.outcome)));
    let before: FxHashMap<u64, (&I, &Outcome<O>)> = before.collect();
    let differs = |op: &&Operation<I, O>| {
        let was = before.get(&op.call.index);
        was.is_some_and(|was| *was != (&op.input, &op.outcome))
    };
    let note = |op: &Operation<I, O>| Note {
        operation: op.call.index,
        text: text.to_owned(),
    };
    after.iter().filter(differs).map(note).collect()
}
