//! The explanation that always works: how far an order can get, and why nothing can follow.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::HashSet;
use std::hash::Hash;

use testimony_core::{Operation, Outcome};

use crate::search::table::Interner;
use crate::sorting::Sorting;
use crate::spec::explanation::{ALL_STUCK, Explanation, TRIED_STUCK};
use crate::spec::operations::answer;

/// The limits of the search: on configurations, and on work. One configuration costs the cube of
/// the number of operations.
const MOST_TRIED: usize = 5_000;
const MOST_WORK: usize = 200_000_000;

/// The most operations that an explanation lists one by one.
const MOST_LISTED: usize = 12;

/// The most states that a headline lists.
const STATES_MOST: usize = 3;

/// Sets of operations that have an order, each with the state that it leads to.
type Reached = HashSet<(Vec<usize>, u32)>;

/// An order of some operations, as far as it gets.
#[derive(Clone)]
struct PartialOrdering {
    order: Vec<usize>,
    /// How many operations of the order completed.
    completed: usize,
    state: u32,
}

/// Explains by the longest legal order; `apply` is the step of the operation with a number.
/// `sentence` says what that operation did, `step` the same within an order, and `clause` that the
/// object is in some states.
pub(crate) fn explain<S: Eq + Hash, I, O>(
    initial: S,
    apply: impl Fn(&S, usize) -> Option<S>,
    operations: &[Operation<I, O>],
    sentence: &dyn Fn(usize) -> String,
    step: &dyn Fn(usize) -> String,
    in_words: impl Fn(&S) -> String,
    clause: &dyn Fn(String) -> String,
) -> Explanation {
    let states = RefCell::new(Interner::new());
    states.borrow_mut().intern(initial);
    let model = |state, op| {
        let next = apply(states.borrow().get(state), op)?;
        let (number, _) = states.borrow_mut().intern(next);
        Some(number)
    };
    let state = |some: &[u32]| clause(either(some, &|state| in_words(states.borrow().get(state))));
    by_numbers(&model, operations, sentence, step, &state)
}

/// Maps the numbers of a state and an operation to the number of the next state. Numbers let the
/// callers be compiled once for all models.
type NextState<'a> = &'a dyn Fn(u32, usize) -> Option<u32>;

/// Explains a counterexample by its longest legal order and the operations that cannot follow it.
/// States and operations are given by their numbers, which the three callbacks put into words.
fn by_numbers<I, O>(
    model: NextState<'_>,
    operations: &[Operation<I, O>],
    describe_op: &dyn Fn(usize) -> String,
    describe_step: &dyn Fn(usize) -> String,
    describe_states: &dyn Fn(&[u32]) -> String,
) -> Explanation {
    let mut tried = HashSet::new();
    // Trying one partial order costs the cube of the number of operations.
    let max_tried = (MOST_WORK / operations.len().pow(3).max(1)).clamp(10, MOST_TRIED);
    let best = longest(model, operations, &mut tried, max_tried);
    let tried_all = tried.len() < max_tried;

    // Time allows these operations to follow the longest order, but the model does not.
    let stuck: Vec<usize> = (0..operations.len())
        .filter(|&op| is_completed(&operations[op]) && may_follow(operations, &best.order, op))
        .collect();

    let total_completed = operations.iter().filter(|op| is_completed(op)).count();
    let headline = match stuck[..] {
        [op] if tried_all && let Some(states) = states_refusing(model, operations, &tried, op) => {
            format!(
                "{}, but in every order of the operations shown, by then {}",
                describe_op(op),
                describe_states(&states)
            )
        }
        // All other completed operations can be ordered, so the headline blames `op`.
        [op] if best.completed + 1 == total_completed => {
            format!(
                "{}, which fits into no order of the other operations",
                describe_op(op)
            )
        }
        _ => format!(
            "no order explains these operations: \
             of the {total_completed} that must have happened {} fit{}",
            best.completed,
            if tried_all {
                " at most"
            } else {
                ", and no order that was tried has more"
            },
        ),
    };

    let mut sentences = vec![describe_order(
        &best.order,
        describe_step,
        &describe_states(&[best.state]),
    )];
    sentences.extend(describe_stuck(&stuck, describe_op));
    sentences.push(if tried_all {
        ALL_STUCK.to_owned()
    } else {
        TRIED_STUCK.to_owned()
    });

    let marked = stuck.iter().map(|&op| operations[op].call.index).collect();
    Explanation {
        headline,
        sentences,
        marked,
        ..Explanation::default()
    }
}

/// Says for each operation that it cannot come next. Those beyond a limit are only counted.
fn describe_stuck(stuck: &[usize], describe_op: &dyn Fn(usize) -> String) -> Vec<String> {
    let mut sentences = Vec::new();
    for &op in stuck.iter().take(MOST_LISTED) {
        let clause = describe_op(op);
        sentences.push(format!("This cannot come next: {clause}."));
    }
    if stuck.len() > MOST_LISTED {
        let others = stuck.len() - MOST_LISTED;
        sentences.push(format!("Nor can any of {others} others."));
    }
    sentences
}

/// The states in which some order lets an operation take effect, if they are few and the operation
/// is illegal in each. `reached` are all configurations.
fn states_refusing<I, O>(
    model: NextState<'_>,
    operations: &[Operation<I, O>],
    reached: &Reached,
    op: usize,
) -> Option<Vec<u32>> {
    let mut states = Vec::new();
    for (_, state) in reached
        .iter()
        .filter(|(done, _)| may_follow(operations, done, op))
    {
        if states.contains(state) {
            continue;
        }
        let is_legal = model(*state, op).is_some();
        if is_legal || states.len() == STATES_MOST {
            return None;
        }
        states.push(*state);
    }
    Some(states)
}

/// "1 or 2", in an order that does not depend on how states hash.
fn either(states: &[u32], in_words: &dyn Fn(u32) -> String) -> String {
    let mut states: Vec<String> = states.iter().copied().map(in_words).collect();
    states.order_by_key(String::clone);
    states.join(" or ")
}

/// A sentence that lists a legal order and the state after it. Only the end of a long order is
/// listed.
fn describe_order(order: &[usize], step: impl Fn(usize) -> String, state: &str) -> String {
    if order.is_empty() {
        return format!("At the start {state}.");
    }
    let mut before = order.len().saturating_sub(MOST_LISTED);
    if before == 1 {
        before = 0;
    }
    let steps: Vec<String> = order[before..].iter().map(|&op| step(op)).collect();
    let steps = steps.join("; ");
    if before == 0 {
        format!("This order is legal: {steps}. Then {state}.")
    } else {
        format!(
            "Some order of {before} operations is legal, followed by these: {steps}. Then {state}."
        )
    }
}

/// The order with the most completed operations, and the fewest unknown ones among those.
///
/// The search is depth first. It records in `tried` each set of operations with the state that it
/// led to, and ends at `max_tried` of them.
fn longest<I, O>(
    model: NextState<'_>,
    operations: &[Operation<I, O>],
    tried: &mut Reached,
    max_tried: usize,
) -> PartialOrdering {
    let start = PartialOrdering {
        order: Vec::new(),
        completed: 0,
        state: 0,
    };
    let mut best = start.clone();

    let mut stack = vec![start];
    while let Some(attempt) = stack.pop() {
        // Orders of the same operations that reach the same state have the same continuations.
        let mut set = attempt.order.clone();
        set.sort_unstable();
        if tried.len() >= max_tried || !tried.insert((set, attempt.state)) {
            continue;
        }

        let rank = |attempt: &PartialOrdering| (attempt.completed, Reverse(attempt.order.len()));
        if rank(&attempt) > rank(&best) {
            best = attempt.clone();
        }

        // The stack reverses this order, so the earliest operation is tried first.
        for op in (0..operations.len()).rev() {
            if may_follow(operations, &attempt.order, op)
                && let Some(longer) = followed_by(model, operations, &attempt, op)
            {
                stack.push(longer);
            }
        }
    }
    best
}

fn followed_by<I, O>(
    model: NextState<'_>,
    operations: &[Operation<I, O>],
    attempt: &PartialOrdering,
    op: usize,
) -> Option<PartialOrdering> {
    let operation = &operations[op];
    let seen = answer(operation);
    let state = model(attempt.state, op)?;
    let mut order = attempt.order.clone();
    order.push(op);
    let completed = attempt.completed + usize::from(seen.is_some());
    Some(PartialOrdering {
        order,
        completed,
        state,
    })
}

fn is_completed<I, O>(operation: &Operation<I, O>) -> bool {
    matches!(operation.outcome, Outcome::Completed(_))
}

/// Whether time allows an operation to come next.
fn may_follow<I, O>(operations: &[Operation<I, O>], order: &[usize], op: usize) -> bool {
    let called = operations[op].called;
    let waiting = |other: usize| is_completed(&operations[other]) && !order.contains(&other);
    let earlier = |other: usize| operations[other].returned.is_some_and(|end| end < called);
    let linked = operations[op]
        .after
        .is_some_and(|before| waiting(before as usize));
    let possible = !matches!(operations[op].outcome, Outcome::Failed) && !order.contains(&op);
    let overtakes = (0..operations.len()).any(|other| waiting(other) && earlier(other));
    possible && !linked && !overtakes
}
