//! A system of the user's own, as a scenario describes it: how its nodes are started, how they are
//! asked, and what their answers mean. Data only; `testimony-systems` carries it out.
//!
//! Everything is checked while the scenario is read, so that a mistake is shown with its line: a
//! misspelt key or placeholder, an answer with two meanings, a request that does not carry what it
//! is about.

mod access;
mod answers;
mod api;
mod description;
mod external;
mod lifecycle;
pub mod own_test;
mod replica;
mod requests;
pub mod secrets;
mod service;
mod start;
mod template;

use serde::{Deserialize, Serialize};

pub use access::{ClientProgram, Connection};
pub(crate) use answers::status_in;
pub use answers::{Answers, Condition, Heard, Meaning, Place, is_misread};
pub use api::{Api, Operation};
pub use description::Description;
pub use external::{Aim, Endpoint, External, UserFault};
pub use lifecycle::{Members, Setup, Variation};
pub use replica::{DigestLookup, ReplicaLookup};
pub use requests::{OPERATIONS, Requests};
pub use service::{InService, ServiceDescription, ServiceWord};
pub use start::{LeaderLookup, PeerFormat, Ready, Start};
pub(crate) use template::variables_in;
pub use template::{InCall, InCommand, InPeer, InSetup, InStart, Template, VARIABLE, Vocabulary};

/// The setting of a plan that holds what [`OwnSystem`] has no field for.
pub const SETTING: &str = "system";

/// A system of the user's own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OwnSystem {
    /// How a node is started. Absent where the cluster already runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<Start>,
    /// How a node shows that it serves. By default it does when it accepts connections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<Ready>,
    /// How a node shows whether it leads. Absent if the system has no leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<LeaderLookup>,
    /// The HTTP requests that its clients may send.
    pub http: Api,
}

impl OwnSystem {
    /// Whether its nodes are told how to reach each other, so that links between them matter.
    pub fn is_connected(&self) -> bool {
        self.start.as_ref().is_some_and(Start::names_peers)
    }
}

/// The key under which the event of an operation that was not completed has the answer as it came.
pub const RAW_ANSWER: &str = "raw";

#[cfg(test)]
mod tests;
