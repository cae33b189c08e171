//! The messages of the Paxos register.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::paxos::Synod;
use crate::replica::node_id::NodeId;

/// A message about one key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RegisterMessage {
    pub(super) key: String,
    pub(super) body: RegisterBody,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum RegisterBody {
    /// A step of the algorithm.
    Synod(Synod<Proposal>),
    /// Announces the proposal that was chosen.
    Chosen(Proposal),
}

/// A proposed value, with the request that proposed it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Proposal {
    /// The node that received the request.
    pub(crate) node: NodeId,
    /// The ticket of the client's request.
    pub(crate) ticket: u64,
    /// The proposed value.
    pub(crate) value: Value,
}
