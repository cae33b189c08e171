//! OmniPaxos writes to its storage within a step. The simulated disk gets the same writes after it.

use std::{cell::RefCell, rc::Rc};

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{StopSign, Storage, StorageOp, StorageOp::*, StorageResult as Result};
use testimony::consensus::replica::Disk;

use crate::{Call, Calls};

/// One atomic write, or `None` for a start of the node.
pub type Record = Option<Rc<[StorageOp<Call>]>>;

#[derive(Clone, Default)]
pub struct Saved {
    pub starts: u64,
    pub log: Vec<Call>,
    pub trimmed: usize,
    compacted: usize,
    decided: usize,
    pub promise: Option<Ballot>,
    pub accepted: Option<Ballot>,
    snapshot: Option<Calls>,
}

impl Disk for Saved {
    type Record = Record;

    fn save(&mut self, record: &Record) {
        self.starts += u64::from(record.is_none());
        for operation in record.as_deref().unwrap_or_default() {
            match operation {
                AppendEntry(call) => self.log.push(call.clone()),
                AppendEntries(calls) => self.log.extend_from_slice(calls),
                AppendOnPrefix(from, calls) => {
                    self.log.truncate(from - self.trimmed);
                    self.log.extend_from_slice(calls);
                }
                SetPromise(ballot) => self.promise = Some(*ballot),
                SetDecidedIndex(index) => self.decided = *index,
                SetAcceptedRound(ballot) => self.accepted = Some(*ballot),
                SetCompactedIdx(index) => self.compacted = *index,
                Trim(index) => {
                    self.log.drain(..self.log.len().min(index - self.trimmed));
                    self.trimmed = *index;
                }
                SetSnapshot(snapshot) => self.snapshot.clone_from(snapshot),
                SetStopsign(_) => {}
            }
        }
    }
}

/// The state in memory, and the writes that the disk has yet to get.
pub struct Buffered(pub Saved, pub Rc<RefCell<Vec<Record>>>);

#[rustfmt::skip]
impl Storage<Call> for Buffered {
    fn write_atomically(&mut self, operations: Vec<StorageOp<Call>>) -> Result<()> {
        let record = Some(operations.into());
        self.0.save(&record);
        self.1.borrow_mut().push(record);
        Ok(())
    }
    fn get_entries(&self, from: usize, to: usize) -> Result<Vec<Call>> {
        Ok(self.0.log.get(from - self.0.trimmed..to - self.0.trimmed).unwrap_or_default().to_vec())
    }
    fn get_suffix(&self, from: usize) -> Result<Vec<Call>> {
        self.get_entries(from, self.0.trimmed + self.0.log.len())
    }
    fn append_on_prefix(&mut self, from: usize, it: Vec<Call>) -> Result<()> {
        self.write(AppendOnPrefix(from, it))
    }
    fn append_entry(&mut self, it: Call) -> Result<()> { self.write(AppendEntry(it)) }
    fn append_entries(&mut self, it: Vec<Call>) -> Result<()> { self.write(AppendEntries(it)) }
    fn set_promise(&mut self, it: Ballot) -> Result<()> { self.write(SetPromise(it)) }
    fn set_decided_idx(&mut self, it: usize) -> Result<()> { self.write(SetDecidedIndex(it)) }
    fn set_accepted_round(&mut self, it: Ballot) -> Result<()> { self.write(SetAcceptedRound(it)) }
    fn set_stopsign(&mut self, it: Option<StopSign>) -> Result<()> { self.write(SetStopsign(it)) }
    fn set_compacted_idx(&mut self, it: usize) -> Result<()> { self.write(SetCompactedIdx(it)) }
    fn set_snapshot(&mut self, it: Option<Calls>) -> Result<()> { self.write(SetSnapshot(it)) }
    fn trim(&mut self, it: usize) -> Result<()> { self.write(Trim(it)) }
    fn get_decided_idx(&self) -> Result<usize> { Ok(self.0.decided) }
    fn get_accepted_round(&self) -> Result<Option<Ballot>> { Ok(self.0.accepted) }
    fn get_log_len(&self) -> Result<usize> { Ok(self.0.log.len()) }
    fn get_promise(&self) -> Result<Option<Ballot>> { Ok(self.0.promise) }
    fn get_stopsign(&self) -> Result<Option<StopSign>> { Ok(None) }
    fn get_compacted_idx(&self) -> Result<usize> { Ok(self.0.compacted) }
    fn get_snapshot(&self) -> Result<Option<Calls>> { Ok(self.0.snapshot.clone()) }
}

impl Buffered {
    fn write(&mut self, operation: StorageOp<Call>) -> Result<()> {
        self.write_atomically(vec![operation])
    }
}
