//! A counter as arithmetic: the state is its value.

use std::hint::select_unpredictable;

use testimony_core::compact::{self, Action, Fate, ValueId, Values};

use super::model::Counter;
use crate::objects::object::rows::{AsFormulas, KeyRows};
use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::{Arithmetic, Formula, States};

/// The largest magnitude of an initial value. From it, 2^30 adds of 32 bits cannot overflow 64
/// bits.
const FURTHEST_START: u64 = 1 << 62;

/// The amount that an operation adds, and whether it returns the resulting value.
struct Addition {
    amount: i32,
    has_result: bool,
    result: i64,
}

#[inline(always)]
fn addition(values: &Values, row: &compact::Row) -> Option<Addition> {
    let is_read = row.action == Action::Read;
    let is_add = row.action == Action::Add;
    if is_read & (row.fate == Fate::Unknown) {
        return Some(Addition {
            amount: 0,
            has_result: false,
            result: 0,
        });
    }
    let has_result = is_read | (row.answer != ValueId::ABSENT) & (row.answer != ValueId::NULL);
    // Reads and adds come at random, so both look up two numbers rather than branch.
    let amount = values.integer(select_unpredictable(is_add, row.argument, row.answer))?;
    let result = values.integer(select_unpredictable(has_result, row.answer, row.argument))?;
    let amount = i32::try_from(select_unpredictable(is_add, amount, 0)).ok()?;
    // A sum instead of `||` avoids a branch.
    let is_covered = u8::from(is_add) + u8::from(is_read & (row.argument == ValueId::ABSENT)) == 1;
    is_covered.then_some(Addition {
        amount,
        has_result,
        result,
    })
}

impl AsFormulas for Counter {
    fn formulas(&self, key: KeyRows<'_>) -> Option<(Arithmetic, Vec<Row<Formula>>)> {
        let initial = i64::try_from(self.initial())
            .ok()
            .filter(|initial| initial.unsigned_abs() <= FURTHEST_START)?;
        let rows = key.translate(|_, row| {
            let Addition {
                amount,
                has_result,
                result,
            } = addition(key.history.values(), row)?;
            let before = Formula::at(result.wrapping_sub(amount.into()).cast_unsigned());
            Some(
                before
                    .only_if(has_result)
                    .adding(i64::from(amount).cast_unsigned()),
            )
        })?;
        let states = States::Sums { mask: u64::MAX };
        Some((
            Arithmetic {
                initial: initial.cast_unsigned(),
                states,
            },
            rows,
        ))
    }

    fn replay(&self, key: KeyRows<'_>, order: &[u32]) -> Result<(), String> {
        let mut value = self.initial();
        key.replay(order, |_, row| {
            addition(key.history.values(), row).is_some_and(|addition| {
                value += i128::from(addition.amount);
                select_unpredictable(addition.has_result, addition.result.into(), value) == value
            })
        })
    }
}
