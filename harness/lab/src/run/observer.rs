//! Asks every node for its status ten times a second, and records the answers.

mod output_sizes;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use testimony_engine::{ClusterStatus, Nanos, NodeName, NodeStatus, StatusSample};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, timeout};

use crate::lab::Lab;
use crate::lab::error::LabError;
use crate::recording::folder::Folder;
use output_sizes::OutputWatch;

/// How often each node is asked, and a sample is taken.
pub(crate) const INTERVAL: Duration = Duration::from_millis(100);
/// A node that takes longer than this to report its status counts as silent.
const ANSWER_DEADLINE: Duration = Duration::from_millis(500);

/// Polls each node's status in a task of its own, so that a silent node delays no other, and
/// records samples.
pub(crate) struct Observer {
    path: PathBuf,
    file: File,
    output: OutputWatch,
    latest: BTreeMap<NodeName, watch::Receiver<NodeStatus>>,
    _askers: JoinSet<()>,
}

impl Observer {
    /// Creates `status.jsonl`, and starts a task for each node that polls its status.
    pub(crate) fn create(
        folder: &Folder,
        nodes: &[NodeName],
        lab: &Arc<dyn Lab>,
    ) -> Result<Self, LabError> {
        let path = folder.file("status.jsonl");
        let file = File::create(&path).map_err(LabError::write(&path))?;
        let mut askers = JoinSet::new();
        let mut latest = BTreeMap::new();
        for node in nodes {
            let (answers, answer) = watch::channel(NodeStatus::default());
            latest.insert(node.clone(), answer);
            askers.spawn(ask(Arc::clone(lab), node.clone(), answers));
        }
        Ok(Observer {
            path,
            file,
            output: OutputWatch::create(folder, nodes),
            latest,
            _askers: askers,
        })
    }

    /// The answers that have come since the last call.
    pub(crate) fn new_answers(&mut self) -> Vec<(NodeName, NodeStatus)> {
        let latest = self.latest.iter_mut();
        let new = latest.filter(|(_, answer)| answer.has_changed().unwrap_or(false));
        new.map(|(node, answer)| (node.clone(), answer.borrow_and_update().clone()))
            .collect()
    }

    /// Records the latest status of every node as of `time`, and returns it.
    pub(crate) fn sample(&mut self, time: Nanos) -> Result<ClusterStatus, LabError> {
        self.output.note(time);
        let latest = self.latest.iter();
        let nodes = latest.map(|(node, answer)| (node.clone(), answer.borrow().clone()));
        let sample = StatusSample {
            time,
            nodes: nodes.collect(),
        };
        let mut line = serde_json::to_vec(&sample).expect("a sample is words and numbers");
        line.push(b'\n');
        self.file
            .write_all(&line)
            .map_err(LabError::write(&self.path))?;
        Ok(ClusterStatus {
            nodes: sample.nodes,
        })
    }
}

async fn ask(lab: Arc<dyn Lab>, node: NodeName, answers: watch::Sender<NodeStatus>) {
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let answer = timeout(ANSWER_DEADLINE, lab.status(&node)).await;
        answers.send_replace(answer.ok().flatten().unwrap_or_default());
    }
}
