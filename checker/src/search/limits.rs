//! How far a search may go, and which prunings it uses; tests switch these off one by one.

use crate::spec::budget::Budget;
use crate::spec::verdict::Reason;

/// The memory limit is checked once in this many iterations of a search.
const TURNS_PER_LOOK: u64 = 64;

/// The resource limits of a search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits<'a> {
    pub(crate) steps: u64,
    pub(crate) bytes: u64,
    pub(crate) budget: &'a Budget,
}

impl Limits<'_> {
    /// The limit that is exhausted after `steps`, if any. Most turns do not call `bytes`.
    pub(crate) fn exhausted(
        &self,
        steps: u64,
        turns: u64,
        bytes: impl FnOnce() -> u64,
    ) -> Option<Reason> {
        if steps >= self.steps {
            return Some(Reason::Steps);
        }
        if self.budget.stopped() {
            return Some(Reason::Stopped);
        }
        let looks = turns % TURNS_PER_LOOK == 1;
        (looks && bytes() > self.bytes).then_some(Reason::Bytes)
    }
}

/// Which prunings are on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Prunings {
    pub(crate) eager: bool,
    pub(crate) alike: bool,
    pub(crate) affected: bool,
    pub(crate) dominance: bool,
    pub(crate) lookahead: bool,
}

impl Prunings {
    pub(crate) const ALL: Prunings = Prunings {
        eager: true,
        alike: true,
        affected: true,
        dominance: true,
        lookahead: true,
    };
    /// The prunings for confirming a counterexample. Every order is tried until it contradicts an
    /// answer, which a growing object does as soon as it is no prefix of a later read. No
    /// configuration is tried twice, nor with more optional operations used.
    pub(crate) const PLAIN: Prunings = Prunings {
        dominance: true,
        lookahead: true,
        ..Prunings::NONE
    };
    pub(crate) const NONE: Prunings = Prunings {
        eager: false,
        alike: false,
        affected: false,
        dominance: false,
        lookahead: false,
    };
}
