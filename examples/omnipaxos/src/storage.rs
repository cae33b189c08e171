//! OmniPaxos writes to its storage within a step. The simulated disk gets the same writes after it.

use std::rc::Rc;

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{StopSign, Storage, StorageOp, StorageOp::*, StorageResult as Result};
use testimony::protocol::{BufferedDisk, Disk};

use crate::{Call, Calls};

/// One atomic write.
pub type Record = Rc<[StorageOp<Call>]>;

#[derive(Clone, Default)]
pub struct Saved {
    log: Vec<Call>,
    trimmed: usize,
    compacted: usize,
    decided: usize,
    promise: Option<Ballot>,
    accepted: Option<Ballot>,
    snapshot: Option<Calls>,
}

impl Disk for Saved {
    type Record = Record;

    fn save(&mut self, record: &Record) {
        for operation in record.iter() {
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

pub struct PaxosStorage(pub BufferedDisk<Saved>);

#[rustfmt::skip]
impl Storage<Call> for PaxosStorage {
    fn write_atomically(&mut self, operations: Vec<StorageOp<Call>>) -> Result<()> {
        self.0.write(operations.into());
        Ok(())
    }
    fn get_entries(&self, from: usize, to: usize) -> Result<Vec<Call>> {
        self.0.read(|disk| {
            Ok(disk.log.get(from - disk.trimmed..to - disk.trimmed).unwrap_or_default().to_vec())
        })
    }
    fn get_suffix(&self, from: usize) -> Result<Vec<Call>> {
        self.get_entries(from, self.0.read(|disk| disk.trimmed + disk.log.len()))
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
    fn get_decided_idx(&self) -> Result<usize> { self.0.read(|disk| Ok(disk.decided)) }
    fn get_accepted_round(&self) -> Result<Option<Ballot>> { self.0.read(|disk| Ok(disk.accepted)) }
    fn get_log_len(&self) -> Result<usize> { self.0.read(|disk| Ok(disk.log.len())) }
    fn get_promise(&self) -> Result<Option<Ballot>> { self.0.read(|disk| Ok(disk.promise)) }
    fn get_stopsign(&self) -> Result<Option<StopSign>> { Ok(None) }
    fn get_compacted_idx(&self) -> Result<usize> { self.0.read(|disk| Ok(disk.compacted)) }
    fn get_snapshot(&self) -> Result<Option<Calls>> {
        self.0.read(|disk| Ok(disk.snapshot.clone()))
    }
}

impl PaxosStorage {
    fn write(&mut self, operation: StorageOp<Call>) -> Result<()> {
        self.write_atomically(vec![operation])
    }
}
