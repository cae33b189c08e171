//! Reads a bundled server's `/status` and `/digest`.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Deserialize;
use testimony_consensus::NodeId;
use testimony_consensus::replica::{Role, View};
use testimony_engine::finding::ReplicaState;
use testimony_engine::{Cluster, NodeName, NodeStatus};
use tokio::time::timeout;

/// How long a server may take to answer before it counts as silent.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// The fields of a server's `/status` answer that a lab needs.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct ServerStatus {
    #[serde(flatten)]
    pub(super) view: View,
    /// The current members; empty if they never change.
    pub(super) members: BTreeSet<NodeId>,
}

/// Asks `node` for its status; `None` if the answer is late or malformed.
pub(super) async fn fetch(
    http: &reqwest::Client,
    cluster: &Cluster,
    node: &NodeName,
) -> Option<ServerStatus> {
    let url = format!("http://{}/status", cluster.node(node)?.client_listen);
    let answer = async { http.get(url).send().await?.json().await };
    timeout(STATUS_TIMEOUT, answer).await.ok()?.ok()
}

/// The answer to `/digest`.
#[derive(Deserialize)]
struct Digest {
    applied: u64,
    digest: String,
}

/// Asks `node` for the digest of its state.
pub(super) async fn replica(
    http: &reqwest::Client,
    cluster: &Cluster,
    node: &NodeName,
) -> Option<ReplicaState> {
    let url = format!("http://{}/digest", cluster.node(node)?.client_listen);
    let Digest { applied, digest } = http.get(url).send().await.ok()?.json().await.ok()?;
    Some(ReplicaState::of_digest(digest, Some(applied.to_string())))
}

impl ServerStatus {
    /// Converts to the status that all systems have in common.
    pub(super) fn into_node_status(self) -> NodeStatus {
        let view = self.view;
        let role = match view.role {
            Role::Peer => None,
            Role::Leader => Some(testimony_engine::Role::Leader),
            Role::Follower => Some(testimony_engine::Role::Follower),
            Role::Candidate => Some(testimony_engine::Role::Candidate),
        };
        NodeStatus {
            alive: true,
            role,
            term: role.map(|_| view.term),
            leader: view.leader.map(|id| NodeName::new(&id.to_string())),
            commit: Some(view.commit),
            applied: Some(view.applied),
            elections: Some(view.elections),
            ..NodeStatus::default()
        }
    }
}
