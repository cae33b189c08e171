//! One client's calls keep their order, what explains a broken promise, and first values.

use std::fmt::Write;

use crate::program::{file, typed};

/// An operation, with its start and end in milliseconds.
#[derive(Clone, Copy)]
struct Call<'a> {
    process: u32,
    start: u32,
    end: u32,
    outcome: &'a str,
    /// Its other JSON fields, with `'` for `"`. Those after ` -> ` are in the answer only.
    fields: &'a str,
}

fn call<'a>(process: u32, start: u32, end: u32, outcome: &'a str, fields: &'a str) -> Call<'a> {
    Call {
        process,
        start,
        end,
        outcome,
        fields,
    }
}

fn history(header: &str, calls: &[Call<'_>]) -> String {
    let mut events = Vec::new();
    for call in calls {
        let asked = call.fields.split(" -> ").next().unwrap_or_default();
        events.push((call.start, call.process, "invoke", asked.to_owned()));
        events.push((
            call.end,
            call.process,
            call.outcome,
            call.fields.replace(" -> ", ","),
        ));
    }
    events.sort_by_key(|&(time, ..)| time);
    let mut lines = format!("{{\"testimony\":1,{header}}}\n");
    for (time, process, kind, fields) in events {
        let fields = fields.replace('\'', "\"");
        let common = format!(r#""time":{time}000000,"process":{process},"type":"{kind}""#);
        writeln!(lines, "{{{common},{fields}}}").expect("writing to memory cannot fail");
    }
    lines
}

/// Checks a file; of a violation, the counterexample must be one too.
fn checks(text: &str, options: &str, code: i32, words: &[&str]) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "h", text);
    let command = format!("check h --evidence e {options}");
    typed(folder.path(), command.trim_end())
        .exits_with(code)
        .says(words);
    if code == 1 {
        typed(folder.path(), "check e/counterexample.jsonl").exits_with(1);
    }
}

const KV: &str = r#""model":"kv""#;
const SKEWED: &str = r#""model":"kv","clock-error":9000000"#;

#[test]
fn a_clock_error_excuses_other_clients_only() {
    let write = call(3, 10, 11, "ok", "'f':'write','key':'m','value':5");
    let miss = |process| {
        call(
            process,
            15,
            16,
            "ok",
            "'f':'read','key':'m' -> 'value':null",
        )
    };
    checks(&history(SKEWED, &[write, miss(4)]), "", 0, &[]);
    checks(
        &history(SKEWED, &[write, miss(4)]),
        "--promise stale=1ms",
        0,
        &[],
    );
    for promise in [
        "linearizable",
        "sequential",
        "read-your-writes",
        "stale=1ms",
    ] {
        let option = format!("--promise {promise}");
        checks(&history(SKEWED, &[write, miss(3)]), &option, 1, &[]);
    }
}

#[test]
fn equal_times_keep_a_client_in_order_across_keys() {
    let calls = [
        call(1, 4, 5, "ok", "'f':'write','key':'m','value':7"),
        call(2, 4, 5, "ok", "'f':'write','key':'n','value':8"),
        call(1, 5, 6, "ok", "'f':'read','key':'n' -> 'value':null"),
        call(2, 5, 6, "ok", "'f':'read','key':'m' -> 'value':null"),
    ];
    for header in [KV, SKEWED] {
        let text = history(header, &calls);
        checks(&text, "", 1, &["No common order", "form a cycle"]);
        checks(&text, "--promise sequential", 1, &["form a cycle"]);
        checks(&text, "--promise causal", 0, &[]);
    }
}

#[test]
fn a_session_goes_on_after_an_unknown_outcome() {
    let objects = |missed| {
        [
            call(6, 1, 2, "ok", "'f':'write','key':'m','value':1"),
            call(6, 3, 4, "info", "'f':'write','key':'n','value':2"),
            call(6, 5, 6, "ok", missed),
        ]
    };
    let [own, unknown] = [
        "'f':'read','key':'m' -> 'value':null",
        "'f':'read','key':'n' -> 'value':null",
    ];
    checks(&history(KV, &objects(own)), "--promise causal", 1, &[]);
    checks(&history(KV, &objects(unknown)), "--promise causal", 4, &[]);
    let transactions = |missed| {
        [
            call(6, 1, 2, "ok", "'f':'append','key':'m','value':1"),
            call(6, 3, 4, "info", "'f':'append','key':'n','value':2"),
            call(6, 5, 6, "ok", missed),
        ]
    };
    for (read, code) in [(own, 1), (unknown, 4)] {
        let text = history(r#""model":"txn""#, &transactions(read));
        checks(&text, "--level read-atomic", code, &[]);
    }
}

#[test]
fn a_pass_counts_the_elements_that_unknown_dequeues_excuse() {
    let calls = [
        call(1, 1, 2, "ok", "'f':'enqueue','value':30"),
        call(2, 3, 4, "info", "'f':'dequeue'"),
        call(3, 5, 6, "ok", "'f':'dequeue' -> 'value':null"),
    ];
    let text = history(r#""model":"queue""#, &calls);
    let excused = "1 acknowledged element was never delivered; 1 unknown dequeue may";
    checks(&text, "--promise at-least-once", 0, &[excused]);
    checks(
        &text,
        "--promise at-least-once-acked",
        1,
        &["1 of 1 acknowledged element"],
    );
    let drained = [calls[0], call(2, 3, 4, "ok", "'f':'drain' -> 'value':[]")];
    let text = history(r#""model":"queue""#, &drained);
    checks(&text, "--promise at-least-once", 3, &["may be lost"]);
}

#[test]
fn a_broken_promise_is_told_by_its_cause() {
    let grants = |start, token| {
        [
            call(1, 2, 3, "ok", "'f':'acquire' -> 'result':40"),
            call(2, start, start + 1, "ok", token),
        ]
    };
    let lease = r#""model":"mutex","promise":"lease 20ms""#;
    let early = history(lease, &grants(8, "'f':'acquire' -> 'result':41"));
    checks(&early, "", 1, &["by 0.009 s", "until 0.022 s"]);
    let same = history(lease, &grants(50, "'f':'acquire' -> 'result':40"));
    checks(&same, "", 1, &["did not increase"]);
    let swap = [
        call(1, 1, 2, "info", "'f':'cas','key':'m','value':[6,7]"),
        call(2, 3, 4, "ok", "'f':'read','key':'m' -> 'value':7"),
    ];
    checks(
        &history(KV, &swap),
        "--promise monotonic-reads",
        1,
        &["m was never 6"],
    );
    let adds = [
        call(1, 1, 2, "ok", "'f':'add','value':5"),
        call(1, 3, 4, "ok", "'f':'add','value':5 -> 'result':5"),
    ];
    checks(&history(r#""model":"counter""#, &adds), "", 1, &[]);
}

#[test]
fn each_key_of_transactions_may_have_a_first_value() {
    let reads = |last| {
        let first = "{:process 0 :type :ok :value [[:r :a 50] [:r :b 60] [:w :a 51]]}";
        format!("{first}\n{{:process 1 :type :ok :value [[:r :a 51] [:r :b {last}]]}}\n")
    };
    checks(
        &reads(60),
        "--level serializable",
        3,
        &["--initial unknown"],
    );
    checks(&reads(61), "--level serializable", 1, &[]);
    checks(&reads(60), "--level serializable --initial null", 1, &[]);
}

#[test]
fn elles_other_names_are_taken() {
    let stale = [
        call(1, 1, 2, "ok", "'f':'append','key':'m','value':1"),
        call(2, 3, 4, "ok", "'f':'read','key':'m' -> 'value':[]"),
        call(3, 5, 6, "ok", "'f':'read','key':'m' -> 'value':[1]"),
    ];
    let text = history(r#""model":"txn""#, &stale);
    checks(&text, "-c strict-1SR", 1, &["false"]);
    checks(
        &text,
        "-c read-committed -a G-SI --output json",
        0,
        &[r#""valid?":true"#],
    );
}

#[test]
fn an_order_across_keys_that_stays_open_is_noted_in_text_and_json() {
    let read = call(0, 3, 4, "ok", "'f':'read','key':'b' -> 'value':null");
    let write = call(0, 1, 2, "ok", "'f':'write','key':'a','value':1");
    // One call more than the search across keys takes.
    let later = |at: u32| {
        call(
            1,
            100 * at,
            100 * at + 1,
            "ok",
            "'f':'read','key':'a' -> 'value':1",
        )
    };
    let calls = Vec::from_iter([write, read].into_iter().chain((1..20_000).map(later)));
    let text = history(SKEWED, &calls);
    checks(&text, "", 0, &["each key is linearizable"]);
    checks(&text, "--json", 0, &[r#""across_keys":"undecided""#]);
}

#[test]
fn a_renewal_after_a_takeover_is_blamed_and_not_the_takeover() {
    let calls = [
        call(1, 2, 3, "ok", "'f':'acquire'"),
        call(2, 70, 71, "ok", "'f':'acquire'"),
        call(1, 80, 81, "ok", "'f':'renew' -> 'result':true"),
    ];
    let text = history(r#""model":"mutex","promise":"lease 20ms""#, &calls);
    checks(&text, "", 1, &["renewed its lease"]);
}

#[test]
fn a_renewal_shows_that_an_unknown_acquire_was_granted() {
    let acquire = "'f':'acquire'";
    let renew = "'f':'renew' -> 'result':true";
    for (renewed, taken, code, said) in [
        (60, 65, 1, "the lease of p1 lasted"),
        (15, 10, 1, "the lease of p2 lasted"),
        (60, 85, 0, "PASS"),
        (60, 10, 0, "PASS"),
    ] {
        let calls = [
            call(1, 2, 3, "info", acquire),
            call(1, renewed, renewed + 1, "ok", renew),
            call(2, taken, taken + 1, "ok", acquire),
        ];
        let text = history(r#""model":"mutex","promise":"lease 20ms""#, &calls);
        checks(&text, "", code, &[said]);
    }
}

#[test]
fn an_unknown_release_frees_no_permit_of_another_process() {
    let calls = [
        call(1, 1, 2, "info", "'f':'release'"),
        call(2, 3, 4, "ok", "'f':'acquire'"),
        call(1, 5, 6, "ok", "'f':'acquire'"),
    ];
    for (promise, code) in [("semaphore 1", 1), ("reentrant", 1), ("semaphore 2", 0)] {
        let header = format!(r#""model":"mutex","promise":"{promise}""#);
        checks(&history(&header, &calls), "", code, &[]);
    }
}

#[test]
fn holds_that_follow_each_other_at_one_time_take_one_permit() {
    let calls = [
        call(1, 4, 6, "ok", "'f':'acquire' -> 'result':false"),
        call(2, 5, 5, "ok", "'f':'acquire'"),
        call(2, 5, 5, "ok", "'f':'release'"),
        call(2, 5, 5, "ok", "'f':'acquire'"),
    ];
    for (permits, code) in [(1, 0), (2, 1)] {
        let header = format!(r#""model":"mutex","promise":"semaphore {permits}""#);
        checks(&history(&header, &calls), "", code, &[]);
    }
}

#[test]
fn an_unknown_acquire_gets_no_lock_that_another_process_holds() {
    for (process, fields, said) in [
        (2, "'f':'release'", "p2 acquired and released"),
        (1, "'f':'acquire' -> 'result':false", "held it itself"),
    ] {
        let calls = [
            call(1, 1, 2, "ok", "'f':'acquire'"),
            call(2, 3, 4, "info", "'f':'acquire'"),
            call(process, 5, 6, "ok", fields),
        ];
        let text = history(r#""model":"mutex","promise":"reentrant""#, &calls);
        checks(&text, "", 1, &[said]);
    }
}

#[test]
fn a_retried_send_keeps_the_order_of_its_client() {
    for (retrying, code) in [(1, 1), (2, 0)] {
        let calls = [
            call(
                1,
                1,
                2,
                "ok",
                "'f':'send','key':'k','value':7 -> 'result':1",
            ),
            call(1, 3, 4, "info", "'f':'send','key':'k','value':8"),
            call(retrying, 5, 6, "info", "'f':'send','key':'k','value':8"),
            call(
                3,
                7,
                8,
                "ok",
                "'f':'poll','key':'k' -> 'result':[[0,8],[1,7]]",
            ),
        ];
        checks(&history(r#""model":"stream""#, &calls), "", code, &[]);
    }
}

#[test]
fn a_loss_beside_unknown_dequeues_counts_every_missing_element() {
    let calls = [
        call(1, 1, 2, "ok", "'f':'enqueue','value':30"),
        call(1, 3, 4, "ok", "'f':'enqueue','value':31"),
        call(1, 5, 6, "ok", "'f':'enqueue','value':32"),
        call(2, 7, 8, "info", "'f':'dequeue'"),
        call(3, 9, 10, "ok", "'f':'dequeue' -> 'value':null"),
    ];
    let text = history(r#""model":"queue""#, &calls);
    checks(
        &text,
        "--promise at-least-once",
        1,
        &["3 elements such as 30"],
    );
}
