//! Faults of processes: nodes are killed or stopped and then restarted, or paused and resumed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use testimony_engine::finding::Occasion;
use testimony_engine::{BoxFuture, NodeName};
use tokio::time::{sleep, timeout};

use crate::lab::injection::Injection;
use crate::lab::verification::{Seen, all, over_if_ended, prefix_error};
use crate::labs::local::cluster::LocalCluster;
use crate::namespaces::disks::VolatileDisk;

/// How often a node is asked whether it is back.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a killed node gets to answer a status request. A child that has only inherited the port
/// would never answer.
const ANSWER_WATCH: Duration = Duration::from_millis(200);

/// The nodes that one injection affects.
pub(super) struct NodeGroup {
    pub(super) local: Arc<LocalCluster>,
    pub(super) nodes: BTreeSet<NodeName>,
}

pub(super) struct Kill(pub(super) NodeGroup);

impl Injection for Kill {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let NodeGroup { local, nodes } = &self.0;
        if local.kills_children {
            return Box::pin(self.0.kill());
        }
        Box::pin(async {
            let notes = try_join_all(nodes.iter().map(|node| local.kill_main(node))).await?;
            Ok(notes
                .into_iter()
                .flatten()
                .reduce(|all, note| format!("{all}, {note}")))
        })
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(self.0.restart())
    }
}

pub(super) struct Upgrade(pub(super) NodeGroup);

impl Injection for Upgrade {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let NodeGroup { local, nodes } = &self.0;
        nodes.iter().for_each(|node| local.target.upgrade(node));
        Box::pin(self.0.kill())
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(self.0.restart())
    }
}

pub(super) struct GracefulStop(pub(super) NodeGroup);

impl Injection for GracefulStop {
    /// Sends SIGTERM, and waits until the nodes have exited and their ports refuse clients.
    /// Describes each exit.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let NodeGroup { local, nodes } = &self.0;
        let stops = nodes.iter().map(move |node| async move {
            let ends = local
                .nodes
                .terminate(node, Occasion::GracefulStop)
                .await
                .into_iter();
            let ends = Vec::from_iter(ends.map(|end| match end {
                Ok(exit) => format!("{node} ended with {exit}"),
                Err(_) => format!("{node} did not end after SIGTERM and was killed"),
            }));
            if ends.is_empty() {
                return Err(format!("{node} is not running"));
            }
            // The children of a wrapper script end a moment after it.
            while !local.refuses(node).await {
                sleep(POLL_INTERVAL).await;
            }
            Ok(ends.join(", "))
        });
        Box::pin(async { Ok(Some(try_join_all(stops).await?.join(", "))) })
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(self.0.restart())
    }
}

pub(super) struct Pause(pub(super) NodeGroup);

impl Injection for Pause {
    /// Verified when the kernel shows every thread as stopped.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let NodeGroup { local, nodes } = &self.0;
        Box::pin(all(nodes, move |node| async move {
            let _node_lock = local.lock_node(node).await;
            let processes = local.service(node).unwrap_or(&local.nodes);
            processes.pause(node).await.map_err(prefix_error(node))
        }))
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(self.0.resume())
    }
}

impl NodeGroup {
    pub(super) fn new(local: Arc<LocalCluster>, nodes: BTreeSet<NodeName>) -> Self {
        NodeGroup { local, nodes }
    }

    pub(super) async fn kill(&self) -> Seen {
        all(&self.nodes, |node| self.local.kill(node)).await
    }

    /// Verified when every node answers again.
    pub(super) async fn restart(&self) -> Seen {
        all(&self.nodes, |node| self.local.restart(node)).await
    }

    /// Verified when the kernel shows every node as running, and it answers again or has ended.
    pub(super) async fn resume(&self) -> Seen {
        all(&self.nodes, |node| async move {
            if let Some(service) = self.local.service(node) {
                return service.resume(node).await.map_err(prefix_error(node));
            }
            let node_lock = self.local.lock_node(node).await;
            let resumed = self.local.nodes.resume(node).await;
            drop(node_lock);
            let resumed = match resumed {
                Ok(()) => self.local.answers(node).await,
                Err(error) => Err(prefix_error(node)(error)),
            };
            resumed.or_else(|error| over_if_ended(error, self.local.nodes.is_running(node)))
        })
        .await
    }
}

impl LocalCluster {
    /// Verified when every process is reaped and the node's port refuses clients.
    pub(super) async fn kill(&self, node: &NodeName) -> Result<(), String> {
        self.nodes.kill(node).await.map_err(prefix_error(node))?;
        self.verify_kill(node).await
    }

    /// Kills the node's main processes, and spares their children. If the node still answers, kills
    /// the children too: the main process was an unknown wrapper, or the children are workers that
    /// serve.
    async fn kill_main(&self, node: &NodeName) -> Seen {
        let spared = self
            .nodes
            .kill_main(node)
            .await
            .map_err(prefix_error(node))?;
        let status = timeout(ANSWER_WATCH, self.status(node)).await;
        if !status.ok().flatten().is_some_and(|status| status.alive) {
            return Ok((spared > 0).then(|| format!("{spared} of {node}'s children went on")));
        }
        self.nodes
            .kill_orphans(node)
            .await
            .map_err(prefix_error(node))?;
        self.verify_kill(node).await?;
        Ok(Some(format!(
            "{node}'s children still served and were killed too"
        )))
    }

    async fn verify_kill(&self, node: &NodeName) -> Result<(), String> {
        if self.refuses(node).await {
            return Ok(());
        }
        Err(format!(
            "{node} was killed, but another process accepts connections on its port"
        ))
    }

    /// Starts the node unless it runs, and waits until it answers. A node whose data were damaged
    /// may exit instead.
    pub(crate) async fn restart(&self, node: &NodeName) -> Result<(), String> {
        if !self.nodes.is_running(node) {
            self.equipment
                .tell_disk(node, VolatileDisk::note_ended)
                .await;
            if let Some(programs) = self.target.restart(&self.cluster, node) {
                self.nodes
                    .replace(node, programs)
                    .map_err(prefix_error(node))?;
            }
            self.nodes.start(node).await.map_err(prefix_error(node))?;
        }
        let is_back = async {
            self.apply_skew(node).await?;
            self.answers(node).await?;
            self.equipment
                .tell_disk(node, VolatileDisk::note_serving)
                .await;
            Ok(())
        };
        match is_back.await {
            Err(_) if self.nodes.has_refused(node) => Ok(()),
            is_back => is_back,
        }
    }

    /// Waits until the node answers. Fails if it exits first.
    pub(super) async fn answers(&self, node: &NodeName) -> Result<(), String> {
        while self.status(node).await.is_none_or(|status| !status.alive) {
            if !self.nodes.is_running(node) {
                return Err(format!("{node} ended by itself"));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}
