//! A cluster that already runs, anywhere. Nothing of it is started, stopped or killed here; what
//! breaks it and mends it are commands of the user's, and what they say decides whether a fault
//! took effect.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::scenario::{External, InCommand, Template, UserFault};
use testimony_engine::{
    Action, BoxFuture, Client, ClientOptions, Cluster, ClusterNode, NodeName, NodeStatus, Plan,
    ProcessId, Target,
};
use tokio::time::{sleep, timeout};

use crate::lab::Lab;
use crate::lab::error::LabError;
use crate::lab::verification::Seen;
use crate::os::process::secrets_of;
use crate::run::host::LabHost;
use crate::run::{BuildLab, Ended, LabOptions, perform};

/// Its name in plans.
pub const LAB: &str = "external";

/// How long to wait before `verify` is asked again.
const LOOK_INTERVAL: Duration = Duration::from_millis(200);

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
            Ok(Arc::new(ExternalCluster::new(plan, target, host)?) as _)
        })
    });
    let ended = perform(plan, build, options).await;
    ended.map_err(as_seen_from_here)
}

/// What the nodes of such a cluster print is elsewhere, so nobody is sent to look for it.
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
    external: External,
    /// With the secrets.
    variables: BTreeMap<String, String>,
    secrets: Secrets,
    host: Arc<LabHost>,
    verify_timeout: Duration,
    /// What was injected and is not seen to be undone: the fault and its node.
    active: Mutex<BTreeMap<u64, (UserFault, NodeName)>>,
}

impl ExternalCluster {
    fn new(plan: &Plan, target: Arc<dyn Target>, host: Arc<LabHost>) -> Result<Self, LabError> {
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
        let secrets = secrets_of(plan).map_err(|error| LabError::Form(error.to_string()))?;
        Ok(ExternalCluster {
            cluster: Cluster {
                nodes: plan.node_names().into_iter().map(node).collect(),
            },
            target,
            external: plan.external.clone().ok_or(LabError::NoCluster)?,
            variables: plan.variables_with(&secrets),
            secrets,
            host,
            verify_timeout: plan.verify_timeout,
            active: Mutex::new(BTreeMap::new()),
        })
    }

    async fn begin(&self, injection: u64, action: &Action) -> Seen {
        let Action::Command { name, node } = action else {
            return Err("the external lab injects only the faults in [external.faults]".to_owned());
        };
        let fault = self.external.faults.get(name);
        let fault = fault.ok_or_else(|| format!("there is no [external.faults.{name}]"))?;
        let noted = (fault.clone(), node.clone());
        self.active().insert(injection, noted);
        self.call(&fault.inject, node).await?;
        loop {
            match self.call(&fault.verify, node).await {
                Ok(said) => return Ok(said),
                Err(why) => tracing::debug!(injection, why, "not in effect yet"),
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    async fn end(&self, fault: &UserFault, node: &NodeName) -> Seen {
        self.call(&fault.heal, node).await?;
        loop {
            let is_undone = match &fault.verify_heal {
                Some(verify) => self.call(verify, node).await.is_ok(),
                None => self.call(&fault.verify, node).await.is_err(),
            };
            if is_undone {
                return Ok(None);
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    /// Runs a command for a node. What it said last, or why it counts as failed.
    async fn call(&self, command: &Template<InCommand>, node: &NodeName) -> Seen {
        self.host.shell.run(&self.filled(command, node)?).await
    }

    fn filled(&self, command: &Template<InCommand>, node: &NodeName) -> Result<String, String> {
        let endpoint = self.external.nodes.get(node);
        let endpoint = endpoint.ok_or_else(|| format!("there is no node {node}"))?;
        Ok(command.filled_script(&self.variables, |word| match word {
            "node" => node.to_string(),
            "url" => endpoint.url_with(&self.secrets),
            "host" => endpoint.host().to_owned(),
            _ => endpoint.port().to_string(),
        }))
    }

    async fn bounded(&self, what: &str, seeing: impl Future<Output = Seen>) -> Seen {
        let limit = self.verify_timeout;
        let late = |_| {
            let limit = limit.as_millis();
            Err(format!(
                "`verify` did not show within {limit} ms that the fault is {what}; increase \
                 `verify_timeout` in the scenario"
            ))
        };
        timeout(limit, seeing).await.unwrap_or_else(late)
    }

    fn active(&self) -> MutexGuard<'_, BTreeMap<u64, (UserFault, NodeName)>> {
        self.active.lock().unwrap_or_else(PoisonError::into_inner)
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

    fn inject<'a>(&'a self, injection: u64, action: &'a Action) -> BoxFuture<'a, Seen> {
        Box::pin(self.bounded("in effect", self.begin(injection, action)))
    }

    fn heal(&self, injection: u64) -> BoxFuture<'_, Seen> {
        Box::pin(async move {
            let Some((fault, node)) = self.active().get(&injection).cloned() else {
                return Ok(None);
            };
            let seen = self.bounded("healed", self.end(&fault, &node)).await;
            if seen.is_ok() {
                self.active().remove(&injection);
            }
            seen
        })
    }

    /// What a run that broke off has left broken is mended.
    fn stop(&self) -> BoxFuture<'_, Vec<String>> {
        Box::pin(async {
            let left = self.active().clone();
            let mut remarks = Vec::new();
            for (fault, node) in left.into_values() {
                let mended = self.bounded("healed", self.end(&fault, &node)).await;
                if let Err(why) = mended {
                    let heal = self.filled(&fault.heal, &node).unwrap_or_default();
                    let heal = self.secrets.redact(&heal);
                    remarks.push(format!("run `{heal}` by hand: {node} is not healed: {why}"));
                }
            }
            remarks
        })
    }

    /// A cluster that was not started here is not ended here.
    fn destroy(&self) {
        self.host.destroy();
    }
}

#[cfg(test)]
mod tests;
