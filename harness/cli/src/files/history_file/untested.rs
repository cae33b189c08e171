//! Finds histories that pass because they test little or nothing.

use std::collections::HashMap;

use testimony_history::compact::{Action, Fate, Row, ValueId};
use testimony_history::{CompactHistory, Transactions, Warning};
use testimony_report::MANY;

use super::HistoryFile;

impl HistoryFile {
    /// Warns if no update completed, and if the answers could have contradicted next to nothing.
    pub(super) fn note_what_is_untested(&mut self) {
        // A short history may show on purpose that a failed or unknown update has no effect.
        let is_short = |count: usize| (count as u64) < MANY;
        let rows = self.history.rows();
        let (has_updates, tells) = match &self.database {
            Some(database) => {
                let all = &database.transactions;
                let count = all.spans().len() - all.stand_ins();
                (has_writes(all), is_short(count) || all.tells_anything())
            }
            None => {
                let has_updates = rows.iter().any(has_updated);
                let tells = rows.iter().any(is_answer);
                let tells = tells && (has_updates || !shows_no_update(&self.history));
                (
                    has_updates,
                    (is_short(rows.len()) || tells) && tests_enough_updates(rows),
                )
            }
        };

        let warnings = &mut self.recording.warnings;
        if !tells {
            warnings.push(Warning::NothingTold);
        }
        if self.completed > 0 && !has_updates {
            warnings.push(Warning::NoUpdateCompleted);
        }
    }
}

/// Whether any committed transaction writes. A bank's history always counts: its transfers have no
/// steps, but its audits test them.
fn has_writes(all: &Transactions) -> bool {
    let mut committed = all.numbers().filter(|&number| all.fate(number).happened());
    all.audits().is_some()
        || committed.any(|number| all.steps(number).iter().any(|step| !step.reads()))
}

fn is_update(row: &Row) -> bool {
    !matches!(
        row.action,
        Action::Read | Action::Contains | Action::Dequeue | Action::Poll | Action::Watch
    )
}

fn has_updated(row: &Row) -> bool {
    is_update(row) && matches!(row.fate, Fate::Completed | Fate::Swapped)
}

/// Whether updates were called, and all answers are the same: none shows that one took effect.
fn shows_no_update(history: &CompactHistory) -> bool {
    let reads = history
        .rows()
        .iter()
        .filter(|row| row.fate == Fate::Completed);
    let mut answers = reads.map(|row| row.answer);
    let first = answers.next();
    history.rows().iter().any(is_update) && answers.all(|answer| Some(answer) == first)
}

/// Whether an order could contradict this operation. Acquiring a lock counts as an answer.
fn is_answer(row: &Row) -> bool {
    match row.fate {
        Fate::Swapped | Fate::NotSwapped => true,
        Fate::Completed => row.answer != ValueId::ABSENT || row.action == Action::Acquire,
        Fate::Failed | Fate::Unknown => false,
    }
}

/// Whether an answer could have contradicted at least a tenth of the completed updates. That needs
/// one about the update's key, or about all keys, which returned after the update was called.
fn tests_enough_updates(rows: &[Row]) -> bool {
    let mut tested = 0;
    let mut last_answers = HashMap::new();
    for row in rows.iter().filter(|row| is_answer(row)) {
        // A dequeue tests its own element alone, unless it finds the queue empty.
        if row.action == Action::Dequeue && row.answer != ValueId::NULL {
            tested += 1;
        } else {
            let last = last_answers.entry(row.key).or_insert(row.returned);
            *last = row.returned.max(*last);
        }
    }

    let about_all_keys = last_answers.get(&ValueId::ABSENT).copied();
    let about_any_key = last_answers.values().max().copied();
    let mut updates = 0;
    for row in rows.iter().filter(|row| has_updated(row)) {
        let last = match row.key {
            ValueId::ABSENT => about_any_key,
            key => last_answers.get(&key).copied().max(about_all_keys),
        };
        updates += 1;
        tested += u64::from(last > Some(row.called));
    }
    tests_enough(tested, updates)
}

/// Whether a history that has tested so many of its completed updates may pass.
pub(crate) fn tests_enough(tested: u64, updates: u64) -> bool {
    tested >= updates / 10
}
