//! How files say that a compare-and-set found another value.

use crate::events::event::{Event, Kind};

/// The errors (as keywords, or first in a vector) with which a failed compare-and-set says that a
/// comparison did not match. The list is closed: to take a refused connection for "not equal" would
/// manufacture violations. What was compared may be a version: see [`NAMES_THE_VALUE`].
pub const MISMATCHES: [&str; 7] = [
    NO_MATCH,
    "mismatch",
    "cas-mismatch",
    "value-mismatch",
    "not-equal",
    "compare-failed",
    "precondition-failed",
];

/// Those of them that say so of the value. The others count where the value that was found is told.
pub const NAMES_THE_VALUE: [&str; 3] = [NO_MATCH, "value-mismatch", "not-equal"];

/// The one of them that we write ourselves.
pub(crate) const NO_MATCH: &str = "no-match";

/// A comparison that did not match is an answer.
pub(crate) fn refuse(event: &mut Event) {
    event.kind = Kind::Ok;
    event.swapped = Some(false);
}
