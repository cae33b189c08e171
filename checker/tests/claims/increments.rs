//! Keys that are written and incremented, against brute force with a store of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use prerequisites::history_seeds;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_checker::{
    Algorithm, Budget, StreamLimits, StreamVerdict, Verdict, check_recorded, decide_compact,
};
use testimony_history::{
    Answer, Call, CompactHistory, Event, Function, Header, History, Kind, Model, Process,
    Recording, Value,
};

use crate::followed::followed;

fn all() -> Range<u64> {
    history_seeds(250, 1)
}

/// An operation that is open, and what it was answered once it took effect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Open {
    f: &'static str,
    value: Value,
    told: Option<Value>,
}

/// A key's value, and the open operations by process. An operation of unknown outcome stays open
/// under a number of its own.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    value: Value,
    open: BTreeMap<u64, Open>,
}

/// The key's next value and the answer, if the operation can take effect.
fn act(value: &Value, open: &Open) -> Option<(Value, Value)> {
    let by = match (open.f, &open.value) {
        ("write", new) => return Some((new.clone(), new.clone())),
        ("read", _) => return Some((value.clone(), value.clone())),
        ("remove", _) => return Some((Value::Null, Value::from(*value != Value::Null))),
        ("decrement", Value::Int(by)) => -by,
        ("decrement", _) => -1,
        (_, Value::Int(by)) => *by,
        _ => 1,
    };
    let sum = match value {
        Value::Null => by,
        Value::Int(number) => number + by,
        _ => return None,
    };
    Some((Value::Int(sum), Value::Int(sum)))
}

fn event(process: u64, kind: Kind, open: &Open) -> Event {
    let told = if kind == Kind::Ok {
        open.told.clone()
    } else {
        None
    };
    let mut event = Event::new(Process::Client(process), kind, open.f.into());
    event.key = Some(Value::str("c"));
    match open.f {
        "write" => event.value = Some(open.value.clone()),
        "read" => event.value = told,
        _ => {
            event.value = Some(open.value.clone()).filter(|value| *value != Value::Null);
            event.result = told;
        }
    }
    event
}

/// A history of which some answer may be wrong, and some are left out.
fn drawn(rng: &mut impl Rng) -> Vec<Event> {
    let mut state = State::default();
    let mut events = Vec::new();
    let silent = [0.0, 0.0, 0.3, 1.0][rng.random_range(0..4)];
    for _ in 0..rng.random_range(4..30) {
        let process = rng.random_range(0..4);
        let Some(mut open) = state.open.remove(&process) else {
            let (f, value) = match rng.random_range(0..12) {
                0 => ("write", Value::str("a")),
                1 => ("write", Value::Int(rng.random_range(-1..9))),
                2 => ("remove", Value::Null),
                3..6 => ("read", Value::Null),
                6 => ("decrement", Value::Null),
                7 => ("decrement", Value::Int(2)),
                8 => ("add", Value::Int(rng.random_range(0..3))),
                _ => ("increment", Value::Null),
            };
            let told = None;
            let open = Open { f, value, told };
            events.push(event(process, Kind::Invoke, &open));
            state.open.insert(process, open);
            continue;
        };
        if open.told.is_none() {
            let acted = act(&state.value, &open);
            let Some((next, told)) = acted else {
                events.push(event(process, Kind::Fail, &open));
                continue;
            };
            state.value = next;
            open.told = Some(told);
        }
        let kind = match rng.random_range(0..20) {
            0 => Kind::Info,
            1..9 => {
                state.open.insert(process, open);
                continue;
            }
            _ => Kind::Ok,
        };
        if rng.random_bool(0.07) {
            open.told = open.told.map(|told| match told {
                Value::Int(number) => Value::Int(number + 1),
                other => other,
            });
        }
        let mut event = event(process, kind, &open);
        if event.result.is_some() && rng.random_bool(silent) {
            event.result = None;
        }
        events.push(event);
    }
    (0..)
        .zip(&mut events)
        .for_each(|(index, event)| event.index = index);
    events
}

/// Whether some order explains the events, by trying all.
fn is_legal(events: &[Event]) -> bool {
    let mut states = BTreeSet::from([State::default()]);

    for (lost, event) in (100..).zip(events) {
        let Process::Client(process) = event.process else {
            panic!("everybody is a client");
        };
        let next = |mut state: State| {
            if event.kind == Kind::Invoke {
                state.open.insert(process, called_by(event));
                return Some(state);
            }
            let open = state.open.remove(&process).expect("it was called");
            let fits = match event.kind {
                Kind::Invoke | Kind::Info => {
                    state.open.insert(lost, open);
                    return Some(state);
                }
                Kind::Fail => open.told.is_none(),
                Kind::Ok if open.f == "read" => open.told == event.value,
                Kind::Ok if event.result.is_none() => open.told.is_some(),
                Kind::Ok => open.told == event.result,
            };
            fits.then_some(state)
        };
        if event.kind != Kind::Invoke {
            states = reachable(states);
        }
        states = states.into_iter().filter_map(next).collect();
    }
    !states.is_empty()
}

fn called_by(event: &Event) -> Open {
    let names = ["write", "read", "remove", "decrement", "add", "increment"];
    let f = names.into_iter().find(|name| *name == event.f.name());
    Open {
        f: f.expect("it was drawn"),
        value: event.value.clone().unwrap_or_default(),
        told: None,
    }
}

/// All states that the open operations can lead to.
fn reachable(states: BTreeSet<State>) -> BTreeSet<State> {
    let mut left: Vec<State> = states.iter().cloned().collect();
    let mut reached = states;
    while let Some(State { value, open }) = left.pop() {
        for (process, pending) in open.iter().filter(|(_, pending)| pending.told.is_none()) {
            if let Some((value, told)) = act(&value, pending) {
                let told = Some(told);
                let mut open = open.clone();
                open.insert(
                    *process,
                    Open {
                        told,
                        ..pending.clone()
                    },
                );
                let next = State { value, open };
                if reached.insert(next.clone()) {
                    left.push(next);
                }
            }
        }
    }
    reached
}

#[test]
fn incremented_keys_are_judged_as_by_brute_force() {
    let mut legal = 0;
    let mut illegal = 0;
    for seed in all() {
        let events = drawn(&mut ChaCha8Rng::seed_from_u64(seed));
        let expected = is_legal(&events);
        *(if expected { &mut legal } else { &mut illegal }) += 1;
        let recording = Recording::from_events(Header::default(), events.clone());
        let (history, _) = recording.history(Model::Kv).expect("it is a history");
        let budget = Budget::for_tests();
        let compact = CompactHistory::of(Model::Kv, &history);
        let verdicts = [
            check_recorded(Model::Kv, None, &history, &budget).verdict,
            decide_compact(None, &compact, &budget).conclude().verdict,
        ];
        for verdict in verdicts {
            match verdict {
                Verdict::Linearizable(_) => assert!(expected, "seed {seed}: {history:#?}"),
                Verdict::Illegal(found) => {
                    assert!(!expected, "seed {seed}: {history:#?}");
                    assert!(!found.explanation.headline.is_empty(), "seed {seed}");
                }
                Verdict::Undecided(why) => panic!("seed {seed}: {why:?}"),
            }
        }
        match followed(Model::Kv, &events, StreamLimits::DEFAULT) {
            StreamVerdict::Linearizable => assert!(expected, "seed {seed}: {history:#?}"),
            StreamVerdict::Illegal(_) => assert!(!expected, "seed {seed}: {history:#?}"),
            StreamVerdict::Undecided(why) => panic!("seed {seed}: {why:?}"),
        }
    }
    assert!(legal > 0 && illegal > 0, "{legal} legal, {illegal} illegal");
}

#[test]
fn increments_that_were_told_the_number_need_no_search() {
    let answer = |result| Answer {
        result: Some(Value::Int(result)),
        ..Answer::default()
    };
    let mut builder = History::builder();
    let call = Call {
        f: Function::Add,
        key: Some(Value::str("c")),
        value: Some(Value::Int(1)),
    };
    for pair in 0..5_000 {
        let first = builder.invoke(0, call.clone());
        let second = builder.invoke(1, call.clone());
        builder.complete(first, answer(2 * pair + 2));
        builder.complete(second, answer(2 * pair + 1));
    }
    let judgement = check_recorded(Model::Kv, None, &builder.finish(), &Budget::for_tests());
    assert!(matches!(judgement.verdict, Verdict::Linearizable(_)));
    assert_eq!(judgement.algorithms, [Algorithm::Zones]);
}
