//! A whole file of EDN: maps, bare or in a vector or list.

use testimony_core::json::strings::Strings;
use testimony_core::{
    Columns, Event, Function, Header, Kind, Order, Place, Process, ReadError, ReadProblem, Value,
    ordinal,
};

use super::events::{self, EdnVocabulary, Offsets, ParsedEvent};
use super::syntax::{EdnSyntax, Form, Parsed, SyntaxError};
use super::{EQUAL_TIMES, HEADER, plain};
use crate::decode::relay;
use crate::decode::window::{PartScanner, RecordStart, Window};
use crate::interpret::packed::LocatedEvent;
use crate::interpret::{Interpreter, KeyedValueHint, RecordShape, is_transaction};
use crate::parse::jsonl;
use crate::reading::options::Keyed;
use crate::reading::outcomes::{refuse, word_of};

/// Parses a history in EDN, which has one map for each event, and hands the events to
/// `interpreter`. O(n) in its length.
pub(crate) fn read(
    text: &mut Window<'_>,
    interpreter: &mut Interpreter<'_>,
) -> Result<(), ReadError> {
    if text.text().trim_start().is_empty() {
        return Err(ReadError::of_file(ReadProblem::Empty));
    }

    // Our own EDN has a header in a comment, and needs no inference.
    if let Some((header, order)) = native_header(text.text())? {
        interpreter.header = header;
        interpreter.order = order;
        if interpreter.options.keyed != Keyed::Yes {
            interpreter.shape = RecordShape::Unambiguous;
        }
    }

    let mut maps = Maps::new(text, interpreter)?;
    maps.read_all(interpreter)?;
    interpreter.normalize_times()?;

    // A key that the user named and no event has is probably misspelled, so report it.
    match maps.keys.missing() {
        Some(name) => Err(ReadError::of_file(ReadProblem::MissingColumn(name.into()))),
        None => Ok(()),
    }
}

/// The header that our own EDN keeps in a comment, and what order its events have.
pub(crate) fn native_header(text: &str) -> Result<Option<(Header, Order)>, ReadError> {
    let mut lines = text.lines();
    let Some(json) = lines.next().and_then(|line| line.strip_prefix(HEADER)) else {
        return Ok(None);
    };
    let header = jsonl::header(json.as_bytes(), &mut Strings::default());
    let header = header.map_err(|error| ReadError {
        place: Place {
            line: 1,
            column: ordinal(HEADER.len() + error.at),
        },
        problem: error.problem,
    })?;
    let ties = lines
        .next()
        .is_some_and(|line| line.trim_end() == EQUAL_TIMES);
    Ok(Some((
        header,
        if ties { Order::Time } else { Order::Lines },
    )))
}

/// Passes over a tag if a vector or a list follows it, as in `#jepsen.history.DenseHistory [...]`.
fn skip_container_tag(syntax: &mut EdnSyntax<'_>) -> Parsed<bool> {
    let start = syntax.at;
    if matches!(syntax.rest().as_bytes().get(1), Some(b'{' | b'"' | b'#')) {
        return Ok(false);
    }
    syntax.tag()?;
    let is_container = matches!(syntax.next()?, Some(b'[' | b'('));
    if !is_container {
        syntax.at = start;
    }
    Ok(is_container)
}

/// The maps of a text, read up to `at`.
struct Maps<'a, 'w> {
    text: &'a mut Window<'w>,
    at: usize,
    keys: EdnVocabulary,
    scanners: Vec<EdnScanner>,
}

impl<'a, 'w> Maps<'a, 'w> {
    /// Starts at the beginning of `text`. Fails if the user has named a part that EDN events lack.
    fn new(text: &'a mut Window<'w>, interpreter: &Interpreter<'_>) -> Result<Self, ReadError> {
        let keys = EdnVocabulary::new(&interpreter.ledger).map_err(|part| {
            let why = format!("events of EDN have no field for the part {:?}", part.name());
            ReadError::of_file(ReadProblem::CannotObey(why.into()))
        })?;
        let is_native_format = interpreter.shape == RecordShape::Unambiguous;
        let scanners = relay::scanners(interpreter.threads(), || EdnScanner {
            keys: keys.fresh(),
            is_native_format,
            events: Vec::new(),
            pairs: KeyedValueHint::Possible,
        });
        Ok(Maps {
            text,
            at: 0,
            keys,
            scanners,
        })
    }

    /// Reads all the maps, which may stand bare, or in a vector or a list that may have a tag.
    fn read_all(&mut self, interpreter: &mut Interpreter<'_>) -> Result<(), ReadError> {
        while let Some(byte) = self.next()? {
            match byte {
                b'#' => {
                    let was_container_tag = self.parse(|syntax, _| skip_container_tag(syntax))?;
                    if !was_container_tag {
                        self.event(interpreter)?;
                    }
                }
                b'[' => self.container(b']', "a vector", interpreter)?,
                b'(' => self.container(b')', "a list", interpreter)?,
                _ => self.event(interpreter)?,
            }
        }
        Ok(())
    }

    fn parse<T>(
        &mut self,
        parse: impl FnOnce(&mut EdnSyntax<'_>, &mut EdnVocabulary) -> Parsed<T>,
    ) -> Result<T, ReadError> {
        let mut syntax = EdnSyntax::new(self.text.text());
        syntax.at = self.at;
        let parsed = parse(&mut syntax, &mut self.keys);
        self.at = syntax.at;
        parsed.map_err(|SyntaxError { at, problem }| {
            let place = self.text.place(at);
            ReadError { place, problem }
        })
    }

    /// The first byte of the next form.
    fn next(&mut self) -> Result<Option<u8>, ReadError> {
        self.at = self.text.advance(self.at)?;
        let next = self.parse(|syntax, _| syntax.next())?;
        self.text.check_not_cut_off(self.at).map(|()| next)
    }

    fn container(
        &mut self,
        close: u8,
        what: &'static str,
        interpreter: &mut Interpreter<'_>,
    ) -> Result<(), ReadError> {
        let place = self.text.place(self.at);
        self.at += 1;
        loop {
            match self.next()? {
                None => {
                    let problem = ReadProblem::Unclosed(what);
                    return Err(ReadError { place, problem });
                }
                Some(byte) if byte == close => {
                    self.at += 1;
                    return Ok(());
                }
                Some(_) => self.event(interpreter)?,
            }
        }
    }

    /// Reads the event at `at`. In a long file, also reads the following ones, in parallel chunks.
    fn event(&mut self, interpreter: &mut Interpreter<'_>) -> Result<(), ReadError> {
        let start = self.at;
        let size = interpreter.block_bytes();
        // Scanners do not report which of the keys that the user named they have met.
        if self.text.has_parts(start, size) && self.keys.missing().is_none() {
            self.scanners.iter_mut().for_each(EdnScanner::clear);

            self.at = self.text.read_in_parallel(
                start,
                size,
                RecordStart::FirstKey,
                &mut self.scanners,
                |scanner| {
                    interpreter.note_keyed_value_hint(scanner.pairs);
                    let taken = scanner
                        .events
                        .iter_mut()
                        .try_for_each(|slot| interpreter.take_event(slot, None));
                    scanner.clear();
                    taken
                },
            )?;
            if self.at > start {
                return Ok(());
            }
        }

        self.read_single_event(start, interpreter)
    }

    /// Reads the one event at `start` on the calling thread.
    fn read_single_event(
        &mut self,
        start: usize,
        interpreter: &mut Interpreter<'_>,
    ) -> Result<(), ReadError> {
        let mut placed = None;
        let is_native_format = interpreter.shape == RecordShape::Unambiguous;
        let read = parse_event_map(
            self.text,
            start,
            &mut self.keys,
            is_native_format,
            &mut placed,
        );
        let (end, pairs) = read.map_err(|SyntaxError { at, problem }| {
            let place = self.text.place(at);
            ReadError { place, problem }
        })?;
        self.at = end;
        interpreter.note_keyed_value_hint(pairs);
        interpreter.take_event(&mut placed, None)
    }
}

/// Parses the events in one part of a file, on one thread.
struct EdnScanner {
    keys: EdnVocabulary,
    is_native_format: bool,
    events: Vec<Option<LocatedEvent>>,
    pairs: KeyedValueHint,
}

impl EdnScanner {
    fn clear(&mut self) {
        self.events.clear();
        self.pairs = KeyedValueHint::Possible;
    }
}

impl PartScanner for EdnScanner {
    fn record(&mut self, text: &mut Window<'_>, at: usize) -> Option<usize> {
        let slot = self.events.push_mut(None);
        let read = parse_event_map(text, at, &mut self.keys, self.is_native_format, slot).ok();
        let read = read.and_then(|(end, pairs)| Some((next_map(text.text(), end)?, pairs)));
        let Some((next, pairs)) = read else {
            self.events.pop();
            return None;
        };
        self.pairs = self.pairs.max(pairs);
        Some(next)
    }
}

/// Where the next form starts, unless it is a container or the end of one.
fn next_map(text: &str, at: usize) -> Option<usize> {
    let mut syntax = EdnSyntax::new(text);
    syntax.at = at;
    match syntax.next().ok()?? {
        b'{' => Some(syntax.at),
        b'#' => (!skip_container_tag(&mut syntax).ok()?).then_some(syntax.at),
        _ => None,
    }
}

/// Parses the EDN map at `start` as an event. It goes into `slot`, since an event is too large to
/// be moved often. Returns where the map ends, and its evidence on whether the file's values are
/// `[key value]` pairs. `is_native_format` says that Testimony wrote the file.
fn parse_event_map(
    text: &mut Window<'_>,
    start: usize,
    keys: &mut EdnVocabulary,
    is_native_format: bool,
    slot: &mut Option<LocatedEvent>,
) -> Parsed<(usize, KeyedValueHint)> {
    let place = text.place(start);
    let output = slot.insert(placeholder_event(place));

    // Try the fast parser first, because most events fit it. It knows only the standard keys.
    if keys.are_standard()
        && let Some(length) = plain::event(&text.text()[start..], &mut keys.strings, output)
    {
        if is_native_format {
            // The fast parser accepts neither `:swapped` nor `:error`.
            let has_swapped_key = false;
            let is_cas_mismatch = false;
            set_cas_outcome(&mut output.event, has_swapped_key, is_cas_mismatch);
        }
        return Ok((start + length, KeyedValueHint::Possible));
    }

    parse_general_event_map(text, start, place, keys, is_native_format, output)
}

/// An event at `place`, for a parser to overwrite.
#[inline]
fn placeholder_event(place: Place) -> LocatedEvent {
    LocatedEvent {
        event: Event::new(Process::Client(0), Kind::Info, Function::Read),
        line: place.line,
        columns: Columns {
            event: place.column,
            ..Columns::default()
        },
        is_indexed: false,
    }
}

/// The slow path of [`parse_event_map`], which accepts all of EDN's syntax.
fn parse_general_event_map(
    text: &Window<'_>,
    start: usize,
    place: Place,
    keys: &mut EdnVocabulary,
    is_native_format: bool,
    output: &mut LocatedEvent,
) -> Parsed<(usize, KeyedValueHint)> {
    let mut syntax = EdnSyntax::new(text.text());
    syntax.at = start;
    let draft = events::event(&mut syntax, keys)?;
    let end = syntax.at;
    let pair_hint = pair_hint_for_file(&draft);

    output.columns = offsets_to_columns(draft.offsets, place, text.columns(place, start, end));
    output.event = draft.event;
    output.is_indexed = draft.indexed;
    if is_native_format {
        set_cas_outcome(
            &mut output.event,
            draft.has_swapped_key,
            draft.is_cas_mismatch,
        );
    }
    Ok((end, pair_hint))
}

/// What an event shows about whether the file's values are `[key value]` pairs. The value of a
/// completion counts only if it is tagged as one.
fn pair_hint_for_file(draft: &ParsedEvent) -> KeyedValueHint {
    if draft.key_value_hint == KeyedValueHint::Tagged || draft.event.is_call() {
        draft.key_value_hint
    } else {
        KeyedValueHint::Possible
    }
}

/// Converts the byte offsets of an event's parts to columns. In both, 0 marks an absent part.
fn offsets_to_columns(
    offsets: Offsets,
    event_start: Place,
    column_at: impl Fn(usize) -> u32,
) -> Columns {
    let column = |offset| if offset == 0 { 0 } else { column_at(offset) };
    Columns {
        event: event_start.column,
        process: column(offsets.process),
        f: column(offsets.f),
        key: column(offsets.key),
        value: column(offsets.value),
        result: column(offsets.result),
    }
}

/// Sets `swapped` on the completion of a compare-and-set in our own EDN.
fn set_cas_outcome(event: &mut Event, has_swapped_key: bool, is_cas_mismatch: bool) {
    if event.f != Function::Cas || !event.is_of_client() {
        return;
    }
    match event.kind {
        Kind::Ok if !has_swapped_key => event.swapped = Some(true),
        Kind::Fail if is_cas_mismatch => {
            refuse(event);
            event.error = match event.error.take() {
                // Keep the real error of `[:no-match error]`.
                Some(Value::List(parts)) => parts.get(1).cloned(),
                _ => None,
            };
        }
        _ => {}
    }
}

/// Reads all the forms of a text.
pub(crate) fn forms(text: &str) -> Parsed<Vec<Form<'_>>> {
    let mut syntax = EdnSyntax::new(text);
    let mut forms = Vec::new();
    while syntax.next()?.is_some() {
        forms.push(syntax.form()?);
    }
    Ok(forms)
}

/// The event of a line that has nothing else, and whether it has an index of its own.
pub(crate) fn event_of_line(line: &[u8]) -> Option<(Event, bool)> {
    let mut syntax = EdnSyntax::new(str::from_utf8(line).ok()?);
    let draft = events::event(&mut syntax, &mut EdnVocabulary::default()).ok()?;
    let is_alone = syntax.next().ok()?.is_none();
    // A time below zero means something only beside the other times of its file.
    let is_whole = is_alone && draft.event.time.is_none_or(|time| time.cast_signed() >= 0);
    is_whole.then_some((draft.event, draft.indexed))
}

/// The first map of a text as JSON, unless it is an event that a history may begin with: a call,
/// a transaction or an action of the nemesis.
pub(crate) fn first_operation(text: &str) -> Option<String> {
    let mut syntax = EdnSyntax::new(text);
    syntax.at = text.find('{')?;
    let map = syntax.form().ok()?.value().ok()?;
    let Value::Map(entries) = &map else {
        return None;
    };
    let plain = entries
        .iter()
        .map(|(key, value)| (key.trim_start_matches(':').into(), value.clone()));
    let begins =
        |value: &Value| is_transaction(value) || matches!(&*word_of(value), "invoke" | "nemesis");
    (!entries.iter().any(|(_, value)| begins(value)))
        .then(|| Value::Map(plain.collect()).to_string())
}
