//! The lookahead for objects that only grow: a later answer rules out earlier states.
//!
//! Let every operation that may come before an operation *r* be pure, or let the object
//! [grow](crate::Model::grows); and let the object be in a state from which it never grows into one
//! that *r*'s answer fits ([`Model::is_lost`](crate::Model::is_lost)). Then *r* has no place in any
//! completion, so there is none. What may come before *r* is what is open and has not happened, and
//! what is called before *r* returns. *r* must not have happened itself: a read that has happened
//! says nothing of what comes.

use super::Prunings;
use super::automaton::Automaton;
use super::window::configuration::Configuration;
use super::window::{NONE, Window};
use crate::spec::partition::narrow;

/// For each return, the later operations whose answers can already rule out a state of an object
/// that only grows.
pub(super) struct Lookahead {
    /// For each position, the first pure and the first other operation called later whose answer
    /// can rule out a state. Both are kept because a log's contents say more than its length, but
    /// may be read later. An entry is `NONE` if there is no such operation, or if an update that is
    /// not growth may precede it. The list is empty if no operation grows the object.
    next: Vec<[u32; 2]>,
}

impl Lookahead {
    /// Finds, for each return, the later answers that can already rule out a state of an object
    /// that only grows: a log that is `[b]` never fits a read of `[a, b]`. The result is empty if
    /// the pruning is off or nothing grows the object. O(n).
    pub(super) fn new(window: &Window, automaton: &Automaton<'_>, prunings: Prunings) -> Self {
        let any_grows = window.label.iter().any(|&label| automaton.grows(label));
        if !(prunings.lookahead && any_grows) {
            return Lookahead { next: Vec::new() };
        }

        let non_growing_before = count_non_growing_updates(window, automaton);

        let next_revealing = next_revealing_answers(window, automaton);

        // An answer counts at a position only if nothing but growth is called from there to
        // its return.
        let mut next = Vec::with_capacity(window.calls_by_return.len());
        for &called_so_far in &window.calls_by_return {
            let mut foreseen = next_revealing[called_so_far as usize];
            for op in foreseen.iter_mut().filter(|op| **op != NONE) {
                let called_by_then = window.calls_by_return[window.rank[*op as usize] as usize];
                if non_growing_before[called_by_then as usize]
                    != non_growing_before[called_so_far as usize]
                {
                    *op = NONE;
                }
            }
            next.push(foreseen);
        }
        Lookahead { next }
    }

    /// The rank of a return that the configuration can never get past, because its state cannot
    /// grow to fit that operation's answer. Only the next return and two later ones are checked.
    pub(super) fn blocked_return(
        &self,
        window: &Window,
        here: &Configuration<'_>,
        automaton: &mut Automaton<'_>,
    ) -> Option<u32> {
        let [pure, growing] = *self.next.get(here.position as usize)?;
        let ahead = [here.returning(), pure, growing];
        let mut ahead = ahead.into_iter().filter(|&op| op != NONE);
        let lost = ahead.find(|&op| automaton.is_lost(here.state, window.label[op as usize]))?;
        only_growth(window, here, automaton).then(|| window.rank[lost as usize])
    }
}

/// Whether everything that is open and has not happened is pure, or lets the object grow.
fn only_growth(window: &Window, here: &Configuration<'_>, automaton: &Automaton<'_>) -> bool {
    let required = (0..here.words()).all(|word| {
        let mut slots = here.pending_updates(word);
        while slots != 0 {
            let op = here.take(word, &mut slots);
            if !automaton.grows(window.label[op as usize]) {
                return false;
            }
        }
        true
    });
    required
        && window.classes.iter().all(|class| {
            let label = window.label[class.ops[0] as usize];
            automaton.grows(label) || automaton.is_pure(label) || !here.may_use(class)
        })
}

/// For each operation, and for the end, counts the earlier updates that may do more than extend the
/// state, such as overwrites.
fn count_non_growing_updates(window: &Window, automaton: &Automaton<'_>) -> Vec<u32> {
    let mut non_growing_before = Vec::with_capacity(window.len() + 1);
    let mut count = 0;
    for op in 0..window.len() {
        non_growing_before.push(count);
        let grows = automaton.grows(window.label[op]);
        if !grows && !window.pure[op] {
            count += 1;
        }
    }
    non_growing_before.push(count);
    non_growing_before
}

/// From each operation on, finds the first pure and the first other required operation whose answer
/// can rule out a state. An entry is `NONE` if there is no such operation.
fn next_revealing_answers(window: &Window, automaton: &Automaton<'_>) -> Vec<[u32; 2]> {
    let mut next_revealing = vec![[NONE; 2]; window.len() + 1];
    for op in (0..window.len()).rev() {
        next_revealing[op] = next_revealing[op + 1];
        if !window.is_optional(narrow(op)) && automaton.tells(window.label[op]) {
            let [pure, other] = &mut next_revealing[op];
            if window.pure[op] {
                *pure = narrow(op);
            } else {
                *other = narrow(op);
            }
        }
    }
    next_revealing
}
