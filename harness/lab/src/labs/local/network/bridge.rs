//! A network of namespaces on a bridge, in which the kernel drops the packets of a cut link.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use testimony_engine::{Link, NodeName};

use super::Network;
use crate::lab::events::EventSink;
use crate::lab::injection::Prepared;
use crate::lab::packet_faults::{self, PacketLinks, PacketNetwork};
use crate::link::LinkFault;
use crate::namespaces::netns::{BridgeNetwork, ClientThread, LinkCounts};
use crate::namespaces::packets::{Counts, Treatment};

pub(crate) type Bridge = PacketLinks<BridgeNetwork>;

impl Network for Bridge {
    fn cut(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        packet_faults::cut(self, fault)
    }

    fn report_sends(&self, sink: EventSink) {
        self.net
            .watch_sends(move |link, bytes| sink.report_send(link, bytes));
    }

    fn shape(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        packet_faults::shape(self, fault)
    }

    fn reset(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        packet_faults::reset(self, fault)
    }

    fn space(&self, node: &NodeName) -> Option<PathBuf> {
        self.net.space(node)
    }

    fn client_thread(&self, node: &NodeName) -> Option<io::Result<ClientThread>> {
        Some(self.net.client_thread(node))
    }
}

impl PacketNetwork for BridgeNetwork {
    async fn cut(&self, links: &BTreeSet<Link>) -> io::Result<()> {
        BridgeNetwork::cut(self, links).await
    }

    async fn join(&self, links: &BTreeSet<Link>) -> io::Result<()> {
        BridgeNetwork::join(self, links).await
    }

    async fn counts(&self) -> io::Result<LinkCounts> {
        BridgeNetwork::counts(self).await
    }

    async fn probe(&self, link: &Link) -> io::Result<u64> {
        BridgeNetwork::probe(self, link).await
    }

    fn has_arrived(&self, probe: u64) -> bool {
        BridgeNetwork::has_arrived(self, probe)
    }

    async fn passes(&self, link: &Link, deadline: Duration) -> io::Result<bool> {
        BridgeNetwork::passes(self, link, deadline).await
    }

    fn treat(&self, link: &Link, treatment: Treatment) -> io::Result<()> {
        BridgeNetwork::treat(self, link, treatment)
    }

    async fn treated(&self, link: &Link) -> io::Result<Counts> {
        BridgeNetwork::treated(self, link)
    }

    async fn reset(&self, link: &Link) -> io::Result<usize> {
        BridgeNetwork::reset(self, link)
    }
}
