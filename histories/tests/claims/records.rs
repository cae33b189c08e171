//! Histories as own recorders write them.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;
use testimony_history::{
    Kind, Model, Process, ReadOptions, Recording, Value, Warning, read, write_csv,
};

use crate::{jsonl, oddities, reads, refused};

fn reads_by(text: &str, options: &ReadOptions) -> Recording {
    read(text.as_bytes(), options).unwrap_or_else(|error| panic!("{error}"))
}

fn with_clock_error(nanoseconds: u64) -> ReadOptions {
    ReadOptions {
        clock_error: Some(std::time::Duration::from_nanos(nanoseconds)),
        ..ReadOptions::default()
    }
}

fn with_columns(columns: &[(&str, &str)]) -> ReadOptions {
    let mut options = ReadOptions::default();
    for &(part, name) in columns {
        options.columns.push((part.into(), name.into()));
    }
    options
}

/// Each event in a few words.
fn events(recording: &Recording) -> Vec<String> {
    let event = |event: &testimony_history::Event| {
        let part = |part: &Option<Value>| part.as_ref().map_or("-".into(), Value::to_string);
        let key = part(&event.key);
        let value = part(&event.value);
        let time = event.time.map_or("-".into(), |time| time.to_string());
        format!(
            "{time} {} {} {} {key} {value}",
            event.process,
            event.kind.name(),
            event.f
        )
    };
    recording.events.iter().map(event).collect()
}

const PUT_AND_GET: [&str; 4] = [
    "10 p0 invoke put \"x\" 1",
    "20 p0 ok put \"x\" -",
    "30 p1 invoke get \"x\" -",
    "40 p1 ok get \"x\" 1",
];

#[test]
fn operations_are_read_under_the_names_that_people_use() {
    for text in [
        r#"[{"client":0,"op":"put","key":"x","value":1,"start":10,"end":20,"ok":true},
            {"client":1,"op":"get","key":"x","output":1,"start":30,"end":40,"ok":true}]"#,
        // One after the other, in any order.
        r#"{"thread":1,"operation":"get","key":"x","arg":null,"result":1,"call":30,"return":40,"status":"ok"}
           {"thread":0,"operation":"put","key":"x","arg":1,"result":null,"call":10,"return":20,"status":"ok"}"#,
        // In an object, with the answer in an object of its own.
        r#"{"meta":{"seed":7},"ops":[
            {"client":0,"op":"put","key":"x","value":1,"call_ns":10,"return_ns":20,
             "result":{"type":"ok","value":null,"error":null}},
            {"client":1,"op":"get","key":"x","value":null,"call_ns":30,"return_ns":40,
             "result":{"type":"value","value":1,"error":null}}]}"#,
        // As Go writes Porcupine's operations.
        r#"[{"ClientId":0,"Input":{"Op":"put","Key":"x","Value":1},"Call":10,"Output":{"Value":""},"Return":20},
            {"ClientId":1,"Input":{"Op":"get","Key":"x","Value":""},"Call":30,"Output":{"Value":1},"Return":40}]"#,
        "client,op,key,value,start,end,output,ok\n0,put,x,1,10,20,,true\n1,get,x,,30,40,1,true\n",
        "My test of today\n\nThread;Operation;Key;Input;Start time (ns);End time (ns);Output;Error\n\
         \"0\";\"put\";\"x\";\"1\";\"10,0\";\"20,0\";;\n1;get;x;;30,0;40,0;1;\n",
        "proc\tf\tkey\tval\tstart\tlatency\tout\terr\n0\tput\tx\t1\t10\t10\t\t\n1\tget\tx\t\t30\t10\t1\tnil\n",
    ] {
        assert_eq!(events(&reads(text)), PUT_AND_GET, "{text}");
    }
}

#[test]
fn events_are_read_under_other_names_and_without_a_header() {
    for text in [
        r#"[{"process":0,"type":"invoke","f":"put","key":"x","value":1,"time":10},
            {"process":0,"type":"ok","f":"put","key":"x","time":20},
            {"process":1,"type":"invoke","f":"get","key":"x","time":30},
            {"process":1,"type":"ok","f":"get","key":"x","value":1,"time":40}]"#,
        r#"{"client":"0","event":"call","op":"put","key":"x","value":1,"time_ns":10}
           {"client":"0","event":"return","op":"put","key":"x","ok":true,"time_ns":20}
           {"client":"1","event":"call","op":"get","key":"x","time_ns":30}
           {"client":"1","event":"return","op":"get","key":"x","result":1,"ok":true,"time_ns":40}"#,
        "time,process,type,f,key,value\n10,0,invoke,put,x,1\n20,0,ok,put,x,\n30,1,invoke,get,x,\n40,1,ok,get,x,1\n",
    ] {
        let told = events(&reads(text)).join("\n").replace(" null", " -");
        assert_eq!(told, PUT_AND_GET.join("\n"), "{text}");
    }
}

#[test]
fn a_decimal_comma_is_told_from_thousands() {
    let start = |text: &str| reads(text).events[0].time;
    let row = |time: &str| format!("op\tstart_ms\tend_ms\nget\t{time}\t9000\n");
    assert_eq!(start(&row("0,5")), Some(500_000));
    assert!(refused(row("1,000")).contains("expected a time"));
    assert_eq!(start(&row("1,000").replace('\t', ";")), Some(1_000_000));
    assert_eq!(
        start("op,start_ms,end_ms\nget,\"0,5\",\"1,5\"\n"),
        Some(500_000)
    );
}

#[test]
fn what_is_got_and_put_is_a_map_if_it_has_keys() {
    let model = |text: &str| reads(text).header.model;
    let put = r#"{"op":"put","key":"x","value":1,"start":1,"end":2,"ok":true}"#;
    assert_eq!(model(put), Some(Model::Kv));
    assert_eq!(
        model(&put.replace("\"key\":\"x\",", "")),
        Some(Model::Register)
    );
    assert_eq!(model(&put.replace("put", "add")), None);
}

#[test]
fn only_an_explicit_success_completes() {
    let recording = reads(
        r#"{"client":0,"op":"put","value":1,"start":1,"end":2,"status":"timeout"}
           {"client":1,"op":"put","value":2,"start":3,"end":4,"status":"failed"}
           {"client":2,"op":"put","value":3,"start":5,"end":6}
           {"client":3,"op":"get","start":7,"end":8,"status":"error"}
           {"client":4,"op":"get","start":9,"end":10,"status":"ok"}
           {"client":5,"op":"get","output":null,"start":11,"end":12,"status":"OK"}"#,
    );
    let kinds: Vec<Kind> = recording.events.iter().map(|event| event.kind).collect();
    let ends: Vec<Kind> = kinds
        .into_iter()
        .filter(|kind| *kind != Kind::Invoke)
        .collect();
    use Kind::{Fail, Info, Ok};
    assert_eq!(ends, [Info, Info, Info, Fail, Fail, Ok]);
    assert_eq!(
        oddities(&recording),
        [Warning::NoSuccess { line: 1, times: 5 }]
    );
}

#[test]
fn where_nothing_says_how_it_went_what_ended_has_happened() {
    let recording = reads(
        r#"{"client":0,"op":"put","value":1,"start":1,"end":2}
           {"client":1,"op":"put","value":2,"start":3}
           {"client":2,"op":"put","value":3,"start":4,"end":0}"#,
    );
    let kinds: Vec<Kind> = recording.events.iter().map(|event| event.kind).collect();
    use Kind::{Info, Invoke, Ok};
    assert_eq!(kinds, [Invoke, Ok, Invoke, Info, Invoke, Info]);
    assert!(
        recording
            .warnings
            .contains(&Warning::SuccessUntold { line: 1 })
    );
}

#[test]
fn an_answer_that_is_a_trouble_is_none() {
    let recording = reads(
        r#"{"client":0,"op":"put","value":1,"start":1,"end":2,"result":"timeout"}
           {"client":1,"op":"get","start":3,"end":4,"result":"connection refused"}
           {"client":2,"op":"put","value":3,"start":5,"end":6,"result":"OK"}
           {"client":3,"op":"get","start":7,"end":8,"result":3}"#,
    );
    let ends = recording
        .events
        .iter()
        .filter(|event| event.kind != Kind::Invoke);
    let kinds: Vec<Kind> = ends.map(|event| event.kind).collect();
    assert_eq!(kinds, [Kind::Info, Kind::Fail, Kind::Ok, Kind::Ok]);
}

#[test]
fn where_only_errors_are_written_what_ended_without_one_has_happened() {
    let recording = reads(
        r#"{"client":0,"op":"put","value":1,"start":1,"end":2}
           {"client":1,"op":"put","value":2,"start":3,"end":4,"error":"timeout"}
           {"client":2,"op":"get","output":1,"start":5,"end":6}"#,
    );
    let ends = recording
        .events
        .iter()
        .filter(|event| event.kind != Kind::Invoke);
    let kinds: Vec<Kind> = ends.map(|event| event.kind).collect();
    assert_eq!(kinds, [Kind::Ok, Kind::Info, Kind::Ok]);
}

#[test]
fn a_client_that_is_a_pool_becomes_several_processes() {
    let recording = reads(
        r#"{"client":7,"op":"put","value":1,"start":1,"end":5,"ok":true}
           {"client":7,"op":"put","value":2,"start":2,"end":3,"ok":true}
           {"client":7,"op":"put","value":3,"start":4,"end":6,"ok":true}"#,
    );
    let calls = recording
        .events
        .iter()
        .filter(|event| event.kind == Kind::Invoke);
    let processes: Vec<Process> = calls.map(|event| event.process.clone()).collect();
    assert_eq!(processes, [7, 17, 17].map(Process::Client));
    let (history, _) = recording.history(Model::Register).unwrap();
    assert_eq!(history.operations().len(), 3);
    assert!(matches!(
        oddities(&recording)[..],
        [Warning::CallsOverlap {
            line: 2,
            times: 2,
            ..
        }]
    ));
}

#[test]
fn who_holds_a_lock_has_to_be_told() {
    let told = refused(
        r#"{"op":"acquire","start":1,"end":5,"ok":true}
           {"op":"release","start":2,"end":3,"ok":true}"#,
    );
    assert!(
        told.starts_with("line 2, column 1") && told.contains("holder of the lock"),
        "{told}"
    );
}

#[test]
fn a_clock_error_widens_each_operation_at_both_ends() {
    let text = r#"{"client":0,"op":"put","value":1,"start_ms":10,"end_ms":20,"ok":true}
                  {"client":1,"op":"get","output":null,"start_ms":21,"end_ms":30,"ok":true}"#;
    let is_ordered = |error: u64| {
        let recording = reads_by(text, &with_clock_error(error));
        assert_eq!(recording.header.clock_error(), error);
        // Evidence shows the times as they were recorded.
        assert_eq!(recording.events, reads(text).events);
        let (history, _) = recording.history(Model::Register).unwrap();
        let [put, get] = history.operations() else {
            panic!("{history:?}");
        };
        put.returned < Some(get.called)
    };
    assert_eq!([0, 499_999, 500_000].map(is_ordered), [true, true, false]);
    let untold = text.replace("_ms", "");
    let error = read(untold.as_bytes(), &with_clock_error(1));
    let error = error.unwrap_err().to_string();
    assert!(error.contains("--columns start_ms=start"), "{error}");
    let told = with_columns(&[("start_ms", "start"), ("end_ms", "end")]);
    assert_eq!(reads_by(&untold, &told).events, reads(text).events);
}

#[test]
fn a_person_can_name_the_columns() {
    let text = "t0,t1,who,what,read\n1,2,a,get,5\n";
    assert!(refused(text).contains("no column with a usual name for the operation and the start"));
    let columns = [
        ("start", "t0"),
        ("end", "t1"),
        ("client", "who"),
        ("f", "what"),
    ];
    let with = |column| with_columns(&[&columns[..], &[column]].concat());
    let recording = reads_by(text, &with(("result", "read")));
    assert_eq!(recording.events[1].value, Some(Value::from(5)));
    let refused = |column| {
        read(text.as_bytes(), &with(column))
            .unwrap_err()
            .to_string()
    };
    assert!(refused(("key", "k")).contains("no column or key has the name \"k\""));
    assert!(refused(("colour", "who")).contains("no part of an operation is called"));
}

#[test]
fn times_are_of_one_unit_and_in_order() {
    let refuses = |one: &str, other: &str, why: &str| {
        let told = refused(format!(
            "client,op,value,start,end\n0,put,1,{one}\n0,put,1,{other}\n"
        ));
        assert!(told.contains(why), "{told}");
    };
    refuses(
        "1769860800,1769860801",
        "1769860802000,1769860803000",
        "another unit",
    );
    refuses(
        "2026-01-31T12:00:00Z,2026-01-31T12:00:01Z",
        "5,6",
        "another unit",
    );
    refuses(
        "5,6",
        "8,7",
        "line 3, column 1: the operation ends before it starts",
    );
    refuses("5,6", "01/02/2026,7", "line 3, column 9: expected a time");
}

#[test]
fn a_clock_that_tells_no_order_is_told() {
    let coarse = |rows: &str| {
        let recording = reads(&format!("client,op,value,start,end,ok\n{rows}"));
        let coarse = |warning: &Warning| matches!(warning, Warning::MostlyConcurrent { .. });
        recording.warnings.iter().any(coarse)
    };
    assert!(coarse(
        "0,put,1,5,5,1\n1,get,,5,5,1\n0,put,2,5,5,1\n1,get,,5,5,1\n"
    ));
    assert!(coarse("0,put,1,5,5,1\n1,put,2,5,5,1\n2,put,3,5,5,1\n"));
    assert!(!coarse(
        "0,put,1,5,6,1\n1,put,2,6,7,1\n0,put,3,7,8,1\n1,put,4,8,9,1\n"
    ));
    assert!(!coarse("0,put,1,5,5,1\n0,put,2,5,5,1\n0,put,3,5,5,1\n"));
}

#[test]
fn our_own_table_is_read_back_and_holds_no_formula() {
    let values = [
        "=1+1", "+1", "-1", "@a", "\tx", "\rx", "'=1", "a'b", "", "1", "true", " x", "a,\"b\"",
    ];
    let mut text = String::from("{\"testimony\":1}\n");
    for (index, value) in values.iter().enumerate() {
        let value = Value::str(value);
        let time = 2 * index;
        text += &format!(
            "{{\"time\":{time},\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":{value}}}\n"
        );
        text += &format!(
            "{{\"time\":{},\"process\":0,\"type\":\"ok\",\"f\":\"write\"}}\n",
            time + 1
        );
    }
    let mut table = Vec::new();
    write_csv(&reads(&text), &mut table).unwrap();
    let table = String::from_utf8(table).unwrap();
    for row in table.lines().skip(1) {
        let mut cells = row.split(',').map(|cell| cell.trim_start_matches('"'));
        assert!(
            !cells.any(|cell| cell.starts_with(['=', '+', '-', '@', '\t', '\r'])),
            "{row}"
        );
    }
    let again = reads(&table);
    let calls = again
        .events
        .iter()
        .filter(|event| event.kind == Kind::Invoke);
    let written: Vec<_> = calls.filter_map(|event| event.value.clone()).collect();
    assert_eq!(written, values.map(Value::str));
}

/// A completed read or write.
#[derive(Clone, Debug)]
struct Done {
    client: u64,
    writes: bool,
    /// An index into [`VALUES`].
    key: usize,
    value: i64,
    start: u64,
    end: u64,
}

/// Operations of clients that do one thing at a time, at times that never recur.
fn operations() -> impl Strategy<Value = Vec<Done>> {
    let step = (
        0..4_u64,
        any::<bool>(),
        0..VALUES.len(),
        0..3_i64,
        any::<bool>(),
    );
    let all = vec(step, 1..20).prop_map(|steps| {
        let mut open: BTreeMap<u64, Done> = BTreeMap::new();
        let mut done = Vec::new();
        for (now, (client, writes, key, value, also)) in (1..).step_by(2).zip(steps) {
            if let Some(mut operation) = open.remove(&client) {
                operation.end = now;
                done.push(operation);
            }
            if also {
                open.insert(
                    client,
                    Done {
                        client,
                        writes,
                        key,
                        value,
                        start: now + 1,
                        end: 1_000 + client,
                    },
                );
            }
        }
        done.extend(open.into_values());
        done
    });
    all.prop_filter("nothing was done", |done| !done.is_empty())
}

/// Keys, most of which have characters with a special meaning in CSV.
const VALUES: [&str; 6] = ["x", "=x", "a;b", "a,\"b\"", "-", "12e4"];

/// The same operations as events in our own format.
fn own(done: &[Done]) -> Recording {
    let mut events = Vec::new();
    for &Done {
        client,
        writes,
        key,
        value,
        start,
        end,
    } in done
    {
        let f = if writes { "write" } else { "read" };
        let key = Value::str(VALUES[key]);
        let event = |time: u64, kind: &str, value: String| {
            let rest = format!("\"type\":{kind:?},\"f\":{f:?},\"key\":{key}{value}");
            (
                time,
                format!("{{\"time\":{time},\"process\":{client},{rest}}}"),
            )
        };
        let told = |told: bool| {
            if told {
                format!(",\"value\":{value}")
            } else {
                String::new()
            }
        };
        events.push(event(start, "invoke", told(writes)));
        events.push(event(end, "ok", told(!writes)));
    }
    events.sort();
    let lines: Vec<&str> = events.iter().map(|(_, line)| &**line).collect();
    reads(&jsonl(&lines))
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}

proptest! {
    #[test]
    fn operations_in_any_shape_are_the_same_history(done in operations()) {
        let own = own(&done);
        let mut ours = Vec::new();
        write_csv(&own, &mut ours).unwrap();
        let mut objects = Vec::new();
        let mut table = String::from("client;op;key;value;start;end;output;ok\n");
        for Done { client, writes, key, value, start, end } in &done {
            let f = if *writes { "write" } else { "read" };
            let key = VALUES[*key];
            let name = if *writes { "value" } else { "output" };
            objects.push(format!(
                "{{\"client\":{client},\"op\":{f:?},\"key\":{},{name:?}:{value},\"start\":{start},\
                 \"end\":{end},\"ok\":true}}",
                Value::str(key),
            ));
            let values = if *writes { format!("{value};{start};{end};") } else { format!(";{start};{end};{value}") };
            table += &format!("{client};{f};{};{values};1\n", quoted(key));
        }
        objects.reverse();
        for text in [
            String::from_utf8(ours).unwrap(),
            objects.join("\n"),
            format!("[{}]", objects.join(",")),
            format!("{{\"model\":\"kv\",\"History\":[{}]}}", objects.join(",")),
            table,
        ] {
            prop_assert_eq!(events(&reads(&text)), events(&own), "{}", text);
        }
    }
}

#[test]
fn an_operation_that_lacks_something_is_not_passed_over() {
    let whole = r#"{"client":1,"op":"get","output":1,"start":3,"end":4,"ok":true}"#;
    for (lacking, why) in [
        (
            r#"{"client":0,"value":1,"start":1,"end":2,"ok":true}"#,
            "needs \"f\"",
        ),
        (
            r#"{"client":0,"op":"put","value":1,"time":1}"#,
            "needs \"start\"",
        ),
        (
            r#"{"client":0,"op":"put","value":1,"end":2,"ok":true}"#,
            "needs \"start\"",
        ),
    ] {
        let told = refused(format!("{lacking}\n{whole}\n"));
        assert!(
            told.starts_with("line 1, column ") && told.contains(why),
            "{told}"
        );
    }
    let preamble = reads(&format!("{{\"seed\":7,\"model\":\"kv\"}}\n{whole}\n"));
    assert_eq!(preamble.header.model, Some(Model::Kv));
    assert_eq!(
        oddities(&preamble),
        [Warning::LinesSkipped { line: 1, times: 1 }]
    );
}

#[test]
fn numbers_are_functions_where_they_look_like_those_of_porcupine() {
    let text = r#"[{"ClientId":0,"Input":{"Op":0,"Key":"x","Value":""},"Call":1,"Output":{"Value":""},"Return":2},
        {"ClientId":0,"Input":{"Op":1,"Key":"x","Value":"a"},"Call":3,"Output":{"Value":""},"Return":4},
        {"ClientId":0,"Input":{"Op":2,"Key":"x","Value":"b"},"Call":5,"Output":{"Value":""},"Return":6},
        {"ClientId":0,"Input":{"Op":0,"Key":"x","Value":""},"Call":7,"Output":{"Value":"ab"},"Return":8}]"#;
    let recording = reads(text);
    let calls = recording
        .events
        .iter()
        .filter(|event| event.kind == Kind::Invoke);
    let functions: Vec<&str> = calls.map(|event| event.f.name()).collect();
    assert_eq!(functions, ["get", "put", "append", "get"]);
    assert_eq!(recording.header.initial, Some(Value::str("")));
    let otherwise = text.replace("\"Op\":1", "\"Op\":0");
    assert!(refused(otherwise).contains("the name of an operation"));
}

#[test]
fn an_answer_is_found_among_what_else_it_says() {
    let told = |records: &str| events(&reads(records)).pop();
    let read = |answer: &str| {
        let records = "{\"op\":\"put\",\"value\":5,\"start\":1,\"end\":2,\"ok\":true}";
        told(&format!(
            "{records}{{\"op\":\"get\",\"result\":{answer},\"start\":3,\"end\":4,\"ok\":true}}"
        ))
    };
    let five = Some("4 p0 ok get - 5".to_owned());
    assert_eq!(read("5"), five);
    assert_eq!(read(r#"{"value":5,"version":3}"#), five);
    assert_eq!(read(r#"{"found":true,"value":5}"#), five);
    assert_eq!(
        read(r#"{"error":"unavailable"}"#),
        Some("4 p0 fail get - -".into())
    );
    let maps = |value: &str| {
        told(&format!(
            "{{\"op\":\"put\",\"value\":{value},\"start\":1,\"end\":2,\"ok\":true}}\
             {{\"op\":\"get\",\"result\":{value},\"start\":3,\"end\":4,\"ok\":true}}"
        ))
    };
    for value in [r#"{"value":5}"#, r#"{"value":5,"by":"me"}"#, r#"{"a":1}"#] {
        assert_eq!(maps(value), Some(format!("4 p0 ok get - {value}")));
    }
}

#[test]
fn a_compare_and_set_says_whether_it_matched_or_is_unknown() {
    let end = |rest: &str| {
        let text = format!("{{\"op\":\"CAS\",\"old\":1,\"new\":2,\"start\":1,\"end\":2,{rest}}}");
        let events = reads(&text).events;
        assert_eq!(events[0].value, Some(Value::parse("[1,2]").unwrap()));
        (events[1].kind, events[1].swapped)
    };
    assert_eq!(end(r#""ok":true"#), (Kind::Ok, Some(true)));
    assert_eq!(end(r#""ok":true,"output":false"#), (Kind::Ok, Some(false)));
    assert_eq!(
        end(r#""ok":true,"result":{"swapped":false}"#),
        (Kind::Ok, Some(false))
    );
    for unclear in [r#""ok":true,"output":7"#, r#""ok":false"#] {
        let (kind, _) = end(unclear);
        assert_eq!(kind, Kind::Info, "{unclear}");
    }
}

#[test]
fn times_beyond_all_clocks_are_survived() {
    let huge = [
        "1e29",
        "-1e29",
        "1e2147483647",
        "1e-2147483648",
        "99999999999999999999999999999",
    ];
    for (start, took) in huge.iter().flat_map(|start| huge.map(|took| (start, took))) {
        let text = format!("{{\"op\":\"get\",\"start\":{start},\"latency\":{took},\"output\":1}}");
        let mut wide = with_clock_error(u64::MAX);
        wide.columns.push(("start_s".into(), "start".into()));
        for options in [ReadOptions::default(), wide] {
            if let Ok(recording) = read(text.as_bytes(), &options) {
                assert_eq!(recording.events.len(), 2);
            }
        }
    }
}

#[test]
fn answers_are_found_where_people_put_them() {
    let last = |text: &str| {
        let recording = reads(text);
        let end = recording.events.last().unwrap();
        (end.kind, end.key.clone(), end.value.clone())
    };
    // A key that is not there, as HTTP and some stores say it.
    for absent in [r#""status":404"#, r#""ok":false,"error":"redis: nil""#] {
        let read = format!(r#"{{"op":"get","key":"x","start":1,"end":2,{absent}}}"#);
        assert_eq!(last(&read), (Kind::Ok, Some("x".into()), Some(Value::Null)));
    }
    // All arguments in one list.
    let listed = r#"{"op":"put","args":["x",1],"start":1,"end":2,"ok":true}"#;
    let recording = reads(listed);
    assert_eq!(recording.events[0].key, Some("x".into()));
    assert_eq!(recording.events[0].value, Some(Value::Int(1)));
    // Status 202 means accepted, but not yet done.
    let put = |status: &str| {
        let (kind, ..) = last(&format!(
            r#"{{"op":"put","value":1,"start":1,"end":2,"status":{status}}}"#
        ));
        kind
    };
    assert_eq!(
        [put("202"), put("201"), put("\"200 OK\"")],
        [Kind::Info, Kind::Ok, Kind::Ok]
    );
}

#[test]
fn a_duration_beside_dates_has_a_unit() {
    let text = r#"{"op":"put","value":1,"start":1767261600.0,"latency":5,"ok":true}"#;
    assert!(refused(text).contains("this duration has no unit"));
    assert_eq!(
        reads(&text.replace("latency", "latency_ms")).events.len(),
        2
    );
}
