//! A mutex as arithmetic. The high bits of the state are the holder plus one, the low bits the
//! highest token plus one; zero is none.

use testimony_core::Value;
use testimony_core::compact::{self, Action, CompactHistory, Fate, ValueId};

use super::model::{Mutex, MutexInput, MutexOutput};
use crate::objects::object::rows::{AsFormulas, KeyRows};
use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::{Arithmetic, Formula, States};
use crate::spec::model::Model;

const TOKEN_BITS: u32 = 44;
const TOKENS: u64 = (1 << TOKEN_BITS) - 1;

/// Reads the rows of a history.
struct MutexReader<'a> {
    history: &'a CompactHistory,
    yes: Option<ValueId>,
    no: Option<ValueId>,
}

impl<'a> MutexReader<'a> {
    fn new(history: &'a CompactHistory) -> Self {
        let [yes, no] = [true, false].map(|truth| history.values().find(&Value::Bool(truth)));
        MutexReader { history, yes, no }
    }

    #[inline(always)]
    fn read(&self, number: usize, row: &compact::Row) -> Option<(MutexInput, Option<MutexOutput>)> {
        let process = self.history.process(number);
        let acquire = MutexInput::Acquire { process };
        let release = MutexInput::Release { process };
        let is_plain = || {
            [ValueId::ABSENT, ValueId::NULL].contains(&row.answer) || Some(row.answer) == self.yes
        };
        let (input, seen) = match row.action {
            Action::Acquire if Some(row.answer) == self.no => (acquire, MutexOutput::Refused),
            Action::Acquire if is_plain() => (acquire, MutexOutput::Granted(None)),
            Action::Acquire => (
                acquire,
                MutexOutput::Granted(Some(self.history.values().integer(row.answer)?)),
            ),
            Action::Release if is_plain() => (release, MutexOutput::Released),
            _ => return None,
        };
        Some((input, (row.fate != Fate::Unknown).then_some(seen)))
    }
}

/// The formula of an operation; `None` if its process or token does not fit into the state's bits.
#[inline(always)]
fn formula(input: MutexInput, seen: Option<MutexOutput>) -> Option<Formula> {
    if seen == Some(MutexOutput::Refused) {
        return Some(Formula::within(TOKENS + 1, u64::MAX));
    }
    let (MutexInput::Acquire { process } | MutexInput::Release { process }) = input;
    let holder = (process < u64::MAX >> TOKEN_BITS).then(|| (process + 1) << TOKEN_BITS)?;
    Some(match (input, seen) {
        (_, Some(MutexOutput::Granted(Some(token)))) => {
            let token = u64::try_from(token).ok().filter(|&token| token < TOKENS)?;
            Formula::within(0, token).setting(holder + token + 1)
        }
        (MutexInput::Acquire { .. }, _) => Formula::within(0, TOKENS).adding(holder),
        (MutexInput::Release { .. }, _) => {
            Formula::within(holder, holder + TOKENS).adding(holder.wrapping_neg())
        }
    })
}

impl AsFormulas for Mutex {
    fn formulas(&self, key: KeyRows<'_>) -> Option<(Arithmetic, Vec<Row<Formula>>)> {
        let reader = MutexReader::new(key.history);
        let rows = key.translate(|number, row| {
            let (input, seen) = reader.read(number, row)?;
            formula(input, seen)
        })?;
        let states = States::Sums { mask: !TOKENS };
        Some((Arithmetic { initial: 0, states }, rows))
    }

    fn replay(&self, key: KeyRows<'_>, order: &[u32]) -> Result<(), String> {
        let reader = MutexReader::new(key.history);
        let mut state = self.init();
        key.replay(order, |number, row| {
            reader
                .read(number, row)
                .is_some_and(|(input, seen)| self.advance(&mut state, &input, seen.as_ref()))
        })
    }
}
