//! Tiny histories of a faulty database. Each kind of anomaly occurs in a few of them.

use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_history::{
    Event, Function, Header, Kind, Micro, Model, Process, Recording, Value, Verb,
};

/// The chances of what goes wrong.
struct Habits {
    stale: f64,
    shifting: f64,
    mangled: f64,
}

/// Two to seven transactions on lists, on registers, on both, or on rows.
pub(crate) fn recording(seed: u64) -> Recording {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let mut chance = |among: &[f64]| among[rng.random_range(0..among.len())];
    let habits = Habits {
        stale: chance(&[0.1, 0.5, 0.8]),
        shifting: chance(&[0.0, 0.0, 0.3]),
        mangled: chance(&[0.0, 0.0, 0.0, 0.3]),
    };
    let keys = rng.random_range(1..=3);
    let mut values = 1_u64..;
    let mut micro = |rng: &mut ChaCha8Rng| {
        let key = rng.random_range(0..keys);
        let value = Value::from(values.next().unwrap_or(0));
        match (seed % 6, rng.random_bool(0.5)) {
            (5, true) => Micro::new(
                Verb::Select,
                Value::list(["=".into(), key.into()]),
                Value::Null,
            ),
            (5, false) => Micro::new(Verb::Insert, value, key.into()),
            (_, true) => Micro::new(Verb::Read, key.into(), Value::Null),
            (0 | 1, _) => Micro::new(Verb::Append, key.into(), value),
            (2, _) if key == 0 => Micro::new(Verb::Append, key.into(), value),
            _ => Micro::new(Verb::Write, key.into(), value),
        }
    };
    let mut all: Vec<Vec<Micro>> = (0..rng.random_range(2..=7))
        .map(|_| (0..rng.random_range(1..=4)).map(|_| micro(rng)).collect())
        .collect();
    let kinds: Vec<Kind> = all
        .iter()
        .map(|_| match rng.random_range(0..12) {
            0 => Kind::Fail,
            1 => Kind::Info,
            _ => Kind::Ok,
        })
        .collect();
    let mut order: Vec<usize> = (0..all.len()).collect();
    order.retain(|&transaction| {
        rng.random_bool(match kinds[transaction] {
            Kind::Ok => 1.0,
            Kind::Fail => habits.mangled,
            _ => 0.7,
        })
    });
    if rng.random_bool(0.3) {
        order.shuffle(rng);
    }
    for place in 0..order.len() {
        all[order[place]] = answered(&all, &order, place, &habits, rng);
    }
    let header = Header {
        model: Some(Model::Txn),
        ..Header::default()
    };
    let mut events = events(&all, &kinds, rng);
    if seed % 5 == 4 {
        for event in &mut events {
            event.time = event.time.map(|time| time / 5);
        }
    }
    Recording::from_events(header, events)
}

fn answered(
    all: &[Vec<Micro>],
    order: &[usize],
    place: usize,
    habits: &Habits,
    rng: &mut ChaCha8Rng,
) -> Vec<Micro> {
    let mut micros = all[order[place]].clone();
    let snapshot = if rng.random_bool(habits.stale) {
        rng.random_range(0..=place)
    } else {
        place
    };
    for at in 0..micros.len() {
        let (own, [read, ..]) = micros.split_at_mut(at) else {
            break;
        };
        let is_about = |micro: &&Micro| match (micro.verb, &read.key) {
            (Verb::Insert, Value::List(predicate)) => predicate[1] == micro.value,
            (verb, key) => !verb.reads() && micro.key == *key,
        };
        let own: Vec<&Micro> = own.iter().filter(is_about).collect();
        let shifts = rng.random_bool(habits.shifting);
        let horizon = if !own.is_empty() && read.verb == Verb::Read {
            place
        } else if shifts {
            rng.random_range(0..=place + usize::from(place + 1 < order.len()) * 2)
        } else {
            snapshot
        };
        let others = order[..horizon]
            .iter()
            .filter(|&&other| other != order[place]);
        let mut seen: Vec<&Micro> = others
            .flat_map(|&other| &all[other])
            .filter(is_about)
            .chain(own)
            .collect();
        if rng.random_bool(habits.mangled) {
            let any: Vec<&Micro> = all.iter().flatten().filter(is_about).collect();
            match rng.random_range(0..4) {
                0 => seen.shuffle(rng),
                1 => seen.retain(|_| rng.random_bool(0.7)),
                2 if read.verb == Verb::Select => seen = any,
                2 => seen.extend(any.choose(rng)),
                _ => seen.truncate(seen.len().saturating_sub(1)),
            }
        }
        read.value = match seen.last() {
            _ if !read.verb.reads() => continue,
            None => Value::Null,
            Some(last) if last.verb == Verb::Write && rng.random_bool(habits.mangled / 9.0) => {
                99.into()
            }
            Some(last) if last.verb == Verb::Write => last.value.clone(),
            Some(last) if last.verb == Verb::Append => {
                Value::list(seen.iter().map(|write| write.value.clone()))
            }
            Some(_) => Value::list(
                seen.iter()
                    .map(|write| Value::list([write.key.clone(), write.value.clone()])),
            ),
        };
    }
    micros
}

/// Calls in their order, by a few processes. Some events share a time.
pub(super) fn events(all: &[Vec<Micro>], kinds: &[Kind], rng: &mut ChaCha8Rng) -> Vec<Event> {
    let mut open: Vec<Option<usize>> = vec![None; rng.random_range(2..=5)];
    let mut events = Vec::new();
    let mut uncalled = 0..all.len();
    let mut time = 0;
    while events.len() < 2 * all.len() {
        let process = rng.random_range(0..open.len());
        let (kind, value) = match open[process].take() {
            Some(transaction) => (kinds[transaction], Micro::encode(&all[transaction])),
            None => {
                let Some(transaction) = uncalled.next() else {
                    continue;
                };
                open[process] = Some(transaction);
                (Kind::Invoke, Micro::encode_call(&all[transaction]))
            }
        };
        time += u64::from(rng.random_bool(0.85));
        events.push(Event {
            index: events.len() as u64,
            time: Some(time),
            value: Some(value),
            ..Event::new(Process::Client(process as u64), kind, Function::Txn)
        });
    }
    events
}
