//! A local cluster: its nodes, the network between them, and what faults share.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use testimony_engine::{
    ClientPlace, Cluster, ClusterNode, NodeName, NodeStatus, Plan, RunSpec, Target,
};
use tokio::net::TcpStream;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, mpsc};

use super::equipment::{self, Equipment};
use super::network::Network;
use super::network::bridge::Bridge;
use super::network::proxies::Proxies;
use super::nodes::{Nodes, Place};
use crate::lab::death::Death;
use crate::lab::error::LabError;
use crate::link::Links;
use crate::namespaces::clocks::Skew;
use crate::namespaces::netns::{self, ClientThread};
use crate::os::clock::Clock;
use crate::os::process::{Launcher, ReservedPort, Spawner};
use crate::recording::folder::Folder;
use crate::recording::messages;

/// Where a node with an address of its own hears the others.
const PEER_PORT: u16 = 7_000;
/// Where a node with an address of its own hears clients.
const CLIENT_PORT: u16 = 8_000;

/// The nodes of a run and their network.
pub(crate) struct LocalCluster {
    pub(crate) cluster: Cluster,
    /// Before the network: a namespace that processes live in stays.
    pub(crate) nodes: Nodes,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) target: Arc<dyn Target>,
    pub(crate) equipment: Equipment,
    pub(super) seed: u64,
    /// The clocks that are skewed, also those of nodes that are down at the moment.
    skews: Mutex<BTreeMap<NodeName, Skew>>,
    /// One lock for each node; see [`turn`](Self::turn).
    turns: BTreeMap<NodeName, Arc<AsyncMutex<()>>>,
    /// Held to the end: the nodes keep their addresses when they are restarted.
    _ports: Vec<ReservedPort>,
}

impl LocalCluster {
    /// Makes the network of the plan's lab. No node runs yet.
    pub(crate) async fn build(
        plan: &RunSpec,
        target: Arc<dyn Target>,
        launcher: Launcher,
        folder: &Folder,
        deaths: mpsc::UnboundedSender<Death>,
        clock: Clock,
    ) -> Result<LocalCluster, LabError> {
        let names = plan.node_names();
        let (nodes, network, mut ports) = match plan.lab_kind().row().has_addresses {
            true => bridged(&names, equipment::switch_seed(plan), folder).await,
            false => proxied(plan, folder, clock).await,
        }
        .map_err(LabError::Network)?;
        let cluster = Cluster { nodes };
        let equipment = Equipment::of(plan, folder).map_err(LabError::Equipment)?;
        let spec = |name: &NodeName| {
            let place = Place {
                folder: folder.node(name),
                data: folder.data(name),
                net: network.space(name),
                supervisor: equipment.supervisor(name),
            };
            let port = network.extra_port(&mut ports)?;
            let spec = target.node_with_extra_port(&cluster, name, port);
            Ok((name.clone(), (spec, place)))
        };
        let specs: io::Result<_> = names.iter().map(spec).collect();
        let specs = specs.map_err(LabError::Network)?;
        let spawner = Spawner::for_plan(launcher, plan).map_err(LabError::Network)?;
        let nodes = Nodes::new(spawner, specs, deaths);
        Ok(LocalCluster {
            cluster,
            nodes,
            network,
            seed: plan.seed,
            skews: Mutex::default(),
            turns: names.into_iter().map(|it| (it, Arc::default())).collect(),
            target,
            equipment,
            _ports: ports,
        })
    }

    /// The places for clients: beside each node, if they are not all in one.
    pub(crate) fn client_threads(
        &self,
        plan: &Plan,
    ) -> Result<BTreeMap<NodeName, ClientThread>, LabError> {
        let beside = plan.clients_at == Some(ClientPlace::Beside);
        let threads = self.nodes.names().filter(|_| beside).filter_map(|name| {
            let thread = self.network.client_thread(name)?;
            Some(thread.map(|thread| (name.clone(), thread)))
        });
        threads
            .collect::<io::Result<_>>()
            .map_err(LabError::Network)
    }

    /// Waits until no other fault stops or continues the node's processes.
    pub(super) async fn turn(&self, node: &NodeName) -> Option<OwnedMutexGuard<()>> {
        Some(Arc::clone(self.turns.get(node)?).lock_owned().await)
    }

    pub(super) fn skews(&self) -> MutexGuard<'_, BTreeMap<NodeName, Skew>> {
        self.skews.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What a node says of itself.
    pub(crate) async fn status(&self, node: &NodeName) -> Option<NodeStatus> {
        self.target.status(&self.cluster, node).await
    }

    /// Whether clients of the node are refused, as they are when no process listens on its port.
    pub(crate) async fn refuses(&self, node: &NodeName) -> bool {
        let Some(address) = self.client_address(node) else {
            return true;
        };
        let connected = TcpStream::connect(address).await;
        connected.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
    }

    fn client_address(&self, node: &NodeName) -> Option<SocketAddr> {
        self.cluster.node(node).map(|node| node.client_listen)
    }
}

type Wired = (Vec<ClusterNode>, Arc<dyn Network>, Vec<ReservedPort>);

/// Reserves the ports and opens the links.
async fn proxied(plan: &Plan, folder: &Folder, clock: Clock) -> io::Result<Wired> {
    let names = plan.node_names();
    let reserve = || {
        names
            .iter()
            .map(|_| ReservedPort::new())
            .collect::<io::Result<Vec<_>>>()
    };
    let (peers, clients) = (reserve()?, reserve()?);
    let listens = names
        .iter()
        .cloned()
        .zip(peers.iter().map(ReservedPort::address));
    let links = Links::open(&listens.collect(), plan.seed).await?;
    if plan.lab_kind().row().has_interleavings {
        links.watch(messages::note_in(folder, clock).map_err(io::Error::other)?);
    }
    let node = |(name, (peer, client)): (&NodeName, (&ReservedPort, &ReservedPort))| ClusterNode {
        name: name.clone(),
        ip: peer.address().ip(),
        peer_listen: peer.address(),
        client_listen: client.address(),
        data: folder.data(name),
        routes: links.routes(name),
    };
    let nodes = names
        .iter()
        .zip(peers.iter().zip(&clients))
        .map(node)
        .collect();
    let ports = peers.into_iter().chain(clients).collect();
    Ok((nodes, Arc::new(Proxies::new(links)), ports))
}

/// Gives every node an address of its own.
async fn bridged(names: &[NodeName], switched: Option<u64>, folder: &Folder) -> io::Result<Wired> {
    let network = netns::BridgeNetwork::build(names, switched).await?;
    let addresses: BTreeMap<_, _> = names
        .iter()
        .filter_map(|name| Some((name.clone(), network.address(name)?)))
        .collect();
    let peers = |own: &NodeName| {
        let others = addresses.iter().filter(|(name, _)| *name != own);
        let listens = others.map(|(name, ip)| (name.clone(), (*ip, PEER_PORT).into()));
        listens.collect()
    };
    let node = |(name, ip): (&NodeName, &std::net::IpAddr)| ClusterNode {
        name: name.clone(),
        ip: *ip,
        peer_listen: (*ip, PEER_PORT).into(),
        client_listen: (*ip, CLIENT_PORT).into(),
        data: folder.data(name),
        routes: peers(name),
    };
    // In the order of the plan, which is not that of the names.
    let nodes = names
        .iter()
        .filter_map(|name| Some((name, addresses.get(name)?)))
        .map(node)
        .collect();
    Ok((nodes, Arc::new(Bridge::new(network)), Vec::new()))
}
