//! A history file as it was read: a header and events, not yet paired into operations.

use std::fmt;
use std::sync::Arc;

use crate::events::event::{Event, Process};
use crate::events::place::Place;
use crate::models::table::Model;
use crate::value::Value;

/// The first line of a history file: what was recorded, and how. Every field may be absent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Header {
    /// The model of the object that the clients called, such as a register or a queue.
    pub model: Option<Model>,
    /// The value that each object starts with; absent means empty.
    pub initial: Option<Value>,
    /// When the run started, in RFC 3339.
    pub started: Option<Arc<str>>,
    /// The run's name.
    pub run: Option<Arc<str>>,
    /// The seed of the run.
    pub seed: Option<u64>,
    /// The nodes of the system.
    pub nodes: Vec<Arc<str>>,
    /// Keys that the format does not know; they survive a round trip.
    pub extra: Vec<(Arc<str>, Value)>,
}

/// Which order the events of a recording have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Order {
    /// The order of the lines, but events of different processes with the same time are concurrent.
    #[default]
    Time,
    /// The order of the lines alone; times are for display.
    Lines,
}

/// The columns at which the parts of an event stand in its line, counted in bytes from 1; 0 for a
/// part that is absent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Columns {
    /// The column at which the event starts.
    pub event: u32,
    /// The column of the process.
    pub process: u32,
    /// The column of the function.
    pub f: u32,
    /// The column of the key.
    pub key: u32,
    /// The column of the value.
    pub value: u32,
    /// The column of the result.
    pub result: u32,
}

/// An event, and where it stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacedEvent {
    /// The event. One without an index has been given its number among the events.
    pub event: Event,
    /// The event's line, from 1.
    pub line: u32,
    /// Where the event's parts stand in the line.
    pub columns: Columns,
}

/// A history file, parsed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recording {
    /// The description of the recording.
    pub header: Header,
    /// The events, in the order of the file.
    pub events: Vec<Event>,
    /// The line of each event, from 1; empty if there was no file.
    pub lines: Vec<u32>,
    /// The columns of each event; empty if there was no file.
    pub columns: Vec<Columns>,
    /// How the events are ordered.
    pub order: Order,
    /// Warnings about input that the reader had to skip.
    pub warnings: Vec<Warning>,
}

/// Something odd in a file that does not keep it from being judged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Warning {
    /// The last line breaks off in the middle; it was dropped.
    TornLastLine {
        /// The line's number, from 1.
        line: u32,
    },
    /// The last line is complete but has no final newline; it was read.
    NoFinalNewline {
        /// The line's number, from 1.
        line: u32,
    },
    /// Two events have the same `index`; all events were numbered anew.
    IndicesRepeat {
        /// The line of the first repetition.
        line: u32,
    },
    /// A process went on after an unknown outcome; from there on it counts as a fresh process.
    FreshProcess {
        /// The process in the file.
        process: u64,
        /// The first line on which a process called again after an unknown outcome.
        line: u32,
        /// How often any process called again after an unknown outcome.
        times: u64,
    },
    /// A named process called operations, as clients do, but only numbered processes are judged.
    NamedCaller {
        /// The name of the process.
        name: Arc<str>,
        /// The line of the first call by a named process.
        line: u32,
        /// How many calls all named processes made together.
        times: u64,
    },
    /// Clients with names were given numbers.
    NamedClients {
        /// Each name, and its number.
        clients: Vec<(Arc<str>, u64)>,
    },
    /// Calls whose argument was never recorded may have taken effect with any value. Each was given
    /// a value that was seen later. A pass is sound, but another value might explain a violation.
    UnlearntArguments {
        /// The line of the first call whose argument was never recorded.
        line: u32,
        /// The `index` of each call whose argument was never recorded.
        calls: Vec<u64>,
    },
    /// Compare-and-sets failed with an error that may, or may not, say that the value was another.
    SilentCas {
        /// The line of the first failed compare-and-set that may be a mismatch.
        line: u32,
        /// How many failed compare-and-sets may be mismatches.
        times: u64,
    },
    /// Completions name a value other than their invocation's; the invocation's counts.
    ValueDiffers {
        /// The line of the first completion whose value differs from its call's.
        line: u32,
        /// How many completions have another value than their call.
        times: u64,
    },
    /// Lines of a log that are no events.
    LinesSkipped {
        /// The first skipped line.
        line: u32,
        /// How many lines were skipped.
        times: u64,
    },
    /// The values of EDN were read as pairs of key and value.
    KeyedValues,
    /// The format itself says that each key starts as the empty string.
    StartsAsEmptyString,
    /// Operations without an explicit success: updates count as unknown, reads are left out.
    NoSuccess {
        /// The line of the first operation without an explicit success.
        line: u32,
        /// How many operations have no explicit success.
        times: u64,
    },
    /// No record says that its operation succeeded; those that ended without an error count as
    /// completed.
    SuccessUntold {
        /// The line of the first record that states no outcome.
        line: u32,
    },
    /// Records have fields that were not read.
    NamesUnread {
        /// The first few unread field names.
        names: Vec<Arc<str>>,
    },
    /// The answers could have contradicted next to no update.
    NothingTold,
    /// Times were made smaller after reading, so that people see them from the first event.
    TimesCountedFrom {
        /// The offset subtracted from each time, in nanoseconds.
        zero: u64,
    },
    /// The transactions are a part of a longer history.
    Excerpt {
        /// How many values were read that only a transaction outside the excerpt can have written.
        earlier: u64,
    },
    /// The file does not state the unit of its times.
    TimesWithoutUnit {
        /// The line of the file's first event or operation.
        line: u32,
        /// The unit that was assumed.
        unit: &'static str,
    },
    /// A client does several things at a time; each counts as done by a process of its own.
    CallsOverlap {
        /// The first client whose operations overlap.
        client: Arc<str>,
        /// The line of the first operation that overlaps another of its client.
        line: u32,
        /// How many operations overlap another of their own client, over all clients.
        times: u64,
    },
    /// The clock is so coarse that most operations seem to be concurrent: whatever is found legal
    /// was hardly tested.
    MostlyConcurrent {
        /// How many completed operations have no order for want of a finer clock.
        concurrent: u64,
        /// How many operations completed.
        operations: u64,
    },
    /// A key of the header that means nothing, and is close to one that does.
    MisspeltKey {
        /// The misspelt key, as the header has it.
        found: Arc<str>,
        /// The known header key that the misspelt one resembles.
        known: &'static str,
    },
    /// Some records of a foreign file did not complete, for one reason.
    Records {
        /// Whether the records count as failed, as unknown or as left out.
        counted: Counted,
        /// Why the records did not complete.
        reason: Arc<str>,
        /// The line of the first record that did not complete for this reason.
        line: u32,
        /// How many records did not complete for this reason.
        times: u64,
    },
    /// Operations completed, and none of them is an update.
    NoUpdateCompleted,
    /// The last drain of a queue has not returned elements that nothing else can have taken.
    Undrained {
        /// The queue's key, if the history has several queues.
        key: Option<Value>,
        /// The line of the drain's call.
        line: u32,
        /// How many elements are missing.
        missing: u64,
    },
    /// The header says that this part of a recording is not in the history.
    NotJudged(Arc<str>),
    /// An entry of a reading, or an option, applies to no record.
    IdleEntry(Arc<str>),
    /// Shows how one operation of a foreign file was interpreted.
    Example {
        /// The operation's records as they are written, each with its line.
        written: Vec<(u32, Arc<str>)>,
        /// How the records were interpreted, in words.
        understood: Arc<str>,
    },
    /// Completions have an answer that the model does not give their function.
    AnswersUnjudged {
        /// The line of the first completion whose answer is not judged.
        line: u32,
        /// How many completions have an answer that is not judged.
        times: u64,
    },
    /// No field names the client, so the reader has numbered the processes.
    NoClients,
}

/// How a record counts that did not complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Counted {
    /// The operation did not happen.
    Failed,
    /// The operation may have happened.
    Unknown,
    /// The operation is a read without an answer. The history has it as failed, which judges
    /// nothing.
    Unanswered,
    /// The record is no operation of the history.
    LeftOut,
}

impl Counted {
    /// The name that reports use for such records.
    pub fn name(self) -> &'static str {
        match self {
            Counted::Failed => "failed",
            Counted::Unknown => "unknown",
            Counted::Unanswered | Counted::LeftOut => "left out",
        }
    }
}

impl Recording {
    /// A recording of events that come from no file.
    pub fn from_events(header: Header, events: Vec<Event>) -> Self {
        Recording {
            header,
            events,
            ..Recording::default()
        }
    }

    /// The events of everything that is no client, in order.
    pub fn nemesis(&self) -> impl Iterator<Item = &Event> {
        self.events
            .iter()
            .filter(|event| matches!(event.process, Process::Named(_)))
    }

    /// The line of an event; 0 if it comes from no file.
    pub(crate) fn line(&self, event: usize) -> u32 {
        self.lines.get(event).copied().unwrap_or(0)
    }

    /// The place of a part of an event, or of the event where that part is absent.
    pub fn place(&self, event: usize, part: impl Fn(&Columns) -> u32) -> Place {
        let columns = self.columns.get(event).copied().unwrap_or_default();
        let column = match part(&columns) {
            0 => columns.event,
            column => column,
        };
        Place {
            line: self.line(event),
            column,
        }
    }
}

/// Writes which process number each named client was given, such as "alice is p0, bob is p1".
fn write_client_numbers(f: &mut fmt::Formatter<'_>, clients: &[(Arc<str>, u64)]) -> fmt::Result {
    f.write_str("clients with names: ")?;
    for (index, (name, number)) in clients.iter().enumerate() {
        let separator = if index == 0 { "" } else { ", " };
        write!(f, "{separator}{name} is p{number}")?;
    }
    f.write_str(" (--not-client NAME leaves one out)")
}

impl fmt::Display for Warning {
    /// Writes the message that the user sees for a warning about their input file.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Warning::TornLastLine { line } => {
                write!(
                    f,
                    "line {line}: the last line breaks off; it was dropped. Make sure that this \
                     is the whole file"
                )
            }
            Warning::NoFinalNewline { line } => {
                write!(
                    f,
                    "line {line}: no newline at the end; the line is complete and was read"
                )
            }
            Warning::IndicesRepeat { line } => write!(
                f,
                "line {line}: an index repeats; all events were numbered anew"
            ),
            // The process is not named, since the reader may have numbered it.
            Warning::FreshProcess { line, times, .. } => write!(
                f,
                "line {line}: a client goes on after an unknown outcome; that call may \
                 still take effect after its later ones ({times} such invocations)"
            ),
            Warning::NamedCaller { name, line, times } => write!(
                f,
                "line {line}: process {name:?} calls, but has a name, and only numbered processes \
                 are checked ({times} such invocations passed over); give each client a number"
            ),
            Warning::NamedClients { clients } => write_client_numbers(f, clients),
            Warning::UnlearntArguments { line, calls } => write!(
                f,
                "line {line}: this call has no recorded value and may have taken effect ({} such \
                 calls); record the argument in the invocation",
                calls.len()
            ),
            Warning::SilentCas { line, times } => write!(
                f,
                "line {line}: a failed cas was read as having no effect and no answer ({times} \
                 such); if its error means that the value was another one: --failed-cas mismatch"
            ),
            Warning::ValueDiffers { line, times } => write!(
                f,
                "line {line}: the completion's value differs from the invocation's; the \
                 invocation's counts ({times} such completions). If that value is an answer, \
                 record it as \"result\""
            ),
            Warning::KeyedValues => f.write_str(
                "values were read as pairs [key value] (--keyed no reads them as they are)",
            ),
            other => other.fmt_import_warning(f),
        }
    }
}

impl Warning {
    /// Writes the user's message for a warning that arose while importing another tool's log.
    /// Other warnings are passed on to the next formatter.
    fn fmt_import_warning(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Warning::StartsAsEmptyString => {
                f.write_str("in this format each key starts as the empty string")
            }
            Warning::LinesSkipped { line, times } => {
                write!(f, "line {line}: no event; skipped ({times} such lines)")
            }
            Warning::NoSuccess { line, times } => write!(
                f,
                "line {line}: the operation has no status of success; an update counts as unknown, \
                 and a read is left out ({times} such operations)"
            ),
            Warning::SuccessUntold { line } => write!(
                f,
                "line {line}: the file does not say which operations succeeded; those that ended \
                 without an error count as completed"
            ),
            Warning::NamesUnread { names } => write!(f, "not read: {}", names.join(", ")),
            Warning::TimesCountedFrom { zero } => {
                write!(f, "times are shown from the first event, at {zero} ns")
            }
            Warning::Excerpt { earlier } => write!(
                f,
                "in this excerpt, writes of unknown outcome stand for the values from before its \
                 start: {earlier}"
            ),
            Warning::NothingTold => f.write_str("no recorded answer constrains the order"),
            Warning::TimesWithoutUnit { line, unit } => write!(
                f,
                "line {line}: the times have no unit; they are shown as {unit}"
            ),
            Warning::CallsOverlap {
                client,
                line,
                times,
            } => write!(
                f,
                "line {line}: client {client} has overlapping operations; each counts as a \
                 separate process ({times} such operations)"
            ),
            Warning::MostlyConcurrent {
                concurrent,
                operations,
            } => write!(
                f,
                "the times are too coarse: of {operations} completed operations, {concurrent} seem to be \
                 concurrent, so that hardly any order was tested; record finer times"
            ),
            other => other.fmt_interpretation_warning(f),
        }
    }

    /// Writes the message for a warning that tells the user how their input file was interpreted,
    /// and which parts of it were not checked.
    fn fmt_interpretation_warning(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Warning::MisspeltKey { found, known } => write!(
                f,
                "the header's key {found:?} means nothing here; is it meant to be {known:?}?"
            ),
            Warning::NoUpdateCompleted => {
                f.write_str("no update completed, so only reads were tested")
            }
            Warning::Undrained { line, missing, .. } => write!(
                f,
                "the drain in line {line} has not returned {missing} of the acknowledged \
                 elements, which are lost or untested; if it ended because the queue was empty, \
                 record a dequeue of null after it"
            ),
            // The reader had to make up process numbers, which appear nowhere in the file.
            Warning::NoClients => {
                f.write_str("no field names the client, so the processes are not the file's")
            }
            Warning::NotJudged(what) => write!(f, "not judged: {what}"),
            // One of the user's settings for reading the file had no effect.
            Warning::IdleEntry(setting) => write!(f, "`{setting}` applies to no record"),
            Warning::Example {
                written,
                understood,
            } => {
                for (line, text) in written {
                    writeln!(f, "line {line}: {text}")?;
                }
                write!(f, "  is {understood}")
            }
            Warning::AnswersUnjudged { line, times } => write!(
                f,
                "line {line}: the model gives this function no such answer, so the answer is not \
                 judged ({times} such completions); leave it out, or judge it with --model-program"
            ),
            // Some operations did not complete, as in "3 failed: timeout (first on line 7)".
            Warning::Records {
                counted,
                reason,
                line,
                times,
            } => {
                let outcome = counted.name();
                write!(f, "{times} {outcome}: {reason} (first on line {line})")
            }
            other => write!(f, "{other:?}"),
        }
    }
}
