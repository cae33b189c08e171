//! A key-value server around openraft 0.6, the fork in which the bugs of async-raft were fixed.
//! With the feature `api-07` it serves 0.7.

mod storage;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use kv::{Answer, Command, Node, Peers, Refusal, Replica, Status, decode, encode, setting};
use openraft::async_trait::async_trait;
use openraft::error::ClientReadError;
use openraft::raft::{InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest, VoteResponse};
use openraft::{
    AppData, AppDataResponse, AppendEntriesRequest, AppendEntriesResponse, Config, LogId, Raft,
    RaftNetwork, SnapshotPolicy, State,
};
use serde::{Deserialize, Serialize};
use storage::Storage;

/// The timeout of a call to a peer. openraft sets none for a vote.
const CALL_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Update(Command);
impl AppData for Update {}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Reply(Answer);
impl AppDataResponse for Reply {}

struct Server {
    raft: Raft<Update, Reply, Network, Storage>,
    storage: Arc<Storage>,
}

/// The term and the index of an entry. Where 0.7 has no entry, 0.6 has zeros.
fn position(id: impl Into<Option<LogId>>) -> (u64, u64) {
    id.into()
        .map_or((0, 0), |log_id| (log_id.term, log_id.index))
}

fn main() {
    kv::run::<Server>();
}

impl Replica for Server {
    async fn start(node: Node) -> Server {
        let config = Config {
            heartbeat_interval: 100,
            election_timeout_min: 300,
            election_timeout_max: 600,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(setting("SNAPSHOT_EVERY")),
            #[cfg(not(feature = "api-07"))]
            max_applied_log_to_keep: setting("SNAPSHOT_EVERY"),
            ..Config::build(&["server"]).expect("the defaults are valid")
        };
        let storage = Arc::new(Storage::new(node.id, node.disk));
        let network = Arc::new(Network(node.peers));
        let raft = Raft::new(node.id, Arc::new(config), network, Arc::clone(&storage));
        if node.members.first() == Some(&node.id) {
            // A node that has run before refuses this.
            _ = raft.initialize(node.members).await;
        }
        Server { raft, storage }
    }

    async fn execute(&self, command: Command) -> Result<Answer, Refusal> {
        if self.raft.metrics().borrow().state != State::Leader {
            return Err(Refusal::NotLeader);
        }
        if let Command::Read(key) = &command
            && !setting::<bool>("READS_IN_LOG")
        {
            return match self.raft.client_read().await {
                Ok(()) => self.read(key),
                Err(ClientReadError::ForwardToLeader(_)) => Err(Refusal::NotLeader),
                Err(error) => Err(Refusal::unknown(error)),
            };
        }
        let request = Update(command);
        #[cfg(not(feature = "api-07"))]
        let request = openraft::raft::ClientWriteRequest::new(request);
        let written = self.raft.client_write(request).await;
        written
            .map(|response| response.data.0)
            .map_err(Refusal::unknown)
    }

    fn status(&self) -> Status {
        let metrics = self.raft.metrics().borrow().clone();
        Status {
            role: format!("{:?}", metrics.state),
            term: metrics.current_term,
            voters: metrics.membership_config.membership.ith_config(0),
        }
    }

    fn digest(&self) -> (u64, u64) {
        let machine = self.storage.machine();
        (machine.applied.index, machine.store.digest())
    }

    async fn answer_peer(&self, kind: &str, request: &str) -> Option<String> {
        Some(match kind {
            "append" => encode(&self.append(decode(request)).await?),
            "vote" => encode(&self.vote(decode(request)).await?),
            _ => encode(&self.raft.install_snapshot(decode(request)).await.ok()?),
        })
    }
}

impl Server {
    /// Reads a key, unless no entry of this term is applied yet. openraft 0.6 confirms a read
    /// before a new leader's state is current.
    fn read(&self, key: &str) -> Result<Answer, Refusal> {
        let term = self.raft.metrics().borrow().current_term;
        let machine = self.storage.machine();
        if machine.applied.term == term {
            Ok(machine.store.read(key))
        } else {
            Err(Refusal::NotLeader)
        }
    }

    async fn append(&self, request: AppendEntriesRequest<Update>) -> Option<AppendEntriesResponse> {
        let after = position(request.prev_log_id);
        let response = self.raft.append_entries(request).await.ok()?;
        #[cfg(not(feature = "api-07"))]
        let hint = response.conflict.map(position);
        #[cfg(feature = "api-07")]
        let hint = response.conflict.then_some(after);
        if let Some(hint) = hint {
            kv::log_conflict(after, hint).await;
        }
        Some(response)
    }

    async fn vote(&self, request: VoteRequest) -> Option<VoteResponse> {
        let term = request.term;
        let theirs = position(request.last_log_id);
        let response = self.raft.vote(request).await.ok()?;
        let ours = position(self.storage.last_log_id());
        kv::log_vote(term, response.vote_granted, theirs, ours);
        Some(response)
    }
}

struct Network(Peers);

#[async_trait]
impl RaftNetwork<Update> for Network {
    async fn send_append_entries(
        &self,
        to: u64,
        request: AppendEntriesRequest<Update>,
    ) -> Result<AppendEntriesResponse> {
        Ok(self.0.call(to, "append", &request, CALL_TIMEOUT).await?)
    }

    async fn send_install_snapshot(
        &self,
        to: u64,
        request: InstallSnapshotRequest,
    ) -> Result<InstallSnapshotResponse> {
        Ok(self.0.call(to, "snapshot", &request, CALL_TIMEOUT).await?)
    }

    async fn send_vote(&self, to: u64, request: VoteRequest) -> Result<VoteResponse> {
        Ok(self.0.call(to, "vote", &request, CALL_TIMEOUT).await?)
    }
}
