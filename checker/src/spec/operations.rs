//! Reads the operations of a history, and cuts parts out of it.

use testimony_core::{Answer, Call, History, Operation, Outcome, Position, Value};

use super::partition::narrow;
use crate::sorting::Sorting;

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
    ended.is_some_and(|ended| ended < operations[then].called)
        || earlier.find(|&at| at <= first) == Some(first)
}

/// The history as of `until`: later calls are left out, and later returns become unknown.
/// Operations known to have changed nothing do not become unknown: a comparison that did not match
/// must not seem to have written.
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

/// An operation as it was recorded.
pub(crate) type Recorded = Operation<Call, Answer>;

/// The chosen operations. An `after` link to one left out is replaced by that one's own link.
pub(crate) fn select<I: Clone, O: Clone>(
    all: &[Operation<I, O>],
    keep: &[bool],
) -> Vec<Operation<I, O>> {
    let mut numbers = vec![None; all.len()];
    let mut selected = Vec::with_capacity(keep.iter().filter(|&&is_kept| is_kept).count());
    for (number, operation) in all.iter().enumerate().filter(|(number, _)| keep[*number]) {
        let mut after = operation.after;
        while let Some(before) = after
            && !keep[before as usize]
        {
            let unknown = matches!(all[before as usize].outcome, Outcome::Unknown);
            after = if unknown {
                None
            } else {
                all[before as usize].after
            };
        }
        numbers[number] = Some(narrow(selected.len()));
        let after = after.and_then(|before| numbers[before as usize]);
        selected.push(Operation {
            after,
            ..operation.clone()
        });
    }
    selected
}

/// The operations with the processes that the file names. A history gives a process a new number
/// after an unknown outcome, which no user knows. A simplified history has lost the mapping, and so
/// needs the `unsimplified` one.
pub(crate) fn with_client_ids<I, O>(
    history: History<I, O>,
    unsimplified: Option<&History<I, O>>,
) -> Vec<Operation<I, O>> {
    let recorded = unsimplified.unwrap_or(&history);
    let clients = Vec::from_iter(
        history
            .operations()
            .iter()
            .map(|op| recorded.client(op.process)),
    );
    let mut operations = history.into_operations();
    for (operation, client) in operations.iter_mut().zip(clients) {
        operation.process = client;
    }
    operations
}

/// Renumbers the positions of calls and returns from 0 without gaps, keeping their order.
pub(crate) fn ranked<I, O>(mut operations: Vec<Operation<I, O>>) -> Vec<Operation<I, O>> {
    let mut used: Vec<Position> = operations
        .iter()
        .flat_map(|op| [Some(op.called), op.returned])
        .flatten()
        .collect();
    used.sort_unstable();
    used.dedup();
    let rank = |position| narrow(used.partition_point(|&other| other < position));
    for operation in &mut operations {
        operation.called = rank(operation.called);
        operation.returned = operation.returned.map(rank);
    }
    operations
}

/// The answer of an operation that completed.
pub(crate) fn answer<I, O>(operation: &Operation<I, O>) -> Option<&O> {
    match &operation.outcome {
        Outcome::Completed(answer) => Some(answer),
        Outcome::Failed | Outcome::Unknown => None,
    }
}

/// The `result` of an operation that completed, unless it is null.
pub(crate) fn result(operation: &Recorded) -> Option<&Value> {
    let result = answer(operation)?.result.as_ref();
    result.filter(|result| **result != Value::Null)
}

/// The `value` that a completed operation returned.
pub(crate) fn returned_value(operation: &Recorded) -> Option<&Value> {
    answer(operation)?.value.as_ref()
}

/// A copy of the outcome in which a completed operation has an empty answer.
pub(crate) fn unanswered(outcome: &Outcome<Answer>) -> Outcome<Answer> {
    match outcome {
        Outcome::Completed(_) => Outcome::Completed(Answer::default()),
        Outcome::Failed => Outcome::Failed,
        Outcome::Unknown => Outcome::Unknown,
    }
}

/// [`select`] by a condition.
pub(crate) fn filter<I: Clone, O: Clone>(
    all: &[Operation<I, O>],
    keep: impl FnMut(&Operation<I, O>) -> bool,
) -> Vec<Operation<I, O>> {
    select(all, &all.iter().map(keep).collect::<Vec<_>>())
}

/// Replaces the `after` links of a few operations by positions that express the same order, and
/// sorts them by call. Constraints that positions cannot express are dropped. O(n³).
pub(crate) fn links_as_positions(all: &[Recorded]) -> Vec<Recorded> {
    let numbers = || 0..all.len();
    let before = |first: usize, then| all[first].returned.is_some() && precedes(all, first, then);
    // The position of a call is the number of operations that precede it.
    let calls: Vec<Position> = numbers()
        .map(|op| narrow(numbers().filter(|&other| before(other, op)).count()))
        .collect();
    let mut placed = all.to_vec();
    for (op, operation) in placed.iter_mut().enumerate() {
        // An operation returns at the last call that it does not precede.
        let last = numbers()
            .filter(|&other| !before(op, other))
            .map(|other| calls[other])
            .max();
        operation.called = calls[op];
        operation.returned = operation.returned.and(last);
        operation.after = None;
    }
    placed.order_by(|op| op.called);
    placed
}
