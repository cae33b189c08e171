//! Which generated histories are judged.

use testimony_history::{CompactHistory, Model, Value};

use crate::load::{Load, Object};
use crate::objects;

/// One row of the table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Case {
    pub(crate) load: Load,
    /// The object that the clients use in the place of the load's registers.
    other: Option<Model>,
}

const OBJECTS: [Object; 3] = [Object::Register, Object::CasRegister(5), Object::Map(100)];
const OTHERS: [Model; 5] = [
    Model::Counter,
    Model::Mutex,
    Model::Queue,
    Model::Set,
    Model::Kv,
];
/// Processes and unknown outcomes: each varied alone, unless everything is asked for.
const SHAPES: [(usize, usize); 6] = [(1, 0), (5, 0), (10, 0), (30, 0), (10, 10), (10, 40)];
const ALL_PROCESSES: [usize; 4] = [1, 5, 10, 30];
const ALL_UNKNOWN: [usize; 3] = [0, 10, 40];

/// Every case, small ones first within a series.
pub(crate) fn all(full: bool) -> Vec<Case> {
    let sizes: &[usize] = if full {
        &[1_000, 5_000, 10_000, 100_000, 1_000_000, 10_000_000]
    } else {
        &[1_000, 5_000, 100_000, 1_000_000]
    };
    let mut shapes = SHAPES.to_vec();
    if full {
        let every = |processes| ALL_UNKNOWN.map(|unknown| (processes, unknown));
        shapes = ALL_PROCESSES.into_iter().flat_map(every).collect();
    }
    let mut cases = Vec::new();
    let others = OTHERS.map(|model| (Object::Register, Some(model)));
    for (object, other) in OBJECTS
        .map(|object| (object, None))
        .into_iter()
        .chain(others)
    {
        for &(processes, unknown) in &shapes {
            for stale in [false, true] {
                let case = |&operations: &usize| Case {
                    other,
                    load: Load {
                        object,
                        operations,
                        processes,
                        unknown,
                        stale,
                        seed: 1,
                    },
                };
                cases.extend(sizes.iter().map(case));
            }
        }
    }
    cases.retain(|Case { load, other }| {
        full || other.is_none() || [1_000, 100_000].contains(&load.operations) && load.unknown <= 10
    });

    // Only with thousands of unknown releases does a mutex need an algorithm of its own.
    cases.push(Case {
        other: Some(Model::Mutex),
        load: Load {
            object: Object::Register,
            operations: 100_000,
            processes: 5,
            unknown: 5_000,
            stale: true,
            seed: 1,
        },
    });
    cases
}

impl Case {
    pub(crate) fn history(&self, seed: u64) -> CompactHistory {
        let load = Load { seed, ..self.load };
        match self.other {
            Some(model) => CompactHistory::of(model, &objects::history(model, &load)),
            None => CompactHistory::of(load.model(), &load.history()),
        }
    }

    pub(crate) fn initial(&self) -> Option<Value> {
        (self.other == Some(Model::Kv)).then(|| Value::str(""))
    }

    /// Such as `register/1000000/10p/40u/stale`: object, operations, processes, unknown outcomes.
    pub(crate) fn name(&self) -> String {
        let Load {
            operations,
            processes,
            unknown,
            ..
        } = self.load;
        let object = self.object();
        let kind = if self.load.stale { "stale" } else { "legal" };
        format!("{object}/{operations}/{processes}p/{unknown}u/{kind}")
    }

    /// The name of the case's series: its own name without the number of operations.
    pub(crate) fn series(&self) -> String {
        let operations = format!("/{}/", self.load.operations);
        self.name().replacen(&operations, "/", 1)
    }

    fn object(&self) -> &'static str {
        match (self.other, self.load.object) {
            (Some(Model::Kv), _) => "appends",
            (Some(model), _) => model.name(),
            (_, Object::Register) => "register",
            (_, Object::CasRegister(_)) => "cas-register",
            (_, Object::Map(_)) => "map",
        }
    }
}
