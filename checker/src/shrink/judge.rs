//! Judging histories of one kind: typed ones by a model, recorded ones by a bundled model.
//! Deciding, shrinking and explaining all ask a judge, so that what shrinks is what was recorded.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ops::Range;

use rustc_hash::FxHashSet;
use testimony_history::{History, Operation, Outcome, Position, Value};

use super::reductions::{Anchor, Relaxed};
use crate::decide::equal_timestamps;
use crate::decide::hints::{Hints, NoHints};
use crate::decide::rounds::{Finding, Rounds};
use crate::explain::Explanation;
use crate::objects::log::shrink::folding::Folded;
use crate::search::{Found, Limits, Prunings, Work};
use crate::spec::budget::Budget;
use crate::spec::model::Model;
use crate::spec::oracle;
use crate::spec::partition::{Asked, Partition, malformed, split};
use crate::spec::verdict::{Algorithm, ConfirmedBy, Exhausted, Reason, Witness};
use crate::spec::witness::verify_witness;
use crate::{explain, search};

/// Judges histories with inputs `I` and outputs `O`.
pub(crate) trait Judge<I, O> {
    /// The part of the object that an operation touches.
    fn key(&self, input: &I) -> Option<Value>;
    /// Decides a history; an error says why nobody can.
    fn solve(&self, history: &History<I, O>, budget: &Budget) -> Result<Solution, String>;
    /// Replays a witness.
    fn verify(&self, history: &History<I, O>, witness: &Witness) -> Result<(), String>;
    /// Whether a completed operation changes no state.
    fn is_pure(&self, operation: &Operation<I, O>) -> bool;
    /// For each operation of a history of one key, whether leaving it out could turn a history that
    /// can be explained into one that cannot.
    fn matters(&self, history: &History<I, O>, budget: &Budget) -> Vec<bool>;
    /// Weaker forms of a completed operation, by its meaning: whatever explains the history with it
    /// explains it with the weaker form.
    fn weaker(&self, operation: &Operation<I, O>) -> Vec<Relaxed<I, O>>;
    /// The same of an operation of unknown outcome, so that nobody needs to come before it.
    fn looser(&self, _operation: &Operation<I, O>) -> Option<Relaxed<I, O>> {
        None
    }
    /// What is known after an operation, whatever was before. `only` is the one element that is
    /// left, where there is one.
    fn anchor(&self, operation: &Operation<I, O>, only: Option<&Value>) -> Option<Anchor<I, O>>;
    /// The outcome of a completed operation without what depends on what was before, if any.
    fn anywhere(&self, _operation: &Operation<I, O>) -> Option<Outcome<O>> {
        None
    }
    /// The one element that is left, where an anchor needs to know that it is the only one.
    fn only_element(&self, _operations: &[Operation<I, O>]) -> Option<Value> {
        None
    }
    /// The operations since a moment and those that may have led to what was there by then, if any
    /// few can have led to all that is possible.
    fn since(
        &self,
        _operations: &[Operation<I, O>],
        _moment: Position,
    ) -> Option<Vec<Operation<I, O>>> {
        None
    }
    /// The elements that can be left out of operations of one key.
    fn elements(&self, operations: &[Operation<I, O>]) -> Vec<Value>;
    /// The operations without those elements, and which of them are left.
    fn without(
        &self,
        operations: &[Operation<I, O>],
        gone: &FxHashSet<Value>,
    ) -> (Vec<Operation<I, O>>, Vec<bool>);
    /// Elements that most likely are enough for a contradiction, if one look finds some.
    fn suspects(&self, _operations: &[Operation<I, O>]) -> Vec<Value> {
        Vec::new()
    }
    /// An operation to start at, and a later one that probably contradicts it, if one look finds
    /// two.
    fn leap(&self, _operations: &[Operation<I, O>]) -> Option<(usize, usize)> {
        None
    }
    /// An operation that contradicts itself without all the others, by what these cannot have done.
    fn self_contradictory(&self, _operations: &[Operation<I, O>]) -> Option<usize> {
        None
    }
    /// The end of the shortest illegal prefix of operations of one key, if one look at them can
    /// tell.
    fn first_illegal(&self, _operations: &[Operation<I, O>], _budget: &Budget) -> Option<Position> {
        None
    }
    /// The places of which there are excerpts of operations of one key.
    fn places(&self, _operations: &[Operation<I, O>]) -> Range<usize> {
        0..0
    }
    /// The operations on the elements at some of these places.
    fn excerpt(
        &self,
        _operations: &[Operation<I, O>],
        _places: &Range<usize>,
    ) -> Option<Vec<Operation<I, O>>> {
        None
    }
    /// Places that probably are enough for an illegal excerpt, if one look finds them.
    fn clash(&self, _operations: &[Operation<I, O>]) -> Option<Range<usize>> {
        None
    }
    /// Whether operations can be folded at all.
    fn folds(&self) -> bool {
        false
    }
    /// Operations of one key with those taken as one, or left out, that nobody can tell apart, if
    /// there are any. The one whose call has the index `apart` stays as it is.
    fn folded(&self, operations: &[Operation<I, O>], apart: Option<u64>) -> Option<Folded<I, O>>;
    /// Brute force; `None` if the history is too large.
    fn oracle(&self, history: &History<I, O>) -> Option<bool>;
    /// Judges a history of one key by one of the searches that are simpler than the one that rules.
    fn judge_again(
        &self,
        history: &History<I, O>,
        by: ConfirmedBy,
        limits: Limits<'_>,
    ) -> Option<Found>;
    /// Who did what, and when, as it was recorded in the original.
    fn sentence(&self, operation: &Operation<I, O>, original: &History<I, O>) -> String;
    /// Says why a small illegal history of one key cannot be explained. Operations are spoken of as
    /// they are in the original. Nothing before the anchor (an index) matters.
    fn explain(
        &self,
        history: &History<I, O>,
        original: &History<I, O>,
        anchor: Option<u64>,
    ) -> Explanation;
}

/// What a judge decided.
pub(crate) struct Solution {
    pub(crate) decision: Solved,
    pub(crate) work: Work,
    pub(crate) algorithms: BTreeSet<Algorithm>,
    pub(crate) partitions: usize,
}

/// The decision itself; operations by number in the history.
pub(crate) enum Solved {
    Orders(Vec<(Option<Value>, Vec<u32>)>),
    /// The partition with this key has none. The operation whose return nothing gets past, if it is
    /// known.
    Illegal(Option<Value>, Option<u32>),
    Undecided(Exhausted),
}

/// Judges typed histories.
pub(crate) struct TypedJudge<'m, M: Model> {
    pub(crate) model: &'m M,
}

/// A part of a history in the terms of a model.
pub(crate) type Part<M> = Partition<<M as Model>::Input, <M as Model>::Output>;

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
        Finding::Orders(orders) => {
            let named = orders.into_iter().enumerate();
            Solved::Orders(named.map(|(part, order)| (key(part), order)).collect())
        }
        Finding::Illegal(part, furthest) => Solved::Illegal(key(part), furthest),
        Finding::Undecided(why) => Solved::Undecided(why),
    };
    let (work, algorithms) = (outcome.work, outcome.algorithms);
    Solution {
        decision,
        work,
        algorithms,
        partitions: partitions.len(),
    }
}

/// The operations that simplification leaves; failed ones never matter, and reads whose answer
/// nobody learnt do not either.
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
    if by == ConfirmedBy::Search {
        let found = equal_timestamps::search_plainly(hints, model, ops, limits);
        if let Some(found) = found.filter(|found| found.is_decided()) {
            return Some(found);
        }
    }
    let abstracted = hints.abstracted(model, ops);
    let model = abstracted.as_ref().unwrap_or(model);
    Some(match by {
        ConfirmedBy::Search => search::search_breadth(model, ops, Prunings::PLAIN, limits),
        ConfirmedBy::PrunedSearch => search::search_breadth(model, ops, Prunings::ALL, limits),
        ConfirmedBy::ThriftySearch if hints.saturates(model, ops) => {
            search::search_priced(model, vec![model.init()], ops, Prunings::NONE, limits)
        }
        ConfirmedBy::ThriftySearch | ConfirmedBy::Oracle | ConfirmedBy::Finder => {
            Found::gave_up(None, Reason::Steps)
        }
    })
}

impl<M: Model> TypedJudge<'_, M> {
    /// The history, cut by key.
    pub(crate) fn split(
        &self,
        history: &History<M::Input, M::Output>,
    ) -> Vec<Partition<M::Input, M::Output>> {
        let asked = |operation: &Operation<M::Input, M::Output>| {
            let seen = match &operation.outcome {
                Outcome::Completed(output) => Some(output.clone()),
                Outcome::Failed | Outcome::Unknown => None,
            };
            let input = operation.input.clone();
            Ok::<_, Infallible>(Asked { input, seen })
        };
        match split(history, |input| self.model.key(input), asked) {
            Ok(parts) => parts,
            Err(never) => match never {},
        }
    }
}

impl<M: Model> Judge<M::Input, M::Output> for TypedJudge<'_, M> {
    fn key(&self, input: &M::Input) -> Option<Value> {
        self.model.key(input)
    }

    fn solve(
        &self,
        history: &History<M::Input, M::Output>,
        budget: &Budget,
    ) -> Result<Solution, String> {
        malformed(history).map_or(Ok(()), Err)?;
        Ok(solve(self.model, &NoHints, &self.split(history), budget))
    }

    fn verify(
        &self,
        history: &History<M::Input, M::Output>,
        witness: &Witness,
    ) -> Result<(), String> {
        verify_witness(self.model, history, witness).map_err(|problem| problem.to_string())
    }

    fn is_pure(&self, operation: &Operation<M::Input, M::Output>) -> bool {
        match &operation.outcome {
            Outcome::Completed(output) => self.model.is_pure(&operation.input, Some(output)),
            Outcome::Failed | Outcome::Unknown => false,
        }
    }

    fn matters(&self, history: &History<M::Input, M::Output>, budget: &Budget) -> Vec<bool> {
        left_by(
            self.model,
            &NoHints,
            &self.split(history),
            history.operations().len(),
            budget,
        )
    }

    fn weaker(
        &self,
        _operation: &Operation<M::Input, M::Output>,
    ) -> Vec<Relaxed<M::Input, M::Output>> {
        Vec::new()
    }

    fn anchor(
        &self,
        _operation: &Operation<M::Input, M::Output>,
        _only: Option<&Value>,
    ) -> Option<Anchor<M::Input, M::Output>> {
        None
    }

    fn elements(&self, _operations: &[Operation<M::Input, M::Output>]) -> Vec<Value> {
        Vec::new()
    }

    fn without(
        &self,
        operations: &[Operation<M::Input, M::Output>],
        _gone: &FxHashSet<Value>,
    ) -> (Vec<Operation<M::Input, M::Output>>, Vec<bool>) {
        (operations.to_vec(), vec![true; operations.len()])
    }

    fn folded(
        &self,
        _operations: &[Operation<M::Input, M::Output>],
        _apart: Option<u64>,
    ) -> Option<Folded<M::Input, M::Output>> {
        None
    }

    fn oracle(&self, history: &History<M::Input, M::Output>) -> Option<bool> {
        oracle::is_linearizable(self.model, history)
    }

    fn judge_again(
        &self,
        history: &History<M::Input, M::Output>,
        by: ConfirmedBy,
        limits: Limits<'_>,
    ) -> Option<Found> {
        judge_again(self.model, &NoHints, &self.split(history), by, limits)
    }

    fn sentence(
        &self,
        operation: &Operation<M::Input, M::Output>,
        original: &History<M::Input, M::Output>,
    ) -> String {
        let index = operation.call.index;
        let mut recorded = original.operations().iter();
        let recorded = recorded.find(|op| op.call.index == index);
        let operation = recorded.unwrap_or(operation);
        let seen = match &operation.outcome {
            Outcome::Completed(output) => Some(output),
            Outcome::Failed | Outcome::Unknown => None,
        };
        let words = self.model.describe(&operation.input, seen);
        format!("p{} did {words} (event {index})", operation.process)
    }

    fn explain(
        &self,
        history: &History<M::Input, M::Output>,
        original: &History<M::Input, M::Output>,
        _anchor: Option<u64>,
    ) -> Explanation {
        let sentence = |op: usize| self.sentence(&history.operations()[op], original);
        let state = |state: &M::State| format!("the state is {state:?}");
        explain::frontier::explain(self.model, history, sentence, sentence, state)
    }
}
