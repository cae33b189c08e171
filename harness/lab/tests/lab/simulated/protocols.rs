//! Every protocol gets its true verdict. `TESTIMONY_SEEDS` says how many seeds are tried.

use std::time::Duration;

use testimony_engine::{Fault, FaultKind, NemesisDraft, PlannedInjection, Selector};

use super::*;

/// How long each run is under faults, in virtual time.
const TIME: Duration = Duration::from_secs(8);

/// The plan for a protocol, `name` or `name:mode`.
pub(super) fn plan_for(target: &str, seed: u64, change: impl Fn(&mut Scenario)) -> Plan {
    let name = target.split(':').next().expect("a name");
    let targets = testimony_systems::targets();
    let info = targets.into_iter().find(|info| info.name == name);
    let mut draft = Scenario {
        seed: Some(seed),
        target: Some(target.to_owned()),
        lab: Some("sim".to_owned()),
        time: Some(TIME),
        ..Scenario::default()
    };
    change(&mut draft);
    Plan::resolve(draft, &info.expect("a target")).expect("the plan is possible")
}

/// Whether each seed found a violation. Every run must test something and end with serving nodes.
fn violated(target: &str, seeds: u32, change: impl Fn(&mut Scenario)) -> Vec<bool> {
    let violated = |seed| {
        let plan = plan_for(target, seed, &change);
        let run = run(&plan);
        assert!(run.deaths.is_empty(), "{target} {seed}: {:?}", run.deaths);
        assert_eq!(run.breach, None, "{target} {seed}");
        assert_eq!(run.summary.shortcomings(), [], "{target} {seed}");
        match judge(&plan, &run) {
            Verdict::Linearizable(_) => false,
            Verdict::Illegal(_) => true,
            Verdict::Undecided(why) => panic!("{target} {seed}: {why:?}"),
        }
    };
    cluster_seeds(seeds).map(violated).collect()
}

fn never(target: &str, change: impl Fn(&mut Scenario)) {
    let found = violated(target, 1, change);
    assert!(!found.contains(&true), "{target}: {found:?}");
}

fn always(target: &str, change: impl Fn(&mut Scenario)) {
    let found = violated(target, 1, change);
    assert!(!found.contains(&false), "{target}: {found:?}");
}

/// Asserts that at least a quarter of the seeds find a violation.
fn often(target: &str, change: impl Fn(&mut Scenario)) {
    let found = violated(target, 4, change);
    let count = found.iter().filter(|violated| **violated).count();
    assert!(count * 4 >= found.len(), "{target}: {found:?}");
}

fn usual(_: &mut Scenario) {}

fn only(kinds: &[FaultKind]) -> impl Fn(&mut Scenario) {
    let nemesis = NemesisDraft {
        kinds: Some(kinds.iter().copied().collect()),
        ..NemesisDraft::default()
    };
    move |draft| draft.nemesis = Some(nemesis.clone())
}

fn no_fault() -> impl Fn(&mut Scenario) {
    only(&[])
}

fn bug(name: &str) -> impl Fn(&mut Scenario) {
    move |draft| draft.bug = Some(name.to_owned())
}

/// These nodes are dead for all the time of faults.
fn dead(nodes: &[&str]) -> impl Fn(&mut Scenario) {
    let nodes = nodes.iter().map(|node| Selector::from(*node)).collect();
    let injection = PlannedInjection {
        id: 1,
        at: Duration::ZERO,
        duration: TIME,
        kind: FaultKind::KillMinority,
        fault: Fault::Kill { nodes },
    };
    move |draft| draft.injections = Some(vec![injection.clone()])
}

#[test]
fn one_node_is_linearizable_if_its_disk_has_what_it_acknowledged() {
    never("single", usual);
    never("single:volatile", no_fault());
    always("single:volatile", only(&[FaultKind::KillLeader]));
}

#[test]
fn telling_the_others_afterwards_is_violated_without_any_fault() {
    always("broadcast", no_fault());
}

#[test]
fn the_last_writer_by_any_clocks_is_violated_without_any_fault() {
    always("timestamp", no_fault());
    always("timestamp:client", no_fault());
}

#[cfg(slow_tests)]
#[test]
fn primary_and_backups_are_linearizable_until_something_fails() {
    never("primary-backup", no_fault());
    always("primary-backup", only(&[FaultKind::IsolateLeader]));
    often("primary-backup", only(&[FaultKind::KillLeader]));
}

#[cfg(slow_tests)]
#[test]
fn a_tag_that_is_not_saved_is_missed() {
    often("quorum", bug("tag-not-persisted"));
}

#[test]
fn two_phase_commit_is_linearizable_whatever_fails() {
    never("two-phase-commit", usual);
    never(
        "two-phase-commit",
        only(&[FaultKind::KillLeader, FaultKind::KillAll]),
    );
}

#[test]
fn two_phase_commit_stands_still_while_its_coordinator_is_dead() {
    let plan = plan_for("two-phase-commit", 1, dead(&["n1"]));
    let run = run(&plan);
    let completed = run.summary.completed_during_faults;
    assert!(completed < 10, "{completed}");
    assert!(matches!(run.summary.recovery, Recovery::Recovered { .. }));
    assert!(matches!(judge(&plan, &run), Verdict::Linearizable(_)));
}

#[test]
fn two_phase_commit_only_reads_while_a_participant_is_dead() {
    let plan = plan_for("two-phase-commit", 1, dead(&["n4"]));
    let run = run(&plan);
    let counts = |f: &str| run.summary.operations[f];
    assert!(counts("write").failed > counts("write").completed);
    assert!(counts("read").completed > 100);
    assert!(matches!(run.summary.recovery, Recovery::Recovered { .. }));
    assert!(matches!(judge(&plan, &run), Verdict::Linearizable(_)));
}

#[test]
fn a_decision_that_is_not_logged_is_missed() {
    let seen = |seed| {
        let plan = plan_for("two-phase-commit", seed, bug("decision-not-logged"));
        let run = run(&plan);
        run.breach.is_some() || matches!(judge(&plan, &run), Verdict::Illegal(_))
    };
    assert!(cluster_seeds(1).all(seen));
}

#[cfg(slow_tests)]
#[test]
fn paxos_is_linearizable_for_keys_for_a_log_and_with_a_leader() {
    for target in ["paxos-register", "paxos", "multi-paxos"] {
        never(target, usual);
    }
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn registers_on_majorities_need_their_readers_to_write_back() {
        never("quorum", usual);
        let contended = |draft: &mut Scenario| {
            only(&[FaultKind::SlowLinks, FaultKind::KillAll])(draft);
            draft.rate = Some(500);
            draft.clients = Some(20);
            draft.time = Some(Duration::from_secs(15));
        };
        never("quorum", contended);
        often("quorum:no-write-back", contended);
    }

    #[test]
    fn the_naive_majority_read_of_a_log_is_violated() {
        often("paxos:quorum-read", usual);
    }
}
