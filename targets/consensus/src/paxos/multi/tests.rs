//! A log with a leader, stepped by hand.

use std::collections::BTreeSet;

use prerequisites::cluster_seeds;

use super::*;
use crate::machine::counter::{Counter, CounterCommand, CounterQuery};
use crate::paxos::Paxos;
use crate::replica::{Audit, Input, Replica, Request, Setup};
use crate::testing::{Net, RandomRun, add};

type Logs = Net<MultiPaxos<Counter>>;

#[test]
fn commands_and_reads_go_to_the_leader_and_others_name_it() {
    let mut net = Logs::new(5, None, None, 1);
    let session = net.session();
    let id = net.leader();
    assert_eq!(net.done(id, add(session, 1)), Reply::Applied(1));
    assert_eq!(net.done(id, add(session, 1)), Reply::Applied(1));
    assert_eq!(net.done(id, Request::Query(CounterQuery)), Reply::Answer(1));
    let other = id % 5 + 1;
    let leader = Some(NodeId(id));
    for request in [add(session, 2), Request::Query(CounterQuery)] {
        assert_eq!(net.done(other, request), Reply::NotLeader { leader });
    }
}

/// How many messages 50 commands take, one after the other, without heartbeats: no time passes.
fn messages<R: Replica<Machine = Counter>>(mut net: Net<R>) -> usize {
    net.pass(100);
    let mut opened = None;
    for id in 1..=5 {
        let ticket = net.ask(id, Request::OpenSession);
        net.pass(20);
        if let Some(Reply::Session(session)) = net.replies.get(&ticket) {
            opened = Some((id, *session));
            break;
        }
    }
    let (id, session) = opened.expect("some node opens a session");
    net.sent.clear();
    for sequence in 1..=50 {
        let ticket = net.ask(id, add(session, sequence));
        while !net.wire.is_empty() {
            net.deliver(0);
        }
        assert!(matches!(net.replies[&ticket], Reply::Applied(_)));
    }
    net.sent.values().sum()
}

#[test]
fn a_command_takes_half_the_messages_of_the_log_without_a_leader() {
    let with = messages(Logs::new(5, None, None, 1));
    let without = messages(Net::<Paxos<Counter>>::new(5, None, None, 1));
    // Without a leader, each of four peers costs two round trips and a notice of the choice. With
    // one, it costs one round trip, which also carries that notice.
    assert_eq!((without, with), (50 * 20, 50 * 8));
}

#[test]
fn a_minority_may_fail_and_a_majority_may_not() {
    for nodes in [3, 5, 7] {
        let mut net = Logs::new(nodes, None, None, nodes);
        let session = net.session();
        for _ in 0..nodes / 2 {
            let id = net.leader();
            net.crash(id);
        }
        let id = net.leader();
        assert_eq!(net.done(id, add(session, 1)), Reply::Applied(1));
        let last = (1..=nodes).find(|other| *other != id && net.is_up(*other));
        net.crash(last.unwrap());
        let waits = net.ask(id, add(session, 2));
        net.pass(200);
        assert!(!matches!(net.replies.get(&waits), Some(Reply::Applied(_))));
        assert!(net.leaders().is_empty(), "{nodes} nodes");
        net.heal();
        let id = net.leader();
        let reply = net.done(id, add(session, 2));
        assert_eq!(reply, Reply::Applied(2), "{nodes} nodes");
    }
}

#[test]
fn an_old_leader_answers_nothing_alone_and_follows_when_it_is_back() {
    let mut net = Logs::new(5, None, None, 2);
    let session = net.session();
    let (_, new) = net.depose(session);
    let term = net.view(new).term;
    net.cut.clear();
    net.pass(100);
    assert_eq!((net.leaders(), net.view(new).term), (vec![new], term));
    assert_eq!(net.done(new, add(session, 1)), Reply::Applied(1));
    net.pass(20);
    for id in 1..=5 {
        assert_eq!(net.sum(id), 1);
    }
}

#[test]
fn a_new_leader_proposes_again_what_was_accepted_and_fills_gaps() {
    let mut net = Logs::new(3, None, None, 1);
    let session = net.session();
    let old = net.leader();
    let other = old % 3 + 1;
    // Of two commands only the second reaches an acceptor.
    net.wire.clear();
    let commit = net.view(old).commit;
    let ballot = net.node(old).promised;
    let accept = message::Accept {
        ballot,
        first: commit + 2,
        actions: vec![Action::Apply {
            session,
            sequence: 2,
            command: CounterCommand(7),
        }],
        commit,
        beat: 0,
    };
    let message = MultiMessage(MultiBody::Accept(accept));
    net.wire.push((NodeId(old), NodeId(other), message));
    net.deliver(0);
    net.crash(old);
    let new = net.leader();
    net.pass(20);
    assert_eq!(net.sum(new), 7);
    assert_eq!(net.view(new).commit, commit + 2);
    assert_eq!(net.node(new).slots[&(commit + 1)].action, Action::Nothing);
}

#[test]
fn logs_are_cut_and_a_lagging_node_gets_a_snapshot() {
    let mut net = Logs::new(3, None, None, 1);
    let session = net.session();
    let (id, away) = net.fall_behind(session);
    net.pass(50);
    assert_eq!(net.sum(away), 100);
    assert!(net.sent.contains_key("snapshot"));
    // Another node falls behind. It is needed for the next majority, so it may have to catch up
    // from the promises.
    let behind = (1..=3).find(|other| *other != id && *other != away);
    net.crash(behind.unwrap());
    for sequence in 101..=150 {
        net.ask(id, add(session, sequence));
        net.pass(2);
    }
    net.crash(id);
    net.start(behind.unwrap());
    let new = net.leader();
    assert_eq!(net.done(new, add(session, 151)), Reply::Applied(151));
    assert_eq!(net.breaches, []);
}

#[test]
fn members_come_and_go_also_the_leader_and_all_of_the_first() {
    let mut net = Logs::new(3, None, None, 1);
    let session = net.session();
    net.replace_all(session, 0);
    // The nodes that left are not needed, not even after all others restart.
    (4..=6).for_each(|id| net.crash(id));
    (4..=6).for_each(|id| net.start(id));
    let id = net.leader();
    assert_eq!(net.done(id, add(session, 8)), Reply::Applied(8));
    // The nodes that left without learning of it agree on nothing among themselves.
    net.heal();
    net.pass(100);
    assert_eq!(net.breaches, []);
    assert_eq!(net.leaders().len(), 1);
}

#[test]
fn nothing_is_proposed_behind_a_change_of_members() {
    let mut net = Logs::new(3, None, None, 1);
    let session = net.session();
    let id = net.leader();
    net.ask(id, Request::RemoveNode(NodeId(id % 3 + 1)));
    let refused = net.ask(id, add(session, 1));
    assert!(matches!(net.replies[&refused], Reply::Refused(_)));
    net.pass(20);
    let id = net.leader();
    assert_eq!(net.done(id, add(session, 1)), Reply::Applied(1));
}

/// An operator switches a node off as soon as its removal is confirmed. The other member may crash
/// at any point of its last step.
#[test]
fn the_last_of_two_members_serves_once_the_removal_of_the_other_is_confirmed() {
    for (removes_itself, survive) in (0..8).flat_map(|n| [(true, n), (false, n)]) {
        let mut net = Logs::new(2, None, None, 1);
        let session = net.session();
        let leader = net.leader();
        let gone = if removes_itself { leader } else { 3 - leader };
        net.pass(20);
        let ticket = net.ask(leader, Request::RemoveNode(NodeId(gone)));
        net.deliver(0);
        let (from, _, message) = net.wire.remove(0);
        net.step(leader, Input::Message { from, message }, Some(survive));
        if net.replies.get(&ticket) != Some(&Reply::Done) {
            assert!(survive < 7, "the removal is never confirmed");
            continue;
        }
        net.wire.clear();
        net.crash(1);
        net.crash(2);
        net.start(3 - gone);
        net.pass(200);
        assert_eq!(net.leaders(), [3 - gone], "{removes_itself} {survive}");
        assert_eq!(net.done(3 - gone, add(session, 1)), Reply::Applied(1));
    }
}

#[test]
fn the_last_of_two_members_also_takes_a_removal_that_waited_for_a_snapshot() {
    let leader = NodeId(1);
    let members = [NodeId(1), NodeId(2)];
    let setup = Setup::new(NodeId(2), members.into());
    let mut last = MultiPaxos::<Counter>::start(&setup, &MultiDisk::default()).unwrap();
    let ballot = Ballot {
        round: 1,
        node: leader,
    };
    let beat = 0;
    let removal = message::Accept {
        ballot,
        first: 2,
        actions: vec![Action::Change {
            after: 0,
            members: [NodeId(2)].into(),
        }],
        commit: 1,
        beat,
    };
    last.receive(leader, MultiBody::Accept(removal));
    assert_eq!(last.members(), members.into());
    let data = PaxosState::<Counter>::new(members.into()).encode();
    let snapshot = PaxosSnapshot { position: 1, data };
    last.receive(
        leader,
        MultiBody::Install {
            ballot,
            snapshot,
            beat,
        },
    );
    assert_eq!(last.members(), [NodeId(2)].into());
}

#[test]
fn a_candidate_that_took_over_a_snapshot_does_not_agree_with_an_older_leader() {
    let members = BTreeSet::from_iter((1..=5).map(NodeId));
    let setup = Setup::new(NodeId(2), members.clone());
    let mut node = MultiPaxos::<Counter>::start(&setup, &MultiDisk::default()).unwrap();
    let ballot = |round, id| Ballot {
        round,
        node: NodeId(id),
    };
    node.round = 2;
    node.campaign(false);
    let data = PaxosState::<Counter>::new(members).encode();
    let snapshot = Some(PaxosSnapshot { position: 9, data });
    node.on_promise(NodeId(3), ballot(3, 2), snapshot, Vec::new());
    let stale = message::Accept {
        ballot: ballot(1, 1),
        first: 9,
        actions: vec![Action::OpenSession],
        commit: 8,
        beat: 0,
    };
    node.receive(NodeId(1), MultiBody::Accept(stale));
    let Some(Output::Send { message, .. }) = node.outputs.pop() else {
        panic!("the leader gets no answer");
    };
    assert!(
        matches!(message.0, MultiBody::Refused { .. }),
        "{message:?}"
    );
}

#[test]
fn a_sole_member_may_forget_an_addition_that_its_disk_never_had() {
    let mut net = Logs::new(1, None, None, 1);
    let session = net.session();
    let ticket = 1_000;
    let request = Request::AddNode(NodeId(2));
    net.step(1, Input::Request { ticket, request }, Some(0));
    net.start(1);
    let id = net.leader();
    assert_eq!(net.done(id, add(session, 1)), Reply::Applied(1));
    net.done(id, Request::AddNode(NodeId(3)));
    assert_eq!(net.breaches, []);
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
        let random_run = RandomRun::<MultiPaxos<Counter>>::new(seed, None, seed % 4 < 2);
        let net = random_run.settle(50);
        let unchecked = Audit::<MultiPaxos<Counter>>::unchecked(&net.audit);
        assert_eq!(unchecked, [], "seed {seed}");
    }
}

#[test]
fn every_planted_bug_breaks_agreement_in_some_schedule() {
    for bug in Bug::of("multi-paxos") {
        let found = (0..1_000).find(|seed| {
            let random_run = RandomRun::<MultiPaxos<Counter>>::new(*seed, Some(bug), false);
            !random_run.net.breaches.is_empty()
        });
        assert!(found.is_some(), "{bug}");
    }
}
