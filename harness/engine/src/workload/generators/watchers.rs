//! Draws the operations of `watch`: updates under a few prefixes, and watches of those prefixes.
//!
//! Every watch names its first revision and ends with its answer, so each call resumes the one
//! before it, perhaps at another node. A subscriber resumes the same watch all through the run.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use testimony_core::{Answer, Call, Ending, Function, Value};

use crate::chance::Chance;
use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::{Generator, count_past, keyed};
use crate::workload::params::WorkloadParams;

/// The keys under each prefix.
const NAMES: [&str; 4] = ["a", "b", "c", "d"];
/// How often, in percent, a watch begins anew at most [`REWIND_MAX`] revisions in the past. Only
/// such watches meet the edge of a compaction.
const REWINDS: u32 = 5;
const REWIND_MAX: u64 = 200;
/// The percentage of subscribers that begin at a future revision, if they may.
const FUTURE_PERCENT: u32 = 50;
/// How far ahead they begin. Some are reached soon, and some are ahead of every snapshot.
const AHEAD: RangeInclusive<u64> = 10..=1_000_000;
/// Every key begins with this.
const ROOT: &str = "w";

#[derive(Clone, Debug)]
pub(in crate::workload) struct Watchers {
    params: WorkloadParams,
    chance: Chance,
    prefixes: Vec<Value>,
    /// The revision at which each process resumes each prefix.
    cursors: BTreeMap<(ProcessId, Value), u64>,
    /// The prefix that each subscriber watches.
    subscriptions: BTreeMap<ProcessId, Value>,
    may_watch_ahead: bool,
    /// The highest revision that was acknowledged.
    newest: u64,
    /// The same for each prefix.
    newest_under: BTreeMap<Value, u64>,
    values_made: i64,
}

fn prefix(number: usize) -> String {
    format!("{ROOT}{}/", number + 1)
}

impl Watchers {
    pub(in crate::workload) fn new(seed: u64, params: &WorkloadParams) -> Self {
        let prefixes = (0..params.keys as usize).map(|number| Value::str(&prefix(number)));
        Watchers {
            params: params.clone(),
            chance: Chance::new(seed, "watchers"),
            prefixes: prefixes.collect(),
            cursors: BTreeMap::new(),
            subscriptions: BTreeMap::new(),
            may_watch_ahead: false,
            newest: 0,
            newest_under: BTreeMap::new(),
            values_made: 0,
        }
    }

    fn key(&mut self) -> String {
        prefix(self.chance.index(self.prefixes.len())) + self.chance.one_of(&NAMES)
    }

    fn value(&mut self) -> Value {
        self.values_made += 1;
        Value::Int(self.values_made)
    }

    fn watch(&mut self, process: ProcessId) -> Call {
        let prefix = &self.prefixes[self.chance.index(self.prefixes.len())];
        let past = self
            .newest
            .saturating_sub(self.chance.below(REWIND_MAX))
            .max(1);
        let cursor = self
            .cursors
            .entry((process, prefix.clone()))
            .or_insert(past);
        if self.chance.percent(REWINDS) {
            *cursor = past;
        }
        keyed(Function::Watch, prefix, Some((*cursor).into()))
    }

    fn note_update(&mut self, call: &Call, revision: u64) {
        self.newest = self.newest.max(revision);
        let keys: Vec<&str> = match (&call.key, &call.value) {
            (Some(Value::Str(key)), _) => vec![key],
            (_, Some(Value::Map(changes))) => changes.iter().map(|(key, _)| &**key).collect(),
            _ => Vec::new(),
        };
        for key in keys {
            if let Some(end) = key.find('/') {
                let newest = self.newest_under.entry(Value::str(&key[..=end]));
                let newest = newest.or_default();
                *newest = revision.max(*newest);
            }
        }
    }

    /// Draws what a new subscriber watches, and from which revision. A server often keeps the
    /// watches of one key apart from those of a range.
    fn subscribe(&mut self, process: ProcessId) {
        let prefix = match self.chance.below(4) {
            0 => Value::str(&self.key()),
            1 => Value::str(ROOT),
            _ => self.prefixes[self.chance.index(self.prefixes.len())].clone(),
        };
        let mut first = self.newest.max(1);
        if self.may_watch_ahead && self.chance.percent(FUTURE_PERCENT) {
            first = first.saturating_add(self.chance.log_uniform_in(AHEAD));
        }
        self.cursors.insert((process, prefix.clone()), first);
        self.subscriptions.insert(process, prefix);
    }
}

impl Generator for Watchers {
    fn next(&mut self, process: ProcessId, _now: Nanos) -> Call {
        match Function::from_name(self.params.draw(&mut self.chance)) {
            Function::Watch => self.watch(process),
            Function::Batch => {
                let changes =
                    BTreeMap::from_iter((0..3).map(|_| (self.key().into(), self.value())));
                Call {
                    f: Function::Batch,
                    key: None,
                    value: Some(Value::Map(changes.into_iter().collect())),
                }
            }
            f => {
                let value = (f == Function::Write).then(|| self.value());
                keyed(f, &Value::str(&self.key()), value)
            }
        }
    }

    fn next_of_subscriber(&mut self, process: ProcessId, _now: Nanos) -> Call {
        if !self.subscriptions.contains_key(&process) {
            self.subscribe(process);
        }
        let prefix = &self.subscriptions[&process];
        let cursor = self.cursors[&(process, prefix.clone())];
        keyed(Function::Watch, prefix, Some(cursor.into()))
    }

    fn allow_future_watches(&mut self) {
        self.may_watch_ahead = true;
    }

    fn cheapest_update(&mut self, process: ProcessId, now: Nanos) -> Call {
        if self.params.mix.write == 0 {
            return self.next(process, now);
        }
        let value = self.value();
        keyed(Function::Write, &Value::str(&self.key()), Some(value))
    }

    /// Accepts a listed call, and keeps later unique values above the numbers in it.
    fn adopt(&mut self, _process: ProcessId, call: &Call) -> bool {
        count_past(&mut self.values_made, call);
        true
    }

    fn observe(&mut self, process: ProcessId, call: &Call, ending: &Ending) {
        let Ending::Ok(answer) = ending else { return };
        let number = |value: &Option<Value>| value.as_ref().and_then(Value::to_u64).unwrap_or(0);
        match (&call.f, &call.key) {
            (Function::Watch, Some(prefix)) => {
                let next = self.reads_on(number(&call.value), answer);
                self.cursors
                    .extend(next.map(|next| ((process, prefix.clone()), next)));
            }
            _ => self.note_update(call, number(&answer.result)),
        }
    }

    fn final_keys(&self) -> &[Value] {
        &self.prefixes
    }

    fn final_read(&self, prefix: &Value, from: u64) -> Call {
        keyed(Function::Watch, prefix, Some(from.max(1).into()))
    }

    fn has_more(&self, prefix: &Value, from: u64) -> bool {
        let newest = self.newest_under.get(prefix);
        newest.is_some_and(|newest| *newest >= from.max(1))
    }

    /// A watch resumes after its last event or bookmark, or at the oldest revision that a
    /// compaction has left.
    fn reads_on(&self, from: u64, answer: &Answer) -> Option<u64> {
        let next = match answer.result.as_ref()? {
            Value::List(events) if let Some(Value::List(last)) = events.last() => {
                last.first()?.to_u64()?.checked_add(1)?
            }
            Value::Map(compacted) => {
                let (_, oldest) = compacted.first()?;
                oldest.to_u64()?
            }
            _ => return None,
        };
        (next > from && i64::try_from(next).is_ok()).then_some(next)
    }
}
