//! The user's instructions for reading a history.

use std::path::PathBuf;
use std::time::Duration;

/// The user's options for reading a history. A field without a comment is the option of that name
/// in `testimony check --help`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reading {
    pub(crate) model: Option<String>,
    pub(crate) model_program: Option<String>,
    /// Where the model program starts, if not in the current folder.
    pub(crate) model_folder: Option<PathBuf>,
    pub(crate) level: Vec<String>,
    pub(crate) promised: Option<testimony_history::Promise>,
    pub(crate) total_amount: Option<i64>,
    pub(crate) allow_negative_balances: bool,
    pub(crate) initial: Option<String>,
    pub(crate) initial_by_key: Option<String>,
    pub(crate) excerpt: bool,
    pub(crate) format: Option<String>,
    pub(crate) failed_cas: FailedCas,
    pub(crate) keyed: Option<YesOrNo>,
    pub(crate) as_text: bool,
    pub(crate) all_succeeded: bool,
    pub(crate) not_client: Vec<String>,
    pub(crate) columns: Vec<(String, String)>,
    pub(crate) clock_error: Option<Duration>,
    pub(crate) reading_file: Option<PathBuf>,
    pub(crate) operations: Vec<(String, String)>,
    pub(crate) outcomes: Vec<(String, String)>,
    pub(crate) time_unit: Option<String>,
    /// Whether the command line uses elle-cli's options, which turns on compatibility with it.
    pub(crate) is_elle_cli: bool,
    /// Whether transactions are judged by the strongest isolation level if none is given.
    pub(crate) defaults_to_strict: bool,
    /// Rules for interpreting the history: from the file of `--reading`, and from an alternative
    /// interpretation that is being tried.
    pub(crate) entries: Vec<testimony_history::Entry>,
    /// A key and value to add to the header, to test whether correcting a misspelt key changes the
    /// verdict.
    pub(crate) header_key: Option<(&'static str, testimony_history::Value)>,
    /// Whether processes with names instead of numbers count as clients in Testimony's own formats
    /// too.
    pub(crate) has_named_clients: bool,
    /// All files that the command reads with these options.
    pub(crate) files: std::sync::Arc<[PathBuf]>,
    /// The memory limit for reading the history, in bytes.
    pub(crate) memory: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum FailedCas {
    /// A failed cas found another value if its error says so. Otherwise it says nothing about the
    /// value.
    #[default]
    Detect,
    /// The cas did not happen, and says nothing about the value.
    Silent,
    /// The cas found another value.
    Mismatch,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum YesOrNo {
    Yes,
    No,
}
