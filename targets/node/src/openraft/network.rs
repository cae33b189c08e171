//! Carries the calls between openraft nodes as messages of the transport.
//!
//! The transport loses what it cannot carry and promises no order. A question that is not answered
//! in time has failed, as far as openraft is concerned; an answer that comes later is dropped.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::error::{
    Fatal, NetworkError, RPCError, RaftError, ReplicationClosed, StreamingError,
};
use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{EmptyNode, OptionalSend};
use serde::{Deserialize, Serialize};
use testimony_consensus::NodeId;
use tokio::sync::mpsc::Receiver;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::saved::SavedSnapshot;
use super::types::{Raft, Snapshot, Types, Vote};
use crate::peers::Sender;

/// The low bits of a request's number count requests, and the high bits identify the node's start.
const LIFE_BITS: u32 = 32;

/// A message between nodes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    /// A question, with the number that its answer is to have.
    Question(u64, Question),
    /// The answer to one of the receiver's questions.
    Answer(u64, RpcAnswer),
}

/// A request to another node.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Question {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    Install(Vote, SavedSnapshot),
}

/// The reply to a request.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum RpcAnswer {
    Append(AppendEntriesResponse<u64>),
    Vote(VoteResponse<u64>),
    Install(SnapshotResponse<u64>),
}

/// Sends this node's requests to its peers, and matches the answers to them.
#[derive(Debug)]
pub(crate) struct RpcClient {
    sender: Sender,
    next: AtomicU64,
    waiting: Mutex<HashMap<u64, oneshot::Sender<RpcAnswer>>>,
}

impl RpcClient {
    /// `life` identifies this start of the node. It keeps request numbers unique across restarts,
    /// since a peer may still deliver the answer to an older request.
    pub(crate) fn new(sender: Sender, life: u64) -> Self {
        RpcClient {
            sender,
            next: AtomicU64::new(life << LIFE_BITS),
            waiting: Mutex::default(),
        }
    }

    /// The answer of node `to`, if it comes within `patience`.
    async fn ask(&self, to: u64, question: Question, patience: Duration) -> Option<RpcAnswer> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let (sender, answer) = oneshot::channel();
        self.waiting().insert(number, sender);
        let _guard = PendingGuard {
            calls: self,
            number,
        };
        let message = Message::Question(number, question);
        self.sender.send(NodeId(to), &message);
        timeout(patience, answer).await.ok()?.ok()
    }

    /// Takes an answer. An answer whose caller no longer waits is dropped.
    fn take(&self, number: u64, answer: RpcAnswer) {
        if let Some(waiting) = self.waiting().remove(&number) {
            drop(waiting.send(answer));
        }
    }

    /// Takes the lock even if it is poisoned, because no panic leaves the data half changed.
    fn waiting(&self) -> MutexGuard<'_, HashMap<u64, oneshot::Sender<RpcAnswer>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Forgets a question when it is answered, and when openraft does not wait any longer.
struct PendingGuard<'a> {
    calls: &'a RpcClient,
    number: u64,
}

impl Drop for PendingGuard<'_> {
    fn drop(&mut self) {
        self.calls.waiting().remove(&self.number);
    }
}

/// Passes the peers' messages to openraft, and its answers back, until the transport closes.
pub(crate) async fn dispatch_incoming(
    raft: Raft,
    calls: Arc<RpcClient>,
    mut inbox: Receiver<(NodeId, Message)>,
) {
    while let Some((from, message)) = inbox.recv().await {
        match message {
            Message::Answer(number, answer) => calls.take(number, answer),
            Message::Question(number, question) => {
                let raft = raft.clone();
                let calls = Arc::clone(&calls);
                tokio::spawn(async move {
                    if let Ok(answer) = answer(&raft, question).await {
                        calls.sender.send(from, &Message::Answer(number, answer));
                    }
                });
            }
        }
    }
}

/// Answers another node's request.
///
/// # Errors
/// If openraft has stopped. The caller gets no answer then.
async fn answer(raft: &Raft, question: Question) -> Result<RpcAnswer, RaftError<u64>> {
    Ok(match question {
        Question::Append(entries) => RpcAnswer::Append(raft.append_entries(entries).await?),
        Question::Vote(candidate) => RpcAnswer::Vote(raft.vote(candidate).await?),
        Question::Install(vote, snapshot) => {
            let installed = raft.install_full_snapshot(vote, snapshot.into_openraft());
            RpcAnswer::Install(installed.await?)
        }
    })
}

/// Creates openraft's client for each peer.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    pub(crate) calls: Arc<RpcClient>,
}

/// The client through which openraft calls one peer.
#[derive(Clone, Debug)]
pub(crate) struct PeerClient {
    calls: Arc<RpcClient>,
    to: u64,
}

/// Why a question has failed.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("no answer in time")]
struct Unanswered;

impl RaftNetworkFactory<Types> for Network {
    type Network = PeerClient;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> PeerClient {
        let calls = Arc::clone(&self.calls);
        PeerClient { calls, to }
    }
}

type CallError = RPCError<u64, EmptyNode, RaftError<u64>>;

impl RaftNetwork<Types> for PeerClient {
    async fn append_entries(
        &mut self,
        entries: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, CallError> {
        let question = Question::Append(entries);
        match self.calls.ask(self.to, question, option.hard_ttl()).await {
            Some(RpcAnswer::Append(answer)) => Ok(answer),
            _ => Err(NetworkError::new(&Unanswered).into()),
        }
    }

    async fn vote(
        &mut self,
        candidate: VoteRequest<u64>,
        option: RPCOption,
    ) -> Result<VoteResponse<u64>, CallError> {
        let question = Question::Vote(candidate);
        match self.calls.ask(self.to, question, option.hard_ttl()).await {
            Some(RpcAnswer::Vote(answer)) => Ok(answer),
            _ => Err(NetworkError::new(&Unanswered).into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Types, Fatal<u64>>> {
        let question = Question::Install(vote, SavedSnapshot::from(snapshot));
        let answer = self.calls.ask(self.to, question, option.hard_ttl());
        tokio::select! {
            closed = cancel => Err(closed.into()),
            answer = answer => match answer {
                Some(RpcAnswer::Install(answer)) => Ok(answer),
                _ => Err(NetworkError::new(&Unanswered).into()),
            },
        }
    }
}
