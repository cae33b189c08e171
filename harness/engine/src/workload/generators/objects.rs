//! Draws operations on single objects: registers, maps, counters, sets, queues, logs and locks.
//!
//! Three rules make sure that a lost update is noticed:
//! - Written values are unique, and compare-and-set expects what was lately read, so it often
//!   matches.
//! - Reads seek keys whose last update was not read yet, and updates seek the others: a write
//!   that is not read before the next one hides its loss.
//! - When a fault has ended or a leader has changed, every key updated since the last time is read
//!   back from several nodes before it is updated again.
//!
//! A key is used for a few hundred operations, or until it has too many unknown updates, and then a
//! fresh one takes its place, so that each key's history stays easy to judge.

pub(in crate::workload) mod key;
pub(in crate::workload) mod locks;

use std::collections::BTreeMap;
use std::time::Duration;

use key::{Key, KeyKind};
use testimony_core::{Answer, Call, Ending, Function, Value};

use crate::chance::Chance;
use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::{Generator, count_past, keyed, note_key};
use crate::workload::params::WorkloadParams;

/// How long a key is spared from updates at most while it is read back.
const HOLD: Duration = Duration::from_millis(300);
/// How often, in percent, a read prefers a key whose last update is unread, and an update prefers a
/// key that has been read since.
const SEEK: u32 = 90;
/// How often, in percent, a set is asked for what was never added.
const NEVER_ADDED: u32 = 5;

#[derive(Clone, Debug)]
pub(in crate::workload) struct Objects {
    params: WorkloadParams,
    chance: Chance,
    /// The keys in use; their kinds never change from generation to generation.
    keys: Vec<Key>,
    /// Every key that was ever called, in the order of its first call.
    touched: Vec<Value>,
    open: BTreeMap<ProcessId, OpenOperation>,
    /// Whether every compare-and-set expects an absent key.
    proposes: bool,
    /// Whether none does, because the system's protocol cannot say that.
    expects_values: bool,
    keys_made: u32,
    values_made: i64,
    /// Where in `keys` the last call went.
    last: Option<usize>,
}

/// An operation under way.
#[derive(Clone, Debug)]
struct OpenOperation {
    key: Value,
    /// Whether the operation will show the updates completed before it was called.
    is_full_read: bool,
}

/// The key and the function of the next call.
struct KeyChoice {
    /// The key's index among those in use.
    slot: usize,
    f: Function,
}

impl Generator for Objects {
    /// The reads that are due after a fault come before any drawn call.
    fn next(&mut self, process: ProcessId, now: Nanos) -> Call {
        if let Some(slot) = self.keys.iter().position(|key| key.reads_due > 0) {
            let f = Function::Read;
            return self.call(process, KeyChoice { slot, f });
        }
        let f = self.params.mix.draw(&mut self.chance);
        let choice = self.choose(f.unwrap_or_else(|| self.watch()), now);
        self.call(process, choice)
    }

    /// A write is one request, whereas many clients add or append by a loop of compare-and-set. The
    /// keys take turns, so that such loops seldom retry.
    fn cheapest_update(&mut self, process: ProcessId, now: Nanos) -> Call {
        let mix = self.params.mix;
        let f = if mix.write > 0 {
            Function::Write
        } else if mix.add > 0 {
            Function::Add
        } else if mix.append > 0 {
            Function::Append
        } else {
            return self.next(process, now);
        };

        for step in 1..=self.keys.len() {
            let slot = (self.last.unwrap_or(0) + step) % self.keys.len();
            if self.keys[slot].allows(&f, now) {
                return self.call(process, KeyChoice { slot, f });
            }
        }
        self.next(process, now)
    }

    /// A scenario that keeps its keys for longer than usual says that new ones are costly.
    fn write_once(&mut self) -> Option<Call> {
        let usual = WorkloadParams::of(self.params.name);
        let keeps_keys = self.params.operations_per_key > usual.operations_per_key;
        if self.params.mix.write == 0 || keeps_keys {
            return None;
        }
        let key = self.fresh_key(KeyKind::Plain, 100).name;
        Some(keyed(Function::Write, &key, Some(self.fresh_value())))
    }

    fn always_expect_values(&mut self) {
        self.expects_values = true;
    }

    /// Accepts a listed call: keeps later unique values above its numbers, and adds its key to the
    /// final reads.
    fn adopt(&mut self, _process: ProcessId, call: &Call) -> bool {
        count_past(&mut self.values_made, call);
        if let Some(key) = &call.key {
            note_key(&mut self.touched, key);
        }
        true
    }

    fn observe(&mut self, process: ProcessId, call: &Call, ending: &Ending) {
        if let Some(open) = self.open.remove(&process)
            && let Some(key) = self.keys.iter_mut().find(|key| key.name == open.key)
        {
            key.note_outcome(call, ending, open.is_full_read);
        }
    }

    /// After a fault or a change of leader, has each recently updated key read before it is updated
    /// again.
    fn look_back(&mut self, now: Nanos) {
        for key in &mut self.keys {
            key.look_back(self.params.read_back, now + HOLD);
        }
    }

    fn read_back(&mut self, update: &Call, now: Nanos) {
        let is_hit = |key: &&mut Key| Some(&key.name) == update.key.as_ref();
        if let Some(key) = self.keys.iter_mut().find(is_hit) {
            key.read_back(self.params.read_back, now + HOLD);
        }
    }

    fn final_keys(&self) -> &[Value] {
        &self.touched
    }

    /// A queue is emptied, and a log that is only read by offset is read element by element.
    fn final_read(&self, key: &Value, shown: u64) -> Call {
        let offset = Value::Int(i64::try_from(shown).unwrap_or(i64::MAX));
        keyed(self.watch(), key, self.reads_by_offset().then_some(offset))
    }

    /// The final read of a queue, or of a log by offset, continues until an answer has no element.
    fn reads_on(&self, shown: u64, answer: &Answer) -> Option<u64> {
        let found = match self.watch() {
            Function::Dequeue => answer.value.as_ref(),
            _ if self.reads_by_offset() => answer.result.as_ref(),
            _ => None,
        };
        (*found? != Value::Null).then(|| shown + 1)
    }
}

impl Objects {
    /// A generator whose keys are all of one kind. The mix of a map may add strings to plain keys.
    pub(in crate::workload) fn new(seed: u64, params: &WorkloadParams, kind: KeyKind) -> Self {
        let mut objects = Objects {
            params: params.clone(),
            chance: Chance::new(seed, "workload"),
            keys: Vec::new(),
            touched: Vec::new(),
            open: BTreeMap::new(),
            proposes: false,
            expects_values: false,
            keys_made: 0,
            values_made: 0,
            last: None,
        };
        let count = usize::try_from(params.keys).expect("a checked number of keys");
        let kinds = match kind {
            KeyKind::Plain => key::kinds_by_mix(&params.mix, count),
            kind => vec![kind; count],
        };
        // The first keys get widely varying lifetimes, so that they retire one by one.
        objects.keys = Vec::from_iter(kinds.into_iter().map(|kind| objects.fresh_key(kind, 25)));
        objects
    }

    /// The same generator, with keys that are set only once.
    pub(in crate::workload) fn proposing(mut self) -> Self {
        self.proposes = true;
        self
    }

    fn call(&mut self, process: ProcessId, choice: KeyChoice) -> Call {
        let KeyChoice { slot, f } = choice;
        if self.keys[slot].should_retire(&self.params) {
            self.keys[slot] = self.fresh_key(self.keys[slot].kind, 75);
        }
        let value = self.argument(slot, &f);
        if self.keys[slot].operations == 0 {
            note_key(&mut self.touched, &self.keys[slot].name);
        }
        self.last = Some(slot);
        self.open(process, f, self.keys[slot].name.clone(), value)
    }

    /// Notes that the process calls this key, which may have retired.
    fn open(&mut self, process: ProcessId, f: Function, key: Value, value: Option<Value>) -> Call {
        // A read of one offset shows nothing of the others.
        let is_full_read = f == Function::Read && value.is_none();
        if let Some(live) = self.keys.iter_mut().find(|live| live.name == key) {
            live.called(&f, is_full_read);
        }
        let call = keyed(f, &key, value);
        self.open
            .insert(process, OpenOperation { key, is_full_read });
        call
    }

    fn reads_by_offset(&self) -> bool {
        self.params.offsets == 100 && self.keys.iter().any(|key| key.kind == KeyKind::Log)
    }

    /// The operation that is called where no key may be updated.
    fn watch(&self) -> Function {
        self.params.name.watch()
    }

    /// Chooses a key for `f`, or a read in its place.
    fn choose(&mut self, f: Function, now: Nanos) -> KeyChoice {
        let eligible: Vec<usize> = (0..self.keys.len())
            .filter(|&slot| self.keys[slot].allows(&f, now))
            .collect();
        let again = self.chance.percent(self.params.contention);
        let seeks = self.chance.percent(SEEK);
        if again
            && let Some(slot) = self.last
            && eligible.contains(&slot)
        {
            return KeyChoice { slot, f };
        }
        if seeks {
            return self.seek(&eligible, f);
        }
        match self.any(&eligible) {
            Some(slot) => KeyChoice { slot, f },
            // Every key that could be updated is being read back.
            None => self.read_of_any_key(),
        }
    }

    /// Chooses the key with the least penalty for `f`. If `f` would hide an unread update even
    /// there, that key is read instead.
    fn seek(&mut self, eligible: &[usize], f: Function) -> KeyChoice {
        let penalty = |slot: &usize| self.keys[*slot].penalty(&f);
        let least = eligible.iter().map(penalty).min();
        let best: Vec<usize> = eligible
            .iter()
            .copied()
            .filter(|slot| Some(penalty(slot)) == least)
            .collect();
        match self.any(&best) {
            Some(slot) if least < Some(key::HIDES_AN_UPDATE) => KeyChoice { slot, f },
            Some(slot) => KeyChoice {
                slot,
                f: self.watch(),
            },
            None => self.read_of_any_key(),
        }
    }

    fn any(&mut self, slots: &[usize]) -> Option<usize> {
        let index = self.chance.index(slots.len());
        slots.get(index).copied()
    }

    fn read_of_any_key(&mut self) -> KeyChoice {
        KeyChoice {
            slot: self.chance.index(self.keys.len()),
            f: self.watch(),
        }
    }

    fn argument(&mut self, slot: usize, f: &Function) -> Option<Value> {
        match f {
            Function::Write | Function::Enqueue => Some(self.fresh_value()),
            Function::Cas if self.proposes => Some(Value::list([Value::Null, self.fresh_value()])),
            Function::Cas => {
                let mut expected = self.keys[slot].expectation(&mut self.chance);
                if expected == Value::Null && self.expects_values {
                    // No call writes this value, so the system has to refuse the swap.
                    expected = self.fresh_value();
                }
                Some(Value::list([expected, self.fresh_value()]))
            }
            _ if self.keys[slot].kind == KeyKind::Set => self.element(slot, f),
            Function::Append if self.keys[slot].kind == KeyKind::Log => Some(self.fresh_value()),
            Function::Read if self.draws_offset_read(slot) => {
                let offset = self.keys[slot].offset(&mut self.chance);
                Some(Value::Int(i64::try_from(offset).unwrap_or(i64::MAX)))
            }
            Function::Append => {
                self.values_made += 1;
                Some(Value::str(&format!("{},", self.values_made)))
            }
            Function::Add => {
                let amount = self.chance.between(1, 100);
                Some(Value::Int(i64::try_from(amount).expect("at most 100")))
            }
            _ => None,
        }
    }

    /// Draws whether a read of a log asks for one offset. A read that is due after a fault asks for
    /// the whole log, unless all reads go by offset.
    fn draws_offset_read(&mut self, slot: usize) -> bool {
        let key = &self.keys[slot];
        let always = self.params.offsets == 100;
        key.kind == KeyKind::Log
            && (always || key.reads_due == 0)
            && self.chance.percent(self.params.offsets)
    }

    /// The element for an operation on a set. An add gets a new one; others mostly get a recently
    /// added one, and occasionally one that was never added.
    fn element(&mut self, slot: usize, f: &Function) -> Option<Value> {
        match f {
            Function::Read => None,
            Function::Add => Some(self.fresh_value()),
            _ if self.chance.percent(NEVER_ADDED) => Some(self.fresh_value()),
            _ => {
                let known = self.keys[slot].element(&mut self.chance);
                Some(known.unwrap_or_else(|| self.fresh_value()))
            }
        }
    }

    /// A number that no other operation of the run writes.
    fn fresh_value(&mut self) -> Value {
        self.values_made += 1;
        Value::Int(self.values_made)
    }

    /// A key that was never used. It lives for `shortest` to 125 percent of the usual time.
    fn fresh_key(&mut self, kind: KeyKind, shortest: u64) -> Key {
        self.keys_made += 1;
        let percent = self.chance.between(shortest, 125);
        let life = u64::from(self.params.operations_per_key) * percent / 100;
        let life = u32::try_from(life).unwrap_or(u32::MAX).max(1);
        Key::new(kind, self.keys_made, life)
    }
}
