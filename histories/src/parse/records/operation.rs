//! Records of whole operations, each with its start and its end.

use testimony_core::pairing::answers::is_plain_ack;
use testimony_core::{Columns, Event, Function, Kind, Model, Place, ReadError, ReadProblem, Value};

use super::RecordCollector;
use super::clock::Moment;
use super::layout::Layout;
use super::record::Record;
use crate::account::ledger::Why;
use crate::interpret::packed::{Pair, Placed};
use crate::interpret::{RecordShape, removes, writes};
use crate::reading::fields::Part;
use crate::reading::outcomes::Meaning;

impl RecordCollector<'_, '_> {
    /// Converts the record of a whole operation to a call and a completion, and adds both to the
    /// recording.
    pub(super) fn take_operation(&mut self, record: &mut Record) -> Result<(), ReadError> {
        let (start, returned) = self.times(record)?;
        let columns = record.columns();
        let f = record.function()?;
        self.has_numbered_functions |=
            matches!(record.operation_name(), Some(Value::Int(_))) && !self.layout.renames_numbers;

        // An operation without an end has an unknown outcome, whatever its status says.
        let suggested = Some(match returned {
            Some(_) => self
                .outcomes
                .read(record, &f, &self.layout, &mut self.raw.ledger),
            None if self.outcomes.is_native_format => (Meaning::Unknown, Why::Stated),
            None => (Meaning::Unknown, Why::NoEnd),
        });

        record.split_argument_list(&f, &self.layout);
        let process = record
            .process()
            .unwrap_or_else(|| self.raw.nameless_client());

        // The completion is `info` until the suggested outcome has been weighed.
        let mut pair = Pair {
            call: Some(Placed {
                event: Event::new(process.clone(), Kind::Invoke, f.clone()),
                line: record.line,
                columns,
                is_indexed: false,
            }),
            end: Some(Placed {
                event: Event::new(process, Kind::Info, f),
                line: record.line,
                columns: Columns {
                    value: columns.result,
                    ..columns
                },
                is_indexed: false,
            }),
        };

        if let (Some(call), Some(end)) = (&mut pair.call, &mut pair.end) {
            call.event.time = Some(start);
            end.event.time = returned;
            self.fill(record, &mut call.event, &mut end.event);
        }
        self.raw.operation(&mut pair, suggested)
    }

    /// Moves a record's key, argument, answer and remaining fields into its call and completion.
    /// The events are filled in place, since they are too large to be moved often.
    fn fill(&mut self, record: &mut Record, call: &mut Event, end: &mut Event) {
        call.key = record
            .key(self.key_fields)
            .filter(|key| *key != Value::Null);
        call.node = record.node();
        end.key.clone_from(&call.key);
        end.error = record.take_non_null(Part::Error);

        let answer = record.take(Part::Output);
        (call.value, end.value) = argument_and_answer(
            &call.f,
            record.argument(&call.f),
            answer,
            self.reads_into_values,
        );

        // A flag says whether a comparison matched, a lock was granted or an update took effect.
        if call.f == Function::Cas {
            let answer = end.value.take();
            self.set_cas_answer(record, end, answer);
        } else if let Some(Value::Bool(took_effect)) = record.take_success_flag() {
            match &call.f {
                // A lock that was granted keeps its token.
                Function::Acquire
                    if !took_effect || !matches!(end.value, Some(Value::Int(2..))) =>
                {
                    end.value = Some(Value::Bool(took_effect));
                }
                f if (writes(f) || removes(f)) && self.raw.model() != Some(Model::Own) => {
                    end.swapped = Some(took_effect);
                }
                _ => {}
            }
        }

        end.actual = record.take(Part::Actual);
        end.extra = record.take_extra_fields(&self.layout, RecordShape::Operations);
    }

    /// When an operation started and ended, in nanoseconds.
    fn times(&mut self, record: &Record) -> Result<(u64, Option<u64>), ReadError> {
        let (start, end) = record
            .span
            .map_or_else(|| self.layout.start_and_end(record), Ok)?;
        self.has_ends |= record
            .cell(Part::End)
            .or(record.cell(Part::Duration))
            .is_some();
        let end = end.map(|end| (end, record.place(Part::End)));
        self.span((start, record.place(Part::Start)), end, record.start())
    }

    /// The start and the end of the operation at a place, in nanoseconds.
    #[inline]
    pub(super) fn span(
        &mut self,
        start: (Moment, Place),
        end: Option<(Moment, Place)>,
        place: Place,
    ) -> Result<(u64, Option<u64>), ReadError> {
        let (start, start_place) = start;
        let start = self.clock.nanoseconds(start, start_place);
        let end = end.map(|(end, place)| self.clock.nanoseconds(end, place));
        if end.is_some_and(|end| end < start) {
            // Report mixed time units first, since they are the likelier reason for an end before
            // its start.
            self.clock.origin()?;
            let problem = ReadProblem::EndsBeforeItStarts;
            return Err(ReadError { place, problem });
        }
        Ok((
            self.clock.wrapped(start),
            end.map(|end| self.clock.wrapped(end)),
        ))
    }
}

impl Layout {
    fn moment(&self, record: &Record, part: Part) -> Result<Option<Moment>, ReadError> {
        let Some(cell) = record.cell(part) else {
            return Ok(None);
        };
        let unit = cell.named.and_then(|named| named.unit).or(self.unit);
        Moment::parse(&cell.value, unit).map_err(|problem| record.error(part, problem))
    }

    /// When an event happened.
    pub(super) fn time(&self, record: &Record) -> Result<Option<Moment>, ReadError> {
        match record.cell(Part::Time) {
            Some(_) => self.moment(record, Part::Time),
            None if record.cell(Part::Start).is_some() => self.moment(record, Part::Start),
            // Calls that have a start are completed by events that have an end.
            None if self
                .fields
                .iter()
                .any(|field| field.part() == Some(Part::Start)) =>
            {
                self.moment(record, Part::End)
            }
            None => Ok(None),
        }
    }

    /// When an operation started, and when it ended if it did.
    pub(super) fn start_and_end(
        &self,
        record: &Record,
    ) -> Result<(Moment, Option<Moment>), ReadError> {
        let start = match self.moment(record, Part::Start)? {
            None => self.moment(record, Part::Time)?,
            start => start,
        };
        let other = |time: Moment, shift: fn(Moment, Moment) -> Option<Moment>| {
            let Some(took) = self.moment(record, Part::Duration)? else {
                return Ok(None);
            };
            if took.lacks_unit() && time.is_date() {
                return Err(record.error(Part::Duration, ReadProblem::DurationWithoutUnit));
            }
            let unitless = || record.error(Part::Start, ReadProblem::TimesWithoutUnit);
            shift(time, took).ok_or_else(unitless).map(Some)
        };
        let (start, end) = match (start, self.moment(record, Part::End)?) {
            (Some(start), None) => (Some(start), other(start, Moment::after)?),
            (None, Some(end)) => (other(end, Moment::before)?, Some(end)),
            both => both,
        };
        let start =
            start.ok_or_else(|| record.error(Part::Start, ReadProblem::MissingPart("start")))?;
        Ok((start, end.filter(|end| !end.is_never(start))))
    }
}

/// The argument and the answer of a call. If the file has no field for answers, the value of a call
/// that takes no argument is its answer.
#[inline]
pub(super) fn argument_and_answer(
    f: &Function,
    argument: Option<Value>,
    answer: Option<Value>,
    reads_into_values: bool,
) -> (Option<Value>, Option<Value>) {
    let asks = match f {
        Function::Read | Function::Dequeue | Function::Acquire => true,
        Function::Other(word) => &**word == "get",
        _ => false,
    };
    match (asks, answer) {
        // Without a separate answer, a transaction's list of steps is both its argument and its
        // answer.
        (_, None | Some(Value::Null)) if *f == Function::Txn => (argument.clone(), argument),
        (true, None) => (None, argument),
        (true, Some(Value::Null)) if reads_into_values && argument.is_some() => (None, argument),
        // Drop a placeholder that a program wrote because the call has no argument.
        (true, answer) => (argument.filter(|argument| !is_plain_ack(argument)), answer),
        // Keep a write's `OK`: if the write has a condition, it says that the condition held.
        (false, answer) if writes(f) || *f == Function::Cas => (argument, answer),
        (false, answer) => (argument, answer.filter(|answer| !is_plain_ack(answer))),
    }
}
