//! Lists and orders the operations that a search tries next from a configuration.

use super::Prunings;
use super::automaton::{Automaton, Label, StateId};
use super::window::configuration::Configuration;
use super::window::{NONE, Window};
use crate::spec::budget::Budget;

/// Lists candidates; holds the scratch memory for it.
pub(super) struct Lister<'w> {
    window: &'w Window,
    prunings: Prunings,
    budget: &'w Budget,
    /// Whether the stop flag was up while candidates were listed: some may be missing.
    pub(super) stopped: bool,
    /// For each label, the `stamp` of the last listing in which a candidate had that label.
    stamped: Vec<u64>,
    stamp: u64,
    enabling: Vec<u32>,
    rest: Vec<u32>,
}

impl<'w> Lister<'w> {
    pub(super) fn new(
        window: &'w Window,
        prunings: Prunings,
        budget: &'w Budget,
        labels: usize,
    ) -> Self {
        Lister {
            window,
            prunings,
            budget,
            stopped: false,
            stamped: vec![0; labels],
            stamp: 0,
            enabling: Vec::new(),
            rest: Vec::new(),
        }
    }

    /// Whether a required operation may be tried, as far as order goes. With eager pruning a pure
    /// operation that is legal has happened already.
    pub(super) fn may_try(&self, here: &Configuration<'_>, op: u32) -> bool {
        !(self.prunings.eager && self.window.pure[op as usize]) && here.precursor_done(op)
    }

    /// Appends the candidates other than the operation that returns next. Candidates that make that
    /// operation legal come last, to be tried first. `state_before` is the state before an optional
    /// operation that has just happened and must be followed by one that it affects.
    pub(super) fn list(
        &mut self,
        here: &Configuration<'_>,
        automaton: &mut Automaton<'_>,
        state_before: Option<StateId>,
        candidates: &mut Vec<u32>,
    ) {
        // The entries before `start` belong to earlier listings, and stay as they are.
        let start = candidates.len();
        self.stamp += 1;
        self.list_required(here, automaton, candidates);
        self.list_optional(here, automaton, candidates);

        if let Some(state_before) = state_before {
            let mut kept = start;
            for at in start..candidates.len() {
                let op = candidates[at];
                if self.is_affected(here, automaton, op, state_before, here.state) {
                    candidates[kept] = op;
                    kept += 1;
                }
            }
            candidates.truncate(kept);
        }

        self.move_enabling_last(here, automaton, candidates, start);
    }

    /// Reverses the candidates from `start` on, and moves those that make the returning operation
    /// legal to the end, where the search tries them first.
    fn move_enabling_last(
        &mut self,
        here: &Configuration<'_>,
        automaton: &mut Automaton<'_>,
        candidates: &mut Vec<u32>,
        start: usize,
    ) {
        let returning = here.label(here.returning());
        self.enabling.clear();
        self.rest.clear();
        for op in candidates.drain(start..).rev() {
            let next = automaton.step(here.state, here.label(op));
            let enables = next.is_some_and(|next| automaton.step(next, returning).is_some());
            if enables {
                self.enabling.push(op);
            } else {
                self.rest.push(op);
            }
        }
        candidates.append(&mut self.rest);
        candidates.append(&mut self.enabling);
    }

    fn list_required(
        &mut self,
        here: &Configuration<'_>,
        automaton: &mut Automaton<'_>,
        candidates: &mut Vec<u32>,
    ) {
        let start = candidates.len();
        let returning = here.returning();
        for word in 0..here.words() {
            let mut slots = if self.prunings.eager {
                here.pending_updates(word)
            } else {
                here.pending(word)
            };
            while slots != 0 {
                let op = here.take(word, &mut slots);
                if op != returning
                    && self.may_try(here, op)
                    && automaton.step(here.state, here.label(op)).is_some()
                {
                    candidates.push(op);
                }
            }
        }
        candidates[start..].sort_unstable_by_key(|&op| self.window.rank[op as usize]);
        if self.prunings.alike {
            self.keep_first_of_each_label(returning, start, candidates);
        }
    }

    /// Of unlinked candidates with the same label, keeps only the one that returns first.
    fn keep_first_of_each_label(
        &mut self,
        returning: u32,
        start: usize,
        candidates: &mut Vec<u32>,
    ) {
        self.stamp(returning);
        let mut kept = start;
        for at in start..candidates.len() {
            let op = candidates[at];
            if self.window.linked[op as usize] || self.stamp(op) {
                candidates[kept] = op;
                kept += 1;
            }
        }
        candidates.truncate(kept);
    }

    /// Marks the label of an unlinked operation as listed. Returns whether the mark is new.
    fn stamp(&mut self, op: u32) -> bool {
        if self.window.linked[op as usize] {
            return false;
        }
        let label = self.window.label[op as usize];
        std::mem::replace(&mut self.stamped[label as usize], self.stamp) != self.stamp
    }

    fn list_optional(
        &mut self,
        here: &Configuration<'_>,
        automaton: &mut Automaton<'_>,
        candidates: &mut Vec<u32>,
    ) {
        for class in 0..self.window.classes.len() {
            // This loop is quadratic in the number of classes, so it checks the stop flag itself.
            if self.budget.stopped() {
                self.stopped = true;
                return;
            }
            let Some(op) = here.next_of_class(class, 0) else {
                continue;
            };
            if !self.window.linked[op as usize] && self.has_required_candidate(here.label(op)) {
                continue;
            }
            let Some(next) = automaton.step(here.state, here.label(op)) else {
                continue;
            };
            let useful = !self.prunings.affected
                || next != here.state && self.affects(here, automaton, class, next);
            if useful {
                candidates.push(op);
            }
        }
    }

    /// Whether a required operation with this label is a candidate.
    fn has_required_candidate(&self, label: Label) -> bool {
        self.prunings.alike && self.stamped[label as usize] == self.stamp
    }

    /// Whether the next optional operation of `class`, which leads to the state `next`, affects any
    /// open operation that could follow it at once.
    fn affects(
        &self,
        here: &Configuration<'_>,
        automaton: &mut Automaton<'_>,
        class: usize,
        next: StateId,
    ) -> bool {
        for word in 0..here.words() {
            let mut slots = here.pending(word);
            while slots != 0 {
                let other = here.take(word, &mut slots);
                if here.precursor_done(other)
                    && self.is_affected(here, automaton, other, here.state, next)
                {
                    return true;
                }
            }
        }
        (0..self.window.classes.len()).any(|other_class| {
            let skip = usize::from(other_class == class);
            let other = here.next_of_class(other_class, skip);
            other.is_some_and(|other| self.is_affected(here, automaton, other, here.state, next))
        })
    }

    /// Whether the change of state from `before` to `next` affects the operation `other`: it is
    /// legal after the change, and could not have come before it to the same effect.
    pub(super) fn is_affected(
        &self,
        here: &Configuration<'_>,
        automaton: &mut Automaton<'_>,
        other: u32,
        before: StateId,
        next: StateId,
    ) -> bool {
        let label = here.label(other);
        let Some(after) = automaton.step(next, label) else {
            return false;
        };
        // An optional operation that leaves the state as it is would be superfluous itself.
        if self.window.class[other as usize] != NONE && after == next {
            return false;
        }
        match automaton.step(before, label) {
            None => true,
            Some(_) if self.window.pure[other as usize] => false,
            Some(without) => without != after,
        }
    }
}
