//! Histories as own recorders write them: a record for each event, or one for each operation with
//! its start and its end. They come as objects of JSON or as rows of a table, under the names that
//! people use.
//!
//! What a record says is told apart here as far as names say it ([`part`]). What an argument or an
//! answer means is told by the conventions that all foreign formats share.

mod clock;
mod coarse;
mod event;
mod json;
mod operation;
mod outcome;
mod part;
mod record;
mod sequences;
pub(crate) mod table;
mod unfold;

use std::sync::Arc;

use crate::conventions::{Conventions, Raw};
use crate::events::event::{Event, Kind};
use crate::events::place::Place;
use crate::events::recording::{Header, Warning};
use crate::models::table::Model;
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::options::ReadOptions;
use crate::value::Value;
use event::{Events, is_event};
use operation::Operations;
use part::{Names, Part};
use record::Record;
use unfold::Unfolding;

pub(crate) use table::has_columns;

/// Reads objects of JSON. O(n log n) in their number.
pub(crate) fn read_json(
    text: &str,
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<Raw, ReadError> {
    let mut collector = Collector::new(conventions)?;
    json::read(text, &mut collector)?;
    collector.finish(options)
}

/// Reads a table. O(n log n) in the number of its rows.
pub(crate) fn read_table(
    text: &str,
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<Raw, ReadError> {
    let mut collector = Collector::new(conventions)?;
    table::read(text, &mut collector)?;
    collector.finish(options)
}

/// What the records of a file are.
enum Shape {
    /// So many records of other things stand before the first; this is the line of the first of
    /// them.
    Unknown(Option<u32>, u64),
    Events(Events),
    Operations(Operations),
}

/// Takes the records of a file.
struct Collector<'a> {
    conventions: &'a Conventions,
    names: Names,
    unfolding: Unfolding,
    header: Header,
    shape: Shape,
    warnings: Vec<Warning>,
    /// Names that are no parts of an operation, the first few.
    unread: Vec<Arc<str>>,
}

/// More unread names than these are not told.
const UNREAD_MOST: usize = 8;

impl<'a> Collector<'a> {
    fn new(conventions: &'a Conventions) -> Result<Self, ReadError> {
        let names = Names::new(conventions).map_err(|part| ReadError {
            place: Place { line: 1, column: 1 },
            problem: ReadProblem::UnknownPart(part.as_ref().into()),
        })?;
        Ok(Collector {
            conventions,
            names,
            unfolding: Unfolding::default(),
            header: Header::default(),
            shape: Shape::Unknown(None, 0),
            warnings: Vec::new(),
            unread: Vec::new(),
        })
    }

    fn has_records(&self) -> bool {
        !matches!(self.shape, Shape::Unknown(..))
    }

    /// Takes the next record. What stands before the first event or operation tells of the run.
    fn take(&mut self, mut record: Record) -> Result<(), ReadError> {
        self.unfolding.unfold(&mut record, &mut self.names);
        if let Shape::Unknown(first, count) = &mut self.shape {
            match shape_of(&record)? {
                Some(shape) => {
                    if let (Some(line), times) = (*first, *count) {
                        self.warnings.push(Warning::LinesSkipped { line, times });
                    }
                    self.shape = shape;
                }
                None => {
                    first.get_or_insert(record.line);
                    *count += 1;
                    self.tell(&record);
                    return Ok(());
                }
            }
        }
        for (name, value) in &record.extra.list {
            let is_new = self.unread.len() < UNREAD_MOST && !self.unread.contains(name);
            if is_new && *value != Value::Null {
                self.unread.push(Arc::clone(name));
            }
        }
        match &mut self.shape {
            Shape::Events(events) => events.take(record),
            Shape::Operations(operations) => operations.take(record),
            Shape::Unknown(..) => Ok(()),
        }
    }

    /// What a record that is no operation says of all of them.
    fn tell(&mut self, record: &Record) {
        let model = record
            .extra
            .list
            .iter()
            .find(|(name, _)| &**name == "model");
        if let Some((_, Value::Str(name))) = model {
            self.header.model = Model::from_name(name);
        }
    }

    fn finish(mut self, options: &ReadOptions) -> Result<Raw, ReadError> {
        if let Some(name) = self.names.missing() {
            return Err(ReadError {
                place: Place { line: 1, column: 1 },
                problem: ReadProblem::MissingColumn(name.as_ref().into()),
            });
        }
        let mut recording = match self.shape {
            Shape::Events(events) => events.finish(self.header, options, self.conventions)?,
            Shape::Operations(operations) => {
                operations.finish(self.header, options, self.conventions)?
            }
            Shape::Unknown(line, _) => {
                let line = line.unwrap_or(1);
                return Err(ReadError {
                    place: Place { line, column: 1 },
                    problem: ReadProblem::NoRecord,
                });
            }
        };
        recording.warnings.splice(0..0, self.warnings.drain(..));
        if !self.unread.is_empty() {
            let names = self.unread;
            recording.warnings.push(Warning::NamesUnread { names });
        }
        let model = recording.header.model;
        recording.header.model = model.or_else(|| store(&recording.events));
        Ok(Raw::open(recording))
    }
}

/// What is called with `get`, `set`, `put` and `delete`: a map if every call has a key, a register
/// if none has.
fn store(events: &[Event]) -> Option<Model> {
    let is_call = |event: &&Event| event.kind == Kind::Invoke;
    let calls = || events.iter().filter(is_call);
    let named = |event: &Event, words: &[&str]| words.contains(&event.f.name());
    let own = ["get", "set", "put", "delete"];
    let others = ["read", "write", "cas", "append"];
    let is_store = calls().all(|event| named(event, &own) || named(event, &others));
    if !is_store || !calls().any(|event| named(event, &own)) {
        return None;
    }
    let is_keyed = |event: &Event| matches!(&event.key, Some(key) if *key != Value::Null);
    match (calls().all(is_keyed), calls().any(is_keyed)) {
        (true, _) => Some(Model::Kv),
        (false, false) if calls().all(|event| !named(event, &["cas", "append", "delete"])) => {
            Some(Model::Register)
        }
        _ => None,
    }
}

/// What a record is; nothing if it has no part of an operation.
fn shape_of(record: &Record) -> Result<Option<Shape>, ReadError> {
    let has = |part| record.cell(part).is_some();
    let is_called = has(Part::F) || has(Part::Type);
    if is_event(record) {
        return Ok(Some(Shape::Events(Events::default())));
    }
    let is_timed = has(Part::Start) || (has(Part::Time) && (has(Part::End) || has(Part::Duration)));
    if is_called && is_timed {
        return Ok(Some(Shape::Operations(Operations::default())));
    }
    // To pass over an operation that lacks something would make what others saw of it impossible.
    let missing = match (is_called || has(Part::Process), is_timed, has(Part::F)) {
        (false, false, _) => return Ok(None),
        (_, true, _) | (_, _, false) => (Part::F, "f"),
        _ => (Part::Start, "start"),
    };
    Err(record.error(missing.0, ReadProblem::MissingPart(missing.1)))
}
