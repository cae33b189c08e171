//! The search by itself against brute force, and the replay against wrong orders.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::Model as Kind;

use super::*;
use crate::objects::tests::lines::history;
use crate::promises::with_one_process_per_client;
use crate::simulated::{Fault, Schedule, simulate};
use crate::spec::budget::Budget;

/// Tries every order of the operations that are `left`.
fn has_order(left: &[&Recorded], values: &FxHashMap<Option<Value>, Value>) -> bool {
    for (place, op) in left.iter().enumerate() {
        if left[..place]
            .iter()
            .any(|other| other.process == op.process && answer(other).is_some())
        {
            continue;
        }

        let (input, seen) = decode_one::<Cell>(op).unwrap();
        let mut values = values.clone();
        let value = values.entry(key_of(&op.input)).or_default();
        if Cell::default().advance(value, &input, seen.as_ref())
            && has_order(&[&left[..place], &left[place + 1..]].concat(), &values)
        {
            return true;
        }
    }
    left.iter().all(|op| answer(op).is_none())
}

#[test]
fn an_interleaving_is_found_nearly_whenever_brute_force_finds_one_and_never_else() {
    let mut legal = 0;
    let mut illegal = 0;
    let mut missed = 0;
    for seed in prerequisites::seeds(1_000) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let schedule = Schedule {
            processes: rng.random_range(1..=3),
            operations: rng.random_range(4..=9),
            keys: rng.random_range(1..=2),
            values: 3,
            unknown: 0.1,
            tie: 0.2,
            resuming: true,
            fault: Some((Fault::Stale, 0.5)),
            ..Schedule::of([Kind::CasRegister, Kind::Kv][rng.random_range(0..2)])
        };
        let (history, _) = simulate(&schedule, &mut rng);
        let history = with_one_process_per_client(history);
        let all = history.operations();
        if NumberedRegisters::new(&Value::Null, all).is_none() {
            continue;
        }

        let attempt = Attempt::new(schedule.model, None, Budget::for_tests());
        let Ok(found) = is_found(&attempt, all) else {
            panic!("seed {seed}: the replay failed");
        };
        if has_order(&all.iter().collect::<Vec<_>>(), &FxHashMap::default()) {
            legal += 1;
            missed += u32::from(!found);
        } else {
            illegal += 1;
            assert!(!found, "seed {seed}");
        }
    }
    assert!(
        100 * missed < legal && 20 * illegal > legal,
        "{legal} legal, {missed} missed, {illegal} illegal"
    );
}

#[test]
fn the_replay_rejects_a_wrong_answer_a_swap_a_gap_and_a_repeat() {
    let read = "2 invoke read null\n2 ok read 7\n";
    let history = history(
        Kind::Register,
        &format!("1 invoke write 7\n1 ok write 7\n{read}{read}"),
    );
    let all = history.operations();

    assert_eq!(verify(&Cell::default(), all, &[0, 1, 2]), Ok(()));
    for order in [&[1, 0, 2][..], &[0, 2, 1], &[0, 1], &[0, 1, 0, 2]] {
        assert!(verify(&Cell::default(), all, order).is_err(), "{order:?}");
    }
}
