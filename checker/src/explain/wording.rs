//! The object-specific wording of explanations.

use testimony_core::Function;

use super::scene::Scene;
use super::words::Words;
use crate::spec::explanation::Explanation;

/// How to speak of one kind of object.
#[derive(Clone, Copy)]
pub(crate) struct Wording {
    /// The noun for the object, such as "queue".
    pub(crate) noun: &'static str,
    /// Whether the key alone names the object: "x", not "the key x".
    pub(crate) named_by_key: bool,
    /// Describes an operation where the usual words for its function do not fit the object.
    pub(crate) predicate: fn(&Words<'_>, usize) -> Option<String>,
    /// The clause for an operation that stands for several in a counterexample.
    pub(crate) merged: fn(&Words<'_>, usize) -> Option<String>,
    /// Whether a function puts an element into the object.
    pub(crate) inserts: fn(&Function) -> bool,
    /// Names the contradiction, if it is a known one.
    pub(crate) contradiction: fn(&Scene<'_>) -> Option<Explanation>,
    /// The most operations that `contradiction` is asked about.
    pub(crate) most_operations: usize,
    /// When a headline names the anchor, the operation that replaces the dropped prefix of the
    /// history.
    pub(crate) anchor: NameAnchor,
}

/// When a headline names the operation before which everything was left out.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NameAnchor {
    Always,
    /// The anchor is named unless it takes part in the contradiction, whose sentence then names it.
    UnlessMarked,
    /// The anchor is named unless the contradiction is a known one, whose sentence is true of the
    /// whole recording.
    UnlessKnown,
}

impl Wording {
    /// The usual words, for an object of which no contradictions are known.
    pub(crate) fn of(noun: &'static str) -> Self {
        Wording {
            noun,
            named_by_key: false,
            predicate: |_, _| None,
            merged: |_, _| None,
            inserts: |f| matches!(f, Function::Enqueue | Function::Append),
            contradiction: |_| None,
            // The limit is low because some patterns take cubic time in the number of operations.
            most_operations: 200,
            anchor: NameAnchor::Always,
        }
    }
}
