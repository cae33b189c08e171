//! Decodes unambiguous rows directly, so that they need not be read again as whole events.

use testimony_core::Kind;
use testimony_core::compact::{self, Action, Fate, Placement, ValueId};
use testimony_core::models::row::{Shape, Takes, Tells};
use testimony_core::models::word::Word;
use testimony_core::pairing::answers::denies;
use testimony_core::pairing::vocabulary;

use super::ColumnPairing;
use crate::columns::batch::NumberedBatch;
use crate::columns::row::{Datum, EventRow};

impl ColumnPairing {
    /// Decodes a call on the fast path: checks its key and argument against what the model's
    /// function takes, and interns them. Returns `None` if the row may be invalid and needs the
    /// general rules.
    pub(super) fn decode_call_fast(
        &mut self,
        row: &EventRow,
        batch: &mut NumberedBatch<'_>,
    ) -> Option<Placement> {
        let (action, takes) = self.rules.calls[row.word as usize]?;
        let values = &mut self.history.values;
        let key = match row.key.non_null() {
            Some(key) => batch.intern(key, values),
            None if self.rules.needs_key => return None,
            None => ValueId::ABSENT,
        };

        let mut replacement = ValueId::ABSENT;
        let argument = match takes {
            Takes::Nothing => ValueId::ABSENT,
            Takes::Needed(Shape::Pair) => {
                let [old, new] = batch.pair(row.value)?;
                let old = batch.intern(old, values);
                replacement = batch.intern(new, values);
                old
            }
            Takes::Needed(shape) => {
                let given = row.value.present()?;
                if !batch.admits(shape, given) {
                    return None;
                }
                batch.intern(given, values)
            }
            Takes::Optional(shape) => match row.value.non_null() {
                None => ValueId::ABSENT,
                Some(given) if batch.admits(shape, given) => batch.intern(given, values),
                Some(_) => return None,
            },
            // An increment or a decrement is stored as an addition of a signed amount.
            Takes::Step(sign) => match row.value {
                Datum::Absent | Datum::Null | Datum::Int(1) => values.intern_integer(sign),
                _ => return None,
            },
            Takes::Steps(sign) => match row.value {
                Datum::Absent | Datum::Null => values.intern_integer(sign),
                Datum::Int(number) => values.intern_integer(number.checked_mul(sign)?),
                _ => return None,
            },
        };

        Some(Placement {
            action,
            key,
            argument,
            replacement,
        })
    }

    /// Whether a completion certainly names its invocation's function, and its key if any.
    pub(super) fn certainly_matches_call(
        &self,
        row: &EventRow,
        batch: &NumberedBatch<'_>,
        open: usize,
        called: Word,
    ) -> bool {
        let functions = &self.rules.functions;
        if functions[row.word as usize] != functions[called as usize] {
            return false;
        }
        match row.key.non_null() {
            Some(key) if row.kind == Kind::Ok => {
                batch.find(key, &self.history.values) == Some(self.history.rows[open].key)
            }
            _ => true,
        }
    }

    /// Whether a completion repeats its invocation's argument, as far as it says anything about it.
    pub(super) fn repeats_argument(
        &self,
        row: &EventRow,
        batch: &NumberedBatch<'_>,
        open: usize,
    ) -> bool {
        let history = &self.history;
        let values = &self.history.values;
        let compact::Row {
            action,
            argument,
            replacement,
            ..
        } = history.rows[open];
        let Some(told) = row.value.non_null() else {
            return true;
        };
        if self.rules.silent[action as usize][rule_index(argument)]
            || matches!(row.word, Word::Increment | Word::Decrement)
        {
            return true;
        }
        if action == Action::Cas {
            let same = |part, id| batch.find(part, values) == Some(id);
            return batch
                .pair(told)
                .is_some_and(|[old, new]| same(old, argument) && same(new, replacement))
                || batch.scanned.pair(told).is_some_and(|[old, new]| {
                    values.find(&old) == Some(argument) && values.find(&new) == Some(replacement)
                });
        }
        batch.find(told, values) == Some(argument)
    }

    /// Whether a completion has an answer that the model does not judge.
    #[inline]
    pub(super) fn is_unjudged(
        &self,
        row: &EventRow,
        batch: &NumberedBatch<'_>,
        open: usize,
    ) -> bool {
        if row.result == Datum::Absent && row.swapped != Some(false) {
            return false;
        }
        let call = &self.history.rows[open];
        let tells = self.rules.tells[call.action as usize][rule_index(call.argument)];
        let is_compared = matches!(tells, Tells::Nothing | Tells::Value(_));
        let compared_value = |datum: Datum| {
            (is_compared && datum != Datum::Absent).then(|| batch.scanned.value(datum))
        };
        let value = compared_value(row.value);
        let result = compared_value(row.result);
        vocabulary::is_unjudged(tells, value.as_ref(), result.as_ref(), row.swapped)
    }

    /// Decodes a successful completion on the fast path: takes the answer from the field in which
    /// the model expects it. Returns `None` if the row may be invalid or ambiguous, and needs the
    /// general rules.
    pub(super) fn decode_answer_fast(
        &mut self,
        row: &EventRow,
        batch: &mut NumberedBatch<'_>,
        operation_index: usize,
    ) -> Option<(Fate, ValueId)> {
        let history = &mut self.history;
        let compact::Row {
            action, argument, ..
        } = history.rows[operation_index];

        let expected_answer = self.rules.tells[action as usize][rule_index(argument)];
        let answer = match expected_answer {
            Tells::Nothing if may_report_failure(row, batch) => return None,
            Tells::Nothing => None,
            Tells::Value(shape) => {
                let value = row.value.present()?;
                if !batch.admits(shape, value) {
                    return None;
                }
                Some(value)
            }
            Tells::Element => Some(row.result.present()?),
            Tells::Result(shape) => match row.result.non_null() {
                Some(result) if !batch.admits(shape, result) => return None,
                Some(result) => Some(result),
                None => {
                    // The answer may be misplaced in `value`, which the general rules report.
                    if let Some(value) = row.value.non_null()
                        && batch.find(value, &history.values) != Some(argument)
                    {
                        return None;
                    }
                    None
                }
            },
            // A successful compare-and-set that also reports an actual value is left to the general
            // rules.
            Tells::Comparison if row.swapped? => {
                if row.actual.non_null().is_some() || may_report_failure(row, batch) {
                    return None;
                }
                return Some((Fate::Swapped, ValueId::ABSENT));
            }
            Tells::Comparison => {
                let actual = match row.actual.present() {
                    Some(actual) => batch.intern(actual, &mut history.values),
                    None => ValueId::ABSENT,
                };
                return Some((Fate::NotSwapped, actual));
            }
        };

        let id = answer.map(|answer| batch.intern(answer, &mut history.values));
        Some((Fate::Completed, id.unwrap_or(ValueId::ABSENT)))
    }
}

/// Whether the answer of an `ok` completion may say that its update did not happen.
#[inline]
fn may_report_failure(row: &EventRow, batch: &NumberedBatch<'_>) -> bool {
    row.value == Datum::Truth(false)
        || row
            .result
            .non_null()
            .is_some_and(|result| denies(&batch.scanned.value(result)))
}

/// The index of the rule for an operation with this argument.
fn rule_index(argument: ValueId) -> usize {
    usize::from(argument != ValueId::ABSENT)
}
