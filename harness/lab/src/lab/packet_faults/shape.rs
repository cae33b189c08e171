//! Faults of single packets: they are late, lost, doubled, damaged or throttled.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use testimony_engine::{BoxFuture, Link};
use tokio::time::{Instant, sleep};

use super::network::{PASS_DEADLINE, PacketLinks, PacketNetwork};
use crate::lab::injection::{ALL_CUT, Injection};
use crate::lab::verification::{Seen, error_text, prefix_error};
use crate::link::{Effect, LinkFault};
use crate::namespaces::packets::{Counts as Treated, Treatment, wait_max};

/// How often the lab looks whether a packet has arrived.
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// How many probes are sent in one batch.
const PROBES_PER_BATCH: usize = 20;
/// How long the frame of a probe is: Ethernet, IP, UDP, and a number.
const PROBE_BYTES: u64 = 14 + 20 + 8 + 8;
/// How long to wait for a probe that may be lost, before the next batch is sent.
const PROBE_INTERVAL: Duration = Duration::from_millis(10);
/// The extra delay that a busy machine may add to a probe.
const LATE_SLACK: Duration = Duration::from_millis(250);

/// A fault that the lab's packet switch applies.
pub(super) struct PacketShape<N> {
    network: Arc<PacketLinks<N>>,
    fault: Arc<LinkFault>,
    /// The switch's counters when the fault began.
    before: BTreeMap<Link, Treated>,
}

impl<N: PacketNetwork> Injection for PacketShape<N> {
    /// Verified when the switch has applied each part of the fault to a packet of every link, and
    /// no probe arrived too early. A link that is cut meanwhile is skipped.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            self.before = self.counts().await?;
            self.set(self.network.faults.add(&self.fault))?;
            let open = self.network.faults.open(&self.fault);
            if open.is_empty() {
                return Err(ALL_CUT.to_owned());
            }
            try_join_all(open.iter().map(|link| self.verify_fault(link))).await?;
            let open = open.len();
            let all = self.fault.links.len();
            let done = describe_counts(&self.before, &self.counts().await?);
            Ok(Some(format!("{open} of {all} links: {done}")))
        })
    }

    /// Verified when a packet has crossed each link, disturbed only by other faults.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            self.set(self.network.faults.remove(&self.fault))?;
            let now = self.counts().await?;
            let before = std::mem::take(&mut self.before);
            let open = self.network.faults.open(&self.fault);
            try_join_all(open.iter().map(|link| self.verify_heal(link))).await?;
            Ok((!before.is_empty()).then(|| describe_counts(&before, &now)))
        })
    }
}

impl<N: PacketNetwork> PacketShape<N> {
    pub(super) fn new(network: Arc<PacketLinks<N>>, fault: Arc<LinkFault>) -> Self {
        PacketShape {
            network,
            fault,
            before: BTreeMap::new(),
        }
    }

    /// Sends test packets until the link's counters show every effect of the fault, such as delay
    /// or loss. Fails if a packet arrives sooner than the fault allows.
    async fn verify_fault(&self, link: &Link) -> Result<(), String> {
        let PacketLinks { net, faults } = &*self.network;
        let expected = treatment(self.fault.effect);
        let counts_before = self.before[link];
        let min_delay = min_delay(expected);

        loop {
            let delay = self.measure_delay(link, probe_timeout(expected)).await?;
            if let Some(delay) = delay {
                check_min_delay(link, delay, min_delay)?;
            }

            let counts_now = net.treated(link).await.map_err(prefix_error(link))?;
            let is_delay_verified = delay.is_some() || min_delay.is_zero();
            if is_delay_verified && has_taken_effect(expected, counts_before, counts_now) {
                return Ok(());
            }
            // Stop if another fault has cut the link, because no packet can cross it any more.
            if faults.is_cut(link) {
                return Ok(());
            }
        }
    }

    /// Sends a batch of probes, and measures how long the last takes to arrive. Returns `None` if
    /// it is still missing after `timeout`.
    async fn measure_delay(
        &self,
        link: &Link,
        timeout: Duration,
    ) -> Result<Option<Duration>, String> {
        let net = &self.network.net;
        let sent_at = Instant::now();
        for _ in 1..PROBES_PER_BATCH {
            net.probe(link).await.map_err(prefix_error(link))?;
        }
        let last_probe = net.probe(link).await.map_err(prefix_error(link))?;

        while !net.has_arrived(last_probe) && sent_at.elapsed() < timeout {
            sleep(POLL_INTERVAL).await;
        }
        let delay = sent_at.elapsed();
        Ok(net.has_arrived(last_probe).then_some(delay))
    }

    async fn verify_heal(&self, link: &Link) -> Result<(), String> {
        let PacketLinks { net, faults } = &*self.network;
        let left = treatment(faults.on(link));
        let before = net.treated(link).await.map_err(prefix_error(link))?;
        let deadline = PASS_DEADLINE + left.delay + left.jitter + left.flaws.lateness;
        let passes = net
            .passes(link, deadline)
            .await
            .map_err(prefix_error(link))?;
        if !passes && !faults.is_cut(link) {
            return Err(format!("{link} passes no packets after the heal"));
        }
        let now = net.treated(link).await.map_err(prefix_error(link))?;
        // Another fault may have begun meanwhile.
        let is_healthy = [left, treatment(faults.on(link))] == [Treatment::default(); 2];
        if is_healthy && fault_counts(now) != fault_counts(before) {
            return Err(format!("{link} still disturbs packets after the heal"));
        }
        Ok(())
    }

    fn set(&self, effects: Vec<(Link, Effect)>) -> Result<(), String> {
        let set = |(link, effect)| self.network.net.treat(&link, treatment(effect));
        effects.into_iter().try_for_each(set).map_err(error_text)
    }

    async fn counts(&self) -> Result<BTreeMap<Link, Treated>, String> {
        let net = &self.network.net;
        let links = &self.fault.links;
        let counts = try_join_all(links.iter().map(|link| net.treated(link))).await;
        Ok(links
            .iter()
            .cloned()
            .zip(counts.map_err(error_text)?)
            .collect())
    }
}

/// How long to wait for a batch of probes before the next is sent.
fn probe_timeout(expected: Treatment) -> Duration {
    let min_delay = min_delay(expected);
    // Wait for probes that should be late, but soon resend those that may be lost.
    let slack = if min_delay.is_zero() {
        PROBE_INTERVAL
    } else {
        LATE_SLACK
    };
    // More probes while these wait would do nothing but fill the queue of a slow link.
    let max_queue_time = expected.bytes_per_second.map_or(Duration::ZERO, wait_max);
    min_delay + expected.jitter + slack + max_queue_time
}

/// Fails if packets have crossed the link faster than its fault allows.
fn check_min_delay(link: &Link, delay: Duration, min_delay: Duration) -> Result<(), String> {
    if delay < min_delay {
        return Err(format!(
            "{link} passed packets in {} ms, not {}",
            delay.as_millis(),
            min_delay.as_millis()
        ));
    }
    Ok(())
}

fn treatment(effect: Effect) -> Treatment {
    Treatment {
        delay: effect.shape.delay,
        jitter: effect.shape.jitter,
        bytes_per_second: effect.shape.bytes_per_second,
        flaws: effect.flaws,
        damaged: effect.damaged,
    }
}

/// The least time that the last probe of a batch takes under the `wanted` delay and rate limit.
fn min_delay(wanted: Treatment) -> Duration {
    let passing = wanted.bytes_per_second.map_or(Duration::ZERO, |rate| {
        Duration::from_millis(PROBES_PER_BATCH as u64 * PROBE_BYTES * 1_000 / rate.max(1))
    });
    wanted.delay + passing
}

/// Whether each part of the `wanted` fault has hit a packet between the two counts.
fn has_taken_effect(wanted: Treatment, before: Treated, now: Treated) -> bool {
    let slows = wanted.delay + wanted.jitter > Duration::ZERO || wanted.bytes_per_second.is_some();
    let late = wanted.flaws.late > 0 && wanted.flaws.lateness > Duration::ZERO;
    let met = [
        (slows, now.delayed > before.delayed),
        (wanted.flaws.lost > 0, now.lost > before.lost),
        (wanted.flaws.doubled > 0, now.doubled > before.doubled),
        (late, now.late > before.late),
        (wanted.damaged > 0, now.damaged > before.damaged),
    ];
    met.iter().any(|(wanted, _)| *wanted) && met.iter().all(|(wanted, met)| !wanted || *met)
}

/// The counts without `came`, the total of all packets, which also grows on a healthy link.
fn fault_counts(counts: Treated) -> Treated {
    Treated { came: 0, ..counts }
}

/// Describes how packets were treated between two counts.
fn describe_counts(before: &BTreeMap<Link, Treated>, now: &BTreeMap<Link, Treated>) -> String {
    let sum = |of: fn(&Treated) -> u64| -> u64 {
        let then = |link| before.get(link).map_or(0, of);
        now.iter()
            .map(|(link, counts)| of(counts).saturating_sub(then(link)))
            .sum()
    };
    let done = [
        (sum(|counts| counts.delayed), "delayed"),
        (sum(|counts| counts.lost), "lost"),
        (sum(|counts| counts.doubled), "doubled"),
        (sum(|counts| counts.late), "overtaken"),
        (sum(|counts| counts.damaged), "damaged"),
        (sum(|counts| counts.overflowed), "lost in a full queue"),
    ];
    let done = done.iter().filter(|(count, _)| *count > 0);
    let done: Vec<String> = done
        .map(|(count, word)| format!("{count} {word}"))
        .collect();
    format!(
        "of {} packets {}",
        sum(|counts| counts.came),
        done.join(", ")
    )
}
