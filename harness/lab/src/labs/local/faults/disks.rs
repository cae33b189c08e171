//! Faults of disks: saves that are late or fail, disks that are full or cannot be written.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use testimony_engine::{Action, NodeName};
use tokio::time::{Instant, sleep, timeout};

use super::Faults;
use super::processes::answers;
use crate::lab::verification::{Seen, all};
use crate::labs::local::cluster::LocalCluster;
use crate::namespaces::disks::{SaveCounts, Saves, SmallDisk, Supervisor};

const LOOK_INTERVAL: Duration = Duration::from_millis(5);
/// So long is waited for a node to end that could not save.
const END_WATCH: Duration = Duration::from_millis(500);
/// So long is waited for a save.
const SAVE_WATCH: Duration = Duration::from_millis(500);
/// A node that has outlived a fault of its disk answers within this time, or it is restarted.
const PATIENCE: Duration = Duration::from_secs(1);

/// Seen in effect when a save of every node is late. A node that saves nothing has no slow disk.
pub(super) async fn slow(site: &LocalCluster, nodes: &BTreeSet<NodeName>, delay: Duration) -> Seen {
    decide(site, nodes, Saves::Late(delay), |counts| counts.delayed).await?;
    Ok(Some("a save was delayed on every node".to_owned()))
}

/// Seen when the next save of every node is not late; a node that saves nothing for a while has
/// none that could be.
pub(super) async fn hasten(site: &LocalCluster, nodes: &BTreeSet<NodeName>) -> Seen {
    all(nodes, |node| async move {
        let supervisor = supervisor(site, node)?;
        supervisor.decide(node, Saves::AsUsual);
        let before = supervisor.counts(node);
        let deadline = Instant::now() + SAVE_WATCH;
        while supervisor.counts(node).asked == before.asked && Instant::now() < deadline {
            sleep(LOOK_INTERVAL).await;
        }
        match supervisor.counts(node).delayed - before.delayed {
            0 => Ok(()),
            count => Err(format!(
                "{count} saves of {node} were delayed after the heal"
            )),
        }
    })
    .await
}

/// Seen in effect when a save of every node has failed.
pub(super) async fn fail(site: &LocalCluster, nodes: &BTreeSet<NodeName>) -> Seen {
    nodes.iter().for_each(|node| site.nodes.let_end(node, true));
    decide(site, nodes, Saves::Fail, |counts| counts.failed).await?;
    let deadline = Instant::now() + END_WATCH;
    let goes_on = || nodes.iter().filter(|node| site.nodes.is_running(node));
    while goes_on().next().is_some() && Instant::now() < deadline {
        sleep(LOOK_INTERVAL).await;
    }
    let said = match goes_on().count() {
        0 => "a save failed on every node, and the nodes exited".to_owned(),
        count => format!(
            "a save failed on every node; {count} of {} kept running",
            nodes.len()
        ),
    };
    Ok(Some(said))
}

/// Seen in effect when nothing can be written to the disks, since they are full.
pub(super) async fn fill(site: &LocalCluster, nodes: &BTreeSet<NodeName>) -> Seen {
    let mut notes = Vec::new();
    for node in nodes {
        site.nodes.let_end(node, true);
        let used = disk(site, node)?.fill();
        let used = used.map_err(|error| format!("{node}: {error}"))?;
        notes.push(format!("{node} has no room beyond {} KiB", used / 1_024));
    }
    Ok(Some(notes.join(", ")))
}

impl Faults {
    /// Seen in effect when nothing can be written to the disks, since they can only be read. The
    /// kernel does not take a file away from who writes to it, so the nodes are killed first.
    pub(super) async fn lock_disks(&self, nodes: &BTreeSet<NodeName>) -> Seen {
        let site = &*self.site;
        all(nodes, |node| async move {
            site.nodes.let_end(node, true);
            let said = |error: std::io::Error| format!("{node}: {error}");
            if site.nodes.is_running(node) {
                site.nodes.kill(node).await.map_err(said)?;
            }
            // A real remount syncs too.
            site.equipment.settle(node).map_err(said)?;
            disk(site, node)?.lock().map_err(said)?;
            // What becomes of it now is its own business.
            site.nodes.start(node).await.map_err(said)?;
            let _ = self.skew_again(node).await;
            Ok(())
        })
        .await
    }

    /// Seen when something can be written to the disks again, and every node answers. Tells what
    /// became of the nodes meanwhile.
    pub(super) async fn mend_disks(
        &self,
        injection: u64,
        action: &Action,
        nodes: &BTreeSet<NodeName>,
    ) -> Seen {
        all(nodes, |node| self.mend_disk(injection, action, node)).await?;
        let active = self.active();
        let fates = active.get(&injection).map(|active| active.fates.iter());
        let fates = fates.into_iter().flatten();
        let notes: Vec<_> = fates.map(|(node, fate)| format!("{node} {fate}")).collect();
        Ok(Some(notes.join(", ")))
    }

    /// Who has ended is restarted, and also who does not answer: a program may wait for ever. That
    /// happens once, since a program that takes long to begin must not be killed when the heal is
    /// tried again.
    async fn mend_disk(
        &self,
        injection: u64,
        action: &Action,
        node: &NodeName,
    ) -> Result<(), String> {
        let site = &*self.site;
        let said = |error: std::io::Error| format!("{node}: {error}");
        match action {
            Action::FillDisk { .. } => disk(site, node)?.make_room().map_err(said)?,
            Action::LockDisk { .. } => disk(site, node)?.unlock().map_err(said)?,
            _ => supervisor(site, node)?.decide(node, Saves::AsUsual),
        }
        if !self.has_fate(injection, node) {
            let complained = self.has_complained(injection, action, node);
            let fate = outlived(site, node).await.map_err(said)?;
            let fate = match complained {
                true => format!("logged the disk error, and {fate}"),
                false => fate.to_owned(),
            };
            if let Some(active) = self.active().get_mut(&injection) {
                active.fates.insert(node.clone(), fate);
            }
        }
        self.start(node).await?;
        answers(site, node).await?;
        site.nodes.let_end(node, false);
        Ok(())
    }

    fn has_fate(&self, injection: u64, node: &NodeName) -> bool {
        let active = self.active();
        let active = active.get(&injection);
        active.is_some_and(|active| active.fates.contains_key(node))
    }

    /// Whether a node has said meanwhile that its disk is as it is. The lab sees that it cannot
    /// write itself; whether a node has tried, only the node can tell.
    fn has_complained(&self, injection: u64, action: &Action, node: &NodeName) -> bool {
        let active = self.active();
        let before = active.get(&injection).map(|active| &active.complaints);
        let before = before.and_then(|before| before.get(node));
        before.is_some_and(|before| complaints(&self.site, action).get(node) > Some(before))
    }
}

/// What became of a node whose disk is mended. One that does not answer is killed.
async fn outlived(site: &LocalCluster, node: &NodeName) -> std::io::Result<&'static str> {
    if !site.nodes.is_running(node) {
        return Ok("ended");
    }
    if let Ok(Ok(())) = timeout(PATIENCE, answers(site, node)).await {
        return Ok("went on");
    }
    if site.nodes.is_running(node) {
        site.nodes.kill(node).await?;
    }
    Ok("stopped answering")
}

/// How often each node has written what the system says of such a disk. Nothing for other faults.
pub(super) fn complaints(site: &LocalCluster, action: &Action) -> BTreeMap<NodeName, usize> {
    let (words, nodes) = match action {
        Action::FillDisk { nodes } => ("no space left on device", nodes),
        Action::LockDisk { nodes } => ("read-only file system", nodes),
        _ => return BTreeMap::new(),
    };
    let count = |node: &NodeName| (node.clone(), site.nodes.lines_with(node, words));
    nodes.iter().map(count).collect()
}

/// Decides so on the nodes' saves, and waits until one of every node has met that.
async fn decide(
    site: &LocalCluster,
    nodes: &BTreeSet<NodeName>,
    saves: Saves,
    met: fn(SaveCounts) -> u64,
) -> Seen {
    all(nodes, |node| async move {
        let supervisor = supervisor(site, node)?;
        let before = met(supervisor.counts(node));
        supervisor.decide(node, saves);
        // The caller has a deadline.
        while met(supervisor.counts(node)) == before {
            sleep(LOOK_INTERVAL).await;
        }
        Ok(())
    })
    .await
}

pub(super) fn supervisor(
    site: &LocalCluster,
    node: &NodeName,
) -> Result<std::sync::Arc<Supervisor>, String> {
    let found = site
        .equipment
        .supervisor(node)
        .map(|(supervisor, _)| supervisor);
    found.ok_or_else(|| format!("the lab does not intercept the saves of {node}"))
}

fn disk<'a>(site: &'a LocalCluster, node: &NodeName) -> Result<&'a SmallDisk, String> {
    let found = site.equipment.disk(node);
    found.ok_or_else(|| format!("{node} has no disk of its own"))
}
