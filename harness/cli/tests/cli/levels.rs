//! `testimony check` and the other commands on histories of transactions.

use std::process::Command;

use prerequisites::skip_without;
use serde_json::Value as Json;

use crate::example::has_python;
use crate::program::{Answer, file, text_of, typed};

const SKEW: &str = r#"0 invoke [["r","x",null],["append","y",1]]
    1 invoke [["r","y",null],["append","x",1]]
    0 ok [["r","x",[]],["append","y",1]]
    1 ok [["r","y",null],["append","x",1]]
    0 invoke [["r","x",null]]
    0 ok [["r","x",[1]]]"#;

/// Lines of a process, a type and a value, in our format.
fn jsonl(events: &str) -> String {
    let event = |line: &str| {
        let [process, kind, value] = Vec::from_iter(line.trim().splitn(3, ' '))[..] else {
            return format!("{}\n", line.trim());
        };
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"txn\",\"value\":{value}}}\n")
    };
    "{\"testimony\":1,\"model\":\"txn\"}\n".to_owned()
        + &String::from_iter(events.lines().map(event))
}

/// A folder with a history called `h`.
fn folder_with(content: impl AsRef<[u8]>) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "h", content);
    folder
}

fn check(content: impl AsRef<[u8]>, options: &str) -> Answer {
    typed(folder_with(content).path(), &format!("check h {options}"))
}

fn json(answer: &Answer) -> Json {
    serde_json::from_str(&answer.stdout).expect(&answer.stderr)
}

#[test]
fn the_level_that_is_asked_for_decides_alone() {
    let skew = jsonl(SKEW);
    check(&skew, "--level serializable").exits_with(1).says(&[
        "h violates serializable",
        "Write skew (G2-item)",
        "T1 did not see that T2 appended 1 to key x; so T1 came before T2.",
        "holds strong-snapshot-isolation",
    ]);
    check(&skew, "--level SI")
        .exits_with(0)
        .says(&["h keeps snapshot-isolation", "anomalies G2-item"]);
    check(&skew, "")
        .exits_with(3)
        .says(&["give --level strong-snapshot-isolation"]);
    check(&skew, "--level nonsense")
        .exits_with(2)
        .complains(&["read-committed"]);
    let promised = skew.replacen('}', r#","level":"serializable"}"#, 1);
    check(&promised, "").exits_with(1);
    check(&promised, "--level read-committed").exits_with(0);
    check(skew.replace("[1]", "[7]"), "")
        .exits_with(1)
        .says(&["Garbage read"]);
    check(skew.replace("[]", "[1]"), "")
        .exits_with(0)
        .says(&["keeps strict-serializable"]);
}

#[test]
fn every_format_tells_the_same_write_skew() {
    let numbers =
        |numbers: &[u64]| Vec::from_iter(numbers.iter().flat_map(|number| number.to_le_bytes()));
    let session = |key: u64| {
        [
            numbers(&[1, 2]),
            vec![0],
            numbers(&[key, 0]),
            vec![1, 1],
            numbers(&[1 - key, 5]),
            vec![1, 1],
        ]
        .concat()
    };
    let bincode = [
        numbers(&[1, 2, 2, 1, 2, 0, 0, 0, 2]),
        session(0),
        session(1),
    ]
    .concat();
    let timeless: [&[u8]; 7] = [
        b"w(1,0,0,0)\r\nr(1,0,1,1)\r\nr(2,0,2,2)\r\nw(2,5,1,1)\r\nw(1,5,2,2)\r\nw(1,6,2,-1)",
        b"w 1 0\nw 2 0\n=====\nr 1 0\nw 2 5\n=====\nr 2 0\nw 1 5\n-----\nr 1 5\n",
        b"// skew\n[x==? y:=1]\n---\n[y==0 x:=1] [x:=2]!\n",
        br#"{"info":"","data":[[{"events":[{"Read":{"variable":0,"version":null}},
            {"Write":{"variable":1,"version":1}}],"committed":true}],
            [{"events":[{"Read":{"variable":1,"version":null}},
            {"Write":{"variable":0,"version":2}}],"committed":true}]]}"#,
        b"[{:type :ok :value [[:r :x nil] [:w :y 1]]} {:type :ok :value [[:r :y nil] [:w :x 1]]}]",
        br#"[{"type":"ok","value":[["r",1,[]],["append",2,1]]},
             {"type":"ok","value":[["r",2,[]],["append",1,1]]}]"#,
        &bincode,
    ];
    for content in timeless {
        let folder = folder_with(content);
        let run = |line: &str| typed(folder.path(), line);
        run("check h --level serializable")
            .exits_with(1)
            .says(&["Write skew", "without real time"]);
        // The level holds, but is tested only where a read shows a first transaction's write.
        let weaker = run("check h --level strong-session-snapshot-isolation");
        assert!(matches!(weaker.code, 0 | 4), "{}", weaker.stdout);
        run("convert h h.edn").exits_with(0);
        run("check h.edn --level strict-serializable")
            .exits_with(2)
            .complains(&["needs real time"]);
    }
}

#[test]
fn a_folder_of_cobra_logs_is_one_history() {
    let folder = folder_with("");
    for key in 0..2_u64 {
        let records: [(u8, &[u64]); 4] = [
            (b'S', &[key]),
            (b'R', &[0xbebe_ebee, 0xbebe_ebee, key, 9]),
            (b'W', &[key + 5, 1 - key, 9]),
            (b'C', &[key]),
        ];
        let bytes = records.iter().flat_map(|(letter, numbers)| {
            [*letter]
                .into_iter()
                .chain(numbers.iter().flat_map(|number| number.to_be_bytes()))
        });
        file(folder.path(), &format!("T{key}.log"), Vec::from_iter(bytes));
    }
    typed(folder.path(), "check . --level serializable")
        .exits_with(1)
        .says(&["Write skew"]);
    typed(
        folder.path(),
        "check . --level strong-session-snapshot-isolation",
    )
    .exits_with(4);
}

#[test]
fn a_mistake_of_the_workload_accuses_no_database() {
    let once = "0 invoke [[\"append\",1,7]]\n0 ok [[\"append\",1,7]]\n";
    let read = |answer| format!("0 invoke [[\"r\",1,null]]\n0 ok [[\"r\",1,{answer}]]\n");
    for (events, said) in [
        (
            once.repeat(2),
            "line 4, column 48: 7 is appended to key 1 twice, here and on line 2",
        ),
        (once.replace('7', "null"), "null cannot be written"),
        (once.replace("append", "cas"), "a micro-operation is"),
        (
            once.replacen('7', "8", 1),
            "repeats the micro-operations of its call",
        ),
        (
            once.to_owned() + &read("7"),
            "is a register here, but a list",
        ),
        (once.to_owned() + &read("[\"7\"]"), "--as-text"),
    ] {
        check(jsonl(&events), "").exits_with(2).complains(&[said]);
    }
    check(jsonl(&(once.to_owned() + &read("[\"7\"]"))), "--as-text").exits_with(0);
    check(
        jsonl(&(once.replace(" ok", " fail") + once + &read("[7]"))),
        "",
    )
    .exits_with(0);
    let plain = r#"{"process":1,"type":"invoke","f":"read","key":1}
                   {"process":1,"type":"ok","f":"read","key":1,"value":[]}"#;
    check(
        jsonl(&(once.to_owned() + plain)),
        "--level strict-serializable",
    )
    .exits_with(1)
    .says(&["Stale read"]);
    check(
        jsonl(&(once.to_owned() + &read("[]").repeat(20))),
        "--level serializable",
    )
    .exits_with(4)
    .says(&["nothing was tested"]);
    check(jsonl(&once.replace(" ok", " fail")), "").exits_with(4);
}

#[test]
fn a_contradiction_is_a_file_that_every_command_reads() {
    let aborted = SKEW.replace("1 ok", "1 fail");
    for (events, name) in [(SKEW, "Write skew"), (&aborted, "Aborted read")] {
        let folder = folder_with(jsonl(&events.replace("\"x\"", "\"<x>\"")));
        let run = |line: &str| typed(folder.path(), line).exits_with(1);
        let found = json(&run(
            "check h --level pl-3 --json --evidence e --html p --junit j",
        ));
        assert_eq!(found["levels"]["serializable"], "broken");
        assert_eq!(
            found["contradictions"][0]["transactions"]
                .as_array()
                .unwrap()
                .len(),
            2
        );
        let page = text_of(folder.path(), "p");
        assert!(page.contains("<svg") && page.contains(name) && !page.contains("<x>"));
        assert!(text_of(folder.path(), "j").contains(name));
        run("shrink e/counterexample.jsonl -o again");
        run("check again --verbose").says(&[name]);
    }
    typed(folder_with(jsonl(SKEW)).path(), "check h --level si").exits_with(0);
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "the verifier is a program of its own"
)]
fn the_verifier_accepts_a_witness_and_no_forgery() {
    if !has_python() {
        return skip_without("python3", "the verifier is in Python");
    }
    let folder = folder_with(jsonl(SKEW));
    let verify = || {
        let script = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../checker/verifier/transactions.py"
        );
        let mut python = Command::new("python3");
        Answer::of(
            python
                .current_dir(&folder)
                .args([script, "h", "witness.jsonl"])
                .output()
                .unwrap(),
        )
    };
    typed(folder.path(), "check h --level si --evidence .").exits_with(0);
    verify()
        .exits_with(0)
        .says(&["verified: strong-snapshot-isolation"]);
    for (level, order, said) in [
        ("serializable", "0,1,4", "would read [1]"),
        ("snapshot-isolation", "0,1,0,1", "never commits"),
        (
            "strong-snapshot-isolation",
            "0,1,1,4,4,0",
            "overtakes its session",
        ),
    ] {
        file(
            folder.path(),
            "witness.jsonl",
            format!(r#"{{"level":"{level}","order":[{order}]}}"#),
        );
        verify().exits_with(1).complains(&[said]);
    }
}

#[test]
fn a_key_is_absent_only_after_a_delete() {
    let transaction = |process: u32, call: &str, end: &str| {
        format!("{process} invoke [{call}]\n{process} ok [{end}]\n")
    };
    let delete = r#"["delete","x"]"#;
    let read = r#"["r","x",null]"#;
    let write = |value: u32| format!(r#"["w","x",{value}]"#);
    let [first, second] = [1, 2].map(|value| transaction(0, &write(value), &write(value)));
    let gone = transaction(0, delete, delete);
    let absent = transaction(1, read, read);
    let strict = "--level strict-serializable";
    let seen = transaction(1, read, r#"["r","x",1]"#);
    let legal = [&*first, &seen, &gone, &absent, &second, &gone, &absent].concat();
    check(jsonl(&legal), strict).exits_with(0);
    check(jsonl(&legal.replace(delete, r#"["w","x",null]"#)), strict).exits_with(0);
    check(jsonl(&legal), "--follow --until-quiet 50ms").exits_with(0);
    let stale = jsonl(&[&*first, &gone, &second, &absent, &gone].concat());
    check(&stale, strict).exits_with(1).says(&["Stale read"]);
    check(&stale, "--level serializable").exits_with(4);
    let back = [&*first, &gone, &transaction(1, read, r#"["r","x",1]"#)].concat();
    check(jsonl(&back), strict)
        .exits_with(1)
        .says(&["which T2 deleted afterwards"]);
    for (end, code) in [("info", 4), ("fail", 1)] {
        let events = [&*first, &gone.replace(" ok", &format!(" {end}")), &absent].concat();
        check(jsonl(&events), strict).exits_with(code);
    }
    let unfilled = transaction(0, r#"["w","x",null]"#, r#"["w","x",null]"#)
        + &transaction(1, read, r#"["r","x",5]"#);
    check(jsonl(&unfilled), "")
        .exits_with(2)
        .complains(&["record the value that was written"]);
    check(jsonl(&(gone + &first.replace("\"w\"", "\"append\""))), "")
        .exits_with(2)
        .complains(&["only registers and rows can be deleted"]);
}

#[test]
fn each_key_starts_as_it_is_said_to() {
    let history = |x: &str, list: &str| {
        format!(
            "{{:process 0 :type :ok :value [[:r :x {x}] [:r 2 20] [:w 2 21] [:append :l 8]]}}
             {{:process 1 :type :ok :value [[:r 2 21] [:r :l {list}]]}}"
        )
    };
    let told = r#"--level serializable --initial-by-key {"x":10,"2":20,"l":[7]}"#;
    check(history("10", "[7 8]"), told).exits_with(0);
    check(history("11", "[7 8]"), told)
        .exits_with(1)
        .says(&["Garbage read"]);
    for lost in [history("nil", "[7 8]"), history("10", "[8]")] {
        let folder = folder_with(lost);
        for line in [
            &format!("check h {told} --evidence e"),
            "check e/counterexample.jsonl",
        ] {
            typed(folder.path(), line)
                .exits_with(1)
                .says(&["Lost first value", "At first key"]);
        }
    }
    check(history("10", "[7 8]").replace("21", "20"), told)
        .exits_with(2)
        .complains(&["from the start"]);
    check(history("10", "[8]"), "--initial-by-key 5")
        .exits_with(2)
        .complains(&["a list of pairs"]);
    let list = "{:process 0 :type :ok :value [[:append 1 8] [:r 1 [7 8]]]}";
    check(list, "--level serializable --initial [7]").exits_with(0);
    let register = "{:process 0 :type :invoke :f :write :value 1}";
    for option in ["--excerpt", "--initial-by-key {}"] {
        check(register, option)
            .exits_with(2)
            .complains(&["are for transactions"]);
    }
}

#[test]
fn elles_predicate_histories_start_from_their_init() {
    let history = |events: &[(&str, &str, &str)], placed: &dyn Fn(&str) -> String| {
        let pair = |(process, (f, call, end)): (usize, &(&str, &str, &str))| {
            let event = |kind, value| {
                format!(
                    "{{:process {process} :type {kind} :f {f} :value {}}}\n",
                    placed(value)
                )
            };
            event(":invoke", call) + &event(":ok", end)
        };
        String::from_iter(events.iter().enumerate().map(pair))
    };
    let init = (":init", "{1 0, 2 1}", "{1 0, 2 1}");
    let wait = (":await-init", "[[:r 1 nil]]", "[[:r 1 nil]]");
    let deleting = (
        ":txn",
        "[[:rp :true nil] [:delete 1]]",
        "[[:rp :true {1 0, 2 1}] [:delete 1]]",
    );
    let other = |end| (":txn", "[[:rp [:mod 2 0] nil] [:w 2 4]]", end);
    let serial = [
        init,
        wait,
        deleting,
        other("[[:rp [:mod 2 0] {}] [:w 2 4]]"),
    ];
    let skewed = [init, deleting, other("[[:rp [:mod 2 0] {1 0}] [:w 2 4]]")];
    let ways: [&dyn Fn(&str) -> String; 2] = [&str::to_owned, &|value| format!("[7 {value}]")];
    for placed in ways {
        check(history(&serial, placed), "--level strict-serializable").exits_with(0);
        check(history(&skewed, placed), "--level snapshot-isolation").exits_with(4);
        check(history(&skewed, placed), "--level serializable")
            .exits_with(1)
            .says(&["Write skew on a predicate (G2)", "deleted key"]);
        check(
            history(&[init, serial[3]], placed),
            "--level read-committed",
        )
        .exits_with(1)
        .says(&["Lost first value", "query left out key"]);
        check(
            history(&serial[2..], placed),
            "--level serializable --initial unknown",
        )
        .exits_with(0);
    }
}

#[test]
fn an_excerpt_may_show_what_came_before_it() {
    let excerpt = |last: &str| {
        jsonl(&format!(
            r#"0 ok [["append","x",3]]
               1 invoke [["r","x",null],["r","y",null]]
               1 ok [["r","x",[1,3,2]],["r","y",50]]
               1 invoke [["r","x",null]]
               1 ok [["r","x",{last}]]"#
        ))
    };
    let told = "--level strict-serializable --excerpt";
    check(excerpt("[1,3,2]"), "").exits_with(2);
    check(excerpt("[1,3,2]"), told)
        .exits_with(0)
        .says(&["before its start: 3"]);
    let old = Vec::from_iter((4..99).map(|element| format!("{element},"))).concat();
    check(excerpt(&format!("[1,3,2,{old}99]")), told)
        .exits_with(0)
        .says(&["0 unknown"]);
    check(excerpt("[2,3,1]"), told)
        .exits_with(1)
        .says(&["Incompatible orders"]);
    let folder = folder_with(excerpt("[1,3]"));
    let run = |line: &str| typed(folder.path(), line);
    run(&format!("check h {told} --evidence e"))
        .exits_with(1)
        .says(&["is not in the file"]);
    run("check e/counterexample.jsonl").exits_with(1);
    run("convert h whole.jsonl --excerpt").exits_with(0);
    run("check whole.jsonl --level serializable").exits_with(0);
}

#[test]
fn it_stands_in_for_elle_cli() {
    let events = Vec::from_iter(
        jsonl(SKEW)
            .lines()
            .skip(1)
            .map(|line| line.replace(r#""f":"txn","#, "")),
    );
    let list = format!("[{}]", events.join(","));
    for (options, code, word) in [
        (
            "--model list-append --consistency-models serializable --verbose --directory d",
            1,
            "false",
        ),
        (
            "-m list-append -f json -c read-committed,snapshot-isolation -s 10 -p svg",
            0,
            "true",
        ),
        ("-c snapshot-isolation --anomalies G2-item", 1, "false"),
        ("--model list-append --output text", 1, "false"),
    ] {
        assert_eq!(
            check(&list, options).exits_with(code).stdout,
            format!("h\t{word}\n")
        );
    }
    assert_eq!(json(&check(&list, "--output json"))["valid?"], false);
}

#[test]
fn a_bank_keeps_its_total() {
    let bank = |balances: &str| {
        format!(
            "{{:process 0 :type :invoke :f :transfer :value {{:from 0 :to 1 :amount 5}}}}
             {{:process 1 :type :invoke :f :read}}
             {{:process 1 :type :ok :f :read :value {{0 9 1 0}}}}
             {{:process 1 :type :invoke :f :read}}
             {{:process 1 :type :ok :f :read :value {balances}}}"
        )
    };
    check(bank("{0 4 1 5}"), "").exits_with(0);
    check(bank("{0 4 1 5}"), "--total-amount 10")
        .exits_with(1)
        .says(&["9, not 10"]);
    check(bank("{0 9 1 5}"), "--model bank")
        .exits_with(1)
        .says(&["Wrong total"]);
    check(bank("{0 9 1 5}"), "--level read-committed")
        .exits_with(0)
        .says(&["anomalies wrong-total"]);
    check(bank("{0 -1 1 10}"), "")
        .exits_with(1)
        .says(&["Negative balance"]);
    check(bank("{0 -1 1 10}"), "--allow-negative-balances").exits_with(0);
}

#[test]
fn following_ends_at_the_first_violation() {
    check(jsonl(SKEW), "--follow")
        .exits_with(1)
        .says(&["Write skew"])
        .complains(&["line 5"]);
    check(jsonl(SKEW), "--follow --until-quiet 50ms --level si").exits_with(0);
    check(
        jsonl(&SKEW.replace("[]", "[1]")),
        "--follow --until-quiet 50ms",
    )
    .exits_with(0)
    .says(&["strict-serializable"]);
}

#[cfg(slow_tests)]
mod slow {
    use std::path::Path;

    use super::*;

    #[test]
    fn published_and_recorded_histories_get_their_known_levels() {
        for folder in prerequisites::history_folders() {
            check_known_levels(&folder.join("transactions"));
        }
    }

    fn check_known_levels(folder: &Path) {
        let table = std::fs::read_to_string(folder.join("VERDICTS.tsv")).expect("it has a list");
        assert!(table.lines().count() > 1, "{} is empty", folder.display());
        for row in table.lines().skip(1) {
            let [name, format, model, holds, broken, ..] = Vec::from_iter(row.split('\t'))[..]
            else {
                panic!("{row}");
            };
            let answer = typed(folder, &format!("check --json {name}"));
            let found = json(&answer);
            let broken = broken.split(':').next().unwrap_or(broken);
            if model == "bank" || broken == "garbage read" {
                answer.exits_with(i32::from(!broken.is_empty()));
                continue;
            }
            for (levels, standing) in [(holds, "holds"), (broken, "broken")] {
                for level in levels.split_terminator(", ") {
                    let is_awdits = format.starts_with("awdit") && level == "read-committed";
                    let level = if is_awdits {
                        "monotonic-read-committed"
                    } else {
                        level
                    };
                    assert_eq!(found["levels"][level], standing, "{name}: {level}");
                }
            }
        }
    }
}
