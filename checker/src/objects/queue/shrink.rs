//! How the history of a queue shrinks.
//!
//! Take an order of a history, and drop from it every operation on some values, with the unknown
//! dequeues that took one: the queue still gives what it was given, in that order. The values that
//! it starts with cannot be left out.

pub(crate) mod turns;

use std::ops::Range;

use rustc_hash::FxHashSet;
use testimony_core::{Answer, Call, Function, Value};

use super::decide::anomaly;
use super::model::{Queue, transferred_value};
use crate::shrink::reductions::{Anchor, Lead, Reductions};
use crate::spec::operations::{Recorded, filter, returned_value};
use crate::spec::values::{canonical, distinct};
use turns::Turns;

impl Reductions for Queue {
    /// Keeps the dequeues of an initial value that left too often. Suppose a queue starts as `[3,
    /// 2]` and gives 3, 2, 3. Without the first answer, only the last can have taken the 3, and
    /// what remains accuses the correct dequeue of 2.
    fn keeps_answer(&self, operations: &[Recorded], place: usize) -> bool {
        let Some(value) = returned_value(&operations[place]) else {
            return false;
        };
        let mut takers = operations
            .iter()
            .filter(|op| returned_value(op) == Some(value));
        let copies = self
            .initial()
            .iter()
            .filter(|initial| *initial == value)
            .count();
        copies > 0 && takers.nth(copies).is_some()
    }

    fn anchor(&self, operation: &Recorded, _only: Option<&Value>) -> Option<Anchor<Call, Answer>> {
        let found_empty = operation.input.f == Function::Dequeue
            && returned_value(operation) == Some(&Value::Null);
        (found_empty && self.starts_empty()).then_some(Anchor::Start)
    }

    fn elements(&self, operations: &[Recorded]) -> Vec<Value> {
        distinct(
            operations.iter().filter_map(transferred_value),
            self.initial(),
        )
    }

    fn without(&self, operations: &[Recorded], gone: &FxHashSet<Value>) -> Option<Vec<Recorded>> {
        let is_gone = |value: &Value| gone.contains(&canonical(value));
        Some(filter(operations, |op| {
            !transferred_value(op).is_some_and(is_gone)
        }))
    }

    /// The batches of values ([`Turns`]) from which the shrinker may cut an excerpt. There are none
    /// unless the queue starts empty and values repeat; for distinct values, dropping values gives
    /// a clearer result.
    fn places(&self, operations: &[Recorded]) -> Range<usize> {
        if self.starts_empty() && turns::repeats(operations) {
            0..Turns::new(operations).len()
        } else {
            0..0
        }
    }

    fn excerpt(&self, operations: &[Recorded], places: &Range<usize>) -> Option<Vec<Recorded>> {
        Some(Turns::new(operations).excerpt(operations, places))
    }

    fn lead(&self, operations: &[Recorded]) -> Option<Lead> {
        let anomaly = anomaly(self.initial(), operations)?;
        Some(Lead::Elements(anomaly.elements(self.initial(), operations)))
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::Model as Kind;

    use super::*;
    use crate::objects::tests::lines::history;

    #[test]
    fn a_value_that_is_a_list_stays_whole() {
        let lines = "1 invoke enqueue 1\n1 ok enqueue 1\n1 invoke dequeue\n1 ok dequeue [1,2]\n\
            1 invoke dequeue\n1 ok dequeue []";
        let queue = Queue::default();
        let all = history(Kind::Queue, lines).into_operations();
        let left = queue.without(&all, &FxHashSet::from_iter([Value::Int(1)]));
        assert_eq!(left.unwrap(), all[1..]);
        assert!(
            queue.anchor(&all[2], None).is_none(),
            "[] is a value, not an empty queue"
        );
    }
}
