//! Draws the operations of `lock` and `election`. Only the holder of a lock can release it.

use std::collections::BTreeMap;

use testimony_history::{Call, Ending, Function, Value};

use super::Objects;
use super::key::KeyKind;
use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::Generator;
use crate::workload::params::WorkloadParams;

#[derive(Clone, Debug)]
pub(in crate::workload) struct Locks {
    objects: Objects,
    /// The lock that each process holds.
    held: BTreeMap<ProcessId, Value>,
    /// How often, in percent, a holder asks for its lock again before it releases it.
    keeps: u32,
}

impl Locks {
    pub(in crate::workload) fn new(seed: u64, params: &WorkloadParams, keeps: u32) -> Self {
        Locks {
            objects: Objects::new(seed, params, KeyKind::Lock),
            held: BTreeMap::new(),
            keeps,
        }
    }
}

impl Generator for Locks {
    fn next(&mut self, process: ProcessId, now: Nanos) -> Call {
        let Some(lock) = self.held.get(&process) else {
            let choice = self.objects.choose(Function::Acquire, now);
            return self.objects.call(process, choice);
        };
        let f = match self.keeps > 0 && self.objects.chance.percent(self.keeps) {
            true => Function::Acquire,
            false => Function::Release,
        };
        self.objects.open(process, f, lock.clone(), None)
    }

    /// A process holds a lock from its grant until its release succeeds. After an unknown outcome
    /// the process is retired, and no other may release its lock.
    fn observe(&mut self, process: ProcessId, call: &Call, ending: &Ending) {
        let Some(open) = self.objects.open.get(&process) else {
            return;
        };
        match (&call.f, ending) {
            (Function::Acquire, Ending::Ok(answer)) if answer.result != Some(false.into()) => {
                self.held.insert(process, open.key.clone());
            }
            (Function::Release, Ending::Ok(_)) | (_, Ending::Info(_)) => {
                self.held.remove(&process);
            }
            _ => {}
        }
        self.objects.observe(process, call, ending);
    }

    fn final_keys(&self) -> &[Value] {
        self.objects.final_keys()
    }
}
