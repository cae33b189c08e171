//! Random models with several outcomes for a call, against brute force.

use prerequisites::history_seeds;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustc_hash::FxHashSet;
use testimony_core::{Answer, Call, History, Operation, Origin, Outcome, Value};

use super::late_start::late_starts;
use super::states::OwnStates;
use super::*;
use crate::spec::operations::{Recorded, answer, ranked};
use crate::spec::oracle::is_linearizable;

const FUNCTIONS: [&str; 4] = ["look", "reset", "turn", "shake"];

/// The transitions of the model with a seed; half of the models are deterministic.
fn drawn(seed: u64, state: &Value, f: &str) -> Vec<Transition> {
    let from = if f == "reset" {
        0
    } else {
        state.to_u64().unwrap()
    };
    let rng = &mut ChaCha8Rng::seed_from_u64(seed << 16 | from << 8 | u64::from(f.as_bytes()[0]));
    let transition = |_| {
        let [answer, next] = [3, 4].map(|count| Value::Int(rng.random_range(0..count)));
        (answer, if f == "look" { state.clone() } else { next })
    };
    (0..=seed % 2).map(transition).collect()
}

/// A random model that panics if it is asked for a transition twice.
struct Once {
    seed: u64,
    asked: FxHashSet<(Value, String)>,
}

impl Program for Once {
    fn transitions(
        &mut self,
        state: &Value,
        f: &str,
        _: &Value,
    ) -> Result<Vec<Transition>, String> {
        assert!(self.asked.insert((state.clone(), f.to_owned())));
        Ok(drawn(self.seed, state, f))
    }
}

fn model(seed: u64) -> OwnModel {
    OwnModel::new(
        Box::new(Once {
            seed,
            asked: FxHashSet::default(),
        }),
        &Value::Int(0),
    )
    .with_read("look")
    .with_overwrite("reset")
}

/// A run of the model, in which the state jumps with some probability.
fn history(seed: u64, count: u32, jumps: f64) -> RecordedHistory {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let mut state = Value::Int(0);
    let mut operations = Vec::new();
    for moment in 4..4 + count {
        if rng.random_bool(jumps) {
            state = Value::Int(rng.random_range(0..4));
        }
        let f = FUNCTIONS[rng.random_range(0..4)];
        let mut possible = drawn(seed, &state, f);
        let (told, next) = possible.swap_remove(rng.random_range(0..possible.len()));
        state = next;
        let returned = rng
            .random_bool(0.95)
            .then(|| 2 * moment + rng.random_range(1..4));
        operations.push(Operation {
            process: moment.into(),
            input: Call {
                f: f.into(),
                key: None,
                value: None,
            },
            outcome: returned.map_or(Outcome::Unknown, |_| {
                Outcome::Completed(Answer {
                    value: Some(told),
                    ..Answer::default()
                })
            }),
            called: 2 * moment - rng.random_range(0..3),
            returned,
            after: None,
            call: Origin {
                index: moment.into(),
                ..Origin::default()
            },
            end: None,
        });
    }
    History::from_operations(operations)
}

/// Tries every order and every transition, without sets of states.
fn has_order(seed: u64, state: &Value, left: &[&Recorded]) -> bool {
    let Some(first_return) = left.iter().filter_map(|op| op.returned).min() else {
        return true;
    };
    (0..left.len())
        .filter(|&at| left[at].called <= first_return)
        .any(|at| {
            let rest = [&left[..at], &left[at + 1..]].concat();
            drawn(seed, state, left[at].input.f.name())
                .into_iter()
                .any(|(told, next)| {
                    answer(left[at]).is_none_or(|seen| seen.value == Some(told))
                        && has_order(seed, &next, &rest)
                })
        })
}

#[test]
fn verdicts_are_those_of_brute_force_and_each_transition_is_asked_once() {
    let mut legal = 0;
    let mut illegal = 0;
    for seed in history_seeds(100, 40) {
        let history = history(seed, 12, 0.3);
        let expected = has_order(
            seed,
            &Value::Int(0),
            &history.operations().iter().collect::<Vec<_>>(),
        );
        match model(seed)
            .decide(&history, &Budget::for_tests())
            .conclude()
            .verdict
        {
            Verdict::Linearizable(_) if expected => legal += 1,
            Verdict::Illegal(_) if !expected => illegal += 1,
            other => panic!("{seed}: {other:?}"),
        }
    }
    assert!(
        legal * 10 > illegal && illegal * 10 > legal,
        "{legal}, {illegal}"
    );
}

#[test]
fn every_late_start_of_a_legal_history_is_legal() {
    let mut tried = 0;
    for seed in history_seeds(100, 40) {
        let model = model(seed);
        let states = OwnStates::of(&model, false);
        for (_, ending) in late_starts(
            &states,
            history(seed, 20, 0.0).operations(),
            &Budget::for_tests(),
        ) {
            let ending = History::from_operations(ranked(ending));
            assert_eq!(is_linearizable(&states, &ending), Some(true), "{seed}");
            tried += 1;
        }
    }
    assert!(tried > 0);
}

#[test]
fn a_false_declaration_and_a_full_memory_give_no_verdict() {
    let small = Budget {
        bytes: 1_000,
        ..Budget::for_tests()
    };
    for (model, budget, why) in [
        (
            model(1).with_read("turn"),
            Budget::for_tests(),
            "changes the state",
        ),
        (
            model(1).with_overwrite("turn"),
            Budget::for_tests(),
            "declared as an overwrite",
        ),
        (model(1), small, "memory"),
    ] {
        let verdict = model
            .decide(&history(1, 50, 0.0), &budget)
            .conclude()
            .verdict;
        assert!(
            matches!(&verdict, Verdict::Undecided(end) if end.reason.to_string().contains(why)),
            "{verdict:?}"
        );
    }
}
