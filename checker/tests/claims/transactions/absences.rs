//! First values, deletes, predicates over rows that change, and excerpts.

use std::collections::HashSet;

use prerequisites::history_seeds;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_checker::transactions::{Follower, check, oracle};
use testimony_checker::{Budget, ConfirmedBy, Reason, Standing, StreamVerdict, Verdict};
use testimony_history::{
    FirstValues, Format, Header, Kind, Level, Micro, Model, Precedence, ReadOptions, Recording,
    Transactions, Value, Verb, read, scan_transactions,
};

use super::database::Workload;
use super::reading::followed;
use super::{HEADER, asking, line, plain, survey, text, tiny};

/// The key of the only list.
const LIST: i64 = 9;

/// Up to six transactions on a few rows and a list, whose reads may be stale or dirty.
fn recording(seed: u64) -> Recording {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let keys = rng.random_range(1..=3_i64);
    let mut values = 2_i64..;
    let has_queries = seed % 2 == 1;
    let has_list = seed % 7 < 2;
    let mut first = FirstValues::new();
    if !seed.is_multiple_of(3) {
        for key in 0..keys {
            let value = rng.random_range(0..3_i64);
            if value < 2 {
                first.insert(key.into(), value.into());
            }
        }
    }
    first.extend((has_list && seed % 3 == 1).then(|| (LIST.into(), Value::list([1.into()]))));
    let mut micro = |rng: &mut ChaCha8Rng| {
        let key = rng.random_range(0..keys);
        let value = values.next().unwrap_or(0);
        let parity = Value::list(["mod".into(), 2.into(), (key % 2).into()]);
        match rng.random_range(0..if has_list { 12 } else { 10 }) {
            0 if has_queries => Micro::new(Verb::Select, true.into(), Value::Null),
            1 | 2 if has_queries => Micro::new(Verb::Select, parity, Value::Null),
            0..5 => Micro::new(Verb::Read, key.into(), Value::Null),
            5..8 => Micro::new(Verb::Write, key.into(), value.into()),
            8 | 9 => Micro::new(Verb::Delete, key.into(), Value::Null),
            10 => Micro::new(Verb::Append, LIST.into(), value.into()),
            _ => Micro::new(Verb::Read, LIST.into(), Value::Null),
        }
    };
    let mut all: Vec<Vec<Micro>> = (0..rng.random_range(3..=6))
        .map(|_| (0..rng.random_range(1..=3)).map(|_| micro(rng)).collect())
        .collect();
    let kind = |_| {
        *[Kind::Fail, Kind::Info]
            .get(rng.random_range(0..12))
            .unwrap_or(&Kind::Ok)
    };
    let kinds: Vec<Kind> = all.iter().map(kind).collect();
    execute(&mut all, &kinds, &first, rng);
    let mut header = Header {
        model: Some(Model::Txn),
        ..Header::default()
    };
    header.set_first_values(first);
    Recording::from_events(header, tiny::events(&all, &kinds, rng))
}

fn execute(all: &mut [Vec<Micro>], kinds: &[Kind], first: &FirstValues, rng: &mut ChaCha8Rng) {
    let apply = |state: &mut FirstValues, write: &Micro| {
        let value = match (write.verb, state.get(&write.key)) {
            (Verb::Append, Some(Value::List(old))) => {
                Value::list(old.iter().chain([&write.value]).cloned())
            }
            (Verb::Append, _) => Value::list([write.value.clone()]),
            _ => write.value.clone(),
        };
        state.insert(write.key.clone(), value);
    };
    let [stale, shifting, wild] = [0.7, 0.4, 0.2].map(|chance| rng.random_bool(chance));
    let mut order: Vec<usize> = (0..all.len()).collect();
    if rng.random_bool(0.3) {
        order.shuffle(rng);
    }
    let mut states = vec![first.clone()];
    for at in order {
        let last = states.len() - 1;
        let mut snapshot = if stale {
            rng.random_range(0..=last)
        } else {
            last
        };
        for place in 0..all[at].len() {
            if shifting && rng.random_bool(0.5) {
                snapshot = rng.random_range(0..=last);
            }
            let mut state = states[snapshot].clone();
            let own = all[at][..place].iter().filter(|micro| !micro.verb.reads());
            own.for_each(|write| apply(&mut state, write));
            state.retain(|_, _| !wild || rng.random_bool(0.8));
            let micro = &mut all[at][place];
            if micro.verb == Verb::Select {
                state.retain(|key, value| *key != LIST.into() && micro.selects(key, value));
                *micro = micro.with_rows(state);
            } else if micro.verb == Verb::Read {
                micro.value = state.remove(&micro.key).unwrap_or_default();
            }
        }
        if kinds[at] == Kind::Ok || ((kinds[at] == Kind::Info || wild) && rng.random_bool(0.6)) {
            let mut state = states[last].clone();
            let writes = all[at].iter().filter(|micro| !micro.verb.reads());
            writes.for_each(|write| apply(&mut state, write));
            states.push(state);
        }
    }
}

#[test]
fn every_level_agrees_with_brute_force_on_absent_keys() {
    let mut open = 0;
    let mut deferred = 0;
    let mut names = HashSet::new();
    for seed in history_seeds(120, Level::all().len() as u64) {
        let recording = recording(seed);
        let shown = || format!("seed {seed}\n{}", text(&recording, Format::JsonLines));
        let first = recording.header.first_values().unwrap();
        let (recorded, _) = recording.history(Model::Txn).unwrap();
        let transactions = plain(&recorded);
        let history = Transactions::of_recording(&recording).unwrap();
        let assessment = survey(&history);
        assert_eq!(assessment.levels.len(), Level::all().len(), "{}", shown());
        for &(level, standing) in &assessment.levels {
            let holds = oracle::holds(&first, &transactions, level).unwrap();
            let expected = [Standing::Violated, Standing::Holds][usize::from(holds)];
            assert_eq!(standing, expected, "{level}, {}", shown());
        }
        if history.has_predicates() {
            let short = history.deferring_rows(true);
            assert_eq!(survey(&short).levels, assessment.levels, "{}", shown());
            deferred += usize::from(short.deferred_rows() > 0);
        }
        // Asked for alone, a level is not settled by a stronger one of another rule.
        let (level, standing) =
            assessment.levels[usize::try_from(seed).unwrap() % Level::all().len()];
        match (
            check(&history, &asking(&[level]), &Budget::for_tests()).verdict,
            standing,
        ) {
            (Verdict::Linearizable(_), Standing::Holds)
            | (Verdict::Illegal(_), Standing::Violated) => {}
            (Verdict::Undecided(why), Standing::Violated)
                if matches!(why.reason, Reason::Reading(_)) =>
            {
                assert!(shown().contains("delete") && !level.implies(Level::RepeatableRead));
            }
            other => panic!("{level}: {other:?}, {}", shown()),
        }
        for found in &assessment.contradictions {
            assert_eq!(found.evidence.confirmed_by, ConfirmedBy::Oracle);
            names.insert(found.name);
            // Only sessions and real time let erasing drop a cause of what it keeps.
            let is_free = found.levels[0].precedence() == Precedence::Free;
            let erased = plain(&found.evidence.operations);
            if !is_free {
                continue;
            }
            for &level in &assessment.strongest {
                let holds = oracle::holds(&found.first_values, &erased, level);
                assert_eq!(holds, Some(true), "erasing broke {level}, {}", shown());
            }
        }
        open += usize::from(history.has_open_reads());
    }
    assert!(open >= 40 && names.len() >= 8, "too tame: {open} {names:?}");
    assert!(deferred >= 20, "too tame: {deferred}");
}

#[test]
fn the_scanner_reads_first_values_deletes_and_excerpts_as_the_general_reader_does() {
    let told = |history: &Transactions| {
        let all = Vec::from_iter(history.numbers().map(|number| history.transaction(number)));
        let absences = history.absences().iter().map(|absence| {
            let causes = Vec::from_iter(history.causes(absence).map(|cause| history.writer(cause)));
            (absence.transaction, absence.place, causes)
        });
        let first = history.first_values().clone();
        (all, Vec::from_iter(absences), first, history.stand_ins())
    };
    let mut scanned = 0;
    let mut completed = 0;
    let seeds = history_seeds(200, 1);
    for seed in seeds.clone() {
        let mut recording = recording(2 * seed);
        if seed % 4 == 3 {
            recording.header.extra.truncate(usize::from(seed % 8 == 3));
            recording.header.set("excerpt", true.into());
        }
        let text = text(&recording, Format::JsonLines);
        let text = match seed % 5 {
            0 => text.replace(r#"["delete",0,null]"#, r#"["delete",0]"#),
            1 => text.replace(r#"["delete","#, r#"["w","#),
            _ => text,
        };
        let options = ReadOptions::default();
        let Some(columns) = scan_transactions(&mut text.as_bytes(), &options) else {
            continue;
        };
        let history = columns.transactions.unwrap();
        let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        let expected = Transactions::of_recording(&recording).unwrap();
        assert_eq!(told(&history), told(&expected), "{text}");
        scanned += 1;
        completed += usize::from(history.stand_ins() > 0);
    }
    let is_bold = 2 * scanned > seeds.count() && completed >= 3;
    assert!(is_bold, "too tame: {scanned} {completed}");
}

/// One client updates 300 rows, and reads by a predicate that each of them matched at first.
#[test]
fn queries_of_a_large_table_are_verified_without_a_step_for_each_row() {
    let verdict = |forgets: bool| {
        let first = FirstValues::from_iter((0..300_i64).map(|key| (key.into(), 0.into())));
        let update = |key: i64| vec![Micro::new(Verb::Write, key.into(), 1.into())];
        let query = Micro::new(
            Verb::Select,
            Value::list(["=".into(), 0.into()]),
            Value::Null,
        );
        let found = |is_last: bool| (!is_last || !forgets).then(|| (0.into(), 0.into()));
        let queries = (0..50).map(|number| vec![query.with_rows(found(number == 49))]);
        let lines = (1..300).map(update).chain(queries).map(|micros| {
            line(0, "invoke", &Micro::encode_call(&micros).to_string())
                + &line(0, "ok", &Micro::encode(&micros).to_string())
        });
        let text = HEADER.to_owned() + &String::from_iter(lines);
        let mut recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        recording.header.set_first_values(first);
        let history = Transactions::of_recording(&recording).unwrap();
        assert!(history.all_steps().len() < 400 && history.deferred_rows() > 14_000);
        let question = asking(&[Level::StrictSerializable]);
        check(&history, &question, &Budget::for_tests()).verdict
    };
    assert!(matches!(verdict(false), Verdict::Linearizable(_)));
    assert!(matches!(verdict(true), Verdict::Illegal(_)));
}

#[test]
fn a_delete_of_nothing_need_not_conflict_under_snapshot_isolation() {
    let verdict = |delete: &str, levels: &[Level]| {
        let text = format!(
            "{{:process 0 :type :ok :value [[:r :a nil] [:w :b 1] {delete}]}}
             {{:process 1 :type :ok :value [[:r :b nil] [:w :a 1] [:insert :x 1]]}}"
        );
        let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        let history = Transactions::of_recording(&recording).unwrap();
        check(&history, &asking(levels), &Budget::for_tests()).verdict
    };
    let levels = [Level::SnapshotIsolation, Level::Serializable];
    let doubted = verdict("[:delete :x]", &levels[..1]);
    assert!(matches!(doubted, Verdict::Undecided(why) if matches!(why.reason, Reason::Reading(_))));
    assert!(matches!(
        verdict("[:delete :x]", &levels),
        Verdict::Illegal(_)
    ));
    assert!(matches!(
        verdict("[:w :x nil]", &levels[..1]),
        Verdict::Illegal(_)
    ));
}

#[test]
fn an_excerpt_keeps_every_level_of_its_history() {
    let mut completed = 0;
    let mut broken = 0;
    for seed in history_seeds(120, 4) {
        let whole =
            [recording, tiny::recording][usize::from(seed % 4 < 2)](seed / 4 * 3 + seed % 2);
        let strongest = survey(&Transactions::of_recording(&whole).unwrap()).strongest;
        let cut = 1 + usize::try_from(seed).unwrap() % 3;
        let mut part = whole.events;
        part.drain(..cut);
        let header = Header {
            extra: Vec::new(),
            ..whole.header
        };
        let text = text(&Recording::from_events(header, part), Format::JsonLines);
        let told = ReadOptions {
            is_excerpt: true,
            ..ReadOptions::default()
        };
        let part = read(text.as_bytes(), &told).unwrap();
        let history = Transactions::of_recording(&part).unwrap();
        let levels = survey(&history).levels;
        // Read uncommitted does not judge a list whose reads disagree, and here they may agree.
        for level in strongest
            .iter()
            .filter(|level| level.implies(Level::ReadCommitted))
        {
            assert!(
                levels.contains(&(*level, Standing::Holds)),
                "{level}, seed {seed}\n{text}"
            );
        }
        completed += usize::from(history.transaction(0).call.line == 0);
        broken += usize::from(
            levels
                .iter()
                .any(|&(_, standing)| standing == Standing::Violated),
        );
    }
    assert!(
        completed >= 10 && broken >= 10,
        "too tame: {completed} {broken}"
    );
}

#[test]
fn a_follower_blames_no_read_whose_cause_has_left_its_window() {
    for seed in history_seeds(10, 1).map(|number| 3 * number) {
        let recording = recording(seed);
        let text = text(&recording, Format::JsonLines);
        let level = Level::StrictSerializable;
        let holds = match followed(text.as_bytes(), Follower::new(level).keeping(0)).verdict {
            StreamVerdict::Undecided(_) => continue,
            verdict => verdict == StreamVerdict::Linearizable,
        };
        let (recorded, _) = recording.history(Model::Txn).unwrap();
        let transactions = plain(&recorded);
        assert_eq!(
            oracle::holds(&FirstValues::new(), &transactions, level),
            Some(holds),
            "{text}"
        );
    }
}

#[test]
fn long_histories_with_deletes_keep_the_level_of_their_database() {
    for (skews_from, level) in [
        (u64::MAX, Level::StrictSerializable),
        (0, Level::StrongSnapshotIsolation),
    ] {
        let workload = Workload {
            skews_from,
            unknown: 0.01,
            deletes: 3,
            live_keys: 10,
            ..Workload::registers(600, 0.5)
        };
        let text = std::io::read_to_string(workload.history(5)).unwrap();
        let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        let history = Transactions::of_recording(&recording).unwrap();
        assert!(history.has_open_reads());
        assert_eq!(survey(&history).strongest, [level]);
    }
}
