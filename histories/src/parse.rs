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
use crate::interpret::{Conventions, Interpreted, Raw};
use crate::reading::definition::Entry;
use crate::reading::fields::Part;

pub use testimony_core::{EventWriter, ReadError, ReadProblem};

pub use crate::decode::encoding::{is_plain, plain};
pub use crate::reading::options::{FailedCas, Format, Keyed, ReadOptions};
pub use jepsen::with_polled_messages;
pub use robustness::read_etcd_report;
pub use sessions::join_cobra_logs;

impl Format {
    /// The format that a file's content has the look of; JSON lines if it looks like none.
    pub fn detect(bytes: &[u8]) -> Self {
        if let Some(format) = sessions::detect_binary(bytes) {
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
        ParsedFile::Stated(recording) => Ok((*recording, None)),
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
        .or_else(|| detection::detect(&bytes, conventions));
    let text = String::from_utf8_lossy(&bytes);

    // EDN with one map for each operation has to become JSON, so the draft is for that JSON.
    if matches!(format, Some(Format::Edn | Format::PorcupineKv)) && !text.contains(":type :invoke")
    {
        let options = ReadOptions {
            format: Some(Format::Records),
            ..*options
        };
        let json = edn::first_operation(&text)?;
        let draft = draft(json.as_bytes(), &options, conventions)?;
        return Some(DraftReading {
            needs_json: true,
            ..draft
        });
    }

    let Some(format @ (Format::Records | Format::Table)) = format else {
        return None;
    };
    let mut window = Window::whole(text.trim_start_matches('\u{feff}'));
    let mut raw = Raw::new(format, options, conventions).ok()?;
    records::draft(format, &mut window, &mut raw)
}

/// A file that has been read.
pub(crate) enum ParsedFile {
    /// The format is unambiguous, and the user gave no instructions that change its events.
    Stated(Box<Recording>),
    Interpreted(Box<Interpreted>),
}

impl ParsedFile {
    fn warn(&mut self, warning: Warning) {
        match self {
            ParsedFile::Stated(recording) => recording.warnings.push(warning),
            ParsedFile::Interpreted(interpreted) => interpreted.recording.warnings.push(warning),
        }
    }
}

/// Whether the options or conventions change the events even of a format that states each part, so
/// that a line cannot be read by itself.
pub fn rereads(options: &ReadOptions, conventions: &Conventions) -> bool {
    conventions.rereads() || options.failed_cas != FailedCas::Detect || options.keyed == Keyed::Yes
}

/// Decodes and parses a history file, and infers whatever its format leaves open.
pub(crate) fn parse_file(
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<ParsedFile, ReadError> {
    // A binary file must not be decoded as text.
    if let Some(format) = sessions::detect_binary(bytes)
        && options.format.is_none_or(|told| told == format)
    {
        return parse_as(format, bytes, options, conventions);
    }

    let bytes = encoding::plain(bytes);
    let format = match options.format {
        Some(format) => format,
        None => {
            detection::detect(&bytes, conventions).ok_or_else(|| detection::no_history(&bytes))?
        }
    };
    if format == Format::JsonLines {
        return parse_as(format, &bytes, options, conventions);
    }

    // Zeros at the end are what a loss of power leaves.
    let zeros = Zeros::at_the_end(&bytes);
    let saved = zeros.as_ref().map_or(&*bytes, |zeros| zeros.before);
    let mut parsed = match parse_as(format, saved, options, conventions) {
        // The file may be in Windows-1252. If that fails too, the first error counts.
        Err(error) if error.problem == ReadProblem::NotUtf8 => {
            let decoded = encoding::decode_code_page(saved);
            let Ok(mut parsed) = parse_as(format, &decoded, options, conventions) else {
                return Err(error);
            };
            let line = error.place.line;
            parsed.warn(Warning::CodePage { line });
            parsed
        }
        read => read?,
    };

    if let Some(zeros) = zeros {
        parsed.warn(Warning::TornLastLine { line: zeros.line });
    }
    Ok(parsed)
}

/// Parses the bytes of a file whose format and encoding are known.
///
/// The result is `Stated` if the events can be used exactly as they were parsed. Otherwise they go
/// through [`Raw`], which applies the user's options and infers what the format leaves open.
fn parse_as(
    format: Format,
    bytes: &[u8],
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<ParsedFile, ReadError> {
    if is_read_in_parts(format) {
        let text = &mut Window::whole(encoding::utf8(bytes)?);
        let interpreted = read_window(format, text, options, conventions)?;
        return Ok(ParsedFile::Interpreted(interpreted.into()));
    }

    let mut raw = Raw::new(format, options, conventions)?;
    reject_renamed_fields(format, &raw)?;

    // Jepsen's texts need inference, so their events go straight into `raw`.
    let parsed_recording = match format {
        Format::JepsenText => {
            jepsen::read_text(encoding::utf8(bytes)?, &mut raw)?;
            None
        }
        Format::JepsenLog => {
            jepsen::read_log(encoding::utf8(bytes)?, &mut raw)?;
            None
        }
        Format::JsonLines => Some(jsonl::read(bytes, options)?),
        Format::PorcupineLog => Some(porcupine::read_log(bytes, options)?),
        _ => Some(sessions::read(format, bytes)?),
    };

    let mut needs_interpreting = rereads(options, conventions) || conventions.clock_error > 0;

    // A Porcupine log also needs interpreting if it holds several runs or several keys.
    if format == Format::PorcupineLog {
        raw.ledger.account.restarts = jepsen::restarts(encoding::utf8(bytes)?);
        let mut events = parsed_recording
            .iter()
            .flat_map(|recording| &recording.events);
        raw.has_keyed_reads = events.any(porcupine::asks_for_key);
        needs_interpreting |= raw.has_keyed_reads || !raw.ledger.account.restarts.is_empty();
    }

    if let Some(recording) = parsed_recording {
        if !needs_interpreting {
            return Ok(ParsedFile::Stated(recording.into()));
        }
        raw.take_unambiguous(recording)?;
    }
    Ok(ParsedFile::Interpreted(raw.finish()?.into()))
}

/// Fails if the user has named fields although `format` has fixed ones.
fn reject_renamed_fields(format: Format, raw: &Raw<'_>) -> Result<(), ReadError> {
    // Fields for the key or the transaction may be named in any format, since `interpret` reads
    // them.
    let names_fields = raw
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
pub(crate) fn is_read_in_parts(format: Format) -> bool {
    use Format::{Edn, PorcupineKv, Records, Table};
    matches!(format, Edn | PorcupineKv | Records | Table)
}

/// Reads EDN, foreign JSON or a table through a [`Window`].
pub(crate) fn read_window(
    format: Format,
    text: &mut Window<'_>,
    options: &ReadOptions,
    conventions: &Conventions,
) -> Result<Interpreted, ReadError> {
    let mut raw = Raw::new(format, options, conventions)?;
    let read_records = match format {
        Format::Records => records::read_json,
        Format::Table => records::read_table,
        _ => {
            edn::read(text, options, &mut raw)?;
            return raw.finish();
        }
    };
    let read = read_records(text, &mut raw);
    if !raw.needs_ids {
        read?;
        return raw.finish();
    }

    // Pairing by client is much faster than by id, so ids are used only once that has failed.
    text.rewind()?;
    raw = Raw::new(format, options, conventions)?;
    raw.needs_ids = true;
    read_records(text, &mut raw)?;
    raw.finish()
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
