//! Records of whole operations, each with its start and its end.

use super::clock::{Clock, Moment, Scale};
use super::coarse;
use super::outcome::{self, Outcomes, Told};
use super::part::Part;
use super::record::Record;
use super::sequences::{NAMELESS, Sequences, Span, Step};
use crate::conventions::Conventions;
use crate::events::event::{Event, Kind, Process};
use crate::events::place::Place;
use crate::events::recording::{Columns, Header, Order, Recording, Warning};
use crate::models::function::Function;
use crate::models::table::Model;
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::gather::Gather;
use crate::reading::options::ReadOptions;
use crate::value::Value;

/// An operation as it stands in a file.
struct Operation {
    call: Event,
    end: Event,
    told: Told,
    start: Moment,
    returned: Option<Moment>,
    line: u32,
    /// Where the parts of its call stand, and those of its end.
    columns: [Columns; 2],
}

/// The operations of a file.
#[derive(Default)]
pub(super) struct Operations {
    list: Vec<Operation>,
    clock: Clock,
    outcomes: Outcomes,
    /// Whether functions are numbers, as in Porcupine's map, in which each key starts as the empty
    /// string.
    are_numbered: bool,
}

impl Operations {
    /// Those of a table that we wrote.
    pub(super) fn ours() -> Self {
        Operations {
            outcomes: Outcomes::ours(),
            ..Operations::default()
        }
    }

    pub(super) fn take(&mut self, mut record: Record) -> Result<(), ReadError> {
        let mut told = self.outcomes.of(&record);
        self.are_numbered |= record.numbered().is_some();
        let (start, returned) = times(&record)?;
        self.clock.see(start, record.place(Part::Start));
        if let Some(returned) = returned {
            self.clock.see(returned, record.place(Part::End));
        }
        let columns = record.columns();
        let answered = Columns {
            value: columns.result,
            ..columns
        };
        let f = match record.numbered() {
            Some(word) => Function::from_name(word),
            None => record.function()?,
        };
        record.spread(&f);
        let process = record.process().unwrap_or(Process::Client(NAMELESS));
        let mut call = Event::new(process, Kind::Invoke, f);
        call.key = record.told(Part::Key);
        call.node = record.node();
        let mut end = Event::new(call.process.clone(), Kind::Info, call.f.clone());
        end.key.clone_from(&call.key);
        end.error = record.told(Part::Error);
        end.actual = record.told(Part::Actual);
        (call.value, end.value) = argument_and_answer(&mut record, &call.f);
        if call.f == Function::Cas {
            end.swapped = record.swapped(end.value.take().as_ref());
            told = match end.swapped {
                Some(_) => told,
                None => Told::Otherwise,
            };
        }
        outcome::conclude_truth(&mut record, &mut end, &mut told);
        self.list.push(Operation {
            call,
            end,
            told,
            start,
            returned,
            line: record.line,
            columns: [columns, answered],
        });
        Ok(())
    }

    /// The events of the operations, in the order of their times. O(n log n).
    pub(super) fn finish(
        mut self,
        header: Header,
        options: &ReadOptions,
        conventions: &Conventions,
    ) -> Result<Recording, ReadError> {
        let scale = self.clock.scale(None)?;
        let mut gather = self.gather(header, options);
        gather.warn_of(scale.doubt(self.first(), conventions.clock_error)?);
        let ordered = self.sequences(scale, conventions)?.order()?;
        gather.warn_of(self.outcomes.warnings());
        gather.warn_of(ordered.warnings);
        gather.reserve(ordered.steps.len());
        for step in ordered.steps {
            let (event, line, columns) = self.event(step);
            let column = columns.event;
            gather.push(event, false, line, columns, Place { line, column })?;
        }
        let mut recording = gather.finish()?;
        let coarse = coarse::warning(&recording.events, ordered.clients);
        recording.warnings.extend(coarse);
        Ok(recording)
    }

    fn gather(&self, mut header: Header, options: &ReadOptions) -> Gather {
        if self.are_numbered {
            header.model.get_or_insert(Model::Kv);
            header.initial.get_or_insert(Value::str(""));
        }
        let mut gather = Gather::new(header, Order::Time, options.sort_by_time);
        gather.warn_of(self.are_numbered.then_some(Warning::StartsAsEmptyString));
        gather
    }

    fn first(&self) -> Place {
        let first = self.list.first().map(Operation::place);
        first.unwrap_or(Place { line: 1, column: 1 })
    }

    /// Which client did what when, now that it is known how the file tells times and successes.
    fn sequences<'a>(
        &mut self,
        scale: Scale,
        conventions: &'a Conventions,
    ) -> Result<Sequences<'a>, ReadError> {
        let mut sequences = Sequences::of(conventions);
        for operation in &mut self.list {
            let line = operation.line;
            let start = scale.nanoseconds(operation.start);
            let end = operation.returned.map(|end| scale.nanoseconds(end));
            if end.is_some_and(|end| end < start) {
                let place = operation.place();
                let problem = ReadProblem::EndsBeforeItStarts;
                return Err(ReadError { place, problem });
            }
            let told = operation.told;
            self.outcomes
                .conclude(told, &mut operation.end, end.is_some(), line);
            sequences.push(&operation.call, Span { start, end, line });
        }
        Ok(sequences)
    }

    /// Takes out the event of a step, and where it stands.
    fn event(&mut self, step: Step) -> (Event, u32, Columns) {
        let operation = &mut self.list[step.operation as usize];
        let [call, end] = operation.columns;
        let (event, columns) = match step.is_end {
            false => (&mut operation.call, call),
            true => (&mut operation.end, end),
        };
        let nothing = Event::new(Process::Client(0), Kind::Info, Function::Read);
        let mut event = std::mem::replace(event, nothing);
        event.process = step.process;
        event.time = step.time;
        (event, operation.line, columns)
    }
}

impl Operation {
    fn place(&self) -> Place {
        Place {
            line: self.line,
            column: self.columns[0].event,
        }
    }
}

/// When an operation started, and when it ended if it did.
fn times(record: &Record) -> Result<(Moment, Option<Moment>), ReadError> {
    let moment = |part: Part| match record.cell(part) {
        None => Ok(None),
        Some(cell) => {
            Moment::of(&cell.value, cell.named.unit).map_err(|problem| record.error(part, problem))
        }
    };
    let start = match moment(Part::Start)? {
        None => moment(Part::Time)?,
        start => start,
    };
    let start =
        start.ok_or_else(|| record.error(Part::Start, ReadProblem::MissingPart("start")))?;
    let end = match moment(Part::End)? {
        None => {
            let took = moment(Part::Duration)?;
            if took.is_some_and(|took| took.is_counted() && start.is_date()) {
                return Err(record.error(Part::Duration, ReadProblem::DurationWithoutUnit));
            }
            took.and_then(|took| start.after(took))
        }
        end => end,
    };
    Ok((start, end.filter(|end| !end.is_never(start))))
}

/// What a call was given, and what it was answered. Where there is no place for answers, the value
/// of a call that only asks is one.
fn argument_and_answer(record: &mut Record, f: &Function) -> (Option<Value>, Option<Value>) {
    let answer = record.take(Part::Output).map(|cell| cell.value);
    let argument = record.argument(f);
    let asks = match f {
        Function::Read | Function::Dequeue | Function::Acquire => true,
        Function::Other(word) => &**word == "get",
        _ => false,
    };
    match (asks, answer) {
        (true, None) => (None, argument),
        // What a program writes where it has no argument to give.
        (true, answer) => (argument.filter(|it| !is_thanks(it)), answer),
        // A write is told nothing but that it happened, in whatever words.
        (false, _) if writes(f) => (argument, None),
        (false, answer) => (argument, answer.filter(|answer| !is_thanks(answer))),
    }
}

fn writes(f: &Function) -> bool {
    match f {
        Function::Write => true,
        Function::Other(word) => matches!(&**word, "put" | "set"),
        _ => false,
    }
}

/// Whether an answer says no more than that all went well.
fn is_thanks(answer: &Value) -> bool {
    match answer {
        Value::Null => true,
        Value::Str(text) => matches!(&*text.trim().to_lowercase(), "" | "ok" | "success"),
        _ => false,
    }
}
