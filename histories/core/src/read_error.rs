//! Why a file cannot be read.

use crate::events::place::Place;
use crate::models::function::Function;

/// Why a file cannot be read, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {problem}")]
pub struct ReadError {
    /// The offending byte.
    pub place: Place,
    /// The problem at that position.
    pub problem: ReadProblem,
}

const BEGINNING: &str = "one starts with a line such as {\"testimony\":1}, or has columns such as \
                         client,op,key,value,start,end,output,ok (--columns start=t0,end=t1 names \
                         others)";

/// The reason why a file cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadProblem {
    /// There is nothing to read.
    #[error("the file is empty; a history starts with a header such as {{\"testimony\":1}}")]
    Empty,
    /// The first line is no header.
    #[error("no header; a history starts with a line such as {{\"testimony\":1}}")]
    NoHeader,
    /// The header is of a later version of the format.
    #[error("version {0} of the history format is not known; this program reads version 1")]
    Version(Box<str>),
    /// Bytes that are no character in the file's encoding.
    #[error("invalid text in the file's encoding, which is UTF-8 by default")]
    InvalidText,
    /// A format of lines in which `\r` alone ends them.
    #[error("CR alone ends this line, and this format needs LF or CRLF")]
    ReturnsAlone,
    /// The text ends in the middle of something.
    #[error("{0} breaks off here")]
    Unfinished(&'static str),
    /// A list, a map or a string opens here and never closes.
    #[error("{0} starts here and does not end")]
    Unclosed(&'static str),
    /// A map whose last key has no value.
    #[error("a map with a key that has no value")]
    OddMap,
    /// The text does not have the expected syntax.
    #[error("expected {expected}, found {found}")]
    Expected {
        /// The syntax expected here.
        expected: &'static str,
        /// The text found instead.
        found: Box<str>,
    },
    /// Text after the end of the event.
    #[error("text after the end of the object")]
    Trailing,
    /// Lists or maps are nested too deeply.
    #[error("nesting deeper than 128")]
    TooDeep,
    /// A key that stands twice in one map.
    #[error("the key {0:?} appears twice")]
    DuplicateKey(Box<str>),
    /// The file holds transactions, but another model was asked for.
    #[error("this is a history of transactions; leave out --model, or give --model txn")]
    Transactions,
    /// A call without a key, where others have one.
    #[error(
        "the value of this {f} ({found}) has no key, but line {line} has a value with one; either \
         all are pairs [key value], or the pairs are values themselves"
    )]
    KeyMissing {
        /// The function called.
        f: Function,
        /// The call's value, which is not a `[key value]` pair.
        found: Box<str>,
        /// The line of a call that has a key.
        line: u32,
    },
    /// Answers to `acquire` that are 0 or 1.
    #[error(
        "0 and 1 may be false and true here, or fencing tokens; write false and true, or tokens \
         that begin above 1"
    )]
    TruthOrToken,
    /// An operation, or a row of a table, lacks something.
    #[error("an operation needs {0:?}, under that name or another usual one")]
    MissingPart(&'static str),
    /// A duration without a unit, in a file whose times have one.
    #[error("this duration has no unit; put the unit into its name, such as latency_ms")]
    DurationWithoutUnit,
    /// A mandatory key that is absent.
    #[error("an event needs {0:?}")]
    MissingKey(&'static str),
    /// A value of the wrong type.
    #[error("{key:?} must be {expected}, found {found}")]
    WrongType {
        /// The name of the field whose value has the wrong type.
        key: &'static str,
        /// The kind of value required.
        expected: &'static str,
        /// The value found.
        found: Box<str>,
    },
    /// A time before the one of an earlier line.
    #[error("time {time} is before {earlier} on line {line}: times must not go backwards")]
    TimeBackwards {
        /// The time that goes backwards.
        time: u64,
        /// The latest time so far.
        earlier: u64,
        /// The line of the latest time so far.
        line: u32,
    },
    /// A file in a binary format, which has to be unpacked or exported.
    #[error("this looks like {0}, not like a history; {BEGINNING}")]
    NoHistory(Box<str>),
    /// A text that looks like none of the formats.
    #[error("this looks like {0}, not like a history; {BEGINNING}")]
    ForeignText(Box<str>),
    /// A log of Jepsen in which no line has an event.
    #[error(
        "expected a line with an event, such as ... jepsen.util: 0 :invoke :write 1, found {0}"
    )]
    NoEventInLog(Box<str>),
    /// JSON in which nothing is an event or an operation.
    #[error(
        "no header such as {{\"testimony\":1}}, and no operation; one looks like \
         {{\"client\":0,\"op\":\"put\",\"key\":\"x\",\"value\":1,\"start\":10,\"end\":20,\"ok\":true}}"
    )]
    NoRecord,
    /// A table whose columns are not those of a history.
    #[error(
        "no names of columns such as client,op,key,value,start,end,output,ok, found {0:?}; others are \
         named with --columns start=t0,end=t1"
    )]
    NoColumns(Box<str>),
    /// A table that has no column for some parts, which it names.
    #[error("this table has no column with a usual name for {0}")]
    LacksColumns(Box<str>),
    /// A row with more cells than there are columns.
    #[error("a row of {cells} cells under {columns} columns; one with a separator needs quotes")]
    RowTooLong {
        /// How many cells the row has.
        cells: usize,
        /// How many columns there are.
        columns: usize,
    },
    /// The user named a column that the file does not have.
    #[error("no column or key has the name {0:?}")]
    MissingColumn(Box<str>),
    /// A column that was named for something that operations do not have.
    #[error(
        "no part of an operation is called {0:?}; there are client, operation, key, argument, old, \
         new, answer, swapped, actual, outcome, error, start, end, duration, time, type, node and \
         transaction"
    )]
    UnknownPart(Box<str>),
    /// Times of which some are in another unit, or dates.
    #[error("a time in another unit than the one on line {line}")]
    TimesOfTwoUnits {
        /// The line of a time in the other unit.
        line: u32,
    },
    /// The times have no unit, but one is needed, for example to add a duration to them.
    #[error(
        "these times have no unit, and one is needed: say --time-unit ms, or name the columns \
         start_ms and end_ms, or say --columns start_ms=start,end_ms=end"
    )]
    TimesWithoutUnit,
    /// Operations of which none says when it ended.
    #[error(
        "no field says when an operation ended; name it with --columns end={0}, or with \
         --columns duration={0} if it says how long the operation took"
    )]
    NoEnd(Box<str>),
    /// An option or an entry of a reading that cannot be applied to this file.
    #[error("{0}")]
    CannotObey(Box<str>),
    /// A transaction that read a set, which shows no order of appends.
    #[error(
        "this read answers with a set, which does not show the order of its elements; record a \
         vector, or judge the sets with a model of your own (--model-program)"
    )]
    SetInTransaction,
    /// A row of a transaction that is none of its steps.
    #[error(
        "{0:?} is no step of a transaction; steps read, write, append, begin, commit or abort. If \
         the field of transactions means something else, give --model, or list it under `ignore` \
         in a reading"
    )]
    NoStep(Box<str>),
    /// A file that needs more memory than is allowed.
    #[error("reading this file needs more memory than the limit allows")]
    OutOfMemory,
    /// An operation whose end is before its start.
    #[error("the operation ends before it starts")]
    EndsBeforeItStarts,
    /// A client that does several things at a time, and holds a lock.
    #[error(
        "operations of this client overlap, so the holder of the lock is unknown; \
         give each thread a name of its own"
    )]
    HoldersOverlap,
    /// A value that should be a pair of key and value.
    #[error("a keyed value must be a pair [key value], found {0}")]
    NotKeyed(Box<str>),
}

impl ReadError {
    /// An error about the file as a whole.
    pub fn of_file(problem: ReadProblem) -> Self {
        let place = Place { line: 1, column: 1 };
        ReadError { place, problem }
    }

    /// A remedy for the user, if there is one.
    pub fn hint(&self) -> Option<&'static str> {
        match self.problem {
            ReadProblem::TimeBackwards { .. } => Some("testimony convert --sort-by-time IN OUT"),
            ReadProblem::MissingPart("f") => {
                Some("if it has a name of its own: --columns operation=FIELD")
            }
            ReadProblem::MissingPart("process") => {
                Some("if it has a name of its own: --columns client=FIELD")
            }
            ReadProblem::MissingPart(_) => {
                Some("if it has a name of its own: --columns start=t0,end=t1")
            }
            ReadProblem::NotKeyed(_) => Some("--keyed no"),
            ReadProblem::KeyMissing { .. } => {
                Some("--keyed yes (and fix this line), or --keyed no")
            }
            ReadProblem::InvalidText => Some(
                "name the file's encoding with --encoding LABEL, such as windows-1252 or shift_jis",
            ),
            ReadProblem::ReturnsAlone => Some("tr '\\r' '\\n' < IN > OUT"),
            _ => None,
        }
    }
}
