//! Compares histories with their excerpts by brute force.

use std::ops::Range;

use testimony_core::{Model as Kind, Value};

use super::folds::is_explained;
use crate::spec::operations::Recorded;

/// Counts the legal histories and the illegal single-place excerpts, to show that a test met both.
#[derive(Debug, Default)]
pub(crate) struct ExcerptTally {
    explained: u32,
    clashes: u32,
}

impl ExcerptTally {
    /// Asserts that the excerpt `left` is legal if `all` is, and counts the case.
    pub(crate) fn compare(
        &mut self,
        kind: Kind,
        initial: &Value,
        all: &[Recorded],
        places: &Range<usize>,
        left: &[Recorded],
    ) {
        let legal = is_explained(kind, initial, all.to_vec());
        let legal_in_part = is_explained(kind, initial, left.to_vec());
        assert!(legal_in_part || !legal, "{places:?} of {all:#?}: {left:#?}");
        self.explained += u32::from(legal);
        self.clashes += u32::from(!legal_in_part && places.len() == 1);
    }

    pub(crate) fn is_enough(&self) -> bool {
        self.explained > 100 && self.clashes > 5
    }
}
