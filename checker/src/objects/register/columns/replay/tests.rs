//! Compares the verifier for columns with the general one, on right and wrong orders.

use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::{Answer, Call, Function, History, Model, RecordedHistory, Value};

use super::*;
use crate::spec::verdict::{PartitionWitness, Witness};
use crate::verify_recorded;

/// A few clients that write and read one register; a read says what was there, or any value.
fn history(rng: &mut ChaCha8Rng) -> RecordedHistory {
    let mut history = History::builder();
    let mut open = Vec::new();
    let mut value = Value::Null;
    for process in 0..rng.random_range(1..7) {
        let write = rng.random_bool(0.5).then_some(Value::Int(process));
        let f = if write.is_some() {
            Function::Write
        } else {
            Function::Read
        };
        let call = Call {
            f,
            key: None,
            value: write.clone(),
        };
        let op = history.invoke(process.unsigned_abs(), call);
        let lie = rng.random_bool(0.1).then_some(Value::Int(0));
        let read = write.is_none().then(|| lie.unwrap_or(value.clone()));
        value = write.unwrap_or(value);
        let answer = Answer {
            value: read,
            ..Answer::default()
        };
        open.push((op, answer));
        while rng.random_bool(0.5) && !open.is_empty() {
            let (op, answer) = open.swap_remove(rng.random_range(0..open.len()));
            history.complete(op, answer);
        }
    }
    // Whether a write happened may stay unknown; a read without an answer is in no order.
    for (op, answer) in open {
        if answer.value.is_some() || rng.random_bool(0.5) {
            history.complete(op, answer);
        }
    }
    history.finish()
}

#[test]
fn an_order_is_right_in_pieces_if_it_is_right_as_a_whole() {
    let mut right = 0;
    let mut wrong = 0;
    for seed in prerequisites::seeds(2_000) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let recorded = history(rng);
        let columns = CompactHistory::of(Model::Register, &recorded);
        let mut order: Vec<u32> = (0..).take(columns.len()).collect();
        if rng.random_bool(0.3) {
            order.shuffle(rng);
        }
        if rng.random_bool(0.1) {
            order[0] = order[order.len() - 1];
        }
        let witness = Witness {
            partitions: vec![PartitionWitness {
                key: None,
                order: order.iter().map(|&op| columns.index(op as usize)).collect(),
            }],
        };
        let expected = verify_recorded(Model::Register, None, &recorded, &witness).unwrap();
        let (start, rest) = order.split_at(rng.random_range(0..=order.len()));
        let (middle, end) = rest.split_at(rng.random_range(0..=rest.len()));
        for pieces in [
            vec![order.clone()],
            vec![start.into(), middle.into(), end.into()],
        ] {
            let keys = Keys::in_history(&columns, 1);
            let initial = Some(ValueId::NULL);
            let found = registers(&columns, &keys, initial, &[false], &pieces);
            assert_eq!(
                found.is_ok(),
                expected.is_ok(),
                "{seed}: {found:?}, {expected:?}"
            );
        }
        if expected.is_ok() {
            right += 1;
        } else {
            wrong += 1;
        }
    }
    assert!(right > 200 && wrong > 200, "{right} {wrong}");
}
