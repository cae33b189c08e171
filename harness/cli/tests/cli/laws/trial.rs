//! The rows of the tables of models, promises and levels, and histories that are tried on one.

use std::path::Path;

use serde_json::{Value, json};
use testimony_engine::Chance;
use testimony_history::{Level, Model, Precedence, Promise, Rule};

use super::clients::{Load, STEP, record};
use super::history::{Call, Operation, Outcome, clock, lines};
use super::system::{Names, System};
use crate::program::{Answer, file, testimony};

pub(super) const NAMES: Names = Names {
    keys: ["x", "y", "z"],
    first_value: 100,
    processes: [0, 1, 2],
};
/// The first process that is none of the clients.
pub(super) const STRANGER: u64 = 500;

const REGISTER: &str = "from testimony_client import serve_model
serve_model(lambda held, f, value: [(held, held) if f == 'read' else (None, value)], initial=None)";

/// A model, and a property that it can be judged by.
#[derive(Clone, Copy)]
pub(super) struct Row {
    pub(super) model: Model,
    pub(super) promise: Option<Promise>,
    pub(super) level: Option<Level>,
}

impl Row {
    pub(super) fn all() -> Vec<Row> {
        let mut rows = Vec::new();
        for &model in Model::all() {
            for promise in Promise::all_for(model) {
                let promise = promise.if_weaker();
                if promise.is_none() || !model.needs_program() {
                    rows.push(Row {
                        model,
                        promise,
                        level: None,
                    });
                }
            }
            if model == Model::Txn {
                rows.extend(Level::all().iter().map(|&level| Row {
                    model,
                    promise: None,
                    level: Some(level),
                }));
            }
        }
        rows
    }

    /// Whether the row is tried in the unoptimised tests too. Those rows are the linearizability of
    /// each bundled model, one promise and one level.
    pub(super) fn is_in_default_run(self) -> bool {
        match (self.promise, self.level) {
            (Some(promise), _) => self.model == Model::Kv && promise == Promise::Sequential,
            (None, Some(level)) => level == Level::StrictSerializable,
            (None, None) => !self.model.needs_program(),
        }
    }

    /// Whether the row forbids an answer to show an update that was invoked after it.
    pub(super) fn knows_real_time(self) -> bool {
        use Promise::{Causal, MonotonicWrites, Sequential, WritesFollowReads};
        let timeless = [Sequential, Causal, MonotonicWrites, WritesFollowReads];
        let is_timed = |level: Level| {
            level.precedence().implies(Precedence::PerKey)
                && level.rule().implies(Rule::ReadCommitted)
        };
        self.level.is_none_or(is_timed)
            && self
                .promise
                .is_none_or(|promise| !timeless.contains(&promise))
    }

    pub(super) fn header(self) -> String {
        let mut header = json!({ "testimony": 1, "model": self.model.name() });
        if let Some(promise) = self.promise {
            header["promise"] = promise.to_string().into();
        }
        if let Some(level) = self.level {
            header["level"] = level.name().into();
        }
        format!("{header}\n")
    }
}

/// What `check` said.
#[derive(Debug)]
pub(super) struct Judged {
    pub(super) code: i32,
    pub(super) json: Value,
}

/// One row with one seed.
pub(super) struct Trial<'a> {
    pub(super) row: Row,
    pub(super) seed: u64,
    pub(super) at: &'a Path,
}

impl Trial<'_> {
    pub(super) fn chance(&self, name: &str) -> Chance {
        Chance::new(self.seed, name)
    }

    /// A history of the row's correct system. The names do not change what is drawn.
    pub(super) fn record(&self, load: Load, names: Names) -> (System, Vec<Operation>) {
        let mut system = System::new(self.row.model, self.row.promise, names);
        let operations = record(&mut system, load, &mut self.chance("clients"));
        (system, operations)
    }

    /// The history once for each function, with one answer of that function made impossible.
    pub(super) fn spoil(&self, system: &System, right: &[Operation]) -> Vec<Vec<Operation>> {
        match self.row.model {
            Model::Mutex => return vec![granted_too_often(system, right)],
            Model::UniqueIds => return vec![given_twice(right)],
            _ => {}
        }
        let mut numbers = Vec::from_iter(0..right.len());
        self.chance("spoilt").shuffle(&mut numbers);
        let spoilt = system.functions().iter().filter_map(|f| {
            let mut wrong = right.to_vec();
            let is_spoilt = numbers.iter().any(|&number| {
                let Operation { call, outcome, .. } = &mut wrong[number];
                match outcome {
                    Outcome::Completed(answer) if call.f == *f => system.spoil(call, answer),
                    _ => false,
                }
            });
            is_spoilt.then_some(wrong)
        });
        spoilt.collect()
    }

    pub(super) fn judge(&self, operations: &[Operation]) -> Judged {
        self.judge_with(operations, &clock(1), &[])
    }

    pub(super) fn judge_with(
        &self,
        operations: &[Operation],
        time: &dyn Fn(i64) -> i64,
        options: &[&str],
    ) -> Judged {
        let text = self.row.header() + &lines(operations, time);
        file(self.at, "history.jsonl", text);
        self.check("history.jsonl", options)
    }

    /// What `check` answers to these files and options.
    pub(super) fn answer(&self, words: &[&str]) -> Answer {
        let mut words = [&["check"], words].concat();
        if self.row.model.needs_program() {
            file(self.at, "register.py", REGISTER);
            words.extend(["--model-program", "python3 register.py"]);
        }
        testimony(self.at, &words).complains(&[])
    }

    pub(super) fn check(&self, name: &str, options: &[&str]) -> Judged {
        let answer = self.answer(&[&[name, "--json"], options].concat());
        Judged {
            code: answer.code,
            json: serde_json::from_str(&answer.stdout).unwrap_or(answer.stderr.into()),
        }
    }
}

/// Adds an operation that is called after all others have returned.
pub(super) fn append(operations: &mut Vec<Operation>, process: u64, call: Call, outcome: Outcome) {
    let last = operations
        .iter()
        .map(|operation| operation.returned)
        .max()
        .unwrap_or(0);
    operations.push(Operation {
        process,
        call,
        outcome,
        invoked: last + STEP,
        returned: last + 2 * STEP,
    });
}

/// Makes a lock's history illegal by one grant too many, since no single answer is impossible.
fn granted_too_often(system: &System, right: &[Operation]) -> Vec<Operation> {
    let mut wrong = right.to_vec();
    for number in 0..=system.permits() as u64 {
        let call = Call {
            f: "acquire",
            key: Some(system.names.keys[2]),
            value: Value::Null,
        };
        let granted = Outcome::Completed(json!({ "result": true }));
        append(&mut wrong, STRANGER + number, call, granted);
    }
    wrong
}

fn given_twice(right: &[Operation]) -> Vec<Operation> {
    let mut wrong = right.to_vec();
    let mut completed = right
        .iter()
        .filter(|operation| matches!(operation.outcome, Outcome::Completed(_)));
    if let Some(first) = completed.next() {
        append(
            &mut wrong,
            STRANGER,
            first.call.clone(),
            first.outcome.clone(),
        );
    }
    wrong
}
