//! The healing phase: every fault is undone, and then every node that is left has to serve again.

mod backlog;
pub(super) mod load;
pub(super) mod majorities;

use std::ops::ControlFlow;
use std::time::Duration;

use testimony_core::Call;

use super::signal::{Command, Phase};
use super::{Conductor, WAKE_MIN};
use crate::cluster::node::NodeName;
use crate::plan::CALL_GRACE;
use crate::recording::summary::Recovery;
use crate::workload::{is_update, steps};

/// How much longer the healing phase lasts, each time, while clients have not yet called every
/// node.
const ASKING_STEP: Duration = Duration::from_secs(1);

impl Conductor {
    /// Begins the healing phase: records how much of the planned time the run has used, and heals
    /// all faults.
    pub(super) fn heal(&mut self) -> Vec<Command> {
        self.phase = Phase::Healing;
        // A second interrupt does not wait for the control.
        self.majorities = None;
        self.summary.worked = self.now.since(self.started_at);
        let warm_up = self
            .planned_warm_up
            .map_or(self.plan.warm_up, |least| least.max(self.summary.worked));
        // Leave out the time by which the schedule was postponed, since nodes were down for most of
        // it.
        let as_planned = self.summary.worked.saturating_sub(self.injections.behind());
        self.summary.left_out = (warm_up + self.plan.time).saturating_sub(as_planned);
        if self.injections.need_more_time() {
            // A fault was cut short. Record some time as left out, even if that fault was planned
            // to end with the phase.
            self.summary.left_out = self.summary.left_out.max(WAKE_MIN);
        }
        self.summary.operations_planned = self.operations_planned(as_planned);
        self.deadline = self.now + self.healing_time();
        self.injections
            .close(&self.plan, self.summary.interrupted, self.now)
    }

    /// Advances the phase at the end of a test run in which the cluster has to recover from the
    /// injected faults. It is called repeatedly, and returns whenever it has to wait.
    pub(super) fn advance_healing(&mut self) {
        // Recovery cannot begin until all faults are undone.
        let Some(healed_at) = self.healed_at else {
            return self.await_heals();
        };
        if let Some(recovery_time) = self.recovered_after {
            return self.end_healing_if_judged(recovery_time);
        }

        // If the plan has a fixed list of client calls, finish those before probing the nodes.
        if self.finish_listed_calls().is_break() {
            return;
        }

        // The cluster has recovered once every node has served a client again.
        let silent_nodes = self.unserved_nodes();
        if silent_nodes.is_empty() {
            self.record_recovery_after(self.now.since(healed_at));
        } else if self.is_late() {
            self.extend_recovery_or_give_up(silent_nodes);
        }
    }

    /// Waits for the client calls that the plan lists, if any. Returns `Continue` once the nodes
    /// should be checked for recovery.
    fn finish_listed_calls(&mut self) -> ControlFlow<()> {
        let is_past_deadline = self.is_late();
        let Some(calls) = &mut self.calls else {
            return ControlFlow::Continue(());
        };
        if !calls.are_over() && !is_past_deadline {
            return ControlFlow::Break(());
        }

        if calls.is_shrunk && self.monitor.is_decided() {
            // This shrunk run already has its finding, and probes would only lengthen its report.
            self.end_healing(Recovery::NotAsked);
        } else if calls.lack_service() {
            // No listed update has taken effect, so probes have to show that the nodes serve.
            if is_past_deadline || !self.processes.any_open() {
                calls.turn_to_probes();
                self.monitor.observations().has_unlisted_probes = true;
                self.deadline = self.now + self.plan.recovery;
            }
        } else if calls.probes {
            return ControlFlow::Continue(());
        } else {
            self.end_healing(Recovery::NotAsked);
        }
        ControlFlow::Break(())
    }

    /// Records that every node serves again, and ends the phase if nothing else is awaited.
    fn record_recovery_after(&mut self, recovery_time: Duration) {
        self.monitor.recovered(self.now);
        self.recovered_after = Some(recovery_time);
        self.end_healing_if_judged(recovery_time);
    }

    /// Gives the nodes that have not served by the deadline more time, or else ends the phase.
    fn extend_recovery_or_give_up(&mut self, mut silent_nodes: Vec<NodeName>) {
        // A node that was not asked in time could not have answered, so do not blame it.
        silent_nodes.retain(|name| self.was_asked_in_time(name));

        if silent_nodes.is_empty() && self.may_ask_longer() {
            self.deadline = self.now + ASKING_STEP;
        } else if let Some(extra_wait) = self.extra_wait_for(&silent_nodes) {
            self.relieve_if_advancing(&silent_nodes);
            self.deadline = self.now + extra_wait;
        } else if silent_nodes.is_empty() {
            self.end_healing(Recovery::NotAsked);
        } else {
            let silent = silent_nodes.iter().map(ToString::to_string).collect();
            self.end_healing(Recovery::NotRecovered { silent });
        }
    }

    /// Begins the time for recovery once all faults are healed, or their heals are given up.
    fn await_heals(&mut self) {
        if self.is_late() && self.injections.awaits_slow_heal() {
            self.deadline = self.now + self.healing_time();
        }
        if !self.injections.all_over() && !self.is_late() {
            return;
        }

        self.injections
            .abandon("it was not undone in the time for recovery");
        self.workload.look_back(self.now);
        self.healed_at = Some(self.now);
        self.monitor.await_recovery(self.now);

        let calls_end = match &self.calls {
            Some(calls) => calls.end(self.started_at, &self.plan),
            None => self.now,
        };
        self.deadline = self.now.max(calls_end) + self.plan.recovery;
    }

    /// Every node has served. The clients still go on while the last excuse has left nothing to
    /// judge, or while the cluster is far slower than it was.
    fn end_healing_if_judged(&mut self, after: Duration) {
        // Under a fault that stays, no call is measured.
        let is_measured = !self.monitor.is_under_fault();
        let slowdown = is_measured.then(|| self.load.slowdown()).flatten();
        let is_too_soon = !self.monitor.too_soon(self.now).is_empty();
        if (slowdown.is_some() || is_too_soon)
            && self.monitor.is_patient_after_heal(self.now)
            && !self.summary.interrupted
            && !self.monitor.is_decided()
        {
            self.deadline = self.now + ASKING_STEP;
            return;
        }

        if let Some(slowdown) = slowdown
            && !self.summary.interrupted
            && !self.monitor.is_decided()
        {
            self.monitor
                .stayed_slow(self.now, slowdown.takes, slowdown.before);
        }
        if self.restart_after_failed_writes() {
            return self.recover_again();
        }
        if self.begin_majorities() {
            self.deadline = self.now;
            return;
        }
        let after = after.max(self.first_recovery.unwrap_or_default());
        self.end_healing(Recovery::Recovered { after });
    }

    /// Has every node serve once more, since the run has taken some away.
    pub(super) fn recover_again(&mut self) {
        self.healed_at = None;
        self.recovered_after = None;
        self.served_nodes.clear();
        self.first_request_at.clear();
        self.forget_present();
        self.deadline = self.now + self.healing_time();
    }

    /// Whether the run goes on until its clients get round to every node. A simulation keeps its
    /// planned times.
    fn may_ask_longer(&self) -> bool {
        let is_patient = self.monitor.is_patient_after_heal(self.now);
        self.real_time.is_some() && is_patient && !self.summary.interrupted
    }

    fn end_healing(&mut self, recovery: Recovery) {
        self.summary.recovery = recovery;
        self.phase = Phase::FinalReads;
        self.deadline = self.now + self.plan.call_timeout + CALL_GRACE;
    }

    /// Whether a completed call shows that a node serves. A read does not if the workload has
    /// updates, since a cluster that has lost its quorum may still answer reads.
    pub(super) fn shows_service(&self, call: &Call) -> bool {
        if self.is_quiet {
            return true;
        }
        if let Some(shows_service) = self.workload.shows_service(call) {
            return shows_service;
        }
        if self.plan.workload.name.is_transactional() {
            return !steps::only_reads(call);
        }
        let mix = self.plan.workload.mix.weights();
        is_update(&call.f) || !mix.iter().any(|(f, weight)| *weight > 0 && is_update(f))
    }

    /// The nodes that have not served since the last heal. A real node that has crashed is not
    /// awaited, since the run has its finding.
    pub(super) fn unserved_nodes(&self) -> Vec<NodeName> {
        let mut silent = self.remaining();
        let has_served = |name: &NodeName| self.has_program || self.served_nodes.contains(name);
        silent.retain(|name| !(has_served(name) && self.is_present(name)));
        if self.real_time.is_some() && self.monitor.has_crash() {
            silent.retain(|name| !self.monitor.has_died(name));
        }
        silent
    }

    /// The nodes that no fault has taken down permanently.
    pub(super) fn remaining(&self) -> Vec<NodeName> {
        let mut nodes = self.nodes.clone();
        nodes.retain(|name| !self.injections.is_lost(name));
        nodes
    }

    /// Whether a node was asked in the first half of the time that it has to serve again, or would
    /// have been if clients did not still wait for answers. A node that is not asked cannot answer.
    pub(super) fn was_asked_in_time(&self, node: &NodeName) -> bool {
        let half = self.deadline - self.plan.recovery / 2;
        let asked = self
            .first_request_at
            .get(node)
            .is_some_and(|asked| *asked <= half);
        self.has_program || asked || self.processes.any_open_since(half)
    }
}
