//! The network of a cluster: a namespace for each node, and the bridge that joins them.

pub(crate) mod connections;
pub(super) mod filter;
pub(super) mod netlink;
pub(super) mod prober;
pub(super) mod space;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::Duration;

use testimony_engine::{Link, NodeName};

use super::LinkCounts;
use super::client_thread::ClientThread;
use crate::namespaces::packets::{self, Switch, Treatment, plain_frames};
use filter::Filter;
use netlink::{Device, Netlink};
use prober::Prober;
use space::Space;

/// The interface index of `lo` in every namespace.
const LOOPBACK: u32 = 1;
/// The interface index of the bridge. The indexes of its ports follow.
const BRIDGE: u32 = 1_000;
/// With the switch, each node has a second veth pair. These are the first indexes of its ends: the
/// port of the bridge, and the end that the switch uses.
const PORT: u32 = 2_000;
const SWITCHED: u32 = 3_000;
/// The harness's own address, on the bridge.
const CONTROLLER: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 254);

/// The nodes' network namespaces and the bridge that joins them. Dropping it removes them.
#[derive(Debug)]
pub(crate) struct BridgeNetwork {
    _cables: Cables,
    spaces: BTreeMap<NodeName, Space>,
    filter: Filter,
    prober: Prober,
    /// The packet switch between each node and the bridge, if the plan needs one.
    switch: Option<Switch>,
}

/// The bridge and its veth pairs. Dropping this removes them, also after a setup that failed
/// halfway.
#[derive(Debug)]
struct Cables {
    links: Netlink,
    indices: Vec<u32>,
}

impl Drop for Cables {
    fn drop(&mut self) {
        for index in &self.indices {
            if let Err(error) = self.links.remove(*index) {
                tracing::warn!(index, %error, "a link of the network could not be removed");
            }
        }
    }
}

impl Cables {
    /// Connects a node's namespace to the bridge with a veth pair. If `switched`, uses two pairs,
    /// between which the packet switch will forward.
    fn connect(&mut self, space: &Space, number: u8, switched: bool) -> io::Result<()> {
        let own = Device::new(format!("v{number}"), BRIDGE + u32::from(number));
        let bridge = (!switched).then_some(BRIDGE);
        space.connect(&self.links, &own, bridge)?;
        // Ports go first in the list, so that they are removed before the bridge.
        self.indices.insert(0, own.index);
        if !switched {
            return Ok(());
        }
        space.send_plain_frames()?;
        let here = File::open("/proc/thread-self/ns/net")?;
        let port = Device::new(format!("x{number}"), PORT + u32::from(number));
        let end = Device::new(format!("w{number}"), SWITCHED + u32::from(number));
        self.links
            .add_cable(&port, Some(BRIDGE), &end, here.as_fd())?;
        self.indices.insert(0, port.index);
        self.links.bring_up(end.index)?;
        plain_frames(&port.name)
    }

    /// Starts the packet switch between the two veth pairs of each node.
    fn switch(&self, nodes: usize, seed: u64) -> io::Result<Switch> {
        let ends = |number| (format!("v{number}"), format!("w{number}"));
        Switch::start(&(1..=nodes).map(ends).collect::<Vec<_>>(), seed)
    }
}

impl BridgeNetwork {
    /// Creates a network namespace for each node, and joins them by a bridge. With a `switch_seed`,
    /// packets also pass a switch in user space, which applies random packet faults. Must be called
    /// within a runtime, in the run's own namespaces.
    pub(crate) async fn build(names: &[NodeName], switch_seed: Option<u64>) -> io::Result<Self> {
        // If a later step fails, dropping the devices removes what was made so far.
        let mut devices = create_bridge()?;

        let mut namespaces = BTreeMap::new();
        for (name, number) in names.iter().zip(1_u8..) {
            let namespace = Space::create(Ipv4Addr::new(10, 99, 0, number))?;
            devices.connect(&namespace, number, switch_seed.is_some())?;
            namespaces.insert(name.clone(), namespace);
        }
        let switch = switch_seed
            .map(|seed| devices.switch(names.len(), seed))
            .transpose()?;

        let addresses = namespaces
            .iter()
            .map(|(name, namespace)| (name.clone(), namespace.address))
            .collect();
        let filter = Filter::set_up(&addresses).await?;
        let prober = Prober::new(probes(&namespaces)?);
        Ok(BridgeNetwork {
            _cables: devices,
            spaces: namespaces,
            filter,
            prober,
            switch,
        })
    }

    /// The address of a node.
    pub(crate) fn address(&self, node: &NodeName) -> Option<IpAddr> {
        self.spaces.get(node).map(|space| space.address.into())
    }

    /// The path by which a child process can enter the node's network namespace.
    pub(crate) fn space(&self, node: &NodeName) -> Option<PathBuf> {
        self.spaces.get(node).map(Space::path)
    }

    /// Starts a thread for clients in the node's namespace.
    pub(crate) fn client_thread(&self, node: &NodeName) -> io::Result<ClientThread> {
        let space = self.space(node);
        let unknown = || io::Error::other(format!("there is no node {node}"));
        ClientThread::open(space.ok_or_else(unknown)?)
    }

    /// Cuts these links, all at the same moment.
    pub(crate) async fn cut(&self, links: &BTreeSet<Link>) -> io::Result<()> {
        self.filter.cut(links).await
    }

    /// Heals these cut links, all at the same moment.
    pub(crate) async fn join(&self, links: &BTreeSet<Link>) -> io::Result<()> {
        self.filter.join(links).await
    }

    /// How many packets were dropped and passed.
    pub(crate) async fn counts(&self) -> io::Result<LinkCounts> {
        let mut counts = self.filter.counts().await?;
        counts.probes = self.prober.sent();
        Ok(counts)
    }

    /// Sends one packet along a link, and returns its number.
    pub(crate) async fn probe(&self, link: &Link) -> io::Result<u64> {
        self.prober.send(link).await
    }

    /// Whether the packet of that number has arrived.
    pub(crate) fn has_arrived(&self, probe: u64) -> bool {
        self.prober.has_arrived(probe)
    }

    /// Sends packets along a link until one arrives; whether one did before the deadline.
    pub(crate) async fn passes(&self, link: &Link, deadline: Duration) -> io::Result<bool> {
        self.prober.passes(link, deadline).await
    }

    /// How many connections the sender of a link has to its receiver.
    #[cfg(test)]
    pub(crate) fn connections(&self, link: &Link) -> io::Result<usize> {
        let from = &self.spaces[&link.from];
        let to = &self.spaces[&link.to];
        Ok(connections::list(&from.sockets, to.address)?.len())
    }

    /// Sets the packet faults of a link.
    pub(crate) fn treat(&self, link: &Link, treatment: Treatment) -> io::Result<()> {
        let (switch, from, to) = self.switched(link)?;
        switch.treat(from, to, treatment);
        Ok(())
    }

    /// How many packets of a link were delayed, lost, doubled or damaged since the start.
    pub(crate) fn treated(&self, link: &Link) -> io::Result<packets::Counts> {
        let (switch, from, to) = self.switched(link)?;
        match switch.failure() {
            Some(why) => Err(io::Error::other(format!("the switch has stopped: {why}"))),
            None => Ok(switch.counts(from, to)),
        }
    }

    /// From now on calls `watcher` with each payload between two nodes, if there is a packet
    /// switch.
    pub(crate) fn watch_sends(&self, watcher: impl Fn(&Link, &[u8]) + Send + Sync + 'static) {
        let Some(switch) = &self.switch else { return };
        let names = self
            .spaces
            .iter()
            .map(|(name, space)| (space.address, name.clone()));
        let names = BTreeMap::from_iter(names);
        switch.watch(move |(from, to), bytes| {
            if let (Some(from), Some(to)) = (names.get(&from), names.get(&to)) {
                watcher(&Link::new(from, to), bytes);
            }
        });
    }

    fn switched(&self, link: &Link) -> io::Result<(&Switch, Ipv4Addr, Ipv4Addr)> {
        let unknown = || io::Error::other(format!("there is no link {link} in this cluster"));
        let from = self.spaces.get(&link.from).ok_or_else(unknown)?;
        let to = self.spaces.get(&link.to).ok_or_else(unknown)?;
        let absent = || io::Error::other("this cluster has no packet switch");
        let switch = self.switch.as_ref().ok_or_else(absent)?;
        Ok((switch, from.address, to.address))
    }

    /// Resets the connections between the two nodes at the sender's end, and returns their number.
    pub(crate) fn reset(&self, link: &Link) -> io::Result<usize> {
        let unknown = || io::Error::other(format!("there is no link {link} in this cluster"));
        let from = self.spaces.get(&link.from).ok_or_else(unknown)?;
        let to = self.spaces.get(&link.to).ok_or_else(unknown)?;
        connections::reset(&from.sockets, to.address)
    }
}

/// Creates the bridge in the current namespace, with the harness's own address and no nodes yet.
fn create_bridge() -> io::Result<Cables> {
    let mut cables = Cables {
        links: Netlink::route()?,
        indices: Vec::new(),
    };
    space::apply_settings()?;
    cables.links.bring_up(LOOPBACK)?;
    cables.links.add_bridge("br0", BRIDGE)?;
    cables.indices.push(BRIDGE);
    cables.links.add_address(BRIDGE, CONTROLLER)?;
    Ok(cables)
}

type Probes = BTreeMap<NodeName, (tokio::net::UdpSocket, SocketAddr)>;

fn probes(spaces: &BTreeMap<NodeName, Space>) -> io::Result<Probes> {
    let probe_socket = |(name, space): (&NodeName, &Space)| {
        let port = space.probe.local_addr()?.port();
        let socket = space.probe.try_clone()?;
        socket.set_nonblocking(true)?;
        let socket = tokio::net::UdpSocket::from_std(socket)?;
        Ok((name.clone(), (socket, (space.address, port).into())))
    };
    spaces.iter().map(probe_socket).collect()
}
