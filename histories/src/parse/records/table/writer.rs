//! A recording as a table, for spreadsheets and databases: CSV (RFC 4180), one row an operation.
//!
//! A table is for looking at a history: nothing is checked, and what does not fit is shown as it
//! stands. It is read back as the tables of others are.

use std::borrow::Cow;
use std::io;

use rustc_hash::FxHashMap;
use testimony_core::{Event, Function, Kind, Process, Recording, Value};

use crate::parse::records::table::is_plain;

/// The names of the columns.
pub(crate) const COLUMNS: &str = "index,process,f,key,value,old,new,answer,actual,outcome,call_time_ns,\
                       return_time_ns,node,error\r\n";

/// Writes the operations of a recording as CSV, in the order of their calls, behind a row with the
/// names of the columns. O(n).
///
/// An absent part and `null` are an empty field; a string stands as it is, an empty one in quotes;
/// lists and maps are JSON. Events of processes with names are left out. A completion that has no
/// call is a row without a time of call. Only the `actual` of a mismatch spells `null` out.
///
/// # Errors
/// Those of `out`.
pub fn write_csv(recording: &Recording, out: &mut impl io::Write) -> io::Result<()> {
    let mut text = String::from(COLUMNS);
    for row in rows(&recording.events) {
        row.append(&mut text);
        if text.len() > CHUNK {
            out.write_all(text.as_bytes())?;
            text.clear();
        }
    }
    out.write_all(text.as_bytes())
}

/// How many bytes are written at a time.
const CHUNK: usize = 1 << 16;

/// A call and its completion, of which one may be missing.
#[derive(Clone, Copy)]
struct TableRow<'a> {
    call: Option<&'a Event>,
    end: Option<&'a Event>,
}

/// Pairs the events of each client, in the order of the calls.
fn rows(events: &[Event]) -> Vec<TableRow<'_>> {
    let mut rows: Vec<TableRow<'_>> = Vec::with_capacity(events.len() / 2);
    let mut open: FxHashMap<u64, usize> = FxHashMap::default();
    for event in events {
        let Process::Client(process) = event.process else {
            continue;
        };
        if event.kind == Kind::Invoke {
            open.insert(process, rows.len());
            let call = Some(event);
            rows.push(TableRow { call, end: None });
        } else {
            let end = Some(event);
            match open.remove(&process) {
                Some(row) => rows[row].end = end,
                None => rows.push(TableRow { call: None, end }),
            }
        }
    }
    rows
}

impl TableRow<'_> {
    /// Appends the row as a line of CSV.
    fn append(self, text: &mut String) {
        let Some(first_event) = self.call.or(self.end) else {
            return;
        };
        let (argument, [old, new]) = self.argument();

        // The fields stand in the order of `COLUMNS`.
        let fields: [Cow<'_, str>; 14] = [
            first_event.index.to_string().into(),
            process_field(&first_event.process).into(),
            quoted(marked(first_event.f.name())),
            optional_field(self.told(|event| event.key.as_ref())),
            optional_field(argument),
            optional_field(old),
            optional_field(new),
            self.answer(),
            self.actual(),
            self.outcome().into(),
            time_field(self.call),
            time_field(self.end),
            self.node(),
            optional_field(self.end.and_then(|end| end.error.as_ref())),
        ];
        append_line(text, &fields);
    }

    /// The node that the call names, or else the completion.
    fn node(&self) -> Cow<'_, str> {
        let mut events = [self.call, self.end].into_iter().flatten();
        match events.find_map(|event| event.node.as_deref()) {
            Some(node) => quoted(marked(node)),
            None => "".into(),
        }
    }

    /// The argument of the call, and its parts if it compares and sets.
    fn argument(&self) -> (Option<&Value>, [Option<&Value>; 2]) {
        let argument = self.call.and_then(|call| call.value.as_ref());
        match (self.call.map(|call| &call.f), argument) {
            (Some(Function::Cas), Some(Value::List(pair))) if pair.len() == 2 => {
                (None, [pair.first(), pair.last()])
            }
            _ => (argument, [None, None]),
        }
    }

    fn answer(&self) -> Cow<'_, str> {
        let Some(end) = self.completed() else {
            return "".into();
        };
        if let Some(swapped) = end.swapped {
            return swapped.to_string().into();
        }
        let asked = self.call.and_then(|call| told(call.value.as_ref()));
        optional_field(end.result.as_ref().or(match asked {
            Some(_) => None,
            None => end.value.as_ref(),
        }))
    }

    /// A mismatch that found nothing must differ from one that does not say what it found.
    fn actual(&self) -> Cow<'_, str> {
        let Some(end) = self.completed() else {
            return "".into();
        };
        if end.swapped == Some(false) && end.actual == Some(Value::Null) {
            return "null".into();
        }
        optional_field(end.actual.as_ref())
    }

    fn outcome(&self) -> &'static str {
        match self.end.map(|end| end.kind) {
            Some(Kind::Ok) => "completed",
            Some(Kind::Fail) => "failed",
            Some(Kind::Info | Kind::Invoke) | None => "unknown",
        }
    }

    fn completed(&self) -> Option<&Event> {
        self.end.filter(|end| end.kind == Kind::Ok)
    }

    /// A field of the call, or else of the completion.
    fn told<'b>(&'b self, part: impl Fn(&'b Event) -> Option<&'b Value>) -> Option<&'b Value> {
        let told_by = |event: Option<&'b Event>| event.and_then(|event| told(part(event)));
        told_by(self.call).or_else(|| told_by(self.end))
    }
}

/// The number or the name of a process.
fn process_field(process: &Process) -> String {
    match process {
        Process::Client(number) => number.to_string(),
        Process::Named(name) => name.to_string(),
    }
}

/// Appends fields with commas between them, and ends the line.
fn append_line(text: &mut String, fields: &[Cow<'_, str>]) {
    for (index, field) in fields.iter().enumerate() {
        if index > 0 {
            text.push(',');
        }
        text.push_str(field);
    }
    text.push_str("\r\n");
}

fn time_field(event: Option<&Event>) -> Cow<'static, str> {
    match event.and_then(|event| event.time) {
        Some(time) => time.to_string().into(),
        None => "".into(),
    }
}

fn told(value: Option<&Value>) -> Option<&Value> {
    value.filter(|value| **value != Value::Null)
}

fn optional_field(value: Option<&Value>) -> Cow<'_, str> {
    told(value).map_or("".into(), field)
}

fn field(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Null => "".into(),
        // Quotes distinguish a string from the number, boolean or null that it looks like.
        Value::Str(text) if !is_plain(text) => in_quotes(&marked(text)),
        Value::Str(text) => quoted(marked(text)),
        other => quoted(other.to_string().into()),
    }
}

/// Marks a text that a spreadsheet would take for a formula: a value that a client wrote must not
/// run on the reader's machine.
fn marked(text: &str) -> Cow<'_, str> {
    if is_formula(text) {
        format!("'{text}").into()
    } else {
        text.into()
    }
}

/// Removes the apostrophe that [`marked`] puts before a text which looks like a formula.
pub(crate) fn unmarked(cell: &str) -> &str {
    let text = cell.strip_prefix('\'');
    text.filter(|text| is_formula(text)).unwrap_or(cell)
}

/// Whether a text begins like a formula, whatever marks stand before it.
fn is_formula(text: &str) -> bool {
    text.trim_start_matches('\'')
        .starts_with(['=', '+', '-', '@', '\t', '\r'])
}

/// A text as a field, in quotes where it needs them.
fn quoted(text: Cow<'_, str>) -> Cow<'_, str> {
    let special = |letter: char| matches!(letter, ',' | '"' | '\r' | '\n');
    let padded = text.starts_with(' ') || text.ends_with(' ');
    if !text.is_empty() && !padded && !text.contains(special) {
        return text;
    }
    in_quotes(&text)
}

fn in_quotes(text: &str) -> Cow<'static, str> {
    format!("\"{}\"", text.replace('"', "\"\"")).into()
}
