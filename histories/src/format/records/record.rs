//! One record of a file: an object of JSON, or a row of a table, with its parts told apart.

use std::sync::Arc;

use super::part::{Named, PARTS, Part};
use crate::conventions::known;
use crate::events::event::Process;
use crate::events::place::{Place, excerpt};
use crate::events::recording::Columns;
use crate::models::function::Function;
use crate::reading::entries::Entries;
use crate::reading::errors::{ReadError, ReadProblem};
use crate::value::Value;

/// What stands under one name.
#[derive(Clone, Debug)]
pub(super) struct Cell {
    pub(super) value: Value,
    pub(super) named: Named,
    pub(super) column: u32,
}

/// The parts of a record.
#[derive(Default)]
pub(super) struct Record {
    cells: [Option<Cell>; PARTS],
    /// What stands under names that are no parts.
    pub(super) extra: Entries,
    pub(super) line: u32,
    /// Where it starts in its line.
    pub(super) column: u32,
}

impl Record {
    pub(super) fn at(line: u32, column: u32) -> Self {
        Record {
            line,
            column,
            ..Record::default()
        }
    }

    /// Puts a value where its name belongs. Of two names for one part that counts which has a
    /// value, or else which says more.
    pub(super) fn set(&mut self, named: Named, value: Value, column: u32) {
        let cell = Cell {
            value,
            named,
            column,
        };
        let place = &mut self.cells[named.part as usize];
        let better = place.as_ref().is_none_or(|other| {
            (cell.value == Value::Null, named.rank) < (other.value == Value::Null, other.named.rank)
        });
        let other = if better {
            place.replace(cell)
        } else {
            Some(cell)
        };
        // `"end":20,"return":7` returned 7.
        let output = &mut self.cells[Part::Output as usize];
        if named.part == Part::End && output.is_none() {
            *output = other;
        }
    }

    pub(super) fn cell(&self, part: Part) -> Option<&Cell> {
        self.cells[part as usize].as_ref()
    }

    pub(super) fn take(&mut self, part: Part) -> Option<Cell> {
        self.cells[part as usize].take()
    }

    /// A part that has a value.
    pub(super) fn told(&mut self, part: Part) -> Option<Value> {
        let value = self.take(part).map(|cell| cell.value);
        value.filter(|value| *value != Value::Null)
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

    /// The function called. Where `type` does not say what kind of event it is, it says that.
    pub(super) fn function(&mut self) -> Result<Function, ReadError> {
        let part = match self.cell(Part::F) {
            Some(_) => Part::F,
            None => Part::Type,
        };
        let place = self.place(part);
        match self.told(part) {
            Some(Value::Str(word)) => Ok(function(&word)),
            None => Err(self.error(part, ReadProblem::MissingPart("f"))),
            Some(other) => Err(ReadError {
                place,
                problem: ReadProblem::WrongType {
                    key: "f",
                    expected: "the name of an operation, such as \"read\"",
                    found: excerpt(&other.to_string()),
                },
            }),
        }
    }

    /// What it calls, as far as that is known before its parts are taken.
    fn called(&self) -> Option<Function> {
        let f = self.cell(Part::F).or_else(|| self.cell(Part::Type));
        match f.map(|cell| &cell.value) {
            Some(Value::Str(word)) => Some(function(word)),
            _ => self.numbered().map(Function::from_name),
        }
    }

    /// Whether it reads a value.
    pub(super) fn reads(&self) -> bool {
        match self.called() {
            Some(Function::Other(word)) => &*word == "get",
            f => f == Some(Function::Read),
        }
    }

    /// Whether it asks for something, so that its answer is a value.
    pub(super) fn asks(&self) -> bool {
        let takes = |f: &Function| matches!(f, Function::Dequeue | Function::Acquire);
        self.called().is_some_and(|f| is_read(&f) || takes(&f))
    }

    /// Tells the key from the rest where a call's arguments are one list: `["x", 1]`.
    pub(super) fn spread(&mut self, f: &Function) {
        let key = &self.cells[Part::Key as usize];
        let Some(cell) = self.cell(Part::Value).cloned() else {
            return;
        };
        let Value::List(parts) = &cell.value else {
            return;
        };
        if key.is_some() || !cell.named.lists_arguments() {
            return;
        }
        let (key, value) = match (&parts[..], *f == Function::Cas) {
            ([key], _) if is_read(f) => (Some(key), None),
            ([value], _) => (None, Some(value.clone())),
            ([key, value], false) => (Some(key), Some(value.clone())),
            ([key, old, new], true) => (Some(key), Some(Value::list([old.clone(), new.clone()]))),
            _ => return,
        };
        let cell_of = |part, value| Cell {
            value,
            named: Named { part, ..cell.named },
            column: cell.column,
        };
        self.cells[Part::Key as usize] = key.map(|key| cell_of(Part::Key, key.clone()));
        self.cells[Part::Value as usize] = value.map(|value| cell_of(Part::Value, value));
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

    /// Whether a compare-and-set matched, as far as its answer says it: `None` if that says
    /// something else. One that succeeded and says no more has matched.
    pub(super) fn swapped(&mut self, answer: Option<&Value>) -> Option<bool> {
        let told = self.told(Part::Swapped);
        match told.as_ref().or(answer) {
            Some(Value::Bool(swapped)) => Some(*swapped),
            Some(_) => None,
            None => Some(true),
        }
    }

    /// The client that called: a number, also if it is written as a text, or a name.
    pub(super) fn process(&mut self) -> Option<Process> {
        let client = self.told(Part::Process)?;
        let number = client.to_u64().or_else(|| match &client {
            Value::Str(text) => text.trim().parse().ok(),
            _ => None,
        });
        Some(match (number, client) {
            (Some(number), _) => Process::Client(number),
            (None, Value::Str(name)) => Process::Named(name),
            (None, other) => Process::Named(Arc::from(other.to_string())),
        })
    }

    /// The node that was asked, whatever it is written as.
    pub(super) fn node(&mut self) -> Option<Arc<str>> {
        Some(match self.told(Part::Node)? {
            Value::Str(name) => name,
            other => Arc::from(other.to_string()),
        })
    }

    /// The argument of a call: `old` and `new` are those of a compare-and-set.
    pub(super) fn argument(&mut self, f: &Function) -> Option<Value> {
        let value = self.take(Part::Value).map(|cell| cell.value);
        if *f != Function::Cas || matches!(value, Some(Value::List(_))) {
            return value;
        }
        let old = self.take(Part::Old).map(|cell| cell.value);
        match (old, self.told(Part::New).or(value)) {
            (None, value) => value,
            (Some(old), new) => Some(Value::list([old, new.unwrap_or_default()])),
        }
    }
}

/// The function that a word means, in whatever letters.
fn function(word: &str) -> Function {
    let word = word.trim();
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

/// Whether a function only looks, so that without its answer nothing is known, and nothing changed.
pub(super) fn is_read(f: &Function) -> bool {
    match f {
        Function::Read | Function::Contains => true,
        Function::Other(word) => matches!(
            &**word,
            "get"
                | "exists"
                | "has"
                | "size"
                | "len"
                | "length"
                | "count"
                | "list"
                | "peek"
                | "scan"
                | "range"
                | "lookup"
                | "find"
                | "load"
                | "fetch"
                | "query"
        ),
        _ => false,
    }
}
