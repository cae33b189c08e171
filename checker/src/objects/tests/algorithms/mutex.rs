//! The conclusions that the mutex algorithm may draw from a single process.

use super::*;

/// Shrinking can give a process overlapping calls: it makes a release unknown, and drops its link.
#[test]
fn a_process_that_does_several_things_at_once_contradicts_nothing_by_itself() {
    let acquire = MutexInput::Acquire { process: 0 };
    let release = MutexInput::Release { process: 0 };
    let op = |source, input, called, returned: Option<u32>| Op {
        source,
        input,
        seen: returned.map(|_| MutexOutput::Granted(None)),
        called,
        returned,
        after: None,
    };
    let ops = [
        op(0, acquire, 0, Some(1)),
        op(1, acquire, 2, Some(4)),
        op(2, release, 3, None),
    ];
    assert!(MutexHints.decide(&Mutex, &ops).is_none());
    let refuted = MutexHints.decide(&Mutex, &ops[..2]);
    assert!(refuted.is_some_and(|decided| decided.order.is_none()));
}

/// Three processes that each do one thing after the other, with any answers.
fn any_ops(rng: &mut ChaCha8Rng) -> Vec<Op<MutexInput, MutexOutput>> {
    let mut free = [0; 3];
    let mut ops: Vec<_> = (0..rng.random_range(2..8))
        .map(|_| {
            let process = rng.random_range(0..3);
            let called = free[process] + rng.random_range(0..4);
            let returned = rng
                .random_bool(0.7)
                .then(|| called + rng.random_range(1..6));
            free[process] = returned.unwrap_or(called) + 1;
            let process = process as u64;
            let (input, seen) = match rng.random_range(0..9) {
                0..4 => (MutexInput::Acquire { process }, MutexOutput::Granted(None)),
                4 => (MutexInput::Acquire { process }, MutexOutput::Refused),
                _ => (MutexInput::Release { process }, MutexOutput::Released),
            };
            Op {
                source: 0,
                input,
                seen: returned.map(|_| seen),
                called,
                returned,
                after: None,
            }
        })
        .collect();
    ops.sort_by_key(|op| op.called);
    (0..)
        .zip(&mut ops)
        .for_each(|(number, op)| op.source = number);
    ops
}

#[test]
fn unnoticed_acquisitions_can_be_left_out() {
    let mut rng = ChaCha8Rng::seed_from_u64(5);
    let budget = Budget::for_tests();
    let limits = Limits {
        steps: u64::MAX,
        bytes: budget.bytes,
        budget: &budget,
    };
    let has_order = |ops: &[_]| {
        let found = search(&Mutex, ops, Prunings::NONE, limits);
        matches!(found.answer, SearchAnswer::Order(_))
    };
    let mut left_out = [0, 0];
    for _ in prerequisites::seeds(2_000) {
        let ops = any_ops(&mut rng);
        let fewer = MutexHints.simplify(&Mutex, &ops, &budget).ops;
        let legal = has_order(&ops);
        assert_eq!(has_order(&fewer), legal, "{ops:#?}");
        left_out[usize::from(legal)] += usize::from(fewer.len() < ops.len());
    }
    assert!(
        left_out.iter().all(|&histories| histories > 50),
        "{left_out:?}"
    );
}
