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
use crate::search::{Found, Limits, Prunings, SearchAnswer, search};
use crate::spec::budget::Budget;
use crate::spec::partition::narrow;

/// The fixed part of the step budget for searching all elements.
const STEPS: u64 = 1 << 12;
const STEPS_PER_OPERATION: u64 = 8;

/// Looks for a legal order of a set's operations by searching each `chosen` element separately.
/// `points` says when the operations on the other elements take effect, and receives the rest.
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

    // All elements share one small budget.
    let mut steps_left = STEPS + STEPS_PER_OPERATION * ops.len() as u64;
    for op_indices in by_element(ops, elements, chosen) {
        let result = search_element(ops, &op_indices, elements, steps_left);
        steps_left = steps_left.saturating_sub(result.work.steps);

        match result.answer {
            SearchAnswer::Order(order) => add_points(&order, &op_indices, timeline, points),
            SearchAnswer::NoOrder => return PartitionResult::Contradiction,
            SearchAnswer::GaveUp(_) => return PartitionResult::NotCovered,
        }
    }
    PartitionResult::Order(timeline.in_order(points))
}

/// Searches for a legal order of the operations at `op_indices`, which all concern one element.
fn search_element(
    ops: &[SetOp],
    op_indices: &[u32],
    elements: &Elements<'_>,
    max_steps: u64,
) -> Found {
    let element_ops: Vec<SetOp> = op_indices
        .iter()
        .map(|&op| ops[op as usize].clone())
        .collect();
    let budget = Budget {
        steps: max_steps,
        ..Budget::for_tests()
    };
    let limits = Limits {
        steps: max_steps,
        bytes: budget.bytes,
        budget: &budget,
    };
    let element = elements.element_of(op_indices[0]);
    let model = single_element_model(&element_ops[0], element, elements);
    search(&model, &element_ops, Prunings::ALL, limits)
}

/// Lets each operation take effect as early as `order`, which indexes `op_indices`, allows.
fn add_points(order: &[u32], op_indices: &[u32], timeline: &Timeline, points: &mut Vec<Point>) {
    let mut place = 0;
    for &index in order {
        let op = op_indices[index as usize];
        place = timeline.calls[op as usize].max(place);
        points.push(Point { place, op });
    }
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
