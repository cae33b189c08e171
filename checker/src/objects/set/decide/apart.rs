//! Elements that are left to the search, each on its own.
//!
//! If completed adds and removes of an element returned no result, no special algorithm applies.
//! But linearizability is local (Herlihy and Wing 1990): the element is searched alone, among the
//! few operations on it.

use super::SetOp;
use super::elements::Elements;
use crate::decide::hints::PartitionResult;
use crate::decide::timeline::{Point, Timeline};
use crate::objects::set::model::{Set, SetInput};
use crate::search::{Limits, Prunings, SearchAnswer, search};
use crate::spec::budget::Budget;
use crate::spec::partition::narrow;

/// The fixed part of the step budget for searching all elements.
const STEPS: u64 = 1 << 12;
const STEPS_PER_OPERATION: u64 = 8;

/// Searches each chosen element alone, with a small budget, and returns one order of all
/// operations. `points` has the linearization points of those on the other elements, and receives
/// the new ones.
pub(super) fn search_each(
    ops: &[SetOp],
    elements: &Elements<'_>,
    chosen: &[bool],
    timeline: &Timeline,
    points: &mut Vec<Point>,
) -> PartitionResult {
    if !chosen.contains(&true) {
        return PartitionResult::Order(timeline.in_order(points));
    }

    // All elements share one budget.
    let mut steps_left = STEPS + STEPS_PER_OPERATION * ops.len() as u64;
    for op_numbers in by_element(ops, elements, chosen) {
        let element_ops: Vec<SetOp> = op_numbers
            .iter()
            .map(|&op| ops[op as usize].clone())
            .collect();
        let budget = Budget {
            steps: steps_left,
            ..Budget::for_tests()
        };
        let limits = Limits {
            steps: steps_left,
            bytes: budget.bytes,
            budget: &budget,
        };
        let element_model = single_element_model(
            &element_ops[0],
            elements.element_of(op_numbers[0]),
            elements,
        );
        let found = search(&element_model, &element_ops, Prunings::ALL, limits);
        steps_left = steps_left.saturating_sub(found.work.steps);

        match found.answer {
            SearchAnswer::Order(order) => {
                // Each operation gets the earliest place that keeps the element's order.
                let mut place = 0;
                for op in order.into_iter().map(|op| op_numbers[op as usize]) {
                    place = timeline.calls[op as usize].max(place);
                    points.push(Point { place, op });
                }
            }
            SearchAnswer::NoOrder => return PartitionResult::Contradiction,
            SearchAnswer::GaveUp(_) => return PartitionResult::NotCovered,
        }
    }

    PartitionResult::Order(timeline.in_order(points))
}

/// The initial set restricted to the element of `op`.
fn single_element_model(op: &SetOp, element: Option<u32>, elements: &Elements<'_>) -> Set {
    let from_start = element.is_some_and(|element| elements.from_start[element as usize]);
    match &op.input {
        SetInput::Add(element) | SetInput::Remove(element) | SetInput::Contains(element)
            if from_start =>
        {
            Set::new([element.clone()])
        }
        _ => Set::default(),
    }
}

/// The operations grouped by chosen element, without empty groups.
fn by_element(ops: &[SetOp], elements: &Elements<'_>, chosen: &[bool]) -> Vec<Vec<u32>> {
    let mut members: Vec<Vec<u32>> = vec![Vec::new(); elements.count()];
    for op in 0..narrow(ops.len()) {
        if let Some(element) = elements.element_of(op)
            && chosen[element as usize]
        {
            members[element as usize].push(op);
        }
    }
    members.retain(|members| !members.is_empty());
    members
}
