//! Represents a text by a polynomial hash, so that an append is a multiplication and an addition.

use testimony_core::Value;
use testimony_core::compact::{Action, Fate, ValueId};

use crate::objects::object::rows::KeyRows;
use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::{Arithmetic, Formula, States};

/// The base of the hash. It is odd, so that no power is zero and no append looks like a write.
const BASE: u64 = 0x9e37_79b9_7f4a_7c15;
/// How many bytes are multiplied at once, since reads are long.
const BLOCK: usize = 8;

/// The formulas over hashes; `None` unless the key has only reads, writes and appends of texts.
pub(super) fn formulas(
    initial: &Value,
    key: KeyRows<'_>,
) -> Option<(Arithmetic, Vec<Row<Formula>>)> {
    let value = |id| (id != ValueId::ABSENT).then(|| key.history.values().get(id));
    let rows = key.translate(|_, row| match row.action {
        Action::Read if row.fate == Fate::Unknown => Some(Formula::ALWAYS),
        Action::Read if row.argument == ValueId::ABSENT => {
            Some(Formula::at(hash(&value(row.answer)?)?))
        }
        Action::Write => Some(Formula::ALWAYS.setting(hash(&value(row.argument)?)?)),
        Action::Append => match value(row.argument)? {
            Value::Str(text) => Some(Formula {
                times: BASE.wrapping_pow(text.len().try_into().ok()?),
                ..Formula::ALWAYS.adding(polynomial_hash(text.as_bytes()))
            }),
            _ => None,
        },
        _ => None,
    })?;
    Some((
        Arithmetic {
            initial: hash(initial)?,
            states: States::Hashes,
        },
        rows,
    ))
}

/// The hash of a text. An absent value hashes like the empty text, since appends treat it so.
fn hash(value: &Value) -> Option<u64> {
    match value {
        Value::Null => Some(0),
        Value::Str(text) => Some(polynomial_hash(text.as_bytes())),
        _ => None,
    }
}

fn polynomial_hash(bytes: &[u8]) -> u64 {
    let digit = |number: u64, &byte: &u8| number.wrapping_mul(BASE).wrapping_add(byte.into());
    let shift = [0; BLOCK].iter().fold(1, digit);
    let (blocks, rest) = bytes.as_chunks::<BLOCK>();
    let block = |number: u64, block: &[u8; BLOCK]| {
        number
            .wrapping_mul(shift)
            .wrapping_add(block.iter().fold(0, digit))
    };
    rest.iter().fold(blocks.iter().fold(0, block), digit)
}
