//! Reads the records of a long file in parts, once its first records have shown its layout.
//!
//! Each thread parses and arranges records by a copy of the layout. A record that would change the
//! layout ends the part, and is left to the collector.

use testimony_core::ReadError;

use super::RecordCollector;
use super::clock::Moment;
use super::layout::Layout;
use super::record::Record;
use super::usual::{FastReader, FastRecord};
use crate::decode::relay;
use crate::decode::window::{PartScanner, RecordStart, Window};
use crate::interpret::RecordShape;

/// A file with more fields than this is not read in parallel. Its field names come from the user's
/// data, so its layout never stops changing.
const FIELDS_MAX: usize = 1024;

/// Parses the records of one format.
pub(super) trait Parser: Send {
    /// Fills in the cells of the record at `at`, and returns where the next starts; `None` unless
    /// both are as usual.
    fn parse(
        &mut self,
        text: &mut Window<'_>,
        at: usize,
        layout: &mut Layout,
        record: &mut Record,
    ) -> Option<usize>;

    /// Like [`Parser::parse`], on the [fast path](super::usual). A failure may leave the record
    /// half filled.
    fn parse_fast(
        &mut self,
        text: &mut Window<'_>,
        at: usize,
        layout: &mut Layout,
        reader: &mut FastReader,
        record: &mut FastRecord,
    ) -> Option<usize>;
}

/// After this many unusual records in a row, the fast path is tried only at this interval.
const RETRY_INTERVAL: u32 = 64;

/// Parses and holds the records in one part of a file, on one thread.
pub(super) struct RecordScanner<P> {
    pub(super) parser: P,
    layout: Layout,
    shape: RecordShape,
    reader: FastReader,
    /// For each record of the chunk, whether the fast path read it.
    took_fast_path: Vec<bool>,
    /// Reused buffers. Only the first `record_count` and `fast_count` belong to the current part.
    records: Vec<Record>,
    fast_records: Vec<FastRecord>,
    record_count: usize,
    fast_count: usize,
    /// How many records in a row the fast path has not read; see [`RETRY_INTERVAL`].
    fast_path_misses: u32,
}

impl<P: Parser> RecordScanner<P> {
    fn try_fast_path(&mut self, text: &mut Window<'_>, at: usize) -> Option<usize> {
        if self.fast_count == self.fast_records.len() {
            self.fast_records.push(FastRecord::default());
        }
        let record = &mut self.fast_records[self.fast_count];
        let next = self
            .parser
            .parse_fast(text, at, &mut self.layout, &mut self.reader, record);
        if next.is_none() || self.reader.end(record).is_none() {
            *record = FastRecord::default();
            return None;
        }
        self.fast_count += 1;
        next
    }

    /// Parses the record at `at` with the general parser, and returns where the next starts.
    fn try_general_path(&mut self, text: &mut Window<'_>, at: usize) -> Option<usize> {
        if self.record_count == self.records.len() {
            self.records.push(Record::default());
        }
        let record = &mut self.records[self.record_count];
        let version = self.layout.version();
        let next = self.parser.parse(text, at, &mut self.layout, record)?;
        self.layout.arrange(record);
        record.span = parse_times(record, &self.layout, self.shape);

        // This layout is a copy, so a record that changes it is left to the collector.
        if self.layout.version() != version {
            return None;
        }
        self.record_count += 1;
        Some(next)
    }

    /// Empties the scanner, and copies what the collector has learnt about the file so far.
    fn reset(&mut self, collector: &RecordCollector<'_, '_>) {
        self.layout = collector.layout.copy();
        self.shape = collector.interpreter.shape;
        self.reader.follow(collector);

        // A part that was scanned and never taken has left its records behind.
        self.fast_records[..self.fast_count].fill_with(FastRecord::default);
        self.record_count = 0;
        self.fast_count = 0;
        self.took_fast_path.clear();
    }

    /// Hands the records of both paths to the collector, in their order in the file.
    fn drain_into(&mut self, collector: &mut RecordCollector<'_, '_>) -> Result<(), ReadError> {
        let mut next_general = 0;
        let mut next_fast = 0;
        for took_fast_path in self.took_fast_path.drain(..) {
            if took_fast_path {
                collector.take_fast_record(&mut self.fast_records[next_fast])?;
                next_fast += 1;
            } else {
                collector.read(&mut self.records[next_general])?;
                next_general += 1;
            }
        }
        self.record_count = 0;
        self.fast_count = 0;
        Ok(())
    }
}

impl<P: Parser> PartScanner for RecordScanner<P> {
    /// Parses and stores the record at `at`, on the fast path if possible, and returns where the
    /// next starts. `None` leaves the record to the collector, which reads sequentially.
    fn record(&mut self, text: &mut Window<'_>, at: usize) -> Option<usize> {
        // After many misses in a row, the fast path is tried only now and then.
        let tries_fast_path = self.fast_path_misses < RETRY_INTERVAL
            || self.fast_path_misses.is_multiple_of(RETRY_INTERVAL);
        if tries_fast_path && let Some(next) = self.try_fast_path(text, at) {
            self.fast_path_misses = 0;
            self.took_fast_path.push(true);
            return Some(next);
        }
        self.fast_path_misses = self.fast_path_misses.wrapping_add(1);

        let next = self.try_general_path(text, at)?;
        self.took_fast_path.push(false);
        Some(next)
    }
}

/// The start and the end of an operation, or the time of an event. `None` if they cannot be read.
fn parse_times(
    record: &Record,
    layout: &Layout,
    shape: RecordShape,
) -> Option<(Moment, Option<Moment>)> {
    if shape == RecordShape::Operations {
        return layout.start_and_end(record).ok();
    }
    let time = layout.time(record).ok().flatten()?;
    Some((time, None))
}

impl RecordCollector<'_, '_> {
    /// A scanner for each thread.
    pub(super) fn create_workers<P>(&self, mut parser: impl FnMut() -> P) -> Vec<RecordScanner<P>> {
        relay::scanners(self.interpreter.threads(), || RecordScanner {
            parser: parser(),
            layout: self.layout.copy(),
            shape: self.interpreter.shape,
            reader: FastReader::default(),
            took_fast_path: Vec::new(),
            records: Vec::new(),
            fast_records: Vec::new(),
            record_count: 0,
            fast_count: 0,
            fast_path_misses: 0,
        })
    }

    /// Reads as many records from `at` on as possible in parallel chunks, and returns where the
    /// next starts.
    pub(super) fn read_in_parallel<P: Parser>(
        &mut self,
        text: &mut Window<'_>,
        at: usize,
        starts: RecordStart,
        scanners: &mut [RecordScanner<P>],
    ) -> Result<usize, ReadError> {
        // Halve the chunks of a table, because its many short rows would outgrow the cache.
        let chunk_bytes = match starts {
            RecordStart::Line => self.interpreter.block_bytes().div_ceil(2),
            RecordStart::FirstKey => self.interpreter.block_bytes(),
        };
        let has_stable_layout =
            self.first_operation_place.is_some() && self.layout.fields.len() <= FIELDS_MAX;
        if !has_stable_layout || !text.has_parts(at, chunk_bytes) {
            return Ok(at);
        }

        for scanner in &mut *scanners {
            scanner.reset(self);
        }
        text.read_in_parallel(at, chunk_bytes, starts, scanners, |scanner| {
            scanner.drain_into(self)
        })
    }
}
