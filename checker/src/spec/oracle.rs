//! Brute force: tries every order. All other algorithms are tested against it, so it is as plain as
//! can be and shares nothing with them but the model.

use std::collections::HashSet;

use testimony_core::{History, Operation, Outcome};

use super::model::Model;
use crate::sorting::sorted_once;

/// The most operations (failed ones excluded) that the oracle takes on.
pub(crate) const MOST_OPERATIONS: usize = 24;

/// The configurations tried so far: a bit set of the operations done, and the state after them.
type Tried<S> = HashSet<(u32, S)>;

/// Whether some order explains the history; `None` if it has more than `MOST_OPERATIONS`
/// operations on one key. Exponential in time and memory: meant for a dozen operations.
pub fn is_linearizable<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
) -> Option<bool> {
    within(model, history, usize::MAX)
}

/// Like [`is_linearizable`], but also returns `None` after trying `most_states` states on one key.
/// Where every order leads to another state, as with appends, a dozen concurrent operations have a
/// billion.
pub(crate) fn within<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    most_states: usize,
) -> Option<bool> {
    let operations = history.operations();
    let keys = sorted_once(operations.iter().map(|op| model.key(&op.input)));

    for key in keys {
        let part: Vec<usize> = (0..operations.len())
            .filter(|&op| !matches!(operations[op].outcome, Outcome::Failed))
            .filter(|&op| model.key(&operations[op].input) == key)
            .collect();
        let search = BruteForce {
            model,
            operations,
            part: &part,
            most_states,
        };
        if !search.is_linearizable()? {
            return Some(false);
        }
    }
    Some(true)
}

/// A search through all orders of the operations on one key.
struct BruteForce<'a, M: Model> {
    model: &'a M,
    operations: &'a [Operation<M::Input, M::Output>],
    /// The indices of the key's operations. Bit `n` of a set stands for the operation `part[n]`.
    part: &'a [usize],
    most_states: usize,
}

impl<M: Model> BruteForce<'_, M> {
    /// Whether some order is legal; `None` if there are too many operations or states to tell.
    fn is_linearizable(&self) -> Option<bool> {
        const NOTHING_DONE: u32 = 0;

        if self.part.len() > MOST_OPERATIONS {
            return None;
        }
        let mut tried = HashSet::new();
        if self.has_order(NOTHING_DONE, &self.model.init(), &mut tried) {
            return Some(true);
        }
        // A search that ran out of states has refuted nothing.
        if tried.len() >= self.most_states {
            return None;
        }
        Some(false)
    }

    /// Whether the operations outside the set `done` can follow from `state` in some order.
    ///
    /// `tried` prevents repeated work. Once it has `most_states` entries the search gives up, and
    /// a result of false proves nothing.
    fn has_order(&self, done: u32, state: &M::State, tried: &mut Tried<M::State>) -> bool {
        if self.still_required(done).next().is_none() {
            return true;
        }
        if tried.len() >= self.most_states || !tried.insert((done, state.clone())) {
            return false;
        }

        for op in self.remaining(done) {
            if !self.must_wait(op, done)
                && let Some(next_state) = self.apply(op, state)
                && self.has_order(done | 1 << op, &next_state, tried)
            {
                return true;
            }
        }
        false
    }

    /// The operations outside the set `done`.
    fn remaining(&self, done: u32) -> impl Iterator<Item = usize> {
        (0..self.part.len()).filter(move |&op| done >> op & 1 == 0)
    }

    /// The completed operations outside `done`. Those of unknown outcome need not happen at all.
    fn still_required(&self, done: u32) -> impl Iterator<Item = usize> {
        self.remaining(done)
            .filter(move |&op| self.answer(op).is_some())
    }

    /// Whether an operation outside `done` has to come before `op`.
    fn must_wait(&self, op: usize, done: u32) -> bool {
        self.still_required(done)
            .any(|other| other != op && precedes(self.operations, self.part[other], self.part[op]))
    }

    /// The state after `op`, or `None` if it is illegal in `state`.
    fn apply(&self, op: usize, state: &M::State) -> Option<M::State> {
        let input = &self.operations[self.part[op]].input;
        self.model.step(state, input, self.answer(op))
    }

    /// The answer to `op`, if it completed.
    fn answer(&self, op: usize) -> Option<&M::Output> {
        match &self.operations[self.part[op]].outcome {
            Outcome::Completed(output) => Some(output),
            Outcome::Failed | Outcome::Unknown => None,
        }
    }
}

/// Whether completed operation `a` must come before `b`: it returned before `b` was called, or
/// their process made it first.
fn precedes<I, O>(operations: &[Operation<I, O>], a: usize, b: usize) -> bool {
    if operations[a]
        .returned
        .is_some_and(|returned| returned < operations[b].called)
    {
        return true;
    }
    let mut at = b;
    while let Some(before) = operations[at].after {
        at = before as usize;
        if at == a {
            return true;
        }
        if matches!(operations[at].outcome, Outcome::Unknown) {
            return false;
        }
    }
    false
}
