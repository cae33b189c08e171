//! The fields of a record that its reader gave no part: marks of outcomes, parts of the key, the
//! name of a transaction, and those that stay unread.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use crate::account::ledger::Ledger;
use crate::account::unread::{Bearer, Profile};
use crate::events::event::Event;
use crate::reading::definition::{Entry, is_same_word};
use crate::reading::fields::{Named, Part, words};
use crate::reading::outcomes::{Meaning, lists, word_of};
use crate::value::Value;

/// More fields than these are names from the user's data.
const FIELDS_MAX: usize = 64;

struct ExtraField {
    name: Arc<str>,
    /// Its values that mark an outcome, each as `FIELD=VALUE`.
    marks: Vec<(Arc<str>, Meaning)>,
    /// Whether a later rule needs it.
    is_kept: bool,
    /// What it is like, unless it is read or ignored.
    profile: Option<Profile>,
}

#[derive(Default)]
pub(super) struct Extras {
    fields: Vec<ExtraField>,
    numbers: FxHashMap<Arc<str>, usize>,
    /// The fields that form the key, unless the reader has taken them.
    pub(super) key: Vec<Arc<str>>,
    pub(super) transaction: Option<Arc<str>>,
}

/// The value with which a field of a familiar name marks an outcome.
fn familiar_mark(name: &str) -> Option<(bool, Meaning)> {
    let last = name.rsplit('.').next().unwrap_or(name);
    let words = words(last).concat();
    let word = words.strip_prefix("is").unwrap_or(&words);
    let unknown = "unknown indeterminate ambiguous uncertain timeout timedout";
    match () {
        () if lists(unknown, word) => Some((true, Meaning::Unknown)),
        () if lists("found exists present", word) => Some((false, Meaning::Absent)),
        () => lists("notfound absent", word).then_some((true, Meaning::Absent)),
    }
}

impl Extras {
    fn field(
        &mut self,
        name: &Arc<str>,
        line: u32,
        ledger: &mut Ledger,
    ) -> Option<&mut ExtraField> {
        if let Some(number) = self.numbers.get(name) {
            return self.fields.get_mut(*number);
        }
        let is_ignored = ledger.told.ignores(name);
        let prefix = format!("{name}=");
        let marks = |ledger: &Ledger| -> Vec<(Arc<str>, Meaning)> {
            let entries = ledger.account.reading.entries().iter();
            let marks = entries.filter_map(|entry| match entry {
                Entry::Outcome(word, it) if word.starts_with(&prefix) => Some((word.clone(), *it)),
                _ => None,
            });
            marks.collect()
        };
        if self.fields.len() >= FIELDS_MAX && !self.key.contains(name) && marks(ledger).is_empty() {
            return None;
        }
        let is_of_transactions = Named::of(name).is_some_and(|it| it.part == Part::Transaction);
        if !is_ignored && !self.key.contains(name) {
            if let Some((value, meaning)) = familiar_mark(name) {
                ledger.infer(Entry::Outcome(format!("{prefix}{value}").into(), meaning));
            } else if is_of_transactions && ledger.told.fields(Part::Transaction).is_none() {
                self.transaction.get_or_insert_with(|| Arc::clone(name));
            }
        }
        let is_kept = self.key.contains(name) || self.transaction.as_ref() == Some(name);
        self.numbers.insert(Arc::clone(name), self.fields.len());
        self.fields.push(ExtraField {
            name: Arc::clone(name),
            marks: marks(ledger),
            is_kept,
            profile: (!is_ignored && !is_kept).then(|| Profile::at(line)),
        });
        self.fields.last_mut()
    }

    /// The outcome that a field of an event marks, and the mark.
    pub(super) fn mark(
        &mut self,
        event: &Event,
        line: u32,
        ledger: &mut Ledger,
    ) -> Option<(Arc<str>, Meaning)> {
        let mut extra = event.extra.iter().flatten();
        extra.find_map(|(name, value)| {
            let field = self.field(name, line, ledger)?;
            let is_marked = |(mark, _): &&(Arc<str>, Meaning)| {
                is_same_word(&mark[name.len() + 1..], &word_of(value))
            };
            field.marks.iter().find(is_marked).cloned()
        })
    }

    /// Looks at the fields of a call, of a completion with its bearer, or of a record that is both.
    pub(super) fn see(
        &mut self,
        event: &Event,
        line: u32,
        (is_update, bearer): (Option<bool>, Option<Bearer>),
        ledger: &mut Ledger,
    ) {
        let extra = event.extra.iter().flatten();
        for (name, value) in extra.filter(|(_, value)| *value != Value::Null) {
            let field = self.field(name, line, ledger);
            let Some(profile) = field.and_then(|field| field.profile.as_mut()) else {
                continue;
            };
            if let Some(is_update) = is_update {
                profile.note_call(value, &event.process, is_update);
            }
            if let Some(bearer) = bearer {
                profile.note_end(value, bearer, line);
            }
        }
    }

    /// Drops the fields that no later rule needs.
    pub(super) fn drop_unneeded(&self, event: &mut Event) {
        let Some(extra) = event.extra.take() else {
            return;
        };
        if self.key.is_empty() && self.transaction.is_none() {
            return;
        }
        let is_kept = |name: &Arc<str>| {
            let number = self.numbers.get(name);
            number.is_some_and(|number| self.fields[*number].is_kept)
        };
        event.extra = Some(extra.into_iter().filter(|it| is_kept(&it.0)).collect());
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.numbers.contains_key(name)
    }

    /// The fields that hold values, and of which no value is read.
    pub(super) fn unread(&self) -> Vec<(&Arc<str>, &Profile)> {
        let fields = self.fields.iter().filter(|field| field.marks.is_empty());
        let profiles = fields.filter_map(|field| Some((&field.name, field.profile.as_ref()?)));
        profiles.filter(|(_, it)| it.has_values()).collect()
    }
}
