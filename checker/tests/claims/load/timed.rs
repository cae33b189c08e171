//! A register or a counter behind a network, on which a share of the calls times out.
//!
//! Half of the calls read, a quarter write, and a quarter compare and set. A call and its answer
//! each travel for about a millisecond. Half of the calls that time out take effect, twenty times
//! as late. On a counter, two calls in three add.
//!
//! The other loads advance a random client at each turn. This one needs a clock and an agenda of
//! its own, because latencies, timeouts and the lag of reads are durations.

use std::collections::BTreeMap;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_history::{Answer, Builder, Call, Function, History, OpId, RecordedHistory, Value};

/// Times are microseconds.
const TIME_OUT: u64 = 50_000;
const LONGEST_LAG: u64 = 10_000;
const LONGEST_PAUSE: u64 = 2_000;

/// The size and shape of such a history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedLoad {
    pub(crate) calls: usize,
    pub(crate) clients: u64,
    /// How many calls in a hundred time out.
    pub(crate) timeouts: u32,
    /// `None` if every value is written once.
    pub(crate) values: Option<i64>,
    /// Whether a read near the end returns an overwritten value that no other call writes. A call
    /// that has timed out could explain any other value.
    pub(crate) stale: bool,
    pub(crate) seed: u64,
}

/// What the clients call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimedStore {
    Register,
    /// A sequentially consistent register: reads lag, but no client goes back.
    LaggingRegister,
    /// A counter whose amounts range from `-values` to `values`.
    Counter,
}

/// A value that the store has had.
struct PastValue {
    since: u64,
    value: Value,
}

enum Happening {
    Call {
        process: u64,
    },
    Effect {
        call: Call,
        caller: Option<Caller>,
    },
    End {
        caller: Caller,
        answer: Option<Answer>,
    },
}

#[derive(Clone, Copy)]
struct Caller {
    process: u64,
    op: OpId,
    /// The size of the amount, if the call adds.
    size: i64,
}

struct Network {
    load: TimedLoad,
    store: TimedStore,
    past: Vec<PastValue>,
    /// The time of the latest state that each process has seen.
    seen: BTreeMap<u64, u64>,
    count: i64,
    /// The sum of the sizes of all adds that are open or have timed out.
    uncertain: i64,
    rng: ChaCha8Rng,
    history: Builder<Call, Answer>,
    agenda: BTreeMap<u64, Happening>,
    now: u64,
    calls: usize,
    register: Value,
    last_unique: i64,
}

impl TimedLoad {
    /// The history: the same one every time. It is linearizable exactly if it has no stale read.
    pub(crate) fn history(self) -> RecordedHistory {
        self.history_on(TimedStore::Register)
    }

    /// The history of a store. It keeps the store's promise exactly if it has no stale read.
    pub(crate) fn history_on(self, store: TimedStore) -> RecordedHistory {
        let mut network = Network {
            store,
            past: vec![PastValue {
                since: 0,
                value: Value::Null,
            }],
            seen: BTreeMap::new(),
            count: 0,
            uncertain: 0,
            load: self,
            rng: ChaCha8Rng::seed_from_u64(self.seed),
            history: History::builder(),
            agenda: BTreeMap::new(),
            now: 0,
            calls: 0,
            register: Value::Null,
            last_unique: 0,
        };
        for process in 1..=self.clients {
            network.pause(process);
        }
        while let Some((now, happening)) = network.agenda.pop_first() {
            network.now = now;
            network.handle(happening);
        }
        network.history.finish()
    }
}

impl Network {
    fn handle(&mut self, happening: Happening) {
        match happening {
            Happening::Call { .. } if self.calls == self.load.calls => {}
            Happening::Call { process } => self.invoke(process),
            Happening::Effect { call, caller } => {
                let answer = Some(self.serve(call, caller));
                if let Some(caller) = caller {
                    let latency = self.latency();
                    self.plan(latency, Happening::End { caller, answer });
                }
            }
            Happening::End { caller, answer } => {
                if let Some(answer) = answer {
                    self.history.complete(caller.op, answer);
                    self.uncertain -= caller.size;
                    self.pause(caller.process);
                } else {
                    self.history.unknown(caller.op);
                    self.pause(caller.process + self.load.clients);
                }
            }
        }
    }

    fn invoke(&mut self, process: u64) {
        self.calls += 1;
        if self.load.stale && self.calls == self.load.calls * 99 / 100 {
            match self.store {
                TimedStore::Counter => self.read_leap(),
                TimedStore::Register | TimedStore::LaggingRegister => self.read_stale(),
            }
        }
        let call = self.draw_call();
        let op = self.history.invoke(process, call.clone());
        let caller = Caller {
            process,
            op,
            size: amount(&call).abs(),
        };
        self.uncertain += caller.size;
        let latency = self.latency();
        if self.rng.random_ratio(self.load.timeouts, 100) {
            self.plan(
                TIME_OUT,
                Happening::End {
                    caller,
                    answer: None,
                },
            );
            if self.rng.random_bool(0.5) {
                self.plan(20 * latency, Happening::Effect { call, caller: None });
            }
        } else {
            let caller = Some(caller);
            self.plan(latency, Happening::Effect { call, caller });
        }
    }

    /// One more client writes two values, and reads the first.
    fn read_stale(&mut self) {
        let stale = Value::Int(-1);
        for value in [stale.clone(), self.draw_value()] {
            let write = call(Function::Write, Some(value));
            let op = self.history.invoke(0, write.clone());
            let answer = self.apply(write);
            self.history.complete(op, answer);
        }
        let op = self.history.invoke(0, call(Function::Read, None));
        self.history.complete(op, found(stale));
    }

    /// One more client reads two counts, just too far apart for the uncertain adds to explain.
    fn read_leap(&mut self) {
        for count in [self.count, self.count - self.uncertain - 1] {
            let op = self.history.invoke(0, call(Function::Read, None));
            self.history.complete(op, found(Value::Int(count)));
        }
    }

    fn serve(&mut self, call: Call, caller: Option<Caller>) -> Answer {
        let is_read = call.f == Function::Read;
        if self.store == TimedStore::Counter {
            self.count += amount(&call);
            return if is_read {
                found(Value::Int(self.count))
            } else {
                Answer::default()
            };
        }

        if self.store == TimedStore::LaggingRegister
            && let Some(caller) = caller
        {
            let seen = self.seen.entry(caller.process).or_default();
            if is_read {
                let lag = self.rng.random_range(0..LONGEST_LAG);
                *seen = self.now.saturating_sub(lag).max(*seen);
                let known = self.past.partition_point(|past| past.since <= *seen);
                return found(self.past[known - 1].value.clone());
            }
            *seen = self.now;
        }
        self.apply(call)
    }

    fn apply(&mut self, call: Call) -> Answer {
        let mut answer = Answer::default();
        match call.value {
            None => answer.value = Some(self.register.clone()),
            Some(Value::List(pair)) => {
                answer.swapped = Some(pair[0] == self.register);
                if pair[0] == self.register {
                    self.register = pair[1].clone();
                }
            }
            Some(value) => self.register = value,
        }
        self.past.push(PastValue {
            since: self.now,
            value: self.register.clone(),
        });
        answer
    }

    fn draw_call(&mut self) -> Call {
        if self.store == TimedStore::Counter {
            if self.rng.random_ratio(1, 3) {
                return call(Function::Read, None);
            }
            let most = self.load.values.unwrap_or(1_000_000);
            return call(
                Function::Add,
                Some(Value::Int(self.rng.random_range(-most..=most))),
            );
        }

        match self.rng.random_range(0..4) {
            0 => call(Function::Write, Some(self.draw_value())),
            1 => {
                let old = match self.load.values {
                    Some(_) => self.draw_value(),
                    None => self.register.clone(),
                };
                call(Function::Cas, Some(Value::list([old, self.draw_value()])))
            }
            _ => call(Function::Read, None),
        }
    }

    fn draw_value(&mut self) -> Value {
        self.last_unique += 1;
        Value::Int(match self.load.values {
            Some(values) => self.rng.random_range(0..values),
            None => self.last_unique,
        })
    }

    /// A product of random factors has the long tail of real latencies.
    fn latency(&mut self) -> u64 {
        (0..4).fold(1_000, |latency, _| {
            latency * self.rng.random_range(55..155) / 100
        })
    }

    fn pause(&mut self, process: u64) {
        let pause = self.rng.random_range(0..LONGEST_PAUSE);
        self.plan(pause, Happening::Call { process });
    }

    fn plan(&mut self, delay: u64, happening: Happening) {
        let mut time = self.now + delay;
        while self.agenda.contains_key(&time) {
            time += 1;
        }
        self.agenda.insert(time, happening);
    }
}

fn amount(call: &Call) -> i64 {
    match (&call.f, &call.value) {
        (Function::Add, Some(Value::Int(amount))) => *amount,
        _ => 0,
    }
}

pub(crate) fn found(value: Value) -> Answer {
    Answer {
        value: Some(value),
        ..Answer::default()
    }
}

pub(crate) fn call(f: Function, value: Option<Value>) -> Call {
    Call {
        f,
        key: None,
        value,
    }
}
