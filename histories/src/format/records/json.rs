//! Records in JSON: a list of objects, alone or somewhere in an object, or one object after the
//! other.

use std::sync::Arc;

use super::Collector;
use super::part::Part;
use super::record::Record;
use crate::events::place::{Place, excerpt, ordinal};
use crate::events::recording::Warning;
use crate::format::jsonl::{LineError, Syntax, duplicate};
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::strings::Strings;

/// Under which names an object keeps the records of a run.
const LISTS: [&str; 8] = [
    "ops",
    "operations",
    "events",
    "history",
    "records",
    "calls",
    "entries",
    "log",
];

/// Hands the records of a text to a collector. O(n) in its length.
pub(super) fn read(text: &str, collector: &mut Collector<'_>) -> Result<(), ReadError> {
    let mut strings = Strings::default();
    let mut syntax = Syntax::new(text, &mut strings);
    let mut objects = Objects {
        collector,
        places: Places::of(text),
        refused: None,
    };
    while let Some(next) = syntax.next() {
        let start = syntax.at;
        let read = match next {
            b'[' => objects.list(&mut syntax),
            _ => objects.object(&mut syntax),
        };
        let Err(error) = read else { continue };
        if let Some(refused) = objects.refused {
            return Err(refused);
        }
        let place = Place::of(text.as_bytes(), error.at);
        // The recorder was killed while it wrote the last of several lines.
        let is_line = text[..start].ends_with('\n') && !text[start..].contains('\n');
        if is_line && matches!(error.problem, ReadProblem::Unfinished(_)) {
            let line = place.line;
            collector.warnings.push(Warning::TornLastLine { line });
            return Ok(());
        }
        let problem = error.problem;
        return Err(ReadError { place, problem });
    }
    Ok(())
}

/// The objects of a text.
struct Objects<'a, 'c, 'o> {
    collector: &'a mut Collector<'c>,
    places: Places<'o>,
    /// Why a record is none, which is no matter of syntax.
    refused: Option<ReadError>,
}

impl Objects<'_, '_, '_> {
    fn list(&mut self, syntax: &mut Syntax<'_, '_>) -> Result<(), LineError> {
        syntax.items(|syntax| self.object(syntax))
    }

    /// An object is a record, or has a list of them.
    fn object(&mut self, syntax: &mut Syntax<'_, '_>) -> Result<(), LineError> {
        let start = syntax.at_next();
        if syntax.next() != Some(b'{') {
            let found = excerpt(&syntax.value()?.to_string());
            let expected = "an object";
            let problem = ReadProblem::Expected { expected, found };
            return Err(LineError { at: start, problem });
        }
        let (line, column) = self.places.place(start);
        let mut record = Record::at(line, column);
        let mut has_list = false;
        syntax.object(|syntax, at, key| {
            let is_first = !self.collector.has_records();
            let names_list = || LISTS.iter().any(|list| list.eq_ignore_ascii_case(key));
            if is_first && names_list() && syntax.next() == Some(b'[') {
                has_list = true;
                return self.list(syntax);
            }
            self.field(&mut record, syntax, at, key)
        })?;
        if has_list {
            self.collector.tell(&record);
            return Ok(());
        }
        self.collector.take(record).map_err(|error| {
            self.refused = Some(error);
            let problem = ReadProblem::NoRecord;
            LineError { at: start, problem }
        })
    }

    fn field(
        &mut self,
        record: &mut Record,
        syntax: &mut Syntax<'_, '_>,
        at: usize,
        key: &str,
    ) -> Result<(), LineError> {
        let column = self.places.column(syntax.at);
        let Some(named) = self.collector.names.of(key) else {
            let key = syntax.shared(key);
            let value = syntax.value()?;
            return match record.extra.push(Arc::clone(&key), value) {
                true => Ok(()),
                false => Err(duplicate(at, &key)),
            };
        };
        let value = match named.part {
            Part::Value | Part::Output => syntax.value()?,
            _ => syntax.recurring()?,
        };
        let known = record.cell(named.part);
        if known.is_some_and(|cell| cell.named == named) {
            return Err(duplicate(at, key));
        }
        record.set(named, value, column);
        Ok(())
    }
}

/// The places of bytes that grow, each looked at once.
struct Places<'a> {
    text: &'a [u8],
    line: usize,
    /// Where the line starts, and where it ends.
    start: usize,
    end: usize,
}

impl<'a> Places<'a> {
    fn of(text: &'a str) -> Self {
        let text = text.as_bytes();
        Places {
            text,
            line: 0,
            start: 0,
            end: line_end(text, 0),
        }
    }

    fn place(&mut self, offset: usize) -> (u32, u32) {
        while self.end < offset {
            self.line += 1;
            self.start = self.end + 1;
            self.end = line_end(self.text, self.start);
        }
        (ordinal(self.line), ordinal(offset - self.start))
    }

    /// The column of a byte behind the last place; 0 on a later line, where it has none.
    fn column(&self, offset: usize) -> u32 {
        match offset < self.end {
            true => ordinal(offset - self.start),
            false => 0,
        }
    }
}

fn line_end(text: &[u8], start: usize) -> usize {
    memchr::memchr(b'\n', &text[start..]).map_or(text.len(), |end| start + end)
}
