//! Reads recorded calls and answers in the terms of a model.

use testimony_core::compact::{Row, Values};
use testimony_core::{
    Answer, Call, CompactHistory, History, Operation, Outcome, RecordedHistory, Value,
};

use super::keyed::KeyedInput;
use super::model::Model;
use super::operations::Recorded;
use super::partition::{Asked, Op, Part, split};
use super::values::canonical;
use super::verdict::Witness;
use super::witness::{Meaning, WitnessError, replay_witness};

/// A model that can read recorded calls and answers.
pub(crate) trait Decode: Model + Clone + Send + 'static {
    /// The object that starts as `initial`; an error says why there is none.
    fn starting_as(initial: Option<&Value>) -> Result<Self, String>;
    /// Decodes a call into the model's input.
    fn decode_call(process: u64, call: &Call) -> Result<Self::Input, String>;
    /// Decodes the answer to a call into the model's output.
    fn decode_answer(call: &Call, answer: &Answer) -> Result<Self::Output, String>;
    /// Decodes input and output directly from a row, where the row is plain enough. Any other row
    /// is first rebuilt as a call.
    fn decode_plain(_values: &Values, _row: &Row) -> Option<(Self::Input, Option<Self::Output>)> {
        None
    }
}

/// A recorded history in a model's own terms.
pub(crate) type Decoded<B> = History<KeyedInput<<B as Model>::Input>, <B as Model>::Output>;

/// Reads a recorded history; an error names the operation that makes no sense.
pub(crate) fn decode<B: Decode>(history: &RecordedHistory) -> Result<Decoded<B>, String> {
    let operations: Result<Vec<_>, String> = history
        .operations()
        .iter()
        .map(decode_operation::<B>)
        .collect();
    Ok(History::from_operations(operations?))
}

fn decode_operation<B: Decode>(
    operation: &Operation<Call, Answer>,
) -> Result<Operation<KeyedInput<B::Input>, B::Output>, String> {
    let (input, seen) = decode_one::<B>(operation)?;
    let outcome = match (&operation.outcome, seen) {
        (Outcome::Completed(_), Some(seen)) => Outcome::Completed(seen),
        (Outcome::Failed, _) => Outcome::Failed,
        (Outcome::Completed(_) | Outcome::Unknown, _) => Outcome::Unknown,
    };
    Ok(Operation {
        process: operation.process,
        input: KeyedInput {
            key: key_of(&operation.input),
            input,
        },
        outcome,
        called: operation.called,
        returned: operation.returned,
        after: operation.after,
        call: operation.call,
        end: operation.end,
    })
}

/// Decodes an operation's input, and its output if it completed. The error names the operation.
pub(crate) fn decode_one<B: Decode>(
    operation: &Operation<Call, Answer>,
) -> Result<(B::Input, Option<B::Output>), String> {
    let index = || operation.call.index;
    decode_parts::<B>(
        operation.process,
        &operation.input,
        &operation.outcome,
        index,
    )
}

/// Decodes the input and output of operation `number` of a history in columns.
pub(crate) fn decode_row<B: Decode>(
    history: &CompactHistory,
    number: usize,
) -> Result<(B::Input, Option<B::Output>), String> {
    if let Some(plain) = B::decode_plain(history.values(), &history.rows()[number]) {
        return Ok(plain);
    }
    let call = history.call(number);
    let outcome = history.outcome(number);
    decode_parts::<B>(history.process(number), &call, &outcome, || {
        history.index(number)
    })
}

fn decode_parts<B: Decode>(
    process: u64,
    call: &Call,
    outcome: &Outcome<Answer>,
    index: impl Fn() -> u64,
) -> Result<(B::Input, Option<B::Output>), String> {
    let place = |problem| format!("operation {}, {}: {problem}", index(), call.f);
    let seen = match outcome {
        Outcome::Completed(answer) => Some(B::decode_answer(call, answer).map_err(place)?),
        Outcome::Failed | Outcome::Unknown => None,
    };
    let input = B::decode_call(process, call).map_err(place)?;
    Ok((input, seen))
}

/// The key of a call, in canonical form.
pub(crate) fn key_of(call: &Call) -> Option<Value> {
    call.key.as_ref().map(canonical)
}

/// Lets the verifier replay recorded operations on a bundled model, by decoding each in turn.
pub(crate) struct AsRead<'m, B>(pub(crate) &'m B);

impl<B: Decode> Meaning<Call, Answer> for AsRead<'_, B> {
    type State = B::State;

    fn init(&self) -> B::State {
        self.0.init()
    }

    fn is_on(&self, operation: &Operation<Call, Answer>, key: &Option<Value>) -> bool {
        key_of(&operation.input) == *key
    }

    fn advance(&self, state: &mut B::State, operation: &Operation<Call, Answer>) -> bool {
        decode_one::<B>(operation)
            .is_ok_and(|(input, seen)| self.0.advance(state, &input, seen.as_ref()))
    }

    fn describe(&self, operation: &Operation<Call, Answer>) -> String {
        match decode_one::<B>(operation) {
            Ok((input, seen)) => self.0.describe(&input, seen.as_ref()),
            Err(problem) => problem,
        }
    }
}

/// [`verify_witness`](crate::verify_witness) for a history as it was recorded.
pub(crate) fn verify_recorded_witness<B: Decode>(
    object: &B,
    history: &RecordedHistory,
    witness: &Witness,
) -> Result<(), WitnessError> {
    replay_witness(&AsRead(object), history, witness)
}

/// Cuts a recorded history by key, and decodes its operations.
pub(crate) fn decode_by_key<B: Decode>(history: &RecordedHistory) -> Result<Vec<Part<B>>, String> {
    split(history, key_of, |operation| {
        let (input, seen) = decode_one::<B>(operation)?;
        Ok(Asked { input, seen })
    })
}

/// Whether a recorded operation completed and changed no state.
pub(crate) fn is_pure<B: Decode>(object: &B, operation: &Recorded) -> bool {
    decode_one::<B>(operation)
        .is_ok_and(|(input, seen)| seen.is_some() && object.is_pure(&input, seen.as_ref()))
}

/// Decodes the operations of one key, none of which failed; they keep their numbers.
pub(crate) fn decode_key<B: Decode>(operations: &[Recorded]) -> Vec<Op<B::Input, B::Output>> {
    let decode = |(source, operation): (u32, &Recorded)| {
        let (input, seen) = decode_one::<B>(operation).ok()?;
        // Drop a link to a predecessor of unknown outcome, which may take effect after this
        // operation.
        let after = operation
            .after
            .filter(|&before| operations[before as usize].returned.is_some());
        Some(Op {
            source,
            input,
            seen,
            called: operation.called,
            returned: operation.returned,
            after,
        })
    };
    (0..)
        .zip(operations)
        .map(decode)
        .collect::<Option<_>>()
        .unwrap_or_default()
}
