//! Verifies a witness by replaying its order on the model.
//!
//! It shares no code with the search. An order respects real time if and only if no operation in it
//! returned before the latest call among those placed earlier, so one pass with one maximum
//! suffices.

use std::borrow::Cow;

use rustc_hash::FxHashMap;
use testimony_core::{History, Operation, Outcome, Position, Value};
use thiserror::Error;

use super::model::Model;
use super::verdict::Witness;

/// Why a witness does not explain its history. Operations are named by the index of their
/// invocation.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum WitnessError {
    /// Two operations of the history cannot be told apart.
    #[error("two operations of the history have the invocation index {0}")]
    RepeatedIndex(u64),
    /// The order names an operation that the history does not have, or that failed.
    #[error("the order has operation {0}, which is not in the history or failed")]
    NoSuchOperation(u64),
    /// The order names an operation of another key.
    #[error("the order for one key has operation {0} of another key")]
    WrongKey(u64),
    /// The order names an operation twice.
    #[error("the order has operation {0} twice")]
    Twice(u64),
    /// A completed operation is in no order.
    #[error("operation {0} completed, but the order lacks it")]
    Missing(u64),
    /// The order puts an operation after one that began when it had ended.
    #[error("the order puts operation {0} after one that was called when it had returned")]
    RealTime(u64),
    /// The order puts an operation before an earlier one of its process.
    #[error("the order puts operation {0} before an earlier one of its process")]
    ProcessOrder(u64),
    /// The model does not accept the operation at its place.
    #[error("the model does not accept operation {index} at its place: {operation}")]
    Illegal {
        /// The `index` of the rejected operation's invocation.
        index: u64,
        /// The model's description of the operation.
        operation: String,
    },
}

/// Replays a witness: every completed operation exactly once, unknown ones at most once, failed
/// ones never, in an order that real time allows and the model accepts. Linear time.
pub(crate) fn verify_witness<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    witness: &Witness,
) -> Result<(), WitnessError> {
    replay_witness(&AsGiven(model), history, witness)
}

/// The semantics by which the verifier replays the operations of a history.
pub(crate) trait Meaning<I, O> {
    /// The state of the object between two operations.
    type State;
    /// The object before the first operation.
    fn init(&self) -> Self::State;
    /// Whether an operation is on this key.
    fn is_on(&self, operation: &Operation<I, O>, key: &Option<Value>) -> bool;
    /// Applies an operation to the state. Returns whether its answer is legal there.
    fn advance(&self, state: &mut Self::State, operation: &Operation<I, O>) -> bool;
    /// An operation in words.
    fn describe(&self, operation: &Operation<I, O>) -> String;
}

/// Lets the verifier replay typed operations, which need no decoding, on a model.
struct AsGiven<'m, M>(&'m M);

impl<M: Model> Meaning<M::Input, M::Output> for AsGiven<'_, M> {
    type State = M::State;

    fn init(&self) -> M::State {
        self.0.init()
    }

    fn is_on(&self, operation: &Operation<M::Input, M::Output>, key: &Option<Value>) -> bool {
        self.0.key(&operation.input) == *key
    }

    fn advance(&self, state: &mut M::State, operation: &Operation<M::Input, M::Output>) -> bool {
        self.0.advance(state, &operation.input, seen(operation))
    }

    fn describe(&self, operation: &Operation<M::Input, M::Output>) -> String {
        self.0.describe(&operation.input, seen(operation))
    }
}

fn seen<I, O>(operation: &Operation<I, O>) -> Option<&O> {
    match &operation.outcome {
        Outcome::Completed(output) => Some(output),
        Outcome::Failed | Outcome::Unknown => None,
    }
}

/// Replays a witness, and asks `meaning` for the key and the effect of each operation.
pub(crate) fn replay_witness<I: Clone, O: Clone>(
    meaning: &impl Meaning<I, O>,
    history: &History<I, O>,
    witness: &Witness,
) -> Result<(), WitnessError> {
    let operations = history.operations();
    let numbers = Numbers::of(operations)?;
    let operation = |number: usize| Cow::Borrowed(&operations[number]);
    let mut replay = Replay::new(meaning, &operation, operations.len());
    for part in &witness.partitions {
        let number = |&index| {
            numbers
                .get(index)
                .ok_or(WitnessError::NoSuchOperation(index))
        };
        replay.follow(&part.key, part.order.iter().map(number))?;
    }
    replay.nothing_is_missing(0..operations.len())
}

/// Replays the orders of one object after the other.
pub(crate) struct Replay<'h, I: Clone, O: Clone, W> {
    meaning: &'h W,
    /// Looks up an operation by number. A history in columns builds it on demand.
    operation: &'h dyn Fn(usize) -> Cow<'h, Operation<I, O>>,
    /// For each operation, whether it has appeared in an order so far.
    placed: Vec<bool>,
}

impl<'h, I: Clone, O: Clone, W: Meaning<I, O>> Replay<'h, I, O, W> {
    /// Starts the replay of a history with this number of `operations`.
    pub(crate) fn new(
        meaning: &'h W,
        operation: &'h dyn Fn(usize) -> Cow<'h, Operation<I, O>>,
        operations: usize,
    ) -> Self {
        Replay {
            meaning,
            operation,
            placed: vec![false; operations],
        }
    }

    /// Checks that `order` is a valid linearization of the operations on `key`, by executing them
    /// one by one on the sequential model.
    pub(crate) fn follow(
        &mut self,
        key: &Option<Value>,
        order: impl Iterator<Item = Result<usize, WitnessError>>,
    ) -> Result<(), WitnessError> {
        let mut state = self.meaning.init();
        let mut latest_call: Option<Position> = None;

        for number in order {
            let number = number?;
            let operation = &*(self.operation)(number);
            let index = operation.call.index;

            self.check_may_come_next(operation, key, latest_call)?;
            if self.placed[number] {
                return Err(WitnessError::Twice(index));
            }
            self.placed[number] = true;
            latest_call = latest_call.max(Some(operation.called));

            if !self.meaning.advance(&mut state, operation) {
                let operation = self.meaning.describe(operation);
                return Err(WitnessError::Illegal { index, operation });
            }
        }
        Ok(())
    }

    /// Checks that `operation` belongs in the order of `key`, and that placing it next respects
    /// real time and process order. `latest_call` is the latest call among those placed so far.
    fn check_may_come_next(
        &self,
        operation: &Operation<I, O>,
        key: &Option<Value>,
        latest_call: Option<Position>,
    ) -> Result<(), WitnessError> {
        let index = operation.call.index;
        if matches!(operation.outcome, Outcome::Failed) {
            return Err(WitnessError::NoSuchOperation(index));
        }
        if !self.meaning.is_on(operation, key) {
            return Err(WitnessError::WrongKey(index));
        }
        if latest_call.is_some_and(|call| completed_before(operation, call)) {
            return Err(WitnessError::RealTime(index));
        }
        if self.predecessor_is_missing(operation, key) {
            return Err(WitnessError::ProcessOrder(index));
        }
        Ok(())
    }

    /// Whether an earlier completed operation of the same process and key, linked to this one by
    /// `after` alone, has not been placed. An unknown one may take effect late and links nothing.
    fn predecessor_is_missing(&self, operation: &Operation<I, O>, key: &Option<Value>) -> bool {
        let mut link = operation.after;
        let called = operation.called;
        while let Some(before) = link {
            let operation = (self.operation)(before as usize);
            match operation.outcome {
                Outcome::Unknown => return false,
                // The check of real time covers this operation and all earlier ones.
                Outcome::Completed(_) if operation.returned < Some(called) => return false,
                Outcome::Completed(_) if self.meaning.is_on(&operation, key) => {
                    return !self.placed[before as usize];
                }
                Outcome::Completed(_) | Outcome::Failed => link = operation.after,
            }
        }
        false
    }

    /// Checks that each of these operations has appeared in an order, if it completed.
    pub(crate) fn nothing_is_missing(
        &self,
        operations: impl Iterator<Item = usize>,
    ) -> Result<(), WitnessError> {
        for number in operations.filter(|&number| !self.placed[number]) {
            let operation = (self.operation)(number);
            if matches!(operation.outcome, Outcome::Completed(_)) {
                return Err(WitnessError::Missing(operation.call.index));
            }
        }
        Ok(())
    }
}

/// Whether `operation` returned successfully before `time`.
fn completed_before<I, O>(operation: &Operation<I, O>, time: Position) -> bool {
    matches!(operation.outcome, Outcome::Completed(_))
        && operation.returned.is_some_and(|returned| returned < time)
}

/// Maps the index of an invocation to the number of its operation.
enum Numbers {
    /// For indices that are close together, as in files: a table that starts at index `first`.
    Dense {
        first: u64,
        numbers: Vec<u32>,
    },
    Sparse(FxHashMap<u64, usize>),
}

impl Numbers {
    const MISSING: u32 = u32::MAX;

    fn of<I, O>(operations: &[Operation<I, O>]) -> Result<Self, WitnessError> {
        let indices = || operations.iter().map(|op| op.call.index);
        let first = indices().min().unwrap_or(0);
        let last = indices().max().unwrap_or(0);
        let room = usize::try_from(last - first).unwrap_or(usize::MAX);
        if room / 4 > operations.len() + 16 || operations.len() >= Self::MISSING as usize {
            return Self::sparse(indices());
        }
        let mut numbers = vec![Self::MISSING; room + 1];
        for (number, index) in (0_u32..).zip(indices()) {
            let place = usize::try_from(index - first).expect("indices span no more than the room");
            if std::mem::replace(&mut numbers[place], number) != Self::MISSING {
                return Err(WitnessError::RepeatedIndex(index));
            }
        }
        Ok(Numbers::Dense { first, numbers })
    }

    fn sparse(indices: impl Iterator<Item = u64>) -> Result<Self, WitnessError> {
        let mut numbers = FxHashMap::default();
        for (number, index) in indices.enumerate() {
            if numbers.insert(index, number).is_some() {
                return Err(WitnessError::RepeatedIndex(index));
            }
        }
        Ok(Numbers::Sparse(numbers))
    }

    fn get(&self, index: u64) -> Option<usize> {
        match self {
            Numbers::Dense { first, numbers } => {
                let place = usize::try_from(index.checked_sub(*first)?).ok()?;
                let number = *numbers.get(place)?;
                (number != Self::MISSING).then_some(number as usize)
            }
            Numbers::Sparse(numbers) => numbers.get(&index).copied(),
        }
    }
}
