//! Power losses: the disks stall, the nodes die, and their folders go back to the synced state.

mod restart_check;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use testimony_engine::fault::idleness::Idleness;
use testimony_engine::power::Outage;
use testimony_engine::{BoxFuture, Chance, Nanos, NodeName, Plan};
use tokio::sync::OwnedMutexGuard;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use super::disks::supervisor;
use crate::lab::injection::{Injection, UNSUPPORTED};
use crate::lab::verification::{Seen, all};
use crate::labs::local::cluster::LocalCluster;
use crate::namespaces::disks::Loss;
use crate::os::clock::Clock;
use crate::recording::folder::Folder;

/// How long all syncs block before a power loss kills the nodes. A sync otherwise takes
/// microseconds, and a node that acknowledges just before it syncs would hardly ever be caught.
const STALL: Duration = Duration::from_millis(100);
/// Killed processes are gone within this time.
const GONE_WITHIN: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The power losses of a run.
pub(in crate::labs::local) struct Power {
    local: Arc<LocalCluster>,
    folder: Folder,
    clock: Clock,
    seed: u64,
    recovery: Duration,
    latest: Mutex<BTreeMap<NodeName, LatestLoss>>,
}

/// A node's latest power loss.
struct LatestLoss {
    injection: u64,
    loss: Loss,
    stage: PowerStage,
    /// Whether the node had changed its folder while it served, since the loss before.
    was_writing: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PowerStage {
    /// The lab failed to roll the node's folder back. A start from that folder could make a correct
    /// system look faulty.
    Damaged,
    Off,
    Started,
    Answered,
}

/// One power loss.
pub(super) struct PowerLoss {
    pub(super) power: Arc<Power>,
    pub(super) id: u64,
    pub(super) nodes: BTreeSet<NodeName>,
    pub(super) written_back: u32,
}

impl Injection for PowerLoss {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(self.power.cut(self.id, &self.nodes, self.written_back))
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(all(&self.nodes, |node| self.power.restore(node)))
    }

    fn idleness(&self) -> Option<Idleness> {
        let latest = self.power.latest_losses();
        let mut losses = self.nodes.iter().filter_map(|node| latest.get(node));
        (!losses.any(|loss| loss.was_writing)).then_some(Idleness::Unwritten)
    }
}

impl Power {
    /// Simulates a power loss: kills the nodes, and discards what they have not yet synced to disk.
    /// A random `surviving_percent` of the unsynced pages is kept, as if the kernel had flushed it.
    /// Returns a description of what was lost.
    async fn cut(
        self: &Arc<Self>,
        fault_id: u64,
        nodes: &BTreeSet<NodeName>,
        surviving_percent: u32,
    ) -> Result<Option<String>, String> {
        let cluster = &self.local;
        if let Some(node) = nodes.iter().find(|node| !cluster.nodes.is_running(node)) {
            return Err(format!("{node} is not running"));
        }

        // Lock the nodes, because a concurrent clock fault would hang while `fsync` is blocked.
        let locks = join_all(nodes.iter().map(|node| cluster.lock_node(node))).await;

        // Block `fsync` for a while, to catch a node that acknowledges a write before syncing it.
        // Otherwise that window would last only microseconds.
        self.block_fsync_until_restore(nodes)?;
        sleep(STALL).await;

        // Take all nodes down concurrently, as a real power loss would.
        let mut shutdowns = Vec::new();
        for (node, lock) in nodes.iter().zip(locks) {
            shutdowns.push(self.kill_and_roll_back(fault_id, node, lock, surviving_percent));
        }
        let results = join_all(shutdowns).await;
        let outages = results.into_iter().collect::<Result<Vec<_>, _>>()?;
        Ok(Some(Outage::in_words(&outages)))
    }

    /// Makes every sync of these nodes block, until [`Self::restore`] lets them through again.
    fn block_fsync_until_restore(&self, nodes: &BTreeSet<NodeName>) -> Result<(), String> {
        for node in nodes {
            supervisor(&self.local, node)?.stall(true);
        }
        Ok(())
    }

    /// Kills one node, and then rolls back its unsynced changes on a blocking thread.
    async fn kill_and_roll_back(
        self: &Arc<Self>,
        fault_id: u64,
        node: &NodeName,
        node_lock: Option<OwnedMutexGuard<()>>,
        surviving_percent: u32,
    ) -> Result<Outage, String> {
        self.kill(node).await?;
        let power = Arc::clone(self);
        let node = node.clone();
        let lost_at = self.clock.now();

        // The rollback goes on if the injection times out, so it holds the node's lock, which the
        // heal waits for.
        let task = spawn_blocking(move || {
            let _node_lock = node_lock;
            let outage = power.roll_back(fault_id, &node, lost_at, surviving_percent);
            outage.map_err(|error| format!("cannot put back the folder of {node}: {error}"))
        });
        task.await.map_err(|error| error.to_string())?
    }

    /// Restarts a node after a power loss, and waits until it answers. A node that has exited by
    /// itself stays down, to be investigated after the run.
    async fn restore(&self, node: &NodeName) -> Result<(), String> {
        drop(self.local.lock_node(node).await);
        supervisor(&self.local, node)?.stall(false);
        let stage = self.latest_losses().get(node).map(|latest| latest.stage);
        match (stage, self.local.nodes.exit(node)) {
            (Some(PowerStage::Damaged), _) => {
                return Err(format!("the lab has damaged the folder of {node}"));
            }
            (Some(_), Some(exit)) => return Err(format!("{node} ended with {exit}")),
            _ => self.set_stage(node, PowerStage::Started),
        }
        self.local.restart(node).await?;
        self.set_stage(node, PowerStage::Answered);
        Ok(())
    }

    /// Whether the node has had a power loss.
    pub(crate) fn was_lost_by(&self, node: &NodeName) -> bool {
        self.latest_losses().contains_key(node)
    }

    /// Finds out whether a power loss is the reason why nodes are down at the end of the run.
    pub(crate) async fn investigate(&self) {
        if let Err(error) = self.check_restarts().await {
            tracing::warn!("cannot find out why a node did not restart: {error}");
        }
    }

    pub(crate) fn new(
        local: Arc<LocalCluster>,
        plan: &Plan,
        folder: &Folder,
        clock: Clock,
    ) -> Self {
        Power {
            local,
            folder: folder.clone(),
            clock,
            seed: plan.seed,
            recovery: plan.recovery,
            latest: Mutex::default(),
        }
    }

    /// Returns when no process of the node is left that could write to its folder.
    async fn kill(&self, node: &NodeName) -> Result<(), String> {
        let local = Arc::clone(&self.local);
        let name = node.clone();
        let struck = spawn_blocking(move || local.nodes.kill_now(&name)).await;
        struck.map_err(|error| error.to_string())?;
        let deadline = Instant::now() + GONE_WITHIN;
        while supervisor(&self.local, node)?.has_processes() {
            if Instant::now() > deadline {
                return Err(format!(
                    "a process of {node} outlived the kill; run it in the foreground"
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
        if self.local.refuses(node).await {
            Ok(())
        } else {
            Err(format!(
                "a process that the lab did not start serves as {node}"
            ))
        }
    }

    /// Rewrites a killed node's data folder as a power loss would have left it: only a random
    /// `surviving_percent` of the unsynced pages is kept. This does blocking I/O.
    fn roll_back(
        &self,
        fault_id: u64,
        node: &NodeName,
        lost_at: Nanos,
        surviving_percent: u32,
    ) -> io::Result<Outage> {
        // The supervisor intercepts the node's syncs, so it knows which data is durable.
        let sync_tracker = supervisor(&self.local, node).map_err(io::Error::other)?;
        let Some(disk) = sync_tracker.disk() else {
            return Err(io::Error::other(UNSUPPORTED));
        };

        // Forget the node's previous power loss, because this one replaces it.
        self.latest_losses().remove(node);
        let was_writing = disk.take_written()?;

        // Compute what the folder holds after the loss, without changing it yet. The choice of
        // pages is seeded, so that it can be reproduced.
        let mut rng = Chance::new(self.seed, &format!("power loss {fault_id} of {node}"));
        let crash_state = disk.lose(surviving_percent, &mut rng)?;
        let last_sync_since_run_start = disk.last_sync().map(|instant| self.clock.point(instant));
        let lost_data = crash_state.forgotten.clone();
        let report = Outage {
            injection: fault_id,
            node: node.clone(),
            at: lost_at,
            last_sync: last_sync_since_run_start,
            forgot: lost_data,
        };

        // Write that state into the folder. Remember a failure too, so that no node starts on
        // half-written data.
        let write_result = disk.put_back(&crash_state);
        let stage = match write_result {
            Ok(()) => PowerStage::Off,
            Err(_) => PowerStage::Damaged,
        };
        let latest = LatestLoss {
            injection: fault_id,
            loss: crash_state,
            stage,
            was_writing,
        };
        self.latest_losses().insert(node.clone(), latest);
        write_result?;

        self.record(Outage::FILE, &report)?;
        Ok(report)
    }

    fn record(&self, file: &str, record: &impl Serialize) -> io::Result<()> {
        let line = serde_json::to_string(record)? + "\n";
        let mut file = File::options()
            .create(true)
            .append(true)
            .open(self.folder.file(file))?;
        file.write_all(line.as_bytes())
    }

    fn set_stage(&self, node: &NodeName, stage: PowerStage) {
        if let Some(latest) = self.latest_losses().get_mut(node) {
            latest.stage = stage;
        }
    }

    fn latest_losses(&self) -> MutexGuard<'_, BTreeMap<NodeName, LatestLoss>> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
