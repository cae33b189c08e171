//! The healing phase: every fault is undone, and then every node that is left has to serve again.

pub(super) mod load;
pub(super) mod lower_rate;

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
        self.summary.worked = self.now.since(self.started_at);
        let warm_up = self
            .least_warm_up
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

    /// Advances the healing phase. It first waits until all faults are healed, and then until every
    /// node serves or its time is up.
    pub(super) fn advance_healing(&mut self) {
        let Some(healed_at) = self.healed_at else {
            return self.await_heals();
        };
        if let Some(after) = self.recovered_after {
            return self.end_healing_if_judged(after);
        }

        // A plan that lists its calls makes all of them first, and may then end without probing.
        let is_late = self.is_late();
        if let Some(calls) = &mut self.calls {
            if !calls.are_over() && !is_late {
                return;
            }
            // A shrunk run that already has a finding does not probe its nodes: the calls would
            // only lengthen its report.
            if calls.is_shrunk && self.monitor.is_decided() {
                return self.end_healing(Recovery::NotAsked);
            }
            // No listed update has taken effect, so probes have to show that the nodes serve.
            if calls.lack_service() {
                if is_late || !self.processes.any_open() {
                    calls.turn_to_probes();
                    self.deadline = self.now + self.plan.recovery;
                }
                return;
            }
            if !calls.probes {
                return self.end_healing(Recovery::NotAsked);
            }
        }

        if self.real_time.is_some() {
            self.lower_rate.note_waiting(is_late);
        }

        let mut unserved_nodes = self.unserved_nodes();
        if unserved_nodes.is_empty() {
            self.monitor.recovered(self.now);
            let after = self.now.since(healed_at);
            self.recovered_after = Some(after);
            return self.end_healing_if_judged(after);
        }
        if !is_late {
            return;
        }

        // The time is up, but a node that was not asked in time could not have answered.
        unserved_nodes.retain(|name| self.was_asked_in_time(name));
        if unserved_nodes.is_empty() && self.may_ask_longer() {
            self.deadline = self.now + ASKING_STEP;
            return;
        }
        if let Some(longer) = self.extra_wait_for(&unserved_nodes) {
            self.deadline = self.now + longer;
            return;
        }

        if unserved_nodes.is_empty() {
            self.end_healing(Recovery::NotAsked);
        } else {
            let silent = unserved_nodes.iter().map(ToString::to_string).collect();
            self.end_healing(Recovery::NotRecovered { silent });
        }
    }

    /// Begins the time for recovery once all faults are healed, or their heals are given up.
    fn await_heals(&mut self) {
        if self.is_late() && self.injections.awaits_restart() {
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
        let slowdown = self.load.slowdown();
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
        self.end_healing(Recovery::Recovered { after });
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
        let has_served = |name: &NodeName| self.has_program || self.served.contains(name);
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
        let asked = self.asked.get(node).is_some_and(|asked| *asked <= half);
        self.has_program || asked || self.processes.any_open_since(half)
    }
}
