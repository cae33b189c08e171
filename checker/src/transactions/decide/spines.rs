//! Derives from the answers the longest list of each key, and which transactions committed.

use rustc_hash::FxHashSet;
use testimony_core::Transactions;
use testimony_core::compact::Fate;
use testimony_core::compact::transactions::{NONE, Step};

use super::flaw::{Flaws, Kind};

/// The spine of each key: its longest answer, of which all others must be prefixes.
pub(crate) struct Spines {
    /// By transaction: whether it completed, or has an unknown outcome and was seen.
    pub(crate) is_committed: Vec<bool>,
    /// For each key, whether its reads disagree, so that they are not all prefixes of one list.
    pub(crate) is_forked: Vec<bool>,
    /// For each key, the last version of the longest list that was read.
    pub(super) last_versions: Vec<u32>,
    /// By version: the length of the list that it ends; `NONE` if it is unread.
    pub(super) list_lengths: Vec<u32>,
    /// By version: a transaction that saw it.
    pub(crate) witnesses: Vec<u32>,
}

/// Every read, with its transaction.
pub(crate) fn reads(history: &Transactions) -> impl Iterator<Item = (u32, Step)> {
    history.numbers().flat_map(|reader| {
        let reads = history.steps(reader).iter().filter(|step| step.reads());
        reads.map(move |step| (reader, *step))
    })
}

impl Spines {
    /// Finds the longest list that was read from each key. All other reads must be prefixes of it;
    /// if they are not, as with `[1, 2]` and `[1, 3]`, the key is forked. Anomalies that show on
    /// the way go to `flaws`. O(n) in the number of steps and versions.
    pub(super) fn find(history: &Transactions, flaws: &mut Flaws) -> Self {
        /// Few forks are reported, because each takes a pass over the history.
        const REPORTED_FORKS_MAX: usize = 2;

        let mut spines = Spines::before_any_read(history);
        let mut buffer = Vec::new();
        for (reader, read) in reads(history) {
            // A number beyond all versions stands for a list whose order contradicts another read.
            if read.version as usize >= history.versions().len() {
                spines.record_conflicting_read(history, reader, read, flaws);
            } else {
                spines.record_read(history, reader, read, &mut buffer, flaws);
            }
        }

        let forked_keys = (0..history.keys().len()).filter(|&key| spines.is_forked[key]);
        for key in forked_keys.take(REPORTED_FORKS_MAX) {
            note_fork(history, key, flaws);
        }
        spines
    }

    /// The state in which only the initial version of each key is known.
    fn before_any_read(history: &Transactions) -> Self {
        let version_count = history.versions().len();
        let mut spines = Spines {
            is_committed: history
                .numbers()
                .map(|transaction| history.fate(transaction).happened())
                .collect(),
            is_forked: vec![false; history.keys().len()],
            last_versions: history.keys().iter().map(|key| key.initial).collect(),
            list_lengths: vec![NONE; version_count],
            witnesses: vec![NONE; version_count],
        };
        for key in history.keys() {
            spines.list_lengths[key.initial as usize] = 0;
        }
        spines
    }

    /// Records the elements that `read` is the first to show: after a read of `[1]`, a read of
    /// `[1, 2, 3]` adds 2 and 3. `new_elements` is an empty buffer, which saves allocations.
    fn record_read(
        &mut self,
        history: &Transactions,
        reader: u32,
        read: Step,
        new_elements: &mut Vec<u32>,
        flaws: &mut Flaws,
    ) {
        // Walk back from the last element to the prefix that earlier reads have shown.
        let mut prefix_end = read.version;
        while self.is_unread(prefix_end) {
            new_elements.push(prefix_end);
            prefix_end = history.previous(prefix_end);
        }
        if !new_elements.is_empty() && history.keys()[read.key()].is_list {
            self.extend_longest_list(read, prefix_end);
        }

        let mut length = self.length_up_to(prefix_end);
        while let Some(element) = new_elements.pop() {
            length += 1;
            self.list_lengths[element as usize] = length;
            self.record_seen(history, reader, read.key(), element, flaws);
        }
    }

    /// Makes `read` the longest list of its key. The key has forked unless the new elements, which
    /// follow `prefix_end`, continue the list that was longest so far.
    fn extend_longest_list(&mut self, read: Step, prefix_end: u32) {
        let key = read.key();
        self.is_forked[key] |= self.last_versions[key] != prefix_end;
        self.last_versions[key] = read.version;
    }

    /// The length of the list that ends with `version`, or 0 if there is no such version.
    fn length_up_to(&self, version: u32) -> u32 {
        self.list_lengths
            .get(version as usize)
            .copied()
            .unwrap_or(0)
    }

    /// Whether a version exists, and no read has shown it yet.
    fn is_unread(&self, version: u32) -> bool {
        self.list_lengths.get(version as usize) == Some(&NONE)
    }

    /// Handles a list read that does not fit the key's order of versions: marks the key as forked,
    /// records each element as seen, and reports duplicates.
    fn record_conflicting_read(
        &mut self,
        history: &Transactions,
        reader: u32,
        read: Step,
        flaws: &mut Flaws,
    ) {
        self.is_forked[read.key()] = true;
        let mut met = FxHashSet::default();
        for version in history.elements(read) {
            self.record_seen(history, reader, read.key(), version, flaws);
            if !met.insert(version) {
                let suspects = [reader, history.writer(version)];
                flaws.note(Kind::Duplicate, read.key(), version, &suspects);
            }
        }
    }

    /// Notes that `reader` saw a version. That shows that its writer committed, or else is a flaw.
    fn record_seen(
        &mut self,
        history: &Transactions,
        reader: u32,
        key: usize,
        version: u32,
        flaws: &mut Flaws,
    ) {
        self.witnesses[version as usize] = reader;
        let has_failed = |writer| writer != NONE && history.fate(writer) == Fate::Failed;
        match history.writer(version) {
            NONE => flaws.note(Kind::Garbage, key, version, &[reader]),
            writer if has_failed(writer) => {
                flaws.note(Kind::Aborted, key, version, &[reader, writer]);
            }
            writer => {
                self.is_committed[writer as usize] = true;
                let previous = history.previous(version);
                if previous != NONE && has_failed(history.writer(previous)) {
                    let suspects = [reader, history.writer(previous)];
                    flaws.note(Kind::DirtyUpdate, key, previous, &suspects);
                }
            }
        }
    }
}

/// Notes as a flaw two answers of which neither is a prefix of the other.
fn note_fork(history: &Transactions, key: usize, flaws: &mut Flaws) {
    let mut first = NONE;
    let mut longest = Vec::new();
    for (reader, read) in reads(history).filter(|(_, read)| read.key() == key) {
        let answer = history.elements(read);
        if let Some((&one, &other)) = longest.iter().zip(&answer).find(|(a, b)| a != b) {
            let suspects = [first, reader, history.writer(one), history.writer(other)];
            return flaws.note(Kind::Incompatible, key, one, &suspects);
        }
        if answer.len() > longest.len() {
            first = reader;
            longest = answer;
        }
    }
}
