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

impl Access {
    /// Whether the transaction is known to have read a version other than its own.
    pub(super) fn has_read(&self) -> bool {
        self.read_version != NONE
    }

    /// Whether the transaction wrote the key.
    fn has_written(&self) -> bool {
        self.written_version != NONE
    }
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
        let mut versions = Versions::without_accesses(history);

        let mut steps: Vec<Step> = Vec::new();
        for transaction in history.numbers() {
            steps.clear();
            if versions.spines.is_committed[transaction as usize] {
                steps.extend(history.steps(transaction));
            }
            // Skip the keys whose reads disagree, because their versions have no order.
            steps.retain(|step| {
                let is_phantom = allows_phantoms && step.is_left_out();
                !is_phantom && !versions.spines.is_forked[step.key()]
            });
            versions.record_transaction(transaction, &mut steps);
        }

        versions.note_intermediates();
        versions
    }

    /// Starts with what the reads alone show, before any transaction is recorded.
    fn without_accesses(history: &'a Transactions) -> Self {
        let mut flaws = Flaws::default();
        let version_count = history.versions().len();
        Versions {
            history,
            spines: Spines::find(history, &mut flaws),
            flaws,
            accesses: Vec::new(),
            access_starts: vec![0],
            replaced_by: vec![NONE; version_count],
            first_reader: vec![NONE; version_count],
            stages: vec![WriteStage::Unwritten; version_count],
        }
    }

    /// Records the `steps` of the next transaction as one access for each key.
    fn record_transaction(&mut self, transaction: u32, steps: &mut [Step]) {
        // The sort is stable, so the steps on one key keep their order.
        steps.sort_by_key(|step| step.key());
        for on_key in steps.chunk_by(|a, b| a.key() == b.key()) {
            let access = self.summarize_steps(transaction, on_key);
            self.record_access(access);
        }
        self.access_starts.push(number(self.accesses.len()));
    }

    /// Sums up a transaction's reads and writes of one key, and notes a flaw where they contradict
    /// each other.
    fn summarize_steps(&mut self, transaction: u32, steps: &[Step]) -> Access {
        let mut access = Access {
            transaction,
            key: number(steps[0].key()),
            read_version: NONE,
            written_version: NONE,
            replaced: NONE,
            next_reader: NONE,
        };
        for &step in steps {
            if step.reads() {
                self.check_read_against_own_writes(&access, step);
                self.add_read(&mut access, step);
            } else {
                self.add_write(&mut access, step);
            }
        }
        access
    }

    /// Adds a write to `access`. Each write after the first must directly follow the previous one.
    fn add_write(&mut self, access: &mut Access, write: Step) {
        let previous = self.history.previous(write.version);
        if access.has_written() {
            self.stages[access.written_version as usize] = WriteStage::Intermediate;
            if previous != NONE && previous != access.written_version {
                let suspects = [access.transaction, self.history.writer(previous)];
                self.flaws
                    .note(Kind::Torn, write.key(), write.version, &suspects);
            }
        } else {
            access.replaced = previous;
        }
        self.stages[write.version as usize] = WriteStage::Final;
        access.written_version = write.version;
    }

    /// Notes a flaw if `read` misses its transaction's last write, or shows one yet to be made.
    fn check_read_against_own_writes(&mut self, access: &Access, read: Step) {
        let key = read.key();
        let suspects = [access.transaction];
        let is_own_write = self.history.writer(read.version) == access.transaction;
        if is_own_write && self.stages[read.version as usize] == WriteStage::Unwritten {
            self.flaws.note(Kind::Future, key, read.version, &suspects);
        } else if access.has_written() && read.version != access.written_version {
            self.flaws
                .note(Kind::OwnUnseen, key, access.written_version, &suspects);
        }
    }

    /// Adds a read to `access`. Apart from the transaction's own writes, all its reads must show
    /// the same version.
    fn add_read(&mut self, access: &mut Access, read: Step) {
        let history = self.history;
        let key = read.key();
        let is_own_write = history.writer(read.version) == access.transaction;
        let external_version = if is_own_write {
            access.replaced
        } else {
            read.version
        };

        if !access.has_read() {
            access.read_version = external_version;
        } else if external_version != NONE && external_version != access.read_version {
            let suspects = [
                access.transaction,
                history.writer(access.read_version),
                history.writer(external_version),
            ];
            self.flaws
                .note(Kind::Unrepeatable, key, access.read_version, &suspects);
        }
    }

    /// Stores what one transaction did with one key. Notes a flaw if another writer has read or
    /// replaced the same version.
    fn record_access(&mut self, mut access: Access) {
        if access.has_read() && access.has_written() {
            // Unless a list shows otherwise, the write replaces the version that was read.
            if access.replaced == NONE {
                access.replaced = access.read_version;
            }
            self.check_for_lost_update(&access);
        }
        if access.replaced != NONE {
            self.record_replacement(&access);
        }

        // Put the access at the head of the linked list of its version's readers.
        if let Some(head) = self.first_reader.get_mut(access.read_version as usize) {
            access.next_reader = std::mem::replace(head, number(self.accesses.len()));
        }
        self.accesses.push(access);
    }

    /// Notes a lost update if another writer has read the same version as `update`.
    fn check_for_lost_update(&mut self, update: &Access) {
        if !self.flaws.wants(Kind::LostUpdate) {
            return;
        }
        let other_writer = self
            .reading_accesses(update.read_version)
            .find(|other| other.has_written())
            .map(|other| other.transaction);
        if let Some(other_writer) = other_writer {
            let key = update.key as usize;
            let suspects = [other_writer, update.transaction];
            self.flaws
                .note(Kind::LostUpdate, key, update.read_version, &suspects);
        }
    }

    /// Records which version `write` replaced, and notes a flaw if another write got in between.
    fn record_replacement(&mut self, write: &Access) {
        let other_replacement = self.replaced_by[write.replaced as usize];
        self.replaced_by[write.replaced as usize] = write.written_version;

        let conflicting_version = if other_replacement != NONE {
            // Two writers have replaced the same version.
            other_replacement
        } else if write.has_read() && write.read_version != write.replaced {
            // The key changed between the read and the write.
            write.replaced
        } else {
            return;
        };
        let key = write.key as usize;
        let suspects = [write.transaction, self.history.writer(conflicting_version)];
        self.flaws
            .note(Kind::Overtaken, key, write.written_version, &suspects);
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
