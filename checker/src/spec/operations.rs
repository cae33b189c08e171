//! What of a history was known at a time.

use testimony_history::{Operation, Outcome, Position};

use crate::shrink::select;

/// Makes an operation's outcome unknown.
pub(crate) fn open<I, O>(operation: &mut Operation<I, O>) {
    operation.outcome = Outcome::Unknown;
    operation.returned = None;
    operation.end = None;
}

/// Whether one operation ended before another was called. Where positions are too coarse to tell,
/// the links between the operations of one process do.
pub(crate) fn precedes<I, O>(operations: &[Operation<I, O>], first: usize, then: usize) -> bool {
    let link = |&at: &usize| Some(operations[at].after? as usize);
    let mut earlier = std::iter::successors(link(&then), link);
    let ended = operations[first].returned;
    earlier.any(|at| at == first) || ended.is_some_and(|ended| ended < operations[then].called)
}

/// What was known at a time: later calls left out, later returns unknown. Not of operations that
/// are known to have changed nothing: a comparison that did not match must not seem to have
/// written.
pub(crate) fn prefix<I: Clone, O: Clone>(
    operations: &[Operation<I, O>],
    until: Position,
    is_pure: impl Fn(&Operation<I, O>) -> bool,
) -> Vec<Operation<I, O>> {
    let is_open = |op: &Operation<I, O>| op.returned.is_some_and(|returned| returned > until);
    let keep = |op: &Operation<I, O>| op.called <= until && !(is_open(op) && is_pure(op));
    let keep: Vec<bool> = operations.iter().map(keep).collect();
    let mut prefix = select(operations, &keep);
    prefix.iter_mut().filter(|op| is_open(op)).for_each(open);
    prefix
}
