//! Merges the history of a workload program into that of its run, which has the faults.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::path::Path;

use chrono::DateTime;
use testimony_engine::Nanos;
use testimony_history::{Event, Format, ReadOptions, Recording, read, write};

use super::context::TestContext;
use super::program::HISTORY;
use crate::recording::history::calendar;

/// The largest history of a program, in MiB: about two million operations.
const HISTORY_MAX: u64 = 512;

fn parse(bytes: &[u8]) -> Result<Recording, String> {
    let options = ReadOptions {
        format: Some(Format::JsonLines),
        ..ReadOptions::default()
    };
    read(bytes, &options).map_err(|error| error.to_string())
}

/// Reads the history of a program that ran during `life`, which ends now, and puts it on the clock
/// of the run.
pub(super) fn of_program(context: &TestContext, life: Range<Nanos>) -> Result<Recording, String> {
    let (path, today) = (context.folder.file(HISTORY), calendar());
    let status = path.metadata().ok().filter(fs::Metadata::is_file);
    if status
        .ok_or("the program has not written $TESTIMONY_HISTORY")?
        .len()
        > HISTORY_MAX << 20
    {
        return Err(format!("it is larger than {HISTORY_MAX} MiB"));
    }
    let (bytes, mut redacted) = (fs::read(path).map_err(|it| it.to_string())?, Vec::new());
    context
        .shell
        .spawner
        .secrets()
        .redact_stream(&bytes, true, &mut redacted);
    let (mut recording, model) = (parse(&redacted)?, context.plan.model());
    if let Some(other) = recording.header.model.filter(|it| *it != model) {
        return Err(format!(
            "its model is {other}, and that of [system.workload] is {model}"
        ));
    }
    // Our recorders say when their clock began. Any other is taken to begin with its program.
    let started = recording
        .header
        .started
        .as_deref()
        .and_then(|it| DateTime::parse_from_rfc3339(it).ok());
    let age = started.and_then(|it| today.signed_duration_since(it).to_std().ok());
    let start = age.map_or(life.start, |it| life.start.max(life.end - it));
    let first = recording.events.first().and_then(|it| it.time);
    let zero = first.filter(|it| *it > life.end.0).unwrap_or_default();
    for event in &mut recording.events {
        let time = event.time.ok_or("an event has no `time`")?;
        event.time = Some(time.saturating_sub(zero).saturating_add(start.0));
    }
    Ok(recording)
}

/// Replaces the run's history at `path` by one that has the program's events too.
pub(super) fn merge(path: &Path, of_program: Recording) -> io::Result<()> {
    let Recording {
        mut header,
        events: faults,
        ..
    } = parse(&fs::read(path)?).map_err(io::Error::other)?;
    header.initial = of_program.header.initial;
    for (key, value) in of_program.header.extra {
        header.set(&key, value);
    }
    let (mut faults, mut events) = (faults.into_iter().peekable(), Vec::<Event>::new());
    for event in of_program.events {
        events.extend(std::iter::from_fn(|| {
            faults.next_if(|it| it.time < event.time)
        }));
        events.push(event);
    }
    events.extend(faults);
    (0..)
        .zip(&mut events)
        .for_each(|(index, event)| event.index = index);
    let merged = Recording {
        header,
        events,
        order: of_program.order,
        ..Recording::default()
    };
    let fresh = path.with_file_name(".history.jsonl");
    let mut out = BufWriter::new(File::create(&fresh)?);
    write(&merged, Format::JsonLines, &mut out)?;
    out.flush()?;
    fs::rename(fresh, path)
}
