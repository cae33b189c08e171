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

use super::automaton::{Automaton, Problem, StateId};
use super::window::{Alike, Window};
use super::{Found, Limits, Prunings, SearchAnswer, Work, unless_model_is_faulty};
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
    refute_by_prices(Problem::new(model, starts, ops), prunings, limits)
}

/// Tries to prove that a history needs more operations of unknown outcome than it has. It never
/// finds an order.
fn refute_by_prices(problem: Problem<'_>, prunings: Prunings, limits: Limits<'_>) -> Found {
    let mut automaton = problem.automaton;
    let Some(window) = Window::new(&problem.ops, &automaton, Alike::All) else {
        return Found::impossible();
    };
    if window.slots > MOST_OPEN {
        return Found::gave_up(None, Reason::Steps);
    }

    let mut result = raise_prices(&window, &mut automaton, &problem.starts, prunings, limits);
    result.states = automaton.states();
    result
}

/// Tries to prove a history illegal by putting a price on each use of a timed-out operation.
///
/// A legal order uses each such operation at most once, so it costs at most the sum of their
/// prices. If even the cheapest path through the history costs more, no legal order exists.
/// A path is an order that may reuse these operations, but pays for each use.
///
/// Takes the `history` as indexed for searching, and returns the answer with the work that it took.
fn raise_prices(
    history: &Window,
    model: &mut Automaton<'_>,
    start_states: &[StateId],
    prunings: Prunings,
    limits: Limits<'_>,
) -> Found {
    let mut prices = Prices::equal(history);
    let mut total_work = Work::default();

    let mut result = loop {
        // Find the cheapest path at the current prices, with the steps that are left.
        let limits_left = Limits {
            steps: limits.steps.saturating_sub(total_work.steps),
            ..limits
        };
        let search = Walk::new(history, model, &prices, prunings, limits_left);
        let (cheapest_path, work) = search.run(start_states);
        total_work += work;

        match cheapest_path {
            // An affordable path proves nothing, so make what it overused dearer and try again.
            WalkEnd::Affordable(use_counts) => {
                let is_worth_retrying = prices.adapt(use_counts);
                if !is_worth_retrying {
                    break Found::gave_up(None, Reason::Steps);
                }
            }
            // This is the proof, unless the model was caught misreporting what an operation does.
            WalkEnd::TooExpensive(blocking_op) => {
                break Found {
                    answer: unless_model_is_faulty(model, SearchAnswer::NoOrder),
                    furthest: Some(blocking_op),
                    ..Found::impossible()
                };
            }
            WalkEnd::GaveUp(reason) => break Found::gave_up(None, reason),
        }
    };

    result.work = total_work;
    result
}

#[cfg(test)]
mod tests;
