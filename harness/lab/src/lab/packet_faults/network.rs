//! The trait of a network that carries real packets between the nodes.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use testimony_engine::Link;

use crate::link::LinkFaults;
use crate::namespaces::netns::LinkCounts;
use crate::namespaces::packets::{Counts, Treatment};

/// How long a packet may take on a healed link, beyond the delay of other faults.
pub(super) const PASS_DEADLINE: Duration = Duration::from_secs(2);

/// Applies faults to the packets of a link, and measures their effect.
pub(crate) trait PacketNetwork: Send + Sync + 'static {
    /// Drops what is sent along these links.
    fn cut(&self, links: &BTreeSet<Link>) -> impl Future<Output = io::Result<()>> + Send;

    /// Heals these cut links, so that packets pass again.
    fn join(&self, links: &BTreeSet<Link>) -> impl Future<Output = io::Result<()>> + Send;

    /// How many packets were dropped and passed.
    fn counts(&self) -> impl Future<Output = io::Result<LinkCounts>> + Send;

    /// Sends one packet along a link, and returns its number.
    fn probe(&self, link: &Link) -> impl Future<Output = io::Result<u64>> + Send;

    /// Whether the packet of that number has arrived.
    fn has_arrived(&self, probe: u64) -> bool;

    /// Sends packets along a link until one arrives, and returns whether one did in time.
    fn passes(
        &self,
        link: &Link,
        deadline: Duration,
    ) -> impl Future<Output = io::Result<bool>> + Send;

    /// Sets the packet faults of a link. They apply from the next probe on.
    fn treat(&self, link: &Link, treatment: Treatment) -> io::Result<()>;

    /// How many packets of a link were delayed, lost, doubled or damaged since the start.
    fn treated(&self, link: &Link) -> impl Future<Output = io::Result<Counts>> + Send;

    /// Resets the connections between the two nodes at the sender's end, and counts them.
    fn reset(&self, link: &Link) -> impl Future<Output = io::Result<usize>> + Send;
}

/// A network, and the faults that affect its links at present.
pub(crate) struct PacketLinks<N> {
    pub(crate) net: N,
    pub(super) faults: LinkFaults,
}

impl<N> PacketLinks<N> {
    pub(crate) fn new(net: N) -> Self {
        let faults = LinkFaults::default();
        PacketLinks { net, faults }
    }
}
