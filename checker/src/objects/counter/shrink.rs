//! How the history of a counter shrinks: additions that no answer tells apart are taken as one. So
//! a read that misses one of a hundred additions is two operations.
//!
//! Let an order of the history be given, each operation at a moment between its call and its
//! return.
//!
//! Take additions that returned no value, and of which every observing operation certainly saw all
//! or none. No such operation stands between them in the order. Let all of them happen at the
//! moment of one; then that one may as well add the sum. Conversely, where the sum has a place,
//! each of them has one, at any moment of its own.

use rustc_hash::FxHashMap;
use testimony_core::{Answer, Call, Function, Position, Value};

use super::divisor;
use super::leap::leap;
use super::model::{Counter, number};
use crate::shrink::reductions::{Anchor, Folded, GIVEN, JOINED, Lead, Reductions, Relaxed};
use crate::spec::operations::{Recorded, answer, result};

impl Reductions for Counter {
    fn weaker(&self, operation: &Recorded) -> Option<Relaxed<Call, Answer>> {
        Relaxed::without_result(operation)
    }

    /// Lets a counterexample start at an operation that returned the counter's value, by rewriting
    /// it as one add from the initial value to that value.
    fn anchor(&self, operation: &Recorded, _only: Option<&Value>) -> Option<Anchor<Call, Answer>> {
        let more = i64::try_from(divisor::value_after(operation)? - self.initial()).ok()?;
        let addition = Relaxed::instead_of(
            &operation.input,
            Function::Add,
            Some(Value::Int(more)),
            GIVEN,
        );
        Some(if more == 0 {
            Anchor::Start
        } else {
            Anchor::State(addition)
        })
    }

    fn folds(&self) -> bool {
        true
    }

    fn folded(&self, operations: &[Recorded], apart: Option<u64>) -> Option<Folded<Call, Answer>> {
        merge_adds(operations, apart)
    }

    /// Suggests operations for the shrinker to try first: an answer that no sum of the amounts can
    /// reach, or else two answers that are too far apart.
    fn lead(&self, operations: &[Recorded]) -> Option<Lead> {
        let alone = divisor::unreachable(self.initial(), operations).map(|op| Lead::Only(vec![op]));
        alone.or_else(|| leap(operations).map(|(first, then)| Lead::Between(first, then)))
    }
}

/// Adds that are merged into the one that returns last.
struct MergedAdds {
    last: usize,
    sum: i128,
}

/// Shortens a counter's history by merging the adds between two consecutive reads. For example,
/// `read, add 1, add 2, read` becomes `read, add 3, read`.
///
/// `initial_add` is the call index of an add that sets up the starting value, and so must stay as
/// it is. Returns `None` if nothing can be merged, or if a sum overflows.
fn merge_adds(operations: &[Recorded], initial_add: Option<u64>) -> Option<Folded<Call, Answer>> {
    let reads = ObservationTimes::new(operations);

    // Group the adds by how many reads precede them, because no read can tell such adds apart.
    let mut groups: FxHashMap<usize, MergedAdds> = FxHashMap::default();
    let mut keep = vec![true; operations.len()];
    for (index, operation) in operations.iter().enumerate() {
        let Some(add) = as_mergeable_add(operation, &reads, initial_add) else {
            continue;
        };
        if let Some(group) = groups.get_mut(&add.earlier_reads) {
            let redundant_add = group.merge(index, add.amount, operations);
            keep[redundant_add] = false;
        } else {
            groups.insert(add.earlier_reads, MergedAdds::single(index, add.amount));
        }
    }

    let nothing_was_merged = keep.iter().all(|&is_kept| is_kept);
    if nothing_was_merged {
        return None;
    }
    let merged = with_merged_amounts(operations, groups.into_values())?;
    Some(shortened_history(merged, keep))
}

/// Wraps merged adds for the shrinker. Merging changes no verdict, so it needs no new check.
fn shortened_history(operations: Vec<Recorded>, keep: Vec<bool>) -> Folded<Call, Answer> {
    Folded {
        operations,
        keep,
        text: JOINED,
        exact: true,
    }
}

impl MergedAdds {
    /// A group of only the add at `index`.
    fn single(index: usize, amount: i128) -> Self {
        MergedAdds {
            last: index,
            sum: amount,
        }
    }

    /// Takes in the add at `index`. Only the add that returns last stays in the history, so this
    /// returns the index of the other one.
    fn merge(&mut self, index: usize, amount: i128, operations: &[Recorded]) -> usize {
        self.sum += amount;
        if operations[self.last].returned < operations[index].returned {
            std::mem::replace(&mut self.last, index)
        } else {
            index
        }
    }
}

/// A completed add that returned no value, and overlaps no operation that did.
struct MergeableAdd {
    amount: i128,
    /// How many operations returned the counter's value before this add was called.
    earlier_reads: usize,
}

/// Returns `None` unless the operation is an add that may be merged with others.
fn as_mergeable_add(
    operation: &Recorded,
    reads: &ObservationTimes,
    initial_add: Option<u64>,
) -> Option<MergeableAdd> {
    if Some(operation.call.index) == initial_add {
        return None;
    }
    Some(MergeableAdd {
        amount: amount_without_result(operation)?,
        earlier_reads: reads.count_before(operation.called, operation.returned?)?,
    })
}

/// Copies the operations, and gives the remaining add of each group the group's sum. Returns `None`
/// if a new amount does not fit 64 bits.
fn with_merged_amounts(
    operations: &[Recorded],
    groups: impl Iterator<Item = MergedAdds>,
) -> Option<Vec<Recorded>> {
    let mut operations = operations.to_vec();
    for group in groups {
        let call = &mut operations[group.last].input;
        if amount_of(call) != Some(group.sum) {
            call.value = Some(Value::Int(i64::try_from(group.sum).ok()?));
            call.f = Function::Add;
        }
    }
    Some(operations)
}

/// When the operations that observe the counter were called and returned. Both lists are sorted.
struct ObservationTimes {
    calls: Vec<Position>,
    returns: Vec<Position>,
}

impl ObservationTimes {
    fn new(operations: &[Recorded]) -> Self {
        // Reads observe the counter, and so do adds that return the sum.
        let mut calls: Vec<Position> = Vec::new();
        let mut returns: Vec<Position> = Vec::new();
        for op in operations {
            if answer(op).is_some() && (result(op).is_some() || op.input.f == Function::Read) {
                calls.push(op.called);
                returns.extend(op.returned);
            }
        }
        calls.sort_unstable();
        returns.sort_unstable();
        ObservationTimes { calls, returns }
    }

    /// How many observations precede an operation with these times. `None` if one overlaps it.
    fn count_before(&self, called: Position, returned: Position) -> Option<usize> {
        let returned_before_call = self.returns.partition_point(|&other| other < called);
        let called_by_return = self.calls.partition_point(|&other| other <= returned);
        (returned_before_call == called_by_return).then_some(returned_before_call)
    }
}

/// The amount of a completed add that returned no value.
fn amount_without_result(operation: &Recorded) -> Option<i128> {
    answer(operation)?;
    if result(operation).is_some() {
        return None;
    }
    amount_of(&operation.input)
}

fn amount_of(call: &Call) -> Option<i128> {
    match &call.f {
        Function::Increment => Some(1),
        Function::Decrement => Some(-1),
        Function::Add => number(call.value.as_ref()?).ok(),
        _ => None,
    }
}
