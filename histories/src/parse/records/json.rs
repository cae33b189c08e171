//! Records in JSON: a list of objects, alone or somewhere in an object, or one object after the
//! other.

use std::ops::Range;

use testimony_core::json::strings::Strings;
use testimony_core::json::syntax::{JsonSyntax, LineError, duplicate};
use testimony_core::{Place, ReadError, ReadProblem, Value, Warning, excerpt};

use super::RecordCollector;
use super::layout::{Field, Layout};
use super::part::{Parser, RecordScanner};
use super::record::{Cell, Record};
use super::usual::{CellToken, FastReader, FastRecord};
use crate::decode::window::{RecordStart, Window};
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
        scanners: collector.create_workers(Fields::default),
        collector,
        fields: Fields::default(),
        at: 0,
        record: Record::default(),
    };
    objects.read_all()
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
            self.collector.interpreter.ledger.count_comment(line);
            let rest = &self.text.text()[self.at..];
            self.at += rest.find(['\n', '\r']).unwrap_or(rest.len());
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

    /// Reads all objects and lists of objects, up to the end of the file.
    fn read_all(&mut self) -> Result<(), ReadError> {
        while let Some(next) = self.next()? {
            if next == b'[' {
                self.list()?;
                continue;
            }

            // Read as many objects as possible in parallel, and then one on this thread.
            let is_in_list = false;
            self.read_in_parallel(is_in_list)?;
            let is_last_line = self.is_at_unterminated_last_line();
            match self.object() {
                Ok(()) => {}
                // Tolerate half a last line, because the recorder may have been killed there.
                Err(error)
                    if is_last_line && matches!(error.problem, ReadProblem::Unfinished(_)) =>
                {
                    return self.warn_of_torn_line(error.place.line);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Whether the last of several lines starts here, and has no newline.
    fn is_at_unterminated_last_line(&self) -> bool {
        let (before, rest) = self.text.text().split_at(self.at);
        before.ends_with('\n') && memchr::memchr(b'\n', rest.as_bytes()).is_none()
    }

    /// Warns that the file ends in the middle of `line`.
    fn warn_of_torn_line(&mut self, line: u32) -> Result<(), ReadError> {
        // The end of a window must not be taken for the end of the file.
        self.text.check_not_cut_off(usize::MAX)?;
        let warning = Warning::TornLastLine { line };
        self.collector.interpreter.warnings.push(warning);
        Ok(())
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
            self.read_in_parallel(true)?;
            self.object()?;
            if !self.goes_on(b']', "a list", "a comma or ]")? {
                return Ok(());
            }
        }
    }

    /// Reads as many objects as possible in parallel chunks. At least one object is left for the
    /// caller.
    fn read_in_parallel(&mut self, is_in_list: bool) -> Result<(), ReadError> {
        if !self.fields.has_records {
            return Ok(());
        }
        for RecordScanner { parser, .. } in &mut self.scanners {
            parser.has_records = true;
            parser.is_in_list = is_in_list;
            // The scanner's copy of the layout may have given a new field another number.
            parser.keys.clear();
        }

        let at = self.collector.read_in_parallel(
            self.text,
            self.at,
            RecordStart::FirstKey,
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

    /// Parses the JSON object at `start` into `record`, and returns where parsing stopped.
    ///
    /// Some files wrap all their records in one object, as in `{"model":"kv","ops":[...]}`. Then
    /// parsing stops at the `[`, so that the caller can read the records one by one.
    ///
    /// `input` is the buffered part of the file. New field names are added to `schema`.
    fn read(
        &mut self,
        input: &mut Window<'_>,
        start: usize,
        schema: &mut Layout,
        record: &mut Record,
    ) -> Result<ObjectEnd, LineError> {
        let line_and_column = input.place(start);
        record.begin(line_and_column);

        let mut tokenizer = JsonSyntax::new(input.text(), &mut self.strings);
        tokenizer.at = start;
        let mut parser = MemberParser {
            object_start: start,
            // A wrapper can only come before the first record.
            may_be_wrapper: !self.has_records,
            is_at_record_list: false,
            has_records: &mut self.has_records,
            previous_fields: &mut self.previous_fields,
            layout: schema,
        };
        let stopped_at = parser.parse_members(&mut tokenizer, record)?;

        // The parser has noted each value's byte offset, but error messages need its column.
        if let ObjectEnd::Closed(end) = stopped_at {
            convert_offsets_to_columns(record, input, line_and_column, start..end);
        }
        Ok(stopped_at)
    }

    /// Prepares the keys of the layout's new fields for the fast path.
    #[inline(always)]
    fn update_known_keys(&mut self, layout: &Layout) {
        // `KeyMatcher` has one bit for each field, which limits their number.
        let count = layout.fields.len().min(u64::BITS as usize);
        let new_fields = layout.fields[..count].iter().skip(self.keys.len());
        self.keys.extend(new_fields.map(QuotedKey::new));
    }
}

/// Gives each cell its column, in place of its offset in the object that spans the bytes `object`.
#[inline]
fn convert_offsets_to_columns(
    record: &mut Record,
    input: &Window<'_>,
    object_place: Place,
    object: Range<usize>,
) {
    let column_at = input.columns(object_place, object.start, object.end);
    for cell in &mut record.cells {
        let offset_in_object = cell.column as usize;
        cell.column = column_at(object.start + offset_in_object);
    }
}

/// Parses the members of one JSON object into cells.
struct MemberParser<'a> {
    object_start: usize,
    /// Whether the object may be the one that encloses the list of records.
    may_be_wrapper: bool,
    is_at_record_list: bool,
    has_records: &'a mut bool,
    previous_fields: &'a mut Vec<u32>,
    layout: &'a mut Layout,
}

impl MemberParser<'_> {
    /// Parses members up to the closing brace, or up to the list of records in a wrapper.
    #[inline]
    fn parse_members(
        &mut self,
        syntax: &mut JsonSyntax<'_, '_>,
        record: &mut Record,
    ) -> Result<ObjectEnd, LineError> {
        let parsed = syntax.members(|syntax| self.parse_member(syntax, record));
        if self.is_at_record_list {
            return Ok(ObjectEnd::AtRecordList(syntax.at));
        }
        parsed?;
        Ok(ObjectEnd::Closed(syntax.at))
    }

    /// Parses one `"key": value` into a new cell of the record.
    #[inline]
    fn parse_member(
        &mut self,
        syntax: &mut JsonSyntax<'_, '_>,
        record: &mut Record,
    ) -> Result<(), LineError> {
        let key_start = syntax.at;
        let field = self.parse_key(syntax, record.cells.len())?;

        // Until the end of the object is known, a cell has its offset in place of its column.
        let offset_in_object = u32::try_from(syntax.at - self.object_start).unwrap_or(u32::MAX);
        let value = self.parse_value(syntax, field)?;

        let is_duplicate = self.layout.note_occurrence(field, record.start());
        if is_duplicate {
            return Err(duplicate(
                key_start,
                &self.layout.fields[field as usize].name,
            ));
        }
        record.cells.push(Cell::new(field, value, offset_in_object));
        Ok(())
    }

    /// Parses the key of the member at `position`, and returns the number of its field.
    #[inline]
    fn parse_key(
        &mut self,
        syntax: &mut JsonSyntax<'_, '_>,
        position: usize,
    ) -> Result<u32, LineError> {
        // Most records have the fields of the record before, which saves looking up the key.
        if !self.may_be_wrapper
            && let Some(&expected) = self.previous_fields.get(position)
            && let Some(known) = self.layout.fields.get(expected as usize)
            && known.is_plain
            && syntax.has_key(&known.name)
        {
            return Ok(expected);
        }

        let key = syntax.key()?;
        if self.may_be_wrapper && names_record_list(&key) && syntax.upcoming() == Some(b'[') {
            // This error only stops the parser at the list, and is not reported.
            self.is_at_record_list = true;
            return Err(syntax.error(ReadProblem::NoRecord));
        }

        let field = self.layout.field(&key);
        self.previous_fields.truncate(position);
        self.previous_fields.push(field);
        Ok(field)
    }

    /// Parses the value of a field, and notes if only a record would have that field.
    #[inline]
    fn parse_value(
        &mut self,
        syntax: &mut JsonSyntax<'_, '_>,
        field: u32,
    ) -> Result<Value, LineError> {
        match self.layout.fields[field as usize].part() {
            None | Some(Part::Value | Part::Output) => syntax.value(),
            Some(part) => {
                *self.has_records |= matches!(part, Part::F | Part::Type | Part::Process);
                // Keys, functions and the like repeat often, so their strings are interned.
                syntax.recurring()
            }
        }
    }
}

/// Whether a key, such as `ops`, is a usual name for the list of records.
fn names_record_list(key: &str) -> bool {
    RECORD_LIST_KEYS
        .iter()
        .any(|name| name.eq_ignore_ascii_case(key))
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

    /// Parses a flat JSON object whose keys are all known, such as `{"f":"get","key":1}`.
    ///
    /// This only splits the text in `input` into values. `converter` stores each in `record`,
    /// according to the meaning that `schema` gives its field.
    ///
    /// Returns the offset of the next object, or `None` to fall back to the slower, general parser.
    fn parse_fast(
        &mut self,
        input: &mut Window<'_>,
        start: usize,
        schema: &mut Layout,
        converter: &mut FastReader,
        record: &mut FastRecord,
    ) -> Option<usize> {
        let line_and_column = input.place(start);
        converter.begin(record, line_and_column);
        self.update_known_keys(schema);

        let text = input.text();
        let bytes = text.as_bytes();
        let mut keys = KeyMatcher::new(&self.keys);
        if *bytes.get(start)? != b'{' {
            return None;
        }

        // Each member follows a delimiter: first the opening brace, and then a comma.
        let mut delimiter_at = start;
        loop {
            let key_start = skip_spaces(bytes, delimiter_at + 1);
            let key = keys.parse_key_and_colon(bytes, key_start)?;

            let value_start = skip_spaces(bytes, key.end);
            let (value, value_end) = token(text, value_start)?;

            // Store the value with its column, so that error messages can point at it.
            let column = column_after(line_and_column, value_start - start)?;
            converter.store_cell(key.field, column, value, schema, record)?;

            delimiter_at = skip_spaces(bytes, value_end);
            match *bytes.get(delimiter_at)? {
                b',' => {}
                b'}' => return self.next_object(text, delimiter_at + 1),
                _ => return None,
            }
        }
    }
}

/// The column that lies `bytes` behind `place`, unless it overflows.
#[inline(always)]
fn column_after(place: Place, bytes: usize) -> Option<u32> {
    place.column.checked_add(u32::try_from(bytes).ok()?)
}

/// Recognizes the keys of one object on the fast path.
struct KeyMatcher<'a> {
    keys: &'a [QuotedKey],
    /// One bit for each field that the object has had so far.
    seen_fields: u64,
    expected_field: usize,
}

/// A key that the fast path has recognized.
struct MatchedKey {
    field: u32,
    /// The offset behind the colon.
    end: usize,
}

impl<'a> KeyMatcher<'a> {
    #[inline(always)]
    fn new(keys: &'a [QuotedKey]) -> Self {
        KeyMatcher {
            keys,
            seen_fields: 0,
            expected_field: 0,
        }
    }

    /// Parses the `"name":` at `at`. Returns `None` if the name is unknown or a duplicate.
    #[inline(always)]
    fn parse_key_and_colon(&mut self, bytes: &[u8], at: usize) -> Option<MatchedKey> {
        // Try the expected field first, because most records have their fields in one order.
        let field = (self.expected_field..self.keys.len())
            .chain(0..self.expected_field)
            .find(|&next| self.keys[next].is_prefix_of(&bytes[at..]))?;

        let field_bit = 1 << field;
        if self.seen_fields & field_bit != 0 {
            return None;
        }
        self.seen_fields |= field_bit;
        self.expected_field = field + 1;
        Some(MatchedKey {
            field: u32::try_from(field).ok()?,
            end: at + self.keys[field].length,
        })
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
