//! How the history of a mutex shrinks: after a release it is free, as at the start.

use testimony_history::{Answer, Call, Function, Value};

use super::model::Mutex;
use super::unheld;
use crate::shrink::reductions::{Anchor, Lead, Reductions, Relaxed};
use crate::spec::operations::{Recorded, answer, result};

impl Reductions for Mutex {
    fn weaker(&self, operation: &Recorded) -> Option<Relaxed<Call, Answer>> {
        let has_token = matches!(result(operation)?, Value::Int(_));
        let weaker = Relaxed::without_result(operation).filter(|_| has_token)?;
        Some(Relaxed {
            text: "its fencing token is left out",
            ..weaker
        })
    }

    fn anchor(&self, operation: &Recorded, _only: Option<&Value>) -> Option<Anchor<Call, Answer>> {
        answer(operation)?;
        (operation.input.f == Function::Release).then_some(Anchor::Start)
    }

    fn lead(&self, operations: &[Recorded]) -> Option<Lead> {
        unheld::release(operations).map(Lead::Alone)
    }
}
