//! Power losses: the disks stall, the nodes die, and their folders go back to the synced state.

mod restart_check;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use testimony_engine::power::Outage;
use testimony_engine::{Chance, Nanos, NodeName, Plan};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use super::disks::supervisor;
use super::processes::answers;
use super::{Faults, IMPOSSIBLE};
use crate::lab::verification::{Seen, all};
use crate::labs::local::cluster::LocalCluster;
use crate::namespaces::disks::Loss;
use crate::os::clock::Clock;
use crate::recording::folder::Folder;

/// The disks answer no sync for so long before the nodes die. A sync otherwise takes microseconds,
/// and a node that acknowledges just before it syncs would hardly ever be caught.
const STALL: Duration = Duration::from_millis(100);
/// Killed processes are gone within this time.
const GONE_WITHIN: Duration = Duration::from_secs(3);
const LOOK_INTERVAL: Duration = Duration::from_millis(2);

/// The power losses of a run.
pub(crate) struct Power {
    site: Arc<LocalCluster>,
    folder: Folder,
    clock: Clock,
    seed: u64,
    recovery: Duration,
    latest: Mutex<BTreeMap<NodeName, Latest>>,
}

/// A node's latest power loss.
struct Latest {
    injection: u64,
    loss: Loss,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The lab failed to put the folder back. A start from it could accuse a correct system.
    Damaged,
    Off,
    Started,
    Answered,
}

impl Faults {
    pub(crate) fn with_power(self, power: Power) -> Self {
        let power = Some(Arc::new(power));
        Faults { power, ..self }
    }

    /// Seen in effect when all processes of the nodes are gone and their folders are put back.
    pub(super) async fn cut_power(
        &self,
        injection: u64,
        nodes: &BTreeSet<NodeName>,
        written_back: u32,
    ) -> Seen {
        let power = self.power.as_ref().ok_or(IMPOSSIBLE)?;
        if let Some(node) = nodes.iter().find(|node| !self.site.nodes.is_running(node)) {
            return Err(format!("{node} is not running"));
        }
        // Setting a clock stops the node's threads, and one in a stalled sync would not stop.
        let turns = join_all(nodes.iter().map(|node| self.turn(node))).await;
        for node in nodes {
            supervisor(&self.site, node)?.stall(true);
        }
        sleep(STALL).await;
        let cuts = nodes.iter().zip(turns).map(|(node, turn)| async move {
            power.kill(node).await?;
            let (power, node, at) = (Arc::clone(power), node.clone(), power.clock.now());
            // The work goes on if the injection times out, so the heal waits for the turn.
            let work = spawn_blocking(move || {
                let _turn = turn;
                let outage = power.forget(injection, &node, at, written_back);
                outage.map_err(|error| format!("cannot put back the folder of {node}: {error}"))
            });
            work.await.map_err(|error| error.to_string())?
        });
        let outages: Result<Vec<Outage>, String> = join_all(cuts).await.into_iter().collect();
        power.verify(&outages?)
    }

    /// Seen when every node answers again. A node that has exited stays down for the inquest.
    pub(super) async fn restore_power(&self, nodes: &BTreeSet<NodeName>) -> Seen {
        let power = self.power.as_ref().ok_or(IMPOSSIBLE)?;
        all(nodes, |node| async move {
            drop(self.turn(node).await);
            supervisor(&self.site, node)?.stall(false);
            let stage = power.latest().get(node).map(|latest| latest.stage);
            match (stage, self.site.nodes.exit(node)) {
                (Some(Stage::Damaged), _) => {
                    return Err(format!("the lab has damaged the folder of {node}"));
                }
                (Some(_), Some(exit)) => return Err(format!("{node} ended with {exit}")),
                _ => power.reach(node, Stage::Started),
            }
            self.start(node).await?;
            answers(&self.site, node).await?;
            power.reach(node, Stage::Answered);
            Ok(())
        })
        .await
    }

    pub(crate) fn has_lost_power(&self, node: &NodeName) -> bool {
        self.power
            .as_ref()
            .is_some_and(|power| power.latest().contains_key(node))
    }

    /// Finds out whether a power loss is the reason why nodes are down at the end of the run.
    pub(crate) async fn investigate(&self) {
        if let Some(power) = &self.power
            && let Err(error) = power.check_restarts().await
        {
            tracing::warn!("cannot find out why a node did not restart: {error}");
        }
    }
}

impl Power {
    pub(crate) fn new(site: Arc<LocalCluster>, plan: &Plan, folder: &Folder, clock: Clock) -> Self {
        Power {
            site,
            folder: folder.clone(),
            clock,
            seed: plan.seed,
            recovery: plan.recovery,
            latest: Mutex::default(),
        }
    }

    /// Returns when no process of the node is left that could write to its folder.
    async fn kill(&self, node: &NodeName) -> Result<(), String> {
        let (site, name) = (Arc::clone(&self.site), node.clone());
        let struck = spawn_blocking(move || site.nodes.strike(&name)).await;
        struck.map_err(|error| error.to_string())?;
        let deadline = Instant::now() + GONE_WITHIN;
        while supervisor(&self.site, node)?.has_processes() {
            if Instant::now() > deadline {
                return Err(format!(
                    "a process of {node} outlived the kill; run it in the foreground"
                ));
            }
            sleep(LOOK_INTERVAL).await;
        }
        match self.site.refuses(node).await {
            true => Ok(()),
            false => Err(format!(
                "a process that the lab did not start serves as {node}"
            )),
        }
    }

    /// Puts the folder of a dead node back, and records the difference. Blocks.
    fn forget(
        &self,
        injection: u64,
        node: &NodeName,
        at: Nanos,
        written_back: u32,
    ) -> io::Result<Outage> {
        let supervisor = supervisor(&self.site, node).map_err(io::Error::other)?;
        let disk = supervisor
            .disk()
            .ok_or_else(|| io::Error::other(IMPOSSIBLE))?;
        self.latest().remove(node);
        let mut chance = Chance::new(self.seed, &format!("power loss {injection} of {node}"));
        let loss = disk.lose(written_back, &mut chance)?;
        let outage = Outage {
            injection,
            node: node.clone(),
            at,
            last_sync: disk.last_sync().map(|sync| self.clock.point(sync)),
            forgot: loss.forgotten.clone(),
        };
        let put_back = disk.put_back(&loss);
        let stage = if put_back.is_ok() {
            Stage::Off
        } else {
            Stage::Damaged
        };
        self.latest().insert(
            node.clone(),
            Latest {
                injection,
                loss,
                stage,
            },
        );
        put_back?;
        self.record(Outage::FILE, &outage)?;
        Ok(outage)
    }

    /// A loss that met only empty folders was a mere kill, and must not count.
    fn verify(&self, outages: &[Outage]) -> Seen {
        let latest = self.latest();
        let mut losses = outages.iter().filter_map(|outage| latest.get(&outage.node));
        if !losses.any(|latest| latest.loss.before.has_files()) {
            let text = "the data folders are empty: have the nodes keep their files in `{data}`";
            return Err(text.to_owned());
        }
        let mut note = Vec::from_iter(outages.iter().map(Outage::to_string)).join(", ");
        if let Some(file) = outages.iter().find_map(|it| it.forgot.outside.first()) {
            let name = file.rsplit('/').next().unwrap_or(file);
            note.push_str(&format!(
                " ({name} is outside the data folder and lost nothing)"
            ));
        }
        Ok(Some(note))
    }

    fn record(&self, file: &str, record: &impl Serialize) -> io::Result<()> {
        let line = serde_json::to_string(record)? + "\n";
        let mut file = File::options()
            .create(true)
            .append(true)
            .open(self.folder.file(file))?;
        file.write_all(line.as_bytes())
    }

    fn reach(&self, node: &NodeName, stage: Stage) {
        if let Some(latest) = self.latest().get_mut(node) {
            latest.stage = stage;
        }
    }

    fn latest(&self) -> MutexGuard<'_, BTreeMap<NodeName, Latest>> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
