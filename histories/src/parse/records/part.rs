//! Reads the records of a long file in parts, once its first records have shown its layout.
//!
//! Each thread parses and arranges records by a copy of the layout. A record that would change the
//! layout ends the part, and is left to the collector.

use testimony_core::ReadError;

use super::RecordCollector;
use super::layout::Layout;
use super::record::Record;
use super::usual::{UsualReader, UsualRecord};
use crate::decode::relay;
use crate::decode::window::{PartScanner, Starts, Window};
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
    fn parse_usual(
        &mut self,
        text: &mut Window<'_>,
        at: usize,
        layout: &mut Layout,
        reader: &mut UsualReader,
        record: &mut UsualRecord,
    ) -> Option<usize>;
}

/// After this many unusual records in a row, the fast path is tried only at this interval.
const PAUSE_MAX: u32 = 64;

/// Parses and holds the records in one part of a file, on one thread.
pub(super) struct RecordScanner<P> {
    pub(super) parser: P,
    layout: Layout,
    shape: RecordShape,
    reader: UsualReader,
    /// For each record of the chunk, whether the fast path read it.
    are_usual: Vec<bool>,
    /// Reused buffers. Only the first `record_count` and `usual_count` belong to the current part.
    records: Vec<Record>,
    usual: Vec<UsualRecord>,
    record_count: usize,
    usual_count: usize,
    /// How many records in a row the fast path has not read; see [`PAUSE_MAX`].
    unusual: u32,
}

impl<P: Parser> RecordScanner<P> {
    fn usual_record(&mut self, text: &mut Window<'_>, at: usize) -> Option<usize> {
        if self.usual_count == self.usual.len() {
            self.usual.push(UsualRecord::default());
        }
        let record = &mut self.usual[self.usual_count];
        let next = self
            .parser
            .parse_usual(text, at, &mut self.layout, &mut self.reader, record);
        if next.is_none() || self.reader.end(record).is_none() {
            *record = UsualRecord::default();
            return None;
        }
        self.usual_count += 1;
        next
    }
}

impl<P: Parser> PartScanner for RecordScanner<P> {
    /// Parses and stores the record at `at`, and returns where the next starts. A record is usual
    /// if the fast path can read it. `None` leaves it to the collector, which reads sequentially.
    fn record(&mut self, text: &mut Window<'_>, at: usize) -> Option<usize> {
        // After many unusual records in a row, the fast path is tried only now and then.
        if (self.unusual < PAUSE_MAX || self.unusual.is_multiple_of(PAUSE_MAX))
            && let Some(next) = self.usual_record(text, at)
        {
            self.unusual = 0;
            self.are_usual.push(true);
            return Some(next);
        }
        self.unusual = self.unusual.wrapping_add(1);

        if self.record_count == self.records.len() {
            self.records.push(Record::default());
        }
        let record = &mut self.records[self.record_count];
        let version = self.layout.version();
        let next = self.parser.parse(text, at, &mut self.layout, record)?;
        self.layout.arrange(record);
        record.span = match self.shape {
            RecordShape::Operations => self.layout.moments(record).ok(),
            _ => self
                .layout
                .time(record)
                .ok()
                .flatten()
                .map(|time| (time, None)),
        };

        // This layout is a copy, so a record that changes it is left to the collector.
        if self.layout.version() != version {
            return None;
        }

        self.record_count += 1;
        self.are_usual.push(false);
        Some(next)
    }
}

impl RecordCollector<'_, '_> {
    /// A scanner for each thread.
    pub(super) fn scanners<P>(&self, mut parser: impl FnMut() -> P) -> Vec<RecordScanner<P>> {
        relay::scanners(self.raw.threads(), || RecordScanner {
            parser: parser(),
            layout: self.layout.copy(),
            shape: self.raw.shape,
            reader: UsualReader::default(),
            are_usual: Vec::new(),
            records: Vec::new(),
            usual: Vec::new(),
            record_count: 0,
            usual_count: 0,
            unusual: 0,
        })
    }

    /// Reads as many records from `at` on as possible in parallel chunks, and returns where the
    /// next starts.
    pub(super) fn read_in_parts<P: Parser>(
        &mut self,
        text: &mut Window<'_>,
        at: usize,
        starts: Starts,
        scanners: &mut [RecordScanner<P>],
    ) -> Result<usize, ReadError> {
        // Rows have few bytes, and their records would outgrow the cache.
        let size = match starts {
            Starts::Line => self.raw.block_bytes().div_ceil(2),
            Starts::FirstKey => self.raw.block_bytes(),
        };
        let is_settled = self.first.is_some() && self.layout.fields.len() <= FIELDS_MAX;
        if !is_settled || !text.has_parts(at, size) {
            return Ok(at);
        }

        // The collector may have learnt more about the file since the scanners last ran.
        for scanner in &mut *scanners {
            scanner.layout = self.layout.copy();
            scanner.shape = self.raw.shape;
            scanner.reader.follow(self);
            // A part that was scanned and never taken has left its records behind.
            scanner.usual[..scanner.usual_count].fill_with(UsualRecord::default);
            scanner.record_count = 0;
            scanner.usual_count = 0;
            scanner.are_usual.clear();
        }

        // A scanner keeps two kinds of records apart, and `are_usual` has their order in the file.
        text.read_in_parts(at, size, starts, scanners, |scanner| {
            let mut records = 0;
            let mut usual = 0;
            for is_usual in scanner.are_usual.drain(..) {
                if is_usual {
                    self.take_usual(&mut scanner.usual[usual])?;
                    usual += 1;
                } else {
                    self.read(&mut scanner.records[records])?;
                    records += 1;
                }
            }
            scanner.record_count = 0;
            scanner.usual_count = 0;
            Ok(())
        })
    }
}
