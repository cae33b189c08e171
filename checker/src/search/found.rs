//! The result and the cost of a search.

use std::ops::AddAssign;

use crate::spec::verdict::Reason;

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Found {
    pub(crate) answer: SearchAnswer,
    pub(crate) work: Work,
    /// The operation whose return was the furthest not got past.
    pub(crate) furthest: Option<u32>,
    /// How many states of the object were met.
    pub(crate) states: usize,
}

/// Whether there is an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SearchAnswer {
    /// This one: the operations that happened, by number in the partition.
    Order(Vec<u32>),
    /// There is none.
    NoOrder,
    /// It is unknown.
    GaveUp(Reason),
}

impl Found {
    /// Whether it is known if there is an order.
    pub(crate) fn is_decided(&self) -> bool {
        !matches!(self.answer, SearchAnswer::GaveUp(_))
    }

    /// The operation whose return nothing gets past, if there is no order.
    pub(crate) fn refuted(&self) -> Option<u32> {
        self.furthest
            .filter(|_| self.answer == SearchAnswer::NoOrder)
    }

    /// Nothing was found, for a reason.
    pub(crate) fn gave_up(furthest: Option<u32>, reason: Reason) -> Self {
        Found {
            answer: SearchAnswer::GaveUp(reason),
            furthest,
            ..Found::impossible()
        }
    }

    /// If it gave up: with the place where an earlier search did, if that one got further. The last
    /// one may have been stopped as it began.
    pub(crate) fn after(mut self, earlier: &Found) -> Self {
        if matches!(self.answer, SearchAnswer::GaveUp(_)) && earlier.furthest > self.furthest {
            (self.furthest, self.states) = (earlier.furthest, earlier.states);
        }
        self
    }

    /// Nothing happened, in any order.
    pub(crate) fn nothing_to_do() -> Self {
        Found {
            answer: SearchAnswer::Order(Vec::new()),
            ..Found::impossible()
        }
    }

    /// There is no order, for a reason that needs no search.
    pub(crate) fn impossible() -> Self {
        Found {
            answer: SearchAnswer::NoOrder,
            work: Work::default(),
            furthest: None,
            states: 0,
        }
    }
}

/// How many transitions may be looked up at the price of a step.
pub(super) const LOOKS_PER_STEP: u64 = 32;

/// Work done; the same on every machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Work {
    /// Operations let happen, and so on; what budgets are given in.
    pub(crate) steps: u64,
    /// Configurations that were remembered, so as not to be gone on from twice.
    pub(crate) stored: u64,
}

impl Work {
    /// Steps, and nothing to remember.
    pub(crate) fn steps(steps: u64) -> Self {
        Work { steps, stored: 0 }
    }
}

impl AddAssign for Work {
    fn add_assign(&mut self, more: Work) {
        self.steps += more.steps;
        self.stored += more.stored;
    }
}
