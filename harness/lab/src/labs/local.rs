//! The `process` and `netns` labs: a cluster of local processes, joined by proxies or by a bridge.
//! The `virtual` lab is the process lab, run in the box by its caller.

pub(crate) mod cluster;
mod equipment;
pub(crate) mod faults;
pub(crate) mod nodes;

use std::collections::BTreeMap;
use std::sync::Arc;

use testimony_engine::plan::virtual_lab::VIRTUAL;
use testimony_engine::{
    Action, BoxFuture, Client, ClientOptions, Cluster, NodeName, NodeStatus, Plan, ProcessId,
    Target,
};

use crate::lab::Lab;
use crate::lab::error::LabError;
use crate::lab::verification::{Seen, VerifyTimeout};
use crate::namespaces::netns::ClientThread;
use crate::recording::messages;
use crate::run::host::LabHost;
use crate::run::{BuildLab, Ended, LabOptions, perform};
use cluster::{LocalCluster, Wires};
use faults::{Faults, Power};

/// Runs a plan: starts the nodes, drives the conductor, and records into the folder
/// `history.jsonl`, `injections.jsonl`, `status.jsonl`, and `nodes/<name>/{stdout,stderr}`.
///
/// Whichever way this ends, also if the future is dropped, no process is left when it has; if this
/// process itself is killed, the kernel kills the nodes. Must be called within a runtime that
/// drives sockets and time.
///
/// # Errors
/// If the cluster cannot be set up or does not serve, or if the recording cannot be written.
pub async fn run(
    plan: &Plan,
    target: Arc<dyn Target>,
    options: LabOptions,
) -> Result<Ended, LabError> {
    let build: BuildLab = Box::new(|plan, launcher, folder, notes| {
        Box::pin(async move {
            let attach =
                |_| LabHost::attach(plan, &*target, launcher.clone(), folder, notes.breaks);
            let host = plan.system.as_ref().map(attach).transpose()?;
            let site =
                Arc::new(LocalCluster::build(plan, target, launcher, folder, notes.deaths).await?);
            if let (Wires::Proxies(links), VIRTUAL) = (&site.wires, plan.lab.as_str()) {
                links.watch(messages::note_in(folder, notes.clock)?);
            }
            let power = Power::new(Arc::clone(&site), plan, folder, notes.clock);
            let faults = Faults::new(Arc::clone(&site), plan.verify_timeout).with_power(power);
            if let Some(host) = &host {
                let space = |node: &NodeName| (node.clone(), site.wires.space(node));
                host.spaces
                    .get_or_init(|| site.nodes.names().map(space).collect());
            }
            Ok(Arc::new(Processes { site, faults, host }) as _)
        })
    });
    perform(plan, build, options).await
}

/// Nodes that are processes which reach each other over links of the lab.
struct Processes {
    site: Arc<LocalCluster>,
    faults: Faults,
    host: Option<Arc<LabHost>>,
}

impl Lab for Processes {
    fn start(&self) -> BoxFuture<'_, Result<(), LabError>> {
        Box::pin(async {
            for node in self.site.cluster.nodes.iter().map(|node| &node.name) {
                let started = self.site.nodes.start(node).await;
                started.map_err(|source| LabError::Start {
                    node: node.clone(),
                    source,
                })?;
            }
            Ok(())
        })
    }

    fn set_up(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.site.target.set_up(&self.site.cluster).await?;
            // As after a longer life: few systems survive a power loss during their installation.
            self.site.nodes.names().try_for_each(|node| {
                let settled = self.site.equipment.settle(node);
                settled.map_err(|error| format!("cannot follow the syncs of {node}: {error}"))
            })
        })
    }

    fn investigates(&self, node: &NodeName) -> bool {
        self.faults.has_lost_power(node)
    }

    fn investigate(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.faults.investigate())
    }

    fn target(&self) -> Option<(&dyn Target, &Cluster)> {
        Some((&*self.site.target, &self.site.cluster))
    }

    fn is_leaderless(&self) -> bool {
        self.site.target.info().leaderless
    }

    fn status<'a>(&'a self, node: &'a NodeName) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(self.site.status(node))
    }

    fn client_threads(&self, plan: &Plan) -> Result<BTreeMap<NodeName, ClientThread>, LabError> {
        self.site.client_threads(plan)
    }

    fn client(&self, process: ProcessId, options: &ClientOptions) -> Box<dyn Client> {
        let (target, cluster): (&Arc<dyn Target>, &Cluster) =
            (&self.site.target, &self.site.cluster);
        target.client(cluster, process, options)
    }

    fn verify_timeout(&self) -> Option<&VerifyTimeout> {
        Some(&self.faults.verify_timeout)
    }

    fn inject<'a>(&'a self, injection: u64, action: &'a Action) -> BoxFuture<'a, Seen> {
        Box::pin(self.faults.inject(injection, action))
    }

    fn heal(&self, injection: u64) -> BoxFuture<'_, Seen> {
        Box::pin(self.faults.heal(injection))
    }

    fn stop(&self) -> BoxFuture<'_, Vec<String>> {
        // A server may wait for its clients to disconnect.
        self.host.iter().for_each(|host| host.destroy());
        Box::pin(self.site.nodes.stop())
    }

    fn clue(&self) -> Option<&'static str> {
        let is_cluster = self.site.cluster.nodes.len() > 1;
        let is_unused = matches!(&self.site.wires, Wires::Proxies(links) if !links.are_used());
        (is_cluster && is_unused).then_some(
            "no node has connected to another over the links of this lab: do the nodes understand \
             `{peers}` as it is written? The process and virtual labs carry no UDP between nodes; \
             for UDP, use --lab netns",
        )
    }

    fn put_away(&self, keep_data: bool) {
        self.site.equipment.put_away(keep_data);
    }

    fn destroy(&self) {
        self.host.iter().for_each(|host| host.destroy());
        self.site.nodes.destroy();
    }
}
