//! How a cluster is set up, how its nodes differ, and how they leave and join.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::template::{InSetup, InStart, Template};
use crate::cluster::node::NodeName;
use crate::units::span;

/// Shell commands that run before the clients, in the order of the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Setup {
    /// Runs for each node, before its first start.
    pub prepare: Option<Template<InSetup>>,
    /// Runs for the first node, once all nodes are started.
    pub bootstrap: Option<Template<InSetup>>,
    /// Runs for each node but the first, one after the other.
    pub join: Option<Template<InSetup>>,
    /// Runs once, when the cluster serves.
    pub command: Option<Template<InSetup>>,
    /// The time limit for each of `bootstrap`, `join` and `command`, and for the cluster to serve.
    #[serde(with = "span::text_option")]
    pub timeout: Option<Duration>,
}

/// A change to the way a node starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Variation {
    /// Replaces the command, unless it is empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<Template<InStart>>,
    /// Replaces the command's first word.
    pub program: Option<Template<InStart>>,
    /// Replaces the image of a container.
    pub image: Option<Template<InStart>>,
    /// Further arguments, which are appended to the command.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<Template<InStart>>,
    /// Further environment variables for the node.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, Template<InStart>>,
    /// The nodes of a role; if empty, those without another role.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeName>,
    /// Whether clients call the nodes of a role. By default they do.
    pub clients: Option<bool>,
}

/// Shell commands that change the cluster's members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Members {
    /// Removes the node.
    pub leave: Template<InSetup>,
    /// Adds the node to the members again.
    pub join: Template<InSetup>,
    /// Succeeds while the node is a member.
    pub verify: Template<InSetup>,
}

impl Setup {
    /// The limit without a `timeout`. A server that takes a minute to start is not wrong.
    pub const USUAL_LIMIT: Duration = Duration::from_secs(120);

    /// How long each command may take.
    pub fn limit(&self) -> Duration {
        self.timeout.unwrap_or(Setup::USUAL_LIMIT)
    }
}

impl Variation {
    pub(crate) fn templates(&self) -> impl Iterator<Item = &Template<InStart>> {
        let words = self.command.iter().chain(&self.program).chain(&self.args);
        words.chain(self.env.values())
    }
}
