//! Brute force: tries every order. All other algorithms are tested against it, so it is as plain as
//! can be and shares nothing with them but the model.

use std::collections::HashSet;

use testimony_core::{History, Operation, Outcome};

use super::model::Model;
use crate::sorting::sorted_once;

/// The most operations (failed ones excluded) that the oracle takes on.
pub const MOST_OPERATIONS: usize = 24;

/// The configurations tried so far: a bit set of the operations done, and the state after them.
type Tried<S> = HashSet<(u32, S)>;

/// Whether some order explains the history; `None` if it has more than [`MOST_OPERATIONS`]
/// operations on one key. Exponential in time and memory: meant for a dozen operations.
pub fn is_linearizable<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
) -> Option<bool> {
    within(model, history, usize::MAX)
}

/// Like [`is_linearizable`], but also returns `None` after trying `states` states on one key. Where
/// every order leads to another state, as with appends, a dozen concurrent operations have a
/// billion.
pub(crate) fn within<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    states: usize,
) -> Option<bool> {
    let operations = history.operations();
    let keys = sorted_once(operations.iter().map(|op| model.key(&op.input)));

    for key in keys {
        let part: Vec<usize> = (0..operations.len())
            .filter(|&op| !matches!(operations[op].outcome, Outcome::Failed))
            .filter(|&op| model.key(&operations[op].input) == key)
            .collect();
        if part.len() > MOST_OPERATIONS {
            return None;
        }

        let mut tried = HashSet::new();
        let start = model.init();
        if !has_order(model, operations, &part, 0, &start, &mut tried, states) {
            // A search that ran out of states has refuted nothing.
            if tried.len() >= states {
                return None;
            }
            return Some(false);
        }
    }
    Some(true)
}

/// Whether the operations of `part` that are not yet done can follow from `state` in some order.
/// Bit `n` of `done` stands for the operation `part[n]`.
///
/// `tried` keeps the search from visiting a configuration twice. Once it has `most_states` entries
/// the search gives up, and a result of false proves nothing.
fn has_order<M: Model>(
    model: &M,
    operations: &[Operation<M::Input, M::Output>],
    part: &[usize],
    done: u32,
    state: &M::State,
    tried: &mut Tried<M::State>,
    most_states: usize,
) -> bool {
    let is_done = |place: usize| done >> place & 1 == 1;
    let completed = |place: usize| matches!(operations[part[place]].outcome, Outcome::Completed(_));

    // Operations of unknown outcome need not happen at all.
    if (0..part.len()).all(|place| is_done(place) || !completed(place)) {
        return true;
    }
    if tried.len() >= most_states || !tried.insert((done, state.clone())) {
        return false;
    }

    for place in (0..part.len()).filter(|&place| !is_done(place)) {
        let may_go_next = (0..part.len()).all(|other| {
            let waiting = completed(other) && !is_done(other);
            other == place || !waiting || !precedes(operations, part[other], part[place])
        });
        if !may_go_next {
            continue;
        }

        let operation = &operations[part[place]];
        let seen = match &operation.outcome {
            Outcome::Completed(output) => Some(output),
            Outcome::Failed | Outcome::Unknown => None,
        };
        let Some(next) = model.step(state, &operation.input, seen) else {
            continue;
        };
        let done = done | 1 << place;
        if has_order(model, operations, part, done, &next, tried, most_states) {
            return true;
        }
    }
    false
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
