//! The two formats of Porcupine's test data.
//!
//! Logs of Jepsen's etcd test: lines such as `INFO  jepsen.util - 3 :invoke :cas [0 1]`. There a
//! failed `cas` did not match, a failed read timed out, and `:info` is unknown. And EDN, one map a
//! line, of a map from keys to strings in which each key starts as the empty string.

use testimony_core::place::{Occurrences, excerpt, ordinal};
use testimony_core::{
    Columns, Event, Function, Header, Kind, Model, Order, Place, ReadError, ReadProblem, Recording,
    Value, Warning,
};

use crate::parse::edn::{self, Form, FormKind, SyntaxError};
use crate::reading::gather::Gather;
use crate::reading::options::ReadOptions;
use crate::reading::outcomes;

/// Reads a log. O(n) in its length.
pub(crate) fn read_log(bytes: &[u8], options: &ReadOptions) -> Result<Recording, ReadError> {
    let text = std::str::from_utf8(bytes).map_err(|error| ReadError {
        place: Place::of(bytes, error.valid_up_to()),
        problem: ReadProblem::NotUtf8,
    })?;

    let header = Header {
        model: Some(Model::CasRegister),
        ..Header::default()
    };
    let mut gather = Gather::new(header, Order::Lines, options.sort_by_time);
    let mut skipped = Occurrences::default();
    let mut events = 0;
    for (number, line) in (1..).zip(text.lines()) {
        if line.trim().is_empty() {
            continue;
        }

        let parsed = event_line(line).map_err(|error| ReadError {
            place: Place {
                line: number,
                column: ordinal(error.at),
            },
            problem: error.problem,
        })?;
        let Some((event, columns)) = parsed else {
            skipped.note(number);
            continue;
        };

        events += 1;
        let time = Place {
            line: number,
            column: columns.event,
        };
        gather.push(event, false, number, columns, time)?;
    }

    if events == 0 {
        return Err(no_event(text));
    }
    let Occurrences { line, times } = skipped;
    if times > 0 {
        gather.warn(Warning::LinesSkipped { line, times });
    }
    gather.finish()
}

/// Whether a logged event may be one of Porcupine's test data. Jepsen logged other workloads in the
/// same layout.
pub(super) fn has_event(line: &str) -> bool {
    let Some(start) = event_start(line) else {
        return false;
    };
    let mut words = line[start..].split_whitespace();
    let process = words.next().unwrap_or("");
    let is_of_register = matches!(words.nth(1), None | Some(":read" | ":write" | ":cas"));
    process == ":nemesis" || (process.parse::<u64>().is_ok() && is_of_register)
}

/// Whether an event is the call of a read with `[key nil]`.
pub(crate) fn asks_for_key(event: &Event) -> bool {
    let is_pair =
        matches!(&event.value, Some(Value::List(pair)) if matches!(pair[..], [_, Value::Null]));
    is_pair && event.is_call() && event.f == Function::Read
}

fn no_event(text: &str) -> ReadError {
    let place = Place { line: 1, column: 1 };
    let expected = "an event such as INFO  jepsen.util - 3 :invoke :write 2";
    let problem = match text.lines().next() {
        None => ReadProblem::Empty,
        Some(line) => ReadProblem::Expected {
            expected,
            found: excerpt(line),
        },
    };
    ReadError { place, problem }
}

/// The event of a line, if the line has the look of one.
fn event_line(line: &str) -> Result<Option<(Event, Columns)>, SyntaxError> {
    let Some(start) = event_start(line) else {
        return Ok(None);
    };
    let rest = &line[start..];
    let mut words = rest.split_whitespace();
    let process = words.next().unwrap_or("");
    let kind = words.next().unwrap_or("");
    let Some(kind) = kind.strip_prefix(':').and_then(Kind::from_name) else {
        return Ok(None);
    };
    if !process.starts_with(|first: char| first.is_ascii_digit() || first == ':') {
        return Ok(None);
    }
    let forms = edn::forms(rest).map_err(|error| shifted(error, start))?;
    from_forms(forms, kind, start)
        .map(Some)
        .map_err(|error| shifted(error, start))
}

fn shifted(error: SyntaxError, by: usize) -> SyntaxError {
    SyntaxError {
        at: error.at + by,
        ..error
    }
}

/// Where the event starts in a line such as `INFO  jepsen.util - 3 :ok :read 1`.
fn event_start(line: &str) -> Option<usize> {
    let rest = line.trim_start();
    let rest = rest
        .trim_start_matches(|next: char| next.is_ascii_uppercase())
        .trim_start();
    let rest = rest
        .strip_prefix("jepsen.util")?
        .trim_start()
        .strip_prefix('-')?
        .trim_start();
    Some(line.len() - rest.len())
}

/// Makes an event from a line's forms: process, kind, function, value, and perhaps an error.
fn from_forms(
    forms: Vec<Form<'_>>,
    kind: Kind,
    start: usize,
) -> Result<(Event, Columns), SyntaxError> {
    let mut forms = forms.into_iter();
    let process = required(forms.next(), "process")?;
    required(forms.next(), "type")?;
    let f = required(forms.next(), "f")?;
    let value = required(forms.next(), "value")?;
    let columns = Columns {
        event: ordinal(start),
        process: ordinal(start + process.at),
        f: ordinal(start + f.at),
        value: ordinal(start + value.at),
        ..Columns::default()
    };

    let mut event = Event::new(edn::process(process)?, kind, edn::function(f)?);
    // An operation that timed out has a keyword here.
    if kind == Kind::Info
        && let FormKind::Keyword(error) = &value.what
    {
        event.error = Some(Value::str(error));
    } else {
        event.value = Some(value.value()?);
    }
    if let Some(error) = forms.next() {
        event.error = Some(edn::error_value(error)?);
    }

    // In these logs, a compare-and-set that failed did not match.
    if event.f == Function::Cas && event.is_of_client() {
        match kind {
            Kind::Ok => event.swapped = Some(true),
            Kind::Fail => outcomes::refuse(&mut event),
            Kind::Invoke | Kind::Info => {}
        }
    }
    Ok((event, columns))
}

fn required<'a>(form: Option<Form<'a>>, key: &'static str) -> Result<Form<'a>, SyntaxError> {
    form.ok_or(SyntaxError {
        at: 0,
        problem: ReadProblem::MissingKey(key),
    })
}
