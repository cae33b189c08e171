//! The formulas and the verifiers of bundled objects against their models.

use prerequisites::history_seeds;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::{
    Answer as RecordedAnswer, Call, CompactHistory, Function, History, Model as Kind, Operation,
    Origin, Outcome, RecordedHistory, Value,
};

use crate::objects::counter::model::Counter;
use crate::objects::mutex::model::Mutex;
use crate::objects::object::Object;
use crate::objects::object::rows::{AsFormulas, KeyRows, OnRows};
use crate::objects::queue::model::Queue;
use crate::objects::register::model::Cell;
use crate::objects::set::model::Set;
use crate::search::lazy::arithmetic::States;
use crate::search::lazy::{MOST_STALLED_STEPS, with_patience};
use crate::search::{Limits, Prunings, SearchAnswer, search};
use crate::spec::budget::Budget;
use crate::spec::decode::{decode_key, decode_one, verify_recorded_witness};
use crate::spec::verdict::{PartitionWitness, Reason, Witness};

/// Draws a call and an answer, which need not fit the state.
type Draw = fn(&mut ChaCha8Rng) -> (Function, Option<Value>, RecordedAnswer);

fn saw(value: Value) -> RecordedAnswer {
    RecordedAnswer {
        value: Some(value),
        ..RecordedAnswer::default()
    }
}

fn maybe_with_result(result: Value, rng: &mut ChaCha8Rng) -> RecordedAnswer {
    RecordedAnswer {
        result: rng.random_bool(0.8).then_some(result),
        ..RecordedAnswer::default()
    }
}

/// Draws a sequential run with a wrong answer or two, and widens each operation to an interval.
fn history<B: Object>(object: &B, draw: Draw, rng: &mut ChaCha8Rng) -> RecordedHistory {
    let count = rng.random_range(2..20);
    let width = rng.random_range(1..6);
    let unknown = [0.0, 0.0, 0.15][rng.random_range(0..3)];
    let mut state = object.init();
    let mut operations = Vec::new();
    for moment in (8..).step_by(2).take(count) {
        let may_lie = rng.random_range(0..count) < 2;
        operations.push(loop {
            let (f, value, told) = draw(rng);
            let mut op = Operation {
                process: rng.random_range(0..3),
                input: Call {
                    f,
                    key: None,
                    value,
                },
                outcome: Outcome::Completed(told),
                called: moment - rng.random_range(0..width),
                returned: Some(moment + rng.random_range(1..=width)),
                after: None,
                call: Origin::default(),
                end: None,
            };
            let (input, seen) = decode_one::<B>(&op).unwrap();
            if object.advance(&mut state, &input, seen.as_ref()) || may_lie {
                if rng.random_bool(unknown) {
                    op.outcome = Outcome::Unknown;
                    op.returned = None;
                }
                break op;
            }
        });
    }
    operations.sort_by_key(|op| op.called);
    (0..)
        .zip(&mut operations)
        .for_each(|(index, op)| op.call.index = index);
    History::from_operations(operations)
}

/// Refutations are confirmed by trying every order. Orders, and damaged copies of them, are
/// replayed on rows and by the verifier of witnesses.
fn agrees<B: Object + AsFormulas>(kind: Kind, object: &B, draw: Draw) {
    let budget = &Budget::for_tests();
    let limits = Limits {
        steps: u64::MAX,
        bytes: budget.bytes,
        budget,
    };
    let mut legal = 0;
    let mut illegal = 0;
    for seed in history_seeds(800, 4) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let recorded = history(object, draw, rng);
        let columns = CompactHistory::of(kind, &recorded);
        let numbers: Vec<u32> = (0..).take(columns.len()).collect();
        let key = KeyRows {
            history: &columns,
            numbers: &numbers,
        };
        let is_witness = |order: &[u32]| {
            let order = order.iter().copied().map(u64::from).collect();
            let partitions = vec![PartitionWitness { key: None, order }];
            verify_recorded_witness(object, &recorded, &Witness { partitions }).is_ok()
        };
        let (arithmetic, rows) = object.formulas(key).unwrap();
        let patience = [1, 1, MOST_STALLED_STEPS][rng.random_range(0..3)];
        match with_patience(arithmetic, &rows, limits, patience, 1)
            .unwrap()
            .answer
        {
            SearchAnswer::Order(mut order) => {
                assert!(
                    is_witness(&order) || arithmetic.states == States::Hashes,
                    "{seed}"
                );
                legal += usize::from(is_witness(&order));
                for _ in 0..3 {
                    assert_eq!(
                        object.replay(key, &order).is_ok(),
                        is_witness(&order),
                        "{seed}"
                    );
                    let at = rng.random_range(0..=order.len());
                    match rng.random_range(0..4) {
                        0 => order.truncate(at),
                        1 => order.insert(at, numbers[at % numbers.len()]),
                        _ => order[at.saturating_sub(3)..at].shuffle(rng),
                    }
                }
            }
            SearchAnswer::NoOrder => {
                let ops = decode_key::<B>(recorded.operations());
                assert_eq!(
                    search(object, &ops, Prunings::NONE, limits).answer,
                    SearchAnswer::NoOrder,
                    "{seed}"
                );
                illegal += 1;
            }
            SearchAnswer::GaveUp(_) => {}
        }
    }
    assert!(
        legal * 10 > illegal && illegal * 10 > legal,
        "{legal}, {illegal}"
    );
}

fn cell_call(rng: &mut ChaCha8Rng) -> (Function, Option<Value>, RecordedAnswer) {
    let [value, other, actual] = [(); 3].map(|()| match rng.random_range(0..4) {
        0 => Value::Null,
        number => Value::Int(number),
    });
    let truth = rng.random_bool(0.5);
    match rng.random_range(0..12) {
        0..2 => (Function::Write, Some(value), RecordedAnswer::default()),
        2 => (Function::Remove, None, maybe_with_result(truth.into(), rng)),
        3 => (
            Function::Contains,
            None,
            maybe_with_result(truth.into(), rng),
        ),
        4..7 => {
            let actual = (!truth && actual != value && rng.random_bool(0.5)).then_some(actual);
            let told = RecordedAnswer {
                swapped: Some(truth),
                actual,
                ..RecordedAnswer::default()
            };
            (Function::Cas, Some(Value::list([value, other])), told)
        }
        _ => (Function::Read, None, saw(value)),
    }
}

#[test]
fn cells_agree_with_their_model() {
    agrees(Kind::Kv, &Cell::new(Value::Int(1)), cell_call);
}

#[test]
fn texts_agree_with_their_model() {
    agrees(Kind::Kv, &Cell::new(Value::Null), |rng| {
        let [value, other] = [(); 2].map(|()| ["", "a", "seven.."][rng.random_range(0..3)]);
        match rng.random_range(0..8) {
            0 => (
                Function::Write,
                Some(value.into()),
                RecordedAnswer::default(),
            ),
            1 => (
                Function::Append,
                Some(value.into()),
                RecordedAnswer::default(),
            ),
            2 => (Function::Read, None, saw(Value::Null)),
            _ => (
                Function::Read,
                None,
                saw(Value::str(&[value, other].concat())),
            ),
        }
    });
}

#[test]
fn counters_agree_with_their_model() {
    agrees(Kind::Counter, &Counter::new(-1), |rng| {
        let [amount, sum] = [2, 4].map(|most| Value::Int(rng.random_range(-most..=most)));
        match rng.random_range(0..3) {
            0 => (Function::Add, Some(amount), maybe_with_result(sum, rng)),
            _ => (Function::Read, None, saw(sum)),
        }
    });
}

#[test]
fn mutexes_agree_with_their_model() {
    agrees(Kind::Mutex, &Mutex, |rng| match rng.random_range(0..5) {
        0 => (
            Function::Acquire,
            None,
            maybe_with_result(Value::Int(rng.random_range(0..6)), rng),
        ),
        1 => (
            Function::Acquire,
            None,
            maybe_with_result(rng.random_bool(0.5).into(), rng),
        ),
        _ => (Function::Release, None, RecordedAnswer::default()),
    });
}

/// Compares a search that may give up with trying every order. Of the legal histories that it
/// covers, it has to decide 99 in 100.
fn is_sound<B: Object>(
    object: &B,
    draw: Draw,
    attempt: impl Fn(&RecordedHistory, Limits<'_>) -> Option<SearchAnswer>,
) {
    let budget = &Budget::for_tests();
    let limits = Limits {
        steps: u64::MAX,
        bytes: budget.bytes,
        budget,
    };
    let mut ordered = 0;
    let mut refuted = 0;
    let mut missed = 0;
    for seed in history_seeds(800, 4) {
        let recorded = history(object, draw, &mut ChaCha8Rng::seed_from_u64(seed));
        let ops = decode_key::<B>(recorded.operations());
        let is_legal =
            || search(object, &ops, Prunings::NONE, limits).answer != SearchAnswer::NoOrder;
        match attempt(&recorded, limits) {
            Some(SearchAnswer::Order(order)) => {
                let order = order.into_iter().map(u64::from).collect();
                let partitions = vec![PartitionWitness { key: None, order }];
                let replayed = verify_recorded_witness(object, &recorded, &Witness { partitions });
                assert_eq!(replayed, Ok(()), "{seed}");
                ordered += 1;
            }
            Some(SearchAnswer::NoOrder) => {
                assert!(!is_legal(), "{seed}");
                refuted += 1;
            }
            Some(SearchAnswer::GaveUp(reason)) => {
                assert_eq!(reason, Reason::Steps, "{seed}");
                missed += usize::from(is_legal());
            }
            None => {}
        }
    }
    assert!(
        refuted * 50 > ordered && missed * 100 < ordered,
        "{ordered}, {refuted}, {missed}"
    );
}

fn on_rows(
    kind: Kind,
    object: &dyn OnRows,
    recorded: &RecordedHistory,
    limits: Limits<'_>,
) -> Option<SearchAnswer> {
    let history = &CompactHistory::of(kind, recorded);
    let numbers: &Vec<u32> = &(0..).take(history.len()).collect();
    let (found, _) = object.search(KeyRows { history, numbers }, limits)?;
    Some(found.answer)
}

#[test]
fn the_bridged_search_agrees_with_the_model_of_cells() {
    let cell = Cell::new(Value::Int(1));
    is_sound(&cell, cell_call, |recorded, limits| {
        let ops = decode_key::<Cell>(recorded.operations());
        let (found, _) = Cell::hints().search(&cell, &ops, limits).unwrap();
        Some(found.answer)
    });
}

#[test]
fn the_rows_of_sets_agree_with_their_model() {
    let set = Set::new([Value::Int(1)]);
    let draw: Draw = |rng| {
        let f =
            [Function::Add, Function::Remove, Function::Contains][rng.random_range(0..3)].clone();
        let element = Value::Int(rng.random_range(0..3));
        (
            f,
            Some(element),
            maybe_with_result(rng.random_bool(0.5).into(), rng),
        )
    };
    is_sound(&set, draw, |recorded, limits| {
        on_rows(Kind::Set, &set, recorded, limits)
    });
}

#[test]
fn the_rows_of_queues_agree_with_their_model() {
    let queue = Queue::default();
    let draw: Draw = |rng| {
        let value = Value::Int(rng.random_range(0..30));
        match rng.random_range(0..30) {
            0 => (Function::Enqueue, Some(value), RecordedAnswer::default()),
            1 => (Function::Dequeue, None, saw(Value::Null)),
            _ => (Function::Dequeue, None, saw(value)),
        }
    };
    is_sound(&queue, draw, |recorded, limits| {
        on_rows(Kind::Queue, &queue, recorded, limits)
    });
}
