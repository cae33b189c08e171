//! The messages of the Paxos register.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::paxos::Synod;
use crate::replica::node_id::NodeId;

/// A message about one key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RegisterMessage {
    pub(super) key: String,
    pub(super) body: RegisterBody,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum RegisterBody {
    /// A step of the algorithm.
    Synod(Synod<Proposal>),
    /// This is chosen.
    Chosen(Proposal),
}

/// A value, and whose.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Proposal {
    /// The node that was asked to propose it.
    pub node: NodeId,
    /// In which request.
    pub ticket: u64,
    /// The proposed value.
    pub value: Value,
}
