//! Decodes unambiguous rows directly, so that they need not be read again as whole events.

use testimony_core::answers::denies;
use testimony_core::compact::{self, Action, Fate, Placement as DecodedCall, ValueId, Values};
use testimony_core::{Kind, Shape, Takes, Tells, Word, vocabulary};

use super::ColumnPairing;
use crate::columns::batch::NumberedBatch;
use crate::columns::row::{Datum, EventRow};

impl ColumnPairing {
    /// Decodes a call such as `write(key, 5)` on the fast path, into its action and the interned
    /// ids of its key and arguments. `batch` holds the parsed values that `row` refers to.
    ///
    /// Returns `None` if the call may not fit the function's signature, and needs the slow path.
    pub(super) fn decode_call_fast(
        &mut self,
        row: &EventRow,
        batch: &mut NumberedBatch<'_>,
    ) -> Option<DecodedCall> {
        let function = row.word;
        let (action, signature) = self.rules.calls[function as usize]?;
        let values = &mut self.history.values;
        let key = match row.key.non_null() {
            Some(key) => batch.intern(key, values),
            None if self.rules.needs_key => return None,
            None => ValueId::ABSENT,
        };

        // Only a compare-and-set has a replacement: its value is the pair `[old, new]`.
        if matches!(signature, Takes::Needed(Shape::Pair)) {
            let [old, new] = batch.pair(row.value)?;
            return Some(DecodedCall {
                action,
                key,
                argument: batch.intern(old, values),
                replacement: batch.intern(new, values),
            });
        }

        Some(DecodedCall {
            action,
            key,
            argument: intern_argument(row.value, signature, batch, values)?,
            replacement: ValueId::ABSENT,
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
        operation_index: usize,
    ) -> bool {
        let call = &self.history.rows[operation_index];
        let values = &self.history.values;
        let Some(repeated) = row.value.non_null() else {
            return true;
        };

        let has_nothing_to_repeat =
            self.rules.silent[call.action as usize][rule_index(call.argument)];
        if has_nothing_to_repeat || matches!(row.word, Word::Increment | Word::Decrement) {
            return true;
        }

        match call.action {
            Action::Cas => repeats_old_and_new(repeated, call, batch, values),
            _ => batch.find(repeated, values) == Some(call.argument),
        }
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
        let call = &self.history.rows[operation_index];
        let values = &mut self.history.values;

        let expected_answer = self.rules.tells[call.action as usize][rule_index(call.argument)];
        let answer = match expected_answer {
            Tells::Nothing if may_report_failure(row, batch) => return None,
            Tells::Nothing => ValueId::ABSENT,
            Tells::Value(shape) => intern_if_shaped(row.value.present()?, shape, batch, values)?,
            Tells::Element => batch.intern(row.result.present()?, values),
            Tells::Result(shape) => match row.result.non_null() {
                Some(result) => intern_if_shaped(result, shape, batch, values)?,
                None if may_have_misplaced_answer(row, call.argument, batch, values) => {
                    return None;
                }
                None => ValueId::ABSENT,
            },
            Tells::Comparison => return decode_comparison(row, batch, values),
        };
        Some((Fate::Completed, answer))
    }
}

/// Interns the single argument of a call. `None` if it is not what the function `takes`.
#[inline]
fn intern_argument(
    given: Datum,
    takes: Takes,
    batch: &mut NumberedBatch<'_>,
    values: &mut Values,
) -> Option<ValueId> {
    match takes {
        Takes::Nothing => Some(ValueId::ABSENT),
        Takes::Needed(shape) => intern_if_shaped(given.present()?, shape, batch, values),
        Takes::Optional(shape) => match given {
            Datum::Absent | Datum::Null => Some(ValueId::ABSENT),
            _ => intern_if_shaped(given, shape, batch, values),
        },
        // An increment or a decrement is stored as an addition of a signed amount.
        Takes::Step(sign) => match given {
            Datum::Absent | Datum::Null | Datum::Int(1) => Some(values.intern_integer(sign)),
            _ => None,
        },
        Takes::Steps(sign) => match given {
            Datum::Absent | Datum::Null => Some(values.intern_integer(sign)),
            Datum::Int(count) => Some(values.intern_integer(count.checked_mul(sign)?)),
            _ => None,
        },
    }
}

/// Interns a value if it has the required `shape`.
#[inline]
fn intern_if_shaped(
    datum: Datum,
    shape: Shape,
    batch: &mut NumberedBatch<'_>,
    values: &mut Values,
) -> Option<ValueId> {
    if !batch.admits(shape, datum) {
        return None;
    }
    Some(batch.intern(datum, values))
}

/// Whether `repeated` is the `[old, new]` of the compare-and-set `call`.
#[inline]
fn repeats_old_and_new(
    repeated: Datum,
    call: &compact::Row,
    batch: &NumberedBatch<'_>,
    values: &Values,
) -> bool {
    // Try the scanner's own form of a pair first, because it needs no allocation.
    if let Some([old, new]) = batch.pair(repeated)
        && batch.find(old, values) == Some(call.argument)
        && batch.find(new, values) == Some(call.replacement)
    {
        return true;
    }
    batch.scanned.pair(repeated).is_some_and(|[old, new]| {
        values.find(&old) == Some(call.argument) && values.find(&new) == Some(call.replacement)
    })
}

/// Whether the field `value` holds something other than the call's `argument`. That may be an
/// answer in the wrong field, which the general rules report.
#[inline]
fn may_have_misplaced_answer(
    row: &EventRow,
    argument: ValueId,
    batch: &NumberedBatch<'_>,
    values: &Values,
) -> bool {
    row.value
        .non_null()
        .is_some_and(|value| batch.find(value, values) != Some(argument))
}

/// Decodes whether a compare-and-set swapped, and otherwise which value it found. `None` if the
/// row does not say, or claims a swap beside signs of a failure.
#[inline]
fn decode_comparison(
    row: &EventRow,
    batch: &mut NumberedBatch<'_>,
    values: &mut Values,
) -> Option<(Fate, ValueId)> {
    let has_swapped = row.swapped?;
    if !has_swapped {
        return Some((Fate::NotSwapped, batch.intern(row.actual, values)));
    }
    if row.actual.non_null().is_some() || may_report_failure(row, batch) {
        return None;
    }
    Some((Fate::Swapped, ValueId::ABSENT))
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
