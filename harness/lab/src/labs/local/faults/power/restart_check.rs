//! Decides whether a power loss keeps nodes from starting.
//!
//! After the run, the nodes that did not come back start twice more: from their folders as the loss
//! left them, and as they were before it. Only a node that fails the first trial and passes the
//! second is a finding. No client runs any more, so the trials cannot change the history.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use futures_util::future::join_all;
use testimony_engine::finding::Exit;
use testimony_engine::power::FailedRestart;
use testimony_engine::{NodeName, span};
use tokio::time::{Instant, sleep};

use super::{LatestLoss, Power, PowerStage};
use crate::lab::death::last_lines;
use crate::labs::local::nodes::Handling;
use crate::namespaces::disks::{Image, Loss};
use crate::os::process::family;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a node must keep running after its first answer to count as started. An etcd with a
/// short log answers, and panics at the leader's first heartbeat.
const PROBATION: Duration = Duration::from_secs(2);
/// The least time that all nodes must be idle before a node that does not answer counts as hung.
const PATIENCE_MIN: Duration = Duration::from_secs(30);
/// A safety factor. A trial start ends undecided after this multiple of the idle limit. A hang
/// counts only if the start from the data of before the power loss was faster by this factor.
const MARGIN: u32 = 4;

/// The result of one start.
#[derive(Clone, Copy, Debug)]
enum StartResult {
    Answered(Duration),
    Exited(Exit),
    /// The node did not answer, while all nodes were idle for this duration.
    Hung(Duration),
    /// The node stayed silent, but it or the machine may only be slow.
    Undecided,
}

/// One start of a node from an image of its folder.
struct RestartTrial {
    result: StartResult,
    /// The last lines that the node wrote during this start.
    last_lines: Vec<String>,
}

impl Power {
    /// Finds out whether a power loss is why nodes are down. Each such node is started twice: from
    /// its data after the loss, and from its data before it. Records a failed restart if only the
    /// second start works.
    pub(super) async fn check_restarts(&self) -> io::Result<()> {
        let down_nodes = self.nodes_down_since_loss().await;
        if down_nodes.is_empty() {
            return Ok(());
        }

        for (node, latest) in &down_nodes {
            tracing::warn!(
                "{node} is down since a power loss: trying to start it from its data before and \
                 after the loss"
            );
            self.save_data_for_inspection(node, &latest.loss)?;
        }

        let trials_after = self
            .try_starting_from(&down_nodes, |loss| &loss.after)
            .await?;
        let trials_before = self
            .try_starting_from(&down_nodes, |loss| &loss.before)
            .await?;

        for (index, (node, latest)) in down_nodes.into_iter().enumerate() {
            self.record_if_proven(node, &latest, &trials_after[index], &trials_before[index])?;
        }
        Ok(())
    }

    /// Saves copies of a node's data from before and after a power loss, for the user to compare.
    fn save_data_for_inspection(&self, node: &NodeName, loss: &Loss) -> io::Result<()> {
        let folder = self.folder.node(node);
        loss.before.write_to(&folder.join(FailedRestart::BEFORE))?;
        loss.after.write_to(&folder.join(FailedRestart::AFTER))?;
        Ok(())
    }

    /// Records a failed restart if the two trials blame the power loss, or else logs why not.
    fn record_if_proven(
        &self,
        node: NodeName,
        loss: &LatestLoss,
        after_loss: &RestartTrial,
        before_loss: &RestartTrial,
    ) -> io::Result<()> {
        match prove_failure(after_loss.result, before_loss.result) {
            Ok(failure) => {
                let failed = FailedRestart {
                    injection: loss.injection,
                    node,
                    failure,
                    last_lines: after_loss.last_lines.clone(),
                };
                self.record(FailedRestart::FILE, &failed)?;
            }
            Err(why_unproven) => tracing::warn!("no finding: {node} {why_unproven}"),
        }
        Ok(())
    }

    /// The nodes that have exited or have never answered since their latest power loss.
    async fn nodes_down_since_loss(&self) -> Vec<(NodeName, LatestLoss)> {
        let all = std::mem::take(&mut *self.latest_losses());
        let mut suspects = Vec::new();
        for (node, latest) in all {
            let is_down = match latest.stage {
                PowerStage::Damaged | PowerStage::Off => false,
                _ if self.local.nodes.exit(&node).is_some() => true,
                PowerStage::Started => self
                    .local
                    .status(&node)
                    .await
                    .is_none_or(|status| !status.alive),
                PowerStage::Answered => false,
            };
            suspects.extend(is_down.then_some((node, latest)));
        }
        suspects
    }

    /// Starts the `suspects` from the chosen image of their data, all at once since one may need
    /// the others. Returns each node's result and last log lines.
    async fn try_starting_from(
        &self,
        suspects: &[(NodeName, LatestLoss)],
        image: fn(&Loss) -> &Image,
    ) -> io::Result<Vec<RestartTrial>> {
        for (node, latest) in suspects {
            self.local.nodes.set_handling(node, Handling::RestartCheck);
            self.kill(node).await.map_err(io::Error::other)?;
            image(&latest.loss).write_to(&self.folder.data(node))?;
        }
        let trials = suspects.iter().map(|(node, _)| async move {
            let outputs = self.outputs(node);
            self.local.nodes.start(node).await?;
            let start = self.watch(node).await;
            let lines = outputs
                .iter()
                .flat_map(|(path, from)| last_lines(path, *from));
            Ok(RestartTrial {
                result: start,
                last_lines: lines.collect(),
            })
        });
        join_all(trials).await.into_iter().collect()
    }

    /// The files with a node's output, and their present lengths.
    fn outputs(&self, node: &NodeName) -> [(PathBuf, u64); 2] {
        ["stdout", "stderr"].map(|name| {
            let path = self.folder.node(node).join(name);
            let length = fs::metadata(&path).map_or(0, |file| file.len());
            (path, length)
        })
    }

    async fn watch(&self, node: &NodeName) -> StartResult {
        let begun = Instant::now();
        let patience = self.recovery.max(PATIENCE_MIN);
        let is_busy = || {
            let nodes = &self.local.nodes;
            nodes
                .names()
                .flat_map(|name| nodes.processes(name))
                .any(family::is_busy)
        };
        let start = tokio::select! {
            _ = self.local.answers(node) => StartResult::Answered(begun.elapsed()),
            start = detect_hang(patience, &is_busy) => start,
        };
        if self.local.nodes.is_running(node) {
            sleep(PROBATION).await;
        }
        self.local
            .nodes
            .exit(node)
            .map_or(start, StartResult::Exited)
    }
}

/// Returns `Hung` once all nodes have been idle for `patience`. Time in which a node works, or
/// waits for a processor or a disk, does not count, so a slow start ends as `Undecided`.
async fn detect_hang(patience: Duration, is_busy: &(dyn Fn() -> bool + Sync)) -> StartResult {
    let deadline = Instant::now() + patience * MARGIN;
    let mut idle = Duration::ZERO;
    while idle < patience {
        if Instant::now() > deadline {
            return StartResult::Undecided;
        }
        sleep(POLL_INTERVAL).await;
        if !is_busy() {
            idle += POLL_INTERVAL;
        }
    }
    StartResult::Hung(patience)
}

/// Compares the starts from the folder `after` and `before` the loss. Returns how the loss makes
/// the node fail, or why that is not proven. Either text follows the node's name in a sentence.
fn prove_failure(after: StartResult, before: StartResult) -> Result<String, &'static str> {
    match (after, before) {
        (StartResult::Answered(_), _) => Err("starts from its synced data at the second attempt"),
        // The kernel kills with this signal when the machine is out of memory.
        (StartResult::Exited(exit), _) if exit.signal == Some(libc::SIGKILL) => {
            Err("was killed from outside")
        }
        (StartResult::Exited(exit), StartResult::Answered(_)) => Ok(format!("ends with {exit}")),
        (StartResult::Hung(idle), StartResult::Answered(took)) if took * MARGIN <= idle => Ok(
            format!("sits idle for {} without answering", span::format(idle)),
        ),
        (_, StartResult::Answered(_)) => Err("may only be slow; increase `recovery` in the plan"),
        _ => Err("does not start from its folder of before the loss either"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failure_that_the_other_folder_does_not_share_is_a_finding() {
        let exited = |code, signal| StartResult::Exited(Exit { code, signal });
        let starts = [
            StartResult::Answered(Duration::from_secs(1)),
            StartResult::Answered(Duration::from_secs(20)),
            exited(Some(1), None),
            StartResult::Hung(PATIENCE_MIN),
            exited(None, Some(libc::SIGKILL)),
            StartResult::Undecided,
        ];
        for (a, after) in starts.into_iter().enumerate() {
            for (b, before) in starts.into_iter().enumerate() {
                let is_finding = matches!((a, b), (2, 0 | 1) | (3, 0));
                assert_eq!(
                    prove_failure(after, before).is_ok(),
                    is_finding,
                    "{after:?} {before:?}"
                );
            }
        }
    }

    #[tokio::test]
    async fn a_node_that_works_or_waits_for_a_processor_never_hangs() {
        assert!(matches!(
            detect_hang(POLL_INTERVAL, &|| true).await,
            StartResult::Undecided
        ));
        assert!(matches!(
            detect_hang(POLL_INTERVAL, &|| false).await,
            StartResult::Hung(_)
        ));
    }
}
