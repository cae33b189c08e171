//! Faults that an operator causes: a member is removed, leadership moves, a snapshot is taken.
//!
//! The target's `admin` returns only when the request has taken effect.

use std::sync::Arc;
use std::time::Duration;

use testimony_engine::finding::Occasion;
use testimony_engine::{AdminAction, AdminError, BoxFuture, NodeName, Role};
use tokio::time::sleep;

use crate::lab::injection::Injection;
use crate::lab::verification::Seen;
use crate::labs::local::cluster::LocalCluster;
use crate::labs::local::nodes::Handling;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait before a request that reached no leader is made again.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Removal {
    pub(super) local: Arc<LocalCluster>,
    pub(super) node: NodeName,
}

impl Injection for Removal {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let Removal { local, node } = self;
        if local.target.may_exit_when_removed() {
            local
                .nodes
                .set_handling(node, Handling::Fault(Occasion::Removal));
        }
        Box::pin(ask(local, AdminAction::RemoveMember(node.clone())))
    }

    /// Adds the node to the members again, and restarts it if its removal made it exit.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        let Removal { local, node } = self;
        Box::pin(async move {
            let add = AdminAction::AddMember(node.clone());
            // The cluster may have no leader at the moment, and adding a member twice does no harm.
            while let Err(error) = local.target.admin(&local.cluster, &add).await {
                if let AdminError::Unsupported { .. } = error {
                    return Err(error.to_string());
                }
                tracing::debug!(%node, %error, "not added back yet");
                sleep(RETRY_INTERVAL).await;
            }
            if local.target.may_exit_when_removed() {
                local.nodes.set_handling(node, Handling::None);
                if local.nodes.exit(node).is_some() {
                    local.restart(node).await?;
                }
            }
            Ok(None)
        })
    }
}

/// Verified when the node's own status says that it leads.
pub(super) async fn transfer(local: Arc<LocalCluster>, to: NodeName) -> Seen {
    ask(&local, AdminAction::Transfer(to.clone())).await?;
    let mut role = None;
    // Leadership may move on at once, so this looks for a short time only.
    for _ in 0..5 {
        let status = local.status(&to).await.unwrap_or_default();
        role = status.role;
        if role == Some(Role::Leader) {
            return Ok(status.term.map(|term| format!("{to} leads in term {term}")));
        }
        sleep(POLL_INTERVAL).await;
    }
    Err(format!(
        "{to} should lead, but is {role:?} right after the transfer"
    ))
}

pub(super) async fn snapshot(local: Arc<LocalCluster>, node: NodeName) -> Seen {
    ask(&local, AdminAction::Snapshot(node)).await
}

async fn ask(local: &LocalCluster, action: AdminAction) -> Seen {
    let done = local.target.admin(&local.cluster, &action).await;
    done.map(|()| None).map_err(|error| error.to_string())
}
