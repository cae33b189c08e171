//! Records of whole operations, each with its start and its end.

use testimony_core::answers::is_plain_ack;
use testimony_core::{
    Columns, Event, Function, Kind, Model, Place, Process, ReadError, ReadProblem, Value,
};

use super::RecordCollector;
use super::clock::Moment;
use super::layout::Layout;
use super::record::Record;
use crate::account::ledger::Why;
use crate::interpret::packed::{LocatedEvent, Pair};
use crate::interpret::{RecordShape, removes, writes};
use crate::reading::fields::Part;
use crate::reading::outcomes::Meaning;

impl RecordCollector<'_, '_> {
    /// Converts the record of a whole operation to a call and a completion, and adds both to the
    /// recording.
    pub(super) fn take_operation(&mut self, record: &mut Record) -> Result<(), ReadError> {
        let (start_time, end_time) = self.times(record)?;
        let columns = record.columns();
        let f = record.function()?;
        self.has_numbered_functions |=
            matches!(record.operation_name(), Some(Value::Int(_))) && !self.layout.renames_numbers;

        // Read the outcome first, because building the events moves the values out of the record.
        let outcome = self.suggest_operation_outcome(record, &f, end_time);

        record.split_argument_list(&f, &self.layout);
        let process = record
            .process()
            .unwrap_or_else(|| self.interpreter.nameless_client());
        let mut pair = empty_call_and_completion(process, f, record.line, columns);
        if let (Some(call), Some(end)) = (&mut pair.call, &mut pair.end) {
            call.event.time = Some(start_time);
            end.event.time = end_time;
            self.fill(record, &mut call.event, &mut end.event);
        }
        self.interpreter.operation(&mut pair, Some(outcome))
    }

    /// The outcome that a record suggests. Without an end it is unknown, whatever the status says.
    #[inline]
    fn suggest_operation_outcome(
        &mut self,
        record: &Record,
        f: &Function,
        end_time: Option<u64>,
    ) -> (Meaning, Why) {
        match end_time {
            Some(_) => self
                .outcomes
                .read(record, f, &self.layout, &mut self.interpreter.ledger),
            None if self.outcomes.is_native_format => (Meaning::Unknown, Why::Stated),
            None => (Meaning::Unknown, Why::NoEnd),
        }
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

        let output = record.take(Part::Output);
        let input = record.argument(&call.f);
        let (argument, answer) =
            argument_and_answer(&call.f, input, output, self.reads_into_values);
        call.value = argument;
        if call.f == Function::Cas {
            self.set_cas_answer(record, end, answer);
        } else {
            end.value = answer;
            self.apply_success_flag(record, &call.f, end);
        }

        end.actual = record.take(Part::Actual);
        end.extra = record.take_extra_fields(&self.layout, RecordShape::Operations);
    }

    /// Notes on a completion whether its lock was granted or its update took effect, if the record
    /// has a flag for that.
    fn apply_success_flag(&self, record: &mut Record, f: &Function, end: &mut Event) {
        let Some(Value::Bool(took_effect)) = record.take_success_flag() else {
            return;
        };
        // A lock that was granted keeps its token. The numbers 0 and 1 may be mere flags.
        let keeps_token = took_effect && matches!(end.value, Some(Value::Int(2..)));
        if *f == Function::Acquire && !keeps_token {
            end.value = Some(Value::Bool(took_effect));
        } else if (writes(f) || removes(f)) && self.interpreter.model() != Some(Model::Own) {
            end.swapped = Some(took_effect);
        }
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

/// The two events of an operation, still without times and values. The completion is `info` until
/// the outcome has been decided.
#[inline(always)]
fn empty_call_and_completion(process: Process, f: Function, line: u32, columns: Columns) -> Pair {
    Pair {
        call: Some(LocatedEvent {
            event: Event::new(process.clone(), Kind::Invoke, f.clone()),
            line,
            columns,
            is_indexed: false,
        }),
        end: Some(LocatedEvent {
            event: Event::new(process, Kind::Info, f),
            line,
            columns: Columns {
                value: columns.result,
                ..columns
            },
            is_indexed: false,
        }),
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
