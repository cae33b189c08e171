//! The brief runs that come before the seeds of a hunt.

use std::time::Duration;

use super::{Hunt, failover};
use crate::plan::draft::{Draft, NemesisDraft};
use crate::workload::WorkloadKind;

const CALM_TIME: Duration = Duration::from_secs(3);

impl Hunt {
    /// The runs that measure the time to replace a leader, each with a longer fault than the last.
    /// There are none if the scenario gives that time, or allows no fault that deposes a leader.
    pub fn first_runs(&self, seed: u64) -> Vec<Draft> {
        if self.keys.failover.is_none() && !self.target.leaderless {
            self.deposing_runs(seed)
        } else {
            Vec::new()
        }
    }

    /// A brief run of real servers at the full rate and without faults, since some bugs need no
    /// fault. A simulation makes so many runs that their warm-ups do the same.
    pub fn first_run_without_faults(&self, seed: u64) -> Option<Draft> {
        let is_open = self.scenario.injections.is_none() && self.scenario.script.is_none();
        if is_open && !self.is_simulated() {
            self.control_run(seed)
        } else {
            None
        }
    }

    /// A brief run of the scenario as it was written, but without any fault or trigger. Listed
    /// calls keep the time that they were written for. `None` if the scenario's settings hold a
    /// table that cannot be read.
    pub fn control_run(&self, seed: u64) -> Option<Draft> {
        let time = match self.scenario.script {
            Some(_) => self.usual.time,
            None => self.usual.time.min(CALM_TIME),
        };
        let mut draft = Draft {
            seed: Some(seed),
            // The faults that this run lacks may have chosen the lab.
            lab: Some(self.usual.lab.clone()),
            nodes: Some(self.few_nodes),
            time: Some(time),
            nemesis: Some(NemesisDraft::only([])),
            injections: None,
            ..self.scenario.clone()
        };
        let changed = draft.change_keys(|keys| {
            keys.triggers.clear();
            keys.updates_until = None;
        });
        changed.ok()?;
        Some(draft)
    }

    /// A brief run of transactions, if real servers get them only from some seeds. It suits a hunt
    /// that is too short for the twenty seeds among which they are certain.
    pub fn first_run_of_transactions(&self, seed: u64) -> Option<Draft> {
        let is_due = self.load.may_draw(WorkloadKind::Txn) && !self.usual.lab_kind().is_simulated();
        if !is_due {
            return None;
        }
        let mut draft = self.deposing_runs(seed).into_iter().next()?;
        draft.workload.get_or_insert_default().name = Some(WorkloadKind::Txn);
        draft.rate = self.scenario.rate;
        Some(draft)
    }

    fn deposing_runs(&self, seed: u64) -> Vec<Draft> {
        let faults = self.repertoire.deposing(self.few_nodes);
        let mut scenario = Draft {
            seed: Some(seed),
            nodes: Some(self.few_nodes),
            ..self.scenario.clone()
        };
        // This cannot fail, because `Hunt::new` has already parsed the same keys.
        let _ = scenario.change_keys(|keys| keys.triggers.clear());
        let mut runs = failover::runs(&scenario, &self.usual, &self.bounds, &faults);
        runs.retain_mut(|run| self.keep_simulated_gaps(run).is_ok());
        runs
    }
}
