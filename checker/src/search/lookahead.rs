//! Looking ahead: where objects only grow, what an operation is known to have seen later says what
//! can have been there before.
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

/// For each position of a window, what to look ahead to.
pub(super) struct Lookahead {
    /// Of the operations called after the return whose answer tells whether a state is lost, the
    /// first that is pure and the first that is not: what a log holds says more than how long it
    /// is, but may come later. `NONE` if there is none, or if something else than growth may come
    /// before it. Empty if no operation lets the object grow.
    next: Vec<[u32; 2]>,
}

impl Lookahead {
    /// Looks through a window, if that is wanted and of use. O(n).
    pub(super) fn new(window: &Window, automaton: &Automaton<'_>, prunings: Prunings) -> Self {
        let any = window.label.iter().any(|&label| automaton.grows(label));
        if !(prunings.lookahead && any) {
            return Lookahead { next: Vec::new() };
        }
        let mut others = Vec::with_capacity(window.len() + 1);
        let mut count = 0;
        for op in 0..window.len() {
            others.push(count);
            let grows = automaton.grows(window.label[op]);
            count += u32::from(!grows && !window.pure[op]);
        }
        others.push(count);
        let mut following = vec![[NONE; 2]; window.len() + 1];
        for op in (0..window.len()).rev() {
            following[op] = following[op + 1];
            if window.rank[op] != NONE && automaton.tells(window.label[op]) {
                following[op][usize::from(!window.pure[op])] = narrow(op);
            }
        }
        let foreseen = |op: u32, arrived: u32| {
            if op == NONE {
                return NONE;
            }
            let called_by_then = window.arrived[window.rank[op as usize] as usize] as usize;
            let only_growth = others[called_by_then] == others[arrived as usize];
            if only_growth { op } else { NONE }
        };
        let next = |&arrived: &u32| following[arrived as usize].map(|op| foreseen(op, arrived));
        Lookahead {
            next: window.arrived.iter().map(next).collect(),
        }
    }

    /// The rank of the return that a configuration never gets past, if that is plain: of the
    /// operation that returns next, or of one that is called later.
    pub(super) fn hopeless(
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
