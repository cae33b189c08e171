//! Random histories with a chosen mix of operations, so that a certain algorithm has to judge them.

use rand::{Rng, RngExt};
use testimony_core::{History, Model, Outcome, RecordedHistory, Value};

use crate::simulated::schedule::CallChooser;
use crate::simulated::{Fault, Schedule, simulate};

/// One object, which gets the calls of `choose_call` and starts as `initial`.
pub(super) fn mixed(
    model: Model,
    choose_call: CallChooser,
    told: f64,
    initial: &Value,
) -> Schedule {
    Schedule {
        initial: initial.clone(),
        choose_call: Some(choose_call),
        told,
        keys: u64::from(model == Model::Kv),
        actual: true,
        resuming: model == Model::Mutex,
        ..Schedule::of(model)
    }
}

/// Few operations, for brute force.
pub(super) fn small(mix: Schedule, rng: &mut impl Rng) -> Schedule {
    Schedule {
        operations: rng.random_range(1..=10),
        processes: rng.random_range(1..=5),
        unknown: [0.0, 0.05, 0.15][rng.random_range(0..3)],
        failed: [0.0, 0.1][rng.random_range(0..2)],
        tie: [0.0, 0.0, 0.0, 0.3][rng.random_range(0..4)],
        haste: [0.3, 0.6, 0.8][rng.random_range(0..3)],
        spanning: rng.random_bool(0.2),
        fault: fault([0.0, 0.1, 0.3], rng),
        ..mix
    }
}

/// Many operations that are open at once, and some of them for long.
pub(super) fn large(mix: Schedule, rng: &mut impl Rng) -> Schedule {
    let (operations, processes, haste) = if rng.random_bool(0.3) {
        (300, rng.random_range(70..=200), 0.3)
    } else {
        let haste = rng.random_range(0.4..0.8);
        (rng.random_range(20..=80), rng.random_range(2..=8), haste)
    };
    Schedule {
        operations,
        processes,
        haste,
        unknown: [0.0, 0.01, 0.05][rng.random_range(0..3)],
        failed: [0.0, 0.05][rng.random_range(0..2)],
        spanning: rng.random_bool(0.3),
        fault: fault([0.0, 0.01, 0.05], rng),
        ..mix
    }
}

/// Stale answers or lost updates, with one of these chances.
fn fault(chances: [f64; 3], rng: &mut impl Rng) -> Option<(Fault, f64)> {
    let fault = [Fault::Stale, Fault::Lost][rng.random_range(0..2)];
    Some((fault, chances[rng.random_range(0..3)]))
}

pub(super) fn draw(mix: &Schedule, rng: &mut impl Rng) -> RecordedHistory {
    let (history, _) = simulate(mix, rng);
    history
}

/// The history with one answer replaced by another one of the history, or by one next to it.
pub(super) fn mutate(history: &RecordedHistory, rng: &mut impl Rng) -> RecordedHistory {
    let mut operations = history.operations().to_vec();
    let at = rng.random_range(0..operations.len());
    let from = operations[rng.random_range(0..operations.len())].clone();
    if let (Outcome::Completed(answer), Outcome::Completed(other)) =
        (&mut operations[at].outcome, &from.outcome)
    {
        let nearby = rng.random_bool(0.5);
        let mut other_of = |value: Option<Value>, other: &Option<Value>| {
            value.map(|value| match value {
                Value::Int(number) if nearby => Value::Int(number + rng.random_range(-1..=1)),
                value => other.clone().unwrap_or(value),
            })
        };
        answer.value = other_of(answer.value.take(), &other.value);
        let fits = matches!(answer.result, Some(Value::Int(number)) if number > 0)
            || !matches!(answer.result, Some(Value::Int(_)));
        if fits {
            answer.result = other_of(answer.result.take(), &other.result);
        }
    }
    History::from_operations(operations)
}
