//! Eventual consistency, streams, ids and locks with several holds, in Jepsen's files.

use crate::accounting::{check, edn};
use crate::program::{file, testimony};

/// Calls such as `0 add 1`, or `0 read nil -> [1]`, that complete one after the other.
fn calls(calls: &[&str]) -> String {
    let both = |call: &&str| {
        let (call, answer) = call.split_once(" -> ").unwrap_or((call, ""));
        let [process, f, value] = Vec::from_iter(call.splitn(3, ' '))[..] else {
            panic!("{call}");
        };
        let answer = if answer.is_empty() { value } else { answer };
        edn(&[
            &format!("{process} invoke {f} {value}"),
            &format!("{process} ok {f} {answer}"),
        ])
    };
    calls.iter().map(both).collect()
}

/// An element is added at 0 s, and two processes read at these seconds.
fn spreading(reads: [(u64, &str); 2]) -> String {
    let mut history = calls(&["0 broadcast 1 :time 0"]);
    for (process, (second, seen)) in reads.into_iter().enumerate() {
        let time = format!(":time {second}000000000");
        history += &calls(&[&format!("{process} read nil {time} -> {seen} {time}")]);
    }
    history
}

#[test]
fn only_reads_after_the_quiet_time_are_final() {
    let late = spreading([(2, "[]"), (10, "[1]")]);
    check(&late, "", 0, &["eventual", "1 missed by a read at first"]);
    check(
        &late,
        "--promise eventual~1s",
        1,
        &["1 is missing", "1 lost"],
    );
    check(&late, "--promise eventual~20s", 3, &["No read is final"]);
    check(&late, "--promise linearizable", 1, &[]);
    let lost = spreading([(9, "[]"), (10, "[1]")]);
    check(&lost, "", 1, &["1 is missing"]);
    check(&lost, "--model set-full", 0, &[]);
}

#[test]
fn set_full_does_not_pass_on_the_guess_that_pairs_have_a_key() {
    let history = calls(&["0 add [0 7]", "0 read [0 nil] -> [7]"]);
    check(&history, "--model set-full", 3, &["`--keyed no`"]);
    check(&history, "--model set-full --keyed yes", 0, &[]);
    check(&history, "--model set-full --keyed no", 1, &[]);
    check(&history, "--model set-full --output text", 1, &["false"]);
}

#[test]
fn a_broadcast_that_comes_back_as_text_is_a_violation() {
    let history = calls(&["0 broadcast 7", "0 read nil :final? true -> [\"7\"]"]);
    check(&history, "", 1, &["never sent"]);
}

#[test]
fn maelstroms_folder_suggests_the_model() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    std::fs::create_dir_all(folder.path().join("g-counter/1")).unwrap();
    let name = "g-counter/1/history.edn";
    file(folder.path(), name, calls(&["0 add 2", "1 read nil -> 2"]));
    let answer = testimony(folder.path(), &["check", name]).exits_with(2);
    answer.complains(&["--model g-counter"]);
}

#[test]
fn marked_reads_are_final_in_a_history_without_times() {
    let history = |read: &str| calls(&["0 add 2", "0 add 3", read]);
    let option = "--model g-counter";
    check(&history("1 read nil -> 2"), option, 3, &["eventual 0s"]);
    check(&history("1 read nil :final? true -> 2"), option, 1, &["5"]);
    check(&history("1 read nil :final? true -> 5"), option, 0, &[]);
}

#[test]
fn a_counterexample_keeps_its_promise_and_its_final_reads() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "h.edn", spreading([(9, "[]"), (10, "[1]")]));
    let words = ["check", "h.edn", "--evidence", "out"];
    testimony(folder.path(), &words).exits_with(1);
    testimony(folder.path(), &["check", "out/counterexample.jsonl"]).exits_with(1);
}

#[test]
fn jepsens_kafka_histories_are_judged_as_streams() {
    let history = |polled: &str| {
        calls(&[
            "0 send [[:send 9 1]] -> [[:send 9 [0 1]]]",
            "0 send [[:send 9 2]] -> [[:send 9 [2 2]]]",
            "1 assign [9]",
            &format!("1 poll [[:poll]] -> [[:poll {{9 [{polled}]}}]]"),
        ])
    };
    check(&history("[0 1] [2 2]"), "", 0, &["2 acknowledged"]);
    check(&history("[0 1]"), "", 3, &["1 never polled"]);
    check(&history("[2 2]"), "", 1, &["no poll ever returned it"]);
    check(&history("[0 2] [2 2]"), "", 1, &["holds two messages"]);
    check(&history("[0 1] [2 2] [3 2]"), "", 1, &["offsets 2 and 3"]);
    check(&history("[2 2] [0 1]"), "", 1, &["went backwards"]);
    let crash = edn(&["2 invoke crash nil", "2 info crash nil"]);
    check(&(crash.clone() + &history("[0 1] [2 2]")), "", 0, &[]);
    let register = calls(&["0 write 1"]) + &crash;
    check(&register, "--model register", 2, &["crash"]);
    let transaction = calls(&["0 txn [[:send 9 1] [:poll]]"]);
    check(&transaction, "", 2, &["Kafka transaction"]);
}

#[test]
fn a_committed_offset_does_not_pass_a_message_that_no_commit_covers() {
    let history = |committed: u8| {
        calls(&[
            "0 send 7 :key 1 -> 7 :key 1 :result 0",
            "0 send 8 :key 1 -> 8 :key 1 :result 1",
            "1 poll 0 :key 1 -> 0 :key 1 :result [[0 7] [1 8]]",
            "1 commit-offset 0 :key 1",
            &format!("2 committed-offset nil :key 1 -> nil :key 1 :result {committed}"),
        ])
    };
    check(&history(0), "", 0, &[]);
    check(&history(2), "", 1, &["no commit covers 8 at offset 1"]);
}

#[test]
fn ids_echoes_and_permits_are_counted() {
    let ids = |second: &str| calls(&["0 generate nil -> 1", second]);
    check(&ids("1 generate nil -> 2"), "", 0, &["2 answered"]);
    check(&ids("1 generate nil -> 1"), "", 1, &["the same id"]);
    let echo = |text: &str| calls(&[&format!("0 echo 5 -> {{:type \"echo_ok\" :echo {text}}}")]);
    check(&echo("5"), "", 0, &[]);
    check(&echo("6"), "", 1, &["was answered 6"]);
    let three = calls(&["0 acquire nil", "0 acquire nil", "1 acquire nil"]);
    check(&three, "--model semaphore~3", 0, &[]);
    check(&three, "--model semaphore~2", 1, &["all its 2 permits"]);
    check(&three, "--model semaphore", 2, &["number of its permits"]);
    check(&three, "--promise reentrant", 1, &["p0 still held it"]);
}
