//! Tests of registers on majorities.

use serde_json::json;

use super::*;
use crate::testing::Net;

type Cluster = Net<Quorum>;

fn write(value: u64) -> Request<Store> {
    apply(Command::Write {
        key: "k".to_owned(),
        value: json!(value),
    })
}

fn apply(command: Command) -> Request<Store> {
    Request::Apply {
        session: 0,
        sequence: 0,
        command,
    }
}

fn read() -> Request<Store> {
    let key = "k".to_owned();
    Request::Query(Query::Read { key })
}

fn value(value: impl Into<Value>) -> Option<Reply<Store>> {
    Some(Reply::Answer(Response::Value(value.into())))
}

const DONE: Option<Reply<Store>> = Some(Reply::Applied(Response::Done));

/// A write of 1 by n1 that reached only n2, before its client was answered.
fn half_written(mode: Option<&str>) -> (Cluster, u64) {
    let mut net = Cluster::new(5, mode, None, 7);
    let ticket = net.ask(1, write(1));
    // n1 reads from all nodes, and then its write reaches only n2.
    (0..net.wire.len()).for_each(|_| net.deliver(0));
    net.cut_links(&[1], &[3, 4, 5]);
    net.flush();
    assert_eq!(net.reply(ticket), None);
    (net, ticket)
}

#[test]
fn what_one_node_writes_all_nodes_read() {
    let mut net = Cluster::new(5, None, None, 7);
    assert_eq!(net.call(2, read()), value(Value::Null));
    for node in 1..=5 {
        assert_eq!(net.call(node, write(node)), DONE);
        for reader in 1..=5 {
            assert_eq!(net.call(reader, read()), value(node));
        }
    }
}

#[test]
fn a_minority_may_be_down_and_a_majority_may_not() {
    let mut net = Cluster::new(5, None, None, 7);
    net.crash(4);
    net.crash(5);
    assert_eq!(net.call(1, write(1)), DONE);
    net.crash(3);
    let reads = net.ask(1, read());
    let writes = net.ask(2, write(2));
    net.pass(200);
    let refused = Some(Reply::Refused("no majority answers".to_owned()));
    assert_eq!(net.reply(reads), refused);
    assert_eq!(net.reply(writes), refused);
    net.start(3);
    assert_eq!(net.call(3, read()), value(1));
}

#[test]
fn lost_messages_are_sent_again() {
    let mut net = Cluster::new(3, None, None, 7);
    net.cut_links(&[1], &[2, 3]);
    let ticket = net.ask(1, write(1));
    net.flush();
    assert_eq!(net.reply(ticket), None);
    net.heal();
    net.pass(20);
    assert_eq!(net.reply(ticket), DONE);
}

#[test]
fn a_write_that_was_told_to_somebody_is_given_up_as_uncertain() {
    let (mut net, ticket) = half_written(None);
    net.pass(200);
    assert_eq!(net.reply(ticket), Some(Reply::Uncertain));
}

#[test]
fn a_reader_writes_back_what_it_saw() {
    let (mut net, _) = half_written(None);
    net.crash(1);
    net.cut_links(&[2], &[5]);
    assert_eq!(net.call(2, read()), value(1));
    net.crash(2);
    assert_eq!(net.call(5, read()), value(1));
}

#[test]
fn without_writing_back_a_later_read_is_older() {
    let (mut net, _) = half_written(Some("no-write-back"));
    net.crash(1);
    assert_eq!(net.call(2, read()), value(1));
    net.crash(2);
    assert_eq!(net.call(5, read()), value(Value::Null));
}

#[test]
fn two_writes_of_one_node_at_once_have_different_tags() {
    let mut net = Cluster::new(3, None, None, 7);
    let tickets = [net.ask(1, write(1)), net.ask(1, write(2))];
    net.flush();
    assert_eq!(tickets.map(|ticket| net.reply(ticket)), [DONE, DONE]);
    let tag = |node| net.node(node).cells.get("k").tag;
    assert_eq!(
        tag(2),
        Tag {
            number: 2,
            node: NodeId(1)
        }
    );
    assert_eq!((tag(1), tag(3)), (tag(2), tag(2)));
}

#[test]
fn a_tag_is_not_used_again_after_a_crash() {
    let (mut net, _) = half_written(None);
    net.start(1);
    net.heal();
    net.cut_links(&[1], &[2]);
    assert_eq!(net.call(1, write(7)), DONE);
    assert_eq!(net.node(1).cells.get("k").tag.number, 2);
    assert_eq!(net.call(2, read()), value(7));
}

#[test]
fn an_answer_to_an_earlier_life_does_not_count() {
    let mut net = Cluster::new(3, None, None, 7);
    net.ask(1, write(1));
    net.slow.insert((NodeId(2), NodeId(1)));
    net.slow.insert((NodeId(3), NodeId(1)));
    net.flush();
    net.start(1);
    net.cut_links(&[1], &[2, 3]);
    let ticket = net.ask(1, read());
    net.slow.clear();
    net.flush();
    assert_eq!(net.reply(ticket), None);
}

#[test]
fn what_needs_consensus_is_refused() {
    let mut net = Cluster::new(3, None, None, 7);
    let key = || "k".to_owned();
    let commands = [
        Command::Cas {
            key: key(),
            old: json!(1),
            new: json!(2),
        },
        Command::Remove { key: key() },
        Command::Add {
            key: key(),
            amount: 1,
        },
    ];
    for command in commands {
        let reply = net.call(1, apply(command));
        assert!(matches!(reply, Some(Reply::Refused(_))), "{reply:?}");
    }
}

#[test]
fn acknowledged_values_survive_the_death_of_all_unless_the_bug_is_on() {
    for (bug, found) in [(None, json!(1)), (Some(Bug::TagNotPersisted), Value::Null)] {
        let mut net = Cluster::new(3, None, bug, 7);
        assert_eq!(net.call(1, write(1)), DONE);
        for node in 1..=3 {
            net.start(node);
        }
        net.crash(1);
        assert_eq!(net.call(2, read()), value(found));
    }
}
