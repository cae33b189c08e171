//! The status that a Raft node reports.

use serde::{Deserialize, Serialize};

use crate::raft::log::entry::{Index, Term};
use crate::replica::node_id::NodeId;

/// A node's role in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RaftRole {
    /// The node orders the commands and replicates them.
    Leader,
    /// The node copies the leader's log.
    Follower,
    /// Wants to lead and asks for votes.
    Candidate,
    /// The node asks for pre-votes.
    PreCandidate,
}

/// A node's view at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The id of the node.
    pub id: NodeId,
    /// Its current role.
    pub role: RaftRole,
    /// The node's current term.
    pub term: Term,
    /// The leader, as far as the node knows.
    pub leader: Option<NodeId>,
    /// The candidate that it voted for in the term.
    pub vote: Option<NodeId>,
    /// The last entry known to be committed.
    pub commit: Index,
    /// The last entry that was applied.
    pub applied: Index,
    /// The first entry of the log that is kept; one past the last if none is.
    pub first_index: Index,
    /// The last entry of the log.
    pub last_index: Index,
    /// The last entry of the newest snapshot; 0 if there is none.
    pub snapshot_index: Index,
    /// How many elections the node has started since its last restart.
    pub elections: u64,
    /// The voters, as the node's log names them.
    pub voters: Vec<NodeId>,
    /// How many sessions are open.
    pub sessions: usize,
    /// The node that it hands leadership over to, if any.
    pub transfer: Option<NodeId>,
}
