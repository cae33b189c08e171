//! A file of a foreign format, read in parts and paired straight into columns.

use std::io::{self, Read};

use testimony_core::{
    CompactHistory, Event, Model, Process, ReadError, ReadProblem, Recording, Words, excerpt,
};

use super::pairing::ColumnPairing;
use super::scanner::Scanner;
use super::transactions::stream::scan_events;
use super::{CompactError, CompactRecording, ModelFrom, beginning, explicit_model, without_extras};
use crate::account::Account;
use crate::decode::relay;
use crate::decode::window::{AHEAD, Window};
use crate::interpret::{Events, Interpreted, UnclearFailures, Unpacker};
use crate::parse::jsonl::EventLine;
use crate::parse::{self, ParsedFile, detection};
use crate::reading::options::{Format, ReadOptions};

/// How many events are paired at a time. Their rows still fit a processor's own cache.
const BATCH: usize = 4096;

type Source<'a> = Box<dyn Read + Send + 'a>;

/// Parses a decoded file whose first bytes are in `buffer`, and whose others come from `source`.
/// `open` opens the file again if parsing has to start over.
pub(super) fn read<'a>(
    mut buffer: Vec<u8>,
    mut source: Source<'a>,
    open: &mut dyn FnMut() -> io::Result<Source<'a>>,
    options: &ReadOptions,
) -> Result<ParsedFile, CompactError> {
    // Try to stream a long file, so that its text is never in memory as a whole.
    if let Some(format) = streamable_format(&mut buffer, &mut source, options)? {
        let streamed = Window::over(&buffer, &mut source)
            .and_then(|mut text| parse::read_streaming(format, &mut text, options));
        match streamed {
            Ok(interpreted) => return Ok(ParsedFile::Interpreted(Box::new(interpreted))),
            Err(error) if error.problem == ReadProblem::OutOfMemory => return Err(error.into()),
            // Streaming also gives up on valid but unusual input, so read the whole file instead.
            Err(_) => {
                source = open()?;
                buffer = Vec::new();
            }
        }
    }

    source.read_to_end(&mut buffer)?;
    Ok(parse::parse_file(&buffer, options)?)
}

/// Reads ahead into `buffer`, and returns the file's format if the file is long and can be parsed
/// in parts.
fn streamable_format(
    buffer: &mut Vec<u8>,
    source: &mut Source<'_>,
    options: &ReadOptions,
) -> io::Result<Option<Format>> {
    let format = detection::format_of(buffer, options);
    let bytes_read = source.take(AHEAD as u64).read_to_end(buffer)?;
    let is_long = bytes_read == AHEAD;
    Ok(format.filter(|&format| is_long && parse::has_streaming_reader(format)))
}

fn read_from<R: Read + Send>(
    mut open: impl FnMut() -> io::Result<R>,
    options: &ReadOptions,
) -> Result<ParsedFile, CompactError> {
    let mut open = || parse::decoded(open()?, options);
    let mut source = open()?;
    read(beginning(&mut source)?, source, &mut open, options)
}

/// Reads a file in any format, and returns the events that `keeps` asks for, each with its line.
/// JSON, CSV and EDN of objects take little memory for the other events.
///
/// # Errors
/// As [`read_compact`](super::read_compact), but for those of pairing.
pub fn read_events<R: Read + Send>(
    open: impl FnMut() -> io::Result<R>,
    options: &ReadOptions,
    keeps: &dyn Fn(&Event, u32) -> bool,
) -> Result<Vec<(Event, u32)>, CompactError> {
    let recording = match read_from(open, options)? {
        ParsedFile::Verbatim(recording) => *recording,
        ParsedFile::Interpreted(mut interpreted) => {
            interpreted.unpack(&|placed| keeps(&placed.event, placed.line))?;
            interpreted.recording
        }
    };
    let events = recording.events.into_iter().zip(recording.lines);
    Ok(events.filter(|(event, line)| keeps(event, *line)).collect())
}

/// How a file is read, and the model that it is then a history of. It pairs nothing, so it also
/// answers for a file that fits no model. `None` if the format states what each part is.
///
/// # Errors
/// As [`read_compact`](super::read_compact), but for those of pairing.
pub fn read_account<R: Read + Send>(
    open: impl FnMut() -> io::Result<R>,
    options: &ReadOptions,
) -> Result<Option<(Account, Option<Model>)>, CompactError> {
    let ParsedFile::Interpreted(interpreted) = read_from(open, &without_extras(options))? else {
        return Ok(None);
    };
    let model = options.model.or(interpreted.recording.header.model);
    Ok(Some((interpreted.account, model.or(interpreted.suggested))))
}

/// Chooses the model of a parsed file, and pairs its calls and completions into operations.
pub(super) fn pair(
    parsed: ParsedFile,
    options: &ReadOptions,
) -> Result<CompactRecording, CompactError> {
    let mut file = match parsed {
        ParsedFile::Interpreted(file) => *file,
        ParsedFile::Verbatim(recording) => return pair_event_list(*recording, options),
    };
    let (model, model_from) = choose_model(&file.recording, options, file.suggested)
        .ok_or_else(|| no_model_error(&file))?;

    // Transactions that are still packed can go straight into columns of their own.
    if options.takes_transactions
        && model == Model::Txn
        && !file.is_unpacked()
        && let Some(recording) = scan_events(&file, model_from, options.threads)
    {
        return Ok(with_account(recording, file));
    }

    let recording = pair_operations(&mut file, model, model_from, options.threads)?;
    Ok(with_account(recording, file))
}

/// Chooses the model of a plain list of events, and pairs them.
fn pair_event_list(
    recording: Recording,
    options: &ReadOptions,
) -> Result<CompactRecording, CompactError> {
    let suggested = Words::of(&recording.events).suggested_model();
    let (model, model_from) =
        choose_model(&recording, options, suggested).ok_or(CompactError::NoModel)?;
    pair_recording(recording, model, model_from)
}

/// The error for a file that fits no model. It names the function at fault, if there is one.
fn no_model_error(file: &Interpreted) -> CompactError {
    match &file.unknown_function {
        Some((function, place)) => CompactError::UnknownOperation {
            place: *place,
            name: excerpt(function.name()),
        },
        None => CompactError::NoModel,
    }
}

/// Takes the events out of `file` and pairs them, in batches if possible.
fn pair_operations(
    file: &mut Interpreted,
    model: Model,
    model_from: ModelFrom,
    threads: usize,
) -> Result<CompactRecording, CompactError> {
    // Batches are made of packed events, and hold only the functions of the bundled object models.
    if file.is_unpacked() || matches!(model, Model::Own | Model::Txn) {
        file.unpack_all()?;
        pair_recording(std::mem::take(&mut file.recording), model, model_from)
    } else {
        pair_in_batches(file, model, model_from, threads)
    }
}

/// Adds to a `recording` the facts about how its `file` was interpreted.
fn with_account(recording: CompactRecording, file: Interpreted) -> CompactRecording {
    CompactRecording {
        tells_initial: file.tells_initial,
        is_by_clocks: file.is_by_clocks,
        account: Some(file.account),
        ..recording
    }
}

fn choose_model(
    recording: &Recording,
    options: &ReadOptions,
    suggested: Option<Model>,
) -> Option<(Model, ModelFrom)> {
    let suggested = suggested.map(|model| (model, ModelFrom::Functions));
    explicit_model(&recording.header, options).or(suggested)
}

fn pair_in_batches(
    interpreted: &mut Interpreted,
    model: Model,
    model_from: ModelFrom,
    threads: usize,
) -> Result<CompactRecording, CompactError> {
    let Recording { header, order, .. } = &interpreted.recording;
    let mut pairing = ColumnPairing::new(model, header.initial.clone(), 0)
        .with_order(*order)
        .with_clock_error(header.clock_error());
    let possible_mismatches = take_all(
        &std::mem::take(&mut interpreted.events),
        &mut pairing,
        threads,
    )?;
    let closed = pairing.close();
    let mut recording = std::mem::take(&mut interpreted.recording);
    recording.warnings.extend(possible_mismatches.warning());
    recording.warnings.extend(closed.warnings);
    Ok(CompactRecording {
        nemesis: closed.nemesis,
        events: closed.events.into(),
        completed: closed.completed,
        warnings: recording.warnings,
        ..CompactRecording::stated(recording.header, closed.history?, model_from)
    })
}

/// Unpacks all events in batches on several threads, and pairs them in order. Returns the count of
/// failed compare-and-sets that may be mismatches.
fn take_all(
    events: &Events,
    pairing: &mut ColumnPairing,
    threads: usize,
) -> Result<UnclearFailures, ReadError> {
    let threads = threads.min(events.len() / BATCH);
    let mut all = UnclearFailures::default();
    relay::run(
        &mut relay::scanners(threads, || (Scanner::default(), events.unpacker())),
        events.ranges(BATCH),
        |(scanner, unpacker), positions| scanner.unpack(unpacker, positions),
        |(_, unpacker), (batch, possible_mismatches)| {
            all.add(possible_mismatches?);
            pairing.take(batch, &|_, row| recall(unpacker, row.start))
        },
    )?;
    Ok(all)
}

/// The event at a position, which has been unpacked before.
fn recall(events: &Unpacker<'_>, position: usize) -> EventLine {
    let mut found = None;
    let _ = events.for_each_event(position..position + 1, |_, placed| {
        found = Some(EventLine {
            event: placed.event.clone(),
            columns: placed.columns,
            indexed: true,
            time: placed.columns.event,
        });
    });
    found.expect("it was unpacked without an error")
}

fn pair_recording(
    recording: Recording,
    model: Model,
    model_from: ModelFrom,
) -> Result<CompactRecording, CompactError> {
    let (history, oddities) = recording.history(model)?;
    let history = CompactHistory::of(model, &history);
    let named = |event: &Event| matches!(event.process, Process::Named(_));
    let events = recording.events.len() as u64;
    let nemesis = recording.lines.into_iter().zip(recording.events);
    let mut warnings = recording.warnings;
    warnings.extend(oddities);
    let happened = history.rows().iter().filter(|row| row.fate.happened());
    Ok(CompactRecording {
        completed: happened.count() as u64,
        nemesis: nemesis.filter(|(_, event)| named(event)).collect(),
        events,
        warnings,
        ..CompactRecording::stated(recording.header, history, model_from)
    })
}
