//! A refuted window never lies, and a local contradiction is found in few steps.

use std::ops::Range;

use prerequisites::history_seeds;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::{History, Model as Kind, RecordedHistory, Value};

use super::*;
use crate::decide::rounds::{RoundFinding, Rounds};
use crate::entry::typed::TypedJudge;
use crate::objects::counter::model::{Counter, CounterInput, CounterOutput};
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::objects::register::model::Cell;
use crate::search::{SearchAnswer, search};
use crate::simulated::{Fault, Schedule, simulate};
use crate::spec::budget::Budget;
use crate::spec::decode::decode_by_key;
use crate::spec::partition::Partition;

const CELLS: [Kind; 3] = [Kind::Register, Kind::CasRegister, Kind::Kv];

fn drawn(kind: Kind, operations: usize, rng: &mut impl Rng) -> Schedule {
    Schedule {
        processes: rng.random_range(2..=6),
        operations,
        keys: u64::from(kind == Kind::Kv),
        values: rng.random_range(2..=4),
        unknown: [0.0, 0.1][rng.random_range(0..2)],
        failed: 0.05,
        tie: [0.0, 0.5][rng.random_range(0..2)],
        fault: [None, Some((Fault::Stale, 0.05))][rng.random_range(0..2)],
        haste: 0.5,
        actual: rng.random_bool(0.5),
        initial: [Value::Null, Value::Int(1)][rng.random_range(0..2)].clone(),
        ..Schedule::of(kind)
    }
}

type PartitionOf<B> = Partition<<B as Model>::Input, <B as Model>::Output>;

/// The model and the only partition, simplified as before a search; nothing where that settles it.
fn prepared<B: Object>(initial: &Value, history: &RecordedHistory) -> Option<(B, PartitionOf<B>)> {
    let model = B::starting_as(Some(initial)).unwrap();
    let mut part = decode_by_key::<B>(history).unwrap().pop()?;
    let simplified = B::hints().simplify(&model, &part.ops, &Budget::for_tests());
    part.ops = simplified.ops;
    if simplified.impossible.is_some() {
        return None;
    }
    Some((simplified.model.unwrap_or(model), part))
}

fn limits(budget: &Budget) -> Limits<'_> {
    Limits {
        steps: budget.steps,
        bytes: budget.bytes,
        budget,
    }
}

/// Returns how many windows of a history are refuted, and whether it has an order. Asserts that
/// none is refuted if it has one.
fn refuted<B: Object>(schedule: &Schedule, history: &RecordedHistory, name: &str) -> (usize, bool) {
    let Some((model, part)) = prepared::<B>(&schedule.initial, history) else {
        return (0, false);
    };
    let budget = Budget::for_tests();
    let limits = limits(&budget);
    let enough = Limits {
        steps: 100_000,
        ..limits
    };
    let has_order =
        search(&model, &part.ops, Prunings::ALL, enough).answer != SearchAnswer::NoOrder;
    let limits = Limits {
        steps: 20_000,
        ..limits
    };
    let refuter = Refuter {
        model: &model,
        hints: B::hints(),
        ops: &part.ops,
    };
    let last = (0..narrow(part.ops.len())).filter(|&op| part.ops[op as usize].returned.is_some());
    let is_refuted = |&op: &u32| {
        let outnumbered = || refuter.refute_by_counting(op, limits).refuted;
        refuter
            .refute(op, limits)
            .refuted
            .or_else(outnumbered)
            .is_some()
    };
    let refuted = last.step_by(3).filter(is_refuted).count();
    assert!(refuted == 0 || !has_order, "{name}: {history:#?}");
    (refuted, has_order)
}

fn never_refutes_what_has_an_order(kinds: &[Kind], seeds: Range<u64>) {
    let histories = seeds.end - seeds.start;
    let mut all_refuted = 0;
    let mut legal = 0;
    for seed in seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let kind = kinds[rng.random_range(0..kinds.len())];
        let mut schedule = drawn(kind, 60, &mut rng);
        if !CELLS.contains(&kind) {
            schedule.initial = Value::Null;
        }
        let (history, _) = simulate(&schedule, &mut rng);
        let name = format!("{kind}, seed {seed}");
        let (refuted, has_order) = for_object!(kind, B => refuted::<B>(&schedule, &history, &name));
        all_refuted += refuted;
        legal += u64::from(has_order);
    }
    assert!(all_refuted > 10, "{all_refuted} windows were refuted");
    assert!(legal > histories / 8, "{legal} histories had an order");
}

#[test]
fn a_cell_that_has_an_order_is_never_refuted() {
    never_refutes_what_has_an_order(&CELLS, history_seeds(150, 13));
}

#[test]
fn a_counter_that_has_an_order_is_never_refuted() {
    never_refutes_what_has_an_order(&[Kind::Counter], history_seeds(60, 33));
}

#[test]
fn a_set_that_has_an_order_is_never_refuted() {
    never_refutes_what_has_an_order(&[Kind::Set], history_seeds(60, 33));
}

#[test]
fn a_mutex_that_has_an_order_is_never_refuted() {
    never_refutes_what_has_an_order(&[Kind::Mutex], history_seeds(60, 33));
}

#[test]
fn a_log_that_has_an_order_is_never_refuted() {
    never_refutes_what_has_an_order(&[Kind::Log], history_seeds(20, 100));
}

type CounterHistory = History<CounterInput, CounterOutput>;

/// Five processes add 1, 2 or 3 and read. `unknown` outcomes stay unknown, and some late reads miss
/// the last adds.
fn counting(operations: usize, unknown: usize, rng: &mut impl Rng) -> CounterHistory {
    let mut history = History::builder();
    let mut sum = 0_i128;
    let mut process = 5;
    let mut open: Vec<(u64, _, CounterInput, Option<i128>)> = Vec::new();
    let mut idle: Vec<u64> = (0..5).collect();
    let lost = |at: usize| at % (operations / unknown) == 7;
    let mut begun = 0;
    while begun < operations || !open.is_empty() {
        if begun < operations && !idle.is_empty() && rng.random_bool(0.5) {
            let by = idle.swap_remove(rng.random_range(0..idle.len()));
            let input = if lost(begun) || rng.random_bool(0.5) {
                CounterInput::Add(rng.random_range(1..=3))
            } else {
                CounterInput::Read
            };
            let op = history.invoke(by, input);
            if lost(begun) {
                history.unknown(op);
                sum += if rng.random_bool(0.5) {
                    0
                } else {
                    added(input)
                };
                idle.push(process);
                process += 1;
            } else {
                open.push((by, op, input, None));
            }
            begun += 1;
        } else if !open.is_empty() {
            let at = rng.random_range(0..open.len());
            if let (by, op, input, Some(seen)) = open[at] {
                let is_stale = begun + 100 > operations && begun + 50 < operations;
                let missed = i128::from(is_stale && input == CounterInput::Read) * 9;
                history.complete(
                    op,
                    match input {
                        CounterInput::Read => CounterOutput::Value(seen - missed),
                        CounterInput::Add(_) => CounterOutput::Done,
                    },
                );
                idle.push(by);
                open.swap_remove(at);
            } else {
                let (_, _, input, seen) = &mut open[at];
                sum += added(*input);
                *seen = Some(sum);
            }
        }
    }
    history.finish()
}

fn added(input: CounterInput) -> i128 {
    match input {
        CounterInput::Add(amount) => amount,
        CounterInput::Read => 0,
    }
}

/// It is hard to find which adds a read has seen, but easy to find that it has missed some that an
/// earlier read saw.
#[test]
fn a_stale_read_of_a_counter_with_different_adds_and_many_unknown_outcomes_is_found() {
    for seed in 0..4 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let history = counting(5000, 40, &mut rng);
        let model = Counter::new(0);
        let outcome = Rounds {
            model: &model,
            hints: Counter::hints(),
            partitions: &TypedJudge { model: &model }.split(&history),
            budget: &Budget::for_tests(),
        }
        .run();
        assert!(
            matches!(outcome.finding, RoundFinding::Illegal(..)),
            "seed {seed}"
        );
        assert!(
            outcome.work.steps <= 5000,
            "seed {seed}: {:?}",
            outcome.work
        );
    }
}

/// Where the contradiction is local, it takes a window to find it, not the history.
#[test]
fn a_local_contradiction_takes_few_steps_however_long_the_history() {
    let mut found = 0;
    for seed in 0..20 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let schedule = Schedule {
            processes: 5,
            values: 5,
            unknown: 0.0,
            fault: Some((Fault::Stale, 0.002)),
            initial: Value::Null,
            ..drawn(Kind::CasRegister, 4000, &mut rng)
        };
        let (history, _) = simulate(&schedule, &mut rng);
        let Some((model, part)) = prepared::<Cell>(&Value::Null, &history) else {
            continue;
        };
        let budget = Budget::for_tests();
        let exhaustive = search(&model, &part.ops, Prunings::ALL, limits(&budget));
        let (SearchAnswer::NoOrder, Some(last)) = (exhaustive.answer, exhaustive.furthest) else {
            continue;
        };
        let refuter = Refuter {
            model: &model,
            hints: Cell::hints(),
            ops: &part.ops,
        };
        let refutation = refuter.refute(last, limits(&budget));
        assert_eq!(refutation.refuted, Some(last), "seed {seed}");
        assert!(refutation.work.steps < 2000, "seed {seed}: {refutation:?}");
        found += 1;
    }
    assert!(found >= 5, "{found} histories had no order");
}
