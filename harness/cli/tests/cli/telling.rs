//! Which contradiction is told, by which times and lines, and how loudly.

use serde_json::{Value, json};

use crate::program::{file, text_of, typed};

/// Operations of a map, one after the other: a millisecond each from `start` on, or without times.
fn history(operations: &[(&str, &str, Value)], start: Option<u64>) -> String {
    let events = operations
        .iter()
        .flat_map(|it| [("invoke", it), ("ok", it)]);
    let lines = events.zip(0..).map(|((kind, (f, key, value)), number)| {
        let time = start.map(|start| start + number * 1_000_000);
        let event = json!({"process": number / 2, "type": kind, "f": f, "key": key, "value": value, "time": time});
        format!("{event}\n")
    });
    format!(
        "{{\"testimony\":1,\"model\":\"kv\"}}\n{}",
        String::from_iter(lines)
    )
}

/// `a` takes several operations to be wrong, `b` is right, `c` takes one.
fn three_keys() -> [(&'static str, &'static str, Value); 7] {
    [
        ("write", "a", json!(1)),
        ("write", "a", json!(2)),
        ("read", "a", json!(1)),
        ("write", "a", json!(33)),
        ("write", "b", json!(4)),
        ("read", "b", json!(4)),
        ("read", "c", json!(5)),
    ]
}

#[test]
fn the_easiest_key_is_told_and_the_others_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    file(folder, "h", history(&three_keys(), None));
    typed(folder, "check h").exits_with(1).says(&[
        "on key c",
        "Also not linearizable: \"a\" (",
        "line 14 line 15",
    ]);
    typed(folder, "check h --key a --html a.html")
        .exits_with(1)
        .says(&["on key a", "line 2 line 3", "--key=a"]);
    assert!(
        text_of(folder, "a.html").contains("write a=33"),
        "with what else was done to it"
    );
    typed(folder, "explain h --key b")
        .exits_with(0)
        .says(&["key \"b\" of h is linearizable"]);
    typed(folder, "check h --key d")
        .exits_with(2)
        .complains(&["no key d; its keys are \"a\", \"b\", \"c\""]);
}

/// A table does not say what its keys started as, so `c` may well have been 5.
#[test]
fn a_foreign_file_names_only_keys_that_no_reading_excuses() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let operations = [
        "read,c,,5",
        "write,a,1,",
        "write,a,2,",
        "read,a,,1",
        "write,d,6,",
        "read,d,,null",
    ];
    let rows = operations
        .iter()
        .zip(1..)
        .map(|(it, at)| format!("{at},{it},{at}0,{at}5,true\n"));
    let rows = String::from_iter(rows);
    file(
        folder,
        "h.csv",
        format!("client,op,key,value,output,start,end,ok\n{rows}"),
    );
    for command in ["check", "explain"] {
        let said = typed(folder, &format!("{command} h.csv")).exits_with(1);
        let other = if said.stdout.contains("on key a") {
            "d"
        } else {
            "a"
        };
        said.says(&[&format!("Also not linearizable: \"{other}\" (")]);
    }
    typed(folder, "check h.csv --key c").exits_with(3);
}

#[test]
fn keys_that_were_not_checked_are_counted() {
    let folder = tempfile::tempdir().unwrap();
    let keys: Vec<String> = (0..12).map(|key| format!("k{key}")).collect();
    let reads: Vec<_> = keys.iter().map(|key| ("read", &**key, json!(5))).collect();
    file(folder.path(), "h", history(&reads, None));
    typed(folder.path(), "check h --json")
        .exits_with(1)
        .says(&["3 more keys not checked"]);
}

#[test]
fn people_see_times_from_the_first_event_and_evidence_keeps_those_of_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    file(
        folder,
        "h",
        history(&three_keys()[..3], Some(1_952_356_000_000)),
    );
    let answer = typed(folder, "check h --evidence out")
        .exits_with(1)
        .says(&[
            "at 0.004 s",
            "0.000 0.001",
            "first event, at 1952356000000 ns",
        ]);
    assert!(!answer.stdout.contains("1952."), "{}", answer.stdout);
    assert!(text_of(folder, "out/counterexample.jsonl").contains("\"time\":1952360000000"));
}

#[test]
fn progress_faults_and_colour_are_shown_as_asked_for() {
    let folder = tempfile::tempdir().unwrap();
    let run = |options: &str| {
        let line = "run --lab sim --target raft --time 4s --rate 20 --nemesis halves";
        let line = format!("{line} --seed 1 {options}");
        typed(folder.path(), &line).exits_with(0)
    };
    assert!(
        !run("")
            .complains(&["plan.toml", "--seeds 20"])
            .stderr
            .contains("halves for")
    );
    run("--verbose").complains(&["halves for"]);
    assert_eq!(run("--quiet --color always").says(&["\u{1b}["]).stderr, "");
    typed(folder.path(), "run runs/latest/history.jsonl")
        .exits_with(2)
        .complains(&["testimony check"]);
    typed(folder.path(), "run runs/latest")
        .exits_with(2)
        .complains(&["testimony replay"]);
}

#[test]
fn the_log_of_the_shrinker_is_about_the_key_that_is_told() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    file(folder, "h", history(&three_keys(), None));
    let plain = typed(folder, "explain h").exits_with(1).stdout;
    assert!(!plain.contains("accepted"), "{plain}");
    typed(folder, "explain h --shrinking")
        .exits_with(1)
        .says(&["on key c", "tried accepted refused undecided"]);
    typed(folder, "explain h --shrinking --key b")
        .exits_with(0)
        .says(&["no counterexample"]);

    let object = |options: &str| -> Value {
        let answer = typed(folder, &format!("explain h --json {options}"));
        serde_json::from_str(&answer.stdout).unwrap()
    };
    let told = object("--shrinking");
    assert_eq!(told["key"], "c");
    assert_eq!(told["shrinking"]["kept"][0]["operation"], 12, "{told}");
    let other = object("--shrinking --key a");
    let passes = other["shrinking"]["passes"].as_array().unwrap();
    assert!(
        passes.iter().any(|pass| pass["tried"].as_u64() > Some(0)),
        "{other}"
    );
    let unasked = object("--key a");
    assert_eq!(unasked["counterexample"], other["counterexample"]);
    assert_eq!(unasked.get("shrinking"), None);
    assert_eq!(
        object("--shrinking --key b").get("shrinking"),
        Some(&Value::Null)
    );
}
