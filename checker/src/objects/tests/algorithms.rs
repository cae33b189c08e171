//! The special algorithms against brute force on small random histories, and against the general
//! search, which is told nothing of what the objects know, on larger ones.
//!
//! `TESTIMONY_CROSS_CHECK=N` sets how many; the default takes seconds.

mod abstractions;
mod mutex;
mod schedules;
mod searches;
mod simplifications;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::{Function, Model as Kind, RecordedHistory, Value};

use crate::decide::equal_timestamps;
use crate::decide::hints::{Decided, Hints};
use crate::entry::oracle::judge_recorded;
use crate::objects::for_object;
use crate::objects::mutex::decide::MutexHints;
use crate::objects::mutex::model::{Mutex, MutexInput, MutexOutput};
use crate::objects::object::Object;
use crate::search::{Limits, Prunings, SearchAnswer, search};
use crate::simulated::Schedule;
use crate::simulated::schedule::CallChooser;
use crate::spec::budget::Budget;
use crate::spec::decode::{Decode, decode_by_key};
use crate::spec::model::Model;
use crate::spec::partition::Op;
use crate::spec::verdict::{Algorithm, PartitionWitness, Verdict, Witness};
use schedules::{draw, large, mixed, mutate, small};

/// How many histories of each kind are judged.
fn count() -> u64 {
    prerequisites::histories(4_000)
}

/// The operations of a history of one object.
fn ops<B: Object>(history: &RecordedHistory) -> Vec<Op<B::Input, B::Output>> {
    let parts = decode_by_key::<B>(history);
    let parts = parts.expect("it can be read");
    parts.into_iter().flat_map(|part| part.ops).collect()
}

/// Decides a history of one object by the object's own algorithm or search.
fn decided(mix: &Schedule, history: &RecordedHistory) -> Option<Decided> {
    decided_within(20_000, mix, history)
}

/// Like [`decided`], but gives the search at most `steps` steps.
fn decided_within(steps: u64, mix: &Schedule, history: &RecordedHistory) -> Option<Decided> {
    for_object!(mix.model, B => {
        let model = B::starting_as(Some(&mix.initial)).expect("a fine start");
        let hints = B::hints();
        let ops = ops::<B>(history);
        equal_timestamps::decide(hints, &model, &ops).or_else(|| {
            let budget = Budget::for_tests();
            let limits = Limits {
                steps,
                bytes: budget.bytes,
                budget: &budget,
            };
            let (found, algorithm) = equal_timestamps::search(hints, &model, &ops, limits)?;
            let steps = found.work.steps;
            let order = match found.answer {
                SearchAnswer::Order(order) => {
                    Some(order.into_iter().map(|op| ops[op as usize].source).collect())
                }
                SearchAnswer::NoOrder => None,
                SearchAnswer::GaveUp(_) => return None,
            };
            Some(Decided { algorithm, order, steps })
        })
    })
}

/// The verdict of the generic search.
fn searched(mix: &Schedule, history: &RecordedHistory, steps: u64) -> Option<bool> {
    let budget = Budget::for_tests();
    let limits = Limits {
        steps,
        bytes: budget.bytes,
        budget: &budget,
    };
    for_object!(mix.model, B => {
        let model = B::starting_as(Some(&mix.initial)).expect("a fine start");
        match search(&model, &ops::<B>(history), Prunings::ALL, limits).answer {
            SearchAnswer::Order(_) => Some(true),
            SearchAnswer::NoOrder => Some(false),
            SearchAnswer::GaveUp(_) => None,
        }
    })
}

/// Whether operations have an order, by a search without prunings.
fn searched_plainly<M: Model>(model: &M, ops: &[Op<M::Input, M::Output>]) -> bool {
    let budget = Budget::for_tests();
    let limits = Limits {
        steps: u64::MAX,
        bytes: budget.bytes,
        budget: &budget,
    };
    match search(model, ops, Prunings::NONE, limits).answer {
        SearchAnswer::Order(_) => true,
        SearchAnswer::NoOrder => false,
        SearchAnswer::GaveUp(why) => panic!("{why}"),
    }
}

/// Replays the order.
fn holds(mix: &Schedule, history: &RecordedHistory, order: &[u32]) -> Result<(), String> {
    let index = |&number: &u32| history.operations()[number as usize].call.index;
    let witness = Witness {
        partitions: vec![PartitionWitness {
            key: history
                .operations()
                .first()
                .and_then(|op| op.input.key.clone()),
            order: order.iter().map(index).collect(),
        }],
    };
    crate::verify_recorded(mix.model, Some(&mix.initial), history, &witness)?
        .map_err(|problem| problem.to_string())
}

/// Asserts that the full check, which also verifies its evidence, reaches this verdict.
fn concludes(mix: &Schedule, history: &RecordedHistory, linearizable: bool) {
    let budget = Budget::for_tests();
    let judgement = crate::check_recorded(mix.model, Some(&mix.initial), history, &budget);
    match judgement.verdict {
        Verdict::Linearizable(_) => assert!(linearizable, "{history:#?}"),
        Verdict::Illegal(_) => assert!(!linearizable, "{history:#?}"),
        Verdict::Undecided(why) => panic!("{why:?}: {history:#?}"),
    }
}

/// How many histories an algorithm decided each way, and how many it declined.
#[derive(Default, Debug)]
struct AlgorithmTally {
    linearizable: usize,
    illegal: usize,
    declined: usize,
}

impl AlgorithmTally {
    /// Whether this share of the histories was decided.
    fn decides(&self, share: f64) -> bool {
        let decided = self.linearizable + self.illegal;
        decided as f64 >= share * (decided + self.declined) as f64
    }

    fn judge(
        &mut self,
        mix: &Schedule,
        history: &RecordedHistory,
        algorithm: Algorithm,
        seed: u64,
        truth: impl Fn() -> Option<bool>,
    ) {
        let Some(decided) = decided(mix, history) else {
            self.declined += 1;
            return;
        };
        let name = || format!("seed {seed}: {history:#?}");
        if let Some(order) = &decided.order {
            let held = holds(mix, history, order);
            assert_eq!(held, Ok(()), "{order:?}, {}", name());
        }
        if let Some(truth) = truth() {
            assert_eq!(decided.order.is_some(), truth, "{}", name());
        }
        // For example, a set that was never read whole needs another algorithm.
        let tally = match (decided.algorithm == algorithm, &decided.order) {
            (false, _) => &mut self.declined,
            (true, Some(_)) => &mut self.linearizable,
            (true, None) => &mut self.illegal,
        };
        *tally += 1;
        if seed.is_multiple_of(32) {
            concludes(mix, history, decided.order.is_some());
        }
    }
}

/// Judges histories of a mix; the algorithm must decide at least this share of them.
fn agrees(
    model: Kind,
    algorithm: Algorithm,
    choose_call: CallChooser,
    told: &[f64],
    initial: &Value,
    share: f64,
) {
    let mut tally = AlgorithmTally::default();
    for seed in 0..count() / 8 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let told = told[rng.random_range(0..told.len())];
        let start = if rng.random_bool(0.3) {
            initial
        } else {
            &Value::Null
        };
        let mix = small(mixed(model, choose_call, told, start), &mut rng);
        let history = draw(&mix, &mut rng);
        for history in [mutate(&history, &mut rng), history] {
            let truth = || judge_recorded(model, Some(&mix.initial), &history).ok()?;
            tally.judge(&mix, &history, algorithm, seed, truth);
        }
    }
    let mut wide = AlgorithmTally::default();
    for seed in 0..count() / 800 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let told = told[rng.random_range(0..told.len())];
        let start = if rng.random_bool(0.3) {
            initial
        } else {
            &Value::Null
        };
        let mix = large(mixed(model, choose_call, told, start), &mut rng);
        let history = draw(&mix, &mut rng);
        for history in [mutate(&history, &mut rng), history] {
            let truth = || searched(&mix, &history, 20_000);
            wide.judge(&mix, &history, algorithm, seed, truth);
        }
    }
    let decided = tally.linearizable + tally.illegal;
    let fair = |part: usize| part * 50 >= decided;
    assert!(fair(tally.linearizable) && fair(tally.illegal), "{tally:?}");
    assert!(tally.decides(share), "{tally:?}");
    assert!(wide.decides(share / 2.0), "{wide:?}");
}

#[test]
fn an_empty_history_is_linearizable() {
    for kind in Kind::BASIC {
        let mix = Schedule::of(kind);
        let history = draw(&mix, &mut ChaCha8Rng::seed_from_u64(0));
        let order = decided(&mix, &history).map(|decided| decided.order);
        assert!(
            order.is_none_or(|order| order == Some(Vec::new())),
            "{kind}"
        );
    }
}

#[test]
fn growing_counters_are_judged_as_by_brute_force() {
    fn choose_call(_: i64, die: u32) -> (Function, Option<Value>) {
        match die {
            0..55 => (Function::Add, Some(Value::Int(1))),
            55..60 => (Function::Add, Some(Value::Int(0))),
            _ => (Function::Read, None),
        }
    }
    agrees(
        Kind::Counter,
        Algorithm::CounterGreedy,
        choose_call,
        &[0.0, 0.5, 1.0],
        &Value::Int(3),
        0.9,
    );
}

#[test]
fn shrinking_counters_are_judged_as_by_brute_force() {
    fn choose_call(_: i64, die: u32) -> (Function, Option<Value>) {
        match die {
            0..60 => (Function::Add, Some(Value::Int(-2))),
            _ => (Function::Read, None),
        }
    }
    agrees(
        Kind::Counter,
        Algorithm::CounterGreedy,
        choose_call,
        &[0.0, 0.5, 1.0],
        &Value::Int(3),
        0.9,
    );
}

#[test]
fn counters_that_tell_their_sums_are_judged_as_by_brute_force() {
    fn choose_call(_: i64, die: u32) -> (Function, Option<Value>) {
        match die {
            0..60 => (Function::Add, Some(Value::Int(1 + i64::from(die % 4)))),
            _ => (Function::Read, None),
        }
    }
    agrees(
        Kind::Counter,
        Algorithm::CounterGreedy,
        choose_call,
        &[1.0],
        &Value::Int(3),
        0.5,
    );
}

#[test]
fn logs_are_judged_as_by_brute_force() {
    fn choose_call(written: i64, die: u32) -> (Function, Option<Value>) {
        match die {
            0..55 => (Function::Append, Some(Value::Int(written + 10))),
            55..75 => (Function::Read, Some(Value::Int(i64::from(die % 5)))),
            _ => (Function::Read, None),
        }
    }
    let initial = Value::list([Value::Int(1), Value::Int(2)]);
    agrees(
        Kind::Log,
        Algorithm::LogGreedy,
        choose_call,
        &[0.0, 0.5, 1.0],
        &initial,
        0.9,
    );
}

#[test]
fn logs_with_repeated_elements_are_judged_as_by_brute_force() {
    fn choose_call(written: i64, die: u32) -> (Function, Option<Value>) {
        match die {
            0..55 => (Function::Append, Some(Value::Int(written % 3))),
            55..75 => (Function::Read, Some(Value::Int(i64::from(die % 5)))),
            _ => (Function::Read, None),
        }
    }
    let initial = Value::list([Value::Int(1), Value::Int(2)]);
    agrees(
        Kind::Log,
        Algorithm::LogGreedy,
        choose_call,
        &[0.0, 0.5, 1.0],
        &initial,
        0.4,
    );
}

#[test]
fn sets_without_full_reads_are_judged_as_by_brute_force() {
    fn choose_call(_: i64, die: u32) -> (Function, Option<Value>) {
        let element = Some(Value::Int(i64::from(die % 3)));
        match die {
            0..35 => (Function::Add, element),
            35..70 => (Function::Remove, element),
            _ => (Function::Contains, element),
        }
    }
    let initial = Value::list([Value::Int(1), Value::Int(2)]);
    agrees(
        Kind::Set,
        Algorithm::SetGreedy,
        choose_call,
        &[1.0],
        &initial,
        0.9,
    );
}

#[test]
fn sets_that_tell_little_are_judged_as_by_brute_force() {
    fn choose_call(_: i64, die: u32) -> (Function, Option<Value>) {
        let element = Some(Value::Int(i64::from(die % 3)));
        match die {
            0..35 => (Function::Add, element),
            35..60 => (Function::Remove, element),
            _ => (Function::Contains, element),
        }
    }
    let initial = Value::list([Value::Int(1), Value::Int(2)]);
    agrees(
        Kind::Set,
        Algorithm::SetGreedy,
        choose_call,
        &[0.0, 0.5],
        &initial,
        0.7,
    );
}

#[test]
fn growing_sets_are_judged_as_by_brute_force() {
    fn choose_call(written: i64, die: u32) -> (Function, Option<Value>) {
        let element = Value::Int(if die.is_multiple_of(2) {
            written
        } else {
            i64::from(die % 6)
        });
        match die {
            0..50 => (Function::Add, Some(element)),
            50..60 => (Function::Contains, Some(element)),
            _ => (Function::Read, None),
        }
    }
    let initial = Value::list([Value::Int(1), Value::Int(2)]);
    agrees(
        Kind::Set,
        Algorithm::SetChain,
        choose_call,
        &[0.0, 0.5, 1.0],
        &initial,
        0.7,
    );
}

#[test]
fn mutexes_are_judged_as_by_brute_force() {
    fn choose_call(_: i64, die: u32) -> (Function, Option<Value>) {
        match die {
            0..60 => (Function::Acquire, None),
            _ => (Function::Release, None),
        }
    }
    agrees(
        Kind::Mutex,
        Algorithm::MutexHolds,
        choose_call,
        &[0.0, 0.5, 1.0],
        &Value::Null,
        0.9,
    );
}

#[test]
fn cells_that_are_emptied_are_judged_as_by_brute_force() {
    fn choose_call(written: i64, die: u32) -> (Function, Option<Value>) {
        match die {
            0..35 => (Function::Write, Some(Value::Int(written + 10))),
            35..55 => (Function::Remove, None),
            _ => (Function::Read, None),
        }
    }
    agrees(
        Kind::Kv,
        Algorithm::CellGreedy,
        choose_call,
        &[0.0],
        &Value::Int(3),
        0.5,
    );
}

#[test]
fn cells_that_are_swapped_and_emptied_are_judged_as_by_brute_force() {
    fn choose_call(written: i64, die: u32) -> (Function, Option<Value>) {
        let new = Value::Int(written + 10);
        let old = Value::Int((written + 9 - i64::from(die % 3)).max(3));
        match die {
            0..25 => (Function::Write, Some(new)),
            25..45 => (Function::Cas, Some(Value::list([old, new]))),
            45..60 => (Function::Remove, None),
            60..70 => (Function::Contains, None),
            _ => (Function::Read, None),
        }
    }
    agrees(
        Kind::Kv,
        Algorithm::CellGreedy,
        choose_call,
        &[0.0, 0.5, 1.0],
        &Value::Int(3),
        0.3,
    );
}

#[test]
fn appended_texts_are_judged_as_by_brute_force() {
    fn choose_call(written: i64, die: u32) -> (Function, Option<Value>) {
        let unique = Some(Value::str(&format!("{written} ")));
        match die {
            0..12 => (Function::Write, unique),
            12..15 if written < 10 => (Function::Write, Some(Value::str(""))),
            15..48 => (Function::Append, unique),
            // These texts repeat, and can be concatenated to form each other and the initial text.
            48..60 if written < 10 => (
                Function::Append,
                Some(["a", "ab", "b"][die as usize % 3].into()),
            ),
            _ => (Function::Read, None),
        }
    }
    let initial = Value::str("a");
    agrees(
        Kind::Kv,
        Algorithm::Zones,
        choose_call,
        &[0.0],
        &initial,
        0.6,
    );
}

#[test]
fn queues_are_judged_as_by_brute_force() {
    fn choose_call(written: i64, die: u32) -> (Function, Option<Value>) {
        match die {
            0..50 => (Function::Enqueue, Some(Value::Int(written + 10))),
            _ => (Function::Dequeue, None),
        }
    }
    let initial = Value::list([Value::Int(2), Value::Int(1)]);
    agrees(
        Kind::Queue,
        Algorithm::QueueSweep,
        choose_call,
        &[0.0],
        &initial,
        0.9,
    );
}
