//! Compares the explanations of illegal logs, sets and counters with brute force. Loops find the
//! stale answers, and the oracle judges histories whose reads were invoked earlier or whose times
//! are forgotten.
//!
//! `TESTIMONY_CROSS_CHECK=N` sets how many histories; the default takes seconds.

use std::sync::OnceLock;

use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_checker::examination::{Answer, Counted, Delta, Doubt, Examination};
use testimony_checker::oracle;
use testimony_history::{
    Call, Event, Function, History, Kind, Model, Outcome, Process, RecordedHistory, Recording,
    Value,
};

fn count() -> u64 {
    prerequisites::histories(2_000)
}

fn small(rng: &mut impl Rng) -> Schedule {
    let faults = [Fault::Stale, Fault::Stale, Fault::Lost, Fault::Twice];
    let model = [Model::Log, Model::Log, Model::Set, Model::Counter][rng.random_range(0..4)];
    let started = match model {
        Model::Counter => Value::Int(3),
        _ => Value::list([Value::Int(100), Value::Int(101)]),
    };
    Schedule {
        processes: rng.random_range(1..=4),
        operations: rng.random_range(1..=10),
        keys: 1,
        values: [0, 0, 0, 4][rng.random_range(0..4)],
        unknown: [0.0, 0.05, 0.2][rng.random_range(0..3)],
        failed: [0.0, 0.1][rng.random_range(0..2)],
        tie: [0.0, 0.0, 0.3, 0.8][rng.random_range(0..4)],
        fault: Some((faults[rng.random_range(0..4)], 0.3)),
        haste: [0.3, 0.6, 0.9][rng.random_range(0..3)],
        actual: true,
        initial: [Value::Null, Value::Null, started][rng.random_range(0..3)].clone(),
        ..Schedule::of(model)
    }
}

/// Calls `test` with random histories and what is said of each.
fn for_each(share: u64, mut test: impl FnMut(&Schedule, &RecordedHistory, &Examination, &str)) {
    // Several tests look at the same histories, and examining takes most of their time.
    static SAID: [OnceLock<Examination>; 6_000] = [const { OnceLock::new() }; 6_000];
    for seed in 0..count() / share {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let schedule = small(&mut rng);
        let (mut history, _) = simulate(&schedule, &mut rng);
        if rng.random_bool(0.5) {
            history = tampered(&history, &mut rng);
        }
        let initial = Some(&schedule.initial);
        let ask = || examined(schedule.model, initial, &history).expect("it is covered");
        let said = usize::try_from(seed).ok().and_then(|seed| SAID.get(seed));
        let said = said.map_or_else(ask, |cached| cached.get_or_init(ask).clone());
        let lines: Vec<String> = history.operations().iter().map(told).collect();
        let context = format!("seed {seed}: {schedule:?}\n{}\n{said:#?}", lines.join("\n"));
        test(&schedule, &history, &said, &context);
    }
}

/// The history with elements missing from lists, or in another order.
fn tampered(history: &RecordedHistory, rng: &mut impl Rng) -> RecordedHistory {
    let mut operations = history.operations().to_vec();
    for operation in &mut operations {
        let Outcome::Completed(answer) = &mut operation.outcome else {
            continue;
        };
        let Some(Value::List(list)) = &answer.value else {
            continue;
        };
        let mut elements = list.to_vec();
        if elements.len() > 1 && rng.random_bool(0.5) {
            let [a, b] = [0; 2].map(|_| rng.random_range(0..elements.len()));
            elements.swap(a, b);
        }
        if !elements.is_empty() && rng.random_bool(0.5) {
            elements.remove(rng.random_range(0..elements.len()));
        }
        answer.value = Some(Value::list(elements));
    }
    History::from_operations(operations)
}

fn told(op: &updates::Op) -> String {
    let (called, ended) = updates::span(op);
    let answer = match &op.outcome {
        Outcome::Completed(answer) => format!("{:?} {:?}", answer.value, answer.result),
        other => format!("{other:?}"),
    };
    let Call { f, value, .. } = &op.input;
    let index = op.call.index;
    format!(
        "{index}: p{} {called}..{ended:?} {f} {value:?} -> {answer}",
        op.process
    )
}

/// Whether the history removes and subtracts nothing, and adds each value only once.
fn only_grows(history: &RecordedHistory, initial: &Value) -> bool {
    let mut values = Vec::new();
    for operation in history.operations() {
        match (&operation.input.f, &operation.input.value) {
            (Function::Remove, _) => return false,
            (Function::Add, Some(Value::Int(amount))) if *amount < 1 => return false,
            (Function::Add | Function::Append, Some(value)) => values.push(value.clone()),
            _ => {}
        }
    }
    if let Value::List(elements) = initial {
        values.extend(elements.iter().cloned());
    }
    let all = values.len();
    values.sort();
    values.dedup();
    values.len() == all
}

#[cfg(slow_tests)]
#[test]
fn stale_answers_are_those_that_loops_find() {
    let mut compared = 0;
    for_each(1, |schedule, history, said, context| {
        let counter = schedule.model == Model::Counter;
        let values = only_grows(history, &schedule.initial);
        let amounts = history.operations().iter().all(
            |operation| !matches!(operation.input.value, Some(Value::Int(amount)) if amount < 1),
        );
        if said.answers.unexplained > 0 || (counter && !amounts) || (!counter && !values) {
            return;
        }
        let found = said.staleness.reads.iter();
        let mut found: Vec<StaleAnswer> = found
            .map(|read| StaleAnswer {
                operation: read.operation,
                lag: read.lag,
                missing: read.versions,
            })
            .collect();
        found.sort_unstable();
        let mut truth = stale(schedule.model, &schedule.initial, history);
        if counter {
            // A sum gives only a lower bound of the adds that it lacks.
            for (found, truth) in found.iter().zip(&mut truth) {
                assert!(found.missing <= truth.missing, "{context}");
                truth.missing = found.missing;
            }
        }
        compared += u64::from(!found.is_empty());
        assert_eq!(found, truth, "{context}");
    });
    assert!(compared > count() / 50, "{compared}");
}

#[cfg(slow_tests)]
#[test]
fn a_stale_answer_or_a_delta_is_a_violation() {
    for_each(1, |schedule, history, said, context| {
        let stale = !said.staleness.reads.is_empty();
        assert!(stale || said.missing.elements == 0, "{context}");
        if stale || said.delta != Delta::AtLeast(0) {
            let truth = oracle::judge_recorded(schedule.model, Some(&schedule.initial), history);
            assert_eq!(truth, Ok(Some(false)), "{context}");
        }
    });
}

#[test]
fn no_delta_below_the_least_makes_the_history_linearizable() {
    for_each(2, |schedule, history, said, context| {
        let holds = |delta: u64, split: bool| {
            let moved = with_earlier_reads(schedule.model, history, delta, split);
            let judged = oracle::judge_recorded(schedule.model, Some(&schedule.initial), &moved);
            judged.expect("it can be read")
        };
        match said.delta {
            Delta::Never => assert_ne!(holds(u64::from(u32::MAX), false), Some(true), "{context}"),
            Delta::AtLeast(0) => {}
            Delta::AtLeast(delta) => assert_ne!(holds(delta - 1, true), Some(true), "{context}"),
            Delta::Least(_) => panic!("it is not known, {context}"),
        }
    });
}

#[cfg(slow_tests)]
#[test]
fn sequential_consistency_is_linearizability_without_times() {
    let mut known = [0, 0];
    let mut open = 0;
    for_each(1, |schedule, history, said, context| {
        let timeless = without_times(history);
        let truth = oracle::judge_recorded(schedule.model, Some(&schedule.initial), &timeless);
        match &said.guarantees.sequential_consistency {
            Answer::Holds { .. } => {
                known[0] += 1;
                assert_eq!(truth, Ok(Some(true)), "{context}");
            }
            Answer::Broken { .. } => {
                known[1] += 1;
                assert_eq!(truth, Ok(Some(false)), "{context}");
            }
            Answer::Unknown {
                why: Doubt::TooLong,
                ..
            } => open += 1,
            Answer::Unknown { why, .. } => {
                assert_eq!(*why, Doubt::NothingToTest, "{context}");
                assert_eq!(truth, Ok(Some(true)), "{context}");
            }
        }
    });
    assert!(known.iter().all(|&known| known > count() / 10), "{known:?}");
    assert!(open <= count() / 20, "{open} are open");
}

/// An event by hand: process, kind, function, value; a millisecond each.
fn recorded(model: Model, rows: &[(u64, Kind, Function, Value)]) -> RecordedHistory {
    let event = |(index, row): (u64, &(u64, Kind, Function, Value))| {
        let (process, kind, f, value) = row.clone();
        Event {
            index,
            time: Some(index * 1_000_000),
            value: (value != Value::Null).then_some(value),
            ..Event::new(Process::Client(process), kind, f)
        }
    };
    let events = (0..).zip(rows).map(event).collect();
    let recording = Recording::from_events(Default::default(), events);
    let (history, _) = recording.history(model).expect("it is well formed");
    history
}

fn list(elements: &[i64]) -> Value {
    Value::list(elements.iter().map(|&element| Value::Int(element)))
}

use Function::{Add, Append, Read, Remove};
use Kind::{Invoke, Ok as Done};

use crate::examination::examined;
use crate::simulated::{Fault, Schedule, simulate};
use crate::timeless::without_times;
use crate::updates;
use crate::updates::{StaleAnswer, stale, with_earlier_reads};

#[test]
fn a_read_that_misses_entries_says_how_many_and_for_how_long() {
    let said = examined(
        Model::Log,
        None,
        &recorded(
            Model::Log,
            &[
                (1, Invoke, Append, 7.into()),
                (1, Done, Append, Value::Null),
                (1, Invoke, Append, 8.into()),
                (1, Done, Append, Value::Null),
                (2, Invoke, Read, Value::Null),
                (2, Done, Read, list(&[])),
            ],
        ),
    )
    .unwrap();
    let [read] = &said.staleness.reads[..] else {
        panic!("{said:#?}")
    };
    assert_eq!(said.counted, Counted::Elements);
    assert_eq!((read.lag, read.versions), (3_000_000, 2));
    assert_eq!((read.operation, read.replaced_by), (4, 0));
    assert_eq!((said.missing.elements, said.missing.of), (2, 2));
    assert_eq!(said.delta, Delta::AtLeast(3_000_000));
    assert_eq!(
        said.guarantees.sequential_consistency,
        Answer::Holds { tested: 1 }
    );
}

/// The element 1 is added, removed and still read; then it is added again, and not read.
#[test]
fn what_is_removed_is_stale_if_it_is_seen_and_missing_if_it_came_back() {
    let rows = [
        (1, Invoke, Add, 1.into()),
        (1, Done, Add, Value::Null),
        (1, Invoke, Remove, 1.into()),
        (1, Done, Remove, Value::Null),
        (2, Invoke, Read, Value::Null),
        (2, Done, Read, list(&[1])),
        (1, Invoke, Add, 1.into()),
        (1, Done, Add, Value::Null),
        (2, Invoke, Read, Value::Null),
        (2, Done, Read, list(&[])),
    ];
    let said = examined(Model::Set, None, &recorded(Model::Set, &rows)).unwrap();
    let reads = said.staleness.reads.iter();
    let reads = reads.map(|read| (read.operation, read.replaced_by, read.lag, read.versions));
    let reads: Vec<_> = reads.collect();
    assert_eq!(reads, [(4, 2, 1_000_000, 1), (8, 6, 1_000_000, 1)]);
    assert_eq!(said.answers.asked, 2);
    // A remove that found it absent may have got a wrong answer.
    let refused = recorded(
        Model::Set,
        &[
            (1, Invoke, Add, 1.into()),
            (1, Done, Add, Value::Null),
            (3, Invoke, Remove, 1.into()),
            (3, Done, Remove, Value::Null),
            (2, Invoke, Read, Value::Null),
            (2, Done, Read, list(&[])),
        ],
    );
    let told = |operation: &testimony_history::Operation<Call, testimony_history::Answer>| {
        let mut operation = operation.clone();
        if let (Remove, Outcome::Completed(answer)) = (&operation.input.f, &mut operation.outcome) {
            answer.result = Some(Value::Bool(false));
        }
        operation
    };
    let refused = refused.operations().iter().map(told).collect();
    let said = examined(Model::Set, None, &RecordedHistory::from_operations(refused)).unwrap();
    let stale: Vec<u64> = said
        .staleness
        .reads
        .iter()
        .map(|read| read.operation)
        .collect();
    assert_eq!(stale, [2], "the answer to the removal, and not the read");
    assert_eq!(said.missing.of, 0);
    // An operation that was invoked before the read ended may have come in between.
    let late = [&rows[..4], &[(3, Invoke, Add, 1.into())], &rows[4..6]].concat();
    let said = examined(Model::Set, None, &recorded(Model::Set, &late)).unwrap();
    assert_eq!(said.staleness.reads, []);
}

#[test]
fn a_log_whose_reads_disagree_on_the_order_breaks_monotonic_writes() {
    let said = examined(
        Model::Log,
        None,
        &recorded(
            Model::Log,
            &[
                (1, Invoke, Append, 7.into()),
                (1, Done, Append, Value::Null),
                (1, Invoke, Append, 8.into()),
                (1, Done, Append, Value::Null),
                (2, Invoke, Read, Value::Null),
                (2, Done, Read, list(&[8, 7])),
            ],
        ),
    )
    .unwrap();
    let Answer::Broken { keys: 1, example } = &said.guarantees.monotonic_writes else {
        panic!("{said:#?}")
    };
    let indices: Vec<u64> = example.operations.iter().map(|op| op.call.index).collect();
    assert_eq!((indices, example.direct), (vec![0, 2, 4], false));
}

#[test]
fn a_counter_below_what_its_process_added_breaks_read_your_writes() {
    let said = examined(
        Model::Counter,
        None,
        &recorded(
            Model::Counter,
            &[
                (1, Invoke, Add, 1.into()),
                (1, Done, Add, Value::Null),
                (1, Invoke, Add, 1.into()),
                (1, Done, Add, Value::Null),
                (1, Invoke, Read, Value::Null),
                (1, Done, Read, 1.into()),
            ],
        ),
    )
    .unwrap();
    assert_eq!(said.counted, Counted::Adds);
    let Answer::Broken { keys: 1, example } = &said.guarantees.read_your_writes else {
        panic!("{said:#?}")
    };
    assert_eq!(example.operations.len(), 3);
    assert!(matches!(
        said.guarantees.monotonic_writes,
        Answer::Unknown {
            why: Doubt::NothingToTest,
            ..
        }
    ));
}
