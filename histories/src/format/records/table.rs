//! Records as rows of a table: CSV as programs and spreadsheets write it, with commas, semicolons,
//! tabs or bars between the cells, and perhaps a title above the names of the columns.
//!
//! Cells are told apart here since it matters whether one stands in quotes: in our own tables `""`
//! is an empty text, and nothing is nothing.

pub(crate) mod writer;

use std::borrow::Cow;

use super::Collector;
use super::layout::Layout;
use super::record::{self, Record};
use crate::conventions::Conventions;
use crate::events::place::{Place, excerpt, ordinal};
use crate::events::recording::Warning;
use crate::format::records::table::writer::{COLUMNS, unmarked};
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::fields::{Named, Part};
use crate::reading::strings::Strings;
use crate::reading::window::Window;
use crate::value::Value;

const SEPARATORS: [u8; 4] = *b",;\t|";

/// How many lines may stand above the names of the columns.
const TITLES_MAX: usize = 20;

/// Whether a text begins with a table of events or operations.
pub(crate) fn has_columns(text: &str, conventions: &Conventions) -> bool {
    // What is wrong with a person's names is said when the table is read.
    let told = conventions.told();
    told.map_or(true, |told| {
        Heading::find(text, &Layout::new(told)).is_some()
    })
}

/// Hands the rows of a text to a collector. O(n) in its length.
pub(super) fn read(
    window: &mut Window<'_>,
    collector: &mut Collector<'_, '_>,
) -> Result<(), ReadError> {
    let text = window.text();
    let Some(heading) = Heading::find(text, &collector.layout) else {
        let line = text.lines().find(|line| !line.trim().is_empty());
        return Err(ReadError {
            place: Place { line: 1, column: 1 },
            problem: match line {
                None => ReadProblem::Empty,
                Some(line) => ReadProblem::NoColumns(excerpt(line)),
            },
        });
    };
    collector.outcomes.are_ours = heading.is_ours;
    let fields = heading.fields(&mut collector.layout);
    let (mut record, mut strings) = (Record::default(), Strings::default());
    let (mut at, mut line) = (heading.end, heading.lines);
    loop {
        at = window.advance(at)?;
        let text = window.text();
        let (mut cells, mut row) = (Cells::of(text, heading.separator, at, line), Vec::new());
        // The window is moved after some rows, before little of it is left.
        while cells.at < at + (1 << 16) {
            let has_row = cells.row(&mut row)?;
            window.confirm(cells.at)?;
            if !has_row {
                return Ok(());
            }
            if row.iter().all(|cell| cell.text.trim().is_empty()) {
                continue;
            }
            let is_torn = cells.at == text.len() && !text.ends_with('\n');
            if is_torn && row.len() < fields.len() {
                let line = ordinal(cells.line);
                collector.raw.warnings.push(Warning::TornLastLine { line });
                return Ok(());
            }
            heading.fill(&mut record, &row, &fields, &mut strings)?;
            collector.take(&mut record)?;
        }
        (at, line) = (cells.at, cells.line);
    }
}

/// The names of the columns, and how cells are told apart.
struct Heading {
    titles: Vec<String>,
    /// How many of them have a part.
    known: usize,
    separator: u8,
    /// Where the rows begin, and after how many lines.
    end: usize,
    lines: usize,
    is_ours: bool,
}

impl Heading {
    /// The first line that names the parts of an event or an operation.
    fn find(text: &str, layout: &Layout) -> Option<Self> {
        let mut end = 0;
        for (index, line) in text.split_inclusive('\n').take(TITLES_MAX).enumerate() {
            end += line.len();
            let headings = SEPARATORS.map(|separator| {
                let mut cells = Vec::new();
                Cells::of(line, separator, 0, 0).row(&mut cells).ok()?;
                let titles = cells.iter().map(|cell| cell.text.trim());
                let named = titles.clone().map(|it| layout.part_of(it, Named::of(it)));
                let columns: Vec<Option<Named>> = named.collect();
                is_heading(&columns).then(|| Heading {
                    titles: titles.map(str::to_owned).collect(),
                    known: columns.iter().flatten().count(),
                    separator,
                    end,
                    lines: index + 1,
                    is_ours: line.trim_end() == COLUMNS.trim_end(),
                })
            });
            let best = headings.into_iter().flatten().max_by_key(|it| it.known);
            if best.is_some() {
                return best;
            }
        }
        None
    }

    /// The field of each column that is read. Of two columns with one name, the first is.
    fn fields(&self, layout: &mut Layout) -> Vec<Option<u32>> {
        let field = |title: &String| {
            let field = (!title.is_empty()).then(|| layout.field(title))?;
            (!layout.meet(field, (0, 1))).then_some(field)
        };
        self.titles.iter().map(field).collect()
    }

    fn fill(
        &self,
        record: &mut Record,
        row: &[Cell<'_>],
        fields: &[Option<u32>],
        strings: &mut Strings,
    ) -> Result<(), ReadError> {
        record.begin(row.first().map_or(Place::default(), |cell| cell.place));
        for (number, cell) in row.iter().enumerate() {
            let Some(field) = fields.get(number) else {
                if cell.text.trim().is_empty() {
                    continue;
                }
                let (cells, columns) = (row.len(), fields.len());
                let problem = ReadProblem::RowTooLong { cells, columns };
                return Err(ReadError {
                    place: cell.place,
                    problem,
                });
            };
            if let Some(field) = field {
                let value = self.value(cell, strings);
                record
                    .cells
                    .push(record::Cell::new(*field, value, cell.place.column));
            }
        }
        Ok(())
    }

    fn value(&self, cell: &Cell<'_>, strings: &mut Strings) -> Value {
        // Nearly all cells are a whole number, or a word that begins like no other value.
        match cell.text.as_bytes() {
            [b'1'..=b'9', ..] | [b'0']
                if !cell.is_quoted
                    && let Ok(number) = cell.text.parse() =>
            {
                return Value::Int(number);
            }
            [
                b'a'..=b'e' | b'g'..=b'm' | b'o'..=b's' | b'u'..=b'z',
                ..,
                b'!'..=b'~',
            ] => {
                return Value::Str(strings.shared(&cell.text));
            }
            _ => {}
        }
        match (self.is_ours, cell.is_quoted) {
            (true, true) => match is_nested(&cell.text).then(|| Value::parse(&cell.text)) {
                Some(Ok(nested)) => nested,
                _ => Value::str(unmarked(&cell.text)),
            },
            (true, false) => match unmarked(&cell.text) {
                marked if marked.len() < cell.text.len() => Value::str(marked),
                _ => value(&cell.text, false),
            },
            (false, _) => value(cell.text.trim_matches(is_blank), self.separator == b';'),
        }
    }
}

/// Whether so named columns make a history: what was called, and when or by whom.
fn is_heading(columns: &[Option<Named>]) -> bool {
    let has = |part| columns.iter().flatten().any(|named| named.part == part);
    let is_timed = has(Part::Start) || has(Part::Time);
    let is_event = has(Part::F) && has(Part::Type) && has(Part::Process);
    ((has(Part::F) || has(Part::Type)) && is_timed) || is_event
}

/// What a cell says: a number, a truth value, nothing, JSON, or else a text.
fn value(text: &str, has_decimal_comma: bool) -> Value {
    match text {
        "" | "null" | "NULL" | "nil" | "<nil>" | "None" => return Value::Null,
        "true" | "True" | "TRUE" => return Value::Bool(true),
        "false" | "False" | "FALSE" => return Value::Bool(false),
        _ => {}
    }
    let number = match text.split_once(',') {
        Some((whole, part)) if has_decimal_comma || !is_of_thousands(part) => {
            format!("{whole}.{part}").into()
        }
        _ => Cow::Borrowed(text),
    };
    let json = if is_number(&number) { &*number } else { text };
    match (is_number(json) || is_nested(json)).then(|| Value::parse(json)) {
        Some(Ok(value)) => value,
        _ => Value::str(text),
    }
}

/// Whether 1,000 may be a thousand, as it may where commas are no matter of course.
fn is_of_thousands(behind_comma: &str) -> bool {
    behind_comma.split(',').all(|digits| digits.len() == 3)
}

/// Whether a cell is a number: also `1.5E+03`, but no identifier such as 12e4.
fn is_number(text: &str) -> bool {
    let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "+"));
    let digits = |next: u8| next.is_ascii_digit() || matches!(next, b'.' | b'-');
    exponent.starts_with(['+', '-'])
        && exponent.bytes().skip(1).all(|next| next.is_ascii_digit())
        && number.bytes().all(digits)
}

/// Whether a cell without quotes says this very text.
pub(crate) fn is_plain(text: &str) -> bool {
    value(text, false) == Value::str(text)
}

/// White space, and the zeros that fill columns of a fixed width.
fn is_blank(next: char) -> bool {
    next.is_whitespace() || next == '\0'
}

fn is_nested(text: &str) -> bool {
    text.starts_with(['[', '{'])
}

/// A cell, and where it stands.
struct Cell<'a> {
    text: Cow<'a, str>,
    is_quoted: bool,
    place: Place,
}

/// The cells of a text, row by row (RFC 4180).
struct Cells<'a> {
    text: &'a str,
    separator: u8,
    at: usize,
    /// How many lines have ended, and where the last one did.
    line: usize,
    start: usize,
}

impl<'a> Cells<'a> {
    fn of(text: &'a str, separator: u8, at: usize, line: usize) -> Self {
        Cells {
            text,
            separator,
            at,
            line,
            start: at,
        }
    }

    /// Reads the next row, which may be empty. Returns whether there is one.
    fn row(&mut self, row: &mut Vec<Cell<'a>>) -> Result<bool, ReadError> {
        row.clear();
        if self.at == self.text.len() {
            return Ok(false);
        }
        loop {
            row.push(self.cell()?);
            match self.text.as_bytes().get(self.at) {
                Some(next) if *next == self.separator => self.at += 1,
                Some(_) => {
                    self.at += 1;
                    self.line += 1;
                    self.start = self.at;
                    return Ok(true);
                }
                None => return Ok(true),
            }
        }
    }

    /// The next cell, up to what ends it.
    fn cell(&mut self) -> Result<Cell<'a>, ReadError> {
        let place = Place {
            line: ordinal(self.line),
            column: ordinal(self.at - self.start),
        };
        let rest = &self.text[self.at..];
        let blank = rest.bytes().take_while(|next| *next == b' ').count();
        if !rest[blank..].starts_with('"') {
            let end = self.end(self.at);
            let text = self.text[self.at..end].trim_end_matches('\r').into();
            self.at = end;
            return Ok(Cell {
                text,
                is_quoted: false,
                place,
            });
        }
        self.at += blank + 1;
        let mut text = self.quoted(place)?;
        let end = self.end(self.at);
        text += self.text[self.at..end].trim_end();
        self.at = end;
        Ok(Cell {
            text,
            is_quoted: true,
            place,
        })
    }

    /// Where the next separator or end of a line is.
    fn end(&self, at: usize) -> usize {
        let rest = &self.text.as_bytes()[at..];
        let ends = |next: &u8| *next == self.separator || *next == b'\n';
        at + rest.iter().position(ends).unwrap_or(rest.len())
    }

    /// A text in quotes, from behind the first one on.
    fn quoted(&mut self, place: Place) -> Result<Cow<'a, str>, ReadError> {
        let mut text = Cow::Borrowed("");
        loop {
            let rest = &self.text[self.at..];
            let Some(length) = rest.find('"') else {
                let problem = ReadProblem::Unclosed("a cell in quotes");
                return Err(ReadError { place, problem });
            };
            let part = &rest[..length];
            for end in memchr::memchr_iter(b'\n', part.as_bytes()) {
                self.line += 1;
                self.start = self.at + end + 1;
            }
            text = if text.is_empty() {
                part.into()
            } else {
                text + part
            };
            self.at += length + 1;
            if !self.text[self.at..].starts_with('"') {
                return Ok(text);
            }
            text += "\"";
            self.at += 1;
        }
    }
}
