//! The Maelstrom lab's cluster: its nodes, the network between them, and the active faults.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use testimony_engine::{
    Action, BoxFuture, Client, ClientOptions, NodeName, NodeStatus, Plan, ProcessId, WorkloadKind,
};
use tokio::task::JoinHandle;

use super::client::MaelstromClient;
use super::faults;
use super::network::{MessageCounts, MessageRouter};
use super::node::MaelstromNode;
use super::settings::RouterSettings;
use crate::lab::error::LabError;
use crate::lab::injection::Prepared;
use crate::lab::{Lab, RunChannels};
use crate::link::LinkFaults;
use crate::os::process::{Launcher, Spawner};
use crate::recording::folder::Folder;

/// How long a node may take to end by itself before it is killed.
const STOP_PATIENCE: Duration = Duration::from_secs(3);

/// All nodes of a run. Dropping it ends them.
pub(crate) struct MaelstromLab {
    pub(super) network: Arc<MessageRouter>,
    pub(super) nodes: BTreeMap<NodeName, MaelstromNode>,
    pub(super) spawner: Spawner,
    pub(super) link_faults: LinkFaults,
    channels: RunChannels,
    workload: WorkloadKind,
    traffic_file: PathBuf,
    delivery: JoinHandle<()>,
}

impl MaelstromLab {
    /// Builds a test cluster whose nodes exchange messages through a simulated network. No node is
    /// started yet. Must be called within a Tokio runtime.
    pub(crate) fn new(
        plan: &Plan,
        launcher: Launcher,
        folder: &Folder,
        channels: RunChannels,
    ) -> Result<Self, LabError> {
        let names = plan.node_names();
        // With invalid network settings, the cluster cannot be formed.
        let settings = RouterSettings::from_plan(plan).map_err(LabError::Form)?;
        let network = MessageRouter::new(plan.seed, names.clone(), settings);

        // A missing program is reported later, when the first node tries to start.
        let command = plan.program.clone().unwrap_or_default();
        let mut nodes = BTreeMap::new();
        for (node_index, name) in names.iter().enumerate() {
            let node = MaelstromNode::new(
                node_index,
                name.clone(),
                command.clone(),
                folder.node(name),
                Arc::clone(&network),
                channels.clone(),
            );
            nodes.insert(name.clone(), node);
        }

        Ok(MaelstromLab {
            nodes,
            spawner: Spawner::for_plan(launcher, plan).map_err(LabError::Network)?,
            link_faults: LinkFaults::default(),
            delivery: tokio::spawn(Arc::clone(&network).deliver()),
            network,
            channels,
            workload: plan.workload.name,
            traffic_file: folder.file(MessageCounts::FILE),
        })
    }

    /// The node of that name.
    pub(super) fn node(&self, name: &NodeName) -> Result<&MaelstromNode, String> {
        let node = self.nodes.get(name);
        node.ok_or_else(|| format!("there is no node {name}"))
    }
}

impl Lab for MaelstromLab {
    fn start(&self) -> BoxFuture<'_, Result<(), LabError>> {
        Box::pin(async {
            for (name, node) in &self.nodes {
                let started = node.start(&self.spawner).await;
                started.map_err(|source| LabError::start(name.clone(), source))?;
            }
            Ok(())
        })
    }

    fn is_leaderless(&self) -> bool {
        true
    }

    fn status<'a>(&'a self, node: &'a NodeName) -> BoxFuture<'a, Option<NodeStatus>> {
        let serves = self.nodes.get(node).is_some_and(MaelstromNode::serves);
        let status = serves.then(|| NodeStatus {
            alive: true,
            ..NodeStatus::default()
        });
        Box::pin(async { status })
    }

    fn client(&self, process: ProcessId, options: &ClientOptions) -> Box<dyn Client> {
        let network = Arc::clone(&self.network);
        let fatal_errors = self.channels.fatal_errors.clone();
        Box::new(MaelstromClient::new(
            network,
            process,
            fatal_errors,
            options.clone(),
            self.workload,
        ))
    }

    fn prepare(self: Arc<Self>, _id: u64, action: &Action) -> Result<Prepared, String> {
        faults::prepare(self, action)
    }

    fn processes(&self, node: &NodeName) -> Option<Vec<u32>> {
        Some(Vec::from_iter(self.nodes.get(node)?.process()))
    }

    fn restart<'a>(&'a self, node: &'a NodeName) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async {
            let node = self.node(node)?;
            if node.is_running() {
                Ok(())
            } else {
                node.start(&self.spawner)
                    .await
                    .map_err(|error| error.to_string())
            }
        })
    }

    fn clue(&self) -> Option<&'static str> {
        if self.network.has_reply.load(Ordering::Relaxed) {
            return None;
        }
        if !self.nodes.values().all(MaelstromNode::serves) {
            return Some(
                "a node has to answer `init`, and for `broadcast` also `topology`: send each reply \
                 to the request's `src`, with its `msg_id` in `in_reply_to`, and flush stdout",
            );
        }
        Some(
            "the nodes have answered `init`, but no request in time: send each reply to the \
             request's `src`, with its `msg_id` in `in_reply_to`, and flush stdout",
        )
    }

    fn stop(&self) -> BoxFuture<'_, Vec<String>> {
        Box::pin(async {
            let traffic = serde_json::to_vec(&self.network.traffic()).expect("it is a number");
            let unwritten = std::fs::write(&self.traffic_file, traffic).err();
            let unwritten =
                unwritten.map(|error| format!("{} was not written: {error}", MessageCounts::FILE));
            let stops = self.nodes.values().map(|node| node.stop(STOP_PATIENCE));
            let troubles = join_all(stops).await.into_iter();
            troubles.chain([unwritten]).flatten().collect()
        })
    }

    fn destroy(&self) {
        self.nodes.values().for_each(MaelstromNode::destroy);
    }
}

impl Drop for MaelstromLab {
    fn drop(&mut self) {
        self.destroy();
        self.delivery.abort();
    }
}
