//! One record of a file: an object of JSON, or a row of a table, with its parts told apart.

use std::sync::Arc;

use testimony_core::{
    Columns, Extra, Function, Place, Process, ReadError, ReadProblem, Value, excerpt,
};

use super::clock::Moment;
use super::layout::Layout;
use crate::interpret::{RecordShape, is_read, is_transaction, known, writes};
use crate::parse::jsonl::is_field;
use crate::reading::fields::{Named, PARTS, Part};
use crate::reading::outcomes::{is_zero, truth, word_of};

/// The content of one field.
#[derive(Clone, Debug)]
pub(super) struct Cell {
    pub(super) value: Value,
    pub(super) field: u32,
    pub(super) column: u32,
    pub(super) named: Option<Named>,
    /// Whether the cell's value was taken, or taken apart.
    is_taken: bool,
}

impl Cell {
    /// Whether the reader supplied the cell's value, which is then not in the file.
    pub(super) fn is_supplied(&self) -> bool {
        self.named.is_some_and(|named| named.rank == usize::MAX)
    }

    pub(super) fn new(field: u32, value: Value, column: u32) -> Self {
        Cell {
            value,
            field,
            column,
            named: None,
            is_taken: false,
        }
    }
}

/// The cells of a record, and which of them has each part.
#[derive(Clone, Default)]
pub(super) struct Record {
    pub(super) cells: Vec<Cell>,
    cell_by_part: [Option<u32>; PARTS],
    /// The function that the record calls, once that is known.
    pub(super) f: Option<Function>,
    /// The record's start and its end, if a scanner has read them already.
    pub(super) span: Option<(Moment, Option<Moment>)>,
    pub(super) line: u32,
    /// Where the record starts in its line.
    pub(super) column: u32,
}

impl Record {
    /// Clears the record, to reuse it for the one that starts at `place`.
    pub(super) fn begin(&mut self, place: Place) {
        self.cells.clear();
        self.cell_by_part = [None; PARTS];
        self.f = None;
        self.span = None;
        self.line = place.line;
        self.column = place.column;
    }

    /// Assigns a part to a cell. If two cells have the same part, one with a value wins over null,
    /// and then the one whose field name has the lower rank.
    #[inline]
    pub(super) fn place_cell(&mut self, at: usize, named: Option<Named>) {
        self.cells[at].named = named;
        let Some(named) = named else { return };
        let merit = |cell: &Cell| {
            (
                cell.value == Value::Null,
                cell.named.map(|named| named.rank),
            )
        };
        let other = self.cell(named.part);
        if other.is_none_or(|other| merit(&self.cells[at]) < merit(other)) {
            self.cell_by_part[named.part as usize] = u32::try_from(at).ok();
        }
    }

    /// Gives the record a status that outranks any other.
    pub(super) fn override_status(&mut self, status: Value) {
        self.cells.push(Cell::new(u32::MAX, status, 0));
        self.place_cell(
            self.cells.len() - 1,
            Some(Named {
                part: Part::Status,
                rank: 0,
                unit: None,
            }),
        );
    }

    /// Gives the record a fallback value for a part, as if it stood in `field`.
    pub(super) fn supply(&mut self, part: Part, field: u32, value: Value) {
        let named = Named {
            part,
            rank: usize::MAX,
            unit: None,
        };
        self.cells.push(Cell::new(field, value, 0));
        self.place_cell(self.cells.len() - 1, Some(named));
    }

    pub(super) fn cell(&self, part: Part) -> Option<&Cell> {
        self.cell_by_part[part as usize].map(|at| &self.cells[at as usize])
    }

    /// Whether the cell at this position is the one that counts for its part.
    pub(super) fn is_placed(&self, at: usize) -> bool {
        let named = self.cells[at].named;
        named.is_some_and(|named| self.cell_by_part[named.part as usize] == u32::try_from(at).ok())
    }

    /// The value of a part, unless that is null.
    pub(super) fn value(&self, part: Part) -> Option<&Value> {
        let value = self.cell(part).map(|cell| &cell.value);
        value.filter(|value| **value != Value::Null)
    }

    /// The values of the fields that also have this part, but lost to another field.
    pub(super) fn secondary_values(&self, part: Part) -> impl Iterator<Item = &Value> {
        let first = self.cell(part).map(|cell| cell.field);
        let cells = self.cells.iter().filter(move |cell| {
            let is_of_part = cell.named.is_some_and(|named| named.part == part);
            is_of_part && Some(cell.field) != first && cell.value != Value::Null
        });
        cells.map(|cell| &cell.value)
    }

    pub(super) fn remove(&mut self, at: usize) -> Value {
        let cell = &mut self.cells[at];
        cell.is_taken = true;
        if let Some(named) = cell.named {
            self.cell_by_part[named.part as usize].take_if(|place| *place as usize == at);
        }
        std::mem::take(&mut cell.value)
    }

    pub(super) fn take(&mut self, part: Part) -> Option<Value> {
        self.cell_by_part[part as usize].map(|at| self.remove(at as usize))
    }

    /// Takes a part that has a value.
    pub(super) fn take_non_null(&mut self, part: Part) -> Option<Value> {
        self.take(part).filter(|value| *value != Value::Null)
    }

    /// The key. Several fields that the user named form it together.
    pub(super) fn key(&mut self, fields: usize) -> Option<Value> {
        if fields < 2 {
            return self.take(Part::Key);
        }
        let mut parts = vec![Value::Null; fields];
        for at in 0..self.cells.len() {
            if let Some(named) = self.cells[at].named.filter(|named| named.part == Part::Key)
                && let Some(part) = parts.get_mut(named.rank)
            {
                *part = self.remove(at);
            }
        }
        let has_any = parts.iter().any(|part| *part != Value::Null);
        has_any.then(|| Value::list(parts))
    }

    /// Takes the fields that stay on the event as extra ones. `None` if there are none.
    pub(super) fn take_extra_fields(
        &mut self,
        layout: &Layout,
        shape: RecordShape,
    ) -> Option<Extra> {
        let mut extra = Vec::new();
        for at in 0..self.cells.len() {
            if self.cells[at].is_taken || !self.is_extra(at, layout) {
                continue;
            }
            let cell = &mut self.cells[at];
            let name = &layout.fields[cell.field as usize].name;
            if shape == RecordShape::Events && has_reserved_name(cell, name) {
                continue;
            }
            extra.push((Arc::clone(name), std::mem::take(&mut cell.value)));
        }

        if extra.is_empty() {
            None
        } else {
            Some(extra.into())
        }
    }

    /// Whether the cell at `at` was not read and may still matter, or names a transaction.
    #[inline]
    fn is_extra(&self, at: usize, layout: &Layout) -> bool {
        let cell = &self.cells[at];
        let Some(Named { part, .. }) = cell.named else {
            return true;
        };
        match part {
            Part::Transaction => true,
            Part::Old | Part::New => {
                is_unread_cas_operand(part, &cell.value, self.f.as_ref(), layout)
            }
            // A cell that lost its part to another field is unread.
            Part::Process | Part::Type | Part::F | Part::Key | Part::Value | Part::Output => {
                !self.is_placed(at) && cell.value != Value::Null
            }
            _ => false,
        }
    }

    pub(super) fn column(&self, part: Part) -> u32 {
        self.cell(part).map_or(0, |cell| cell.column)
    }

    pub(super) fn columns(&self) -> Columns {
        Columns {
            event: self.column,
            process: self.column(Part::Process),
            f: self.column(Part::F),
            key: self.column(Part::Key),
            value: self.column(Part::Value),
            result: self.column(Part::Output),
        }
    }

    pub(super) fn start(&self) -> Place {
        Place {
            line: self.line,
            column: self.column,
        }
    }

    /// The place of a part, or of the record where that is absent.
    pub(super) fn place(&self, part: Part) -> Place {
        let column = match self.column(part) {
            0 => self.column,
            column => column,
        };
        Place {
            line: self.line,
            column,
        }
    }

    pub(super) fn error(&self, part: Part, problem: ReadProblem) -> ReadError {
        let place = self.place(part);
        ReadError { place, problem }
    }

    /// The name of the operation: the function field, or `type` if there is no such field.
    pub(super) fn operation_name(&self) -> Option<&Value> {
        let cell = self.cell(Part::F).or_else(|| self.cell(Part::Type));
        cell.map(|cell| &cell.value)
    }

    /// The function called.
    pub(super) fn function(&mut self) -> Result<Function, ReadError> {
        if let Some(f) = &self.f {
            return Ok(f.clone());
        }
        let part = self.cell(Part::F).map_or(Part::Type, |_| Part::F);
        let problem = match self.value(part) {
            None => ReadProblem::MissingPart("f"),
            Some(other) => ReadProblem::WrongType {
                key: "f",
                expected: "the name of an operation, such as \"read\"",
                found: excerpt(&other.to_string()),
            },
        };
        Err(self.error(part, problem))
    }

    /// Whether the record's value is a transaction. elle-cli's examples then leave out function and
    /// process.
    pub(super) fn holds_transaction(&self) -> bool {
        self.value(Part::Value).is_some_and(is_transaction)
    }

    pub(super) fn is_of_nemesis(&self) -> bool {
        self.value(Part::Process)
            .is_some_and(|process| &*word_of(process) == "nemesis")
    }

    /// Whether the record reads a value.
    pub(super) fn reads(&self) -> bool {
        self.f
            .as_ref()
            .is_some_and(|f| matches!(f.name(), "read" | "get"))
    }

    /// Whether the record is a read, a dequeue or an acquire, whose answer is a value.
    pub(super) fn asks_for_value(&self) -> bool {
        let takes = |f: &Function| matches!(f, Function::Dequeue | Function::Acquire);
        self.f.as_ref().is_some_and(|f| is_read(f) || takes(f))
    }

    /// Whether the record has a field for the answer, and null in it.
    pub(super) fn answers_null(&self) -> bool {
        let cell = self.cell(Part::Output).or_else(|| self.cell(Part::Value));
        cell.is_some_and(|cell| cell.value == Value::Null)
    }

    /// Splits the key from the value if a call's arguments are one list, such as `["x", 1]`.
    pub(super) fn split_argument_list(&mut self, f: &Function, layout: &Layout) {
        if let Some(cell) = self.cell(Part::Value)
            && self.cell(Part::Key).is_none()
            && let Value::List(arguments) = &cell.value
            && layout.fields[cell.field as usize].is_called(&["args", "arguments", "params"])
            && let Some((key, value)) = key_and_value(f, arguments)
        {
            let list_cell = cell.clone();
            self.take(Part::Value);
            if let Some(key) = key {
                self.add_argument(Part::Key, key, &list_cell);
            }
            if let Some(value) = value {
                self.add_argument(Part::Value, value, &list_cell);
            }
        }
    }

    /// Adds a cell for one argument, with the field and the column of the list that it came from.
    fn add_argument(&mut self, part: Part, value: Value, list_cell: &Cell) {
        self.cells
            .push(Cell::new(list_cell.field, value, list_cell.column));
        let named = list_cell.named.map(|named| Named { part, ..named });
        self.place_cell(self.cells.len() - 1, named);
    }

    /// The function that a number means to Porcupine's map and to the courses that teach with it: 0
    /// gets, 1 puts, 2 appends. Another recorder may count otherwise, so the operation has to look
    /// like one.
    pub(super) fn numbered(&self) -> Option<&'static str> {
        let says = |part| {
            let value = self.cell(part).map(|cell| &cell.value);
            value.is_some_and(|value| *value != Value::Null && *value != Value::str(""))
        };
        let f = self.cell(Part::F).map(|cell| &cell.value);
        match (f?, says(Part::Value), says(Part::Output)) {
            (Value::Int(0), false, _) => Some("get"),
            (Value::Int(1), true, false) => Some("put"),
            (Value::Int(2), true, false) => Some("append"),
            _ => None,
        }
    }

    /// Takes the flag that says whether a comparison matched or a lock was granted.
    pub(super) fn take_success_flag(&mut self) -> Option<Value> {
        let flag = self.take_non_null(Part::Swapped)?;
        Some(truth(&flag).map_or(flag, Value::Bool))
    }

    /// The client that called.
    pub(super) fn process(&mut self) -> Option<Process> {
        self.take_non_null(Part::Process).map(process_named)
    }

    /// The node that was asked.
    pub(super) fn node(&mut self) -> Option<Arc<str>> {
        self.take_non_null(Part::Node).map(node_named)
    }

    /// The argument of a call: `old` and `new` are those of a compare-and-set.
    pub(super) fn argument(&mut self, f: &Function) -> Option<Value> {
        let value = self.take(Part::Value);
        if writes(f) && matches!(value, None | Some(Value::Null)) {
            return self.take_non_null(Part::New).or(value);
        }
        if *f != Function::Cas || matches!(value, Some(Value::List(_))) {
            return value;
        }
        let old = self.take(Part::Old);
        match (old, self.take_non_null(Part::New).or(value)) {
            (None, value) => value,
            (Some(old), new) => Some(Value::list([old, new.unwrap_or_default()])),
        }
    }
}

/// The key and the value among the arguments of `f`, or `None` if the list has to stay whole.
fn key_and_value(f: &Function, arguments: &[Value]) -> Option<(Option<Value>, Option<Value>)> {
    if *f == Function::Txn {
        return None;
    }
    match arguments {
        [key] if is_read(f) => Some((Some(key.clone()), None)),
        [value] => Some((None, Some(value.clone()))),
        // For a compare-and-set, a pair is `[old, new]` and has no key.
        [key, value] if *f != Function::Cas => Some((Some(key.clone()), Some(value.clone()))),
        [key, old, new] if *f == Function::Cas => {
            let old_and_new = Value::list([old.clone(), new.clone()]);
            Some((Some(key.clone()), Some(old_and_new)))
        }
        _ => None,
    }
}

/// Whether a cell cannot be an event's extra field, because our format reserves its name.
fn has_reserved_name(cell: &Cell, name: &str) -> bool {
    // An unread `index` may be a key, so it is kept for inference and dropped afterwards.
    let may_be_key = cell.named.is_none() && name == "index";
    is_field(name) && !may_be_key
}

/// A client: a number, also if it is written as a text, or a name.
#[inline]
pub(super) fn process_named(client: Value) -> Process {
    if let Value::Int(number @ 0..) = client {
        return Process::Client(number.cast_unsigned());
    }
    let number = client.to_u64().or_else(|| match &client {
        // `01` and `1` may be two clients.
        Value::Str(text) => text
            .trim()
            .parse()
            .ok()
            .filter(|number: &u64| number.to_string() == text.trim()),
        _ => None,
    });
    match (number, client) {
        (Some(number), _) => Process::Client(number),
        (None, Value::Str(name)) if &*name == ":nemesis" => Process::Named("nemesis".into()),
        (None, Value::Str(name)) => Process::Named(name),
        (None, other) => Process::Named(Arc::from(other.to_string())),
    }
}

/// A node's name as a string, whatever its type in the file.
pub(super) fn node_named(node: Value) -> Arc<str> {
    match node {
        Value::Str(name) => name,
        other => Arc::from(other.to_string()),
    }
}

/// The function that a name stands for, ignoring case and resolving synonyms.
pub(super) fn function(word: &str) -> Function {
    let word = word.trim().trim_start_matches(':');
    let joined: String = word.chars().filter(|next| next.is_alphanumeric()).collect();
    let joined = joined.to_lowercase();
    if let Some(known) = known(&joined) {
        return known;
    }
    match &*joined {
        "compareandswap" | "compareandset" => Function::Cas,
        _ if word.chars().any(char::is_uppercase) => Function::from_name(&word.to_lowercase()),
        _ => Function::from_name(word),
    }
}

/// Whether an old or a new value stays as an extra field, because its call is no compare-and-set. A
/// zero is dropped as a default, unless a write may expect it.
fn is_unread_cas_operand(part: Part, value: &Value, f: Option<&Function>, layout: &Layout) -> bool {
    if f == Some(&Function::Cas) {
        return false;
    }
    let may_be_expected =
        part == Part::Old && f.is_some_and(writes) && (layout.spells_null || *value != Value::Null);
    may_be_expected || !is_zero(value)
}
