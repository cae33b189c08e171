//! Counts a file's incomplete records while it is read, and looks up the meaning of outcome words.

use std::cell::RefCell;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::pairing::answers::looks_like_failure;
use testimony_core::place::excerpt;
use testimony_core::recording::Counted;
use testimony_core::{Function, Warning};

use super::{Account, Concern, Doubt};
use crate::reading::definition::{Entry, Reading, UNFAMILIAR, is_same_word};
use crate::reading::outcomes::{Meaning, begins_as_success, looks_like_refusal, names_system};

/// The limit on distinct outcome words that are tracked. Errors that contain an id all differ.
const WORDS_MAX: usize = 256;

/// How many unfamiliar outcome words are each reported as a separate ambiguity.
const LISTED_MAX: usize = 8;

/// Why a record is counted as failed, unknown or left out.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Why {
    /// The file's format states the outcome, as `:fail` does.
    Stated,
    /// The record has this outcome word, whose meaning is known.
    Word(Arc<str>),
    /// The record has this outcome word, whose meaning is not known.
    Unfamiliar(Arc<str>),
    NoEnd,
    NoAnswer,
    Skipped(Arc<str>),
    NoClient(Arc<str>),
    NoOperation,
    Other,
}

impl Why {
    fn reason(&self) -> String {
        match self {
            Why::Word(word) | Why::Unfamiliar(word) if word.is_empty() => {
                "no outcome is recorded".to_owned()
            }
            Why::Word(word) => format!("the outcome is {:?}", excerpt(word)),
            Why::Unfamiliar(word) => format!("the outcome {:?} is not understood", excerpt(word)),
            Why::NoEnd => "no end is recorded".to_owned(),
            Why::NoAnswer => "the read succeeded, but no field holds its answer".to_owned(),
            Why::Skipped(word) => format!("the operation {:?} is skipped", excerpt(word)),
            Why::NoClient(name) => format!("{:?} is no client", excerpt(name)),
            Why::NoOperation => "the record is no operation".to_owned(),
            Why::Stated | Why::Other => "further outcomes".to_owned(),
        }
    }
}

/// The kinds of operations on which one unfamiliar outcome word appears.
#[derive(Default)]
struct Uses {
    line: u32,
    /// The functions of the updates that have the word. `updates` counts those updates.
    functions: FxHashSet<Function>,
    updates: u64,
    /// Whether a read has both the word and an answer.
    is_answered: bool,
    /// Whether the word is the answer of an update that succeeded.
    is_beside_success: bool,
    /// Whether the word appears on an update that can be refused, such as a compare-and-set.
    may_refuse: bool,
    /// Whether the word appears on an operation that cannot be refused.
    is_of_others: bool,
}

/// The records that did not complete for one reason.
struct RecordGroup {
    first_line: u32,
    records: u64,
}

/// Collects the [`Account`] of a file while the file is read.
pub(crate) struct Ledger {
    /// The user's instructions on how to read the file's fields and words.
    pub(crate) told: Reading,
    pub(crate) account: Account,
    meanings: FxHashMap<Arc<str>, Option<Meaning>>,
    groups: FxHashMap<(Counted, Why), RecordGroup>,
    unfamiliar: FxHashMap<Arc<str>, Uses>,
    /// The words that the user explained, and that a record has had.
    met: RefCell<Vec<Box<str>>>,
    /// The fields that a reader of records has met.
    pub(crate) fields: Vec<Arc<str>>,
}

impl Ledger {
    pub(crate) fn new(told: Reading) -> Self {
        Ledger {
            account: Account {
                reading: told.clone(),
                ..Account::default()
            },
            told,
            meanings: FxHashMap::default(),
            groups: FxHashMap::default(),
            unfamiliar: FxHashMap::default(),
            met: RefCell::default(),
            fields: Vec::new(),
        }
    }

    pub(crate) fn infer(&mut self, entry: Entry) {
        self.account.reading.infer(entry);
    }

    /// Records an ambiguity in how to read the file, unless the user's reading already resolves it.
    pub(crate) fn doubt(&mut self, doubt: Doubt) {
        let entry = doubt.as_read.as_ref().unwrap_or(&doubt.otherwise);
        if matches!(entry, Entry::Ignore(_)) || !self.told.settles(entry) {
            self.account.doubts.push(doubt);
        }
    }

    /// The meaning that the user gave to a word of a record.
    pub(crate) fn told_meaning(&self, word: &str) -> Option<Meaning> {
        let meaning = self.told.meaning(word)?;
        if !self.has_met(word) {
            self.met.borrow_mut().push(word.into());
        }
        Some(meaning)
    }

    /// Whether a record has had a word that the user explained.
    pub(crate) fn has_met(&self, word: &str) -> bool {
        let met = self.met.borrow();
        met.iter().any(|known| is_same_word(known, word))
    }

    /// The meaning of a status or an error, if the user gave one or the word is familiar.
    pub(crate) fn meaning(&mut self, word: &Arc<str>) -> Option<Meaning> {
        if let Some(meaning) = self.meanings.get(word) {
            return *meaning;
        }
        let meaning = self.told_meaning(word);
        let meaning = meaning.or_else(|| Meaning::of_familiar(word));
        if self.meanings.len() < WORDS_MAX {
            self.meanings.insert(Arc::clone(word), meaning);
            if let Some(meaning) = meaning {
                self.infer(Entry::Outcome(Arc::clone(word), meaning));
            }
        }
        meaning
    }

    /// The meaning of an unrecognised outcome word: the one that the user gave, or else "unknown
    /// outcome".
    pub(crate) fn unfamiliar(&self, word: Arc<str>) -> (Meaning, Why) {
        let told = self.told_meaning(&word);
        match told.or_else(|| self.told_meaning(UNFAMILIAR)) {
            Some(meaning) => (meaning, Why::Word(word)),
            None => (Meaning::Unknown, Why::Unfamiliar(word)),
        }
    }

    /// Counts a record that did not complete.
    pub(crate) fn count(&mut self, counted: Counted, why: Why, line: u32) {
        let mut key = (counted, why);
        if self.groups.len() >= 4 * LISTED_MAX && !self.groups.contains_key(&key) {
            key = (counted, Why::Other);
        }
        let group = self.groups.entry(key).or_insert(RecordGroup {
            first_line: line,
            records: 0,
        });
        group.first_line = line.min(group.first_line);
        group.records += 1;
    }

    /// The usage statistics of an unfamiliar outcome word. Words beyond [`WORDS_MAX`] share one
    /// entry.
    fn uses(&mut self, word: &Arc<str>, line: u32) -> &mut Uses {
        let is_told_apart = self.unfamiliar.len() < WORDS_MAX || self.unfamiliar.contains_key(word);
        let word = if is_told_apart {
            word
        } else {
            &UNFAMILIAR.into()
        };
        let uses = self.unfamiliar.entry(Arc::clone(word));
        uses.or_insert_with(|| Uses {
            line,
            ..Uses::default()
        })
    }

    /// Notes an unfamiliar word on an update of this function, or else on a read with an answer.
    pub(crate) fn note_use(
        &mut self,
        word: &Arc<str>,
        update: Option<&Function>,
        can_be_refused: bool,
        line: u32,
    ) {
        let uses = self.uses(word, line);
        uses.functions.extend(update.cloned());
        uses.updates += u64::from(update.is_some());
        uses.is_answered |= update.is_none();
        uses.may_refuse |= can_be_refused;
        uses.is_of_others |= !can_be_refused;
    }

    /// Notes that an unfamiliar word is the answer of an update that succeeded.
    pub(crate) fn note_answer(&mut self, word: &Arc<str>, line: u32) {
        self.uses(word, line).is_beside_success = true;
    }

    /// Finishes the [`Account`]: adds a doubt for the plausible meanings of unfamiliar outcome
    /// words, and a warning for each group of incomplete records. `has_completed` says whether any
    /// call of a function completed.
    pub(crate) fn close(mut self, has_completed: impl Fn(&Function) -> bool) -> Account {
        let mut words: Vec<(Arc<str>, Uses)> = self.unfamiliar.into_iter().collect();
        words.sort_by_key(|(word, uses)| (uses.line, Arc::clone(word)));
        let doubt = |(word, uses): &(Arc<str>, Uses), meaning| {
            let question = Why::Unfamiliar(Arc::clone(word)).reason();
            let entry = |meaning| Entry::Outcome(Arc::clone(word), meaning);
            let further = [
                (Meaning::Completed, !looks_like_failure(word)),
                (Meaning::Refused, uses.may_refuse),
            ];
            let further = further
                .into_iter()
                .filter(|&(other, is_possible)| is_possible && other != meaning);
            Doubt {
                further: further.map(|(other, _)| entry(other)).collect(),
                ..Doubt::new(Concern::Pass, uses.line, question, entry(meaning))
                    .confirmed_by(entry(Meaning::Unknown))
            }
        };
        // A history that passes with all of these updates failed passes with any of them failed.
        let of_updates = words.iter().filter(|(_, uses)| uses.updates > 0);
        let mut failed: Vec<Doubt> = of_updates
            .map(|word| doubt(word, Meaning::Failed))
            .collect();
        if let [first, _, ..] = &failed[..] {
            let question = "this and other outcomes are not understood".to_owned();
            let entry = |meaning| Entry::Outcome(UNFAMILIAR.into(), meaning);
            let all = Doubt::new(Concern::Pass, first.line, question, entry(Meaning::Failed));
            failed.truncate(LISTED_MAX);
            failed = vec![Doubt {
                narrower: failed,
                ..all.confirmed_by(entry(Meaning::Unknown))
            }];
        }
        // A word may mean success if it comes with answers, if no call of its functions ever
        // completed, or if it begins like a success.
        let may_complete = words.iter().filter(|(word, uses)| {
            let never_completes = uses.updates > 1 && !uses.functions.iter().any(&has_completed);
            let is_answer = uses.is_answered || uses.is_beside_success;
            (is_answer || never_completes || begins_as_success(word))
                && !looks_like_failure(word)
                && !(uses.may_refuse && looks_like_refusal(word))
        });
        let completed = may_complete.take(LISTED_MAX);
        // A word may be a refusal if it looks like one, or if only refusable updates have it.
        let may_refuse = words.iter().filter(|(word, uses)| {
            let is_only_on_refusable =
                !uses.is_of_others && !begins_as_success(word) && !word.is_empty();
            uses.may_refuse
                && !names_system(word)
                && (is_only_on_refusable || looks_like_refusal(word))
        });
        let doubts = &mut self.account.doubts;
        doubts.extend(completed.map(|word| doubt(word, Meaning::Completed)));
        doubts.extend(
            may_refuse
                .take(LISTED_MAX)
                .map(|word| doubt(word, Meaning::Refused)),
        );
        doubts.extend(failed);
        let mut groups = Vec::from_iter(self.groups);
        groups.sort_by_cached_key(|((_, why), group)| (group.first_line, why.reason()));
        let groups = groups
            .into_iter()
            .map(|((counted, why), group)| Warning::Records {
                counted,
                reason: why.reason().into(),
                line: group.first_line,
                times: group.records,
            });
        self.account.groups = groups.collect();
        self.account
    }
}
