//! A whole file of EDN: maps, bare or in a vector or list.

use super::events::{self, Draft, Offsets};
use super::syntax::{Form, Parsed, Syntax, SyntaxError};
use super::{EQUAL_TIMES, HEADER};
use crate::conventions::{Pairs, Raw};
use crate::events::event::{Event, Kind};
use crate::events::place::{Place, ordinal};
use crate::events::recording::{Columns, Header, Order};
use crate::format::jsonl;
use crate::models::function::Function;
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::gather::Gather;
use crate::reading::mismatch::refuse;
use crate::reading::options::{Keyed, ReadOptions};
use crate::reading::strings::Strings;
use crate::value::Value;

/// Reads a history. O(n) in its length.
pub(crate) fn read(bytes: &[u8], options: &ReadOptions) -> Result<Raw, ReadError> {
    let text = std::str::from_utf8(bytes).map_err(|error| ReadError {
        place: Place::of(bytes, error.valid_up_to()),
        problem: ReadProblem::NotUtf8,
    })?;
    let placed = |error: SyntaxError| ReadError {
        place: Place::of(bytes, error.at),
        problem: error.problem,
    };
    let start = if text.starts_with('\u{feff}') {
        '\u{feff}'.len_utf8()
    } else {
        0
    };
    let own = own_header(&text[start..])?;
    if text[start..].trim().is_empty() {
        return Err(ReadError {
            place: Place { line: 1, column: 1 },
            problem: ReadProblem::Empty,
        });
    }
    let drafts = drafts(text, start).map_err(placed)?;
    let is_settled = own.is_some() && options.keyed != Keyed::Yes;
    let pairs = pairs(&drafts);
    let (header, order) = own.unwrap_or((Header::default(), Order::Lines));
    let mut gather = Gather::new(header, order, options.sort_by_time);
    gather.reserve(drafts.len());
    let mut places = Places::of(bytes);
    for draft in drafts {
        let (line, columns) = places.columns(draft.offsets);
        let time = Place {
            line,
            column: columns.event,
        };
        let indexed = draft.indexed;
        let event = if is_settled {
            settled(draft)
        } else {
            draft.event
        };
        gather.push(event, indexed, line, columns, time)?;
    }
    Ok(Raw {
        recording: gather.finish()?,
        is_settled,
        pairs,
    })
}

/// What the values of calls say of all of them.
fn pairs(drafts: &[Draft]) -> Pairs {
    let is_call = |draft: &&Draft| {
        let event = &draft.event;
        event.is_call()
    };
    let has = |pairs| drafts.iter().any(|draft| draft.pairs == pairs);
    let has_set = drafts
        .iter()
        .filter(is_call)
        .any(|draft| draft.pairs == Pairs::None);
    match (has(Pairs::Tagged), has_set) {
        (true, _) => Pairs::Tagged,
        (false, true) => Pairs::None,
        (false, false) => Pairs::Possible,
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

/// The events of a file, in order.
fn drafts(text: &str, start: usize) -> Parsed<Vec<Draft>> {
    let mut syntax = Syntax::new(text);
    syntax.at = start;
    let mut drafts = Vec::new();
    while let Some(byte) = syntax.next()? {
        let opening = syntax.at;
        if byte == b'#' && is_tagged_container(text, opening)? {
            syntax.tag()?;
            continue;
        }
        match byte {
            b'[' => container(&mut syntax, b']', "a vector", &mut drafts)?,
            b'(' => container(&mut syntax, b')', "a list", &mut drafts)?,
            _ => drafts.push(events::event(syntax.form()?)?),
        }
    }
    Ok(drafts)
}

/// Whether a tag is followed by a vector or a list, such as `#jepsen.history.DenseHistory [...]`.
fn is_tagged_container(text: &str, at: usize) -> Parsed<bool> {
    if matches!(text.as_bytes().get(at + 1), Some(b'{' | b'"' | b'#')) {
        return Ok(false);
    }
    let mut ahead = Syntax::new(text);
    ahead.at = at;
    ahead.tag()?;
    Ok(matches!(ahead.next()?, Some(b'[' | b'(')))
}

fn container(
    syntax: &mut Syntax<'_>,
    close: u8,
    what: &'static str,
    drafts: &mut Vec<Draft>,
) -> Parsed<()> {
    let start = syntax.at;
    syntax.at += 1;
    loop {
        match syntax.next()? {
            None => {
                return Err(SyntaxError {
                    at: start,
                    problem: ReadProblem::Unclosed(what),
                });
            }
            Some(byte) if byte == close => {
                syntax.at += 1;
                return Ok(());
            }
            Some(_) => drafts.push(events::event(syntax.form()?)?),
        }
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

/// The places of offsets that grow, each byte looked at once.
struct Places<'a> {
    text: &'a [u8],
    line: u32,
    /// Where the line starts, and where it ends.
    start: usize,
    end: usize,
}

impl<'a> Places<'a> {
    fn of(text: &'a [u8]) -> Self {
        Places {
            text,
            line: 1,
            start: 0,
            end: line_end(text, 0),
        }
    }

    fn columns(&mut self, offsets: Offsets) -> (u32, Columns) {
        while self.end < offsets.event {
            self.line = self.line.saturating_add(1);
            self.start = self.end + 1;
            self.end = line_end(self.text, self.start);
        }
        // A part on a later line has no column on this one.
        let column = |offset: usize| match offset {
            0 => 0,
            offset if offset < self.end => ordinal(offset - self.start),
            _ => 0,
        };
        let columns = Columns {
            event: ordinal(offsets.event - self.start),
            process: column(offsets.process),
            f: column(offsets.f),
            key: column(offsets.key),
            value: column(offsets.value),
            result: column(offsets.result),
        };
        (self.line, columns)
    }
}

fn line_end(text: &[u8], start: usize) -> usize {
    let rest = &text[start..];
    start + memchr::memchr(b'\n', rest).unwrap_or(rest.len())
}

/// Reads all the forms of a text.
pub(crate) fn forms(text: &str) -> Parsed<Vec<Form>> {
    let mut syntax = Syntax::new(text);
    let mut forms = Vec::new();
    while syntax.next()?.is_some() {
        forms.push(syntax.form()?);
    }
    Ok(forms)
}

/// The event of a line that has nothing else, and whether it has an index of its own.
pub(crate) fn event_of_line(line: &[u8]) -> Option<(Event, bool)> {
    let [form] = forms(str::from_utf8(line).ok()?).ok()?.try_into().ok()?;
    let draft = events::event(form).ok()?;
    Some((draft.event, draft.indexed))
}
