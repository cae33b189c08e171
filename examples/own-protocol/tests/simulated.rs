//! Chain replication under scenarios that are run as they are written, where a hunt varies them.
//!
//! `OWN_PROTOCOL_SEEDS=2000 cargo test --release -p own-protocol` tries so many seeds.

use std::fs;

use own_protocol::Chain;
use testimony::protocol::Store;
use testimony::{Options, Outcome, Report, simulate};

/// How many seeds a plain run of the tests tries.
const SEEDS: u64 = 3;
/// What all scenarios share. No other node ever becomes the head, so no failover is awaited.
const CLUSTER: &str = "nodes = 3\ntime = '10s'\nrequire_failover = false";

fn options(scenario: &str) -> Options {
    let seeds =
        std::env::var("OWN_PROTOCOL_SEEDS").map_or(SEEDS, |seeds| seeds.parse().expect("a number"));
    Options::new("chain")
        .scenario(&format!("{CLUSTER}\n{scenario}"))
        .seeds(0..seeds)
}

/// A file of the run that the report is about.
fn recorded(report: &Report, file: &str) -> String {
    let folder = report.folder().expect("a run is recorded");
    fs::read_to_string(folder.join(file)).expect("the run has this file")
}

#[test]
fn the_chain_is_linearizable_under_all_faults_that_it_claims_to_stand() {
    simulate::<Chain<Store>>(&options("")).unwrap();
}

/// The planted mistake: the head answers before the tail has the update, so that a client reads at
/// the tail what was there before. No node is wrong about the order, so no invariant is broken:
/// only clients can tell.
#[test]
fn a_head_that_answers_before_the_tail_has_it_is_found() {
    let options = options("mode = 'hasty'\nnemesis = 'none'").keep_going();
    let error = simulate::<Chain<Store>>(&options).unwrap_err();
    let report = error.report().expect("it has run");
    assert_eq!(report.outcome(), Outcome::Violation, "{report}");

    let counts = report.counts().expect("it has counted its runs");
    assert_eq!(counts.passed, 0, "{report}");
    for cause in counts.findings.keys() {
        assert!(cause.starts_with("linearizability"), "{report}");
    }
}

/// The price of a chain that never changes.
#[test]
fn the_chain_acknowledges_no_update_while_any_of_its_nodes_is_dead() {
    let scenario = "
        [[injections]]
        at = '1s'
        duration = '8s'
        kind = 'kill-one'
        fault = { do = 'kill', nodes = ['n2'] }";
    let report = simulate::<Chain<Store>>(&options(scenario).record_a_pass()).unwrap();

    let history = recorded(&report, "history.jsonl");
    let while_dead = history
        .lines()
        .skip_while(|event| !event.contains(r#""state":"start""#))
        .take_while(|event| !event.contains(r#""state":"end""#));
    let writes = Vec::from_iter(while_dead.filter(|event| event.contains(r#""f":"write""#)));
    let count = |ending: &str| writes.iter().filter(|event| event.contains(ending)).count();
    // The few that are acknowledged had reached the tail before the kill.
    assert!(count(r#""type":"info""#) > 5 * count(r#""type":"ok""#));
}

#[test]
fn a_seed_is_a_run() {
    let options = options("").seeds(3..4).record_a_pass();
    let one = simulate::<Chain<Store>>(&options).unwrap();
    let other = simulate::<Chain<Store>>(&options).unwrap();
    assert_ne!(one.folder(), other.folder());
    for file in ["history.jsonl", "injections.jsonl"] {
        assert!(recorded(&one, file) == recorded(&other, file), "{file}");
    }
}

#[test]
fn a_mode_that_there_is_none_of_is_refused() {
    let error = simulate::<Chain<Store>>(&options("mode = 'reckless'")).unwrap_err();
    assert!(error.report().is_none(), "{error}");
    assert!(error.to_string().contains("reckless"), "{error}");
}

/// It would be planted nowhere, and the run would pass.
#[test]
fn a_bug_that_nobody_knows_is_refused() {
    let error = simulate::<Chain<Store>>(&options("bug = 'forgets-everything'")).unwrap_err();
    assert!(error.report().is_none(), "{error}");
    assert!(error.to_string().contains("forgets-everything"), "{error}");
}
