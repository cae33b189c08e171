//! The replies of a node.

use serde::{Deserialize, Serialize};

use super::node_id::NodeId;
use crate::machine::StateMachine;

/// The one answer that every request gets, sooner or later, while the node lives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Reply<M: StateMachine> {
    /// A session is open.
    Session(u64),
    /// The command was executed, now or when it was sent before.
    Applied(M::Response),
    /// The query's answer.
    Answer(M::Response),
    /// An operator's request has been carried out.
    Done,
    /// This node does not lead. This request has no effect and never will have one; an earlier
    /// one with the same sequence number may.
    NotLeader {
        /// The leader, if it is known.
        leader: Option<NodeId>,
    },
    /// The session is unknown: it was never opened, or forgotten as one of too many. This request
    /// has no effect and never will have one; an earlier one with the same number may.
    SessionExpired,
    /// Leadership was lost, or the session has executed a later command. This node cannot know
    /// whether the request has or will have an effect.
    Uncertain,
    /// The node refuses the request for this reason. It has no effect and never will have one.
    Refused(String),
}
