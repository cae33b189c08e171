//! Reads a history within the memory limit.

use std::io;
use std::path::Path;

use testimony_history::{
    CompactError, CompactHistory, CompactRecording, Header, Model, ModelFrom, ReadOptions,
    ReadProblem, RecordedHistory, Warning, read_compact,
};

use super::{hints, misspelt};
use crate::files::reading::promising_model;
use crate::files::source::Source;
use crate::shell::failure::Failure;
use crate::shell::memory;

/// How many bytes are read between two checks of the process's memory.
const CHECK_EVERY: usize = 1 << 22;

/// A reader that fails once the process uses more memory than the limit.
struct Metered {
    bytes: Box<dyn io::Read + Send>,
    unchecked: usize,
    limit: Option<u64>,
}

impl io::Read for Metered {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.unchecked >= CHECK_EVERY {
            self.unchecked = 0;
            if self
                .limit
                .is_some_and(|limit| memory::resident() > Some(limit))
            {
                return Err(io::ErrorKind::OutOfMemory.into());
            }
        }
        let most = buffer.len().min(CHECK_EVERY);
        let read = self.bytes.read(&mut buffer[..most])?;
        self.unchecked += read;
        Ok(read)
    }
}

/// Parses the history in `source`, and collects the warnings about it. `None` if it does not fit
/// the memory limit.
pub(super) fn read(
    name: &str,
    source: &Source,
    options: &ReadOptions,
) -> Result<Option<CompactRecording>, Failure> {
    let open = || open_with_memory_limit(source, options.memory_limit);
    let mut parsed = match read_compact(open, options) {
        Ok(parsed) => parsed,
        Err(error) if is_out_of_memory(&error) => return Ok(None),
        Err(error) => return Err(hints::explained(name, error, source, options)),
    };
    complete_warnings(&mut parsed);
    Ok(Some(parsed))
}

/// Opens `source` so that reading fails once the process uses more than `limit` bytes.
fn open_with_memory_limit(source: &Source, limit: Option<u64>) -> io::Result<Metered> {
    Ok(Metered {
        bytes: source.open()?,
        unchecked: 0,
        limit,
    })
}

/// Adds the warnings about how the fields were interpreted, and those about the header.
fn complete_warnings(parsed: &mut CompactRecording) {
    let CompactRecording {
        header,
        warnings,
        account,
        ..
    } = parsed;
    if let Some(account) = account {
        account.complete(warnings);
    }
    let misspelt_keys = misspelt::keys(header);
    warnings.extend(misspelt_keys.map(|(found, known)| Warning::MisspeltKey { found, known }));
    warnings.extend(header.not_judged().into_iter().map(Warning::NotJudged));
}

/// An empty placeholder for a history that could not be read within the memory limit.
pub(super) fn empty_recording() -> CompactRecording {
    let nothing = RecordedHistory::from_operations(Vec::new());
    let history = CompactHistory::of(Model::Register, &nothing);
    CompactRecording::stated(Header::default(), history, ModelFrom::Functions)
}

fn is_out_of_memory(error: &CompactError) -> bool {
    match error {
        CompactError::Io(error) => error.kind() == io::ErrorKind::OutOfMemory,
        CompactError::Read(error) => error.problem == ReadProblem::OutOfMemory,
        _ => false,
    }
}

/// The workload of a history that Maelstrom has stored as `WORKLOAD/TIME/history.edn`.
pub(super) fn workload_of(path: &Path) -> Option<String> {
    let path = path.canonicalize().ok()?;
    if path.file_stem()? != "history" {
        return None;
    }
    let folder = path.parent()?.parent()?.file_name()?.to_str()?;
    promising_model(folder).map(|_| folder.to_owned())
}
