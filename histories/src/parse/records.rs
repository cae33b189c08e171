//! Histories as own recorders write them: a record for each event, or one for each operation with
//! its start and its end. They come as objects of JSON or as rows of a table, under the names that
//! people use.
//!
//! The first records show which field has which part ([`inference`]); then that [`layout`] is
//! applied to all. What an argument or an answer means is told by the conventions that all foreign
//! formats share.

mod clock;
mod durations;
mod event;
mod inference;
mod json;
mod layout;
mod operation;
mod outcome;
mod part;
mod record;
pub(crate) mod table;
mod usual;

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::place::Occurrences;
use testimony_core::recording::Counted;
use testimony_core::words::{lists, words};
use testimony_core::{Function, Model, Order, Place, ReadError, ReadProblem, Value, Warning};

use crate::account::ledger::Why;
use crate::account::words::NO_VALUE;
use crate::account::{Concern, Doubt, DraftReading};
use crate::decode::window::Window;
use crate::interpret::{Raw, RecordShape, is_known, known, names_fault, of_store};
use crate::reading::definition::Entry;
use crate::reading::fields::{Named, Part, Unit};
use crate::reading::options::Format;
use clock::{Clock, Moment, WrittenTime};
use event::returns::Returns;
use inference::{SAMPLE, Sample};
use layout::Layout;
use outcome::{EMPTY_ERROR, RecordOutcomes};
use record::Record;

pub(crate) use table::has_columns;

/// The limit on remembered unread members of the object that encloses the operations.
const MEMBERS_MAX: usize = 64;

/// Reads objects of JSON. O(n) in their number.
pub(crate) fn read_json(text: &mut Window<'_>, raw: &mut Raw<'_>) -> Result<(), ReadError> {
    let mut collector = RecordCollector::new(raw);
    collector.layout.spells_null = true;
    let read = json::read(text, &mut collector);
    collector.finish(read)
}

/// Reads a table. O(n) in the number of its rows.
pub(crate) fn read_table(text: &mut Window<'_>, raw: &mut Raw<'_>) -> Result<(), ReadError> {
    let mut collector = RecordCollector::new(raw);
    let read = table::read(text, &mut collector);
    collector.finish(read)
}

/// Drafts a reading from the fields of all records up to and including the first invalid one.
pub(crate) fn draft(
    format: Format,
    text: &mut Window<'_>,
    raw: &mut Raw<'_>,
) -> Option<DraftReading> {
    let mut collector = RecordCollector::new(raw);
    // A draft is made for files that cannot be read, so errors are expected here.
    let _ = match format {
        Format::Table => table::read(text, &mut collector),
        _ => json::read(text, &mut collector),
    };
    let _ = collector.take_sample();
    Some(collector.layout.draft())
        .filter(|draft| !draft.reading.entries().is_empty() || !draft.unread.is_empty())
}

/// Takes the records of a file.
struct RecordCollector<'a, 'r> {
    raw: &'a mut Raw<'r>,
    layout: Layout,
    /// The first records, until the layout has been inferred from them.
    sample: Option<Vec<Record>>,
    /// Where the first event or operation stands.
    first: Option<Place>,
    /// The records before the first event or operation.
    skipped: Occurrences,
    clock: Clock,
    outcomes: RecordOutcomes,
    /// How many fields the user named as the key.
    key_fields: usize,
    /// Whether functions are numbers, as in Porcupine's map, in which each key starts as the empty
    /// string.
    are_numbered: bool,
    /// Whether the first records have an operation. If not, records that seem to mark test phases
    /// may be misread operations.
    has_operations: bool,
    /// Whether calls have the type `invoke`, as in Jepsen.
    are_invoked: bool,
    /// Whether any operation has a field for its end.
    has_ends: bool,
    /// An unread field that may hold the end times of operations.
    possible_end: Option<Arc<str>>,
    /// Whether any record is of a compare-and-set.
    has_compared: bool,
    /// Whether reads have their answers in the field of values, and leave that of answers empty.
    reads_into_values: bool,
    /// How completions name their calls, if they do not repeat them.
    returns: Option<Returns>,
}

impl<'a, 'r> RecordCollector<'a, 'r> {
    fn new(raw: &'a mut Raw<'r>) -> Self {
        raw.has_read_the_key();
        raw.order = Order::Time;
        let told = &raw.ledger.told;
        raw.separates_clients = told.fields(Part::Process).is_some_and(<[_]>::is_empty);
        RecordCollector {
            layout: Layout::new(told.clone()).for_file(raw),
            sample: Some(Vec::new()),
            first: None,
            skipped: Occurrences::default(),
            clock: Clock::default(),
            outcomes: RecordOutcomes::default(),
            key_fields: told.fields(Part::Key).map_or(0, <[_]>::len),
            are_numbered: false,
            has_operations: false,
            are_invoked: false,
            has_ends: false,
            possible_end: None,
            has_compared: false,
            reads_into_values: false,
            returns: None,
            raw,
        }
    }

    /// Takes the next record, of which only the cells are known yet.
    fn take(&mut self, record: &mut Record) -> Result<(), ReadError> {
        let Some(sample) = &mut self.sample else {
            return self.apply(record);
        };
        sample.push(record.clone());
        match sample.len() {
            SAMPLE => self.take_sample(),
            _ => Ok(()),
        }
    }

    /// Infers what the first records show, and then reads them.
    fn take_sample(&mut self) -> Result<(), ReadError> {
        let Some(mut rows) = self.sample.take() else {
            return Ok(());
        };

        // The first operation shows whether the records are events or whole operations.
        let mut records = self.arranged(&rows);
        let first_operation = records
            .iter()
            .find(|record| record.called().is_some() && !self.is_marker(record));
        self.has_operations = first_operation.is_some();
        let are_events = first_operation.is_some_and(event::is_event);

        // Arrange the records again, since a later one may have shown how to split an earlier one's
        // maps.
        records = self.arranged(&rows);
        if are_events {
            // A completion with only an id looks like a phase marker. Keep it if calls have the
            // same field.
            let ids: FxHashSet<u32> = records
                .iter()
                .filter(|record| event::invokes(record).is_some() && !self.is_marker(record))
                .flat_map(|call| &call.cells)
                .filter(|cell| cell.named.is_none_or(|named| named.part == Part::Index))
                .map(|cell| cell.field)
                .collect();
            records.retain(|record| {
                !self.is_marker(record)
                    || record
                        .cells
                        .iter()
                        .any(|cell| ids.contains(&cell.field) && cell.value != Value::Null)
            });
            self.returns = Returns::infer(&records, self.raw.needs_ids);
        }
        if self.returns.is_some() {
            records = self.arranged(&rows);
        }

        // The values of a foreign file may show other parts than the names of its fields suggest.
        if !self.outcomes.are_ours {
            let sample = Sample::new(&records);
            sample.correct(&mut self.layout, are_events);
            self.raw.swaps.are_values = sample.compares_to_values();
            self.reads_into_values = sample.reads_into_values();
            self.outcomes.writes_error_texts = sample.writes_error_texts();
            self.outcomes.has_empty_errors =
                sample.omits_errors() || self.raw.ledger.told_meaning(EMPTY_ERROR).is_some();
            records = self.arranged(&rows);
            if !are_events {
                durations::settle(&records, &mut self.layout, &mut self.raw.ledger);
                records = self.arranged(&rows);
            }
        }

        // The field of answers is taken from an update if possible, and from one with a value.
        let answered = records
            .iter()
            .filter_map(|record| Some((record.reads(), record.cell(Part::Output)?)))
            .min_by_key(|(reads, cell)| (*reads, cell.value == Value::Null));
        if let Some((_, cell)) = answered {
            let has_fillers = records
                .iter()
                .any(|record| record.reads() && record.value(Part::Output).is_some());
            self.name_answers(cell, has_fillers, records[0].line);
        }

        records.retain(|record| !self.is_marker(record));
        // Recorders that write `invoke`, as Jepsen does, count in nanoseconds.
        self.are_invoked = are_events && records.iter().find_map(event::invokes) == Some(true);
        self.clock.usual = self.are_invoked.then_some(Unit::Nanoseconds);
        let mut times = Vec::new();
        for record in &records {
            self.preview(record, are_events);
            for part in [Part::Time, Part::Start, Part::End] {
                times.extend(record.cell(part).map(|cell| WrittenTime {
                    value: &cell.value,
                    unit: cell.named.and_then(|named| named.unit).or(self.layout.unit),
                    place: record.place(part),
                }));
            }
        }
        self.clock.settle(&times)?;

        rows.iter_mut().try_for_each(|row| self.apply(row))
    }

    /// Copies of the sampled rows, with the parts that the present layout gives them.
    fn arranged(&mut self, rows: &[Record]) -> Vec<Record> {
        let mut records = rows.to_vec();
        for record in &mut records {
            self.layout.arrange(record);
        }
        if let Some(mut returns) = self.returns.clone() {
            for record in &mut records {
                // Ignore errors here; they are reported when the record is really read.
                drop(returns.link(record));
            }
        }
        records
    }

    /// Makes the field of `cell` the field of answers, and doubts it if it is always empty.
    fn name_answers(&mut self, cell: &record::Cell, has_fillers: bool, line: u32) {
        let name = &self.layout.fields[cell.field as usize].name;
        self.raw.name_answers(Arc::clone(name));
        // A field that is always empty is unused, or every read has found nothing.
        if (has_fillers || cell.value == Value::Null) && std::mem::take(&mut self.reads_into_values)
        {
            let question = format!("{name:?} is always empty, and reads have a value beside it");
            let doubt = Doubt::new(
                Concern::Violation,
                line,
                question,
                Entry::Ignore(vec![Arc::clone(name)]),
            );
            self.raw.ledger.doubt(doubt.confirmed_by(Entry::Fields(
                Part::Output,
                vec![Arc::clone(name)],
                None,
            )));
        }
    }

    /// Uses a sampled record to learn how the file spells times and outcomes.
    fn preview(&mut self, record: &Record, are_events: bool) {
        let Some(f) = &record.f else { return };
        self.raw.answers_updates |= !record.reads()
            && matches!(
                record.value(Part::Output),
                Some(Value::Int(_) | Value::Number(_))
            );
        if !are_events || event::returns(record) {
            self.outcomes.preview(record, f, &mut self.raw.ledger);
        }

        let Ok((start, end)) = self.layout.moments(record) else {
            return;
        };
        if self.clock.knows(start) {
            self.clock.see(start, record.place(Part::Start));
        }
        if !are_events && let Some(end) = end {
            self.clock.see(end, record.place(Part::End));
        }

        // An unread field with a time may hold the ends of operations.
        if self.possible_end.is_none() {
            let cell = record
                .cells
                .iter()
                .filter(|cell| cell.named.is_none())
                .rfind(|cell| matches!(Moment::parse(&cell.value, None), Ok(Some(_))));
            self.possible_end =
                cell.map(|cell| Arc::clone(&self.layout.fields[cell.field as usize].name));
        }
    }

    /// Reads a record. Those before the first event or operation may hold settings of the run.
    fn apply(&mut self, record: &mut Record) -> Result<(), ReadError> {
        self.layout.arrange(record);
        if self.first.is_none() {
            let shape = if self.has_operations && self.is_marker(record) {
                None
            } else {
                shape_of(record)?
            };
            let Some(shape) = shape else {
                self.skipped.note(record.line);
                self.leave_out(record)?;
                let listed = self.raw.members.len();
                self.take_settings(record);
                // Do not list the record's fields as unread, since the whole record is counted as
                // left out.
                self.raw.members.truncate(listed);
                return Ok(());
            };
            self.raw.shape = shape;
            self.first = Some(record.start());
            let skipped = self
                .skipped
                .warning(|line, times| Warning::LinesSkipped { line, times });
            self.raw.warnings.extend(skipped);
        }
        self.read(record)
    }

    /// Counts a record that is no operation, and refuses one that may hold some.
    fn leave_out(&mut self, record: &Record) -> Result<(), ReadError> {
        let told = &self.raw.ledger.told;
        let f = record.f.as_ref().map(Function::name);
        let is_skipped = f.is_some_and(|f| told.function(f) == Some(None));

        // Lists and maps are harmless in a header, which holds settings, and in a fault, which
        // lists nodes.
        let may_have_data = self.first.is_none()
            || f.is_some_and(names_fault)
            || record.value(Part::Process).is_some();

        for cell in &record.cells {
            let name = &self.layout.fields[cell.field as usize].name;
            let is_data = match &cell.value {
                Value::List(items) => !items.is_empty(),
                Value::Map(members) => !members.is_empty(),
                // A word such as `read` suggests an operation only in a record with many fields. In
                // a short one it may name a test phase.
                Value::Str(text) => {
                    text.contains('{') || (record.cells.len() > 3 && names_operation(text))
                }
                _ => false,
            };

            // Leaving out operations could change the verdict, so the user has to ask for it.
            let is_suspect = (is_data && !may_have_data) || holds_operation(&cell.value);
            if is_suspect && !is_skipped && !told.ignores(name) {
                let why = format!(
                    "this record is no operation, but {name:?} may hold some; convert the file as \
                     `testimony manual recording` shows. If it holds none, a reading says so with \
                     `ignore = [{name:?}]`"
                );
                let problem = ReadProblem::CannotObey(why.into());
                return Err(ReadError {
                    place: record.start(),
                    problem,
                });
            }
        }

        let ledger = &mut self.raw.ledger;
        ledger.account.records += 1;
        ledger.count(Counted::LeftOut, Why::NoOperation, record.line);
        Ok(())
    }

    /// Reads an event or an operation that has its parts.
    fn read(&mut self, record: &mut Record) -> Result<(), ReadError> {
        if self.has_operations && self.is_marker(record) {
            return self.leave_out(record);
        }
        self.layout.note_read(record);
        match self.raw.shape {
            RecordShape::Operations => self.take_operation(record),
            _ => self.take_event(record),
        }
    }

    /// Takes file-wide settings from a record that is not an operation, and notes its other
    /// members.
    fn take_settings(&mut self, record: &Record) {
        let header = &mut self.raw.header;
        for cell in &record.cells {
            let name = &self.layout.fields[cell.field as usize].name;
            if self.raw.ledger.told.ignores(name) {
                continue;
            }

            match (&*words(name).concat(), &cell.value) {
                ("model", Value::Str(word)) if let Some(model) = Model::from_name(word) => {
                    header.model = Some(model);
                }
                ("promise", Value::Str(word)) if let Ok(promise) = word.parse() => {
                    header.set_promise(promise);
                }
                ("level", Value::Str(word)) if let Ok(level) = word.parse() => {
                    header.set_level(level);
                }
                ("initial" | "initialvalue", value) if is_one_value(value) => {
                    header.initial = Some(value.clone());

                    // That meaning is a guess, so a violation must not rest on it.
                    let question = format!(
                        "{name:?} may mean something else than the initial value of every key, \
                         which --initial states"
                    );
                    let otherwise = Entry::Ignore(vec![Arc::clone(name)]);
                    let doubt = Doubt::new(Concern::Violation, record.line, question, otherwise);
                    let doubts = &self.raw.ledger.account.doubts;
                    if !doubts
                        .iter()
                        .any(|known| known.otherwise == doubt.otherwise)
                    {
                        self.raw.ledger.doubt(doubt);
                    }
                }
                _ => {
                    if self.raw.members.len() < MEMBERS_MAX && !self.raw.members.contains(name) {
                        self.raw.members.push(Arc::clone(name));
                    }
                }
            }
        }
    }

    /// Finishes the file: reads the records still held as the sample, checks the fields and times,
    /// and raises the remaining doubts. An error in a held record takes precedence over one in
    /// `read`.
    fn finish(mut self, read: Result<(), ReadError>) -> Result<(), ReadError> {
        self.take_sample()?;
        read?;
        if let Some(name) = self.layout.missing() {
            return Err(ReadError::of_file(ReadProblem::MissingColumn(
                name.as_ref().into(),
            )));
        }
        let Some(first) = self.first else {
            let place = Place {
                line: self.skipped.line.max(1),
                column: 1,
            };
            let problem = ReadProblem::NoRecord;
            return Err(ReadError { place, problem });
        };

        let raw = self.raw;
        if raw.shape == RecordShape::Operations && !self.has_ends {
            let problem =
                ReadProblem::NoEnd(self.possible_end.as_deref().unwrap_or("FIELD").into());
            return Err(ReadError {
                place: first,
                problem,
            });
        }
        raw.count_time_from(self.clock.zero()?);
        raw.ledger.fields = self
            .layout
            .fields
            .iter()
            .map(|field| Arc::clone(&field.name))
            .collect();
        raw.starts_as_empty_text = self.are_numbered;
        let unit = self
            .clock
            .doubt(first, raw.clock_error(), &mut raw.ledger)?;
        let successes = self.outcomes.doubt(&mut raw.ledger);
        raw.warnings.extend(unit.into_iter().chain(successes));
        for entry in self.layout.entries().entries() {
            let is_of_cas = matches!(entry, Entry::Fields(Part::Old | Part::Actual, ..));
            // Leave a doubted answer field out of the printed reading, or reusing that reading
            // would settle the doubt.
            let mut doubts = raw.ledger.account.doubts.iter();
            let is_doubted = matches!(entry, Entry::Fields(Part::Output, ..))
                && doubts.any(|doubt| doubt.as_read.as_ref() == Some(entry));
            if (self.has_compared || !is_of_cas) && !is_doubted {
                raw.ledger.infer(entry.clone());
            }
        }
        if let Some(field) = self.returns.and_then(|returns| returns.possible_client()) {
            let name = &self.layout.fields[field as usize].name;
            raw.pairing_field = Some(Arc::clone(name));
        }
        Ok(())
    }
}

/// Classifies a record; `None` if it has no part of an operation.
fn shape_of(record: &Record) -> Result<Option<RecordShape>, ReadError> {
    let has = |part| record.cell(part).is_some();
    let is_called = has(Part::F) || has(Part::Type) || record.has_micros();
    if event::is_event(record) {
        return Ok(Some(RecordShape::Events));
    }
    let others = [Part::Time, Part::End, Part::Duration].map(has);
    let is_timed = has(Part::Start) || others.iter().filter(|has| **has).count() > 1;
    if is_called && is_timed {
        return Ok(Some(RecordShape::Operations));
    }
    // Skipping an incomplete operation could cause a false violation, so it is an error.
    let (part, name) = match (is_called || has(Part::Process), is_timed, has(Part::F)) {
        (false, false, _) => return Ok(None),
        (_, true, _) | (_, _, false) => (Part::F, "f"),
        _ => (Part::Start, "start"),
    };
    Err(record.error(part, ReadProblem::MissingPart(name)))
}

fn names_operation(word: &str) -> bool {
    let word = word.to_lowercase();
    is_known(None, &Function::from_name(&word)) || known(&word).or(of_store(&word)).is_some()
}

/// Whether a map in a value names a known operation, with its client or its time.
fn holds_operation(value: &Value) -> bool {
    match value {
        Value::List(items) => items.iter().any(holds_operation),
        Value::Map(members) => {
            let mut names = members.iter().filter_map(|(name, _)| Named::of(name));
            let is_placed =
                names.any(|named| matches!(named.part, Part::Process | Part::Start | Part::Time));
            members.iter().any(|(_, member)| match member {
                Value::Str(word) => is_placed && names_operation(word),
                inner => holds_operation(inner),
            })
        }
        _ => false,
    }
}

/// Whether a stated initial value applies to each object. A map may give each key a value of its
/// own, and `[]`, `""` or a word such as `empty` may describe a store without keys.
fn is_one_value(initial: &Value) -> bool {
    match initial {
        Value::Map(_) => false,
        Value::List(items) => !items.is_empty(),
        Value::Str(word) => !word.is_empty() && !lists(NO_VALUE, &word.to_lowercase()),
        _ => true,
    }
}
