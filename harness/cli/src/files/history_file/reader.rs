//! Reads a history by the fastest reader that fits it, within the memory limit.

use std::io;

use anyhow::anyhow;
use testimony_history::account::Account;
use testimony_history::intake::scan_transactions;
use testimony_history::{
    CompactError, CompactHistory, CompactOptions, CompactRecording, Format, Header, HistoryProblem,
    Model, ModelFrom, ReadError, ReadProblem, RecordedHistory, Transactions, Warning,
    read_compact_by,
};

use super::misspelt;
use crate::files::reading::{Understood, lacking_model};
use crate::files::source::Source;
use crate::shell::args::Reading;
use crate::shell::failure::Failure;
use crate::shell::{limits, memory};

/// After so many bytes of a file, the memory of the process is looked at.
const LOOK_EVERY: usize = 1 << 22;

/// A history as its reader gives it.
pub(super) struct Read {
    pub(super) recording: CompactRecording,
    /// Its transactions, if the reader that knows only those took it.
    pub(super) scanned: Option<Transactions>,
    pub(super) tells_initial: bool,
    pub(super) is_by_clocks: bool,
    pub(super) account: Account,
    pub(super) is_too_large: bool,
}

/// Bytes that end in an error once the process has grown past a limit.
struct Metered {
    bytes: Box<dyn io::Read + Send>,
    unchecked: usize,
    limit: Option<u64>,
}

impl io::Read for Metered {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.unchecked >= LOOK_EVERY {
            self.unchecked = 0;
            if self
                .limit
                .is_some_and(|limit| memory::resident() > Some(limit))
            {
                return Err(io::ErrorKind::OutOfMemory.into());
            }
        }
        let most = buffer.len().min(LOOK_EVERY);
        let read = self.bytes.read(&mut buffer[..most])?;
        self.unchecked += read;
        Ok(read)
    }
}

pub(super) fn read(
    name: &str,
    source: &Source,
    reading: &Reading,
    understood: &Understood,
) -> Result<Read, Failure> {
    let options = CompactOptions {
        read: understood.options,
        model: reading.model()?,
        threads: limits::cores(),
        ..CompactOptions::default()
    };
    let (unchecked, limit) = (0, reading.memory);
    let open = || {
        source.open().map(|bytes| Metered {
            bytes,
            unchecked,
            limit,
        })
    };
    let is_plain = reading.initial.is_none() && !reading.as_text && reading.clock_error.is_none();
    let scan = || scan_transactions(&mut open().ok()?, &options);
    let scanned = (is_plain && !understood.rereads).then(scan).flatten();
    let mut read = match scanned.filter(|(transactions, _)| !leaves_order_open(transactions)) {
        Some((transactions, recording)) => Read {
            scanned: Some(transactions),
            tells_initial: has_header(source),
            ..Read::of(recording)
        },
        None => match read_compact_by(open, &options, &understood.conventions) {
            Ok(intake) => Read {
                tells_initial: intake.tells_initial,
                is_by_clocks: intake.is_by_clocks,
                account: intake.account.unwrap_or_default(),
                ..Read::of(intake.recording)
            },
            Err(error) if is_out_of_memory(&error) => return Ok(Read::too_large()),
            Err(error) => return Err(unread(name, error)),
        },
    };
    let CompactRecording {
        header, warnings, ..
    } = &mut read.recording;
    // The account gives the true reason for each record, and lists the unread fields of any format.
    warnings.retain(|it| !matches!(it, Warning::NoSuccess { .. } | Warning::NamesUnread { .. }));
    warnings.extend(read.account.groups.iter().cloned());
    if !read.account.unread.is_empty() {
        let names = read.account.unread.iter().take(8).cloned().collect();
        warnings.push(Warning::NamesUnread { names });
    }
    let keys = misspelt::keys(header);
    warnings.extend(keys.map(|(found, known)| Warning::MisspeltKey { found, known }));
    Ok(read)
}

impl Read {
    fn of(recording: CompactRecording) -> Self {
        Read {
            recording,
            scanned: None,
            tells_initial: true,
            is_by_clocks: false,
            account: Account::default(),
            is_too_large: false,
        }
    }

    fn too_large() -> Self {
        let nothing = RecordedHistory::from_operations(Vec::new());
        Read {
            is_too_large: true,
            ..Read::of(CompactRecording {
                header: Header::default(),
                history: CompactHistory::of(Model::Register, &nothing),
                model_from: ModelFrom::Functions,
                nemesis: Vec::new(),
                events: 0,
                completed: 0,
                warnings: Vec::new(),
            })
        }
    }
}

/// Whether the times of scanned transactions give another order than their lines, so that the
/// general reader has to doubt it. In a long file, a call that is stamped within a millisecond
/// before an earlier line's return is the usual delay of a recorder, and not worth that reader.
fn leaves_order_open(transactions: &Transactions) -> bool {
    let is_long = transactions.spans().len() > 100_000;
    transactions.times_contradict_lines(if is_long { 1_000_000 } else { 0 })
}

/// Whether a file of scanned transactions begins with our header, in JSON lines or in EDN.
fn has_header(source: &Source) -> bool {
    let mut start = Vec::new();
    let read = source
        .open()
        .and_then(|it| io::Read::read_to_end(&mut io::Read::take(it, 4096), &mut start));
    read.is_ok()
        && (Format::detect(&start) == Format::JsonLines || start.starts_with(b";; testimony "))
}

fn is_out_of_memory(error: &CompactError) -> bool {
    match error {
        CompactError::Io(error) => error.kind() == io::ErrorKind::OutOfMemory,
        CompactError::Read(error) => error.problem == ReadProblem::OutOfMemory,
        _ => false,
    }
}

/// Why a file makes no history, and what helps.
pub(crate) fn unread(name: &str, error: CompactError) -> Failure {
    let operation = match &error {
        CompactError::UnknownOperation { name, .. } => Some(name),
        CompactError::History(error) => match &error.problem {
            HistoryProblem::UnknownFunction { f, .. } => Some(f),
            _ => None,
        },
        _ => None,
    };
    let hint = operation.map(|operation| {
        let option = |meant| testimony_lab::quoted(&format!("{operation}={meant}"));
        lacking_model(operation).unwrap_or_else(|| {
            format!(
                "leave it out with --operations {}, rename it as in --operations {}, or judge it \
                 with a model of your own (--model-program)",
                option("skip"),
                option("write")
            )
        })
    });
    match error {
        CompactError::Io(error) => {
            Failure::usage(anyhow!(error).context(format!("{name} cannot be read")))
        }
        CompactError::Read(error) => refused(name, error),
        CompactError::NoModel => Failure::usage(anyhow!("{name}: {error}; give --model")),
        error => Failure::usage_with_hint(anyhow!(error).context(name.to_owned()), hint.as_deref()),
    }
}

pub(crate) fn refused(name: &str, error: ReadError) -> Failure {
    let hint = error.hint();
    Failure::usage_with_hint(anyhow!(error).context(name.to_owned()), hint)
}
