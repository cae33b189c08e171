//! Draws the operations of a Rust test with the function that the test supplies.

use std::collections::BTreeMap;

use testimony_core::{Answer, Call, Ending, Value};

use super::live_keys::LiveKeys;
use crate::chance::Chance;
use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::{Generator, count_past};
use crate::workload::params::WorkloadParams;

/// The number of sample calls from which the test's mix of functions is estimated.
const MIX_SAMPLES: u64 = 200;
/// A function counts in the estimated mix only if this many samples have it. The share of a rarer
/// one is too uncertain to require it of a run.
const SAMPLED_MIN: u32 = 10;
/// The number of sample calls for each new key, among which the queries of its final read are
/// found.
const KEY_SAMPLES: u64 = 24;
const FINAL_QUERIES_MAX: usize = 4;
/// A key is retired at this many open updates. One fault may leave all of them unknown, and the
/// checker then tries all their orders.
const OPEN_UPDATES_MAX: u32 = 6;

/// What a generator may use to make the next operation of a client.
#[derive(Debug)]
pub struct Draw<'a> {
    /// The number of the object to call, such as a lock or a group of accounts. A few are in use at
    /// a time, and each is retired after some calls, which keeps the check short.
    pub key: u64,
    /// The client. After an unknown outcome it goes on under a new number.
    pub client: u64,
    /// A number that no other operation of the run gets.
    pub unique: u64,
    chance: &'a mut Chance,
}

impl<'a> Draw<'a> {
    /// The draw for the sample call with this number, which belongs to no run.
    pub fn sample(key: u64, number: u64, chance: &'a mut Chance) -> Self {
        Draw {
            key,
            client: number,
            unique: number,
            chance,
        }
    }

    /// A random number from 0 up to, but without, `bound`. It follows from the run's seed.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.chance.below(bound)
    }
}

/// A client's last call, which has completed.
#[derive(Clone, Debug)]
pub struct LastCall {
    /// What the client asked.
    pub call: Call,
    /// What it was told.
    pub answer: Answer,
}

/// The generator of a Rust test, without its types. Each of its calls has a key.
#[derive(Clone, Copy, Debug)]
pub struct CallSource {
    /// Draws a client's next call.
    pub draw: fn(&mut Draw<'_>, Option<&LastCall>) -> Call,
    /// Whether a call changes nothing.
    pub is_query: fn(&Call) -> bool,
}

impl CallSource {
    /// Estimates the weights of the generator's frequent functions from sample calls.
    pub(crate) fn mix(self) -> BTreeMap<String, u32> {
        let mut mix = BTreeMap::<String, u32>::new();
        for call in self.sample(1, MIX_SAMPLES) {
            *mix.entry(call.f.name().to_owned()).or_default() += 1;
        }
        mix.retain(|_, count| *count >= SAMPLED_MIN);
        mix
    }

    fn sample(self, key: u64, count: u64) -> impl Iterator<Item = Call> {
        let mut chance = Chance::new(key, "samples");
        (1..=count)
            .map(move |number| (self.draw)(&mut Draw::sample(key, number, &mut chance), None))
    }
}

#[derive(Clone, Debug)]
pub(in crate::workload) struct SuppliedOperations {
    source: CallSource,
    chance: Chance,
    keys: LiveKeys,
    calls: i64,
    last_calls: BTreeMap<ProcessId, LastCall>,
    /// What is known of each key that a call has named, by its text.
    called: BTreeMap<String, CalledKey>,
    /// The keys for the final reads: those that were called, and for which a query is known.
    readable: Vec<Value>,
}

#[derive(Clone, Debug)]
struct CalledKey {
    /// The [`Draw::key`] with which the first call on this key was drawn.
    number: u64,
    queries: Vec<Call>,
    /// The key's updates that are under way, or whose outcome is unknown.
    open_updates: u32,
}

impl SuppliedOperations {
    pub(in crate::workload) fn new(seed: u64, params: &WorkloadParams, source: CallSource) -> Self {
        SuppliedOperations {
            source,
            chance: Chance::new(seed, "workload"),
            keys: LiveKeys::new(params),
            calls: 0,
            last_calls: BTreeMap::new(),
            called: BTreeMap::new(),
            readable: Vec::new(),
        }
    }

    fn updated_key(&mut self, call: &Call) -> Option<&mut CalledKey> {
        if (self.source.is_query)(call) {
            return None;
        }
        self.called.get_mut(&call.key.as_ref()?.to_string())
    }

    /// Registers a key at its first call, and samples the generator for queries that can read it at
    /// the end.
    fn note_key(&mut self, key: &Value, number: u64) {
        let name = key.to_string();
        if self.called.contains_key(&name) {
            return;
        }
        let mut queries = Vec::new();
        for call in self.source.sample(number, KEY_SAMPLES) {
            let is_new = call.key.as_ref() == Some(key) && !queries.contains(&call);
            if is_new && (self.source.is_query)(&call) {
                queries.push(call);
            }
        }
        if !queries.is_empty() {
            self.readable.push(key.clone());
        }
        self.called.insert(
            name,
            CalledKey {
                number,
                queries,
                open_updates: 0,
            },
        );
    }
}

impl Generator for SuppliedOperations {
    fn next(&mut self, process: ProcessId, _now: Nanos) -> Call {
        self.calls += 1;
        let number = self.keys.draw(&mut self.chance);
        let mut draw = Draw {
            key: number,
            client: process.0,
            unique: self.calls.cast_unsigned(),
            chance: &mut self.chance,
        };
        let call = (self.source.draw)(&mut draw, self.last_calls.get(&process));
        if let Some(key) = &call.key {
            self.note_key(key, number);
        }
        if let Some(key) = self.updated_key(&call) {
            key.open_updates += 1;
            if key.open_updates >= OPEN_UPDATES_MAX {
                let crowded = key.number;
                self.keys.retire(crowded);
            }
        }
        call
    }

    /// Accepts a listed call, and keeps later unique values above the numbers in it.
    fn adopt(&mut self, _process: ProcessId, call: &Call) -> bool {
        count_past(&mut self.calls, call);
        true
    }

    fn observe(&mut self, process: ProcessId, call: &Call, ending: &Ending) {
        if let Ending::Ok(answer) = ending {
            let last = LastCall {
                call: call.clone(),
                answer: answer.clone(),
            };
            self.last_calls.insert(process, last);
        }
        let Some(key) = self.updated_key(call) else {
            return;
        };
        if let Ending::Info(_) = ending {
            let updated = key.number;
            self.keys.count_unknown(|number| number == updated);
        } else {
            key.open_updates = key.open_updates.saturating_sub(1);
        }
    }

    fn shows_service(&self, call: &Call) -> Option<bool> {
        Some(!(self.source.is_query)(call))
    }

    fn final_keys(&self) -> &[Value] {
        &self.readable
    }

    fn final_read(&self, key: &Value, shown: u64) -> Call {
        let queries = &self.called[&key.to_string()].queries;
        queries[usize::try_from(shown).unwrap_or(0) % queries.len()].clone()
    }

    /// A key's final read makes as many calls as any key has queries, up to `FINAL_QUERIES_MAX`.
    fn reads_on(&self, shown: u64, _answer: &Answer) -> Option<u64> {
        let most = self.called.values().map(|key| key.queries.len()).max()?;
        let next = shown + 1;
        (next < most.min(FINAL_QUERIES_MAX) as u64).then_some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::WorkloadKind;
    use crate::workload::generator::keyed;

    #[test]
    fn many_clients_that_wait_leave_few_updates_open_on_each_key() {
        let source = CallSource {
            draw: |draw, _| keyed("pay".into(), &Value::Int(draw.key.cast_signed()), None),
            is_query: |_| false,
        };
        let params = WorkloadParams {
            keys: 1,
            ..WorkloadParams::of(WorkloadKind::Own)
        };
        let mut generator = SuppliedOperations::new(1, &params, source);
        for _ in 0..20 {
            let call = generator.next(ProcessId(0), Nanos::ZERO);
            generator.observe(ProcessId(0), &call, &Ending::Ok(Answer::default()));
        }
        let keys = (0..24).map(|client| generator.next(ProcessId(client), Nanos::ZERO).key);
        assert_eq!(keys.filter(|key| *key == Some(Value::Int(1))).count(), 6);
    }
}
