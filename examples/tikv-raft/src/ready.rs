//! Hands each `Ready` to the disk, and tells the crate when it is durable.

use raft::prelude::{Message, SnapshotStatus};
use testimony::protocol::{Disk, Ledger, NodeId, Note, Output};

use crate::storage::Record;
use crate::{Node, Outputs};

/// What waits for one record to be durable.
#[derive(Default)]
pub struct Write {
    /// The number of the last `Ready` that is durable with this record.
    ready: Option<u64>,
    messages: Vec<Message>,
    needs_sync: bool,
    installs_snapshot: bool,
}

impl Node {
    pub(crate) fn is_installing(&self) -> bool {
        self.writes.iter().any(|write| write.installs_snapshot)
    }

    pub(crate) fn handle_ready(&mut self, outputs: &mut Outputs) {
        let mut ready = self.raw.ready();
        let snapshot = (!ready.snapshot().is_empty()).then(|| ready.snapshot().clone());
        if let Some(snapshot) = &snapshot {
            self.ledger = Ledger::decode(&snapshot.data).expect("a ledger wrote it");
            self.applied = snapshot.get_metadata().index;
            self.committed.clear();
            let says = format!("installs a snapshot up to entry {}", self.applied);
            outputs.push(Output::Note(Note::Says(says)));
        }

        let hard = self.raw.raft.hard_state();
        if ready.must_sync() {
            self.save(Record::Ready(hard, snapshot, ready.take_entries()), outputs);
        } else if ready.hs().is_some() {
            self.save(Record::Commit(hard.commit), outputs);
        }

        self.committed.extend(ready.take_committed_entries());
        self.reads.extend(ready.take_read_states());
        let at_once = ready.take_messages();
        let after_sync = ready.take_persisted_messages();
        let number = ready.number();
        self.raw.advance_append_async(ready);

        // A leader sends its entries while it writes them. Everything else waits for the last sync.
        self.send(at_once, outputs);
        match self.writes.iter_mut().rfind(|write| write.needs_sync) {
            Some(write) => {
                write.ready = Some(number);
                write.messages.extend(after_sync);
            }
            None => {
                self.raw.on_persist_ready(number);
                self.send(after_sync, outputs);
            }
        }
    }

    /// Writes a record. The crate can read it at once, as from a file's cache.
    pub(crate) fn save(&mut self, record: Record, outputs: &mut Outputs) {
        self.raw.mut_store().save(&record);
        self.writes.push_back(Write {
            needs_sync: !matches!(record, Record::Commit(_)),
            installs_snapshot: matches!(record, Record::Ready(_, Some(_), _)),
            ..Write::default()
        });
        outputs.push(Output::Save(record));
    }

    pub(crate) fn finish_writes(&mut self, records: usize, outputs: &mut Outputs) {
        for _ in 0..records {
            let write = self.writes.pop_front().expect("the node has saved this record");
            if let Some(number) = write.ready {
                self.raw.on_persist_ready(number);
            }
            if write.installs_snapshot {
                self.report_applied();
            }
            self.send(write.messages, outputs);
        }
    }

    fn send(&mut self, messages: Vec<Message>, outputs: &mut Outputs) {
        for message in messages {
            // Without a report, the leader would wait for ever after a lost snapshot.
            if message.has_snapshot() {
                self.raw.report_snapshot(message.to, SnapshotStatus::Finish);
            }
            outputs.push(Output::Send { to: NodeId(message.to), message: message.into() });
        }
    }
}
