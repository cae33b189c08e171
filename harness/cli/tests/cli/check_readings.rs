//! `testimony check` of what others recorded: what it says it understood, and what it does where a
//! file leaves open what that was.

use crate::program::{file, testimony};

/// Events such as `0 invoke write 1`, as EDN.
fn edn(events: &[&str]) -> String {
    let event = |event: &&str| {
        let mut parts = event.splitn(4, ' ');
        let [process, kind, f, value] = std::array::from_fn(|_| parts.next().unwrap_or("nil"));
        format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
    };
    events.iter().map(event).collect()
}

/// Checks a file with these options: its exit code, and what it says.
fn check(text: &str, options: &[&str], code: i32) -> String {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let name = if text.starts_with("{\"testimony\"") {
        "h.jsonl"
    } else {
        "h.edn"
    };
    file(folder.path(), name, text);
    let words = [&["check", name], options].concat();
    let answer = testimony(folder.path(), &words).exits_with(code);
    answer.stdout + &answer.stderr
}

fn says(text: &str, options: &[&str], code: i32, said: &[&str]) {
    let answer = check(text, options, code);
    let flat = answer.split_whitespace().collect::<Vec<_>>().join(" ");
    for said in said {
        assert!(flat.contains(said), "{said}\n{answer}");
    }
}

/// The first table of the page on formats, whose examples are files.
#[test]
fn every_example_of_the_manual_is_read() {
    let page = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/guides/histories.md"
    );
    let page = std::fs::read_to_string(page).expect("the manual");
    let rows = page
        .lines()
        .skip_while(|line| !line.starts_with("| you have"));
    let rows = rows.skip(2).take_while(|line| line.starts_with('|'));
    let mut read = 0;
    for row in rows {
        let (_, example) = row.trim_matches('|').rsplit_once(" | ").expect("two cells");
        if !example.trim().starts_with('`') {
            continue;
        }
        let lines: Vec<&str> = example.split("<br>").collect();
        let lines = lines.iter().map(|line| line.trim().trim_matches('`'));
        let text = lines.collect::<Vec<_>>().join("\n") + "\n";
        let folder = tempfile::tempdir().expect("a temporary folder");
        file(folder.path(), "history", &text);
        let answer = testimony(folder.path(), &["check", "history"]);
        assert!(
            answer.stdout.contains("read as"),
            "{text}\n{}",
            answer.stderr
        );
        read += 1;
    }
    assert!(read >= 6, "{read} examples");
}

#[test]
fn what_was_understood_stands_in_one_line() {
    let keyed = edn(&[
        "writer invoke write [7 1]",
        "writer ok write [7 1]",
        "4 invoke cas [7 [2 3]]",
        "4 fail cas [7 [2 3]]",
        "4 invoke write [8 5]",
        "4 info write [8 5]",
    ]);
    let line = "read as cas-register with 2 keys from pairs [key value], starting as null; failed \
                cas: 1 says nothing; clients: writer is p0 (--not-client NAME leaves one out); 1 \
                completed, 1 failed, 1 unknown";
    says(&keyed, &[], 4, &[line]);
    says(
        &keyed,
        &["--json"],
        4,
        &["\"understood\":{\"model\":\"cas-register\",\"keys\":2,"],
    );
}

#[test]
fn next_to_nothing_completed_is_no_pass() {
    let mut events = vec![
        "0 invoke cas [nil 1]".to_owned(),
        "0 ok cas [nil 1]".to_owned(),
    ];
    for process in 1..20 {
        events.push(format!("{process} invoke write 2"));
        events.push(format!("{process} info write 2"));
    }
    let events: Vec<&str> = events.iter().map(String::as_str).collect();
    let said = "is linearizable, but only 1 of 20 completed";
    says(&edn(&events), &[], 4, &["BROKEN", said]);
    says(&edn(&events[..38]), &[], 0, &["PASS"]);
}

#[test]
fn a_store_that_was_not_empty_is_accused_of_nothing() {
    let read_zero = edn(&[
        "0 invoke read nil",
        "0 ok read 0",
        "0 invoke write 1",
        "0 ok write 1",
        "0 invoke read nil",
        "0 ok read 1",
    ]);
    let hint = "Linearizable if it started as 0: `--initial 0`.";
    says(&read_zero, &[], 3, &["UNDECIDED", hint]);
    says(&read_zero, &["--initial", "0"], 0, &["starting as 0"]);
    says(&read_zero, &["--initial", "unknown"], 0, &["PASS"]);
    says(&read_zero, &["--initial", "null"], 1, &["p0 read 0"]);
    // Whatever was there at first, it does not come back.
    let stale = read_zero + &edn(&["1 invoke read nil", "1 ok read 0"]);
    says(&stale, &[], 1, &["p1 read 0"]);
    says(&stale, &["--initial", "unknown"], 1, &["p1 read 0"]);

    let two_keys = edn(&[
        "0 invoke read [1 nil]",
        "0 ok read [1 10]",
        "0 invoke read [2 nil]",
        "0 ok read [2 20]",
    ]);
    says(&two_keys, &[], 3, &["`--initial unknown`"]);
    says(&two_keys, &["--initial", "unknown"], 0, &["PASS"]);
}

#[test]
fn numbers_and_texts_that_are_written_alike_are_asked_about() {
    let events = r#"{"testimony":1,"model":"register"}
{"process":0,"type":"invoke","f":"write","value":523}
{"process":0,"type":"ok","f":"write"}
{"process":1,"type":"invoke","f":"read"}
{"process":1,"type":"ok","f":"read","value":"523"}
"#;
    says(events, &[], 3, &["are the same: `--as-text`"]);
    says(events, &["--as-text"], 0, &["PASS"]);
}

/// Two writes and a read of the first value. `status` is appended to the fields of each.
fn stale(status: &str) -> String {
    format!(
        r#"[{{"client":0,"op":"put","value":1,"start_ms":10,"end_ms":20{status}}},
            {{"client":0,"op":"put","value":2,"start_ms":30,"end_ms":40{status}}},
            {{"client":1,"op":"get","start_ms":50,"end_ms":60,"output":1{status}}}]"#
    )
}

#[test]
fn a_file_that_never_speaks_of_success_accuses_nobody_alone_by_that() {
    says(&stale(""), &[], 3, &["`--all-succeeded`"]);
    says(&stale(""), &["--all-succeeded"], 1, &["p1 read 1"]);
    says(&stale(",\"ok\":true"), &[], 1, &["p1 read 1"]);
}

#[test]
fn how_far_clocks_would_have_to_be_apart_is_said() {
    let told = stale(",\"ok\":true");
    says(&told, &[], 1, &["an error of 5ms would explain everything"]);
    says(&told, &["--clock-error", "1ms"], 1, &["VIOLATION"]);
    says(&told, &["--clock-error", "5ms"], 0, &["PASS"]);
}

#[test]
fn answers_that_are_the_balance_before_are_an_error() {
    let before = edn(&[
        "0 invoke add 5",
        "0 ok add 0",
        "0 invoke add 5",
        "0 ok add 5",
    ]);
    let said = "its additions were answered with the balance before each of them";
    says(&before, &["--model", "counter"], 2, &[said]);
}

#[test]
fn a_value_that_nobody_learnt_may_be_any() {
    let chosen = |read: &str| {
        edn(&[
            "0 invoke write nil",
            "0 info write nil",
            "1 invoke write nil",
            "1 ok write 4",
            "1 invoke write nil",
            "1 ok write 5",
            "2 invoke read nil",
            &format!("2 ok read {read}"),
        ])
    };
    let null = ["--initial", "null"];
    // A value that was read, and that no other call explains, is attributed to the unknown write.
    says(&chosen("9"), &null, 0, &["PASS"]);
    let said = "The write at event 0 has no recorded value";
    says(&chosen("4"), &null, 3, &[said]);
    // The unknown write can explain only one value.
    let twice = chosen("9") + &edn(&["2 invoke read nil", "2 ok read 5"]);
    says(&twice, &null, 1, &["VIOLATION"]);
}

#[test]
fn no_violation_rests_on_what_a_process_with_a_name_wrote() {
    let events = r#"{"testimony":1,"model":"register"}
{"process":"writer","type":"invoke","f":"write","value":1}
{"process":"writer","type":"ok","f":"write"}
{"process":1,"type":"invoke","f":"read"}
{"process":1,"type":"ok","f":"read","value":1}
"#;
    let said = "the violation would rest on what process \"writer\" did (event 0: write 1)";
    says(events, &[], 2, &[said, "give it a number"]);
    // Its other calls excuse nothing.
    says(
        &events.replace("\"read\",\"value\":1", "\"read\",\"value\":2"),
        &[],
        1,
        &["p1 read 2"],
    );
}
