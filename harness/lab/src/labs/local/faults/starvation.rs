//! Starvation: a node is stopped for most of every tenth of a second.
//!
//! A lower priority would do nothing on an idle machine, and a cgroup's quota needs rights that not
//! every user has. Stopping the node has the effect of such a quota. On a busy machine signals and
//! timers are late, so a node that ran for too long is stopped for longer as well.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use testimony_engine::{BoxFuture, NodeName};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::processes::NodeGroup;
use crate::lab::injection::Injection;
use crate::lab::verification::{Seen, prefix_error};
use crate::labs::local::cluster::LocalCluster;

const PERIOD: Duration = Duration::from_millis(100);
/// The longest single stop, however long the node ran before.
const STOP_MAX: Duration = Duration::from_secs(1);
/// The fewest cycles of stopping and continuing a node that can verify the fault. Verification
/// fails after `PERIODS_MAX`.
const PERIODS_MIN: u32 = 5;
const PERIODS_MAX: u32 = 20;
/// The node must have been stopped for this percentage of the intended time.
const ENOUGH: u128 = 90;

pub(super) struct Starvation {
    group: NodeGroup,
    /// The share of the time for which a node runs.
    percent: u32,
    /// One task for each node. Dropping them leaves a node stopped or running, as it is then.
    tasks: JoinSet<()>,
}

/// How long a node was stopped so far.
#[derive(Clone, Debug, Default)]
struct Stops {
    periods: u32,
    passed: Duration,
    stopped: Duration,
    failure: Option<String>,
}

impl Starvation {
    pub(super) fn new(group: NodeGroup, percent: u32) -> Self {
        Starvation {
            group,
            percent: percent.clamp(1, 100),
            tasks: JoinSet::new(),
        }
    }
}

impl Injection for Starvation {
    /// Verified when every node was stopped for nearly as long as intended.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let mut watched = Vec::new();
            for node in &self.group.nodes {
                let (sender, stops) = watch::channel(Stops::default());
                let local = Arc::clone(&self.group.local);
                let task = starve(local, node.clone(), self.percent, sender);
                self.tasks.spawn(task);
                watched.push((node, stops));
            }
            let mut notes = Vec::new();
            for (node, stops) in watched {
                notes.push(verify(node, self.percent, stops).await?);
            }
            Ok(Some(notes.join(", ")))
        })
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            // A task may stop its node again until it has ended.
            self.tasks.shutdown().await;
            self.group.resume().await
        })
    }
}

/// Stops and continues the node again and again, until it ends or the task is aborted.
async fn starve(local: Arc<LocalCluster>, node: NodeName, percent: u32, out: watch::Sender<Stops>) {
    let mut ran = PERIOD * percent / 100;
    loop {
        let begun = Instant::now();
        let stopped = match stop(&local, &node, ran * (100 - percent) / percent).await {
            Ok(stopped) => stopped,
            Err(error) => return out.send_modify(|stops| stops.failure = Some(error.to_string())),
        };
        sleep(PERIOD * percent / 100).await;
        ran = begun.elapsed().saturating_sub(stopped);
        out.send_modify(|stops| {
            stops.periods += 1;
            stops.passed += begun.elapsed();
            stops.stopped += stopped;
        });
    }
}

/// Stops the node once. Returns how long it really was stopped.
async fn stop(local: &LocalCluster, node: &NodeName, time: Duration) -> io::Result<Duration> {
    let _node_lock = local.lock_node(node).await;
    local.nodes.pause(node).await?;
    let since = Instant::now();
    sleep(time.min(STOP_MAX)).await;
    let stopped = since.elapsed();
    local.nodes.resume(node).await?;
    Ok(stopped)
}

async fn verify(
    node: &NodeName,
    percent: u32,
    mut stops: watch::Receiver<Stops>,
) -> Result<String, String> {
    loop {
        stops.changed().await.map_err(prefix_error(node))?;
        let stops = stops.borrow_and_update().clone();
        if let Some(failure) = stops.failure {
            return Err(prefix_error(node)(failure));
        }
        let stopped = stops.stopped.as_millis();
        let passed = stops.passed.as_millis();
        let note = format!("{node} stood still for {stopped} of {passed} ms");
        let intended = passed * u128::from(100 - percent) / 100;
        match stops.periods {
            PERIODS_MIN.. if stopped * 100 >= intended * ENOUGH => return Ok(note),
            PERIODS_MAX.. => return Err(note),
            _ => {}
        }
    }
}
