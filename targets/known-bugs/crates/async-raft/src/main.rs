//! A key-value server around async-raft.
//!
//! The server `openraft-0.6` looks alike, because openraft is a fork of async-raft. What needs
//! neither crate is shared in `kv`. The rest stays apart: their traits for storage and the network
//! differ, and this server works around bugs that the other must be free to show.

mod storage;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use async_raft::async_trait::async_trait;
use async_raft::error::ClientReadError;
use async_raft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, ClientWriteRequest, InstallSnapshotRequest,
    InstallSnapshotResponse, VoteRequest, VoteResponse,
};
use async_raft::{AppData, AppDataResponse, Config, Raft, RaftNetwork, SnapshotPolicy, State};
use kv::{Answer, Command, Node, Peers, Refusal, Replica, Status, decode, encode, setting};
use serde::{Deserialize, Serialize};
use storage::Storage;

/// The timeout of a call to a peer. async-raft sets none for a vote.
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

fn main() {
    kv::run::<Server>();
}

impl Replica for Server {
    async fn start(node: Node) -> Server {
        let config = Config::build("kv".to_owned())
            .heartbeat_interval(100)
            .election_timeout_min(300)
            .election_timeout_max(600)
            .snapshot_policy(SnapshotPolicy::LogsSinceLast(setting("SNAPSHOT_EVERY")));
        let config = Arc::new(config.validate().expect("a setting is out of range"));
        let storage = Arc::new(Storage::new(node.id, node.disk));
        let network = Arc::new(Network(node.peers));
        let raft = Raft::new(node.id, config, network, Arc::clone(&storage));
        if node.members.first() == Some(&node.id) {
            // A node that has run before refuses this.
            _ = raft.initialize(node.members.into_iter().collect()).await;
        }
        tokio::spawn(start_election_timer(raft.clone()));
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
        let request = ClientWriteRequest::new(Update(command));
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
            voters: metrics.membership_config.members.into_iter().collect(),
        }
    }

    fn digest(&self) -> (u64, u64) {
        let machine = self.storage.machine();
        (machine.applied, machine.store.digest())
    }

    async fn answer_peer(&self, kind: &str, request: &str) -> Option<String> {
        Some(match kind {
            "append" => encode(&self.append(decode(request)).await?),
            "vote" => encode(&self.vote(decode(request)).await?),
            _ => encode(&self.raft.install_snapshot(decode(request)).await.ok()?),
        })
    }
}

/// After a restart, async-raft waits for 30 s before it campaigns. A vote request from a node with
/// an empty log, which any node may get and has to refuse, starts the usual timer.
async fn start_election_timer(raft: Raft<Update, Reply, Network, Storage>) {
    tokio::time::sleep(Duration::from_millis(600)).await;
    let metrics = raft.metrics().borrow().clone();
    let is_waiting = metrics.state == State::Follower && metrics.current_leader.is_none();
    if is_waiting && metrics.last_log_index > 0 {
        let request = VoteRequest::new(metrics.current_term + 1, 0, 0, 0);
        _ = raft.vote(request).await;
    }
}

impl Server {
    /// Reads a key, unless no entry of this term is applied yet. async-raft confirms a read before
    /// a new leader's state is current.
    fn read(&self, key: &str) -> Result<Answer, Refusal> {
        let metrics = self.raft.metrics().borrow().clone();
        self.storage.catch_up(metrics.last_applied);
        if self.storage.has_applied_in(metrics.current_term) {
            Ok(self.storage.machine().store.read(key))
        } else {
            Err(Refusal::NotLeader)
        }
    }

    // async-raft logs its refusals only at the level TRACE, among thousands of other lines.
    async fn append(&self, request: AppendEntriesRequest<Update>) -> Option<AppendEntriesResponse> {
        let after = (request.prev_log_term, request.prev_log_index);
        let response = self.raft.append_entries(request).await.ok()?;
        if let Some(hint) = &response.conflict_opt {
            kv::log_conflict(after, (hint.term, hint.index)).await;
        }
        Some(response)
    }

    async fn vote(&self, request: VoteRequest) -> Option<VoteResponse> {
        let term = request.term;
        let theirs = (request.last_log_term, request.last_log_index);
        let response = self.raft.vote(request).await.ok()?;
        let ours = self.storage.last_log_id();
        kv::log_vote(term, response.vote_granted, theirs, ours);
        Some(response)
    }
}

struct Network(Peers);

#[async_trait]
impl RaftNetwork<Update> for Network {
    async fn append_entries(
        &self,
        to: u64,
        request: AppendEntriesRequest<Update>,
    ) -> Result<AppendEntriesResponse> {
        Ok(self.0.call(to, "append", &request, CALL_TIMEOUT).await?)
    }

    async fn install_snapshot(
        &self,
        to: u64,
        request: InstallSnapshotRequest,
    ) -> Result<InstallSnapshotResponse> {
        Ok(self.0.call(to, "snapshot", &request, CALL_TIMEOUT).await?)
    }

    async fn vote(&self, to: u64, request: VoteRequest) -> Result<VoteResponse> {
        Ok(self.0.call(to, "vote", &request, CALL_TIMEOUT).await?)
    }
}
