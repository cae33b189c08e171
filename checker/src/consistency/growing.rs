//! One key of a log or of a set: an object of which each answer shows some elements there, and
//! others not there yet.
//!
//! An *entry* is an element that stays once it is there, and whose update is known: in a log what
//! one append appends, in a set what is never removed. All else is hidden: answers about it are
//! only counted.

mod behind;

use super::examination::{Answers, Missing};
use super::staleness::Stale;
use super::time::{Moment, NEVER, Span};
use crate::spec::partition::narrow;

/// An element that is never removed once it has been added.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    /// The earliest call of an update that may have added the element.
    pub(crate) start: Moment,
    /// When the element was certainly present: its update, or an operation that saw it, had
    /// returned. [`NEVER`] if that is not known.
    pub(crate) effect: Moment,
    /// The operation whose return first proved the element present, as an index into `operations`.
    pub(crate) effect_by: u32,
    /// The first update that may have added the element.
    maker: u32,
}

/// The contents that an answer reveals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shown {
    /// All the entries that are there, in their order if there is one.
    pub(crate) all: Option<Box<[u32]>>,
    /// The one entry that the answer is about, and whether it is present.
    pub(crate) one: Option<(u32, bool)>,
    /// An upper bound on a log's length, according to the answer. Sets do not use it.
    pub(crate) max_length: u64,
}

/// The state that an operation observed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Observation {
    /// The operation has no answer, or its answer reveals nothing about the contents.
    Nothing,
    /// The answer is only about untracked elements, such as those that are also removed.
    Hidden,
    /// The answer shows an element whose update had not been called yet, or no log or set can give
    /// it.
    Wrong,
    /// The answer shows these contents.
    Shown(Shown),
}

/// An operation that may have happened.
#[derive(Clone, Debug)]
pub(crate) struct Act {
    /// The operation's number in the history.
    pub(crate) source: u32,
    pub(crate) start: Moment,
    /// When the operation returned; `None` if its outcome is unknown.
    pub(crate) end: Option<Moment>,
    /// Whether the operation adds an element.
    pub(crate) puts: bool,
    /// The entry that the operation adds, unless its element is hidden.
    pub(crate) entry: Option<u32>,
    pub(crate) observation: Observation,
}

/// The operations and the entries of one log or set.
#[derive(Debug)]
pub(crate) struct Growing {
    /// The operations, in the order of their calls.
    pub(crate) operations: Vec<Act>,
    pub(crate) entries: Vec<Entry>,
    /// The initial length of a log; `None` for a set.
    pub(crate) initial_log_length: Option<u64>,
    /// Stale answers about elements of a set that are also removed; `None` if they were not
    /// examined.
    pub(crate) toggled: Option<Vec<Stale>>,
}

impl Act {
    pub(crate) fn new(source: u32, span: Span) -> Self {
        let (start, end) = span;
        Act {
            source,
            start,
            end,
            puts: false,
            entry: None,
            observation: Observation::Nothing,
        }
    }

    pub(crate) fn shown(&self) -> Option<&Shown> {
        match &self.observation {
            Observation::Shown(shown) => Some(shown),
            Observation::Nothing | Observation::Hidden | Observation::Wrong => None,
        }
    }
}

impl Shown {
    pub(crate) fn nothing() -> Self {
        Shown {
            max_length: u64::MAX,
            ..Shown::default()
        }
    }

    /// Whether the answer shows that some element is absent.
    fn denies(&self) -> bool {
        self.all.is_some()
            || self.max_length < u64::MAX
            || self.one.is_some_and(|(_, there)| !there)
    }

    /// The entries that the answer shows to be present.
    fn there(&self) -> impl Iterator<Item = u32> {
        let one = self.one.filter(|(_, there)| *there).map(|(entry, _)| entry);
        self.all.iter().flatten().copied().chain(one)
    }
}

impl Growing {
    /// Counts the key's answers by whether they can be tested for staleness.
    pub(crate) fn answers(&self) -> Answers {
        let mut answers = Answers::default();
        for act in &self.operations {
            let count = match &act.observation {
                Observation::Nothing => continue,
                Observation::Hidden if self.toggled.is_some() => &mut answers.asked,
                Observation::Hidden => &mut answers.ambiguous,
                Observation::Wrong => &mut answers.unexplained,
                Observation::Shown(_) => &mut answers.asked,
            };
            *count += 1;
            answers.all += 1;
        }
        answers
    }

    /// Records that the operation `act` adds `entry`, and updates from when the entry may be, and
    /// must be, present.
    pub(crate) fn put(&mut self, entry: u32, act: u32) {
        let start = self.operations[act as usize].start;
        let end = self.operations[act as usize].end;
        let known = &mut self.entries[entry as usize];
        if known.start > start {
            known.start = start;
        }
        if let Some(end) = end.filter(|&end| end < known.effect) {
            known.effect = end;
            known.effect_by = act;
        }
        self.operations[act as usize].entry = Some(entry);
    }

    /// Creates an entry that `act` adds, and returns its number.
    pub(crate) fn new_entry(&mut self, act: u32) -> u32 {
        let entry = narrow(self.entries.len());
        self.entries.push(Entry {
            start: NEVER,
            effect: NEVER,
            effect_by: act,
            maker: act,
        });
        self.put(entry, act);
        entry
    }

    /// Makes an entry hidden, so that no answer is stale for lacking it.
    pub(crate) fn forget(&mut self, entry: u32) {
        let known = &mut self.entries[entry as usize];
        known.start = NEVER;
        known.effect = NEVER;
        self.operations[known.maker as usize].entry = None;
    }

    /// Marks an answer as wrong if it shows an entry whose update had not been called yet. Every
    /// other answer proves that its entries were present when it ended.
    pub(crate) fn apply_observations(&mut self) {
        for number in 0..self.operations.len() {
            let act = &self.operations[number];
            let (Some(end), Observation::Shown(shown)) = (act.end, &act.observation) else {
                continue;
            };
            let early = |entry: u32| self.entries[entry as usize].start > end;
            if shown.there().any(early) {
                self.operations[number].observation = Observation::Wrong;
                continue;
            }
            for entry in shown.there() {
                let entry = &mut self.entries[entry as usize];
                if end < entry.effect {
                    entry.effect = end;
                    entry.effect_by = narrow(number);
                }
            }
        }
    }

    /// The entries missing from the last full read. O(n).
    pub(crate) fn missing(&self) -> Missing {
        let whole = self.operations.iter().filter(|act| act.end.is_some());
        let whole = whole.filter_map(|act| Some((act.start, act.shown()?.all.as_deref()?)));
        let Some((called, all)) = whole.max_by_key(|(start, _)| *start) else {
            return Missing::default();
        };
        let mut there = vec![false; self.entries.len()];
        all.iter().for_each(|&entry| there[entry as usize] = true);
        let entries = self.entries.iter().zip(there);
        let before = entries.filter(|(entry, _)| entry.effect < called);
        before.fold(Missing::default(), |missing, (_, there)| Missing {
            elements: missing.elements + u64::from(!there),
            of: missing.of + 1,
        })
    }
}
