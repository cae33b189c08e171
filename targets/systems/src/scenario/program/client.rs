//! One process's calls through the client program.

use std::sync::Arc;
use std::time::Duration;

use testimony_core::{Call, Reply};
use testimony_engine::{BoxFuture, Client, NodeName, ProcessId};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::protocol::Outcome;
use super::session::{AnswerLine, Session};
use crate::client::errors::{Answered, CallError, reply};
use crate::scenario::address::{Address, PAUSE};

/// Makes one process's calls through the user's client program. It retries a call only after the
/// answer `elsewhere`, which says that it was not applied.
pub(crate) struct ProgramClient {
    pub(crate) session: Arc<Session>,
    pub(crate) process: ProcessId,
    pub(crate) nodes: Vec<Address>,
    pub(crate) timeout: Duration,
    /// The last call and its node, if the program had not answered it by the timeout.
    pub(crate) overdue: Option<OverdueCall>,
}

/// A call that has timed out, and that the program may still answer.
pub(crate) struct OverdueCall {
    node: NodeName,
    call: Call,
    answer: oneshot::Receiver<AnswerLine>,
}

impl ProgramClient {
    /// Performs a database call through the user's client program, starting at `node`. If a node
    /// refuses, for example because it does not lead, the next one is tried.
    async fn perform(&mut self, node: &NodeName, call: &Call) -> Reply {
        self.overdue = None;
        let deadline = Instant::now() + self.timeout;
        let mut node_index = self
            .nodes
            .iter()
            .position(|address| address.node == *node)
            .unwrap_or(0);

        let mut attempts = 1;
        let mut outcome = self.attempt(node_index, call, deadline).await;
        while self.should_retry(&outcome, deadline) {
            sleep(PAUSE).await;
            node_index = (node_index + 1) % self.nodes.len();
            attempts += 1;
            outcome = self.attempt(node_index, call, deadline).await;
        }

        Reply {
            attempts,
            ..reply(&self.nodes[node_index].node, call, call_result(outcome))
        }
    }

    /// Has the program make `call` at one node, and waits for its answer until the deadline.
    async fn attempt(&mut self, node_index: usize, call: &Call, deadline: Instant) -> Outcome {
        let address = &self.nodes[node_index];
        let mut answer = match self.session.call(self.process, address, call) {
            Ok(answer) => answer,
            Err(why) => return Outcome::Failed(why),
        };

        let received = timeout_at(deadline, &mut answer).await;
        match received {
            Ok(Ok(line)) => line.outcome,
            Ok(Err(_closed)) => Outcome::Unknown("timeout".to_owned()),
            Err(_elapsed) => {
                // Keep the call for `late_reply`, because the program may still answer.
                self.overdue = Some(OverdueCall {
                    node: address.node.clone(),
                    call: call.clone(),
                    answer,
                });
                Outcome::Unknown("timeout".to_owned())
            }
        }
    }

    /// Whether another node has to be asked, and half of the timeout is left. An attempt just
    /// before the deadline would turn a certain failure into an unknown outcome.
    fn should_retry(&self, outcome: &Outcome, deadline: Instant) -> bool {
        matches!(outcome, Outcome::Elsewhere(_)) && Instant::now() + self.timeout / 2 < deadline
    }
}

/// Converts the outcome of a call's last attempt into the result of the call.
fn call_result(outcome: Outcome) -> Result<Answered, CallError> {
    match outcome {
        Outcome::Completed(answer) => Ok(answer.into()),
        Outcome::Failed(why) | Outcome::Elsewhere(why) => Err(CallError::NotApplied(why)),
        Outcome::Unknown(why) => Err(CallError::Unknown(why)),
        _ => Err(CallError::Unknown("timeout".to_owned())),
    }
}

impl Client for ProgramClient {
    fn invoke<'a>(&'a mut self, node: &'a NodeName, call: &'a Call) -> BoxFuture<'a, Reply> {
        Box::pin(self.perform(node, call))
    }

    fn late_reply(&mut self) -> Option<BoxFuture<'static, Reply>> {
        let OverdueCall { node, call, answer } = self.overdue.take()?;
        let patience = self.session.patience;
        Some(Box::pin(async move {
            let told = timeout(patience, answer).await.ok().and_then(Result::ok);
            let outcome = match told.map(|told| told.outcome) {
                Some(Outcome::Completed(answer)) => Ok(answer.into()),
                _ => Err(CallError::Unknown("timeout".to_owned())),
            };
            reply(&node, &call, outcome)
        }))
    }
}
