//! Reads the records of a long file in parts, once its first records have shown its layout.
//!
//! Each thread parses and arranges records by a copy of the layout. A record that would change the
//! layout ends the part, and is left to the collector.

use super::RecordCollector;
use super::layout::Layout;
use super::record::Record;
use crate::conventions::RecordShape;
use crate::reading::errors::ReadError;
use crate::reading::relay;
use crate::reading::window::{PartScanner, Starts, Window};

/// A layout with more fields takes their names from the user's data, and never stops changing.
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
}

/// The records of a part.
pub(super) struct RecordScanner<P> {
    pub(super) parser: P,
    layout: Layout,
    shape: RecordShape,
    /// The first `count` are the part's. The others keep their memory for the next part.
    records: Vec<Record>,
    count: usize,
}

impl<P: Parser> PartScanner for RecordScanner<P> {
    fn record(&mut self, text: &mut Window<'_>, at: usize) -> Option<usize> {
        if self.count == self.records.len() {
            self.records.push(Record::default());
        }
        let (record, version) = (&mut self.records[self.count], self.layout.version());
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
        (self.layout.version() == version).then(|| self.count += 1)?;
        Some(next)
    }
}

impl RecordCollector<'_, '_> {
    /// A scanner for each thread.
    pub(super) fn scanners<P>(&self, mut parser: impl FnMut() -> P) -> Vec<RecordScanner<P>> {
        relay::scanners(self.raw.threads().0, || RecordScanner {
            parser: parser(),
            layout: self.layout.copy(),
            shape: self.raw.shape,
            records: Vec::new(),
            count: 0,
        })
    }

    /// Reads as many records from `at` on as can be read in parts, and returns where the next
    /// starts.
    pub(super) fn read_in_parts<P: Parser>(
        &mut self,
        text: &mut Window<'_>,
        (at, starts): (usize, Starts),
        scanners: &mut [RecordScanner<P>],
    ) -> Result<usize, ReadError> {
        // Rows have few bytes, and their records would outgrow the cache.
        let size = match starts {
            Starts::Line => self.raw.threads().1.div_ceil(2),
            Starts::FirstKey => self.raw.threads().1,
        };
        let is_settled = self.first.is_some() && self.layout.fields.len() <= FIELDS_MAX;
        if !is_settled || !text.has_parts(at, size) {
            return Ok(at);
        }
        for scanner in &mut *scanners {
            (scanner.layout, scanner.shape) = (self.layout.copy(), self.raw.shape);
            scanner.count = 0;
        }
        text.read_in_parts((at, size, starts), scanners, |scanner| {
            let records = &mut scanner.records[..std::mem::take(&mut scanner.count)];
            records.iter_mut().try_for_each(|record| self.read(record))
        })
    }
}
