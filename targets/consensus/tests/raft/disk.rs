//! A disk that keeps exactly what was saved on it.

use testimony_consensus::raft::{Durable, Index, Position, RaftEntry, RaftOutput, Snapshot, Term};

use crate::journal::{Journal, Push};

/// The disk of one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    pub(crate) durable: Durable<Push>,
}

impl Disk {
    /// Saves what an output wants saved.
    pub(crate) fn execute(&mut self, output: &RaftOutput<Journal>) {
        match output {
            RaftOutput::SaveHardState { term, vote } => {
                self.durable.term = *term;
                self.durable.vote = *vote;
            }
            RaftOutput::AppendEntries { entries } => self.append(entries),
            RaftOutput::SaveSnapshot(snapshot) => self.save(snapshot),
            _ => {}
        }
    }

    /// The term of an entry that is on the disk, or of the last one in the snapshot.
    pub(crate) fn term_at(&self, index: Index) -> Option<Term> {
        let Position { term, index: base } = self.base();
        if index == base {
            return Some(term);
        }
        let offset = usize::try_from(index.checked_sub(base + 1)?).unwrap();
        self.durable.entries.get(offset).map(|entry| entry.term)
    }

    pub(crate) fn last_index(&self) -> Index {
        self.base().index + self.durable.entries.len() as u64
    }

    /// The last entry of the snapshot, which the saved entries follow.
    pub(crate) fn base(&self) -> Position {
        let snapshot = self.durable.snapshot.as_ref();
        snapshot.map_or(Position::default(), |snapshot| Position {
            term: snapshot.term,
            index: snapshot.index,
        })
    }

    fn append(&mut self, entries: &[RaftEntry<Push>]) {
        let first = entries.first().expect("at least one entry is saved").index;
        let base = self.base().index;
        assert!(
            base < first && first <= self.last_index() + 1,
            "a gap before entry {first}"
        );
        for (index, entry) in (first..).zip(entries) {
            assert_eq!(index, entry.index, "a gap within saved entries");
        }
        self.durable
            .entries
            .truncate(usize::try_from(first - base - 1).unwrap());
        self.durable.entries.extend_from_slice(entries);
    }

    fn save(&mut self, snapshot: &Snapshot) {
        let continues = self.term_at(snapshot.index) == Some(snapshot.term);
        let entries = &mut self.durable.entries;
        if continues {
            entries.retain(|entry| entry.index > snapshot.index);
        } else {
            entries.clear();
        }
        self.durable.snapshot = Some(snapshot.clone());
    }
}
