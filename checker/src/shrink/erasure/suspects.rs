//! Elements that most likely contradict each other, from one look at each answer. Of thousands of
//! elements this names one or two, so that nobody has to judge the others again to find out. What
//! is named is judged before anybody is told.

use testimony_history::{Answer, Call, Model as Kind, Operation, Value};

type Recorded = Operation<Call, Answer>;

/// The elements that are probably enough for a contradiction; none where no look finds any.
pub(crate) fn suspects(kind: Kind, initial: &Value, operations: &[Recorded]) -> Vec<Value> {
    match kind {
        Kind::Set => crate::objects::set::shrink::suspects::suspects(initial, operations),
        Kind::Queue => crate::objects::queue::shrink::suspects::suspects(operations),
        _ => Vec::new(),
    }
}
