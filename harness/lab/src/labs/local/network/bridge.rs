//! A network of namespaces on a bridge, in which the kernel drops the packets of a cut link.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use testimony_engine::{BoxFuture, Link, NodeName};
use tokio::sync::Mutex;

use super::{Network, UsedLinks};
use crate::lab::events::EventSink;
use crate::lab::injection::{Injection, Prepared};
use crate::lab::packet_faults::{self, PacketLinks, PacketNetwork};
use crate::lab::verification::{Seen, error_text};
use crate::link::LinkFault;
use crate::namespaces::netns::{BridgeNetwork, ClientThread, LinkCounts};
use crate::namespaces::packets::{Counts, Treatment};

pub(crate) struct Bridge {
    pub(crate) links: Arc<PacketLinks<BridgeNetwork>>,
    services: Vec<NodeName>,
    /// The links that are known to have carried a packet of the nodes.
    used: Mutex<BTreeSet<Link>>,
}

/// A fault other than a cut, which fails unless the links are in use.
struct FaultOfUsedLinks {
    bridge: Arc<Bridge>,
    fault: Arc<LinkFault>,
    injection: Box<dyn Injection>,
    has_begun: bool,
}

impl Bridge {
    pub(crate) fn new(net: BridgeNetwork, services: Vec<NodeName>) -> Self {
        Bridge {
            links: Arc::new(PacketLinks::new(net)),
            services,
            used: Mutex::default(),
        }
    }

    fn if_used(self: Arc<Self>, fault: Arc<LinkFault>, prepared: Prepared) -> Prepared {
        let Prepared::Lasting(injection) = prepared else {
            return prepared;
        };
        Prepared::lasting(FaultOfUsedLinks {
            bridge: self,
            fault,
            injection,
            has_begun: false,
        })
    }

    async fn check_used(&self, fault: &LinkFault) -> Result<(), String> {
        let needed = UsedLinks::of(fault, &self.services);
        let mut used = self.used.lock().await;
        if !used.iter().any(|link| needed.contains(link)) {
            let counts = self.links.net.counts().await.map_err(error_text)?;
            used.extend(counts.used_links().cloned());
        }

        if used.iter().any(|link| needed.contains(link)) {
            Ok(())
        } else if needed.hit.is_some() {
            Err(needed.complaint())
        } else {
            Err("no node has sent a packet to another, so the fault has no effect".to_owned())
        }
    }
}

impl Injection for FaultOfUsedLinks {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            self.bridge.check_used(&self.fault).await?;
            self.has_begun = true;
            self.injection.inject().await
        })
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        if !self.has_begun {
            return Box::pin(async { Ok(None) });
        }
        self.injection.heal()
    }
}

impl Network for Bridge {
    fn cut(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        packet_faults::cut(Arc::clone(&self.links), fault)
    }

    fn report_sends(&self, sink: EventSink) {
        self.links
            .net
            .watch_sends(move |link, bytes| sink.report_send(link, bytes));
    }

    fn shape(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        let prepared = packet_faults::shape(Arc::clone(&self.links), Arc::clone(&fault));
        self.if_used(fault, prepared)
    }

    fn reset(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        packet_faults::reset(Arc::clone(&self.links), fault)
    }

    fn has_unused_links(&self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            let links = UsedLinks::between_nodes(&self.services);
            let Ok(counts) = self.links.net.counts().await else {
                return false;
            };
            let mut passed = counts.passed.iter();
            passed.all(|(link, packets)| *packets == 0 || !links.contains(link))
        })
    }

    fn space(&self, node: &NodeName) -> Option<PathBuf> {
        self.links.net.space(node)
    }

    fn client_thread(&self, node: &NodeName) -> Option<io::Result<ClientThread>> {
        Some(self.links.net.client_thread(node))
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
