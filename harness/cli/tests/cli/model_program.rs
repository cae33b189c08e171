//! `--model-program`, with models that are shell scripts.

use std::fmt::Write;

use rustix::process::{Pid, test_kill_process};

use crate::program::{Answer, command, file, testimony, text_of, wait_for};

/// A model program that hands out the tickets 0, 1, 2, ...
pub(crate) const TICKETS: &str = r#"echo '{"initial":0}'
while IFS=':,' read -r _ id _ state _; do
    echo "{\"id\":$id,\"outcomes\":[[$state,$((state + 1))]]}"
done"#;

/// On each of two keys, pairs of overlapping calls. On `b` the pair `wrong` gets one ticket twice.
fn history(wrong: u32) -> String {
    let mut lines = "{\"testimony\":1,\"model\":\"own\"}\n".to_owned();
    for (pair, key) in (0..200).flat_map(|pair| [(pair, "a"), (pair, "b")]) {
        let second = 2 * pair + u32::from((pair, key) != (wrong, "b"));
        let [call, high, low] = [
            "\"invoke\"".to_owned(),
            format!("\"ok\",\"result\":{second}"),
            format!("\"ok\",\"value\":{}", 2 * pair),
        ];
        for (process, what) in [(0, &call), (1, &call), (0, &high), (1, &low)] {
            writeln!(
                lines,
                r#"{{"process":{process},"f":"take","key":"{key}","type":{what}}}"#
            )
            .expect("writing to memory cannot fail");
        }
    }
    lines
}

#[test]
fn a_program_judges_each_key_and_its_counterexample_is_small_and_stands_alone() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    file(folder, "right", history(u32::MAX));
    file(folder, "wrong", history(150));
    let by_tickets =
        |words: &[&str]| testimony(folder, &[words, &["--model-program", TICKETS]].concat());
    by_tickets(&["check", "right", "--verbose"])
        .exits_with(0)
        .says(&["on 2 keys"]);
    by_tickets(&["check", "wrong", "--html", "page", "--verbose"])
        .exits_with(1)
        .says(&["take b → 300", "on key b", "stands for all"]);
    by_tickets(&["check", "wrong", "--key", "a"]).exits_with(0);
    by_tickets(&["check", "right", "--follow"]).exits_with(2);
    by_tickets(&["shrink", "wrong", "-o", "small"]).exits_with(1);
    assert!(text_of(folder, "small").lines().count() < 20);
    by_tickets(&["check", "small"]).exits_with(1);
    testimony(folder, &["check", "small"])
        .exits_with(2)
        .complains(&["--model-program"]);
}

#[cfg(slow_tests)]
#[test]
fn false_is_an_answer_like_any_other() {
    let folder = tempfile::tempdir().unwrap();
    let history = history(u32::MAX).replace("\"value\":0}", "\"result\":false}");
    file(folder.path(), "history", history);
    let refuses_first = TICKETS.replace("[[$state,", "[[$(echo $state | sed s/^0/false/),");
    for (program, code) in [(TICKETS, 1), (&refuses_first, 0)] {
        testimony(
            folder.path(),
            &["check", "history", "--model-program", program],
        )
        .exits_with(code);
    }
}

#[test]
fn a_program_that_breaks_the_protocol_gives_no_verdict() {
    let folder = tempfile::tempdir().unwrap();
    file(folder.path(), "right", history(u32::MAX));
    for (program, complaint) in [
        ("exit 1".to_owned(), "it has ended"),
        ("echo hello".to_owned(), "not JSON"),
        (
            format!(
                "echo '{{\"initial\":{}{}}}'",
                "[".repeat(150),
                "]".repeat(150)
            ),
            "nesting deeper than 128",
        ),
        ("echo {}".to_owned(), "\"initial\""),
        (
            TICKETS.replace("; do", "; do [ $id = 99 ] && exit;"),
            "it has ended",
        ),
        (TICKETS.replace("$id", "1"), "\"id\": 2"),
        (TICKETS.replace("[[$state,", "[["), "ANSWER, STATE"),
        (
            TICKETS.replace(":0}", ":0,\"reads\":[\"take\"]}"),
            "changes the state",
        ),
    ] {
        testimony(
            folder.path(),
            &["check", "right", "--model-program", &program],
        )
        .exits_with(2)
        .complains(&[complaint]);
    }
}

#[test]
fn a_program_that_hangs_ends_with_the_checker() {
    if !prerequisites::has_linux("only Linux has a death signal") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    file(folder, "right", history(0));
    let hangs = r#"echo '{"initial":0}'; read -r _; sleep 100 & echo $! >new; mv new pid; wait"#;
    let mut checker = command(folder)
        .args(["check", "right", "--model-program", hangs])
        .spawn()
        .unwrap();
    wait_for("the first question", || folder.join("pid").exists());
    checker.kill().unwrap();
    checker.wait().unwrap();
    let pid = text_of(folder, "pid");
    let pid = Pid::from_raw(pid.trim().parse().unwrap()).unwrap();
    // A container may have no process that reaps orphans.
    let is_zombie = || {
        std::fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| stat.contains(") Z "))
    };
    wait_for("the model's end", || {
        test_kill_process(pid).is_err() || is_zombie()
    });
}

#[test]
fn recorded_text_steers_neither_a_terminal_nor_github() {
    let folder = tempfile::tempdir().unwrap();
    let odd = r"\n::notice::a\u001b[1A\u009b##[group]b";
    let history = history(0)
        .replace("take", &format!("take{odd}"))
        .replace("\"b\"", "\"##[debug]\"");
    file(folder.path(), "odd", history);
    let chatty = format!("printf '::debug::\\033[1A\\n' >&2; {TICKETS}");
    let said = |words: &str| {
        let mut command = command(folder.path());
        command.args(words.split(' ')).env("GITHUB_ACTIONS", "true");
        let output = command.args(["odd", "--model-program", &chatty]).output();
        let answer = Answer::of(output.unwrap()).exits_with(1);
        for line in answer.stdout.lines().chain(answer.stderr.lines()) {
            let is_command = line.trim_start().starts_with("::") || line.contains("##[");
            assert!(!is_command && !line.contains(char::is_control), "{line:?}");
        }
        answer.complains(&[r"\u003a:debug::\u001b[1A"]).stdout
    };
    for words in ["check", "check --verbose", "shrink"] {
        assert!(said(words).contains("notice"));
    }
    let verdict: serde_json::Value = serde_json::from_str(&said("check --json")).unwrap();
    assert_eq!(verdict["key"], "##[debug]");
}
