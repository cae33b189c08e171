//! The bundled models, and how they read a recorded history.
//!
//! Each model is one object; [`Keyed`] makes a map of objects out of it. [`Bundled`] gives a
//! recorded call and answer their meaning, by the table in section 3 of the design.

use std::borrow::Cow;
use std::sync::Arc;

use testimony_history::compact::{Row, Values};
use testimony_history::{
    Answer, Call, CompactHistory, History, Operation, Outcome, RecordedHistory, Value,
};

use super::keyed::KeyedInput;
use super::model::Model;
use super::verdict::Witness;
use super::witness::{Meaning, WitnessError, replay_witness};
use crate::decide::hints::{Hints, NoHints};
use crate::online::register::AsRegister;

/// Where an operation stands among the others of its object, while a history is being written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Place {
    /// Its number, in the order of the calls.
    pub(crate) op: u64,
    /// The last return before its call, by number.
    pub(crate) since: u64,
    /// Its own return; the greatest number if nobody knows of one.
    pub(crate) until: u64,
}

/// A model that can read recorded calls and answers.
pub(crate) trait Bundled: Model + Clone + 'static {
    /// The object that starts as `initial`; an error says why there is none.
    fn starting_as(initial: Option<&Value>) -> Result<Self, String>;
    /// What a call asks for.
    fn decode_call(process: u64, call: &Call) -> Result<Self::Input, String>;
    /// What the answer to a call says.
    fn decode_answer(call: &Call, answer: &Answer) -> Result<Self::Output, String>;
    /// What an operation in columns asked for and was answered, where its row says that plainly;
    /// every other is put together as a call first.
    fn decode_plain(_values: &Values, _row: &Row) -> Option<(Self::Input, Option<Self::Output>)> {
        None
    }
    /// An input that says where its operation stands among others, for an object that leaves open
    /// in which order some of them came. All others take it as it is.
    fn placed<'a>(&self, input: &'a Self::Input, _place: Place) -> Cow<'a, Self::Input> {
        Cow::Borrowed(input)
    }
    /// The same operation where it happens only for the sake of others that return before it, for
    /// an object that can tell whether they need that.
    fn ahead(
        _input: &Self::Input,
        _seen: Option<&Self::Output>,
    ) -> Option<(Self::Input, Option<Self::Output>)> {
        None
    }
    /// Whether it can matter to another operation that one happens before it, other than by what
    /// that [needs](Bundled::needs).
    fn matters(_input: &Self::Input, _other: &Self::Input) -> bool {
        true
    }
    /// What has to be done before an operation can happen that sees all parts of an object, if no
    /// two of these inputs are about the same part: each of them once, in any order. `None` of all
    /// other operations.
    fn needs(
        _state: &Self::State,
        _input: &Self::Input,
        _seen: Option<&Self::Output>,
    ) -> Option<Vec<Self::Input>> {
        None
    }
    /// A state in words, to follow "the object is ...".
    fn state_in_words(state: &Self::State) -> String;
    /// The object as a register, if reading and writing it are a register's reads and writes.
    fn as_register(&self) -> Option<AsRegister<Self::Input, Self::Output>> {
        None
    }
    /// What is known of the model beyond its steps.
    fn hints() -> Box<dyn Hints<Self>> {
        Box::new(NoHints)
    }
}

/// Evaluates an expression for the bundled model of a kind, whose type has the given name in it.
macro_rules! for_bundled {
    ($kind:expr, $model:ident => $body:expr) => {
        match $kind {
            testimony_history::Model::Register
            | testimony_history::Model::CasRegister
            | testimony_history::Model::Kv => {
                type $model = $crate::objects::register::model::Cell;
                $body
            }
            testimony_history::Model::Counter => {
                type $model = $crate::objects::counter::model::Counter;
                $body
            }
            testimony_history::Model::Set => {
                type $model = $crate::objects::set::model::Set;
                $body
            }
            testimony_history::Model::Queue => {
                type $model = $crate::objects::queue::model::Queue;
                $body
            }
            testimony_history::Model::Mutex => {
                type $model = $crate::objects::mutex::model::Mutex;
                $body
            }
            testimony_history::Model::Log => {
                type $model = $crate::objects::log::model::Log;
                $body
            }
        }
    };
}
pub(crate) use for_bundled;

/// A recorded history in a model's own terms.
pub(crate) type Decoded<B> = History<KeyedInput<<B as Model>::Input>, <B as Model>::Output>;

/// Reads a recorded history; an error names the operation that makes no sense.
pub(crate) fn decode<B: Bundled>(history: &RecordedHistory) -> Result<Decoded<B>, String> {
    let operations: Result<Vec<_>, String> = history
        .operations()
        .iter()
        .map(decode_operation::<B>)
        .collect();
    Ok(History::from_operations(operations?))
}

fn decode_operation<B: Bundled>(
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

/// What one operation asks for, and what it was answered if it completed; the error names it.
pub(crate) fn decode_one<B: Bundled>(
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

/// The same of an operation of a history in columns, by number.
pub(crate) fn decode_row<B: Bundled>(
    history: &CompactHistory,
    number: usize,
) -> Result<(B::Input, Option<B::Output>), String> {
    if let Some(plain) = B::decode_plain(history.values(), &history.rows()[number]) {
        return Ok(plain);
    }
    let (call, outcome) = (history.call(number), history.outcome(number));
    decode_parts::<B>(history.process(number), &call, &outcome, || {
        history.index(number)
    })
}

fn decode_parts<B: Bundled>(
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

/// The object that a call is made on.
pub(crate) fn key_of(call: &Call) -> Option<Value> {
    call.key.as_ref().map(canonical)
}

/// A bundled model takes recorded operations as it reads them.
pub(crate) struct AsRead<'m, B>(pub(crate) &'m B);

impl<B: Bundled> Meaning<Call, Answer> for AsRead<'_, B> {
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
pub(crate) fn verify_recorded_witness<B: Bundled>(
    object: &B,
    history: &RecordedHistory,
    witness: &Witness,
) -> Result<(), WitnessError> {
    replay_witness(&AsRead(object), history, witness)
}

/// The value with the entries of every map in one order: JSON objects have none.
pub(crate) fn canonical(value: &Value) -> Value {
    value.canonical()
}

/// The bytes that a value owns beyond its own size.
pub(crate) fn owned_bytes(value: &Value) -> usize {
    const HEADER: usize = 2 * size_of::<usize>();
    match value {
        Value::Null | Value::Bool(_) | Value::Int(_) => 0,
        Value::Number(text) | Value::Str(text) => HEADER + text.len(),
        Value::List(items) => HEADER + list_bytes(items.iter()),
        Value::Map(entries) => entries
            .iter()
            .map(|(name, value)| size_of::<(Arc<str>, Value)>() + name.len() + owned_bytes(value))
            .sum::<usize>(),
    }
}

/// The bytes of the items of a list.
pub(crate) fn list_bytes<'a>(items: impl IntoIterator<Item = &'a Value>) -> usize {
    items
        .into_iter()
        .map(|item| size_of::<Value>() + owned_bytes(item))
        .sum()
}

pub(crate) fn argument(call: &Call) -> Result<Value, String> {
    call.value
        .as_ref()
        .map(canonical)
        .ok_or_else(|| "it has no `value`".to_owned())
}

pub(crate) fn truth(result: Option<&Value>) -> Result<Option<bool>, String> {
    match result {
        None | Some(Value::Null) => Ok(None),
        Some(Value::Bool(truth)) => Ok(Some(*truth)),
        Some(other) => Err(format!("its `result` {other} is neither true nor false")),
    }
}

pub(crate) fn elements(value: Option<&Value>) -> Result<Vec<Value>, String> {
    match value {
        None => Err("it has no `value`".to_owned()),
        Some(Value::Null) => Ok(Vec::new()),
        Some(Value::List(items)) => Ok(items.iter().map(canonical).collect()),
        Some(other) => Err(format!("{other} is no list")),
    }
}

pub(crate) fn starting_elements(initial: Option<&Value>) -> Result<Vec<Value>, String> {
    elements(Some(initial.unwrap_or(&Value::Null)))
        .map_err(|problem| format!("the initial value: {problem}"))
}

pub(crate) fn unknown_word(call: &Call) -> String {
    format!("the model has no function `{}`", call.f)
}
