//! Reads the history of a workload program event by event, and merges it into that of its run,
//! which has the faults.

use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use testimony_engine::Nanos;
use testimony_engine::scenario::secrets::Secrets;
use testimony_history::{
    Event, EventReader, EventWriter, Format, Header, Model, ReadOptions, Recording, read,
};

use super::context::TestContext;
use super::program::HISTORY;
use crate::recording::history::calendar;

/// The largest history of a program, in MiB: about two million operations.
const HISTORY_MAX: u64 = 512;
/// How many bytes are read at a time.
const PIECE: u64 = 1 << 18;
/// How many of the last bytes are read again with the next chunk, to notice that the program has
/// replaced the file.
const OVERLAP: usize = 256;

/// Yields the events in a program's history file on the clock of the run, also while the program
/// still writes it. Its memory does not grow with the file.
pub(super) struct HistoryReader {
    path: PathBuf,
    secrets: Arc<Secrets>,
    model: Model,
    clock: RunClock,
    has_program_ended: bool,
    pass: Pass,
}

/// What is needed to put the times of a program on the clock of its run.
struct RunClock {
    program_start: Nanos,
    /// The run's time at the moment `known_date`. The pair converts dates to times of the run.
    known_time: Nanos,
    known_date: DateTime<Utc>,
}

/// How far one pass through the file has come.
#[derive(Default)]
struct Pass {
    bytes_read: u64,
    last_bytes: Vec<u8>,
    lines: EventReader,
    /// How the program's times map to the run's. It is known from the first event on.
    origin: Option<Origin>,
    is_at_end: bool,
    is_finished: bool,
}

/// One moment, on the clock of the program and on that of the run.
#[derive(Clone, Copy)]
struct Origin {
    in_file: u64,
    in_run: Nanos,
}

impl HistoryReader {
    /// A reader for a program that was started at `start`, and may not have written anything yet.
    pub(super) fn new(context: &TestContext, start: Nanos, now: Nanos) -> Self {
        HistoryReader {
            path: context.folder.file(HISTORY),
            secrets: Arc::clone(context.shell.spawner.secrets()),
            model: context.plan.model(),
            clock: RunClock {
                program_start: start,
                known_time: now,
                known_date: calendar(),
            },
            has_program_ended: false,
            pass: Pass::default(),
        }
    }

    /// The next event, or `None` if the file has no further complete line at present. If a running
    /// program saves another history in the file, the events begin again with the first of that.
    pub(super) fn next_event(&mut self, now: Nanos) -> Result<Option<Event>, String> {
        let event = self.next_recorded_event();
        let event = event.map_err(|why| self.secrets.redact(&why).into_owned())?;
        let Some(header) = self.pass.lines.header() else {
            return Ok(None);
        };
        if let Some(other) = header.model
            && other != self.model
        {
            let model = self.model;
            return Err(format!(
                "its model is {other}, and that of [system.workload] is {model}"
            ));
        }
        let Some(mut event) = event else {
            return Ok(None);
        };
        self.secrets.redact_event(&mut event);
        let time = event.time.ok_or("an event has no `time`")?;
        let find_origin = || self.clock.origin(header, time, now);
        let origin = *self.pass.origin.get_or_insert_with(find_origin);
        let elapsed = time.saturating_sub(origin.in_file);
        event.time = Some(elapsed.saturating_add(origin.in_run.0));
        Ok(Some(event))
    }

    /// Restarts reading at the first event, and keeps the mapping from the program's times to the
    /// run's.
    pub(super) fn rewind(&mut self) {
        self.pass = Pass {
            origin: self.pass.origin,
            ..Pass::default()
        };
    }

    /// Takes the file as complete, so that its last line counts even without a newline.
    fn note_end_of_program(&mut self) -> Result<(), String> {
        self.has_program_ended = true;
        let status = self.path.metadata().ok().filter(fs::Metadata::is_file);
        let status = status.ok_or("the program has not written $TESTIMONY_HISTORY")?;
        check_length(status.len())
    }

    fn next_recorded_event(&mut self) -> Result<Option<Event>, String> {
        while !self.pass.is_finished {
            let next = self.pass.lines.next_event();
            if let Some(placed) = next.map_err(|error| error.to_string())? {
                return Ok(Some(placed.event));
            }
            if self.pass.is_at_end {
                self.pass.is_finished = true;
                let last = self.pass.lines.finish();
                let (placed, _warning) = last.map_err(|error| error.to_string())?;
                return Ok(placed.map(|placed| placed.event));
            }
            let piece = self.next_piece()?;
            if piece.is_empty() && !self.has_program_ended {
                break;
            }
            self.pass.feed(&piece);
            check_length(self.pass.bytes_read)?;
        }
        Ok(None)
    }

    /// The bytes after those that were read. There are none at the present end of the file.
    fn next_piece(&mut self) -> Result<Vec<u8>, String> {
        let overlap = self.pass.last_bytes.len();
        let mut piece = match self.piece_at(self.pass.bytes_read - overlap as u64) {
            Ok(piece) => piece,
            Err(error) if error.kind() == io::ErrorKind::NotFound && !self.has_program_ended => {
                return Ok(Vec::new());
            }
            Err(error) => return Err(error.to_string()),
        };
        if piece.starts_with(&self.pass.last_bytes) {
            return Ok(piece.split_off(overlap));
        }
        if self.has_program_ended {
            return Err("it was changed after the program had ended".to_owned());
        }
        self.pass = Pass::default();
        self.next_piece()
    }

    fn piece_at(&self, offset: u64) -> io::Result<Vec<u8>> {
        // Opening a named pipe would block the run.
        if !self.path.metadata()?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        let mut file = File::open(&self.path)?;
        file.seek(SeekFrom::Start(offset))?;
        let mut piece = Vec::new();
        file.take(PIECE).read_to_end(&mut piece)?;
        Ok(piece)
    }
}

impl Pass {
    /// Takes the next bytes of the file. An empty piece is its end.
    fn feed(&mut self, piece: &[u8]) {
        self.is_at_end = piece.is_empty();
        self.bytes_read += piece.len() as u64;
        self.last_bytes.extend_from_slice(piece);
        let surplus = self.last_bytes.len().saturating_sub(OVERLAP);
        self.last_bytes.drain(..surplus);
        self.lines.feed(piece);
    }
}

impl RunClock {
    fn origin(&self, header: &Header, first_time: u64, now: Nanos) -> Origin {
        // Testimony's recorders write the start of their clock into the header. Otherwise assume
        // that the clock began with the program.
        let in_run = match self.time_of_start(header) {
            Some(started) if started <= now => started.max(self.program_start),
            _ => self.program_start,
        };
        // If the first timestamp is later than the run's present time, its clock has another zero,
        // such as the boot. Then count from that event.
        let in_file = if first_time > now.0 { first_time } else { 0 };
        Origin { in_file, in_run }
    }

    fn time_of_start(&self, header: &Header) -> Option<Nanos> {
        let started = DateTime::parse_from_rfc3339(header.started.as_deref()?).ok()?;
        let distance = started.signed_duration_since(self.known_date);
        let time = self
            .known_time
            .0
            .checked_add_signed(distance.num_nanoseconds()?)?;
        Some(Nanos(time))
    }
}

fn check_length(bytes: u64) -> Result<(), String> {
    if bytes > HISTORY_MAX << 20 {
        return Err(format!("it is larger than {HISTORY_MAX} MiB"));
    }
    Ok(())
}

/// Checks the history of a program that ran during `life`, which ends now, and returns a reader at
/// its first event. It shows each event to `note`.
pub(super) fn check_program(
    context: &TestContext,
    life: Range<Nanos>,
    mut note: impl FnMut(&Event),
) -> Result<HistoryReader, String> {
    let mut reader = HistoryReader::new(context, life.start, life.end);
    reader.note_end_of_program()?;
    while let Some(event) = reader.next_event(life.end)? {
        note(&event);
    }
    reader.rewind();
    Ok(reader)
}

/// Merges two event logs by time: the injected faults in the file at `path`, and the operations
/// that the user's workload program has recorded. The result replaces the file.
///
/// Calls `on_program_event` for each of the program's events.
pub(super) fn merge(
    path: &Path,
    mut program_history: HistoryReader,
    mut on_program_event: impl FnMut(&Event),
) -> io::Result<()> {
    let fault_history = read_json_lines(path)?;
    let mut faults = fault_history.events.into_iter().peekable();

    // Read the first event now, because the program's header is only parsed on the way to it.
    let mut next_event = read_next_event(&mut program_history)?;
    let header = merge_headers(fault_history.header, &program_history);

    // Write to a temporary file, so that an error leaves the original intact.
    let temporary_path = path.with_file_name(".history.jsonl");
    let mut file = BufWriter::new(File::create(&temporary_path)?);
    let mut merged = RenumberingWriter::new(EventWriter::new(&header, &mut file));

    // Both logs are sorted already, so put the earlier faults in front of each event.
    while let Some(event) = next_event {
        while let Some(earlier_fault) = faults.next_if(|fault| fault.time < event.time) {
            merged.append(earlier_fault)?;
        }
        on_program_event(&event);
        merged.append(event)?;
        next_event = read_next_event(&mut program_history)?;
    }
    for remaining_fault in faults {
        merged.append(remaining_fault)?;
    }

    merged.writer.finish()?;
    file.flush()?;
    fs::rename(temporary_path, path)
}

/// Reads a whole history in the JSON Lines format.
fn read_json_lines(path: &Path) -> io::Result<Recording> {
    let options = ReadOptions {
        format: Some(Format::JsonLines),
        ..ReadOptions::default()
    };
    read(&fs::read(path)?, &options).map_err(io::Error::other)
}

/// Reads the next event of a history that has been read once before.
fn read_next_event(history: &mut HistoryReader) -> io::Result<Option<Event>> {
    // The reader was created when the program ended, and has kept that time.
    let end_time = history.clock.known_time;
    history
        .next_event(end_time)
        .map_err(|why| io::Error::other(format!("{HISTORY} cannot be read again: {why}")))
}

/// Gives the run's `header` the initial value and the extra fields of the program's header.
fn merge_headers(mut header: Header, program_history: &HistoryReader) -> Header {
    let program_header = program_history
        .pass
        .lines
        .header()
        .cloned()
        .unwrap_or_default();
    let secrets = &program_history.secrets;
    header.initial = program_header.initial;
    if let Some(initial) = &mut header.initial {
        secrets.redact_judged(initial);
    }
    for (key, mut value) in program_header.extra {
        // A field of the header may name the promise or the level.
        secrets.redact_judged(&mut value);
        header.set(&key, value);
    }
    header
}

/// Writes events with consecutive indices from zero.
struct RenumberingWriter<'a> {
    writer: EventWriter<'a>,
    next_index: u64,
}

impl<'a> RenumberingWriter<'a> {
    fn new(writer: EventWriter<'a>) -> Self {
        RenumberingWriter {
            writer,
            next_index: 0,
        }
    }

    fn append(&mut self, mut event: Event) -> io::Result<()> {
        event.index = self.next_index;
        self.next_index += 1;
        self.writer.write(&event)
    }
}

#[cfg(test)]
mod tests;
