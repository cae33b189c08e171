//! Rewrites appends as compare-and-sets and writes, where the reads reveal their order.
//!
//! Name each state of the cell after the update that made it. If a text that was read splits in one
//! way only, into a beginning with one writer and appends, then exactly these updates made it, with
//! no other in between. So the read saw the state of its last append, and each of its appends
//! swapped the state of the piece before for its own. An append that no read shows made a state
//! that nothing saw, even after more appends; it can happen wherever a write can, and is one.
//!
//! The new history has the same orders as the old, and writes each value once.

use rustc_hash::FxHashMap;
use testimony_core::Value;

use super::CellOp;
use crate::objects::register::model::{CellInput, CellOutput};
use crate::objects::register::spelling::{Speller, Spelling, text};

/// The id of the register's initial state. Every other state's id is the number of the update that
/// made it.
pub(super) const FIRST: i64 = -1;
/// The name of a state that no order reaches.
const UNREACHED: i64 = -2;

/// Rewrites appends as writes and compare-and-sets of state ids, on a register that starts as
/// [`FIRST`]. `None` unless there are only reads, writes and appends of texts, and each read
/// identifies its updates.
///
/// A state's id is the number of the update that made it. If operation 0 wrote `"a"`, operation 1
/// appended `"b"`, and a read saw `"ab"`, then the append swaps 0 for 1, and the read sees 1.
pub(super) fn without_appends(initial: &Value, ops: &[CellOp]) -> Option<Vec<CellOp>> {
    let mut speller = Speller::default();
    let writers = index_updates(initial, ops, &mut speller)?;

    // Go through the reads first, because only they reveal which state each append found.
    let mut found_states = vec![None; ops.len()];
    for (number, op) in ops.iter().enumerate() {
        if let Some(CellOutput::Value(value)) = &op.seen {
            let state = trace_read(value, &writers, &mut speller, &mut found_states)?;
            found_states[number] = Some(state);
        }
    }

    let mut rewritten = Vec::with_capacity(ops.len());
    for ((number, op), found_state) in (0..).zip(ops).zip(found_states) {
        rewritten.push(with_state_ids(number, op, found_state));
    }
    Some(rewritten)
}

/// Splits a text that was read into a write and appends, and notes the state that each append
/// found. Returns the state that the read found, or `None` if that cannot be determined.
fn trace_read<'a>(
    value: &'a Value,
    writers: &TextWriters<'a>,
    speller: &mut Speller,
    found_states: &mut [Option<i64>],
) -> Option<i64> {
    let read_text = text(value)?;
    match speller.spell(read_text) {
        Spelling::Impossible => Some(UNREACHED),
        Spelling::Several => None,
        Spelling::Only(written_length, appends) => {
            let write = writers[&read_text[..written_length]]?;
            // An append treats an absent value as the empty text, but a read tells the two apart.
            if appends.is_empty() && write.value != value {
                return Some(UNREACHED);
            }
            Some(follow_appends(write.state, &appends, found_states))
        }
    }
}

/// The write of each written text, or `None` for a text that was written several times.
type TextWriters<'a> = FxHashMap<&'a [u8], Option<TextWrite<'a>>>;

/// The only write of a text, or the initial value.
#[derive(Clone, Copy)]
struct TextWrite<'a> {
    state: i64,
    value: &'a Value,
}

/// Indexes the writes by their texts, and registers all written and appended texts with `speller`.
/// Returns `None` unless there are only reads, writes and appends of texts.
fn index_updates<'a>(
    initial: &'a Value,
    ops: &'a [CellOp],
    speller: &mut Speller,
) -> Option<TextWriters<'a>> {
    let mut writers = TextWriters::default();
    index_write(&mut writers, initial, FIRST)?;
    for (number, op) in (0_u32..).zip(ops) {
        match (&op.input, &op.seen) {
            (CellInput::Read, None | Some(CellOutput::Value(_))) => {}
            (CellInput::Write(value), None | Some(CellOutput::Done)) => {
                index_write(&mut writers, value, number.into())?;
            }
            (CellInput::Append(suffix), None | Some(CellOutput::Done)) if !suffix.is_empty() => {
                speller.may_append(suffix.as_bytes(), number);
            }
            _ => return None,
        }
    }
    for written in writers.keys() {
        speller.may_begin(written);
    }
    Some(writers)
}

/// Notes that a write of `value` made `state`. Returns `None` if `value` is neither text nor null.
fn index_write<'a>(writers: &mut TextWriters<'a>, value: &'a Value, state: i64) -> Option<()> {
    writers
        .entry(text(value)?)
        .and_modify(|writer| *writer = None)
        .or_insert(Some(TextWrite { state, value }));
    Some(())
}

/// Notes in `found` that `appends` followed `state` one after the other, and returns the last
/// state. An append happens once, so that is [`UNREACHED`] if one is known to have found another
/// state.
fn follow_appends(mut state: i64, appends: &[u32], found: &mut [Option<i64>]) -> i64 {
    for &append in appends {
        if *found[append as usize].get_or_insert(state) != state {
            return UNREACHED;
        }
        state = append.into();
    }
    state
}

/// Rewrites operation `number` in terms of named states. An append becomes a compare-and-set if a
/// read reveals the state that it `found`, and otherwise a write.
fn with_state_ids(number: i64, op: &CellOp, found: Option<i64>) -> CellOp {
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
