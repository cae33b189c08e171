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
    pub(crate) found: u32,
    /// The last version that the transaction wrote.
    pub(crate) made: u32,
    /// The version that the transaction's first write replaced.
    pub(crate) replaced: u32,
    /// The next access that found the same version.
    next_finder: u32,
}

/// The versions of a history, as far as their order is certain.
pub(crate) struct Versions<'a> {
    pub(crate) history: &'a Transactions,
    pub(crate) spines: Spines,
    pub(crate) flaws: Flaws,
    /// The accesses of committed transactions, by transaction and then by key.
    pub(crate) accesses: Vec<Access>,
    starts: Vec<u32>,
    /// By version: the one that replaced it.
    pub(super) next: Vec<u32>,
    /// By version: an access that found it.
    found_by: Vec<u32>,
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
            starts: vec![0],
            next: vec![NONE; count],
            found_by: vec![NONE; count],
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
                let access = versions.follow(transaction, on_key);
                versions.enter(access);
            }
            versions.starts.push(number(versions.accesses.len()));
        }

        versions.note_intermediates();
        versions
    }

    /// Sums up a transaction's `steps` on one key: the version that it `found` there, the last one
    /// that it `made`, and the one that its first write `replaced`. Each is `NONE` if the steps do
    /// not show it. Notes a flaw where the steps contradict each other.
    fn follow(&mut self, transaction: u32, steps: &[Step]) -> Access {
        let history = self.history;
        let key = steps[0].key();
        let mut found = NONE;
        let mut made = NONE;
        let mut replaced = NONE;

        for step in steps {
            let version = step.version;

            // Each write after the first must directly follow the transaction's previous one.
            if !step.reads() {
                let previous = history.previous(version);
                if made == NONE {
                    replaced = previous;
                } else {
                    self.stages[made as usize] = WriteStage::Intermediate;
                    if previous != NONE && previous != made {
                        let suspects = [transaction, history.writer(previous)];
                        self.flaws.note(Kind::Torn, key, version, &suspects);
                    }
                }
                self.stages[version as usize] = WriteStage::Final;
                made = version;
                continue;
            }

            // A read must show the transaction's last write, and none that it has yet to make.
            let is_own = history.writer(version) == transaction;
            if is_own && self.stages[version as usize] == WriteStage::Unwritten {
                self.flaws.note(Kind::Future, key, version, &[transaction]);
            } else if made != NONE && version != made {
                self.flaws.note(Kind::OwnUnseen, key, made, &[transaction]);
            }

            // Apart from the transaction's own writes, all its reads must show the same version.
            let foreign = if is_own { replaced } else { version };
            if found == NONE {
                found = foreign;
            } else if foreign != NONE && foreign != found {
                let suspects = [transaction, history.writer(found), history.writer(foreign)];
                self.flaws.note(Kind::Unrepeatable, key, found, &suspects);
            }
        }

        Access {
            transaction,
            key: number(key),
            found,
            made,
            replaced,
            next_finder: NONE,
        }
    }

    /// Stores what one transaction did with one key: it `found` a version unless that is `NONE`,
    /// and likewise `made` one. Notes a flaw if another writer has read or replaced the same
    /// version.
    fn enter(&mut self, mut access: Access) {
        let Access {
            transaction,
            found,
            made,
            ..
        } = access;
        let history = self.history;
        let key = access.key as usize;

        // A transaction that reads a key and writes it replaces the version that it read.
        if made != NONE && access.replaced == NONE {
            access.replaced = found;
        }

        // If two writers have read the same version, one update is lost.
        if made != NONE && found != NONE && self.flaws.wants(Kind::LostUpdate) {
            let rival = self.finders(found).find(|other| other.made != NONE);
            if let Some(rival) = rival.map(|other| other.transaction) {
                self.flaws
                    .note(Kind::LostUpdate, key, found, &[rival, transaction]);
            }
        }

        // A version has one successor, and a writer must not have read another one than it
        // replaced.
        if access.replaced != NONE {
            let rival = std::mem::replace(&mut self.next[access.replaced as usize], made);
            let changed_since_read = found != NONE && found != access.replaced;
            if rival != NONE || changed_since_read {
                let other = history.writer(if rival == NONE {
                    access.replaced
                } else {
                    rival
                });
                self.flaws
                    .note(Kind::Overtaken, key, made, &[transaction, other]);
            }
        }

        // Put the access at the head of the list of those that found its version.
        if let Some(first) = self.found_by.get_mut(found as usize) {
            access.next_finder = std::mem::replace(first, number(self.accesses.len()));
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
    pub(crate) fn takes_part(&self, transaction: u32, rule: Rule) -> bool {
        match rule {
            Rule::ReadUncommitted => self.history.fate(transaction).happened(),
            _ => self.spines.is_committed[transaction as usize],
        }
    }

    /// The accesses of a transaction, by key.
    pub(crate) fn of_transaction(&self, transaction: u32) -> &[Access] {
        let at = transaction as usize;
        &self.accesses[self.starts[at] as usize..self.starts[at + 1] as usize]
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

    fn finders(&self, version: u32) -> impl Iterator<Item = &Access> {
        let access = |at: u32| self.accesses.get(at as usize);
        std::iter::successors(access(self.found_by[version as usize]), move |finder| {
            access(finder.next_finder)
        })
    }

    /// The transactions that found a version.
    pub(super) fn readers(&self, version: u32) -> impl Iterator<Item = u32> {
        self.finders(version).map(|access| access.transaction)
    }

    /// The last of the versions that follow each other from one that replaced none.
    pub(super) fn last_of_chain(&self, mut version: u32) -> u32 {
        while self.next[version as usize] != NONE {
            version = self.next[version as usize];
        }
        version
    }

    /// The writes whose place no answer shows: blind writes, and unread appends.
    pub(super) fn unplaced(&self) -> impl Iterator<Item = &Access> {
        self.accesses
            .iter()
            .filter(|access| access.made != NONE && access.replaced == NONE)
    }
}
