//! Tries the order that a leader with lagging followers gives: the updates are linearizable, and a
//! read may take effect as early as its client's last update.
//!
//! Such an order keeps every promise about sessions. The algorithms for linearizability find it
//! even where the answers have to tell the order of concurrent updates. This attempt refutes
//! nothing.

use std::cell::OnceCell;

use rustc_hash::FxHashMap;

use crate::promises::attempt::{Attempt, excerpt};
use crate::promises::joint;
use crate::sorting::Sorting;
use crate::spec::operations::{Recorded, answer};

/// The steps for the attempt, which also gets at most a quarter of those that are left.
const STEPS_BASE: u64 = 10_000;
const STEPS_PER_OPERATION: u64 = 50;

/// Whether a brief attempt finds such an order. A result that no limit has cut short is kept in
/// `known`, since it is the same for every promise.
pub(super) fn is_found(attempt: &Attempt<'_>, all: &[Recorded], known: &OnceCell<bool>) -> bool {
    if let Some(&is_found) = known.get() {
        return is_found;
    }

    let mut last_updates = FxHashMap::default();
    let mut backdated = all.to_vec();
    for (op, is_update) in backdated.iter_mut().zip(attempt.update_flags(all)) {
        if !is_update {
            op.called = last_updates.get(&op.process).copied().unwrap_or(0);
        } else if answer(op).is_some() {
            last_updates.insert(op.process, op.called);
        }
    }
    backdated.order_by(|op| op.called);
    // The excerpt links each call to its client's previous one, which it may now overlap.
    let backdated = excerpt(backdated);

    let steps = STEPS_BASE + STEPS_PER_OPERATION * all.len() as u64;
    let brief = attempt.within(steps.min(attempt.limits().steps / 4));
    let is_found = match brief.witness(&backdated, attempt) {
        Ok(witness) => joint::merges(all, &witness, &joint::in_sessions(all)),
        Err(None) => false,
        Err(Some(_)) => return false,
    };
    *known.get_or_init(|| is_found)
}
