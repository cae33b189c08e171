//! A network of proxies, one for each link. Probes through the proxies verify each fault.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use testimony_engine::fault::idleness::Idleness;
use testimony_engine::fault::links::Shape;
use testimony_engine::{BoxFuture, Link, NodeName};
use tokio::time::Instant;

use super::{CutCounts, CutWatch, Network, UsedLinks, reset_when_connected};
use crate::lab::events::EventSink;
use crate::lab::injection::{ALL_CUT, Injection, Prepared, UNSUPPORTED};
use crate::lab::verification::{Seen, error_text};
use crate::link::{Effect, LinkFault, LinkFaults, Links, Probe, Traffic};

/// How long to watch that a probe's byte does not cross a newly cut link. On a healthy link, a byte
/// takes far less.
const CUT_WATCH: Duration = Duration::from_millis(30);
/// How long a byte may take on a healed link, beyond the delay of other faults.
const PASS_DEADLINE: Duration = Duration::from_secs(2);
/// How long to wait for a probe beyond its minimum delay. By then the delay is proven.
const LATE_ENOUGH: Duration = Duration::from_secs(1);
/// The size of a probe for a throttled link, as a multiple of the bytes that the link passes at
/// once.
const THROTTLE_PIECES: u64 = 3;

type Probes = BTreeMap<Link, Probe>;

pub(crate) struct Proxies {
    pub(crate) links: Links,
    services: Vec<NodeName>,
    faults: LinkFaults,
}

impl Network for Proxies {
    fn cut(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        Prepared::lasting(ProxyCut {
            proxies: self,
            fault,
            evidence: None,
            watch: CutWatch::default(),
        })
    }

    fn cut_at_once(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        Prepared::lasting(CountedCut {
            proxies: self,
            fault,
            traffic: BTreeMap::new(),
            watch: CutWatch::default(),
        })
    }

    fn report_sends(&self, sink: EventSink) {
        self.links
            .watch_sends(move |link, bytes| sink.report_send(link, bytes));
    }

    fn shape(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        Prepared::lasting(ProxyShape {
            proxies: self,
            fault,
        })
    }

    fn reset(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        reset_when_connected(move || {
            let proxies = Arc::clone(&self);
            let fault = Arc::clone(&fault);
            async move {
                let resets = fault.links.iter().map(|link| proxies.links.reset(link));
                Ok(try_join_all(resets).await?.into_iter().sum())
            }
        })
    }

    fn shortage(&self) -> Option<std::io::Error> {
        self.links.shortage()
    }

    fn has_unused_links(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { !self.are_used(&UsedLinks::between_nodes(&self.services)) })
    }

    fn is_unused(&self) -> bool {
        !self.links.are_used()
    }
}

struct ProxyCut {
    proxies: Arc<Proxies>,
    fault: Arc<LinkFault>,
    evidence: Option<CutEvidence>,
    watch: CutWatch,
}

/// The counters and probes with which the heal verifies that the cut held, and that the links work
/// again.
#[derive(Default)]
struct CutEvidence {
    /// The nodes' traffic when the cut began.
    traffic: BTreeMap<Link, Traffic>,
    /// The probes, each with a byte waiting in its link.
    probes: Probes,
}

impl Injection for ProxyCut {
    /// Verified when no probe gets a byte across, and the nodes' own traffic has stopped.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let proxies = &self.proxies;
            let links = &self.fault.links;
            self.watch.before = Some(proxies.cut_counts(&self.fault));
            let mut probes = proxies.apply_under_probes(&self.fault).await?;
            let traffic = proxies.traffic(&self.fault)?;
            let watches = probes.iter_mut().map(|(link, probe)| crosses(link, probe));
            let crossed = join_all(watches).await.into_iter().flatten().next();
            proxies.check_nothing_passed(&traffic)?;
            if let Some(link) = crossed {
                return Err(format!("{link} passed a byte while it was cut"));
            }
            let note = format!("{} of {} links probed", probes.len(), links.len());
            self.evidence = Some(CutEvidence { traffic, probes });
            Ok(Some(note))
        })
    }

    /// Heals the cut, and waits until the probes' bytes have crossed. Then fails if any byte had
    /// passed during the cut.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let CutEvidence { traffic, probes } = self.evidence.take().unwrap_or_default();
            let waited = self.proxies.check_nothing_passed(&traffic);
            self.watch.end(self.proxies.cut_counts(&self.fault));
            self.proxies.heal(&self.fault, probes).await?;
            Ok(Some(format!("{} bytes had waited", waited?)))
        })
    }

    fn idleness(&self) -> Option<Idleness> {
        self.watch.idleness
    }
}

/// A cut that opens no probes. The proxies block at once, and the heal checks by their byte
/// counters that nothing passed.
struct CountedCut {
    proxies: Arc<Proxies>,
    fault: Arc<LinkFault>,
    /// The nodes' traffic when the cut began.
    traffic: BTreeMap<Link, Traffic>,
    watch: CutWatch,
}

impl Injection for CountedCut {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let CountedCut {
            proxies,
            fault,
            traffic,
            watch,
        } = self;
        Box::pin(async move {
            watch.before = Some(proxies.cut_counts(fault));
            proxies.set(proxies.faults.add(fault))?;
            *traffic = proxies.traffic(fault)?;
            Ok(None)
        })
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        let CountedCut {
            proxies,
            fault,
            traffic,
            watch,
        } = self;
        Box::pin(async move {
            let waited = proxies.check_nothing_passed(&std::mem::take(traffic));
            watch.end(proxies.cut_counts(fault));
            proxies.set(proxies.faults.remove(fault))?;
            Ok(Some(format!("{} bytes had waited", waited?)))
        })
    }

    fn idleness(&self) -> Option<Idleness> {
        self.watch.idleness
    }
}

struct ProxyShape {
    proxies: Arc<Proxies>,
    fault: Arc<LinkFault>,
}

impl Injection for ProxyShape {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let ProxyShape { proxies, fault } = &*self;
        Box::pin(async move {
            let Effect { shape, damaged, .. } = fault.effect;
            if damaged > 0 || shape == Shape::default() {
                return Err(UNSUPPORTED.to_owned());
            }
            proxies.check_used(fault)?;
            let probes = proxies.apply_under_probes(fault).await?;
            if probes.is_empty() {
                Err(ALL_CUT.to_owned())
            } else {
                proxies.verify_delay(shape, probes).await
            }
        })
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(self.proxies.heal(&self.fault, Probes::new()))
    }
}

impl Proxies {
    pub(crate) fn new(links: Links, services: Vec<NodeName>) -> Self {
        let faults = LinkFaults::default();
        Proxies {
            links,
            services,
            faults,
        }
    }

    fn check_used(&self, fault: &LinkFault) -> Result<(), String> {
        let needed = UsedLinks::of(fault, &self.services);
        if self.are_used(&needed) {
            Ok(())
        } else {
            Err(needed.complaint())
        }
    }

    fn cut_counts(&self, fault: &LinkFault) -> CutCounts {
        CutCounts {
            held: self.links.holds(&fault.links),
            sent: self.links.uses(),
        }
    }

    fn are_used(&self, needed: &UsedLinks<'_>) -> bool {
        let links = self.links.names().filter(|link| needed.contains(link));
        let mut traffic = links.flat_map(|link| self.links.traffic(link));
        traffic.any(|traffic| traffic.connections > 0)
    }

    /// Opens a probe on each link that is not cut, and then lets the fault begin.
    async fn apply_under_probes(&self, fault: &Arc<LinkFault>) -> Result<Probes, String> {
        let opened = try_join_all(fault.links.iter().map(|link| self.links.probe(link))).await;
        let opened = opened.map_err(|error| format!("no probe: {error}"))?;
        self.set(self.faults.add(fault))?;
        let probes = fault.links.iter().cloned().zip(opened);
        Ok(probes
            .filter_map(|(link, probe)| Some((link, probe?)))
            .collect())
    }

    /// Verified when a byte has crossed each link that no other fault cuts.
    async fn heal(&self, fault: &Arc<LinkFault>, mut waiting: Probes) -> Seen {
        self.set(self.faults.remove(fault))?;
        let open = self.faults.open(fault).into_iter();
        let passes = Vec::from_iter(open.map(|link| self.passes(link, waiting.remove(link))));
        try_join_all(passes).await.map(|_| None)
    }

    fn traffic(&self, fault: &LinkFault) -> Result<BTreeMap<Link, Traffic>, String> {
        let of = |link: &Link| Ok((link.clone(), self.links.traffic(link).map_err(error_text)?));
        fault.links.iter().map(of).collect()
    }

    fn set(&self, effects: Vec<(Link, Effect)>) -> Result<(), String> {
        let set = |(link, effect): (Link, Effect)| self.links.set(&link, effect.shape);
        effects.into_iter().try_for_each(set).map_err(error_text)
    }

    /// Sends bytes through each probe, and fails if they arrive sooner than the fault's delay and
    /// rate allow.
    async fn verify_delay(&self, shape: Shape, probes: Probes) -> Seen {
        let bytes = shape.piece().map_or(1, |piece| piece * THROTTLE_PIECES);
        let bytes = usize::try_from(bytes).map_err(error_text)?;
        let least = shape.time_min(bytes);
        let measures = probes.into_iter().map(|(link, mut probe)| async move {
            let since = Instant::now();
            probe.send(bytes).await.map_err(error_text)?;
            let what = match probe.hear(bytes, least + LATE_ENOUGH).await {
                Some(_) => "let pass",
                None => "could not be measured by",
            };
            let took = since.elapsed().as_millis();
            let least = least.as_millis();
            if took < least {
                return Err(format!(
                    "{link} {what} {bytes} bytes in {took} ms, not {least} ms or more"
                ));
            }
            // Ignore the measured time if another injection has cut the link meanwhile.
            Ok((!self.faults.is_cut(&link)).then_some(took))
        });
        match try_join_all(measures).await?.into_iter().flatten().min() {
            Some(took) => Ok(Some(format!("probes took {took} ms or more"))),
            None => Err("no probe came through within the deadline".to_owned()),
        }
    }

    /// Waits until the waiting byte or a new one crosses the link, unless another fault cuts it.
    async fn passes(&self, link: &Link, mut probe: Option<Probe>) -> Result<(), String> {
        if probe.is_none() {
            probe = self.links.probe(link).await.map_err(error_text)?;
            if let Some(probe) = &mut probe {
                probe.send(1).await.map_err(error_text)?;
            }
        }
        let left = self.faults.on(link).shape;
        let problem = match &mut probe {
            None => "accepts no connections",
            Some(probe) => match probe
                .hear(1, PASS_DEADLINE + left.delay + left.jitter)
                .await
            {
                Some(_) => return Ok(()),
                None => "passes no bytes",
            },
        };
        if self.faults.is_cut(link) {
            Ok(())
        } else {
            Err(format!("{link} {problem} after the heal"))
        }
    }

    /// Fails if a byte has crossed a link after the counts in `since`. Returns how many bytes wait.
    fn check_nothing_passed(&self, since: &BTreeMap<Link, Traffic>) -> Result<u64, String> {
        let mut waiting = 0;
        for (link, then) in since {
            let now = self.links.traffic(link).map_err(error_text)?;
            let passed = now.passed_bytes - then.passed_bytes;
            if passed > 0 {
                return Err(format!("{link} passed {passed} bytes while it was cut"));
            }
            waiting += now.arrived_bytes - then.arrived_bytes;
        }
        Ok(waiting)
    }
}

/// Sends a byte through the probe, and returns the link if the byte arrives within `CUT_WATCH`.
async fn crosses(link: &Link, probe: &mut Probe) -> Option<Link> {
    probe.send(1).await.ok()?;
    probe.hear(1, CUT_WATCH).await.map(|_| link.clone())
}
