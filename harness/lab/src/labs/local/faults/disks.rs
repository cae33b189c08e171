//! Faults of disks: syncs are slow or fail, writes fail, or the disk is full or read-only.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use testimony_engine::finding::Occasion;
use testimony_engine::number::counted;
use testimony_engine::{BoxFuture, FailingWrites, NodeName};
use tokio::time::{Instant, sleep, timeout};

use super::processes::NodeGroup;
use crate::lab::injection::Injection;
use crate::lab::sighting::Sighting;
use crate::lab::verification::{Seen, all, prefix_error};
use crate::labs::local::cluster::LocalCluster;
use crate::labs::local::nodes::Handling;
use crate::namespaces::disks::{SaveCounts, Saves, SmallDisk, Supervisor, WriteCounts, Writes};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long a node whose disk call has failed is watched for its exit.
const END_WATCH: Duration = Duration::from_millis(500);
/// How long a node gets to acknowledge an update whose write has failed.
const ANSWER_WATCH: Duration = Duration::from_millis(20);
/// How long a heal waits for the next sync or write.
const SAVE_WATCH: Duration = Duration::from_millis(500);
/// A node that has outlived a fault of its disk answers within this time, or it is restarted.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Every sync of the nodes takes longer by `delay`.
pub(super) struct SlowDisk {
    pub(super) group: NodeGroup,
    pub(super) delay: Duration,
}

impl Injection for SlowDisk {
    /// Verified when a sync of every node was delayed. A node that never syncs has no slow disk.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            decide(&self.group, Saves::Late(self.delay), |counts| {
                counts.delayed
            })
            .await?;
            Ok(Some("a save was delayed on every node".to_owned()))
        })
    }

    /// Verified when the next sync of every node is not delayed, or none comes for a while.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        let NodeGroup { local, nodes } = &self.group;
        Box::pin(all(nodes, move |node| async move {
            let supervisor = supervisor(local, node)?;
            supervisor.decide(node, Saves::AsUsual);
            let before = supervisor.counts(node);
            let deadline = Instant::now() + SAVE_WATCH;
            while supervisor.counts(node).asked == before.asked && Instant::now() < deadline {
                sleep(POLL_INTERVAL).await;
            }
            match supervisor.counts(node).delayed - before.delayed {
                0 => Ok(()),
                count => Err(format!(
                    "{count} saves of {node} were delayed after the heal"
                )),
            }
        }))
    }
}

/// Why a disk takes no writes.
#[derive(Clone, Copy)]
pub(super) enum DiskError {
    Failing,
    FailingOnce,
    Writes(FailingWrites),
    Full,
    ReadOnly,
}

/// The nodes cannot write to their disks, and may exit because of it.
pub(super) struct BrokenDisk {
    group: NodeGroup,
    error: DiskError,
    nodes: BTreeMap<NodeName, AffectedNode>,
}

struct AffectedNode {
    /// How often the node had logged the disk error before the fault.
    errors_before_fault: usize,
    /// What became of the node's writes during the fault. The first heal sets it.
    writes: OnceLock<WriteCounts>,
    /// A sentence on whether the node exited, went on or stopped answering. The heal sets it.
    reaction: OnceLock<String>,
}

impl Injection for BrokenDisk {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let NodeGroup { local, nodes } = &self.group;
        for node in nodes {
            local
                .nodes
                .set_handling(node, Handling::Fault(Occasion::BrokenDisk));
            let before = AffectedNode {
                errors_before_fault: self.logged_errors(node),
                writes: OnceLock::new(),
                reaction: OnceLock::new(),
            };
            self.nodes.insert(node.clone(), before);
        }
        match self.error {
            DiskError::Failing => Box::pin(fail(&self.group)),
            DiskError::FailingOnce => Box::pin(all(nodes, |node| fail_once(local, node))),
            DiskError::Writes(writes) => {
                let this = &*self;
                Box::pin(all(nodes, move |node| async move {
                    fail_writes(local, node, Writes::Fail(writes)).await?;
                    this.kill_at_every_second_fault(node).await
                }))
            }
            DiskError::Full => Box::pin(fill(&self.group)),
            DiskError::ReadOnly => Box::pin(all(nodes, |node| lock(local, node))),
        }
    }

    /// Verified when the disks take writes again and every node answers. The note tells what became
    /// of each node.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        let this = &*self;
        Box::pin(async move {
            all(&this.group.nodes, |node| this.heal_one(node)).await?;
            let reactions = this.nodes.values().filter_map(|node| node.reaction.get());
            Ok(Some(Vec::from_iter(reactions.cloned()).join(", ")))
        })
    }
}

impl BrokenDisk {
    pub(super) fn new(group: NodeGroup, error: DiskError) -> Self {
        BrokenDisk {
            group,
            error,
            nodes: BTreeMap::new(),
        }
    }

    /// Kills a node that goes on after a failed write, before later updates replace one that it has
    /// acknowledged and not stored. The faults in between leave time for the bugs of a process that
    /// goes on after an error.
    async fn kill_at_every_second_fault(&self, node: &NodeName) -> Result<(), String> {
        let local = &*self.group.local;
        let supervisor = supervisor(local, node)?;
        if !supervisor.write_faults().is_multiple_of(2) {
            return Ok(());
        }

        // While its writes keep failing, the node can only lose more.
        let passed = supervisor.write_counts().passed;
        let deadline = Instant::now() + END_WATCH;
        while local.nodes.is_running(node)
            && supervisor.write_counts().passed == passed
            && Instant::now() < deadline
        {
            sleep(POLL_INTERVAL).await;
        }
        sleep(ANSWER_WATCH).await;
        if !local.nodes.is_running(node) {
            return Ok(());
        }

        local.nodes.kill(node).await.map_err(prefix_error(node))?;
        if let Some(affected) = self.nodes.get(node) {
            let writes = after_writes(supervisor.write_counts());
            affected
                .reaction
                .get_or_init(|| format!("{node} was killed{writes}"));
        }
        Ok(())
    }

    /// Repairs one node's disk, records how the node has reacted to the fault, and restarts it if
    /// it is down.
    async fn heal_one(&self, node: &NodeName) -> Result<(), String> {
        let local = &*self.group.local;
        match self.error {
            DiskError::Failing => supervisor(local, node)?.decide(node, Saves::AsUsual),
            DiskError::FailingOnce => supervisor(local, node)?.fail_none(),
            DiskError::Writes(_) => self.let_writes_pass(node)?,
            DiskError::Full => {
                disk(local, node)?.make_room().map_err(prefix_error(node))?;
                self.let_writes_pass(node)?;
            }
            DiskError::ReadOnly => disk(local, node)?.unlock().map_err(prefix_error(node))?,
        }

        let is_left_hanging = self.record_reaction(node).await?;

        local
            .nodes
            .set_handling(node, Handling::Fault(Occasion::HealedDisk));
        // The run has its own time limit for a node that hangs, so the heal need not wait for it.
        if !is_left_hanging {
            local.restart(node).await?;
        }
        local.nodes.set_handling(node, Handling::None);
        Ok(())
    }

    fn let_writes_pass(&self, node: &NodeName) -> Result<(), String> {
        let counts = supervisor(&self.group.local, node)?.decide_writes(Writes::Unwatched);
        if let Some(affected) = self.nodes.get(node) {
            affected.writes.get_or_init(|| counts);
        }
        Ok(())
    }

    /// Records how a node reacted to the disk fault, such as "n1 logged the disk error, and ended".
    /// Returns true if the node hangs and was left running.
    async fn record_reaction(&self, node: &NodeName) -> Result<bool, String> {
        // Check each node only once: a repeated heal must not kill a node that is slow to start.
        let affected = match self.nodes.get(node) {
            Some(affected) if affected.reaction.get().is_none() => affected,
            _ => return Ok(false),
        };

        let logged = if self.logged_errors(node) > affected.errors_before_fault {
            "logged the disk error, and "
        } else {
            ""
        };

        let cluster = &*self.group.local;
        let has_written = match self.error {
            DiskError::Writes(_) => watch_next_write(cluster, node).await?,
            _ => false,
        };
        let mut is_left_hanging = false;
        let outcome = if !cluster.nodes.is_running(node) {
            "ended"
        } else if matches!(self.error, DiskError::ReadOnly) {
            // The node has started on that disk, and may rightly keep its files open for reading
            // only, as SQLite does.
            cluster.nodes.kill(node).await.map_err(prefix_error(node))?;
            "was restarted"
        } else if answers_in_time(cluster, node).await {
            if has_written {
                let sighting = Sighting::WentOnAfterDisk { node: node.clone() };
                let _ = cluster.nodes.sightings.send(sighting);
            }
            "went on"
        } else {
            is_left_hanging = leave_or_kill(cluster, node).await?;
            "stopped answering"
        };
        let writes = affected.writes.get().copied().unwrap_or_default();
        let sentence = format!("{node} {logged}{outcome}{}", after_writes(writes));
        affected.reaction.get_or_init(|| sentence);
        Ok(is_left_hanging)
    }

    /// How often the node has logged the kernel's text for this disk error.
    fn logged_errors(&self, node: &NodeName) -> usize {
        let message = match self.error {
            DiskError::Failing | DiskError::FailingOnce | DiskError::Writes(_) => return 0,
            DiskError::Full => "no space left on device",
            DiskError::ReadOnly => "read-only file system",
        };
        self.group.local.nodes.lines_with(node, message)
    }
}

/// The end of a sentence on a node's reaction, such as " after 3 failed writes".
fn after_writes(counts: WriteCounts) -> String {
    let failed = counted(counts.failed, "failed write");
    match (counts.cut_short, counts.failed) {
        (0, 0) => String::new(),
        (0, _) => format!(" after {failed}"),
        (_, 0) => " after a short write".to_owned(),
        _ => format!(" after a short write and {failed}"),
    }
}

/// Waits for a write of the node to its healed disk, and then briefly for its exit: some servers
/// note an error, and stop when they next want to write. Returns whether the node has written.
async fn watch_next_write(local: &LocalCluster, node: &NodeName) -> Result<bool, String> {
    let supervisor = supervisor(local, node)?;
    supervisor.decide_writes(Writes::Counted);
    let deadline = Instant::now() + SAVE_WATCH;
    while local.nodes.is_running(node)
        && supervisor.write_counts().passed == 0
        && Instant::now() < deadline
    {
        sleep(POLL_INTERVAL).await;
    }
    let has_written = supervisor.decide_writes(Writes::Unwatched).passed > 0;
    if has_written {
        watch_exit(local, node).await;
    }
    Ok(has_written)
}

/// Waits for the node's exit, but no longer than [`END_WATCH`].
async fn watch_exit(local: &LocalCluster, node: &NodeName) {
    let deadline = Instant::now() + END_WATCH;
    while local.nodes.is_running(node) && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
    }
}

/// Whether the node answers within [`ANSWER_TIMEOUT`].
async fn answers_in_time(cluster: &LocalCluster, node: &NodeName) -> bool {
    let answer = timeout(ANSWER_TIMEOUT, cluster.answers(node)).await;
    matches!(answer, Ok(Ok(())))
}

/// Verified when a sync of every node has failed.
async fn fail(group: &NodeGroup) -> Seen {
    decide(group, Saves::Fail, |counts| counts.failed).await?;
    let NodeGroup { local, nodes } = group;
    let deadline = Instant::now() + END_WATCH;
    let running = || {
        nodes
            .iter()
            .filter(|node| local.nodes.is_running(node))
            .count()
    };
    while running() > 0 && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
    }
    let all = nodes.len();
    Ok(Some(match running() {
        0 => "a save failed on every node, and the nodes exited".to_owned(),
        count => format!("a save failed on every node; {count} of {all} kept running"),
    }))
}

/// Fails one disk call of the node. Then waits briefly for the node's exit, so that the heal does
/// not find it half ended.
async fn fail_once(local: &LocalCluster, node: &NodeName) -> Result<(), String> {
    let supervisor = supervisor(local, node)?;
    let before = supervisor.counts(node).failed;
    supervisor.fail_one();
    while supervisor.counts(node).failed == before {
        sleep(POLL_INTERVAL).await;
    }
    watch_exit(local, node).await;
    Ok(())
}

/// Verified when a write of the node has failed or was cut short.
async fn fail_writes(local: &LocalCluster, node: &NodeName, writes: Writes) -> Result<(), String> {
    let supervisor = supervisor(local, node)?;
    supervisor.decide_writes(writes);
    // A write to a mapped file makes no call, and its failure is a signal: see mmap(2).
    let has_bus_error = || {
        let exit = local.nodes.exit(node);
        writes == Writes::NoRoom && exit.is_some_and(|exit| exit.signal == Some(libc::SIGBUS))
    };
    while supervisor.write_counts().spoilt() == 0 && !has_bus_error() {
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Fills each node's disk until the lab's own write finds no room. Verified when a write of every
/// node has failed too, since a node may go on in the space that it has reserved.
async fn fill(group: &NodeGroup) -> Seen {
    let NodeGroup { local, nodes } = group;
    let mut notes = Vec::new();
    for node in nodes {
        let used = disk(local, node)?.fill().map_err(prefix_error(node))?;
        notes.push(format!("{node} has no room beyond {} KiB", used / 1_024));
    }
    all(nodes, |node| fail_writes(local, node, Writes::NoRoom)).await?;
    Ok(Some(notes.join(", ")))
}

/// Restarts the node on a read-only disk. It is killed first, because the kernel cannot remount a
/// disk read-only while a file is open for writing.
async fn lock(local: &LocalCluster, node: &NodeName) -> Result<(), String> {
    if local.nodes.is_running(node) {
        local.nodes.kill(node).await.map_err(prefix_error(node))?;
    }
    // Count the node's files as synced, because a real remount syncs them too.
    local
        .equipment
        .mark_all_synced(node)
        .map_err(prefix_error(node))?;
    disk(local, node)?.lock().map_err(prefix_error(node))?;
    local.nodes.start(node).await.map_err(prefix_error(node))?;
    // The node may have exited already.
    let _ = local.apply_skew(node).await;
    Ok(())
}

/// Deals with a node that does not answer on its healed disk. Returns whether it still runs.
async fn leave_or_kill(local: &LocalCluster, node: &NodeName) -> Result<bool, String> {
    let is_running = local.nodes.is_running(node);
    if !is_running || !local.restarts_silent_nodes {
        return Ok(is_running);
    }

    local.nodes.kill(node).await.map_err(prefix_error(node))?;
    let sighting = Sighting::SilentAfterDisk { node: node.clone() };
    let _ = local.nodes.sightings.send(sighting);
    Ok(false)
}

/// Makes the nodes' syncs slow or failing, as `saves` says. Waits until one sync of every node was
/// affected.
async fn decide(group: &NodeGroup, saves: Saves, affected: fn(SaveCounts) -> u64) -> Seen {
    all(&group.nodes, |node| async move {
        let supervisor = supervisor(&group.local, node)?;
        let before = affected(supervisor.counts(node));
        supervisor.decide(node, saves);
        while affected(supervisor.counts(node)) == before {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    })
    .await
}

pub(super) fn supervisor(local: &LocalCluster, node: &NodeName) -> Result<Arc<Supervisor>, String> {
    let found = local
        .equipment
        .supervisor(node)
        .map(|(supervisor, _)| supervisor);
    found.ok_or_else(|| format!("the lab does not intercept the disk calls of {node}"))
}

fn disk<'a>(local: &'a LocalCluster, node: &NodeName) -> Result<&'a SmallDisk, String> {
    let found = local.equipment.disk(node);
    found.ok_or_else(|| format!("{node} has no disk of its own"))
}
