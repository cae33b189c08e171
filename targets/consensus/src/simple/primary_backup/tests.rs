//! Tests of primary and backups.

use super::*;
use crate::machine::counter::{Counter, CounterCommand, CounterQuery};
use crate::replica::Request;
use crate::testing::Net;

type Cluster = Net<PrimaryBackup<Counter>>;

const READ: Request<Counter> = Request::Query(CounterQuery);

fn add(session: u64, sequence: u64) -> Request<Counter> {
    Request::Apply {
        session,
        sequence,
        command: CounterCommand(1),
    }
}

fn session(net: &mut Cluster, node: u64) -> u64 {
    match net.call(node, Request::OpenSession) {
        Some(Reply::Session(session)) => session,
        other => panic!("{other:?}"),
    }
}

/// Three nodes, and a session at n1 that has made `updates` updates.
fn cluster(updates: u64) -> (Cluster, u64) {
    let mut net = Cluster::new(3, None, None, 7);
    let session = session(&mut net, 1);
    for sequence in 1..=updates {
        let reply = net.call(1, add(session, sequence));
        assert_eq!(
            reply,
            Some(Reply::Applied(i64::try_from(sequence).unwrap()))
        );
    }
    (net, session)
}

#[test]
fn backups_copy_and_send_clients_to_the_primary() {
    let (mut net, _) = cluster(3);
    let leader = Some(NodeId(1));
    assert_eq!(net.call(2, READ), Some(Reply::NotLeader { leader }));
    for node in 1..=3 {
        assert_eq!(net.view(node).applied, 4);
    }
}

#[test]
fn a_primary_that_lives_is_never_replaced() {
    let (mut net, _) = cluster(1);
    net.pass(1_000);
    assert_eq!(net.view(1).role, Role::Leader);
    assert_eq!(net.view(3).term, 0);
}

#[test]
fn the_next_node_takes_over_with_what_it_copied() {
    let (mut net, session) = cluster(3);
    net.crash(1);
    net.pass(60);
    assert_eq!(net.view(2).role, Role::Leader);
    assert_eq!(net.call(2, add(session, 3)), Some(Reply::Applied(3)));
    assert_eq!(net.call(2, add(session, 4)), Some(Reply::Applied(4)));
    assert_eq!(net.view(3).applied, net.view(2).applied);
    assert_eq!(net.view(3).leader, Some(NodeId(2)));
}

#[test]
fn an_acknowledged_update_that_nobody_copied_is_lost() {
    let (mut net, session) = cluster(3);
    net.cut_links(&[1], &[2, 3]);
    assert_eq!(net.call(1, add(session, 4)), Some(Reply::Applied(4)));
    net.crash(1);
    net.pass(60);
    assert_eq!(net.call(2, READ), Some(Reply::Answer(3)));
}

#[test]
fn two_primaries_answer_while_they_do_not_hear_each_other() {
    let (mut net, session) = cluster(3);
    net.cut_links(&[1], &[2, 3]);
    net.cut_links(&[2, 3], &[1]);
    net.pass(60);
    assert_eq!(net.call(2, add(session, 4)), Some(Reply::Applied(4)));
    assert_eq!(net.call(1, READ), Some(Reply::Answer(3)));
    assert_eq!(net.view(1).role, Role::Leader);
    assert_eq!(net.view(2).role, Role::Leader);
}

#[test]
fn who_comes_back_into_a_later_epoch_takes_its_primarys_state() {
    let (mut net, session) = cluster(3);
    net.cut_links(&[1], &[2, 3]);
    for sequence in 4..=9 {
        net.call(1, add(session, sequence));
    }
    net.crash(1);
    net.pass(60);
    net.heal();
    net.pass(20);
    assert_eq!(net.view(1).role, Role::Follower);
    assert_eq!(net.view(1).applied, 4);
    net.start(1);
    assert_eq!(net.view(1).applied, 4);
    assert_eq!(net.node(1).ledger.machine().query(&CounterQuery), 3);
    assert!(net.notes.contains(&(NodeId(1), Note::StepsDown)));
}

#[test]
fn copies_that_come_early_wait_and_lost_ones_are_sent_again() {
    let (mut net, session) = cluster(1);
    net.ask(1, add(session, 2));
    net.ask(1, add(session, 3));
    net.wire.reverse();
    net.flush();
    assert_eq!(net.view(2).applied, 4);
    net.cut_links(&[1], &[2]);
    net.call(1, add(session, 4));
    assert_eq!(net.view(2).applied, 4);
    net.heal();
    net.pass(10);
    assert_eq!(net.view(2).applied, 5);
}

#[test]
fn who_was_away_for_long_gets_the_state() {
    let (mut net, session) = cluster(1);
    net.crash(3);
    for sequence in 2..=1_500 {
        net.call(1, add(session, sequence));
    }
    assert!(net.view(1).kept < UPDATES_MAX as u64);
    net.start(3);
    net.pass(20);
    assert_eq!(net.view(3).applied, 1_501);
}

#[test]
fn a_waiting_node_draws_all_others_into_its_epoch() {
    let (mut net, session) = cluster(1);
    net.cut_links(&[1, 2], &[3]);
    net.pass(60);
    assert_eq!(net.view(3).term, 1);
    net.heal();
    net.pass(200);
    let leaders = (1..=3).filter(|node| net.view(*node).role == Role::Leader);
    assert_eq!(leaders.collect::<Vec<_>>(), [3]);
    assert_eq!(net.call(3, add(session, 2)), Some(Reply::Applied(2)));
    assert_eq!(net.view(1).applied, 3);
}
