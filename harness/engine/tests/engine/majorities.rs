//! After the faults, each node has to count towards a majority again.

use std::time::Duration;

use testimony_engine::finding::{Severity, Symptom};
use testimony_engine::proof::{Excuse, MajorityRecord};
use testimony_engine::{FaultKind, NodeName, Plan, Scenario};

use crate::fixture::resolve;
use crate::lab::{self, Options, Outcome, Real};

const SECOND: Duration = Duration::from_secs(1);
const FOR_GOOD: Duration = Duration::from_secs(3_600);

fn node(name: &str) -> NodeName {
    NodeName::new(name)
}

/// A plan that kills these nodes in turn, and takes nodes away in this `way`.
fn plan(nodes: u32, way: &str, killed: &[&str]) -> Plan {
    let mut text = format!(
        "seed = 3\nnodes = {nodes}\nrate = 20\ntime = '4s'\nfindings.take_away = '{way}'\n"
    );
    for (index, name) in killed.iter().enumerate() {
        text += &format!(
            "[[injections]]\nat = '{}s'\nduration = '1s'\nkind = 'kill-one'\n\
             fault = {{ do = 'kill', nodes = ['{name}'] }}\n",
            index * 2
        );
    }
    resolve(Scenario::from_toml(&text).unwrap())
}

fn options(real: Real) -> Options {
    Options {
        real: Some(real),
        ..lab::options(3)
    }
}

fn with_n3_behind(time: Duration) -> Options {
    options(Real {
        behind: Some((node("n3"), time)),
        ..Real::default()
    })
}

fn assert_passes(outcome: &Outcome, record: MajorityRecord) {
    assert_eq!(outcome.findings, []);
    assert_eq!(outcome.summary.shortcomings(), []);
    assert_eq!(outcome.injected, outcome.healed);
    assert_eq!(outcome.majorities, Some(record));
}

#[test]
fn a_correct_cluster_counts_each_node_and_its_absences_are_no_faults_of_the_run() {
    for (nodes, way) in [(3, "pause"), (4, "kill"), (5, "partition"), (7, "kill")] {
        for (killed, hides_leader) in [("n1", false), ("n3", false), ("n3", true)] {
            let real = Real {
                hides_leader,
                ..Real::default()
            };
            let outcome = lab::run(&plan(nodes, way, &[killed]), &options(real));
            assert_passes(&outcome, MajorityRecord::Served);
            assert_eq!(outcome.summary.all_injections().verified, 1);
            assert!(outcome.summary.injections.keys().eq([&FaultKind::KillOne]));
        }
    }
}

#[test]
fn a_follower_that_never_catches_up_is_found_and_a_slow_one_is_not() {
    for nodes in [3, 5] {
        let plan = plan(nodes, "pause", &["n3"]);
        let outcome = lab::run(&plan, &with_n3_behind(FOR_GOOD));
        let [finding] = &outcome.findings[..] else {
            panic!("{:?}", outcome.findings);
        };
        assert!(finding.is_violation());
        assert_eq!(finding.symptom(), Some(Symptom::OutsideMajority));
        assert!(finding.nodes.contains(&node("n3")) && !finding.nodes.contains(&node("n1")));
        assert_eq!(outcome.injected, outcome.healed);

        for seconds in [6, 30, 90] {
            let outcome = lab::run(&plan, &with_n3_behind(SECOND * seconds));
            assert_passes(&outcome, MajorityRecord::Served);
        }
    }
}

#[test]
fn nothing_is_demanded_of_a_cluster_that_needs_a_node_while_it_is_healthy() {
    for (needed, hides_leader) in [("n1", true), ("n2", false)] {
        let real = Real {
            needed: Some(node(needed)),
            hides_leader,
            ..Real::default()
        };
        let outcome = lab::run(&plan(3, "pause", &["n3"]), &options(real));
        assert_passes(&outcome, MajorityRecord::Needs(vec![node(needed)]));
    }
}

#[test]
fn a_cluster_that_needs_its_first_leader_is_not_accused() {
    let real = Real {
        needed: Some(node("n1")),
        ..Real::default()
    };
    let outcome = lab::run(&plan(3, "pause", &["n1"]), &options(real));
    let excuses = Vec::from_iter(outcome.findings.iter().map(|finding| finding.excuse));
    assert_eq!(excuses, [Some(Excuse::NoControl)]);
}

#[test]
fn an_interrupt_brings_every_node_back_and_leaves_a_failed_try_open() {
    for tenths in (10..90).step_by(3).chain([200, 400]) {
        let mut options = with_n3_behind(FOR_GOOD);
        options.interrupts = vec![SECOND * tenths / 10];
        let outcome = lab::run(&plan(3, "pause", &["n3"]), &options);
        assert_eq!(outcome.injected, outcome.healed, "{tenths}");
        assert_ne!(outcome.majorities, Some(MajorityRecord::Served));
        let severities = Vec::from_iter(outcome.findings.iter().map(|finding| finding.severity));
        assert!(!severities.contains(&Severity::Violation), "{tenths}");
        assert!(tenths < 200 || severities == [Severity::Broken], "{tenths}");
    }
}

#[test]
fn faults_and_heals_that_fail_accuse_no_node() {
    for seed in 0..30 {
        let mut options = options(Real::default());
        options.seed = seed;
        options.trouble = 25;
        let outcome = lab::run(&plan(3, "kill", &["n2"]), &options);
        assert!(outcome.summary.finished, "seed {seed}");
        for finding in &outcome.findings {
            assert_ne!(finding.symptom(), Some(Symptom::OutsideMajority));
        }
    }
}
