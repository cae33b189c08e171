//! Carries out what the crate asks for, in the order that it demands.

use std::collections::HashMap;

use kv::{Answer, Mail, Store, decode, encode, info, setting};
use raft::prelude::{ConfChange, Entry, EntryType, Message, MessageType, Snapshot};
use raft::{INVALID_ID, RawNode, SnapshotStatus, StateRole, Storage};
use tokio::sync::oneshot::Sender;

use crate::storage::{Log, pack, unpack};

/// Names a request in an entry or a `ReadIndex`. No two requests of a cluster have the same.
pub type Ticket = Vec<u8>;

pub struct Core {
    pub node: RawNode<Log>,
    pub mail: Mail,
    pub store: Store,
    pub waiting: HashMap<Ticket, Sender<Answer>>,
    /// The confirmed reads, each with the entry that the store has to have.
    reads: Vec<(u64, Ticket)>,
}

impl Core {
    pub fn new(node: RawNode<Log>, mail: Mail) -> Core {
        Core {
            store: store_in(&node.store().snapshot),
            node,
            mail,
            waiting: HashMap::new(),
            reads: Vec::new(),
        }
    }

    pub fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    pub fn applied(&self) -> u64 {
        self.node.raft.raft_log.applied
    }

    /// Makes a change, and does all that follows from it.
    pub fn step<T>(&mut self, change: impl FnOnce(&mut Core) -> T) -> T {
        let result = change(self);
        while self.node.has_ready() {
            self.handle_ready();
            self.snapshot_if_due();
        }
        let applied = self.applied();
        for (_, ticket) in Vec::from_iter(self.reads.extract_if(.., |(index, _)| *index <= applied))
        {
            self.answer(&ticket, Answer::Done);
        }
        if !self.leads() {
            self.waiting.clear();
        }
        result
    }

    fn handle_ready(&mut self) {
        let mut ready = self.node.ready();
        let mut snapshot_receivers = self.send(ready.take_messages());
        let confirmed = ready.take_read_states().into_iter();
        self.reads
            .extend(confirmed.map(|read| (read.index, read.request_ctx)));

        if ready.must_sync() {
            let state = self.node.raft.hard_state();
            self.node
                .mut_store()
                .save(&state, ready.snapshot(), ready.entries());
        }
        if !ready.snapshot().is_empty() {
            self.store = store_in(ready.snapshot());
        }

        // These messages may be sent only after the save.
        snapshot_receivers.extend(self.send(ready.take_persisted_messages()));
        let mut committed = ready.take_committed_entries();
        let mut light = self.node.advance_append(ready);
        snapshot_receivers.extend(self.send(light.take_messages()));
        committed.extend(light.take_committed_entries());

        committed.iter().for_each(|entry| self.apply(entry));
        self.node.advance_apply();

        // If a snapshot gets lost, its receiver refuses the next entries and is sent another.
        for peer in snapshot_receivers {
            self.node.report_snapshot(peer, SnapshotStatus::Finish);
        }

        // The crate leaves it to its user to stop a leader that is no longer a member.
        if self.leads() && !self.node.raft.promotable() {
            let term = self.node.raft.term;
            self.node.raft.become_follower(term, INVALID_ID);
        }
    }

    /// Sends the messages, and returns the nodes that were sent a snapshot.
    fn send(&self, mut messages: Vec<Message>) -> Vec<u64> {
        for message in &messages {
            self.mail.send(message.to, encode(&pack(message)));
        }
        messages.retain(|message| message.get_msg_type() == MessageType::MsgSnapshot);
        messages.iter().map(|message| message.to).collect()
    }

    fn apply(&mut self, entry: &Entry) {
        if entry.data.is_empty() {
            return;
        }
        if entry.get_entry_type() == EntryType::EntryNormal {
            let answer = self
                .store
                .apply(&decode(&String::from_utf8_lossy(&entry.data)));
            return self.answer(&entry.context, answer);
        }
        match self
            .node
            .apply_conf_change(&unpack::<ConfChange>(&entry.data))
        {
            Ok(_) => self.answer(&entry.context, Answer::Done),
            Err(error) => info!("the members stay as they are: {error}"),
        }
    }

    fn answer(&mut self, ticket: &[u8], answer: Answer) {
        if let Some(client) = self.waiting.remove(ticket) {
            _ = client.send(answer);
        }
    }

    /// Takes a snapshot after enough entries, or after a change of the members, since a node
    /// refuses a snapshot that omits it.
    fn snapshot_if_due(&mut self) {
        let log = self.node.store();
        let index = self.applied();
        let members = self.node.raft.prs().conf().to_conf_state();
        let before = log.snapshot.get_metadata().get_conf_state();
        let has_same_members = before.voters.len() == members.voters.len()
            && before
                .voters
                .iter()
                .all(|voter| members.voters.contains(voter));
        if has_same_members && index < log.base() + setting::<u64>("SNAPSHOT_EVERY") {
            return;
        }
        let mut snapshot = Snapshot::default();
        snapshot.set_data(encode(&self.store).into());
        let metadata = snapshot.mut_metadata();
        metadata.index = index;
        metadata.term = log.term(index).expect("the log has the last applied entry");
        metadata.set_conf_state(members);
        info!("taking a snapshot at {index}");
        let state = self.node.raft.hard_state();
        self.node.mut_store().compact(&state, snapshot);
    }
}

fn store_in(snapshot: &Snapshot) -> Store {
    if snapshot.is_empty() {
        Store::default()
    } else {
        decode(&String::from_utf8_lossy(&snapshot.data))
    }
}
