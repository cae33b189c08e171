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
        join_additions(operations, apart)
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

/// Shrinks a counterexample by merging adds that no answer tells apart: those without a result that
/// lie between the same two observations and overlap none. The add whose call has the index
/// `exempt_call` stays as it is. `None` if nothing can be merged.
fn join_additions(
    operations: &[Recorded],
    exempt_call: Option<u64>,
) -> Option<Folded<Call, Answer>> {
    let observations = ObservationTimes::new(operations);

    // The key is the number of observations that returned before the adds were called.
    let mut groups: FxHashMap<usize, MergedAdds> = FxHashMap::default();
    let mut keep = vec![true; operations.len()];
    for (index, operation) in operations.iter().enumerate() {
        let (Some(returned), Some(amount)) = (operation.returned, amount_without_result(operation))
        else {
            continue;
        };

        let Some(earlier_observations) = observations.count_before(operation.called, returned)
        else {
            continue;
        };
        if Some(operation.call.index) == exempt_call {
            continue;
        }

        // Of each group, only the add that returns last stays.
        let MergedAdds { last, sum } = groups.entry(earlier_observations).or_insert(MergedAdds {
            last: index,
            sum: 0,
        });
        *sum += amount;
        if *last != index {
            if operations[*last].returned < Some(returned) {
                keep[*last] = false;
                *last = index;
            } else {
                keep[index] = false;
            }
        }
    }
    if !keep.contains(&false) {
        return None;
    }

    // The remaining add of each group takes the group's whole amount.
    let mut operations = operations.to_vec();
    for MergedAdds { last, sum } in groups.into_values() {
        let call = &mut operations[last].input;
        if amount_of(call) != Some(sum) {
            call.value = Some(Value::Int(i64::try_from(sum).ok()?));
            call.f = Function::Add;
        }
    }

    Some(Folded {
        operations,
        keep,
        text: JOINED,
        exact: true,
    })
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
