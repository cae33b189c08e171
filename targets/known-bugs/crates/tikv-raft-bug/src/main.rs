//! Shows the bug of docs/tikv-raft-batch-append.md, and exits with 1 if it has.

use std::process::ExitCode;

use raft::prelude::{Config, Message, RawNode};
use raft::storage::MemStorage;

/// The voters are the nodes 1, 2 and 3. Node 3 never runs.
const ABSENT: u64 = 3;

struct Node(RawNode<MemStorage>);

impl Node {
    fn start(id: u64, batch_append: bool) -> Self {
        let mut config = Config::new(id);
        config.batch_append = batch_append;
        config.max_size_per_msg = raft::NO_LIMIT;
        let storage = MemStorage::new_with_conf_state(([1, 2, ABSENT], []));
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        Node(RawNode::new(&config, storage, &logger).expect("the config is valid"))
    }

    /// Steps all these messages before one `Ready`, and returns what the node then sends.
    fn receive(&mut self, messages: Vec<Message>) -> Vec<Message> {
        for message in messages {
            self.0.step(message).expect("a member has sent it");
        }

        let mut ready = self.0.ready();
        let stored = self.0.store().wl().append(ready.entries());
        stored.expect("the entries follow the log");
        let mut sent = ready.take_messages();
        sent.append(&mut ready.take_persisted_messages());
        sent.append(&mut self.0.advance(ready).take_messages());
        sent.retain(|message| message.to != ABSENT);
        sent
    }

    fn propose(&mut self) -> Vec<Message> {
        self.0.propose(Vec::new(), b"x".to_vec()).expect("it leads");
        self.receive(Vec::new())
    }
}

/// Delivers these messages to the follower, and all that follow from them in both directions.
fn deliver(leader: &mut Node, follower: &mut Node, mut messages: Vec<Message>) {
    while !messages.is_empty() {
        messages = leader.receive(follower.receive(messages));
    }
}

/// Whether the leader commits an entry that no other node has.
fn commits_alone(batch_append: bool) -> bool {
    let mut leader = Node::start(1, batch_append);
    let mut follower = Node::start(2, batch_append);
    leader.0.campaign().expect("it is a voter");
    let campaign = leader.receive(Vec::new());
    deliver(&mut leader, &mut follower, campaign);

    // Entry 2 is slow, so the follower answers a heartbeat and then rejects entry 3.
    let slow_entry = leader.propose();
    let fast_entry = leader.propose();
    leader.0.ping();
    let mut answers = follower.receive(leader.receive(Vec::new()));
    answers.append(&mut follower.receive(fast_entry));

    // The first answer queues an empty append, and the second puts the missing entries into it.
    let slow_repair = leader.receive(answers);
    for append in &slow_repair {
        let entries: Vec<u64> = append.entries.iter().map(|entry| entry.index).collect();
        println!("  an append after entry {} has {entries:?}", append.index);
    }

    // The follower catches up without the repair. Entry 4 is lost, and only then comes the repair.
    deliver(&mut leader, &mut follower, slow_entry);
    leader.propose();
    leader.receive(follower.receive(slow_repair));

    let committed = leader.0.raft.raft_log.committed;
    let held = follower.0.raft.raft_log.last_index();
    println!("  the leader has committed entry {committed}, and the follower has up to {held}");
    committed > held
}

fn main() -> ExitCode {
    let mut has_shown = false;
    for batch_append in [false, true] {
        println!("batch_append = {batch_append}");
        has_shown |= commits_alone(batch_append);
    }
    ExitCode::from(u8::from(has_shown))
}
