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
    explain_by_longest_order(&model, operations, sentence, step, &state)
}

/// Maps the numbers of a state and an operation to the number of the next state. Numbers let the
/// callers be compiled once for all models.
type NextState<'a> = &'a dyn Fn(u32, usize) -> Option<u32>;

/// Explains to the user why no order of `operations` is legal, for example: "This order is legal:
/// p1 wrote 1. Then the register is 1. This cannot come next: p2 read 2."
///
/// The callbacks turn the indices of operations and states into text. `describe_op` words an
/// operation for a sentence of its own, and `describe_list_item` for the list of an order.
fn explain_by_longest_order<I, O>(
    model: NextState<'_>,
    operations: &[Operation<I, O>],
    describe_op: &dyn Fn(usize) -> String,
    describe_list_item: &dyn Fn(usize) -> String,
    describe_states: &dyn Fn(&[u32]) -> String,
) -> Explanation {
    // Find the legal order that gets furthest, and the operations at which it gets stuck.
    let search = ExploredOrders::search(model, operations);
    let stuck = completed_operations_due_next(operations, &search.best.order);

    // Blame a single operation if possible, because that is easiest to understand.
    let headline = if let [culprit] = stuck[..] {
        search.headline_blaming(culprit, describe_op, describe_states)
    } else {
        search.general_headline()
    };

    // As evidence, show that order and what cannot follow it.
    let final_state = describe_states(&[search.best.state]);
    let legal_order = describe_order(&search.best.order, describe_list_item, &final_state);
    let mut sentences = vec![legal_order];
    sentences.extend(describe_stuck(&stuck, describe_op));
    sentences.push(search.note_on_other_orders().to_owned());

    let calls_to_highlight = stuck.iter().map(|&op| operations[op].call.index).collect();
    Explanation {
        headline,
        sentences,
        marked: calls_to_highlight,
        ..Explanation::default()
    }
}

/// The result of a limited search for the longest legal order.
struct ExploredOrders<'a, I, O> {
    model: NextState<'a>,
    operations: &'a [Operation<I, O>],
    best: PartialOrdering,
    tried: Reached,
    /// Whether the search ended before its limit.
    is_exhaustive: bool,
}

impl<'a, I, O> ExploredOrders<'a, I, O> {
    /// Runs the search. The more operations there are, the fewer orders it can afford to try.
    fn search(model: NextState<'a>, operations: &'a [Operation<I, O>]) -> Self {
        const FEWEST_TRIED: usize = 10;
        let work_per_order = operations.len().pow(3).max(1);
        let max_tried = (MOST_WORK / work_per_order).clamp(FEWEST_TRIED, MOST_TRIED);

        let mut tried = HashSet::new();
        let best = longest(model, operations, &mut tried, max_tried);
        let is_exhaustive = tried.len() < max_tried;
        ExploredOrders {
            model,
            operations,
            best,
            tried,
            is_exhaustive,
        }
    }

    /// A headline that blames `culprit`, or the general one if the search does not prove that much.
    fn headline_blaming(
        &self,
        culprit: usize,
        describe_op: &dyn Fn(usize) -> String,
        describe_states: &dyn Fn(&[u32]) -> String,
    ) -> String {
        let all_others_fit = self.best.completed + 1 == self.total_completed();
        if self.is_exhaustive
            && let Some(states) = states_refusing(self.model, self.operations, &self.tried, culprit)
        {
            format!(
                "{}, but in every order of the operations shown, by then {}",
                describe_op(culprit),
                describe_states(&states)
            )
        } else if all_others_fit {
            format!(
                "{}, which fits into no order of the other operations",
                describe_op(culprit)
            )
        } else {
            self.general_headline()
        }
    }

    /// A headline that says how many of the completed operations fit into an order.
    fn general_headline(&self) -> String {
        let total = self.total_completed();
        let fitting = self.best.completed;
        let qualifier = if self.is_exhaustive {
            " at most"
        } else {
            ", and no order that was tried has more"
        };
        format!(
            "no order explains these operations: \
             of the {total} that must have happened {fitting} fit{qualifier}"
        )
    }

    /// Says that the other orders get stuck too, as far as they were tried.
    fn note_on_other_orders(&self) -> &'static str {
        if self.is_exhaustive {
            ALL_STUCK
        } else {
            TRIED_STUCK
        }
    }

    /// How many of all operations completed.
    fn total_completed(&self) -> usize {
        self.operations.iter().filter(|op| is_completed(op)).count()
    }
}

/// The completed operations whose times allow them to come directly after `order`.
fn completed_operations_due_next<I, O>(
    operations: &[Operation<I, O>],
    order: &[usize],
) -> Vec<usize> {
    (0..operations.len())
        .filter(|&op| is_completed(&operations[op]) && may_follow(operations, order, op))
        .collect()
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

/// Searches depth first for the legal order that includes the most completed operations.
///
/// `visited` collects the nodes of the search, which gives up after `max_visited` of them.
fn longest<I, O>(
    model: NextState<'_>,
    operations: &[Operation<I, O>],
    visited: &mut Reached,
    max_visited: usize,
) -> PartialOrdering {
    let mut best = PartialOrdering::EMPTY;
    let mut stack = vec![PartialOrdering::EMPTY];
    while visited.len() < max_visited
        && let Some(current) = stack.pop()
    {
        // Orders of the same operations that reach the same state continue alike, so try only one.
        let is_new = visited.insert((current.sorted_operations(), current.state));
        if !is_new {
            continue;
        }

        if current.score() > best.score() {
            best = current.clone();
        }

        // Push the extensions in reverse, so that the earliest operation is tried first.
        for next in (0..operations.len()).rev() {
            if may_follow(operations, &current.order, next)
                && let Some(extended) = followed_by(model, operations, &current, next)
            {
                stack.push(extended);
            }
        }
    }
    best
}

impl PartialOrdering {
    /// No operations, and the initial state, which has the number 0.
    const EMPTY: Self = PartialOrdering {
        order: Vec::new(),
        completed: 0,
        state: 0,
    };

    /// The operations as a set, regardless of their order.
    fn sorted_operations(&self) -> Vec<usize> {
        let mut operations = self.order.clone();
        operations.sort_unstable();
        operations
    }

    /// More completed operations score higher. In a tie, fewer of unknown outcome do.
    fn score(&self) -> (usize, Reverse<usize>) {
        (self.completed, Reverse(self.order.len()))
    }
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
