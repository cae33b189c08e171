//! Recorded histories, judged by a bundled model.

use std::ops::Range;

use rustc_hash::FxHashSet;
use testimony_history::{
    Answer, Call, History, Model as Kind, Operation, Outcome, Position, RecordedHistory, Value,
};

use crate::decide::hints::Hints;
use crate::explain::Explanation;
use crate::explain::words::Words;
use crate::objects::counter::model::number;
use crate::objects::counter::{divisor, leap};
use crate::objects::log::shrink::folding;
use crate::objects::log::shrink::folding::Folded;
use crate::objects::mutex::unheld;
use crate::objects::set::shrink::late_start;
use crate::search::{Found, Limits};
use crate::shrink::judge::{Judge, Part, Solution, judge_again, left_by, solve};
use crate::shrink::reductions::{Anchor, Relaxed};
use crate::shrink::{erasure, excerpt, reductions};
use crate::spec::budget::Budget;
use crate::spec::decode::{
    Bundled, canonical, decode, decode_one, key_of, verify_recorded_witness,
};
use crate::spec::keyed::Keyed;
use crate::spec::oracle;
use crate::spec::partition::{Asked, malformed, split};
use crate::spec::verdict::{ConfirmedBy, Witness};
use crate::{explain, online};

/// Judges recorded histories by a bundled model.
pub(crate) struct RecordedJudge<B: Bundled> {
    kind: Kind,
    initial: Value,
    object: B,
    hints: Box<dyn Hints<B>>,
}

impl<B: Bundled> RecordedJudge<B> {
    /// A judge for objects that start as `initial`.
    pub(crate) fn new(kind: Kind, initial: Option<&Value>) -> Result<Self, String> {
        Ok(RecordedJudge {
            kind,
            initial: initial.map(canonical).unwrap_or_default(),
            object: B::starting_as(initial)?,
            hints: B::hints(),
        })
    }

    /// The object at its beginning.
    pub(crate) fn object(&self) -> &B {
        &self.object
    }

    /// Decides the parts of a history.
    pub(crate) fn solve_parts(&self, parts: &[Part<B>], budget: &Budget) -> Solution {
        solve(&self.object, &*self.hints, parts, budget)
    }

    /// The history, cut by key and read.
    pub(crate) fn split(&self, history: &RecordedHistory) -> Result<Vec<Part<B>>, String> {
        split(history, key_of, |operation| {
            let (input, seen) = decode_one::<B>(operation)?;
            Ok(Asked { input, seen })
        })
    }
}

impl<B: Bundled> Judge<Call, Answer> for RecordedJudge<B> {
    fn key(&self, input: &Call) -> Option<Value> {
        key_of(input)
    }

    fn solve(&self, history: &RecordedHistory, budget: &Budget) -> Result<Solution, String> {
        malformed(history).map_or(Ok(()), Err)?;
        Ok(self.solve_parts(&self.split(history)?, budget))
    }

    fn verify(&self, history: &RecordedHistory, witness: &Witness) -> Result<(), String> {
        verify_recorded_witness(&self.object, history, witness)
            .map_err(|problem| problem.to_string())
    }

    fn is_pure(&self, operation: &Operation<Call, Answer>) -> bool {
        let Outcome::Completed(answer) = &operation.outcome else {
            return false;
        };
        let call = &operation.input;
        B::decode_call(operation.process, call)
            .and_then(|input| Ok((input, B::decode_answer(call, answer)?)))
            .is_ok_and(|(input, output)| self.object.is_pure(&input, Some(&output)))
    }

    fn matters(&self, history: &RecordedHistory, budget: &Budget) -> Vec<bool> {
        let count = history.operations().len();
        self.split(history).map_or_else(
            |_| vec![true; count],
            |parts| left_by(&self.object, &*self.hints, &parts, count, budget),
        )
    }

    fn weaker(&self, operation: &Operation<Call, Answer>) -> Vec<Relaxed<Call, Answer>> {
        reductions::weaker(self.kind, operation)
    }

    fn looser(&self, operation: &Operation<Call, Answer>) -> Option<Relaxed<Call, Answer>> {
        reductions::looser(operation)
    }

    fn anchor(
        &self,
        operation: &Operation<Call, Answer>,
        only: Option<&Value>,
    ) -> Option<Anchor<Call, Answer>> {
        reductions::anchor(self.kind, &self.initial, operation, only)
    }

    fn anywhere(&self, operation: &Operation<Call, Answer>) -> Option<Outcome<Answer>> {
        reductions::anywhere(self.kind, operation)
    }

    fn only_element(&self, operations: &[Operation<Call, Answer>]) -> Option<Value> {
        // Any other object would be looked through for nothing: a log for all that was ever read.
        let elements = (self.kind == Kind::Set).then(|| self.elements(operations))?;
        let only = <[Value; 1]>::try_from(elements).ok();
        only.map(|[only]| only)
    }

    fn since(
        &self,
        operations: &[Operation<Call, Answer>],
        moment: Position,
    ) -> Option<Vec<Operation<Call, Answer>>> {
        let is_pure = |op: &Operation<Call, Answer>| self.is_pure(op);
        (self.kind == Kind::Set).then(|| late_start::since(operations, moment, is_pure))
    }

    fn elements(&self, operations: &[Operation<Call, Answer>]) -> Vec<Value> {
        erasure::elements(self.kind, &self.initial, operations)
    }

    fn without(
        &self,
        operations: &[Operation<Call, Answer>],
        gone: &FxHashSet<Value>,
    ) -> (Vec<Operation<Call, Answer>>, Vec<bool>) {
        erasure::without(self.kind, &self.initial, operations, gone)
    }

    fn suspects(&self, operations: &[Operation<Call, Answer>]) -> Vec<Value> {
        erasure::suspects(self.kind, &self.initial, operations)
    }

    fn leap(&self, operations: &[Operation<Call, Answer>]) -> Option<(usize, usize)> {
        let is_counter = self.kind == Kind::Counter;
        is_counter.then(|| leap::leap(operations)).flatten()
    }

    fn self_contradictory(&self, operations: &[Operation<Call, Answer>]) -> Option<usize> {
        match self.kind {
            Kind::Counter => {
                let initial = number(&self.initial).unwrap_or_default();
                divisor::unreachable(initial, operations)
            }
            Kind::Mutex => unheld::release(operations),
            _ => None,
        }
    }

    fn first_illegal(
        &self,
        operations: &[Operation<Call, Answer>],
        budget: &Budget,
    ) -> Option<Position> {
        online::first_illegal(self.kind, &self.initial, operations, budget)
    }

    fn places(&self, operations: &[Operation<Call, Answer>]) -> Range<usize> {
        excerpt::places(self.kind, &self.initial, operations)
    }

    fn excerpt(
        &self,
        operations: &[Operation<Call, Answer>],
        places: &Range<usize>,
    ) -> Option<Vec<Operation<Call, Answer>>> {
        Some(excerpt::excerpt(
            self.kind,
            &self.initial,
            operations,
            places,
        ))
    }

    fn clash(&self, operations: &[Operation<Call, Answer>]) -> Option<Range<usize>> {
        excerpt::clash(self.kind, &self.initial, operations)
    }

    fn folds(&self) -> bool {
        matches!(self.kind, Kind::Counter | Kind::Log)
    }

    fn folded(
        &self,
        operations: &[Operation<Call, Answer>],
        apart: Option<u64>,
    ) -> Option<Folded<Call, Answer>> {
        folding::folded(self.kind, &self.initial, operations, apart)
    }

    fn oracle(&self, history: &RecordedHistory) -> Option<bool> {
        let decoded = decode::<B>(history).ok()?;
        oracle::is_linearizable(&Keyed(self.object.clone()), &decoded)
    }

    fn judge_again(
        &self,
        history: &RecordedHistory,
        by: ConfirmedBy,
        limits: Limits<'_>,
    ) -> Option<Found> {
        let parts = self.split(history).ok()?;
        judge_again(&self.object, &*self.hints, &parts, by, limits)
    }

    fn sentence(&self, operation: &Operation<Call, Answer>, original: &RecordedHistory) -> String {
        let alone = Operation {
            after: None,
            ..operation.clone()
        };
        let alone = History::from_operations(vec![alone]);
        Words::of_original(self.kind, &alone, original).sentence(0)
    }

    fn explain(
        &self,
        history: &RecordedHistory,
        original: &RecordedHistory,
        anchor: Option<u64>,
    ) -> Explanation {
        explain::explain_recorded::<B>(
            self.kind,
            &self.initial,
            &self.object,
            history,
            original,
            anchor,
        )
    }
}
