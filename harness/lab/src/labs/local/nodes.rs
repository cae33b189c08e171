//! The nodes of a run as processes: started, restarted with the same data, killed, paused, watched.

mod handling;
mod node;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use testimony_engine::finding::Exit;
use testimony_engine::finding::Occasion;
use testimony_engine::{NodeName, NodeSpec, Program};
use tokio::sync::mpsc;

use crate::lab::death::{Death, watch};
use crate::lab::sighting::Sighting;
use crate::os::process::{Child, Spawner};
pub(crate) use handling::Handling;
use node::LocalNode;
pub(crate) use node::NodeEnvironment;
pub use node::command_line;

/// The signal that asks a node to end.
const TERM: i32 = 15;
/// How long a node may take to end by itself before it is killed.
const STOP_PATIENCE: Duration = Duration::from_secs(3);

/// All nodes of a run. Dropping it kills and reaps every one that is left.
#[derive(Debug)]
pub(crate) struct Nodes {
    spawner: Spawner,
    nodes: BTreeMap<NodeName, LocalNode>,
    deaths: mpsc::UnboundedSender<Death>,
    pub(crate) sightings: mpsc::UnboundedSender<Sighting>,
}

impl Nodes {
    /// Prepares the nodes, of which none runs yet. Unexpected ends are told on `deaths`.
    pub(crate) fn new(
        spawner: Spawner,
        specs: BTreeMap<NodeName, (NodeSpec, NodeEnvironment)>,
        deaths: mpsc::UnboundedSender<Death>,
        sightings: mpsc::UnboundedSender<Sighting>,
    ) -> Self {
        let nodes = specs
            .into_iter()
            .map(|(name, (spec, place))| (name, LocalNode::new(spec, place)))
            .collect();
        Nodes {
            spawner,
            nodes,
            deaths,
            sightings,
        }
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &NodeName> {
        self.nodes.keys()
    }

    /// Starts a node that does not run. Its data are those it left.
    pub(crate) async fn start(&self, name: &NodeName) -> io::Result<()> {
        let node = self.node(name)?;
        if node.is_running() {
            return Err(io::Error::other(format!("{name} runs already")));
        }
        for child in node.start(&self.spawner).await? {
            tracing::info!(node = %name, pid = child.pid(), "started");
            self.watch(name, node, child);
        }
        Ok(())
    }

    fn watch(&self, name: &NodeName, node: &LocalNode, child: Arc<Child>) {
        let handling = node.handling.clone();
        let at_start = handling.get();
        let sightings = self.sightings.clone();
        let process = Arc::clone(&child);
        let owner = name.clone();
        let takes = move |exit| {
            let at_end = handling.get();
            if let Some(occasion) = at_end.occasion(at_start)
                && !process.expected_to_end()
            {
                let _ = sightings.send(Sighting::Exit {
                    node: owner.clone(),
                    exit,
                    occasion,
                });
            }
            at_end != Handling::None
        };

        let stderr = node.folder().join("stderr");
        tokio::spawn(watch(
            name.clone(),
            child,
            takes,
            stderr,
            self.deaths.clone(),
        ));
    }

    /// Sets the programs of a node's next start.
    pub(crate) fn replace(&self, name: &NodeName, programs: Vec<Program>) -> io::Result<()> {
        self.node(name)?.replace(programs, self.spawner.secrets())
    }

    /// SIGKILL; returns when the node is gone and reaped.
    pub(crate) async fn kill(&self, name: &NodeName) -> io::Result<()> {
        for exit in self.node(name)?.kill().await? {
            tracing::info!(node = %name, %exit, "killed");
        }
        Ok(())
    }

    /// SIGKILL to the node's main processes alone. Returns how many of their children go on.
    pub(crate) async fn kill_main(&self, name: &NodeName) -> io::Result<usize> {
        self.node(name)?.kill_main().await
    }

    /// Kills the children that [`Self::kill_main`] has spared, and waits until they are gone.
    pub(crate) async fn kill_orphans(&self, name: &NodeName) -> io::Result<()> {
        self.node(name)?.end_orphans(Duration::ZERO).await
    }

    /// SIGKILL, without waiting for the node to stand still: a thread in an unanswered sync never
    /// does. Blocks until its programs are reaped.
    pub(crate) fn kill_now(&self, name: &NodeName) {
        if let Some(node) = self.nodes.get(name) {
            node.destroy();
        }
    }

    /// How a program of the node has ended, unless the lab has ended it.
    pub(crate) fn exit(&self, name: &NodeName) -> Option<Exit> {
        self.nodes.get(name)?.exit()
    }

    /// SIGSTOP; returns when the node stands still.
    pub(crate) async fn pause(&self, name: &NodeName) -> io::Result<()> {
        self.node(name)?.pause().await
    }

    /// SIGCONT; returns when the node goes on.
    pub(crate) async fn resume(&self, name: &NodeName) -> io::Result<()> {
        self.node(name)?.resume().await
    }

    /// Whether the node was started, and has neither been killed nor ended by itself.
    pub(crate) fn is_running(&self, name: &NodeName) -> bool {
        self.nodes.get(name).is_some_and(LocalNode::is_running)
    }

    pub(crate) fn set_handling(&self, name: &NodeName, handling: Handling) {
        if let Some(node) = self.nodes.get(name) {
            node.handling.set(handling);
        }
    }

    /// The node's data folder, and the paths of its configuration files.
    pub(crate) fn data(&self, name: &NodeName) -> io::Result<(&Path, Vec<&Path>)> {
        Ok(self.node(name)?.data())
    }

    /// Lets the node's next start write its files and run its preparations, as the first did, if
    /// its data folder needs that. Otherwise they could only remove data that it keeps elsewhere.
    pub(crate) fn prepare_again(&self, name: &NodeName) {
        if let Some(node) = self.nodes.get(name)
            && node.has_prepared_data.load(Ordering::Acquire)
        {
            node.prepared.store(false, Ordering::Release);
        }
    }

    /// Notes that a fault damages the node's data.
    pub(crate) fn mark_damaged(&self, name: &NodeName) {
        if let Some(node) = self.nodes.get(name) {
            node.damaged.store(true, Ordering::SeqCst);
        }
    }

    /// Whether the node has ended by itself after its data were damaged.
    pub(crate) fn has_refused(&self, name: &NodeName) -> bool {
        let node = self.nodes.get(name);
        node.is_some_and(|node| node.damaged.load(Ordering::SeqCst) && node.exit().is_some())
    }

    /// How many lines of a node's output have these words in them.
    pub(crate) fn lines_with(&self, name: &NodeName, words: &str) -> usize {
        self.nodes
            .get(name)
            .map_or(0, |node| node.lines_with(words))
    }

    /// The ids of a node's running processes.
    pub(crate) fn processes(&self, name: &NodeName) -> Vec<u32> {
        self.nodes
            .get(name)
            .map(LocalNode::processes)
            .unwrap_or_default()
    }

    /// SIGTERM, and SIGKILL if the node does not end in time. Returns how each program ended, or an
    /// error for one that had to be killed.
    pub(crate) async fn terminate(
        &self,
        name: &NodeName,
        occasion: Occasion,
    ) -> Vec<io::Result<Exit>> {
        let Some(node) = self.nodes.get(name) else {
            return Vec::new();
        };

        let ends = node.stop(STOP_PATIENCE).await;
        for exit in ends.iter().flatten() {
            let _ = self.sightings.send(Sighting::Exit {
                node: name.clone(),
                exit: *exit,
                occasion,
            });
        }
        ends
    }

    /// Terminates every node. Returns a remark for each that ended with an error.
    pub(crate) async fn stop(&self) -> Vec<String> {
        let stops = self.names().map(|name| async move {
            let ends = self.terminate(name, Occasion::EndOfRun).await.into_iter();
            ends.filter_map(|ended| match ended {
                Ok(Exit { code: Some(0), .. }) => None,
                // Most programs die of the SIGTERM. Java exits with 128 plus the signal's number.
                Ok(Exit {
                    signal: Some(TERM), ..
                }) => None,
                Ok(Exit {
                    code: Some(code), ..
                }) if code == 128 + TERM => None,
                Ok(exit) => Some(format!("{name} ended with {exit} when asked to stop")),
                // The last members of a cluster often wait for a majority that has ended already.
                Err(error) => {
                    tracing::info!("{name} had to be killed: {error}");
                    None
                }
            })
            .collect::<Vec<_>>()
        });
        join_all(stops).await.into_iter().flatten().collect()
    }

    /// Kills and reaps the remaining processes of all nodes, without the async runtime.
    pub(crate) fn destroy(&self) {
        self.nodes.values().for_each(LocalNode::destroy);
    }

    fn node(&self, name: &NodeName) -> io::Result<&LocalNode> {
        self.nodes
            .get(name)
            .ok_or_else(|| io::Error::other(format!("there is no node {name}")))
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        self.destroy();
    }
}
