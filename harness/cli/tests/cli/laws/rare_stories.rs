//! Stories that the simulated systems seldom or never tell get one verdict in every spelling too.

use serde_json::{Value, json};

use super::spelling::edn;
use crate::check_foreign_files::check;
use crate::program::{file, typed};

/// Calls of one client, as events in JSON and in EDN, and as operations. Each call has `f`, `value`
/// and the fields of its completion, whose `type` is `ok` unless it says otherwise.
fn spellings(calls: &[Value]) -> [String; 3] {
    let mut events = String::new();
    let mut maps = String::new();
    let mut operations = String::new();
    for (turn, call) in calls.iter().enumerate() {
        let argument = if call["f"] == "read" {
            &Value::Null
        } else {
            &call["value"]
        };
        let invocation = json!({ "type": "invoke", "f": call["f"], "value": argument });
        let mut completion = call.clone();
        completion["type"] = call.get("type").cloned().unwrap_or(json!("ok"));

        let mut operation = completion.clone();
        operation["process"] = json!(0);
        operation["start_ns"] = json!(10 * turn);
        operation["end_ns"] = json!(10 * turn + 1);
        operations += &format!("{operation}\n");

        for (time, mut event) in (10 * turn..).zip([invocation, completion]) {
            event["process"] = json!(0);
            event["time"] = json!(time);
            events += &format!("{event}\n");
            maps += &format!("{}\n", edn(&event));
        }
    }
    [events, maps, operations]
}

#[track_caller]
fn always_exits_with(calls: &[Value], options: &str, code: i32) {
    for text in spellings(calls) {
        check(&text, options, code, &[]);
    }
}

#[test]
fn a_null_actual_is_an_absent_key_unless_it_may_be_a_default() {
    let write = json!({ "f": "write", "value": 4 });
    let with_default = json!({ "f": "write", "value": 4, "actual": null });
    let cas = json!({ "f": "cas", "value": [3, 5], "swapped": false, "actual": null });

    always_exits_with(&[write.clone(), cas.clone()], "", 1);
    always_exits_with(&[with_default.clone(), cas.clone()], "", 3);
    always_exits_with(&[cas.clone(), write], "", 4);
    always_exits_with(&[cas, with_default], "", 4);
}

#[test]
fn an_exported_table_keeps_whether_a_cas_found_nothing() {
    for (actual, code) in [(None, 0), (Some(json!(4)), 0), (Some(Value::Null), 1)] {
        let mut cas = json!({ "f": "cas", "value": [3, 5], "swapped": false });
        if let Some(actual) = actual {
            cas["actual"] = actual;
        }
        let [events, ..] = spellings(&[json!({ "f": "write", "value": 4 }), cas]);

        let folder = tempfile::tempdir().expect("a temporary folder");
        file(folder.path(), "h.jsonl", events);
        typed(folder.path(), "convert h.jsonl h.csv").exits_with(0);
        typed(folder.path(), "check h.csv").exits_with(code);
    }
}

fn appends(results: &[u8]) -> Vec<Value> {
    (70..)
        .zip(results)
        .map(|(value, result)| json!({ "f": "append", "value": value, "result": result }))
        .collect()
}

#[test]
fn the_numbers_that_appends_return_have_one_meaning() {
    for (results, code) in [
        ([0, 1, 2, 3], 0),
        ([0, 2, 1, 3], 1),
        ([1, 2, 3, 4], 4),
        ([1, 3, 2, 4], 3),
        ([16, 32, 48, 64], 4),
        ([70, 71, 72, 73], 4),
        ([200, 200, 200, 200], 4),
        ([1, 1, 0, 1], 3),
    ] {
        always_exits_with(&appends(&results), "--model log", code);
    }
}

#[test]
fn a_first_append_that_timed_out_hides_no_wrong_offset() {
    for (results, code) in [([1, 2], 0), ([1, 3], 3)] {
        let mut calls = appends(&results);
        calls.insert(0, json!({ "f": "append", "value": 9, "type": "info" }));
        calls.push(json!({ "f": "read", "value": [9, 70, 71] }));
        always_exits_with(&calls, "--model log", code);
    }
}

#[test]
fn the_commands_of_a_store_suggest_its_model() {
    for (seen, code) in [(4, 0), (6, 1)] {
        let calls = [
            json!({ "f": "putIfAbsent", "value": 4, "result": true }),
            json!({ "f": "putIfAbsent", "value": 6, "result": false }),
            json!({ "f": "read", "value": seen }),
        ];
        always_exits_with(&calls, "", code);
    }
}
