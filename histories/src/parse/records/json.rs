//! Records in JSON: a list of objects, alone or somewhere in an object, or one object after the
//! other.

use testimony_core::json::strings::Strings;
use testimony_core::json::syntax::{JsonSyntax, LineError, duplicate};
use testimony_core::place::excerpt;
use testimony_core::{ReadError, ReadProblem, Value, Warning};

use super::RecordCollector;
use super::layout::{Field, Layout};
use super::part::{Parser, RecordScanner};
use super::record::{Cell, Record};
use super::usual::{CellToken, FastReader, FastRecord};
use crate::decode::window::{Starts, Window};
use crate::reading::fields::Part;

/// Under which names an object keeps the records of a run.
const RECORD_LIST_KEYS: [&str; 8] = [
    "ops",
    "operations",
    "events",
    "history",
    "records",
    "calls",
    "entries",
    "log",
];

/// Parses JSON objects, which stand one after the other or in lists, and hands each to the
/// collector. A last line that was cut off is only a warning. O(n) in the length of the text.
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

        // This leaves at least one object, which is read below.
        let is_in_list = false;
        objects.read_in_parts(is_in_list)?;

        // The recorder may have been killed while it wrote the last of several lines.
        let (before, rest) = objects.text.text().split_at(objects.at);
        let is_last_line =
            before.ends_with('\n') && memchr::memchr(b'\n', rest.as_bytes()).is_none();
        match objects.object() {
            Err(ReadError {
                place,
                problem: ReadProblem::Unfinished(_),
            }) if is_last_line => {
                // The end of a window must not be taken for the end of the file.
                objects.text.check_not_cut_off(usize::MAX)?;
                let warning = Warning::TornLastLine { line: place.line };
                objects.collector.raw.warnings.push(warning);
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

/// Where the parsing of an object stopped.
#[derive(Clone, Copy)]
enum ObjectEnd {
    /// After the object's closing brace.
    Closed(usize),
    /// At the list of records that the object encloses.
    AtRecordList(usize),
}

impl ObjectEnd {
    fn offset(self) -> usize {
        let (ObjectEnd::Closed(offset) | ObjectEnd::AtRecordList(offset)) = self;
        offset
    }
}

/// Reads the fields of objects.
#[derive(Default)]
struct Fields {
    strings: Strings,
    /// The fields of the record before, in order. Most records have the same.
    previous_fields: Vec<u32>,
    /// The quoted JSON keys of the layout's first 64 fields, prepared for fast comparison.
    keys: Vec<QuotedKey>,
    has_records: bool,
    /// Whether commas stand between the objects.
    is_in_list: bool,
}

impl Objects<'_, '_, '_, '_> {
    /// The next byte that is neither white space nor in a comment.
    fn next(&mut self) -> Result<Option<u8>, ReadError> {
        loop {
            self.at = self.text.advance(self.at)?;
            let next = self.parse(|syntax| Ok(syntax.upcoming()))?;
            self.text.check_not_cut_off(self.at)?;
            if next != Some(b'#') {
                return Ok(next);
            }

            let line = self.text.place(self.at).line;
            self.collector.raw.ledger.count_comment(line);
            let rest = &self.text.text()[self.at..];
            self.at += rest.find('\n').unwrap_or(rest.len());
        }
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

    /// Reads as many objects as possible in parallel chunks. At least one object is left for the
    /// caller.
    fn read_in_parts(&mut self, is_in_list: bool) -> Result<(), ReadError> {
        if !self.fields.has_records {
            return Ok(());
        }
        for RecordScanner { parser, .. } in &mut self.scanners {
            parser.has_records = true;
            parser.is_in_list = is_in_list;
            // The scanner's copy of the layout may have given a new field another number.
            parser.keys.clear();
        }

        let at = self.collector.read_in_parts(
            self.text,
            self.at,
            Starts::FirstKey,
            &mut self.scanners,
        )?;
        self.at = self.text.advance(at)?;
        Ok(())
    }

    /// Reads an object, which either is a record or contains the list of records.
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
        let end = read.map_err(|error| self.placed(error))?;
        self.at = end.offset();
        if let ObjectEnd::AtRecordList(_) = end {
            self.collector.take_settings(&self.record);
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
            self.collector.take_settings(&self.record);
        }
        Ok(())
    }
}

impl Fields {
    /// Where the object starts that follows one that ends here.
    #[inline]
    fn next_object(&mut self, text: &str, end: usize) -> Option<usize> {
        let mut syntax = JsonSyntax::new(text, &mut self.strings);
        syntax.at = end;
        if self.is_in_list {
            syntax.expect(b',', "a comma").ok()?;
        }
        (syntax.upcoming()? == b'{').then_some(syntax.at)
    }

    /// Parses the JSON object at `start` into a record with one cell for each member.
    ///
    /// An object such as `{"model":"kv","ops":[...]}` is no record, but encloses them. There,
    /// parsing stops at the list.
    fn read(
        &mut self,
        text: &mut Window<'_>,
        start: usize,
        layout: &mut Layout,
        record: &mut Record,
    ) -> Result<ObjectEnd, LineError> {
        let place = text.place(start);
        record.begin(place);

        // Until the first record, an object may be the one that encloses the list of records.
        let may_enclose_list = !self.has_records;
        let mut has_list = false;
        let mut syntax = JsonSyntax::new(text.text(), &mut self.strings);
        syntax.at = start;
        let read = syntax.members(|syntax| {
            let key_start = syntax.at;
            let position = record.cells.len();

            // Most records have the fields of the record before, which saves looking up the key.
            let field = if !may_enclose_list
                && let Some(&expected) = self.previous_fields.get(position)
                && let Some(known) = layout.fields.get(expected as usize)
                && known.is_plain
                && syntax.has_key(&known.name)
            {
                expected
            } else {
                let key = syntax.key()?;
                if may_enclose_list
                    && RECORD_LIST_KEYS
                        .iter()
                        .any(|list| list.eq_ignore_ascii_case(&key))
                    && syntax.upcoming() == Some(b'[')
                {
                    // This error only stops the parser at the list, and is not reported.
                    has_list = true;
                    return Err(syntax.error(ReadProblem::NoRecord));
                }
                self.previous_fields.truncate(position);
                let field = layout.field(&key);
                self.previous_fields.push(field);
                field
            };

            // Until the end of the object is known, a cell has its offset in place of its column.
            let offset_in_object = u32::try_from(syntax.at - start).unwrap_or(u32::MAX);
            // Keys, functions and the like repeat often, so their strings are interned.
            let value = match layout.fields[field as usize].part() {
                None | Some(Part::Value | Part::Output) => syntax.value()?,
                Some(part) => {
                    self.has_records |= matches!(part, Part::F | Part::Type | Part::Process);
                    syntax.recurring()?
                }
            };
            let is_duplicate = layout.note_occurrence(field, place);
            if is_duplicate {
                return Err(duplicate(key_start, &layout.fields[field as usize].name));
            }
            record.cells.push(Cell::new(field, value, offset_in_object));
            Ok(())
        });

        let end = syntax.at;
        if has_list {
            return Ok(ObjectEnd::AtRecordList(end));
        }
        read?;

        let column_at = text.columns(place, start, end);
        for cell in &mut record.cells {
            cell.column = column_at(start + cell.column as usize);
        }
        Ok(ObjectEnd::Closed(end))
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
        if text.text().as_bytes().get(at) != Some(&b'{') {
            return None;
        }
        let end = self.read(text, at, layout, record).ok()?.offset();
        self.next_object(text.text(), end)
    }

    /// The fast path for a JSON object whose keys have all been seen before. Returns where the next
    /// object starts, or `None` to leave this one to the general parser.
    fn parse_fast(
        &mut self,
        text: &mut Window<'_>,
        start: usize,
        layout: &mut Layout,
        reader: &mut FastReader,
        record: &mut FastRecord,
    ) -> Option<usize> {
        let place = text.place(start);
        reader.begin(record, place);

        // Each field has a bit in `seen_fields`, so the fast path knows only the first 64.
        let fields = layout.fields[..layout.fields.len().min(64)].iter();
        self.keys
            .extend(fields.skip(self.keys.len()).map(QuotedKey::new));

        let text = text.text();
        let mut at = start;
        let bytes = text.as_bytes();
        let mut seen_fields = 0_u64;
        let mut field = 0;
        let mut delimiter = b'{';
        while *bytes.get(at)? == delimiter {
            at = skip_spaces(bytes, at + 1);
            delimiter = b',';

            // Most records have their fields in the order in which the first had them.
            field = (field..self.keys.len())
                .chain(0..field)
                .find(|&next| self.keys[next].is_prefix_of(&bytes[at..]))?;
            let field_bit = 1 << field;
            if seen_fields & field_bit != 0 {
                return None;
            }
            seen_fields |= field_bit;

            at = skip_spaces(bytes, at + self.keys[field].length);
            let column = place.column.checked_add(u32::try_from(at - start).ok()?)?;
            let (token, end) = token(text, at)?;
            reader.cell(u32::try_from(field).ok()?, column, token, layout, record)?;
            at = skip_spaces(bytes, end);
            field += 1;
        }

        if seen_fields == 0 || bytes[at] != b'}' {
            return None;
        }
        self.next_object(text, at + 1)
    }
}

/// A field's `"name":` as masked integers, so that up to 32 bytes are compared at once.
struct QuotedKey {
    bytes: [u128; 2],
    masks: [u128; 2],
    length: usize,
}

impl QuotedKey {
    fn new(field: &Field) -> Self {
        let key = format!("\"{}\":", field.name);
        let mut bytes = [0; 32];
        let mut masks = [0; 32];
        let length = key.len();
        // A member of a map has a dot in its name here, and not in the file.
        if field.is_plain && length <= bytes.len() && !field.name.contains('.') {
            bytes[..length].copy_from_slice(key.as_bytes());
            masks[..length].fill(u8::MAX);
        } else {
            // A set bit outside the empty mask makes sure that this key never matches.
            bytes[0] = 1;
        }
        QuotedKey {
            bytes: halves(&bytes),
            masks: halves(&masks),
            length,
        }
    }

    #[inline(always)]
    fn is_prefix_of(&self, text: &[u8]) -> bool {
        let text = text.first_chunk().map(halves);
        text.is_some_and(|halves| {
            [halves[0] & self.masks[0], halves[1] & self.masks[1]] == self.bytes
        })
    }
}

#[inline(always)]
fn halves(bytes: &[u8; 32]) -> [u128; 2] {
    let (halves, _) = bytes.as_chunks();
    [halves[0], halves[1]].map(u128::from_ne_bytes)
}

#[inline(always)]
fn skip_spaces(bytes: &[u8], mut at: usize) -> usize {
    while bytes.get(at) == Some(&b' ') {
        at += 1;
    }
    at
}

/// The value at `at` and its end, unless it is a list, a map or a text with an escape.
#[inline(always)]
fn token(text: &str, at: usize) -> Option<(CellToken<'_>, usize)> {
    let rest = text.as_bytes().get(at..)?;
    if let [b'"', inside @ ..] = rest {
        let length = inside
            .iter()
            .position(|byte| matches!(byte, b'"' | b'\\' | ..0x20))?;
        if inside[length] != b'"' {
            return None;
        }
        let word = text.get(at + 1..at + 1 + length)?;
        return Some((CellToken::Text(word), at + length + 2));
    }
    let (value, length) = match CellToken::natural(rest) {
        Some((number, digits)) if matches!(rest.get(digits)?, b',' | b'}') => (number, digits),
        _ if rest.starts_with(b"null") => (Value::Null, 4),
        _ => rarer_value(text.get(at..)?)?,
    };
    Some((CellToken::Other(value), at + length))
}

#[inline(never)]
fn rarer_value(text: &str) -> Option<(Value, usize)> {
    if !matches!(text.as_bytes().first()?, b'-' | b'0'..=b'9' | b't' | b'f') {
        return None;
    }
    let mut strings = Strings::default();
    let mut syntax = JsonSyntax::new(text, &mut strings);
    Some((syntax.value().ok()?, syntax.at))
}
