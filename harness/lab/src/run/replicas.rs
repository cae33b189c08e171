//! Reads the nodes' replicas again and again, beside the loop of the run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use testimony_engine::NodeName;
use testimony_engine::finding::ReplicaState;
use testimony_history::Value;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::lab::Lab;

/// The least pause between two reads of all replicas while clients still call.
const PAUSE: Duration = Duration::from_secs(1);
const FINAL_PAUSE: Duration = Duration::from_millis(250);
/// While clients call, the pause between two reads of the replicas is at least this multiple of the
/// fastest read. A digest of a large state must not become the cluster's main load.
const PAUSE_PER_READ_TIME: u32 = 20;
/// The timeout for reading a node's state, except for its final replica.
const DEADLINE: Duration = Duration::from_secs(1);
/// The timeout for reading a replica's final state, which may be read key by key.
const FINAL_DEADLINE: Duration = Duration::from_secs(60);

pub(super) type States = BTreeMap<NodeName, ReplicaState>;

/// The part of the nodes' state that is read.
#[derive(PartialEq)]
pub(super) enum StatePart {
    /// The node's replicated state, read while clients still call.
    Replica,
    /// The node's replicated state for these keys, read after the clients have stopped.
    FinalReplica(Vec<Value>),
    /// The fields of the status on which the nodes must agree.
    Status,
}

/// Reads the state of all given nodes in the background, round after round. Dropping it ends the
/// reading.
pub(super) struct ReplicaReader {
    rounds: mpsc::UnboundedReceiver<States>,
    _task: JoinSet<()>,
}

/// A node's state, and how long reading it took.
struct TimedState {
    state: ReplicaState,
    took: Duration,
}

impl ReplicaReader {
    /// Starts a task that repeatedly reads a `part` of each node's state, and sends each round's
    /// states to the returned reader. Nodes that do not answer are left out of a round.
    pub(super) fn start(lab: Arc<dyn Lab>, nodes: Vec<NodeName>, part: StatePart) -> Self {
        let (sender, rounds) = mpsc::unbounded_channel();
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                let reads = nodes.iter().map(|node| read(&*lab, node, &part));
                let answers = join_all(reads).await;
                let pause = pause_after_round(&part, &answers);
                if sender.send(states_by_node(&nodes, answers)).is_err() {
                    return;
                }
                sleep(pause).await;
            }
        });

        ReplicaReader {
            rounds,
            _task: task,
        }
    }

    /// The nodes' states from the next round of reads, if one is complete.
    pub(super) fn take(&mut self) -> Option<States> {
        self.rounds.try_recv().ok()
    }
}

/// Pairs each node with the state in its answer, if it gave one.
fn states_by_node(nodes: &[NodeName], answers: Vec<Option<TimedState>>) -> States {
    let mut states = States::new();
    for (node, answer) in nodes.iter().zip(answers) {
        if let Some(answer) = answer {
            states.insert(node.clone(), answer.state);
        }
    }
    states
}

/// How long to wait before the next round of reads. While clients call, slow reads get a longer
/// pause, so that they do not become the cluster's main load.
fn pause_after_round(part: &StatePart, answers: &[Option<TimedState>]) -> Duration {
    if *part != StatePart::Replica {
        return FINAL_PAUSE;
    }
    let fastest_read = answers.iter().flatten().map(|answer| answer.took).min();
    PAUSE.max(fastest_read.unwrap_or_default() * PAUSE_PER_READ_TIME)
}

/// Reads a node's state, and measures how long that takes. Its log position is kept only if a
/// second read is the same, since an update may come between the server's reading of position and
/// state.
async fn read(lab: &dyn Lab, node: &NodeName, part: &StatePart) -> Option<TimedState> {
    let (target, cluster) = lab.target()?;
    let begun = Instant::now();
    let ask = || match part {
        StatePart::Replica => target.replica(cluster, node, &[]),
        StatePart::FinalReplica(keys) => target.replica(cluster, node, keys),
        StatePart::Status => target.status_fields(cluster, node),
    };
    let twice = async {
        let state = ask().await?;
        let is_torn = state.has_position() && ask().await? != state;
        Some(if is_torn {
            state.without_position()
        } else {
            state
        })
    };
    let deadline = if matches!(part, StatePart::FinalReplica(_)) {
        FINAL_DEADLINE
    } else {
        DEADLINE
    };
    let state = timeout(deadline, twice).await.ok()??;
    Some(TimedState {
        state,
        took: begun.elapsed(),
    })
}
