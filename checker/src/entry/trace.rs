//! An order of one key's operations with the state after each, for a person to follow.
//!
//! A trace changes no verdict. Its order has passed the verifier, and has no operation of unknown
//! outcome that it can do without. If the key has no order of all its operations, the trace has a
//! legal order of as many as were found to fit, and says why nothing can follow.

mod longest;
mod needs;
mod remaining;
#[cfg(test)]
mod tests;

use rustc_hash::FxHashMap;
use testimony_core::{
    Answer, Call, History, Model as Kind, Operation, Outcome, RecordedHistory, Value,
};

use super::recorded::RecordedJudge;
use crate::decide::solution::Solved;
use crate::explain::stepper::{Effect, Stepper};
use crate::objects::for_object;
use crate::shrink::judge::Judge;
use crate::spec::budget::Budget;
use crate::spec::operations::select;
use crate::spec::verdict::{Counterexample, PartitionWitness, Witness};
pub use needs::Necessity;
use needs::drop_unneeded;
use remaining::Remaining;

/// About how many characters an element of a collection takes in a state's words.
const ELEMENT_CHARACTERS: usize = 8;

/// Makes the traces of one model.
pub struct Tracer<'a, I = Call, O = Answer> {
    pub(super) judge: Box<dyn Judge<I, O> + 'a>,
}

/// What the verdict says about a key.
#[derive(Clone, Copy, Debug)]
pub enum KeyVerdict<'a> {
    /// The key has this order.
    Ordered(&'a PartitionWitness),
    /// The key has this counterexample.
    Illegal(&'a Counterexample),
    /// The check ended at another key. This one gets a trace only if it has a whole order.
    Unjudged,
}

/// A legal order. Operations are numbered as in the history that was traced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trace {
    /// The initial state in words.
    pub start: String,
    /// The operations in the order in which they take effect.
    pub steps: Vec<TraceStep>,
    /// The operations that real time allows next, if the order lacks a completed one.
    pub dead_ends: Vec<DeadEnd>,
    /// For each operation of the history, whether the model says that it changes no state.
    pub only_reads: Vec<bool>,
}

/// An operation at its place in an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TraceStep {
    /// The operation's number.
    pub operation: usize,
    /// Whether the operation has changed or overwritten the state.
    pub is_update: bool,
    /// The state after the operation, in words.
    pub state: String,
    /// Why the order has the operation.
    pub necessity: Necessity,
}

/// An operation that real time allows after the end of an order, but that does not continue it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadEnd {
    /// The operation's number.
    pub operation: usize,
    /// Whether the model refuses the operation. If not, its outcome is unknown, and the model
    /// refuses every completed operation that could come directly after it.
    pub is_refused: bool,
    /// Why the model refuses it, if there is more to say than what the state is.
    pub objection: Option<String>,
}

impl Tracer<'_> {
    /// The tracer of a bundled model, or `None` if the model has no objects with a state.
    pub fn bundled(model: Kind, initial: Option<&Value>) -> Option<Self> {
        if model.spans_keys() || model.needs_program() {
            return None;
        }
        let judge: Box<dyn Judge<Call, Answer>> =
            for_object!(model, B => Box::new(RecordedJudge::<B>::new(model, initial).ok()?));
        Some(Tracer { judge })
    }

    /// Traces the `history` of one key. Large states are cut to about `characters`. Returns `None`
    /// if no order is found within the budget, or if the verifier rejects it.
    pub fn trace(
        &self,
        history: &RecordedHistory,
        verdict: KeyVerdict<'_>,
        characters: usize,
        budget: &Budget,
    ) -> Option<Trace> {
        let operations = history.operations();
        let judge = &*self.judge;
        let stepper = &mut *judge.stepper();

        let order = match verdict {
            KeyVerdict::Ordered(witness) => {
                let order = numbered(&witness.order, operations)?;
                drop_unneeded(stepper, operations, order, budget)?
            }
            KeyVerdict::Unjudged => {
                let order = solve(judge, history, budget)?;
                drop_unneeded(stepper, operations, order, budget)?
            }
            KeyVerdict::Illegal(found) => longest::find(judge, stepper, operations, found, budget)?,
        };

        let numbers = Vec::from_iter(order.iter().map(|&(operation, _)| operation));
        let is_whole = !matches!(verdict, KeyVerdict::Illegal(_));
        verify(judge, history, &numbers, is_whole)?;
        let trace = describe(stepper, operations, order, characters, budget)?;
        // A whole order of an illegal key would contradict the verdict, for example if the model's
        // program answers otherwise than before.
        (trace.dead_ends.is_empty() == is_whole).then_some(trace)
    }
}

/// The numbers of the operations whose invocations have these indices.
fn numbered(indices: &[u64], operations: &[Operation<Call, Answer>]) -> Option<Vec<usize>> {
    let calls = operations.iter().map(|operation| operation.call.index);
    let numbers: FxHashMap<u64, usize> = calls.zip(0..).collect();
    let number = |index| numbers.get(index).copied();
    indices.iter().map(number).collect()
}

/// Searches for an order of all operations of one key.
fn solve(
    judge: &dyn Judge<Call, Answer>,
    history: &RecordedHistory,
    budget: &Budget,
) -> Option<Vec<usize>> {
    let Solved::Orders(orders) = judge.solve(history, budget).ok()?.decision else {
        return None;
    };
    let order = orders.into_iter().flat_map(|(_, order)| order);
    Some(order.map(|operation| operation as usize).collect())
}

/// Has the verifier replay an order. Unless it `is_whole`, it need not have every operation.
fn verify(
    judge: &dyn Judge<Call, Answer>,
    history: &RecordedHistory,
    order: &[usize],
    is_whole: bool,
) -> Option<()> {
    let operations = history.operations();
    let partitions = vec![PartitionWitness {
        key: judge.key(&operations.first()?.input),
        order: Vec::from_iter(order.iter().map(|&number| operations[number].call.index)),
    }];
    let witness = Witness { partitions };
    if is_whole {
        return judge.verify(history, &witness).ok();
    }

    let mut is_placed = vec![false; operations.len()];
    for &number in order {
        is_placed[number] = true;
    }
    let placed = History::from_operations(select(operations, &is_placed));
    judge.verify(&placed, &witness).ok()
}

/// Replays a verified order to put its states into words.
fn describe(
    stepper: &mut dyn Stepper<Call, Answer>,
    operations: &[Operation<Call, Answer>],
    order: Vec<(usize, Necessity)>,
    characters: usize,
    budget: &Budget,
) -> Option<Trace> {
    let ends = (characters / ELEMENT_CHARACTERS / 2).max(1);
    stepper.restart();
    let start = cut(stepper.in_words(ends), characters);

    let mut remaining = Remaining::all(operations);
    let mut steps = Vec::with_capacity(order.len());
    for (operation, necessity) in order {
        let effect = stepper.advance(&operations[operation]);
        if effect == Effect::Refused || budget.stopped() {
            return None;
        }
        remaining.place(operation);
        steps.push(TraceStep {
            operation,
            is_update: effect == Effect::Updated,
            state: cut(stepper.in_words(ends), characters),
            necessity,
        });
    }

    let only_reads = operations.iter().map(|other| stepper.only_reads(other));
    Some(Trace {
        start,
        steps,
        only_reads: only_reads.collect(),
        dead_ends: dead_ends(stepper, operations, &remaining),
    })
}

/// Tries each operation that real time allows after the current state, which no completed one can
/// follow.
fn dead_ends(
    stepper: &mut dyn Stepper<Call, Answer>,
    operations: &[Operation<Call, Answer>],
    remaining: &Remaining<'_>,
) -> Vec<DeadEnd> {
    if remaining.missing() == 0 {
        return Vec::new();
    }

    let state = stepper.branch();
    let mut dead_ends = Vec::new();
    for number in remaining.candidates() {
        let operation = &operations[number];
        // A read without an answer says nothing, wherever it stands.
        if operation.outcome == Outcome::Unknown && stepper.only_reads(operation) {
            continue;
        }
        let is_refused = stepper.step(state, operation).is_none();
        dead_ends.push(DeadEnd {
            operation: number,
            is_refused,
            objection: stepper.objection(operation),
        });
    }
    dead_ends
}

/// Leaves out the middle of a text that has more than `most` bytes.
fn cut(text: String, most: usize) -> String {
    if text.len() <= most {
        return text;
    }
    let head = &text[..text.floor_char_boundary(most / 2)];
    let tail = &text[text.ceil_char_boundary(text.len() - most / 2)..];
    format!("{head}…{tail}")
}
