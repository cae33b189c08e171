//! Turns the requests of clients and operators into calls of openraft, and its results into
//! replies.
//!
//! An outcome is reported as uncertain unless it is proven. A node that does not lead is not asked
//! for updates at all: then nothing was proposed. Once openraft was asked, its `ForwardToLeader`
//! proves nothing, since it is also said of an entry that another leader has overwritten here; a
//! third one may still have it, and commit it. `targets/systems/docs/openraft.md` has the table.

use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use openraft::error::{CheckIsLeaderError, ClientWriteError, RaftError};
use openraft::raft::ClientWriteResponse;
use openraft::{ChangeMembers, EmptyNode, ServerState};
use testimony_consensus::machine::store::{Command, Query, Store};
use testimony_consensus::replica::{Reply, Request, Role, View};
use testimony_consensus::{NodeId, Update};

use super::machine::Machine;
use super::types::{LogId, Raft, Types};
use crate::peers::Counters;
use crate::service::{Asked, Service, Traffic};

/// One node, as its clients see it.
pub(crate) struct RaftService {
    pub(crate) raft: Raft,
    pub(crate) machine: Machine,
    pub(crate) counters: Counters,
}

impl Service for RaftService {
    fn has_sessions(&self) -> bool {
        true
    }

    fn ask(&self, request: Request<Store>) -> Asked<'_> {
        Box::pin(async move { Ok(self.answer(request).await) })
    }

    fn view(&self) -> View {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let index = |entry: Option<LogId>| entry.map_or(0, |entry| entry.index);
        let applied = index(metrics.last_applied);
        View {
            role: role(metrics.state),
            term: metrics.current_term,
            leader: metrics.current_leader.map(NodeId),
            // openraft does not tell what it knows to be committed and has not applied yet.
            commit: applied,
            applied,
            kept: metrics.last_log_index.unwrap_or(0) - index(metrics.purged),
            snapshot: index(metrics.snapshot),
            elections: 0,
        }
    }

    fn members(&self) -> BTreeSet<NodeId> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        metrics.membership_config.voter_ids().map(NodeId).collect()
    }

    fn applied(&self) -> Option<u64> {
        Some(self.machine.applied())
    }

    fn state(&self) -> BoxFuture<'_, Option<(u64, Vec<u8>)>> {
        Box::pin(async { Some(self.machine.encoded()) })
    }

    fn traffic(&self) -> Traffic {
        self.counters.read()
    }
}

fn role(state: ServerState) -> Role {
    match state {
        ServerState::Leader => Role::Leader,
        ServerState::Candidate => Role::Candidate,
        ServerState::Learner | ServerState::Follower | ServerState::Shutdown => Role::Follower,
    }
}

impl RaftService {
    /// Answers one request. It may take for ever, if a majority is away.
    async fn answer(&self, request: Request<Store>) -> Reply<Store> {
        match request {
            Request::Query(query) => self.query(&query).await,
            Request::Snapshot => self.snapshot().await,
            Request::Transfer(_) => {
                Reply::Refused("openraft 0.9 cannot transfer leadership".to_owned())
            }
            _ if !self.leads() => self.not_leader(),
            Request::OpenSession => self.update(Update::Open { session: 0 }).await,
            Request::Apply {
                session,
                sequence,
                command,
            } => {
                let update = Update::Apply {
                    session,
                    sequence,
                    command,
                };
                self.update(update).await
            }
            Request::AddNode(node) => self.add(node).await,
            Request::RemoveNode(node) => self.remove(node).await,
        }
    }

    async fn update(&self, update: Update<Command>) -> Reply<Store> {
        match self.raft.client_write(update).await {
            Ok(written) => written.data,
            Err(_) => Reply::Uncertain,
        }
    }

    async fn query(&self, query: &Query) -> Reply<Store> {
        match self.raft.ensure_linearizable().await {
            Ok(_) => self.machine.query(query),
            Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(other))) => {
                Reply::NotLeader {
                    leader: other.leader_id.map(NodeId),
                }
            }
            Err(_) => Reply::Uncertain,
        }
    }

    /// Triggers a snapshot, in addition to those that openraft takes by itself.
    async fn snapshot(&self) -> Reply<Store> {
        match self.raft.trigger().snapshot().await {
            Ok(()) => Reply::Done,
            Err(fatal) => Reply::Refused(fatal.to_string()),
        }
    }

    /// Adds a node as a learner, and makes it a voter once it has the log.
    async fn add(&self, node: NodeId) -> Reply<Store> {
        match self.raft.add_learner(node.0, EmptyNode {}, true).await {
            Ok(_) => {
                self.change(ChangeMembers::AddVoterIds([node.0].into()))
                    .await
            }
            Err(error) => changed(Err(error)),
        }
    }

    async fn remove(&self, node: NodeId) -> Reply<Store> {
        self.change(ChangeMembers::RemoveVoters([node.0].into()))
            .await
    }

    async fn change(&self, change: ChangeMembers<u64, EmptyNode>) -> Reply<Store> {
        changed(self.raft.change_membership(change, false).await)
    }

    fn leads(&self) -> bool {
        self.raft.metrics().borrow().state == ServerState::Leader
    }

    fn not_leader(&self) -> Reply<Store> {
        let metrics = self.raft.metrics();
        let leader = metrics.borrow().current_leader.map(NodeId);
        Reply::NotLeader { leader }
    }
}

type WriteError = RaftError<u64, ClientWriteError<u64, EmptyNode>>;

fn changed(change: Result<ClientWriteResponse<Types>, WriteError>) -> Reply<Store> {
    match change {
        Ok(_) => Reply::Done,
        Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error))) => {
            Reply::Refused(error.to_string())
        }
        Err(_) => Reply::Uncertain,
    }
}
