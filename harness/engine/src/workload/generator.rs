//! The trait that every workload implements.

use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};

use testimony_core::{Answer, Call, Ending, Function, Value};

use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;

/// Draws the operations of one run. The same seed and the same answers give the same calls.
pub(super) trait Generator:
    CloneGenerator + Debug + Send + Sync + UnwindSafe + RefUnwindSafe
{
    /// The next operation of `process`, which has none open.
    fn next(&mut self, process: ProcessId, now: Nanos) -> Call;

    /// Like [`next`](Self::next), but prefers the update that costs a server least.
    fn cheapest_update(&mut self, process: ProcessId, now: Nanos) -> Call {
        self.next(process, now)
    }

    /// A write of a key that no other update will touch, if the workload can make one.
    fn write_once(&mut self) -> Option<Call> {
        None
    }

    /// The next call of a subscriber. It has the same key as the process's last one, and begins
    /// where that has ended, so that its client can keep one stream open.
    fn next_of_subscriber(&mut self, process: ProcessId, now: Nanos) -> Call {
        self.next(process, now)
    }

    /// From now on a subscriber may begin at a revision that does not exist yet.
    fn allow_future_watches(&mut self) {}

    /// From now on no compare-and-set expects an absent key.
    fn always_expect_values(&mut self) {}

    /// Accounts for a call that the plan lists, so that later generated calls are consistent with
    /// it. Returns `false` if `process` may not make the call now.
    fn adopt(&mut self, _process: ProcessId, _call: &Call) -> bool {
        true
    }

    /// Learns the outcome of the operation that `process` had open.
    fn observe(&mut self, _process: ProcessId, _call: &Call, _ending: &Ending) {}

    /// Whether a node that completes this call serves, if the call's function does not tell.
    fn shows_service(&self, _call: &Call) -> Option<bool> {
        None
    }

    /// A fault has ended or the leader has changed, so recent updates should be read soon.
    fn look_back(&mut self, _now: Nanos) {}

    /// A fault has hit this update, so what it changes should be read soon.
    fn read_back(&mut self, _update: &Call, now: Nanos) {
        self.look_back(now);
    }

    /// From now on no transaction has more accesses than this.
    fn limit_length(&mut self, _accesses: u32) {}

    /// The keys that the final reads must read.
    fn final_keys(&self) -> &[Value];

    /// The next call of a key's final read, which has come to this position.
    fn final_read(&self, key: &Value, _shown: u64) -> Call {
        keyed(Function::Read, key, None)
    }

    /// The position at which a final read goes on after this answer, unless it is complete.
    fn reads_on(&self, _shown: u64, _answer: &Answer) -> Option<u64> {
        None
    }

    /// Whether an acknowledged update of the key lies at or behind this position of its final read.
    fn has_more(&self, _key: &Value, _shown: u64) -> bool {
        false
    }
}

/// Lets a boxed generator be cloned.
pub(super) trait CloneGenerator {
    fn clone_generator(&self) -> Box<dyn Generator>;
}

impl<G: Generator + Clone + 'static> CloneGenerator for G {
    fn clone_generator(&self) -> Box<dyn Generator> {
        Box::new(self.clone())
    }
}

/// A call on one key.
pub(super) fn keyed(f: Function, key: &Value, value: Option<Value>) -> Call {
    let key = Some(key.clone());
    Call { f, key, value }
}

/// Adds a key to those that the final reads must read. An adopted call may have used it already.
pub(super) fn note_key(keys: &mut Vec<Value>, key: &Value) {
    if !keys.contains(key) {
        keys.push(key.clone());
    }
}

/// Raises the counter of a generator's unique values past every number in the call's argument.
pub(super) fn count_past(values_made: &mut i64, call: &Call) {
    // A plan may list any number, and the counter needs room to go on.
    let highest = call.value.as_ref().map_or(0, highest_number);
    *values_made = highest.min(i64::MAX / 2).max(*values_made);
}

fn highest_number(value: &Value) -> i64 {
    let highest = match value {
        Value::Int(number) => Some(*number),
        Value::List(items) => items.iter().map(highest_number).max(),
        Value::Map(fields) => fields.iter().map(|(_, field)| highest_number(field)).max(),
        _ => None,
    };
    highest.unwrap_or(0)
}

/// Whether the operation is meant to change its key.
pub(crate) fn is_update(f: &Function) -> bool {
    matches!(
        f,
        Function::Write
            | Function::Cas
            | Function::Remove
            | Function::Append
            | Function::Add
            | Function::Enqueue
            | Function::Dequeue
            | Function::Acquire
            | Function::Release
            | Function::Renew
            | Function::Send
            | Function::Batch
    )
}
