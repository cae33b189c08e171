//! Model-specific knowledge: simplifications before the search, and algorithms that decide a
//! partition without one. This is the place for special algorithms.

use testimony_history::Position;

pub(crate) use super::stretch::Stretch;
use crate::search::{Found, Limits};
use crate::spec::budget::Budget;
use crate::spec::model::Model;
use crate::spec::partition::Op;
use crate::spec::verdict::Algorithm;

/// Knowledge about a model.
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

    /// The model with states taken for one that the operations cannot tell apart, where without
    /// that unknown operations could lead to ever more of them.
    fn abstracted(&self, model: &M, ops: &[Op<M::Input, M::Output>]) -> Option<M> {
        let _ = (model, ops);
        None
    }

    /// Whether unknown operations lead to no more than so many states, however often they happen.
    fn saturates(&self, model: &M, ops: &[Op<M::Input, M::Output>]) -> bool {
        let _ = (model, ops);
        false
    }

    /// States of which one at least can do all that the object can when a stretch of the partition
    /// begins: the object is in one of them, or in one that the stretch cannot tell from it, or in
    /// one in which it can do less, or in one that it can get to from one of them by letting some
    /// operations happen first that were open. `None` if there are too many, or they are unknown.
    /// Takes what [`simplify`](Hints::simplify) made.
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

    /// The same of a partition with links, if there is an algorithm that knows them.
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

    /// The same search without what makes it fast, to judge again what it found.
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
    /// Fewer operations, and the model as it is.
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
    /// The order, by number in the history, if there is one.
    pub(crate) order: Option<Vec<u32>>,
    /// The cost, comparable to steps of a search.
    pub(crate) steps: u64,
}

/// An algorithm's result for a partition. Operations are numbered within the partition.
pub(crate) enum PartitionResult {
    Order(Vec<u32>),
    Contradiction,
    /// It is for another algorithm.
    NotCovered,
}

impl PartitionResult {
    /// The judgement in the terms of the history.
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

/// Knows nothing.
pub(crate) struct NoHints;

impl<M: Model> Hints<M> for NoHints {}

/// Demands that an unknown operation has happened by a time, as the only one that can have made
/// what was seen then. Whether that says anything new.
pub(crate) fn close<I, O>(op: &mut Op<I, O>, by: Position) -> bool {
    let sooner = op.returned.is_none_or(|returned| by < returned);
    if sooner {
        op.returned = Some(by);
    }
    sooner
}
