//! The network between the nodes: one proxy for each directed link.

mod gate;
mod pipe;
mod probe;
mod proxy;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use testimony_engine::fault::links::Shape;
use testimony_engine::{Link, NodeName};
use tokio::task::JoinSet;

pub use gate::Traffic;
pub(crate) use probe::Probe;
use proxy::{Proxy, Way};
pub(crate) use testimony_engine::fault::links::{Effect, LinkFault, LinkFaults};

/// All directed links of a cluster. Dropping it closes every connection.
#[derive(Debug)]
pub struct Links {
    proxies: BTreeMap<Link, Arc<Proxy>>,
    addresses: BTreeMap<Link, SocketAddr>,
    _listeners: JoinSet<()>,
}

/// A link was named that joins no two nodes of this cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no link {0} in this cluster")]
pub struct NoSuchLink(pub Link);

impl Links {
    /// Opens a link in each direction between every two of the nodes, which listen (or will
    /// listen) at the given addresses. `seed` decides the jitter. Must be called within a runtime.
    ///
    /// # Errors
    /// If the kernel has no more ports or descriptors.
    pub async fn open(nodes: &BTreeMap<NodeName, SocketAddr>, seed: u64) -> io::Result<Links> {
        // Create the state of all links first, because replies cross the opposite link.
        let directed_links = all_directed_links(nodes);
        let states: BTreeMap<Link, Arc<Way>> = directed_links
            .iter()
            .map(|link| (link.clone(), Way::new()))
            .collect();

        let mut links = Links {
            proxies: BTreeMap::new(),
            addresses: BTreeMap::new(),
            _listeners: JoinSet::new(),
        };
        for (index, link) in directed_links.iter().enumerate() {
            let (listener, address) = proxy::listen().await?;
            let forward = Arc::clone(&states[link]);
            let backward = Arc::clone(&states[&Link::new(&link.to, &link.from)]);
            let proxy = Proxy::new(forward, backward, proxy_seed(seed, index));

            let server = Arc::clone(&proxy).serve(listener, nodes[&link.to]);
            links._listeners.spawn(server);
            links.addresses.insert(link.clone(), address);
            links.proxies.insert(link.clone(), proxy);
        }
        Ok(links)
    }

    /// For each other node, the address of the proxy through which `from` reaches it.
    pub fn routes(&self, from: &NodeName) -> BTreeMap<NodeName, SocketAddr> {
        let own = self.addresses.iter().filter(|(link, _)| link.from == *from);
        own.map(|(link, address)| (link.to.clone(), *address))
            .collect()
    }

    /// Every link.
    pub fn names(&self) -> impl Iterator<Item = &Link> {
        self.proxies.keys()
    }

    /// Changes what a link does. When this returns, no byte passes any more under the old shape.
    ///
    /// # Errors
    /// If there is no such link.
    pub fn set(&self, link: &Link, shape: Shape) -> Result<(), NoSuchLink> {
        self.proxy(link)?.forward.gate.set(shape);
        Ok(())
    }

    /// From now on calls `watcher` with each chunk of bytes that a node sends, also into a cut
    /// link. The chunk then waits a moment, so that the watcher can cut its link first.
    pub(crate) fn watch_sends(
        &self,
        watcher: impl Fn(&Link, &[u8]) + Clone + Send + Sync + 'static,
    ) {
        for (link, proxy) in &self.proxies {
            let link = link.clone();
            let watcher = watcher.clone();
            let counters = &proxy.forward.counters;
            counters.watch_arrivals(move |bytes| watcher(&link, bytes));
        }
    }

    /// The current shape of a link.
    ///
    /// # Errors
    /// If there is no such link.
    pub fn shape(&self, link: &Link) -> Result<Shape, NoSuchLink> {
        Ok(self.proxy(link)?.forward.gate.shape())
    }

    /// The nodes' traffic over a link so far; the lab's own probes are not counted.
    ///
    /// # Errors
    /// If there is no such link.
    pub fn traffic(&self, link: &Link) -> Result<Traffic, NoSuchLink> {
        Ok(self.proxy(link)?.forward.counters.read())
    }

    /// How often cuts of these links have made the nodes' bytes or connections wait.
    pub(crate) fn holds(&self, links: &BTreeSet<Link>) -> u64 {
        let proxies = links.iter().filter_map(|link| self.proxies.get(link));
        proxies.map(|proxy| proxy.forward.counters.holds()).sum()
    }

    /// The bytes and the connections that have reached any link, added up.
    pub(crate) fn uses(&self) -> u64 {
        let proxies = self.proxies.values();
        let traffic = proxies.map(|proxy| proxy.forward.counters.read());
        traffic
            .map(|traffic| traffic.arrived_bytes + traffic.connections)
            .sum()
    }

    /// Whether some node has connected to another over a link. If none has, they know each other
    /// from elsewhere, and whatever is done to the links does nothing to them.
    pub(crate) fn are_used(&self) -> bool {
        let mut proxies = self.proxies.values();
        proxies.any(|proxy| proxy.forward.counters.read().connections > 0)
    }

    /// Drops every connection that was opened over a link, with a TCP reset at both ends. Returns
    /// how many there were.
    ///
    /// # Errors
    /// If there is no such link, or connections are still there a second later.
    pub async fn reset(&self, link: &Link) -> io::Result<usize> {
        self.proxy(link).map_err(io::Error::other)?.reset().await
    }

    /// The error with which a link has failed to accept or to pass on a connection, if one has.
    pub(crate) fn shortage(&self) -> Option<io::Error> {
        self.proxies.values().find_map(|proxy| proxy.shortage())
    }

    /// Opens a probe across a link; `None` if it is cut.
    pub(crate) async fn probe(&self, link: &Link) -> io::Result<Option<Probe>> {
        let proxy = self.proxy(link).map_err(io::Error::other)?;
        Probe::open(Arc::clone(proxy))
            .await
            .inspect_err(|error| proxy.note(error))
    }

    fn proxy(&self, link: &Link) -> Result<&Arc<Proxy>, NoSuchLink> {
        self.proxies
            .get(link)
            .ok_or_else(|| NoSuchLink(link.clone()))
    }
}

/// Lists a link from each node to each other node.
fn all_directed_links(nodes: &BTreeMap<NodeName, SocketAddr>) -> Vec<Link> {
    let mut links = Vec::new();
    for from in nodes.keys() {
        for to in nodes.keys() {
            if from != to {
                links.push(Link::new(from, to));
            }
        }
    }
    links
}

/// Derives the seed of one proxy. The seeds are far apart, because each proxy seeds its connections
/// with the numbers that follow its own seed.
fn proxy_seed(seed: u64, proxy_index: usize) -> u64 {
    const SEED_SPACING: u64 = 1 << 32;
    seed.wrapping_add(proxy_index as u64 * SEED_SPACING)
}
