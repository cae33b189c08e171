//! Queues that are drained, against brute force that knows no dequeues but those of the recording:
//! a drain takes elements one by one while it is open.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use prerequisites::history_seeds;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_checker::{Budget, StreamLimits, StreamVerdict, Verdict, check_recorded};
use testimony_history::{Answer, Call, Event, Header, Kind, Model, Process, Recording, Value};

use crate::followed::followed;

fn all() -> Range<u64> {
    history_seeds(100, 1)
}

/// The progress of an open operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Doing {
    Enqueue { value: i64, done: bool },
    Dequeue { took: Option<Option<i64>> },
    Drain { took: Vec<i64> },
}

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    queue: VecDeque<i64>,
    /// The open operations by process. One of unknown outcome stays open under a number of its own.
    open: BTreeMap<u64, Doing>,
}

/// A queue that is called at random. What it answers is right.
struct Simulated<'a, R> {
    rng: &'a mut R,
    state: State,
    events: Vec<Event>,
    next: i64,
}

impl<R: Rng> Simulated<'_, R> {
    fn event(&mut self, process: u64, kind: Kind, f: &str, value: Option<Value>) {
        self.events.push(Event {
            index: self.events.len() as u64,
            value,
            ..Event::new(Process::Client(process), kind, f.into())
        });
    }

    fn step(&mut self) {
        let process = self.rng.random_range(0..4);
        match self.state.open.remove(&process) {
            None => self.call(process),
            Some(doing) => {
                let doing = self.act(doing);
                if self.rng.random_bool(0.5) {
                    self.end(process, &doing);
                } else {
                    self.state.open.insert(process, doing);
                }
            }
        }
    }

    fn call(&mut self, process: u64) {
        let doing = match self.rng.random_range(0..7) {
            0..4 => {
                self.next += 1;
                let repeated = self.rng.random_bool(0.2);
                let value = if repeated { 1 } else { self.next };
                Doing::Enqueue { value, done: false }
            }
            4 => Doing::Dequeue { took: None },
            _ => Doing::Drain { took: Vec::new() },
        };
        let value = match doing {
            Doing::Enqueue { value, .. } => Some(Value::Int(value)),
            _ => None,
        };
        self.event(process, Kind::Invoke, word(&doing), value);
        self.state.open.insert(process, doing);
    }

    fn act(&mut self, mut doing: Doing) -> Doing {
        let queue = &mut self.state.queue;
        match &mut doing {
            Doing::Enqueue { value, done } => {
                if !std::mem::replace(done, true) {
                    queue.push_back(*value);
                }
            }
            Doing::Dequeue { took } => {
                took.get_or_insert_with(|| queue.pop_front());
            }
            Doing::Drain { took } => {
                let some = self.rng.random_range(0..=queue.len());
                took.extend(queue.drain(..some));
            }
        }
        doing
    }

    fn end(&mut self, process: u64, doing: &Doing) {
        if self.rng.random_bool(0.1) {
            return self.event(process, Kind::Info, word(doing), None);
        }
        self.event(process, Kind::Ok, word(doing), Some(answer(doing)));
    }
}

fn word(doing: &Doing) -> &'static str {
    match doing {
        Doing::Enqueue { .. } => "enqueue",
        Doing::Dequeue { .. } => "dequeue",
        Doing::Drain { .. } => "drain",
    }
}

fn answer(doing: &Doing) -> Value {
    match doing {
        Doing::Enqueue { value, .. } => Value::Int(*value),
        Doing::Dequeue { took } => took.flatten().map_or(Value::Null, Value::Int),
        Doing::Drain { took } => Value::list(took.iter().copied().map(Value::Int)),
    }
}

/// A history in which some answer may be wrong.
fn drawn(rng: &mut impl Rng) -> Vec<Event> {
    let steps = rng.random_range(4..26);
    let mut simulated = Simulated {
        rng,
        state: State::default(),
        events: Vec::new(),
        next: 1,
    };
    for _ in 0..steps {
        simulated.step();
    }
    let events = &mut simulated.events;
    let rng = simulated.rng;
    if rng.random_bool(0.6) {
        let event = rng.random_range(0..events.len());
        let event = &mut events[event];
        match (&*event.f.to_string(), &event.value) {
            ("drain", Some(Value::List(items))) => {
                let mut items = items.to_vec();
                match rng.random_range(0..3) {
                    0 => items.reverse(),
                    1 => drop(items.pop()),
                    _ => items.push(Value::Int(rng.random_range(1..5))),
                }
                event.value = Some(Value::list(items));
            }
            ("dequeue", Some(_)) => event.value = Some(Value::Int(rng.random_range(1..5))),
            _ => {}
        }
    }
    std::mem::take(events)
}

/// The events as lines, for the message of a failed test.
fn lines(events: &[Event]) -> String {
    let line = |event: &Event| {
        let kind = event.kind.name();
        let value = event.value.clone().unwrap_or_default();
        format!("\n{} {kind} {} {value}", event.process, event.f)
    };
    events.iter().map(line).collect()
}

/// Whether some order explains the events, by trying all.
fn is_legal(events: &[Event]) -> bool {
    let mut states = BTreeSet::from([State::default()]);
    for (lost, event) in (100..).zip(events) {
        let Process::Client(process) = event.process else {
            panic!("everybody is a client");
        };
        states = match event.kind {
            Kind::Invoke => {
                let doing = match &*event.f.to_string() {
                    "enqueue" => match event.value {
                        Some(Value::Int(value)) => Doing::Enqueue { value, done: false },
                        _ => panic!("numbers are enqueued"),
                    },
                    "dequeue" => Doing::Dequeue { took: None },
                    _ => Doing::Drain { took: Vec::new() },
                };
                let called = |State { queue, mut open }| {
                    open.insert(process, doing.clone());
                    State { queue, open }
                };
                states.into_iter().map(called).collect()
            }
            Kind::Info => {
                let lose = |State { queue, mut open }| {
                    let doing = open.remove(&process).expect("it was called");
                    open.insert(lost, doing);
                    State { queue, open }
                };
                states.into_iter().map(lose).collect()
            }
            Kind::Ok | Kind::Fail => {
                let fits = |State { queue, mut open }| {
                    let doing = open.remove(&process).expect("it was called");
                    let is_done = match &doing {
                        Doing::Enqueue { done, .. } => *done,
                        Doing::Dequeue { took } => took.is_some(),
                        Doing::Drain { .. } => true,
                    };
                    let fits = is_done && Some(answer(&doing)) == event.value;
                    fits.then_some(State { queue, open })
                };
                reachable(states).into_iter().filter_map(fits).collect()
            }
        };
    }
    !states.is_empty()
}

/// All states that the open operations can lead to.
fn reachable(states: BTreeSet<State>) -> BTreeSet<State> {
    let mut open: Vec<State> = states.iter().cloned().collect();
    let mut reached = states;
    while let Some(State {
        queue,
        open: doings,
    }) = open.pop()
    {
        for (process, doing) in &doings {
            let mut queue = queue.clone();
            let mut doing = doing.clone();
            match &mut doing {
                Doing::Enqueue { value, done } if !*done => {
                    queue.push_back(*value);
                    *done = true;
                }
                Doing::Dequeue { took } if took.is_none() => *took = Some(queue.pop_front()),
                Doing::Drain { took } if !queue.is_empty() => took.extend(queue.pop_front()),
                _ => continue,
            }
            let mut doings = doings.clone();
            doings.insert(*process, doing);
            let next = State {
                queue,
                open: doings,
            };
            if reached.insert(next.clone()) {
                open.push(next);
            }
        }
    }
    reached
}

/// The verdict on a recording of the events.
fn judged(events: &[Event]) -> Verdict<Call, Answer> {
    let recording = Recording::from_events(Header::default(), events.to_vec());
    let (history, _) = recording.history(Model::Queue).expect("it is a history");
    check_recorded(Model::Queue, None, &history, &Budget::for_tests()).verdict
}

#[test]
fn a_drained_queue_is_judged_as_by_brute_force() {
    let mut legal = 0;
    let mut illegal = 0;
    for seed in all() {
        let events = drawn(&mut ChaCha8Rng::seed_from_u64(seed));
        let expected = is_legal(&events);
        *(if expected { &mut legal } else { &mut illegal }) += 1;
        match judged(&events) {
            Verdict::Linearizable(_) => assert!(expected, "seed {seed}:{}", lines(&events)),
            Verdict::Illegal(_) => assert!(!expected, "seed {seed}:{}", lines(&events)),
            Verdict::Undecided(why) => panic!("seed {seed}: {why:?}"),
        }
        match followed(Model::Queue, &events, StreamLimits::DEFAULT) {
            StreamVerdict::Linearizable => assert!(expected, "seed {seed}:{}", lines(&events)),
            StreamVerdict::Illegal(_) => assert!(!expected, "seed {seed}:{}", lines(&events)),
            StreamVerdict::Undecided(why) => panic!("seed {seed}: {why:?}"),
        }
    }
    assert!(legal > 0 && illegal > 0, "{legal} legal, {illegal} illegal");
}

#[test]
fn a_drain_that_is_open_for_too_long_is_never_called_right_or_wrong_for_that() {
    let limits = StreamLimits {
        window: 4,
        ..StreamLimits::DEFAULT
    };
    let mut decided = 0;
    for seed in all() {
        let events = drawn(&mut ChaCha8Rng::seed_from_u64(seed));
        let expected = is_legal(&events);
        match followed(Model::Queue, &events, limits) {
            StreamVerdict::Linearizable => assert!(expected, "seed {seed}:{}", lines(&events)),
            StreamVerdict::Illegal(_) => assert!(!expected, "seed {seed}:{}", lines(&events)),
            StreamVerdict::Undecided(_) => continue,
        }
        decided += 1;
    }
    assert!(decided > 0);
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::followed;

    /// The end of most tests of queues: all clients drain at once, and elements leave in turn.
    fn drained_by_all(clients: u64, elements: i64, rng: &mut impl Rng) -> Vec<Event> {
        let mut simulated = Simulated {
            rng,
            state: State::default(),
            events: Vec::new(),
            next: 0,
        };
        while simulated.next < elements {
            let process = simulated.rng.random_range(0..clients);
            let doing = simulated.state.open.remove(&process);
            if let Some(doing) = doing {
                let doing = simulated.act(doing);
                if simulated.rng.random_bool(0.3) {
                    simulated.event(process, Kind::Ok, "enqueue", None);
                } else {
                    simulated.state.open.insert(process, doing);
                }
            } else {
                simulated.next += 1;
                let value = simulated.next;
                simulated.event(process, Kind::Invoke, "enqueue", Some(Value::Int(value)));
                let doing = Doing::Enqueue { value, done: false };
                simulated.state.open.insert(process, doing);
            }
        }
        for (process, doing) in std::mem::take(&mut simulated.state.open) {
            simulated.act(doing);
            simulated.event(process, Kind::Ok, "enqueue", None);
        }
        for process in 0..clients {
            simulated.event(process, Kind::Invoke, "drain", None);
        }
        let mut took = vec![Vec::new(); usize::try_from(clients).expect("they are few")];
        for value in std::mem::take(&mut simulated.state.queue) {
            let client = simulated.rng.random_range(0..took.len());
            took[client].push(Value::Int(value));
        }
        for (process, took) in (0..).zip(took) {
            simulated.event(process, Kind::Ok, "drain", Some(Value::list(took)));
        }
        simulated.events
    }

    #[test]
    fn thousands_of_elements_that_several_clients_drain_at_once_are_decided() {
        let mut events = drained_by_all(5, 3_000, &mut ChaCha8Rng::seed_from_u64(0));
        assert!(matches!(judged(&events), Verdict::Linearizable(_)));
        let followed_to_the_end = followed(Model::Queue, &events, StreamLimits::DEFAULT);
        assert_eq!(followed_to_the_end, StreamVerdict::Linearizable);

        let last = events.last_mut().expect("a drain");
        if let Some(Value::List(items)) = &last.value {
            let mut items = items.to_vec();
            let end = items.len() - 1;
            items.swap(0, end);
            last.value = Some(Value::list(items));
        }
        let Verdict::Illegal(found) = judged(&events) else {
            panic!("the last element came first");
        };
        assert!(found.operations.operations().len() <= 4, "{found:#?}");
        let followed = followed::followed(Model::Queue, &events, StreamLimits::DEFAULT);
        assert!(
            matches!(followed, StreamVerdict::Illegal(_)),
            "{followed:?}"
        );
    }
}
