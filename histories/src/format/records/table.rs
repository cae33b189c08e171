//! Records as rows of a table: CSV as programs and spreadsheets write it, with commas, semicolons,
//! tabs or bars between the cells, and perhaps a title above the names of the columns.
//!
//! Cells are told apart here since it matters whether one stands in quotes: in our own tables `""`
//! is an empty text, and nothing is nothing.

pub(crate) mod writer;

use std::borrow::Cow;
use std::sync::Arc;

use super::operation::Operations;
use super::part::{Named, Names, Part};
use super::record::Record;
use super::{Collector, Shape};
use crate::conventions::Conventions;
use crate::events::place::{Place, excerpt, ordinal};
use crate::events::recording::Warning;
use crate::format::records::table::writer::{COLUMNS, unmarked};
use crate::reading::errors::{ReadError, ReadProblem};
use crate::value::Value;

const SEPARATORS: [char; 4] = [',', ';', '\t', '|'];

/// How many lines may stand above the names of the columns.
const TITLES_MAX: usize = 20;

/// Whether a text begins with a table of events or operations.
pub(crate) fn has_columns(text: &str, conventions: &Conventions) -> bool {
    // What is wrong with a person's names is said when the table is read.
    Names::new(conventions).map_or(true, |mut names| Heading::find(text, &mut names).is_some())
}

/// Hands the rows of a text to a collector. O(n) in its length.
pub(super) fn read(text: &str, collector: &mut Collector<'_>) -> Result<(), ReadError> {
    let Some(heading) = Heading::find(text, &mut collector.names) else {
        let line = text.lines().find(|line| !line.trim().is_empty());
        return Err(ReadError {
            place: Place { line: 1, column: 1 },
            problem: match line {
                None => ReadProblem::Empty,
                Some(line) => ReadProblem::NoColumns(excerpt(line)),
            },
        });
    };
    if heading.is_ours {
        collector.shape = Shape::Operations(Operations::ours());
    }
    let mut cells = heading.cells(text);
    while let Some(row) = cells.row()? {
        if row.iter().all(|cell| cell.text.trim().is_empty()) {
            continue;
        }
        let is_torn = cells.at == text.len() && !text.ends_with('\n');
        if is_torn && row.len() < heading.columns.len() {
            let line = ordinal(cells.line);
            collector.warnings.push(Warning::TornLastLine { line });
            break;
        }
        let record = heading.record(&row)?;
        collector.take(record)?;
    }
    Ok(())
}

/// The names of the columns, and how cells are told apart.
struct Heading {
    columns: Vec<Option<Named>>,
    /// What stands above them.
    titles: Vec<Arc<str>>,
    separator: char,
    /// Where the rows begin, and after how many lines.
    end: usize,
    lines: usize,
    is_ours: bool,
}

impl Heading {
    /// The first line that names the parts of an event or an operation.
    fn find(text: &str, names: &mut Names) -> Option<Self> {
        let mut end = 0;
        for (index, line) in text.split_inclusive('\n').take(TITLES_MAX).enumerate() {
            end += line.len();
            let headings = SEPARATORS.map(|separator| {
                let cells = Cells::of(line, separator, 0, 0).row().ok().flatten()?;
                let named = cells.iter().map(|cell| names.of(cell.text.trim()));
                let columns: Vec<Option<Named>> = named.collect();
                is_heading(&columns).then(|| Heading {
                    columns,
                    titles: cells
                        .iter()
                        .map(|cell| Arc::from(cell.text.trim()))
                        .collect(),
                    separator,
                    end,
                    lines: index + 1,
                    is_ours: line.trim_end() == COLUMNS.trim_end(),
                })
            });
            let known = |heading: &Heading| heading.columns.iter().flatten().count();
            let best = headings.into_iter().flatten().max_by_key(known);
            if best.is_some() {
                return best;
            }
        }
        None
    }

    fn cells<'a>(&self, text: &'a str) -> Cells<'a> {
        Cells::of(text, self.separator, self.end, self.lines)
    }

    fn record(&self, row: &[Cell<'_>]) -> Result<Record, ReadError> {
        let first = row.first().map_or(Place::default(), |cell| cell.place);
        let mut record = Record::at(first.line, first.column);
        for (number, cell) in row.iter().enumerate() {
            let Some(named) = self.columns.get(number) else {
                if cell.text.trim().is_empty() {
                    continue;
                }
                let (cells, columns) = (row.len(), self.columns.len());
                let problem = ReadProblem::RowTooLong { cells, columns };
                return Err(ReadError {
                    place: cell.place,
                    problem,
                });
            };
            if let Some(named) = named {
                record.set(*named, self.value(cell), cell.place.column);
            } else if !self.is_ours && !self.titles[number].is_empty() {
                record
                    .extra
                    .push(Arc::clone(&self.titles[number]), self.value(cell));
            }
        }
        Ok(record)
    }

    fn value(&self, cell: &Cell<'_>) -> Value {
        match (self.is_ours, cell.is_quoted) {
            (true, true) => match is_nested(&cell.text).then(|| Value::parse(&cell.text)) {
                Some(Ok(nested)) => nested,
                _ => Value::str(unmarked(&cell.text)),
            },
            (true, false) => match unmarked(&cell.text) {
                marked if marked.len() < cell.text.len() => Value::str(marked),
                _ => value(&cell.text, false),
            },
            (false, _) => value(cell.text.trim_matches(is_blank), self.separator == ';'),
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
    separator: char,
    at: usize,
    /// How many lines have ended, and where the last one did.
    line: usize,
    start: usize,
}

impl<'a> Cells<'a> {
    fn of(text: &'a str, separator: char, at: usize, line: usize) -> Self {
        Cells {
            text,
            separator,
            at,
            line,
            start: at,
        }
    }

    /// The next row; one may be empty.
    fn row(&mut self) -> Result<Option<Vec<Cell<'a>>>, ReadError> {
        if self.at == self.text.len() {
            return Ok(None);
        }
        let mut row = Vec::new();
        loop {
            row.push(self.cell()?);
            let rest = &self.text[self.at..];
            match rest.chars().next() {
                Some(next) if next == self.separator => self.at += next.len_utf8(),
                Some(_) => {
                    self.at += 1;
                    self.line += 1;
                    self.start = self.at;
                    return Ok(Some(row));
                }
                None => return Ok(Some(row)),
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
        let blank = rest.len() - rest.trim_start_matches(' ').len();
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
        let ends = |next: char| next == self.separator || next == '\n';
        self.text[at..]
            .find(ends)
            .map_or(self.text.len(), |end| at + end)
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
