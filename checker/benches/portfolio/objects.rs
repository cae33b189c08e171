//! Loads on other objects than registers: linearizable by construction, or with one more client
//! that gets an impossible answer near the end.

use std::collections::{BTreeSet, VecDeque};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_history::{Answer, Call, Function, History, Model, OpId, RecordedHistory, Value};

use crate::load::Load;

/// The elements that clients use; the impossible answer is about the next one.
const ELEMENTS: i64 = 16;
/// A text is overwritten once in this many operations, so that reads stay short.
const OVERWRITES: u32 = 20;

/// The state of whichever object is called.
#[derive(Default)]
struct Object {
    count: i64,
    holder: Option<u64>,
    queue: VecDeque<Value>,
    last_dequeued: Value,
    set: BTreeSet<Value>,
    text: String,
}

enum Client {
    Idle,
    Called(OpId, Call),
    Answered(OpId, Answer),
}

pub(crate) fn call(f: Function, value: Option<Value>) -> Call {
    Call {
        f,
        key: None,
        value,
    }
}

fn value(value: Value) -> Answer {
    Answer {
        value: Some(value),
        ..Answer::default()
    }
}

fn result(truth: bool) -> Answer {
    Answer {
        result: Some(Value::Bool(truth)),
        ..Answer::default()
    }
}

impl Object {
    fn choose(&self, model: Model, process: u64, number: usize, rng: &mut ChaCha8Rng) -> Call {
        let element = Some(Value::Int(rng.random_range(0..ELEMENTS)));
        let text = || Some(Value::str(&format!("{number} ")));
        match (model, rng.random_bool(0.5)) {
            (Model::Counter, true) => call(Function::Add, Some(Value::Int(1))),
            (Model::Mutex, _) if self.holder == Some(process) => call(Function::Release, None),
            (Model::Mutex, _) => call(Function::Acquire, None),
            (Model::Queue, true) => call(Function::Enqueue, Some((number as u64).into())),
            (Model::Queue, false) => call(Function::Dequeue, None),
            (Model::Set, true) if rng.random_bool(0.5) => call(Function::Add, element),
            (Model::Set, true) => call(Function::Remove, element),
            (Model::Set, false) => call(Function::Contains, element),
            (Model::Kv, _) if rng.random_ratio(1, OVERWRITES) => call(Function::Write, text()),
            (Model::Kv, true) => call(Function::Append, text()),
            _ => call(Function::Read, None),
        }
    }

    fn apply(&mut self, model: Model, process: u64, call: &Call) -> Answer {
        match (model, &call.f, call.value.clone().unwrap_or_default()) {
            (Model::Counter, Function::Read, _) => return value(Value::Int(self.count)),
            (Model::Counter, ..) => self.count += 1,
            (_, Function::Acquire, _) => {
                return result(*self.holder.get_or_insert(process) == process);
            }
            (_, Function::Release, _) => self.holder = None,
            (_, Function::Enqueue, element) => self.queue.push_back(element),
            (_, Function::Dequeue, _) => return value(self.queue.pop_front().unwrap_or_default()),
            (_, Function::Add, element) => _ = self.set.insert(element),
            (_, Function::Remove, element) => _ = self.set.remove(&element),
            (_, Function::Contains, element) => return result(self.set.contains(&element)),
            (_, Function::Write, Value::Str(text)) => self.text = text.to_string(),
            (_, Function::Append, Value::Str(text)) => self.text.push_str(&text),
            _ => return value(Value::str(&self.text)),
        }
        Answer::default()
    }

    /// Operations that no order explains, whatever the other clients do.
    fn impossible(&self, model: Model) -> [(Call, Answer); 2] {
        let read = |seen| (call(Function::Read, None), value(seen));
        let spare = |f| call(f, Some(Value::Int(ELEMENTS)));
        match model {
            Model::Counter => [self.count, self.count - 1].map(Value::Int).map(read),
            Model::Mutex => [(); 2].map(|()| (call(Function::Acquire, None), result(true))),
            Model::Queue => [(); 2].map(|()| {
                (
                    call(Function::Dequeue, None),
                    value(self.last_dequeued.clone()),
                )
            }),
            Model::Set => [
                (spare(Function::Add), Answer::default()),
                (spare(Function::Contains), result(false)),
            ],
            _ => [&self.text, ""].map(Value::str).map(read),
        }
    }
}

/// The history of a load's clients on an object of a model; for `kv` one text that starts empty.
pub(crate) fn history(model: Model, load: &Load) -> RecordedHistory {
    let rng = &mut ChaCha8Rng::seed_from_u64(load.seed);
    let mut object = Object::default();
    let mut clients: Vec<_> = (1..=load.processes as u64)
        .map(|process| (process, Client::Idle))
        .collect();
    let mut history = History::builder();
    let mut begun = 0;
    let mut ended = 0;
    let mut lost = 0;

    let key = (model == Model::Kv).then(|| Value::str("text"));
    let keyed = |call| Call {
        key: key.clone(),
        ..call
    };

    // Each turn advances a random client by one stage: it calls, its call takes effect, or it gets
    // the answer.
    while ended < load.operations {
        let (process, client) = &mut clients[rng.random_range(0..load.processes)];
        match std::mem::replace(client, Client::Idle) {
            Client::Idle if begun == load.operations => {}
            Client::Idle => {
                begun += 1;
                if load.stale && begun == load.operations * 99 / 100 {
                    for (call, answer) in object.impossible(model) {
                        let op = history.invoke(0, keyed(call));
                        history.complete(op, answer);
                    }
                }

                let call = keyed(object.choose(model, *process, begun, rng));
                *client = Client::Called(history.invoke(*process, call.clone()), call);
            }
            Client::Called(op, call) => {
                let answer = object.apply(model, *process, &call);
                if call.f == Function::Dequeue && answer.value != Some(Value::Null) {
                    object.last_dequeued = answer.value.clone().unwrap_or_default();
                }
                *client = Client::Answered(op, answer);
            }
            Client::Answered(op, answer) => {
                ended += 1;

                // The timeouts are spread evenly over the history. After one, the client goes on as
                // a new process.
                let is_due = ended * (load.unknown + 1) > (lost + 1) * load.operations;
                if is_due && answer == Answer::default() {
                    history.unknown(op);
                    lost += 1;
                    *process += load.processes as u64;
                } else {
                    history.complete(op, answer);
                }
            }
        }
    }

    history.finish()
}
