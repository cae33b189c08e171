//! Appends whose order the reads name: compare-and-sets and writes.
//!
//! Name each state of the cell after the update that made it. If a text that was read splits in one
//! way only, into a beginning with one writer and appends, then exactly these updates made it, with
//! no other in between. So the read saw the state of its last append, and each of its appends
//! swapped the state of the piece before for its own. An append that no read shows made a state
//! that nothing saw, even after more appends; it can happen wherever a write can, and is one.
//!
//! The new history has the same orders as the old, and writes each value once.

use rustc_hash::FxHashMap;
use testimony_history::Value;

use super::CellOp;
use crate::objects::register::model::{CellInput, CellOutput};
use crate::objects::register::spelling::{Speller, Spelling, text};

/// The name of the first state. Every other has the number of the update that made it.
pub(super) const FIRST: i64 = -1;
/// The name of a state that no order reaches.
const UNREACHED: i64 = -2;

/// The operations of a cell that starts as [`FIRST`]. `None` unless it has only reads, writes and
/// appends of texts, and each read names its updates.
pub(super) fn without_appends(initial: &Value, ops: &[CellOp]) -> Option<Vec<CellOp>> {
    let mut speller = Speller::default();
    // By text: the state and the value of its only writer.
    let mut writers = FxHashMap::default();
    writers.insert(text(initial)?, Some((FIRST, initial)));
    for (number, op) in (0_u32..).zip(ops) {
        match (&op.input, &op.seen) {
            (CellInput::Read, None | Some(CellOutput::Value(_))) => {}
            (CellInput::Write(value), None | Some(CellOutput::Done)) => {
                let (known, only) = (writers.entry(text(value)?), Some((number.into(), value)));
                known.and_modify(|it| *it = None).or_insert(only);
            }
            (CellInput::Append(more), None | Some(CellOutput::Done)) if !more.is_empty() => {
                speller.may_append(more.as_bytes(), number);
            }
            _ => return None,
        }
    }
    writers.keys().for_each(|it| speller.may_begin(it));
    // By operation: the state that it found, if a read tells.
    let mut found = vec![None; ops.len()];
    for (number, op) in ops.iter().enumerate() {
        let Some(CellOutput::Value(value)) = &op.seen else {
            continue;
        };
        let whole = text(value)?;
        found[number] = Some(match speller.spell(whole) {
            Spelling::Impossible => UNREACHED,
            Spelling::Several => return None,
            Spelling::Only(length, appends) => {
                let (state, written) = writers[&whole[..length]]?;
                let follow = |state: i64, &append: &u32| {
                    (*found[append as usize].get_or_insert(state) == state).then_some(append.into())
                };
                let last = appends.iter().try_fold(state, follow);
                // No value is appended to like the empty text, but a read tells the two apart.
                let last = last.filter(|_| !appends.is_empty() || written == value);
                last.unwrap_or(UNREACHED)
            }
        });
    }
    Some((0..).zip(ops).zip(found).map(renamed).collect())
}

fn renamed(((number, op), found): ((i64, &CellOp), Option<i64>)) -> CellOp {
    let (input, seen) = match (&op.input, found.map(Value::Int)) {
        (CellInput::Read, found) => (CellInput::Read, found.map(CellOutput::Value)),
        (_, None) => (CellInput::Write(Value::Int(number)), op.seen.clone()),
        (_, Some(found)) => (
            CellInput::Cas(found, Value::Int(number)),
            op.returned.map(|_| CellOutput::Swapped),
        ),
    };
    CellOp { input, seen, ..*op }
}
