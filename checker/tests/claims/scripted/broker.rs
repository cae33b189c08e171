//! A correct broker with one consumer group, whose calls may fail, time out and take effect late.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_history::{
    Call, Event, Function as F, Header, Kind, Model, Process, RecordedHistory, Recording, Value,
};

const KEYS: [&str; 2] = ["a", "b"];
const CLIENTS: usize = 3;

#[derive(Default)]
struct Broker {
    logs: [Vec<Value>; 2],
    committed: [usize; 2],
    /// A consumer without a place begins at the committed offset.
    places: [[Option<usize>; 2]; CLIENTS],
    is_subscribed: [bool; CLIENTS],
}

impl Broker {
    fn poll(&mut self, client: usize, stream: usize, from: Option<usize>, most: usize) -> Value {
        let place = if self.is_subscribed[client] {
            None
        } else {
            self.places[client][stream]
        };
        let start = from.or(place).unwrap_or(self.committed[stream]);
        let messages = (0_u64..).zip(&self.logs[stream]).skip(start).take(most);
        let pairs = Vec::from_iter(
            messages.map(|(offset, message)| Value::list([offset.into(), message.clone()])),
        );
        self.places[client][stream] = Some(start + pairs.len());
        if from.is_none() && !pairs.is_empty() {
            self.committed[stream] = start + pairs.len();
        }
        Value::list(pairs)
    }

    fn apply(&mut self, client: usize, call: &Call, random: &mut ChaCha8Rng) -> Option<Value> {
        let stream = KEYS
            .iter()
            .position(|key| call.key == Some(Value::str(key)));
        let offset = call.value.as_ref().and_then(Value::to_u64);
        let offset = offset.and_then(|offset| usize::try_from(offset).ok());
        let most = random.random_range(0..3);
        match (&call.f, stream, &call.value) {
            (F::Send, Some(stream), Some(message)) => {
                let offset = Value::from(self.logs[stream].len() as u64);
                self.logs[stream].push(message.clone());
                return random.random_bool(0.7).then_some(offset);
            }
            (F::Poll, Some(stream), _) => return Some(self.poll(client, stream, offset, most)),
            (F::Poll, ..) => {
                let both = [0, 1]
                    .map(|stream| (KEYS[stream].into(), self.poll(client, stream, None, most)));
                return Some(Value::Map(both.into()));
            }
            (F::CommitOffset, Some(stream), _) => self.committed[stream] = offset? + 1,
            (F::Subscribe, ..) => self.is_subscribed[client] = true,
            (_, _, keys) => {
                self.places[client] = match keys {
                    None => [Some(0); 2],
                    Some(_) => [self.places[client][0], None],
                };
                self.is_subscribed[client] = false;
            }
        }
        None
    }
}

/// Few messages are in use, so many sends repeat an earlier one, as retries do.
fn call(random: &mut ChaCha8Rng) -> Call {
    let key = Some(Value::str(KEYS[usize::from(random.random_bool(0.3))]));
    let number = Some(Value::Int(random.random_range(0..5)));
    let (f, key, value) = match random.random_range(0..24) {
        0..9 => (F::Send, key, number),
        9..14 => (F::Poll, key, None),
        14..18 => (F::Poll, None, None),
        18 | 19 => (F::Poll, key, number),
        20 => (F::CommitOffset, key, number),
        21 => (F::Subscribe, None, None),
        22 => (F::Assign, None, None),
        _ => (F::Assign, None, Some(Value::list([Value::str(KEYS[0])]))),
    };
    Call { f, key, value }
}

/// Twenty calls, one after the other, by a clock that may be too coarse to show that.
pub(crate) fn history(seed: u64) -> RecordedHistory {
    let random = &mut ChaCha8Rng::seed_from_u64(seed);
    let mut broker = Broker::default();
    let mut events = Vec::new();
    let mut delayed = Vec::new();
    for _ in 0..20 {
        if let Some((client, call)) = delayed.pop_if(|_| random.random_bool(0.3)) {
            broker.apply(client, &call, random);
        }
        let client = random.random_range(0..CLIENTS);
        let call = call(random);
        let (ending, result) = match random.random_range(0..10) {
            0 => (Kind::Fail, None),
            1 | 2 => (Kind::Info, None),
            _ => (Kind::Ok, broker.apply(client, &call, random)),
        };
        if ending == Kind::Info {
            delayed.push((client, call.clone()));
        }
        for (kind, result) in [(Kind::Invoke, None), (ending, result)] {
            let mut event = Event::new(Process::Client(client as u64), kind, call.f.clone());
            event.key = call.key.clone();
            event.value = call.value.clone();
            event.result = result;
            event.index = events.len() as u64;
            event.time = Some(event.index / (1 + seed % 2 * 6));
            events.push(event);
        }
    }
    let paired = Recording::from_events(Header::default(), events).history(Model::Stream);
    let (history, _) = paired.expect("the events pair");
    history
}
