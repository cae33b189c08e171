//! Every way in which a queue of distinct values can fail.

use testimony_core::Value;

use super::model::transferred_value;
use crate::spec::operations::Recorded;
use crate::spec::values::distinct;

/// A dequeue whose answer no order explains. Operations are numbers in their partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct QueueAnomaly {
    pub(super) dequeue: u32,
    pub(super) cause: Cause,
    /// The values that had to leave the queue before the dequeue could answer as it did.
    pub(super) values: Vec<Arrival>,
}

/// Why a dequeue cannot have answered as it did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// When the dequeue returned, its value had been dequeued more often than enqueued. This also
    /// applies if values repeat.
    Surplus,
    /// Another value was enqueued before the dequeued one, and had not left.
    Overtook,
    /// The dequeue found the queue empty, but at every moment some value was in it.
    NotEmpty,
    /// More values had to leave the queue before the dequeue returned than dequeues of unknown
    /// outcome can have taken. `behind` is the last value that is known to have left by then.
    Lost { behind: Arrival },
}

/// How a value came into the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Arrival {
    /// The value was in the initial queue, at this index.
    Initial(u32),
    /// The value was enqueued by this operation.
    Enqueue(u32),
}

impl Arrival {
    pub(super) fn value<'a>(
        self,
        initial: &'a [Value],
        operations: &'a [Recorded],
    ) -> Option<&'a Value> {
        match self {
            Arrival::Initial(place) => initial.get(place as usize),
            Arrival::Enqueue(op) => transferred_value(&operations[op as usize]),
        }
    }
}

impl QueueAnomaly {
    pub(super) fn new(
        dequeue: u32,
        cause: Cause,
        values: impl IntoIterator<Item = Arrival>,
    ) -> Self {
        QueueAnomaly {
            dequeue,
            cause,
            values: values.into_iter().collect(),
        }
    }

    /// All values that take part: a counterexample keeps the operations on these.
    pub(super) fn elements(&self, initial: &[Value], operations: &[Recorded]) -> Vec<Value> {
        let behind = match self.cause {
            Cause::Lost { behind } => Some(behind),
            _ => None,
        };
        let others = self
            .values
            .iter()
            .chain(&behind)
            .filter_map(|entry| entry.value(initial, operations));
        distinct(
            others.chain(transferred_value(&operations[self.dequeue as usize])),
            &[],
        )
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::Model;
    use testimony_history::{ReadOptions, read};

    use super::*;
    use crate::objects::queue::decide::anomaly;

    fn named(lines: &str) -> Vec<Value> {
        let text = format!("{{\"testimony\":1}}\n{lines}");
        let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        let (history, _) = recording.history(Model::Queue).unwrap();
        let all = history.operations();
        anomaly(&[], all).map_or_else(Vec::new, |found| found.elements(&[], all))
    }

    #[test]
    fn the_one_that_was_overtaken_and_the_one_that_overtook_it_are_named() {
        let two = r#"{"process":1,"type":"invoke","f":"enqueue","value":5}
            {"process":1,"type":"ok","f":"enqueue","value":5}
            {"process":1,"type":"invoke","f":"enqueue","value":6}
            {"process":1,"type":"ok","f":"enqueue","value":6}
            {"process":2,"type":"invoke","f":"dequeue"}
            {"process":2,"type":"ok","f":"dequeue","value":6}
            {"process":3,"type":"invoke","f":"dequeue"}
            {"process":3,"type":"ok","f":"dequeue","value":5}"#;
        assert_eq!(named(two), [Value::Int(5), Value::Int(6)]);
        let dequeued = |value: i32| format!(r#""f":"dequeue","value":{value}"#);
        let in_order = two
            .replace(&dequeued(5), &dequeued(7))
            .replace(&dequeued(6), &dequeued(5))
            .replace(&dequeued(7), &dequeued(6));
        assert_eq!(named(&in_order), []);
    }

    #[test]
    fn what_came_once_and_left_twice_is_named() {
        let twice = r#"{"process":1,"type":"invoke","f":"enqueue","value":5}
            {"process":1,"type":"ok","f":"enqueue","value":5}
            {"process":2,"type":"invoke","f":"dequeue"}
            {"process":2,"type":"ok","f":"dequeue","value":5}
            {"process":2,"type":"invoke","f":"dequeue"}
            {"process":2,"type":"ok","f":"dequeue","value":5}"#;
        assert_eq!(named(twice), [Value::Int(5)]);
    }
}
