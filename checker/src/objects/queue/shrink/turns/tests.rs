//! Tests that the excerpts of a legal queue are legal, and that some keep a contradiction.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::Model as Kind;

use super::*;
use crate::objects::tests::excerpts::ExcerptTally;
use crate::objects::tests::folds::drawn;

#[test]
fn whatever_explains_a_queue_explains_some_of_its_turns() {
    let mut tally = ExcerptTally::default();
    for seed in prerequisites::seeds(2_000) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (initial, history) = drawn(Kind::Queue, rng);
        let possible: Vec<bool> = history
            .operations()
            .iter()
            .map(|op| op.outcome != Outcome::Failed)
            .collect();
        let operations = select(history.operations(), &possible);
        let turns = Turns::new(&operations);
        if turns.len() == 1 {
            continue;
        }
        let first = rng.random_range(0..turns.len());
        let part = first..rng.random_range(first..turns.len()) + 1;
        let left = turns.excerpt(&operations, &part);
        assert!(left.len() < operations.len() || part.len() == turns.len());
        assert_eq!(
            Turns::new(&left).len(),
            part.len(),
            "seed {seed}: {left:#?}"
        );
        tally.compare(Kind::Queue, &initial, &operations, &part, &left);
    }
    assert!(tally.is_enough(), "{tally:?}");
}
