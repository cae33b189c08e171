//! Chooses the injection for each action on Maelstrom nodes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use testimony_engine::fault::links::Shape;
use testimony_engine::{Action, BoxFuture, Link, NodeName};
use tokio::time::sleep;

use super::cluster::MaelstromLab;
use crate::lab::injection::{Injection, Prepared, UNSUPPORTED};
use crate::lab::verification::{Seen, all, over_if_ended, prefix_error};
use crate::link::{Effect, LinkFault};

/// How often a node is asked whether it is back.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub(super) fn prepare(cluster: Arc<MaelstromLab>, action: &Action) -> Result<Prepared, String> {
    Ok(match action.clone() {
        Action::Cut { .. }
        | Action::Slow { .. }
        | Action::Throttle { .. }
        | Action::Lossy { .. } => Prepared::lasting(RouterFault {
            cluster,
            fault: LinkFault::of(action),
        }),
        Action::Reset { links } => Prepared::instant(async move { cluster.reset(&links).await }),
        Action::Kill { nodes } => Prepared::lasting(StdioKill { cluster, nodes }),
        Action::Pause { nodes } => Prepared::lasting(StdioPause { cluster, nodes }),
        _ => return Err(UNSUPPORTED.to_owned()),
    })
}

/// A fault of the simulated links over which the lab routes the nodes' messages.
struct RouterFault {
    cluster: Arc<MaelstromLab>,
    fault: Arc<LinkFault>,
}

impl Injection for RouterFault {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let RouterFault { cluster, fault } = &*self;
        cluster.set(cluster.link_faults.add(fault));
        match fault.effect.shape {
            Shape { cut: true, .. } => Box::pin(cluster.verify_cut(&fault.links)),
            shape if shape == Shape::default() => Box::pin(cluster.verify_flaws(fault)),
            _ => Box::pin(cluster.verify_delay(fault)),
        }
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        let RouterFault { cluster, fault } = &*self;
        cluster.set(cluster.link_faults.remove(fault));
        Box::pin(cluster.verify_heal(fault))
    }
}

struct StdioKill {
    cluster: Arc<MaelstromLab>,
    nodes: BTreeSet<NodeName>,
}

impl Injection for StdioKill {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let cluster = &*self.cluster;
        Box::pin(all(&self.nodes, move |name| async move {
            cluster
                .node(name)?
                .kill()
                .await
                .map(drop)
                .map_err(prefix_error(name))
        }))
    }

    /// Verified when every node has answered `init`.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        let cluster = &*self.cluster;
        Box::pin(all(&self.nodes, move |name| async move {
            let node = cluster.node(name)?;
            if !node.is_running() {
                node.start(&cluster.spawner)
                    .await
                    .map_err(prefix_error(name))?;
            }
            while !node.serves() {
                if !node.is_running() {
                    return Err(format!("{name} ended by itself"));
                }
                sleep(POLL_INTERVAL).await;
            }
            Ok(())
        }))
    }
}

struct StdioPause {
    cluster: Arc<MaelstromLab>,
    nodes: BTreeSet<NodeName>,
}

impl Injection for StdioPause {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let cluster = &*self.cluster;
        Box::pin(all(&self.nodes, move |name| async move {
            cluster
                .node(name)?
                .pause()
                .await
                .map_err(prefix_error(name))
        }))
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        let cluster = &*self.cluster;
        Box::pin(all(&self.nodes, move |name| async move {
            let node = cluster.node(name)?;
            let resumed = node.resume().await.map_err(prefix_error(name));
            resumed.or_else(|error| over_if_ended(error, node.is_running()))
        }))
    }
}

impl MaelstromLab {
    fn set(&self, effects: Vec<(Link, Effect)>) {
        for (link, effect) in effects {
            self.network.shape(&link, effect.shape, effect.flaws);
        }
    }
}
