//! Applies committed entries to the ledger and to the members, and compacts the log.

use protobuf::Message;
use raft::StateRole;
use raft::prelude::{ConfChangeV2, Entry, EntryType, Snapshot};
use testimony::protocol::{Note, Output, Reply};

use crate::requests::ticket_of;
use crate::storage::Record;
use crate::{Node, Outputs};

impl Node {
    pub(crate) fn apply(&mut self, outputs: &mut Outputs) {
        // The crate has taken its members from the snapshot, and older entries must not change
        // them.
        if self.is_installing() || self.raw.snap().is_some() {
            return;
        }

        self.ticks_since_apply = 0;
        while let Some(entry) = self.committed.pop_front() {
            self.applied = entry.index;
            let ticket = ticket_of(&entry.context).filter(|ticket| self.proposed.remove(ticket));
            if entry.get_entry_type() == EntryType::EntryConfChangeV2 {
                self.changes.extend(ticket);
                self.apply_change(&entry, outputs);
            } else if !entry.data.is_empty() {
                let update = serde_json::from_slice(&entry.data).expect("`serve` wrote it");
                let reply = self.ledger.execute(&update);
                outputs.extend(ticket.map(|ticket| Output::Reply { ticket, reply }));
            }
        }
        self.report_applied();

        let store = self.raw.store();
        if self.applied > store.compacted() + self.settings.log_limit || store.is_outdated.get() {
            self.compact(outputs);
        }
    }

    /// Tells the crate how far the ledger is. It accepts no index that is not durable.
    pub(crate) fn report_applied(&mut self) {
        let log = &self.raw.raft.raft_log;
        if log.applied < self.applied && self.applied <= log.persisted {
            self.raw.advance_apply_to(self.applied);
        }
    }

    fn apply_change(&mut self, entry: &Entry, outputs: &mut Outputs) {
        let change = ConfChangeV2::parse_from_bytes(&entry.data).expect("the crate wrote it");
        let members = self.raw.apply_conf_change(&change).expect("the leader has checked it");
        let mut says = format!("counts the voters {:?}", members.voters);
        if members.voters_outgoing.is_empty() {
            let done = |ticket| Output::Reply { ticket, reply: Reply::Done };
            outputs.extend(self.changes.drain(..).map(done));
        } else {
            says += &format!(", jointly with {:?}", members.voters_outgoing);
        }
        outputs.push(Output::Note(Note::Says(says)));

        // The crate leaves it to the application to depose a leader that is no voter any more.
        let raft = &mut self.raw.raft;
        if raft.state == StateRole::Leader && !raft.promotable() {
            raft.become_follower(raft.term, raft::INVALID_ID);
        }
    }

    pub(crate) fn compact(&mut self, outputs: &mut Outputs) {
        if self.applied <= self.raw.store().compacted() || self.raw.snap().is_some() {
            return;
        }

        let raft = &self.raw.raft;
        let mut snapshot = Snapshot { data: self.ledger.encode().into(), ..Snapshot::default() };
        let metadata = snapshot.mut_metadata();
        metadata.index = self.applied;
        metadata.term = raft.raft_log.term(self.applied).expect("the log has it");
        metadata.set_conf_state(raft.prs().conf().to_conf_state());
        self.save(Record::Compact(snapshot), outputs);
    }
}
