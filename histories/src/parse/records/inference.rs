//! Infers from the first records of a file what the names of its fields do not tell.

use rustc_hash::FxHashSet;
use testimony_core::answers::{is_error_text, looks_like_failure};
use testimony_core::{Function, Value};

use super::event::invokes;
use super::layout::{Field, Layout};
use super::record::Record;
use crate::account::unread::{may_hide_key, may_name_answer};
use crate::interpret::{is_blank, writes};
use crate::reading::fields::{Named, Part};
use crate::reading::outcomes::{Meaning, is_no_error, is_zero, names_success, truth};

/// How many records at the start of a file are used to infer its layout.
pub(super) const SAMPLE: usize = 2_000;
/// How many fields are checked against their sampled values.
const CORRECTED_FIELDS_MAX: usize = 256;

/// The first records, with the parts that the names of their fields give them.
pub(super) struct Sample<'a> {
    records: &'a [Record],
    /// The arguments of updates.
    written: FxHashSet<&'a Value>,
}

impl<'a> Sample<'a> {
    pub(super) fn new(records: &'a [Record]) -> Self {
        let updates = records.iter().filter(|record| !record.asks_for_value());
        let arguments =
            updates.flat_map(|record| [Part::Value, Part::New].map(|part| record.value(part)));
        let written = arguments.flatten().flat_map(|value| match value {
            Value::List(parts) => parts.iter().chain([value]).collect(),
            value => vec![value],
        });
        Sample {
            records,
            written: written.collect(),
        }
    }

    /// Whether values that look like errors are written, so that a read may answer with one.
    pub(super) fn writes_error_texts(&self) -> bool {
        let mut written = self.written.iter();
        written.any(|value| matches!(value, Value::Str(text) if is_error_text(text)))
    }

    /// Whether a record has no error at all. Go writes that as null, and most errors as `{}`.
    pub(super) fn omits_errors(&self) -> bool {
        let mut ends = self
            .records
            .iter()
            .filter(|record| record.f.is_some() && invokes(record).is_none());
        ends.any(|end| {
            end.value(Part::Error)
                .is_none_or(|error| !matches!(error, Value::Map(_)) && is_no_error(error))
        })
    }

    /// The values of a field, but for null, in the records that `keeps` asks for.
    fn values(&self, field: usize, keeps: impl Fn(&Record) -> bool) -> Vec<&'a Value> {
        let cells = self
            .records
            .iter()
            .filter(|record| keeps(record))
            .flat_map(|record| &record.cells);
        let cells = cells.filter(|cell| {
            cell.field as usize == field && cell.value != Value::Null && !cell.is_supplied()
        });
        cells.map(|cell| &cell.value).collect()
    }

    fn has(&self, part: Part) -> bool {
        self.records
            .iter()
            .any(|record| record.cell(part).is_some())
    }

    /// Whether values are words for outcomes that nothing wrote, and one of them tells of success.
    fn are_outcomes(&self, values: &[&Value]) -> bool {
        let is_outcome = |value: &&Value| {
            let is_word = |word| Meaning::of_familiar(word).is_some() || looks_like_failure(word);
            !self.written.contains(value) && matches!(value, Value::Str(word) if is_word(word))
        };
        let succeeds = |value: &&Value| matches!(value, Value::Str(word) if names_success(word));
        values.iter().any(succeeds) && values.iter().all(is_outcome)
    }

    /// Whether a field holds the answers that reads lack: it stands on reads alone, and has values
    /// that were written.
    fn holds_answers(&self, field: usize) -> bool {
        let answered = |record: &Record| {
            [Part::Output, Part::Value]
                .iter()
                .any(|part| record.value(*part).is_some())
        };
        let values = self.values(field, Record::reads);
        !self
            .records
            .iter()
            .any(|record| record.reads() && answered(record))
            && self.values(field, |record| !record.reads()).is_empty()
            && !values.is_empty()
            && values.iter().all(|value| self.written.contains(value))
    }

    /// Whether reads leave the answer field empty, and have written values in the argument field.
    pub(super) fn reads_into_values(&self) -> bool {
        let reads = || self.records.iter().filter(|record| record.reads());
        let is_answered = |read: &Record| {
            read.value(Part::Output)
                .is_some_and(|answer| !is_blank(answer))
        };
        let mut values = reads().filter_map(|read| read.value(Part::Value));
        !reads().any(is_answered)
            && self
                .records
                .iter()
                .any(|record| record.f.as_ref().is_some_and(writes))
            && values.any(|value| !is_zero(value) && self.written.contains(value))
    }

    /// Whether compare-and-sets mostly answer with written values, and not only with bits.
    pub(super) fn compares_to_values(&self) -> bool {
        let answers: Vec<&Value> = self
            .records
            .iter()
            .filter(|record| record.f == Some(Function::Cas))
            .filter_map(|record| record.value(Part::Output))
            .filter(|answer| !is_zero(answer) && truth(answer).is_none())
            .collect();
        let written = answers
            .iter()
            .filter(|answer| self.written.contains(*answer))
            .count();
        written > 0 && 2 * written >= answers.len()
    }

    /// Whether a status is a flag that only comparisons have, beside the status of their call.
    fn tells_swaps(&self, field: usize) -> bool {
        let is_second = |record: &Record| {
            record.f == Some(Function::Cas)
                && record.secondary_values(Part::Status).next().is_some()
        };
        let flags = self.values(field, is_second);
        !flags.is_empty()
            && flags.iter().all(|flag| truth(flag).is_some())
            && self
                .values(field, |record| record.f != Some(Function::Cas))
                .is_empty()
            && self
                .records
                .iter()
                .any(|record| record.f != Some(Function::Cas))
            && !self.has(Part::Swapped)
    }

    /// Corrects the part that a field's name suggested, if its sampled values show another one.
    /// Fields that the user named are left alone.
    pub(super) fn correct(&self, layout: &mut Layout, are_events: bool) {
        let records = self.kind_of_records(are_events);
        let mut answer_candidates = Vec::new();

        for index in 0..layout.fields.len().min(CORRECTED_FIELDS_MAX) {
            let field = &layout.fields[index];
            if field.is_named_by_user {
                continue;
            }
            match self.correction_for(field, index, records) {
                FieldCorrection::Keep => {}
                FieldCorrection::Assign(part) => assign_part(layout, index, Some(part)),
                FieldCorrection::Unassign => assign_part(layout, index, None),
                FieldCorrection::MaybeAnswer => answer_candidates.push(index),
            }
        }

        // If several fields might hold the answers, choose none, because a guess could be wrong.
        if let [only] = answer_candidates[..] {
            assign_part(layout, only, Some(Part::Output));
        }
    }

    /// Tells whether the records are events, or whole operations with or without an outcome.
    fn kind_of_records(&self, are_events: bool) -> SampledRecords {
        if are_events {
            SampledRecords::Events
        } else if self.has(Part::Status) || self.has(Part::Error) {
            SampledRecords::OperationsWithOutcomes
        } else {
            SampledRecords::OperationsWithoutOutcomes
        }
    }

    /// Checks the part of the field at `index` against its sampled values.
    fn correction_for(
        &self,
        field: &Field,
        index: usize,
        records: SampledRecords,
    ) -> FieldCorrection {
        use FieldCorrection::{Assign, Keep, Unassign};

        let Some(part) = field.part() else {
            return self.correction_for_unrecognized(field, index, records);
        };
        match part {
            // In `"end":20,"return":7`, `return` is the answer and not the end time.
            Part::End if field.is_called(&["return"]) && self.has_other_end(index) => {
                Assign(Part::Output)
            }
            // If a whole operation names its function elsewhere, its type is at most a status.
            Part::Type if records != SampledRecords::Events && self.has(Part::F) => {
                self.status_or_unassigned(index)
            }
            Part::Output if self.holds_outcomes_of_reads(index) => Assign(Part::Status),
            Part::Status if self.tells_swaps(index) => Assign(Part::Swapped),
            // A field that may be a key loses its part, so that the user can be asked about it.
            Part::Node | Part::Index if self.may_be_key(field, index, records) => Unassign,
            _ => Keep,
        }
    }

    /// Looks for a missing status or answer in a field whose name suggested no part.
    fn correction_for_unrecognized(
        &self,
        field: &Field,
        index: usize,
        records: SampledRecords,
    ) -> FieldCorrection {
        if records == SampledRecords::OperationsWithoutOutcomes && self.holds_outcomes(index) {
            FieldCorrection::Assign(Part::Status)
        } else if may_name_answer(&field.name) && self.holds_answers(index) {
            FieldCorrection::MaybeAnswer
        } else {
            FieldCorrection::Keep
        }
    }

    /// Makes a field the status if it holds words such as `ok`, and otherwise leaves it unread.
    fn status_or_unassigned(&self, field: usize) -> FieldCorrection {
        if self.holds_outcomes(field) {
            FieldCorrection::Assign(Part::Status)
        } else {
            FieldCorrection::Unassign
        }
    }

    /// Whether the values that reads have in a field are words for outcomes.
    fn holds_outcomes_of_reads(&self, field: usize) -> bool {
        self.are_outcomes(&self.values(field, Record::reads))
    }

    /// Whether the values that calls have in the field at `index` might be their keys.
    fn may_be_key(&self, field: &Field, index: usize, records: SampledRecords) -> bool {
        let values_on_calls = self.values(index, |record| {
            records != SampledRecords::Events || invokes(record).is_some()
        });
        may_hide_key(&field.name, &values_on_calls, self.has(Part::Key))
    }

    /// Whether a record has a value in this field, and its end time in another.
    fn has_other_end(&self, field: usize) -> bool {
        let values = self.values(field, |record| {
            record
                .cell(Part::End)
                .is_some_and(|end| end.field as usize != field)
        });
        !values.is_empty()
    }

    /// Whether the values of a field, in all records, are words for outcomes.
    fn holds_outcomes(&self, field: usize) -> bool {
        self.are_outcomes(&self.values(field, |_| true))
    }
}

/// What the records of a sample describe. An outcome is a status or an error.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SampledRecords {
    Events,
    OperationsWithOutcomes,
    OperationsWithoutOutcomes,
}

/// What to do with the part that a field's name suggested.
enum FieldCorrection {
    Keep,
    Assign(Part),
    Unassign,
    /// Read the answers from the field, unless another field might hold them too.
    MaybeAnswer,
}

fn assign_part(layout: &mut Layout, number: usize, part: Option<Part>) {
    let usual = part.map(|part| Named {
        part,
        rank: 2 * Named::USUAL,
        unit: None,
    });
    layout.fields[number].named = layout.part_of(&layout.fields[number].name, usual);
}
