//! A key-value server around OmniPaxos. Reads go through the log, like updates.

mod entry;
mod storage;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use entry::{Proposal, ProposalId};
use kv::{
    Answer, Command, Mail, Node, Refusal, Replica, Status, Store, decode, encode, info, setting,
};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use storage::Journal;
use tokio::sync::oneshot;

const TICK: Duration = Duration::from_millis(50);

struct Core {
    paxos: OmniPaxos<Proposal, Journal>,
    journal: Journal,
    mail: Mail,
    store: Store,
    /// How many entries have led to the store.
    applied: usize,
    proposed: u64,
    waiting: HashMap<ProposalId, oneshot::Sender<Answer>>,
    /// 0 switches snapshots off.
    snapshot_every: usize,
}

struct Server {
    core: Arc<Mutex<Core>>,
    members: Vec<u64>,
}

fn main() {
    kv::exit_at_a_panic();
    kv::run::<Server>();
}

impl Replica for Server {
    async fn start(node: Node) -> Server {
        let members = Vec::from_iter(node.members.iter().copied());
        let cluster = ClusterConfig {
            configuration_id: 1,
            nodes: members.clone(),
            flexible_quorum: None,
        };
        let server = ServerConfig {
            pid: node.id,
            election_tick_timeout: 4,
            resend_message_tick_timeout: 6,
            flush_batch_tick_timeout: 1,
            batch_size: setting("BATCH_SIZE"),
            buffer_size: 64,
            ..ServerConfig::default()
        };

        let journal = Journal::new(node.disk.clone());
        let paxos = cluster.build_for_server(server, journal.clone());
        let core = Arc::new(Mutex::new(Core {
            paxos: paxos.expect("a setting is out of range"),
            journal,
            mail: Mail::new(&node).await,
            store: Store::default(),
            applied: 0,
            proposed: 0,
            waiting: HashMap::new(),
            snapshot_every: setting("SNAPSHOT_EVERY"),
        }));

        // The crate counts its timeouts in ticks, which its user has to supply.
        let ticking = Arc::clone(&core);
        tokio::spawn(async move {
            loop {
                ticking.lock().unwrap().step(|core| core.paxos.tick());
                tokio::time::sleep(TICK).await;
            }
        });

        Server { core, members }
    }

    async fn execute(&self, command: Command) -> Result<Answer, Refusal> {
        let (sender, answer) = oneshot::channel();
        self.core().step(|core| core.propose(command, sender))?;
        answer.await.map_err(Refusal::unknown)
    }

    fn status(&self) -> Status {
        let core = self.core();
        let ballot = core.paxos.get_promise();
        let role = if core.leads() { "Leader" } else { "Follower" };
        Status {
            role: role.to_owned(),
            term: u64::from(ballot.n) * 100 + ballot.pid,
            voters: self.members.clone(),
        }
    }

    fn digest(&self) -> (u64, u64) {
        let core = self.core();
        (core.applied as u64, core.store.digest())
    }

    async fn answer_peer(&self, _: &str, request: &str) -> Option<String> {
        self.core().step(|core| {
            let delivery = core.mail.receive(request)?;
            if delivery.follows_gap {
                info!("reconnected to {}", delivery.from);
                core.paxos.reconnected(delivery.from);
            }
            for message in delivery.messages {
                core.paxos.handle_incoming(decode(&message));
            }
            Some(encode(&()))
        })
    }
}

impl Server {
    fn core(&self) -> MutexGuard<'_, Core> {
        self.core.lock().unwrap()
    }
}

impl Core {
    fn leads(&self) -> bool {
        self.paxos.get_current_leader() == Some((self.paxos.get_pid(), true))
    }

    fn propose(&mut self, command: Command, to: oneshot::Sender<Answer>) -> Result<(), Refusal> {
        if !self.leads() {
            return Err(Refusal::NotLeader);
        }
        self.proposed += 1;
        let id = (self.paxos.get_pid(), self.mail.life(), self.proposed);
        self.waiting.insert(id, to);
        let proposed = self.paxos.append(Proposal { id, command });
        proposed.map_err(|_| Refusal::unknown("the configuration has ended"))
    }

    /// Applies `change`, syncs the journal, and only then sends messages and applies decided
    /// entries.
    fn step<T>(&mut self, change: impl FnOnce(&mut Core) -> T) -> T {
        let result = change(self);
        self.journal.sync();
        let mut messages = Vec::new();
        self.paxos.take_outgoing_messages(&mut messages);
        for message in messages {
            self.mail.send(message.get_receiver(), encode(&message));
        }
        let decided = self.paxos.read_decided_suffix(self.applied);
        decided
            .into_iter()
            .flatten()
            .for_each(|entry| self.apply(entry));
        let due = self.paxos.get_compacted_idx() + self.snapshot_every;
        if self.snapshot_every > 0 && self.applied >= due {
            let taken = self.paxos.snapshot(Some(self.applied), true);
            taken.expect("the applied entries are decided");
        }
        result
    }

    fn apply(&mut self, entry: LogEntry<Proposal>) {
        match entry {
            LogEntry::Decided(proposal) => {
                self.applied += 1;
                let answer = self.store.apply(&proposal.command);
                if let Some(client) = self.waiting.remove(&proposal.id) {
                    _ = client.send(answer);
                }
            }
            LogEntry::Snapshotted(entry) => {
                info!("going from entry {} to {}", self.applied, entry.trimmed_idx);
                self.applied = entry.trimmed_idx;
                self.store = entry.snapshot.into_store();
            }
            other => panic!("the decided log holds {other:?}"),
        }
    }
}
