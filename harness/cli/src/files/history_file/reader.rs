//! Reads a history within the memory limit.

use std::io;
use std::path::Path;

use testimony_history::intake::Intake;
use testimony_history::{
    CompactError, CompactHistory, CompactOptions, CompactRecording, Header, Model, ModelFrom,
    ReadProblem, RecordedHistory, Warning, read_compact_by,
};

use super::{hints, misspelt};
use crate::files::reading::options::Reading;
use crate::files::reading::{ReadSettings, promising_model};
use crate::files::source::Source;
use crate::shell::failure::Failure;
use crate::shell::{limits, memory};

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
    reading: &Reading,
    settings: &ReadSettings,
) -> Result<Option<Intake>, Failure> {
    let options = CompactOptions {
        read: settings.options,
        model: reading.model()?,
        threads: limits::cores(),
        ..CompactOptions::default()
    };
    let open = || open_with_memory_limit(source, reading.memory);
    let mut parsed = match read_compact_by(open, &options, &settings.conventions) {
        Ok(parsed) => parsed,
        Err(error) if is_out_of_memory(&error) => return Ok(None),
        Err(error) => return Err(hints::explained(name, error, source, settings)),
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
fn complete_warnings(parsed: &mut Intake) {
    let CompactRecording {
        header, warnings, ..
    } = &mut parsed.recording;
    if let Some(account) = &parsed.account {
        account.complete(warnings);
    }
    let misspelt_keys = misspelt::keys(header);
    warnings.extend(misspelt_keys.map(|(found, known)| Warning::MisspeltKey { found, known }));
    warnings.extend(header.not_judged().into_iter().map(Warning::NotJudged));
}

/// An empty placeholder for a history that could not be read within the memory limit.
pub(super) fn empty_intake() -> Intake {
    let nothing = RecordedHistory::from_operations(Vec::new());
    Intake::stated(CompactRecording {
        header: Header::default(),
        history: CompactHistory::of(Model::Register, &nothing),
        model_from: ModelFrom::Functions,
        nemesis: Vec::new(),
        events: 0,
        completed: 0,
        warnings: Vec::new(),
    })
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
