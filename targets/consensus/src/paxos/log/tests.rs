//! Nodes of the log, stepped by hand.

use prerequisites::cluster_seeds;
use rand::RngExt;

use super::*;
use crate::machine::counter::{Counter, CounterCommand, CounterQuery};
use crate::replica::{Request, Setup};
use crate::testing::Net;

type Logs = Net<Paxos<Counter>>;

fn add(session: u64, sequence: u64) -> Request<Counter> {
    let command = CounterCommand(1);
    Request::Apply {
        session,
        sequence,
        command,
    }
}

fn open(net: &mut Logs, id: u64) -> u64 {
    let ticket = net.ask(id, Request::OpenSession);
    net.pass(100);
    match net.replies[&ticket] {
        Reply::Session(session) => session,
        ref other => panic!("{other:?}"),
    }
}

#[test]
fn commands_of_all_nodes_are_applied_once_each_and_in_one_order() {
    let mut net = Logs::new(5, None, None, 1);
    let sessions: Vec<u64> = (1..=5).map(|id| open(&mut net, id)).collect();
    let mut tickets = Vec::new();
    for sequence in 1..=4 {
        for (id, session) in (1..).zip(&sessions) {
            tickets.push(net.ask(id, add(*session, sequence)));
        }
        net.pass(200);
    }
    let again = net.ask(3, add(sessions[0], 4));
    net.pass(100);
    for id in 1..=5 {
        assert_eq!(net.node(id).state.machine.query(&CounterQuery), 20);
    }
    let sums: BTreeSet<i64> = tickets
        .iter()
        .map(|ticket| match net.replies[ticket] {
            Reply::Applied(sum) => sum,
            ref other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(sums, (1..=20).collect());
    assert!(matches!(net.replies[&again], Reply::Applied(_)));
    assert_eq!(net.breaches, []);
}

#[test]
fn a_read_through_the_log_sees_what_is_chosen_and_the_majority_read_does_not() {
    for (mode, seen) in [(None, 1), (Some("quorum-read"), 0)] {
        let mut net = Logs::new(3, mode, None, 1);
        let session = open(&mut net, 1);
        let write = net.ask(1, add(session, 1));
        // The write is chosen and acknowledged, but no other node has heard so yet.
        while !net.replies.contains_key(&write) {
            if net.wire.is_empty() {
                net.tick(1);
            } else {
                net.deliver(0);
            }
        }
        net.wire.clear();
        net.cut = [(NodeId(1), NodeId(2)), (NodeId(1), NodeId(3))].into();
        let read = net.ask(2, Request::Query(CounterQuery));
        for _ in 0..2_000 {
            (2..=3).for_each(|id| net.tick(id));
            while !net.wire.is_empty() && !net.replies.contains_key(&read) {
                net.deliver(0);
            }
        }
        assert_eq!(net.replies[&read], Reply::Answer(seen), "{mode:?}");
    }
}

/// Three nodes that take a snapshot after each `every` positions.
fn with_snapshots(every: &str) -> Logs {
    Logs::of(Setup {
        settings: [("snapshot-every".to_owned(), every.to_owned())].into(),
        ..Setup::new(NodeId(0), (1..=3).map(NodeId).collect())
    })
}

/// Lets node 3 miss 150 commands, adds node 4, and asserts that both catch up.
fn catch_up(mut net: Logs) -> Logs {
    net.crash(3);
    let session = open(&mut net, 1);
    for sequence in 1..=150 {
        net.ask(1, add(session, sequence));
        net.pass(4);
    }
    net.pass(100);
    net.start(3);
    net.start(4);
    net.pass(200);
    for id in [3, 4] {
        assert_eq!(net.node(id).state.machine.query(&CounterQuery), 150);
    }
    let served = net.ask(4, add(session, 151));
    net.pass(50);
    assert_eq!(net.replies[&served], Reply::Applied(151));
    assert_eq!(net.breaches, []);
    net
}

#[test]
fn a_new_node_and_one_that_was_away_replay_the_whole_log() {
    let net = catch_up(with_snapshots("0"));
    assert!(!net.sent.contains_key("snapshot"));
    assert!(net.view(1).kept > 150);
}

#[test]
fn logs_are_cut_and_who_is_behind_begins_with_a_snapshot() {
    let mut net = catch_up(with_snapshots("20"));
    assert!(net.sent.contains_key("snapshot"));
    assert!((1..=4).all(|id| net.view(id).kept <= 30));
    // A restart does not need the truncated entries.
    (1..=4).for_each(|id| net.crash(id));
    net.heal();
    net.pass(50);
    assert_eq!(net.node(4).state.machine.query(&CounterQuery), 151);
}

/// Node 3 cannot tell that the snapshot it installs contains its command, so it proposes it again.
#[test]
fn a_command_that_its_node_finds_in_a_snapshot_is_executed_once() {
    let mut net = with_snapshots("20");
    let session = open(&mut net, 1);
    let lost = net.ask(3, add(session, 1));
    // The command reaches an acceptor, and all answers are lost.
    while !net
        .disk(1)
        .open
        .values()
        .any(|kept| kept.accepted.is_some())
    {
        net.deliver(0);
    }
    net.wire.clear();
    net.isolate(3);
    let other = open(&mut net, 2);
    for sequence in 1..=60 {
        net.ask(2, add(other, sequence));
        net.pass(4);
    }
    assert!(!net.replies.contains_key(&lost));
    net.cut.clear();
    net.pass(300);
    assert!(net.sent.contains_key("snapshot"));
    assert_eq!(net.replies[&lost], Reply::Applied(1));
    (1..=3).for_each(|id| assert_eq!(net.node(id).state.machine.query(&CounterQuery), 61));
}

#[test]
fn a_minority_may_fail_and_a_majority_may_not() {
    for nodes in [3, 5, 7] {
        let mut net = Logs::new(nodes, None, None, nodes);
        let session = open(&mut net, 1);
        let minority = nodes / 2;
        (2..2 + minority).for_each(|id| net.crash(id));
        let goes = net.ask(1, add(session, 1));
        net.pass(200);
        assert_eq!(net.replies[&goes], Reply::Applied(1), "{nodes} nodes");
        net.crash(nodes);
        let waits = net.ask(1, add(session, 2));
        net.pass(300);
        assert!(!net.replies.contains_key(&waits), "{nodes} nodes");
        net.start(2);
        net.pass(1_000);
        assert_eq!(net.replies[&waits], Reply::Applied(2), "{nodes} nodes");
    }
}

#[test]
fn logs_agree_whatever_is_lost_and_whoever_crashes() {
    for seed in cluster_seeds(25) {
        let nodes = if seed % 2 == 0 { 3 } else { 5 };
        let mut net = Logs::new(nodes, None, None, seed);
        let session = open(&mut net, 1);
        let mut sequence = 0;
        for _ in 0..1_500 {
            if net.chance.random_range(0..30) == 0 {
                // Each command is sent to two nodes.
                sequence += 1;
                for _ in 0..2 {
                    let id = net.chance.random_range(1..=nodes);
                    net.ask(id, add(session, sequence));
                }
            }
            net.random_step(true);
        }
        net.heal();
        let last = net.ask(2, add(session, sequence + 1));
        net.pass(1_000);
        assert_eq!(net.breaches, [], "seed {seed}");
        assert!(net.replies.contains_key(&last), "seed {seed}");
        let sums: BTreeSet<i64> = (1..=nodes)
            .map(|id| net.node(id).state.machine.query(&CounterQuery))
            .collect();
        assert_eq!(sums.len(), 1, "seed {seed}: {sums:?}");
        let most = i64::try_from(sequence).unwrap() + 1;
        assert!(sums.iter().all(|sum| *sum <= most), "seed {seed}");
        assert!(net.audit.agreement.len() > 3, "seed {seed}");
    }
}
