//! One process's calls through the client program.

use std::sync::Arc;
use std::time::Duration;

use testimony_core::{Call, Reply};
use testimony_engine::{BoxFuture, Client, NodeName, ProcessId};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::protocol::Outcome;
use super::session::{AnswerLine, Session};
use crate::client::errors::{CallError, reply};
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
    /// Has the client program make a call at `node`. While it answers that another node has to be
    /// asked, and half of the timeout is left, the next node is tried.
    async fn perform(&mut self, node: &NodeName, call: &Call) -> Reply {
        self.overdue = None;
        let deadline = Instant::now() + self.timeout;
        let mut node_index = self
            .nodes
            .iter()
            .position(|address| address.node == *node)
            .unwrap_or(0);

        let mut attempts = 0;
        let outcome = loop {
            attempts += 1;
            let mut answer = match self
                .session
                .call(self.process, &self.nodes[node_index], call)
            {
                Ok(answer) => answer,
                Err(why) => break Err(CallError::NotApplied(why)),
            };

            let Ok(received) = timeout_at(deadline, &mut answer).await else {
                // The program may still answer, so `late_reply` gets the call.
                self.overdue = Some(OverdueCall {
                    node: self.nodes[node_index].node.clone(),
                    call: call.clone(),
                    answer,
                });
                break Err(CallError::Unknown("timeout".to_owned()));
            };

            match received.map(|line| line.outcome) {
                Ok(Outcome::Completed(answer)) => break Ok(answer.into()),
                // An attempt just before the deadline would turn a certain failure into an unknown.
                Ok(Outcome::Elsewhere(_)) if Instant::now() + self.timeout / 2 < deadline => {
                    sleep(PAUSE).await;
                    node_index = (node_index + 1) % self.nodes.len();
                }
                Ok(Outcome::Failed(why) | Outcome::Elsewhere(why)) => {
                    break Err(CallError::NotApplied(why));
                }
                Ok(Outcome::Unknown(why)) => break Err(CallError::Unknown(why)),
                _ => break Err(CallError::Unknown("timeout".to_owned())),
            }
        };

        Reply {
            attempts,
            ..reply(&self.nodes[node_index].node, call, outcome)
        }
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
