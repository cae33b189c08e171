//! Chooses the operations that clients make: pure, from a seed and from what was answered.
//!
//! `kinds` is the table of workloads, and each of its rows names one of the `generators`.

mod generator;
mod generators;
mod kinds;
mod offer;
mod params;
pub mod steps;
pub mod watches;

use std::collections::BTreeMap;

use testimony_core::{Answer, Call, Ending, Value};

use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use generator::Generator;

pub(crate) use generator::is_update;
pub(crate) use generators::declared::DeclaredOperation;
use generators::declared::DeclaredOperations;
use generators::supplied::SuppliedOperations;
pub use generators::supplied::{CallSource, Draw, LastCall};
pub use kinds::WorkloadKind;
pub use offer::Offer;
pub use params::{Mix, WorkloadParams};

/// Begins every value that is padded to a plan's `value_size`, so that no server takes it for a
/// number.
pub const PADDING_MARK: &str = "padded-";

/// The generator of a run's operations.
#[derive(Debug)]
pub struct Workload(Box<dyn Generator>);

impl Clone for Workload {
    fn clone(&self) -> Self {
        Workload(self.0.clone_generator())
    }
}

impl Workload {
    /// The workload of a run with that seed.
    pub fn new(seed: u64, params: &WorkloadParams) -> Self {
        Workload((params.name.row().generator)(seed, params))
    }

    /// The workload of the operations that a scenario declares.
    pub(crate) fn declared(
        seed: u64,
        params: &WorkloadParams,
        operations: &BTreeMap<String, DeclaredOperation>,
    ) -> Self {
        Workload(Box::new(
            DeclaredOperations::new(seed, params).with(operations),
        ))
    }

    /// The workload of the operations that a Rust test supplies.
    pub(crate) fn supplied(seed: u64, params: &WorkloadParams, source: CallSource) -> Self {
        Workload(Box::new(SuppliedOperations::new(seed, params, source)))
    }

    /// Whether a node that completes this call counts as serving. `None` leaves that to the call's
    /// function.
    pub(crate) fn shows_service(&self, call: &Call) -> Option<bool> {
        self.0.shows_service(call)
    }

    /// The same workload, whose transactions have at most so many accesses.
    pub(crate) fn limited(mut self, accesses: Option<u32>) -> Self {
        if let Some(accesses) = accesses {
            self.0.limit_length(accesses);
        }
        self
    }

    /// The same workload, whose subscribers may begin at future revisions if that `is_allowed`.
    pub(crate) fn watching_ahead(mut self, is_allowed: bool) -> Self {
        if is_allowed {
            self.0.allow_future_watches();
        }
        self
    }

    /// The same workload, in which no compare-and-set expects an absent key if that `is_needed`.
    pub(crate) fn expecting_values(mut self, is_needed: bool) -> Self {
        if is_needed {
            self.0.always_expect_values();
        }
        self
    }

    /// The next watch or poll of a process that makes no other calls.
    pub(crate) fn next_of_subscriber(&mut self, process: ProcessId, now: Nanos) -> Call {
        self.0.next_of_subscriber(process, now)
    }

    /// The next operation of `process`, which must not have one open.
    pub fn next(&mut self, process: ProcessId, now: Nanos) -> Call {
        self.0.next(process, now)
    }

    /// Another operation for `process`, in place of the `unwanted` one that it has just drawn.
    pub(crate) fn redraw(&mut self, process: ProcessId, unwanted: &Call, now: Nanos) -> Call {
        self.observe(process, unwanted, &Ending::Fail("".into()));
        self.next(process, now)
    }

    /// Like [`next`](Self::next), but prefers the update that costs a server least.
    pub(crate) fn cheapest_update(&mut self, process: ProcessId, now: Nanos) -> Call {
        self.0.cheapest_update(process, now)
    }

    /// A write of a key that no other update will touch, if the workload can make one. That key is
    /// not among those that are [`touched`](Self::touched).
    pub(crate) fn write_once(&mut self) -> Option<Call> {
        self.0.write_once()
    }

    /// Accounts for a listed call as if the workload had drawn it. Returns `false` if `process` may
    /// not make it now.
    pub(crate) fn adopt(&mut self, process: ProcessId, call: &Call) -> bool {
        self.0.adopt(process, call)
    }

    /// Takes note of the outcome of the operation that `process` had open.
    pub fn observe(&mut self, process: ProcessId, call: &Call, ending: &Ending) {
        self.0.observe(process, call, ending);
    }

    /// A fault has ended, or a leader has changed: what was updated since the last time is to be
    /// read back before it is updated again.
    pub fn look_back(&mut self, now: Nanos) {
        self.0.look_back(now);
    }

    /// A fault has hit this update, so its key is to be read before it is updated again.
    pub(crate) fn read_back(&mut self, update: &Call, now: Nanos) {
        self.0.read_back(update, now);
    }

    /// Every key that was ever called, in the order of its first call. A transactional workload
    /// leaves out the retired keys that it has read again.
    pub fn touched(&self) -> &[Value] {
        self.0.final_keys()
    }

    /// The next call of a key's final read, which has reached the position `shown`.
    pub(crate) fn final_read(&self, key: &Value, shown: u64) -> Call {
        self.0.final_read(key, shown)
    }

    /// The position at which a final read continues after `answer`, or `None` if it is complete.
    pub(crate) fn reads_on(&self, shown: u64, answer: &Answer) -> Option<u64> {
        self.0.reads_on(shown, answer)
    }

    /// Whether a key's final read has yet to show an acknowledged update.
    pub(crate) fn has_more(&self, key: &Value, shown: u64) -> bool {
        self.0.has_more(key, shown)
    }
}
