//! Counts the work on a level against its budget.

use crate::spec::budget::Budget;
use crate::spec::verdict::{Algorithm, Reason};

/// Why there is no order.
#[derive(Clone)]
pub(crate) enum Setback {
    /// The level is broken. Each list has transactions that are likely to show it.
    Broken(Vec<Vec<u32>>),
    Undecided(Reason),
}

impl From<Reason> for Setback {
    fn from(reason: Reason) -> Self {
        Setback::Undecided(reason)
    }
}

/// The steps spent so far. A step visits one transaction or one edge.
///
/// The promises keep the same [`Budget`] by other rules, and so do not share this meter. Their
/// `Attempt` charges a fraction of a step for a visit, and adds up the memory that a search stores,
/// where a level only asks whether one graph fits. Their `Inspection` counts no steps. One rule for
/// all would change which histories a budget decides.
pub(crate) struct Meter<'a> {
    pub(super) budget: &'a Budget,
    limit: u64,
    pub(crate) spent: u64,
    /// The memory that the history and its graph take in any case.
    reserved: usize,
    pub(crate) algorithms: Vec<Algorithm>,
}

impl<'a> Meter<'a> {
    /// A meter that allows `steps` steps, or those of the budget if they are fewer.
    pub(crate) fn new(budget: &'a Budget, steps: u64) -> Self {
        Meter {
            budget,
            limit: steps.min(budget.steps),
            spent: 0,
            reserved: 0,
            algorithms: Vec::new(),
        }
    }

    pub(super) fn spend(&mut self, steps: usize) {
        self.spent += steps as u64;
    }

    pub(super) fn check(&self) -> Result<(), Reason> {
        match (self.spent > self.limit, self.budget.stopped()) {
            (true, _) => Err(Reason::Steps),
            (_, true) => Err(Reason::Stopped),
            _ => Ok(()),
        }
    }

    /// Sets memory aside for as long as the level is decided. Fails if the budget lacks it.
    pub(super) fn reserve(&mut self, bytes: usize) -> Result<(), Reason> {
        self.reserved = bytes;
        self.has_room(0).then_some(()).ok_or(Reason::Bytes)
    }

    /// Whether so much memory is left beside what is set aside.
    pub(super) fn has_room(&self, bytes: usize) -> bool {
        (self.reserved + bytes) as u64 <= self.budget.bytes
    }

    pub(super) fn note(&mut self, algorithm: Algorithm) {
        self.algorithms.push(algorithm);
    }
}

/// Converts a length or an index to the `u32` by which transactions and edges are numbered.
pub(crate) fn number(length: usize) -> u32 {
    u32::try_from(length).expect("no memory holds 2^32 transactions or edges")
}
