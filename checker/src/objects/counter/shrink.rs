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
/// lie between the same two observations and overlap none. The add whose call has the index `apart`
/// stays as it is. `None` if nothing can be merged.
fn join_additions(operations: &[Recorded], apart: Option<u64>) -> Option<Folded<Call, Answer>> {
    // Reads observe the counter, and so do adds that return the sum.
    let mut observation_calls: Vec<Position> = Vec::new();
    let mut observation_returns: Vec<Position> = Vec::new();
    for op in operations {
        if answer(op).is_some() && (result(op).is_some() || op.input.f == Function::Read) {
            observation_calls.push(op.called);
            observation_returns.extend(op.returned);
        }
    }
    observation_calls.sort_unstable();
    observation_returns.sort_unstable();

    // The key is the number of observations that returned before the adds were called.
    let mut sums: FxHashMap<usize, MergedAdds> = FxHashMap::default();
    let mut keep = vec![true; operations.len()];
    for (place, operation) in operations.iter().enumerate() {
        let (Some(returned), Some(amount)) = (operation.returned, silently_added(operation)) else {
            continue;
        };

        // The two counts differ if an observation overlaps the add.
        let returned_before_add =
            observation_returns.partition_point(|&other| other < operation.called);
        let called_by_its_return = observation_calls.partition_point(|&other| other <= returned);
        if returned_before_add != called_by_its_return || Some(operation.call.index) == apart {
            continue;
        }

        // Of each group, only the add that returns last stays.
        let MergedAdds { last, sum } = sums.entry(returned_before_add).or_insert(MergedAdds {
            last: place,
            sum: 0,
        });
        *sum += amount;
        if *last != place {
            if operations[*last].returned < Some(returned) {
                keep[*last] = false;
                *last = place;
            } else {
                keep[place] = false;
            }
        }
    }
    if !keep.contains(&false) {
        return None;
    }

    let mut operations = operations.to_vec();
    for MergedAdds { last, sum } in sums.into_values() {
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

/// The amount of a completed add that returned no value.
fn silently_added(operation: &Recorded) -> Option<i128> {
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
