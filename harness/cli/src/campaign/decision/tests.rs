//! Reads each case in `cases.txt`, and compares its decision.

use serde::de::DeserializeOwned;
use testimony_engine::proof::Proof;

use super::repeats::{Next, next};
use super::*;
use crate::judge::decided_run::proofs::{OpenProof, Proofs};

fn named<T: DeserializeOwned>(name: &str) -> T {
    serde_json::from_value(name.into()).unwrap()
}

fn run(word: &str) -> Proofs {
    let mut run = Proofs::default();
    if let Some((proof, blame)) = word.split_once(':') {
        run.open = Some(OpenProof {
            proof: named(proof),
            blame: named(blame),
        });
    } else if word == "pass" {
        run.seen = [Proof::Keys, Proof::Heals, Proof::Uptime, Proof::Service].into();
    }
    run
}

fn next_step(runs: &str, has_control: bool) -> String {
    let runs = Vec::from_iter(runs.split(' ').map(run));
    let repeat = match next(&runs, &|_| has_control) {
        Next::Settle(settlement) => return format!("{settlement:?}"),
        Next::Repeat(repeat) => repeat,
    };
    let mut words = "repeat".to_owned();
    words.extend(repeat.needs_real_time.then_some(" in real time"));
    words.extend(repeat.accuses.map(|proof| format!(", accusing {proof:?}")));
    words
}

fn ruling(counts: &str) -> String {
    let count = |name: &str| {
        let mut pairs = counts.split(' ').filter_map(|pair| pair.split_once('='));
        let pair = pairs.find(|(key, _)| *key == name);
        pair.map_or(0, |(_, number)| number.parse().unwrap())
    };
    let ruling = Ruling::of(RunCounts {
        passed: count("passed"),
        violations: count("violations"),
        failed_controls: count("failed_controls"),
        undecided: count("undecided"),
        open: count("open"),
        thin: count("thin"),
        lacks_runs: count("lacks_runs") > 0,
        shortfalls: count("shortfalls"),
        unpaid: count("unpaid"),
    });
    format!("{ruling:?}")
}

#[test]
fn every_case_gets_its_decision() {
    let lines = include_str!("cases.txt").lines();
    let cases = Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#')));
    assert!(cases.len() > 20);
    for case in cases {
        let (evidence, expected) = case.split_once(" => ").unwrap();
        let actual = match evidence.split_once(' ').unwrap() {
            ("runs", runs) => next_step(runs, true),
            ("uncontrolled", runs) => next_step(runs, false),
            ("command", counts) => ruling(counts),
            _ => panic!("cases.txt has the unknown line `{case}`"),
        };
        assert_eq!(actual.to_lowercase(), expected, "{evidence}");
    }
}
