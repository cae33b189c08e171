//! Hundreds of short runs of each protocol that is correct: a mistake that one seed in a hundred
//! shows is seen before it is committed. Each has a test of its own, so that they share the cores.

use std::time::Duration;

use super::protocols::plan_for;
use super::*;

const SEEDS: u32 = if cfg!(slow_tests) { 20 } else { 4 };
/// How long each run is under faults, in virtual time.
const TIME: Duration = Duration::from_secs(3);
/// Operations a second.
const RATE: u32 = 50;

/// Asserts for many seeds that the protocol has no violation, and that each run tested enough.
fn stands_its_faults(target: &str) {
    for seed in cluster_seeds(SEEDS) {
        let plan = plan_for(target, seed, |draft| {
            draft.time = Some(TIME);
            draft.rate = Some(RATE);
        });
        let run = simulate(&plan, SimOptions::default()).expect("a simulated protocol");
        assert_eq!(run.breach, None, "{target} {seed}");
        assert_eq!(run.summary.shortcomings(), [], "{target} {seed}");
        let verdict = judge(&plan, &run);
        let fine = matches!(verdict, Verdict::Linearizable(_));
        assert!(fine, "{target} {seed}: {verdict:?}");
    }
}

macro_rules! each_stands_its_faults {
    ($($test:ident: $target:literal,)*) => {$(
        #[test]
        fn $test() {
            stands_its_faults($target);
        }
    )*};
}

each_stands_its_faults! {
    single_stands_its_faults: "single",
    quorum_stands_its_faults: "quorum",
    two_phase_commit_stands_its_faults: "two-phase-commit",
    paxos_register_stands_its_faults: "paxos-register",
    paxos_stands_its_faults: "paxos",
    multi_paxos_stands_its_faults: "multi-paxos",
    raft_stands_its_faults: "raft",
}
