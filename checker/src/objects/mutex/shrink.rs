//! How the history of a mutex shrinks: after a release it is free, as at the start.

use testimony_core::{Answer, Call, Function, Value};

use super::decide::anomalies;
use super::model::Mutex;
use crate::shrink::reductions::{Anchor, Lead, Reductions, Relaxed};
use crate::spec::operations::{Recorded, answer, result};

impl Reductions for Mutex {
    fn weaker(&self, operation: &Recorded) -> Option<Relaxed<Call, Answer>> {
        let has_token = matches!(result(operation)?, Value::Int(_));
        if !has_token {
            return None;
        }
        let weaker = Relaxed::without_result(operation)?;
        Some(Relaxed {
            text: "its fencing token is left out",
            ..weaker
        })
    }

    /// Lets a counterexample start after a completed release, because the mutex is then free, as at
    /// the start.
    fn anchor(&self, operation: &Recorded, _only: Option<&Value>) -> Option<Anchor<Call, Answer>> {
        answer(operation)?;
        (operation.input.f == Function::Release).then_some(Anchor::Start)
    }

    /// Suggests the operations of the first anomaly as a counterexample.
    fn lead(&self, operations: &[Recorded]) -> Option<Lead> {
        anomalies(operations).first()?.lead()
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::Model as Kind;

    use super::*;
    use crate::objects::tests::lines::history_at;

    /// The lead for these events with distinct timestamps, and with equal ones.
    fn found(lines: &[&str]) -> [Option<Lead>; 2] {
        let lines = lines.join("\n");
        [1, 0].map(|apart| Mutex.lead(history_at(Kind::Mutex, apart, &lines).operations()))
    }

    #[test]
    fn a_refused_process_has_nothing_to_release() {
        let refused = "2 invoke acquire null\n2 ok acquire null \"result\":false";
        let granted = "2 invoke acquire null\n2 ok acquire null \"result\":true";
        let unknown = "2 invoke acquire null\n2 info acquire null";
        let released = "2 invoke release null\n2 ok release null";
        assert_eq!(
            found(&[refused, released, granted]),
            [1, 1].map(|op| Some(Lead::Only(vec![op])))
        );
        assert_eq!(found(&[refused, granted, released]), [None, None]);
        assert_eq!(found(&[unknown, released]), [None, None]);
    }
}
