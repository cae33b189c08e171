//! Weaker forms of recorded operations, by their meaning. A weaker form is legal wherever the
//! strong one is, and leads to the same state, so an order that explains the strong one explains
//! the weak.

use testimony_history::{Answer, Call, Function, Model as Kind, Operation, Outcome, Value};

use crate::spec::decode::canonical;

/// An operation's input and outcome, relaxed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Relaxed<I, O> {
    pub(crate) input: I,
    pub(crate) outcome: Outcome<O>,
    /// What was relaxed, for people.
    pub(crate) text: &'static str,
}

/// The weaker forms of a completed operation.
pub(crate) fn weaker(
    kind: Kind,
    operation: &Operation<Call, Answer>,
) -> Vec<Relaxed<Call, Answer>> {
    let (call, Outcome::Completed(answer)) = (&operation.input, &operation.outcome) else {
        return Vec::new();
    };
    match (&call.f, answer) {
        (
            Function::Cas,
            Answer {
                swapped: Some(true),
                ..
            },
        ) => {
            let written = |input| Relaxed {
                input,
                outcome: Outcome::Completed(Answer::default()),
                text: AS_WRITE,
            };
            as_write(call).map(written).into_iter().collect()
        }
        (
            Function::Add,
            Answer {
                result: Some(sum @ Value::Int(_)),
                ..
            },
        ) if kind == Kind::Kv => {
            let input = Call {
                f: Function::Write,
                key: call.key.clone(),
                value: Some(sum.clone()),
            };
            vec![Relaxed {
                input,
                outcome: Outcome::Completed(Answer::default()),
                text: "an increment that was told the number, taken as a write of it",
            }]
        }
        (
            Function::Acquire,
            Answer {
                result: Some(Value::Int(_)),
                ..
            },
        ) => {
            vec![silent(call, "its fencing token is left out")]
        }
        (
            Function::Remove
            | Function::Add
            | Function::Increment
            | Function::Decrement
            | Function::Append,
            Answer {
                result: Some(result),
                ..
            },
        ) if *result != Value::Null => vec![silent(call, "its result is left out")],
        _ => Vec::new(),
    }
}

/// An operation of unknown outcome as one that could have taken effect whatever was before.
pub(crate) fn looser(operation: &Operation<Call, Answer>) -> Option<Relaxed<Call, Answer>> {
    let is_open = operation.outcome == Outcome::Unknown && operation.input.f == Function::Cas;
    let input = is_open.then(|| as_write(&operation.input)).flatten()?;
    Some(Relaxed {
        input,
        outcome: Outcome::Unknown,
        text: "a compare-and-set, taken as one that would have matched any value",
    })
}

/// What is known after an operation, whatever was before.
pub(crate) enum Anchor<I, O> {
    /// The state that objects start with.
    Start,
    /// The state after this form of the operation, which is legal everywhere.
    State(Relaxed<I, O>),
}

/// What the notes of a counterexample say of the operation that stands for all before it, where
/// that is by what it saw. The counterexample has it as what would have led there.
pub const GIVEN: &str = "what it saw is taken as given, so that nothing before it matters";
const OVERWRITES: &str = "nothing before it matters";

/// What is known after a completed operation on an object that starts as `initial`, if anything is.
/// `only` is the one element that ever changes, if there is just one.
pub(crate) fn anchor(
    kind: Kind,
    initial: &Value,
    operation: &Operation<Call, Answer>,
    only: Option<&Value>,
) -> Option<Anchor<Call, Answer>> {
    let (call, Outcome::Completed(answer)) = (&operation.input, &operation.outcome) else {
        return None;
    };
    match kind {
        Kind::Register | Kind::CasRegister | Kind::Kv => {
            let (value, text) = known_after(call, answer)?;
            let anchored = if value == *initial {
                Anchor::Start
            } else {
                let outcome = Outcome::Completed(Answer::default());
                let removes = value == Value::Null && kind == Kind::Kv;
                let (f, value) = if removes {
                    (Function::Remove, None)
                } else {
                    (Function::Write, Some(value))
                };
                let input = Call {
                    f,
                    key: call.key.clone(),
                    value,
                };
                Anchor::State(Relaxed {
                    input,
                    outcome,
                    text,
                })
            };
            Some(anchored)
        }
        Kind::Mutex => (call.f == Function::Release).then_some(Anchor::Start),
        Kind::Counter => counted(initial, call, answer),
        Kind::Queue => {
            let empty = call.f == Function::Dequeue && is_empty(answer.value.as_ref());
            (empty && is_empty(Some(initial))).then_some(Anchor::Start)
        }
        Kind::Set | Kind::Log => {
            let all = call.f == Function::Read && call.value.is_none();
            let empty = is_empty(answer.value.as_ref()) && is_empty(Some(initial));
            let start = (all && empty).then_some(Anchor::Start);
            let only = only.filter(|_| kind == Kind::Set);
            let of_only = only.and_then(|only| only_of_a_set(only, call, answer));
            of_only.or(start)
        }
    }
}

/// What happened for certain, told so that it can have happened whatever was before, if there is a
/// way to say that.
pub(crate) fn anywhere(kind: Kind, operation: &Operation<Call, Answer>) -> Option<Outcome<Answer>> {
    let is_legal = match operation.input.f {
        Function::Write => true,
        Function::Add => kind == Kind::Set,
        Function::Remove => matches!(kind, Kind::Set | Kind::Kv),
        _ => false,
    };
    is_legal.then(|| unanswered(&operation.outcome))
}

/// What a set is after an operation if no other element ever changes. That is told as what was done
/// to the element, also where the set is as at the start: then people see both who contradict each
/// other.
fn only_of_a_set(only: &Value, call: &Call, answer: &Answer) -> Option<Anchor<Call, Answer>> {
    let has = |elements: &[Value]| elements.iter().any(|element| canonical(element) == *only);
    let (there, text) = match (&call.f, &answer.result, &answer.value) {
        (Function::Add, ..) => (true, OVERWRITES),
        (Function::Remove, ..) => (false, OVERWRITES),
        (Function::Contains, Some(Value::Bool(there)), _) => (*there, GIVEN),
        (Function::Read, _, Some(Value::List(elements))) => (has(elements), GIVEN),
        _ => return None,
    };
    let input = Call {
        f: if there {
            Function::Add
        } else {
            Function::Remove
        },
        key: call.key.clone(),
        value: Some(only.clone()),
    };
    Some(Anchor::State(Relaxed {
        input,
        outcome: Outcome::Completed(Answer::default()),
        text,
    }))
}

/// What a counter is after an operation that told: as much more than at the start.
fn counted(initial: &Value, call: &Call, answer: &Answer) -> Option<Anchor<Call, Answer>> {
    let told = if call.f == Function::Read {
        &answer.value
    } else {
        &answer.result
    };
    let (Some(Value::Int(told)), Value::Int(start)) = (told, or_zero(initial)) else {
        return None;
    };
    let more = told.checked_sub(start)?;
    if more == 0 {
        return Some(Anchor::Start);
    }
    let value = Some(Value::Int(more));
    let input = Call {
        f: Function::Add,
        key: call.key.clone(),
        value,
    };
    let outcome = Outcome::Completed(Answer::default());
    Some(Anchor::State(Relaxed {
        input,
        outcome,
        text: GIVEN,
    }))
}

fn or_zero(initial: &Value) -> Value {
    if *initial == Value::Null {
        Value::Int(0)
    } else {
        initial.clone()
    }
}

/// The value of a cell after an operation.
fn known_after(call: &Call, answer: &Answer) -> Option<(Value, &'static str)> {
    match (&call.f, &call.value) {
        (Function::Read, _) => Some((answer.value.clone()?, GIVEN)),
        (Function::Write, Some(value)) => Some((value.clone(), OVERWRITES)),
        (Function::Cas, Some(Value::List(pair))) if answer.swapped == Some(true) => {
            Some((pair.get(1)?.clone(), GIVEN))
        }
        (Function::Cas, _) => Some((answer.actual.clone()?, GIVEN)),
        (Function::Remove, _) => Some((Value::Null, OVERWRITES)),
        (Function::Add, _) => {
            let sum = answer.result.clone().filter(|sum| *sum != Value::Null);
            Some((sum?, GIVEN))
        }
        (Function::Contains, _) if answer.result == Some(Value::Bool(false)) => {
            Some((Value::Null, GIVEN))
        }
        _ => None,
    }
}

fn is_empty(value: Option<&Value>) -> bool {
    match value {
        Some(Value::Null) => true,
        Some(Value::List(items)) => items.is_empty(),
        _ => false,
    }
}

fn silent(call: &Call, text: &'static str) -> Relaxed<Call, Answer> {
    let outcome = Outcome::Completed(Answer::default());
    Relaxed {
        input: call.clone(),
        outcome,
        text,
    }
}

/// What is said of a compare-and-set that was weakened.
pub(crate) const AS_WRITE: &str = "a compare-and-set that matched, taken as a write";

/// A compare-and-set that matched, as a write.
pub(crate) fn as_write(call: &Call) -> Option<Call> {
    let Some(Value::List(pair)) = &call.value else {
        return None;
    };
    let new = pair.get(1)?.clone();
    Some(Call {
        f: Function::Write,
        key: call.key.clone(),
        value: Some(new),
    })
}

/// The outcome without what was answered.
pub(crate) fn unanswered(outcome: &Outcome<Answer>) -> Outcome<Answer> {
    match outcome {
        Outcome::Completed(_) => Outcome::Completed(Answer::default()),
        Outcome::Failed => Outcome::Failed,
        Outcome::Unknown => Outcome::Unknown,
    }
}
