//! Turns a conflict that the zones found in a history in columns into input for the shrinker.

use testimony_core::compact::CompactHistory;
use testimony_core::{Answer, Call, Operation, RecordedHistory};

use crate::objects::register::shrink::{AS_WRITE, as_write};
use crate::objects::register::zones::Conflict;
use crate::sorting::Sorting;
use crate::spec::operations::unanswered;
use crate::spec::verdict::{Note, Verdict};

/// Row `n` of a conflict is operation `n`.
impl Conflict {
    /// The operations as a history of their own.
    pub(crate) fn history(&self, history: &CompactHistory) -> RecordedHistory {
        let mut operations = history.select(&self.rows).into_operations();
        for (number, operation) in self.rows.iter().zip(&mut operations) {
            if self.weakened.contains(number) {
                weaken(operation);
            }
        }
        RecordedHistory::from_operations(operations)
    }

    /// Completes a counterexample with the original number of operations, and with a note for each
    /// compare-and-set that was weakened to a write.
    pub(crate) fn note(
        &self,
        mut verdict: Verdict,
        history: &CompactHistory,
        operations: usize,
    ) -> Verdict {
        if let Verdict::Illegal(found) = &mut verdict {
            found.original_operations = operations;
            for &number in &self.weakened {
                let operation = history.index(number as usize);
                let shown = found.operations.operations().iter();
                if shown
                    .map(|op| op.call.index)
                    .any(|index| index == operation)
                {
                    let text = AS_WRITE.to_owned();
                    found.notes.push(Note { operation, text });
                }
            }
            found.notes.order_by(|note| note.operation);
            found.notes.dedup();
        }
        verdict
    }
}

/// A compare-and-set as a write of its new value, with the outcome that it has.
fn weaken(operation: &mut Operation<Call, Answer>) {
    if let Some(input) = as_write(&operation.input) {
        operation.input = input;
        operation.outcome = unanswered(&operation.outcome);
    }
}
