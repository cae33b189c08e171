//! The two formats of Porcupine's test data.
//!
//! Logs of Jepsen's etcd test: lines such as `INFO  jepsen.util - 3 :invoke :cas [0 1]`. There a
//! failed `cas` did not match, a failed read timed out, and `:info` is unknown. And EDN, one map a
//! line, of a map from keys to strings in which each key starts as the empty string.

use testimony_core::{
    Columns, Event, Function, Header, Kind, Model, Occurrences, Order, Place, ReadError,
    ReadProblem, Recording, Value, Warning, excerpt, ordinal,
};

use crate::parse::edn::{self, Form, FormKind, SyntaxError};
use crate::reading::options::ReadOptions;
use crate::reading::outcomes;
use crate::reading::recording_builder::RecordingBuilder;

/// Parses a log of operations on a compare-and-set register, with lines such as
/// `INFO  jepsen.util - 3 :invoke :write 2`. Other lines are skipped with a warning. O(n).
pub(crate) fn read_log(text: &str, options: &ReadOptions) -> Result<Recording, ReadError> {
    let header = Header {
        model: Some(Model::CasRegister),
        ..Header::default()
    };
    let mut builder = RecordingBuilder::new(header, Order::Lines, options.sort_by_time);
    let mut skipped_lines = Occurrences::default();
    let mut has_events = false;

    for (line_number, line) in (1..).zip(text.lines()) {
        if line.trim().is_empty() {
            continue;
        }
        match event_line(line) {
            Ok(Some((event, columns))) => {
                add_event(&mut builder, event, line_number, columns)?;
                has_events = true;
            }
            Ok(None) => skipped_lines.note(line_number),
            Err(error) => return Err(error_on_line(error, line_number)),
        }
    }

    if !has_events {
        return Err(no_event(text));
    }
    warn_of_skipped_lines(&mut builder, skipped_lines);
    builder.finish()
}

/// Adds a logged event to the recording. Such an event has neither an index nor a time.
fn add_event(
    builder: &mut RecordingBuilder,
    event: Event,
    line: u32,
    columns: Columns,
) -> Result<(), ReadError> {
    let is_indexed = false;
    let start = Place {
        line,
        column: columns.event,
    };
    builder.push(event, is_indexed, line, columns, start)
}

/// Adds the line number to a syntax error.
fn error_on_line(error: SyntaxError, line: u32) -> ReadError {
    let column = ordinal(error.at);
    ReadError {
        place: Place { line, column },
        problem: error.problem,
    }
}

/// Adds a warning if any lines were skipped.
fn warn_of_skipped_lines(builder: &mut RecordingBuilder, skipped: Occurrences) {
    let Occurrences { line, times } = skipped;
    if times > 0 {
        builder.warn(Warning::LinesSkipped { line, times });
    }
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

/// Builds an event from the EDN values of a log line, such as `3 :ok :cas [0 1]`, which begin at
/// the byte offset `start`. Also returns their column numbers, for error messages.
fn from_forms(
    forms: Vec<Form<'_>>,
    kind: Kind,
    start: usize,
) -> Result<(Event, Columns), SyntaxError> {
    let mut fields = forms.into_iter();
    let process = required(fields.next(), "process")?;
    // Skip the type, because the caller has already parsed it as `kind`.
    required(fields.next(), "type")?;
    let function = required(fields.next(), "f")?;
    let value = required(fields.next(), "value")?;
    let optional_error = fields.next();

    let columns = Columns {
        event: ordinal(start),
        process: ordinal(start + process.at),
        f: ordinal(start + function.at),
        value: ordinal(start + value.at),
        ..Columns::default()
    };

    let mut event = Event::new(
        edn::parse_process(process)?,
        kind,
        edn::parse_function(function)?,
    );
    // An operation that timed out logs an error keyword in place of its value.
    set_value_or_timeout(&mut event, value)?;
    if let Some(error) = optional_error {
        event.error = Some(edn::error_value(error)?);
    }
    set_compare_and_set_outcome(&mut event);
    Ok((event, columns))
}

/// Sets an event's value. An operation that timed out has a keyword instead, which is its error.
fn set_value_or_timeout(event: &mut Event, form: Form<'_>) -> Result<(), SyntaxError> {
    if event.kind == Kind::Info
        && let FormKind::Keyword(error) = &form.what
    {
        event.error = Some(Value::str(error));
    } else {
        event.value = Some(form.value()?);
    }
    Ok(())
}

/// Records whether a compare-and-set swapped. In these logs, one that failed did not match.
fn set_compare_and_set_outcome(event: &mut Event) {
    if event.f == Function::Cas && event.is_of_client() {
        match event.kind {
            Kind::Ok => event.swapped = Some(true),
            Kind::Fail => outcomes::refuse(event),
            Kind::Invoke | Kind::Info => {}
        }
    }
}

fn required<'a>(form: Option<Form<'a>>, key: &'static str) -> Result<Form<'a>, SyntaxError> {
    form.ok_or(SyntaxError {
        at: 0,
        problem: ReadProblem::MissingKey(key),
    })
}
