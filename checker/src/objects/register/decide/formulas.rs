//! Puts the decoded operations of a cell as arithmetic, in which the state is the number of a
//! value.

use rustc_hash::FxHashMap;
use testimony_core::Value;
use testimony_core::compact::NEVER;

use super::CellOp;
use crate::objects::register::model::{CellInput as In, CellOutput as Out};
use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::{Arithmetic, Formula, States};

/// Translates the operations into formulas. `None` if values are appended or added to, or an answer
/// does not fit its call.
///
/// A formula says in which states an operation is legal and which state it leaves, so that the
/// search compares only numbers. A swap of `old` for `new` is `at(old).setting(new)`.
pub(super) fn translate(
    initial: &Value,
    ops: &[CellOp],
) -> Option<(Arithmetic, Vec<Row<Formula>>)> {
    // Each distinct value is named by a number.
    let mut names = FxHashMap::default();
    let mut name = |value| {
        let next = names.len() as u64;
        *names.entry(value).or_insert(next)
    };
    let nothing = name(&Value::Null);

    let mut rows = Vec::with_capacity(ops.len());
    for op in ops {
        let label = match (&op.input, &op.seen) {
            (In::Read | In::Contains, None) | (In::Contains, Some(Out::Done)) => Formula::ALWAYS,
            (In::Write(value), None | Some(Out::Done)) => Formula::ALWAYS.setting(name(value)),
            (In::Remove, None | Some(Out::Done)) => Formula::ALWAYS.setting(nothing),
            (In::Cas(old, new), None) if op.returned.is_none() => {
                Formula::at(name(old)).setting(name(new))
            }

            // The remaining cases rely on the answer, which only a returned operation has.
            _ if op.returned.is_none() => return None,
            (In::Read, Some(Out::Value(value))) => Formula::at(name(value)),
            (In::Cas(old, new), Some(Out::Swapped)) => Formula::at(name(old)).setting(name(new)),
            (In::Cas(old, _), Some(Out::NotSwapped(None))) => Formula::except_at(name(old)),
            (In::Cas(old, _), Some(Out::NotSwapped(Some(found)))) if found != old => {
                Formula::at(name(found))
            }
            (In::Contains | In::Remove, Some(Out::Was(false))) => Formula::at(nothing),
            (In::Contains, Some(Out::Was(true))) => Formula::except_at(nothing),
            (In::Remove, Some(Out::Was(true))) => Formula::except_at(nothing).setting(nothing),
            _ => return None,
        };
        rows.push(Row {
            called: op.called,
            returned: op.returned.unwrap_or(NEVER),
            label,
        });
    }

    let object = Arithmetic {
        initial: name(initial),
        states: States::Names,
    };
    Some((object, rows))
}
