//! Small histories at random, many of which are nearly legal.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use testimony_core::{
    Answer, Call, Function, Model as Kind, Operation, Origin, Outcome, RecordedHistory, Value,
};

/// The models for which random histories are drawn.
pub(crate) const KINDS: [Kind; 6] = [
    Kind::Kv,
    Kind::Queue,
    Kind::Mutex,
    Kind::Counter,
    Kind::Set,
    Kind::Log,
];

/// A random initial value: occasionally a list with one element.
pub(crate) fn initial(kind: Kind, rng: &mut ChaCha8Rng) -> Value {
    match (kind, rng.random_range(0..3)) {
        (Kind::Queue | Kind::Set | Kind::Log, 0) => Value::list([Value::from(1_i32)]),
        _ => Value::Null,
    }
}

/// A call and its answer.
type Exchange = (Function, Option<Value>, Answer);

fn small(rng: &mut ChaCha8Rng) -> Value {
    Value::from(rng.random_range(0..3_i32))
}

fn with_result(result: Value) -> Answer {
    Answer {
        result: Some(result),
        ..Answer::default()
    }
}

fn saw(value: Value) -> Answer {
    Answer {
        value: Some(value),
        ..Answer::default()
    }
}

/// A random boolean, or null in half of the cases.
fn maybe_bool(rng: &mut ChaCha8Rng) -> Value {
    match rng.random_range(0..4) {
        0 => Value::from(true),
        1 => Value::from(false),
        _ => Value::Null,
    }
}

/// A call and its answer, from a few values, so that many histories are nearly legal.
fn exchange(kind: Kind, rng: &mut ChaCha8Rng) -> Exchange {
    let first = rng.random_range(0..5) < 2;
    let number = rng.random_range(0..3) == 0;
    match (kind, first) {
        (Kind::Kv, _) => cell_exchange(rng),
        (Kind::Queue, true) => (Function::Enqueue, Some(small(rng)), Answer::default()),
        (Kind::Queue, false) if number => (Function::Dequeue, None, saw(Value::Null)),
        (Kind::Queue, false) => (Function::Dequeue, None, saw(small(rng))),
        (Kind::Mutex, true) => (Function::Release, None, Answer::default()),
        (Kind::Mutex, false) if number => (Function::Acquire, None, with_result(small(rng))),
        (Kind::Mutex, false) => (Function::Acquire, None, with_result(maybe_bool(rng))),
        (Kind::Counter, true) => (Function::Read, None, saw(small(rng))),
        (Kind::Counter, false) => {
            let amount = Value::from(rng.random_range(-1..3_i32));
            let result = if number { small(rng) } else { Value::Null };
            (Function::Add, Some(amount), with_result(result))
        }
        (_, true) => {
            let elements = (0..rng.random_range(0..3)).map(|_| small(rng));
            (Function::Read, None, saw(Value::list(elements)))
        }
        (Kind::Set, false) => set_exchange(rng),
        (_, false) if number => (Function::Read, Some(small(rng)), with_result(small(rng))),
        (_, false) if rng.random_range(0..3) == 0 => {
            (Function::Append, Some(small(rng)), with_result(small(rng)))
        }
        (_, false) => (Function::Append, Some(small(rng)), Answer::default()),
    }
}

fn cell_exchange(rng: &mut ChaCha8Rng) -> Exchange {
    let text = |rng: &mut ChaCha8Rng| Value::str(["a", "b", "ab", "ba"][rng.random_range(0..4)]);
    let pair = |rng: &mut ChaCha8Rng| Value::list([small(rng), small(rng)]);
    match rng.random_range(0..16) {
        14.. => {
            let amount = Value::from(rng.random_range(-1..3_i32));
            let sum = if rng.random_range(0..3) == 0 {
                Value::Null
            } else {
                small(rng)
            };
            (Function::Add, Some(amount), with_result(sum))
        }
        0..4 => (
            Function::Write,
            Some(Value::from(rng.random_range(0..6_i32))),
            Answer::default(),
        ),
        4..8 => (Function::Read, None, saw(small(rng))),
        8 => (Function::Read, None, saw(Value::Null)),
        9 => (Function::Read, None, saw(text(rng))),
        10 => {
            let answer = Answer {
                swapped: Some(true),
                ..Answer::default()
            };
            (Function::Cas, Some(pair(rng)), answer)
        }
        11 => {
            let actual = Some(small(rng));
            (
                Function::Cas,
                Some(pair(rng)),
                Answer {
                    swapped: Some(false),
                    actual,
                    ..Answer::default()
                },
            )
        }
        12 => (Function::Append, Some(text(rng)), Answer::default()),
        _ if rng.random_range(0..2) == 0 => (Function::Remove, None, with_result(maybe_bool(rng))),
        _ => (
            Function::Contains,
            None,
            with_result(Value::from(rng.random_range(0..2) == 0)),
        ),
    }
}

fn set_exchange(rng: &mut ChaCha8Rng) -> Exchange {
    let element = Some(small(rng));
    match rng.random_range(0..4) {
        0 => (Function::Remove, element, with_result(maybe_bool(rng))),
        1 => {
            let there = Value::from(rng.random_range(0..2) == 0);
            (Function::Contains, element, with_result(there))
        }
        _ => (Function::Add, element, with_result(maybe_bool(rng))),
    }
}

/// A history of a few operations, some of them unknown.
pub(crate) fn history(kind: Kind, rng: &mut ChaCha8Rng) -> RecordedHistory {
    let count = rng.random_range(1..7_u32);
    let mut operations: Vec<Operation<Call, Answer>> = (0..count)
        .map(|_| {
            let (f, value, answer) = exchange(kind, rng);
            let called = rng.random_range(0..14_u32);
            let unknown = rng.random_range(0..6) == 0;
            Operation {
                process: rng.random_range(1..3),
                input: Call {
                    f,
                    key: None,
                    value,
                },
                outcome: if unknown {
                    Outcome::Unknown
                } else {
                    Outcome::Completed(answer)
                },
                called,
                returned: (!unknown).then(|| called + rng.random_range(1..5_u32)),
                after: None,
                call: Origin::default(),
                end: (!unknown).then(Origin::default),
            }
        })
        .collect();
    operations.sort_by_key(|op| op.called);
    for (index, operation) in (0..).zip(&mut operations) {
        operation.call.index = index;
    }
    RecordedHistory::from_operations(operations)
}
