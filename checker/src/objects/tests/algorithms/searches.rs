//! Tests the specialised searches, which objects use where several operations produce one value.

use super::*;
use crate::objects::counter::model::Counter;

const REPEATED_VALUES: CallChooser = |written, die| match die {
    0..50 => (Function::Enqueue, Some(Value::Int(written * 7 % 5 % 3))),
    _ => (Function::Dequeue, None),
};

const WHOLE_SETS: CallChooser = |_, die| {
    let element = Some(Value::Int(i64::from(die % 3)));
    match die {
        0..30 => (Function::Add, element),
        30..55 => (Function::Remove, element),
        55..65 => (Function::Contains, element),
        _ => (Function::Read, None),
    }
};

const DIFFERENT_ADDS: CallChooser = |_, die| match die {
    0..60 => (Function::Add, Some(Value::Int(i64::from(die % 4)))),
    _ => (Function::Read, None),
};

#[test]
fn queues_with_repeated_values_are_judged_as_by_brute_force() {
    let initial = Value::list([Value::Int(2), Value::Int(1), Value::Int(1)]);
    let algorithm = Algorithm::QueuePairs;
    agrees(
        Kind::Queue,
        algorithm,
        REPEATED_VALUES,
        &[0.0],
        &initial,
        0.5,
    );
}

#[test]
fn sets_that_are_read_as_a_whole_are_judged_as_by_brute_force() {
    let initial = Value::list([Value::Int(1), Value::Int(2)]);
    let told = [0.0, 0.5, 1.0];
    agrees(
        Kind::Set,
        Algorithm::SetSights,
        WHOLE_SETS,
        &told,
        &initial,
        0.3,
    );
}

#[test]
fn counters_of_different_adds_are_judged_as_by_brute_force() {
    let told = [0.0, 0.5];
    let initial = Value::Int(3);
    let algorithm = Algorithm::CounterLevels;
    agrees(
        Kind::Counter,
        algorithm,
        DIFFERENT_ADDS,
        &told,
        &initial,
        0.2,
    );
}

const ADDS_BOTH_WAYS: CallChooser = |_, die| match die {
    0..60 => (Function::Add, Some(Value::Int(i64::from(die % 9) - 4))),
    _ => (Function::Read, None),
};

#[test]
fn counters_that_go_both_ways_get_an_order_if_brute_force_finds_one() {
    let mut tally = AlgorithmTally::default();
    for seed in 0..count() / 8 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let told = [0.0, 0.5][rng.random_range(0..2)];
        let mix = small(
            mixed(Kind::Counter, ADDS_BOTH_WAYS, told, &Value::Int(3)),
            &mut rng,
        );
        let history = draw(&mix, &mut rng);

        for history in [mutate(&history, &mut rng), history] {
            let truth = judge_recorded(Kind::Counter, Some(&mix.initial), &history).unwrap();
            tally.judge(&mix, &history, Algorithm::CounterSums, seed, || truth);

            // Links leave some histories to the general search.
            if truth == Some(true) && history.operations().iter().all(|op| op.after.is_none()) {
                assert!(decided(&mix, &history).is_some(), "seed {seed}");
            }
        }
    }
    assert!(tally.decides(0.1) && tally.illegal == 0, "{tally:?}");
}

#[test]
fn pairs_of_counts_refute_only_what_brute_force_refutes() {
    let budget = Budget::for_tests();
    let limits = Limits {
        steps: budget.steps,
        bytes: budget.bytes,
        budget: &budget,
    };
    let mut refuted = 0;
    for seed in 0..count() / 8 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mix = small(
            mixed(Kind::Counter, ADDS_BOTH_WAYS, 0.5, &Value::Int(3)),
            &mut rng,
        );
        let history = mutate(&draw(&mix, &mut rng), &mut rng);

        let ops = ops::<Counter>(&history);
        if Counter::hints()
            .search_plainly(&Counter::new(3), &ops, limits)
            .is_some()
        {
            let truth = judge_recorded(Kind::Counter, Some(&mix.initial), &history).unwrap();
            assert_eq!(truth, Some(false), "seed {seed}");
            refuted += 1;
        }
    }
    assert!(refuted > 0);
}

/// Two thousand operations by ten processes, without a fault.
fn long(model: Kind, choose_call: CallChooser, unknown: f64, tie: f64) -> Schedule {
    Schedule {
        operations: 2_000,
        processes: 10,
        unknown,
        failed: 0.01,
        tie,
        haste: 0.6,
        ..mixed(model, choose_call, 0.0, &Value::Null)
    }
}

/// The general search gives up on most of these.
#[test]
fn dozens_of_unknown_outcomes_among_thousands_of_operations_are_explained() {
    for (model, choose_call) in [
        (Kind::Queue, REPEATED_VALUES),
        (Kind::Set, WHOLE_SETS),
        (Kind::Counter, DIFFERENT_ADDS),
    ] {
        for seed in 0..4 {
            let mix = long(model, choose_call, 0.01, 0.0);
            let history = draw(&mix, &mut ChaCha8Rng::seed_from_u64(seed));
            let decided = decided_within(1_000_000, &mix, &history);
            let order = decided.and_then(|decided| decided.order);
            let order = order.unwrap_or_else(|| panic!("{model}, seed {seed}: no order"));
            assert_eq!(
                holds(&mix, &history, &order),
                Ok(()),
                "{model}, seed {seed}"
            );
        }
    }
}

const UNIQUE_VALUES: CallChooser = |written, die| match die {
    0..50 => (Function::Enqueue, Some(Value::Int(written))),
    _ => (Function::Dequeue, None),
};

const REPEATED_ELEMENTS: CallChooser = |written, die| match die {
    0..50 => (Function::Append, Some(Value::Int(written % 700))),
    50..90 => (Function::Read, Some(Value::Int(written / 3))),
    _ => (Function::Read, None),
};

const SINGLE_ELEMENTS: CallChooser = |_, die| {
    let element = Some(Value::Int(i64::from(die % 20)));
    match die {
        0..30 => (Function::Add, element),
        30..60 => (Function::Remove, element),
        _ => (Function::Contains, element),
    }
};

const EQUAL_ADDS: CallChooser = |_, die| match die {
    0..60 => (Function::Add, Some(Value::Int(1))),
    _ => (Function::Read, None),
};

/// Many events have the same time, so that a process often calls again when it has just returned.
#[test]
fn histories_of_a_coarse_clock_are_explained_without_a_search() {
    for (model, choose_call) in [
        (Kind::Queue, UNIQUE_VALUES),
        (Kind::Log, REPEATED_ELEMENTS),
        (Kind::Set, SINGLE_ELEMENTS),
        (Kind::Counter, EQUAL_ADDS),
    ] {
        for seed in 0..4 {
            let mix = long(model, choose_call, 0.0005, 0.95);
            let history = draw(&mix, &mut ChaCha8Rng::seed_from_u64(seed));
            let links = history.operations().iter().filter(|op| op.after.is_some());
            assert!(links.count() > 500, "{model}, seed {seed}");
            let decided = decided_within(0, &mix, &history);
            let order = decided.and_then(|decided| decided.order);
            let order = order.unwrap_or_else(|| panic!("{model}, seed {seed}: no order"));
            let held = holds(&mix, &history, &order);
            assert_eq!(held, Ok(()), "{model}, seed {seed}");
        }
    }
}
