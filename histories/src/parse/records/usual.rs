//! The fast path for *usual* records, which nearly all are: they have only known fields, plain
//! values and an outcome that needs no inference. Their cells go straight into their parts.
//!
//! A [`Record`](super::record::Record) keeps every cell as a value and finds the parts afterwards,
//! which takes more than twice as long. Whatever is not certain to be usual is read that way.

use std::sync::Arc;

use testimony_core::answers::{is_error_text, looks_like_failure};
use testimony_core::json::strings::Strings;
use testimony_core::{Columns, Event, Function, Kind, Place, Process, ReadError, Value};

use super::RecordCollector;
use super::clock::Moment;
use super::event::{UsualKind, usual_kind};
use super::layout::Layout;
use super::operation::argument_and_answer;
use super::record::{node_named, process_named};
use crate::account::ledger::Why;
use crate::interpret::packed::{LocatedEvent, Pair};
use crate::interpret::{RecordShape, is_read, writes};
use crate::parse::jsonl::is_field;
use crate::reading::fields::{Part, Unit};
use crate::reading::outcomes::{Meaning, is_no_error, is_zero};

/// The size of the caches for event types and for function names.
const WORDS_MAX: usize = 16;

/// The content of a cell. A text is not copied unless it is kept.
pub(super) enum CellToken<'a> {
    Text(&'a str),
    /// Any other value but a list or a map.
    Other(Value),
}

/// How a field is read.
#[derive(Clone, Copy)]
enum FieldUse {
    Part(Part, Option<Unit>),
    Unread,
    /// A record with this field needs the general reader.
    Unusual,
}

/// The fields of an event or operation that the fast path has read.
#[derive(Default)]
pub(super) struct FastRecord {
    line: u32,
    columns: Columns,
    process: Option<Process>,
    /// The type of an event; `None` for a whole operation.
    kind: Option<UsualKind>,
    f: Option<Function>,
    key: Option<Value>,
    value: Option<Value>,
    result: Option<Value>,
    error: Option<Value>,
    node: Option<Arc<str>>,
    /// The record's start, or the time of an event, and its end; each with its column.
    start_time: Option<(Moment, u32)>,
    end_time: Option<(Moment, u32)>,
    extra: Vec<(Arc<str>, Value)>,
}

/// One thread's state for reading records on the fast path.
#[derive(Default)]
pub(super) struct FastReader {
    /// How each field of the layout is read.
    uses: Vec<FieldUse>,
    are_events: bool,
    is_native_format: bool,
    /// Whether a null `actual` on a usual record would show nothing new about the file.
    skips_null_actual: bool,
    /// The status that is known to mean success.
    success: Option<Value>,
    trusts_silence: bool,
    kinds: Words<UsualKind>,
    functions: Words<Function>,
    strings: Strings,
    /// One bit for each part that the current record has.
    parts: u32,
    /// Whether the record's status is the known one of success; `None` if it has no status.
    has_succeeded: Option<bool>,
    duration: Option<Moment>,
    /// The index in `extra` of a zero or empty expected value, which is kept only on a write.
    expected_value_index: Option<usize>,
}

/// A cache of words and their meanings. `None` marks a word that needs the general reader.
type Words<T> = Vec<(Box<str>, Option<T>)>;

/// The meaning of a word, cached for the first few words.
#[inline(always)]
fn cached_lookup<T: Clone>(
    words: &mut Words<T>,
    word: &str,
    meaning: impl FnOnce() -> Option<T>,
) -> Option<T> {
    if let Some((_, known)) = words.iter().find(|(cached, _)| is_same(cached, word)) {
        return known.clone();
    }
    if words.len() >= WORDS_MAX {
        return None;
    }
    let (_, meaning) = words.push_mut((word.into(), meaning()));
    meaning.clone()
}

/// Compares two words byte by byte. They are so short that a call of `memcmp` would take longer.
#[inline(always)]
fn is_same(one: &str, other: &str) -> bool {
    one.len() == other.len() && one.bytes().zip(other.bytes()).all(|(a, b)| a == b)
}

impl FastReader {
    /// Copies the collector's current knowledge of fields and outcomes.
    pub(super) fn follow(&mut self, collector: &RecordCollector<'_, '_>) {
        self.are_events = collector.interpreter.shape != RecordShape::Operations;
        self.is_native_format = collector.outcomes.is_native_format;
        self.skips_null_actual =
            !collector.layout.spells_null || collector.interpreter.actuals.has_null_as_default;
        self.success = collector.outcomes.success();
        self.trusts_silence = collector
            .outcomes
            .trusts_silence(&collector.interpreter.ledger);
        let uses = collector
            .layout
            .fields
            .iter()
            .map(|field| match field.named {
                _ if !field.is_present
                    || collector.key_fields > 1
                    || collector.call_links.is_some() =>
                {
                    FieldUse::Unusual
                }
                Some(named) if field.is_read => FieldUse::Part(named.part, named.unit),
                None if !(self.are_events && is_field(&field.name)) => FieldUse::Unread,
                _ => FieldUse::Unusual,
            });
        self.uses = uses.collect();
    }

    /// Begins the record at a place.
    #[inline]
    pub(super) fn begin(&mut self, record: &mut FastRecord, place: Place) {
        self.parts = 0;
        self.has_succeeded = None;
        self.duration = None;
        record.line = place.line;
        self.expected_value_index = None;
        record.columns = Columns {
            event: place.column,
            ..Columns::default()
        };
    }

    #[inline(always)]
    fn mark_present(&mut self, part: Part) {
        self.parts |= 1 << part as u32;
    }

    fn has(&self, part: Part) -> bool {
        self.parts >> part as u32 & 1 == 1
    }

    /// Stores a cell's value in the record. Returns `None` if the record needs the general reader.
    #[inline(always)]
    pub(super) fn store_cell(
        &mut self,
        field: u32,
        column: u32,
        token: CellToken<'_>,
        layout: &mut Layout,
        record: &mut FastRecord,
    ) -> Option<()> {
        match *self.uses.get(field as usize)? {
            FieldUse::Part(part, unit) if !self.has(part) => {
                self.mark_present(part);
                let source = CellSource {
                    field,
                    column,
                    unit,
                };
                self.store_part(part, token, source, layout, record)
            }
            FieldUse::Unread => {
                push_extra(record, layout, field, self.intern(token));
                Some(())
            }
            // Only the general reader can choose between two fields for one part.
            FieldUse::Part(..) | FieldUse::Unusual => None,
        }
    }

    /// Stores one part of a logged database operation, such as its key or end time, in `record`.
    /// Some parts also keep their column in the file, so that error messages can point at them.
    ///
    /// This handles only the common cases, and returns `None` to fall back to the general reader.
    #[inline(always)]
    fn store_part(
        &mut self,
        part: Part,
        token: CellToken<'_>,
        source: CellSource,
        layout: &mut Layout,
        record: &mut FastRecord,
    ) -> Option<()> {
        match part {
            Part::Type => record.kind = Some(self.parse_event_type(&token)?),
            Part::F => {
                record.columns.f = source.column;
                record.f = Some(self.parse_function_name(&token, layout)?);
            }
            // Clients, keys, nodes and errors repeat often, so their strings are interned.
            Part::Process => {
                record.columns.process = source.column;
                record.process = Some(process_named(unless_null(self.intern(token))?));
            }
            Part::Key => {
                record.columns.key = source.column;
                record.key = Some(self.intern(token));
            }
            Part::Value => {
                record.columns.value = source.column;
                record.value = Some(token.into_value());
            }
            // The output of a call is its result.
            Part::Output => {
                record.columns.result = source.column;
                record.result = Some(token.into_value());
            }
            Part::Node => record.node = unless_null(self.intern(token)).map(node_named),
            Part::Error => record.error = unless_null(self.intern(token)),
            Part::Start | Part::Time => {
                record.start_time = Some((source.parse_time(token, layout)?, source.column));
            }
            Part::End => record.end_time = Some((source.parse_time(token, layout)?, source.column)),
            // These two stay out of the record. They only serve to derive its outcome and end time.
            Part::Status => self.note_status(&token),
            Part::Duration => self.duration = Some(source.parse_time(token, layout)?),
            // The record's own sequence number is not needed.
            Part::Index => {}
            // The other parts are rarely used, so only an empty default is handled here.
            _ => self.accept_if_null_or_zero(part, token, source.field, layout, record)?,
        }
        Some(())
    }

    /// Parses the type of an event, such as `invoke`. `None` if the records are not events.
    #[inline(always)]
    fn parse_event_type(&mut self, token: &CellToken<'_>) -> Option<UsualKind> {
        match *token {
            CellToken::Text(word) if self.are_events => {
                cached_lookup(&mut self.kinds, word, || usual_kind(word))
            }
            _ => None,
        }
    }

    /// Parses the name of a function, such as `read`. `None` if its calls need the general reader.
    #[inline(always)]
    fn parse_function_name(
        &mut self,
        token: &CellToken<'_>,
        layout: &mut Layout,
    ) -> Option<Function> {
        let CellToken::Text(word) = *token else {
            return None;
        };
        cached_lookup(&mut self.functions, word, || {
            match layout.function(&word.into()) {
                Function::Cas | Function::Txn | Function::Acquire => None,
                f => Some(f),
            }
        })
    }

    /// Notes whether a status is the one that is known to mean success. Null counts as no status.
    #[inline(always)]
    fn note_status(&mut self, token: &CellToken<'_>) {
        if !matches!(token, CellToken::Other(Value::Null)) {
            let success = self.success.as_ref();
            self.has_succeeded = Some(success.is_some_and(|success| token.is(success)));
        }
    }

    /// Accepts a field of a compare-and-set that holds only a default, or else returns `None`.
    #[inline(always)]
    fn accept_if_null_or_zero(
        &mut self,
        part: Part,
        token: CellToken<'_>,
        field: u32,
        layout: &Layout,
        record: &mut FastRecord,
    ) -> Option<()> {
        if matches!(token, CellToken::Other(Value::Null)) && self.ignores_null_in(part, layout) {
            return Some(());
        }
        if !matches!(part, Part::Old | Part::New) {
            return None;
        }
        let value = self.intern(token);
        if !is_zero(&value) {
            return None;
        }

        // Keep an expected zero for now, because it matters if the call turns out to be a write.
        if part == Part::Old {
            self.expected_value_index = Some(record.extra.len());
            push_extra(record, layout, field, value);
        }
        Some(())
    }

    /// Whether null in this part of a compare-and-set says no more than a missing field.
    #[inline(always)]
    fn ignores_null_in(&self, part: Part, layout: &Layout) -> bool {
        match part {
            Part::New | Part::Swapped => true,
            Part::Old => !layout.spells_null,
            Part::Actual => !self.are_events && self.skips_null_actual,
            _ => false,
        }
    }

    #[inline(always)]
    fn intern(&mut self, token: CellToken<'_>) -> Value {
        match token {
            CellToken::Text(text) => Value::Str(self.strings.shared(text)),
            CellToken::Other(value) => value,
        }
    }

    /// Finishes a record on the fast path. Returns `None` if it lacks a field or has an unclear
    /// outcome, and so needs the general reader.
    #[inline]
    pub(super) fn end(&self, record: &mut FastRecord) -> Option<()> {
        let has_two_starts = self.has(Part::Start) && self.has(Part::Time);
        if !self.has(Part::Process) || !self.has(Part::F) || has_two_starts {
            return None;
        }
        if self.has(Part::Old) || self.has(Part::New) {
            self.resolve_cas_defaults(record)?;
        }

        if self.are_events {
            self.set_start_column(record, Part::Time);
            self.check_event(record)
        } else {
            self.set_start_column(record, Part::Start);
            self.finish_operation(record)
        }
    }

    /// Handles zeros in the fields of a compare-and-set on a call of another function. Returns
    /// `None` for a write without a value, which may have its value in one of those fields.
    #[inline]
    fn resolve_cas_defaults(&self, record: &mut FastRecord) -> Option<()> {
        let is_write = record.f.as_ref().is_some_and(writes);
        if is_write && matches!(record.value, None | Some(Value::Null)) {
            return None;
        }
        // A write may really expect the zero, but on any other call it is only a default.
        if !is_write && let Some(at) = self.expected_value_index {
            record.extra.remove(at);
        }
        Some(())
    }

    /// Points errors about the start time at the whole record, unless it came from `expected_part`.
    #[inline]
    fn set_start_column(&self, record: &mut FastRecord, expected_part: Part) {
        if !self.has(expected_part)
            && let Some((_, column)) = &mut record.start_time
        {
            *column = record.columns.event;
        }
    }

    /// Returns `None` if an event lacks its type, has only an end time, or returns without a clear
    /// success.
    #[inline]
    fn check_event(&self, record: &FastRecord) -> Option<()> {
        let has_only_end = record.start_time.is_none() && self.has(Part::End);
        if !self.has(Part::Type) || has_only_end {
            return None;
        }
        if record.kind?.is_return && !self.has_completed(record) {
            return None;
        }
        Some(())
    }

    /// Computes a missing end time from the duration. Returns `None` unless the operation has both
    /// times and a clear success.
    #[inline]
    fn finish_operation(&self, record: &mut FastRecord) -> Option<()> {
        let (start, _) = record.start_time?;
        if record.end_time.is_none() {
            let duration = self.duration?;
            if duration.lacks_unit() && start.is_date() {
                return None;
            }
            record.end_time = Some((start.after(duration)?, record.columns.event));
        }
        let (end, _) = record.end_time?;
        if end.is_never(start) || !self.has_completed(record) {
            return None;
        }
        Some(())
    }

    /// Whether it is certain that [`RecordOutcomes`](super::outcome::RecordOutcomes) would count
    /// the operation as completed, and would learn nothing from it.
    #[inline]
    fn has_completed(&self, record: &FastRecord) -> bool {
        let is_non_null = |value: &&Value| **value != Value::Null;
        let reads = record.f.as_ref().is_some_and(is_read);
        let is_success = match (
            self.has_succeeded,
            record.result.as_ref().filter(is_non_null),
        ) {
            (Some(has_succeeded), _) => has_succeeded,
            _ if self.is_native_format => false,
            // As Go writes it, an error that is nil tells of success.
            _ if self.has(Part::Error) => true,
            (None, Some(Value::Str(text))) => {
                !is_error_text(text) && (reads || !looks_like_failure(text))
            }
            (None, Some(_)) => true,
            (None, None) => {
                self.trusts_silence
                    && (!reads || record.value.as_ref().filter(is_non_null).is_some())
            }
        };
        is_success && record.error.as_ref().is_none_or(is_no_error)
    }
}

/// The field and the column that a cell comes from.
#[derive(Clone, Copy)]
struct CellSource {
    field: u32,
    column: u32,
    /// The field's unit of time, if it has one.
    unit: Option<Unit>,
}

impl CellSource {
    /// Parses a time in the field's unit, or else in the one that the user gave.
    #[inline(always)]
    fn parse_time(self, token: CellToken<'_>, layout: &Layout) -> Option<Moment> {
        Moment::parse(&token.into_value(), self.unit.or(layout.unit)).ok()?
    }
}

/// Keeps a value on the record as an extra field, under its name in the file.
#[inline(always)]
fn push_extra(record: &mut FastRecord, layout: &Layout, field: u32, value: Value) {
    let name = Arc::clone(&layout.fields[field as usize].name);
    record.extra.push((name, value));
}

#[inline(always)]
fn unless_null(value: Value) -> Option<Value> {
    if value == Value::Null {
        None
    } else {
        Some(value)
    }
}

impl CellToken<'_> {
    /// The whole number that some bytes begin with, and its length: at most 18 digits, and no
    /// leading zero.
    #[inline(always)]
    pub(super) fn natural(bytes: &[u8]) -> Option<(Value, usize)> {
        let mut number = 0_i64;
        let mut digits = 0;
        while let Some(digit @ b'0'..=b'9') = bytes.get(digits) {
            number = number
                .wrapping_mul(10)
                .wrapping_add(i64::from(digit - b'0'));
            digits += 1;
        }
        let is_plain = digits == 1 || ((2..=18).contains(&digits) && bytes[0] != b'0');
        is_plain.then_some((Value::Int(number), digits))
    }

    #[inline(always)]
    fn into_value(self) -> Value {
        match self {
            CellToken::Text(text) => Value::str(text),
            CellToken::Other(value) => value,
        }
    }

    #[inline(always)]
    fn is(&self, value: &Value) -> bool {
        match (self, value) {
            (CellToken::Text(text), Value::Str(other)) => is_same(text, other),
            (CellToken::Text(_), _) => false,
            (CellToken::Other(other), _) => other == value,
        }
    }
}

impl FastRecord {
    /// An event with only the record's client, function and position in the file.
    #[inline(always)]
    fn placed(&self, kind: Kind) -> Option<LocatedEvent> {
        Some(LocatedEvent {
            event: Event::new(self.process.clone()?, kind, self.f.clone()?),
            line: self.line,
            columns: self.columns,
            is_indexed: false,
        })
    }

    /// Moves the record's error and extra fields into an event.
    #[inline(always)]
    fn move_error_and_extras_to(&mut self, event: &mut Event) {
        event.error = self.error.take();
        if !self.extra.is_empty() {
            event.extra = Some(self.extra.drain(..).collect());
        }
    }

    /// Takes the start and the end time, each with its place in the file.
    #[inline]
    fn take_times(&mut self) -> [Option<(Moment, Place)>; 2] {
        let line = self.line;
        let with_place = |(moment, column)| (moment, Place { line, column });
        [
            self.start_time.take().map(with_place),
            self.end_time.take().map(with_place),
        ]
    }
}

impl RecordCollector<'_, '_> {
    /// Adds a record from the fast path to the recording, and leaves it empty for reuse.
    pub(super) fn take_fast_record(&mut self, record: &mut FastRecord) -> Result<(), ReadError> {
        let times = record.take_times();
        match (record.kind, times) {
            (Some(kind), [time, _]) => self.take_usual_event(record, kind, time),
            (None, [Some(start), end]) => {
                let place = Place {
                    line: record.line,
                    column: record.columns.event,
                };
                let (start, returned) = self.span(start, end, place)?;
                self.take_usual_operation(record, start, returned)
            }
            (None, [None, _]) => unreachable!("a usual operation has a start"),
        }
    }

    fn take_usual_event(
        &mut self,
        record: &mut FastRecord,
        usual: UsualKind,
        time: Option<(Moment, Place)>,
    ) -> Result<(), ReadError> {
        let mut slot = record.placed(usual.kind);
        if let Some(LocatedEvent { event, .. }) = &mut slot {
            event.time = time.and_then(|(time, place)| self.clock.of_event(time, place));
            event.key = record.key.take();
            event.value = record.value.take();
            event.node = record.node.take();
            self.answer(event, record.result.take());
            record.move_error_and_extras_to(event);
        }
        let suggested = usual.is_return.then_some((Meaning::Completed, Why::Stated));
        self.interpreter.take_event(&mut slot, suggested)
    }

    /// Splits a record of a whole operation into a call and a completion, and adds both to the
    /// history. This is the fast path, for records that report success.
    fn take_usual_operation(
        &mut self,
        record: &mut FastRecord,
        start_time: u64,
        end_time: Option<u64>,
    ) -> Result<(), ReadError> {
        self.has_ends = true;

        // Both events start with the record's client, function and position in the file. `Info`
        // (outcome unknown) is only a placeholder.
        let mut pair = Pair {
            call: record.placed(Kind::Invoke),
            end: record.placed(Kind::Info),
        };
        if let Some(call) = &mut pair.call
            && let Some(end) = &mut pair.end
        {
            call.event.time = Some(start_time);
            call.event.key = record.key.take().filter(|key| *key != Value::Null);
            call.event.node = record.node.take();

            end.event.time = end_time;
            end.event.key.clone_from(&call.event.key);
            record.move_error_and_extras_to(&mut end.event);

            // Some files log a read's answer as its `value`, so work out which field is which.
            let (argument, answer) = argument_and_answer(
                &call.event.f,
                record.value.take(),
                record.result.take(),
                self.reads_into_values,
            );
            call.event.value = argument;
            end.event.value = answer;
            // A completion's value is the result, so error messages should point at that column.
            end.columns.value = end.columns.result;
        }

        // Pass the pair and its reported success to the interpreter, which decides the outcome.
        self.interpreter
            .operation(&mut pair, Some((Meaning::Completed, Why::Stated)))
    }
}
