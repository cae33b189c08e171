//! Carries out the crate's `Ready`, in the order that it demands.

use raft::prelude::{Message, MessageType, Ready};

use super::{TikvMessage, TikvRaft, TikvRecord};
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;
use crate::replica::{Note, Output};

impl<M: StateMachine> TikvRaft<M> {
    /// Handles every `Ready` that the crate has, and takes a snapshot if one is due.
    pub(super) fn settle(&mut self) {
        self.ask_for_reads();
        while self.node.has_ready() {
            self.handle_ready();
            self.ask_for_reads();
        }
        self.snapshot_if_due();
    }

    /// Outputs are carried out in order, so what follows a [`Output::Save`] may take it for
    /// persisted. A leader's messages need not wait for it.
    fn handle_ready(&mut self) {
        let mut ready = self.node.ready();
        self.send_all(ready.take_messages());
        self.confirm_reads(ready.take_read_states());
        let committed = ready.take_committed_entries();
        self.persist(&mut ready);
        self.send_all(ready.take_persisted_messages());
        let mut light = self.node.advance_append(ready);
        self.send_all(light.take_messages());
        self.apply_all(committed);
        self.apply_all(light.take_committed_entries());
        self.node.advance_apply();
        self.retire_if_removed();
        self.answer_reads();
    }

    /// Saves the state in a `Ready`. A new commit index alone is not saved, so a crash may lose it.
    fn persist(&mut self, ready: &mut Ready) {
        if !ready.must_sync() {
            return;
        }
        let snapshot = ready.snapshot().clone();
        if !snapshot.is_empty() {
            self.install(&snapshot);
        }
        self.save(TikvRecord::Ready {
            hard_state: self.node.raft.hard_state(),
            snapshot,
            entries: ready.take_entries(),
        });
    }

    pub(super) fn save(&mut self, record: TikvRecord) {
        use crate::replica::Disk;
        self.node.mut_store().disk.save(&record);
        self.outputs.push(Output::Save(record));
    }

    /// The crate orders messages by a hash map, whose order depends on the machine.
    fn send_all(&mut self, mut messages: Vec<Message>) {
        messages.sort_by_key(|message| message.to);
        for message in messages {
            self.send(message);
        }
    }

    fn send(&mut self, message: Message) {
        let to = NodeId(message.to);
        let kind = message.get_msg_type();
        let term = message.term;
        let grants = !message.reject;
        let message = TikvMessage(message);
        self.outputs.push(Output::Send { to, message });
        match kind {
            MessageType::MsgSnapshot => self.snapshot_is_sent(to),
            MessageType::MsgTimeoutNow => self.note_successor_told(),
            MessageType::MsgRequestVoteResponse if grants => self.tell(Note::Votes(term)),
            _ => {}
        }
    }
}
