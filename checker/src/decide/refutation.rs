//! Refuting a window: when the search stalls, the contradiction is usually near where it stalled,
//! and nothing long before matters.
//!
//! A window is cut out of a partition between two returns, and searched in breadth from every state
//! that the object can possibly have at its beginning. If no order of the window exists from any of
//! them, none of the whole exists.
//!
//! # Why
//! this is sound
//!
//! Let an order of the whole partition be given, and let the *old* operations be those that must
//! have happened before the window begins: the returns up to some return *y*. Cut the order just
//! after the last old operation. What stands before the cut and is not old precedes an old
//! operation, so it was called no later than *y*: call it *open*. So what stands after the cut is
//! every operation called after *y*, and some of the open ones. It is an order of the window, in
//! which open operations are optional, from the state at the cut. An open operation that does stand
//! after the cut has its answer there, so its answer is kept. Those that are pure are left out,
//! which changes no state.
//!
//! At the other end the window is cut at a return *z*, as a prefix: of the order, keep what comes
//! before the first operation that was called after *z*. It holds everything that returned by *z*.
//! Later returns are left open.
//!
//! Where operations have unknown outcomes, each wrong answer may be explained by some of them, but
//! not all wrong answers together. Then windows are also cut around the place of the stall, and
//! those operations [counted](crate::search::search_priced).
//!
//! The state at the cut is one that [`Hints::possible_states`] names, or one that the operations
//! of the window cannot tell from it, or one in which they can do no more; or the object gets there
//! from one of these by what was open, which is optional in the window.

use std::iter;

use testimony_core::Position;

use super::hints::Hints;
use super::stretch::Stretch;
use crate::search::{Found, Limits, Prunings, Work, search_priced, sweep};
use crate::spec::model::Model;
use crate::spec::partition::{Op, narrow, select};

/// How many returns the smallest window has. Each next window is `GROWTH` times as large.
const SMALLEST: usize = 8;
const GROWTH: usize = 4;

/// The result and cost of trying to refute windows.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Refutation {
    /// The operation whose return nothing gets past, if a window was refuted; by number in the
    /// partition.
    pub(crate) refuted: Option<u32>,
    pub(crate) work: Work,
}

/// A search of a window's operations that begins in any of some states.
type WindowSearch<M> = fn(
    &M,
    Vec<<M as Model>::State>,
    &[Op<<M as Model>::Input, <M as Model>::Output>],
    Prunings,
    Limits<'_>,
) -> Found;

/// Proves a partition illegal by finding a short window of it that has no linearization.
pub(crate) struct Refuter<'a, M: Model> {
    pub(crate) model: &'a M,
    pub(crate) hints: &'a dyn Hints<M>,
    pub(crate) ops: &'a [Op<M::Input, M::Output>],
}

impl<M: Model> Refuter<'_, M> {
    /// Tries ever larger windows that end with the return of an operation. All together take no
    /// more than the steps given.
    pub(crate) fn refute(&self, last: u32, limits: Limits<'_>) -> Refutation {
        let returns = self.returns();
        let Some(place) = self.place(last, &returns) else {
            return Refutation::default();
        };
        let sizes = iter::successors(Some(SMALLEST), |size| Some(size * GROWTH));
        let windows = sizes
            .take_while(|&size| size < place)
            .map(|size| (place - size, place));
        self.try_windows(&returns, windows, sweep, limits)
    }

    /// Tries to show that more answers need an unknown operation than there are such operations:
    /// first in growing windows around the return of `near`, then in the whole partition.
    pub(crate) fn refute_by_counting(&self, near: u32, limits: Limits<'_>) -> Refutation {
        let unknown = self.ops.iter().filter(|op| op.returned.is_none()).count();
        if unknown == 0 || !self.hints.saturates(self.model, self.ops) {
            return Refutation::default();
        }
        let returns = self.returns();
        let Some(place) = self.place(near, &returns) else {
            return Refutation::default();
        };
        let last = returns.len() - 1;
        let sizes = iter::successors(Some(unknown.max(SMALLEST)), |size| Some(size * 2));
        let windows = sizes
            .take_while(|&size| size < place.max(last - place))
            .map(|size| (place.saturating_sub(size), last.min(place + size)));
        let half = Limits {
            steps: limits.steps / 2,
            ..limits
        };
        let mut refutation = self.try_windows(&returns, windows, search_priced, half);
        if refutation.refuted.is_none() {
            let steps = limits.steps.saturating_sub(refutation.work.steps);
            let start = vec![self.model.init()];
            let limits = Limits { steps, ..limits };
            let found = search_priced(self.model, start, self.ops, Prunings::ALL, limits);
            refutation.work += found.work;
            refutation.refuted = found.refuted();
        }
        refutation
    }

    /// Searches windows, from one return to another by their places, until one is refuted or the
    /// steps are used up.
    fn try_windows(
        &self,
        returns: &[Position],
        windows: impl Iterator<Item = (usize, usize)>,
        search: WindowSearch<M>,
        limits: Limits<'_>,
    ) -> Refutation {
        let mut refutation = Refutation::default();
        for (first, last) in windows {
            let steps = limits.steps.saturating_sub(refutation.work.steps);
            if steps == 0 || limits.budget.stopped() {
                break;
            }
            let limits = Limits { steps, ..limits };
            let after = returns[self.quiet_return_near(returns, first)];
            let Some(Refutation { refuted, work }) =
                self.try_window(after, returns[last], search, limits)
            else {
                break;
            };
            refutation.work += work;
            if refuted.is_some() {
                refutation.refuted = refuted;
                break;
            }
        }
        refutation
    }

    /// When operations return, in order.
    fn returns(&self) -> Vec<Position> {
        let mut returns: Vec<Position> = self.ops.iter().filter_map(|op| op.returned).collect();
        returns.sort_unstable();
        returns
    }

    /// The index of an operation's return in the sorted `returns`.
    fn place(&self, op: u32, returns: &[Position]) -> Option<usize> {
        let returned = self.ops[op as usize].returned?;
        Some(returns.partition_point(|&other| other < returned))
    }

    /// A return near the given one at which few operations are open.
    fn quiet_return_near(&self, returns: &[Position], near: usize) -> usize {
        let from = near.saturating_sub(SMALLEST / 2);
        let open = |&place: &usize| {
            let called = self.ops.partition_point(|op| op.called <= returns[place]);
            called - place
        };
        (from..=near).rev().min_by_key(open).unwrap_or(near)
    }

    /// Searches one window. Returns `None` if the object's states at its beginning are unknown.
    fn try_window(
        &self,
        after: Position,
        until: Position,
        search: WindowSearch<M>,
        limits: Limits<'_>,
    ) -> Option<Refutation> {
        let (window, numbers) = self.window(after, until);
        let states = self.hints.possible_states(self.model, &window)?;
        let found = search(self.model, states, &window.ops, Prunings::ALL, limits);
        let refuted = found.refuted().map(|op| numbers[op as usize]);
        Some(Refutation {
            refuted,
            work: found.work,
        })
    }

    /// The operations of a window, and their numbers in the partition.
    fn window(
        &self,
        after: Position,
        until: Position,
    ) -> (Stretch<'_, M::Input, M::Output>, Vec<u32>) {
        let called = self.ops.partition_point(|op| op.called <= until);
        let open = |op: &Op<_, _>| op.called <= after || op.returned.is_none_or(|end| end > until);
        let is_old = |op: &Op<_, _>| op.returned.is_some_and(|end| end <= after);
        let keep: Vec<bool> = self.ops[..called]
            .iter()
            .map(|op| !(is_old(op) || open(op) && self.model.is_pure(&op.input, op.seen.as_ref())))
            .collect();
        let mut ops = select(&self.ops[..called], &keep);
        for op in &mut ops {
            if open(op) {
                op.returned = None;
            }
        }
        let numbers = (0..narrow(called)).filter(|&op| keep[op as usize]);
        let window = Stretch {
            old: self.ops[..called].iter().filter(|op| is_old(op)).collect(),
            begins: after,
            ops,
        };
        (window, numbers.collect())
    }
}

#[cfg(test)]
mod tests;
