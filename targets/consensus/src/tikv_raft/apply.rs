//! Applies committed entries.

use protobuf::Message as _;
use raft::StateRole;
use raft::prelude::{ConfChange, Entry, EntryType};

use super::TikvRaft;
use crate::machine::StateMachine;
use crate::parts::ledger::Update;
use crate::replica::{Note, Reply};

impl<M: StateMachine> TikvRaft<M> {
    pub(super) fn apply_all(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            self.applied = entry.index;
            let reply = self.apply(&entry);
            let Some(proposal) = self.proposals.remove(&entry.index) else {
                continue;
            };
            let reply = if proposal.term == entry.term {
                reply
            } else {
                Reply::Uncertain
            };
            self.reply(proposal.ticket, reply);
        }
    }

    /// Applies a committed entry. An empty one is the no-op with which a leader begins its term.
    fn apply(&mut self, entry: &Entry) -> Reply<M> {
        match entry.get_entry_type() {
            EntryType::EntryNormal if entry.data.is_empty() => Reply::Done,
            EntryType::EntryNormal => match serde_json::from_slice::<Update<_>>(&entry.data) {
                Ok(update) => self.state_machine.execute(&update),
                Err(error) => Reply::Refused(format!("no update: {error}")),
            },
            EntryType::EntryConfChange => self.change_members(entry),
            EntryType::EntryConfChangeV2 => Reply::Refused("no node proposes that".to_owned()),
        }
    }

    /// Applies a change of the members. In this crate it takes effect now, not when it is logged.
    fn change_members(&mut self, entry: &Entry) -> Reply<M> {
        let mut change = ConfChange::default();
        let parsed = change.merge_from_bytes(&entry.data).map_err(Into::into);
        match parsed.and_then(|()| self.node.apply_conf_change(&change)) {
            Ok(mut members) => {
                // The crate returns the voters in the order of a hash map.
                members.voters.sort_unstable();
                self.members = members;
                let names = self.voters().map(|id| id.to_string()).collect::<Vec<_>>();
                let says = format!("counts as members {}", names.join(", "));
                self.tell(Note::Says(says));
                Reply::Done
            }
            Err(error) => Reply::Refused(error.to_string()),
        }
    }

    /// The crate leaves it to its user to stop a leader that is no member any more: with the next
    /// entry that is committed it would look for itself among the members, and panic.
    pub(super) fn retire_if_removed(&mut self) {
        let raft = &mut self.node.raft;
        if raft.state == StateRole::Leader && !raft.promotable() {
            raft.become_follower(raft.term, raft::INVALID_ID);
        }
    }
}
