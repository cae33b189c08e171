//! Refutes a history by showing that it needs more operations of unknown outcome than it has.
//!
//! Hundreds of reads are wrong. Each can be explained by some operation of unknown outcome, but
//! there are forty of these. A search that remembers which of them it has used is lost: there are a
//! trillion ways to have used some. Here they may happen as often as one likes, but each time they
//! cost something, and of all ways to a configuration only the cheapest is remembered.
//!
//! An order uses no operation twice, and none before its call, so at any time it has paid for those
//! called by then at most once. Where the cheapest way to get past a return costs more than that,
//! the history has no order. That is so at any prices that do not rise with time, for what it says
//! of an order is true at any such prices. So a search that wants to know whether there is none may
//! choose them: they begin equal, and rise for what is used too often, or too often by some time.
//!
//! This is a Lagrangian relaxation (Held and Karp 1971) whose prices move as multiplicative weights
//! (Plotkin, Shmoys and Tardos 1995). It finds no order, and it does not refute every history that
//! has none.

mod prices;
mod walk;

use super::automaton::Problem;
use super::window::{Alike, Window};
use super::{Found, Limits, Prunings, SearchAnswer, unless_model_is_faulty};
use crate::spec::model::Model;
use crate::spec::partition::Op;
use crate::spec::verdict::Reason;
use prices::Prices;
use walk::{MOST_OPEN, Walk, WalkEnd};

/// Proves that the operations have no order from any of the states `starts`, or gives up. It suits
/// models in which repeated operations lead to few states. Only the prunings `eager` and `alike`
/// have an effect.
pub(crate) fn search_priced<M: Model>(
    model: &M,
    starts: Vec<M::State>,
    ops: &[Op<M::Input, M::Output>],
    prunings: Prunings,
    limits: Limits<'_>,
) -> Found {
    raise_prices(Problem::new(model, starts, ops), prunings, limits)
}

/// Tries to prove that a history needs more operations of unknown outcome than it has. It never
/// finds an order.
///
/// Such operations may happen any number of times here, at a price for each use. A real order uses
/// each at most once. So if even the cheapest path costs more than all that were called, there is
/// no order.
fn raise_prices(problem: Problem<'_>, prunings: Prunings, limits: Limits<'_>) -> Found {
    let mut automaton = problem.automaton;
    let Some(window) = Window::new(&problem.ops, &automaton, Alike::All) else {
        return Found::impossible();
    };

    let mut prices = Prices::equal(&window);
    let mut found = Found::gave_up(None, Reason::Steps);
    if window.slots > MOST_OPEN {
        return found;
    }

    // Find the cheapest path past all returns, and raise the prices of what it overused, until no
    // path is affordable or new prices no longer help.
    loop {
        let steps = limits.steps.saturating_sub(found.work.steps);
        let limits = Limits { steps, ..limits };
        let walk = Walk::new(&window, &mut automaton, &prices, prunings, limits);
        let (end, work) = walk.run(&problem.starts);
        found.work += work;

        match end {
            WalkEnd::GaveUp(reason) => {
                found.answer = SearchAnswer::GaveUp(reason);
                break;
            }
            WalkEnd::TooExpensive(returning) => {
                found.furthest = Some(returning);
                found.answer = unless_model_is_faulty(&automaton, SearchAnswer::NoOrder);
                break;
            }
            WalkEnd::Paid(uses) => {
                if !prices.adapt(uses) {
                    break;
                }
            }
        }
    }

    found.states = automaton.states();
    found
}

#[cfg(test)]
mod tests;
