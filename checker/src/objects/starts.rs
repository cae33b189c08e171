//! The candidate initial values (starts) of an object whose initial value is stated to be unknown.
//!
//! Unlike [guesses](super::guesses), they are exhaustive or say that they are not: a history is a
//! violation only if no start at all explains it.

use rustc_hash::FxHashMap;
use testimony_core::{Function, Position, RecordedHistory, Value};

use super::guesses::{Guesses, Insertions, Sighted, by_return};
use crate::spec::operations::{Recorded, returned_value};

/// The most candidates for the initial contents of a collection.
const STARTS_MAX: usize = 256;
/// The most elements in all candidates together.
pub(crate) const ELEMENTS_MAX: usize = 1 << 21;

/// The initial values to try, besides the empty one.
#[derive(Debug, Default)]
pub(crate) struct Starts {
    /// The plausible initial values. A history passes if any of them explains it.
    pub(crate) likely: Vec<Value>,
    /// The initial values with an element that was seen only after the history had added it too. A
    /// duplicate or a wrong order looks the same, so a history that needs one of them is undecided.
    pub(crate) unlikely: Vec<Value>,
    /// Whether the candidates are exhaustive: if none explains the history, no initial value does.
    pub(crate) is_exhaustive: bool,
    elements: usize,
}

impl Starts {
    pub(crate) fn from_history(history: &RecordedHistory, list: fn(&[&Recorded]) -> Self) -> Self {
        list(&Vec::from_iter(&by_return(history)))
    }

    /// An empty list that counts as exhaustive. The caller then adds all candidates that matter.
    pub(crate) fn exhaustive() -> Self {
        Starts {
            is_exhaustive: true,
            ..Starts::default()
        }
    }

    /// Adds a candidate for a collection's initial elements. If that exceeds a limit, marks the
    /// list as incomplete and returns false.
    pub(crate) fn add(&mut self, elements: Vec<Value>, is_likely: bool) -> bool {
        self.elements += elements.len();
        if self.likely.len() + self.unlikely.len() == STARTS_MAX || self.elements > ELEMENTS_MAX {
            self.is_exhaustive = false;
            return false;
        }
        if is_likely {
            self.likely.push(Value::list(elements));
        } else {
            self.unlikely.push(Value::list(elements));
        }
        true
    }

    /// Adds the elements that these dequeues returned as a candidate for the initial queue. Returns
    /// whether there was room.
    pub(crate) fn add_taken(&mut self, dequeues: &[&Dequeued<'_>]) -> bool {
        let elements = dequeues.iter().map(|dequeue| dequeue.element.clone());
        let is_likely = dequeues
            .iter()
            .all(|dequeue| dequeue.sighted != Sighted::After);
        self.add(elements.collect(), is_likely)
    }
}

impl From<Guesses> for Starts {
    fn from(guesses: Guesses) -> Self {
        Starts {
            likely: guesses.values,
            is_exhaustive: guesses.is_exhaustive,
            ..Starts::default()
        }
    }
}

/// Calls `take` with `sure` plus each subset of `open`, until it returns false.
pub(crate) fn each_subset<T: Clone>(sure: &[T], open: &[T], mut take: impl FnMut(Vec<T>) -> bool) {
    // Offer more subsets than `Starts` has room for, so that it notices that it is not exhaustive.
    let open = &open[..open.len().min(STARTS_MAX.ilog2() as usize + 1)];
    for bits in 0..1_usize << open.len() {
        let chosen = (0..open.len()).filter(|at| bits >> at & 1 == 1);
        if !take(
            sure.iter()
                .chain(chosen.map(|at| &open[at]))
                .cloned()
                .collect(),
        ) {
            return;
        }
    }
}

/// The earliest return of an operation for which `counts` holds. Operations are sorted by return.
pub(crate) fn first_return(
    operations: &[&Recorded],
    counts: impl Fn(&Recorded) -> bool,
) -> Position {
    let first = operations.iter().find(|op| counts(op));
    first.and_then(|op| op.returned).unwrap_or(Position::MAX)
}

/// A dequeue that may have taken one of the queue's initial elements.
pub(crate) struct Dequeued<'a> {
    pub(crate) op: &'a Recorded,
    pub(crate) element: &'a Value,
    pub(crate) sighted: Sighted,
}

/// Lists the dequeues that may have taken an element which was in the queue before the recording
/// began.
pub(crate) fn dequeued_from_start<'a>(operations: &[&'a Recorded]) -> Vec<Dequeued<'a>> {
    // Once the queue was found empty, its initial elements are gone, so later calls do not matter.
    let first_empty_dequeue = operations.iter().find(|op| found_queue_empty(op));
    let emptied_by = first_return(operations, found_queue_empty);
    let enqueues = Insertions::new(operations, &Function::Enqueue);

    // All that was enqueued before then is gone too, and so accounts for some of the dequeues.
    let mut balance = DequeueBalance::default();
    for &op in operations.iter().filter(|op| op.called <= emptied_by) {
        if op.input.f == Function::Dequeue {
            balance.count_dequeue(op, &enqueues);
        } else if let Some(empty_dequeue) = first_empty_dequeue {
            balance.count_enqueue_if_before(op, empty_dequeue.called);
        }
    }
    balance.into_unexplained_dequeues()
}

/// Whether `op` is a dequeue that returned no element.
fn found_queue_empty(op: &Recorded) -> bool {
    op.input.f == Function::Dequeue && returned_value(op) == Some(&Value::Null)
}

/// Compares how often each element left a queue with how often it entered.
#[derive(Default)]
struct DequeueBalance<'a> {
    /// The dequeues that returned an element.
    dequeues: Vec<Dequeued<'a>>,
    /// For each element, its dequeues minus its enqueues.
    surplus: FxHashMap<&'a Value, i64>,
    unanswered_dequeues: i64,
}

impl<'a> DequeueBalance<'a> {
    /// Counts a dequeue, unless it found the queue empty.
    fn count_dequeue(&mut self, op: &'a Recorded, enqueues: &Insertions<'_>) {
        match returned_value(op) {
            None => self.unanswered_dequeues += 1,
            Some(Value::Null) => {}
            Some(element) => {
                *self.surplus.entry(element).or_default() += 1;
                let sighted = enqueues.sighted(element, op);
                self.dequeues.push(Dequeued {
                    op,
                    element,
                    sighted,
                });
            }
        }
    }

    /// Counts an enqueue if it returned before `deadline`.
    fn count_enqueue_if_before(&mut self, op: &'a Recorded, deadline: Position) {
        if let Some(element) = &op.input.value
            && op.returned.is_some_and(|returned| returned < deadline)
        {
            *self.surplus.entry(element).or_default() -= 1;
        }
    }

    /// The dequeues of the elements that may have left more often than they entered. A dequeue
    /// without an answer may have taken any element.
    fn into_unexplained_dequeues(mut self) -> Vec<Dequeued<'a>> {
        self.dequeues
            .retain(|dequeue| self.surplus[dequeue.element] + self.unanswered_dequeues > 0);
        self.dequeues
    }
}
