//! Records in JSON: a list of objects, alone or somewhere in an object, or one object after the
//! other.

use super::RecordCollector;
use super::layout::Layout;
use super::part::{Parser, RecordScanner};
use super::record::{Cell, Record};
use crate::events::place::excerpt;
use crate::events::recording::Warning;
use crate::format::jsonl::{JsonSyntax, LineError, duplicate};
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::fields::Part;
use crate::reading::strings::Strings;
use crate::reading::window::{Starts, Window};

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
    collector: &mut RecordCollector<'_, '_>,
) -> Result<(), ReadError> {
    let mut objects = Objects {
        text,
        scanners: collector.scanners(Fields::default),
        collector,
        fields: Fields::default(),
        at: 0,
        record: Record::default(),
    };
    while let Some(next) = objects.next()? {
        if next == b'[' {
            objects.list()?;
            continue;
        }
        objects.read_in_parts(false)?;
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
    collector: &'a mut RecordCollector<'c, 'r>,
    fields: Fields,
    scanners: Vec<RecordScanner<Fields>>,
    at: usize,
    record: Record,
}

/// Reads the fields of objects.
#[derive(Default)]
struct Fields {
    strings: Strings,
    /// The fields of the record before, in order. Most records have the same.
    expected: Vec<u32>,
    has_records: bool,
    /// Whether commas stand between the objects.
    is_in_list: bool,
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
        parse: impl FnOnce(&mut JsonSyntax<'_, '_>) -> Result<T, LineError>,
    ) -> Result<T, ReadError> {
        let mut syntax = JsonSyntax::new(self.text.text(), &mut self.fields.strings);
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
            self.read_in_parts(true)?;
            self.object()?;
            if !self.goes_on(b']', "a list", "a comma or ]")? {
                return Ok(());
            }
        }
    }

    /// Reads as many objects as can be read in parts. Another object follows them.
    fn read_in_parts(&mut self, is_in_list: bool) -> Result<(), ReadError> {
        if !self.fields.has_records {
            return Ok(());
        }
        for RecordScanner { parser, .. } in &mut self.scanners {
            (parser.has_records, parser.is_in_list) = (true, is_in_list);
        }
        let start = (self.at, Starts::FirstKey);
        let at = self
            .collector
            .read_in_parts(self.text, start, &mut self.scanners)?;
        self.at = self.text.advance(at)?;
        Ok(())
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
        let layout = &mut self.collector.layout;
        let read = self.fields.read(self.text, start, layout, &mut self.record);
        let has_list;
        (self.at, has_list) = read.map_err(|error| self.placed(error))?;
        if has_list {
            self.collector.tell(&self.record);
            self.fields.has_records = true;
            self.list()?;
            return self.rest_of_the_run();
        }
        self.collector.take(&mut self.record)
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

impl Fields {
    /// Reads the object at `start` into a record. Returns where it stopped, and whether that is at
    /// a list of records.
    fn read(
        &mut self,
        text: &mut Window<'_>,
        start: usize,
        layout: &mut Layout,
        record: &mut Record,
    ) -> Result<(usize, bool), LineError> {
        let place = text.place(start);
        record.begin(place);
        let (may_list, mut has_list) = (!self.has_records, false);
        let mut syntax = JsonSyntax::new(text.text(), &mut self.strings);
        syntax.at = start;
        let read = syntax.members(|syntax| {
            let (at, position) = (syntax.at, record.cells.len());
            let is_next = |field: &u32| {
                let field = layout.fields.get(*field as usize);
                field.is_some_and(|field| field.is_plain && syntax.has_key(&field.name))
            };
            let expected = self.expected.get(position).filter(|_| !may_list);
            let field = match expected.copied().filter(is_next) {
                Some(field) => field,
                None => {
                    let key = syntax.key()?;
                    let names_list = || LISTS.iter().any(|list| list.eq_ignore_ascii_case(&key));
                    if may_list && names_list() && syntax.next() == Some(b'[') {
                        has_list = true;
                        return Err(syntax.error(ReadProblem::NoRecord));
                    }
                    self.expected.truncate(position);
                    *self.expected.push_mut(layout.field(&key))
                }
            };
            // Until the end of the object is known, a cell has its distance in place of its column.
            let distance = u32::try_from(syntax.at - start).unwrap_or(u32::MAX);
            let value = match layout.fields[field as usize].part() {
                None | Some(Part::Value | Part::Output) => syntax.value()?,
                Some(part) => {
                    self.has_records |= matches!(part, Part::F | Part::Type | Part::Process);
                    syntax.recurring()?
                }
            };
            if layout.meet(field, (place.line, place.column)) {
                return Err(duplicate(at, &layout.fields[field as usize].name));
            }
            record.cells.push(Cell::new(field, value, distance));
            Ok(())
        });
        let end = syntax.at;
        if !has_list {
            read?;
            let column = text.columns(place, start, end);
            for cell in &mut record.cells {
                cell.column = column(start + cell.column as usize);
            }
        }
        Ok((end, has_list))
    }
}

impl Parser for Fields {
    fn parse(
        &mut self,
        text: &mut Window<'_>,
        at: usize,
        layout: &mut Layout,
        record: &mut Record,
    ) -> Option<usize> {
        text.text().as_bytes().get(at).filter(|it| **it == b'{')?;
        let (end, _) = self.read(text, at, layout, record).ok()?;
        let mut syntax = JsonSyntax::new(text.text(), &mut self.strings);
        syntax.at = end;
        if self.is_in_list {
            syntax.expect(b',', "a comma").ok()?;
        }
        (syntax.next()? == b'{').then_some(syntax.at)
    }
}
