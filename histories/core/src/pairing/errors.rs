//! Why the events of a recording make no history.

use crate::events::place::Place;
use crate::models::function::Function;
use crate::models::table::Model;

/// Why the events of a recording make no history of a model, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {problem}")]
pub struct HistoryError {
    /// The offending part of an event; zeros if there was no file.
    pub place: Place,
    /// The problem with the event.
    pub problem: HistoryProblem,
}

/// The reason why an event is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HistoryProblem {
    /// A function that the model lacks.
    #[error("the model {model} has no function {f:?}; it has {known}")]
    UnknownFunction {
        /// The unknown function's name, as the file spells it.
        f: Box<str>,
        /// The model that lacks the function.
        model: Model,
        /// The functions that the model has.
        known: Box<str>,
    },
    /// A call on a map that names no key.
    #[error("{f} on a kv needs a \"key\"")]
    MissingKey {
        /// The function that was called without a key.
        f: Function,
    },
    /// A call without its argument.
    #[error("{f} needs a \"value\": {expected}")]
    MissingArgument {
        /// The function that was called without its argument.
        f: Function,
        /// The kind of argument required.
        expected: &'static str,
    },
    /// A call with an argument that the function does not take.
    #[error("the \"value\" of {f} must be {expected}, found {found}")]
    WrongArgument {
        /// The function that was called with a wrong argument.
        f: Function,
        /// The kind of argument required.
        expected: &'static str,
        /// The argument found.
        found: Box<str>,
    },
    /// A completed operation without its answer.
    #[error("a completed {f} needs {field:?}")]
    MissingAnswer {
        /// The function whose completion lacks its answer.
        f: Function,
        /// The key under which the answer should stand.
        field: &'static str,
    },
    /// An answer that the function does not give.
    #[error("the {field:?} of a completed {f} must be {expected}, found {found}")]
    WrongAnswer {
        /// The function whose answer has the wrong type.
        f: Function,
        /// The key under which the answer stands.
        field: &'static str,
        /// The kind of value required.
        expected: &'static str,
        /// The value found.
        found: Box<str>,
    },
    /// An answer under a key where the format has something else.
    #[error("a completed {f} has its answer under {field:?} ({expected}): {right}")]
    MisplacedAnswer {
        /// The function whose answer is in the wrong field.
        f: Function,
        /// The key under which the answer belongs.
        field: &'static str,
        /// The kind of value required.
        expected: &'static str,
        /// The event as it should be, in JSON.
        right: Box<str>,
    },
    /// A compare-and-set that swapped, but reports an actual value other than the expected one.
    #[error("{f} says that it swapped, but the \"actual\" value that it found was {found}")]
    SwappedFromAnother {
        /// The compare-and-set function that claims to have swapped.
        f: Function,
        /// The value that the compare-and-set reports to have found.
        found: Box<str>,
    },
    /// An update that is `ok`, with an answer that says otherwise.
    #[error(
        "this {f} is of the type ok, but its answer is {found}; record it as fail if it did not \
         happen, as info if it may have, or else without that answer"
    )]
    DeniedSuccess {
        /// The function of the update whose answer denies its success.
        f: Function,
        /// The answer that denies the update's success.
        found: Box<str>,
    },
    /// A completion whose process has no open call.
    #[error("process {process} returns without a call")]
    ReturnWithoutCall {
        /// The process that returned without a call.
        process: u64,
    },
    /// A second call before the first has returned.
    #[error("process {process} calls while its call on line {line} is open")]
    TwoOpenCalls {
        /// The process that has two open calls.
        process: u64,
        /// The line of the first call.
        line: u32,
    },
    /// An event at a time whose events have been paired already; only while a history is followed.
    #[error("another event at time {time} came after those at that time had been judged")]
    LateTie {
        /// The timestamp whose events had already been paired.
        time: u64,
    },
    /// A completion with another function or key than its call.
    #[error("process {process} returns from {returned}, but its call on line {line} was {called}")]
    OtherCall {
        /// The process whose completion does not match its call.
        process: u64,
        /// The operation that the completion names.
        returned: Box<str>,
        /// The line of the call.
        line: u32,
        /// The operation that was called.
        called: Box<str>,
    },
    /// A transaction that cannot be judged; says why.
    #[error("{0}")]
    Transaction(Box<str>),
}
