//! Injects and heals faults, and verifies both.

mod clocks;
mod disks;
mod members;
mod network;
mod packets;
mod power;
mod processes;
mod quality;
mod starvation;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use testimony_engine::{Action, Link, NodeName};
use tokio::sync::{Mutex as Turn, OwnedMutexGuard};

use super::cluster::{LocalCluster, Wires};
use crate::link::{Links, Shape, losses, shape};
use crate::namespaces::clocks::Skew;

use crate::lab::verification::{Seen, VerifyTimeout, within};
use crate::namespaces::netns::Counts;
use crate::namespaces::packets::Counts as Treated;
use network::Evidence;
pub(crate) use power::Power;
use starvation::Starver;

/// Everything that is broken at present, and how to mend it.
pub(crate) struct Faults {
    site: Arc<LocalCluster>,
    pub(super) verify_timeout: VerifyTimeout,
    /// Injections that are in effect, or may be in part.
    active: Mutex<BTreeMap<u64, Active>>,
    /// Clocks that are wrong, also those of nodes that do not run at the moment.
    skews: Mutex<BTreeMap<NodeName, Skew>>,
    /// Whose it is to stop and continue the processes of a node: one at a time.
    turns: BTreeMap<NodeName, Arc<Turn<()>>>,
    power: Option<Arc<Power>>,
}

/// Told of an action that no plan for this lab has.
const IMPOSSIBLE: &str = "this lab does not support the fault";

#[derive(Debug)]
struct Active {
    action: Action,
    /// It is being healed, and makes nothing of any link any more.
    has_left_links: bool,
    /// What was noted at the start of a cut, to be compared at its end.
    evidence: Option<Evidence>,
    /// The same of a cut in the bridge.
    counts: Option<Counts>,
    /// What had been done to packets before it began.
    treated: BTreeMap<Link, Treated>,
    /// What keeps nodes from running.
    starvers: Vec<Starver>,
    /// How often each node had complained of its disk before it began.
    complaints: BTreeMap<NodeName, usize>,
    /// What became of nodes whose disk was mended.
    fates: BTreeMap<NodeName, String>,
}

impl Faults {
    pub(crate) fn new(site: Arc<LocalCluster>, verify_timeout: Duration) -> Self {
        let names = site.nodes.names();
        let turns = names.map(|name| (name.clone(), Arc::default())).collect();
        Faults {
            site,
            verify_timeout: VerifyTimeout::new(verify_timeout),
            active: Mutex::new(BTreeMap::new()),
            skews: Mutex::default(),
            turns,
            power: None,
        }
    }

    /// Does the action and sees that it took effect. Whatever the result, parts of it may have been
    /// done until [`heal`](Self::heal) succeeds; an instant action has nothing to heal.
    pub(crate) async fn inject(&self, injection: u64, action: &Action) -> Seen {
        within(
            self.verify_timeout.get(),
            "to verify the fault",
            self.begin(injection, action),
        )
        .await
    }

    /// Undoes what the injection did, and sees that it is undone. May be repeated after a failure.
    pub(crate) async fn heal(&self, injection: u64) -> Seen {
        let Some(action) = self
            .active()
            .get(&injection)
            .map(|active| active.action.clone())
        else {
            return Ok(None);
        };
        let seen = within(
            self.verify_timeout.get(),
            "to verify the heal",
            self.end(injection, &action),
        )
        .await;
        if seen.is_ok() {
            self.active().remove(&injection);
        }
        seen
    }

    async fn begin(&self, injection: u64, action: &Action) -> Seen {
        if !action.is_instant() && !matches!(action, Action::Cut { .. }) {
            self.activate(injection, action, None);
        }
        let site = &*self.site;
        match action {
            Action::Kill { nodes } => processes::kill(site, nodes).await,
            Action::Upgrade { nodes } => {
                nodes.iter().for_each(|node| site.target.upgrade(node));
                processes::kill(site, nodes).await
            }
            Action::Pause { nodes } => self.pause(nodes).await,
            Action::Starve { nodes, percent } => self.starve(injection, nodes, *percent).await,
            Action::Remove { node } => members::remove(site, node).await,
            Action::Transfer { to } => members::transfer(site, to).await,
            Action::Snapshot { node } => members::snapshot(site, node).await,
            Action::Skew {
                nodes,
                jump_ms,
                drift_ppm,
            } => self.skew(nodes, Skew::from_now(*jump_ms, *drift_ppm)).await,
            Action::SlowDisk { nodes, delay } => disks::slow(site, nodes, *delay).await,
            Action::FailDisk { nodes } => disks::fail(site, nodes).await,
            Action::FillDisk { nodes } => disks::fill(site, nodes).await,
            Action::LockDisk { nodes } => self.lock_disks(nodes).await,
            Action::PowerLoss {
                nodes,
                written_back,
            } => self.cut_power(injection, nodes, *written_back).await,
            Action::Wipe { .. }
            | Action::Replace { .. }
            | Action::Lie { .. }
            | Action::Ambush { .. }
            | Action::Command { .. } => Err(IMPOSSIBLE.to_owned()),
            Action::Cut { links }
            | Action::Slow { links, .. }
            | Action::Throttle { links, .. }
            | Action::Lossy { links, .. }
            | Action::Corrupt { links, .. }
            | Action::Reset { links } => self.begin_on_links(injection, action, links).await,
        }
    }

    async fn begin_on_links(
        &self,
        injection: u64,
        action: &Action,
        links: &BTreeSet<Link>,
    ) -> Seen {
        match (&self.site.wires, action) {
            (Wires::Proxies(proxies), Action::Cut { .. }) => {
                self.cut(proxies, injection, action, links).await
            }
            (Wires::Bridge(network), Action::Cut { .. }) => {
                self.block(network, injection, action, links).await
            }
            (Wires::Proxies(proxies), Action::Reset { .. }) => network::reset(proxies, links).await,
            (Wires::Bridge(network), Action::Reset { .. }) => packets::reset(network, links),
            (Wires::Proxies(proxies), Action::Slow { .. } | Action::Throttle { .. }) => {
                self.slow(proxies, action, links).await
            }
            (Wires::Proxies(proxies), Action::Lossy { .. }) => {
                self.lose(proxies, action, links).await
            }
            (Wires::Proxies(_), _) => Err(IMPOSSIBLE.to_owned()),
            (Wires::Bridge(network), _) => self.treat(network, injection, action, links).await,
        }
    }

    async fn end(&self, injection: u64, action: &Action) -> Seen {
        let site = &*self.site;
        match action {
            Action::Cut { links } => match &site.wires {
                Wires::Proxies(proxies) => self.join(proxies, injection, links).await,
                Wires::Bridge(network) => self.unblock(network, injection, links).await,
            },
            Action::Slow { links, .. }
            | Action::Throttle { links, .. }
            | Action::Lossy { links, .. }
            | Action::Corrupt { links, .. } => match &site.wires {
                Wires::Proxies(proxies) => self.hasten(proxies, injection, links).await,
                Wires::Bridge(network) => self.let_be(network, injection, links).await,
            },
            Action::Kill { nodes } | Action::Upgrade { nodes } => self.restart(nodes).await,
            Action::PowerLoss { nodes, .. } => self.restore_power(nodes).await,
            Action::Pause { nodes } => self.resume(nodes).await,
            Action::Starve { nodes, .. } => self.feed(injection, nodes).await,
            Action::Remove { node } => self.readmit(node).await,
            Action::Skew { nodes, .. } => self.set_right(nodes).await,
            Action::SlowDisk { nodes, .. } => disks::hasten(site, nodes).await,
            Action::FailDisk { nodes }
            | Action::FillDisk { nodes }
            | Action::LockDisk { nodes } => self.mend_disks(injection, action, nodes).await,
            _ => Ok(None),
        }
    }

    /// Waits until nobody else stops or continues the processes of a node.
    async fn turn(&self, node: &NodeName) -> Option<OwnedMutexGuard<()>> {
        Some(Arc::clone(self.turns.get(node)?).lock_owned().await)
    }

    fn activate(&self, injection: u64, action: &Action, evidence: Option<Evidence>) {
        self.active().insert(
            injection,
            Active {
                action: action.clone(),
                has_left_links: false,
                evidence,
                counts: None,
                treated: BTreeMap::new(),
                starvers: Vec::new(),
                complaints: disks::complaints(&self.site, action),
                fates: BTreeMap::new(),
            },
        );
    }

    /// From now on the injection makes nothing of any link. Said before its links are mended: of
    /// two that are healed at the same time, each would otherwise put back what the other did.
    fn leave_links(&self, injection: u64) {
        if let Some(active) = self.active().get_mut(&injection) {
            active.has_left_links = true;
        }
    }

    /// What all active injections make of a link.
    fn shape_of(&self, link: &Link) -> Shape {
        composed(&self.active(), link)
    }

    /// Gives the links the shape that all active injections make of them.
    fn reshape(&self, proxies: &Links, links: &BTreeSet<Link>) -> Result<(), String> {
        // Held throughout, so that the shape which is set last is that of the latest injections.
        let active = self.active();
        for link in links {
            let shape = composed(&active, link);
            proxies.set(link, shape).map_err(|e| e.to_string())?;
            let on_links = active.values().filter(|active| !active.has_left_links);
            let lost = on_links.map(|active| losses(&active.action, link)).max();
            proxies
                .lose(link, lost.unwrap_or(0))
                .map_err(|e| e.to_string())?;
        }
        Ok(())
    }

    fn active(&self) -> MutexGuard<'_, BTreeMap<u64, Active>> {
        self.active.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn composed(active: &BTreeMap<u64, Active>, link: &Link) -> Shape {
    let on_links = active.values().filter(|active| !active.has_left_links);
    let shapes = on_links.map(|active| shape(&active.action, link));
    shapes.fold(Shape::default(), Shape::with)
}

#[cfg(test)]
mod tests;
