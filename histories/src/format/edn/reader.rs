//! A whole file of EDN: maps, bare or in a vector or list.

use super::events::{self, Draft, Keys};
use super::plain;
use super::syntax::{Form, Parsed, Syntax, SyntaxError};
use super::{EQUAL_TIMES, HEADER};
use crate::conventions::{Pairs, Raw, Shape};
use crate::events::event::{Event, Kind};
use crate::events::place::{Place, ordinal};
use crate::events::recording::{Columns, Header, Order};
use crate::format::jsonl;
use crate::models::function::Function;
use crate::packed::Placed;
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::options::{Keyed, ReadOptions};
use crate::reading::outcomes::refuse;
use crate::reading::strings::Strings;
use crate::reading::window::Window;
use crate::value::Value;

/// Reads a history. O(n) in its length.
pub(crate) fn read(
    text: &mut Window<'_>,
    options: &ReadOptions,
    raw: &mut Raw<'_>,
) -> Result<(), ReadError> {
    if text.text().trim_start().is_empty() {
        return Err(ReadError::of_file(ReadProblem::Empty));
    }
    if let Some((header, order)) = own_header(text.text())? {
        (raw.header, raw.order) = (header, order);
        if options.keyed != Keyed::Yes {
            raw.shape = Shape::Settled;
        }
    }
    let keys = Keys::of(&raw.ledger.told).map_err(|part| {
        let why = format!("events of EDN have no field for the part {:?}", part.name());
        ReadError::of_file(ReadProblem::CannotObey(why.into()))
    })?;
    let mut maps = Maps { text, at: 0, keys };
    while let Some(byte) = maps.next()? {
        match byte {
            b'#' if maps.parse(|syntax, _| passes_tag_of_container(syntax))? => {}
            b'[' => maps.container(b']', "a vector", raw)?,
            b'(' => maps.container(b')', "a list", raw)?,
            _ => maps.event(raw)?,
        }
    }
    match maps.keys.missing() {
        Some(name) => Err(ReadError::of_file(ReadProblem::MissingColumn(name.into()))),
        None => Ok(()),
    }
}

/// The header that our own EDN keeps in a comment, and what order its events have.
pub(crate) fn own_header(text: &str) -> Result<Option<(Header, Order)>, ReadError> {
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
fn passes_tag_of_container(syntax: &mut Syntax<'_>) -> Parsed<bool> {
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
    keys: Keys,
}

impl Maps<'_, '_> {
    fn parse<T>(
        &mut self,
        parse: impl FnOnce(&mut Syntax<'_>, &mut Keys) -> Parsed<T>,
    ) -> Result<T, ReadError> {
        let mut syntax = Syntax::new(self.text.text());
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
        self.text.confirm(self.at).map(|()| next)
    }

    fn container(
        &mut self,
        close: u8,
        what: &'static str,
        raw: &mut Raw<'_>,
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
                Some(_) => self.event(raw)?,
            }
        }
    }

    fn event(&mut self, raw: &mut Raw<'_>) -> Result<(), ReadError> {
        let are_usual = self.keys.are_usual();
        let read_plain = || plain::event(self.text.text(), self.at, &mut self.keys.strings);
        let draft = match are_usual.then(read_plain).flatten() {
            Some((draft, end)) => {
                self.at = end;
                draft
            }
            None => self.parse(events::event)?,
        };
        let at = draft.offsets;
        let place = self.text.place(at.event);
        let column = self.text.columns(place, at.event, self.at);
        let column = |offset| if offset == 0 { 0 } else { column(offset) };
        if draft.pairs == Pairs::Tagged || draft.event.is_call() {
            raw.note_pairs(draft.pairs);
        }
        let placed = Placed {
            line: place.line,
            columns: Columns {
                event: place.column,
                process: column(at.process),
                f: column(at.f),
                key: column(at.key),
                value: column(at.value),
                result: column(at.result),
            },
            is_indexed: draft.indexed,
            event: match raw.shape {
                Shape::Settled => settled(draft),
                _ => draft.event,
            },
        };
        raw.event(placed, None)
    }
}

/// The event that a draft of our own EDN means.
fn settled(draft: Draft) -> Event {
    let Draft {
        mut event,
        told_swapped,
        no_match,
        ..
    } = draft;
    if event.f == Function::Cas && event.is_of_client() {
        match event.kind {
            Kind::Ok if !told_swapped => event.swapped = Some(true),
            Kind::Fail if no_match => {
                refuse(&mut event);
                event.error = match event.error.take() {
                    // `[:no-match error]` has an error all the same.
                    Some(Value::List(parts)) => parts.get(1).cloned(),
                    _ => None,
                };
            }
            _ => {}
        }
    }
    event
}

/// Reads all the forms of a text.
pub(crate) fn forms(text: &str) -> Parsed<Vec<Form<'_>>> {
    let mut syntax = Syntax::new(text);
    let mut forms = Vec::new();
    while syntax.next()?.is_some() {
        forms.push(syntax.form()?);
    }
    Ok(forms)
}

/// The event of a line that has nothing else, and whether it has an index of its own.
pub(crate) fn event_of_line(line: &[u8]) -> Option<(Event, bool)> {
    let mut syntax = Syntax::new(str::from_utf8(line).ok()?);
    let draft = events::event(&mut syntax, &mut Keys::default()).ok()?;
    let is_alone = syntax.next().ok()?.is_none();
    is_alone.then_some((draft.event, draft.indexed))
}
