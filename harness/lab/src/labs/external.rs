//! A cluster that already runs, anywhere. Nothing of it is started, stopped or killed here; what
//! breaks it and mends it are commands of the user's, and what they say decides whether a fault
//! took effect.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::scenario::{External, InCommand, Template};
use testimony_engine::{
    Action, BoxFuture, Client, ClientOptions, Cluster, ClusterNode, LabKind, NodeName, NodeStatus,
    Plan, ProcessId, RunSpec, Target,
};
use tokio::time::sleep;

use crate::lab::Lab;
use crate::lab::error::LabError;
use crate::lab::injection::{Injection, Prepared};
use crate::lab::verification::Seen;
use crate::os::process::secrets_of;
use crate::run::host::LabHost;
use crate::run::{BuildLab, Ended, LabOptions, perform};

/// Its name in plans.
pub const LAB: &str = LabKind::External.name();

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
    external: External,
    /// With the secrets.
    variables: BTreeMap<String, String>,
    secrets: Secrets,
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
        })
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
}

/// A fault from `[external.faults]`, with its commands filled in for one node.
struct UserCommands {
    host: Arc<LabHost>,
    inject: String,
    verify: String,
    heal: String,
    verify_heal: Option<String>,
    /// The advice for the user if the last heal fails.
    advice: String,
}

impl Injection for UserCommands {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            self.host.shell.run(&self.inject).await?;
            loop {
                match self.host.shell.run(&self.verify).await {
                    Ok(said) => return Ok(said),
                    Err(why) => tracing::debug!(why, "not in effect yet"),
                }
                sleep(LOOK_INTERVAL).await;
            }
        })
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            self.host.shell.run(&self.heal).await?;
            loop {
                let is_undone = match &self.verify_heal {
                    Some(verify) => self.host.shell.run(verify).await.is_ok(),
                    None => self.host.shell.run(&self.verify).await.is_err(),
                };
                if is_undone {
                    return Ok(None);
                }
                sleep(LOOK_INTERVAL).await;
            }
        })
    }

    fn manual_heal(&self) -> Option<String> {
        Some(self.advice.clone())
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

    fn prepare(self: Arc<Self>, _id: u64, action: &Action) -> Result<Prepared, String> {
        let Action::Command { name, node } = action else {
            return Err("the external lab injects only the faults in [external.faults]".to_owned());
        };
        let fault = self.external.faults.get(name);
        let fault = fault.ok_or_else(|| format!("there is no [external.faults.{name}]"))?;
        let filled = |command| self.filled(command, node);
        let heal = filled(&fault.heal)?;
        let shown = self.secrets.redact(&heal);
        Ok(Prepared::lasting(UserCommands {
            host: Arc::clone(&self.host),
            inject: filled(&fault.inject)?,
            verify: filled(&fault.verify)?,
            verify_heal: fault.verify_heal.as_ref().map(filled).transpose()?,
            advice: format!("run `{shown}` by hand: {node} is not healed"),
            heal,
        }))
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
