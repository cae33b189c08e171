//! Draws the transactions of `txn`, `rw-register`, `long-fork` and `predicate`.
//!
//! A few keys are live at a time, so that transactions collide. A retired key is read once more
//! after its last update has ended, which fixes the order of its last versions. The final reads
//! therefore need only the live keys, however long the run was.

use std::collections::BTreeMap;

use testimony_core::{Call, Ending, Function, Micro, Value, Verb};

use crate::chance::Chance;
use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::{Generator, count_past};
use crate::workload::params::WorkloadParams;
use crate::workload::steps;

/// The most keys that a drawn transaction accesses, unless the plan names a number.
const LENGTH_MAX: u64 = 4;
/// How many retired keys one transaction reads.
const SWEPT: usize = 8;
/// At most one call in this many reads retired keys, so that failing reads cannot starve updates.
const SWEEP_EVERY: u64 = 4;

/// The access pattern of one transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::workload) enum TxnShape {
    /// The transaction makes a few accesses, each drawn from the mix.
    Mixed,
    /// The transaction either updates one key or reads all live keys.
    UpdateOrRead,
}

#[derive(Clone, Debug)]
pub(in crate::workload) struct Transactions {
    /// How a key is updated.
    verb: Verb,
    shape: TxnShape,
    /// The most accesses of a drawn transaction, and the most keys of one that reads keys back.
    length_max: u64,
    swept: usize,
    params: WorkloadParams,
    chance: Chance,
    live: Vec<LiveKey>,
    /// The keys that may have been updated and still need their last read.
    unread: Vec<Value>,
    open: BTreeMap<ProcessId, OpenTransaction>,
    /// Reads of the live keys that are due after a fault.
    reads_due: u32,
    /// The index in `live` of the key that was accessed last.
    last: usize,
    calls: u64,
    keys_made: i64,
    values_made: i64,
}

#[derive(Clone, Debug)]
struct LiveKey {
    name: Value,
    /// Updates that were called and have not failed.
    updates: u32,
    unknowns: u32,
}

/// The keys of a transaction under way.
#[derive(Clone, Debug)]
enum OpenTransaction {
    Updates(Vec<Value>),
    Sweeps(Vec<Value>),
}

impl Transactions {
    pub(in crate::workload) fn new(
        seed: u64,
        params: &WorkloadParams,
        verb: Verb,
        shape: TxnShape,
    ) -> Self {
        let mut generator = Transactions {
            verb,
            shape,
            length_max: LENGTH_MAX,
            swept: SWEPT,
            params: params.clone(),
            chance: Chance::new(seed, "transactions"),
            live: Vec::new(),
            unread: Vec::new(),
            open: BTreeMap::new(),
            reads_due: 0,
            last: 0,
            calls: 0,
            keys_made: 0,
            values_made: 0,
        };
        generator.live = (0..params.keys).map(|_| generator.fresh_key()).collect();
        generator
    }

    fn updated(&mut self, name: Value, ending: &Ending) {
        let failed = matches!(ending, Ending::Fail(_));
        let live = self.live.iter_mut().find(|key| key.name == name);
        let needs_read = !failed || live.is_some();
        if let Some(key) = live {
            key.updates -= u32::from(failed);
            key.unknowns += u32::from(matches!(ending, Ending::Info(_)));
        }
        if needs_read && !self.unread.contains(&name) {
            self.unread.push(name);
        }
    }

    /// A full batch of retired keys that no open transaction uses, if one is due.
    fn retired_keys(&self) -> Option<Vec<Value>> {
        if !self.calls.is_multiple_of(SWEEP_EVERY) {
            return None;
        }
        let mut used: Vec<&Value> = self.live.iter().map(|key| &key.name).collect();
        for OpenTransaction::Updates(keys) | OpenTransaction::Sweeps(keys) in self.open.values() {
            used.extend(keys);
        }
        used.sort_unstable();
        let retired = self
            .unread
            .iter()
            .filter(|key| used.binary_search(key).is_err());
        let keys: Vec<Value> = retired.take(self.swept).cloned().collect();
        (keys.len() == self.swept).then_some(keys)
    }

    /// A transaction that reads the live keys. Their order is random, so that two readers can
    /// disagree on the order of two writes.
    fn read_live_keys(&mut self) -> Call {
        let mut keys: Vec<Value> = self.live.iter().map(|key| key.name.clone()).collect();
        self.chance.shuffle(&mut keys);
        keys.truncate(self.swept);
        self.read(&keys)
    }

    /// Adds the micro-operations of one access. `name` is its entry in the mix, such as `read`.
    fn access(&mut self, name: &str, micros: &mut Vec<Micro>) {
        let slot = self.slot();
        if name == "read" {
            return micros.push(self.reading(&self.live[slot].name));
        }
        let LiveKey {
            updates, unknowns, ..
        } = self.live[slot];
        if updates >= self.params.operations_per_key || unknowns >= self.params.unknowns_per_key {
            self.live[slot] = self.fresh_key();
        }
        self.live[slot].updates += 1;
        self.values_made += 1;
        let key = self.live[slot].name.clone();
        let value = self.values_made.into();
        if matches!(name, "read-then-write" | "insert") {
            micros.push(self.reading(&key));
        }
        micros.push(match self.verb {
            _ if name == "delete" => Micro::new(Verb::Delete, key, Value::Null),
            Verb::Insert => Micro::new(Verb::Insert, value, key),
            verb => Micro::new(verb, key, value),
        });
    }

    /// The transaction that reads `keys`.
    fn read(&self, keys: &[Value]) -> Call {
        let micros: Vec<Micro> = keys.iter().map(|key| self.reading(key)).collect();
        keyless(Function::Txn, Micro::encode(&micros))
    }

    fn reading(&self, key: &Value) -> Micro {
        match self.verb {
            Verb::Insert => Micro::new(Verb::Select, steps::equal_to(key), Value::Null),
            _ => Micro::new(Verb::Read, key.clone(), Value::Null),
        }
    }

    fn slot(&mut self) -> usize {
        if !self.chance.percent(self.params.contention) {
            self.last = self.chance.index(self.live.len());
        }
        self.last
    }

    fn fresh_key(&mut self) -> LiveKey {
        self.keys_made += 1;
        let name = match self.verb {
            Verb::Insert => self.keys_made.into(),
            _ => Value::str(&key_name(self.keys_made)),
        };
        LiveKey {
            name,
            updates: 0,
            unknowns: 0,
        }
    }
}

impl Generator for Transactions {
    fn next(&mut self, process: ProcessId, _now: Nanos) -> Call {
        self.calls += 1;
        if self.reads_due > 0 {
            self.reads_due -= 1;
            return self.read_live_keys();
        }
        if let Some(keys) = self.retired_keys() {
            let call = self.read(&keys);
            self.open.insert(process, OpenTransaction::Sweeps(keys));
            return call;
        }
        let mut micros = Vec::new();
        if self.shape == TxnShape::UpdateOrRead {
            match self.params.draw(&mut self.chance) {
                "read" | "select" => return self.read_live_keys(),
                update => self.access(update, &mut micros),
            }
        } else {
            for _ in 0..self.chance.between(1, self.length_max) {
                let name = self.params.draw(&mut self.chance);
                self.access(name, &mut micros);
            }
        }
        let updated = micros.iter().filter_map(updated_key).cloned().collect();
        self.open.insert(process, OpenTransaction::Updates(updated));
        keyless(Function::Txn, Micro::encode(&micros))
    }

    /// Accepts a listed call, and keeps later unique values above the numbers in it.
    fn adopt(&mut self, _process: ProcessId, call: &Call) -> bool {
        count_past(&mut self.values_made, call);
        true
    }

    fn observe(&mut self, process: ProcessId, _call: &Call, ending: &Ending) {
        match (self.open.remove(&process), ending) {
            (Some(OpenTransaction::Sweeps(keys)), Ending::Ok(_)) => {
                self.unread.retain(|key| !keys.contains(key));
            }
            (Some(OpenTransaction::Updates(keys)), _) => {
                keys.into_iter().for_each(|key| self.updated(key, ending));
            }
            _ => {}
        }
    }

    /// Makes the next calls read the live keys, after a fault or a change of leader.
    fn look_back(&mut self, _now: Nanos) {
        self.reads_due = self.params.read_back;
    }

    fn limit_length(&mut self, accesses: u32) {
        self.length_max = accesses.into();
        self.swept = SWEPT.min(accesses as usize);
    }

    fn final_keys(&self) -> &[Value] {
        &self.unread
    }

    fn final_read(&self, key: &Value, _shown: u64) -> Call {
        self.read(std::slice::from_ref(key))
    }
}

fn updated_key(micro: &Micro) -> Option<&Value> {
    match micro.verb {
        Verb::Insert => Some(&micro.value),
        verb => (!verb.reads()).then_some(&micro.key),
    }
}

pub(super) fn key_name(number: impl std::fmt::Display) -> String {
    format!("k{number}")
}

/// A call that names its keys in its value.
pub(super) fn keyless(f: Function, value: Value) -> Call {
    Call {
        f,
        key: None,
        value: Some(value),
    }
}
