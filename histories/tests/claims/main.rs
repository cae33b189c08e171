//! Tests of this crate's public behaviour, one module per part.

mod compact;
mod conventions;
mod corpus;
mod drains;
mod edn;
mod encodings;
mod generate;
mod intake;
mod jepsen;
mod jsonl;
mod long_files;
mod misplaced;
mod no_panic;
mod online;
mod pairing;
mod recorder;
mod records;
mod round_trip;
mod samples;
mod table;

use testimony_history::{
    EventReader, HistoryError, Model, OnlinePairing, ReadOptions, RecordedHistory, Recording,
    Warning, read, read_compact,
};

/// Reads with default options, and panics with the error.
fn reads(text: &str) -> Recording {
    read(text.as_bytes(), &ReadOptions::default()).unwrap_or_else(|error| panic!("{error}"))
}

/// The warnings about a file, except for a guessed unit of time.
fn oddities(recording: &Recording) -> Vec<Warning> {
    let warnings = recording.warnings.iter().cloned();
    let usual = |warning: &Warning| matches!(warning, Warning::TimesWithoutUnit { .. });
    warnings.filter(|warning| !usual(warning)).collect()
}

/// The error of reading with default options.
fn refused(bytes: impl AsRef<[u8]>) -> String {
    match read(bytes.as_ref(), &ReadOptions::default()) {
        Ok(recording) => panic!("was read: {recording:?}"),
        Err(error) => error.to_string(),
    }
}

/// A JSON lines file of these events.
fn jsonl(events: &[&str]) -> String {
    let mut text = String::from("{\"testimony\":1}\n");
    for event in events {
        text.push_str(event);
        text.push('\n');
    }
    text
}

/// The history of a model in these events.
fn history(model: Model, events: &[&str]) -> RecordedHistory {
    paired(model, events).unwrap_or_else(|error| panic!("{error}"))
}

/// Why these events make no history of a model.
fn contradicted(model: Model, events: &[&str]) -> String {
    match paired(model, events) {
        Ok(history) => panic!("was paired: {history:?}"),
        Err(error) => error,
    }
}

/// Pairs these events with every reader: that of whole files, of columns, and of growing files.
fn paired(model: Model, events: &[&str]) -> Result<RecordedHistory, String> {
    let text = jsonl(events);
    let whole = reads(&text).history(model);
    let whole = whole
        .map(|(history, _)| history)
        .map_err(|error| error.to_string());
    let options = ReadOptions {
        model: Some(model),
        ..ReadOptions::default()
    };
    let columns = read_compact(|| Ok(text.as_bytes()), &options);
    let columns = columns.map(|recording| recording.history.expand());
    assert_eq!(columns.map_err(|error| error.to_string()), whole);
    let online = paired_as_written(model, &text).map_err(|error| error.to_string());
    assert_eq!(online.err(), whole.as_ref().err().cloned());
    whole
}

fn paired_as_written(model: Model, text: &str) -> Result<(), HistoryError> {
    let mut reader = EventReader::default();
    reader.feed(text.as_bytes());
    let mut pairing = OnlinePairing::new(model);
    let mut out = Vec::new();
    while let Some(event) = reader.next_event().expect("it was read") {
        pairing.push(event, &mut out)?;
    }
    pairing.flush(&mut out)
}
