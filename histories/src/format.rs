//! The file formats, and reading and writing in any of them.

use std::borrow::Cow;
use std::io;

use crate::conventions::{self, Conventions, Raw};
use crate::encoding::{self, Saved, Zeros};
use crate::place::Place;
use crate::{Function, Recording, Warning, detection, edn, jepsen, jsonl, porcupine, records};

/// A way to write a history down. Later versions may know more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Format {
    /// History format version 1: a header and events, one JSON object a line.
    JsonLines,
    /// Jepsen's and Knossos' EDN: maps, bare or in a vector or list.
    Edn,
    /// Lines such as `INFO  jepsen.util - 3 :invoke :write 2`, from Porcupine's test data.
    PorcupineLog,
    /// Lines such as `{:process 0, :type :invoke, :f :append, :key "0", :value "x"}`, from
    /// Porcupine's test data; each key starts as the empty string.
    PorcupineKv,
    /// Jepsen's `history.txt`: process, type, function, value and error, with tabs between them.
    JepsenText,
    /// Jepsen's `jepsen.log`, which has such events among other lines.
    JepsenLog,
    /// JSON as own recorders write it: an object for each event, or for each operation with its
    /// start and its end, in a list or one after the other.
    Records,
    /// The same as rows of a table, CSV.
    Table,
}

/// What a failed compare-and-set says in a recording of somebody else's format. May gain variants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum FailedCas {
    /// Only that it did not happen.
    Silent,
    /// That the comparison did not match.
    Mismatch,
    /// That the comparison did not match, where it tells the value that was found, or its error is
    /// one of [`NAMES_THE_VALUE`](crate::edn::NAMES_THE_VALUE); else only that it did not happen.
    #[default]
    Detect,
}

/// Whether the values in EDN are pairs of a key and a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Keyed {
    /// They are if reads ask for `[k nil]`; where there are no reads, if a value is tagged as a
    /// tuple, or every call's value is a pair and that of every cas `[k [old new]]`.
    #[default]
    Detect,
    /// They are; anything else is an error.
    Yes,
    /// They are not.
    No,
}

/// How to read a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadOptions {
    /// The format; `None` looks at the content.
    pub format: Option<Format>,
    /// What a failed compare-and-set in EDN says.
    pub failed_cas: FailedCas,
    /// Whether values in EDN are pairs of a key and a value.
    pub keyed: Keyed,
    /// Sort events by time instead of refusing times that go backwards.
    pub sort_by_time: bool,
}

/// Why a file cannot be read, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {problem}")]
pub struct ReadError {
    /// The offending byte.
    pub place: Place,
    /// What is wrong with it.
    pub problem: ReadProblem,
}

/// What is wrong with a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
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
    /// A byte that is not UTF-8.
    #[error("not UTF-8")]
    NotUtf8,
    /// The text ends in the middle of something.
    #[error("{0} breaks off here")]
    Unfinished(&'static str),
    /// Something opens here and never closes.
    #[error("{0} starts here and does not end")]
    Unclosed(&'static str),
    /// A map with a key too many.
    #[error("a map with a key that has no value")]
    OddMap,
    /// Something else was due.
    #[error("expected {expected}, found {found}")]
    Expected {
        /// What should stand here.
        expected: &'static str,
        /// What does.
        found: Box<str>,
    },
    /// Text after the end of the event.
    #[error("text after the end of the object")]
    Trailing,
    /// Lists in lists in lists.
    #[error("nesting deeper than 128")]
    TooDeep,
    /// A key that stands twice in one map.
    #[error("the key {0:?} stands here for the second time")]
    DuplicateKey(Box<str>),
    /// Several reads and writes as one.
    #[error(
        "this is a history of transactions, which are not judged here; Elle judges them \
         (to judge it as something else all the same, rename the function)"
    )]
    Transactions,
    /// A call without a key, where others have one.
    #[error(
        "the value of this {f} ({found}) has no key, but line {line} has a value with one; either \
         all are pairs [key value], or the pairs are values themselves"
    )]
    KeyMissing {
        /// What was called.
        f: Function,
        /// The value.
        found: Box<str>,
        /// The line of a call that has one.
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
    /// A duration beside dates, which may count anything.
    #[error("nothing tells the unit of this duration; put it into the name, such as latency_ms")]
    DurationWithoutUnit,
    /// A mandatory key that is absent.
    #[error("an event needs {0:?}")]
    MissingKey(&'static str),
    /// A value of the wrong type.
    #[error("{key:?} must be {expected}, found {found}")]
    WrongType {
        /// The key.
        key: &'static str,
        /// What its value must be.
        expected: &'static str,
        /// What it is.
        found: Box<str>,
    },
    /// A time before the one of an earlier line.
    #[error("time {time} is before {earlier} on line {line}: times must not go backwards")]
    TimeBackwards {
        /// The time here.
        time: u64,
        /// The latest time so far.
        earlier: u64,
        /// Where that stands.
        line: u32,
    },
    /// A file that looks like none of the formats.
    #[error(
        "this looks like {0}, not like a history; one starts with a line such as {{\"testimony\":1}}, \
         or has columns such as client,op,key,value,start,end,output,ok (--columns start=t0,end=t1 \
         names others)"
    )]
    NoHistory(Box<str>),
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
    /// A row with more cells than there are columns.
    #[error("a row of {cells} cells under {columns} columns; one with a separator needs quotes")]
    RowTooLong {
        /// How many cells it has.
        cells: usize,
        /// How many columns there are.
        columns: usize,
    },
    /// A column that was named, and is not there.
    #[error("no column or key has the name {0:?}")]
    MissingColumn(Box<str>),
    /// A column that was named for something that operations do not have.
    #[error(
        "no part of an operation is called {0:?}; there are client, f, key, value, old, new, output, \
         start, end, duration, time, type, status, error and node"
    )]
    UnknownPart(Box<str>),
    /// Times of which some are in another unit, or dates.
    #[error("a time in another unit than the one on line {line}")]
    TimesOfTwoUnits {
        /// Where the other one stands.
        line: u32,
    },
    /// Times that are to be widened by an error in seconds, and do not say what they count.
    #[error(
        "nothing tells the unit of these times; for a clock error it has to be known: name the columns \
         start_ms and end_ms, or say --columns start_ms=start,end_ms=end"
    )]
    TimesWithoutUnit,
    /// An operation whose end is before its start.
    #[error("the operation ends before it starts")]
    EndsBeforeItStarts,
    /// A client that does several things at a time, and holds a lock.
    #[error(
        "the client does another thing at the same time, so that it is not known who holds the lock; \
         give each thread a name of its own"
    )]
    HoldersOverlap,
    /// A value that should be a pair of key and value.
    #[error("a keyed value must be a pair [key value], found {0}")]
    NotKeyed(Box<str>),
}

impl ReadError {
    /// What the user can do about it, if there is something.
    pub fn hint(&self) -> Option<&'static str> {
        match self.problem {
            ReadProblem::TimeBackwards { .. } => Some("testimony convert --sort-by-time IN OUT"),
            ReadProblem::MissingPart(_) => {
                Some("if it has a name of its own: --columns start=t0,end=t1")
            }
            ReadProblem::NotKeyed(_) => Some("--keyed no"),
            ReadProblem::KeyMissing { .. } => {
                Some("--keyed yes (and mend this line), or --keyed no")
            }
            // So begins what Windows saves as "Unicode", and what its shell writes with `>`.
            ReadProblem::NotUtf8 if self.place == (Place { line: 1, column: 1 }) => {
                Some("if the file is UTF-16: iconv -f UTF-16 -t UTF-8 IN > OUT")
            }
            ReadProblem::NotUtf8 => Some(
                "if it was saved by an editor on Windows: iconv -f WINDOWS-1252 -t UTF-8 IN > OUT",
            ),
            _ => None,
        }
    }
}

impl Format {
    /// Every format, in the order of the documentation.
    pub const ALL: [Format; 8] = [
        Format::JsonLines,
        Format::Edn,
        Format::PorcupineLog,
        Format::PorcupineKv,
        Format::JepsenText,
        Format::JepsenLog,
        Format::Records,
        Format::Table,
    ];

    /// The word on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Format::JsonLines => "jsonl",
            Format::Edn => "edn",
            Format::PorcupineLog => "porcupine-log",
            Format::PorcupineKv => "porcupine-kv",
            Format::JepsenText => "jepsen-txt",
            Format::JepsenLog => "jepsen-log",
            Format::Records => "json-records",
            Format::Table => "csv",
        }
    }

    /// The format of that name, or of the program that writes it, if there is one.
    pub fn from_name(word: &str) -> Option<Self> {
        match word {
            "json" | "json-lines" | "testimony" => Some(Format::JsonLines),
            "jepsen" | "knossos" => Some(Format::Edn),
            "porcupine-etcd" => Some(Format::PorcupineLog),
            _ => Format::ALL.into_iter().find(|format| format.name() == word),
        }
    }

    /// The format that a file's content has the look of; JSON lines if it looks like none.
    pub fn detect(bytes: &[u8]) -> Self {
        let start = &bytes[..bytes.len().min(detection::LOOKED_AT)];
        let text = match Saved::of(start) {
            Saved::Plainly => Cow::Borrowed(bytes),
            _ => encoding::plain(start),
        };
        detection::detect(&text, &Conventions::new()).unwrap_or(Format::JsonLines)
    }
}

/// Reads a history file. O(n) in its length.
///
/// # Errors
/// Says the line, the column and what is wrong there.
pub fn read(bytes: &[u8], options: &ReadOptions) -> Result<Recording, ReadError> {
    read_by(bytes, options, &Conventions::new())
}

/// Reads a history file of which more is known than it shows. O(n) in its length.
///
/// # Errors
/// Says the line, the column and what is wrong there.
pub fn read_by(
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<Recording, ReadError> {
    read_told(bytes, options, conventions).map(|told| told.recording)
}

/// A recording, and what its format says.
pub(crate) struct Told {
    pub(crate) recording: Recording,
    /// Whether the format has a place for what objects start as, so that none means nothing.
    pub(crate) initial: bool,
    /// Whether events are in the order of clocks.
    pub(crate) is_by_clocks: bool,
}

/// Reads a history file, and tells what its format leaves open.
pub(crate) fn read_told(
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<Told, ReadError> {
    let bytes = encoding::plain(bytes);
    let format = match options.format {
        Some(format) => format,
        None => {
            detection::detect(&bytes, conventions).ok_or_else(|| detection::no_history(&bytes))?
        }
    };
    if format == Format::JsonLines {
        let recording = jsonl::read(&bytes, options)?;
        return Ok(Told {
            recording,
            initial: true,
            is_by_clocks: false,
        });
    }
    let zeros = Zeros::at_the_end(&bytes);
    let saved = zeros.as_ref().map_or(&*bytes, |zeros| zeros.before);
    let mut told = match read_foreign(format, saved, options, conventions) {
        Err(error) if error.problem == ReadProblem::NotUtf8 => {
            let decoded = encoding::of_code_page(saved);
            let read = read_foreign(format, &decoded, options, conventions);
            let mut told = read.map_err(|_| error.clone())?;
            let line = error.place.line;
            told.recording.warnings.push(Warning::CodePage { line });
            told
        }
        read => read?,
    };
    let torn = zeros.map(|zeros| Warning::TornLastLine { line: zeros.line });
    told.recording.warnings.extend(torn);
    Ok(told)
}

fn read_foreign(
    format: Format,
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<Told, ReadError> {
    let text = || encoding::utf8(bytes);
    let raw = match format {
        Format::JsonLines => Raw::settled(jsonl::read(bytes, options)?),
        Format::Edn => edn::read(bytes, options)?,
        Format::PorcupineLog => Raw::settled(porcupine::read_log(bytes, options)?),
        Format::PorcupineKv => porcupine::read_kv(bytes, options)?,
        Format::JepsenText => jepsen::read_text(text()?, options)?,
        Format::JepsenLog => jepsen::read_log(text()?, options)?,
        Format::Records => records::read_json(text()?, options, conventions)?,
        Format::Table => records::read_table(text()?, options, conventions)?,
    };
    let is_settled = raw.is_settled;
    let recording = if is_settled {
        raw.recording
    } else {
        conventions::settle(raw, options, conventions)?
    };
    Ok(Told {
        is_by_clocks: matches!(format, Format::Records | Format::Table),
        initial: is_settled || recording.header.initial.is_some(),
        recording,
    })
}

/// Writes a history file.
///
/// Where the order of lines alone counts (see [`Order`](crate::Order)), JSON lines get times that
/// say the same: one that goes backwards is raised to the latest before it, and one nanosecond
/// further where a tie would make a call concurrent with a return before it. The original is kept
/// as `time_recorded`.
///
/// # Errors
/// Those of `out`, and [`io::ErrorKind::Unsupported`] for Porcupine's formats, which are only read.
pub fn write(recording: &Recording, format: Format, out: &mut impl io::Write) -> io::Result<()> {
    write_to_any(recording, format, out)
}

/// Not generic, so that writing is compiled here, for speed, and not with each caller.
fn write_to_any(
    recording: &Recording,
    format: Format,
    mut out: &mut dyn io::Write,
) -> io::Result<()> {
    match format {
        Format::JsonLines => jsonl::write(recording, &mut out),
        Format::Edn => edn::write(recording, &mut out),
        _ => {
            let message = format!("{} is a format that is only read", format.name());
            Err(io::Error::new(io::ErrorKind::Unsupported, message))
        }
    }
}
