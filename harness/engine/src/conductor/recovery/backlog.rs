//! The control for load. A cluster that works off a backlog gets fewer calls, so that the run's own
//! load is never the cause of a stall.

use std::time::Duration;

use super::load::MeasuredCall;
use crate::cluster::node::NodeName;
use crate::conductor::Conductor;
use crate::finding::Waiting;
use crate::units::nanos::Nanos;

impl Conductor {
    /// Decides whether a simulation goes on waiting for `nodes`, which have had `limit` from
    /// `since` on. While they advance it does, and lowers its load.
    pub fn judge_overdue(
        &mut self,
        now: Nanos,
        nodes: &[NodeName],
        since: Nanos,
        limit: Duration,
    ) -> Waiting {
        let waiting = self.monitor.judge_wait_since(since, nodes, limit, now);
        if matches!(waiting, Waiting::Prolonged(_)) {
            self.lower_load(now);
        }
        waiting
    }

    /// Whether the run has lowered its load, and so may take far longer than planned.
    pub fn has_lowered_load(&self) -> bool {
        self.load.lowered().is_some()
    }

    /// Lowers the load of a simulation whose `silent` nodes have used up the time for recovery, if
    /// they advance. A real run has lowered its load by then.
    pub(super) fn relieve_if_advancing(&mut self, silent: &[NodeName]) {
        let is_advancing = self
            .monitor
            .is_advancing(silent, self.plan.recovery, self.now);
        if self.real_time.is_none() && is_advancing {
            self.lower_load(self.now);
        }
    }

    pub(in crate::conductor) fn fit_load(&mut self, call: &MeasuredCall) {
        self.load.note(self.now, call);

        // Without positions a backlog looks like a hang, so the second half of the shortest wait
        // has to tell them apart.
        let shortest_wait = self
            .plan
            .recovery
            .min(self.patience.unwrap_or(Duration::MAX));
        let may_have_backlog = !self.monitor.sees_positions()
            && !self.load.timed_out_for(self.now).is_zero()
            && self.load.timed_out_for(self.now) + self.plan.call_timeout >= shortest_wait / 2;
        if self.real_time.is_none() && may_have_backlog {
            return self.lower_load(self.now);
        }
        self.apply_load();
    }

    fn lower_load(&mut self, now: Nanos) {
        // Listed calls keep their times.
        if self.draws() {
            self.load.lower(now);
            self.apply_load();
        }
    }

    fn apply_load(&mut self) {
        self.processes.calls_at_once = self.load.calls_at_once();
        self.monitor.set_overloaded(self.load.is_overloaded());
        self.monitor.observations().lowered_load = self.load.lowered();
    }
}
