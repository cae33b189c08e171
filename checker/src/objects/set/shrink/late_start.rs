//! Starts the history of a set in the middle, where its contents may be unknown.
//!
//! Take an order of a history and a moment. An element was there at that moment, or not, by the
//! last operation on it before. Of those that had ended, that is one that no other came after for
//! certain: keep one addition and one removal of these, the ones that return last, and drop the
//! others that had ended. What was open stays, and what it was told is forgotten. Then what is kept
//! has an order that leads to the same set: what was open and came before, then an addition and a
//! removal, the right one last, unless one that was open came last. The rest goes on as before.

use rustc_hash::FxHashMap;
use testimony_core::{Function, Outcome, Position, Value};

use crate::spec::operations::{Recorded, select, unanswered};
use crate::spec::values::canonical;

/// Shortens a set's history to the operations from `cutoff` on, and the earlier updates that
/// determine what the set may contain at that time. O(n).
pub(super) fn since(
    operations: &[Recorded],
    cutoff: Position,
    is_read_only: impl Fn(&Recorded) -> bool,
) -> Vec<Recorded> {
    // Keep the later calls, and the unfinished updates, since they may take effect later.
    let is_unfinished_update = |op: &Recorded| !ended_before(op, cutoff) && !is_read_only(op);
    let mut keep: Vec<bool> = operations
        .iter()
        .map(|op| op.called >= cutoff || is_unfinished_update(op))
        .collect();

    // Of the finished updates, only the last ones on each element tell its state.
    let last_updates = last_updates_before(operations, cutoff);
    for index in last_updates.values().flat_map(Last::places) {
        keep[index] = true;
    }

    // Erase the answers of earlier calls, because they may depend on what was dropped.
    let mut remaining = select(operations, &keep);
    for operation in remaining.iter_mut().filter(|op| op.called < cutoff) {
        operation.outcome = unanswered(&operation.outcome);
    }
    remaining
}

/// Whether the operation returned before `cutoff`.
fn ended_before(operation: &Recorded, cutoff: Position) -> bool {
    operation.returned.is_some_and(|returned| returned < cutoff)
}

/// For each element, the last add and the last remove that returned before `cutoff`.
fn last_updates_before(operations: &[Recorded], cutoff: Position) -> FxHashMap<Value, Last> {
    let mut last_updates: FxHashMap<Value, Last> = FxHashMap::default();
    for (index, operation) in operations.iter().enumerate() {
        if ended_before(operation, cutoff)
            && let Some((element, is_present)) = presence_after(operation)
        {
            let last = last_updates.entry(element).or_default();
            last.record(index, operation, is_present);
        }
    }
    last_updates
}

/// The element of a completed add or remove, and whether it is present afterwards.
fn presence_after(operation: &Recorded) -> Option<(Value, bool)> {
    let there = match operation.input.f {
        Function::Add => true,
        Function::Remove => false,
        _ => return None,
    };
    let Outcome::Completed(_) = operation.outcome else {
        return None;
    };
    Some((canonical(operation.input.value.as_ref()?), there))
}

/// The operations on one element that had ended.
#[derive(Default)]
struct Last {
    called: Position,
    /// The return and the index of the remove, and of the add, that returned last.
    returned: [Option<(Position, usize)>; 2],
}

impl Last {
    /// Takes note of an operation that was called later than those before.
    fn record(&mut self, place: usize, operation: &Recorded, there: bool) {
        self.called = operation.called;
        let returned = &mut self.returned[usize::from(there)];
        *returned = operation.returned.map(|end| (end, place)).max(*returned);
    }

    /// The last remove and the last add, except one that certainly preceded another update.
    fn places(&self) -> impl Iterator<Item = usize> {
        let returned = self.returned.iter().flatten();
        let last = returned.filter(|(returned, _)| *returned >= self.called);
        last.map(|(_, place)| *place)
    }
}
