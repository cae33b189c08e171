//! One line of a recording: a process invoked something, or learnt what became of it.

use std::fmt;
use std::sync::Arc;

use crate::models::function::Function;
use crate::value::Value;

/// The process that an event belongs to. Only clients are judged; a nemesis writes down what it
/// broke.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Process {
    /// A logical, sequential client.
    Client(u64),
    /// Anything with a name, such as `nemesis`; never judged.
    Named(Arc<str>),
}

/// Whether an event invokes its operation, or how it ends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// The call was made.
    Invoke,
    /// The operation happened, and here is its answer.
    Ok,
    /// The operation did not happen and never will.
    Fail,
    /// The operation's outcome is unknown: it may take effect at any later time, or never.
    Info,
}

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Call {
    /// The function called.
    pub f: Function,
    /// The key that the function was called on; `None` if the history has only one object.
    pub key: Option<Value>,
    /// The operation's argument, if the function has one.
    pub value: Option<Value>,
}

/// The system's answer to a call. Which fields are present depends on the function; see the table
/// of the history format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Answer {
    /// The value read or dequeued.
    pub value: Option<Value>,
    /// Whether a compare-and-set matched.
    pub swapped: Option<bool>,
    /// The value that a compare-and-set found instead.
    pub actual: Option<Value>,
    /// Any other result: a truth value, an offset, a token, a number.
    pub result: Option<Value>,
}

/// Keys that the format does not know, with their values, in the order of the file.
pub type Extra = Box<[(Arc<str>, Value)]>;

/// One event as it stands in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The event's number in the recording.
    pub index: u64,
    /// Nanoseconds since the run's start, on one monotonic clock.
    pub time: Option<u64>,
    /// The process.
    pub process: Process,
    /// Whether the event is a call, or which kind of completion.
    pub kind: Kind,
    /// The function called.
    pub f: Function,
    /// The object that the function was called on.
    pub key: Option<Value>,
    /// The argument, or the value read.
    pub value: Option<Value>,
    /// See [`Answer::swapped`].
    pub swapped: Option<bool>,
    /// See [`Answer::actual`].
    pub actual: Option<Value>,
    /// See [`Answer::result`].
    pub result: Option<Value>,
    /// The node that was asked.
    pub node: Option<Arc<str>>,
    /// Why the operation failed, or why its outcome is unknown.
    pub error: Option<Value>,
    /// Keys that the format does not know; they survive a round trip.
    pub extra: Option<Extra>,
}

impl Event {
    /// An event that says nothing but its process, function and kind; its index is 0.
    pub fn new(process: Process, kind: Kind, f: Function) -> Self {
        Event {
            index: 0,
            time: None,
            process,
            kind,
            f,
            key: None,
            value: None,
            swapped: None,
            actual: None,
            result: None,
            node: None,
            error: None,
            extra: None,
        }
    }

    /// Whether the event belongs to a numbered client. Other events are kept, but never judged.
    pub fn is_of_client(&self) -> bool {
        matches!(self.process, Process::Client(_))
    }

    /// Whether the event is a client's invocation.
    pub fn is_call(&self) -> bool {
        self.kind == Kind::Invoke && self.is_of_client()
    }
}

impl Kind {
    /// The word in a history file.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Invoke => "invoke",
            Kind::Ok => "ok",
            Kind::Fail => "fail",
            Kind::Info => "info",
        }
    }

    /// The kind of that name, if there is one.
    pub fn from_name(word: &str) -> Option<Self> {
        let all = [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info];
        all.into_iter().find(|kind| kind.name() == word)
    }
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Process::Client(number) => write!(f, "p{number}"),
            Process::Named(name) => f.write_str(name),
        }
    }
}
