//! Records in JSON: a list of objects, alone or somewhere in an object, or one object after the
//! other.

use super::Collector;
use super::record::{Cell, Record};
use crate::events::place::excerpt;
use crate::events::recording::Warning;
use crate::format::jsonl::{LineError, Syntax, duplicate};
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::fields::Part;
use crate::reading::strings::Strings;
use crate::reading::window::Window;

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
pub(super) fn read(
    text: &mut Window<'_>,
    collector: &mut Collector<'_, '_>,
) -> Result<(), ReadError> {
    let mut objects = Objects {
        text,
        collector,
        strings: Strings::default(),
        at: 0,
        record: Record::default(),
        expected: Vec::new(),
        has_records: false,
    };
    while let Some(next) = objects.next()? {
        if next == b'[' {
            objects.list()?;
            continue;
        }
        // The recorder may have been killed while it wrote the last of several lines.
        let (before, rest) = objects.text.text().split_at(objects.at);
        let is_last_line =
            before.ends_with('\n') && memchr::memchr(b'\n', rest.as_bytes()).is_none();
        match objects.object() {
            Err(ReadError {
                place,
                problem: ReadProblem::Unfinished(_),
            }) if is_last_line => {
                objects.text.confirm(usize::MAX)?;
                let line = place.line;
                objects
                    .collector
                    .raw
                    .warnings
                    .push(Warning::TornLastLine { line });
                return Ok(());
            }
            read => read?,
        }
    }
    Ok(())
}

/// The objects of a text.
struct Objects<'a, 'w, 'c, 'r> {
    text: &'a mut Window<'w>,
    collector: &'a mut Collector<'c, 'r>,
    strings: Strings,
    at: usize,
    record: Record,
    /// The fields of the record before, in order. Most records have the same.
    expected: Vec<u32>,
    has_records: bool,
}

impl Objects<'_, '_, '_, '_> {
    /// The next byte that is no white space.
    fn next(&mut self) -> Result<Option<u8>, ReadError> {
        self.at = self.text.advance(self.at)?;
        let next = self.parse(|syntax| Ok(syntax.next()))?;
        self.text.confirm(self.at).map(|()| next)
    }

    fn parse<T>(
        &mut self,
        parse: impl FnOnce(&mut Syntax<'_, '_>) -> Result<T, LineError>,
    ) -> Result<T, ReadError> {
        let mut syntax = Syntax::new(self.text.text(), &mut self.strings);
        syntax.at = self.at;
        let parsed = parse(&mut syntax);
        self.at = syntax.at;
        parsed.map_err(|error| self.placed(error))
    }

    fn placed(&mut self, LineError { at, problem }: LineError) -> ReadError {
        let place = self.text.place(at);
        ReadError { place, problem }
    }

    /// Passes over a comma or the closing byte, and returns whether that was the comma.
    fn goes_on(
        &mut self,
        close: u8,
        what: &'static str,
        expected: &'static str,
    ) -> Result<bool, ReadError> {
        match self.next()? {
            Some(next) if next == b',' || next == close => {
                self.at += 1;
                Ok(next == b',')
            }
            _ => self.parse(|syntax| Err(syntax.unexpected(what, expected))),
        }
    }

    fn list(&mut self) -> Result<(), ReadError> {
        self.at += 1;
        if self.next()? == Some(b']') {
            self.at += 1;
            return Ok(());
        }
        loop {
            self.next()?;
            self.object()?;
            if !self.goes_on(b']', "a list", "a comma or ]")? {
                return Ok(());
            }
        }
    }

    /// An object is a record, or has a list of them.
    fn object(&mut self) -> Result<(), ReadError> {
        let start = self.at;
        if self.text.text().as_bytes().get(start) != Some(&b'{') {
            let found = excerpt(&self.parse(|syntax| syntax.value())?.to_string());
            let expected = "an object";
            let problem = ReadProblem::Expected { expected, found };
            return Err(self.placed(LineError { at: start, problem }));
        }
        let place = self.text.place(start);
        self.record.begin(place);
        if self.fields().map_err(|error| self.placed(error))? {
            self.collector.tell(&self.record);
            self.has_records = true;
            self.list()?;
            return self.rest_of_the_run();
        }
        let column = self.text.columns(place, start, self.at);
        for cell in &mut self.record.cells {
            cell.column = column(start + cell.column as usize);
        }
        self.collector.take(&mut self.record)
    }

    /// Reads the fields of an object, each with its distance from the start in place of its
    /// column. Returns whether it stopped at a list of records.
    fn fields(&mut self) -> Result<bool, LineError> {
        let (record, layout) = (&mut self.record, &mut self.collector.layout);
        let (start, may_list) = (self.at, !self.has_records);
        let mut syntax = Syntax::new(self.text.text(), &mut self.strings);
        syntax.at = start;
        let mut has_list = false;
        let read = syntax.object(|syntax, at, key| {
            let names_list = || LISTS.iter().any(|list| list.eq_ignore_ascii_case(key));
            if may_list && names_list() && syntax.next() == Some(b'[') {
                has_list = true;
                return Err(syntax.error(ReadProblem::NoRecord));
            }
            let position = record.cells.len();
            let expected = self.expected.get(position).copied();
            let expected = expected.filter(|it| *layout.fields[*it as usize].name == *key);
            let field = expected.unwrap_or_else(|| {
                self.expected.truncate(position);
                self.expected.push(layout.field(key));
                self.expected[position]
            });
            let distance = u32::try_from(syntax.at - start).unwrap_or(u32::MAX);
            let value = match layout.fields[field as usize].part() {
                None | Some(Part::Value | Part::Output) => syntax.value()?,
                Some(part) => {
                    self.has_records |= matches!(part, Part::F | Part::Type | Part::Process);
                    syntax.recurring()?
                }
            };
            if layout.meet(field, (record.line, record.column)) {
                return Err(duplicate(at, key));
            }
            record.cells.push(Cell::new(field, value, distance));
            Ok(())
        });
        self.at = syntax.at;
        if has_list {
            Ok(true)
        } else {
            read.map(|()| false)
        }
    }

    /// Reads the fields behind the list of records.
    fn rest_of_the_run(&mut self) -> Result<(), ReadError> {
        while self.goes_on(b'}', "an object", "a comma or }")? {
            let (key, value) = self.parse(|syntax| {
                let key = syntax.string("a key")?.into_owned();
                syntax.expect(b':', "a colon")?;
                Ok((key, syntax.value()?))
            })?;
            let field = self.collector.layout.field(&key);
            self.record.cells = vec![Cell::new(field, value, 0)];
            self.collector.tell(&self.record);
        }
        Ok(())
    }
}
