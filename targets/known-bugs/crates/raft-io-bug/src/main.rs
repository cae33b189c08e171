//! Shows the bug of docs/raft-io-stale-read.md, and exits with 1 if it has.

use std::collections::VecDeque;
use std::process::ExitCode;

use raft_io::{Action, Event, MemoryLog, RaftConfig, RaftNode};

fn start(id: u64, log: MemoryLog) -> RaftNode {
    RaftNode::with_log(RaftConfig::new(id, [0, 1, 2]), log)
}

/// Gives a node an event, and delivers all messages that follow among the `reachable` nodes.
/// Returns whether a node has answered a read.
fn run(nodes: &mut [RaftNode], reachable: &[u64], id: u64, event: Event) -> bool {
    let mut has_read = false;
    let mut events = VecDeque::from([(id, event)]);
    while let Some((id, event)) = events.pop_front() {
        for action in nodes[id as usize].step(event).unwrap() {
            match action {
                Action::Send { to, message } if reachable.contains(&to) => {
                    events.push_back((to, Event::Message(message)));
                }
                Action::Apply { index, .. } => println!("node {id} applies entry {index}"),
                Action::ReadReady { index, .. } => {
                    println!("node {id} reads at entry {index}");
                    has_read = true;
                }
                _ => {}
            }
        }
    }
    has_read
}

/// Lets time pass until the candidate leads. What the voter sends on its own ticks is lost.
fn elect(nodes: &mut [RaftNode], candidate: u64, voter: u64) {
    while !nodes[candidate as usize].is_leader() {
        run(nodes, &[], voter, Event::Tick);
        run(nodes, &[candidate, voter], candidate, Event::Tick);
    }
}

fn main() -> ExitCode {
    let mut nodes = [0, 1, 2].map(|id| start(id, MemoryLog::new()));
    elect(&mut nodes, 0, 1);

    // The probe of a read arrives only after node 0 has restarted and leads again.
    let probe = nodes[0].step(Event::Read { id: 1 }).unwrap().remove(0);
    let Action::Send { to, message } = probe else {
        panic!("a read begins with a probe");
    };
    nodes[0] = start(0, nodes[0].log().clone());
    elect(&mut nodes, 0, 1);
    run(&mut nodes, &[0, 1], to, Event::Message(message));

    // Node 0 is cut off. The others commit a write, and then node 0 gets a read.
    elect(&mut nodes, 1, 2);
    run(&mut nodes, &[1, 2], 1, Event::Propose(b"new".to_vec()));
    let has_read = run(&mut nodes, &[], 0, Event::Read { id: 2 });
    ExitCode::from(u8::from(has_read))
}
