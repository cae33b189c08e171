//! Updates of which nothing says that they succeeded, though they returned.

use testimony_history::{Answer, Call, Function, Operation, Outcome, RecordedHistory, Warning};

use crate::files::history_file::HistoryFile;

/// Whether the file never speaks of success.
pub(super) fn are_untold(file: &HistoryFile) -> bool {
    let untold = |warning: &Warning| matches!(warning, Warning::SuccessUntold { .. });
    !file.all_succeeded && file.recording.warnings.iter().any(untold)
}

/// The history in which such updates may have happened or not, if the file leaves that open.
pub(super) fn in_doubt(file: &HistoryFile, history: &RecordedHistory) -> Option<RecordedHistory> {
    if !are_untold(file) {
        return None;
    }
    let operations = history.operations().iter().cloned().map(|operation| {
        if is_untold(&operation) {
            Operation {
                outcome: Outcome::Unknown,
                returned: None,
                ..operation
            }
        } else {
            operation
        }
    });
    // Who goes on after an unknown outcome is somebody else, with an order of his own.
    let operations = operations.map(|operation| Operation {
        after: None,
        ..operation
    });
    Some(RecordedHistory::from_operations(operations.collect()))
}

/// Whether an answer would tell that it happened.
fn is_untold(operation: &Operation<Call, Answer>) -> bool {
    let reads = matches!(
        operation.input.f,
        Function::Read | Function::Contains | Function::Dequeue
    );
    let silent =
        matches!(&operation.outcome, Outcome::Completed(answer) if *answer == Answer::default());
    !reads && silent
}
