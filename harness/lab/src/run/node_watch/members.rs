//! Asks the cluster at the end of a run to add the nodes that faults had removed.

use std::sync::Arc;
use std::time::Duration;

use testimony_engine::finding::Monitor;
use testimony_engine::{AdminAction, Nanos, NodeName};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::lab::Lab;

/// The pending requests to add removed nodes back to the cluster. Dropping this cancels them.
#[derive(Default)]
pub(super) struct RejoinRequests {
    answers: JoinSet<MemberAnswer>,
}

struct MemberAnswer {
    node: NodeName,
    is_member: bool,
}

impl RejoinRequests {
    /// Reports finished requests to add a member to the monitor, and starts those that it asks for.
    /// Each times out after `limit`.
    pub(super) fn poll(
        &mut self,
        now: Nanos,
        monitor: &mut Monitor,
        lab: &Arc<dyn Lab>,
        limit: Duration,
    ) {
        while let Some(Ok(answer)) = self.answers.try_join_next() {
            monitor.member_answered(now, &answer.node, answer.is_member);
        }
        for node in monitor.take_member_requests(now) {
            let lab = Arc::clone(lab);
            self.answers.spawn(async move {
                let is_member = timeout(limit, add(&*lab, &node)).await == Ok(true);
                MemberAnswer { node, is_member }
            });
        }
    }
}

/// Asks the cluster to add the node, and returns whether it is a member now. A target does nothing
/// if the node already is one.
async fn add(lab: &dyn Lab, node: &NodeName) -> bool {
    let Some((target, cluster)) = lab.target() else {
        return false;
    };
    let request = AdminAction::AddMember(node.clone());
    target.admin(cluster, &request).await.is_ok()
}
