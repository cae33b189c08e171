//! TikV's Raft, stepped by hand.

use std::collections::BTreeSet;

use prerequisites::cluster_seeds;

use super::*;
use crate::machine::counter::{Counter, CounterQuery};
use crate::replica::{Replica, Request};
use crate::testing::{Net, RandomRun, add};

type Logs = Net<TikvRaft<Counter>>;

#[test]
fn a_command_is_executed_once_and_read_at_the_leader() {
    let mut net = Logs::new(5, None, None, 1);
    let session = net.session();
    let id = net.leader();
    for _ in 0..2 {
        assert_eq!(net.done(id, add(session, 1)), Reply::Applied(1));
    }
    assert_eq!(net.done(id, Request::Query(CounterQuery)), Reply::Answer(1));
    let leader = Some(NodeId(id));
    for request in [add(session, 2), Request::Query(CounterQuery)] {
        assert_eq!(net.done(id % 5 + 1, request), Reply::NotLeader { leader });
    }
    assert_eq!(net.breaches, []);
}

#[test]
fn in_its_mode_any_node_answers_reads_also_when_a_question_is_lost() {
    let mut net = Logs::new(3, Some("follower-reads"), None, 1);
    let session = net.session();
    let id = net.leader();
    let other = id % 3 + 1;
    net.cut.insert((NodeId(other), NodeId(id)));
    let read = net.ask(other, Request::Query(CounterQuery));
    assert_eq!(net.done(id, add(session, 1)), Reply::Applied(1));
    assert!(!net.replies.contains_key(&read));
    net.cut.clear();
    net.pass(50);
    assert_eq!(net.replies[&read], Reply::Answer(1));
}

#[test]
fn a_deposed_leader_tells_those_who_wait() {
    let mut net = Logs::new(5, None, None, 2);
    let session = net.session();
    net.depose(session);
}

/// The node catches up even though the first snapshot is lost.
#[test]
fn logs_are_cut_and_a_lagging_node_gets_a_snapshot() {
    let mut net = Logs::new(3, None, None, 1);
    let session = net.session();
    let (id, away) = net.fall_behind(session);
    while !net.sent.contains_key("snapshot") {
        net.tick(id);
        net.tick(away);
        (0..net.wire.len()).for_each(|_| net.deliver(0));
    }
    net.wire.clear();
    net.pass(100);
    assert_eq!(net.sum(away), 100);
    assert!(net.sent["snapshot"] > 1);
    // The state that the node received is on its disk.
    net.crash(away);
    net.start(away);
    net.pass(20);
    assert_eq!(net.sum(away), 100);
    assert_eq!(net.breaches, []);
}

#[test]
fn members_come_and_go_also_the_leader_and_all_of_the_first() {
    let mut net = Logs::new(3, None, None, 1);
    let session = net.session();
    net.replace_all(session, 50);
    assert_eq!(net.breaches, []);
}

/// A real server serialises its disk and its messages in this way.
#[test]
fn what_is_saved_and_sent_can_be_written_down() {
    let mut net = Logs::new(3, None, None, 1);
    let session = net.session();
    let id = net.leader();
    for sequence in 1..=30 {
        net.done(id, add(session, sequence));
    }
    net.tick(id);
    net.ask(id, add(session, 31));
    assert!(!net.wire.is_empty());
    for (_, _, message) in &net.wire {
        let text = serde_json::to_string(message).unwrap();
        assert_eq!(
            &serde_json::from_str::<TikvMessage>(&text).unwrap(),
            message
        );
    }
    let text = serde_json::to_string(net.disk(id)).unwrap();
    *net.disk(id) = serde_json::from_str(&text).unwrap();
    net.crash(id);
    net.start(id);
    net.pass(100);
    assert_eq!(net.sum(id), 31);
    assert_eq!(net.breaches, []);
}

#[test]
fn members_change_one_at_a_time() {
    let mut net = Logs::new(5, None, None, 1);
    net.session();
    let id = net.leader();
    let removed = net.ask(id, Request::RemoveNode(NodeId(id % 5 + 1)));
    let early = net.ask(id, Request::RemoveNode(NodeId((id + 1) % 5 + 1)));
    net.pass(20);
    assert_eq!(net.replies[&removed], Reply::Done);
    assert!(matches!(net.replies[&early], Reply::Refused(_)));
}

#[test]
fn leadership_is_handed_over_on_request() {
    let mut net = Logs::new(5, None, None, 1);
    let session = net.session();
    net.hand_over(session);
}

#[test]
fn logs_agree_whatever_is_lost_whoever_crashes_and_whoever_is_a_member() {
    for seed in cluster_seeds(25) {
        RandomRun::<TikvRaft<Counter>>::new(seed, None, seed % 4 < 2).settle(100);
    }
}

/// The crate draws its timeouts from a generator that cannot be seeded.
#[test]
fn equal_seeds_give_equal_nodes() {
    let run = |seed| {
        let random_run = RandomRun::<TikvRaft<Counter>>::new(seed, None, false);
        let net = random_run.net;
        let up = net.members.iter().filter_map(|member| member.node.as_ref());
        let views: Vec<_> = up.map(Replica::view).collect();
        (format!("{:?}", net.wire), net.sent.clone(), views)
    };
    for seed in 0..5 {
        assert_eq!(run(seed), run(seed));
    }
    let terms: BTreeSet<u64> = (0..5).map(run).map(|(_, _, views)| views[0].term).collect();
    assert!(terms.len() > 1, "{terms:?}");
}
