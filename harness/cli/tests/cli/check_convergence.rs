//! Eventual consistency, streams, ids and locks with several holds, in Jepsen's files.

use crate::check_foreign_files::{check, edn};
use crate::program::{file, testimony};

/// Calls such as `0 add 1`, or `0 read nil -> [1]`, that end one after the other. The answer `?` is
/// an unknown outcome, and `!` a failure.
fn calls(calls: &[&str]) -> String {
    let both = |call: &&str| {
        let (call, answer) = call.split_once(" -> ").unwrap_or((call, ""));
        let [process, f, value] = Vec::from_iter(call.splitn(3, ' '))[..] else {
            panic!("{call}");
        };
        let (kind, answer) = match answer {
            "?" => ("info", value),
            "!" => ("fail", value),
            "" => ("ok", value),
            answer => ("ok", answer),
        };
        edn(&[
            &format!("{process} invoke {f} {value}"),
            &format!("{process} {kind} {f} {answer}"),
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
    let answer = testimony(folder.path(), &["check", name]).exits_with(3);
    answer.says(&["counter", "eventual"]);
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
fn the_mark_of_a_few_final_reads_leaves_no_doubt() {
    let mut all = vec!["0 add 2"];
    all.extend(["1 read nil -> 2"; 6]);
    all.extend(["0 add 3", "1 read nil :final? true -> 2"]);
    check(&calls(&all), "--model g-counter", 1, &["5"]);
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

#[test]
fn a_marked_read_is_final_after_the_least_quiet_time() {
    let history = |second: u64| {
        let read = |second: u64, told: &str| {
            let time = format!(":time {second}00000000");
            format!("1 read nil :final? true {time} -> {told} {time}")
        };
        calls(&["0 add 4 :time 0", &read(second, "0"), &read(300, "4")])
    };
    check(&history(5), "--model g-counter", 0, &[]);
    check(&history(20), "--model g-counter", 1, &["returned 0"]);
}

#[test]
fn a_marked_read_is_not_final_while_a_fault_lasts() {
    let nemesis = |f: &str, time: u64| {
        format!("{{:process :nemesis, :type :info, :f :{f}-partition, :time {time}}}\n")
    };
    let start = nemesis("start", 1) + &calls(&["0 add 4 :time 2"]);
    let read = calls(&["1 read nil :final? true :time 5 -> 0 :time 6"]);

    for (end, code, said) in [
        (read.clone(), 3, "never healed"),
        (read.clone() + &nemesis("stop", 7), 3, "No read is final"),
        (nemesis("stop", 4) + &read, 1, "returned 0"),
    ] {
        check(&format!("{start}{end}"), "--model g-counter", code, &[said]);
    }
}

#[test]
fn every_answer_about_a_converging_object_is_judged() {
    let judged = |model: &str, history: &[&str], code, said| {
        let options = format!("--model {model} --promise eventual~0s --initial null");
        check(&calls(history), &options, code, &[said]);
    };
    let asks = |question| ["0 add 3", "1 read nil -> [3]", question];
    judged(
        "set",
        &asks("2 contains 3 -> 3 :result true"),
        0,
        "2 final reads",
    );
    judged(
        "set",
        &asks("2 contains 3 -> 3 :result false"),
        1,
        "3 is missing",
    );
    judged(
        "set",
        &asks("2 contains 8 -> 8 :result true"),
        1,
        "no process added it",
    );
    judged(
        "set",
        &["1 read nil -> [3]", "0 add 3", "1 read nil -> [3]"],
        1,
        "first add",
    );
    let sums = |early| {
        [
            "0 add 7 -> ?",
            early,
            "1 add 2",
            "1 read nil -> 9",
            "2 read nil -> 2",
        ]
    };
    let counter = "--model counter --promise eventual~0s --initial 0";
    check(
        &calls(&sums("1 read nil -> 0")),
        counter,
        0,
        &["1 explained"],
    );
    check(&calls(&sums("1 read nil -> 7")), counter, 1, &["disagree"]);
    check(&calls(&sums("1 read nil -> 8")), counter, 1, &["at most 7"]);
    let full = calls(&asks("2 contains 3 -> 3 :result false"));
    check(&full, "--model set-full", 3, &["`contains`"]);
}

/// The messages 5 to 8 are sent to the offsets 0 to 3 of the stream 9, and then these calls follow.
fn consumed(later: &[&str]) -> String {
    let send = |at: u8| format!("0 send [[:send 9 {0}]] -> [[:send 9 [{at} {0}]]]", at + 5);
    let call = |call: &&str| match call.split_once(" gets ") {
        Some((process, pairs)) => format!("{process} poll [[:poll]] -> [[:poll {{9 [{pairs}]}}]]"),
        None => (*call).to_owned(),
    };
    let all = Vec::from_iter((0..4).map(send).chain(later.iter().map(call)));
    calls(&Vec::from_iter(all.iter().map(String::as_str)))
}

#[test]
fn a_consumer_keeps_its_places_and_its_subscription_after_a_timeout() {
    let all = "1 gets [0 5] [1 6] [2 7] [3 8]";
    for lost in ["1 send [[:send 4 1]] -> ?", "1 poll [[:poll]] -> ?"] {
        let again = [all, lost, "1 gets [3 8]"];
        check(&consumed(&again), "", 1, &["went backwards"]);
        let subscribed = [&["1 subscribe [9]"], &again[..]].concat();
        check(&consumed(&subscribed), "", 0, &[]);
    }
}

#[test]
fn an_unknown_poll_excuses_one_run_of_messages_after_its_call() {
    let unknown = "3 poll [[:poll]] -> ?";
    let failed = "3 poll [[:poll]] -> !";
    let [second, last, rest] = ["1 gets [1 6]", "2 gets [3 8]", "2 gets [2 7] [3 8]"];
    check(&consumed(&[unknown, rest]), "", 0, &["2 explained"]);
    check(&consumed(&[failed, rest]), "", 1, &["2 lost"]);
    check(&consumed(&[rest, unknown]), "", 1, &["2 lost"]);
    check(&consumed(&[unknown, second, last]), "", 1, &["1 lost"]);
    check(&consumed(&[unknown, second, unknown, last]), "", 0, &[]);
    let rewind = "2 assign [9] :seek-to-beginning? true";
    check(
        &consumed(&[unknown, rewind, rest]),
        "",
        1,
        &["to the beginning"],
    );
}

#[test]
fn a_consumer_has_not_passed_the_messages_before_the_offset_that_it_asked_for() {
    let history = calls(&[
        "0 send 7 :key 1 -> 7 :key 1 :result 0",
        "0 send 8 :key 1 -> 8 :key 1 :result 1",
        "1 poll 1 :key 1 -> 1 :key 1 :result []",
        "1 poll nil :key 1 -> nil :key 1 :result [[1 8]]",
    ]);
    check(&history, "", 3, &["1 never polled"]);
}
