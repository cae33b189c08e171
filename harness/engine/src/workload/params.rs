//! The parameters of a workload: its mix of operations and its keys.

use serde::{Deserialize, Serialize};
use testimony_core::Function;

use super::kinds::WorkloadKind;
use crate::chance::Chance;

/// How often each operation is made, relative to the others. An operation of weight 0 is not made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(
    missing_docs,
    reason = "each field is the weight of the operation of its name"
)]
pub struct Mix {
    #[serde(default, skip_serializing_if = "is_zero")]
    pub read: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub write: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub cas: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub contains: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub remove: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub append: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub add: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub enqueue: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub dequeue: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub acquire: u32,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub release: u32,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde calls it with a reference"
)]
fn is_zero(weight: &u32) -> bool {
    *weight == 0
}

/// A fully resolved workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkloadParams {
    /// The kind of object.
    pub name: WorkloadKind,
    /// How many keys are in use at a time.
    pub keys: u32,
    /// About how many operations a key sees before a fresh one takes its place.
    pub operations_per_key: u32,
    /// How many updates of unknown outcome a key may collect before a fresh one takes its place:
    /// each of them stays open to the end and makes judging harder.
    pub unknowns_per_key: u32,
    /// How often, in percent, a process asks another node than its own.
    pub roam: u32,
    /// How often, in percent, an operation goes to the key of the operation before it.
    pub contention: u32,
    /// The most operations that are started at the same moment. The rate stays the same.
    pub burst: u32,
    /// How many reads, each from another node, look at every recently updated key when a fault has
    /// ended or a new leader has come, before the key is updated again.
    pub read_back: u32,
    /// From how many nodes each key is read at the end. A queue is drained through that many nodes,
    /// and a lock is not read.
    pub final_reads: u32,
    /// How often, in percent, a read of a log asks for the element at one offset instead of for all
    /// of them. At 100 the reads at the end go through the log one by one.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub offsets: u32,
    /// The mix of operations.
    pub mix: Mix,
}

impl Mix {
    /// Each function with its weight.
    pub fn weights(&self) -> [(Function, u32); 11] {
        [
            (Function::Read, self.read),
            (Function::Write, self.write),
            (Function::Cas, self.cas),
            (Function::Contains, self.contains),
            (Function::Remove, self.remove),
            (Function::Append, self.append),
            (Function::Add, self.add),
            (Function::Enqueue, self.enqueue),
            (Function::Dequeue, self.dequeue),
            (Function::Acquire, self.acquire),
            (Function::Release, self.release),
        ]
    }

    pub(super) fn draw(&self, chance: &mut Chance) -> Option<Function> {
        let weights = self.weights();
        let weights = weights
            .each_ref()
            .map(|(f, weight)| (f, u64::from(*weight)));
        chance.weighted(&weights).cloned()
    }

    /// The sum of the weights.
    pub fn total(&self) -> u64 {
        self.weights()
            .iter()
            .map(|(_, weight)| u64::from(*weight))
            .sum()
    }
}
