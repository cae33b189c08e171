//! Predicate reads whose left-out rows are not among the steps.
//!
//! A query of a large table leaves out most rows. A step for each would make a history hundreds of
//! times longer, and an order that explains all answers can be verified without them. So they are
//! *deferred*, until a checker needs them to search or to refute.

use std::sync::OnceLock;

use crate::compact::transactions::Transactions;

/// A predicate read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Query {
    pub(crate) transaction: u32,
    /// How many writes of the transaction come before the predicate read.
    pub(crate) writes: u32,
    pub(crate) predicate: u32,
    /// How many rows the read found, among the keys that have a matching version.
    pub(crate) found: u32,
}

/// The predicate reads of a history, if their left-out rows are deferred.
#[derive(Clone, Debug, Default)]
pub(crate) struct Queries {
    /// All predicate reads, sorted by transaction.
    pub(crate) all: Vec<Query>,
    /// By predicate: the keys that have a version which matches.
    pub(crate) keys: Vec<Vec<u32>>,
    /// A cached copy of the history in which no rows are deferred.
    pub(crate) whole: OnceLock<Box<Transactions>>,
}

impl Transactions {
    /// How many rows predicate reads left out that are neither steps nor absences. If there are
    /// any, the steps can refute a level, but only [`find_no_other_rows`] can complete a proof.
    ///
    /// [`find_no_other_rows`]: Transactions::find_no_other_rows
    pub fn deferred_rows(&self) -> usize {
        let Queries { all, keys, .. } = &self.absences.queries;
        let left_out = |query: &Query| keys[query.predicate as usize].len() - query.found as usize;
        all.iter().map(left_out).sum()
    }

    /// Whether no deferred predicate read of a transaction would find more rows than it reported,
    /// if each key starts at its version in `current`. The steps check the rows that it did report.
    pub fn find_no_other_rows(&self, transaction: u32, current: &[Option<u32>]) -> bool {
        let Queries { all, keys, .. } = &self.absences.queries;
        let own = &all[all.partition_point(|query| query.transaction < transaction)..];
        let mut own = own
            .iter()
            .take_while(|query| query.transaction == transaction);
        own.all(|query| {
            let writes = self.steps(transaction).iter().filter(|step| !step.reads());
            let mut written = rustc_hash::FxHashMap::default();
            written.extend(
                writes
                    .take(query.writes as usize)
                    .map(|step| (step.key(), step.version)),
            );
            let matches = |&&key: &&u32| {
                let version = written
                    .get(&(key as usize))
                    .copied()
                    .or(current[key as usize]);
                version.is_none_or(|version| !self.hides(query.predicate, version))
            };
            keys[query.predicate as usize]
                .iter()
                .filter(matches)
                .count()
                <= query.found as usize
        })
    }
}
