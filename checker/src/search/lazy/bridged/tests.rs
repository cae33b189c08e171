//! Compares the bridged search with brute force, where half of the updates have an unknown outcome.

use prerequisites::history_seeds;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::compact::NEVER;

use super::*;
use crate::spec::budget::Budget;

const REGISTER: Arithmetic = Arithmetic {
    initial: 0,
    states: States::Names,
};

/// Draws a sequential run with about one wrong answer, and widens each operation to an interval. An
/// unknown update may be called long before its moment.
fn draw(count: u32, rng: &mut ChaCha8Rng) -> Vec<Row<Formula>> {
    let width = rng.random_range(1..4);
    let mut state = 0;
    let mut rows = Vec::new();
    for moment in 8..8 + count {
        if rng.random_ratio(1, count) {
            state = rng.random_range(0..5);
        }
        let value = rng.random_range(0..5);
        let label = match rng.random_range(0..8) {
            0..2 => Formula::ALWAYS.setting(value),
            2..4 => Formula::at(state).setting(value),
            4 if value != state => Formula::except_at(value),
            _ => Formula::at(state),
        };
        state = label.written().unwrap_or(state);
        let mut called = moment - rng.random_range(0..width);
        let mut returned = moment + rng.random_range(0..width);
        if label.written().is_some() && rng.random_bool(0.5) {
            called = rng.random_range(0..=called);
            returned = NEVER;
        }
        rows.push(Row {
            called,
            returned,
            label,
        });
    }
    rows.sort_by_key(|row| row.called);
    rows
}

/// Whether the operations in the bit set `left` have a legal order. Only `given` is tried, if set.
fn has_order(rows: &[Row<Formula>], left: u64, state: u64, given: Option<&[u32]>) -> bool {
    let deadline = slots_of(left)
        .map(|op| rows[usize::from(op)].returned)
        .min();
    let deadline = deadline.unwrap_or(NEVER);
    if deadline == NEVER && given.is_none_or(<[u32]>::is_empty) {
        return true;
    }
    slots_of(left).any(|op| {
        let Row { called, label, .. } = rows[usize::from(op)];
        let next = label.written().unwrap_or(state);
        given.is_none_or(|order| order.first() == Some(&op.into()))
            && called <= deadline
            && label.is_legal_at(state)
            && has_order(
                rows,
                left & !(1 << op),
                next,
                given.map(|order| &order[1..]),
            )
    })
}

#[test]
fn orders_and_refutations_are_right_and_hardly_an_order_is_missed() {
    let budget = &Budget::for_tests();
    let limits = Limits {
        steps: budget.steps,
        bytes: budget.bytes,
        budget,
    };
    let mut ordered = 0;
    let mut refuted = 0;
    let mut missed = 0;
    for seed in history_seeds(4_000, 1) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let count = if seed % 20 == 0 {
            60
        } else {
            rng.random_range(2..13)
        };
        let rows = draw(count, rng);
        let all = (1 << count) - 1;
        let is_surely_legal = || count < 13 && has_order(&rows, all, 0, None);
        let walker = Walker::from_completed(REGISTER, &rows).unwrap();
        if overwritten::first_stale(&walker).is_some() {
            assert!(!is_surely_legal(), "{seed}");
            refuted += 1;
            continue;
        }
        let patience = [0, 1, FIRST_PATIENCE][rng.random_range(0..3)];
        match attempt(walker, patience, limits).answer {
            SearchAnswer::Order(order) => {
                assert!(has_order(&rows, all, 0, Some(&order)), "{seed}");
                ordered += 1;
            }
            SearchAnswer::GaveUp(_) => missed += usize::from(is_surely_legal()),
            SearchAnswer::NoOrder => panic!("an attempt proves nothing: {seed}"),
        }
    }
    assert!(
        refuted * 20 > ordered && missed * 500 < ordered,
        "{ordered}, {refuted}, {missed}"
    );
}
