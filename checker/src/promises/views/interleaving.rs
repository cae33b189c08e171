//! Looks for a sequentially consistent order of registers whose values repeat.
//!
//! A read of one of five values has hundreds of possible sources, too many to guess. But most
//! stores apply their updates in real time, and only serve old reads. This search tries such
//! orders alone, so its failure proves nothing. The model replays any order that it finds.

mod lanes;
#[cfg(test)]
mod tests;

use rustc_hash::FxHashMap;
use testimony_core::Value;

use crate::decide::passes::Passes;
use crate::decide::timeline::NEVER;
use crate::objects::register::model::{Cell, CellInput as In, CellOutput as Out};
use crate::promises::attempt::{Attempt, Failure, predecessors};
use crate::search::Limits;
use crate::spec::decode::{Decode, decode_one, key_of};
use crate::spec::model::Model;
use crate::spec::operations::{Recorded, answer};
use crate::spec::partition::narrow;
use crate::spec::verdict::Reason;
use lanes::{InterleavedOp, Leeway, SessionLanes, ValueDemand};

/// The usual store; one with a replica far behind; and one that acknowledges updates early.
const LEEWAYS: [Leeway; 3] = [
    Leeway { slack: 0, lag: 512 },
    Leeway {
        slack: 0,
        lag: 16_384,
    },
    Leeway {
        slack: 256,
        lag: 16_384,
    },
];

/// The most steps without progress, for each operation and in all. Even an unlimited budget must
/// come back to the search that can refute.
const PATIENCE_EACH: u64 = 256;
const MOST_PATIENCE: u64 = 2_000_000;

/// Every state has the values of all keys. The time of the search for views does not depend on
/// their number.
const MOST_KEYS: usize = 1_024;

/// Whether it finds an order that keeps every session and explains every answer.
pub(super) fn is_found(attempt: &Attempt<'_>, all: &[Recorded]) -> Result<bool, Failure> {
    let cell = Cell::starting_as(attempt.initial)?;
    let Some(registers) = NumberedRegisters::new(cell.initial(), all) else {
        return Ok(false);
    };
    if registers.initial.len() > MOST_KEYS {
        return Ok(false);
    }

    for leeway in LEEWAYS {
        attempt.may_go_on()?;
        if let Some(order) = registers.search(attempt, leeway) {
            verify(&cell, all, &order).map_err(Reason::EvidenceFailed)?;
            return Ok(true);
        }
    }
    Ok(false)
}

/// A history with numbers for its keys and values.
#[derive(Default)]
struct NumberedRegisters {
    ops: Vec<InterleavedOp>,
    /// The first value of each key.
    initial: Vec<u32>,
    values: FxHashMap<(u32, Value), u32>,
}

impl NumberedRegisters {
    /// Converts a history of registers to a compact form, with numbers for its keys and values.
    /// Returns `None` if values are appended or added to, or an answer does not fit its call.
    fn new(initial: &Value, all: &[Recorded]) -> Option<Self> {
        let mut registers = NumberedRegisters::default();
        let mut key_numbers = FxHashMap::default();
        for (op, follows) in all.iter().zip(predecessors(all)) {
            let key = *key_numbers
                .entry(key_of(&op.input))
                .or_insert_with(|| registers.add_register(initial));

            let (input, output) = decode_one::<Cell>(op).ok()?;
            let written = written_value(&input, output.as_ref());
            let compact_op = InterleavedOp {
                key,
                demand: registers.required_value(key, &input, output.as_ref())?,
                writes: written.map(|value| registers.intern_value(key, value)),
                called: op.called,
                returned: op.returned.unwrap_or(NEVER),
                follows,
            };
            registers.ops.push(compact_op);
        }
        Some(registers)
    }

    /// Adds a register that starts as `initial`, and returns the number of its key.
    fn add_register(&mut self, initial: &Value) -> u32 {
        let key = narrow(self.initial.len());
        let value = self.intern_value(key, initial);
        self.initial.push(value);
        key
    }

    fn intern_value(&mut self, key: u32, value: &Value) -> u32 {
        let next = narrow(self.values.len());
        *self.values.entry((key, value.clone())).or_insert(next)
    }

    fn required_value(
        &mut self,
        key: u32,
        input: &In,
        output: Option<&Out>,
    ) -> Option<ValueDemand> {
        use ValueDemand::{Any, Is, IsNot};
        Some(match (input, output) {
            (In::Write(_) | In::Remove | In::Contains, None | Some(Out::Done)) => Any,
            (In::Read, Some(Out::Value(found))) => Is(self.intern_value(key, found)),
            (In::Cas(old, _), None | Some(Out::Swapped)) => Is(self.intern_value(key, old)),
            (In::Cas(old, _), Some(Out::NotSwapped(None))) => IsNot(self.intern_value(key, old)),
            (In::Cas(old, _), Some(Out::NotSwapped(Some(found)))) if found != old => {
                Is(self.intern_value(key, found))
            }
            (In::Contains | In::Remove, Some(Out::Was(false))) => {
                Is(self.intern_value(key, &Value::Null))
            }
            (In::Contains | In::Remove, Some(Out::Was(true))) => {
                IsNot(self.intern_value(key, &Value::Null))
            }
            _ => return None,
        })
    }

    /// Searches with a quarter of the steps that are left.
    fn search(&self, attempt: &Attempt<'_>, leeway: Leeway) -> Option<Vec<u32>> {
        let left = attempt.limits();
        let steps = left.steps / 4;
        let patience = (PATIENCE_EACH * self.ops.len() as u64)
            .min(MOST_PATIENCE)
            .min(steps / 4);

        let mut order = Vec::with_capacity(self.ops.len());
        let mut lanes = SessionLanes::new(&self.ops, self.initial.len(), self.values.len(), leeway);
        let mut state = lanes.start(&self.initial, &mut order);
        let mut passes = Passes::new(lanes, state.clone());
        let path = passes.run(Limits { steps, ..left }, patience);
        attempt.spend(passes.steps());

        for update in path.ok()? {
            passes.course.apply(&mut state, update, &mut order);
        }
        Some(order)
    }
}

/// The value that an operation writes if it takes effect. A remove writes null.
fn written_value<'a>(input: &'a In, output: Option<&Out>) -> Option<&'a Value> {
    match input {
        In::Write(new) => Some(new),
        In::Cas(_, new) if !matches!(output, Some(Out::NotSwapped(_))) => Some(new),
        In::Remove if !matches!(output, Some(Out::Was(false))) => Some(&Value::Null),
        _ => None,
    }
}

/// Replays an order on the model. It must have every completed operation, none twice, and each
/// after the one that its session completed before.
fn verify(cell: &Cell, all: &[Recorded], order: &[u32]) -> Result<(), String> {
    let before = predecessors(all);
    let mut is_placed = vec![false; all.len()];
    let mut values = FxHashMap::default();
    for &number in order {
        let number = number as usize;
        let op = &all[number];
        let (input, output) = decode_one::<Cell>(op)?;
        let value = values
            .entry(key_of(&op.input))
            .or_insert_with(|| cell.init());
        let is_next = before[number].is_none_or(|before| is_placed[before as usize]);
        if is_placed[number] || !is_next || !cell.advance(value, &input, output.as_ref()) {
            return Err(format!(
                "operation {} cannot happen at its place",
                op.call.index
            ));
        }
        is_placed[number] = true;
    }

    for (op, is_placed) in all.iter().zip(is_placed) {
        if answer(op).is_some() && !is_placed {
            return Err(format!("the order lacks operation {}", op.call.index));
        }
    }
    Ok(())
}
