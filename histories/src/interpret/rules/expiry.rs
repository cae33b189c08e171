//! Finds the operations that may have seen an expired key or lock. No model has a time to live, so
//! their answers are not judged.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::words::{lists, words};
use testimony_core::{Event, Function, Kind, Value};

use super::clauses::field;
use super::synonyms::{adds, is_read, removes, writes};
use crate::account::words::DEADLINE_WORDS;
use crate::interpret::packed::Pair;
use crate::reading::fields::Unit;
use crate::reading::outcomes::is_zero;

/// An operation on a key. Without times, everything overlaps.
struct KeyAccess {
    number: u32,
    start: u64,
    end: u64,
    /// From when on the key may be gone, if the operation gave it a time to live.
    deadline: Option<u64>,
    /// Whether the operation certainly cancelled every earlier time to live.
    replaces: bool,
    /// Whether the operation's answer is one that an absent key would give.
    finds_nothing: bool,
    /// Whether later answers depend on the state that the operation found, as with an append.
    accumulates: bool,
}

/// The operations of each key.
pub(super) struct Lifetimes<'a> {
    fields: &'a [Arc<str>],
    /// Whether the unit of the file's times is known.
    has_unit: bool,
    keys: FxHashMap<Option<Value>, Vec<KeyAccess>>,
}

impl<'a> Lifetimes<'a> {
    pub(super) fn new(fields: &'a [Arc<str>], has_unit: bool) -> Self {
        Lifetimes {
            fields,
            has_unit,
            keys: FxHashMap::default(),
        }
    }

    /// Records an operation under its key, to work out later whether the key may have expired.
    pub(super) fn observe(&mut self, number: u32, pair: &Pair) {
        let Some((call, end)) = pair.of_client() else {
            return;
        };
        // Skip a failed operation, since it has neither changed nor seen the key.
        if end.is_some_and(|end| end.kind == Kind::Fail) {
            return;
        }

        // Where a time is unknown, assume the widest interval.
        let success = end.filter(|end| end.kind == Kind::Ok);
        let start_time = call.time.unwrap_or(u64::MIN);
        let end_time = success.and_then(|end| end.time).unwrap_or(u64::MAX);

        let time_to_live = self.time_to_live(call, end);
        let access = KeyAccess {
            number,
            start: start_time,
            end: end_time,
            deadline: time_to_live.map(|duration| start_time.saturating_add(duration)),
            replaces: success.is_some() && cancels_earlier_expiry(&call.f),
            finds_nothing: success.is_some_and(|end| finds_nothing(call, end)),
            accumulates: builds_on_previous_state(&call.f),
        };
        self.keys.entry(call.key.clone()).or_default().push(access);
    }

    /// The time to live that an operation gives its key, in nanoseconds.
    fn time_to_live(&self, call: &Event, end: Option<&Event>) -> Option<u64> {
        if is_read(&call.f) {
            return None;
        }
        self.fields.iter().find_map(|name| {
            let value = field(call, name).or_else(|| field(end?, name))?;
            self.nanoseconds(name, value)
        })
    }

    /// The shortest time to live that a field's value may mean; `None` if it means no expiry.
    fn nanoseconds(&self, name: &str, value: &Value) -> Option<u64> {
        let words = words(name);
        let number = match value {
            Value::Null | Value::Bool(false) | Value::Int(..=0) => return None,
            _ if words.iter().any(|word| lists(DEADLINE_WORDS, word)) => 0,
            Value::Int(number) => number.cast_unsigned(),
            Value::Str(text)
                if self.has_unit
                    && let Ok(time) = humantime::parse_duration(text) =>
            {
                return u64::try_from(time.as_nanos()).ok();
            }
            _ => 0,
        };
        let usual = if words == ["ex"] {
            Unit::Seconds
        } else {
            Unit::Milliseconds
        };
        let unit = if self.has_unit {
            Unit::of_field(name).unwrap_or(usual)
        } else {
            Unit::Nanoseconds
        };
        u64::try_from(i128::from(number) * unit.nanoseconds()).ok()
    }

    /// The operations whose answers may come from an expiry. O(n log n).
    pub(super) fn excused(self) -> FxHashSet<u32> {
        let mut excused = FxHashSet::default();
        for mut accesses in self.keys.into_values() {
            accesses.sort_by_key(|access| access.end);
            let expiries = Expiries::new(&accesses);

            // Once an accumulating operation may have found the key expired, all later answers are
            // excused. Earlier ones are not, even if that operation never ended.
            let spoilt_from = accesses
                .iter()
                .filter(|access| access.accumulates)
                .filter_map(|access| expiries.gone_from(access))
                .min();

            for access in &accesses {
                let is_spoilt = spoilt_from.is_some_and(|from| access.end >= from);
                if is_spoilt || (access.finds_nothing && expiries.gone_from(access).is_some()) {
                    excused.insert(access.number);
                }
            }
        }
        excused
    }
}

/// Whether a successful call of `f` discards the time to live that its key had.
fn cancels_earlier_expiry(f: &Function) -> bool {
    writes(f) || removes(f) || *f == Function::Release
}

/// Whether the state after a call of `f` depends on the state before it.
fn builds_on_previous_state(f: &Function) -> bool {
    let is_lock = matches!(f, Function::Acquire | Function::Release | Function::Renew);
    is_lock || adds(f) || *f == Function::Append
}

/// Tells when one key may have expired.
struct Expiries<'a> {
    /// The operations of the key, sorted by their ends.
    accesses: &'a [KeyAccess],
    /// For each index, the latest start of an overwrite before it.
    replaced: Vec<u64>,
    /// For each index, the earliest expiry from it on.
    deadlines: Vec<Option<u64>>,
}

impl<'a> Expiries<'a> {
    fn new(accesses: &'a [KeyAccess]) -> Self {
        let mut replaced = vec![0];
        for (at, access) in accesses.iter().enumerate() {
            replaced.push(replaced[at].max(if access.replaces { access.start } else { 0 }));
        }

        let mut deadlines = vec![None; accesses.len() + 1];
        for (at, access) in accesses.iter().enumerate().rev() {
            deadlines[at] = access.deadline.into_iter().chain(deadlines[at + 1]).min();
        }

        Expiries {
            accesses,
            replaced,
            deadlines,
        }
    }

    /// The earliest time during an operation at which the key may have been gone.
    fn gone_from(&self, access: &KeyAccess) -> Option<u64> {
        // A replacement cancels the deadlines of all operations that ended before it began.
        let last_replacement = self.replaced[self.ended_before(access.start)];
        let deadline = self.deadlines[self.ended_before(last_replacement)]?;
        if deadline > access.end {
            return None;
        }
        Some(deadline.max(access.start))
    }

    /// How many operations ended before this time.
    fn ended_before(&self, time: u64) -> usize {
        self.accesses.partition_point(|access| access.end < time)
    }
}

fn finds_nothing(call: &Event, end: &Event) -> bool {
    match (&call.f, &call.value) {
        (Function::Cas, Some(Value::List(pair))) => {
            end.swapped == Some(false) || pair.first() == Some(&Value::Null)
        }
        (f, _) => {
            end.result == Some(Value::Bool(false))
                || (is_read(f) && end.result.is_none() && end.value.as_ref().is_none_or(is_zero))
        }
    }
}

/// Weakens a completed operation so that it claims nothing about the state that it found.
pub(super) fn excuse(call: &mut Event, end: &mut Event) {
    match (&call.f, &call.value) {
        _ if end.kind != Kind::Ok => {}
        (Function::Cas, Some(Value::List(pair))) if end.swapped == Some(true) => {
            call.value = pair.last().cloned();
            end.value = None;
            end.swapped = None;
            call.f = Function::Write;
            end.f = Function::Write;
        }
        (f, _) if is_read(f) || *f == Function::Cas => end.kind = Kind::Fail,
        (Function::Acquire | Function::Release | Function::Renew, _) => end.kind = Kind::Info,
        _ => end.result = None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_absent_key_is_excused_by_a_time_to_live_that_nothing_has_replaced() {
        for seed in prerequisites::seeds(200) {
            let mut state = seed;
            let mut below = |bound: u64| {
                state = state
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                (state >> 33) % bound
            };
            let span = |number| {
                let start = below(30);
                let writes = below(2) == 0;
                KeyAccess {
                    number,
                    start,
                    end: start + below(6),
                    deadline: (writes && below(2) == 0).then(|| start + below(15)),
                    replaces: writes,
                    finds_nothing: !writes,
                    accumulates: false,
                }
            };
            let spans: Vec<KeyAccess> = (0..8).map(span).collect();
            let excuses = |write: &KeyAccess, read: &KeyAccess| {
                let is_between = |other: &KeyAccess| {
                    other.replaces && write.end < other.start && other.end < read.start
                };
                write.deadline.is_some_and(|deadline| deadline <= read.end)
                    && !spans.iter().any(is_between)
            };
            let reads = spans.iter().filter(|read| {
                read.finds_nothing && spans.iter().any(|write| excuses(write, read))
            });
            let expected: FxHashSet<u32> = reads.map(|read| read.number).collect();
            let mut lifetimes = Lifetimes::new(&[], true);
            lifetimes.keys.insert(None, spans);
            assert_eq!(lifetimes.excused(), expected, "seed {seed}");
        }
    }
}
