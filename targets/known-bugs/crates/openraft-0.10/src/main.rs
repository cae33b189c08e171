//! A key-value server around openraft 0.10.

mod log;
mod machine;
mod network;

use std::sync::Arc;
use std::time::Duration;

use kv::{Answer, Command, Node, Refusal, Replica, Status, setting};
use machine::Machine;
use openraft::async_runtime::WatchReceiver;
use openraft::{ChangeMembers, Config, EmptyNode, ReadPolicy, ServerState, SnapshotPolicy};

#[cfg(not(feature = "old-api"))]
openraft::declare_raft_types!(pub Types: D = Command, R = Answer, Node = EmptyNode);
#[cfg(feature = "old-api")]
openraft::declare_raft_types!(
    pub Types: D = Command, R = Answer, Node = EmptyNode, SnapshotData = String
);

type Raft = openraft::Raft<Types, Machine>;

struct Server {
    raft: Raft,
    machine: Machine,
    reads: ReadPolicy,
}

fn main() {
    kv::run::<Server>();
}

impl Replica for Server {
    async fn start(node: Node) -> Server {
        let config = Config {
            heartbeat_interval: 100,
            election_timeout_min: 200,
            election_timeout_max: 400,
            install_snapshot_timeout: 1_000,
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: setting("ENTRIES_KEPT"),
            // Only with this does a leader that has lost its quorum let the others elect a new one.
            #[cfg(not(feature = "old-api"))]
            quorum_loss_probe_interval: Some(1_500),
            #[cfg(not(feature = "old-api"))]
            enable_pre_vote: Some(setting("PRE_VOTE")),
            ..Config::default()
        };
        let config = Arc::new(config.validate().expect("a setting is out of range"));

        let machine = Machine::new(node.disk.clone());
        let network = network::Network(node.peers);
        let log = log::Log(node.disk);
        let raft = Raft::new(node.id, config, network, log, machine.clone()).await;
        let raft = raft.expect("openraft does not start");

        if node.members.first() == Some(&node.id) {
            // A node that has run before refuses this.
            _ = raft.initialize(node.members).await;
        }
        tokio::spawn(take_snapshots(raft.clone()));

        let reads = if setting("LEASE_READS") {
            ReadPolicy::LeaseRead
        } else {
            ReadPolicy::ReadIndex
        };
        Server {
            raft,
            machine,
            reads,
        }
    }

    /// Once openraft has an update, its `ForwardToLeader` proves nothing: it also answers so for an
    /// entry that it has removed here, and that another node may still commit.
    async fn execute(&self, command: Command) -> Result<Answer, Refusal> {
        self.require_leader()?;
        if let Command::Read(key) = &command {
            let confirmed = self.raft.ensure_linearizable(self.reads.clone()).await;
            confirmed.map_err(|_| Refusal::NotLeader)?;
            return Ok(self.machine.state().store.read(key));
        }
        let written = self.raft.client_write(command).await;
        written
            .map(|response| response.data)
            .map_err(Refusal::unknown)
    }

    fn status(&self) -> Status {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        Status {
            role: format!("{:?}", metrics.state),
            // Several nodes may lead in one term of openraft, in the order of their ids.
            term: metrics.current_term * 100 + metrics.vote.leader_id.node_id,
            voters: metrics.membership_config.membership().voter_ids().collect(),
        }
    }

    /// A joint configuration that removes a node has the same voters as the one before it.
    fn membership(&self) -> Option<String> {
        let stored = (self.raft.metrics().borrow_watched().membership_config).clone();
        let entry = stored.log_id().as_ref()?;
        let voters = stored.membership().get_joint_config();
        Some(format!("{voters:?} from {entry}"))
    }

    fn digest(&self) -> (u64, u64) {
        let state = self.machine.state();
        (
            state.applied.map_or(0, |log_id| log_id.index),
            state.store.digest(),
        )
    }

    async fn answer_peer(&self, kind: &str, request: &str) -> Option<String> {
        network::answer(&self.raft, kind, request).await
    }

    async fn operate(&self, action: &str, node: u64) -> Result<(), Refusal> {
        self.require_leader()?;
        let change = match action {
            "leave" => ChangeMembers::RemoveVoters([node].into()),
            "join" => {
                let added = self.raft.add_learner(node, EmptyNode {}, false).await;
                added.map_err(Refusal::unknown)?;
                ChangeMembers::AddVoterIds([node].into())
            }
            "transfer" => {
                let asked = self.raft.trigger().transfer_leader(node).await;
                return asked.map_err(Refusal::unknown);
            }
            _ => return Err(Refusal::unknown("there is no such action")),
        };
        let changed = self.raft.change_membership(change, false).await;
        changed.map(drop).map_err(Refusal::unknown)
    }
}

impl Server {
    fn require_leader(&self) -> Result<(), Refusal> {
        let state = self.raft.metrics().borrow_watched().state;
        if state == ServerState::Leader {
            Ok(())
        } else {
            Err(Refusal::NotLeader)
        }
    }
}

/// Takes a snapshot at regular times, if the state has changed.
async fn take_snapshots(raft: Raft) {
    loop {
        tokio::time::sleep(Duration::from_millis(setting("SNAPSHOT_EVERY_MS"))).await;
        let metrics = raft.metrics().borrow_watched().clone();
        if metrics.last_applied > metrics.snapshot {
            _ = raft.trigger().snapshot().await;
        }
    }
}
