//! Tests that folding keeps a legal history of a counter or a log legal.

use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::{Function, History, Model as Kind, Outcome, RecordedHistory, Value};

use crate::entry::oracle::judge_recorded;
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::simulated::{Fault, Schedule, simulate};
use crate::spec::decode::Decode;
use crate::spec::operations::{Recorded, select};

/// A dozen operations of a few processes, of few different values and with ties, on an object that
/// may make one mistake.
pub(crate) fn drawn(model: Kind, rng: &mut impl Rng) -> (Value, RecordedHistory) {
    let initial = match (model, rng.random_range(0..3)) {
        (Kind::Counter, 0) => Value::Int(3),
        (Kind::Log, 0) => Value::list([Value::Int(1), Value::Int(2)]),
        _ => Value::Null,
    };
    let schedule = Schedule {
        processes: rng.random_range(1..=4),
        operations: rng.random_range(4..=12),
        values: rng.random_range(1..=3),
        unknown: [0.0, 0.1, 0.3][rng.random_range(0..3)],
        tie: [0.0, 0.3][rng.random_range(0..2)],
        fault: rng.random_bool(0.5).then_some((Fault::Stale, 0.2)),
        haste: rng.random_range(0.3..0.9),
        initial: initial.clone(),
        ..Schedule::of(model)
    };
    let (history, _) = simulate(&schedule, rng);
    (initial, history)
}

/// Drops most reads, so that there is something that no operation can tell apart.
fn with_few_observations(history: &RecordedHistory, rng: &mut impl Rng) -> Vec<Recorded> {
    let keep = history.operations().iter().map(|op| {
        let lost =
            op.outcome == Outcome::Failed || op.input.f == Function::Read && rng.random_bool(0.6);
        !lost
    });
    let keep: Vec<bool> = keep.collect();
    let mut left = select(history.operations(), &keep);
    for operation in &mut left {
        if let Outcome::Completed(answer) = &mut operation.outcome
            && rng.random_bool(0.5)
            && operation.input.f != Function::Read
        {
            answer.result = None;
        }
    }
    left
}

pub(crate) fn is_explained(model: Kind, initial: &Value, operations: Vec<Recorded>) -> bool {
    let history = History::from_operations(operations);
    let judged = judge_recorded(model, Some(initial), &history);
    judged.expect("it makes sense").expect("it is small")
}

/// Asserts that folding a random history is sound. Returns whether the result is illegal, and how
/// many operations were removed.
fn compare(model: Kind, seed: u64) -> Option<(bool, usize)> {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let (initial, history) = drawn(model, rng);
    let all = with_few_observations(&history, rng);
    let reductions =
        for_object!(model, B => B::starting_as(Some(&initial)).ok()?.reductions(model));
    let folded = reductions.folded(&all, None)?;
    let left = select(&folded.operations, &folded.keep);
    let before = is_explained(model, &initial, all.clone());
    let after = is_explained(model, &initial, left.clone());
    let sound = if folded.exact {
        before == after
    } else {
        !before || after
    };
    assert!(
        sound,
        "{model} {initial}, seed {seed}: {before}, {after}: {all:#?} {left:#?}"
    );
    assert!(
        left.len() < all.len(),
        "{model}, seed {seed}: nothing is gained"
    );
    Some((!after, all.len() - left.len()))
}

fn folds(model: Kind) {
    let mut illegal = 0;
    let mut gone = 0;
    for (is_illegal, removed) in prerequisites::seeds(2_000).filter_map(|seed| compare(model, seed))
    {
        illegal += u32::from(is_illegal);
        gone += removed;
    }
    assert!(illegal > 10 && gone > 1_000, "{model}: {illegal}, {gone}");
}

#[test]
fn a_counter_is_explained_if_and_only_if_it_is_with_additions_joined() {
    folds(Kind::Counter);
}

#[test]
fn a_log_is_explained_without_its_beginning_as_well() {
    folds(Kind::Log);
}
