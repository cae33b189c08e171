//! Answers that stand in the `value` of a completion, where others have the only field for them.

use std::sync::Arc;

use super::calls::Calls;
use crate::events::event::{Event, Kind};
use crate::events::recording::Recording;
use crate::models::function::Function;
use crate::models::row::{Contents, Shape, Tells};
use crate::models::table::Model;
use crate::reading::errors::{ReadError, ReadProblem};
use crate::value::Value;

/// Puts every answer where our format has it. O(n).
///
/// # Errors
/// Where an answer may mean two things of which only one is right.
pub(super) fn tell(
    recording: &mut Recording,
    calls: &Calls,
    model: Option<Model>,
) -> Result<(), ReadError> {
    let balances = tell_balances(recording, calls, model);
    refuse_numbers_for_truth(recording, calls)?;
    let told = Told {
        balances,
        locks: tell_locks(recording, calls),
    };
    for index in 0..recording.events.len() {
        let event = &recording.events[index];
        let is_completed = event.kind == Kind::Ok && event.is_of_client();
        let Some(call) = calls.partner(index).filter(|_| is_completed) else {
            continue;
        };
        let (before, rest) = recording.events.split_at_mut(index);
        one(&mut rest[0], &before[call], model, &told);
    }
    Ok(())
}

/// What completions tell throughout the file.
struct Told {
    /// The new balance of an addition.
    balances: bool,
    /// Something of an `acquire` that got the lock, so that nothing means that it did not: Redis
    /// answers `OK` or nil.
    locks: bool,
}

/// Puts the answer of one completion right.
fn one(event: &mut Event, call: &Event, model: Option<Model>, told: &Told) {
    let f = model.unwrap_or(Model::Set).function(&event.f);
    let f = f.unwrap_or_else(|| event.f.clone());
    match (&f, &event.value) {
        (Function::Cas, Some(Value::Bool(matched))) => {
            event.swapped.get_or_insert(*matched);
            event.value = None;
        }
        (Function::Cas, Some(Value::Int(matched @ (0 | 1)))) => {
            event.swapped.get_or_insert(*matched == 1);
            event.value = None;
        }
        (Function::Contains | Function::Remove, Some(Value::Int(found @ (0 | 1))))
            if event.result.is_none() && call.value != event.value =>
        {
            event.result = Some(Value::Bool(*found == 1));
            event.value = None;
        }
        (Function::Acquire, Some(Value::Map(parts))) if event.result.is_none() => {
            event.result = token(parts);
        }
        // To be told that it was not the holder's to release is to have done nothing.
        (Function::Release, Some(Value::Bool(false))) => event.kind = Kind::Fail,
        // Nothing was written or put into the queue, or so one should think.
        (Function::Write | Function::Enqueue, Some(Value::Bool(false)))
            if call.value != Some(Value::Bool(false)) =>
        {
            event.kind = Kind::Info;
        }
        (Function::Acquire, None | Some(Value::Null)) if told.locks => {
            event.result.get_or_insert(Value::Bool(false));
        }
        (Function::Read, None | Some(Value::Null)) if event.result.is_some() => {
            event.value = event.result.take();
        }
        (Function::Read, Some(Value::Null)) => {
            event.value = model.map_or(Some(Value::Null), |model| Some(nothing_yet(model, call)));
        }
        // Redis gives numbers back as text.
        (Function::Read, Some(Value::Str(text)))
            if model.map(Model::contents) == Some(Contents::Number) =>
        {
            if let Ok(number) = text.parse() {
                event.value = Some(Value::Int(number));
            }
        }
        (_, Some(value)) if event.result.is_none() && is_answer(&f, value, call, told.balances) => {
            event.result = event.value.take();
        }
        _ => {}
    }
}

/// The fencing token among what else a lock tells.
fn token(parts: &[(Arc<str>, Value)]) -> Option<Value> {
    let names = ["fence", "token", "fencing-token", "fencing_token"];
    let is_token = |(name, value): &&(Arc<str>, Value)| {
        names.contains(&name.trim_start_matches(':')) && matches!(value, Value::Int(_))
    };
    parts.iter().find(is_token).map(|(_, token)| token.clone())
}

/// Whether a value tells what an update came to, and does not repeat what it was called with.
fn is_answer(f: &Function, value: &Value, call: &Event, balances: bool) -> bool {
    let repeats = call.value.as_ref() == Some(value);
    match (f, value) {
        (Function::Acquire | Function::Contains | Function::Remove, Value::Bool(_)) => !repeats,
        (Function::Add, Value::Bool(_)) => !repeats,
        (Function::Acquire, Value::Int(_) | Value::Number(_)) => !repeats,
        (Function::Add | Function::Increment | Function::Decrement, Value::Int(_)) => balances,
        _ => false,
    }
}

/// What an object that is not there yet was read as.
fn nothing_yet(model: Model, call: &Event) -> Value {
    let with_argument = !matches!(call.value, None | Some(Value::Null));
    match model.tells(&Function::Read, with_argument) {
        Tells::Value(Shape::Int) => Value::Int(0),
        Tells::Value(Shape::List) => Value::list([]),
        _ => Value::Null,
    }
}

/// Whether any `acquire` is answered with more than what it was called with.
fn tell_locks(recording: &Recording, calls: &Calls) -> bool {
    let mut events = recording.events.iter().enumerate();
    events.any(|(index, event)| {
        let is_told = event.f == Function::Acquire
            && event.kind == Kind::Ok
            && !matches!(event.value, None | Some(Value::Null));
        let call = calls.partner(index).filter(|_| is_told);
        call.is_some_and(|call| recording.events[call].value != event.value)
    })
}

/// Whether additions were answered with the new balance: with any number that is not the one added.
/// Then all are, for one that is equal may well be so by chance.
fn tell_balances(recording: &Recording, calls: &Calls, model: Option<Model>) -> bool {
    if model.is_some_and(|model| model.tells(&Function::Add, true) != Tells::Result(Shape::Int)) {
        return false;
    }
    let mut events = recording.events.iter().enumerate();
    events.any(|(index, event)| {
        let Some(Value::Int(told)) = event.value else {
            return false;
        };
        let call = calls.partner(index).filter(|_| event.kind == Kind::Ok);
        call.is_some_and(|call| differs(told, &recording.events[call]))
    })
}

/// Whether a completion has another number than its call, or one where that has none.
fn differs(told: i64, call: &Event) -> bool {
    match (&call.f, &call.value) {
        (Function::Add | Function::Increment | Function::Decrement, Some(Value::Int(number))) => {
            *number != told
        }
        (Function::Increment | Function::Decrement, _) => true,
        _ => false,
    }
}

/// 1 after `acquire` is the first fencing token, or it is how C and Redis write true. Where all
/// answers are 0 or 1, and there are more than the first token, somebody has to say which they are.
fn refuse_numbers_for_truth(recording: &Recording, calls: &Calls) -> Result<(), ReadError> {
    let mut told = Vec::new();
    for (index, event) in recording.events.iter().enumerate() {
        let Some(call) = calls.partner(index) else {
            continue;
        };
        let is_answer = event.f == Function::Acquire
            && event.kind == Kind::Ok
            && event.value != recording.events[call].value;
        match event.value {
            Some(Value::Int(number @ (0 | 1))) if is_answer => told.push((index, number)),
            Some(Value::Int(_) | Value::Number(_)) if is_answer => return Ok(()),
            _ => {}
        }
    }
    match told[..] {
        [] | [(_, 1)] => Ok(()),
        [.., (last, _)] => Err(ReadError {
            place: recording.place(last, |columns| columns.value),
            problem: ReadProblem::TruthOrToken,
        }),
    }
}
