//! A counter as arithmetic: the state is its value.

use std::hint::select_unpredictable;

use testimony_history::compact::{self, Action, Fate, ValueId, Values};

use super::model::Counter;
use crate::objects::object::rows::{AsFormulas, KeyRows};
use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::{Arithmetic, Formula, States};

/// From so far from zero, 2^30 amounts of 32 bits cannot leave 64 bits.
const FURTHEST_START: u64 = 1 << 62;

/// The amount that an operation adds, and whether it returns the resulting value.
struct Addition {
    amount: i32,
    tells: bool,
    told: i64,
}

#[inline(always)]
fn addition(values: &Values, row: &compact::Row) -> Option<Addition> {
    let (is_read, is_add) = (row.action == Action::Read, row.action == Action::Add);
    if is_read & (row.fate == Fate::Unknown) {
        return Some(Addition {
            amount: 0,
            tells: false,
            told: 0,
        });
    }
    let tells = is_read | (row.answer != ValueId::ABSENT) & (row.answer != ValueId::NULL);
    // Reads and adds come at random, so both look up two numbers rather than branch.
    let amount = values.integer(select_unpredictable(is_add, row.argument, row.answer))?;
    let told = values.integer(select_unpredictable(tells, row.answer, row.argument))?;
    let amount = i32::try_from(select_unpredictable(is_add, amount, 0)).ok()?;
    (u8::from(is_add) + u8::from(is_read & (row.argument == ValueId::ABSENT)) == 1).then_some(
        Addition {
            amount,
            tells,
            told,
        },
    )
}

impl AsFormulas for Counter {
    fn formulas(&self, key: KeyRows<'_>) -> Option<(Arithmetic, Vec<Row<Formula>>)> {
        let initial = i64::try_from(self.initial())
            .ok()
            .filter(|it| it.unsigned_abs() <= FURTHEST_START)?;
        let rows = key.translate(|_, row| {
            let Addition {
                amount,
                tells,
                told,
            } = addition(key.history.values(), row)?;
            let before = Formula::at(told.wrapping_sub(amount.into()).cast_unsigned());
            Some(
                before
                    .only_if(tells)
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
            addition(key.history.values(), row).is_some_and(|it| {
                value += i128::from(it.amount);
                select_unpredictable(it.tells, it.told.into(), value) == value
            })
        })
    }
}
