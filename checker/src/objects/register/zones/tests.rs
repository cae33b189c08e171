//! Zones against the general search, on random registers whose values are written once.

use std::collections::BTreeMap;

use rand::seq::SliceRandom;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_core::Value;

use super::*;
use crate::objects::register::model::{Cell, CellInput, CellOutput};
use crate::search::{Limits, Prunings, SearchAnswer, search};
use crate::spec::budget::Budget;
use crate::spec::model::Model;
use crate::spec::partition::Op;

type RegisterOp = Op<CellInput, CellOutput>;

/// The operations of one register, and how many values there are.
#[derive(Debug, Default)]
struct ZoneRows {
    rows: Vec<ZoneRow>,
    values: usize,
}

impl ZoneRows {
    fn push(&mut self, called: u32, returned: u32, saw: u32, made: u32) {
        self.rows.push(ZoneRow {
            called: called + 1,
            returned: returned.saturating_add(1),
            register: 0,
            saw,
            made,
        });
    }

    fn judge(&self) -> Zoned {
        let alone = self.judge_in_stretches(1);
        let order = alone.order.concat();
        for threads in 2..4 {
            let together = self.judge_in_stretches(threads);
            assert_eq!(together.order.concat(), order);
            assert_eq!(together.conflicts, alone.conflicts);
            assert_eq!(together.excused, alone.excused);
        }
        alone
    }

    fn judge_in_stretches(&self, threads: usize) -> Zoned {
        let registers = self.rows.iter().map(|row| row.register + 1).max();
        let mut zones = Zones::new(registers.unwrap_or(1), self.values, self.rows.len());
        let id = |value| if value == 0 { INITIAL } else { value };
        let row = |number: u32| {
            let row = &self.rows[number as usize];
            let saw = id(row.saw);
            let made = id(row.made);
            ZoneRow { saw, made, ..*row }
        };
        let mut left = Vec::new();
        for mut stretch in zones.stretches(&self.cuts(threads)) {
            let rows = narrow(stretch.rows.start)..narrow(stretch.rows.end);
            left.extend(rows.filter(|&number| !stretch.take(number, row(number))));
        }
        for number in left {
            zones.add_row(number, row(number));
        }
        zones.judge(self, threads)
    }

    fn cuts(&self, threads: usize) -> Vec<StretchBorder> {
        let mut cuts = Vec::new();
        for stretch in parallel::ranges(self.rows.len(), threads) {
            let rows = self.rows[..stretch.end].iter();
            let values = rows.flat_map(|row| [row.saw, row.made]);
            let values = values.filter(|&value| value != NONE).max();
            cuts.push(StretchBorder {
                rows: stretch.end,
                values: values.map_or(0, |value| value as usize + 1),
            });
        }
        cuts.pop();
        cuts
    }
}

impl Times for ZoneRows {
    fn called(&self, row: u32) -> u32 {
        self.rows[row as usize].called
    }

    fn returned(&self, row: u32) -> u32 {
        self.rows[row as usize].returned
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DrawnTimes {
    called: u32,
    effect: u32,
    returned: u32,
}

/// Draws a linearizable history of a register, and then replaces each observed value by a random
/// one with the probability `lies`.
fn register(operations: u32, width: u32, lies: f64, rng: &mut impl Rng) -> ZoneRows {
    let mut spans: Vec<DrawnTimes> = (0..operations)
        .map(|at| {
            let called = 10 * at + rng.random_range(0..10);
            let long = if rng.random_bool(0.1) { 10 } else { 1 };
            let returned = called + 1 + rng.random_range(0..10 * width * long);
            DrawnTimes {
                called,
                effect: rng.random_range(called..returned),
                returned,
            }
        })
        .collect();
    spans.sort_unstable();
    let places = places(&spans, rng.random_bool(0.2));
    let mut by_effect: Vec<usize> = (0..spans.len()).collect();
    by_effect.sort_by_key(|&number| spans[number].effect);
    let mut accesses = vec![(NONE, NONE, true); spans.len()];
    let mut current = 0;
    let mut values = 1;
    for number in by_effect {
        let known = !rng.random_bool(0.15);
        let happens = known || rng.random_bool(0.5);
        let (saw, made) = match rng.random_range(0..10) {
            0..5 => (current, NONE),
            5..8 => (NONE, values),
            _ => (current, values),
        };
        values += u32::from(made != NONE);
        if happens && made != NONE {
            current = made;
        }
        accesses[number] = (saw, made, known);
    }
    let mut rows = with_values(values);
    for ((saw, made, known), (called, returned)) in accesses.into_iter().zip(places) {
        let lie = saw != NONE && rng.random_bool(lies);
        let saw = if lie {
            rng.random_range(0..values)
        } else {
            saw
        };
        if known || made != NONE {
            rows.push(called, if known { returned } else { NONE }, saw, made);
        }
    }
    rows
}

/// An empty history of one register with this number of `values`.
fn with_values(values: u32) -> ZoneRows {
    ZoneRows {
        rows: Vec::new(),
        values: values as usize,
    }
}

/// Dense places of calls and returns; where tied, several have one place.
fn places(spans: &[DrawnTimes], tied: bool) -> Vec<(u32, u32)> {
    let coarse = |time: u32| if tied { time / 8 } else { time };
    let events = spans
        .iter()
        .flat_map(|span| [(coarse(span.called), false), (coarse(span.returned), true)]);
    let mut order: Vec<(u32, bool)> = events.collect();
    order.sort_unstable();
    order.dedup();
    let place = |event| u32::try_from(order.binary_search(&event).unwrap()).unwrap();
    spans
        .iter()
        .map(|span| {
            (
                place((coarse(span.called), false)),
                place((coarse(span.returned), true)),
            )
        })
        .collect()
}

/// The rows as operations of a cell.
fn ops(rows: &ZoneRows, chosen: &[u32], weakened: &[u32]) -> Vec<RegisterOp> {
    let value = |id: u32| Value::Int(i64::from(id));
    let op = |&number: &u32| {
        let ZoneRow {
            called,
            returned,
            saw,
            made,
            ..
        } = rows.rows[number as usize];
        let saw = if weakened.contains(&number) {
            NONE
        } else {
            saw
        };
        let (input, output) = match (saw, made) {
            (saw, NONE) => (CellInput::Read, CellOutput::Value(value(saw))),
            (NONE, made) => (CellInput::Write(value(made)), CellOutput::Done),
            (saw, made) => (CellInput::Cas(value(saw), value(made)), CellOutput::Swapped),
        };
        Op {
            source: number,
            input,
            seen: (returned != NONE).then_some(output),
            called,
            returned: (returned != NONE).then_some(returned),
            after: None,
        }
    };
    chosen.iter().map(op).collect()
}

fn has_order(ops: &[RegisterOp]) -> bool {
    let budget = Budget::for_tests();
    let limits = Limits {
        steps: budget.steps,
        bytes: budget.bytes,
        budget: &budget,
    };
    let model = Cell::new(Value::Int(0));
    match search(&model, ops, Prunings::ALL, limits).answer {
        SearchAnswer::Order(_) => true,
        SearchAnswer::NoOrder => false,
        SearchAnswer::GaveUp(why) => panic!("{why}"),
    }
}

/// Whether an order respects real time and the model, and has every completed operation once.
fn explains(ops: &[RegisterOp], order: &[u32]) -> bool {
    let model = Cell::new(Value::Int(0));
    let mut state = model.init();
    let mut latest = 0;
    let mut seen = BTreeMap::new();
    for &number in order {
        let op = &ops[number as usize];
        let in_time = op.returned.is_none_or(|returned| latest <= returned);
        latest = latest.max(op.called);
        let next = model.step(&state, &op.input, op.seen.as_ref());
        let (true, Some(next), None) = (in_time, next, seen.insert(number, ())) else {
            return false;
        };
        state = next;
    }
    (0..)
        .zip(ops)
        .all(|(number, op)| op.returned.is_none() || seen.contains_key(&number))
}

/// Runs the zone algorithm, verifies its order or conflict, and returns whether there is an order.
fn judged(rows: &ZoneRows, seed: u64) -> bool {
    let all: Vec<u32> = (0..).zip(&rows.rows).map(|(number, _)| number).collect();
    let whole = ops(rows, &all, &[]);
    let zoned = rows.judge();
    assert_eq!(
        zoned.excused,
        [false],
        "seed {seed}: values are written once"
    );
    if let [conflict] = &*zoned.conflicts {
        assert!(!has_order(&whole), "seed {seed}: {whole:#?}");
        let core = ops(rows, &conflict.rows, &conflict.weakened);
        assert!(!has_order(&core), "seed {seed}: {core:#?} of {whole:#?}");
        return false;
    }
    let order = zoned.order.concat();
    assert!(
        explains(&whole, &order),
        "seed {seed}: {order:?} {whole:#?}"
    );
    true
}

fn count() -> u64 {
    prerequisites::histories(2_000)
}

#[test]
fn small_registers_are_judged_as_by_the_search() {
    let mut legal = 0;
    let mut illegal = 0;
    for seed in 0..count() {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let lies = [0.0, 0.1, 0.3][rng.random_range(0..3)];
        let operations = rng.random_range(0..12);
        let width = rng.random_range(1..6);
        let rows = register(operations, width, lies, rng);
        if judged(&rows, seed) {
            legal += 1;
        } else {
            illegal += 1;
        }
    }
    assert!(
        legal > count() / 3 && illegal > count() / 10,
        "{legal} {illegal}"
    );
}

#[test]
fn long_registers_are_judged_as_by_the_search() {
    let mut legal = 0;
    let mut illegal = 0;
    for seed in 0..count() / 100 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let lies = [0.0, 0.002, 0.02][rng.random_range(0..3)];
        let rows = register(200, rng.random_range(1..8), lies, rng);
        if judged(&rows, seed) {
            legal += 1;
        } else {
            illegal += 1;
        }
    }
    assert!(
        legal > count() / 500 && illegal > count() / 500,
        "{legal} {illegal}"
    );
}

/// The rows of two registers in the order of their calls. Times of the second are a little later.
fn side_by_side(first: &ZoneRows, second: &ZoneRows) -> (ZoneRows, Vec<(u32, u32)>) {
    let mut all: Vec<(ZoneRow, (u32, u32))> = Vec::new();
    for (register, rows) in [(0, first), (1, second)] {
        for (number, row) in (0..).zip(&rows.rows) {
            let called = 2 * row.called + register;
            let returned = row.returned.saturating_mul(2);
            let row = ZoneRow {
                called,
                returned: returned.saturating_add(register),
                register,
                ..*row
            };
            all.push((row, (register, number)));
        }
    }
    all.sort_by_key(|(row, _)| row.called);
    let (rows, numbers) = all.into_iter().unzip();
    let values = first.values.max(second.values);
    (ZoneRows { rows, values }, numbers)
}

#[test]
fn registers_with_the_same_values_are_judged_each_for_itself() {
    for seed in 0..count() / 20 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let lies = [0.0, 0.05][rng.random_range(0..2)];
        let mut register = || register(rng.random_range(0..30), 4, lies, rng);
        let alone = [register(), register()];
        let (both, numbers) = side_by_side(&alone[0], &alone[1]);
        let zoned = both.judge();
        let clashes: Vec<u32> = zoned
            .conflicts
            .iter()
            .map(|conflict| conflict.register)
            .collect();
        let mut orders = [Vec::new(), Vec::new()];
        for row in zoned.order.concat() {
            let (register, number) = numbers[row as usize];
            orders[register as usize].push(number);
        }
        for (register, rows) in (0..).zip(&alone) {
            let is_legal = rows.judge().conflicts.is_empty();
            assert_eq!(clashes.contains(&register), !is_legal, "{seed}");
            let all: Vec<u32> = (0..narrow(rows.rows.len())).collect();
            let order = &orders[register as usize];
            assert!(
                !clashes.is_empty() || explains(&ops(rows, &all, &[]), order),
                "{seed}"
            );
        }
    }
}

#[test]
fn a_value_written_twice_is_not_covered() {
    let mut rows = with_values(2);
    rows.push(0, 1, NONE, 1);
    rows.push(2, 3, NONE, 1);
    assert_eq!(rows.judge().excused, [true]);
}

/// Two hundred writers are open at once, and all through there is a read of each of their values.
#[test]
fn many_open_operations_are_no_trouble() {
    let mut rows = with_values(201);
    for writer in 0..200 {
        rows.push(writer, 1000 + writer, NONE, writer + 1);
    }
    let mut readers: Vec<u32> = (0..200).collect();
    readers.shuffle(&mut ChaCha8Rng::seed_from_u64(1));
    for (place, value) in (200..).zip(readers) {
        rows.push(place, 2000 + place, value + 1, NONE);
    }
    assert_eq!(rows.judge().order.concat().len(), 400);
}
