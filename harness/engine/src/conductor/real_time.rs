//! Adjustments for real processes, where the machine may be slow and a client may fail over.

use std::collections::BTreeSet;
use std::time::Duration;

use testimony_core::{Call, Value};

use super::Conductor;
use super::signal::Phase;
use crate::cluster::node::NodeName;
use crate::cluster::status::ClusterStatus;
use crate::plan::CALL_GRACE;
use crate::recording::stretch::{Stretch, least_limit};

/// The conductor's additional state in a run on real processes.
#[derive(Clone, Debug)]
pub(super) struct RealTime {
    limits: Stretch,
    /// The keys on which a call has completed; `None` once a call without a key has.
    answered: Option<BTreeSet<Value>>,
    /// The nodes that have answered the lab since the last heal.
    present: BTreeSet<NodeName>,
}

impl Conductor {
    /// The same run on real processes, whose cluster first served after `first_start`. A slow
    /// machine makes it longer and never weaker: its limits are those of [`Stretch::new`], and a
    /// late fault postpones the rest of the schedule.
    #[must_use]
    pub fn in_real_time(mut self, first_start: Duration) -> Self {
        let limits = Stretch::new(&self.plan, first_start);
        self.plan.verify_timeout = limits.verify_timeout;
        self.plan.recovery = limits.recovery;
        self.plan.final_reads = limits.final_reads;
        self.injections.stretch(&limits);
        let tempo = self.tempo.clone().unwrap_or_default();
        self.injections.follow(tempo, limits.recovery);
        self.monitor.in_real_time(first_start);
        self.load.follows_time_outs = true;
        self.real_time = Some(RealTime {
            limits,
            answered: Some(BTreeSet::new()),
            present: BTreeSet::new(),
        });
        self = self.needing_an_answer();
        if self.planned_warm_up.is_some() {
            self.plan.warm_up = self.plan.warm_up.max(least_limit(first_start));
        }
        self
    }

    /// The limits of a run [in real time](Self::in_real_time), and how far it has stretched.
    pub fn stretch(&self) -> Option<Stretch> {
        let mut stretch = self.real_time.as_ref()?.limits.clone();
        stretch.stretched_by = self.injections.behind();
        stretch.limit = self.injections.lag_limit();
        stretch.first_failover = self.injections.first_failover();
        stretch.replicas_equal_after = self.monitor.replicas_equal_after();
        Some(stretch)
    }

    /// Postpones the end of the faults by the time that the schedule has lost since the last step.
    pub(super) fn keep_time(&mut self) {
        if self.phase == Phase::Faults {
            self.deadline = self.deadline + self.injections.keep_time(self.now);
        }
    }

    /// How long the last heals may take.
    pub(super) fn healing_time(&self) -> Duration {
        match self.real_time {
            Some(_) => self
                .plan
                .recovery
                .max(self.plan.verify_timeout + CALL_GRACE),
            None => self.plan.recovery,
        }
    }

    /// Whether the node has answered a status request since the last heal; always true in a
    /// simulation. A completed call does not show that a real node is up, because its client may
    /// have failed over.
    pub(super) fn is_present(&self, node: &NodeName) -> bool {
        let real_time = self.real_time.as_ref();
        real_time.is_none_or(|real_time| real_time.present.contains(node))
    }

    /// Notes the nodes that answer a status request after the last heal. One answer is enough,
    /// because on a busy machine many come too late to count.
    pub(super) fn note_present(&mut self, status: &ClusterStatus) {
        if let (Some(real_time), Some(_)) = (&mut self.real_time, self.healed_at) {
            let alive = status.nodes.iter().filter(|(_, node)| node.alive);
            real_time
                .present
                .extend(alive.map(|(name, _)| name.clone()));
        }
    }

    pub(super) fn forget_present(&mut self) {
        if let Some(real_time) = &mut self.real_time {
            real_time.present.clear();
        }
    }

    /// Records the key of a completed call, so that the key must be read at the end. After a call
    /// without a key, all keys must.
    pub(super) fn note_completed(&mut self, call: &Call) {
        let Some(real_time) = &mut self.real_time else {
            return;
        };
        match (&mut real_time.answered, &call.key) {
            (Some(keys), Some(key)) if !keys.contains(key) => drop(keys.insert(key.clone())),
            (answered, None) => *answered = None,
            _ => {}
        }
    }

    /// Whether the key needs a final read, because it may hold acknowledged data that could be
    /// lost.
    pub(super) fn must_be_read(&self, key: &Value) -> bool {
        let answered = self
            .real_time
            .as_ref()
            .and_then(|real_time| real_time.answered.as_ref());
        answered.is_none_or(|keys| keys.contains(key))
    }
}
