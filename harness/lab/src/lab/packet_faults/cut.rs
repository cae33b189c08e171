//! Cuts links, and verifies the cut by the packets that are dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use testimony_engine::fault::idleness::Idleness;
use testimony_engine::{BoxFuture, Link};
use tokio::time::sleep;

use super::network::{PASS_DEADLINE, PacketLinks, PacketNetwork};
use crate::lab::injection::Injection;
use crate::lab::verification::{Seen, error_text, prefix_error};
use crate::link::LinkFault;
use crate::namespaces::netns::LinkCounts;

/// How often the network is asked what it has dropped.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(super) struct PacketCut<N> {
    network: Arc<PacketLinks<N>>,
    fault: Arc<LinkFault>,
    /// Each link's counts of dropped and passed packets when the cut began.
    counts_at_cut: Option<LinkCounts>,
    idleness: Option<Idleness>,
}

impl<N> PacketCut<N> {
    pub(super) fn new(network: Arc<PacketLinks<N>>, fault: Arc<LinkFault>) -> Self {
        PacketCut {
            network,
            fault,
            counts_at_cut: None,
            idleness: None,
        }
    }
}

impl<N: PacketNetwork> Injection for PacketCut<N> {
    /// Cuts the network links, and verifies with test packets that each of them drops traffic.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let net = &self.network.net;
            let links = &self.fault.links;
            let newly_cut = self.network.faults.open(&self.fault);
            self.network.faults.add(&self.fault);
            net.cut(links).await.map_err(error_text)?;

            let mut counts_at_cut = net.counts().await.map_err(error_text)?;
            probe_until_all_drop(net, links, &counts_at_cut).await?;

            // What a link has dropped before it was first counted is this cut's doing too.
            let dropped = &mut counts_at_cut.dropped;
            dropped.retain(|link, _| !newly_cut.contains(&link));
            self.counts_at_cut = Some(counts_at_cut);
            Ok(Some(format!("{} links seen to drop packets", links.len())))
        })
    }

    /// Heals the cut, and waits until a packet has crossed each link that no other fault cuts. Then
    /// fails if a packet had passed during the cut.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let PacketLinks { net, faults } = &*self.network;
            let links = &self.fault.links;
            let now = net.counts().await.map_err(error_text)?;
            faults.remove(&self.fault);
            // Another injection may cut some of the links too.
            let mut open = BTreeSet::from_iter(faults.open(&self.fault).into_iter().cloned());
            open.retain(|link| now.dropped.contains_key(link));
            net.join(&open).await.map_err(error_text)?;

            let mut seen = Ok(None);
            if let Some(since) = self.counts_at_cut.take() {
                let lost = links.iter().map(|link| now.dropped_since(&since, link));
                let lost: u64 = lost.sum();
                let sent = now.passed.keys().map(|link| now.passed_since(&since, link));
                self.idleness = Idleness::of_cut(lost, sent.sum());
                seen = check_nothing_passed(&since, &now, links)
                    .map(|()| Some(format!("{lost} of the nodes' packets had been dropped")));
            }
            try_join_all(open.iter().map(|link| passes(net, link))).await?;
            seen
        })
    }

    fn idleness(&self) -> Option<Idleness> {
        self.idleness
    }
}

/// Sends probes over the cut links until each has dropped a packet. Fails if any passes one.
async fn probe_until_all_drop(
    net: &impl PacketNetwork,
    links: &BTreeSet<Link>,
    counts_at_cut: &LinkCounts,
) -> Result<(), String> {
    let mut link_by_probe = BTreeMap::new();
    let mut unverified: Vec<&Link> = links.iter().collect();
    loop {
        let probe_ids = try_join_all(unverified.iter().map(|link| net.probe(link))).await;
        link_by_probe.extend(probe_ids.map_err(error_text)?.into_iter().zip(unverified));

        let counts = net.counts().await.map_err(error_text)?;
        check_no_probe_arrived(net, &link_by_probe)?;
        check_nothing_passed(counts_at_cut, &counts, links)?;

        // Retry where nothing was dropped, because another fault may have lost the probe first.
        unverified = links
            .iter()
            .filter(|link| dropped(&counts, link) == 0)
            .collect();
        if unverified.is_empty() {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Fails if one of the probes has crossed its link.
fn check_no_probe_arrived(
    net: &impl PacketNetwork,
    link_by_probe: &BTreeMap<u64, &Link>,
) -> Result<(), String> {
    for (&probe, link) in link_by_probe {
        if net.has_arrived(probe) {
            return Err(format!("{link} passed a packet while it was cut"));
        }
    }
    Ok(())
}

async fn passes(net: &impl PacketNetwork, link: &Link) -> Result<(), String> {
    if net
        .passes(link, PASS_DEADLINE)
        .await
        .map_err(prefix_error(link))?
    {
        Ok(())
    } else {
        Err(format!("{link} passes no packets after the heal"))
    }
}

fn dropped(counts: &LinkCounts, link: &Link) -> u64 {
    counts.dropped.get(link).copied().unwrap_or(0)
}

/// Fails if a packet has passed one of these links between the two counts.
fn check_nothing_passed(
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
