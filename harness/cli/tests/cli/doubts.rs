//! Nothing in a file is dropped or misread without a doubt, and harmless files raise none.

mod answers;
mod shapes;
mod starts;
mod untried;

use crate::check_foreign_files::{check, edn, table};
use crate::check_foreign_updates::records;
use crate::program::{file, typed};

/// A table of successful operations, whose rows are separated by spaces.
fn rows(columns: &str, rows: &str) -> String {
    let rows = Vec::from_iter(rows.split(' ').map(|row| format!("ok,{row}")));
    table(
        &format!("status,{columns}"),
        &Vec::from_iter(rows.iter().map(String::as_str)),
    )
}

/// Events in JSON for operations such as `0 write 1`, one after the other.
fn events(operations: &[&str], time: impl Fn(usize) -> String) -> String {
    let mut text = String::new();
    for (number, operation) in operations.iter().enumerate() {
        let [process, f, value] = Vec::from_iter(operation.split(' '))[..] else {
            panic!("{operation}")
        };
        for (half, kind) in ["invoke", "ok"].into_iter().enumerate() {
            let time = time(2 * number + half);
            text += &format!(r#"{{"time":{time},"process":{process},"type":"{kind}","#);
            text += &format!("\"f\":\"{f}\",\"value\":{value}}}\n");
        }
    }
    text
}

fn native(header: &str, operations: &[&str]) -> String {
    format!("{{\"testimony\":1,{header}}}\n") + &events(operations, |at| at.to_string())
}

const WRITTEN_AND_READ: [&str; 4] = [
    "0 invoke write 1",
    "0 ok write 1",
    "0 invoke read nil",
    "0 ok read 1",
];
const STALE: [&str; 3] = ["0 write 1", "0 write 2", "1 read 1"];

#[test]
fn every_alternative_is_tried_under_every_kind_of_promise() {
    let register = r#""model":"register""#;
    let unrecorded = [
        "0 invoke write nil",
        "0 info write nil",
        "1 invoke write nil",
        "1 ok write 4",
        "1 invoke write nil",
        "1 ok write 5",
        "1 invoke read nil",
        "1 ok read 4",
    ];
    for promise in ["linearizable", "sequential", "eventual~0s"] {
        let option = format!("--promise {promise}");
        for (text, code, said) in [
            (
                native(register, &["0 write 7", "0 read \"7\""]),
                3,
                "`--as-text`",
            ),
            (
                rows("client,op,value", "0,read,8 0,write,7 0,read,7"),
                3,
                "`--initial 8`",
            ),
            (
                rows("client,op,value,result", "0,incr,2,0 0,incr,3,2 0,get,,5"),
                2,
                "balance before",
            ),
            (
                native(register, &["\"w\" write 7", "0 read 7"]),
                2,
                "process \"w\"",
            ),
            (
                native(register, &["0 write 7", "0 read 7", "\"r\" read 8"]),
                3,
                "\"r\" calls read",
            ),
            (
                native(r#""intial":8"#, &["0 read 8", "0 write 7", "0 read 7"]),
                3,
                "\"initial\"",
            ),
            (
                rows("client,op,value,result", "0,put,7, 0,get,,Some(7)"),
                3,
                "",
            ),
            (edn(&unrecorded), 3, "recorded"),
        ] {
            // An earlier balance and an earlier write keep this promise as they were read.
            if promise.starts_with("eventual") && ["balance before", "recorded"].contains(&said) {
                check(&text, &option, 0, &[]);
            } else {
                check(&text, &option, code, &[said]);
            }
        }
    }
}

#[test]
fn a_name_leaves_no_client_out() {
    let with = |row| {
        rows(
            "client,op,key,value",
            &format!("ann,put,a,1 {row} ann,get,a,1"),
        )
    };
    check(&with("bob,peek,a,2"), "", 2, &["peek", "--not-client"]);
    check(&with("bob,peek,a,2"), "--not-client bob", 0, &[]);
    check(&with("nemesis,slow,,"), "", 0, &[]);
    check(&with("driver,kill-leader,,"), "", 0, &[]);
    let two = rows("client,op,value", "1,put,5 1,put,6 01,get,5");
    check(&two, "--promise sequential", 0, &[]);
    let named = native(r#""model":"register""#, &["\"a\" write 1", "\"b\" read 2"]);
    check(&named, "", 1, &["read 2"]);
}

#[test]
fn no_digit_of_a_time_is_dropped() {
    let fractions = events(&STALE, |at| format!("3.{at}1"));
    check(&fractions, "", 1, &[]);
    for start in ["1", "1769860800"] {
        // One long gap must not make the short ones look like noise.
        let time = |at| format!("{start}.{}00000000{at}", at / 5);
        check(&events(&STALE, time), "", 2, &["less than a nanosecond"]);
    }
    check(&fractions, "--time-unit ns", 2, &["less than a nanosecond"]);
    check(
        &events(&STALE, |at| format!("{at}e-12")),
        "",
        2,
        &["multiply"],
    );
    check(
        &events(&STALE, |at| format!("0.{at}0000000000000004")),
        "",
        1,
        &[],
    );
    check(
        &events(&STALE, |at| format!("90000000000.{at}")),
        "",
        2,
        &["--time-unit"],
    );
    check(
        &events(&STALE, |at| format!("1{at}0")),
        "--clock-error 1ms",
        3,
        &["--time-unit ms"],
    );
}

#[test]
fn an_event_of_a_log_is_known_by_its_shape() {
    for prefix in ["INFO  jepsen.print -", "ctl | 12:00 any.logger:", "[pod/a]"] {
        let lines = [
            "starting",
            "0 :invoke :write 1",
            "0 :ok :write 1",
            "last was {:process 0 :type :ok :f :write}",
            "1\t:invoke\t:read\tnil",
            "1\t:ok\t:read\tnil",
        ];
        check(
            &lines.map(|line| format!("{prefix} {line}\n")).concat(),
            "",
            1,
            &["read null"],
        );
    }
}

#[test]
fn what_stands_beside_the_operations_is_read_or_counted() {
    let read = records(&[r#""op":"get","value":4,"ok":true"#]);
    check(
        &format!(r#"{{"ops":[{read}],"initial":4,"rig":"b"}}"#),
        "",
        0,
        &["not read: rig"],
    );
    check(
        &format!(r#"{{"initial":{{"a":4}},"ops":[{read}]}}"#),
        "",
        3,
        &["not read: initial"],
    );
    let stale = events(&STALE, |at| at.to_string());
    for marker in [
        r#"{"note":"warm"}"#,
        r#"{"type":"start","time":0}"#,
        r#"{"op":"heal"}"#,
    ] {
        check(
            &format!("{marker}\n{stale}{marker}\n"),
            "",
            1,
            &["2 left out"],
        );
        check(
            &format!("{marker}\n{read}{marker}\n"),
            "--initial 4",
            0,
            &["2 left out"],
        );
    }
    check(
        &format!("{stale}{{\"type\":\"ok\",\"value\":3}}\n"),
        "",
        2,
        &["line 7"],
    );
}

#[test]
fn the_member_that_names_an_operation_also_names_its_outcome() {
    let tagged = records(&[
        r#""type":{"is":"Put","value":1},"result":{"is":"Ok"}"#,
        r#""type":{"is":"Put","value":2},"result":{"is":"Timeout"}"#,
        r#""type":{"is":"Get"},"result":{"is":"Ok","value":1}"#,
    ]);
    check(&tagged, "", 2, &["operation=", "type.is"]);
    check(&tagged, "--columns operation=type.is", 0, &["1 unknown"]);
}

#[test]
fn a_transaction_may_be_reported_in_another_order_or_retried_in_vain() {
    for (told, code) in [
        ("[:r 1 nil] [:w 1 5]", 0),
        ("[:r 1 5] [:w 1 5]", 2),
        ("[:r 1 nil]", 2),
    ] {
        check(
            &edn(&[
                "0 invoke txn [[:w 1 5] [:r 1 nil]]",
                &format!("0 ok txn [{told}]"),
            ]),
            "",
            code,
            &[],
        );
    }
    for step in ["[[:append 1 5]]", "[[:w 1 5]]"] {
        for (first, code) in [("0 ok", 0), ("0 info", 0), ("0 fail", 1)] {
            let calls = ["0 invoke", first, "1 invoke", "1 fail"]
                .map(|event| edn(&[&format!("{event} txn {step}")]));
            let seen = if step.contains("append") { "[5]" } else { "5" };
            let read = edn(&[
                "2 invoke txn [[:r 1 nil]]",
                &format!("2 ok txn [[:r 1 {seen}]]"),
            ]);
            check(&(calls.concat() + &read), "--level serializable", code, &[]);
        }
    }
}

#[test]
fn a_key_in_a_list_and_a_filler_are_no_values() {
    for (answer, code) in [
        ("1 ok read [1 5]", 0),
        ("1 ok read 5", 0),
        ("1 ok read [1 6]", 1),
    ] {
        let history = [
            "0 invoke write [1 5]",
            "0 ok write [1 5]",
            "0 invoke write [2 6]",
            "0 ok write [2 6]",
            "1 invoke read [1]",
            answer,
        ];
        check(&edn(&history), "", code, &[]);
    }
    for filler in ["\"\"", "0"] {
        let read = format!(r#""op":"get","value":7,"ok":true,"result":{filler}"#);
        let put = r#""op":"put","value":7,"ok":true,"result":"OK""#;
        check(&records(&[put, &read]), "", 3, &["always empty"]);
    }
}

#[test]
fn no_answer_of_an_update_is_dropped() {
    for (model, field, history, code) in [
        ("counter", "result", "add,1,1 add,1,1", 3),
        ("counter", "result", "add,1,1.0 add,2,3.0 add,2,3.0", 1),
        ("counter", "result", "add,1,1 get,,1", 0),
        ("set", "result", "add,p,1 add,p,1", 3),
        ("set", "added", "add,p,true add,q,false", 3),
        ("set", "result", "add,1,1 add,1,0 add,0,1", 4),
        ("set", "result", "add,p,0 add,q,0", 4),
        ("set", "result", "add,1, remove,1, contains,1,1", 1),
        (
            "set",
            "result",
            "add,1, remove,2,0 remove,1,1 remove,1,1",
            1,
        ),
        ("log", "offset", "append,p,1 append,q,0", 3),
        ("log", "result", "append,p,1 append,q,2 append,r,2", 3),
        ("log", "result", "append,p,1 append,q,2", 4),
        ("log", "offset", "append,p,0 append,q,512", 4),
        ("log", "offset", "append,p,0 append,q,1", 4),
        (
            "cas-register",
            "result",
            "put,p, put,q, putIfAbsent,r,q get,,q",
            3,
        ),
        (
            "cas-register",
            "result",
            "put,1,OK putIfAbsent,2,1 get,,1",
            3,
        ),
        ("cas-register", "result", "put,p, putIfAbsent,p,p", 3),
        ("cas-register", "result", "put,1, putIfAbsent,1,1", 3),
        ("cas-register", "result", "putIfAbsent,q,p get,,p", 3),
        ("cas-register --initial 7", "result", "putIfAbsent,8,7", 3),
        ("cas-register --initial 1", "result", "putIfAbsent,8,1", 3),
        ("cas-register", "result", "setnx,1,1 setnx,2,1", 1),
        (
            "cas-register",
            "result",
            "putIfAbsent,2,1 putIfAbsent,3,1",
            3,
        ),
        (
            "cas-register --initial null",
            "result",
            "putIfAbsent,2,1 putIfAbsent,3,1",
            1,
        ),
        (
            "cas-register",
            "result",
            "putIfAbsent,p,1 putIfAbsent,q,1",
            1,
        ),
    ] {
        check(
            &rows(&format!("op,value,{field}"), history),
            &format!("--model {model}"),
            code,
            &[],
        );
    }
    let queue = |rows: &[&str]| table("op,value,ok", rows);
    check(
        &queue(&["enqueue,4,true", "dequeue,,false", "dequeue,4,true"]),
        "",
        3,
        &["false=absent"],
    );
    check(
        &queue(&["dequeue,,false", "enqueue,4,true", "dequeue,4,true"]),
        "",
        0,
        &[],
    );
}

#[test]
fn no_write_passes_on_a_replaced_version_or_a_broken_null() {
    for (history, code) in [
        ("put,p,,e1 put,q,,e2 put,r,e1,e3", 3),
        ("put,p,, get,p,,e1 put,q,, put,r,e1,", 3),
        ("put,p,,e1 put,q,,e2 put,r,e2,e3", 4),
        ("put,p,,e1 put,q,,e2 put,p,,e1 put,r,e1,e3", 4),
    ] {
        check(&rows("op,value,if_match,etag", history), "", code, &[]);
    }
    let plain = r#""op":"put","value":1,"ok":true"#;
    let null = r#""op":"put","value":2,"ok":true,"old":null"#;
    check(&records(&[plain, null]), "", 3, &["null in \"old\""]);
    check(&records(&[null, plain]), "", 4, &[]);
    check(&records(&[null, null]), "", 4, &[]);
}

#[test]
fn appended_runs_are_not_accused_of_each_other() {
    let run = |start: usize, calls: [&str; 3]| {
        let row = |(at, call)| format!("{0}0,{0}5,{1},ok,{call}\n", start + 2 * at, at % 2);
        String::from_iter(calls.into_iter().enumerate().map(row))
    };
    let first = "start_ms,end_ms,client,status,op,key,value\n".to_owned()
        + &run(1, ["put,a,1", "get,a,1", "get,a,1"]);
    let with = |calls| first.clone() + &run(2, calls);
    check(
        &with(["put,a,2", "get,a,2", "get,a,2"]),
        "",
        3,
        &["Line 5", "another run"],
    );
    check(
        &with(["put,a,2", "put,a,3", "get,a,2"]),
        "",
        1,
        &["each run's number"],
    );
    check(&with(["put,b,2", "get,b,2", "get,b,2"]), "", 0, &[]);
    check(
        &with(["put,b,2", "get,a,1", "get,b,2"]),
        "",
        3,
        &["another run"],
    );
}

#[test]
fn appended_runs_of_events_are_told_apart() {
    let run = [
        "0 :invoke :read nil",
        "0 :ok :read nil",
        "0 :invoke :write 1",
        "0 :ok :write 1",
    ];
    for field in ["time", "index"] {
        let event = |at: usize| edn(&[&format!("{} :{field} {at}", run[at].replace(':', ""))]);
        check(
            &String::from_iter((0..4).map(event)).repeat(2),
            "",
            3,
            &["Line 5", "another run"],
        );
    }
    for logger in ["jepsen.util -", "jepsen.print:"] {
        let events = run
            .map(|event| format!("INFO  {logger} {event}\n"))
            .concat();
        let log = format!("INFO  jepsen.core - Running test\n{events}");
        check(&log.repeat(2), "", 3, &["Line 7", "another run"]);
    }
}

#[test]
fn the_file_of_one_client_is_not_accused_of_what_another_did() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let columns = "client,op,key,value";
    file(at, "a", rows(columns, "ann,put,k,1 ann,get,k,2"));
    for (other, code) in [
        ("bob,put,k,2", 3),
        ("ann,put,k,2", 1),
        ("bob,put,k,3", 1),
        ("bob,put,j,2", 1),
    ] {
        file(at, "b", rows(columns, other));
        let said = typed(at, "check a b").exits_with(code).stdout;
        assert_eq!(said.contains("`cat`"), code == 3, "{said}");
    }
}

#[test]
fn an_entry_for_a_field_that_no_record_has_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let put = r#""op":"put","value":2,"ok":true,"before":{"data":3}"#;
    file(
        at,
        "json",
        records(&[r#""op":"put","value":1,"ok":true"#, put]),
    );
    file(at, "edn", edn(&WRITTEN_AND_READ));
    file(at, "native", native(r#""model":"register""#, &STALE));
    for entry in [
        "updates.previous = 'before.date'",
        "outcomes.'rc=4' = 'failed'",
        "ignore = ['zone']",
        "unwrap = 'data'",
    ] {
        file(at, "r", entry);
        for name in ["json", "edn", "native"] {
            typed(at, &format!("check {name} --reading r"))
                .exits_with(2)
                .complains(&["applies to no record"]);
        }
    }
    let done = edn(&["0 invoke write 1", "0 stored write 1"]);
    check(&done, "--outcomes stored=completed", 4, &[]);
    file(at, "r", "updates.previous = 'before.data'");
    typed(at, "check json --reading r").exits_with(1);
    typed(at, "check edn json --reading r").says(&["PASS", "VIOLATION"]);
}

#[test]
fn a_word_may_go_unused_and_a_misspelt_one_leaves_the_real_one_unknown() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let calm = ["0 write 1", "1 read 1"];
    file(at, "csv", rows("op,value", "put,1 get,1"));
    file(at, "edn", edn(&WRITTEN_AND_READ));
    file(at, "native", native(r#""model":"register""#, &calm));
    let words = [
        "operations.ping = 'skip'",
        "operations.store = 'write'",
        "outcomes.busy = 'failed'",
        "outcomes.'rpc error: code = Aborted' = 'failed'",
        "absent = 'MISS'",
    ];
    file(at, "r", words.join("\n"));
    for name in ["csv", "edn", "native"] {
        typed(at, &format!("check {name} --reading r")).exits_with(0);
    }

    file(at, "csv", rows("op,value", "put,1 get,NOT_FOUND"));
    typed(at, "check csv --reading r").exits_with(2);
    check(
        &rows("op,value", "store,1"),
        "--operations stor=write",
        2,
        &["store"],
    );
    let coded = |code| rows("op,value,rc", &format!("put,1,0 put,2,{code} get,2,0"));
    check(&coded(0), "--outcomes rc=4=failed", 0, &[]);
    check(&coded(5), "--outcomes rc=4=failed", 3, &["rc=5"]);
}

#[test]
fn an_update_that_answers_with_its_argument_is_not_dropped_silently() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let calls = "put,10, putIfAbsent,30,10 putIfAbsent,20,20";
    file(at, "h.csv", rows("op,value,result", calls));
    let command = "check h.csv --model cas-register --reading r";
    file(at, "r", "updates.previous = 'result'");
    typed(at, command)
        .exits_with(3)
        .says(&["that its update found"]);
    file(at, "r", "updates.previous = 'result'\nupdates.answer = []");
    typed(at, command).exits_with(0);
}

#[test]
fn equal_times_hide_no_initial_value() {
    for (model, operations) in [
        ("set", ["0 read [4]", "0 add 4", "0 read [4]"]),
        ("queue", ["0 dequeue 4", "0 enqueue 4", "0 dequeue 4"]),
        ("queue", ["0 dequeue 4", "1 enqueue 4", "0 dequeue 4"]),
        (
            "priority-queue",
            ["0 dequeue 4", "1 enqueue 4", "0 dequeue 4"],
        ),
    ] {
        let history = "{\"testimony\":1}\n".to_owned() + &events(&operations, |_| "5".to_owned());
        check(
            &history,
            &format!("--model {model} --initial unknown"),
            0,
            &[],
        );
    }
    let register = events(&["0 read 4", "0 write 4"], |_| "5".to_owned());
    check(&register, "", 3, &["`--initial 4`"]);
}

#[test]
fn an_unknown_start_may_hold_what_a_transaction_writes_later() {
    let history = events(&[r#"0 txn [["r",1,5]]"#, r#"1 txn [["w",1,5]]"#], |at| {
        at.to_string()
    });
    for (start, code) in [("unknown", 3), ("null", 1)] {
        check(
            &history,
            &format!("--level strict-serializable --initial {start}"),
            code,
            &[],
        );
    }
}

#[test]
fn a_converted_file_knows_no_more_of_its_start_than_the_original() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    file(
        at,
        "filled",
        events(&["0 read 4", "0 write 5", "0 read 5"], |at| at.to_string()),
    );
    file(at, "stale", events(&STALE, |at| at.to_string()));
    for (original, code) in [
        ("filled", 3),
        ("filled --initial unknown", 0),
        ("copy.edn", 0),
        ("copy.edn --initial null", 1),
        ("stale --initial unknown", 1),
        ("stale", 1),
    ] {
        typed(at, &format!("convert {original} copy.jsonl")).exits_with(0);
        typed(at, "convert copy.jsonl copy.edn").exits_with(0);
        typed(at, "check copy.edn").exits_with(code);
    }
}

#[test]
fn no_member_beside_the_operations_accuses_a_store_that_started_empty() {
    let read = records(&[r#""op":"get","value":null,"ok":true"#]);
    let with = |initial| format!(r#"{{"initial":{initial},"ops":[{read}]}}"#);
    for (initial, code) in [("[]", 0), ("\"\"", 0), ("\"fresh\"", 3), ("[[\"b\",1]]", 3)] {
        check(&with(initial), "", code, &["initial"]);
    }
    check(&with("4"), "--initial 4", 1, &[]);
}

#[test]
fn a_line_that_may_hold_operations_is_not_left_out() {
    let writes = events(&STALE[..2], |at| at.to_string());
    let batch = r#"{"batch":[{"client":1,"op":"get","value":1,"start":8,"end":9}]}"#;
    check(
        &format!("{batch}\n{writes}"),
        "",
        2,
        &[r#"ignore = ["batch"]"#],
    );
    for line in [
        batch,
        r#"{"rows":[[1,"get",1,8,9]]}"#,
        r#"{"aa":1,"bb":"get","cc":1,"dd":8}"#,
    ] {
        check(&format!("{writes}{line}\n"), "", 2, &["line 5", "ignore ="]);
    }
    let header = r#"{"mix":[{"op":"get","weight":3}]}"#;
    let fault = r#"{"op":"partition","sides":[["n1"],["n2"]]}"#;
    check(
        &format!("{header}\n{writes}{fault}\n"),
        "",
        4,
        &["2 left out"],
    );
}

#[test]
fn a_log_has_keys_under_any_logger() {
    let events = [
        ":invoke :write [\"x\" 1]",
        ":ok :write [\"x\" 1]",
        ":invoke :read [\"y\" nil]",
        ":ok :read [\"y\" nil]",
    ];
    for logger in ["jepsen.util -", "jepsen.print:"] {
        let log = events.map(|event| format!("INFO  {logger} 0 {event}\n"));
        check(&log.concat(), "", 4, &[]);
    }
}

#[test]
fn a_report_names_the_process_behind_a_thread() {
    let history = [
        "0 invoke release nil",
        "0 info release nil",
        "1 invoke acquire nil",
        "1 ok acquire nil",
        "2 invoke acquire nil",
        "2 ok acquire nil",
    ];
    check(&edn(&history), "", 1, &["p0 stands for the file's p2"]);
}
