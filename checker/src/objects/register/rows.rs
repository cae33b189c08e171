//! A cell as arithmetic: the state is the number of its value, or the hash of its text where texts
//! are appended.

mod texts;

use std::hint::select_unpredictable;

use testimony_core::compact::{self, Action, Fate, ValueId, Values};

use super::model::Cell;
use crate::objects::object::rows::{AsFormulas, KeyRows};
use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::{Arithmetic, Formula, States};
use crate::spec::decode::decode_row;
use crate::spec::model::Model;
use crate::spec::values::truth;

impl AsFormulas for Cell {
    fn formulas(&self, key: KeyRows<'_>) -> Option<(Arithmetic, Vec<Row<Formula>>)> {
        let values = key.history.values();
        let Some(rows) = key.translate(|_, row| formula(values, row)) else {
            return texts::formulas(self.initial(), key);
        };
        let initial = values.find(self.initial()).map_or(States::UNNAMED, name);
        Some((
            Arithmetic {
                initial,
                states: States::Names,
            },
            rows,
        ))
    }

    /// Replays the order on value ids, which is fast. If that fails, the full model decides.
    fn replay(&self, key: KeyRows<'_>, order: &[u32]) -> Result<(), String> {
        let mut value = key
            .history
            .values()
            .find(self.initial())
            .unwrap_or(ValueId::ABSENT);
        key.replay(order, |_, row| happens(row, &mut value))
            .or_else(|_| {
                let mut state = self.init();
                key.replay(order, |number, _| {
                    decode_row::<Cell>(key.history, number)
                        .is_ok_and(|(input, seen)| self.advance(&mut state, &input, seen.as_ref()))
                })
            })
    }
}

fn name(value: ValueId) -> u64 {
    value.at() as u64
}

fn named(value: ValueId) -> Option<u64> {
    (value != ValueId::ABSENT).then(|| name(value))
}

/// The formula of a row. Reads and writes alternate unpredictably, so no branch tells them apart.
#[inline(always)]
fn formula(values: &Values, row: &compact::Row) -> Option<Formula> {
    let is_read = row.action == Action::Read;
    let value = select_unpredictable(is_read, row.answer, row.argument);
    let unused = select_unpredictable(is_read, row.argument, ValueId::ABSENT);
    if !matches!(row.action, Action::Read | Action::Write)
        || value == ValueId::ABSENT
        || unused != ValueId::ABSENT
    {
        return rarer_formula(values, row);
    }
    Some(Formula {
        times: is_read.into(),
        plus: select_unpredictable(is_read, 0, name(value)),
        ..Formula::at(name(value)).only_if(is_read)
    })
}

#[inline(always)]
fn rarer_formula(values: &Values, row: &compact::Row) -> Option<Formula> {
    let nothing = name(ValueId::NULL);
    Some(match (row.action, row.fate) {
        (Action::Read, Fate::Unknown) => Formula::ALWAYS,
        (Action::Cas, Fate::Swapped | Fate::Unknown) => {
            Formula::at(named(row.argument)?).setting(named(row.replacement)?)
        }
        (Action::Cas, Fate::NotSwapped) if row.answer != row.argument => {
            named(row.answer).map_or(Formula::except_at(name(row.argument)), Formula::at)
        }
        (Action::Contains | Action::Remove, _) => {
            let result = named(row.answer).map(|_| values.get(row.answer));
            let looks = match truth(result.as_ref()).ok()? {
                Some(false) => return Some(Formula::at(nothing)),
                Some(true) => Formula::except_at(nothing),
                None => Formula::ALWAYS,
            };
            if row.action == Action::Remove {
                looks.setting(nothing)
            } else {
                looks
            }
        }
        _ => return None,
    })
}

/// Applies a read, write or compare-and-set. Returns false if it is illegal or of another kind.
#[inline(always)]
fn happens(row: &compact::Row, value: &mut ValueId) -> bool {
    let before = *value;
    if row.replacement == ValueId::ABSENT {
        let is_write = row.action == Action::Write;
        *value = select_unpredictable(is_write, row.argument, before);
        let seen = select_unpredictable(is_write, before, row.answer);
        return seen == before && matches!(row.action, Action::Read | Action::Write);
    }
    let swaps = row.argument == before;
    *value = select_unpredictable(swaps, row.replacement, before);
    swaps != (row.fate == Fate::NotSwapped)
        && (row.answer == ValueId::ABSENT || row.answer == before)
}
