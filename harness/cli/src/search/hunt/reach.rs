//! What the runs of a hunt never varied or reached, so that a pass does not claim it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::campaign::schedule::RunId;
use serde::Serialize;
use testimony_engine::FaultKind;
use testimony_report::{RunOutcome, counted};

use super::setup::HuntSetup;
use crate::campaign::run_result::RunResult;

#[derive(Default, Serialize)]
pub(super) struct Reach {
    /// For what share of the time the cluster served.
    served_percent: Option<u128>,
    /// The most updates that a node was kept away for.
    backlog: u64,
    /// The kinds of faults that the hunt may use, and that took effect in no run.
    never_injected: BTreeSet<FaultKind>,
    /// The settings that were the same in all runs, with their values.
    never_varied: BTreeMap<String, String>,
    /// The settings that differ from the scenario's, for the seed of each finding.
    #[serde(skip)]
    drawn: BTreeMap<RunId, String>,
    #[serde(skip)]
    time: Duration,
    #[serde(skip)]
    outages: Duration,
    #[serde(skip)]
    has_run: bool,
    #[serde(skip)]
    has_seed: bool,
    #[serde(skip)]
    may_use_faults: bool,
    #[serde(skip)]
    has_planned_faults: bool,
}

impl Reach {
    pub(super) fn add(&mut self, setup: &HuntSetup<'_>, run: &RunResult) {
        // A run in which nothing was answered has not tested its settings.
        let has_tested = run.summary.completed() > 0 || run.outcome != RunOutcome::Broken;
        let Some(plan) = run.plan.as_ref().filter(|_| has_tested) else {
            return;
        };
        let settings = setup.hunt.settings_in(plan);
        if !std::mem::replace(&mut self.has_run, true) {
            self.never_injected.extend(setup.hunt.fault_kinds());
            self.may_use_faults = !self.never_injected.is_empty();
        }
        // A first run has settings of its own, and too few faults to be a test of them.
        if run.id.first_run.is_none() {
            if !std::mem::replace(&mut self.has_seed, true) {
                self.never_varied.clone_from(&settings);
            }
            self.never_varied
                .retain(|name, value| settings.get(name) == Some(value));
            self.has_planned_faults |= plan.fault_kinds().next().is_some();
        }
        self.never_injected.retain(|kind| {
            run.summary
                .injections
                .get(kind)
                .is_none_or(|it| it.verified == 0)
        });
        self.backlog = self.backlog.max(run.strikes.backlog.unwrap_or(0));
        self.time += run.served.length();
        self.outages += run.served.outages();
        let served = self.time.saturating_sub(self.outages);
        self.served_percent = (100 * served.as_millis()).checked_div(self.time.as_millis());
        if run.counts_as() == RunOutcome::Violation && run.id.first_run.is_none() {
            let usual = setup.hunt.settings_in(&setup.usual);
            let drawn = settings
                .iter()
                .filter(|(name, value)| usual.get(*name) != Some(value));
            let drawn = Vec::from_iter(drawn.map(|(name, value)| format!("{name} = {value}")));
            self.drawn.insert(run.id, drawn.join(", "));
        }
    }

    /// Whether the hunt may use faults, and has only made runs that were to have none.
    pub(super) fn lacks_all_faults(&self) -> bool {
        self.has_seed && self.may_use_faults && !self.has_planned_faults
    }

    /// The settings that the hunt has drawn for a finding, which may depend on them.
    pub(super) fn drawn_for(&self, id: RunId) -> Option<&String> {
        self.drawn.get(&id).filter(|it| !it.is_empty())
    }

    /// A hunt that `has_found` something claims nothing about the rest.
    pub(super) fn rows(&self, has_found: bool) -> Vec<(&'static str, String)> {
        let mut rows = Vec::from_iter(
            self.served_percent
                .map(|it| ("served", format!("{it}% of the time"))),
        );
        if self.backlog > 0 {
            rows.push((
                "backlog",
                format!("a node was away for {}", counted(self.backlog, "update")),
            ));
        }
        let mut missing = Vec::from_iter(self.never_injected.iter().map(|it| it.name()));
        let is_single = self.never_varied.get("nodes").is_some_and(|it| it == "1");
        missing.extend((self.backlog == 0 && !is_single).then_some("a backlog"));
        let fixed = Vec::from_iter(self.never_varied.keys().map(String::as_str));
        let advice = "; `testimony manual hunt` says how to let them vary";
        for (label, names, advice) in [("never had", missing, ""), ("never varied", fixed, advice)]
        {
            if self.has_seed && !has_found && !names.is_empty() {
                rows.push((label, names.join(", ") + advice));
            }
        }
        rows
    }
}
