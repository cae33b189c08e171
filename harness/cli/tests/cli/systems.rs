//! Real systems under real faults get their true verdicts. Where a system or the namespaces it runs
//! in are missing, the test is skipped.

use std::fs;

use prerequisites::skip_without;
use serde_json::Value;

use crate::program::{has_lab, typed};

/// Runs a target in a folder of its own, and returns the exit code and the verdict. `None` if this
/// machine lacks the system or namespaces.
fn run(target: &str, time: &str) -> Option<(i32, Value)> {
    if !has_lab("netns") {
        return None;
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    let line = format!("run --target {target} --time {time} --seed 1");
    let answer = typed(folder.path(), &line);
    if answer.stderr.contains("is not installed") {
        let system = target.split([':', ' ']).next().unwrap_or(target);
        skip_without(system, answer.stderr.trim());
        return None;
    }
    let verdict = fs::read(folder.path().join("runs/latest/verdict.json"));
    let verdict = verdict.unwrap_or_else(|_| panic!("no verdict: {}", answer.stderr));
    let verdict = serde_json::from_slice(&verdict).expect("the verdict is JSON");
    Some((answer.code, verdict))
}

#[test]
fn etcd_passes() {
    let Some((code, verdict)) = run("etcd", "8s") else {
        return;
    };
    assert_eq!(
        (code, &verdict["outcome"]),
        (0, &"pass".into()),
        "{verdict}"
    );
}

#[test]
fn etcd_that_answers_reads_from_any_node_is_violated() {
    let Some((code, verdict)) = run("etcd:serializable", "15s") else {
        return;
    };
    let outcome = &verdict["outcome"];
    assert_eq!((code, outcome), (1, &"violation".into()), "{verdict}");
}

#[test]
fn etcd_without_fsync_loses_a_write_with_the_power() {
    let Some((code, verdict)) = run("etcd:no-fsync", "4s") else {
        return;
    };
    let is_explained = verdict.to_string().contains("n1, n2, n3 lost power");
    assert!(code == 1 && is_explained, "{verdict}");
}

#[test]
fn etcd_transactions_are_strictly_serializable() {
    if let Some((code, verdict)) = run("etcd --nodes 1 --nemesis none --workload txn", "2s") {
        assert_eq!(code, 0, "{verdict}");
        assert_eq!(verdict["level"], "strict-serializable");
    }
}

#[test]
fn repeatable_read_of_postgres_shows_write_skew_without_faults() {
    let target = "postgres --nodes 1 --nemesis none --isolation repeatable-read";
    if let Some((code, verdict)) = run(&format!("{target} --level serializable"), "30s") {
        assert_eq!(code, 1, "{verdict}");
        assert_eq!(verdict["levels"]["strong-snapshot-isolation"], "holds");
    }
}

#[test]
fn the_subscribers_of_etcd_and_nats_receive_what_the_others_send() {
    for (target, workload, f) in [
        ("etcd", "watch", "watch"),
        ("nats:leader", "stream", "poll"),
    ] {
        if !has_lab("netns") {
            return;
        }
        let folder = tempfile::tempdir().expect("a temporary folder");
        let scenario = format!(
            "target = '{target}'\nseed = 1\ntime = '6s'\nrate = 40\nnemesis = 'none'
            workload.name = '{workload}'\nsubscribers = 3"
        );
        crate::program::file(folder.path(), "scenario.toml", scenario);
        let answer = typed(folder.path(), "run");
        if answer.stderr.contains("is not installed") {
            let system = target.split(':').next().unwrap_or(target);
            skip_without(system, answer.stderr.trim());
            continue;
        }
        answer.exits_with(0);

        let history = crate::program::text_of(folder.path(), "runs/latest/history.jsonl");
        let events = Vec::from_iter(history.lines().map(|line| line.parse::<Value>().unwrap()));
        for process in 0..3 {
            let has_received = events.iter().any(|event| {
                event["process"] == process && event["f"] == f && event["result"][0].is_array()
            });
            assert!(has_received, "{target}, process {process}");
        }
    }
}
