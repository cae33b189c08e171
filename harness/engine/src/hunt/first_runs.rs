//! The brief runs that come before the seeds of a hunt.

pub(super) mod controls;

use std::time::Duration;

use super::{Hunt, failover};
use crate::chance::Chance;
use crate::plan::Scenario;
use crate::plan::draft::NemesisDraft;

const CALM_TIME: Duration = Duration::from_secs(3);

impl Hunt {
    /// The runs that measure the time to replace a leader, each with a longer fault than the last.
    /// There are none if the scenario gives that time, or allows no fault that deposes a leader,
    /// or if the leader is fixed.
    pub fn first_runs(&self, seed: u64) -> Vec<Scenario> {
        let profile = self.target.profile_of(self.usual.mode.as_deref());
        let elects = !self.target.leaderless && !self.scenario.has_fixed_leader(&profile);
        if self.keys.failover.is_none() && elects {
            self.deposing_runs(seed)
        } else {
            Vec::new()
        }
    }

    /// A brief run of real servers at the full rate and without faults, since some bugs need no
    /// fault. A simulation makes so many runs that their warm-ups do the same.
    pub fn first_run_without_faults(&self, seed: u64) -> Option<Scenario> {
        let is_open = self.scenario.injections.is_none() && self.scenario.script.is_none();
        if is_open && !self.is_simulated() {
            self.baseline_run(seed)
        } else {
            None
        }
    }

    /// A brief run of the scenario as it was written, but without any fault or trigger. Listed
    /// calls keep the time that they were written for. Every hunt has such a run.
    pub fn baseline_run(&self, seed: u64) -> Option<Scenario> {
        let time = match self.scenario.script {
            Some(_) => self.usual.time,
            None => self.usual.time.min(CALM_TIME),
        };
        let mut run = self.without_triggers(seed);
        // The faults that this run lacks may have chosen the lab.
        run.lab = Some(self.usual.lab.clone());
        run.time = Some(time);
        run.nemesis = Some(NemesisDraft::only([]));
        run.injections = None;
        run.keys.updates_until = None;
        self.fit_to_pace(&mut run);
        Some(run)
    }

    fn deposing_runs(&self, seed: u64) -> Vec<Scenario> {
        let faults = self.repertoire.deposing(self.small_cluster_nodes);
        let scenario = self.without_triggers(seed);
        let mut runs = failover::runs(&scenario, &self.usual, &self.bounds, &faults);
        for run in &mut runs {
            self.quicken_failover(run);
            self.keep_simulated_gaps(run);
            self.fit_to_pace(run);
            if self.load.may_calm() {
                let chance = &mut Chance::new(seed, "hunt calm rate");
                self.load.draw_calm_rate(run, chance);
            }
        }
        runs
    }

    /// The scenario on a small cluster, and without its triggers and `findings.take_away`.
    fn without_triggers(&self, seed: u64) -> Scenario {
        let mut scenario = self.scenario.clone();
        scenario.seed = Some(seed);
        scenario.nodes = Some(self.small_cluster_nodes);
        scenario.keys.triggers.clear();
        scenario.keys.findings.take_away = None;
        scenario
    }
}
