//! What a report claims of a run, looked up in its history by a program that knows only registers.

use std::path::Path;

use serde_json::Value as Json;

use crate::program::{file, text_of, typed};

/// A call that did not certainly fail. One without an answer never returns.
struct Operation {
    /// Such as `p3 write k1 7`, with the answer of a read as its value.
    words: [String; 4],
    node: String,
    called: u64,
    returned: u64,
}

impl Operation {
    fn is(&self, function: &str) -> bool {
        self.words[1] == function && self.returned < u64::MAX
    }

    fn has_value_of(&self, other: &Operation) -> bool {
        self.words[2..] == other.words[2..]
    }
}

fn plain(value: &Json) -> String {
    value.as_str().map_or(value.to_string(), str::to_owned)
}

fn operations(at: &Path) -> Vec<Operation> {
    let text = text_of(at, "runs/latest/history.jsonl");
    let events = text
        .lines()
        .map(|line| serde_json::from_str(line).expect(line));
    let events: Vec<Json> = events
        .filter(|event: &Json| event["process"].is_u64())
        .collect();
    let calls = events
        .iter()
        .enumerate()
        .filter(|(_, event)| event["type"] == "invoke");
    let operations = calls.filter_map(|(place, call)| {
        let end = events[place + 1..]
            .iter()
            .find(|event| event["process"] == call["process"])?;
        let value = if call["f"] == "read" { end } else { call };
        let time = |event: &Json| event["time"].as_u64().expect("a time");
        (end["type"] != "fail").then(|| Operation {
            words: [
                format!("p{}", call["process"]),
                plain(&call["f"]),
                plain(&call["key"]),
                plain(&value["value"]),
            ],
            node: plain(end.get("node").unwrap_or(&call["node"])),
            called: time(call),
            returned: if end["type"] == "ok" {
                time(end)
            } else {
                u64::MAX
            },
        })
    });
    operations.collect()
}

/// Whether the read's value had certainly been replaced by another before the read was called.
fn is_stale(read: &Operation, all: &[Operation]) -> bool {
    let with_value_of = |of| {
        all.iter()
            .filter(move |operation| operation.has_value_of(of))
    };
    let known = match read.words[3].as_str() {
        "null" => Some(0),
        _ => with_value_of(read)
            .map(|operation| operation.returned)
            .min(),
    };
    let is_other = |operation: &&Operation| {
        operation.words[2] == read.words[2] && !operation.has_value_of(read)
    };
    let mut earlier = all
        .iter()
        .filter(is_other)
        .filter(|operation| operation.returned <= read.called);
    earlier.any(|other| with_value_of(other).any(|operation| known <= Some(operation.called)))
}

/// Whether a read that began after the write returned has an older value, and no later one has its.
fn is_lost(write: &Operation, all: &[Operation]) -> bool {
    let is_later = |operation: &&Operation| {
        operation.words[2] == write.words[2] && operation.called >= write.returned
    };
    let reads = || {
        all.iter()
            .filter(is_later)
            .filter(|operation| operation.is("read"))
    };
    let is_older = |read: &&Operation| !read.has_value_of(write) && is_stale(read, all);
    let last_seen = reads()
        .filter(|read| read.has_value_of(write))
        .map(|read| read.called)
        .max();
    reads()
        .filter(is_older)
        .any(|read| Some(read.called) > last_seen)
}

fn check_harm(harm: &Json, all: &[Operation]) {
    let (function, is_harmed): (_, fn(&Operation, &[Operation]) -> bool) = match &harm["kind"] {
        kind if kind == "stale" => ("read", is_stale),
        kind if kind == "lost" => ("write", is_lost),
        kind => return assert!(kind.is_null(), "no planted bug invents values: {harm}"),
    };
    let completed = || all.iter().filter(|operation| operation.is(function));
    let harmed = completed()
        .filter(|operation| is_harmed(operation, all))
        .count() as u64;
    assert_eq!(harm["of"], completed().count(), "{harm}");
    assert!(
        (1..=harmed).contains(&harm["count"].as_u64().expect("a count")),
        "{harmed}: {harm}"
    );
}

fn words(text: &str) -> Vec<&str> {
    let text = text.split([' ', '=', ',', '(', ')']);
    text.map(|word| word.trim_end_matches("'s"))
        .filter(|word| !word.is_empty())
        .collect()
}

/// Whether a time is what these seconds say, to their last digit.
fn is_at(time: u64, seconds: &str) -> bool {
    let (_, fraction) = seconds.split_once('.').expect(seconds);
    let digits = u32::try_from(fraction.len()).expect(seconds);
    let said: u64 = seconds.replace('.', "").parse().expect(seconds);
    time.abs_diff(said * 10_u64.pow(9 - digits)) < 10_u64.pow(9 - digits)
}

/// Returns whether the headline has a form that this program can read.
fn check_headline(headline: &str, all: &[Operation]) -> bool {
    let [
        reader,
        "read",
        key,
        old,
        "at",
        called,
        "s",
        "but",
        other,
        "had",
        "already",
        verb,
        _,
        new,
        "returned",
        "at",
        returned,
        "s",
    ] = words(headline)[..]
    else {
        return false;
    };
    let function = if verb == "seen" { "read" } else { "write" };
    let is_read = |operation: &&Operation| {
        operation.words == [reader, "read", key, old] && is_at(operation.called, called)
    };
    let is_newer = |operation: &&Operation| {
        operation.words == [other, function, key, new] && is_at(operation.returned, returned)
    };
    let read = all.iter().find(is_read).expect(headline);
    let newer = all.iter().find(is_newer).expect(headline);
    assert!(
        newer.returned <= read.called && is_stale(read, all),
        "{headline}"
    );
    true
}

fn check_story(turn: &Json, all: &[Operation]) {
    let text = plain(&turn["text"]);
    let (node, said) = match words(&text)[..] {
        [node, "acknowledged", process, "write", key, value, ..] => {
            (node, [process, "write", key, value])
        }
        [node, "answered", process, "read", key, "→", value] => {
            (node, [process, "read", key, value])
        }
        _ => return,
    };
    let is_described = |operation: &Operation| {
        operation.words == said && operation.node == node && turn["time_ns"] == operation.returned
    };
    assert!(all.iter().any(is_described), "{turn}");
}

#[cfg(slow_tests)]
#[test]
fn every_claim_of_a_headline_is_in_the_history_and_in_the_counterexample() {
    check_planted_bugs(0..2);
}

/// Two clients miss a write after a restart. A node that was still loading would answer alike.
const OVERWRITTEN: &str = r#"
lab = "sim"
target = "single:volatile"
nodes = 1
warm_up = "0s"
time = "5s"
injections = [
    { at = "2s", duration = "100ms", kind = "kill-all", fault = { do = "kill", nodes = ["n1"] } },
]
script.calls = [
    { at = "1s", client = 0, node = "n1", f = "write", key = "k1", value = "7" },
    { at = "3s", client = 1, node = "n1", f = "read", key = "k1" },
    { at = "3s", client = 2, node = "n1", f = "read", key = "k1" },
    { at = "4s", client = 3, node = "n1", f = "write", key = "k1", value = "8" },
]
"#;

#[test]
fn a_write_that_is_missing_and_then_overwritten_is_not_called_lost() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "scenario.toml", OVERWRITTEN);
    for line in ["run --seed 1", "check runs/latest"] {
        let red = typed(folder.path(), line).exits_with(1);
        red.says(&["2 of 2 reads were stale", "missing after a restart"]);
    }
}

#[test]
fn an_edited_counterexample_is_explained_anew() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = folder.path();
    let history = r#"{"testimony":1,"model":"counter"}
{"process":4,"type":"invoke","f":"add","value":1}
{"process":4,"type":"ok","f":"add","value":1,"result":555}
"#;
    file(at, "history.jsonl", history);
    typed(at, "check history.jsonl --evidence .").exits_with(1);
    let written = text_of(at, "counterexample.jsonl");
    for (old, new, outdated) in [
        ("\"result\":555", "\"result\":666", "555"),
        ("\"process\":4", "\"process\":5", "p4"),
    ] {
        file(at, "edited.jsonl", written.replace(old, new));
        let edited = typed(at, "check edited.jsonl").exits_with(1);
        assert!(!edited.stdout.contains(outdated), "{}", edited.stdout);
    }
}

#[cfg(slow_tests)]
mod slow {
    #[test]
    fn the_claims_of_headlines_hold_for_further_seeds() {
        super::check_planted_bugs(2..12);
    }
}

/// Runs each planted bug with these seeds, and checks all that its reports claim.
fn check_planted_bugs(seeds: std::ops::Range<u64>) {
    let bugs = "local-reads stale-leader-read ack-before-majority ack-before-fsync half-quorum";
    let mut read = 0;
    let mut kinds = std::collections::BTreeSet::new();
    for (bug, seed) in bugs
        .split(' ')
        .flat_map(|bug| seeds.clone().map(move |seed| (bug, seed)))
    {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let at = folder.path();
        let run = "run --lab sim --workload register --nodes 3 --rate 20 --time 3s";
        typed(at, &format!("{run} --bug {bug} --seed {seed}"));
        let verdict: Json =
            serde_json::from_str(&text_of(at, "runs/latest/verdict.json")).expect("it is JSON");
        if verdict["verdict"] != "illegal" {
            continue;
        }
        let Some(headline) = verdict["headline"].as_str() else {
            continue;
        };
        let all = operations(at);
        check_harm(&verdict["harm"], &all);
        read += u64::from(check_headline(headline, &all));
        for turn in verdict["story"].as_array().expect("a story") {
            check_story(turn, &all);
        }
        let harm = verdict["harm"]["headline"].as_str().unwrap_or_default();
        let again = typed(at, "check runs/latest/counterexample.jsonl").exits_with(1);
        again.says(&[headline, harm]);
        let checked = typed(at, "check runs/latest --json").stdout;
        let checked: Json = serde_json::from_str(&checked).expect("it is JSON");
        assert_eq!(checked["harm"], verdict["harm"], "{bug} {seed}");
        kinds.insert(plain(&verdict["harm"]["kind"]));
    }
    assert!(
        read > 2 * (seeds.end - seeds.start) && kinds.contains("lost") && kinds.contains("stale"),
        "{read} {kinds:?}"
    );
}
