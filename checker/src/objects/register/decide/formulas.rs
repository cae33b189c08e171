//! Puts the decoded operations of a cell as arithmetic, in which the state is the number of a
//! value.

use rustc_hash::FxHashMap;
use testimony_core::Value;
use testimony_core::compact::NEVER;

use super::CellOp;
use crate::objects::register::model::{CellInput as In, CellOutput as Out};
use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::{Arithmetic, Formula, States};

/// Translates the operations into formulas. Returns `None` if values are appended or added to, or
/// if an answer does not fit its call.
///
/// A formula says in which states an operation is legal and which state it leaves, so that the
/// search compares only numbers. A swap of `old` for `new` is `at(old).setting(new)`.
pub(super) fn translate(
    initial: &Value,
    ops: &[CellOp],
) -> Option<(Arithmetic, Vec<Row<Formula>>)> {
    let mut states = StateNumbers::new();
    let mut rows = Vec::with_capacity(ops.len());
    for op in ops {
        rows.push(Row {
            called: op.called,
            returned: op.returned.unwrap_or(NEVER),
            label: formula_of(op, &mut states)?,
        });
    }

    let register = Arithmetic {
        initial: states.intern(initial),
        states: States::Names,
    };
    Some((register, rows))
}

/// The formula of one operation, if it has one.
fn formula_of<'a>(op: &'a CellOp, states: &mut StateNumbers<'a>) -> Option<Formula> {
    Some(match (&op.input, &op.seen) {
        (In::Read | In::Contains, None) | (In::Contains, Some(Out::Done)) => Formula::ALWAYS,
        (In::Write(value), None | Some(Out::Done)) => Formula::ALWAYS.setting(states.intern(value)),
        (In::Remove, None | Some(Out::Done)) => Formula::ALWAYS.setting(ABSENT),
        (In::Cas(old, new), None) if op.returned.is_none() => {
            Formula::at(states.intern(old)).setting(states.intern(new))
        }
        (input, Some(answer)) if op.returned.is_some() => formula_of_answer(input, answer, states)?,
        _ => return None,
    })
}

/// The formula of a completed operation whose answer says something about the state.
fn formula_of_answer<'a>(
    input: &'a In,
    answer: &'a Out,
    states: &mut StateNumbers<'a>,
) -> Option<Formula> {
    Some(match (input, answer) {
        (In::Read, Out::Value(value)) => Formula::at(states.intern(value)),
        (In::Cas(old, new), Out::Swapped) => {
            Formula::at(states.intern(old)).setting(states.intern(new))
        }
        (In::Cas(old, _), Out::NotSwapped(None)) => Formula::except_at(states.intern(old)),
        (In::Cas(old, _), Out::NotSwapped(Some(found))) if found != old => {
            Formula::at(states.intern(found))
        }
        (In::Contains | In::Remove, Out::Was(false)) => Formula::at(ABSENT),
        (In::Contains, Out::Was(true)) => Formula::except_at(ABSENT),
        (In::Remove, Out::Was(true)) => Formula::except_at(ABSENT).setting(ABSENT),
        _ => return None,
    })
}

/// The state of a cell without a value.
const ABSENT: u64 = 0;

/// Gives each distinct value a number. That of null is [`ABSENT`].
struct StateNumbers<'a>(FxHashMap<&'a Value, u64>);

impl<'a> StateNumbers<'a> {
    fn new() -> Self {
        const NULL: &Value = &Value::Null;
        let mut numbers = FxHashMap::default();
        numbers.insert(NULL, ABSENT);
        StateNumbers(numbers)
    }

    /// The number of `value`, which gets the next free one if it is new.
    fn intern(&mut self, value: &'a Value) -> u64 {
        let next = self.0.len() as u64;
        *self.0.entry(value).or_insert(next)
    }
}
