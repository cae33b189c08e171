//! Checks and runs that are judged by a promise.

use std::fmt::Write;

use crate::program::{file, testimony, text_of, typed};

/// Operations one after the other, a second apart: process, function, key, value.
fn history(header: &str, operations: &[(u32, &str, &str, &str)]) -> String {
    let mut lines = format!("{{\"testimony\":1,{header}}}\n");
    for (second, (process, f, key, value)) in (1..).zip(operations) {
        for (nanos, kind) in ["invoke", "ok"].into_iter().enumerate() {
            let is_open = kind == "invoke" && ["read", "dequeue"].contains(f);
            let value = if is_open { "null" } else { value };
            let origin = format!(r#""time":{second}00000000{nanos},"process":{process}"#);
            let what = format!(r#""type":"{kind}","f":"{f}","key":"{key}","value":{value}"#);
            writeln!(lines, "{{{origin},{what}}}").expect("writing to memory cannot fail");
        }
    }
    lines
}

#[test]
fn two_keys_break_a_promise_that_each_keeps() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = folder.path();
    let crossed = [
        (1, "write", "x", "1"),
        (2, "write", "y", "2"),
        (1, "read", "y", "null"),
        (2, "read", "x", "null"),
    ];
    file(
        at,
        "h",
        history(r#""model":"kv","promise":"causal""#, &crossed),
    );
    typed(at, "check h --verbose").exits_with(0).says(&[
        "keeps the promise \"causal\"",
        "violated linearizable, sequential, stale 1s",
    ]);
    typed(at, "check h --json").says(&[
        r#""verdict":"legal""#,
        r#""promise":"causal""#,
        r#""sequential":"broken""#,
    ]);
    typed(
        at,
        "check h --promise sequential --evidence e --html page --junit xml",
    )
    .exits_with(1);
    for report in ["page", "xml"] {
        let text = text_of(at, report);
        assert!(
            text.contains("violates the promise") && text.contains("stale 10s"),
            "{text}"
        );
    }
    typed(at, "check e/counterexample.jsonl")
        .exits_with(1)
        .says(&["\"sequential\""]);
    typed(at, "check h --promise linearizable --verbose")
        .exits_with(1)
        .says(&["not linearizable", "violated sequential consistency"]);
    typed(at, "check h --promise read-your-writes")
        .exits_with(3)
        .says(&["nothing tests"]);
    for (words, complaint) in [
        ("--follow", "cannot be followed"),
        ("--promise at-least-once", "does not fit the model kv"),
        ("--promise eventual", "--model cas-register"),
        ("--promise stale", "needs a duration"),
        ("--initial unknown", "known initial value"),
    ] {
        typed(at, &format!("check h {words}"))
            .exits_with(2)
            .complains(&[complaint]);
    }
    typed(at, "run --lab sim --promise eventual")
        .exits_with(2)
        .complains(&["pass --workload register"]);
}

#[test]
fn reads_that_may_lag_show_no_loss() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let lagging = [
        (1, "write", "a", "1"),
        (1, "read", "a", "null"),
        (1, "read", "a", "1"),
        (2, "write", "b", "2"),
        (3, "read", "b", "null"),
        (4, "read", "b", "null"),
    ];
    file(folder.path(), "h", history(r#""model":"kv""#, &lagging));
    let strict = typed(folder.path(), "check h").exits_with(1);
    strict.says(&["1 of 2 acknowledged writes was lost"]);
    let causal = typed(folder.path(), "check h --promise causal").exits_with(1);
    assert!(!causal.stdout.contains("lost"), "{}", causal.stdout);
}

#[test]
fn stale_reads_are_counted_among_those_that_could_be_checked() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let repeating = [
        (1, "write", "a", "1"),
        (1, "write", "a", "1"),
        (2, "read", "a", "1"),
        (1, "write", "a", "2"),
        (2, "read", "a", "null"),
        (2, "read", "a", "2"),
    ];
    file(folder.path(), "h", history(r#""model":"kv""#, &repeating));
    let answer = typed(folder.path(), "check h").exits_with(1);
    answer.says(&["1 of the 2 reads that could be checked was stale"]);
}

#[test]
fn a_lease_may_expire_but_not_early() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let grants = [1, 2].map(|process| (process, "acquire", "l", "null"));
    file(folder.path(), "h", history(r#""model":"mutex""#, &grants));
    for (promise, code) in [("lease 1s", 0), ("lease 1001ms", 1)] {
        testimony(folder.path(), &["check", "h", "--promise", promise]).exits_with(code);
    }
}

#[test]
fn an_element_is_lost_only_if_the_queue_ends_empty() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (last, code) in [("2", 0), ("null", 1), ("1", 3)] {
        let put = ["1", "2"].map(|value| (1, "enqueue", "q", value));
        let got = ["1", "1", last].map(|value| (2, "dequeue", "q", value));
        file(
            folder.path(),
            "h",
            history(r#""model":"queue""#, &[&put[..], &got].concat()),
        );
        typed(folder.path(), "check h --promise at-least-once").exits_with(code);
    }
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn a_scenario_keeps_its_promise_through_every_command() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let at = folder.path();
        file(
            at,
            "s.toml",
            "promise = 'stale 60s'\nbug = 'local-reads'\ntime = '2s'\n",
        );
        for line in [
            "run s.toml --lab sim --seed 0",
            "replay runs/latest",
            "check runs/latest/history.jsonl",
        ] {
            typed(at, line)
                .exits_with(0)
                .says(&["keeps the promise \"stale 1m\"", "violated linearizable"]);
        }
        typed(at, "check runs/latest --promise stale=1ms").exits_with(1);
        typed(at, "run s.toml --lab sim --seeds 0..1").exits_with(0);
        typed(at, "run s.toml --lab sim --seeds 0..1 --promise stale=1ms").exits_with(1);
        typed(at, "run s.toml --workload lock")
            .exits_with(2)
            .complains(&["lease 10s"]);
    }
}
