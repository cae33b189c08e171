//! Whatever explains a history explains what a step makes of it, also where the shrinker would not
//! take that step: thousands of small histories at random, judged by brute force.

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use testimony_core::{Answer, Call, Model as Kind, RecordedHistory};

use super::*;
use crate::entry::oracle::judge_recorded;
use crate::entry::recorded::RecordedJudge;
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::objects::tests::arbitrary::{KINDS, history, initial};
use crate::spec::operations::Recorded;

const SEEDS: u32 = 4_000;

/// The histories that some shrinking steps derive from a linearizable one.
type Weakened = fn(&Shrinker<'_, Call, Answer>) -> Vec<Vec<Recorded>>;

/// Asserts that `steps` keep random linearizable histories linearizable. Returns how many results
/// it checked.
fn still_explained<B: Object>(kind: Kind, steps: Weakened) -> usize {
    let mut taken = 0;
    for seed in prerequisites::seeds(SEEDS) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let history = history(kind, &mut rng);
        let initial = initial(kind, &mut rng);
        let oracle = |history: &RecordedHistory| judge_recorded(kind, Some(&initial), history);
        if oracle(&history) != Ok(Some(true)) {
            continue;
        }
        let judge = RecordedJudge::<B>::new(kind, Some(&initial)).unwrap();
        let budget = Budget::for_tests();
        let current = history.operations().to_vec();
        for left in steps(&Shrinker::new(&judge, &budget, current, None)) {
            let left = History::from_operations(left);
            let judged = oracle(&left);
            assert_eq!(
                judged,
                Ok(Some(true)),
                "{kind:?} {seed}: {history:#?}, then {left:#?}"
            );
            taken += 1;
        }
    }
    taken
}

#[test]
fn what_has_an_order_has_one_from_every_anchor() {
    for kind in KINDS {
        let taken = for_object!(kind, B => still_explained::<B>(kind, |shrinker| {
            let only = shrinker.reductions.only_element(&shrinker.current);
            let places = 0..shrinker.current.len();
            let anchored = places.filter_map(|place| {
                let anchor = shrinker.reductions.anchor(&shrinker.current[place], only.as_ref())?;
                Some(shrinker.anchored_at(place, &anchor))
            });
            anchored.collect()
        }));
        assert!(taken > 40, "{kind:?}: {taken}");
    }
}

#[test]
fn what_has_an_order_has_one_without_what_was_read_long_before() {
    for kind in [Kind::Counter, Kind::Log] {
        let taken = for_object!(kind, B => still_explained::<B>(kind, |shrinker| {
            let all = &shrinker.current;
            let folded = (1..=all.len()).filter_map(|last| shrinker.folded_before_last(all, last));
            folded.map(|folded| folded.operations).collect()
        }));
        assert!(taken > 40, "{kind:?}: {taken}");
    }
}

#[test]
fn what_has_an_order_has_one_without_some_elements() {
    for kind in [Kind::Set, Kind::Queue, Kind::Log] {
        let taken = for_object!(kind, B => still_explained::<B>(kind, |shrinker| {
            let all = &shrinker.current;
            let elements = shrinker.reductions.elements(all).into_iter();
            let without = elements.filter_map(|element| {
                shrinker.reductions.without(all, &[element].into_iter().collect())
            });
            without.collect()
        }));
        assert!(taken > 40, "{kind:?}: {taken}");
    }
}

#[test]
fn what_has_an_order_has_one_from_every_moment() {
    let taken = for_object!(Kind::Set, B => still_explained::<B>(Kind::Set, |shrinker| {
        let all = &shrinker.current;
        let moments = all.iter().map(|op| op.called);
        moments.filter_map(|moment| shrinker.reductions.since(all, moment)).collect()
    }));
    assert!(taken > 40, "{taken}");
}
