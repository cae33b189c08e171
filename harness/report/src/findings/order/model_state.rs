//! Tracks an object's state, for operations that do not show it themselves.

use std::collections::{BTreeSet, VecDeque};

use testimony_core::compact::Action;
use testimony_core::{Answer, Call, Contents, Function, Model, Operation, Outcome, Value};

use crate::words::phrase;

/// The most elements that are listed; more are counted.
const ELEMENTS_MAX: usize = 8;
/// The most characters of a value.
const VALUE_MAX: usize = 40;

/// An object between two operations.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ModelState {
    /// A register, or a key of a map: what was written, and the texts appended to it since.
    Register(Value, String),
    Counter(i64),
    Set(BTreeSet<Value>),
    /// A queue or a log.
    Sequence(VecDeque<Value>),
    /// Elements that leave in an order which only the model knows.
    Bag(Vec<Value>),
    /// A mutex, whose last operation names the holder; or a bag that lost an unknown element.
    Untracked,
}

/// Whether an operation can change the state of an object.
pub(super) fn changes(action: Action) -> bool {
    !matches!(action, Action::Read | Action::Contains)
}

impl ModelState {
    pub(super) fn starting_as(model: Model, initial: Option<&Value>) -> Self {
        let initial = initial.map(Value::canonical).unwrap_or_default();
        let elements = match &initial {
            Value::List(elements) => elements.to_vec(),
            _ => Vec::new(),
        };
        match model.contents() {
            Contents::Value => ModelState::Register(initial, String::new()),
            Contents::Number => ModelState::Counter(integer_or_zero(&initial)),
            Contents::Set => ModelState::Set(elements.into_iter().collect()),
            Contents::Bag => ModelState::Bag(elements),
            Contents::Sequence => ModelState::Sequence(elements.into()),
            Contents::Holder => ModelState::Untracked,
        }
    }

    /// Updates the tracked state with an operation, which must be legal in that state. An operation
    /// that only reads changes nothing.
    pub(super) fn apply(&mut self, operation: &Operation<Call, Answer>) {
        let call = &operation.input;
        match self {
            ModelState::Register(written, appended) => {
                apply_to_register(written, appended, operation);
            }
            ModelState::Counter(count) => apply_to_counter(count, call),
            ModelState::Set(elements) => apply_to_set(elements, call),
            ModelState::Sequence(elements) => apply_to_sequence(elements, call),
            ModelState::Bag(elements) => match call.f {
                Function::Enqueue | Function::Append | Function::Add => {
                    elements.push(argument_of(call));
                }
                Function::Dequeue | Function::Remove => match removed_by(operation) {
                    Some(element) => remove_first(elements, element),
                    // An unknown element has left, so the contents are no longer known.
                    None => *self = ModelState::Untracked,
                },
                _ => {}
            },
            ModelState::Untracked => {}
        }
    }

    /// The object's state after an operation, unless the operation shows it, as a write of 5 does.
    pub(super) fn describe_state_after(
        &self,
        operation: &Operation<Call, Answer>,
    ) -> Option<String> {
        let f = &operation.input.f;
        match self {
            ModelState::Register(written, appended) => {
                let is_plain = match &operation.outcome {
                    Outcome::Completed(answer) if *f == Function::Cas => {
                        answer.swapped == Some(true) || answer.actual.is_some()
                    }
                    _ => !matches!(f, Function::Cas | Function::Append),
                };
                (!is_plain).then(|| phrase::value(&register_value(written, appended), VALUE_MAX))
            }
            ModelState::Counter(count) => (*f == Function::Add).then(|| count.to_string()),
            ModelState::Set(all) => {
                let is_changed = matches!(f, Function::Add | Function::Remove);
                is_changed.then(|| ["{", &listed(all.len(), all.iter()), "}"].concat())
            }
            ModelState::Sequence(sequence) => (*f != Function::Read)
                .then(|| ["[", &listed(sequence.len(), sequence.iter()), "]"].concat()),
            ModelState::Bag(all) => {
                (*f != Function::Read).then(|| ["{", &listed(all.len(), all.iter()), "}"].concat())
            }
            ModelState::Untracked => None,
        }
    }
}

/// Returns the call's argument, or the default value if it has none.
fn argument_of(call: &Call) -> Value {
    call.value.clone().unwrap_or_default()
}

/// Updates a register, which holds the value last `written` and the text `appended` since.
fn apply_to_register(
    written: &mut Value,
    appended: &mut String,
    operation: &Operation<Call, Answer>,
) {
    if operation.input.f == Function::Append {
        if let Value::Str(text) = argument_of(&operation.input) {
            appended.push_str(&text);
        }
    } else if let Some(value) = written_by(operation, || register_value(written, appended)) {
        *written = value;
        appended.clear();
    }
}

/// Adds to a counter, if `call` asks for that.
fn apply_to_counter(count: &mut i64, call: &Call) {
    if call.f == Function::Add {
        *count = count.saturating_add(integer_or_zero(&argument_of(call)));
    }
}

/// Adds or removes an element, if `call` asks for that.
fn apply_to_set(elements: &mut BTreeSet<Value>, call: &Call) {
    if call.f == Function::Add {
        elements.insert(argument_of(call));
    } else if call.f == Function::Remove {
        elements.remove(&argument_of(call));
    }
}

/// Adds an element at the back or removes one at the front, if `call` asks for that.
fn apply_to_sequence(elements: &mut VecDeque<Value>, call: &Call) {
    match call.f {
        Function::Enqueue | Function::Append => elements.push_back(argument_of(call)),
        Function::Dequeue => {
            elements.pop_front();
        }
        _ => {}
    }
}

/// Returns the element that a dequeue or a removal took, if that is known.
fn removed_by(operation: &Operation<Call, Answer>) -> Option<&Value> {
    match &operation.outcome {
        Outcome::Completed(answer) if operation.input.f == Function::Dequeue => {
            answer.value.as_ref()
        }
        _ => operation.input.value.as_ref(),
    }
}

/// Removes the first occurrence of `value`, if there is one.
fn remove_first(elements: &mut Vec<Value>, value: &Value) {
    if let Some(index) = elements.iter().position(|element| element == value) {
        elements.remove(index);
    }
}

/// The value of a register or a key, including its appends.
fn register_value(written: &Value, appended: &str) -> Value {
    match written {
        _ if appended.is_empty() => written.clone(),
        Value::Str(text) => Value::str(&[text, appended].concat()),
        _ => Value::str(appended),
    }
}

/// The value that an operation writes to a register or a key, if any.
fn written_by(operation: &Operation<Call, Answer>, current: impl Fn() -> Value) -> Option<Value> {
    let Call { f, value, .. } = &operation.input;
    let swapped = match &operation.outcome {
        Outcome::Completed(answer) => answer.swapped,
        Outcome::Failed | Outcome::Unknown => None,
    };
    match (f, value) {
        (Function::Write, value) => Some(value.clone().unwrap_or_default()),
        (Function::Remove, _) => Some(Value::Null),
        (Function::Add, Some(amount)) => Some(Value::Int(
            integer_or_zero(&current()).saturating_add(integer_or_zero(amount)),
        )),
        (Function::Cas, Some(Value::List(pair))) if pair.len() == 2 => {
            let matches = swapped.unwrap_or_else(|| pair[0] == current());
            matches.then(|| pair[1].clone())
        }
        _ => None,
    }
}

fn integer_or_zero(value: &Value) -> i64 {
    match value {
        Value::Int(number) => *number,
        _ => 0,
    }
}

/// Lists the elements, or only counts them if there are more than `ELEMENTS_MAX`.
fn listed<'a>(length: usize, elements: impl Iterator<Item = &'a Value>) -> String {
    if length > ELEMENTS_MAX {
        return phrase::counted(length as u64, "element");
    }
    let elements: Vec<String> = elements
        .map(|element| phrase::value(element, VALUE_MAX))
        .collect();
    elements.join(", ")
}
