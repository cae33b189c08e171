//! Applies a test's typed model to the calls and answers of a recorded history.

use std::collections::HashMap;

use testimony_checker::{Budget, Decision, Model};
use testimony_engine::story::call_in_words;
use testimony_history::{Answer, Call, Outcome, RecordedHistory, Value};
use testimony_sim::{Operation, decode_call, decode_response};

use super::Operations;
use crate::library::watchdog::{self, OwnCall};

/// A model with the decoded calls and answers of one history.
struct RecordedModel<M: Model> {
    model: M,
    is_query: fn(&M::Input) -> bool,
    inputs: HashMap<Call, M::Input>,
    outputs: HashMap<Answer, M::Output>,
}

/// Decodes a recorded history into the operations of `M`, checks it against their model, and passes
/// the decision to `take`. It is a [`TestModel`](crate::shell::limits::TestModel).
pub(super) fn decide<M: Operations>(
    history: &RecordedHistory,
    budget: &Budget,
    take: &mut dyn FnMut(Decision<'_>),
) -> Result<(), String> {
    let mut recorded = RecordedModel::<M::Model> {
        model: M::Model::default(),
        is_query: |input| matches!(input, Operation::Query(_)),
        inputs: HashMap::new(),
        outputs: HashMap::new(),
    };
    for operation in history.operations() {
        let call = &operation.input;
        let unknown = || format!("the state machine has no operation {}", call_in_words(call));
        recorded
            .inputs
            .insert(call.clone(), decode_call::<M>(call).ok_or_else(unknown)?);
        if let Outcome::Completed(answer) = &operation.outcome {
            let unknown = || format!("the state machine has no response {answer:?}");
            recorded.outputs.insert(
                answer.clone(),
                decode_response::<M>(answer).ok_or_else(unknown)?,
            );
        }
    }
    recorded.decide(history, budget, take);
    Ok(())
}

impl<M: Model> RecordedModel<M> {
    fn decide(
        &self,
        history: &RecordedHistory,
        budget: &Budget,
        take: &mut dyn FnMut(Decision<'_>),
    ) {
        // Search on this thread alone, since the watchdog would not notice a hang on another.
        let budget = Budget {
            threads: 1,
            ..budget.clone()
        };
        take(testimony_checker::decide(self, history, &budget));
    }

    fn output(&self, seen: Option<&Answer>) -> Option<&M::Output> {
        seen.map(|answer| &self.outputs[answer])
    }
}

impl<M: Model> Model for RecordedModel<M> {
    type Input = Call;
    type Output = Answer;
    type State = M::State;

    fn init(&self) -> M::State {
        self.model.init()
    }

    fn step(&self, state: &M::State, call: &Call, seen: Option<&Answer>) -> Option<M::State> {
        watchdog::during(OwnCall::Model(call.clone()), || {
            self.model
                .step(state, &self.inputs[call], self.output(seen))
        })
    }

    fn advance(&self, state: &mut M::State, call: &Call, seen: Option<&Answer>) -> bool {
        watchdog::during(OwnCall::Model(call.clone()), || {
            self.model
                .advance(state, &self.inputs[call], self.output(seen))
        })
    }

    fn is_pure(&self, call: &Call, seen: Option<&Answer>) -> bool {
        (self.is_query)(&self.inputs[call])
            || self.model.is_pure(&self.inputs[call], self.output(seen))
    }

    fn overwrites(&self, call: &Call, seen: Option<&Answer>) -> bool {
        self.model.overwrites(&self.inputs[call], self.output(seen))
    }

    fn grows(&self, call: &Call, seen: Option<&Answer>) -> bool {
        self.model.grows(&self.inputs[call], self.output(seen))
    }

    fn is_lost(&self, state: &M::State, call: &Call, seen: Option<&Answer>) -> bool {
        self.model
            .is_lost(state, &self.inputs[call], self.output(seen))
    }

    fn tells_growth(&self, call: &Call, seen: Option<&Answer>) -> bool {
        self.model
            .tells_growth(&self.inputs[call], self.output(seen))
    }

    fn describe(&self, call: &Call, seen: Option<&Answer>) -> String {
        self.model.describe(&self.inputs[call], self.output(seen))
    }

    /// The recorded key, which the simulator got from the test's model.
    fn key(&self, call: &Call) -> Option<Value> {
        call.key.clone()
    }

    fn state_bytes(&self, state: &M::State) -> usize {
        self.model.state_bytes(state)
    }
}
