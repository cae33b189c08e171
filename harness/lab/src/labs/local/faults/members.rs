//! Faults that an operator causes: members removed and added, leadership handed over, snapshots.
//!
//! The target's own `admin` ends only when the action has taken effect; what every target shows in
//! its status is looked at once more.

use std::time::Duration;

use testimony_engine::{AdminAction, AdminError, NodeName, Role};
use tokio::time::sleep;

use super::Faults;
use crate::lab::verification::Seen;
use crate::labs::local::cluster::LocalCluster;

const LOOK_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait before a request that reached nobody is made again.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub(super) async fn remove(site: &LocalCluster, node: &NodeName) -> Seen {
    if site.target.may_exit_when_removed() {
        site.nodes.let_end(node, true);
    }
    ask(site, AdminAction::RemoveMember(node.clone())).await
}

impl Faults {
    /// Adds the node to the members again, and restarts it if its removal made it exit.
    pub(super) async fn readmit(&self, node: &NodeName) -> Seen {
        add_back(&self.site, node).await?;
        if self.site.target.may_exit_when_removed() {
            self.site.nodes.let_end(node, false);
            if self.site.nodes.exit(node).is_some() {
                return self.restart(&[node.clone()].into()).await;
            }
        }
        Ok(None)
    }
}

/// The only heal among these, so it is made until it works or the caller's deadline comes: the
/// cluster may be without a leader at the moment, and adding a member twice does no harm.
async fn add_back(site: &LocalCluster, node: &NodeName) -> Seen {
    let action = AdminAction::AddMember(node.clone());
    loop {
        match site.target.admin(&site.cluster, &action).await {
            Ok(()) => return Ok(None),
            Err(error @ AdminError::Unsupported { .. }) => return Err(error.to_string()),
            Err(error) => tracing::debug!(%node, %error, "not added back yet"),
        }
        sleep(RETRY_INTERVAL).await;
    }
}

pub(super) async fn transfer(site: &LocalCluster, to: &NodeName) -> Seen {
    ask(site, AdminAction::Transfer(to.clone())).await?;
    let mut seen = None;
    // Leadership may move on at once, so this looks for a short time only.
    for _ in 0..5 {
        seen = site.status(to).await;
        if seen
            .as_ref()
            .is_some_and(|status| status.role == Some(Role::Leader))
        {
            let term = seen.and_then(|status| status.term);
            return Ok(term.map(|term| format!("{to} leads in term {term}")));
        }
        sleep(LOOK_INTERVAL).await;
    }
    let role = seen.and_then(|status| status.role);
    Err(format!(
        "{to} should lead, but is {role:?} right after the transfer"
    ))
}

pub(super) async fn snapshot(site: &LocalCluster, node: &NodeName) -> Seen {
    ask(site, AdminAction::Snapshot(node.clone())).await
}

async fn ask(site: &LocalCluster, action: AdminAction) -> Seen {
    site.target
        .admin(&site.cluster, &action)
        .await
        .map(|()| None)
        .map_err(|e| e.to_string())
}
