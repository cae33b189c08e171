//! Additions that were answered with the balance before them, as `fetch_add` does.

use anyhow::anyhow;
use testimony_history::compact::{Action, Row, ValueId};
use testimony_history::{
    Answer, Call, CompactHistory, Contents, Function, Model, Operation, Outcome, RecordedHistory,
    Value,
};

use super::is_linearizable;
use crate::files::history_file::HistoryFile;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

/// Whether additions were answered with numbers.
pub(super) fn are_told(file: &HistoryFile) -> bool {
    // A foreign file may also have such counters among other keys.
    let is_foreign = file.account.records > 0;
    let is_told = |row: &Row| row.action == Action::Add && row.answer != ValueId::ABSENT;
    (file.model().contents() == Contents::Number || (is_foreign && file.model() == Model::Kv))
        && file.history.rows().iter().any(is_told)
}

/// An error if a counter is illegal only because its answers are the balances before.
pub(super) fn heed(
    file: &HistoryFile,
    history: &RecordedHistory,
    limits: &Limits,
) -> Result<(), Failure> {
    if !corrected(file, history).is_some_and(|after| is_linearizable(file, &after, limits)) {
        return Ok(());
    }
    Err(Failure::usage(anyhow!(
        "{}: its additions were answered with the balance before each of them; record the new one \
         (the answer plus the amount)",
        file.name
    )))
}

/// The history with the new balances, if it has balances and they fit 64 bits.
pub(super) fn corrected(file: &HistoryFile, history: &RecordedHistory) -> Option<RecordedHistory> {
    if !are_told(file) || !may_be_a_convention(file, history) {
        return None;
    }
    let mut operations = history.operations().to_vec();
    for operation in &mut operations {
        let Some(added) = added(operation) else {
            continue;
        };
        if let Outcome::Completed(Answer {
            result: Some(Value::Int(balance)),
            ..
        }) = &mut operation.outcome
        {
            *balance = balance.checked_add(added)?;
        }
    }
    Some(RecordedHistory::from_operations(operations))
}

/// The file with the new balances, if an addition was answered with the initial value. Without
/// that sign, one lost addition would look like the convention.
pub(super) fn reread(file: &HistoryFile) -> Option<HistoryFile> {
    let mut other = are_told(file).then(|| file.read_otherwise(|_| ()).ok())??;
    let history = other.history.expand();
    let initial = other.initial.as_ref().unwrap_or(&Value::Int(0));
    let mut additions = history.operations().iter().filter(|it| added(it).is_some());
    additions.find(|it| match &it.outcome {
        Outcome::Completed(told) => told.result.as_ref() == Some(initial),
        Outcome::Failed | Outcome::Unknown => false,
    })?;
    other.history = CompactHistory::of(other.model(), &corrected(&other, &history)?);
    Some(other)
}

/// A lost addition also makes later answers too low. So it takes two answers, and either no
/// addition without one, or an answer that is the initial value.
fn may_be_a_convention(file: &HistoryFile, history: &RecordedHistory) -> bool {
    let additions = history.operations().iter().filter(|it| added(it).is_some());
    let answers = additions.filter_map(|it| match &it.outcome {
        Outcome::Completed(answer) => Some(answer.result.as_ref()),
        Outcome::Failed | Outcome::Unknown => None,
    });
    let answers: Vec<Option<&Value>> = answers.collect();
    let initial = file.initial.as_ref().unwrap_or(&Value::Int(0));
    answers.iter().flatten().count() > 1
        && (!answers.contains(&None) || answers.contains(&Some(initial)))
}

fn added<O>(operation: &Operation<Call, O>) -> Option<i64> {
    match (&operation.input.f, &operation.input.value) {
        (Function::Add, Some(Value::Int(number))) => Some(*number),
        _ => None,
    }
}
