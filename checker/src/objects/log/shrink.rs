//! How the history of a log shrinks.

mod erasure;
mod excerpt;
pub(crate) mod folding;

use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Answer, Call, Value};

use super::model::Log;
use crate::shrink::reductions::{Anchor, Folded, Lead, Reductions, Relaxed};
use crate::spec::operations::Recorded;

impl Reductions for Log {
    fn weaker(&self, operation: &Recorded) -> Option<Relaxed<Call, Answer>> {
        Relaxed::without_result(operation)
    }

    fn anchor(&self, operation: &Recorded, _only: Option<&Value>) -> Option<Anchor<Call, Answer>> {
        Anchor::if_empty(self.initial(), operation)
    }

    fn elements(&self, operations: &[Recorded]) -> Vec<Value> {
        erasure::elements(self.initial(), operations)
    }

    fn without(&self, operations: &[Recorded], gone: &FxHashSet<Value>) -> Option<Vec<Recorded>> {
        Some(erasure::without(operations, gone))
    }

    fn shifts_offsets(&self, before: &[Recorded], left: &[Recorded]) -> bool {
        let placed = |op: &Recorded| Some((op.call.index, excerpt::place(op)?));
        let offsets = FxHashMap::from_iter(left.iter().filter_map(placed));
        let mut earlier = before.iter().filter_map(placed);
        earlier.any(|(index, old)| offsets.get(&index).is_some_and(|new| *new != old))
    }

    fn places(&self, operations: &[Recorded]) -> Range<usize> {
        excerpt::offsets(self.initial().len(), operations)
    }

    fn excerpt(&self, operations: &[Recorded], places: &Range<usize>) -> Option<Vec<Recorded>> {
        Some(excerpt::excerpt(self.initial().len(), operations, places))
    }

    fn folds(&self) -> bool {
        true
    }

    fn folded(&self, operations: &[Recorded], _apart: Option<u64>) -> Option<Folded<Call, Answer>> {
        folding::folded(self.initial().len(), operations)
    }

    fn lead(&self, operations: &[Recorded]) -> Option<Lead> {
        excerpt::clash(self.initial().len(), operations).map(Lead::Places)
    }
}
