//! Rereads all events of a history, since its compact form in memory keeps only some of their
//! fields.

use std::io::Read;

use anyhow::Context;
use testimony_history::{Event, EventReader, Format, Warning, read};

use super::{HistoryFile, refused};
use crate::files::source::CHUNK;
use crate::shell::failure::Failure;

impl HistoryFile {
    /// Puts every event into the recording, which takes about 220 bytes for each.
    pub(crate) fn recall_all(&mut self) -> Result<(), Failure> {
        let mut events = Vec::new();
        let mut lines = Vec::new();
        self.for_each_event(&mut |event, line| {
            events.push(event);
            lines.push(line);
        })?;
        self.recording.events = events;
        self.recording.lines = lines;
        Ok(())
    }

    /// Hands each event to `take`, with its line. A history in the format that runs write is
    /// streamed, and not held in memory.
    pub(crate) fn for_each_event(&self, take: &mut dyn FnMut(Event, u32)) -> Result<(), Failure> {
        let mut take = |mut event: Event, line| {
            event.time = event.time.map(|time| time.saturating_sub(self.time_offset));
            take(event, line);
        };
        let unreadable = |error| refused(&self.name, error);
        let mut source = read_again(self.source.open())?;
        let mut piece = next_piece(&mut source)?;
        if !self.has_independent_lines()? {
            read_again(source.read_to_end(&mut piece))?;
            let recording = read(&piece, &self.read_options).map_err(unreadable)?;
            for (event, line) in recording.events.into_iter().zip(recording.lines) {
                take(event, line);
            }
            return Ok(());
        }
        let mut reader = EventReader::new(self.read_options.encoding);
        while !piece.is_empty() {
            reader.feed(&piece);
            while let Some(placed) = reader.next_event().map_err(unreadable)? {
                take(placed.event, placed.line);
            }
            piece = next_piece(&mut source)?;
        }
        if let (Some(placed), _) = reader.finish().map_err(unreadable)? {
            take(placed.event, placed.line);
        }
        Ok(())
    }

    /// Whether each line gives its event without a look at the later lines.
    fn has_independent_lines(&self) -> Result<bool, Failure> {
        let renumbers = |warning: &Warning| matches!(warning, Warning::IndicesRepeat { .. });
        let format = read_again(self.source.format(&self.read_options))?;
        Ok(format == Format::JsonLines
            && !self.read_options.rereads()
            && self.read_options.clock_error.is_none()
            && !self.recording.warnings.iter().any(renumbers))
    }
}

fn next_piece(source: &mut dyn Read) -> Result<Vec<u8>, Failure> {
    let mut piece = Vec::new();
    read_again(source.take(CHUNK as u64).read_to_end(&mut piece))?;
    Ok(piece)
}

fn read_again<T>(result: std::io::Result<T>) -> Result<T, Failure> {
    let result = result.context("it cannot be read again");
    result.map_err(Failure::Broken)
}
