//! `multi-paxos`: a replicated log by a leader that Paxos chooses.
//!
//! A promise holds for all positions at once ("Paxos Made Simple", section 3; "Paxos Made
//! Moderately Complex", section 4). A node with the promises of a majority leads. It proposes again
//! the values that they reported, highest ballot first, and fills the gaps with no-ops. From then
//! on a command takes one round trip. Positions are sent and accepted in batches, one at a time to
//! each acceptor. Each batch also carries the commit position. An acceptor that hears a leader
//! promises nothing to other nodes, and a candidate promises its own ballot to itself last. So a
//! node that was cut off does not depose the leader when it comes back.
//!
//! *What an acceptor says it agrees to* (`agreed`): all positions up to there are known to be
//! chosen, or accepted in the ballot of the leader that asks. A leader proposes only after what it
//! knows to be chosen, so a majority that agrees up to a position has chosen everything up to it.
//!
//! *Members.* An action names the acceptors from the next position on, and the leader proposes
//! nothing after it until it is chosen; then it campaigns again, among the new members. So for
//! every position both phases are carried out by majorities of one and the same set, the one that
//! the positions before say: each position is an instance of plain Paxos, whatever changes. It
//! costs a round trip for each change (a window of one: section 4.4 of Lamport, Malkhi and Zhou,
//! "Reconfiguring a State Machine", 2010, on stopping). A node that missed changes and campaigns
//! among former members learns of the first change from them, as it must.
//!
//! A node may be switched off as soon as its removal is confirmed. If it was one of two, no
//! majority of the old members is left to tell the other that the removal was chosen. So the last
//! member saves that before it says anything that leads to the confirmation.
//!
//! *Reads* are answered by the leader when a majority has answered a message that it sent after the
//! read came: so none had promised a higher ballot before, and nothing was chosen that the leader
//! does not know of, besides what it proposed again when it began.
//!
//! *Snapshots* take the place of positions that are chosen. An acceptor that is asked for positions
//! which it does not keep any more promises with its snapshot. A candidate promises its own ballot
//! before it takes that over. Otherwise it would tell an older leader that it agrees up to there,
//! although other actions than that leader's were chosen.

mod acceptor;
mod campaign;
mod disk;
mod message;
mod office;
mod replica;
mod requests;
mod shown;
mod snapshots;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use super::snapshots::Snapshots;
use super::state::PaxosState;
use super::{Action, Ballot, PaxosSnapshot, Position};
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::parts::election_timeout::ElectionTimeout;
use crate::parts::handover::Handover;
use crate::parts::settings::Settings;
use crate::replica::node_id::NodeId;
use crate::replica::{Note, Output, Reply};

pub(crate) use disk::{MultiDisk, MultiRecord, Slot};
pub(crate) use message::MultiMessage;

use campaign::MultiCampaign;
use message::MultiBody;
use office::MultiLeader;

/// One node of Multi-Paxos.
pub(crate) struct MultiPaxos<M: StateMachine> {
    id: NodeId,
    settings: Settings,
    election_timeout: ElectionTimeout,
    /// Ticks since the start.
    now: u64,
    /// The highest round that is known to have begun. This node saves its own rounds before they
    /// begin.
    round: u64,
    /// The promised ballot: this node accepts no lower one, at any position.
    promised: Ballot,
    /// The last accepted action at each position; chosen up to `commit`.
    slots: BTreeMap<Position, Slot<M::Command>>,
    /// The snapshots that replace the positions dropped from `slots`.
    snapshots: Snapshots,
    /// Everything up to here is chosen, and applied.
    commit: Position,
    state: PaxosState<M>,
    role: MultiRole<M>,
    leader: Option<NodeId>,
    /// When a leader was last heard.
    last_heard_at: Option<u64>,
    /// The tick at which the election timeout expires.
    deadline: u64,
    handover: Option<Handover>,
    elections: u64,
    outputs: Vec<Output<Self>>,
    /// The actions proposed in this step.
    unsaved_proposals: Vec<(Position, Action<M::Command>)>,
}

/// A node's current role.
enum MultiRole<M: StateMachine> {
    Follower,
    Candidate(MultiCampaign<M::Command>),
    Leader(Box<MultiLeader<M>>),
}

impl<M: StateMachine> MultiPaxos<M> {
    fn tick(&mut self) {
        self.now += 1;
        match &self.role {
            MultiRole::Leader(_) => self.tick_leader(),
            MultiRole::Follower | MultiRole::Candidate(_) => self.tick_election(),
        }
        self.tick_handover();
    }

    fn receive(&mut self, from: NodeId, message: MultiBody<M::Command>) {
        match message {
            MultiBody::Prepare {
                ballot,
                first,
                forced,
            } => self.on_prepare(from, ballot, first, forced),
            MultiBody::Promise {
                ballot,
                snapshot,
                accepted,
            } => self.on_promise(from, ballot, snapshot, accepted),
            MultiBody::Accept(accept) => self.on_accept(from, accept),
            MultiBody::Install {
                ballot,
                snapshot,
                beat,
            } => self.on_install(from, ballot, snapshot, beat),
            MultiBody::Accepted(accepted) => self.on_accepted(from, accepted),
            MultiBody::Refused { ballot, promised } => self.on_refused(ballot, promised),
            MultiBody::Campaign(ballot) => self.on_campaign(from, ballot),
        }
    }

    /// Does the work that an input may have made possible: commits, reads, a handover, a snapshot
    /// and replication.
    fn settle(&mut self) {
        self.save_proposals();
        self.advance_commit();
        self.answer_reads();
        self.advance_handover();
        self.snapshot_if_due();
        self.replicate();
    }

    /// Applies what is chosen, up to a position. Returns whether the members changed. A snapshot
    /// must then keep that over a restart, since the nodes that left may be gone for ever.
    fn apply_up_to(&mut self, commit: Position) -> bool {
        let mut changed = false;
        while self.commit < commit {
            let Some(slot) = self.slots.get(&(self.commit + 1)) else {
                break;
            };
            self.commit += 1;
            let reply = self.state.apply(&slot.action);
            changed |= slot.action.may_change_members();
            if changed && self.state.members.len() == 1 {
                self.take_snapshot();
            }
            let position = self.commit;
            let leadership = self.leadership_mut();
            if let Some(ticket) =
                leadership.and_then(|leadership| leadership.waiting.remove(&position))
            {
                self.reply(ticket, reply);
            }
        }
        if changed {
            self.take_snapshot();
        }
        changed
    }

    /// Becomes a follower. A leader also fails its pending writes and reads.
    fn step_down(&mut self, leader: Option<NodeId>) {
        self.leader = leader;
        let MultiRole::Leader(leadership) = std::mem::replace(&mut self.role, MultiRole::Follower)
        else {
            return;
        };
        for ticket in leadership.waiting.into_values() {
            self.reply(ticket, Reply::Uncertain);
        }
        for read in leadership.reads {
            self.reply(read.ticket, Reply::NotLeader { leader });
        }
        self.reset_election_timer();
        self.emit_note(Note::StepsDown);
    }

    fn is_leader(&self) -> bool {
        matches!(self.role, MultiRole::Leader(_))
    }

    fn is_member(&self) -> bool {
        self.state.members.contains(&self.id)
    }

    fn leadership(&self) -> Option<&MultiLeader<M>> {
        match &self.role {
            MultiRole::Leader(leadership) => Some(leadership),
            MultiRole::Follower | MultiRole::Candidate(_) => None,
        }
    }

    fn leadership_mut(&mut self) -> Option<&mut MultiLeader<M>> {
        match &mut self.role {
            MultiRole::Leader(leadership) => Some(leadership),
            MultiRole::Follower | MultiRole::Candidate(_) => None,
        }
    }

    /// The size of a quorum in a cluster of `members` nodes.
    fn quorum(&self, members: usize) -> usize {
        if self.bug(Bug::PaxosMinority) {
            return (members / 2).max(1);
        }
        members / 2 + 1
    }

    /// Sets the time of the next campaign.
    fn reset_election_timer(&mut self) {
        self.deadline = self.now + self.election_timeout.in_term(self.round);
    }

    fn bug(&self, bug: Bug) -> bool {
        self.settings.bug == Some(bug)
    }

    fn save(&mut self, record: MultiRecord<M::Command>) {
        self.outputs.push(Output::Save(record));
    }

    fn send(&mut self, to: NodeId, message: MultiBody<M::Command>) {
        let message = MultiMessage(message);
        self.outputs.push(Output::Send { to, message });
    }

    fn reply(&mut self, ticket: u64, reply: Reply<M>) {
        self.outputs.push(Output::Reply { ticket, reply });
    }

    fn emit_note(&mut self, note: Note) {
        self.outputs.push(Output::Note(note));
    }
}
