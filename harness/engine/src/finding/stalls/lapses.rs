//! Notices a node that has stopped serving although no fault keeps it from that.
//!
//! The gaps between faults are short, so the time of such a *lapse* adds up from one gap to the
//! next, until the node serves or is restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::outages::HOLD_AFTER;
use super::owed::OwedTime;
use crate::cluster::node::NodeName;

/// How long a lapse has to last before it counts.
#[derive(Clone, Copy)]
pub(in crate::finding) struct Threshold {
    /// For a node that has no election and no fault of its own to recover from.
    pub(super) sudden: Duration,
    /// For any other node, which may be waiting for an election.
    after_fault: Duration,
}

impl Threshold {
    /// A planned restart loses nothing if it waits for the next answer.
    pub(in crate::finding) const FOR_PLANNED: Threshold = Threshold {
        sudden: Duration::from_millis(50),
        after_fault: HOLD_AFTER,
    };
    /// A strike cannot wait, and is aimed at the very moments in which a node is busy.
    pub(in crate::finding) const FOR_STRIKES: Threshold = Threshold {
        sudden: Duration::from_secs(1),
        after_fault: Duration::from_secs(10),
    };
}

/// What the faults may explain during a stretch of time.
pub(in crate::finding) struct FaultEffects<'a> {
    pub(in crate::finding) hit: BTreeSet<&'a NodeName>,
    /// Whether no fault is in effect which could keep a node from serving.
    pub(in crate::finding) is_calm: bool,
    /// Whether the cluster has served since a fault last began or ended.
    pub(in crate::finding) has_settled: bool,
}

/// The lapses of all nodes that clients have called.
#[derive(Clone, Debug, Default)]
pub(in crate::finding) struct Lapses(BTreeMap<NodeName, Lapse>);

#[derive(Clone, Debug, Default)]
struct Lapse {
    open_calls: u32,
    /// How many updates have failed since the node last served.
    failed_updates: u64,
    owed: OwedTime,
    is_sudden: bool,
    /// Whether a fault has hit the node since it last served.
    was_hit: bool,
}

impl Lapse {
    fn exceeds(&self, threshold: Threshold) -> bool {
        let least = if self.is_sudden {
            threshold.sudden
        } else {
            threshold.after_fault
        };
        self.owed.exceeds(least)
    }

    fn end(&mut self) {
        self.failed_updates = 0;
        self.owed.length = Duration::ZERO;
    }
}

impl Lapses {
    pub(in crate::finding) fn call_began(&mut self, node: &NodeName) {
        self.0.entry(node.clone()).or_default().open_calls += 1;
    }

    pub(in crate::finding) fn call_ended(&mut self, node: &NodeName, has_completed: bool) {
        let Some(lapse) = self.0.get_mut(node) else {
            return;
        };
        lapse.open_calls = lapse.open_calls.saturating_sub(1);
        if has_completed && lapse.open_calls == 0 && lapse.failed_updates == 0 {
            lapse.end();
        }
    }

    pub(in crate::finding) fn update_failed(&mut self, node: &NodeName) {
        if let Some(lapse) = self.0.get_mut(node) {
            lapse.failed_updates += 1;
        }
    }

    /// `is_calm` says that no fault is in effect which could keep the node from serving again.
    pub(in crate::finding) fn served(&mut self, node: &NodeName, is_calm: bool) {
        if let Some(lapse) = self.0.get_mut(node) {
            lapse.owed.answered();
            lapse.is_sudden = is_calm;
            lapse.was_hit = false;
            lapse.end();
        }
    }

    /// Ends the lapse of a node that has a new process, or that need not serve.
    pub(in crate::finding) fn forget(&mut self, node: &NodeName) {
        if let Some(lapse) = self.0.get_mut(node) {
            lapse.end();
        }
    }

    /// A fault begins or ends, and may cause an election. It does not explain an earlier lapse.
    pub(in crate::finding) fn expect_election(&mut self) {
        for lapse in self.0.values_mut() {
            lapse.is_sudden &= lapse.exceeds(Threshold::FOR_PLANNED);
        }
    }

    pub(in crate::finding) fn pass(&mut self, time: Duration, faults: &FaultEffects<'_>) {
        for (node, lapse) in &mut self.0 {
            // Once the cluster serves again, a fault of other nodes explains no silence.
            let is_hit = faults.hit.contains(node);
            lapse.was_hit |= is_hit;
            lapse.is_sudden |= faults.has_settled && !lapse.was_hit;

            let can_serve = faults.is_calm || (faults.has_settled && !is_hit);
            if can_serve && (lapse.open_calls > 0 || lapse.failed_updates > 0) {
                lapse.owed.length += time;
            }
        }
    }

    pub(in crate::finding) fn longer_than(&self, threshold: Threshold) -> Vec<NodeName> {
        self.0
            .iter()
            .filter(|(_, lapse)| lapse.exceeds(threshold))
            .map(|(node, _)| node.clone())
            .collect()
    }

    pub(in crate::finding) fn failed_updates(&self, node: &NodeName) -> u64 {
        self.0.get(node).map_or(0, |lapse| lapse.failed_updates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_of_another_node_explains_a_silence_only_until_the_cluster_serves() {
        let [paused, silent] = [1, 2].map(NodeName::numbered);
        let mut faults = FaultEffects {
            hit: BTreeSet::from([&paused]),
            is_calm: false,
            has_settled: false,
        };
        let mut lapses = Lapses::default();
        lapses.call_began(&paused);
        lapses.call_began(&silent);

        lapses.pass(Duration::from_secs(5), &faults);
        assert!(lapses.longer_than(Threshold::FOR_PLANNED).is_empty());
        faults.has_settled = true;
        lapses.pass(Duration::from_millis(100), &faults);
        assert_eq!(lapses.longer_than(Threshold::FOR_PLANNED), [silent]);
    }
}
