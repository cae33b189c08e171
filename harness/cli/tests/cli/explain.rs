//! What a verdict tells a person: which process did what, where, and in which order.

use serde_json::{Value, json};

use crate::program::{Answer, file, testimony};

/// Calls the program on a file of that name with that content.
fn run_on(words: &[&str], name: &str, content: &str, code: i32) -> Answer {
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), name, content);
    let words = [&words[..1], &[name], &words[1..]].concat();
    testimony(folder.path(), &words).exits_with(code)
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in\n{text}");
    }
}

/// JSON lines of a model, an event each: `process type f` and what else it has.
fn lines(model: &str, events: &[(u64, &str, &str, &str)]) -> String {
    let mut file = format!("{{\"testimony\":1,\"model\":\"{model}\"}}\n");
    for (time, (process, kind, f, rest)) in (1..).zip(events) {
        file += &format!(
            "{{\"time\":{time}00000000,\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\"{rest}}}\n"
        );
    }
    file
}

#[test]
fn the_read_with_which_a_headline_begins_has_a_row() {
    let mut events = Vec::new();
    for value in [r#","key":"k","value":"a""#, r#","key":"k","value":"b""#].repeat(3) {
        events.extend([(0, "invoke", "append", value), (0, "ok", "append", value)]);
    }
    let key = r#","key":"k""#;
    for process in 1..5 {
        events.extend([
            (process, "invoke", "remove", key),
            (process, "info", "remove", key),
        ]);
    }
    for answer in [
        r#","key":"k","value":null"#,
        r#","key":"k","value":"ababab""#,
    ] {
        events.extend([(5, "invoke", "read", key), (5, "ok", "read", answer)]);
    }
    let said = run_on(&["check"], "h.jsonl", &lines("kv", &events), 1).stdout;
    has(
        &said,
        &[
            "After p5 read k=null",
            "read k → null",
            "read k → \"ababab\"",
        ],
    );
}

const UNSORTED_ROWS: &str = "\
client,op,key,value,start_ms,end_ms,status
carol,get,x,1,50,60,ok
alice,put,x,1,10,20,ok

bob,put,x,2,30,40,ok
";

#[test]
fn the_rows_of_a_contradiction_are_named_by_their_lines() {
    let said = run_on(&["check"], "calls.csv", UNSORTED_ROWS, 1).stdout;
    has(&said, &["is on line 5, #", "is on line 2\n"]);
}

#[test]
fn a_promise_that_only_registers_keep_names_their_model() {
    let words = ["check", "--model", "kv", "--promise", "eventual"];
    let said = run_on(&words, "calls.csv", UNSORTED_ROWS, 2).stderr;
    has(&said, &["pass --model cas-register"]);
}

/// A time-out that was recorded as a failure would send the user looking for a phantom write.
const READ_THOUGH_FAILED: &str = "\
{:type :invoke, :f :write, :value 637, :process 0, :time 1000}
{:type :ok, :f :write, :value 637, :process 0, :time 2000}
{:type :invoke, :f :write, :value 638, :process 1, :time 3000}
{:type :fail, :f :write, :value 638, :process 1, :time 5000003000, :error :timeout}
{:type :invoke, :f :read, :value nil, :process 2, :time 5000004000}
{:type :ok, :f :read, :value 638, :process 2, :time 5000005000}
";

#[test]
fn a_failed_write_that_was_read_is_named() {
    let said = run_on(&["check"], "h.edn", READ_THOUGH_FAILED, 1).stdout;
    has(
        &said,
        &[
            "p1's write of 638 was recorded as failed (timeout, 5.000 s), and was read",
            "write 638 → failed",
        ],
    );
}

#[test]
fn programs_find_the_failed_write_in_a_field_of_its_own() {
    let said = run_on(&["check", "--json"], "h.edn", READ_THOUGH_FAILED, 1).stdout;
    let verdict: Value = serde_json::from_str(&said).expect("one JSON object");
    let found = &verdict["counterexample"];
    assert_eq!(found["marked"], json!([4]));
    let failed = json!([
        {"operation": 2, "process": "p1", "f": "write", "value": 638, "error": "timeout"}
    ]);
    assert_eq!(found["recorded_as_failed"], failed);
}

/// A stale read, and a failed write of the same value before it or after it.
fn stale_read(is_before: bool) -> String {
    let failed = [
        (1, "invoke", "write", ",\"value\":1"),
        (1, "fail", "write", ",\"error\":\"timeout\""),
    ];
    let (before, after) = if is_before {
        (&failed[..], &[][..])
    } else {
        (&[][..], &failed[..])
    };
    let stale = [
        (0, "invoke", "write", ",\"value\":1"),
        (0, "ok", "write", ""),
        (0, "invoke", "write", ",\"value\":2"),
        (0, "ok", "write", ""),
        (2, "invoke", "read", ""),
        (2, "ok", "read", ",\"value\":1"),
    ];
    lines("register", &[before, &stale, after].concat())
}

/// Where values repeat, what was read may be of the failed write or not.
#[test]
fn a_failed_write_that_would_explain_the_rest_is_said_to() {
    let said = run_on(&["check"], "h.jsonl", &stale_read(true), 1).stdout;
    let would = "All of this would fit if p1's write of 1 had been done, which was recorded as";
    has(
        &said,
        &[
            "p2 read 1 at 0.700 s, but p0 had already written 2",
            would,
            "write 1 → failed",
        ],
    );
    let said = run_on(&["check"], "h.jsonl", &stale_read(false), 1).stdout;
    assert!(!said.contains("→ failed"), "{said}");
}

#[test]
fn nodes_and_faults_of_a_jepsen_history_are_shown() {
    let history = "\
{:type :invoke, :f :write, :value 1, :process 0, :time 100000000}
{:type :ok, :f :write, :value 1, :process 0, :time 200000000, :node \"n1\"}
{:type :info, :f :start-partition, :value :majority, :process :nemesis, :time 300000000}
{:type :info, :f :start-partition, :value [:isolated {\"<b>n1\" #{\"n2\"}}], :process :nemesis, :time 400000000}
{:type :invoke, :f :write, :value 2, :process 1, :time 500000000}
{:type :ok, :f :write, :value 2, :process 1, :time 600000000, :node \"n2\"}
{:type :invoke, :f :read, :value nil, :process 0, :time 700000000}
{:type :ok, :f :read, :value 1, :process 0, :time 800000000, :node \"n1\"}
";
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "h.edn", history);
    let words = ["check", "h.edn", "--html", "h.html"];
    let said = testimony(folder.path(), &words).exits_with(1).stdout;
    let rows = [
        "write 2             0.500   0.600     n2",
        "read → 1            0.700   0.800     n1",
    ];
    has(&said, &rows);
    has(
        &said,
        &["partition, 0.300 s to the end: [isolated, {<b>n1: [n2]}]"],
    );
    let page = std::fs::read_to_string(folder.path().join("h.html")).expect("the page is there");
    has(
        &page,
        &["partition, 0.300 s to the end: [isolated, {&lt;b&gt;n1: [n2]}]"],
    );
    assert!(!page.contains("<b>n1"));
}

/// A named process that calls like a client is not judged, and is not shown as a nemesis either.
#[test]
fn a_client_with_a_name_is_no_fault() {
    let named = stale_read(false).replace("\"process\":1", "\"process\":\"writer\"");
    let named = named.replace("\"f\":\"write\"", "\"f\":\"put\"");
    let said = run_on(&["check"], "h.jsonl", &named, 1).stdout;
    assert!(!said.contains("Faults around it"), "{said}");
}

/// The table shows an operation's recorded answer and return, even if the proof needs neither.
#[test]
fn an_operation_that_ended_is_not_shown_as_open() {
    let queue = lines(
        "queue",
        &[
            (0, "invoke", "enqueue", ",\"value\":\"a\""),
            (0, "ok", "enqueue", ""),
            (0, "invoke", "enqueue", ",\"value\":\"b\""),
            (0, "ok", "enqueue", ""),
            (1, "invoke", "dequeue", ""),
            (1, "ok", "dequeue", ",\"value\":\"b\""),
        ],
    );
    let said = run_on(&["check"], "h.jsonl", &queue, 1).stdout;
    assert!(!said.contains("→ ?") && !said.contains("open"), "{said}");
    let rows = rows(&said);
    assert!(
        rows.contains(&"p0 enqueue \"b\" 0.300 0.400".to_owned()),
        "{said}"
    );
}

/// The rows of the table of operations, from the process on.
fn rows(said: &str) -> Vec<String> {
    let row = |line: &str| {
        let mut words = line.trim_start_matches([' ', '>']).split_whitespace();
        words.next()?.parse::<usize>().ok()?;
        Some(words.collect::<Vec<_>>().join(" "))
    };
    said.lines().filter_map(row).collect()
}

#[test]
fn a_drain_is_shown_as_the_one_operation_that_was_recorded() {
    let queue = lines(
        "queue",
        &[
            (0, "invoke", "enqueue", ",\"value\":1"),
            (0, "ok", "enqueue", ""),
            (0, "invoke", "enqueue", ",\"value\":2"),
            (0, "ok", "enqueue", ""),
            (0, "invoke", "enqueue", ",\"value\":3"),
            (0, "ok", "enqueue", ""),
            (1, "invoke", "drain", ""),
            (1, "ok", "drain", ",\"value\":[1,3,2]"),
            (0, "invoke", "enqueue", ",\"value\":4"),
            (0, "ok", "enqueue", ""),
        ],
    );
    let edn = run_on(&["convert", "-", "--to", "edn"], "h.jsonl", &queue, 0).stdout;
    for content in [queue, edn] {
        let said = run_on(&["check"], "h", &content, 1).stdout;
        let mut rows = rows(&said);
        assert!(
            rows.contains(&"p0 enqueue 3 0.500 0.600".to_owned()),
            "{said}"
        );
        rows.retain(|row| row.starts_with("p1"));
        assert_eq!(rows, ["p1 drain → [1,3,2] 0.700 0.800"], "{said}");
    }
}

/// The answer of an addition may be all that is known of a counter.
#[test]
fn an_answer_that_matters_is_not_said_to_be_of_no_matter() {
    let counter = lines(
        "counter",
        &[
            (0, "invoke", "add", ",\"value\":1"),
            (0, "ok", "add", ""),
            (0, "invoke", "add", ",\"value\":3"),
            (0, "ok", "add", ",\"result\":4"),
            (1, "invoke", "read", ""),
            (1, "ok", "read", ",\"value\":1"),
        ],
    );
    let said = run_on(&["check"], "h.jsonl", &counter, 1).stdout;
    has(&said, &["add 3 → 4", "earlier operations are left out"]);
    assert!(!said.contains("answered does not matter"), "{said}");
}

#[test]
fn a_swap_is_shown_as_a_swap() {
    let swapped = lines(
        "cas-register",
        &[
            (0, "invoke", "write", ",\"value\":1"),
            (0, "ok", "write", ""),
            (0, "invoke", "cas", ",\"value\":[1,2]"),
            (0, "ok", "cas", ",\"value\":[1,2],\"swapped\":true"),
            (1, "invoke", "read", ""),
            (1, "ok", "read", ",\"value\":1"),
        ],
    );
    let said = run_on(&["check"], "h.jsonl", &swapped, 1).stdout;
    has(&said, &["cas 1⇒2 → swapped"]);
}
