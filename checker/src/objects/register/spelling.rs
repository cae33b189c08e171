//! Splits a text that was read into a written beginning and the appends that followed it.

use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::Value;

/// The text that an append continues.
pub(super) fn text(value: &Value) -> Option<&[u8]> {
    match value {
        Value::Null => Some(&[]),
        Value::Str(text) => Some(text.as_bytes()),
        _ => None,
    }
}

/// How the updates of a key can have made a text.
pub(super) enum Spelling {
    Impossible,
    /// The only split: the length of the written beginning, and the appends in order. An append may
    /// occur twice.
    Only(usize, Vec<u32>),
    Several,
}

/// The ways to split a prefix of a text into appends.
#[derive(Clone, Copy, Default)]
struct TextPrefix {
    /// In how many ways the prefix splits into a written text and appends, counted up to 2.
    splits: u8,
    /// The last append of one split, and the length before it.
    last: Option<LastAppend>,
}

#[derive(Clone, Copy)]
struct LastAppend {
    op: u32,
    length_before: usize,
}

/// The operations that append one text.
struct TextAppenders {
    first: u32,
    /// How many operations append this text, counted up to 2.
    count: u8,
}

/// Splits a text that was read into a written or initial text and the appends that followed it.
#[derive(Default)]
pub(super) struct Speller {
    beginnings: FxHashSet<Vec<u8>>,
    /// The operations that append each text.
    appenders: FxHashMap<Vec<u8>, TextAppenders>,
    /// The lengths of the beginnings and of the appended texts, sorted.
    lengths: [Vec<usize>; 2],
    /// The last text, and its prefixes by length. The next read usually shares most of them.
    whole: Vec<u8>,
    prefixes: Vec<TextPrefix>,
}

impl Speller {
    /// Registers a written or initial text, which appends may continue.
    pub(super) fn may_begin(&mut self, text: &[u8]) {
        self.beginnings.insert(text.to_vec());
        insert_sorted(&mut self.lengths[0], text.len());
    }

    /// Registers an operation that appends a non-empty text.
    pub(super) fn may_append(&mut self, text: &[u8], op: u32) {
        let known = self.appenders.entry(text.to_vec());
        known
            .and_modify(|appenders| appenders.count = 2)
            .or_insert(TextAppenders {
                first: op,
                count: 1,
            });
        insert_sorted(&mut self.lengths[1], text.len());
    }

    pub(super) fn has_appends(&self) -> bool {
        !self.appenders.is_empty()
    }

    /// Splits a text, once all beginnings and appends are known.
    pub(super) fn spell(&mut self, whole: &[u8]) -> Spelling {
        self.count_splits(whole);
        match self.prefixes[whole.len()].splits {
            0 => Spelling::Impossible,
            1 => {
                let mut length = whole.len();
                let mut appends = Vec::new();
                while let Some(append) = self.prefixes[length].last {
                    appends.push(append.op);
                    length = append.length_before;
                }
                appends.reverse();
                Spelling::Only(length, appends)
            }
            _ => Spelling::Several,
        }
    }

    /// Counts, for each prefix of `whole`, the ways to build it from one write and some appends.
    /// With `"a"` written, and `"b"`, `"c"` and `"bc"` appended, `"abc"` has two.
    fn count_splits(&mut self, whole: &[u8]) {
        let uncounted = self.switch_to_text(whole);
        let [written_lengths, appended_lengths] = &self.lengths;

        // A prefix that was written as a whole has one split, without any append.
        for &end in written_lengths.iter().filter(|end| uncounted.contains(end)) {
            if self.beginnings.contains(&whole[..end]) {
                self.prefixes[end].splits = 1;
            }
        }

        // Back up by the longest append, because one may start in the part that is already counted.
        let longest_append = appended_lengths.last().copied().unwrap_or(0);
        for start in uncounted.start.saturating_sub(longest_append)..whole.len() {
            if self.prefixes[start].splits > 0 {
                self.count_appends_from(start, whole, &uncounted);
            }
        }
    }

    /// Carries the splits of `whole[..start]` over to each uncounted prefix that one more append
    /// reaches.
    fn count_appends_from(&mut self, start: usize, whole: &[u8], uncounted: &Range<usize>) {
        /// Counts stop here, since only "none", "one" and "several" matter.
        const SEVERAL: u8 = 2;

        let [_, appended_lengths] = &self.lengths;
        let splits_before = self.prefixes[start].splits;
        let ends = appended_lengths.iter().map(|length| start + length);
        for end in ends.filter(|end| uncounted.contains(end)) {
            if let Some(appenders) = self.appenders.get(&whole[start..end]) {
                let prefix = &mut self.prefixes[end];
                prefix.splits = (prefix.splits + splits_before * appenders.count).min(SEVERAL);
                prefix.last = Some(LastAppend {
                    op: appenders.first,
                    length_before: start,
                });
            }
        }
    }

    /// Makes `whole` the current text, and returns the lengths of the prefixes that have no count
    /// yet.
    fn switch_to_text(&mut self, whole: &[u8]) -> Range<usize> {
        // The counts stay valid for the prefixes that this text shares with the last one.
        let mut shared = whole.len().min(self.whole.len());
        if whole[..shared] != self.whole[..shared] {
            let pairs = whole.iter().zip(&self.whole);
            shared = pairs.take_while(|(a, b)| a == b).count();
        }
        self.whole.truncate(shared);
        self.whole.extend(&whole[shared..]);
        self.prefixes.truncate(shared + 1);
        let uncounted = self.prefixes.len()..whole.len() + 1;
        self.prefixes.resize(uncounted.end, TextPrefix::default());
        uncounted
    }
}

fn insert_sorted(lengths: &mut Vec<usize>, length: usize) {
    if let Err(place) = lengths.binary_search(&length) {
        lengths.insert(place, length);
    }
}
