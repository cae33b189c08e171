//! What one call shows about a word or a field settles nothing for the calls of another function.

use super::rows;
use crate::check_foreign_files::{check, edn, table};
use crate::check_foreign_updates::records;
use crate::program::{file, typed};

/// Checks a file under a reading.
#[track_caller]
fn check_with(text: &str, reading: &str, options: &str, code: i32) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = folder.path();
    file(at, "h", text);
    file(at, "r", reading);
    typed(at, &format!("check h --reading r {options}")).exits_with(code);
}

#[test]
fn the_answer_of_a_cas_says_nothing_about_a_write_without_one() {
    let history = |read| {
        let calls = ["write,,1,", "cas,1,2,true", "write,,3,", read];
        table("op,old,value,result", &calls)
    };
    check(&history("read,,,3"), "", 0, &["4 completed"]);
    check(&history("read,,,2"), "", 3, &["--all-succeeded"]);
    check(&history("read,,,2"), "--all-succeeded", 1, &[]);
}

#[test]
fn a_write_that_lacks_the_answer_of_other_writes_may_have_failed() {
    let calls = ["write,1,OK", "write,2,", "read,,2"];
    check(&table("op,value,result", &calls), "", 3, &["1 unknown"]);
}

#[test]
fn a_word_may_be_a_lost_reply_on_a_write_and_a_mismatch_on_a_cas() {
    let history = |expected| {
        let cas = format!("cas,p,{expected},2,false");
        table(
            "op,key,old,value,ok",
            &["put,p,,1,true", &cas, "put,q,,3,false"],
        )
    };
    check(&history(1), "", 3, &["false=refused"]);
    check(&history(7), "", 4, &[]);
}

#[test]
fn a_null_answer_does_not_show_what_an_error_means() {
    let calls = ["get,p,,gone", "put,p,1,ok", "get,p,,gone", "get,q,,ok"];
    check(
        &table("op,key,value,status", &calls),
        "",
        3,
        &["gone=absent"],
    );
}

#[test]
fn a_write_that_is_answered_with_false_is_doubted_however_many_are() {
    let calls = "put,p,1,true put,q,2,false put,r,3,false put,s,4,false get,s,,4";
    check(
        &rows("op,key,value,result", calls),
        "",
        3,
        &["result=false"],
    );
}

#[test]
fn a_time_out_ends_no_doubt_about_expected_versions() {
    let calls = [
        "put,p,1,,ok",
        "put,p,2,8,ok",
        "put,p,3,8,ok",
        "put,q,4,9,timeout",
    ];
    check(
        &table("op,key,value,rev,status", &calls),
        "",
        3,
        &["\"rev\" is 8 again"],
    );
}

#[test]
fn a_total_that_is_not_understood_allows_no_pass() {
    let history = |answer| edn(&["0 invoke add 4", &format!("0 ok add {answer}")]);
    for answer in ["[4 9]", "{:total 9}", "\"now 9\""] {
        check(
            &history(answer),
            "--model counter",
            3,
            &["updates.answer = []"],
        );
        check_with(
            &history(answer),
            "updates.answer = []",
            "--model counter",
            4,
        );
    }
    for answer in ["4", ":done", "nil"] {
        check(&history(answer), "--model counter", 4, &[]);
    }
}

#[test]
fn a_reading_says_what_an_event_without_its_answer_has_found() {
    let read = "{:process 1 :type :invoke :f :read}\n{:process 1 :type :ok :f :read}\n";
    let write = edn(&["0 invoke write 6", "0 ok write 6"]);
    let early = format!("{read}{write}");
    let late = format!("{write}{read}");
    check(&early, "", 2, &["`missing-answer = \"null\"`"]);
    check_with(&early, "missing-answer = 'null'", "", 4);
    check_with(&late, "missing-answer = 'null'", "", 1);
    check_with(&late, "missing-answer = 'skip'", "", 4);
}

#[test]
fn each_command_of_redis_says_what_its_answer_means() {
    let history = |replaced: &str| {
        records(&[
            r#""op":"setnx","value":"p","result":1,"ok":true"#,
            r#""op":"set","value":"q","result":"OK","ok":true"#,
            &format!(r#""op":"getset","value":"r","result":"{replaced}","ok":true"#),
            r#""op":"set","value":"s","ok":true"#,
        ])
    };
    check(&history("q"), "", 0, &[]);
    check(&history("p"), "", 1, &[]);
}

#[test]
fn a_reading_gives_all_calls_one_key() {
    let history = |read: &str| {
        rows(
            "op,value,zone",
            &format!("put,7,east get,7,west del,,east get,{read},west"),
        )
    };
    for options in ["", "--model kv"] {
        check(&history(""), options, 2, &["one key", "`fields.key = []`"]);
        check_with(&history(""), "fields.key = []", options, 0);
        check_with(&history("7"), "fields.key = []", options, 1);
    }
}

#[test]
fn many_unread_fields_hide_neither_a_violation_nor_a_part_of_the_key() {
    let history = |shelves: usize| {
        let noise = |call: usize| {
            let fields = (3..11).map(|field| (100 + call % field).to_string());
            Vec::from_iter(fields).join(",")
        };
        let mut calls = Vec::new();
        for round in 0..40 {
            for (shelf, f, value) in [(0, "put", 0), (1, "put", 1), (0, "get", 0)] {
                let shelf = ["top", "low"][shelf % shelves];
                let value = 2 * round + value;
                calls.push(format!("{f},k,{value},{shelf},{}", noise(calls.len())));
            }
        }
        rows(
            "op,key,value,shelf,za,zb,zc,zd,ze,zf,zg,zh",
            &calls.join(" "),
        )
    };
    check(&history(1), "", 1, &[]);
    check(&history(2), "", 3, &["key=shelf,key=key"]);
}

#[test]
fn a_flag_that_is_set_in_a_field_for_errors_is_no_success() {
    for (no, yes) in [("false", "true"), ("False", "True"), ("0", "1"), ("", "1")] {
        let history = |read| {
            let first = format!("put,p,1,{no}");
            let second = format!("put,p,2,{yes}");
            let read = format!("get,p,{read},{no}");
            table("op,key,value,error", &[&first, &second, &read])
        };
        check(&history(1), "", 0, &["1 unknown"]);
        check(&history(2), "", 0, &["1 unknown"]);
        check(&history(3), "", 1, &[]);
    }
}
