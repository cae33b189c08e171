//! Draws the operations of `stream`: sends, and consumers that poll from where they stopped.
//!
//! Every poll names its offset, so a client keeps no state and a time-out moves no consumer.

use std::collections::BTreeMap;

use testimony_core::{Answer, Call, Ending, Function, Value};

use crate::chance::Chance;
use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::{Generator, count_past, keyed, note_key};
use crate::workload::params::WorkloadParams;

#[derive(Clone, Debug)]
pub(in crate::workload) struct Streams {
    params: WorkloadParams,
    chance: Chance,
    live: Vec<LiveStream>,
    /// Every stream that was sent to.
    touched: Vec<Value>,
    /// Whether subscribers poll the first of the live streams, which is then never retired.
    has_subscribers: bool,
    streams_made: u32,
    messages_made: i64,
}

#[derive(Clone, Debug)]
struct LiveStream {
    key: Value,
    sends: u32,
    /// The offset behind the last one that each process has polled.
    cursors: BTreeMap<ProcessId, i64>,
}

/// The offset behind the last message in the answer to a poll.
fn end(answer: &Answer) -> Option<i64> {
    let Some(Value::List(pairs)) = &answer.result else {
        return None;
    };
    let offset = |pair: &Value| match pair {
        Value::List(parts) if let Some(Value::Int(offset)) = parts.first() => offset.checked_add(1),
        _ => None,
    };
    pairs.iter().filter_map(offset).max().filter(|end| *end > 0)
}

impl Streams {
    pub(in crate::workload) fn new(seed: u64, params: &WorkloadParams) -> Self {
        let mut streams = Streams {
            params: params.clone(),
            chance: Chance::new(seed, "streams"),
            live: Vec::new(),
            touched: Vec::new(),
            has_subscribers: false,
            streams_made: 0,
            messages_made: 0,
        };
        streams.live = (0..params.keys).map(|_| streams.fresh()).collect();
        streams
    }

    fn fresh(&mut self) -> LiveStream {
        self.streams_made += 1;
        LiveStream {
            key: Value::str(&format!("k{}", self.streams_made)),
            sends: 0,
            cursors: BTreeMap::new(),
        }
    }

    /// The call of `f` on the live stream in this slot, or the nearest one that makes sense there.
    fn call(&mut self, f: Function, slot: usize, process: ProcessId) -> Call {
        let stream = &mut self.live[slot];
        let cursor = stream.cursors.get(&process).copied();
        let (f, value) = match (f, cursor) {
            // The first call on a stream is a send, since many servers refuse to poll a stream that
            // does not exist.
            (f, _) if f == Function::Send || stream.sends == 0 => {
                if stream.sends == 0 {
                    note_key(&mut self.touched, &stream.key);
                }
                stream.sends += 1;
                self.messages_made += 1;
                (Function::Send, Some(self.messages_made))
            }
            (Function::CommitOffset, Some(next)) => (Function::CommitOffset, Some(next - 1)),
            (Function::CommittedOffset, _) => (Function::CommittedOffset, None),
            _ => (Function::Poll, Some(cursor.unwrap_or(0))),
        };
        keyed(f, &stream.key, value.map(Value::Int))
    }
}

impl Generator for Streams {
    fn next(&mut self, process: ProcessId, _now: Nanos) -> Call {
        let f = Function::from_name(self.params.draw(&mut self.chance));
        let slot = self.chance.index(self.live.len());
        let is_subscribed = self.has_subscribers && slot == 0;
        if self.live[slot].sends >= self.params.operations_per_key && !is_subscribed {
            self.live[slot] = self.fresh();
        }
        self.call(f, slot, process)
    }

    fn next_of_subscriber(&mut self, process: ProcessId, _now: Nanos) -> Call {
        self.has_subscribers = true;
        self.call(Function::Poll, 0, process)
    }

    /// Accepts a listed call: keeps later messages unique, and adds the stream of a send to the
    /// final reads.
    fn adopt(&mut self, _process: ProcessId, call: &Call) -> bool {
        count_past(&mut self.messages_made, call);
        if let (Function::Send, Some(key)) = (&call.f, &call.key) {
            note_key(&mut self.touched, key);
        }
        true
    }

    fn observe(&mut self, process: ProcessId, call: &Call, ending: &Ending) {
        let mut live = self.live.iter_mut();
        if let (Function::Poll, Ending::Ok(answer)) = (&call.f, ending)
            && let Some(stream) = live.find(|stream| Some(&stream.key) == call.key.as_ref())
        {
            stream
                .cursors
                .extend(end(answer).map(|next| (process, next)));
        }
    }

    fn final_keys(&self) -> &[Value] {
        &self.touched
    }

    fn final_read(&self, key: &Value, offset: u64) -> Call {
        keyed(Function::Poll, key, Some(offset.into()))
    }

    /// A server that ignores the offset must not keep the final read going for ever.
    fn reads_on(&self, offset: u64, answer: &Answer) -> Option<u64> {
        Some(end(answer)?.cast_unsigned()).filter(|next| *next > offset)
    }
}
