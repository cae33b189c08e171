//! Mixes of calls that the usual algorithms do not cover. Each row needs another algorithm.

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use testimony_history::{Answer, CompactHistory, Function, History, Model, Value};

use crate::load::timed::call;
use crate::measured::Item;
use crate::simulated::schedule::CallChooser;
use crate::simulated::{Fault, Schedule, simulate};

/// An object, and how its clients choose their calls.
#[derive(Clone, Copy)]
struct Mix {
    name: &'static str,
    model: Model,
    /// `None` for all calls of the model.
    choose_call: Option<CallChooser>,
    /// How many values those calls write; 0 if each is unique.
    values: i64,
}

impl Mix {
    const fn all_calls(name: &'static str, model: Model, values: i64) -> Self {
        Mix {
            name,
            model,
            choose_call: None,
            values,
        }
    }

    const fn chosen(name: &'static str, model: Model, choose_call: CallChooser) -> Self {
        Mix {
            name,
            model,
            choose_call: Some(choose_call),
            values: 0,
        }
    }
}

const SWAPS: Mix = Mix::all_calls("swaps", Model::CasRegister, 5);
const TEXTS: Mix = Mix::all_calls("texts", Model::Kv, 0);
const LOG: Mix = Mix::all_calls("log", Model::Log, 0);
const JOBS: Mix = Mix::all_calls("jobs", Model::Queue, 0);
const EQUAL_JOBS: Mix = Mix::all_calls("equal-jobs", Model::Queue, 3);
const LISTED_SET: Mix = Mix::all_calls("listed-set", Model::Set, 5);
const GROWING_SET: Mix = Mix::chosen("growing-set", Model::Set, |number, die| match die {
    0..80 => (Function::Add, Some(Value::Int(number))),
    _ => (Function::Read, None),
});
const REMOVES: Mix = Mix::chosen("removes", Model::Kv, |number, die| match die {
    0..35 => (Function::Write, Some(Value::Int(number))),
    35..50 => (Function::Remove, None),
    _ => (Function::Read, None),
});
const TICKS: Mix = Mix::chosen("ticks", Model::Counter, |_, die| match die {
    0..60 => (Function::Add, Some(Value::Int(1))),
    _ => (Function::Read, None),
});
const DEPOSITS: Mix = Mix::chosen("deposits", Model::Counter, |_, die| match die {
    0..60 => (Function::Add, Some(Value::Int(i64::from(1 + die % 5)))),
    _ => (Function::Read, None),
});

const OPERATIONS: usize = 2_000;

/// An old state may give the right answer. In these rows at least one gives a wrong one.
pub(crate) const ROWS: [MixRow; 11] = [
    MixRow::new(SWAPS, 50, 0, 50),
    MixRow::new(TEXTS, 10, 30, 0),
    MixRow::new(TEXTS, 18, 0, 5),
    MixRow::new(REMOVES, 100, 0, 0),
    MixRow::new(TICKS, 300, 0, 0),
    MixRow::new(DEPOSITS, 30, 30, 0),
    MixRow::new(LOG, 30, 20, 0),
    MixRow::new(JOBS, 30, 20, 10),
    MixRow::new(EQUAL_JOBS, 30, 20, 0),
    MixRow::new(GROWING_SET, 300, 20, 0),
    MixRow::new(LISTED_SET, 10, 20, 0),
];

/// One row of the table.
pub(crate) struct MixRow {
    mix: Mix,
    processes: u64,
    /// The chance in a thousand that a call times out, at each of its two steps.
    timeouts: u32,
    /// How many answers in a thousand come from an old state.
    stale: u32,
}

impl MixRow {
    const fn new(mix: Mix, processes: u64, timeouts: u32, stale: u32) -> Self {
        MixRow {
            mix,
            processes,
            timeouts,
            stale,
        }
    }

    /// Such as `mix/log/30p/10t/0s`: processes, time-outs and stale answers.
    pub(crate) fn name(&self) -> String {
        format!(
            "mix/{}/{}p/{}t/{}s",
            self.mix.name, self.processes, self.timeouts, self.stale
        )
    }

    pub(crate) fn item(&self) -> Item {
        let schedule = Schedule {
            processes: self.processes,
            operations: OPERATIONS,
            keys: u64::from(self.mix.model == Model::Kv),
            values: self.mix.values,
            choose_call: self.mix.choose_call,
            unknown: f64::from(self.timeouts) / 1000.0,
            fault: Some((Fault::Stale, f64::from(self.stale) / 1000.0)),
            told: 0.0,
            ..Schedule::of(self.mix.model)
        };
        let (history, _) = simulate(&schedule, &mut ChaCha8Rng::seed_from_u64(1));
        Item {
            history: CompactHistory::of(self.mix.model, &history),
            initial: None,
            promise: None,
            legal: self.stale == 0,
        }
    }
}

/// Forty writes time out. Then 500 compare-and-sets each miss the value that was just written. The
/// unknown writes can explain any forty of them.
pub(crate) fn outnumbered() -> Item {
    let mut history = History::builder();
    for process in 1..=40_u64 {
        let write = history.invoke(process, call(Function::Write, Some(process.into())));
        history.unknown(write);
    }

    for value in (1..=40).cycle().take(500).map(Value::Int) {
        let write = history.invoke(0, call(Function::Write, Some(value.clone())));
        history.complete(write, Answer::default());
        let cas = history.invoke(
            0,
            call(Function::Cas, Some(Value::list([value, Value::Int(0)]))),
        );
        history.complete(
            cas,
            Answer {
                swapped: Some(false),
                ..Answer::default()
            },
        );
    }

    Item {
        history: CompactHistory::of(Model::CasRegister, &history.finish()),
        initial: None,
        promise: None,
        legal: false,
    }
}
