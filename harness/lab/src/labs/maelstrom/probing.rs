//! Verifies faults of links with probes, which take the same way as the nodes' messages.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use testimony_engine::Link;
use testimony_engine::fault::links::Shape;
use tokio::time::{sleep, timeout};

use super::cluster::MaelstromLab;
use super::network::ProbeMessage;
use crate::lab::injection::ALL_CUT;
use crate::lab::verification::Seen;
use crate::link::LinkFault;

/// How long to wait for a probe that a fault may drop. On a healthy link, a message takes a few
/// milliseconds.
const WATCH: Duration = Duration::from_millis(40);
/// How many probes are sent over each lossy link at a time.
const VOLLEY: usize = 50;
/// How long to wait for a probe before sending another, since a lossy link may have made it late.
const PATIENCE: Duration = Duration::from_secs(2);
/// The probe of a throttled link has as many bytes as the link passes in this time.
const THROTTLED: Duration = Duration::from_millis(100);

impl MaelstromLab {
    /// Verified when a probe over each link is lost.
    pub(super) async fn verify_cut(&self, links: &BTreeSet<Link>) -> Seen {
        let watches = links.iter().map(|link| async move {
            let arrived = timeout(WATCH, self.network.probe(link, 1).arrival()).await;
            matches!(arrived, Ok(Some(_))).then_some(link)
        });
        let crossed = join_all(watches).await;
        match crossed.into_iter().flatten().next() {
            Some(link) => Err(format!("{link} passed a message while it was cut")),
            None => Ok(Some(format!(
                "{} of {} links probed",
                links.len(),
                links.len()
            ))),
        }
    }

    /// Verified when a probe on each open link takes at least the fault's delay.
    pub(super) async fn verify_delay(&self, fault: &LinkFault) -> Seen {
        let open = self.link_faults.open(fault).into_iter();
        let measures = open.map(|link| self.measure(fault.effect.shape, link));
        let took: Result<Vec<_>, String> = join_all(measures).await.into_iter().collect();
        match took?.into_iter().flatten().min() {
            Some(least) => Ok(Some(format!(
                "probes took {} ms or more",
                least.as_millis()
            ))),
            None => Err(ALL_CUT.to_owned()),
        }
    }

    /// How long a probe took; `None` if the link was cut by another injection meanwhile.
    async fn measure(&self, shape: Shape, link: &Link) -> Result<Option<Duration>, String> {
        let (bytes, throttled) = match shape.bytes_per_second {
            None => (1, Duration::ZERO),
            Some(rate) => {
                let millis = u64::try_from(THROTTLED.as_millis()).unwrap_or(1);
                let bytes = (rate * millis / 1_000).max(1);
                let nanos = bytes * 1_000_000_000 / rate.max(1);
                (bytes, Duration::from_nanos(nanos))
            }
        };
        let bytes = usize::try_from(bytes).map_err(|error| error.to_string())?;
        let least = shape.delay + throttled;
        let took = self.crossing(link, bytes).await;
        match took {
            Some(took) if took < least => Err(format!(
                "{link} passed {bytes} bytes in {} ms, not {} ms or more",
                took.as_millis(),
                least.as_millis()
            )),
            took => Ok(took),
        }
    }

    /// Confirms that a fault which randomly loses, delays or duplicates messages is in effect, by
    /// sending test messages (probes) until it has hit some of them.
    pub(super) async fn verify_flaws(&self, fault: &LinkFault) -> Seen {
        let expects_missing = fault.effect.resent() > 0;
        let expects_doubled = fault.effect.flaws.doubled > 0;
        if !expects_missing && !expects_doubled {
            return Err("the fault neither loses, duplicates nor delays messages".to_owned());
        }

        let mut sent = 0;
        let mut missing = 0;
        let mut doubled = 0;
        while (expects_missing && missing == 0) || (expects_doubled && doubled == 0) {
            let mut probes = self.send_probe_batch(fault)?;
            sent += probes.len();
            sleep(WATCH).await;

            for probe in &mut probes {
                match probe.arrived() {
                    0 => missing += 1,
                    1 => {}
                    _ => doubled += 1,
                }
            }
        }

        Ok(Some(format!(
            "of {sent} probes {missing} were lost or late, {doubled} doubled"
        )))
    }

    /// Sends a batch of probes over each of the fault's links that is not cut. Fails if all are.
    fn send_probe_batch(&self, fault: &LinkFault) -> Result<Vec<ProbeMessage>, String> {
        let open_links = self.link_faults.open(fault);
        if open_links.is_empty() {
            return Err(ALL_CUT.to_owned());
        }

        let mut probes = Vec::new();
        for link in open_links {
            for _ in 0..VOLLEY {
                probes.push(self.network.probe(link, 1));
            }
        }
        Ok(probes)
    }

    /// Drops the messages in flight on these links, and verifies that a probe on each was dropped
    /// too.
    pub(super) async fn reset(&self, links: &BTreeSet<Link>) -> Seen {
        let reset = |link| (link, self.network.reset(link));
        let probes: Vec<(&Link, ProbeMessage)> = links.iter().map(reset).collect();
        sleep(WATCH).await;
        for (link, mut probe) in probes {
            if probe.arrived() > 0 {
                return Err(format!(
                    "{link} delivered a message that was in flight during the reset"
                ));
            }
        }
        Ok(Some("messages in flight were lost".to_owned()))
    }

    /// Verifies a heal by a probe across each link. Skips the links that another injection cuts,
    /// and those that it throttles, where the probe would wait behind a backlog.
    pub(super) async fn verify_heal(&self, fault: &LinkFault) -> Seen {
        let is_free = |link: &&Link| self.link_faults.on(link).shape.bytes_per_second.is_none();
        let open = self.link_faults.open(fault).into_iter().filter(is_free);
        join_all(open.map(|link| self.crossing(link, 1))).await;
        Ok(None)
    }

    /// How long a message takes to cross a link; tried again if it is lost. `None` if the link is
    /// cut meanwhile.
    async fn crossing(&self, link: &Link, bytes: usize) -> Option<Duration> {
        loop {
            let took = timeout(PATIENCE, self.network.probe(link, bytes).arrival()).await;
            if let Ok(Some(took)) = took {
                return Some(took);
            }
            if self.link_faults.is_cut(link) {
                return None;
            }
            sleep(WATCH).await;
        }
    }
}
