//! Asks every node for its status ten times a second, and records the answers.

mod output_sizes;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use testimony_engine::{ClusterStatus, Nanos, NodeName, NodeStatus, Role, StatusSample};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use crate::lab::Lab;
use crate::lab::error::LabError;
use crate::recording::folder::Folder;
use output_sizes::OutputWatch;

/// How often each node is asked, and a sample is taken.
pub(crate) const INTERVAL: Duration = Duration::from_millis(100);
/// A node that takes longer than this to report its status counts as silent.
const ANSWER_DEADLINE: Duration = Duration::from_millis(500);
/// After an answer that took longer than this, the next tick is much less than an interval away.
const PROMPT_ANSWER: Duration = Duration::from_millis(10);

/// Polls each node's status in a task of its own, so that a silent node delays no other, and
/// records samples.
pub(crate) struct Observer {
    path: PathBuf,
    file: File,
    output: OutputWatch,
    inbox: Inbox,
    _askers: JoinSet<()>,
}

/// A node's answer to a status request.
pub(crate) struct StatusAnswer {
    pub(crate) node: NodeName,
    pub(crate) status: NodeStatus,
    /// Whether the node was asked again at once, because it had claimed another leader's term.
    pub(crate) is_follow_up: bool,
}

/// A node's first answer in which it leads in some term.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NewClaim {
    /// No other node has claimed that term before.
    Unopposed,
    /// The term is that of another leader.
    Rival,
}

/// Where the tasks leave the nodes' answers. Clones share them.
#[derive(Clone, Default)]
struct Inbox(Arc<Mutex<Answers>>);

#[derive(Default)]
struct Answers {
    /// Each node's last regular answer.
    latest: BTreeMap<NodeName, NodeStatus>,
    /// All answers that the run has not taken yet, in order. A single one may show a second leader.
    new: Vec<StatusAnswer>,
    /// The node that first claimed to lead in each term.
    leaders: BTreeMap<u64, NodeName>,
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
        let inbox = Inbox::default();
        for node in nodes {
            let silent = NodeStatus::default();
            inbox.answers().latest.insert(node.clone(), silent);
            askers.spawn(ask(Arc::clone(lab), node.clone(), inbox.clone()));
        }
        Ok(Observer {
            path,
            file,
            output: OutputWatch::create(folder, nodes),
            inbox,
            _askers: askers,
        })
    }

    /// The answers that have come since the last call.
    pub(crate) fn new_answers(&mut self) -> Vec<StatusAnswer> {
        std::mem::take(&mut self.inbox.answers().new)
    }

    /// Records the latest status of every node as of `time`, and returns it.
    pub(crate) fn sample(&mut self, time: Nanos) -> Result<ClusterStatus, LabError> {
        self.output.note(time);
        let sample = StatusSample {
            time,
            nodes: self.inbox.answers().latest.clone(),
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

impl Inbox {
    fn answers(&self) -> MutexGuard<'_, Answers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes an answer. Returns the node's claim to lead, if that begins with this answer.
    fn add(&self, answer: StatusAnswer) -> Option<NewClaim> {
        let claimed_term = |status: &NodeStatus| match status.role {
            Some(Role::Leader) => status.term.filter(|term| *term > 0),
            _ => None,
        };
        let StatusAnswer { node, status, .. } = &answer;
        let mut answers = self.answers();
        let mut claim = None;
        if !answer.is_follow_up {
            let before = answers.latest.insert(node.clone(), status.clone());
            if let Some(term) = claimed_term(status)
                && before.as_ref().and_then(claimed_term) != Some(term)
            {
                let first = answers.leaders.entry(term).or_insert(node.clone());
                claim = Some(if first == node {
                    NewClaim::Unopposed
                } else {
                    NewClaim::Rival
                });
            }
        }
        answers.new.push(answer);
        claim
    }
}

async fn ask(lab: Arc<dyn Lab>, node: NodeName, inbox: Inbox) {
    let target = lab.target();
    let compares_leaders = target.is_some_and(|(target, _)| target.has_one_leader_per_term());
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let asked_at = Instant::now();
        let claim = inbox.add(request_status(&*lab, &node, false).await);
        if claim.is_none() || !compares_leaders {
            continue;
        }

        if claim == Some(NewClaim::Rival) {
            inbox.add(request_status(&*lab, &node, true).await);
        }

        // A claim counts once it is repeated an interval later. After a late answer, as at the end
        // of a pause, the next tick is due at once, and would meet a deposed leader in the same
        // state: with its successor's term, and its old role.
        if asked_at.elapsed() > PROMPT_ANSWER {
            ticks.reset();
        }
    }
}

async fn request_status(lab: &dyn Lab, node: &NodeName, is_follow_up: bool) -> StatusAnswer {
    let answer = timeout(ANSWER_DEADLINE, lab.status(node)).await;
    StatusAnswer {
        node: node.clone(),
        status: answer.ok().flatten().unwrap_or_default(),
        is_follow_up,
    }
}
