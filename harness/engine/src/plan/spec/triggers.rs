//! The demands of a plan's triggers on its lab, and the plan that lists their strikes instead.

use std::time::Duration;

use super::RunSpec;
use crate::fault::{FaultKind, PlannedInjection};
use crate::labs::{Capability, NodeSource};
use crate::plan::PlanError;
use crate::trigger::{EventPattern, Strike, StrikeLog, Trigger};

impl RunSpec {
    /// The kinds of the planned injections, and of the strikes that triggers may make.
    pub fn fault_kinds(&self) -> impl Iterator<Item = FaultKind> {
        let planned = self.injections.iter().map(|injection| injection.kind);
        planned.chain(self.keys.triggers.iter().flat_map(Trigger::kinds))
    }

    /// How long the longest injection or strike lasts.
    pub fn longest_fault(&self) -> Duration {
        let planned = self.injections.iter().map(|injection| injection.duration);
        let strikes = self
            .keys
            .triggers
            .iter()
            .map(|trigger| trigger.duration.max);
        planned.chain(strikes).max().unwrap_or_default()
    }

    /// Replaces the plan's triggers by the faults that they injected in one run, at fixed times.
    /// Each can then be left out by itself. If the [calls are listed](crate::Plan::scripted) too,
    /// the simulated lab makes the same run again.
    #[must_use]
    pub fn pinned(&self, log: &StrikeLog) -> RunSpec {
        let mut spec = self.clone();
        spec.change_keys(|keys| keys.triggers.clear());
        let plan = &mut spec.plan;
        let strikes = &log.injections;

        if log.backlog.is_some() {
            // Add the longest triggered fault, which kept a node away until it lagged. Its time did
            // not count towards the fault phase.
            let longest = strikes.iter().map(|strike| strike.duration).max();
            plan.time += longest.unwrap_or_default();
        }
        if log.has_held {
            // Faults that were held may have lasted beyond the planned time.
            for strike in strikes {
                plan.time = plan.time.max(strike.at + strike.duration);
            }
        }

        // Drop each planned kill at an election that has fired: the log has it under the same id,
        // with its actual time.
        plan.injections
            .retain(|planned| strikes.iter().all(|strike| strike.id != planned.id));

        // A valid plan has no injection that ends after its time.
        for strike in strikes {
            if strike.at < plan.time {
                plan.injections.push(PlannedInjection {
                    duration: strike.duration.min(plan.time - strike.at),
                    ..strike.clone()
                });
            }
        }
        plan.injections.sort_by_key(|injection| injection.at);
        spec
    }

    pub(in crate::plan) fn check_triggers(&self) -> Result<(), PlanError> {
        for (number, trigger) in (1..).zip(&self.keys.triggers) {
            if let Some(problem) = trigger.problem(self.nodes) {
                return Err(PlanError::Trigger { number, problem });
            }
        }
        Ok(())
    }

    /// Refuses a trigger that waits for events which the lab cannot see.
    pub(in crate::plan) fn check_events(&self) -> Result<(), PlanError> {
        let lab = self.lab_kind();
        for (number, trigger) in (1..).zip(&self.keys.triggers) {
            let holds_a_call = matches!(trigger.on, EventPattern::Before(_))
                || trigger.strike.contains(&Strike::FailCall);
            if holds_a_call && !self.can_hold_calls() {
                let problem = "for `before` and `fail-call`, set `lab` to netns or virtual".into();
                return Err(PlanError::Trigger { number, problem });
            }

            // The key `holds` keeps faults, not calls, for as long as the simulator asks for them.
            if trigger.holds > 0 && (!lab.is_simulated() || self.keys.sim.patience.is_none()) {
                let problem = "for `holds`, set `lab` to sim and give a `sim.patience`".into();
                return Err(PlanError::Trigger { number, problem });
            }

            let is_seen = match trigger.on {
                EventPattern::Sync => lab.can(Capability::Disks),
                EventPattern::Send => {
                    !matches!(lab.row().nodes, NodeSource::Running | NodeSource::Stdio)
                }
                EventPattern::Log(_) => lab.row().nodes != NodeSource::Running,
                EventPattern::MemberChange => lab.is_simulated(),
                _ => true,
            };
            if !is_seen {
                let problem = format!(
                    "the {lab} lab does not see `{}`; `testimony manual triggers` lists the events \
                     of each lab",
                    trigger.on
                );
                return Err(PlanError::Trigger { number, problem });
            }
        }
        Ok(())
    }
}
