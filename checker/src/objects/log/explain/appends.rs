//! Counts the appends to a log that may have, or must have, taken effect before an operation.

use rustc_hash::FxHashMap;
use testimony_core::{Answer, Call, Function, Operation, Outcome, Position, Value};

/// The times of a history's appends, both in total and for selected elements.
pub(super) struct Appends<'a> {
    all: AppendTimes,
    of: FxHashMap<&'a Value, ElementAppends<'a>>,
}

/// The appends of an element.
#[derive(Default)]
struct ElementAppends<'a> {
    times: AppendTimes,
    first: Option<&'a Operation<Call, Answer>>,
}

/// When appends were called, and when they returned, in order.
#[derive(Default)]
struct AppendTimes {
    calls: Vec<Position>,
    returns: Vec<Position>,
}

impl<'a> Appends<'a> {
    /// Indexes the times of all appends, and separately those of each of `elements`. O(n log n).
    pub(super) fn new(
        history: &'a [Operation<Call, Answer>],
        elements: impl Iterator<Item = &'a Value>,
    ) -> Self {
        let mut all = AppendTimes::default();
        let mut of: FxHashMap<&Value, ElementAppends<'_>> = elements
            .map(|element| (element, ElementAppends::default()))
            .collect();

        for operation in history {
            if operation.input.f == Function::Append
                && operation.outcome != Outcome::Failed
                && let Some(element) = &operation.input.value
            {
                all.add(operation);
                if let Some(element) = of.get_mut(element) {
                    element.times.add(operation);
                    element.first.get_or_insert(operation);
                }
            }
        }

        // The appends before an operation are counted by bisection.
        all.sort();
        for element in of.values_mut() {
            element.times.sort();
        }
        Appends { all, of }
    }

    /// How many appends of an element, or of any, had begun when an operation ended.
    pub(super) fn count_called_by_end(
        &self,
        element: Option<&Value>,
        by: &Operation<Call, Answer>,
    ) -> usize {
        let times = self.times(element);
        let end = by.returned.unwrap_or(Position::MAX);
        times.map_or(0, |times| times.calls.partition_point(|&call| call <= end))
    }

    /// How many appends of an element, or of any, had ended when an operation began.
    pub(super) fn count_returned_before(
        &self,
        element: Option<&Value>,
        by: &Operation<Call, Answer>,
    ) -> usize {
        let times = self.times(element);
        times.map_or(0, |times| {
            times.returns.partition_point(|&end| end < by.called)
        })
    }

    /// Whether one append at most made an element.
    pub(super) fn is_appended_at_most_once(&self, element: &Value) -> bool {
        let times = self.times(Some(element));
        times.is_none_or(|times| times.calls.len() <= 1)
    }

    /// The only append of an element, and the offset that it returned.
    pub(super) fn placed(&self, element: &Value) -> Option<(&'a Operation<Call, Answer>, u64)> {
        if !self.is_appended_at_most_once(element) {
            return None;
        }
        let append = self.of.get(element)?.first?;
        match &append.outcome {
            Outcome::Completed(answer) => Some((append, answer.result.as_ref()?.to_u64()?)),
            Outcome::Failed | Outcome::Unknown => None,
        }
    }

    fn times(&self, element: Option<&Value>) -> Option<&AppendTimes> {
        match element {
            Some(element) => self.of.get(element).map(|element| &element.times),
            None => Some(&self.all),
        }
    }
}

impl AppendTimes {
    fn sort(&mut self) {
        self.calls.sort_unstable();
        self.returns.sort_unstable();
    }

    fn add(&mut self, append: &Operation<Call, Answer>) {
        self.calls.push(append.called);
        if matches!(append.outcome, Outcome::Completed(_)) {
            self.returns.extend(append.returned);
        }
    }
}
