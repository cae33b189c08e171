//! Of 2n + 1 nodes n may be dead: the others serve. With one more dead nothing is answered, and
//! when they are back the cluster serves again.

use std::time::Duration;

use testimony_engine::{Fault, FaultKind, NemesisDraft, NodeName, PlannedInjection, Selector};

use super::protocols::plan_for;
use super::*;

/// How long the nodes are dead.
const TIME: Duration = Duration::from_secs(6);

/// A run of so many nodes in which the last `dead` are dead for all the time of faults.
fn run_with_dead(target: &str, nodes: u32, dead: u32) -> (Plan, SimRun) {
    let last = (nodes - dead + 1..=nodes).map(|number| Selector::Node(NodeName::numbered(number)));
    let injection = PlannedInjection {
        id: 1,
        at: Duration::ZERO,
        duration: TIME,
        kind: FaultKind::KillMinority,
        fault: Fault::Kill {
            nodes: last.collect(),
        },
    };
    let plan = plan_for(target, u64::from(nodes), |draft| {
        draft.nodes = Some(nodes);
        draft.time = Some(TIME);
        draft.injections = Some(vec![injection.clone()]);
    });
    let run = run(&plan);
    (plan, run)
}

fn a_minority_may_die_and_a_majority_stops(target: &str) {
    for faulty in [1, 2, 3] {
        let nodes = 2 * faulty + 1;
        let (_, few) = run_with_dead(target, nodes, faulty);
        let (plan, many) = run_with_dead(target, nodes, faulty + 1);
        let served = |run: &SimRun| run.summary.completed_during_faults;
        assert!(served(&few) > 500, "{target}, {nodes}: {}", served(&few));
        // Calls in flight when the nodes died may still be answered.
        assert!(served(&many) < 50, "{target}, {nodes}: {}", served(&many));
        for run in [&few, &many] {
            assert_eq!(run.breach, None, "{target}, {nodes}");
            let recovered = matches!(run.summary.recovery, Recovery::Recovered { .. });
            assert!(recovered, "{target}, {nodes}: {:?}", run.summary.recovery);
        }
        assert!(matches!(judge(&plan, &many), Verdict::Linearizable(_)));
    }
}

#[test]
fn raft_serves_while_a_majority_lives() {
    a_minority_may_die_and_a_majority_stops("raft");
}

#[test]
fn multi_paxos_serves_while_a_majority_lives() {
    a_minority_may_die_and_a_majority_stops("multi-paxos");
}

#[test]
fn paxos_serves_while_a_majority_lives() {
    a_minority_may_die_and_a_majority_stops("paxos");
}

#[test]
fn registers_on_majorities_serve_while_a_majority_lives() {
    a_minority_may_die_and_a_majority_stops("quorum");
}

/// Simulates a run whose leader is killed and never comes back.
fn without_its_leader(target: &str, seed: u64) -> SimRun {
    let plan = plan_for(target, seed, |draft| {
        draft.time = Some(TIME);
        draft.nemesis = Some(NemesisDraft::only([FaultKind::LoseLeader]));
    });
    assert_eq!(plan.injections.len(), 1, "{target} {seed}");
    run(&plan)
}

#[test]
fn a_protocol_with_elections_survives_the_loss_of_its_leader() {
    for target in ["raft", "multi-paxos"] {
        for seed in 0..4 {
            let run = without_its_leader(target, seed);
            assert_eq!(run.summary.shortcomings(), [], "{target} {seed}");
            let recovered = matches!(run.summary.recovery, Recovery::Recovered { .. });
            assert!(recovered, "{target} {seed}: {:?}", run.summary.recovery);
        }
    }
}

#[test]
fn a_single_node_is_unavailable_while_it_is_down() {
    for seed in 0..4 {
        let run = without_its_leader("single", seed);
        let silent = matches!(run.summary.recovery, Recovery::NotRecovered { .. });
        assert!(silent, "{seed}: {:?}", run.summary.recovery);
    }
}

/// The nodes that have voted may neither commit nor abort: only the coordinator's log knows.
#[test]
fn two_phase_commit_blocks_when_its_coordinator_is_gone() {
    for seed in 0..4 {
        let run = without_its_leader("two-phase-commit", seed);
        let Recovery::NotRecovered { silent } = &run.summary.recovery else {
            panic!("{seed}: {:?}", run.summary.recovery);
        };
        assert_eq!(silent, &["n2", "n3", "n4", "n5"], "{seed}");
    }
}
