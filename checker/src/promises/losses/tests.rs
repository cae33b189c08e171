//! The counts of examples, and of random histories against the checker.

use std::time::Duration;

use prerequisites::history_seeds;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::{CompactHistory, Model, RecordedHistory};
use testimony_history::{ReadOptions, read};

use super::{Losses, Setting, losses, lost_in_restart};
use crate::{Budget, Verdict, check_recorded};

/// A history from lines such as `0 add 1`, `1 read -> [1]` and `2 remove 1 ?`. Each operation ends
/// before the next one is called, unless its line starts with `&`.
fn history(model: Model, script: &str) -> RecordedHistory {
    paced_history(model, script, Duration::from_nanos(1))
}

/// As [`history`], with the time `step` between two events.
fn paced_history(model: Model, script: &str, step: Duration) -> RecordedHistory {
    let mut file = "{\"testimony\":1}\n".to_owned();
    let mut ends = String::new();
    for line in script.split(';').map(str::trim) {
        if !line.starts_with('&') {
            file += &std::mem::take(&mut ends);
        }
        let (call, answer) = line.split_once(" -> ").unwrap_or((line, ""));
        let mut words = call.trim_matches(['&', '?', '!']).split_whitespace();
        let process = words.next().unwrap();
        let f = words.next().unwrap();
        let value = words.next().map(|value| format!(",\"value\":{value}"));
        let call = format!("\"process\":{process},\"f\":\"{f}\",\"key\":\"k\"");
        let field = if value.is_some() { "result" } else { "value" };
        let call = call + &value.unwrap_or_default();
        file += &format!("{{\"type\":\"invoke\",{call}}}\n");
        ends += &match (line.chars().last(), answer) {
            (Some('?'), _) => format!("{{\"type\":\"info\",{call}}}\n"),
            (Some('!'), _) => format!("{{\"type\":\"fail\",{call}}}\n"),
            (_, "") => format!("{{\"type\":\"ok\",{call}}}\n"),
            _ => format!("{{\"type\":\"ok\",{call},\"{field}\":{answer}}}\n"),
        };
    }
    let timed = |(index, line): (usize, &str)| match index as u128 * step.as_nanos() {
        0 => format!("{line}\n"),
        time => format!("{{\"time\":{time},{}\n", &line[1..]),
    };
    let file: String = (file + &ends).lines().enumerate().map(timed).collect();
    let recording = read(file.as_bytes(), &ReadOptions::default()).unwrap();
    let (history, _) = recording.history(model).unwrap();
    history
}

fn counted(model: Model, script: &str) -> Losses {
    let history = CompactHistory::of(model, &history(model, script));
    losses(&history, Setting::default()).unwrap()
}

/// How many updates of a script are acknowledged, unchecked, lost and excused.
fn counts(model: Model, script: &str) -> [u64; 4] {
    let losses = counted(model, script);
    [
        losses.acknowledged,
        losses.unchecked,
        losses.lost,
        losses.excused,
    ]
}

#[test]
fn an_add_is_lost_if_no_final_read_has_it_and_nothing_removed_it() {
    let adds = "0 add 1; 0 add 2; 0 add 3; 0 add 4; 5 add 9 ?; 0 add 8 !";
    let set = |rest: &str| counts(Model::Set, &format!("{adds}; {rest}"));
    assert_eq!(set("1 read -> [1]"), [4, 0, 3, 0]);
    assert_eq!(set("1 read -> [1,2,3]; 2 read -> [1]"), [4, 0, 1, 0]);
    assert_eq!(set("1 read -> [1,2,3]; 1 read -> [1]"), [4, 0, 1, 0]);
    assert_eq!(set("0 remove 2; 3 remove 3 ?; 1 read -> [1]"), [4, 0, 1, 1]);
    assert_eq!(set("0 remove 2 -> false; 1 read -> [1,3,4]"), [4, 0, 1, 0]);
    assert_eq!(set("1 read -> []; 0 add 5"), [5, 5, 0, 0]);
    assert_eq!(set("1 read -> [1]; 1 read -> [2]; 0 add 5"), [5, 3, 0, 0]);
}

#[test]
fn a_log_may_be_read_whole_or_by_offsets() {
    let log = |rest: &str| counts(Model::Log, &format!("0 append 7; 0 append 7; {rest}"));
    assert_eq!(log("1 read -> [7,7]"), [2, 0, 0, 0]);
    assert_eq!(log("1 read -> [7]; 2 read -> [7]"), [2, 0, 1, 0]);
    assert_eq!(log("1 read 0 -> 7; 1 read 1 -> null"), [2, 0, 1, 0]);
    assert_eq!(log("1 read 2 -> null"), [2, 2, 0, 0]);
}

#[test]
fn one_old_value_of_a_register_is_stale_and_two_are_a_loss() {
    let kv = |rest: &str| {
        counts(
            Model::Kv,
            &format!("4 write 5 ?; 0 write 1; 0 write 2; {rest}"),
        )
    };
    assert_eq!(kv("1 read -> 1")[2], 0);
    assert_eq!(kv("1 read -> 1; 2 read -> 1"), [2, 0, 1, 0]);
    assert_eq!(kv("1 read -> null; 2 read -> null"), [2, 0, 2, 0]);
    assert_eq!(kv("1 read -> 2; 2 read -> 1"), [2, 0, 0, 0]);
    assert_eq!(kv("1 read -> 5; 2 read -> 5"), [2, 0, 0, 2]);
    assert_eq!(kv("3 write 6 ?; 1 read -> 6; 2 read -> 6"), [2, 0, 0, 0]);
    assert_eq!(kv("1 read -> 99; 2 read -> 99"), [2, 2, 0, 0]);
}

#[test]
fn reads_before_the_last_update_or_the_last_fault_show_no_loss() {
    for (model, update, read) in [
        (Model::Kv, "write 1", "read -> null"),
        (Model::Set, "add 1", "read -> []"),
        (Model::Log, "append 1", "read -> []"),
        (Model::Counter, "add 1", "read -> 0"),
        (Model::Queue, "enqueue 1", "dequeue -> null"),
    ] {
        let script = format!("0 {update}; 1 {read}; 2 {read}");
        assert_eq!(counted(model, &script).lost, 1, "{model}");
        let updated = format!("{script}; 0 {update}");
        assert_eq!(counted(model, &updated).lost, 0, "{model}");

        let history = CompactHistory::of(model, &history(model, &script));
        let healed_late = Setting {
            last_fault_event: Some(6),
            ..Setting::default()
        };
        assert_eq!(losses(&history, healed_late).unwrap().lost, 0, "{model}");
    }
}

#[test]
fn a_run_has_not_lost_an_update_that_may_still_be_on_its_way() {
    for (model, update, read) in [
        (Model::Kv, "write 1", "read -> null"),
        (Model::Set, "add 1", "read -> []"),
        (Model::Log, "append 1", "read -> []"),
        (Model::Counter, "add 1", "read -> 0"),
    ] {
        let script = format!("0 {update}; 1 {read}; 2 {read}");
        let lost = |step: Duration, last_fault_event| {
            let history = CompactHistory::of(model, &paced_history(model, &script, step));
            let run = Setting {
                has_final_reads: true,
                last_fault_event,
                ..Setting::default()
            };
            losses(&history, run).unwrap().lost
        };
        let moment = Duration::from_millis(2);
        assert_eq!(lost(moment, None), 0, "{model}");
        assert_eq!(lost(moment, Some(1)), 1, "{model}");
        assert_eq!(lost(Duration::from_secs(1), None), 1, "{model}");
    }
}

#[test]
fn only_a_late_read_that_could_show_an_update_makes_it_lost() {
    let lost = |reads: &str| {
        let script = format!("0 append 7; 0 append 8; {reads}");
        let history = paced_history(Model::Log, &script, Duration::from_millis(250));
        let run = Setting {
            has_final_reads: true,
            ..Setting::default()
        };
        let history = CompactHistory::of(Model::Log, &history);
        losses(&history, run).unwrap().lost
    };

    // The first two reads begin within a second of the last append, and the others later.
    let early = "1 read 0 -> 7; 1 read 1 -> null";
    assert_eq!(lost(&format!("{early}; 2 read 0 -> 7")), 0);
    assert_eq!(lost(&format!("{early}; 2 read 5 -> null")), 0);
    assert_eq!(lost(&format!("{early}; 2 read 1 -> null")), 1);
    assert_eq!(lost(&format!("{early}; 2 read -> [7]")), 1);
    assert_eq!(lost("1 read -> [7]; 2 read -> [7]; 3 read -> [7]"), 1);
}

#[test]
fn a_read_that_overlaps_the_last_update_is_not_final() {
    let overlapping = "0 add 1; 0 add 2; &1 read -> []";
    assert_eq!(counts(Model::Set, overlapping), [2, 2, 0, 0]);

    let read_again = format!("{overlapping}; 2 read -> []");
    assert_eq!(counts(Model::Set, &read_again), [2, 0, 2, 0]);
}

#[test]
fn a_text_has_lost_the_pieces_that_it_does_not_contain() {
    let script = r#"0 append "a"; 0 append "b"; 1 read -> "b"; 2 read -> "b""#;
    assert_eq!(counts(Model::Kv, script), [2, 0, 1, 0]);
}

#[test]
fn locks_and_transactions_have_no_count() {
    for model in [Model::Mutex, Model::Txn, Model::Own] {
        let history = CompactHistory::of(model, &RecordedHistory::from_operations(Vec::new()));
        assert_eq!(losses(&history, Setting::default()), None);
    }
}

#[test]
fn a_counter_is_short_or_over_by_an_amount() {
    let counter = |rest: &str| counted(Model::Counter, &format!("0 add 5; 0 add 3; {rest}"));
    assert_eq!(counter("1 read -> 5").lost, 3);
    let excused = counter("2 add -2 ?; 1 read -> 5");
    assert_eq!((excused.lost, excused.excused, excused.unknown), (1, 2, 1));
    assert_eq!(counter("2 add 1 ?; 1 read -> 13").surplus, 4);
}

#[test]
fn a_queue_has_lost_elements_only_if_it_ended_empty() {
    let start = "0 enqueue 1; 0 enqueue 2; 0 enqueue 3; 2 dequeue ?";
    let queue = |rest: &str| counts(Model::Queue, &format!("{start}; {rest}"));
    assert_eq!(queue("1 dequeue -> 3"), [3, 3, 0, 0]);
    assert_eq!(queue("1 dequeue -> 3; 1 dequeue -> null"), [3, 0, 1, 1]);
}

/// A random script of a few updates, followed by two reads with arbitrary answers.
fn drawn(model: Model, random: &mut ChaCha8Rng) -> String {
    let mut lines = Vec::new();
    for process in 0..random.random_range(2..8) {
        let value = random.random_range(1..4);
        let is_usual = random.random_bool(0.7);
        let update = match (model, is_usual) {
            (Model::Set, true) | (Model::Counter, true) => format!("add {value}"),
            (Model::Set, false) => format!("remove {value}"),
            (Model::Counter, false) => format!("add -{value}"),
            (Model::Log, _) => format!("append {value}"),
            (Model::Queue, true) => format!("enqueue {value}"),
            (Model::Queue, false) => "dequeue ?".to_owned(),
            (_, true) => format!("write {value}"),
            (_, false) => "remove".to_owned(),
        };
        let is_unknown = !update.ends_with('?') && random.random_bool(0.3);
        let end = if is_unknown { " ?" } else { "" };
        lines.push(format!("{process} {update}{end}"));
    }
    let values: Vec<u32> = (1..4).filter(|_| random.random_bool(0.5)).collect();
    let first = values.first().map_or("null".to_owned(), u32::to_string);
    let reads = match model {
        Model::Set | Model::Log => [0, 1].map(|_| format!("read -> {values:?}")),
        Model::Counter => [0, 1].map(|_| format!("read -> {}", values.iter().sum::<u32>())),
        Model::Queue => [format!("dequeue -> {first}"), "dequeue -> null".to_owned()],
        _ => [0, 1].map(|_| format!("read -> {first}")),
    };
    lines.extend((10..).zip(reads).map(|(p, read)| format!("{p} {read}")));
    let overlap = |line: String| ["", "&"][usize::from(random.random_bool(0.2))].to_owned() + &line;
    Vec::from_iter(lines.into_iter().map(overlap)).join(";")
}

#[test]
fn a_loss_is_a_violation_and_an_excuse_needs_its_unknown_outcomes() {
    let is_illegal = |model, script: &str| {
        let judgement = check_recorded(model, None, &history(model, script), &Budget::for_tests());
        matches!(judgement.verdict, Verdict::Illegal(_))
    };
    for model in [
        Model::Set,
        Model::Log,
        Model::Counter,
        Model::Queue,
        Model::Kv,
    ] {
        let mut lost = 0;
        let mut excused = 0;
        for seed in history_seeds(40, 5) {
            let script = drawn(model, &mut ChaCha8Rng::seed_from_u64(seed));
            let losses = counted(model, &script);
            if losses.lost + losses.surplus > 0 {
                assert!(is_illegal(model, &script), "{model}: {script}");
            }
            if losses.excused > 0 {
                let certain = script.replace('?', "!");
                assert!(is_illegal(model, &certain), "{model}: {script}");
            }
            lost += losses.lost;
            excused += losses.excused;
        }
        assert!(lost > 0 && (excused > 0 || model == Model::Log), "{model}");
    }
}

/// How many writes are lost in a restart between the scripts `before` and `after`.
fn lost_by_restart(before: &str, after: &str) -> u64 {
    let history = history(Model::Register, &format!("{before}; {after}"));
    let history = CompactHistory::of(Model::Register, &history);
    let (restart, _) = history.times(before.split(';').count());
    let restart = restart.unwrap();
    let losses = lost_in_restart(&history, Setting::default(), &(restart..u64::MAX));
    losses.map_or(0, |losses| losses.lost)
}

#[test]
fn a_restart_has_lost_the_writes_that_two_clients_miss_and_that_never_come_back() {
    let lost = |after| lost_by_restart("0 write 1; 0 write 2; 0 write 3", after);
    assert_eq!(lost("1 read -> 1; 2 read -> 1; 0 write 4; 1 read -> 4"), 2);
    assert_eq!(lost("1 read -> null; 2 read -> null"), 3);
    assert_eq!(lost("1 read -> 1; 1 read -> 1"), 0);
    assert_eq!(lost("1 read -> 1; 2 read -> 1; 1 read -> 3"), 0);
    assert_eq!(lost("0 write 1; 1 read -> 1; 2 read -> 1"), 0);
}
