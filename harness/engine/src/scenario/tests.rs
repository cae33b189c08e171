//! Tests of valid scenarios for a user's own system, and of the errors for invalid ones.

use std::fmt::Write as _;

use super::*;
use crate::plan::Scenario;

/// A valid scenario with a start command, status requests and three operations.
const WHOLE: &str = r#"
[system.start]
command = ["./server", "--id={node}", "--listen={ip}:{port}", "--peers={peers}", "{data}"]
env = { PEER = "{peer-port}" }
files = [{ path = "{data}/conf", text = "all = {members}" }]
peer = { each = "{node}@{ip}:{port}", separator = " " }

[system.ready]
path = "/health"

[system.leader]
path = "/status"
role = "/role"
leads = "leader"

[system.http.read]
path = "/kv/{key}"
value = "/value"
ok = 200
absent = { status = 200, at = "/value", missing = true }
elsewhere = 503

[system.http.write]
method = "PUT"
path = "/kv/{key}"
body = '{"value": {value}}'
ok = [200, 204]

[system.http.cas]
method = "POST"
path = "/kv/{key}"
body = '{"old": {old}, "new": {new}}'
actual = "/actual"
ok = { status = 200, at = "/swapped", is = true }
no_match = { status = 200, at = "/swapped", is = false }
failed = 400
"#;

#[test]
fn a_system_is_read_as_it_is_written() {
    let system = Scenario::from_toml(WHOLE).unwrap().system.unwrap();
    let again = system.to_toml();
    assert_eq!(toml::from_str(&again), Ok(system), "{again}");
}

/// Pairs of a text in [`WHOLE`] and the mistake that replaces it.
const MISTAKES: [(&str, &str); 25] = [
    ("path = \"/health\"", "pathh = \"/health\""),
    ("[system.http.write]", "[system.http.wriet]"),
    ("--id={node}", "--id={nod}"),
    ("{node}@{ip}", "{name}@{ip}"),
    ("path = \"/kv/{key}\"\nvalue", "path = \"/kv/{kye}\"\nvalue"),
    ("path = \"/kv/{key}\"\nvalue", "path = \"/kv\"\nvalue"),
    ("{\"value\": {value}}", "{\"value\": 1}"),
    (
        "{\"value\": {value}}",
        "{\"value\": {value}, \"was\": {old}}",
    ),
    ("value = \"/value\"", "value = \"value\""),
    ("value = \"/value\"\n", ""),
    ("ok = [200, 204]", "ok = [200, 20]"),
    ("ok = [200, 204]", "ok = 200\nfailed = [200]"),
    ("ok = [200, 204]", "ok = 200\nabsent = 404"),
    (
        "no_match = { status = 200, at = \"/swapped\", is = false }",
        "",
    ),
    ("at = \"/swapped\", is = true", "at = \"/swapped\""),
    ("role = \"/role\"", "role = \"role\""),
    ("method = \"PUT\"", "method = \"put\""),
    ("--id={node}", "--id={ Node }"),
    ("path = \"/health\"", "path = \"/health/{node}\""),
    ("method = \"PUT\"", "headers = { Tag = \"{key}\" }"),
    ("value = \"/value\"", "value = \"/val~ue\""),
    ("\"new\": {new}}", "\"new\": {new}"),
    ("value = \"/value\"", "value = \"/{kye}\""),
    ("value = \"/value\"", "value = \"/{value}\""),
    ("role = \"/role\"", "role = \"/{node}/role\""),
];

#[test]
fn a_mistake_is_refused_with_its_line() {
    let mut told = String::new();
    for (right, wrong) in MISTAKES {
        assert!(WHOLE.contains(right), "{right}");
        let error = Scenario::from_toml(&WHOLE.replacen(right, wrong, 1)).unwrap_err();
        assert!(error.to_string().contains("line "), "{error}");
        // Writing to a string cannot fail.
        let _ = writeln!(told, "{error}");
    }
    insta::assert_snapshot!(told);
}

#[test]
fn a_body_that_is_not_meant_as_json_need_not_be_json() {
    let body = "body = '{\"value\": {value}}'";
    let other = "body = '[{key}] = {value}'";
    assert!(Scenario::from_toml(&WHOLE.replacen(body, other, 1)).is_err());
    let said = format!("{other}\nheaders = {{ Content-Type = \"text/plain\" }}");
    Scenario::from_toml(&WHOLE.replacen(body, &said, 1)).unwrap();
}

#[test]
fn a_mistake_about_a_cluster_that_runs_is_refused_with_its_line() {
    let whole = r#"
[external.nodes]
n1 = "http://127.0.0.1:8001"
n2 = "http://127.0.0.1:8002/"

[external.faults.partition]
inject = "cut {node}"
heal = "join {node}"
verify = "is-cut {url} {host} {port}"
node = "leader"
"#;
    let draft = Scenario::from_toml(whole).unwrap();
    let external = draft.external.unwrap();
    let second = &external.nodes[&"n2".into()];
    assert_eq!((second.host(), second.port()), ("127.0.0.1", 8002));
    let mistakes = [
        ("http://127.0.0.1:8001", "ftp://127.0.0.1:8001"),
        ("http://127.0.0.1:8001", "127.0.0.1:8001"),
        ("http://127.0.0.1:8001", "http://127.0.0.1:80011"),
        ("n1 =", "n3 ="),
        ("cut {node}", "cut {nodes}"),
        ("verify = \"is-cut {url} {host} {port}\"\n", ""),
        ("\"leader\"", "\"leaders\""),
        ("heal =", "healed ="),
    ];
    let mut told = String::new();
    for (right, wrong) in mistakes {
        let error = Scenario::from_toml(&whole.replacen(right, wrong, 1)).unwrap_err();
        // Writing to a string cannot fail.
        let _ = writeln!(told, "{error}");
    }
    insta::assert_snapshot!(told);
}

fn meaning(operation: &str, status: u16, body: &str) -> Meaning {
    let requests: Requests = toml::from_str(operation).unwrap();
    let (_, operation) = requests.iter().next().unwrap();
    operation.meaning(&Heard::new(status, body.to_owned()))
}

#[test]
fn what_is_not_listed_is_unknown() {
    let read = "[read]\npath = \"/{key}\"\nvalue = \"body\"\nok = 200\nabsent = 404\nfailed = 400";
    assert_eq!(meaning(read, 200, "7"), Meaning::Ok);
    assert_eq!(meaning(read, 404, ""), Meaning::Absent);
    for status in [100, 201, 204, 302, 401, 500, 503] {
        assert_eq!(meaning(read, status, ""), Meaning::Unknown, "{status}");
    }
}

#[test]
fn a_condition_wins_over_a_bare_status_and_two_that_disagree_say_nothing() {
    let cas = r#"
        [cas]
        path = "/{key}/{old}/{new}"
        ok = 200
        no_match = [{ status = 200, at = "/ok", is = false }, { status = 200, body = "no" }]
        absent = { status = 200, at = "/found", missing = true }
    "#;
    assert_eq!(meaning(cas, 200, r#"{"found": 1}"#), Meaning::Ok);
    let no = r#"{"ok": false, "found": 1}"#;
    assert_eq!(meaning(cas, 200, no), Meaning::NoMatch);
    assert_eq!(meaning(cas, 200, r#"{"found": null}"#), Meaning::Absent);
    assert_eq!(meaning(cas, 200, r#"{"ok": false}"#), Meaning::Unknown);
    // This is no JSON, so it cannot be said to lack a field.
    assert_eq!(meaning(cas, 200, "no"), Meaning::NoMatch);
}

#[test]
fn the_start_of_a_body_counts_for_more_than_a_status_and_for_less_than_the_whole() {
    let read = r#"
        [read]
        path = "/{key}"
        value = "body"
        ok = 200
        absent = { status = 200, body = "Error: no rows" }
        failed = { status = 200, starts_with = "Error: not the leader" }
        unknown = { status = 200, starts_with = "Error:" }
    "#;
    for (body, expected) in [
        ("7", Meaning::Ok),
        ("no Error:", Meaning::Ok),
        ("\nError: connection 3 was closed", Meaning::Unknown),
        ("Error: not the leader, but n2", Meaning::Failed),
        ("Error: no rows", Meaning::Absent),
    ] {
        assert_eq!(meaning(read, 200, body), expected, "{body}");
    }
}

#[test]
fn a_pointer_may_name_the_key_however_that_is_written() {
    let read = r#"
        [read]
        path = "/{key}"
        value = "/of/{key}"
        ok = 200
        absent = { status = 200, at = "/of/{key}", missing = true }
    "#;
    let requests: Requests = toml::from_str(read).unwrap();
    let read = requests
        .get("read")
        .unwrap()
        .asked_with(&|_| "a/b~1".to_owned());
    let there = Heard::new(200, r#"{"of": {"a/b~1": 7}}"#.to_owned());
    let place = read.value.as_ref().unwrap();
    assert_eq!(place.of(&there), Some(7.into()));
    assert_eq!(read.meaning(&there), Meaning::Ok);
    let other = Heard::new(200, r#"{"of": {"a": {"b~1": 7}}}"#.to_owned());
    assert_eq!(read.meaning(&other), Meaning::Absent);
}

#[test]
fn an_answer_without_what_it_should_have_is_shown_shortened() {
    let long = format!("{{\"val\": \"{}\"}}", "é".repeat(100));
    let place = Place::Pointer("/value".to_owned());
    let said = place.missing_in(&Heard::new(200, long));
    assert!(
        said.starts_with("the answer has nothing at /value: {\"val\""),
        "{said}"
    );
    assert!(said.ends_with("é…") && said.chars().count() < 120, "{said}");
}
