//! The search with lazy writes against brute force, on random automata.

mod formulas;

use std::ops::Range;
use std::sync::Arc;

use prerequisites::history_seeds;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::{History, Operation, Origin, Outcome};

use super::*;
use crate::entry::typed::TypedJudge;
use crate::search::automaton::Problem;
use crate::search::limits::Prunings;
use crate::spec::budget::Budget;
use crate::spec::laws::{Breach, breach};
use crate::spec::model::Model;
use crate::spec::oracle::is_linearizable;
use crate::spec::verdict::{PartitionWitness, Witness};
use crate::spec::witness::verify_witness;

const STATES: usize = 4;

/// For each input and state, the next state. Of three inputs one is pure, and one overwrites.
#[derive(Debug)]
struct StepTable(Vec<[Option<usize>; STATES]>);

impl Model for StepTable {
    type Input = usize;
    type Output = ();
    type State = usize;

    fn init(&self) -> usize {
        0
    }

    fn step(&self, state: &usize, input: &usize, _seen: Option<&()>) -> Option<usize> {
        self.0[*input][*state]
    }

    fn is_pure(&self, input: &usize, _seen: Option<&()>) -> bool {
        input.is_multiple_of(3)
    }

    fn overwrites(&self, input: &usize, _seen: Option<&()>) -> bool {
        input % 3 == 1
    }
}

fn table(rng: &mut ChaCha8Rng) -> StepTable {
    let row = |input: usize| {
        std::array::from_fn(|state| {
            let is_legal = state == input / 3 || rng.random_bool(0.15);
            match input % 3 {
                0 => is_legal.then_some(state),
                1 => Some(input / 3),
                _ => is_legal.then(|| rng.random_range(0..STATES)),
            }
        })
    };
    StepTable((0..3 * STATES).map(row).collect())
}

/// Draws a sequential run with a wrong answer or two, and widens each operation to an interval.
fn history(model: &StepTable, count: u32, rng: &mut ChaCha8Rng) -> History<usize, ()> {
    let mut state = 0;
    let width = rng.random_range(1..8);
    let unknown = [0.0, 0.1, 0.25][rng.random_range(0..3)];
    let mut operations = Vec::new();
    for moment in 8..8 + count {
        if rng.random_ratio(2, count) {
            state = rng.random_range(0..STATES);
        }
        let kind = [0, 0, 0, 1, 1, 2][rng.random_range(0..6)];
        let input = kind
            + 3 * if kind == 1 {
                rng.random_range(0..STATES)
            } else {
                state
            };
        state = model.step(&state, &input, None).unwrap();
        let returned = (!rng.random_bool(unknown)).then(|| moment + rng.random_range(1..=width));
        operations.push(Operation {
            process: moment.into(),
            input,
            outcome: returned.map_or(Outcome::Unknown, |_| Outcome::Completed(())),
            called: moment - rng.random_range(0..width),
            returned,
            after: None,
            call: Origin::default(),
            end: None,
        });
    }
    operations.sort_by_key(|op| op.called);
    (0..)
        .zip(&mut operations)
        .for_each(|(index, op)| op.call.index = index);
    History::from_operations(operations)
}

fn lazily(
    model: &StepTable,
    history: &History<usize, ()>,
    budget: &Budget,
    patience: u64,
) -> Option<SearchAnswer> {
    let parts = TypedJudge { model }.split(history);
    let mut problem = Problem::new(model, Vec::new(), &parts[0].ops);
    let limits = Limits {
        steps: budget.steps,
        bytes: budget.bytes,
        budget,
    };
    Some(by_table(&mut problem.automaton, &problem.ops, limits, patience, 1)?.answer)
}

/// Searches random histories, replays each order, and checks each refutation with `is_legal`. Half
/// of the searches have a patience of 1, so that windows refute many histories.
fn agrees(
    usual: u32,
    sizes: Range<u32>,
    is_legal: impl Fn(&StepTable, &History<usize, ()>) -> bool,
) {
    let mut legal = 0;
    let mut illegal = 0;
    let mut undecided = 0;
    for seed in history_seeds(usual, 4_000 / u64::from(usual)) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let model = table(rng);
        let history = history(&model, rng.random_range(sizes.clone()), rng);
        match lazily(
            &model,
            &history,
            &Budget::for_tests(),
            [1, MOST_STALLED_STEPS][rng.random_range(0..2)],
        )
        .unwrap()
        {
            SearchAnswer::Order(order) => {
                let order = order.into_iter().map(u64::from).collect();
                let witness = Witness {
                    partitions: vec![PartitionWitness { key: None, order }],
                };
                assert_eq!(verify_witness(&model, &history, &witness), Ok(()), "{seed}");
                legal += 1;
            }
            SearchAnswer::NoOrder => {
                assert!(!is_legal(&model, &history), "{seed}");
                illegal += 1;
            }
            SearchAnswer::GaveUp(_) => undecided += 1,
        }
    }
    assert!(
        illegal * 10 > legal && legal * 10 > illegal && undecided * 20 < illegal,
        "{legal}, {illegal}, {undecided}"
    );
}

#[test]
fn small_histories_are_judged_as_by_brute_force() {
    agrees(4_000, 2..13, |model, history| {
        is_linearizable(model, history).unwrap()
    });
}

#[test]
fn longer_histories_are_judged_as_by_the_general_search() {
    agrees(1_000, 13..50, |model, history| {
        let budget = &Budget::for_tests();
        let limits = Limits {
            steps: u64::MAX,
            bytes: budget.bytes,
            budget,
        };
        let parts = TypedJudge { model }.split(history);
        crate::search::search(model, &parts[0].ops, Prunings::ALL, limits).answer
            != SearchAnswer::NoOrder
    });
}

/// `count` concurrent writes, which complete or stay unknown, and one more after them.
fn writes(count: u64, complete: bool) -> History<usize, ()> {
    let mut history = History::builder();
    let open: Vec<_> = (0..count)
        .map(|process| history.invoke(process, 1))
        .collect();
    for op in open {
        if complete {
            history.complete(op, ());
        } else {
            history.unknown(op);
        }
    }
    let last = history.invoke(count, 1);
    history.complete(last, ());
    history.finish()
}

#[test]
fn more_than_64_open_or_unknown_operations_are_left_to_others() {
    let model = table(&mut ChaCha8Rng::seed_from_u64(0));
    for complete in [true, false] {
        let answer = |count| {
            lazily(
                &model,
                &writes(count, complete),
                &Budget::for_tests(),
                PATIENCE,
            )
        };
        assert!(matches!(answer(64), Some(SearchAnswer::Order(_))));
        assert_eq!(answer(65), None);
    }
}

#[test]
fn each_limit_ends_it() {
    let model = table(&mut ChaCha8Rng::seed_from_u64(0));
    let all = Budget::for_tests;
    let stop = Some(Arc::new(true.into()));
    for (budget, reason) in [
        (Budget { steps: 3, ..all() }, Reason::Steps),
        (Budget { bytes: 1, ..all() }, Reason::Bytes),
        (Budget { stop, ..all() }, Reason::Stopped),
    ] {
        assert_eq!(
            lazily(&model, &writes(9, true), &budget, PATIENCE),
            Some(SearchAnswer::GaveUp(reason))
        );
    }
}

#[test]
fn a_write_that_depends_on_the_state_is_caught() {
    let model = StepTable(vec![[None; STATES], [1, 2, 3, 0].map(Some)]);
    let answer = lazily(&model, &writes(2, true), &Budget::for_tests(), PATIENCE);
    assert!(matches!(
        answer,
        Some(SearchAnswer::GaveUp(Reason::EvidenceFailed(_)))
    ));
    assert_eq!(
        breach(&model, &[1], &[1], &[()]),
        Some(Breach::OverwriteDependsOnState(1, 1, None))
    );
}
