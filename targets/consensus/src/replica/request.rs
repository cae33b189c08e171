//! The requests that clients and operators send to a node.

use super::node_id::NodeId;
use crate::machine::StateMachine;

/// A request from a client or an operator.
#[derive(Clone, Debug, PartialEq)]
pub enum Request<M: StateMachine> {
    /// Opens a session, through the log (dissertation section 6.3).
    OpenSession,
    /// Executes a command, once per session and sequence number. A session has one command at a
    /// time, and its numbers grow.
    Apply {
        /// The client's session; 0 in a system without sessions.
        session: u64,
        /// The command's number within the session. In a system without sessions, what the client's
        /// clock shows, in nanoseconds: it tells apart the commands of a client there.
        sequence: u64,
        /// The command to execute.
        command: M::Command,
    },
    /// Answers a query, linearizably.
    Query(M::Query),
    /// Adds a member.
    AddNode(NodeId),
    /// Removes a member.
    RemoveNode(NodeId),
    /// Transfers the leadership to this node.
    Transfer(NodeId),
    /// Takes a snapshot of the node's state now. The node need not lead.
    Snapshot,
}
