//! Releases by somebody who had never acquired the lock. What others did has nothing to do with it.

use rustc_hash::FxHashMap;
use testimony_history::{Function, Outcome, Value};

use crate::spec::operations::{Recorded, precedes};

/// The first completed release of a process that cannot have acquired the lock by then. Alone it
/// contradicts itself as well. O(n), where times are fine enough to tell who came first.
pub(super) fn release(operations: &[Recorded]) -> Option<usize> {
    let mut first: FxHashMap<u64, usize> = FxHashMap::default();
    for (place, operation) in operations.iter().enumerate() {
        if may_acquire(operation) {
            first.entry(operation.process).or_insert(place);
        }
    }
    (0..operations.len()).find(|&place| {
        let operation = &operations[place];
        let acquired = first.get(&operation.process);
        let is_release = operation.input.f == Function::Release && operation.returned.is_some();
        is_release && acquired.is_none_or(|&acquire| precedes(operations, place, acquire))
    })
}

fn may_acquire(operation: &Recorded) -> bool {
    let refused = match &operation.outcome {
        Outcome::Completed(answer) => answer.result == Some(Value::Bool(false)),
        Outcome::Unknown => false,
        Outcome::Failed => true,
    };
    operation.input.f == Function::Acquire && !refused
}

#[cfg(test)]
mod tests {
    use testimony_history::Model::Mutex;

    use super::*;
    use crate::objects::tests::lines::history_at;

    /// At a time of their own each, and all at one time.
    fn found(lines: &[&str]) -> [Option<usize>; 2] {
        let lines = lines.join("\n");
        [1, 0].map(|apart| release(history_at(Mutex, apart, &lines).operations()))
    }

    #[test]
    fn who_was_refused_has_nothing_to_release() {
        let refused = "2 invoke acquire null\n2 ok acquire null \"result\":false";
        let granted = "2 invoke acquire null\n2 ok acquire null \"result\":true";
        let unknown = "2 invoke acquire null\n2 info acquire null";
        let released = "2 invoke release null\n2 ok release null";
        assert_eq!(found(&[refused, released, granted]), [Some(1); 2]);
        assert_eq!(found(&[refused, granted, released]), [None; 2]);
        assert_eq!(found(&[unknown, released]), [None; 2]);
    }
}
