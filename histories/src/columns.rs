//! Reading a large history: in blocks and on several threads, straight into columns.
//!
//! [`read_compact`] means the same as [`read`](crate::read()) followed by
//! [`Recording::history`](crate::Recording::history), and differs only in what it keeps: no events
//! but those of processes with names, such as the nemesis. Memory is that of the columns and of a
//! few blocks, whatever the length of the file.

mod batch;
mod blocks;
pub(crate) mod foreign;
mod pairing;
mod repeats;
mod row;
mod rules;
mod scanner;
pub(crate) mod transactions;

use std::io::{self, Read};

use testimony_core::json::strings::Strings;
use testimony_core::{
    CompactHistory, Event, Header, HistoryError, Model, Place, ReadError, ReadProblem,
    Transactions, Warning,
};

use crate::account::Account;
use crate::decode::relay;
use crate::parse::decoded;
use crate::parse::detection::{self, DETECTION_BYTES};
use crate::parse::jsonl::{below_zero, error_on_line, header, is_blank};
use crate::reading::options::{Format, ReadOptions};
use blocks::Blocks;
use pairing::{Closed, ColumnPairing};
use row::Batch;
use scanner::Scanner;
use transactions::stream::scan_transactions;

/// A history file, read into columns.
#[derive(Clone, Debug)]
pub struct CompactRecording {
    /// The description of the recording.
    pub header: Header,
    /// The operations of the clients.
    pub history: CompactHistory,
    /// Where the history's model comes from.
    pub model_from: ModelFrom,
    /// The events of everything that is no client, in order, each behind its line (from 1).
    pub nemesis: Vec<(u32, Event)>,
    /// How many events there are.
    pub events: u64,
    /// How many operations completed.
    pub completed: u64,
    /// Warnings about input that the reader skipped or found odd.
    pub warnings: Vec<Warning>,
    /// Whether the format can state an initial value, so that objects start empty if none is given.
    pub tells_initial: bool,
    /// Whether the file's events are ordered by timestamps, whose clocks may have been apart.
    pub is_by_clocks: bool,
    /// How the file was interpreted; `None` for an unambiguous format without user instructions.
    pub account: Option<Account>,
    /// The file's transactions, if [`ReadOptions::takes_transactions`] allowed and the file is
    /// a usual one. The recording then has no operations.
    pub transactions: Option<Transactions>,
    /// Whether each event is known to have a line to itself, and to need no other line.
    pub is_by_lines: bool,
}

impl CompactRecording {
    /// A recording of these operations alone, in a format that states each part.
    pub fn stated(header: Header, history: CompactHistory, model_from: ModelFrom) -> Self {
        CompactRecording {
            header,
            history,
            model_from,
            nemesis: Vec::new(),
            events: 0,
            completed: 0,
            warnings: Vec::new(),
            tells_initial: true,
            is_by_clocks: false,
            account: None,
            transactions: None,
            is_by_lines: false,
        }
    }
}

/// Where the model of a history comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ModelFrom {
    /// The caller gave the model in the reader's options.
    Options,
    /// The file's header names the model.
    Header,
    /// The model was inferred from the functions that clients called.
    Functions,
}

/// Why a file makes no history.
#[derive(Debug, thiserror::Error)]
pub enum CompactError {
    /// The source failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The file's events contradict each other or the model.
    #[error(transparent)]
    History(#[from] HistoryError),
    /// Neither the options nor the header name a model, and the functions called suggest none.
    #[error("the file names no model")]
    NoModel,
    /// The file names no model, and calls a function that no model has.
    #[error("{place}: no model has the operation {name:?}")]
    UnknownOperation {
        /// Where the function is first called.
        place: Place,
        /// The function's name.
        name: Box<str>,
    },
}

/// Reads a history in any format. O(n) in its length.
///
/// `open` gives the file from its beginning. It is called once, and again only if the functions
/// called late in a file without a model suggest another one than those called early, or its
/// header names [`Model::Own`], or a long file of a foreign format has an error.
/// [`ReadOptions::takes_transactions`] adds one call, and so do JSON lines with times below
/// zero, which are read as a whole.
///
/// JSON lines are read in blocks, without an allocation for each event. Other JSON, CSV and EDN are
/// read in parts and wait packed. Files in further formats are read as a whole first.
///
/// # Errors
/// Those of `open` and of what it gives; else the same error, at the same place, as
/// [`read`](crate::read()) and [`Recording::history`](crate::Recording::history).
///
/// ```
/// use testimony_history::{ReadOptions, read_compact};
///
/// let file = br#"{"testimony":1,"model":"register"}
/// {"process":0,"type":"invoke","f":"write","value":1}
/// {"process":0,"type":"ok","f":"write"}
/// "#;
/// let recording = read_compact(|| Ok(&file[..]), &ReadOptions::default())?;
/// assert_eq!(recording.history.len(), 1);
/// assert_eq!(recording.completed, 1);
/// # Ok::<(), testimony_history::CompactError>(())
/// ```
pub fn read_compact<R: Read + Send>(
    mut open: impl FnMut() -> io::Result<R>,
    options: &ReadOptions,
) -> Result<CompactRecording, CompactError> {
    let is_as_stated = !options.rereads() && options.clock_error_nanos() == 0;
    if options.takes_transactions
        && is_as_stated
        && let Some(recording) = scan_transactions(&mut open()?, options)
    {
        return Ok(recording);
    }

    let mut open = || decoded(open()?, options);
    match read_once(&mut open, options, None)? {
        Attempt::Read(recording) => Ok(*recording),
        Attempt::Suggests(model) => match read_once(&mut open, options, Some(model))? {
            Attempt::Read(recording) => Ok(*recording),
            // The file changed between the two attempts.
            Attempt::Suggests(_) => Err(CompactError::NoModel),
        },
    }
}

enum Attempt {
    Read(Box<CompactRecording>),
    /// The functions suggest another model than the one that was tried.
    Suggests(Model),
}

/// Makes one attempt to read a history file into columns. The attempt may instead find that the
/// file needs another model, which the caller passes as `suggested` to the next attempt.
///
/// Each call of `open` gives the [`decoded`] file from its beginning.
///
/// This function is not generic, so that it is compiled in this crate, for speed.
fn read_once<'a>(
    open: &mut dyn FnMut() -> io::Result<Box<dyn Read + Send + 'a>>,
    options: &ReadOptions,
    suggested: Option<Model>,
) -> Result<Attempt, CompactError> {
    let mut source = open()?;
    let mut first_bytes = beginning(&mut source)?;

    // Our own format has a fast path, which scans it block by block.
    let format = detection::format_of(&first_bytes, options);
    let format = format.ok_or_else(|| detection::unknown_format_error(&first_bytes))?;
    if format == Format::JsonLines && allows_scanning(options, suggested) {
        let mut reader = JsonLines::start(first_bytes.as_slice().chain(source), options)?;
        if options.clock_error_nanos() > 0 {
            reader.header.set_clock_error(options.clock_error_nanos());
        }
        let attempt = reader.read(options, suggested);
        if !failed_on_negative_time(&attempt) {
            return attempt;
        }

        // Negative times are shifted by the file's first time, which a block does not know. So
        // start again, for the general parser.
        source = open()?;
        first_bytes = beginning(&mut source)?;
    }

    // The general parser reads any format, but must reach the end before it can pair calls with
    // their completions.
    let events = foreign::read(first_bytes, source, open, &without_extras(options))?;
    Ok(Attempt::Read(Box::new(foreign::pair(events, options)?)))
}

/// Whether `attempt` ended in an error about a timestamp below zero.
fn failed_on_negative_time(attempt: &Result<Attempt, CompactError>) -> bool {
    matches!(attempt, Err(CompactError::Read(error)) if below_zero(&error.problem).is_some())
}

/// Whether the settings allow the fast scanner, which takes events as they stand, and knows only
/// the functions of the bundled models.
fn allows_scanning(options: &ReadOptions, suggested: Option<Model>) -> bool {
    let has_custom_model = options.model.or(suggested) == Some(Model::Own);
    let changes_events = options.sort_by_time || options.rereads();
    !has_custom_model && !changes_events
}

fn without_extras(options: &ReadOptions) -> ReadOptions {
    ReadOptions {
        drops_extras: true,
        ..options.clone()
    }
}

/// Reads enough of the start of a file to detect its format.
fn beginning(source: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut start = Vec::new();
    loop {
        let wanted = u64::try_from(DETECTION_BYTES).unwrap_or(u64::MAX);
        let enough = start.trim_ascii_start().len() >= DETECTION_BYTES;
        if enough || (&mut *source).take(wanted).read_to_end(&mut start)? == 0 {
            return Ok(start);
        }
    }
}

fn explicit_model(header: &Header, options: &ReadOptions) -> Option<(Model, ModelFrom)> {
    let given = options.model.map(|model| (model, ModelFrom::Options));
    given.or(header.model.map(|model| (model, ModelFrom::Header)))
}

/// A file of JSON lines behind its header.
struct JsonLines<R> {
    header: Header,
    header_line_number: u32,
    /// Whether the header has no newline, and nothing follows.
    header_lacks_newline: bool,
    /// The bytes after the header in its block.
    rest_of_first_block: Vec<u8>,
    blocks: Blocks<R>,
}

impl<R: Read + Send> JsonLines<R> {
    fn start(source: R, options: &ReadOptions) -> Result<Self, CompactError> {
        let mut blocks = Blocks::new(source, options.block);
        let mut line = 0_u32;
        while let Some(mut block) = blocks.next()? {
            let mut at = 0;
            while at < block.len() {
                line = line.saturating_add(1);
                let newline = memchr::memchr(b'\n', &block[at..]);
                let end = newline.map_or(block.len(), |newline| at + newline);
                let text = &block[at..end];
                at = end + 1;
                if is_blank(text) {
                    continue;
                }
                let header = header(text, &mut Strings::default());
                return Ok(JsonLines {
                    header: header.map_err(|error| error_on_line(line, error))?,
                    header_line_number: line,
                    header_lacks_newline: newline.is_none(),
                    rest_of_first_block: block.split_off(at.min(block.len())),
                    blocks,
                });
            }
        }
        Err(CompactError::Read(ReadError {
            place: Place { line: 1, column: 1 },
            problem: ReadProblem::Empty,
        }))
    }

    /// Reads the rest of the file, and pairs its calls and completions into operations.
    ///
    /// That needs the model (the data type under test, such as a queue), which may have to be
    /// guessed. A wrong guess returns `Attempt::Suggests` with the right model, and the caller
    /// tries again with that as `suggested`.
    fn read(
        self,
        options: &ReadOptions,
        suggested: Option<Model>,
    ) -> Result<Attempt, CompactError> {
        // The options or the header may state the model. The user's own model needs the general
        // parser, which the next attempt will use.
        let stated = explicit_model(&self.header, options);
        if let Some((Model::Own, _)) = stated {
            return Ok(Attempt::Suggests(Model::Own));
        }

        // If no model is stated, guess it from the functions that the first lines call.
        let first_batch = Scanner::default().scan(self.rest_of_first_block);
        let model = match stated {
            Some((stated_model, _)) => stated_model,
            None => suggested.unwrap_or_else(|| guess_model(&first_batch)),
        };

        let pairing =
            ColumnPairing::new(model, self.header.initial.clone(), self.header_line_number)
                .with_clock_error(self.header.clock_error());
        let mut paired = pair_all_lines(pairing, first_batch, self.blocks, options.threads)?;
        if self.header_lacks_newline {
            let warning = Warning::NoFinalNewline {
                line: self.header_line_number,
            };
            paired.warnings.insert(0, warning);
        }

        if let Some((_, stated_in)) = stated {
            return finish_attempt(self.header, paired, stated_in);
        }

        // Later lines may call other functions, so check the guess against the whole file.
        match paired.called_functions.suggested_model() {
            Some(better_model) if better_model != model => Ok(Attempt::Suggests(better_model)),
            Some(_) => finish_attempt(self.header, paired, ModelFrom::Functions),
            None => Err(CompactError::NoModel),
        }
    }
}

/// The model that the functions of a batch suggest, or else a register.
fn guess_model(batch: &Batch) -> Model {
    batch.words().suggested_model().unwrap_or(Model::Register)
}

/// Pairs `first_batch`, and then the lines of the remaining `blocks`, which it scans in parallel.
fn pair_all_lines<R: Read + Send>(
    mut pairing: ColumnPairing,
    first_batch: Batch,
    blocks: Blocks<R>,
    threads_max: usize,
) -> Result<Closed, CompactError> {
    pairing.take_lines(first_batch)?;

    // Starting a thread takes longer than reading a short history.
    let threads = if blocks.has_ended { 1 } else { threads_max };
    relay::run(
        &mut relay::scanners(threads, Scanner::default),
        blocks.all(),
        |scanner, block| block.map(|text| scanner.scan(text)),
        |_, batch| Ok::<(), CompactError>(pairing.take_lines(batch?)?),
    )?;
    Ok(pairing.close())
}

/// Builds the result of an attempt that had the right model. Fails if the events did not pair up.
fn finish_attempt(
    header: Header,
    paired: Closed,
    model_from: ModelFrom,
) -> Result<Attempt, CompactError> {
    let recording = CompactRecording {
        nemesis: paired.nemesis,
        events: u64::from(paired.events),
        completed: paired.completed,
        warnings: paired.warnings,
        ..CompactRecording::stated(header, paired.history?, model_from)
    };
    Ok(Attempt::Read(Box::new(recording)))
}
