//! Reads the text that Jepsen writes beside `history.edn`: `history.txt`, and events in
//! `jepsen.log`.
//!
//! An event is a line of words with tabs between them: process, type, function, value, and perhaps
//! an error, which may be free text. The order of lines alone counts.

use testimony_core::{
    Columns, Event, Kind, Place, ReadError, ReadProblem, Value, Warning, excerpt, ordinal,
};

use crate::decode::lines::{TextLine, lines};
use crate::interpret::Interpreter;
use crate::interpret::packed::LocatedEvent;
use crate::parse::detection::is_comment;
use crate::parse::edn::{self, Form, SyntaxError};

/// Whether a line of a text may be an event of `history.txt`.
pub(crate) fn is_event(line: &str) -> bool {
    JepsenLine::split(line, 0).is_some()
}

/// Whether a text begins as `jepsen.log` does.
pub(crate) fn is_log(text: &str) -> bool {
    let mut lines = text.lines().filter(|line| !line.trim().is_empty());
    let dated = |line: &str| line.starts_with("INFO [") || line.starts_with(char::is_numeric);
    lines
        .next()
        .is_some_and(|line| dated(line) && line.contains("jepsen"))
}

/// Parses Jepsen's `history.txt`, which has one event on each line, and hands the events to
/// `interpreter`. O(n) in its length.
pub(crate) fn read_text(text: &str, interpreter: &mut Interpreter<'_>) -> Result<(), ReadError> {
    let expected = "an event such as 0 :invoke :write 1, with tabs between its parts";
    let mut events = JepsenEvents {
        interpreter,
        count: 0,
    };
    let mut follows_error_message = false;

    for TextLine {
        number,
        line,
        has_newline,
    } in lines(text)
    {
        if is_comment(line) {
            events.interpreter.ledger.count_comment(number);
        } else if let Some(words) = JepsenLine::split(line, 0) {
            follows_error_message = words.ends_in_free_text();
            events.take(words, number, has_newline)?;
        } else if follows_error_message && !begins_as_event(line) {
            // Skip the rest of the message, since Jepsen writes exceptions with their line breaks.
        } else if has_newline {
            return Err(unexpected(expected, number, line));
        } else {
            events.warn_of_truncated_line(number);
        }
    }

    events.finish(text, expected)
}

/// Whether a line begins with a process and a keyword, as a damaged event does.
fn begins_as_event(line: &str) -> bool {
    let mut words = line.split_whitespace();
    let is_process = |word: &str| word == ":nemesis" || word.parse::<i128>().is_ok();
    words.next().is_some_and(is_process) && words.next().is_some_and(|word| word.starts_with(':'))
}

/// Copies the answers of polls from a run's `history.txt` into its `history.edn`, where Maelstrom's
/// final polls lack them. Returns `None` if none is missing, or if the two files differ in their
/// polls. Every event keeps its line. O(n).
pub fn with_polled_messages(history: &str, text: &str) -> Option<String> {
    const UNANSWERED: &str = "[[:poll]]";
    let events = text
        .lines()
        .filter(|line| line.contains(":poll"))
        .filter_map(|line| JepsenLine::split(line, 0));
    let mut polls = events.filter(|event| event.kind == Kind::Ok && event.f.text == ":poll");
    let mut whole = String::with_capacity(history.len());
    for line in history.split_inclusive('\n') {
        let event = if line.contains(":poll") {
            edn::event_of_line(line.as_bytes())
        } else {
            None
        };
        match event {
            Some((event, _)) if event.kind == Kind::Ok && event.f.name() == "poll" => {
                let poll = polls.next()?;
                let process = edn::parse_process(poll.process.form().ok()?).ok()?;
                if process != event.process || poll.value.form().is_err() {
                    return None;
                }
                whole += &line.replacen(UNANSWERED, poll.value.text.trim(), 1);
            }
            _ => whole += line,
        }
    }
    (polls.next().is_none() && whole != history).then_some(whole)
}

/// Reads the events of `jepsen.log`; its other lines say nothing that is judged. O(n) in its
/// length.
pub(crate) fn read_log(text: &str, interpreter: &mut Interpreter<'_>) -> Result<(), ReadError> {
    let mut events = JepsenEvents {
        interpreter,
        count: 0,
    };
    for TextLine {
        number,
        line,
        has_newline,
    } in lines(text)
    {
        if let Some(words) = logged(line).and_then(|start| JepsenLine::split(&line[start..], start))
        {
            events.take(words, number, has_newline)?;
        }
    }
    events.interpreter.ledger.account.restarts = restarts(text);
    match lines(text).next() {
        Some(TextLine {
            number: line,
            line: found,
            ..
        }) if events.count == 0 => Err(ReadError {
            place: Place { line, column: 1 },
            problem: ReadProblem::NoEventInLog(excerpt(found)),
        }),
        _ => Ok(()),
    }
}

/// The first call of each further run in a log. Jepsen logs when a test begins, and when it ends.
pub(crate) fn restarts(text: &str) -> Vec<u32> {
    const BOUNDS: [&str; 5] = [
        "Running test",
        "Relative time begins now",
        "Run complete",
        "Analysis complete",
        "Everything looks good",
    ];
    let mut starts = Vec::new();
    let mut is_in_run = false;
    for TextLine { number, line, .. } in lines(text) {
        if is_in_run {
            is_in_run = logged(line).is_some() || !BOUNDS.iter().any(|bound| line.contains(bound));
        } else if line.contains(":invoke") && logged(line).is_some() {
            starts.push(number);
            is_in_run = true;
        }
    }
    starts.into_iter().skip(1).collect()
}

/// Where the event starts in a line such as `... [jepsen worker 0] jepsen.print: 0 :ok :read 1`.
/// Only its shape counts, since the logger and the prefix differ from one setup to the next.
pub(crate) fn logged(line: &str) -> Option<usize> {
    let (mut process, mut rest) = Token { at: 0, text: line }.split();
    while !process.text.is_empty() {
        let (kind, behind) = rest.split();
        if kind
            .text
            .strip_prefix(':')
            .and_then(Kind::from_name)
            .is_some()
        {
            // Other messages quote operations as maps or lists.
            let before = &line[..process.at];
            let is_quoted = before.matches(['{', '(']).count() > before.matches(['}', ')']).count();
            let is_keyword = process.text.starts_with(':') && process.text != ":type";
            let is_process = is_keyword || process.text.parse::<i128>().is_ok();
            let has_function = behind.text.trim_start().starts_with(':');
            let is_event = rest.text.starts_with('\t') || (is_process && has_function);
            return (is_event && !is_quoted).then_some(process.at);
        }
        process = kind;
        rest = behind;
    }
    None
}

struct JepsenEvents<'a, 'r> {
    interpreter: &'a mut Interpreter<'r>,
    count: u64,
}

impl JepsenEvents<'_, '_> {
    /// Parses a line such as `0 :invoke :write 1`, and adds its event to the history.
    fn take(
        &mut self,
        words: JepsenLine<'_>,
        line: u32,
        has_newline: bool,
    ) -> Result<(), ReadError> {
        match words.event() {
            Ok((event, columns)) => {
                if !has_newline {
                    self.interpreter
                        .warnings
                        .push(Warning::NoFinalNewline { line });
                }
                self.add_event(event, line, columns)
            }
            // Only the last line can lack its newline. Tolerate it, since it may have been cut off.
            Err(_) if !has_newline => {
                self.warn_of_truncated_line(line);
                Ok(())
            }
            Err(SyntaxError { at, problem }) => {
                let column = ordinal(at);
                let place = Place { line, column };
                Err(ReadError { place, problem })
            }
        }
    }

    /// Counts an event, and adds it to the history.
    fn add_event(&mut self, event: Event, line: u32, columns: Columns) -> Result<(), ReadError> {
        self.count += 1;
        let placed = LocatedEvent {
            event,
            line,
            columns,
            is_indexed: false,
        };
        self.interpreter.event(placed, None)
    }

    /// Warns that the file ends in the middle of `line`.
    fn warn_of_truncated_line(&mut self, line: u32) {
        self.interpreter
            .warnings
            .push(Warning::TornLastLine { line });
    }

    fn finish(self, text: &str, expected: &'static str) -> Result<(), ReadError> {
        match lines(text).next() {
            Some(TextLine { number, line, .. }) if self.count == 0 => {
                Err(unexpected(expected, number, line))
            }
            _ => Ok(()),
        }
    }
}

fn unexpected(expected: &'static str, line: u32, found: &str) -> ReadError {
    let found = excerpt(found);
    ReadError {
        place: Place { line, column: 1 },
        problem: ReadProblem::Expected { expected, found },
    }
}

/// A part of a line, and where it starts.
#[derive(Clone, Copy)]
struct Token<'a> {
    at: usize,
    text: &'a str,
}

/// The unparsed parts of an event's line.
struct JepsenLine<'a> {
    process: Token<'a>,
    kind: Kind,
    f: Token<'a>,
    value: Token<'a>,
    error: Token<'a>,
}

impl<'a> Token<'a> {
    /// Splits at the first white space.
    fn split(self) -> (Self, Self) {
        let trimmed = self.text.trim_start();
        let at = self.at + self.text.len() - trimmed.len();
        let end = trimmed.find(char::is_whitespace).unwrap_or(trimmed.len());
        Token { at, text: trimmed }.split_at(end)
    }

    fn split_at(self, end: usize) -> (Self, Self) {
        let (text, rest) = self.text.split_at(end);
        let at = self.at + end;
        (Token { text, ..self }, Token { at, text: rest })
    }

    /// Parses the token as exactly one EDN form.
    fn form(self) -> Result<Form<'a>, SyntaxError> {
        let forms = edn::forms(self.text).map_err(|error| SyntaxError {
            at: self.at + error.at,
            ..error
        })?;
        let mut forms = forms.into_iter();
        match (forms.next(), forms.next()) {
            (Some(form), None) => Ok(form),
            (first, _) => Err(SyntaxError {
                at: self.at,
                problem: match first {
                    None => ReadProblem::Unfinished("an event"),
                    Some(_) => ReadProblem::Expected {
                        expected: "one value of EDN",
                        found: excerpt(self.text),
                    },
                },
            }),
        }
    }

    /// Value and error: with a tab between them, or else where the first form ends.
    fn value_and_error(self) -> (Self, Self) {
        let trimmed = self.text.trim_start();
        let at = self.at + self.text.len() - trimmed.len();
        let rest = Token { at, text: trimmed };
        let second = || edn::forms(trimmed).ok()?.get(1).map(|form| form.at);
        let end = trimmed.find('\t').or_else(second);
        let (value, error) = rest.split_at(end.unwrap_or(trimmed.len()));
        let error = Token {
            text: error.text.trim(),
            ..error
        };
        (value, error)
    }
}

impl<'a> JepsenLine<'a> {
    /// The event in a text that starts at a byte of its line, if it has the look of one.
    fn split(text: &'a str, at: usize) -> Option<Self> {
        let (process, rest) = Token { at, text }.split();
        let (kind, rest) = rest.split();
        let kind = kind.text.strip_prefix(':').and_then(Kind::from_name)?;
        let (f, rest) = rest.split();
        let (value, error) = rest.value_and_error();
        Some(JepsenLine {
            process,
            kind,
            f,
            value,
            error,
        })
    }

    /// Whether the line ends in free text or an unclosed form, which may continue on later lines.
    fn ends_in_free_text(&self) -> bool {
        match self.error.text {
            "" => matches!(self.kind, Kind::Fail | Kind::Info) && self.value.form().is_err(),
            error => !error.starts_with([':', '[', '{']) || self.error.form().is_err(),
        }
    }

    fn event(self) -> Result<(Event, Columns), SyntaxError> {
        let columns = Columns {
            event: ordinal(self.process.at),
            process: ordinal(self.process.at),
            f: ordinal(self.f.at),
            value: ordinal(self.value.at),
            ..Columns::default()
        };
        let process = edn::parse_process(self.process.form()?)?;
        let f = edn::parse_function(self.f.form()?)?;
        let mut event = Event::new(process, self.kind, f);
        event.value = match self.value.form() {
            Ok(form) => Some(form.value()?),
            // The value may be an error in plain words, which is not judged.
            Err(_) if matches!(self.kind, Kind::Fail | Kind::Info) => {
                Some(Value::str(self.value.text))
            }
            Err(error) => return Err(error),
        };
        event.error = match self.error.form() {
            _ if self.error.text.is_empty() => None,
            Ok(form) => Some(edn::error_value(form)?),
            Err(_) => Some(Value::str(self.error.text)),
        };
        Ok((event, columns))
    }
}
