//! Adds the rows to the zones on several threads.
//!
//! Values are numbered as they first appear, and most are read soon after they were written, if at
//! all. So each thread takes a stretch of the rows, and owns the clusters of the values that first
//! appear there. Rows of other stretches that name these values come later in the order of the
//! calls, and are added when all threads are done.

use std::ops::Range;

use super::cluster::Cluster;
use super::{NONE, ZoneRow, Zones};
use crate::spec::partition::narrow;

/// The border between the ranges of rows that two threads process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StretchBorder {
    /// How many rows lie before the border.
    pub(crate) rows: usize,
    /// A bound on the value ids: every value in the rows before the border is below it.
    pub(crate) values: usize,
}

/// Some rows, and the clusters of the values that first appear there.
pub(crate) struct ZoneStretch<'z> {
    pub(crate) rows: Range<usize>,
    /// The id of the value that `clusters[0]` describes.
    first: u32,
    clusters: &'z mut [Cluster],
    earlier: &'z mut [u32],
}

impl Zones {
    /// Splits the rows and the clusters at `cuts` into disjoint stretches, one for each thread.
    pub(crate) fn stretches(&mut self, cuts: &[StretchBorder]) -> Vec<ZoneStretch<'_>> {
        let registers = self.out_of_play.len();
        let mut clusters = &mut self.clusters[registers..];
        let mut earlier = &mut self.earlier[..];
        let end = StretchBorder {
            rows: earlier.len(),
            values: clusters.len(),
        };
        let mut start = StretchBorder { rows: 0, values: 0 };
        let mut stretches = Vec::with_capacity(cuts.len() + 1);
        for &cut in cuts.iter().chain([&end]) {
            let values = cut.values - start.values;
            let rows = cut.rows - start.rows;
            stretches.push(ZoneStretch {
                rows: start.rows..cut.rows,
                first: narrow(start.values),
                clusters: clusters.split_off_mut(..values).expect("cuts rise"),
                earlier: earlier.split_off_mut(..rows).expect("cuts rise"),
            });
            start = cut;
        }
        stretches
    }
}

impl ZoneStretch<'_> {
    /// Adds the next row, if it only reads or only writes a value that first appears in this
    /// stretch. Otherwise returns false, and the row must later go to [`Zones::add_row`].
    pub(crate) fn take(&mut self, number: u32, row: ZoneRow) -> bool {
        if row.saw != NONE && row.made != NONE {
            // Claim the clusters anyway: which register gets one must not depend on the borders.
            self.cluster(row.register, row.made);
            self.cluster(row.register, row.saw);
            return false;
        }
        let writes = row.made != NONE;
        let Some(cluster) = self.cluster(row.register, row.saw.min(row.made)) else {
            return false;
        };
        if writes && cluster.writer != NONE {
            return false;
        }
        cluster.widen(&row);
        if writes {
            cluster.writer = number;
        } else {
            let before = std::mem::replace(&mut cluster.reader, number);
            self.earlier[number as usize - self.rows.start] = before;
        }
        true
    }

    /// The cluster of a value, if it is one of this stretch and register.
    fn cluster(&mut self, register: u32, value: u32) -> Option<&mut Cluster> {
        let at = value.wrapping_sub(self.first) as usize;
        let cluster = self.clusters.get_mut(at)?;
        cluster.belongs_to(register).then_some(cluster)
    }
}
