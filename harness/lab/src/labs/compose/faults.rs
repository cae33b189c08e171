//! Chooses the injection for each action on containers.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use testimony_engine::finding::Occasion;
use testimony_engine::{Action, BoxFuture, NodeName};

use super::cluster::ContainerCluster;
use super::container::Shutdown;
use super::sidecars::Sidecars;
use crate::lab::injection::{Injection, Prepared, UNSUPPORTED};
use crate::lab::packet_faults::{self, PacketLinks};
use crate::lab::sighting::Sighting;
use crate::lab::verification::{Seen, all, over_if_ended, prefix_error};
use crate::link::LinkFault;

/// The message for a user whose nodes talk only to other services.
pub(super) const LINKS_UNUSED: &str = "no node has sent a packet to another, so faults of links \
    test nothing. To cut nodes off from another service, list it in `compose.services`";

pub(super) fn prepare(
    cluster: &Arc<ContainerCluster>,
    action: &Action,
) -> Result<Prepared, String> {
    let links = Arc::clone(cluster.context.links.get().ok_or("no container runs")?);
    let fault = LinkFault::of(action);
    let cluster = Arc::clone(cluster);

    Ok(match action.clone() {
        Action::Cut { .. } => packet_faults::cut(links, fault),
        Action::Slow { .. }
        | Action::Throttle { .. }
        | Action::Lossy { .. }
        | Action::Corrupt { .. } => packet_faults::shape(links, fault),
        Action::Reset { .. } => packet_faults::reset(links, fault),
        Action::Kill { nodes } => outage(cluster, nodes, Shutdown::Kill),
        Action::Stop { nodes } => outage(cluster, nodes, Shutdown::Graceful),
        Action::Upgrade { nodes } => {
            // An upgrade is a kill whose heal starts the nodes from the new image.
            for node in &nodes {
                cluster.plan_upgrade(node)?;
            }
            outage(cluster, nodes, Shutdown::Kill)
        }
        Action::Pause { nodes } => Prepared::lasting(ContainerPause { cluster, nodes }),
        _ => return Err(UNSUPPORTED.to_owned()),
    })
}

fn outage(cluster: Arc<ContainerCluster>, nodes: BTreeSet<NodeName>, how: Shutdown) -> Prepared {
    Prepared::lasting(ContainerOutage {
        cluster,
        nodes,
        how,
    })
}

/// Wraps a link fault in a plan that has no other kind of fault. The injection fails if no node has
/// sent a packet to another, since the run would otherwise pass without having tested anything.
pub(super) struct OnlyOnUsedLinks {
    pub(super) fault: Box<dyn Injection>,
    pub(super) links: Arc<PacketLinks<Sidecars>>,
}

impl Injection for OnlyOnUsedLinks {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let note = self.fault.inject().await?;
            if self.links.net.carried_only_probes().await {
                Err("no node has sent a packet to another".to_owned())
            } else {
                Ok(note)
            }
        })
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        self.fault.heal()
    }
}

struct ContainerOutage {
    cluster: Arc<ContainerCluster>,
    nodes: BTreeSet<NodeName>,
    how: Shutdown,
}

impl Injection for ContainerOutage {
    /// Kills or stops the containers, waits until the engine reports their exits, and describes
    /// each exit.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let ContainerOutage {
            cluster,
            nodes,
            how,
        } = &*self;
        let ends = nodes.iter().map(move |node| async move {
            let exit = cluster.container(node)?.end(*how).await;
            let exit = exit.map_err(prefix_error(node))?;
            if *how == Shutdown::Graceful {
                let _ = cluster.context.channels.sightings.send(Sighting::Exit {
                    node: node.clone(),
                    exit,
                    occasion: Occasion::GracefulStop,
                });
            }
            Ok(format!("{node} ended with {exit}"))
        });
        Box::pin(async {
            let ends: Result<Vec<String>, String> = join_all(ends).await.into_iter().collect();
            Ok(Some(ends?.join(", ")))
        })
    }

    /// Verified when every node answers again.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(all(&self.nodes, |node| self.cluster.restart(node)))
    }
}

struct ContainerPause {
    cluster: Arc<ContainerCluster>,
    nodes: BTreeSet<NodeName>,
}

impl Injection for ContainerPause {
    /// Verified when the engine shows every container as paused.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let ContainerPause { cluster, nodes } = &*self;
        Box::pin(all(nodes, move |node| async move {
            let paused = cluster.container(node)?.set_paused(true).await;
            paused.map_err(prefix_error(node))
        }))
    }

    /// Verified when the engine shows every container as running, and a node answers again or has
    /// ended.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        let ContainerPause { cluster, nodes } = &*self;
        Box::pin(all(nodes, move |node| async move {
            let container = cluster.container(node)?;
            let resumed = Arc::clone(&container).set_paused(false).await;
            let mut resumed = resumed.map_err(prefix_error(node));
            if container.node.is_none() {
                return resumed;
            }
            if resumed.is_ok() {
                resumed = cluster.answers(node).await;
            }
            resumed.or_else(|error| over_if_ended(error, container.life().process.is_some()))
        }))
    }
}
