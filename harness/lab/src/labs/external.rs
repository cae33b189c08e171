//! A cluster that already runs, anywhere. Nothing of it is started, stopped or killed here; what
//! breaks it and mends it are commands of the user's, and what they say decides whether a fault
//! took effect.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use testimony_engine::{
    Action, BoxFuture, Client, ClientOptions, Cluster, ClusterNode, LabKind, NodeName, NodeStatus,
    Plan, ProcessId, RunSpec, Target,
};

use crate::lab::Lab;
use crate::lab::error::LabError;
use crate::lab::injection::Prepared;
use crate::run::host::LabHost;
use crate::run::{BuildLab, Ended, LabOptions, perform};

/// Its name in plans.
pub const LAB: &str = LabKind::External.name();

/// Runs a plan on the cluster that its `external` names. The recording is that of
/// [`run`](crate::run()), and `commands/` has what the user's commands said.
///
/// # Errors
/// If the cluster does not serve, or if the recording cannot be written.
pub async fn run(
    plan: &Plan,
    target: Arc<dyn Target>,
    options: LabOptions,
) -> Result<Ended, LabError> {
    let build: BuildLab = Box::new(|plan, launcher, folder, notes| {
        Box::pin(async move {
            let host = LabHost::attach(plan, &*target, launcher, folder, notes.breaks)?;
            let shell = Arc::clone(&host.shell);
            Ok((
                Arc::new(ExternalCluster::new(plan, target, host)?) as _,
                Some(shell),
            ))
        })
    });
    let ended = perform(plan, build, options).await;
    ended.map_err(as_seen_from_here)
}

/// The output of such a cluster's nodes is elsewhere, so the error must not point to it.
fn as_seen_from_here(error: LabError) -> LabError {
    match error {
        LabError::NotServing { waited, seen, .. } => LabError::OutOfReach { waited, seen },
        error => error,
    }
}

/// The cluster that runs elsewhere.
struct ExternalCluster {
    cluster: Cluster,
    target: Arc<dyn Target>,
    host: Arc<LabHost>,
}

impl ExternalCluster {
    fn new(plan: &RunSpec, target: Arc<dyn Target>, host: Arc<LabHost>) -> Result<Self, LabError> {
        // The target knows by name where each node is.
        let nowhere = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        let node = |name: NodeName| ClusterNode {
            name,
            ip: nowhere.ip(),
            peer_listen: nowhere,
            client_listen: nowhere,
            data: PathBuf::new(),
            routes: BTreeMap::new(),
        };
        plan.external.as_ref().ok_or(LabError::NoCluster)?;
        Ok(ExternalCluster {
            cluster: Cluster {
                nodes: plan.node_names().into_iter().map(node).collect(),
            },
            target,
            host,
        })
    }
}

impl Lab for ExternalCluster {
    fn start(&self) -> BoxFuture<'_, Result<(), LabError>> {
        Box::pin(async { Ok(()) })
    }

    fn set_up(&self) -> BoxFuture<'_, Result<(), String>> {
        self.target.set_up(&self.cluster)
    }

    fn target(&self) -> Option<(&dyn Target, &Cluster)> {
        Some((&*self.target, &self.cluster))
    }

    fn is_leaderless(&self) -> bool {
        self.target.info().leaderless
    }

    fn status<'a>(&'a self, node: &'a NodeName) -> BoxFuture<'a, Option<NodeStatus>> {
        self.target.status(&self.cluster, node)
    }

    fn client(&self, process: ProcessId, options: &ClientOptions) -> Box<dyn Client> {
        self.target.client(&self.cluster, process, options)
    }

    fn prepare(self: Arc<Self>, _id: u64, _action: &Action) -> Result<Prepared, String> {
        Err("the external lab injects only the faults that the scenario declares".to_owned())
    }

    fn stop(&self) -> BoxFuture<'_, Vec<String>> {
        Box::pin(async { Vec::new() })
    }

    /// A cluster that was not started here is not ended here.
    fn destroy(&self) {
        self.host.destroy();
    }
}

#[cfg(test)]
mod tests;
