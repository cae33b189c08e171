//! Transactions: every level against brute force, and long histories of a simulated database.

mod absences;
mod database;
mod puzzles;
mod reading;
mod tiny;

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use prerequisites::history_seeds;
use testimony_checker::transactions::{Assessment, Follower, Question, Survey, check, oracle};
use testimony_checker::{
    Budget, ConfirmedBy, Reason, Standing, StreamVerdict, Verdict, check_recorded,
};
use testimony_history::{
    FirstValues, Format, Header, Level, Model, Outcome, ReadOptions, RecordedHistory, Recording,
    Transaction, Transactions, micros_of, read, write,
};

use database::Workload;
use reading::{Followed, followed, scanned};

const HEADER: &str = "{\"testimony\":1,\"model\":\"txn\"}\n";

/// An event in JSON lines.
fn line(process: u64, kind: &str, micros: &str) -> String {
    format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"txn\",\"value\":{micros}}}\n")
}

fn text(recording: &Recording, format: Format) -> String {
    let mut bytes = Vec::new();
    write(recording, format, &mut bytes).expect("memory takes it");
    String::from_utf8(bytes).expect("UTF-8")
}

/// The transactions for the oracle, which have not been through columns.
fn plain(history: &RecordedHistory) -> Vec<Transaction> {
    let transactions = history.operations().iter().map(|op| {
        let (answer, outcome) = match &op.outcome {
            Outcome::Completed(answer) => (Some(answer), Outcome::Completed(())),
            Outcome::Failed => (None, Outcome::Failed),
            Outcome::Unknown => (None, Outcome::Unknown),
        };
        op.with(
            micros_of(&op.input, answer).expect("a transaction"),
            outcome,
        )
    });
    transactions.collect()
}

fn asking(levels: &[Level]) -> Question {
    Question::new(&Header::default(), levels).expect("it has real time")
}

fn survey(history: &Transactions) -> Assessment {
    let budget = Budget::for_tests();
    let (_, assessment) =
        Survey::of(history, &asking(&[]), &budget).conclude(&budget, &|explain| explain(&budget));
    assessment
}

#[test]
fn the_budget_for_other_levels_changes_no_verdict() {
    let budget = Budget::for_tests();
    let spent = Budget {
        stop: Some(Arc::new(AtomicBool::new(true))),
        ..Budget::for_tests()
    };
    let question = asking(&[Level::ReadCommitted]);
    let mut left_out = 0;
    for seed in 0..100 {
        let history = Transactions::of_recording(&tiny::recording(seed)).unwrap();
        let survey = || Survey::of(&history, &question, &budget);
        let (whole, explained) = survey().conclude(&budget, &|explain| explain(&budget));
        let (hurried, brief) = survey().conclude(&budget, &|explain| explain(&spent));
        assert_eq!(
            hurried.verdict.standing(),
            whole.verdict.standing(),
            "seed {seed}"
        );
        let needed = usize::from(whole.verdict.counterexample().is_some());
        assert_eq!(brief.contradictions.len(), needed, "seed {seed}");
        left_out += explained.contradictions.len() - needed;
    }
    assert!(left_out > 0);
}

#[test]
fn every_level_agrees_with_brute_force() {
    let mut edges = HashSet::new();
    let mut names = HashSet::new();
    for seed in history_seeds(200, Level::all().len() as u64) {
        let recording = tiny::recording(seed);
        let shown = || format!("seed {seed}\n{}", text(&recording, Format::JsonLines));
        let (recorded, _) = recording.history(Model::Txn).unwrap();
        let transactions = plain(&recorded);
        let history = Transactions::of_recording(&recording).unwrap();
        let assessment = survey(&history);
        assert_eq!(assessment.levels.len(), Level::all().len(), "{}", shown());
        for &(level, standing) in &assessment.levels {
            let holds = oracle::holds(&FirstValues::new(), &transactions, level).unwrap();
            let expected = if holds {
                Standing::Holds
            } else {
                Standing::Violated
            };
            assert_eq!(standing, expected, "{level}, {}", shown());
        }
        for found in &assessment.contradictions {
            assert_eq!(found.evidence.confirmed_by, ConfirmedBy::Oracle);
            let erased = plain(&found.evidence.operations);
            assert!(found.levels.iter().all(|level| oracle::holds(
                &FirstValues::new(),
                &erased,
                *level
            ) == Some(false)));
            names.insert(found.name);
        }
        // Asked for alone, a level is reached by another way.
        let (level, standing) =
            assessment.levels[usize::try_from(seed).unwrap() % Level::all().len()];
        match (
            check(&history, &asking(&[level]), &Budget::for_tests()).verdict,
            standing,
        ) {
            (Verdict::Linearizable(_), Standing::Holds)
            | (Verdict::Illegal(_), Standing::Violated) => {}
            other => panic!("{level}: {other:?}, {}", shown()),
        }
        edges.extend(assessment.broken_at);
    }
    assert!(
        edges.len() >= 14 && names.len() >= 18,
        "too tame: {edges:?} {names:?}"
    );
}

/// In a long history, the levels are tried on the transactions around the first violation.
#[test]
fn unrelated_transactions_before_a_short_history_change_no_level() {
    let mut unrelated = HEADER.to_owned();
    for value in 0..600 {
        let write = format!(r#"[["w","unrelated",{value}]]"#);
        unrelated += &(line(99, "invoke", &write) + &line(99, "ok", &write));
    }
    let unrelated = read(unrelated.as_bytes(), &ReadOptions::default()).unwrap();

    for seed in history_seeds(20, 10 * Level::all().len() as u64) {
        let mut recording = tiny::recording(seed);
        let [short, long] = [&[][..], &unrelated.events].map(|before| {
            recording.events.splice(..0, before.iter().cloned());
            for (index, event) in (0..).zip(&mut recording.events) {
                event.index = index;
                event.time = None;
            }
            survey(&Transactions::of_recording(&recording).unwrap())
        });
        assert_eq!(short.levels, long.levels, "seed {seed}");
        assert_eq!(
            short.contradictions.is_empty(),
            long.contradictions.is_empty()
        );
    }
}

#[cfg(slow_tests)]
#[test]
fn the_scanner_reads_what_the_general_readers_do() {
    let all = |history: &Transactions| {
        history
            .numbers()
            .map(|at| history.transaction(at))
            .collect::<Vec<_>>()
    };
    let long = Workload {
        unknown: 0.02,
        writes: 50,
        ..Workload::lists(3_000)
    };
    let long = std::io::read_to_string(long.history(1)).unwrap();
    let tiny = (0..300)
        .filter(|seed| seed % 6 != 5)
        .map(tiny::recording)
        .flat_map(|recording| {
            let edn = text(&recording, Format::Edn);
            let edn = edn[edn.find("\n{").unwrap() + 1..].to_owned();
            let unusual = edn.replace(":process", ":shard {:a 1} :process");
            [text(&recording, Format::JsonLines), edn, unusual]
        });
    for text in tiny.chain([long]) {
        let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        let expected = Transactions::of_recording(&recording).unwrap();
        assert_eq!(all(&scanned(text.as_bytes(), 3)), all(&expected), "{text}");
    }
}

#[test]
fn a_follower_never_contradicts_the_full_check() {
    let mut decided = 0;
    let seeds = history_seeds(200, 4);
    for seed in seeds.clone() {
        let recording = tiny::recording(seed);
        let text = text(&recording, Format::JsonLines);
        let (recorded, _) = recording.history(Model::Txn).unwrap();
        let transactions = plain(&recorded);
        let other = Level::all()[usize::try_from(seed).unwrap() % Level::all().len()];
        for (level, lag) in [
            (Level::StrictSerializable, 0),
            (Level::StrictSerializable, 3),
            (other, 4),
        ] {
            let holds = match followed(text.as_bytes(), Follower::new(level).keeping(lag)).verdict {
                StreamVerdict::Undecided(_) => continue,
                verdict => verdict == StreamVerdict::Linearizable,
            };
            assert_eq!(
                oracle::holds(&FirstValues::new(), &transactions, level),
                Some(holds),
                "{level} {lag}\n{text}"
            );
            decided += 1;
        }
    }
    assert!(decided > 2 * seeds.count(), "{decided}");
}

/// A transaction of unknown outcome turns out to have come before one that has left the window.
#[test]
fn a_follower_does_not_blame_the_order_that_it_guessed() {
    let whole = |micros: &str| line(9, "invoke", micros) + &line(9, "ok", micros);
    let lost = |by, micros: &str| line(by, "invoke", micros) + &line(by, "info", micros);
    let lists = lost(0, r#"[["append","x",1]]"#) + &whole(r#"[["append","x",2]]"#);
    let registers = lost(
        0,
        r#"[["r","x",null],["w","x",1],["r","y",null],["w","y",1]]"#,
    ) + &lost(1, r#"[["r","x",null],["w","x",2]]"#)
        + &whole(r#"[["r","x",2]]"#);
    for (start, read) in [
        (lists, r#"[["r","x",[1,2]]]"#),
        (registers, r#"[["r","x",2],["r","y",1]]"#),
    ] {
        let pause = whole(r#"[["r","z",null]]"#).repeat(5);
        let text = HEADER.to_owned() + &start + &pause + &whole(read);
        let follower = Follower::new(Level::StrictSerializable).keeping(0);
        let Followed { verdict, window } = followed(text.as_bytes(), follower);
        // The follower must have held transactions, and not have given up at once.
        assert!(window > 0);
        assert!(!matches!(verdict, StreamVerdict::Illegal(_)), "{text}");
    }
}

#[test]
fn long_histories_keep_the_level_of_their_database() {
    let registers = [0.0, 0.5, 1.0].map(|blind| Workload::registers(3_000, blind));
    for workload in registers.into_iter().chain([Workload::lists(3_000)]) {
        let judge = |skews_from| {
            survey(&scanned(
                Workload {
                    skews_from,
                    unknown: 0.01,
                    ..workload
                }
                .history(3),
                1,
            ))
        };
        assert_eq!(judge(u64::MAX).strongest, [Level::StrictSerializable]);
        let skewed = judge(0);
        assert_eq!(skewed.strongest, [Level::StrongSnapshotIsolation]);
        assert_eq!(skewed.broken_at, [Level::RepeatableRead]);
        let found = &skewed.contradictions[0];
        assert_eq!(found.name, "write skew");
        assert!(workload.blind == Some(1.0) || found.evidence.operations.operations().len() <= 4);
    }
}

#[test]
fn blind_writes_without_real_time_are_ordered_whatever_the_order_of_the_lines() {
    let workload = Workload {
        unknown: 0.05,
        ..Workload::registers(4_000, 1.0)
    };
    let text = std::io::read_to_string(workload.history(5)).unwrap();
    let untimed = text
        .lines()
        .filter_map(|line| line.split_once(r#""process":"#));
    let mut lines: Vec<&str> = untimed.map(|(_, rest)| rest).collect();
    let mut header = Header::default();
    header.set("real-time", false.into());
    let question = Question::new(&header, &[Level::Serializable]).unwrap();
    let budget = Budget {
        steps: 1_000_000,
        ..Budget::for_tests()
    };
    for _ in ["in the order of time", "grouped by process"] {
        let events = lines.iter().map(|line| format!("{{\"process\":{line}\n"));
        let text = HEADER.to_owned() + &String::from_iter(events);
        let verdict = check(&scanned(text.as_bytes(), 1), &question, &budget).verdict;
        assert!(matches!(verdict, Verdict::Linearizable(_)), "{verdict:?}");
        lines.sort_by_key(|line| line.split(',').next());
    }
}

#[test]
fn a_search_beyond_its_budget_is_undecided() {
    let history = scanned(Workload::registers(2_000, 1.0).history(4), 1);
    let budgets = [
        (
            Budget {
                steps: 3_000,
                ..Budget::for_tests()
            },
            Reason::Steps,
        ),
        (
            Budget {
                bytes: 1_000,
                ..Budget::for_tests()
            },
            Reason::Bytes,
        ),
    ];
    for (budget, reason) in budgets {
        let verdict = check(&history, &asking(&[Level::Serializable]), &budget).verdict;
        assert!(matches!(verdict, Verdict::Undecided(why) if why.reason == reason));
    }
}

#[test]
fn the_entry_point_for_objects_judges_strict_serializability() {
    for seed in 0..50 {
        let (history, _) = tiny::recording(seed).history(Model::Txn).unwrap();
        let verdict = check_recorded(Model::Txn, None, &history, &Budget::for_tests()).verdict;
        let holds = oracle::holds(
            &FirstValues::new(),
            &plain(&history),
            Level::StrictSerializable,
        )
        .unwrap();
        assert_eq!(matches!(verdict, Verdict::Linearizable(_)), holds);
        assert_eq!(matches!(verdict, Verdict::Illegal(_)), !holds);
    }
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn a_follower_keeps_a_window_and_finds_a_late_violation() {
        for workload in [Workload::lists(12_000), Workload::registers(12_000, 0.0)] {
            let follow =
                |workload: Workload, level| followed(workload.history(2), Follower::new(level));
            let Followed { verdict, window } = follow(
                Workload {
                    unknown: 0.01,
                    ..workload
                },
                Level::StrictSerializable,
            );
            assert_eq!(verdict, StreamVerdict::Linearizable);
            assert!(window < 5_000, "{window}");
            let skewed = Workload {
                skews_from: 9_000,
                ..workload
            };
            let StreamVerdict::Illegal(found) = follow(skewed, Level::Serializable).verdict else {
                panic!("write skew is not serializable");
            };
            assert!((17_900..20_000).contains(&found.event.index), "{found:?}");
            let Followed { verdict, window } = follow(skewed, Level::StrongSnapshotIsolation);
            assert!(matches!(verdict, StreamVerdict::Undecided(_)) && window < 5_000);
        }
    }
}
