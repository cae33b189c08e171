//! The result and the cost of a search.

use std::ops::AddAssign;

use crate::spec::verdict::Reason;

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Found {
    pub(crate) answer: SearchAnswer,
    pub(crate) work: Work,
    /// The operation at whose return the search got stuck on its longest attempt.
    pub(crate) furthest: Option<u32>,
    /// How many states of the object were met.
    pub(crate) states: usize,
}

/// Whether there is an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SearchAnswer {
    /// An order exists: the operations that happened, by number in the partition.
    Order(Vec<u32>),
    /// No order exists.
    NoOrder,
    /// The search ended without an answer.
    GaveUp(Reason),
}

impl Found {
    /// Whether it is known if there is an order.
    pub(crate) fn is_decided(&self) -> bool {
        !matches!(self.answer, SearchAnswer::GaveUp(_))
    }

    /// The operation whose return nothing gets past, if there is no order.
    pub(crate) fn refuted(&self) -> Option<u32> {
        if self.answer == SearchAnswer::NoOrder {
            self.furthest
        } else {
            None
        }
    }

    /// The result of a search that gave up at the operation `furthest`.
    pub(crate) fn gave_up(furthest: Option<u32>, reason: Reason) -> Self {
        Found {
            answer: SearchAnswer::GaveUp(reason),
            furthest,
            ..Found::impossible()
        }
    }

    /// If this search gave up, takes over the furthest return of an earlier search that got
    /// further. The later search may have been stopped just as it began.
    pub(crate) fn after(mut self, earlier: &Found) -> Self {
        if matches!(self.answer, SearchAnswer::GaveUp(_)) && earlier.furthest > self.furthest {
            self.furthest = earlier.furthest;
            self.states = earlier.states;
        }
        self
    }

    /// The result where no operation has to happen: the empty order.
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
pub(crate) const LOOKS_PER_STEP: u64 = 32;

/// Work done; the same on every machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Work {
    /// The steps taken, in the unit of the budget: roughly, operations applied to a state.
    pub(crate) steps: u64,
    /// How many configurations were stored to avoid searching from them twice.
    pub(crate) stored: u64,
}

impl Work {
    /// The work of an algorithm that stores no configurations.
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
