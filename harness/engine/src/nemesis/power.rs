//! Draws the share of unsynced pages that survives each power loss.

use crate::chance::Chance;
use crate::fault::{Fault, PlannedInjection};

/// Lets half of the losses keep some unsynced pages. The first keeps none: a system that never
/// syncs then shows a lost write, which is easier to understand than a torn file.
pub(super) fn with_write_back(
    seed: u64,
    mut drawn: Vec<PlannedInjection>,
) -> Vec<PlannedInjection> {
    let mut chance = Chance::new(seed, "write-back");
    let shares = drawn
        .iter_mut()
        .filter_map(|injection| match &mut injection.fault {
            Fault::PowerLoss { written_back, .. } => Some(written_back),
            _ => None,
        });
    for share in shares.skip(1) {
        *share = [0, 0, 0, 10, 50, 90][chance.index(6)];
    }
    drawn
}
