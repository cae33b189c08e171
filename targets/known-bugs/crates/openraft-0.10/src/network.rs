//! The calls between nodes, on both sides.

use kv::{Peers, decode, encode};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft::network::RPCOption;
use openraft::network::v2::RaftNetworkV2;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest,
    VoteRequest, VoteResponse,
};
use openraft::type_config::alias::VoteOf;
use openraft::{EmptyNode, RaftNetworkFactory};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::machine::{Snapshot, State};
use crate::{Raft, Types};

#[cfg(not(feature = "old-api"))]
type Transferred = openraft::raft::TransferLeaderResponse<Types>;
#[cfg(feature = "old-api")]
type Transferred = ();

/// Passes a peer's request to openraft, and returns the answer; `None` if openraft has stopped.
pub async fn answer(raft: &Raft, kind: &str, request: &str) -> Option<String> {
    Some(match kind {
        "append" => encode(&raft.append_entries(decode(request)).await.ok()?),
        "vote" => encode(&raft.vote(decode(request)).await.ok()?),
        #[cfg(not(feature = "old-api"))]
        "pre-vote" => encode(&raft.pre_vote(decode(request)).await.ok()?),
        "transfer" => encode(&raft.handle_transfer_leader(decode(request)).await.ok()?),
        _ => {
            let (vote, text): (_, String) = decode(request);
            let snapshot = decode::<State>(&text).snapshot();
            encode(&raft.install_full_snapshot(vote, snapshot).await.ok()?)
        }
    })
}

pub struct Network(pub Peers);

/// The client through which openraft calls one peer.
pub struct PeerClient {
    peers: Peers,
    to: u64,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = PeerClient;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> PeerClient {
        let peers = self.0.clone();
        PeerClient { peers, to }
    }
}

impl PeerClient {
    async fn call<T: DeserializeOwned>(
        &self,
        kind: &str,
        request: impl Serialize + Send + Sync,
        option: RPCOption,
    ) -> Result<T, RPCError<Types>> {
        let answer = self.peers.call(self.to, kind, &request, option.hard_ttl());
        (answer.await).map_err(|error| RPCError::Network(NetworkError::new(&error)))
    }
}

impl RaftNetworkV2<Types> for PeerClient {
    #[cfg(not(feature = "old-api"))]
    type SnapshotData = String;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<Types>, RPCError<Types>> {
        self.call("append", request, option).await
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.call("vote", request, option).await
    }

    #[cfg(not(feature = "old-api"))]
    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.call("pre-vote", request, option).await
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<Transferred, RPCError<Types>> {
        self.call("transfer", request, option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            answer = self.call("snapshot", (vote, snapshot.snapshot), option) => Ok(answer?),
        }
    }
}
