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

/// Shrinks a set's history to the operations since `moment`, and the earlier updates that determine
/// its possible contents at that moment. O(n).
pub(super) fn since(
    operations: &[Recorded],
    moment: Position,
    is_pure: impl Fn(&Recorded) -> bool,
) -> Vec<Recorded> {
    let was_called = |op: &Recorded| op.called < moment;
    let had_ended = |op: &Recorded| op.returned.is_some_and(|returned| returned < moment);

    // Later calls stay, and so do the updates that were open at the moment.
    let mut keep: Vec<bool> = operations
        .iter()
        .map(|op| !was_called(op) || (!had_ended(op) && !is_pure(op)))
        .collect();

    // Of the updates that had ended, only the last ones on each element tell its state.
    let mut last_updates: FxHashMap<Value, Last> = FxHashMap::default();
    for (index, operation) in operations.iter().enumerate() {
        if had_ended(operation)
            && let Some((element, is_present)) = presence_after(operation)
        {
            last_updates
                .entry(element)
                .or_default()
                .record(index, operation, is_present);
        }
    }
    for index in last_updates.values().flat_map(Last::places) {
        keep[index] = true;
    }

    // The answers of earlier calls may depend on what was dropped, so they are forgotten.
    let mut remaining = select(operations, &keep);
    for operation in remaining.iter_mut().filter(|op| was_called(op)) {
        operation.outcome = unanswered(&operation.outcome);
    }
    remaining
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
