//! The keys that a workload of the user's own calls at present. Each is retired after some calls or
//! unknown outcomes, which keeps the search over its history short.

use crate::chance::Chance;
use crate::workload::params::WorkloadParams;

#[derive(Clone, Debug)]
pub(super) struct LiveKeys {
    params: WorkloadParams,
    in_use: Vec<KeyInUse>,
    made: u64,
}

#[derive(Clone, Debug)]
struct KeyInUse {
    number: u64,
    calls: u32,
    unknowns: u32,
}

impl LiveKeys {
    pub(super) fn new(params: &WorkloadParams) -> Self {
        LiveKeys {
            params: params.clone(),
            in_use: Vec::new(),
            made: 0,
        }
    }

    /// The number of the key for the next call. New keys are numbered from 1.
    pub(super) fn draw(&mut self, chance: &mut Chance) -> u64 {
        let params = &self.params;
        self.in_use.retain(|key| {
            key.calls < params.operations_per_key && key.unknowns < params.unknowns_per_key
        });
        let place = chance.index(params.keys as usize).min(self.in_use.len());
        if place == self.in_use.len() {
            self.made += 1;
            self.in_use.push(KeyInUse {
                number: self.made,
                calls: 0,
                unknowns: 0,
            });
        }
        self.in_use[place].calls += 1;
        self.in_use[place].number
    }

    pub(super) fn retire(&mut self, number: u64) {
        self.in_use.retain(|key| key.number != number);
    }

    /// Counts an update with an unknown outcome for the key whose number `is_meant` accepts.
    pub(super) fn count_unknown(&mut self, is_meant: impl Fn(u64) -> bool) {
        for key in &mut self.in_use {
            key.unknowns += u32::from(is_meant(key.number));
        }
    }
}
