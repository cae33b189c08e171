//! The formats, and the options for reading them.

use std::sync::Arc;
use std::time::Duration;

use encoding_rs::Encoding;
use testimony_core::{Model, ReadError, ReadProblem};

use crate::reading::definition::{Entry, Reading};
use crate::reading::fields::Named;

/// A way to write a history down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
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
    /// CSV, with a row for each event or operation.
    Table,
    /// Transactions as Plume, PolySI and IsoVista write them: `w(key,value,session,transaction)`.
    Plume,
    /// Transactions as AWDIT's tests have them: `w key value`.
    Awdit,
    /// dbcop's transactions, in bincode, JSON or text.
    Dbcop,
    /// Cobra's binary logs of transactions.
    Cobra,
}

/// The meaning of a failed compare-and-set in a recording of a foreign format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum FailedCas {
    /// The failure means only that the operation had no effect.
    Silent,
    /// The failure means that the comparison did not match.
    Mismatch,
    /// The failure is a mismatch if it reports the value that was found, or if its error clearly
    /// refers to the value. Otherwise it only had no effect.
    #[default]
    Detect,
}

/// Whether the values in EDN are pairs of a key and a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Keyed {
    /// Values are pairs if reads ask for `[k nil]`. Without reads, they are pairs if one is tagged
    /// as a tuple, or if every call's value is a pair and that of every cas `[k [old new]]`.
    #[default]
    Detect,
    /// Every value is a `[key value]` pair; anything else is an error.
    Yes,
    /// Values are never split into a key and a value.
    No,
}

/// How to read a file. By default, everything is inferred from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadOptions {
    /// The format; `None` looks at the content.
    pub format: Option<Format>,
    /// The encoding of a file that has no byte order mark; `None` is UTF-8.
    pub encoding: Option<&'static Encoding>,
    /// The model. `None` takes it from the header, or else from the functions called.
    pub model: Option<Model>,
    /// The meaning of a failed compare-and-set.
    pub failed_cas: FailedCas,
    /// Whether values are pairs of a key and a value.
    pub keyed: Keyed,
    /// Sort events by time instead of refusing times that go backwards.
    pub sort_by_time: bool,
    /// The names of processes that are no clients, whatever they call.
    pub not_clients: Vec<Arc<str>>,
    /// Whether processes with names that call operations are clients in our own formats too.
    pub has_named_clients: bool,
    /// Parts of an operation (`client`, `key`, `start`, ...), each with the name of its field.
    pub columns: Vec<(String, String)>,
    /// What the file's fields and words mean. Its entries overrule `columns`.
    pub reading: Reading,
    /// How far the clocks of different processes may be apart. Each operation is taken to last that
    /// much longer at both ends. The value becomes the header's `clock-error`.
    pub clock_error: Option<Duration>,
    /// Whether objects start with a value other than null. That may be how clients show a missing
    /// key, so a compare-and-set that fails with "no such key" is not taken to have found null.
    pub starts_filled: bool,
    /// Whether the transactions are a part of a longer history, so that a process may start with a
    /// completion. It becomes the header's `excerpt`.
    pub is_excerpt: bool,
    /// Whether the fields that nothing reads are dropped from the events of clients. Columns never
    /// hold them.
    pub drops_extras: bool,
    /// Whether [`read_compact`](crate::read_compact) may return the usual histories of transactions
    /// as [`Transactions`](crate::Transactions) and without operations, in far less memory.
    pub takes_transactions: bool,
    /// Reading gives up with [`ReadProblem::OutOfMemory`] before it takes more bytes than these.
    pub memory_limit: Option<u64>,
    /// How many threads may read a long file, the calling one included. The result does not depend
    /// on it.
    pub threads: usize,
    /// The most bytes that a thread reads at a time.
    pub block: usize,
}

impl Default for ReadOptions {
    fn default() -> Self {
        ReadOptions {
            format: None,
            encoding: None,
            model: None,
            failed_cas: FailedCas::default(),
            keyed: Keyed::default(),
            sort_by_time: false,
            not_clients: Vec::new(),
            has_named_clients: false,
            columns: Vec::new(),
            reading: Reading::default(),
            clock_error: None,
            starts_filled: false,
            is_excerpt: false,
            drops_extras: false,
            takes_transactions: false,
            memory_limit: None,
            threads: 1,
            block: 1 << 20,
        }
    }
}

impl ReadOptions {
    /// Whether these options change the events even of a format that states each part, so that a
    /// line cannot be read by itself.
    pub fn rereads(&self) -> bool {
        self.has_user_instructions()
            || self.failed_cas != FailedCas::Detect
            || self.keyed == Keyed::Yes
    }

    /// The clock error in nanoseconds; 0 without one.
    pub(crate) fn clock_error_nanos(&self) -> u64 {
        let nanoseconds = self.clock_error.unwrap_or_default().as_nanos();
        u64::try_from(nanoseconds).unwrap_or(u64::MAX)
    }

    /// All of the user's instructions as one reading. A column is shorthand for a `Fields` entry.
    pub(crate) fn user_reading(&self) -> Result<Reading, ReadError> {
        let mut columns = Reading::default();
        for (part, name) in &self.columns {
            let unknown = || ReadError::of_file(ReadProblem::UnknownPart(part.as_str().into()));
            let Named { part, unit, .. } = Named::of(part).ok_or_else(unknown)?;
            let mut names = columns.fields(part).unwrap_or_default().to_vec();
            names.push(name.as_str().into());
            columns.set(Entry::Fields(part, names, unit));
        }
        let entries = columns.entries().iter().chain(self.reading.entries());
        Ok(entries.cloned().collect())
    }

    /// Whether any instruction needs the reader of foreign formats, even for our own format.
    pub(crate) fn has_user_instructions(&self) -> bool {
        let is_number = |name: &Arc<str>| name.parse::<u64>().is_ok();
        // Our own formats state every outcome, so an entry for missing outcomes changes nothing.
        let is_of_silence =
            |entry: &Entry| matches!(entry, Entry::Outcome(word, _) if word.is_empty());
        !self.columns.is_empty()
            || self.is_excerpt
            || self.has_named_clients
            || !self.reading.entries().iter().all(is_of_silence)
            || self.not_clients.iter().any(is_number)
    }
}

impl Format {
    /// Every format, in the order of the documentation.
    pub fn all() -> impl Iterator<Item = Format> {
        [
            Format::JsonLines,
            Format::Edn,
            Format::PorcupineLog,
            Format::PorcupineKv,
            Format::JepsenText,
            Format::JepsenLog,
            Format::Records,
            Format::Table,
            Format::Plume,
            Format::Awdit,
            Format::Dbcop,
            Format::Cobra,
        ]
        .into_iter()
    }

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
            Format::Plume => "plume",
            Format::Awdit => "awdit",
            Format::Dbcop => "dbcop",
            Format::Cobra => "cobra",
        }
    }

    /// The format of that name, or of the program that writes it, if there is one.
    pub fn from_name(word: &str) -> Option<Self> {
        match word {
            "json" | "json-lines" | "testimony" => Some(Format::JsonLines),
            "jepsen" | "knossos" => Some(Format::Edn),
            "polysi" => Some(Format::Plume),
            "porcupine-etcd" => Some(Format::PorcupineLog),
            _ => Format::all().find(|format| format.name() == word),
        }
    }
}
