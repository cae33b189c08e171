//! Converts the conventions of foreign recorders to the explicit fields of our own format.
//!
//! Our format says of each part of an event what it is. Others leave it open: what an operation
//! answered stands in the `value` of its completion, a key stands before its value in a pair,
//! clients have names. These conventions have their one home here. A reader of a foreign format
//! hands over its events as they stand in the file, to an [`Interpreter`]. When the file has
//! ended, rules are inferred from it, and then applied to one operation at a time, so that
//! afterwards the events are as our format has them.
//!
//! **The shape of a file decides how it is read, never the verdict**: each rule looks at all events
//! alike, and none asks whether the history would be linearizable if it were read otherwise.

mod extras;
mod file_statistics;
mod interpreted;
mod interpreter;
mod messages;
mod outcomes;
pub(crate) mod packed;
mod rules;
mod times;
mod transactions;
mod unpacking;
mod unused;
mod updates;

use std::sync::Arc;

use testimony_core::{Model, ReadError, ReadProblem};

use crate::reading::definition::{Entry, Reading};
use crate::reading::fields::Named;
pub(crate) use interpreted::Interpreted;
pub(crate) use interpreter::{Interpreter, RecordShape};
pub(crate) use outcomes::SuggestedOutcome;
pub(crate) use rules::clients::{is_known, names_fault};
pub(crate) use rules::keys::KeyedValueHint;
pub(crate) use rules::roles::is_blank;
pub(crate) use rules::synonyms::{
    has_result, is_read, known, looks_up, removes, store_command_function, writes,
};
pub(crate) use transactions::{is_transaction, unnamed_process};
pub(crate) use unpacking::{Events, UnclearFailures, Unpacker};

/// The user's instructions for reading a foreign format, beyond [`ReadOptions`].
///
/// ```
/// use testimony_history::{Conventions, Model};
///
/// let conventions = Conventions::new()
///     .model(Model::Queue)
///     .not_client("monitor");
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Conventions {
    pub(crate) model: Option<Model>,
    /// Names of processes that are no clients.
    pub(crate) not_clients: Vec<Arc<str>>,
    /// Whether clients may have names in our own formats too.
    pub(crate) has_named_clients: bool,
    /// Columns of a table: our name, and the one in the file.
    pub(crate) columns: Vec<(Arc<str>, Arc<str>)>,
    /// How far clocks may be wrong, in nanoseconds.
    pub(crate) clock_error: u64,
    reading: Reading,
    /// How many bytes reading may take.
    pub(crate) memory_limit: Option<u64>,
    /// Whether the fields that nothing reads are dropped from the events of clients.
    pub(crate) drops_extras: bool,
    /// Whether objects start with a value other than null.
    pub(crate) starts_filled: bool,
    /// Whether the file is a part of a longer history.
    pub(crate) is_excerpt: bool,
    /// Whether transactions may be read into columns of their own.
    pub(crate) takes_transactions: bool,
    /// How many threads read, the calling one included. 0 means 1.
    pub(crate) threads: usize,
    /// How many bytes a thread reads at a time, if that is to be less than usual.
    pub(crate) block: Option<usize>,
}

impl Conventions {
    /// No instructions: everything is inferred from the file.
    pub fn new() -> Self {
        Conventions::default()
    }

    /// Sets the model of the recording.
    #[must_use]
    pub fn model(self, model: Model) -> Self {
        Conventions {
            model: Some(model),
            ..self
        }
    }

    /// A process of this name is no client, whatever it calls.
    #[must_use]
    pub fn not_client(mut self, name: &str) -> Self {
        self.not_clients.push(Arc::from(name));
        self
    }

    /// Processes with names that call operations are clients in our own formats too.
    #[must_use]
    pub fn named_clients(mut self) -> Self {
        self.has_named_clients = true;
        self
    }

    /// A table has this part of an operation (`client`, `f`, `key`, `value`, `start`, `end`,
    /// `result`, ...) in a column, or under a key, of another name.
    #[must_use]
    pub fn column(mut self, part: &str, name: &str) -> Self {
        self.columns.push((Arc::from(part), Arc::from(name)));
        self
    }

    /// Sets how far the clocks of different processes may be apart. Each operation is taken to last
    /// that much longer at both ends. The value becomes the header's `clock-error`.
    #[must_use]
    pub fn clock_error(self, nanoseconds: u64) -> Self {
        Conventions {
            clock_error: nanoseconds,
            ..self
        }
    }

    /// Adds the entries of a reading, in place of earlier ones about the same things.
    #[must_use]
    pub fn reading(mut self, reading: &Reading) -> Self {
        for entry in reading.entries() {
            self.reading.set(entry.clone());
        }
        self
    }

    /// Reading gives up with [`ReadProblem::OutOfMemory`] before it takes more bytes than these.
    #[must_use]
    pub fn memory_limit(self, bytes: u64) -> Self {
        Conventions {
            memory_limit: Some(bytes),
            ..self
        }
    }

    /// Objects start with a value other than null. That may be how clients show a missing key, so a
    /// compare-and-set that fails with "no such key" is not taken to have found null.
    #[must_use]
    pub fn starts_filled(self) -> Self {
        Conventions {
            starts_filled: true,
            ..self
        }
    }

    /// The transactions are a part of a longer history, so a process may start with a completion.
    /// It becomes the header's `excerpt`.
    #[must_use]
    pub fn excerpt(self) -> Self {
        Conventions {
            is_excerpt: true,
            ..self
        }
    }

    /// Lets [`read_compact_by`](crate::read_compact_by) return the usual histories of transactions
    /// as [`Transactions`](crate::Transactions) and without operations, which takes far less
    /// memory.
    #[must_use]
    pub fn transactions_in_columns(self) -> Self {
        Conventions {
            takes_transactions: true,
            ..self
        }
    }

    /// Sets how many threads may read a long file, the calling one included. The result does not
    /// depend on it.
    #[must_use]
    pub fn threads(self, threads: usize) -> Self {
        Conventions { threads, ..self }
    }

    /// All of the user's instructions as one reading. A column is shorthand for a `Fields` entry.
    pub(crate) fn user_reading(&self) -> Result<Reading, ReadError> {
        let mut columns = Reading::default();
        for (part, name) in &self.columns {
            let unknown = || ReadError::of_file(ReadProblem::UnknownPart(part.as_ref().into()));
            let Named { part, unit, .. } = Named::of(part).ok_or_else(unknown)?;
            let mut names = columns.fields(part).unwrap_or_default().to_vec();
            names.push(Arc::clone(name));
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
