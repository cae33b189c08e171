//! Updates that timed out and whose value was never recorded: each may have made any one value.

use std::collections::BTreeSet;

use testimony_history::{Outcome, RecordedHistory, Value, Warning};

use super::{parts, undecided};
use crate::files::history_file::HistoryFile;
use crate::judge::judged::Judged;

/// More values than these are not tried.
const MOST: usize = 64;

/// The `index` of each such invocation, if the file has any.
pub(super) fn calls(file: &HistoryFile) -> Option<&[u64]> {
    let mut warnings = file.recording.warnings.iter();
    warnings.find_map(|warning| match warning {
        Warning::UnlearntArguments { calls, .. } => Some(&calls[..]),
        _ => None,
    })
}

/// The verdict, unless such an update may explain the violation. The reader of the file gave it a
/// value that no other update made; it may have made another.
pub(super) fn heed(
    file: &HistoryFile,
    judged: Judged,
    is_linearizable: impl Fn(&RecordedHistory) -> bool,
) -> Judged {
    let found = judged.judgement.verdict.counterexample();
    let (Some(calls), Some(key)) = (calls(file), found.map(|it| it.key.clone())) else {
        return judged;
    };
    let history = file.history.expand();
    let of_key = history.operations().iter().filter(|op| op.input.key == key);
    let unlearnt: Vec<_> = of_key
        .clone()
        .filter(|op| calls.contains(&op.call.index))
        .collect();
    let Some(first) = unlearnt.first() else {
        return judged;
    };
    let mut values = BTreeSet::new();
    for op in of_key {
        values.extend(op.input.value.iter().flat_map(parts));
        if let Outcome::Completed(answer) = &op.outcome {
            let told = [&answer.value, &answer.actual].into_iter().flatten();
            values.extend(told.flat_map(parts));
        }
    }
    let with = |value: &&Value| {
        let mut operations = history.operations().to_vec();
        let mut same = operations.iter_mut();
        if let Some(op) = same.find(|op| op.call == first.call) {
            op.input.value = Some((*value).clone());
        }
        RecordedHistory::from_operations(operations)
    };
    let can_be_tried = unlearnt.len() == 1 && values.len() <= MOST;
    if can_be_tried && !values.iter().any(|value| is_linearizable(&with(value))) {
        return judged;
    }
    let how = format!(
        "the {} at event {} has no recorded value and may have taken effect with any; record the \
         argument in the invocation",
        first.input.f, first.call.index
    );
    undecided(judged, how)
}
