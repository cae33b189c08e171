//! Counts the wrong answers of a violation, so that it is shown under the reading with the fewest.

use std::collections::HashSet;
use std::sync::Arc;

use testimony_checker::examination::{self, Examination, examine};
use testimony_history::compact::{Action, Fate, ValueId};
use testimony_history::{Contents, Value};

use crate::files::history_file::HistoryFile;
use crate::judge::detailed_judgement::DetailedJudgement;

/// Counts the wrong answers like [`contradictions`], but reuses the analysis of staleness in
/// `detailed` if there is one.
pub(super) fn contradictions_of(detailed: &DetailedJudgement, file: &HistoryFile) -> u64 {
    match &detailed.detail.examination {
        Some(Ok(examination)) => wrong_answers(examination),
        _ => contradictions(file),
    }
}

/// Counts the answers that are stale, or have a value that no operation wrote.
pub(super) fn contradictions(file: &HistoryFile) -> u64 {
    if file.model().contents() == Contents::Holder {
        return double_grants(file);
    }

    if let Ok(examination) = examine_staleness(file) {
        return wrong_answers(&examination);
    }

    count_reads_of_unwritten_values(file)
}

/// Finds the stale and the unexplained answers. Fails if the model or the length of the history
/// rules that out.
fn examine_staleness(file: &HistoryFile) -> Result<Examination, String> {
    examination::covers(file.model(), file.history.len())?;
    let history = file.history.expand();
    let clock_error = 0;
    // Only the counts are needed, so a stop flag that is already set skips the search for weaker
    // guarantees.
    examine(
        file.model(),
        file.initial.as_ref(),
        &history,
        clock_error,
        &|search| search(Some(Arc::new(true.into()))),
    )
}

/// Counts the reads and dequeues that returned a value which no call gave to their key.
fn count_reads_of_unwritten_values(file: &HistoryFile) -> u64 {
    let rows = file.history.rows();
    let written: HashSet<(ValueId, ValueId)> = rows
        .iter()
        .flat_map(|row| [(row.key, row.argument), (row.key, row.replacement)])
        .collect();
    rows.iter()
        .filter(|row| matches!(row.action, Action::Read | Action::Dequeue))
        .filter(|row| row.fate == Fate::Completed)
        .filter(|row| row.answer != ValueId::NULL && !written.contains(&(row.key, row.answer)))
        .count() as u64
}

fn wrong_answers(examination: &Examination) -> u64 {
    examination.answers.unexplained + examination.staleness.reads.len() as u64
}

/// How often a lock is granted twice without a release between, in the order of calls.
fn double_grants(file: &HistoryFile) -> u64 {
    let refused = file.history.values().find(&Value::Bool(false));
    let mut held = HashSet::new();
    let mut count = 0;
    for row in file.history.rows() {
        if row.action == Action::Release {
            held.remove(&row.key);
        } else if row.action == Action::Acquire
            && row.fate == Fate::Completed
            && Some(row.answer) != refused
        {
            count += u64::from(!held.insert(row.key));
        }
    }
    count
}
