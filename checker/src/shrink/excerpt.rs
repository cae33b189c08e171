//! An excerpt of an object whose elements keep their order: some neighbours among them, and nothing
//! else. Where hundreds of elements make an order hard to find, two that clash are easily found in
//! the excerpt of their place.

use std::ops::Range;

use testimony_history::{Answer, Call, Model as Kind, Operation, Value};

use crate::objects::log::shrink::folding::length;
use crate::objects::queue::shrink::turns;

pub(crate) type Recorded = Operation<Call, Answer>;

/// The places of which there are excerpts: offsets of a log, and turns of a queue. A queue to which
/// each value was added once has none: to leave out some of its elements says more. O(n log n).
pub(crate) fn places(kind: Kind, initial: &Value, operations: &[Recorded]) -> Range<usize> {
    match kind {
        Kind::Log => crate::objects::log::shrink::excerpt::offsets(length(initial), operations),
        Kind::Queue if length(initial) == 0 && turns::repeats(operations) => {
            0..turns::Turns::of(operations).len()
        }
        _ => 0..0,
    }
}

/// The operations on the elements at some of these places. O(n), and the length of all reads.
/// Whatever explains the operations explains them.
pub(crate) fn excerpt(
    kind: Kind,
    initial: &Value,
    operations: &[Recorded],
    places: &Range<usize>,
) -> Vec<Recorded> {
    match kind {
        Kind::Queue => turns::Turns::of(operations).excerpt(operations, places),
        _ => crate::objects::log::shrink::excerpt::excerpt(length(initial), operations, places),
    }
}

/// Where operations probably contradict each other, for a first guess. O(n).
pub(crate) fn clash(kind: Kind, initial: &Value, operations: &[Recorded]) -> Option<Range<usize>> {
    match kind {
        Kind::Log => crate::objects::log::shrink::excerpt::clash(length(initial), operations),
        _ => None,
    }
}
