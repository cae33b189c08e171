//! Keys that stand before their values: `[k v]`, as Jepsen's independent tests record them.
//!
//! Nothing tells `[3 1]`, the value 1 of key 3, from the pair `[3 1]` in a register. So it is
//! decided for the whole file, by its calls: a read asks for `[3 nil]` or for `nil`. A completion
//! has the key of its call, whether it repeats it or not.

use super::Pairs;
use super::calls::Calls;
use crate::events::event::{Event, Kind};
use crate::events::place::excerpt;
use crate::events::recording::{Recording, Warning};
use crate::models::function::Function;
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::options::Keyed;
use crate::value::Value;

/// Takes the keys out of the values, if they are there. O(n).
pub(super) fn split(
    recording: &mut Recording,
    calls: &Calls,
    keyed: Keyed,
    (pairs, has_keys): (Pairs, bool),
) -> Result<(), ReadError> {
    if keyed != Keyed::No {
        spell_out(recording);
    }
    let witness = match keyed {
        Keyed::No => return Ok(()),
        Keyed::Yes => None,
        // Where a key has a place of its own, nothing stands for one.
        Keyed::Detect if has_keys => return Ok(()),
        Keyed::Detect => match first_keyed(recording, pairs)? {
            Some(witness) => Some(witness),
            None => return Ok(()),
        },
    };
    recording.warnings.push(Warning::KeyedValues);
    let repeats = completions_repeat_keys(recording, calls);
    for index in 0..recording.events.len() {
        let event = &recording.events[index];
        if !event.is_of_client() || event.key.is_some() {
            continue;
        }
        if event.kind == Kind::Invoke {
            let Some((key, value)) = parted(event) else {
                return Err(without_key(recording, index, witness));
            };
            let event = &mut recording.events[index];
            (event.key, event.value) = (Some(key), Some(value));
        } else if let Some(call) = calls.partner(index) {
            let (before, rest) = recording.events.split_at_mut(index);
            complete(&mut rest[0], &before[call], repeats);
        }
    }
    Ok(())
}

/// Reads that have nothing but their key, `:x` where writes have `[:x 1]`, ask for `[:x nil]`.
fn spell_out(recording: &mut Recording) {
    let events = &recording.events;
    let invoked = |event: &&Event| event.is_call();
    let names = |event: &Event| !matches!(event.value, None | Some(Value::Null | Value::List(_)));
    let mut reads = events
        .iter()
        .filter(invoked)
        .filter(|event| event.f == Function::Read);
    let mut others = events
        .iter()
        .filter(invoked)
        .filter(|event| event.f != Function::Read);
    let is_so = reads.clone().next().is_some() && others.clone().next().is_some();
    if !is_so || !reads.all(names) || !others.all(has_key) {
        return;
    }
    for event in &mut recording.events {
        if event.f == Function::Read && event.is_call() {
            event.value = event
                .value
                .take()
                .map(|key| Value::list([key, Value::Null]));
        }
    }
}

/// What a completion says without its key. One that names another key than its call keeps that, so
/// that the two are found to contradict each other.
fn complete(event: &mut Event, call: &Event, repeats: bool) {
    if event.value == call.value {
        return;
    }
    let Some((key, value)) = parted(event) else {
        return;
    };
    let called = call.key.as_ref();
    let is_same = called.is_some_and(|called| is_same(called, &key));
    if is_same || (repeats && event.kind == Kind::Ok) {
        (event.key, event.value) = (Some(key), Some(value));
    }
}

/// Whether any completion names the key of its call, so that one that names another is a mistake
/// and not a pair that was read.
fn completions_repeat_keys(recording: &Recording, calls: &Calls) -> bool {
    let events = recording.events.iter().enumerate();
    let mut completed = events.filter(|(_, event)| event.kind == Kind::Ok);
    completed.any(|(index, event)| {
        let call = calls.partner(index).map(|call| &recording.events[call]);
        let called = call.and_then(parted).map(|(key, _)| key);
        let told = parted(event).map(|(key, _)| key);
        matches!((called, told), (Some(called), Some(told)) if is_same(&called, &told))
    })
}

fn is_same(one: &Value, other: &Value) -> bool {
    one == other || one.canonical() == other.canonical()
}

/// The first call that has a key in its value, if the values of the file are keyed.
fn first_keyed(recording: &Recording, pairs: Pairs) -> Result<Option<usize>, ReadError> {
    let events = &recording.events;
    let is_call = |event: &Event| event.is_call();
    let calls = || (0..events.len()).filter(|&index| is_call(&events[index]));
    let first = calls().find(|&index| has_key(&events[index]));
    match pairs {
        Pairs::Tagged => return Ok(first),
        Pairs::None => return Ok(None),
        Pairs::Possible => {}
    }
    let reads = || calls().filter(|&index| asks_for_nothing(&events[index].f));
    let keyed = reads().find(|&index| is_keyed_read(&events[index]));
    let plain = reads().find(|&index| !has_key(&events[index]));
    match (keyed, plain) {
        (Some(keyed), Some(plain)) => Err(without_key(recording, plain, Some(keyed))),
        (Some(keyed), None) => Ok(Some(keyed)),
        (None, Some(_)) => Ok(None),
        (None, None) if calls().all(|index| has_key(&events[index])) => Ok(first),
        (None, None) => Ok(None),
    }
}

/// Whether a call of it has no argument, so that only a key can stand there.
fn asks_for_nothing(f: &Function) -> bool {
    match f {
        Function::Read | Function::Dequeue | Function::Acquire | Function::Release => true,
        Function::Other(word) => matches!(&**word, "get" | "drain"),
        _ => false,
    }
}

fn is_keyed_read(event: &Event) -> bool {
    matches!(parts(event), Some((_, Rest::One(Value::Null))))
}

/// What stands behind a key.
enum Rest<'a> {
    One(&'a Value),
    /// The old value and the new one.
    Two(&'a Value, &'a Value),
}

/// The key and the rest of a value, if it has that shape: `[k v]`, and of a comparison
/// `[k [old new]]` or `[k old new]`.
fn parts(event: &Event) -> Option<(&Value, Rest<'_>)> {
    let Some(Value::List(parts)) = &event.value else {
        return None;
    };
    let is_cas = event.f == Function::Cas;
    // A refused comparison has its answer there.
    let is_answer = |value: &Value| event.kind != Kind::Invoke && matches!(value, Value::Bool(_));
    match &parts[..] {
        [Value::Null, ..] => None,
        [key, old, new] if is_cas => Some((key, Rest::Two(old, new))),
        [key, value] if !is_cas || is_pair(value) || is_answer(value) => {
            Some((key, Rest::One(value)))
        }
        _ => None,
    }
}

fn has_key(event: &Event) -> bool {
    parts(event).is_some()
}

/// The same as values of their own.
fn parted(event: &Event) -> Option<(Value, Value)> {
    let (key, rest) = parts(event)?;
    let rest = match rest {
        Rest::One(value) => value.clone(),
        Rest::Two(old, new) => Value::list([old.clone(), new.clone()]),
    };
    Some((key.clone(), rest))
}

/// A comparison whose argument the client chooses has none yet.
fn is_pair(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::List(parts) => parts.len() == 2,
        _ => false,
    }
}

/// The call that has no key where others have one: both readings are told.
fn without_key(recording: &Recording, event: usize, keyed: Option<usize>) -> ReadError {
    let place = recording.place(event, |columns| columns.value);
    let event = &recording.events[event];
    let found = event.value.as_ref().unwrap_or(&Value::Null).to_string();
    let found = excerpt(&found);
    let problem = match keyed {
        None => ReadProblem::NotKeyed(found),
        Some(keyed) => ReadProblem::KeyMissing {
            f: event.f.clone(),
            found,
            line: recording.line(keyed),
        },
    };
    ReadError { place, problem }
}
