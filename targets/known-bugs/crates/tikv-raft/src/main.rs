//! A key-value server around the crate `raft` of TiKV. Reads use its `ReadIndex`.

mod core;
mod storage;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use kv::{Answer, Command, Mail, Node, Refusal, Replica, Status, decode, encode, info, setting};
use raft::prelude::{ConfChange, ConfChangeType};
use raft::{Config, RawNode};
use slog::{Drain, Logger, OwnedKVList, Record};
use tokio::sync::oneshot;

use crate::core::{Core, Ticket};
use crate::storage::{Log, unpack};

const TICK: Duration = Duration::from_millis(50);

struct Server {
    core: Arc<Mutex<Core>>,
    requests: AtomicU64,
}

fn main() {
    kv::exit_at_a_panic();
    kv::run::<Server>();
}

impl Replica for Server {
    async fn start(node: Node) -> Server {
        let log = Log::new(
            node.disk.clone(),
            Vec::from_iter(node.members.iter().copied()),
        );
        let config = Config {
            id: node.id,
            heartbeat_tick: 2,
            election_tick: 7,
            check_quorum: true,
            pre_vote: true,
            applied: log.base(),
            max_size_per_msg: setting("MESSAGE_BYTES"),
            batch_append: setting("BATCH_APPEND"),
            ..Config::default()
        };

        let raft = RawNode::new(&config, log, &Logger::root(Lines, slog::o!()));
        let core = Core::new(
            raft.expect("a setting is out of range"),
            Mail::new(&node).await,
        );
        let core = Arc::new(Mutex::new(core));

        // The crate counts its timeouts in ticks, which its user has to supply.
        let ticking = Arc::clone(&core);
        tokio::spawn(async move {
            loop {
                ticking.lock().unwrap().step(|core| core.node.tick());
                tokio::time::sleep(TICK).await;
            }
        });

        let requests = AtomicU64::new(0);
        Server { core, requests }
    }

    async fn execute(&self, command: Command) -> Result<Answer, Refusal> {
        let Command::Read(key) = &command else {
            let data = encode(&command).into_bytes();
            return self
                .request(|node, ticket| node.propose(ticket, data))
                .await;
        };
        let confirmed = self.request(|node, ticket| {
            // The crate would drop the request without a word.
            if !node.raft.commit_to_current_term() {
                return Err(raft::Error::ProposalDropped);
            }
            node.read_index(ticket);
            Ok(())
        });
        confirmed.await.map_err(|_| Refusal::NotLeader)?;
        Ok(self.core().store.read(key))
    }

    fn status(&self) -> Status {
        let raft = &self.core().node.raft;
        Status {
            role: format!("{:?}", raft.state),
            term: raft.term,
            voters: raft.prs().conf().to_conf_state().voters,
        }
    }

    fn digest(&self) -> (u64, u64) {
        let core = self.core();
        (core.applied(), core.store.digest())
    }

    async fn answer_peer(&self, _: &str, request: &str) -> Option<String> {
        self.core().step(|core| {
            for message in core.mail.receive(request)?.messages {
                // The crate refuses answers from nodes that are no longer members.
                _ = core.node.step(unpack(&decode::<Vec<u8>>(&message)));
            }
            Some(encode(&()))
        })
    }

    async fn operate(&self, action: &str, node_id: u64) -> Result<(), Refusal> {
        let change_type = match action {
            "leave" => ConfChangeType::RemoveNode,
            "join" => ConfChangeType::AddNode,
            _ => return Err(Refusal::unknown("there is no such action")),
        };
        let change = ConfChange {
            change_type,
            node_id,
            ..ConfChange::default()
        };
        let changed = self.request(|node, ticket| {
            if node.raft.has_pending_conf() {
                // The crate would replace the change with an empty entry.
                return Err(raft::Error::ProposalDropped);
            }
            node.propose_conf_change(ticket, change)
        });
        changed.await.map(drop)
    }
}

impl Server {
    fn core(&self) -> MutexGuard<'_, Core> {
        self.core.lock().unwrap()
    }

    /// Gives a request to the crate if this node leads, and waits for its answer.
    async fn request(
        &self,
        ask: impl FnOnce(&mut RawNode<Log>, Ticket) -> raft::Result<()>,
    ) -> Result<Answer, Refusal> {
        let (client, answer) = oneshot::channel();
        let number = self.requests.fetch_add(1, Ordering::Relaxed);
        self.core().step(|core| {
            let ticket = encode(&(core.node.raft.id, core.mail.life(), number)).into_bytes();
            if !core.leads() || ask(&mut core.node, ticket.clone()).is_err() {
                return Err(Refusal::NotLeader);
            }
            core.waiting.insert(ticket, client);
            Ok(())
        })?;
        answer.await.map_err(Refusal::unknown)
    }
}

/// Passes the crate's log lines on.
struct Lines;

impl Drain for Lines {
    type Ok = ();
    type Err = slog::Never;

    fn log(&self, record: &Record<'_>, _: &OwnedKVList) -> Result<(), slog::Never> {
        if record.level().is_at_least(slog::Level::Info) {
            info!("{}", record.msg());
        }
        Ok(())
    }
}
