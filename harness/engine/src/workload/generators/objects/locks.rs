//! Draws the operations on locks, semaphores and leases. Only a holder can release.

use std::collections::BTreeMap;

use testimony_core::{Call, Ending, Function, Value};

use super::Objects;
use super::key::KeyKind;
use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::Generator;
use crate::workload::params::WorkloadParams;

/// The call that a holder makes while it keeps its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::workload) enum Holding {
    /// The holder calls acquire again, which the lock has to refuse.
    Asks,
    /// The holder acquires its reentrant lock again, which needs a release of its own.
    Nests,
    Renews,
}

#[derive(Clone, Debug)]
pub(in crate::workload) struct Locks {
    objects: Objects,
    /// The lock that each process holds.
    held: BTreeMap<ProcessId, HeldLock>,
    holding: Holding,
    /// How often, in percent, a holder keeps its lock instead of releasing it.
    keeps: u32,
}

#[derive(Clone, Debug)]
struct HeldLock {
    key: Value,
    /// How often the holder has to release the lock.
    depth: u32,
}

impl Locks {
    pub(in crate::workload) fn new(seed: u64, params: &WorkloadParams, keeps: u32) -> Self {
        Locks {
            objects: Objects::new(seed, params, KeyKind::Lock),
            held: BTreeMap::new(),
            holding: Holding::Asks,
            keeps,
        }
    }

    pub(in crate::workload) fn holding(self, holding: Holding) -> Self {
        Locks { holding, ..self }
    }
}

impl Generator for Locks {
    fn next(&mut self, process: ProcessId, now: Nanos) -> Call {
        let Some(lock) = self.held.get(&process) else {
            let choice = self.objects.choose(Function::Acquire, now);
            return self.objects.call(process, choice);
        };
        let keeps_lock = self.keeps > 0 && self.objects.chance.percent(self.keeps);
        let f = if !keeps_lock {
            Function::Release
        } else if self.holding == Holding::Renews {
            Function::Renew
        } else {
            Function::Acquire
        };
        self.objects.open(process, f, lock.key.clone(), None)
    }

    /// Accepts a listed call only if it fits the lock that the process holds. A correct lock
    /// service may trust its clients to release only their own.
    fn adopt(&mut self, process: ProcessId, call: &Call) -> bool {
        let Some(key) = &call.key else {
            return true;
        };
        let may_call = match self.held.get(&process) {
            None => call.f == Function::Acquire,
            Some(lock) if lock.key != *key => false,
            Some(_) if call.f == Function::Acquire => {
                self.keeps > 0 && self.holding != Holding::Renews
            }
            Some(_) => true,
        };
        if may_call {
            self.objects
                .open(process, call.f.clone(), key.clone(), None);
        }
        may_call
    }

    /// A process holds a lock from its grant until its release succeeds. After an unknown outcome
    /// the process is retired, and no other may release its lock.
    fn observe(&mut self, process: ProcessId, call: &Call, ending: &Ending) {
        let Some(open) = self.objects.open.get(&process) else {
            return;
        };
        let is_refused =
            matches!(ending, Ending::Ok(answer) if answer.result == Some(false.into()));
        let depth = self.held.get(&process).map_or(0, |held| held.depth);
        let depth = match (&call.f, ending, self.holding) {
            (_, Ending::Info(_), _) => 0,
            (Function::Acquire, Ending::Ok(_), Holding::Nests) if !is_refused => depth + 1,
            (Function::Acquire, Ending::Ok(_), _) if !is_refused => 1,
            (Function::Release, Ending::Ok(_), _) => depth.saturating_sub(1),
            // The process gives a lease up even if its release failed: the lease has expired, or
            // will.
            (Function::Release, _, Holding::Renews) => 0,
            (Function::Renew, ..) if is_refused => 0,
            _ => depth,
        };
        if depth == 0 {
            self.held.remove(&process);
        } else {
            let key = open.key.clone();
            self.held.insert(process, HeldLock { key, depth });
        }
        self.objects.observe(process, call, ending);
    }

    fn final_keys(&self) -> &[Value] {
        self.objects.final_keys()
    }
}
