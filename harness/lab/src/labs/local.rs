//! The `process`, `netns` and `virtual` labs: a cluster of local processes, joined by proxies, by a
//! bridge, or by the supervisor of the box. The caller of the `virtual` lab runs it in that box.

mod call_proxies;
pub(crate) mod cluster;
mod equipment;
mod faults;
pub(crate) mod network;
pub(crate) mod nodes;
mod services;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use testimony_engine::{
    Action, BoxFuture, Client, ClientOptions, Cluster, Nanos, NodeName, NodeStatus, Plan,
    ProcessId, Target,
};

use crate::lab::call_faults::CallFaults;
use crate::lab::error::LabError;
use crate::lab::events::EventSink;
use crate::lab::injection::Prepared;
use crate::lab::{Lab, RunChannels};
use crate::link::LinkFault;
use crate::namespaces::disks::VolatileDisk;
use crate::namespaces::netns::ClientThread;
use crate::os::clock::Clock;
use crate::os::process::Launcher;
use crate::recording::folder::Folder;
use crate::run::host::LabHost;
use crate::run::{BuildLab, BuiltLab, Ended, LabOptions, perform};
use cluster::LocalCluster;
use faults::Power;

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
    let build: BuildLab = Box::new(|plan, launcher, folder, channels| {
        Box::pin(build_lab(plan, target, launcher, folder, channels))
    });
    perform(plan, build, options).await
}

/// Assembles a test environment (a lab) whose nodes are local processes. No node is started yet.
async fn build_lab(
    plan: &Plan,
    target: Arc<dyn Target>,
    launcher: Launcher,
    folder: &Folder,
    channels: RunChannels,
) -> Result<BuiltLab, LabError> {
    let RunChannels {
        clock,
        deaths,
        sightings,
        fatal_errors,
    } = channels;

    // A user-defined system brings its own commands and client programs, so set up this machine to
    // run them. A built-in system has none.
    let is_user_defined = plan.system.is_some();
    let command_host = if is_user_defined {
        Some(LabHost::attach(
            plan,
            &*target,
            launcher.clone(),
            folder,
            fatal_errors,
        )?)
    } else {
        None
    };

    // Create the nodes and their network, and let the host run commands inside that network.
    let cluster =
        LocalCluster::build(plan, target, launcher, folder, deaths, sightings, clock).await?;
    if let Some(host) = &command_host {
        share_network_namespaces(&cluster, host);
    }

    let shell = command_host.as_ref().map(|host| Arc::clone(&host.shell));
    let mut lab = LocalLab::new(Arc::new(cluster), plan, folder, clock);
    lab.host = command_host;
    // A network cut that reacts to an event must begin at once, so the lab has to tell it from the
    // faults that were scheduled in advance.
    lab.scheduled_fault_ids = scheduled_fault_ids(plan);
    Ok(BuiltLab {
        lab: Arc::new(lab),
        shell,
    })
}

/// Tells the host the network namespace of each node.
fn share_network_namespaces(cluster: &LocalCluster, host: &LabHost) {
    host.network_namespaces.get_or_init(|| {
        cluster
            .nodes
            .names()
            .map(|node| (node.clone(), cluster.network.space(node)))
            .collect()
    });
}

/// The ids that tell scheduled injections from those of triggers, or `None` without triggers.
fn scheduled_fault_ids(plan: &Plan) -> Option<BTreeSet<u64>> {
    if plan.keys.triggers.is_empty() {
        return None;
    }
    Some(
        plan.injections
            .iter()
            .map(|injection| injection.id)
            .collect(),
    )
}

/// A lab whose nodes are processes on this machine.
pub(crate) struct LocalLab {
    local: Arc<LocalCluster>,
    power: Arc<Power>,
    clock: Clock,
    host: Option<Arc<LabHost>>,
    /// The ids of the scheduled injections, if the plan has triggers. An injection with any other
    /// id comes from a trigger.
    scheduled_fault_ids: Option<BTreeSet<u64>>,
}

impl LocalLab {
    pub(crate) fn new(
        local: Arc<LocalCluster>,
        plan: &Plan,
        folder: &Folder,
        clock: Clock,
    ) -> Self {
        LocalLab {
            power: Arc::new(Power::new(Arc::clone(&local), plan, folder, clock)),
            local,
            clock,
            host: None,
            scheduled_fault_ids: None,
        }
    }
}

impl Lab for LocalLab {
    fn start(&self) -> BoxFuture<'_, Result<(), LabError>> {
        Box::pin(async {
            if let Some((services, host)) = self.local.services.as_ref().zip(self.host.as_ref()) {
                services
                    .start(&host.shell, host.fatal_errors.clone())
                    .await?;
            }
            for node in self.local.cluster.nodes.iter().map(|node| &node.name) {
                let started = self.local.nodes.start(node).await;
                started.map_err(|source| LabError::start(node.clone(), source))?;
            }
            Ok(())
        })
    }

    fn set_up(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.local.target.set_up(&self.local.cluster).await?;
            let equipment = &self.local.equipment;
            equipment.forget_saves();
            for node in self.local.cluster.nodes.iter().map(|node| &node.name) {
                // Count all files as synced: few systems survive a power loss during installation.
                let settled = equipment.mark_all_synced(node);
                settled.map_err(|error| format!("cannot follow the fsyncs of {node}: {error}"))?;
                equipment.tell_disk(node, VolatileDisk::note_serving).await;
            }
            Ok(())
        })
    }

    fn investigates(&self, node: &NodeName) -> bool {
        self.power.was_lost_by(node)
    }

    fn investigate(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.power.investigate())
    }

    fn target(&self) -> Option<(&dyn Target, &Cluster)> {
        Some((&*self.local.target, &self.local.cluster))
    }

    fn is_leaderless(&self) -> bool {
        self.local.target.info().leaderless
    }

    fn status<'a>(&'a self, node: &'a NodeName) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(self.local.status(node))
    }

    fn client_threads(&self, plan: &Plan) -> Result<BTreeMap<NodeName, ClientThread>, LabError> {
        self.local.client_threads(plan)
    }

    fn client(&self, process: ProcessId, options: &ClientOptions) -> Box<dyn Client> {
        let cluster = match &self.local.call_proxies {
            Some(proxies) => &proxies.cluster,
            None => &self.local.cluster,
        };
        self.local.target.client(cluster, process, options)
    }

    fn call_faults(&self) -> Option<&CallFaults> {
        Some(&self.local.call_proxies.as_ref()?.faults)
    }

    fn prepare(self: Arc<Self>, id: u64, action: &Action) -> Result<Prepared, String> {
        let is_strike = self
            .scheduled_fault_ids
            .as_ref()
            .is_some_and(|scheduled_fault_ids| !scheduled_fault_ids.contains(&id));
        if is_strike && matches!(action, Action::Cut { .. }) {
            return Ok(Arc::clone(&self.local.network).cut_at_once(LinkFault::of(action)));
        }
        faults::prepare(&self.local, &self.power, id, action)
    }

    fn report_events(&self, sink: &EventSink) {
        self.local.network.report_sends(sink.clone());
        self.local.equipment.report_syncs(sink);
    }

    fn hold_calls(&self, sink: &EventSink) {
        for node in &self.local.cluster.nodes {
            self.local
                .equipment
                .hold_calls(&node.name, &node.data, sink.clone());
        }
    }

    fn release_call(&self, node: usize, id: u64) {
        let name = &self.local.cluster.nodes[node].name;
        if let Some((supervisor, _)) = self.local.equipment.supervisor(name) {
            supervisor.release(id);
        }
    }

    fn stop_holding(&self) {
        self.local.equipment.stop_holding();
    }

    fn stop(&self) -> BoxFuture<'_, Vec<String>> {
        // A server may wait for its clients to disconnect.
        self.host.iter().for_each(|host| host.destroy());
        Box::pin(async {
            let remarks = self.local.nodes.stop().await;
            if let Some(services) = &self.local.services {
                // A service is not under test, so how it ends does not matter.
                services.processes.stop().await;
            }
            remarks
        })
    }

    fn processes(&self, node: &NodeName) -> Option<Vec<u32>> {
        Some(self.local.nodes.processes(node))
    }

    fn service_processes(&self) -> Vec<u32> {
        let Some(services) = &self.local.services else {
            return Vec::new();
        };
        let names = services.processes.names();
        names
            .flat_map(|name| services.processes.processes(name))
            .collect()
    }

    fn are_services_ready(&self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            match (&self.local.services, &self.host) {
                (Some(services), Some(host)) => services.are_ready(&host.shell).await,
                _ => true,
            }
        })
    }

    fn restart<'a>(&'a self, node: &'a NodeName) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(self.local.restart(node))
    }

    fn shortage(&self) -> Option<std::io::Error> {
        self.local.network.shortage()
    }

    fn refused_calls(&self) -> BTreeSet<&'static str> {
        self.local.equipment.refused_calls()
    }

    fn saving_nodes(&self) -> BTreeSet<NodeName> {
        self.local.equipment.saving_nodes()
    }

    fn last_failed_disk_call(&self, node: &NodeName) -> Option<Nanos> {
        let (supervisor, _) = self.local.equipment.supervisor(node)?;
        Some(self.clock.point(supervisor.last_failed_call()?))
    }

    fn clue(&self) -> Option<&'static str> {
        let is_cluster = self.local.cluster.nodes.len() > 1 && self.local.services.is_none();
        (is_cluster && self.local.network.is_unused()).then_some(
            "no node has connected to another over the links of this lab: do the nodes understand \
             `{peers}` as it is written? The process lab carries no UDP between nodes; for UDP, \
             use --lab virtual or --lab netns",
        )
    }

    fn clue_to_silence(&self) -> Option<&'static str> {
        Some("a node has to listen for clients at `{ip}:{port}`")
    }

    fn has_unused_links(&self) -> BoxFuture<'_, bool> {
        self.local.network.has_unused_links()
    }

    fn release_disks(&self, keep_data: bool) {
        self.local.equipment.put_away(keep_data);
    }

    fn destroy(&self) {
        self.host.iter().for_each(|host| host.destroy());
        self.local.nodes.destroy();
        if let Some(services) = &self.local.services {
            services.processes.destroy();
        }
    }
}
