//! The elastic axis of a space-time diagram.

use super::extract::Extract;
use crate::plot::canvas::elastic::{self, Bounds, Room};
use crate::plot::canvas::label::width;
use crate::plot::canvas::sheet::Sheet;

/// Where the first event stands: room for the names of the rows.
pub(super) const LEFT: f64 = 64.0;
const BOUNDS: Bounds = Bounds {
    narrow: 2.0,
    wide: 30.0,
};
/// Room behind the last event.
const BEYOND: f64 = 30.0;

/// Instants and their places, both ascending.
pub(super) struct SpaceTimeAxis {
    instants: Vec<u64>,
    places: Vec<f64>,
}

impl SpaceTimeAxis {
    /// An axis as wide as the sheet, with room for the operations' labels if they all fit.
    pub(super) fn lay_out(sheet: Sheet, extract: &Extract) -> Self {
        let mut instants: Vec<u64> = extract.instants().collect();
        instants.sort_unstable();
        instants.dedup();
        let rank = |at: u64| instants.partition_point(|other| *other < at);
        let rooms: Vec<Room> = extract
            .bars
            .iter()
            .map(|bar| Room {
                from: rank(bar.from),
                to: rank(bar.to),
                width: width(&bar.label, 12.0) + 10.0,
            })
            .collect();
        let gaps = elastic::gaps(&instants, BOUNDS);
        let places = elastic::fitted(LEFT + 14.0, sheet.width() - BEYOND, &gaps, &[rooms]);
        SpaceTimeAxis { instants, places }
    }

    /// The pixel of an instant, or of the nearest end if it lies outside the axis. O(log n).
    pub(super) fn x(&self, at: u64) -> f64 {
        let rank = self.instants.partition_point(|other| *other < at);
        let rank = rank.min(self.places.len().saturating_sub(1));
        self.places.get(rank).copied().unwrap_or(LEFT)
    }

    pub(super) fn instants(&self) -> impl Iterator<Item = (u64, f64)> {
        self.instants
            .iter()
            .copied()
            .zip(self.places.iter().copied())
    }
}
