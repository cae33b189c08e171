//! A register with compare-and-set behind a network, on which a share of the calls times out.
//!
//! Half of the calls read, a quarter write, and a quarter compare and set. A call and its answer
//! each travel for about a millisecond. Half of the calls that time out take effect, twenty times
//! as late.

use std::collections::BTreeMap;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_history::{Answer, Builder, Call, Function, History, OpId, RecordedHistory, Value};

/// Times are microseconds.
const TIME_OUT: u64 = 50_000;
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
}

struct Network {
    load: TimedLoad,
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
        let mut network = Network {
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
                let answer = Some(self.apply(call));
                if let Some(caller) = caller {
                    let latency = self.latency();
                    self.plan(latency, Happening::End { caller, answer });
                }
            }
            Happening::End { caller, answer } => {
                if let Some(answer) = answer {
                    self.history.complete(caller.op, answer);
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
            self.read_stale();
        }
        let call = self.draw_call();
        let op = self.history.invoke(process, call.clone());
        let caller = Caller { process, op };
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
        let answer = Answer {
            value: Some(stale),
            ..Answer::default()
        };
        self.history.complete(op, answer);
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
        answer
    }

    fn draw_call(&mut self) -> Call {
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

fn call(f: Function, value: Option<Value>) -> Call {
    Call {
        f,
        key: None,
        value,
    }
}
