//! Triggers that are shown made-up events.

use super::*;
use crate::cluster::status::Role;
use crate::fault::Selector;
use crate::trigger::{CallPattern, Strike};

const NOT_CALM: Duration = Duration::ZERO;

fn armed(triggers: &[Trigger], seed: u64) -> ArmedTriggers {
    let nodes = (1..=3).map(NodeName::numbered).collect();
    ArmedTriggers::new(triggers, nodes, seed)
}

fn kill_on(condition: EventPattern) -> Trigger {
    Trigger::new(condition, vec![Strike::Kill])
}

fn kill(node: &str) -> Fault {
    Fault::Kill {
        nodes: vec![Selector::from(node)],
    }
}

fn status(roles: [(Role, u64); 3]) -> ClusterStatus {
    let node = |(role, term)| NodeStatus {
        alive: true,
        role: Some(role),
        term: Some(term),
        ..NodeStatus::default()
    };
    let nodes = (1..).map(NodeName::numbered).zip(roles.map(node)).collect();
    ClusterStatus { nodes }
}

#[test]
fn a_trigger_strikes_the_node_of_a_matching_event_as_often_as_it_may() {
    let trigger = Trigger {
        times: Some(2),
        ..kill_on(EventPattern::Log("installing snapshot".to_owned()))
    };
    let mut triggers = armed(&[trigger], 1);
    assert_eq!(triggers.unfired().count(), 1);
    let mut faults = |node, line: &str| {
        let event = NodeEvent::Log(line.to_owned());
        let decisions = triggers.decide(Nanos::ZERO, node, &event, NOT_CALM);
        Vec::from_iter(decisions.into_iter().map(|decision| decision.fault))
    };
    assert_eq!(faults(0, "taking a snapshot"), []);
    assert_eq!(faults(1, "INFO installing snapshot 7"), [kill("n2")]);
    assert_eq!(faults(2, "installing snapshot"), [kill("n3")]);
    assert_eq!(faults(2, "installing snapshot"), []);
    assert_eq!(triggers.unfired().count(), 0);
}

#[test]
fn a_status_shows_new_leaders_and_votes_once() {
    use Role::{Follower, Leader};
    let mut triggers = armed(&[kill_on(EventPattern::Vote)], 1);
    triggers.changes_in(&status([(Leader, 1), (Follower, 1), (Follower, 1)]));
    let elected = status([(Leader, 1), (Leader, 2), (Follower, 2)]);
    let changes = [(1, NodeEvent::Role(Leader)), (2, NodeEvent::Vote)];
    assert_eq!(triggers.changes_in(&elected), changes);
    assert_eq!(triggers.changes_in(&elected), []);
}

#[test]
fn a_chain_begins_only_after_calm_and_keeps_its_limit() {
    let second = Duration::from_secs(1);
    let chain = Trigger {
        times: Some(5),
        ..kill_on(EventPattern::Answer)
    };
    let opening = Trigger::new(EventPattern::Calm(second), vec![Strike::Isolate]);
    for seed in 0..50 {
        let mut triggers = armed(&[chain.clone(), opening.clone()], seed);
        triggers.changes_in(&status([(Role::Leader, 1); 3]));
        let mut strikes = |calm| triggers.decide(Nanos::ZERO, 2, &NodeEvent::Answer, calm);
        assert_eq!(strikes(second / 2), []);
        assert_eq!(strikes(second)[0].kind, FaultKind::Halves);
        let chained: usize = (0..20).map(|_| strikes(NOT_CALM).len()).sum();
        assert!((1..=5).contains(&chained), "{chained}");
    }
}

#[test]
fn a_deferred_strike_comes_at_a_later_event_and_not_after_its_time() {
    let trigger = Trigger {
        defer: 100,
        times: Some(1),
        ..kill_on(EventPattern::Answer)
    };
    for (later, expected) in [(Nanos::from_millis(1), 1), (Nanos::from_secs(9), 0)] {
        let mut triggers = armed(std::slice::from_ref(&trigger), 3);
        let mut strikes = |now| triggers.decide(now, 0, &NodeEvent::Answer, NOT_CALM).len();
        assert_eq!(strikes(Nanos::ZERO), 0);
        assert_eq!((0..9).map(|_| strikes(later)).sum::<usize>(), expected);
    }
}

#[test]
fn any_events_give_strikes_within_the_ranges_and_the_same_for_the_same_seed() {
    let trigger = Trigger {
        after: SpanRange::millis(0, 16),
        percent: 50,
        peer: 50,
        defer: 30,
        ..Trigger::new(
            EventPattern::Rare(Duration::from_millis(250)),
            vec![Strike::CutPair, Strike::Split, Strike::Delay],
        )
    };
    let decisions = |seed| {
        let mut triggers = armed(std::slice::from_ref(&trigger), seed);
        let mut chance = Chance::new(seed, "events");
        let mut decide = |millis: u64| {
            // A lab may name a node that does not exist.
            let node = chance.index(4);
            let to = chance.index(4);
            let bytes = chance.index(999);
            let event = NodeEvent::Send {
                to,
                bytes,
                form: None,
            };
            triggers.decide(Nanos::from_millis(50 * millis), node, &event, NOT_CALM)
        };
        Vec::from_iter((0..300).flat_map(&mut decide))
    };
    let nodes = Vec::from_iter((1..=3).map(NodeName::numbered));
    for seed in 0..10 {
        let drawn = decisions(seed);
        assert!(!drawn.is_empty() && drawn == decisions(seed));
        for decision in drawn {
            assert!(decision.start_delay <= trigger.after.max);
            assert!((trigger.duration.min..=trigger.duration.max).contains(&decision.duration));
            assert!(decision.fault.resolve(&nodes, None).is_ok(), "{decision:?}");
        }
    }
}

#[test]
fn a_chain_ends_with_its_episode() {
    let second = Duration::from_secs(1);
    let opening = Trigger {
        episode: Some(4 * second),
        ..Trigger::new(EventPattern::Calm(second), vec![Strike::Isolate])
    };
    let mut triggers = armed(&[kill_on(EventPattern::Answer), opening], 1);
    triggers.changes_in(&status([(Role::Leader, 1); 3]));
    let mut strikes = |secs, calm| {
        let now = Nanos::from_secs(secs);
        triggers.decide(now, 2, &NodeEvent::Answer, calm).len()
    };
    strikes(1, second);
    assert_eq!([strikes(5, NOT_CALM), strikes(6, NOT_CALM)], [1, 0]);
    strikes(7, second);
    assert_eq!(strikes(8, NOT_CALM), 1);
}

#[test]
fn a_strike_at_a_group_hits_the_receivers_of_the_latest_message() {
    let trigger = Trigger {
        group: 100,
        ..kill_on(EventPattern::Answer)
    };
    let mut triggers = armed(&[trigger], 1);
    for (to, bytes) in [(1, 10), (2, 10), (2, 90)] {
        triggers.decide(
            Nanos::ZERO,
            0,
            &NodeEvent::Send {
                to,
                bytes,
                form: None,
            },
            NOT_CALM,
        );
    }
    let decisions = triggers.decide(Nanos::ZERO, 0, &NodeEvent::Answer, NOT_CALM);
    let nodes = vec!["n1".into(), "n3".into()];
    assert_eq!(decisions[0].fault, Fault::Kill { nodes });
}

#[test]
fn failing_writes_of_a_group_hit_every_node() {
    let trigger = Trigger {
        group: 100,
        ..Trigger::new(EventPattern::Answer, vec![Strike::FailWrites])
    };
    let decisions = armed(&[trigger], 1).decide(Nanos::ZERO, 0, &NodeEvent::Answer, NOT_CALM);
    let fault = &decisions[0].fault;
    let hits_all = matches!(fault, Fault::FailWrites { nodes, .. } if nodes.len() == 3);
    assert!(hits_all, "{fault:?}");
}

#[test]
fn calm_lasts_until_an_update_has_reached_every_node() {
    let trigger = Trigger {
        awaits: Some(crate::trigger::Awaited::CatchUp),
        ..kill_on(EventPattern::Calm(Duration::ZERO))
    };
    let mut triggers = armed(&[trigger], 1);
    let strikes_at = |triggers: &mut ArmedTriggers, positions: [u64; 3]| {
        let mut status = status([(Role::Leader, 1), (Role::Follower, 1), (Role::Follower, 1)]);
        for (node, position) in status.nodes.values_mut().zip(positions) {
            node.applied = Some(position);
        }
        triggers.changes_in(&status);
        !triggers
            .decide(Nanos::ZERO, 0, &NodeEvent::Answer, NOT_CALM)
            .is_empty()
    };
    assert!(!strikes_at(&mut triggers, [5, 5, 5]));
    triggers.calm.note_update();
    assert!(!strikes_at(&mut triggers, [6, 6, 5]));
    assert!(strikes_at(&mut triggers, [9, 8, 6]));
}

#[test]
fn after_a_backlog_only_the_disk_calls_of_the_lagging_node_are_struck() {
    let second = Duration::from_secs(1);
    let backlog = Trigger {
        until: Some(Backlog {
            updates: 9,
            rate: None,
        }),
        ..Trigger::new(EventPattern::Calm(second), vec![Strike::Isolate])
    };
    let before = kill_on(EventPattern::Before(CallPattern::default()));
    let mut triggers = armed(&[before, backlog], 1);
    triggers.changes_in(&status([(Role::Leader, 1); 3]));
    let opening = triggers.decide(Nanos::ZERO, 2, &NodeEvent::Answer, second);
    let sync = NodeEvent::Before {
        id: 0,
        call: DiskCall::Sync,
        files: Vec::new(),
    };
    let struck = (0..3).filter(|node| {
        !triggers
            .decide(Nanos::ZERO, *node, &sync, NOT_CALM)
            .is_empty()
    });
    assert_eq!(
        Vec::from_iter(struck),
        [opening[0].backlog_goal.unwrap().node]
    );
}

#[test]
fn a_trigger_keeps_its_gap_and_its_share_of_overlaps() {
    let trigger = Trigger {
        gap: Some(Duration::from_secs(2)),
        overlap: Some(50),
        ..kill_on(EventPattern::Answer)
    };
    let mut triggers = armed(&[trigger], 1);
    let strikes_at = |triggers: &mut ArmedTriggers, second| {
        let now = Nanos::from_secs(second);
        let decisions = triggers.decide(now, 0, &NodeEvent::Answer, NOT_CALM);
        !decisions.is_empty()
    };
    for _ in 0..2 {
        assert!(strikes_at(&mut triggers, 0));
        triggers.earlier.begin();
    }
    assert!(!strikes_at(&mut triggers, 0));
    triggers.earlier.note(Nanos::from_secs(5), false);
    assert!(!strikes_at(&mut triggers, 6));
    assert!(strikes_at(&mut triggers, 7));
}

#[test]
fn a_trigger_that_was_held_back_by_another_strike_is_not_missed() {
    let trigger = Trigger {
        overlap: Some(0),
        ..kill_on(EventPattern::Vote)
    };
    let mut triggers = armed(&[trigger], 1);
    triggers.decide(Nanos::ZERO, 0, &NodeEvent::Answer, NOT_CALM);
    assert_eq!(triggers.unfired().count(), 1);
    triggers.earlier.begin();
    triggers.decide(Nanos::ZERO, 0, &NodeEvent::Answer, NOT_CALM);
    assert_eq!(triggers.unfired().count(), 0);
}
