//! Model-specific knowledge: simplifications before the search, and algorithms that decide a
//! partition without one. This is the place for special algorithms.

use testimony_core::Position;

pub(crate) use super::stretch::Stretch;
use crate::search::{Found, Limits};
use crate::spec::budget::Budget;
use crate::spec::model::Model;
use crate::spec::partition::Op;
use crate::spec::verdict::Algorithm;

/// A model's own simplifications and algorithms, which shorten or replace the general search.
pub(crate) trait Hints<M: Model>: Sync {
    /// A partition that is linearizable if and only if the given one is, and cheaper to search. An
    /// order for it must explain the given one. Unknown operations that it leaves out are noticed
    /// by no operation, or are not needed since there are others like them. Once the budget's stop
    /// flag is raised it ends soon, with less done.
    fn simplify(
        &self,
        model: &M,
        ops: &[Op<M::Input, M::Output>],
        budget: &Budget,
    ) -> Simplified<M> {
        let _ = (model, budget);
        Simplified::to(ops.to_vec())
    }

    /// A model that merges the states which `ops` cannot tell apart, for objects in which unknown
    /// operations could otherwise lead to ever more states.
    fn abstracted(&self, model: &M, ops: &[Op<M::Input, M::Output>]) -> Option<M> {
        let _ = (model, ops);
        None
    }

    /// Whether unknown operations lead to a bounded number of states, however often they happen.
    fn saturates(&self, model: &M, ops: &[Op<M::Input, M::Output>]) -> bool {
        let _ = (model, ops);
        false
    }

    /// Start states for a stretch, of which at least one allows all that the object's real state
    /// allows. The real state is one of them, or indistinguishable from one within the stretch, or
    /// allows less than one, or is reached from one by operations that were open. `None` if there
    /// are too many, or they are unknown. The stretch must come from the result of
    /// [`simplify`](Hints::simplify).
    fn possible_states(
        &self,
        model: &M,
        stretch: &Stretch<'_, M::Input, M::Output>,
    ) -> Option<Vec<M::State>> {
        let _ = (model, stretch);
        None
    }

    /// Decides the partition by an algorithm of its own, if it has one that covers it. Positions
    /// say all about the order of the operations: there are no `after` links.
    fn decide(&self, model: &M, ops: &[Op<M::Input, M::Output>]) -> Option<Decided> {
        let _ = (model, ops);
        None
    }

    /// Like [`decide`](Hints::decide), for a partition with `after` links.
    fn decide_linked(&self, model: &M, ops: &[Op<M::Input, M::Output>]) -> Option<Decided> {
        let _ = (model, ops);
        None
    }

    /// Searches the partition in a way that suits the object better than the general search, if it
    /// has one that covers it. There are no `after` links.
    fn search(
        &self,
        model: &M,
        ops: &[Op<M::Input, M::Output>],
        limits: Limits<'_>,
    ) -> Option<(Found, Algorithm)> {
        let _ = (model, ops, limits);
        None
    }

    /// Like [`search`](Hints::search), but without its prunings, to confirm what that found.
    fn search_plainly(
        &self,
        model: &M,
        ops: &[Op<M::Input, M::Output>],
        limits: Limits<'_>,
    ) -> Option<Found> {
        let _ = (model, ops, limits);
        None
    }
}

/// A simplified partition, which remains to be searched.
pub(crate) struct Simplified<M: Model> {
    /// The model to search with, if not the given one.
    pub(crate) model: Option<M>,
    pub(crate) ops: Vec<Op<M::Input, M::Output>>,
    /// An operation (by number in the history) that nothing can explain, if one was noticed.
    pub(crate) impossible: Option<u32>,
}

impl<M: Model> Simplified<M> {
    /// A simplification to `ops` that keeps the model.
    pub(crate) fn to(ops: Vec<Op<M::Input, M::Output>>) -> Self {
        Simplified {
            model: None,
            ops,
            impossible: None,
        }
    }
}

/// The decision of a special algorithm.
pub(crate) struct Decided {
    pub(crate) algorithm: Algorithm,
    /// The linearization, as operation numbers in the history; `None` if the partition is illegal.
    pub(crate) order: Option<Vec<u32>>,
    /// The cost, comparable to steps of a search.
    pub(crate) steps: u64,
}

/// An algorithm's result for a partition. Operations are numbered within the partition.
pub(crate) enum PartitionResult {
    Order(Vec<u32>),
    Contradiction,
    /// The algorithm does not apply to this partition.
    NotCovered,
}

impl PartitionResult {
    /// Renumbers the result as in the history; `None` if the partition is not covered.
    pub(crate) fn decided<I, O>(self, algorithm: Algorithm, ops: &[Op<I, O>]) -> Option<Decided> {
        let source = |op: u32| ops[op as usize].source;
        let order = match self {
            PartitionResult::Order(order) => Some(order.into_iter().map(source).collect()),
            PartitionResult::Contradiction => None,
            PartitionResult::NotCovered => return None,
        };
        Some(Decided {
            algorithm,
            order,
            steps: ops.len() as u64,
        })
    }
}

impl From<Option<Vec<u32>>> for PartitionResult {
    fn from(order: Option<Vec<u32>>) -> Self {
        order.map_or(PartitionResult::Contradiction, PartitionResult::Order)
    }
}

/// The hints for a model that has no simplification and no special algorithm.
pub(crate) struct NoHints;

impl<M: Model> Hints<M> for NoHints {}

/// Gives an unknown operation the deadline `by`, because only it can have made what was seen then.
/// Returns whether that is earlier than its deadline so far.
pub(crate) fn tighten_deadline<I, O>(op: &mut Op<I, O>, by: Position) -> bool {
    let sooner = op.returned.is_none_or(|returned| by < returned);
    if sooner {
        op.returned = Some(by);
    }
    sooner
}
