//! The outputs of the Raft core.

use super::message::Envelope;
use crate::machine::StateMachine;
use crate::raft::log::entry::{Index, RaftEntry, Term};
use crate::raft::log::snapshot::Snapshot;
use crate::replica::Reply;
use crate::replica::node_id::NodeId;

/// An output of the Raft core. Outputs are executed in order, and what is saved must be durable
/// before any later message or reply leaves. Several steps may share one write: save everything,
/// wait for the disk, then send.
#[derive(Clone, Debug, PartialEq)]
pub enum RaftOutput<M: StateMachine> {
    /// Save the term and the vote.
    SaveHardState {
        /// The current term, which is to be saved.
        term: Term,
        /// The candidate that got this node's vote in that term.
        vote: Option<NodeId>,
    },
    /// Save entries: from the first one's index on they replace what is there.
    AppendEntries {
        /// At least one entry, with consecutive indexes.
        entries: Vec<RaftEntry<M::Command>>,
    },
    /// Save a snapshot and drop the log up to it; all of the log, if it does not continue the
    /// snapshot.
    SaveSnapshot(Snapshot),
    /// Send a message.
    Send(Envelope<M::Command>),
    /// Answer a request.
    Reply {
        /// The ticket of the request.
        ticket: u64,
        /// The reply to send.
        reply: Reply<M>,
    },
    /// Something to tell the operator.
    Event(Event),
}

/// An event of interest to an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// This node leads.
    BecameLeader {
        /// The term in which the node has become leader.
        term: Term,
    },
    /// This node has voted for another one.
    Voted {
        /// The term of the vote.
        term: Term,
    },
    /// This node leads no more.
    SteppedDown {
        /// The term in which the node led before it stepped down, or a later one.
        term: Term,
    },
    /// This node campaigns.
    Campaigning {
        /// The term of the election. During a pre-vote, that term has not begun.
        term: Term,
        /// Whether this is a pre-vote.
        pre: bool,
    },
    /// The members of the cluster have changed.
    MembersChanged {
        /// All members after the change.
        voters: Vec<NodeId>,
    },
    /// A snapshot was taken here.
    SnapshotTaken {
        /// The index of the snapshot's last entry.
        index: Index,
    },
    /// A leader's snapshot replaced the state.
    SnapshotInstalled {
        /// The index of the snapshot's last entry.
        index: Index,
    },
    /// Committed entries were overwritten. Only a planted bug does that.
    CommittedLost {
        /// The index of the first overwritten entry.
        index: Index,
    },
}
