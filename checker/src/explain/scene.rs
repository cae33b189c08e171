//! The operations of a counterexample, as an object looks through them for a known contradiction.

use testimony_core::{Answer, Call, Function, Operation, Outcome, Value};

use super::words::Words;
use crate::spec::explanation::{CycleEdge, Explanation, Why};
use crate::spec::operations::{answer, precedes, result};
use crate::spec::values::items;

/// The operations to explain, and the wording for them. Operations are numbers.
pub(crate) struct Scene<'a> {
    pub(crate) operations: &'a [Operation<Call, Answer>],
    pub(crate) initial: &'a Value,
    pub(crate) words: &'a Words<'a>,
}

impl Scene<'_> {
    /// The operations of a function that happened or may have.
    pub(crate) fn possible_calls(&self, f: &Function) -> Vec<usize> {
        (0..self.operations.len())
            .filter(|&op| self.operations[op].outcome != Outcome::Failed)
            .filter(|&op| self.operations[op].input.f == *f)
            .collect()
    }

    /// The operations of a function that happened.
    pub(crate) fn completed_calls(&self, f: &Function) -> Vec<usize> {
        let mut certain = self.possible_calls(f);
        certain.retain(|&op| self.answer(op).is_some());
        certain
    }

    /// The answer, if the operation certainly happened.
    pub(crate) fn answer(&self, op: usize) -> Option<&Answer> {
        answer(&self.operations[op])
    }

    /// The operation's result; null counts as none.
    pub(crate) fn result(&self, op: usize) -> Option<&Value> {
        result(&self.operations[op])
    }

    /// The argument, null if there is none.
    pub(crate) fn argument(&self, op: usize) -> &Value {
        self.operations[op]
            .input
            .value
            .as_ref()
            .unwrap_or(&Value::Null)
    }

    /// Whether one operation ended before another began.
    pub(crate) fn precedes(&self, first: usize, then: usize) -> bool {
        precedes(self.operations, first, then)
    }

    /// The index of a recorded operation in the counterexample, if it is part of it.
    pub(crate) fn index_of(&self, operation: &Operation<Call, Answer>) -> Option<usize> {
        self.operations
            .iter()
            .position(|shown| shown.call == operation.call)
    }

    /// The object's initial elements.
    pub(crate) fn initial_elements(&self) -> &[Value] {
        items(self.initial)
    }

    /// How often a value is there at the start.
    pub(crate) fn initial_copies(&self, value: &Value) -> usize {
        count(self.initial_elements(), value)
    }

    /// Describes an operation and the time of its call.
    pub(crate) fn describe_with_time(&self, op: usize) -> String {
        self.words.deed_at(op)
    }

    /// An explanation with this headline, and a sentence for each operation in `involved`.
    pub(crate) fn explanation(&self, headline: String, involved: &[usize]) -> Explanation {
        let mut involved = involved.to_vec();
        involved.sort_unstable();
        involved.dedup();
        let sentence = |&op: &usize| format!("{}.", self.words.sentence(op));
        Explanation {
            headline,
            sentences: involved.iter().map(sentence).collect(),
            marked: involved.iter().map(|&op| self.index(op)).collect(),
            ..Explanation::default()
        }
    }

    /// The cycle in which `first` ended before `then` began, but must take effect after it.
    pub(crate) fn cycle(&self, first: usize, then: usize) -> Option<Vec<CycleEdge>> {
        let edge = |from, to, why| CycleEdge {
            from: self.index(from),
            to: self.index(to),
            why,
        };
        Some(vec![
            edge(first, then, Why::RealTime),
            edge(then, first, Why::WriteOrder),
        ])
    }

    fn index(&self, op: usize) -> u64 {
        self.operations[op].call.index
    }
}

/// How often a value is among values.
pub(crate) fn count(values: &[Value], value: &Value) -> usize {
    values.iter().filter(|other| *other == value).count()
}

/// A count as "once", "twice" or "3 times".
pub(crate) fn times(count: usize) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        more => format!("{more} times"),
    }
}

/// All ordered pairs of different elements of `of`.
pub(crate) fn pairs(of: &[usize]) -> impl Iterator<Item = (usize, usize)> {
    of.iter()
        .flat_map(move |&a| of.iter().map(move |&b| (a, b)))
        .filter(|(a, b)| a != b)
}
