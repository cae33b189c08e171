//! Checks whether a counterexample becomes legal if a failed update is treated as unknown.
//!
//! Where values repeat, what was read may be of several updates, and only an order of them all
//! tells whether the failed one is needed.

use testimony_checker::{Budget, Counterexample, decide_recorded};
use testimony_core::{
    Answer, Call, CompactHistory, History, Operation, Outcome, RecordedHistory, Value,
};

/// A counterexample with more operations than this is not judged again.
const OPERATIONS_MAX: usize = 1_000;

/// Judges a counterexample from `history` again, with an update of the same object, given by its
/// number, as one of unknown outcome.
pub(super) fn passes_with_update(
    found: &Counterexample,
    history: &CompactHistory,
    update: usize,
    initial: Option<&Value>,
) -> bool {
    let budget = Budget {
        steps: 10_000,
        bytes: 1 << 26,
        stop: None,
        threads: 1,
    };
    let operations = found.operations.operations();
    if operations.len() > OPERATIONS_MAX {
        return false;
    }
    let operations = with_unknown(operations, history.operation(update));
    let decision = decide_recorded(history.model(), initial, &operations, &budget);
    !decision.is_illegal() && !decision.is_undecided()
}

/// The operations, and one more that may have happened at any time after its call.
fn with_unknown(
    operations: &[Operation<Call, Answer>],
    update: Operation<Call, Answer>,
) -> RecordedHistory {
    let place = operations.partition_point(|operation| operation.called <= update.called);
    let mut all = operations.to_vec();
    for operation in &mut all {
        let moved = |before: u32| before + u32::from(before as usize >= place);
        operation.after = operation.after.map(moved);
    }
    let update = Operation {
        outcome: Outcome::Unknown,
        returned: None,
        after: None,
        ..update
    };
    all.insert(place, update);
    History::from_operations(all)
}
