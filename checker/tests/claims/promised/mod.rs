//! Small histories of weak systems, and brute force by the definitions in
//! `docs/reference/promises.md`.

pub(crate) mod definitions;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_history::{
    Answer, Call, Event, Function as F, Header, Kind, Model, Process, Promise, RecordedHistory,
    Recording, Value,
};

fn items(value: &Value) -> Vec<Value> {
    match value {
        Value::List(items) => items.to_vec(),
        _ => Vec::new(),
    }
}

/// The object after an update. A compare-and-set that is an update has matched.
fn effect(model: Model, state: &Value, call: &Call) -> Value {
    let value = call.value.clone().unwrap_or_default();
    let mut list = items(state);
    match (model, &call.f, state, &value) {
        (Model::Log, ..) => list.push(value),
        (Model::Set, f, ..) => {
            list.retain(|element| *element != value);
            list.extend((*f == F::Add).then_some(value));
            list.sort();
        }
        (_, F::Add, Value::Int(sum), Value::Int(more)) => return Value::Int(sum + more),
        (_, F::Append, Value::Str(text), Value::Str(more)) => {
            return Value::str(&format!("{text}{more}"));
        }
        (_, F::Cas, ..) => return items(&value)[1].clone(),
        _ => return value,
    }
    Value::List(list.into())
}

/// The fullest answer to a call that sees these updates.
fn reply(model: Model, initial: &Value, seen: &[&Call], call: &Call) -> Answer {
    let seen = seen.iter().filter(|update| update.key == call.key);
    let state = seen.fold(initial.clone(), |state, update| {
        effect(model, &state, update)
    });
    let mut answer = Answer::default();
    let list = items(&state);
    match (model, &call.f, &call.value) {
        (_, F::Read, Some(Value::Int(offset))) => {
            let found = (0..).zip(list).find(|(at, _)| at == offset);
            answer.result = Some(found.map(|(_, element)| element).unwrap_or_default());
        }
        (_, F::Read, _) => answer.value = Some(state),
        (Model::Set, f, Some(element)) => {
            answer.result = Some((list.contains(element) != (*f == F::Add)).into());
        }
        (Model::Log, ..) => answer.result = Some(Value::Int(list.len() as i64)),
        (_, F::Add, _) => answer.result = Some(effect(model, &state, call)),
        (_, F::Contains | F::Remove, _) => answer.result = Some((state != Value::Null).into()),
        (_, F::Cas, Some(pair)) => {
            answer.swapped = Some(items(pair)[0] == state);
            answer.actual = (answer.swapped == Some(false)).then_some(state);
        }
        _ => {}
    }
    answer
}

fn is_update(call: &Call, answer: &Answer) -> bool {
    !matches!(call.f, F::Read | F::Contains)
        && answer.swapped != Some(false)
        && answer.result != Some(false.into())
}

fn call(model: Model, random: &mut ChaCha8Rng, keys: i64) -> Call {
    let functions: &[F] = match model {
        Model::Register => &[F::Read, F::Write],
        Model::CasRegister => &[F::Read, F::Write, F::Cas],
        Model::Kv => &[
            F::Read,
            F::Read,
            F::Write,
            F::Cas,
            F::Append,
            F::Append,
            F::Contains,
            F::Remove,
        ],
        Model::Counter => &[F::Read, F::Add],
        Model::Set => &[F::Read, F::Read, F::Add, F::Add, F::Contains, F::Remove],
        Model::Log => &[F::Read, F::Append],
        Model::Mutex => &[F::Acquire],
        _ => &[F::Enqueue, F::Dequeue],
    };
    let f = functions[random.random_range(0..functions.len())].clone();
    let key = Some(Value::Int(random.random_range(0..keys)));
    let is_whole = random.random_bool(0.6);
    let mut some = || match model {
        Model::Kv => Value::str(["a", "b", "c", "ab", "d", ""][random.random_range(0..11) / 2]),
        Model::Counter => Value::Int([1, 1, 2, 3, -1][random.random_range(0..5)]),
        _ => Value::Int(random.random_range(0..4)),
    };
    let value = match (&f, model) {
        (F::Cas, _) => Some(Value::List([some(), some()].into())),
        (F::Read, Model::Log) if !is_whole => Some(some()),
        (F::Read | F::Acquire | F::Dequeue, _) | (F::Contains | F::Remove, Model::Kv) => None,
        _ => Some(some()),
    };
    Call { f, key, value }
}

/// The answer of a replica that has missed some updates, and may have reordered the others.
fn weak_reply(
    model: Model,
    initial: &Value,
    updates: &[Call],
    call: &Call,
    random: &mut ChaCha8Rng,
) -> Answer {
    let mut seen: Vec<&Call> = updates.iter().filter(|_| random.random_bool(0.6)).collect();
    if random.random_bool(0.2) {
        seen.reverse();
    }
    let mut answer = reply(model, initial, &seen, call);
    match call.f {
        F::Dequeue => {
            answer.value = Some(
                seen.last()
                    .and_then(|update| update.value.clone())
                    .unwrap_or_default(),
            );
        }
        F::Acquire if random.random_bool(0.2) => {
            answer.result = Some(Value::Int(random.random_range(1..5)));
        }
        F::Acquire => answer.result = Some(random.random_bool(0.7).into()),
        F::Read | F::Contains => {}
        _ if random.random_bool(0.6) => {
            answer.result = None;
            answer.actual = None;
        }
        _ => {}
    }
    answer
}

/// The error of the clocks in a history.
pub(crate) fn clock_error(seed: u64) -> u64 {
    u64::from(seed % 4 == 3) * (1 + seed % 3)
}

struct WeakClient {
    process: u64,
    open: Option<Call>,
    /// Whether the client believes that it holds the lock.
    holds: bool,
}

/// An initial value, and up to seven operations whose events are at most 2 ns apart. Some clocks
/// are coarse or wrong, and some clients go on after an unknown outcome.
pub(crate) fn history(model: Model, seed: u64) -> (Value, RecordedHistory) {
    let random = &mut ChaCha8Rng::seed_from_u64(seed);
    let initial = match (model, random.random_bool(0.2)) {
        (Model::Set | Model::Log | Model::Queue, full) => {
            Value::List(full.then_some(Value::Int(1)).into_iter().collect())
        }
        (Model::Counter | Model::CasRegister, full) => Value::Int(full.into()),
        (Model::Kv, true) => Value::str("a"),
        _ => Value::Null,
    };
    let keys = match model {
        Model::Mutex => 1,
        _ => random.random_range(1..3),
    };
    let mut clients: Vec<WeakClient> = (0..random.random_range(2..4))
        .map(|process| WeakClient {
            process,
            open: None,
            holds: false,
        })
        .collect();
    let mut events = Vec::new();
    let mut updates = Vec::new();
    let mut now = 0;
    let mut left = 7;
    while left > 0 || clients.iter().any(|client| client.open.is_some()) {
        let client = random.random_range(0..clients.len());
        let WeakClient {
            process,
            open,
            holds,
        } = &mut clients[client];
        let (kind, asked, answer) = match open.take() {
            None if left == 0 => continue,
            None => {
                let mut asked = call(model, random, keys);
                if *holds && random.random_bool(0.85) {
                    *holds = random.random_bool(0.35);
                    asked.f = if *holds { F::Renew } else { F::Release };
                }
                if !matches!(
                    asked.f,
                    F::Read | F::Contains | F::Dequeue | F::Acquire | F::Release | F::Renew
                ) {
                    // Brute force tries every order of the updates, and every subset for each view.
                    if updates.len() == 4 {
                        continue;
                    }
                    updates.push(asked.clone());
                }
                *open = Some(asked.clone());
                left -= 1;
                (Kind::Invoke, asked, Answer::default())
            }
            Some(asked) if random.random_bool(0.12) => (Kind::Info, asked, Answer::default()),
            Some(asked) if random.random_bool(0.03) => (Kind::Fail, asked, Answer::default()),
            Some(asked) => {
                let others =
                    Vec::from_iter(updates.iter().filter(|update| **update != asked).cloned());
                let answer = weak_reply(model, &initial, &others, &asked, random);
                *holds |= asked.f == F::Acquire && is_update(&asked, &answer);
                (Kind::Ok, asked, answer)
            }
        };
        now += random.random_range(u64::from(kind != Kind::Invoke)..3);
        let mut event = Event::new(Process::Client(*process), kind, asked.f);
        event.index = events.len() as u64;
        event.time = Some(now / if seed % 4 == 2 { 6 } else { 1 });
        event.key = asked.key;
        event.value = answer.value.or(asked.value);
        event.swapped = answer.swapped;
        event.actual = answer.actual;
        event.result = answer.result;
        events.push(event);
        if kind == Kind::Info && (model == Model::Mutex || seed % 8 < 4) {
            *process += 3;
            *holds = false;
        }
    }
    let mut header = Header::default();
    header.set("clock-error", clock_error(seed).into());
    let paired = Recording::from_events(header, events).history(model);
    let (history, _) = paired.expect("the events pair");
    (initial, history)
}

/// A long history of unique values, in which some writes have unknown outcomes. Each
/// client has a replica, which now and then takes the later writes of the first one (`Sequential`,
/// where every write goes there first) or of any other (`Causal`).
pub(crate) fn replicated(
    promise: Promise,
    operations: i64,
    keys: usize,
    has_bug: bool,
) -> RecordedHistory {
    let random = &mut ChaCha8Rng::seed_from_u64(1);
    // By replica and key: the value, which also tells the later of two writes.
    let mut replicas = vec![vec![None::<i64>; keys]; 5];
    let mut processes = [0, 1, 2, 3, 4];
    let mut history = RecordedHistory::builder();
    let is_central = promise == Promise::Sequential;
    for number in 0..operations {
        let client = random.random_range(0..5);
        let mut key = random.random_range(0..keys);
        let other = if is_central {
            0
        } else {
            random.random_range(0..5)
        };
        let is_wrong = has_bug && number == operations * 9 / 10;
        let writes = !is_wrong && random.random_bool(0.5);
        if (writes && is_central) || random.random_bool(0.2) {
            let both = replicas[client].iter().zip(&replicas[other]);
            replicas[client] = both.map(|(own, other)| *own.max(other)).collect();
        }
        if is_wrong {
            key = 0;
            replicas[client][0] = None;
        }
        let call = Call {
            f: if writes { F::Write } else { F::Read },
            key: Some(Value::Int(key as i64)),
            value: writes.then_some(Value::Int(number)),
        };
        let op = history.invoke(processes[client], call);
        let mut answer = Answer::default();
        if writes {
            replicas[client][key] = Some(number);
            replicas[if is_central { 0 } else { client }][key] = Some(number);
        } else {
            answer.value = Some(replicas[client][key].map_or(Value::Null, Value::Int));
        }
        if writes && random.random_bool(0.01) {
            history.unknown(op);
            processes[client] += 5;
        } else {
            history.complete(op, answer);
        }
    }
    history.finish()
}
