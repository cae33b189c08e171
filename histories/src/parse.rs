//! The file formats, and reading and writing in any of them.

pub(crate) mod detection;
pub(crate) mod edn;
pub(crate) mod jepsen;
pub(crate) mod jsonl;
pub(crate) mod porcupine;
pub(crate) mod records;
pub(crate) mod robustness;
pub(crate) mod sessions;

use std::borrow::Cow;
use std::io::{self, Cursor, Read};

use testimony_core::json::lines;
use testimony_core::{ReadError, ReadProblem, Recording, Warning};

use crate::account::{Account, DraftReading};
use crate::decode::encoding::{TextReader, decode};
use crate::decode::lines::{TornEnd, line_ending, validated};
use crate::decode::window::Window;
use crate::interpret::{Interpreted, Interpreter};
use crate::reading::definition::Entry;
use crate::reading::fields::Part;
use crate::reading::options::{Format, ReadOptions};

impl Format {
    /// The format that the options name, or else the one that the start of a file has the look of;
    /// JSON lines if it looks like none.
    pub fn detect(start: &[u8], options: &ReadOptions) -> Self {
        let text = decoded_bytes(start, options);
        detection::format_of(&text, options).unwrap_or(Format::JsonLines)
    }
}

/// Reads a history file. O(n) in its length.
///
/// # Errors
/// Says the line, the column and what is wrong there.
pub fn read(bytes: &[u8], options: &ReadOptions) -> Result<Recording, ReadError> {
    read_accounted(bytes, options).map(|(recording, _)| recording)
}

/// Like [`read`], and also returns the account of how a foreign file was interpreted.
///
/// # Errors
/// Says the line, the column and what is wrong there.
pub fn read_accounted(
    bytes: &[u8],
    options: &ReadOptions,
) -> Result<(Recording, Option<Account>), ReadError> {
    match parse_file(&decoded_bytes(bytes, options), options)? {
        ParsedFile::Verbatim(recording) => Ok((*recording, None)),
        ParsedFile::Interpreted(mut interpreted) => {
            interpreted.unpack_all()?;
            Ok((interpreted.recording, Some(interpreted.account)))
        }
    }
}

/// Gives a history file as the parsers take it: a text in UTF-8 without a byte order mark, and a
/// binary format as it is. The parsers validate the text.
///
/// # Errors
/// Those of `source`.
pub fn decoded<'a>(
    mut source: impl Read + Send + 'a,
    options: &ReadOptions,
) -> io::Result<Box<dyn Read + Send + 'a>> {
    let mut start = Vec::new();
    let mut first = source.by_ref().take(sessions::BINARY_START_BYTES);
    first.read_to_end(&mut start)?;
    let is_binary = is_binary(&start, options);
    let source = Cursor::new(start).chain(source);
    Ok(if is_binary {
        Box::new(source)
    } else {
        Box::new(TextReader::new(source, options.encoding))
    })
}

/// Does what [`decoded`] does, for bytes in memory.
fn decoded_bytes<'a>(bytes: &'a [u8], options: &ReadOptions) -> Cow<'a, [u8]> {
    if is_binary(bytes, options) {
        Cow::Borrowed(bytes)
    } else {
        decode(bytes, options.encoding)
    }
}

/// Whether a file has a binary format. Its first number may look like a byte order mark.
fn is_binary(start: &[u8], options: &ReadOptions) -> bool {
    let format = sessions::detect_binary(start);
    format.is_some() && (options.format.is_none() || options.format == format)
}

/// Drafts a reading (a mapping from a file's fields to the parts of an operation) from the first
/// bytes of the file, even if they make no valid history.
///
/// Only tables, foreign JSON, and EDN with one map for each operation have such a mapping. Returns
/// `None` for any other format, and for invalid text.
pub fn draft(start: &[u8], options: &ReadOptions) -> Option<DraftReading> {
    let text = decoded_bytes(start, options);
    let text = match str::from_utf8(&text) {
        Ok(text) => text,
        // The first bytes may end within a character.
        Err(error) if error.error_len().is_none() => text.utf8_chunks().next()?.valid(),
        Err(_) => return None,
    };

    match detection::format_of(text.as_bytes(), options)? {
        Format::Edn | Format::PorcupineKv => draft_for_edn(text, options),
        format @ (Format::Records | Format::Table) => draft_for_records(format, text, options),
        _ => None,
    }
}

fn draft_for_records(format: Format, text: &str, options: &ReadOptions) -> Option<DraftReading> {
    let mut interpreter = Interpreter::new(format, options).ok()?;
    records::draft(format, &mut Window::whole(text), &mut interpreter)
}

/// Drafts a reading for EDN with one map for each operation. The user has to convert such a file
/// to JSON, so the draft is for that JSON.
fn draft_for_edn(text: &str, options: &ReadOptions) -> Option<DraftReading> {
    let has_map_per_event = text.contains(":type :invoke");
    if has_map_per_event {
        return None;
    }

    let json = edn::first_operation(text)?;
    let mut json_draft = draft_for_records(Format::Records, &json, options)?;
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

/// Parses a [`decoded`] history file, and detects its format unless the user gave one.
pub(crate) fn parse_file(text: &[u8], options: &ReadOptions) -> Result<ParsedFile, ReadError> {
    let format = detection::format_of(text, options);
    let format = format.ok_or_else(|| detection::unknown_format_error(text))?;

    // The parser of our own format handles a torn end itself, and a binary format has no lines.
    if format != Format::JsonLines
        && !is_binary(text, options)
        && let Some(torn) = TornEnd::find(text)
        && !(format == Format::Table && may_end_in_a_code_page(text))
    {
        let mut parsed = parse_as(format, torn.before, options)?;
        parsed.warn(Warning::TornLastLine { line: torn.line });
        return Ok(parsed);
    }
    parse_as(format, text, options)
}

/// Whether the last byte is the only one beyond ASCII. A table may then be whole, and end with a
/// letter of a code page. To drop that row could hide a violation.
fn may_end_in_a_code_page(text: &[u8]) -> bool {
    text.split_last()
        .is_some_and(|(last, rest)| !last.is_ascii() && rest.is_ascii())
}

/// Runs the parser for `format`, and interprets the events if necessary: that applies the user's
/// options, and infers what the file leaves unsaid.
fn parse_as(format: Format, bytes: &[u8], options: &ReadOptions) -> Result<ParsedFile, ReadError> {
    // EDN, foreign JSON and tables have a streaming reader, which does both steps.
    if has_streaming_reader(format) {
        let mut read_buffer = Window::whole(validated(bytes)?);
        let interpreted = read_streaming(format, &mut read_buffer, options)?;
        return Ok(ParsedFile::Interpreted(interpreted.into()));
    }

    // The remaining formats have fixed field names, so a request for others cannot be obeyed.
    let mut interpreter = Interpreter::new(format, options)?;
    reject_renamed_fields(format, &interpreter)?;

    // A parser of lines would take such a file for one line, and may drop all but its first event.
    if format != Format::JsonLines && !is_binary(bytes, options) && line_ending(bytes) == b'\r' {
        return Err(ReadError::of_file(ReadProblem::ReturnsAlone));
    }

    match format {
        // Jepsen's texts always need inference, so their parsers feed the interpreter directly.
        Format::JepsenText => jepsen::read_text(validated(bytes)?, &mut interpreter)?,
        Format::JepsenLog => jepsen::read_log(validated(bytes)?, &mut interpreter)?,

        // The other formats state everything, so their events can usually be returned as they are.
        _ => {
            let recording = parse_unambiguous(format, bytes, options, &mut interpreter)?;
            if !needs_interpreting(&interpreter, options) {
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
            let text = validated(bytes)?;
            let recording = porcupine::read_log(text, options)?;
            interpreter.ledger.account.restarts = jepsen::restarts(text);
            interpreter.has_keyed_reads = recording.events.iter().any(porcupine::asks_for_key);
            Ok(recording)
        }
        _ => sessions::read(format, bytes),
    }
}

/// Whether the events from [`parse_unambiguous`] have to be changed before they can be used.
fn needs_interpreting(interpreter: &Interpreter<'_>, options: &ReadOptions) -> bool {
    let user_changes_events = options.rereads() || options.clock_error_nanos() > 0;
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
) -> Result<Interpreted, ReadError> {
    let mut interpreter = Interpreter::new(format, options)?;
    let read_records = match format {
        Format::Records => records::read_json,
        Format::Table => records::read_table,
        _ => {
            edn::read(text, &mut interpreter)?;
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
    interpreter = Interpreter::new(format, options)?;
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
