//! Tests that excerpts of a legal log are legal, and that `clash` finds most contradictions.

use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::{Model as Kind, RecordedHistory};

use super::*;
use crate::objects::tests::excerpts::ExcerptTally;
use crate::objects::tests::folds::{drawn, is_explained};
use crate::spec::values::items;

/// The operations, with the offset removed from the answers of some appends.
fn without_some_offsets(history: &RecordedHistory, rng: &mut impl Rng) -> Vec<Recorded> {
    let mut operations = history.operations().to_vec();
    for operation in operations.iter_mut().filter(|op| is_append(op)) {
        if let Outcome::Completed(answer) = &mut operation.outcome
            && rng.random_bool(0.3)
        {
            answer.result = None;
        }
    }
    operations
}

#[test]
fn whatever_explains_a_log_explains_its_excerpts() {
    let mut tally = ExcerptTally::default();
    for seed in prerequisites::seeds(600) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (initial, history) = drawn(Kind::Log, rng);
        let operations = without_some_offsets(&history, rng);
        let start = items(&initial).len();
        let all = offsets(start, &operations);
        if all.is_empty() {
            continue;
        }
        let first = rng.random_range(all.clone());
        let part = first..rng.random_range(first..all.end) + 1;
        let left = excerpt(start, &operations, &part);
        tally.compare(Kind::Log, &initial, &operations, &part, &left);
    }
    assert!(tally.is_enough(), "{tally:?}");
}

#[test]
fn a_clash_is_found_at_a_look() {
    let mut illegal = 0;
    let mut found = 0;
    for seed in prerequisites::seeds(600) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (initial, history) = drawn(Kind::Log, rng);
        // Keep only the appends and the reads of single offsets.
        let all = history.operations();
        let keep: Vec<bool> = all.iter().map(|op| whole(op).is_none()).collect();
        let operations = &select(all, &keep)[..];
        let start = items(&initial).len();
        let legal = is_explained(Kind::Log, &initial, operations.to_vec());
        illegal += u32::from(!legal);
        let Some(places) = clash(start, operations) else {
            continue;
        };
        let left = excerpt(start, operations, &places);
        assert!(
            offsets(start, operations).contains(&places.start),
            "seed {seed}: {places:?}"
        );
        found += u32::from(!is_explained(Kind::Log, &initial, left));
    }
    assert!(found * 2 > illegal, "{found} of {illegal}");
}
