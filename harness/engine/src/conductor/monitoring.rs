//! Tells the monitor what the conductor knows of faults and calls.

pub(super) mod calm_calls;

use std::collections::BTreeSet;
use std::time::Duration;

use testimony_core::{Call, Ending, Function, Value};

use super::Conductor;
use super::processes::OpenCall;
use super::signal::{Command, Phase, Signal};
use crate::cluster::node::{NodeName, ProcessId};
use crate::finding::{Monitor, Required, Silence};
use crate::plan::Plan;
use crate::recording::summary::Recovery;

/// Some clients of a workload only ever read.
const REDRAWS_MAX: u32 = 16;

/// The longest time that a run waits for a required recovery: one week.
const RECOVERY_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// The monitor for a plan, and the plan with enough time for the recovery that it requires.
pub(super) fn prepare(given: &Plan) -> (Plan, Monitor) {
    let keys = &given.keys;
    let mut plan = given.clone();
    let required = Required {
        recovery: keys.require_recovery.map(|limit| limit.min(RECOVERY_MAX)),
        progress: keys.require_progress,
    };
    plan.recovery = plan.recovery.max(required.recovery.unwrap_or_default());
    let monitor = Monitor::new(plan.node_names(), keys.findings.clone(), required)
        .with_faults(given.declared_faults());
    (plan, monitor)
}

impl Conductor {
    /// The findings of the run. The lab tells it what it sees of the nodes.
    pub fn monitor(&mut self) -> &mut Monitor {
        &mut self.monitor
    }

    /// The nodes that have to serve now, or else stall. The lab tells the monitor whether the
    /// machine lets them run.
    pub fn awaited_nodes(&self) -> Vec<NodeName> {
        match self.phase {
            Phase::Healing if self.majorities.is_some() => {
                let mut nodes = self.remaining();
                nodes.retain(|node| !self.injections.is_down(node));
                nodes
            }
            Phase::Healing if self.healed_at.is_some() => self.unserved_nodes(),
            Phase::FinalReads | Phase::Done => self.remaining(),
            _ => self.monitor.majority(self.now),
        }
    }

    /// Whether the run has come to its planned end, and no node was found silent.
    pub fn has_recovered(&self) -> bool {
        let summary = &self.summary;
        let is_served = matches!(
            summary.recovery,
            Recovery::Recovered { .. } | Recovery::NotAsked
        );
        summary.finished && !summary.interrupted && is_served
    }

    /// The keys that clients have used.
    pub fn used_keys(&self) -> Vec<Value> {
        let script = self.plan.script.iter().flat_map(|script| &script.calls);
        let listed = script.filter_map(|call| call.call().key);
        let drawn = self.workload.touched().iter().cloned();
        Vec::from_iter(BTreeSet::from_iter(drawn.chain(listed)))
    }

    pub(super) fn monitor_signal(&mut self, signal: &Signal) {
        self.monitor.tick(self.now);
        self.injections.stalled_since = self.monitor.stalled_since(self.now);
        self.injections.refusing = self.monitor.refusing().cloned().collect();
        match signal {
            Signal::Injected { injection } => self.monitor.injected(self.now, *injection),
            Signal::Healed { injection } => self.monitor.healed(self.now, *injection),
            Signal::HealFailed { injection, .. } => self.monitor.heal_failed(self.now, *injection),
            Signal::Interrupted => self.monitor.interrupted(self.now),
            Signal::Status(status) => self.monitor.status(self.now, status),
            _ => {}
        }
        self.injections.without_process = self.monitor.faults_without_process().collect();
        self.injections.allowed_restarts = self.monitor.allowed_restarts(self.now);
        self.injections.is_held =
            self.monitor.holds_faults(self.now) || self.injections.holds_restart(self.now);
        self.injections.restart_patience = self.monitor.restart_patience();
        let limit = self.plan.verify_timeout;
        self.injections.is_catching_up = self.injections.is_readmitting()
            && self.monitor.is_advancing(&self.nodes, limit, self.now);
        // Only a real run ends its faults early. A simulation's recording must depend on its plan
        // alone.
        if self.real_time.is_some() && self.monitor.has_seen_enough() {
            self.end_faults();
        }
    }

    /// Only failed updates show that progress is overdue, so no client then waits in a read.
    pub(super) fn draw_from_workload(&mut self, process: ProcessId) -> Call {
        if self.fills_backlog() {
            // A snapshot may drop any one of these writes, and a later write of its key would hide
            // that. Under a weaker promise, one final read of a key would show little.
            if self.plan.weaker_promise().is_none()
                && let Some(write) = self.workload.write_once()
            {
                self.written_once.extend(write.key.clone());
                return write;
            }
            return self.workload.cheapest_update(process, self.now);
        }

        let mut call = self.workload.next(process, self.now);
        if !self.monitor.is_progress_due(self.now) {
            return call;
        }

        for _ in 0..REDRAWS_MAX {
            if call.f != Function::Read || self.shows_service(&call) {
                break;
            }
            call = self.workload.redraw(process, &call, self.now);
        }
        call
    }

    /// Whether the next call only serves to make a real node fall behind. Some calls stay as they
    /// are drawn, so that reads and watches go on meanwhile.
    fn fills_backlog(&self) -> bool {
        const DRAWN_ONE_IN: u64 = 20;

        self.real_time.is_some()
            && self.injections.backlog().is_some()
            && !self.summary.invoked().is_multiple_of(DRAWN_ONE_IN)
    }

    /// Ends the excuses of the faults that are over, and keeps the next such faults at a distance.
    pub(super) fn follow_excuses(&mut self) {
        let injections = &self.injections;
        self.monitor.end_excuses(self.now, |injection| {
            injections.in_effect().all(|(other, ..)| other != injection)
        });
        self.monitor.observations().spaced_out = injections.spaced_out;
        self.injections.too_soon = self.monitor.too_soon(self.now);
    }

    pub(super) fn monitor_commands(&mut self, commands: &[Command]) {
        for command in commands {
            match command {
                Command::Inject {
                    injection,
                    kind,
                    action,
                } => {
                    self.monitor.excusing(self.now, *injection, *kind);
                    self.monitor.injecting(self.now, *injection, action);
                    if kind.is_for_good() {
                        self.monitor.never_heals(*injection);
                    }
                }
                Command::Invoke { call, node, .. } => {
                    if self.draws() {
                        self.monitor.call_began(node, &call.f);
                    }
                    if self.shows_service(call) {
                        self.monitor.called(self.now, self.draws());
                    }
                }
                Command::Heal { injection } => self.monitor.healing(self.now, *injection),
                _ => {}
            }
        }
    }

    pub(super) fn monitor_call(&mut self, process: ProcessId, open: &OpenCall, ending: &Ending) {
        // A failed call of any kind counts as asking the node, because clients whose reads hang
        // cannot call an update.
        let is_after_heal = self.healed_at.is_some_and(|heal| open.invoked_at >= heal);
        if is_after_heal && !matches!(ending, Ending::Ok(_)) {
            self.first_request_at
                .entry(open.node.clone())
                .or_insert(open.invoked_at);
        }

        self.note_calm_call(open, ending);
        if self.shows_service(&open.call) {
            self.monitor_update(process, open, ending);
        }
        self.monitor.call_ended(&open.node, &open.call.f, ending);
    }

    fn monitor_update(&mut self, process: ProcessId, open: &OpenCall, ending: &Ending) {
        match ending {
            Ending::Ok(_) => self.monitor.served(self.now, &open.node),
            Ending::Fail(error) | Ending::Info(error) => {
                let home = self.plan.home(process);
                self.monitor
                    .refused(open.invoked_at, self.now, &home, &open.node, error);
                if self.is_prompt(open) && self.is_present(&open.node) {
                    self.monitor.refused_promptly(self.now, &open.node);
                }
            }
        }
    }

    /// How much longer to wait for nodes that have not served in the plan's time, if at all.
    pub(super) fn extra_wait_for(&mut self, silent: &[NodeName]) -> Option<Duration> {
        let unanswering = silent.iter().filter(|node| !self.is_present(node));
        let silence = Silence {
            nodes: silent.to_vec(),
            unanswering: unanswering.cloned().collect(),
            recovery: self.plan.recovery,
            is_interrupted: self.summary.interrupted,
            may_be_overload: self.load.lowered().is_some(),
        };
        self.monitor.not_recovered(self.now, &silence)
    }
}
