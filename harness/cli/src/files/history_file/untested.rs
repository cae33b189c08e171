//! Finds histories that pass because they test little or nothing.

use testimony_history::compact::{Action, Fate, Row, ValueId};
use testimony_history::{CompactHistory, Transactions, Warning};
use testimony_report::MANY;

use super::HistoryFile;

impl HistoryFile {
    /// Warns if no update completed, and if no order could contradict any answer.
    pub(super) fn note_what_is_untested(&mut self) {
        let (count, has_updates, tells) = match self
            .database
            .as_ref()
            .map(|database| &database.transactions)
        {
            Some(all) => (
                all.spans().len() - all.stand_ins(),
                has_writes(all),
                all.tells_anything(),
            ),
            None => {
                let has_updates = self.history.rows().iter().any(has_updated);
                let tells = tells_anything(&self.history);
                let tells = tells && (has_updates || !shows_no_update(&self.history));
                (self.history.len(), has_updates, tells)
            }
        };
        let warnings = &mut self.recording.warnings;
        if count as u64 >= MANY && !tells {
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

/// Whether any order could contradict an answer. Acquiring a lock counts as an answer.
fn tells_anything(history: &CompactHistory) -> bool {
    history.rows().iter().any(|row| match row.fate {
        Fate::Swapped | Fate::NotSwapped => true,
        Fate::Completed => row.answer != ValueId::ABSENT || row.action == Action::Acquire,
        Fate::Failed | Fate::Unknown => false,
    })
}
