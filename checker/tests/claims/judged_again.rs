//! Counterexamples are judged again by something other than the search that found them, also where
//! values repeat and hundreds of operations are alike.
//!
//! `TESTIMONY_CROSS_CHECK=N` sets how many histories, `TESTIMONY_FIRST_SEED` where to begin. With
//! it, stderr counts how often each judge was used.

use std::collections::HashMap;
use std::env;

use prerequisites::history_seeds;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_checker::{Budget, ConfirmedBy, Verdict, check_recorded};
use testimony_history::Model;

use crate::simulated::{Fault, Schedule, simulate};

/// A load with few different values as often as not, and a fault now and then.
fn schedule(model: Model, rng: &mut impl Rng) -> Schedule {
    let fault = [Fault::Stale, Fault::Lost, Fault::Twice][rng.random_range(0..3)];
    Schedule {
        processes: rng.random_range(2..=10),
        operations: rng.random_range(60..=600),
        keys: if model == Model::Kv { 3 } else { 0 },
        values: [0, 3, 8][rng.random_range(0..3)],
        unknown: [0.0, 0.01, 0.05][rng.random_range(0..3)],
        failed: 0.02,
        tie: [0.0, 0.2][rng.random_range(0..2)],
        fault: Some((fault, 0.01)),
        haste: [0.5, 0.8][rng.random_range(0..2)],
        actual: rng.random_bool(0.5),
        ..Schedule::of(model)
    }
}

/// Judges histories of one model, and counts which judge confirmed their counterexamples.
#[expect(clippy::print_stderr, reason = "a long run says what it has done")]
fn judges(model: Model) -> HashMap<ConfirmedBy, u64> {
    let mut by = HashMap::new();
    for seed in history_seeds(12, 1) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (history, _) = simulate(&schedule(model, &mut rng), &mut rng);
        let judgement = check_recorded(model, None, &history, &Budget::for_tests());
        if let Verdict::Illegal(found) = judgement.verdict {
            *by.entry(found.confirmed_by).or_default() += 1;
        }
    }
    if env::var_os("TESTIMONY_CROSS_CHECK").is_some() {
        eprintln!("judged again: {model}: {by:?}");
    }
    by
}

/// Asserts that brute force or a search without prunings confirms the counterexamples. One in five
/// hundred may be too hard for that.
fn assert_plainly_judged(model: Model) {
    let mut by = judges(model);
    let plain = [
        ConfirmedBy::Oracle,
        ConfirmedBy::Search,
        ConfirmedBy::ThriftySearch,
    ];
    let judged: u64 = plain.iter().filter_map(|plain| by.remove(plain)).sum();
    let others: u64 = by.values().sum();
    assert!(judged > 2 && judged >= 500 * others, "{model}: {by:?}");
}

#[test]
fn registers_and_maps_are_judged_by_a_simpler_program() {
    assert_plainly_judged(Model::CasRegister);
    assert_plainly_judged(Model::Kv);
}

/// Where values repeat, the counterexamples of queues keep hundreds of operations.
#[test]
fn queues_are_judged_by_a_simpler_program() {
    assert_plainly_judged(Model::Queue);
}

#[test]
fn logs_are_judged_by_a_simpler_program() {
    assert_plainly_judged(Model::Log);
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn counters_are_judged_by_a_simpler_program() {
        assert_plainly_judged(Model::Counter);
    }
}
