//! Raft: a replicated log by an elected leader.
//!
//! As Ongaro and Ousterhout describe it in "In Search of an Understandable Consensus Algorithm"
//! (the Raft paper) and Ongaro in "Consensus: Bridging Theory and Practice" (the dissertation).
//! Members change one at a time, with a committed entry of the leader's own term before
//! (`membership.rs`).

mod interface;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::parts::election_timeout::ElectionTimeout;
use crate::parts::handover::Handover;
use crate::replica::node_id::NodeId;
use crate::replica::{Reply, Request};

mod election;
mod follower;
mod leader;
mod log;
mod replica;
mod requests;
mod shown;
mod snapshots;
mod state;

pub use interface::config::{Config, ConfigError};
pub use interface::durable::{Durable, RaftStartError};
pub use interface::input::RaftInput;
pub use interface::message::{Body, Envelope, RaftMessage};
pub use interface::output::{Event, RaftOutput};
pub use interface::status::{RaftRole, Status};
pub use log::entry::{Index, Payload, Position, RaftEntry, Term};
pub use log::snapshot::Snapshot;
pub use replica::RaftRecord;

use election::Campaign;
use leader::Leader;
use log::Log;
use log::members::Members;
use state::{RaftState, Rules};

/// One Raft node.
pub struct Raft<M: StateMachine> {
    config: Config,
    term: Term,
    vote: Option<NodeId>,
    log: Log<M::Command>,
    members: Members,
    snapshot: Option<Snapshot>,
    commit: Index,
    state: RaftState<M>,
    role: RoleState<M>,
    /// The leader of the term, if it is known.
    leader: Option<NodeId>,
    /// Ticks since the start.
    now: u64,
    /// The node's clock at the last tick, if the runner passes it.
    clock: Option<Duration>,
    /// When a leader was last heard, of this term or an earlier one.
    last_heard_at: Option<u64>,
    /// The tick at which the election timeout expires.
    deadline: u64,
    election_timeout: ElectionTimeout,
    /// For each proposed entry, its term and the ticket of the request that waits for it.
    proposals: BTreeMap<Index, RaftProposal>,
    handover: Option<Handover>,
    elections: u64,
    outputs: Vec<RaftOutput<M>>,
    /// The term that was on the disk at the start. The planted bug `TermNotPersisted` saves no
    /// other.
    term_at_start: Term,
}

/// A node's current role, with the state of that role.
enum RoleState<M: StateMachine> {
    Follower,
    Candidate(Campaign),
    Leader(Box<Leader<M>>),
}

/// A request that became an entry.
#[derive(Clone, Copy, Debug)]
struct RaftProposal {
    term: Term,
    ticket: u64,
}

impl<M: StateMachine> Raft<M> {
    /// Starts a Raft node from `durable`, the state that it saved to disk before it last stopped.
    ///
    /// # Errors
    /// If the settings cannot work, or no correct node can have saved this state.
    pub fn new(config: Config, durable: Durable<M::Command>) -> Result<Self, RaftStartError> {
        config.check()?;
        Self::validate_saved_log(&config, &durable)?;

        let snapshot_end = durable.base();
        let (state, members) = Self::restore_state_and_members(&config, &durable)?;

        let mut raft = Raft {
            election_timeout: ElectionTimeout::new(config.seed, config.id, &config.election_ticks),
            config,

            // These fields are recovered from the disk. It does not say how much of the log was
            // committed, so count only the snapshot.
            term: durable.term,
            term_at_start: durable.term,
            vote: durable.vote,
            log: Log::new(snapshot_end, durable.entries),
            members,
            snapshot: durable.snapshot,
            commit: snapshot_end.index,
            state,

            // Nothing else survives a restart, so begin as a follower that knows no leader.
            role: RoleState::Follower,
            leader: None,
            now: 0,
            clock: None,
            last_heard_at: None,
            deadline: 0,
            proposals: BTreeMap::new(),
            handover: None,
            elections: 0,
            outputs: Vec::new(),
        };

        // Before the restart, this node may have promised a leader not to vote for a while.
        raft.honour_earlier_lease();
        raft.reset_election_timer();
        Ok(raft)
    }

    /// Checks that the indexes and the terms of the saved log are in order.
    fn validate_saved_log(
        config: &Config,
        durable: &Durable<M::Command>,
    ) -> Result<(), RaftStartError> {
        durable.check_order()?;
        // A planted bug can leave a log whose terms are out of order.
        if config.bug.is_none() {
            durable.check_terms()?;
        }
        Ok(())
    }

    /// Restores the state as of the saved snapshot, and the members as of the end of the log.
    fn restore_state_and_members(
        config: &Config,
        durable: &Durable<M::Command>,
    ) -> Result<(RaftState<M>, Members), RaftStartError> {
        let index = durable.base().index;
        let (state, voters) = match &durable.snapshot {
            Some(snapshot) => RaftState::decode(&snapshot.data, index)
                .map_err(|source| RaftStartError::Snapshot { index, source })?,
            None => (RaftState::default(), config.voters.clone()),
        };

        // A change of the members counts as soon as it is in the log, committed or not.
        let mut members = Members::new(index, voters);
        members.record_changes(&durable.entries);
        Ok((state, members))
    }

    /// Handles an input and returns the outputs, which must be carried out as [`RaftOutput`] says.
    pub fn step(&mut self, input: RaftInput<M>) -> Vec<RaftOutput<M>> {
        match input {
            RaftInput::Tick => self.tick(),
            RaftInput::Message(Envelope { from, to, message }) => {
                if to == self.config.id && from != to {
                    self.receive(from, message);
                }
            }
            RaftInput::Request { ticket, request } => self.request(ticket, request),
        }
        self.settle();
        std::mem::take(&mut self.outputs)
    }

    /// The node's own view of its state.
    pub fn status(&self) -> Status {
        Status {
            id: self.config.id,
            role: self.role(),
            term: self.term,
            leader: self.leader,
            vote: self.vote,
            commit: self.commit,
            applied: self.state.applied,
            first_index: self.log.base().index + 1,
            last_index: self.log.last().index,
            snapshot_index: self.snapshot_index(),
            elections: self.elections,
            voters: self.members.voters().iter().copied().collect(),
            sessions: self.state.sessions.len(),
            transfer: self.handover.as_ref().map(|handover| handover.to),
        }
    }

    fn role(&self) -> RaftRole {
        match &self.role {
            RoleState::Follower => RaftRole::Follower,
            RoleState::Candidate(campaign) if campaign.pre => RaftRole::PreCandidate,
            RoleState::Candidate(_) => RaftRole::Candidate,
            RoleState::Leader(_) => RaftRole::Leader,
        }
    }

    /// An entry of the log, if it is kept in memory: for tests that compare logs.
    pub fn entry(&self, index: Index) -> Option<&RaftEntry<M::Command>> {
        self.log.get(index)
    }

    /// The term of an entry, if it is known: for tests that compare logs.
    pub fn term_at(&self, index: Index) -> Option<Term> {
        self.log.term_at(index)
    }

    /// The state machine as it is: for tests that look into it.
    pub fn machine(&self) -> &M {
        &self.state.machine
    }

    fn tick(&mut self) {
        self.now += 1;
        match &self.role {
            RoleState::Leader(_) => self.tick_leader(),
            RoleState::Follower | RoleState::Candidate(_) => self.tick_election(),
        }
        self.tick_handover();
    }

    /// Does the work that an input may have made possible: commits, reads, a handover, a snapshot
    /// and replication.
    fn settle(&mut self) {
        loop {
            self.advance_commit();
            if !self.apply_committed() {
                break;
            }
        }
        self.answer_reads();
        self.advance_handover();
        self.snapshot_if_due();
        self.replicate();
    }

    /// Passes a message from another node to the handler for its kind.
    ///
    /// `pre` marks a trial vote before the real election, and `forced` an election that the leader
    /// asked for. `round` numbers the leader's heartbeats, and each answer repeats it.
    fn receive(&mut self, from: NodeId, message: RaftMessage<M::Command>) {
        let RaftMessage { term, body } = message;

        match body {
            Body::RequestVote { pre, forced, last } => {
                self.on_request_vote(from, term, VoteRequest { pre, forced, last });
            }
            Body::Vote { pre, granted } => self.on_vote(from, term, pre, granted),
            Body::Append {
                previous,
                entries,
                commit,
                round,
            } => {
                let append = follower::Append {
                    previous,
                    entries,
                    commit,
                    round,
                };
                self.on_append(from, term, append);
            }
            Body::InstallSnapshot { snapshot, round } => {
                self.on_install_snapshot(from, term, snapshot, round);
            }
            Body::Accepted { matched, round } => self.on_accepted(from, term, matched, round),
            Body::Rejected {
                previous,
                hint,
                round,
            } => {
                let rejection = follower::Rejection {
                    previous,
                    hint,
                    round,
                };
                self.on_rejected(from, term, rejection);
            }
            Body::TimeoutNow => self.on_timeout_now(from, term),
        }
    }

    /// Adopts a later term, whose leader is not known yet. The time at which a leader was last
    /// heard is kept, because that leader's lease may rest on it. A later term, perhaps learnt from
    /// a late answer, does not prove that the leader was replaced.
    fn adopt(&mut self, term: Term) {
        self.step_down(None);
        self.term = term;
        self.vote = None;
        self.leader = None;
        self.save_hard_state();
    }

    /// Adopts a message's term if it is later, and returns whether it is now the current term.
    fn observe_term(&mut self, term: Term) -> bool {
        if term > self.term {
            self.adopt(term);
        }
        term == self.term
    }

    fn save_hard_state(&mut self) {
        let forgets = |bug| self.bug(bug);
        let term = if forgets(Bug::TermNotPersisted) {
            self.term_at_start
        } else {
            self.term
        };
        let vote = if forgets(Bug::VoteNotPersisted) {
            None
        } else {
            self.vote
        };
        self.outputs.push(RaftOutput::SaveHardState { term, vote });
    }

    fn send(&mut self, to: NodeId, body: Body<M::Command>) {
        self.send_in(self.term, to, body);
    }

    fn send_in(&mut self, term: Term, to: NodeId, body: Body<M::Command>) {
        let message = RaftMessage { term, body };
        self.outputs.push(RaftOutput::Send(Envelope {
            from: self.config.id,
            to,
            message,
        }));
    }

    fn reply(&mut self, ticket: u64, reply: Reply<M>) {
        self.outputs.push(RaftOutput::Reply { ticket, reply });
    }

    fn tell(&mut self, event: Event) {
        self.outputs.push(RaftOutput::Event(event));
    }

    /// Whether this planted bug is turned on.
    fn bug(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    fn rules(&self) -> Rules {
        Rules {
            sessions_max: self.config.sessions_max,
            bug: self.config.bug,
        }
    }

    fn is_leader(&self) -> bool {
        matches!(self.role, RoleState::Leader(_))
    }

    fn is_voter(&self) -> bool {
        self.members.voters().contains(&self.config.id)
    }

    /// How many members make a quorum.
    fn quorum(&self) -> usize {
        let members = self.members.voters().len();
        if self.bug(Bug::HalfQuorum) {
            return (members / 2).max(1);
        }
        members / 2 + 1
    }

    /// Whether the members that satisfy `holds` form a quorum.
    fn is_quorum(&self, holds: impl Fn(NodeId) -> bool) -> bool {
        let count = self
            .members
            .voters()
            .iter()
            .filter(|id| holds(**id))
            .count();
        count >= self.quorum()
    }

    /// All members except this node.
    fn others(&self) -> Vec<NodeId> {
        let own = self.config.id;
        self.members
            .voters()
            .iter()
            .copied()
            .filter(|id| *id != own)
            .collect()
    }
}

#[derive(Clone, Copy, Debug)]
struct VoteRequest {
    pre: bool,
    forced: bool,
    last: Position,
}

impl<M: StateMachine> fmt::Debug for Raft<M> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("Raft").field(&self.status()).finish()
    }
}
