//! The measure of what a history has tested: the updates that an answer could have contradicted.
//!
//! A file that falls short gets [`Warning::NothingTold`], by which both `check` and a run's
//! decision deny it a pass. `--follow` takes the same measure as the events arrive.

use std::hash::Hash;

use rustc_hash::FxHashMap;
use testimony_history::compact::{Action, Fate, Row, ValueId};
use testimony_history::{Transactions, Value, Warning};

use super::HistoryFile;
use crate::files::reading::Beginning;

/// A pass needs one tested update in so many. The last updates of a log often have no read.
const TESTED_ONE_IN: u64 = 10;

/// What a call has answered.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Told {
    Nothing,
    /// Something about the state of its key, which any earlier update could have changed.
    State,
    /// One element of a queue, which says nothing about the others.
    Element,
}

impl Told {
    /// `is_null` is `None` if the call has returned no value. Acquiring a lock is an answer too.
    pub(crate) fn by(action: Action, fate: Fate, is_null: Option<bool>) -> Self {
        match (fate, action, is_null) {
            (Fate::Completed, Action::Dequeue, Some(false)) => Told::Element,
            (Fate::Swapped | Fate::NotSwapped, ..)
            | (Fate::Completed, Action::Acquire, _)
            | (Fate::Completed, _, Some(_)) => Told::State,
            _ => Told::Nothing,
        }
    }
}

/// One call, or one step of a transaction.
pub(crate) struct KeyUse<K> {
    /// `None` stands for all keys.
    pub(crate) key: Option<K>,
    pub(crate) has_updated: bool,
    pub(crate) told: Told,
    /// The positions of its call and its return. A stream has 0 for both, and adds each access when
    /// it returns. That misses some tested updates, and never counts an untested one.
    pub(crate) called: u32,
    pub(crate) returned: u32,
}

/// Counts completed updates, and those of them that no answer has followed. An update is tested if
/// an answer about its key returns after the update was called.
pub(crate) struct TestedUpdates<K> {
    updates: u64,
    /// For each key, its updates since its last answer, less the elements that were dequeued. A
    /// dequeue may be called before the enqueue of its element, which makes this negative.
    unread: FxHashMap<K, i64>,
    unread_of_all_keys: i64,
    /// When the last answer about each key, about all keys, and about any key returns.
    answered_until: FxHashMap<K, u32>,
    all_answered_until: u32,
    any_answered_until: u32,
}

impl<K: Clone + Eq + Hash> TestedUpdates<K> {
    pub(crate) fn new() -> Self {
        TestedUpdates {
            updates: 0,
            unread: FxHashMap::default(),
            unread_of_all_keys: 0,
            answered_until: FxHashMap::default(),
            all_answered_until: 0,
            any_answered_until: 0,
        }
    }

    /// Adds the next access, in the order of the calls.
    pub(crate) fn add(&mut self, access: KeyUse<K>) {
        self.updates += u64::from(access.has_updated);
        let change = match access.told {
            Told::State => return self.answer(access),
            Told::Element => -1,
            Told::Nothing if access.has_updated && !self.is_being_read(&access) => 1,
            Told::Nothing => return,
        };
        match access.key {
            Some(key) => *self.unread.entry(key).or_default() += change,
            None => self.unread_of_all_keys += change,
        }
    }

    /// Whether some updates have completed, and enough of them were tested.
    pub(crate) fn are_enough(&self) -> bool {
        let counts = self.unread.values().chain([&self.unread_of_all_keys]);
        let unread: u64 = counts.map(|count| count.max(&0).unsigned_abs()).sum();
        self.updates > 0 && (self.updates - unread) * TESTED_ONE_IN >= self.updates
    }

    fn is_being_read(&self, update: &KeyUse<K>) -> bool {
        let until = match &update.key {
            Some(key) => self.answered_until.get(key).copied().unwrap_or(0),
            None => self.any_answered_until,
        };
        until.max(self.all_answered_until) > update.called
    }

    fn answer(&mut self, access: KeyUse<K>) {
        self.unread_of_all_keys = 0;
        self.any_answered_until = self.any_answered_until.max(access.returned);
        let Some(key) = access.key else {
            self.unread = FxHashMap::default();
            self.all_answered_until = self.all_answered_until.max(access.returned);
            return;
        };

        self.unread.remove(&key);
        // A stream may go on for ever, so it keeps nothing about a key that was read.
        if access.returned > access.called {
            let until = self.answered_until.entry(key).or_default();
            *until = access.returned.max(*until);
        }
    }
}

impl HistoryFile {
    /// Warns if no update completed, and if the answers could have contradicted next to nothing.
    pub(super) fn note_what_is_untested(&mut self) {
        let rows = self.history.rows();
        let (has_updates, is_tested) = match &self.database {
            Some(database) => {
                let all = &database.transactions;
                (has_writes(all), self.tests_transactions(all))
            }
            None if rows.iter().any(|row| has_updated(row.action, row.fate)) => {
                (true, tests_updates(rows))
            }
            None => (false, self.tests_without_updates()),
        };

        // `--key` measures again.
        let warnings = &mut self.recording.warnings;
        warnings.retain(|old| !matches!(old, Warning::NothingTold | Warning::NoUpdateCompleted));
        if !is_tested {
            warnings.push(Warning::NothingTold);
        }
        if self.completed > 0 && !has_updates {
            warnings.push(Warning::NoUpdateCompleted);
        }
    }

    /// Says which drain has left elements behind. A promise has its own rules for what may be lost.
    pub(crate) fn undrained_elements(&self) -> Option<String> {
        let is_judged = |key: &Option<Value>| self.key.is_none() || self.key == *key;
        self.recording
            .warnings
            .iter()
            .find_map(|warning| match warning {
                Warning::Undrained { key, .. } if is_judged(key) && self.promise().is_none() => {
                    Some(warning.to_string())
                }
                _ => None,
            })
    }

    /// A database that drops every write is serializable. So some read has to show a write, unless
    /// all reads are known to have begun before any write ended. A bank's transfers have no steps.
    fn tests_transactions(&self, all: &Transactions) -> bool {
        if !self.recording.header.has_real_time() {
            return all.tells_anything();
        }

        let mut tested = TestedUpdates::new();
        let mut first_write_end = u32::MAX;
        let mut last_read_call = 0;
        for (number, span) in all.numbers().zip(all.spans()) {
            if !all.fate(number).happened() {
                continue;
            }
            for step in all.steps(number) {
                let told = if step.reads() {
                    last_read_call = last_read_call.max(span.called);
                    Told::State
                } else {
                    first_write_end = first_write_end.min(span.returned);
                    Told::Nothing
                };
                tested.add(KeyUse {
                    key: Some(step.key()),
                    has_updated: !step.reads(),
                    told,
                    called: span.called,
                    returned: span.returned,
                });
            }
        }

        if tested.updates == 0 {
            return all.tells_anything();
        }
        tested.are_enough() && (last_read_call < first_write_end || all.tells_anything())
    }

    /// Whether a history in which no update completed has tested anything. With one update, it may
    /// show on purpose that a failed or unknown update has no effect. With more, an answer has to
    /// show an effect.
    fn tests_without_updates(&self) -> bool {
        let rows = self.history.rows();
        let mut answers = rows.iter().filter(|row| told_by(row) != Told::Nothing);
        let Some(first) = answers.next().map(|row| row.answer) else {
            return false;
        };
        rows.iter().filter(|row| is_update(row.action)).count() <= 1
            || answers.any(|row| row.answer != first)
            || self.differs_from_beginning(first)
    }

    fn differs_from_beginning(&self, answer: ValueId) -> bool {
        if answer == ValueId::ABSENT || self.beginning == Beginning::Any {
            return false;
        }
        let value = self.history.values().get(answer);
        let is_empty = match &value {
            Value::List(elements) => elements.is_empty(),
            Value::Str(text) => text.is_empty(),
            other => matches!(other, Value::Null | Value::Int(0) | Value::Bool(false)),
        };
        !is_empty && self.initial.as_ref() != Some(&value)
    }
}

/// Whether any committed transaction writes. A bank's history always counts: its transfers have no
/// steps, but its audits test them.
fn has_writes(all: &Transactions) -> bool {
    let mut committed = all.numbers().filter(|&number| all.fate(number).happened());
    all.audits().is_some()
        || committed.any(|number| all.steps(number).iter().any(|step| !step.reads()))
}

fn tests_updates(rows: &[Row]) -> bool {
    let mut tested = TestedUpdates::new();
    for row in rows {
        tested.add(KeyUse {
            key: (row.key != ValueId::ABSENT).then_some(row.key),
            has_updated: has_updated(row.action, row.fate),
            told: told_by(row),
            called: row.called,
            returned: row.returned,
        });
    }
    tested.are_enough()
}

fn told_by(row: &Row) -> Told {
    let is_null = (row.answer != ValueId::ABSENT).then_some(row.answer == ValueId::NULL);
    Told::by(row.action, row.fate, is_null)
}

fn is_update(action: Action) -> bool {
    !matches!(
        action,
        Action::Read | Action::Contains | Action::Dequeue | Action::Poll | Action::Watch
    )
}

pub(crate) fn has_updated(action: Action, fate: Fate) -> bool {
    is_update(action) && matches!(fate, Fate::Completed | Fate::Swapped)
}
