//! Writes the operations of a user's own state machine as the calls of a history, and reads them.
//!
//! A variant's name becomes the function, and its fields the argument. Whatever is written is read
//! back at once, because a history that had changed an operation could accuse a correct system.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use testimony_consensus::machine::StateMachine;
use testimony_consensus::replica::Description;
use testimony_core::{Answer, Call, Function, Value};
use testimony_engine::json::{from_value, to_value};
use testimony_engine::workload::{CallSource, Draw, LastCall};

use super::{Asked, ONLY_KEY};

/// The function names in a history for operations that are not enum variants, or whose variant name
/// would be ambiguous.
const COMMAND: &str = "command";
const QUERY: &str = "query";
const NOT_JSON: &str = "is not the same after serde has written it as JSON and read it back, so no \
    history can hold it. Look for a skipped field, a nested `Option`, or a map whose keys are \
    neither texts nor numbers";

/// What a client asks of a state machine.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Operation<C, Q> {
    /// The operation may change the state, and reaches the node as `Request::Apply`.
    Command(C),
    /// The operation changes nothing, and reaches the node as `Request::Query`.
    Query(Q),
}

type OperationOf<M> = Operation<<M as StateMachine>::Command, <M as StateMachine>::Query>;

/// An operation with the response that its client got.
#[derive(Debug)]
#[non_exhaustive]
pub struct Completed<M: StateMachine> {
    /// What the client asked.
    pub operation: Operation<M::Command, M::Query>,
    /// What the client was told.
    pub response: M::Response,
}

impl<M: StateMachine> Completed<M> {
    /// Executes an operation on a machine.
    pub fn on(machine: &mut M, operation: OperationOf<M>) -> Self {
        let response = match &operation {
            Operation::Command(command) => machine.apply(command),
            Operation::Query(query) => machine.query(query),
        };
        Completed {
            operation,
            response,
        }
    }
}

/// What the simulator needs of `testimony::protocol::Operations`, which also names a model.
pub trait OwnOperations {
    /// The machine that has these operations.
    type Machine: StateMachine;

    /// The next operation of a client.
    fn generate(
        draw: &mut Draw<'_>,
        last: Option<Completed<Self::Machine>>,
    ) -> OperationOf<Self::Machine>;

    /// The independent part of the machine that the operation touches.
    fn key(operation: &OperationOf<Self::Machine>) -> Option<Value>;
}

/// The functions with which clients generate and decode the calls of a user's own state machine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnCalls {
    pub(crate) source: CallSource,
    pub(crate) asked: fn(&Call) -> Result<Asked, String>,
}

impl OwnCalls {
    pub(super) fn of<O: OwnOperations>() -> Self {
        OwnCalls {
            source: CallSource {
                draw: next_call::<O>,
                is_query: |call| asked::<O::Machine>(call).is_ok_and(|asked| asked.is_pure()),
            },
            asked: asked::<O::Machine>,
        }
    }
}

fn next_call<O: OwnOperations>(draw: &mut Draw<'_>, last: Option<&LastCall>) -> Call {
    let last = last.and_then(|last| {
        Some(Completed {
            operation: decode_call::<O::Machine>(&last.call)?,
            response: decode_response::<O::Machine>(&last.answer)?,
        })
    });
    let operation = O::generate(draw, last);
    // Make the key a string, since the scripted calls of a shrunk plan have only string keys.
    let key = match O::key(&operation) {
        None => Value::str(ONLY_KEY),
        Some(text @ Value::Str(_)) => text,
        Some(other) => Value::str(&other.to_string()),
    };
    Call {
        key: Some(key),
        ..encode_call::<O::Machine>(&operation)
    }
}

fn asked<M: StateMachine>(call: &Call) -> Result<Asked, String> {
    let Some(operation) = decode_call::<M>(call) else {
        return Err(format!(
            "the state machine has no such operation `{}`",
            call.f
        ));
    };
    Ok(Asked::Own {
        call: Box::new(call.clone()),
        is_query: matches!(operation, Operation::Query(_)),
    })
}

fn encode_call<M: StateMachine>(operation: &OperationOf<M>) -> Call {
    let whole = match operation {
        Operation::Command(command) => call_of(COMMAND, &written(command)),
        Operation::Query(query) => call_of(QUERY, &written(query)),
    };
    let debug_name = match operation {
        Operation::Command(command) => Description::of(command).kind,
        Operation::Query(query) => Description::of(query).kind,
    };
    let mut forms = by_variant(&whole, debug_name).into_iter().chain([whole]);
    let exact = forms.find(|call| decode_call::<M>(call).as_ref() == Some(operation));
    exact.unwrap_or_else(|| panic!("the operation {operation:?} {NOT_JSON}"))
}

/// The call under the name of its variant, if serde has written it as one. Only the name that
/// `Debug` writes tells a variant from a text, and from a struct with one field.
fn by_variant(whole: &Call, debug_name: &str) -> Option<Call> {
    let call = match whole.value.as_ref()? {
        Value::Str(name) => call_of(name, &Value::Null),
        Value::Map(fields) if let [(name, argument)] = &fields[..] => call_of(name, argument),
        _ => return None,
    };
    let name = call.f.name().replace(['-', '_'], "");
    name.eq_ignore_ascii_case(debug_name).then_some(call)
}

fn call_of(function: &str, argument: &Value) -> Call {
    Call {
        f: Function::from_name(function),
        key: None,
        value: (*argument != Value::Null).then(|| argument.canonical()),
    }
}

/// The operation that a call stands for, if the machine has it.
pub fn decode_call<M: StateMachine>(call: &Call) -> Option<OperationOf<M>> {
    let argument = call.value.as_ref().map(from_value).unwrap_or_default();
    let variant = match call.f.name() {
        COMMAND => return read(&argument).map(Operation::Command),
        QUERY => return read(&argument).map(Operation::Query),
        name if argument.is_null() => json!(name),
        name => json!({ name: argument }),
    };
    let command = read(&variant).map(Operation::Command);
    command.or_else(|| read(&variant).map(Operation::Query))
}

pub(super) fn encode_response<M: StateMachine>(response: &M::Response) -> Json {
    let json = serde_json::to_value(response).unwrap_or_default();
    let is_exact = decode_response::<M>(&answer(&json)).as_ref() == Some(response);
    assert!(is_exact, "the response {response:?} {NOT_JSON}");
    json
}

pub(super) fn answer(response: &Json) -> Answer {
    Answer {
        result: Some(to_value(response).canonical()),
        ..Answer::default()
    }
}

/// The response that an answer stands for, if the machine has it.
pub fn decode_response<M: StateMachine>(answer: &Answer) -> Option<M::Response> {
    // A reader of histories puts the answer to a call without an argument into `value`.
    let told = answer.result.as_ref().or(answer.value.as_ref());
    read(&told.map(from_value).unwrap_or_default())
}

fn written(data: &impl Serialize) -> Value {
    to_value(&serde_json::to_value(data).unwrap_or_default())
}

fn read<T: DeserializeOwned>(json: &Json) -> Option<T> {
    T::deserialize(json).ok()
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use testimony_consensus::machine::MalformedSnapshot;

    use super::*;

    #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
    enum Shape {
        Unit,
        Optional(Option<u64>),
        Fields { text: String },
    }

    /// Its commands and its queries have the same names.
    #[derive(Debug, Default, PartialEq)]
    struct Ambiguous;

    impl StateMachine for Ambiguous {
        type Command = Shape;
        type Query = Shape;
        type Response = Option<Option<u64>>;

        fn apply(&mut self, _: &Shape) -> Self::Response {
            None
        }
        fn query(&self, _: &Shape) -> Self::Response {
            None
        }
        fn snapshot(&self) -> Vec<u8> {
            Vec::new()
        }
        fn restore(_: &[u8]) -> Result<Self, MalformedSnapshot> {
            Ok(Ambiguous)
        }
    }

    #[test]
    fn a_variant_names_its_call_unless_that_would_be_read_as_another_operation() {
        let text = "\"\n".to_owned();
        for (operation, function) in [
            (Operation::Command(Shape::Unit), "Unit"),
            (Operation::Command(Shape::Fields { text }), "Fields"),
            (
                Operation::Command(Shape::Optional(Some(u64::MAX))),
                "Optional",
            ),
            (Operation::Command(Shape::Optional(None)), COMMAND),
            (Operation::Query(Shape::Unit), QUERY),
        ] {
            let call = encode_call::<Ambiguous>(&operation);
            assert_eq!(call.f.name(), function);
            assert_eq!(decode_call::<Ambiguous>(&call), Some(operation));
        }
    }

    #[test]
    #[should_panic(expected = "the response Some(None) is not the same")]
    fn a_response_that_json_would_change_is_refused() {
        encode_response::<Ambiguous>(&Some(None));
    }
}
