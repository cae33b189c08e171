//! Tests of two-phase commit.

use super::*;
use crate::machine::counter::{Counter, CounterCommand, CounterQuery};
use crate::testing::Net;

type Cluster = Net<TwoPhaseCommit<Counter>>;

const READ: Request<Counter> = Request::Query(CounterQuery);

fn add(sequence: u64) -> Request<Counter> {
    Request::Apply {
        session: 1,
        sequence,
        command: CounterCommand(1),
    }
}

/// Three nodes, and session 1, which has made `updates` updates.
fn cluster(updates: u64) -> Cluster {
    with_bug(updates, None)
}

fn with_bug(updates: u64, bug: Option<Bug>) -> Cluster {
    let mut net = Cluster::new(3, None, bug, 7);
    assert_eq!(net.call(1, Request::OpenSession), Some(Reply::Session(1)));
    for sequence in 1..=updates {
        let reply = net.call(1, add(sequence));
        assert_eq!(
            reply,
            Some(Reply::Applied(i64::try_from(sequence).unwrap()))
        );
    }
    net
}

#[test]
fn all_nodes_commit_what_is_acknowledged() {
    let mut net = cluster(3);
    let leader = Some(NodeId(1));
    assert_eq!(net.call(3, READ), Some(Reply::NotLeader { leader }));
    assert_eq!(net.node(2).state(), Some((4, net.node(1).ledger.machine())));
    assert_eq!(net.node(3).state(), net.node(2).state());
}

#[test]
fn updates_that_come_during_a_vote_are_the_next_transaction() {
    let mut net = cluster(0);
    let tickets = [1, 2, 3].map(|sequence| net.ask(1, add(sequence)));
    net.flush();
    let replies = tickets.map(|ticket| net.reply(ticket));
    assert_eq!(replies, [1, 2, 3].map(|sum| Some(Reply::Applied(sum))));
    assert_eq!(net.node(1).committed, 3);
}

#[test]
fn a_participant_that_is_down_stops_all_updates_until_it_is_back() {
    let mut net = cluster(3);
    net.crash(3);
    let ticket = net.ask(1, add(4));
    net.pass(60);
    let refused = Reply::Refused("aborted without the vote of n3".to_owned());
    assert_eq!(net.reply(ticket), Some(refused));
    assert_eq!(net.call(1, READ), Some(Reply::Answer(3)));
    net.start(3);
    assert_eq!(net.call(1, add(4)), Some(Reply::Applied(4)));
    assert_eq!(net.node(3).state(), net.node(2).state());
}

#[test]
fn without_its_coordinator_nobody_decides() {
    let mut net = cluster(3);
    net.slow.insert((NodeId(2), NodeId(1)));
    let ticket = net.ask(1, add(4));
    net.flush();
    net.crash(1);
    net.slow.clear();
    net.pass(1_000);
    assert_eq!(net.reply(ticket), None);
    assert!(net.node(2).waits_for().is_some() && net.node(3).waits_for().is_some());
    net.start(1);
    net.pass(20);
    assert!(net.node(2).waits_for().is_none() && net.node(3).waits_for().is_none());
    assert_eq!(net.call(1, READ), Some(Reply::Answer(3)));
    assert_eq!(net.call(1, add(4)), Some(Reply::Applied(4)));
    assert_eq!(net.node(3).state(), net.node(2).state());
}

#[test]
fn a_participant_that_missed_the_decision_learns_it_from_the_next_transaction() {
    let mut net = cluster(3);
    net.slow.insert((NodeId(1), NodeId(3)));
    let ticket = net.ask(1, add(4));
    net.deliver(net.wire.len() - 1);
    net.flush();
    assert_eq!(net.reply(ticket), Some(Reply::Applied(4)));
    let (_, _, lost) = net.wire.pop().unwrap();
    assert!(matches!(
        lost,
        TwoPhaseMessage::Outcome { commits: true, .. }
    ));
    net.heal();
    net.start(3);
    assert_eq!(net.call(1, add(5)), Some(Reply::Applied(5)));
    assert_eq!(net.node(3).state(), net.node(2).state());
}

#[test]
fn a_late_vote_does_not_count_for_another_transaction() {
    let mut net = cluster(3);
    net.slow.insert((NodeId(2), NodeId(1)));
    net.ask(1, add(4));
    net.flush();
    let late = std::mem::take(&mut net.wire);
    net.start(1);
    net.heal();
    net.cut_links(&[1], &[2]);
    let ticket = net.ask(1, add(4));
    net.flush();
    net.wire.extend(late);
    net.flush();
    assert_eq!(net.reply(ticket), None);
    assert_eq!(net.node(1).committed, 4);
}

#[test]
fn an_acknowledged_update_survives_its_coordinator_unless_the_bug_is_on() {
    for (bug, sum) in [(None, 2), (Some(Bug::DecisionNotLogged), 0)] {
        let mut net = with_bug(2, bug);
        net.start(1);
        assert_eq!(net.call(1, READ), Some(Reply::Answer(sum)));
    }
}

#[test]
fn disks_keep_the_state_instead_of_all_updates() {
    let mut net = cluster(2_500);
    for node in 1..=3 {
        assert!(net.view(node).kept < UPDATES_MAX as u64);
        net.start(node);
        assert_eq!(net.view(node).applied, 2_501);
    }
    assert_eq!(net.call(1, add(2_501)), Some(Reply::Applied(2_501)));
}
