//! The file formats, and reading and writing in any of them.

pub(crate) mod detection;
pub mod edn;
pub(crate) mod jepsen;
pub(crate) mod jsonl;
pub(crate) mod porcupine;
pub(crate) mod records;
mod robustness;
mod sessions;

use std::borrow::Cow;
use std::io;

use testimony_core::json::lines;
use testimony_core::{Recording, Warning};

use crate::account::{Account, DraftReading};
use crate::decode::encoding::{self, DETECTION_BYTES, TextEncoding, Zeros};
use crate::decode::window::Window;
use crate::interpret::{Conventions, Interpreted, Interpreter};
use crate::reading::definition::Entry;
use crate::reading::fields::Part;
use sessions::detect_binary;

pub use testimony_core::{EventWriter, ReadError, ReadProblem};

pub use crate::decode::encoding::{is_plain, plain};
pub use crate::reading::options::{FailedCas, Format, Keyed, ReadOptions};
pub use jepsen::with_polled_messages;
pub use robustness::read_etcd_report;
pub use sessions::join_cobra_logs;

impl Format {
    /// The format that a file's content has the look of; JSON lines if it looks like none.
    pub fn detect(bytes: &[u8]) -> Self {
        if let Some(format) = detect_binary(bytes) {
            return format;
        }
        let start = &bytes[..bytes.len().min(DETECTION_BYTES)];
        let text = match TextEncoding::of(start) {
            TextEncoding::PlainText => Cow::Borrowed(bytes),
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

/// Reads a history file under the user's conventions. O(n) in its length.
///
/// # Errors
/// Says the line, the column and what is wrong there.
pub fn read_by(
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<Recording, ReadError> {
    read_accounted(bytes, options, conventions).map(|(recording, _)| recording)
}

/// Like [`read_by`], and also returns the account of how a foreign file was interpreted.
///
/// # Errors
/// Says the line, the column and what is wrong there.
pub fn read_accounted(
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<(Recording, Option<Account>), ReadError> {
    match parse_file(bytes, options, conventions)? {
        ParsedFile::Verbatim(recording) => Ok((*recording, None)),
        ParsedFile::Interpreted(mut interpreted) => {
            interpreted.unpack_all()?;
            Ok((interpreted.recording, Some(interpreted.account)))
        }
    }
}

/// Drafts a reading (a mapping from a file's fields to the parts of an operation) from the first
/// bytes of the file, even if they make no valid history.
///
/// Only tables, foreign JSON, and EDN with one map for each operation have such a mapping. Returns
/// `None` for any other format.
pub fn draft(
    start: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Option<DraftReading> {
    let bytes = encoding::plain(start);
    let format = options
        .format
        .or_else(|| detection::detect(&bytes, conventions))?;
    let text = String::from_utf8_lossy(&bytes);

    match format {
        Format::Edn | Format::PorcupineKv => draft_for_edn(&text, options, conventions),
        Format::Records | Format::Table => {
            let without_byte_order_mark = text.trim_start_matches('\u{feff}');
            let mut window = Window::whole(without_byte_order_mark);
            let mut interpreter = Interpreter::new(format, options, conventions).ok()?;
            records::draft(format, &mut window, &mut interpreter)
        }
        _ => None,
    }
}

/// Drafts a reading for EDN with one map for each operation. The user has to convert such a file
/// to JSON, so the draft is for that JSON.
fn draft_for_edn(
    text: &str,
    options: &ReadOptions,
    conventions: &Conventions,
) -> Option<DraftReading> {
    let has_map_per_event = text.contains(":type :invoke");
    if has_map_per_event {
        return None;
    }

    let json = edn::first_operation(text)?;
    let json_options = ReadOptions {
        format: Some(Format::Records),
        ..*options
    };
    let mut json_draft = draft(json.as_bytes(), &json_options, conventions)?;
    json_draft.needs_json = true;
    Some(json_draft)
}

/// A file that has been read.
pub(crate) enum ParsedFile {
    /// The format is unambiguous, and the user gave no instructions that change its events.
    Verbatim(Box<Recording>),
    Interpreted(Box<Interpreted>),
}

impl ParsedFile {
    fn warn(&mut self, warning: Warning) {
        match self {
            ParsedFile::Verbatim(recording) => recording.warnings.push(warning),
            ParsedFile::Interpreted(interpreted) => interpreted.recording.warnings.push(warning),
        }
    }
}

/// Whether the options or conventions change the events even of a format that states each part, so
/// that a line cannot be read by itself.
pub fn rereads(options: &ReadOptions, conventions: &Conventions) -> bool {
    conventions.has_user_instructions()
        || options.failed_cas != FailedCas::Detect
        || options.keyed == Keyed::Yes
}

/// Parses a history file, detecting its encoding and, unless the user gave one, its format.
///
/// `options` say how to parse the file, and `conventions` what its fields and names mean.
pub(crate) fn parse_file(
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<ParsedFile, ReadError> {
    // Look for binary formats first, because decoding them as text would corrupt them.
    if let Some(format) = detect_binary(bytes)
        && options.format.is_none_or(|requested| requested == format)
    {
        return parse_as(format, bytes, options, conventions);
    }

    // Convert UTF-16 and lone `\r` line endings now. Whether other text is UTF-8 or Windows-1252
    // shows only during parsing.
    let text = encoding::plain(bytes);
    let format = options
        .format
        .or_else(|| detection::detect(&text, conventions))
        .ok_or_else(|| detection::unknown_format_error(&text))?;

    // Our own format needs no repairs: it is always UTF-8, and its parser handles a damaged end.
    if format == Format::JsonLines {
        return parse_as(format, &text, options, conventions);
    }

    // A power loss can leave zero bytes at the end of a file, so parse only what precedes them.
    if let Some(zeros) = Zeros::at_the_end(&text) {
        let mut parsed = parse_utf8_or_windows_1252(format, zeros.before, options, conventions)?;
        parsed.warn(Warning::TornLastLine { line: zeros.line });
        return Ok(parsed);
    }

    parse_utf8_or_windows_1252(format, &text, options, conventions)
}

/// Parses a text as UTF-8, or with a warning as Windows-1252. If both fail, the first error counts.
fn parse_utf8_or_windows_1252(
    format: Format,
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<ParsedFile, ReadError> {
    let utf8_error = match parse_as(format, bytes, options, conventions) {
        Err(error) if error.problem == ReadProblem::NotUtf8 => error,
        result => return result,
    };

    let decoded = encoding::decode_code_page(bytes);
    let Ok(mut parsed) = parse_as(format, &decoded, options, conventions) else {
        return Err(utf8_error);
    };
    let line = utf8_error.place.line;
    parsed.warn(Warning::CodePage { line });
    Ok(parsed)
}

/// Runs the parser for `format`, and interprets the events if necessary: that applies the user's
/// options, and infers what the file leaves unsaid.
fn parse_as(
    format: Format,
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<ParsedFile, ReadError> {
    // EDN, foreign JSON and tables have a streaming reader, which does both steps.
    if has_streaming_reader(format) {
        let mut read_buffer = Window::whole(encoding::utf8(bytes)?);
        let interpreted = read_streaming(format, &mut read_buffer, options, conventions)?;
        return Ok(ParsedFile::Interpreted(interpreted.into()));
    }

    // The remaining formats have fixed field names, so a request for others cannot be obeyed.
    let mut interpreter = Interpreter::new(format, options, conventions)?;
    reject_renamed_fields(format, &interpreter)?;

    match format {
        // Jepsen's texts always need inference, so their parsers feed the interpreter directly.
        Format::JepsenText => jepsen::read_text(encoding::utf8(bytes)?, &mut interpreter)?,
        Format::JepsenLog => jepsen::read_log(encoding::utf8(bytes)?, &mut interpreter)?,

        // The other formats state everything, so their events can usually be returned as they are.
        _ => {
            let recording = parse_unambiguous(format, bytes, options, &mut interpreter)?;
            if !needs_interpreting(&interpreter, options, conventions) {
                return Ok(ParsedFile::Verbatim(recording.into()));
            }
            interpreter.take_unambiguous(recording)?;
        }
    }
    Ok(ParsedFile::Interpreted(interpreter.finish()?.into()))
}

/// Parses a format that states each part of an event. For a Porcupine log, also notes in
/// `interpreter` whether it holds several runs or several keys.
fn parse_unambiguous(
    format: Format,
    bytes: &[u8],
    options: &ReadOptions,
    interpreter: &mut Interpreter<'_>,
) -> Result<Recording, ReadError> {
    match format {
        Format::JsonLines => jsonl::read(bytes, options),
        Format::PorcupineLog => {
            let recording = porcupine::read_log(bytes, options)?;
            interpreter.ledger.account.restarts = jepsen::restarts(encoding::utf8(bytes)?);
            interpreter.has_keyed_reads = recording.events.iter().any(porcupine::asks_for_key);
            Ok(recording)
        }
        _ => sessions::read(format, bytes),
    }
}

/// Whether the events from [`parse_unambiguous`] have to be changed before they can be used.
fn needs_interpreting(
    interpreter: &Interpreter<'_>,
    options: &ReadOptions,
    conventions: &Conventions,
) -> bool {
    let user_changes_events = rereads(options, conventions) || conventions.clock_error > 0;
    let has_several_runs = !interpreter.ledger.account.restarts.is_empty();
    user_changes_events || has_several_runs || interpreter.has_keyed_reads
}

/// Fails if the user has named fields although `format` has fixed ones.
fn reject_renamed_fields(format: Format, interpreter: &Interpreter<'_>) -> Result<(), ReadError> {
    // Fields for the key or the transaction may be named in any format, since `interpret` reads
    // them.
    let names_fields = interpreter
        .ledger
        .user_reading
        .entries()
        .iter()
        .any(|entry| match entry {
            Entry::Fields(part, ..) => !matches!(part, Part::Key | Part::Transaction),
            _ => false,
        });
    if names_fields {
        let why = format!(
            "the format {} has fixed fields, so --columns cannot name others",
            format.name()
        );
        return Err(ReadError::of_file(ReadProblem::CannotObey(why.into())));
    }
    Ok(())
}

/// Whether a format can be read through a [`Window`].
pub(crate) fn has_streaming_reader(format: Format) -> bool {
    use Format::{Edn, PorcupineKv, Records, Table};
    matches!(format, Edn | PorcupineKv | Records | Table)
}

/// Reads EDN, foreign JSON or a table through a [`Window`].
pub(crate) fn read_streaming(
    format: Format,
    text: &mut Window<'_>,
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<Interpreted, ReadError> {
    let mut interpreter = Interpreter::new(format, options, conventions)?;
    let read_records = match format {
        Format::Records => records::read_json,
        Format::Table => records::read_table,
        _ => {
            edn::read(text, options, &mut interpreter)?;
            return interpreter.finish();
        }
    };
    let read = read_records(text, &mut interpreter);
    if !interpreter.needs_ids {
        read?;
        return interpreter.finish();
    }

    // Pairing by client is much faster than by id, so ids are used only once that has failed.
    text.rewind()?;
    interpreter = Interpreter::new(format, options, conventions)?;
    interpreter.needs_ids = true;
    read_records(text, &mut interpreter)?;
    interpreter.finish()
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

/// Does the work of [`write()`]. It is not generic, so that it is compiled in this crate, for
/// speed, and not with each caller.
fn write_to_any(
    recording: &Recording,
    format: Format,
    mut out: &mut dyn io::Write,
) -> io::Result<()> {
    match format {
        Format::JsonLines => lines::write(recording, out),
        Format::Edn => edn::write(recording, &mut out),
        _ => {
            let message = format!("{} can be read but not written", format.name());
            Err(io::Error::new(io::ErrorKind::Unsupported, message))
        }
    }
}
