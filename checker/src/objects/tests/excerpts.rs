//! Operations held against their excerpts, by brute force.

use std::ops::Range;

use testimony_history::{Model as Kind, Value};

use super::folded::is_explained;
use crate::spec::operations::Recorded;

/// How often there was something to see.
#[derive(Debug, Default)]
pub(crate) struct ExcerptTally {
    explained: u32,
    clashes: u32,
}

impl ExcerptTally {
    /// Whatever explains all explains what is left at some places.
    pub(crate) fn compare(
        &mut self,
        (kind, initial): (Kind, &Value),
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
