//! The algorithms' results for the partitions of a history, by key.

use testimony_core::Value;

use super::equal_timestamps;
use super::hints::Hints;
use super::rounds::{RoundFinding, Rounds};
use crate::search;
use crate::search::found::{Found, Work};
use crate::search::limits::{Limits, Prunings};
use crate::spec::budget::Budget;
use crate::spec::model::Model;
use crate::spec::partition::Partition;
use crate::spec::verdict::{Algorithm, ConfirmedBy, Exhausted, Reason};

/// The verdict on all partitions before its evidence is checked, and its cost.
pub(crate) struct Solution {
    pub(crate) decision: Solved,
    pub(crate) work: Work,
    pub(crate) algorithms: Vec<Algorithm>,
    pub(crate) partitions: usize,
}

/// The verdict on all partitions. Operations are numbered as in the history.
pub(crate) enum Solved {
    Orders(Vec<(Option<Value>, Vec<u32>)>),
    /// The key of a partition that has no order, and the operation whose return no order gets past,
    /// if it is known.
    Illegal(Option<Value>, Option<u32>),
    Undecided(Exhausted),
}

/// Decides all partitions within the budget, and names each result by its partition's key.
pub(crate) fn solve<M: Model>(
    model: &M,
    hints: &dyn Hints<M>,
    partitions: &[Partition<M::Input, M::Output>],
    budget: &Budget,
) -> Solution {
    let outcome = Rounds {
        model,
        hints,
        partitions,
        budget,
    }
    .run();

    let key = |part: usize| partitions[part].key.clone();
    let decision = match outcome.finding {
        RoundFinding::Orders(orders) => {
            let by_key = orders
                .into_iter()
                .enumerate()
                .map(|(part, order)| (key(part), order))
                .collect();
            Solved::Orders(by_key)
        }
        RoundFinding::Illegal(part, furthest) => Solved::Illegal(key(part), furthest),
        RoundFinding::Undecided(why) => Solved::Undecided(why),
    };

    Solution {
        decision,
        work: outcome.work,
        algorithms: outcome.algorithms,
        partitions: partitions.len(),
    }
}

/// The operations that simplification leaves; failed ones never matter, and reads whose answer is
/// unknown do not either.
pub(crate) fn left_by<M: Model>(
    model: &M,
    hints: &dyn Hints<M>,
    partitions: &[Partition<M::Input, M::Output>],
    operations: usize,
    budget: &Budget,
) -> Vec<bool> {
    let mut matters = vec![false; operations];
    for partition in partitions {
        for op in hints.simplify(model, &partition.ops, budget).ops {
            let unseen = op.returned.is_none() && model.is_pure(&op.input, None);
            matters[op.source as usize] = !unseen;
        }
    }
    matters
}

/// Decides a counterexample again by the search that `by` names, to confirm it. Gives up if `by`
/// names no search that suits the model. `None` unless there is exactly one partition.
pub(crate) fn judge_again<M: Model>(
    model: &M,
    hints: &dyn Hints<M>,
    partitions: &[Partition<M::Input, M::Output>],
    by: ConfirmedBy,
    limits: Limits<'_>,
) -> Option<Found> {
    let [Partition { ops, .. }] = partitions else {
        return None;
    };

    // The object's own plain search comes before the general one.
    if by == ConfirmedBy::Search
        && let Some(found) = equal_timestamps::search_plainly(hints, model, ops, limits)
        && found.is_decided()
    {
        return Some(found);
    }

    let abstracted = hints.abstracted(model, ops);
    let model = abstracted.as_ref().unwrap_or(model);
    Some(match by {
        ConfirmedBy::Search => search::search_breadth(model, ops, Prunings::PLAIN, limits),
        ConfirmedBy::PrunedSearch => search::search_breadth(model, ops, Prunings::ALL, limits),
        ConfirmedBy::ThriftySearch if hints.saturates(model, ops) => {
            search::search_priced(model, vec![model.init()], ops, Prunings::NONE, limits)
        }
        ConfirmedBy::ThriftySearch
        | ConfirmedBy::Oracle
        | ConfirmedBy::Finder
        | ConfirmedBy::Balances
        | ConfirmedBy::SecondCheck => Found::gave_up(None, Reason::Steps),
    })
}
