//! A network of namespaces on a bridge, in which the kernel drops the packets of a cut link.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use testimony_engine::{BoxFuture, Link, NodeName};
use tokio::time::sleep;

use super::Network;
use super::packets::PacketShape;
use crate::lab::events::EventSink;
use crate::lab::injection::{Injection, Prepared};
use crate::lab::verification::{Seen, at, text};
use crate::link::{LinkFault, LinkFaults};
use crate::namespaces::netns::{self, ClientThread, LinkCounts};
use crate::os::process::ReservedPort;
use crate::run::host::EXTRA_PORT;

/// How often the kernel is asked what it has dropped.
const LOOK_INTERVAL: Duration = Duration::from_millis(5);
/// How long a packet may take on a healed link, beyond the delay of other faults.
pub(super) const PASS_DEADLINE: Duration = Duration::from_secs(2);

pub(crate) struct Bridge {
    pub(crate) net: netns::BridgeNetwork,
    pub(super) faults: LinkFaults,
}

impl Bridge {
    pub(crate) fn new(net: netns::BridgeNetwork) -> Self {
        let faults = LinkFaults::default();
        Bridge { net, faults }
    }
}

impl Network for Bridge {
    fn cut(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        Prepared::lasting(BridgeCut {
            bridge: self,
            fault,
            since: None,
        })
    }

    fn report_sends(&self, sink: EventSink) {
        self.net
            .watch_sends(move |link, bytes| sink.report_send(link, bytes));
    }

    fn shape(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        Prepared::lasting(PacketShape::new(self, fault))
    }

    fn reset(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        Prepared::instant(async move {
            let reset = |link| self.net.reset(link).map_err(at(link));
            match fault.links.iter().map(reset).sum::<Result<usize, _>>()? {
                0 => Err("there was no connection to drop".to_owned()),
                ends => Ok(Some(format!("{ends} ends of connections dropped"))),
            }
        })
    }

    fn extra_port(&self, _ports: &mut Vec<ReservedPort>) -> io::Result<u16> {
        Ok(EXTRA_PORT)
    }

    fn space(&self, node: &NodeName) -> Option<PathBuf> {
        self.net.space(node)
    }

    fn client_thread(&self, node: &NodeName) -> Option<io::Result<ClientThread>> {
        Some(self.net.client_thread(node))
    }
}

struct BridgeCut {
    bridge: Arc<Bridge>,
    fault: Arc<LinkFault>,
    /// The kernel's counters when the cut began.
    since: Option<LinkCounts>,
}

impl Injection for BridgeCut {
    /// Verified when the kernel has dropped a packet on every link, and passed none.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let (net, links) = (&self.bridge.net, &self.fault.links);
            self.bridge.faults.add(&self.fault);
            net.cut(links).await.map_err(text)?;
            let since = net.counts().await.map_err(text)?;
            let (mut probes, mut unseen) = (BTreeMap::new(), Vec::from_iter(links));
            loop {
                let numbers = try_join_all(unseen.iter().map(|link| net.probe(link))).await;
                probes.extend(numbers.map_err(text)?.into_iter().zip(unseen));
                let now = net.counts().await.map_err(text)?;
                if let Some((_, link)) = probes.iter().find(|(it, _)| net.has_heard(**it)) {
                    return Err(format!("{link} passed a packet while it was cut"));
                }
                check_silence(&since, &now, links)?;
                // Another injection may lose a probe before it reaches the cut.
                unseen = links.iter().filter(|it| dropped(&now, it) == 0).collect();
                if unseen.is_empty() {
                    break;
                }
                sleep(LOOK_INTERVAL).await;
            }
            self.since = Some(since);
            Ok(Some(format!("{} links seen to drop packets", links.len())))
        })
    }

    /// Verified when a packet has crossed each link. It heals and then fails if the cut leaked.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let (Bridge { net, faults }, links) = (&*self.bridge, &self.fault.links);
            let now = net.counts().await.map_err(text)?;
            faults.remove(&self.fault);
            // Another injection may cut some of the links too.
            let mut open = BTreeSet::from_iter(faults.open(&self.fault).into_iter().cloned());
            open.retain(|link| now.dropped.contains_key(link));
            net.join(&open).await.map_err(text)?;
            let since = self.since.take();
            try_join_all(open.iter().map(|link| passes(net, link))).await?;
            since.map_or(Ok(()), |since| check_silence(&since, &now, links))?;
            let lost: u64 = links.iter().map(|link| dropped(&now, link)).sum();
            Ok(Some(format!("{lost} packets had been dropped")))
        })
    }
}

async fn passes(net: &netns::BridgeNetwork, link: &Link) -> Result<(), String> {
    match net.passes(link, PASS_DEADLINE).await.map_err(at(link))? {
        true => Ok(()),
        false => Err(format!("{link} passes no packets after the heal")),
    }
}

fn dropped(counts: &LinkCounts, link: &Link) -> u64 {
    counts.dropped.get(link).copied().unwrap_or(0)
}

/// Fails if anything has passed on these links since.
fn check_silence(
    since: &LinkCounts,
    now: &LinkCounts,
    links: &BTreeSet<Link>,
) -> Result<(), String> {
    let leaks = |link: &&Link| since.passed.get(*link) != now.passed.get(*link);
    match links.iter().find(leaks) {
        Some(link) => Err(format!("{link} passed packets while it was cut")),
        None => Ok(()),
    }
}
