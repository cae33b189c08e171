//! The crate's `RaftLog` on the simulated disk.

use raft_io::{HardState, Index, LogEntry, MemoryLog, RaftLog, Snapshot, Term};
use testimony::protocol::{BufferedDisk, Disk};

/// One atomic write.
#[derive(Clone, Debug)]
pub enum Record {
    Append(Vec<LogEntry>),
    Truncate(Index),
    HardState(HardState),
    Snapshot(Snapshot),
    /// Makes the earlier records durable. A loss of power may take any record after the last sync.
    Sync,
}

/// What survives a crash.
#[derive(Clone, Default)]
pub struct Saved {
    pub log: MemoryLog,
}

impl Disk for Saved {
    type Record = Record;

    fn save(&mut self, record: &Record) {
        let result = match record {
            Record::Append(entries) => self.log.append(entries),
            Record::Truncate(from) => self.log.truncate(*from),
            Record::HardState(state) => self.log.set_hard_state(*state),
            Record::Snapshot(snapshot) => self.log.apply_snapshot(snapshot),
            Record::Sync => Ok(()),
        };
        result.expect("the node writes only what fits its log");
    }
}

/// The storage that `raft-io` writes to within a step.
pub struct Storage {
    pub disk: BufferedDisk<Saved>,
}

impl RaftLog for Storage {
    fn last_index(&self) -> Index {
        self.disk.read(|saved| saved.log.last_index())
    }

    fn last_term(&self) -> Term {
        self.disk.read(|saved| saved.log.last_term())
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        self.disk.read(|saved| saved.log.term_at(index))
    }

    fn entry(&self, index: Index) -> Option<LogEntry> {
        self.disk.read(|saved| saved.log.entry(index))
    }

    fn hard_state(&self) -> HardState {
        self.disk.read(|saved| saved.log.hard_state())
    }

    fn snapshot_index(&self) -> Index {
        self.disk.read(|saved| saved.log.snapshot_index())
    }

    fn snapshot(&self) -> Option<Snapshot> {
        self.disk.read(|saved| saved.log.snapshot())
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> raft_io::Result<()> {
        self.disk.write(Record::Snapshot(snapshot.clone()));
        Ok(())
    }

    fn append(&mut self, entries: &[LogEntry]) -> raft_io::Result<()> {
        self.disk.write(Record::Append(entries.to_vec()));
        Ok(())
    }

    fn truncate(&mut self, from: Index) -> raft_io::Result<()> {
        self.disk.write(Record::Truncate(from));
        Ok(())
    }

    fn set_hard_state(&mut self, state: HardState) -> raft_io::Result<()> {
        self.disk.write(Record::HardState(state));
        Ok(())
    }

    fn sync(&mut self) -> raft_io::Result<()> {
        self.disk.write(Record::Sync);
        Ok(())
    }
}
