//! Watches a real cluster for two stalls in the middle of a run, which a later fault or heal would
//! cure and so hide.

use std::time::Duration;

use super::{ATTEMPTS_MIN, ran_together};
use crate::cluster::node::NodeName;
use crate::cluster::status::ClusterStatus;
use crate::finding::patience::{Patience, Wait, Waiting};
use crate::finding::record::{Finding, FindingKind, Symptom};
use crate::units::nanos::Nanos;
use crate::units::span;

/// The planned faults wait for a cluster that has not served for so long under no fault. A shorter
/// outage is mostly an election, and a fault in the middle of one is a good test.
pub(super) const HOLD_AFTER: Duration = Duration::from_secs(2);
/// How long a majority may answer nothing at all, unless the scenario sets a patience. The fault
/// with which a hunt measures the failover lasts 30 s.
pub(in crate::finding) const FROZEN_FOR: Duration = Duration::from_secs(20);

/// A time in which updates were called and none completed, and in which no fault began or ended.
#[derive(Clone, Debug)]
pub(in crate::finding) struct Downtime {
    wait: Wait,
    failed_updates: u64,
    /// When the first new leader of this outage took over.
    elected_at: Option<Nanos>,
    /// Since when no node of the connected majority has answered a status request.
    mute: Option<Wait>,
}

impl Downtime {
    pub(in crate::finding) fn new(wait: Wait) -> Self {
        Downtime {
            wait,
            failed_updates: 0,
            elected_at: None,
            mute: None,
        }
    }

    pub(in crate::finding) fn note_failure(&mut self) {
        self.failed_updates += 1;
    }

    /// Notes an election, which restarts the time until faults are held back: a fault on a new
    /// leader is a good test. Endless elections are a stall, so only the first counts.
    pub(in crate::finding) fn note_election(&mut self, now: Nanos) {
        self.elected_at.get_or_insert(now);
    }

    pub(in crate::finding) fn is_long(&self, now: Nanos) -> bool {
        now.since(self.elected_at.unwrap_or(self.wait.since)) >= HOLD_AFTER
    }

    /// The stall of a cluster under no fault, once it has used up its `limit`. `advance` is the
    /// wait since any node last advanced.
    pub(in crate::finding) fn judge_without_fault(
        &self,
        now: Nanos,
        limit: Duration,
        advance: Option<Wait>,
        patience: &Patience,
    ) -> Option<Finding> {
        let Waiting::Over(excuse) = patience.judge(self.wait, advance, limit, now) else {
            return None;
        };
        if self.failed_updates < ATTEMPTS_MIN {
            return None;
        }
        let text = format!(
            "No fault was in effect from {} on, but the cluster completed no update within {}.",
            self.wait.since,
            span::format(limit)
        );
        let finding = Finding::new(FindingKind::Stall, now, Vec::new(), text);
        Some(finding.showing(Symptom::Outage).with_any(excuse))
    }

    /// The stall of a `majority` that a fault on other nodes has frozen. A node that answers with
    /// an error is not frozen: a system without a failover may say that it has no leader.
    pub(in crate::finding) fn judge_majority(
        &mut self,
        now: Nanos,
        majority: &[NodeName],
        status: &ClusterStatus,
        limit: Duration,
        patience: &Patience,
    ) -> Option<Finding> {
        let is_mute = |node: &NodeName| {
            let answer = status.nodes.get(node);
            answer.is_some_and(|answer| !answer.alive && answer.trouble.is_none())
        };
        if !majority.iter().all(is_mute) {
            self.mute = None;
            return None;
        }
        let mute = *self.mute.get_or_insert(patience.begin(now));
        if patience.waited(mute, now) < limit {
            return None;
        }
        let text = format!(
            "{}, but from {} on answered no status request and completed no update for {}.",
            ran_together(majority),
            mute.since,
            span::format(limit)
        );
        let finding = Finding::new(FindingKind::Stall, now, majority.to_vec(), text);
        Some(finding.showing(Symptom::Frozen))
    }
}
