//! Recovers which version each transaction found and made, and which version follows which.
//!
//! A list's answers show the order of its versions. Besides, from consistent view on, a transaction
//! that reads a key and writes it makes the very next version: another in between would be lost.

use testimony_core::compact::transactions::{NONE, Step};
use testimony_core::{Rule, Transactions};

use super::flaw::{Flaws, Kind};
use super::meter::number;
use super::spines::{Spines, reads};

/// One transaction's reads and writes of one key. Each version may be `NONE`.
#[derive(Clone, Copy)]
pub(crate) struct Access {
    pub(crate) transaction: u32,
    pub(crate) key: u32,
    /// The version that the transaction read, without its own elements.
    pub(crate) read_version: u32,
    /// The last version that the transaction wrote.
    pub(crate) written_version: u32,
    /// The version that the transaction's first write replaced.
    pub(crate) replaced: u32,
    /// The next access that found the same version.
    next_reader: u32,
}

/// The versions of a history, as far as their order is certain.
pub(crate) struct Versions<'a> {
    pub(crate) history: &'a Transactions,
    pub(crate) spines: Spines,
    pub(crate) flaws: Flaws,
    /// The accesses of committed transactions, by transaction and then by key.
    pub(crate) accesses: Vec<Access>,
    access_starts: Vec<u32>,
    /// By version: the one that replaced it.
    pub(super) replaced_by: Vec<u32>,
    /// By version: an access that found it.
    first_reader: Vec<u32>,
    stages: Vec<WriteStage>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WriteStage {
    Unwritten,
    /// The transaction that wrote this version later wrote the key again.
    Intermediate,
    Final,
}

impl<'a> Versions<'a> {
    /// Works out which version of each key every committed transaction read, wrote and replaced,
    /// and notes the anomalies that show on a single key. With `allows_phantoms`, the rows that a
    /// query left out do not count as read. O(n log m) for n steps in transactions of m steps.
    pub(super) fn recover(history: &'a Transactions, allows_phantoms: bool) -> Self {
        let mut flaws = Flaws::default();
        let count = history.versions().len();
        let mut versions = Versions {
            history,
            spines: Spines::find(history, &mut flaws),
            flaws,
            accesses: Vec::new(),
            access_starts: vec![0],
            replaced_by: vec![NONE; count],
            first_reader: vec![NONE; count],
            stages: vec![WriteStage::Unwritten; count],
        };

        // Sum up the steps of each committed transaction as one access for each key.
        let mut steps: Vec<Step> = Vec::new();
        for transaction in history.numbers() {
            steps.clear();
            if versions.spines.is_committed[transaction as usize] {
                steps.extend(history.steps(transaction));
            }
            // A key whose reads disagree has no order of versions.
            steps.retain(|step| {
                let is_phantom = allows_phantoms && step.is_left_out();
                !is_phantom && !versions.spines.is_forked[step.key()]
            });

            // The sort is stable, so the steps on one key keep their order.
            steps.sort_by_key(|step| step.key());
            for on_key in steps.chunk_by(|a, b| a.key() == b.key()) {
                let access = versions.summarize_steps(transaction, on_key);
                versions.record_access(access);
            }
            versions.access_starts.push(number(versions.accesses.len()));
        }

        versions.note_intermediates();
        versions
    }

    /// Sums up a transaction's `steps` on one key: the version that it read, the last one that it
    /// wrote, and the one that its first write replaced. Each is `NONE` if the steps do not show
    /// it. Notes a flaw where the steps contradict each other.
    fn summarize_steps(&mut self, transaction: u32, steps: &[Step]) -> Access {
        let history = self.history;
        let key = steps[0].key();
        let mut read_version = NONE;
        let mut written_version = NONE;
        let mut replaced = NONE;

        for step in steps {
            let version = step.version;

            // Each write after the first must directly follow the transaction's previous one.
            if !step.reads() {
                let previous = history.previous(version);
                if written_version == NONE {
                    replaced = previous;
                } else {
                    self.stages[written_version as usize] = WriteStage::Intermediate;
                    if previous != NONE && previous != written_version {
                        let suspects = [transaction, history.writer(previous)];
                        self.flaws.note(Kind::Torn, key, version, &suspects);
                    }
                }
                self.stages[version as usize] = WriteStage::Final;
                written_version = version;
                continue;
            }

            // A read must show the transaction's last write, and none that it has yet to make.
            let is_own_write = history.writer(version) == transaction;
            if is_own_write && self.stages[version as usize] == WriteStage::Unwritten {
                self.flaws.note(Kind::Future, key, version, &[transaction]);
            } else if written_version != NONE && version != written_version {
                self.flaws
                    .note(Kind::OwnUnseen, key, written_version, &[transaction]);
            }

            // Apart from the transaction's own writes, all its reads must show the same version.
            let external_version = if is_own_write { replaced } else { version };
            if read_version == NONE {
                read_version = external_version;
            } else if external_version != NONE && external_version != read_version {
                let suspects = [
                    transaction,
                    history.writer(read_version),
                    history.writer(external_version),
                ];
                self.flaws
                    .note(Kind::Unrepeatable, key, read_version, &suspects);
            }
        }

        Access {
            transaction,
            key: number(key),
            read_version,
            written_version,
            replaced,
            next_reader: NONE,
        }
    }

    /// Stores what one transaction did with one key. Notes a flaw if another writer has read or
    /// replaced the same version.
    fn record_access(&mut self, mut access: Access) {
        let Access {
            transaction,
            read_version,
            written_version,
            ..
        } = access;
        let history = self.history;
        let key = access.key as usize;
        let has_read = read_version != NONE;
        let has_written = written_version != NONE;

        // A transaction that reads a key and writes it replaces the version that it read.
        if has_written && access.replaced == NONE {
            access.replaced = read_version;
        }

        // If two writers have read the same version, one update is lost.
        if has_written && has_read && self.flaws.wants(Kind::LostUpdate) {
            let rival = self
                .reading_accesses(read_version)
                .find(|other| other.written_version != NONE);
            if let Some(rival) = rival.map(|other| other.transaction) {
                self.flaws
                    .note(Kind::LostUpdate, key, read_version, &[rival, transaction]);
            }
        }

        if access.replaced != NONE {
            let rival_version = self.replaced_by[access.replaced as usize];
            self.replaced_by[access.replaced as usize] = written_version;
            if rival_version != NONE {
                // Two writers have replaced the same version.
                let suspects = [transaction, history.writer(rival_version)];
                self.flaws
                    .note(Kind::Overtaken, key, written_version, &suspects);
            } else if has_read && read_version != access.replaced {
                // The key changed between the read and the write.
                let suspects = [transaction, history.writer(access.replaced)];
                self.flaws
                    .note(Kind::Overtaken, key, written_version, &suspects);
            }
        }

        // Put the access at the head of the list of those that found its version.
        if let Some(first) = self.first_reader.get_mut(read_version as usize) {
            access.next_reader = std::mem::replace(first, number(self.accesses.len()));
        }
        self.accesses.push(access);
    }

    fn note_intermediates(&mut self) {
        let history = self.history;
        let read = reads(history)
            .map(|(reader, step)| (Kind::Intermediate, reader, step.key(), step.version));
        let lists = self
            .accesses
            .iter()
            .filter(|access| history.keys()[access.key as usize].is_list);
        let replaced = lists.map(|access| {
            (
                Kind::Torn,
                access.transaction,
                access.key as usize,
                access.replaced,
            )
        });
        for (kind, transaction, key, version) in read.chain(replaced) {
            let is_intermediate =
                self.stages.get(version as usize) == Some(&WriteStage::Intermediate);
            if is_intermediate && history.writer(version) != transaction {
                self.flaws
                    .note(kind, key, version, &[transaction, history.writer(version)]);
            }
        }
    }

    /// Whether a transaction counts as committed. Read uncommitted shows writes that never commit.
    pub(crate) fn counts_as_committed(&self, transaction: u32, rule: Rule) -> bool {
        match rule {
            Rule::ReadUncommitted => self.history.fate(transaction).happened(),
            _ => self.spines.is_committed[transaction as usize],
        }
    }

    /// The accesses of a transaction, by key.
    pub(crate) fn of_transaction(&self, transaction: u32) -> &[Access] {
        let at = transaction as usize;
        &self.accesses[self.access_starts[at] as usize..self.access_starts[at + 1] as usize]
    }

    /// A transaction's access to a key.
    pub(crate) fn access(&self, transaction: u32, key: usize) -> Option<&Access> {
        let accesses = self.of_transaction(transaction);
        accesses.get(
            accesses
                .binary_search_by_key(&key, |access| access.key as usize)
                .ok()?,
        )
    }

    fn reading_accesses(&self, version: u32) -> impl Iterator<Item = &Access> {
        let access = |at: u32| self.accesses.get(at as usize);
        std::iter::successors(access(self.first_reader[version as usize]), move |reader| {
            access(reader.next_reader)
        })
    }

    /// The transactions that found a version.
    pub(super) fn readers(&self, version: u32) -> impl Iterator<Item = u32> {
        self.reading_accesses(version)
            .map(|access| access.transaction)
    }

    /// The last of the versions that follow each other from one that replaced none.
    pub(super) fn last_of_chain(&self, mut version: u32) -> u32 {
        while self.replaced_by[version as usize] != NONE {
            version = self.replaced_by[version as usize];
        }
        version
    }

    /// The writes whose place no answer shows: blind writes, and unread appends.
    pub(super) fn unordered_writes(&self) -> impl Iterator<Item = &Access> {
        self.accesses
            .iter()
            .filter(|access| access.written_version != NONE && access.replaced == NONE)
    }
}
