//! Tests the priced search against brute force, and on histories with too few unknown writes.

use prerequisites::history_seeds;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use testimony_core::{History, Model as Kind, RecordedHistory, Value};

use super::*;
use crate::entry::oracle::judge_recorded;
use crate::entry::typed::TypedJudge;
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::objects::register::model::{Cell, CellInput, CellOutput};
use crate::search::tests::small;
use crate::simulated::{Schedule, simulate};
use crate::spec::budget::Budget;
use crate::spec::decode::decode_by_key;
use crate::spec::partition::narrow;

fn limits(budget: &Budget) -> Limits<'_> {
    Limits {
        steps: budget.steps,
        bytes: budget.bytes,
        budget,
    }
}

/// Whether the priced search refutes some partition. Asserts that the prunings do not change that.
fn is_refuted<B: Object>(history: &RecordedHistory) -> bool {
    let model = B::starting_as(None).unwrap();
    let budget = Budget::for_tests();
    let alike = Prunings {
        alike: true,
        ..Prunings::NONE
    };
    let refuted = [Prunings::NONE, alike, Prunings::ALL].map(|prunings| {
        let parts = decode_by_key::<B>(history).unwrap();
        parts.iter().any(|part| {
            let start = vec![model.init()];
            let found = search_priced(&model, start, &part.ops, prunings, limits(&budget));
            found.answer == SearchAnswer::NoOrder
        })
    });
    assert_eq!(refuted, [refuted[0]; 3], "{history:#?}");
    refuted[0]
}

#[test]
fn what_brute_force_explains_is_never_refuted_and_most_others_are() {
    let mut refuted = 0;
    let mut illegal = 0;
    for kind in [Kind::Register, Kind::CasRegister, Kind::Set, Kind::Mutex] {
        for seed in history_seeds(500, 4) {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let schedule = Schedule {
                unknown: 0.3,
                ..small(kind, &mut rng)
            };
            let (history, _) = simulate(&schedule, &mut rng);
            let legal = judge_recorded(kind, None, &history).unwrap();
            let is_refuted = for_object!(kind, B => is_refuted::<B>(&history));
            let name = format!("{kind}, seed {seed}: {history:#?}");
            assert!(!is_refuted || legal == Some(false), "{name}");
            refuted += usize::from(is_refuted);
            illegal += usize::from(legal == Some(false));
        }
    }
    assert!(illegal > 100, "{illegal} were illegal");
    assert!(refuted * 50 > illegal * 49, "{refuted} of {illegal}");
}

/// `writes` unknown writes of 1, and `others` unknown writes of 3, which no read needs. Then,
/// `reads` times, 2 is written and 1 is read.
fn wrong_reads(writes: usize, others: usize, reads: usize) -> History<CellInput, CellOutput> {
    let mut history = History::builder();
    let values = (0..writes).map(|_| 1).chain((0..others).map(|_| 3));
    for (process, value) in (1..).zip(values) {
        let op = history.invoke(process, CellInput::Write(Value::Int(value)));
        history.unknown(op);
    }
    for _ in 0..reads {
        let write = history.invoke(0, CellInput::Write(Value::Int(2)));
        history.complete(write, CellOutput::Done);
        let read = history.invoke(0, CellInput::Read);
        history.complete(read, CellOutput::Value(Value::Int(1)));
    }
    history.finish()
}

fn searched(history: &History<CellInput, CellOutput>) -> Found {
    let model = Cell::default();
    let ops = &TypedJudge { model: &model }.split(history)[0].ops;
    let start = vec![model.init()];
    search_priced(
        &model,
        start,
        ops,
        Prunings::NONE,
        limits(&Budget::for_tests()),
    )
}

#[test]
fn one_wrong_read_more_than_there_are_unknown_writes_is_refuted() {
    for writes in [1, 4, 100] {
        let enough = searched(&wrong_reads(writes, 0, writes)).answer;
        assert!(matches!(enough, SearchAnswer::GaveUp(_)), "{enough:?}");
        let too_few = searched(&wrong_reads(writes, 0, writes + 1)).answer;
        assert_eq!(too_few, SearchAnswer::NoOrder);
    }
}

/// The 60 unneeded writes have 2^60 subsets. At equal prices they would also pay for far more wrong
/// reads than the history has.
#[test]
fn unneeded_operations_become_cheap() {
    let found = searched(&wrong_reads(3, 60, 4));
    assert_eq!(found.answer, SearchAnswer::NoOrder);
    assert!(found.work.steps < 1000, "{:?}", found.work);
}

/// A dozen writes are open for as long as reads of one of them go on: each read is passed at once,
/// from each of two thousand places.
#[test]
fn limits_are_looked_at_where_every_return_is_passed_at_once() {
    let mut history = History::builder();
    let writes: Vec<_> = (1_i64..=12)
        .map(|value| {
            history.invoke(
                100 + value.unsigned_abs(),
                CellInput::Write(Value::Int(value)),
            )
        })
        .collect();
    for _ in 0..2000 {
        let read = history.invoke(0, CellInput::Read);
        history.complete(read, CellOutput::Value(Value::Int(1)));
    }
    for write in writes {
        history.complete(write, CellOutput::Done);
    }
    let model = Cell::default();
    let ops = &TypedJudge { model: &model }.split(&history.finish())[0].ops;
    let budget = Budget::for_tests();
    let few = Limits {
        steps: 10_000,
        ..limits(&budget)
    };
    let found = search_priced(&model, vec![model.init()], ops, Prunings::ALL, few);
    assert_eq!(found.answer, SearchAnswer::GaveUp(Reason::Steps));
    assert!(found.work.steps < 20_000, "{:?}", found.work);
}

/// Each process reads before its write becomes unknown, and a link says that the read came first.
#[test]
fn operations_that_are_alike_but_for_their_links_have_one_price() {
    let mut history = History::builder();
    for process in 1..=63 {
        let read = history.invoke(process, CellInput::Read);
        history.complete(read, CellOutput::Value(Value::Null));
        let value = if process <= 3 { 1 } else { 3 };
        let write = history.invoke(process, CellInput::Write(Value::Int(value)));
        history.unknown(write);
    }
    let mut operations = history.finish().operations().to_vec();
    for write in (1..operations.len()).step_by(2) {
        operations[write].after = Some(narrow(write - 1));
    }
    let last = operations.iter().filter_map(|op| op.returned).max();
    let moved = last.expect("reads have returned") + 1;
    for mut op in wrong_reads(0, 0, 4).operations().to_vec() {
        op.called += moved;
        op.returned = op.returned.map(|returned| returned + moved);
        operations.push(op);
    }
    let found = searched(&History::from_operations(operations));
    assert_eq!(found.answer, SearchAnswer::NoOrder);
}

/// There are as many unknown writes as wrong reads, but some of them are called too late.
#[test]
fn an_operation_cannot_be_used_before_its_call() {
    let mut history = History::builder();
    for round in 0..42 {
        let unknown = match round {
            0 => 1..41,
            41 => 41..43,
            _ => 0..0,
        };
        for process in unknown {
            let write = history.invoke(process, CellInput::Write(Value::Int(1)));
            history.unknown(write);
        }
        let write = history.invoke(0, CellInput::Write(Value::Int(2)));
        history.complete(write, CellOutput::Done);
        let read = history.invoke(0, CellInput::Read);
        history.complete(read, CellOutput::Value(Value::Int(1)));
    }
    assert_eq!(searched(&history.finish()).answer, SearchAnswer::NoOrder);
}
