//! The end of a run: whether the members are back, the nodes serve and the replicas are equal.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Monitor, Notice};
use crate::cluster::node::NodeName;
use crate::finding::excuses::Excusable;
use crate::finding::patience::{Wait, Waiting};
use crate::finding::record::{Finding, FindingKind, Symptom, listed, rounded};
use crate::finding::replicas::{Convergence, ReplicaState, Settling};
use crate::finding::stalls::Silence;
use crate::proof::{EndRecord, Excuse, Proof, Unchecked};
use crate::units::nanos::Nanos;
use crate::units::span;

/// The lab tells the user when it has waited this long for the replicas.
const NOTICE_AFTER: Duration = Duration::from_secs(5);
/// The longest pause between two checks on silent nodes. The lab's next report may show that a node
/// is gone, or the user may interrupt.
const RECOVERY_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The end of a run counts as starved if it has lost more than `1 / STARVED_PARTS` of its time.
const STARVED_PARTS: u32 = 4;

/// The lab's interface to the end of a run.
impl Monitor {
    /// The nodes that the lab has to add to the members now, although they may be members. It
    /// reports each result to [`member_answered`](Self::member_answered).
    pub fn take_member_requests(&mut self, now: Nanos) -> Vec<NodeName> {
        self.members.take_requests(now)
    }

    /// The cluster has confirmed that the node is a member, or has failed to.
    pub fn member_answered(&mut self, now: Nanos, node: &NodeName, is_member: bool) {
        self.members.answered(now, node, is_member);
    }

    /// Returns whether every removed node is confirmed as a member again. If so, it records
    /// [`Proof::Members`].
    pub fn has_all_members(&mut self) -> bool {
        let has_all = self.outsiders().is_empty();
        if has_all {
            self.saw(Proof::Members);
        }
        has_all
    }

    /// Returns whether to stop waiting for removed nodes to be members again. If the time limit is
    /// the reason, it reports those nodes.
    pub fn give_up_members(&mut self, now: Nanos) -> bool {
        if self.is_decided() || self.faults.has_unhealed() {
            return true;
        }
        if self.is_patient_after_heal(now) {
            return false;
        }
        let outside = self.outsiders();
        let text = format!("{} may have stayed outside the members.", listed(&outside));
        let finding = Finding::new(FindingKind::Stall, now, outside, text);
        self.report(
            finding
                .showing(Symptom::Outside)
                .with_excuse(Excuse::NoMember),
        );
        true
    }

    /// Checks whether the replicas on `nodes` have become equal after the final reads. Returns
    /// whether the comparison is over; until then the lab reads the `states` again.
    pub fn settle(
        &mut self,
        now: Nanos,
        mut nodes: BTreeMap<NodeName, Convergence>,
        mut states: BTreeMap<NodeName, ReplicaState>,
    ) -> bool {
        // A node that a fault has damaged or taken down for good need not equal the others.
        let left_out = nodes.extract_if(.., |node, _| self.faults.is_damaged_or_lost(node));
        self.end.left_out.extend(left_out.map(|(node, _)| node));
        states.retain(|node, _| nodes.contains_key(node));

        self.compare(now, states.clone());

        // Waiting is pointless if the run has already failed, or if a fault could not be healed.
        if self.is_decided() || self.faults.has_unhealed() {
            return true;
        }
        self.poll_convergence(now, &nodes, &states)
    }

    /// Compares the nodes' latest states and records the result. Returns whether it is final.
    fn poll_convergence(
        &mut self,
        now: Nanos,
        nodes: &BTreeMap<NodeName, Convergence>,
        states: &BTreeMap<NodeName, ReplicaState>,
    ) -> bool {
        let limit = self.limit();
        let advance = self.advances.latest(&self.nodes);
        // The lab compares either the status fields that the nodes must agree on, or their data.
        let (comparison, proof) = match &mut self.statuses {
            Some(statuses) => (statuses, Proof::Agreement),
            None => (&mut self.replicas, Proof::Replicas),
        };
        comparison.is_repeat = self.rules.recurred.contains(&proof);

        match comparison.settle(now, nodes, states, advance, &self.patience, limit) {
            Settling::Pending(waited) => {
                self.keep_waiting_for_replicas(waited, limit);
                return false;
            }
            Settling::Equal if proof == Proof::Replicas && self.replicas.has_constant_digest() => {
                self.replicas.equal_after = None;
                self.end.observations.has_constant_digest = true;
                self.cannot_check(Unchecked::Replicas);
            }
            Settling::Equal => self.saw(proof),
            Settling::Failed(finding) => self.report_divergence(finding),
        }
        true
    }

    /// Has removed nodes added again so that they can catch up, and tells the user of a long wait.
    fn keep_waiting_for_replicas(&mut self, waited: Duration, limit: Duration) {
        self.members.begin_to_ask();
        if waited >= NOTICE_AFTER {
            let limit = span::format(limit);
            let notice = format!("the replicas are not equal yet; they get {limit}");
            self.notice.get_or_insert(Notice::new(notice));
        }
    }

    /// Records that the comparison of the replicas has failed.
    fn report_divergence(&mut self, finding: Finding) {
        // A node that is no member gets no updates, and so may stay behind.
        let may_be_outside = finding
            .nodes
            .iter()
            .all(|node| self.members.may_be_outside(node));
        if may_be_outside {
            self.found.push(finding.with_excuse(Excuse::NoMember));
        } else {
            self.found.push(finding);
        }
    }

    /// Makes [`settle`](Self::settle) compare the status fields that `findings.agree` lists from
    /// now on, in place of the replicas' data.
    pub fn turn_to_statuses(&mut self) {
        self.statuses.get_or_insert_default().compares_status_fields = true;
    }

    /// The run has ended before [`settle`](Self::settle) came to a result.
    pub fn leave_unsettled(&mut self, now: Nanos) {
        let text = "The run ended before the replicas were seen to be equal.".to_owned();
        let finding = Finding::untested(FindingKind::Divergence, now, text);
        self.report(finding.because("not compared"));
    }

    /// Reports that the workload program has completed no operation after the last heal.
    /// `was_awaited` says that the lab could follow its operations, and waited for the whole limit.
    pub fn workload_stalled(&mut self, now: Nanos, was_awaited: bool) {
        if self.has_any_died() {
            return;
        }

        let mut text = "The workload program completed no operation".to_owned();
        let mut excuse = self.idle_workload_excuse();
        if was_awaited {
            let limit = span::format(self.limit_after_heal());
            text += &format!(" within {limit} of the last heal.");
            excuse = excuse.or(self.recovery_excuse(now));
        } else {
            text += " after the last heal.";
            excuse = excuse.or(Some(Excuse::NotAwaited));
        }

        let finding = Finding::new(FindingKind::Stall, now, Vec::new(), text);
        self.report(finding.showing(Symptom::IdleWorkload).with_any(excuse));
    }

    /// Looks for a setting or a fault that allows the workload program to make no progress.
    fn idle_workload_excuse(&self) -> Option<Excuse> {
        if !self.rules.stall && self.required.recovery.is_none() {
            Some(Excuse::SwitchedOff)
        } else if !self.faults.damaged.is_empty() {
            Some(Excuse::AfterDamage)
        } else if self.is_under_fault() {
            Some(Excuse::Unhealed)
        } else {
            None
        }
    }

    /// Why the wait for the cluster's recovery has ended without showing that it is stuck.
    fn recovery_excuse(&self, now: Nanos) -> Option<Excuse> {
        match self.judge_cluster_recovery(now) {
            Waiting::Within(_) => Some(Excuse::Starved),
            Waiting::Prolonged(_) => Some(Excuse::Advancing),
            Waiting::Over(excuse) => excuse,
        }
    }

    fn judge_cluster_recovery(&self, now: Nanos) -> Waiting {
        let wait = self.recovery.unwrap_or_default();
        self.judge_recovery(wait, &self.nodes, self.limit_after_heal(), now)
    }

    /// Records that a check which the run needs in order to pass has succeeded.
    pub fn saw(&mut self, proof: Proof) {
        self.end.seen.insert(proof);
    }

    /// Records that the lab has refused this system call, now or earlier.
    pub fn refused_call(&mut self, now: Nanos, name: &str) {
        let refused = &mut self.end.observations.refused_calls;
        refused.entry(name.to_owned()).or_insert(now);
    }

    /// Records that no node wrote anything in which to search for the scenario's patterns.
    pub fn saw_no_output(&mut self) {
        self.end.observations.has_no_output = true;
    }

    /// Records that the run cannot make a check. It then does not owe that check's proof.
    pub fn cannot_check(&mut self, unchecked: Unchecked) {
        self.end.observations.unchecked.insert(unchecked);
    }

    /// Whether the scenario lets a stall be a finding at this time.
    pub fn judges_stalls(&self, now: Nanos) -> bool {
        self.rules.stall
            && self.faults.damaged.is_empty()
            && !self.excuses.cover(Excusable::Stall, now)
    }

    /// How long a real cluster gets to recover, and its replicas to become equal.
    pub fn limit(&self) -> Duration {
        self.patience.limit(self.rules.patience)
    }

    /// Whether the cluster still has time to recover. That counts from the last heal, leaves out
    /// the time in which the machine was starved, and goes on while a node advances.
    pub fn is_patient_after_heal(&self, now: Nanos) -> bool {
        !matches!(self.judge_cluster_recovery(now), Waiting::Over(_))
    }

    /// When the time of faults was over and all of them were healed, if that has happened.
    pub fn healed_at(&self) -> Option<Nanos> {
        Some(self.recovery?.since)
    }

    /// When a fault last began or ended, if there was any.
    pub fn last_fault_at(&self) -> Option<Nanos> {
        self.faults.last_change
    }

    /// Whether a fault has begun and is not known to be healed.
    pub fn is_under_fault(&self) -> bool {
        self.faults.in_effect().next().is_some()
    }

    /// The final checks that have succeeded until `now`, and whether the machine was overloaded
    /// since the last heal.
    pub fn end_record(&self, now: Nanos) -> EndRecord {
        let mut record = self.end.clone();
        record
            .observations
            .calm_calls
            .retain(|_, calls| calls.unsuccessful() > 0);
        record.observations.lacks_terms = !self.all_leaders.has_claims();
        if !record.observations.excusing_faults_ended.is_empty() {
            record.observations.ended_at = Some(now);
        }
        if let Some(wait) = self.recovery {
            let passed = now.since(wait.since);
            let lost = passed - self.patience.waited(wait, now);
            record.starved = lost * STARVED_PARTS > passed;
        }
        record
    }

    fn limit_after_heal(&self) -> Duration {
        self.required.recovery.unwrap_or(self.limit())
    }

    /// The removed nodes that are not confirmed as members again, except damaged or lost ones.
    fn outsiders(&self) -> Vec<NodeName> {
        let mut nodes = self.nodes.clone();
        nodes.retain(|node| {
            self.members.may_be_outside(node) && !self.faults.is_damaged_or_lost(node)
        });
        nodes
    }
}

/// The conductor's interface to the end of a run.
impl Monitor {
    /// Begins the wait for recovery, once the last heal is over or was given up.
    pub(crate) fn await_recovery(&mut self, now: Nanos) {
        self.recovery = Some(self.patience.begin(now));
        self.progress = None;
        self.outage = None;
        // A simulation asks to add removed nodes again only once a node is silent or behind, since
        // each request would change its recording.
        if self.is_real {
            self.members.begin_to_ask();
        }
    }

    /// Notes that every node serves again, and reports a stall if that took longer than required.
    pub(crate) fn recovered(&mut self, now: Nanos) {
        let wait = self.recovery.unwrap_or_default();
        let after = now.since(wait.since);
        self.patience.measure(after);
        self.has_recovered = true;
        self.notice = None;
        let Some(limit) = self.required.recovery else {
            return;
        };
        if after <= limit || self.has_any_died() {
            return;
        }
        let text = format!(
            "Every node served {} after the last heal, not within {}.",
            rounded(after),
            span::format(limit)
        );
        let finding = Finding::new(FindingKind::Stall, now, Vec::new(), text);
        let mut finding = finding.showing(Symptom::SlowRecovery);
        if self.patience.waited(wait, now) <= limit {
            finding = finding.with_excuse(Excuse::Starved);
        }
        self.report(finding);
    }

    /// Reports that a bare majority does not serve. It need not if a member may be missing.
    pub(crate) fn report_needed_nodes(&mut self, finding: Finding) {
        let excuse = (!self.outsiders().is_empty()).then_some(Excuse::NoMember);
        self.report(finding.with_any(excuse));
    }

    /// Reports that an update still takes this long at best, where it took `before` without faults.
    pub(crate) fn stayed_slow(&mut self, now: Nanos, takes: Duration, before: Duration) {
        let text = format!(
            "The cluster had kept up before the faults, but then served only under less load: an \
             update took {} or more, where it had taken {}.",
            rounded(takes),
            rounded(before.max(Duration::from_millis(1)))
        );
        let is_advancing = self.recovery_excuse(now) == Some(Excuse::Advancing);
        let excuse = if self.rules.stall && is_advancing {
            Excuse::Advancing
        } else if self.rules.stall {
            Excuse::LowerLoad
        } else {
            Excuse::SwitchedOff
        };
        let finding = Finding::new(FindingKind::Stall, now, Vec::new(), text);
        self.report(finding.showing(Symptom::Slowdown).with_excuse(excuse));
    }

    /// Decides whether to keep waiting for the silent nodes: those that have not served since the
    /// last heal, although the plan's time for recovery is over. Returns how much longer to wait.
    /// `None` ends the wait, after a stall or a crash has been reported if the rules call for one.
    pub(crate) fn not_recovered(&mut self, now: Nanos, silence: &Silence) -> Option<Duration> {
        let checks_recovery = self.rules.stall || self.required.recovery.is_some();
        if !checks_recovery || silence.nodes.is_empty() || self.has_any_died() {
            return None;
        }

        // A removed node cannot serve, so the lab asks to add it, and the wait begins anew.
        let may_be_outside = |node| self.members.may_be_outside(node);
        if silence.nodes.iter().any(may_be_outside) && self.members.begin_to_ask() {
            self.recovery = Some(self.patience.begin(now));
            return Some(silence.recovery);
        }

        let limit = self.recovery_limit(silence)?;
        let (nodes, excuse) = self.nodes_to_report(silence);

        if let Some(excuse) = excuse
            && !self.is_worth_waiting(excuse, silence)
        {
            self.report_silence(now, nodes, silence.recovery, Some(excuse), silence);
            return None;
        }

        self.wait_or_report_silence(now, nodes, limit, excuse, silence)
    }

    /// Returns how long the nodes get to serve again, or `None` if the run waits no longer.
    fn recovery_limit(&self, silence: &Silence) -> Option<Duration> {
        if let Some(limit) = self.required.recovery {
            return Some(limit);
        }
        if !self.is_real {
            // In a simulation the time begins when the last delayed message has arrived, since an
            // old append can renew a lease and so prevent an election.
            let healed_at = self.recovery.unwrap_or_default().since;
            return Some(silence.recovery + self.faults.delayed_until.since(healed_at));
        }
        if silence.is_interrupted || self.is_decided() {
            return None;
        }
        // Real servers may get longer than the plan's time.
        Some(self.limit().max(silence.recovery))
    }

    /// Returns the silent nodes without an excuse. If each has one, returns them all, with the
    /// excuse of the first.
    fn nodes_to_report(&self, silence: &Silence) -> (Vec<NodeName>, Option<Excuse>) {
        let mut unexcused = silence.nodes.clone();
        unexcused.retain(|node| self.excuse_of(node, silence).is_none());
        if !unexcused.is_empty() {
            return (unexcused, None);
        }
        let excuse = self.excuse_of(&silence.nodes[0], silence);
        (silence.nodes.clone(), excuse)
    }

    /// Whether an excused silence gets the whole time limit. It does if it can become a violation
    /// by recurring, or can end under a lower load.
    fn is_worth_waiting(&self, excuse: Excuse, silence: &Silence) -> bool {
        let is_repeat = self.rules.recurred.contains(&Proof::Service);
        (is_repeat || silence.may_be_overload) && excuse.is_of_a_wait()
    }

    /// Decides whether to keep waiting for unresponsive `nodes` to recover, and reports them if
    /// they have run out of time. Returns the delay until the next check, or `None` to stop.
    ///
    /// `limit` is the time allowed for recovery, counted from when the last fault was healed.
    /// `silence` describes the outage, and `excuse` says why the system may not be to blame for it.
    fn wait_or_report_silence(
        &mut self,
        now: Nanos,
        nodes: Vec<NodeName>,
        limit: Duration,
        excuse: Option<Excuse>,
        silence: &Silence,
    ) -> Option<Duration> {
        // The countdown pauses while the machine is overloaded, except after a panic: a node with
        // a dead thread often spins, and so causes the load itself.
        let panic_report = self.reportable_panic_among(&nodes);
        let mut wait = self.recovery.unwrap_or_default();
        if panic_report.is_some() {
            wait = Wait::by_the_clock(wait.since);
        }

        let excuse_of_wait = match self.judge_recovery(wait, &nodes, limit, now) {
            Waiting::Over(None) => None,
            // The user cut the wait short. The nodes might still have recovered, so report nothing.
            _ if silence.is_interrupted => return None,
            Waiting::Over(excuse) => excuse,
            Waiting::Within(left) | Waiting::Prolonged(left) => {
                self.tell_user_of_wait(&nodes, limit);
                return Some(left.min(RECOVERY_POLL_INTERVAL));
            }
        };

        // A panic explains why a node is stuck, so it is reported instead.
        match panic_report {
            Some(panic_report) if excuse_of_wait.is_none() => self.report(panic_report),
            _ => self.report_silence(now, nodes, limit, excuse_of_wait.or(excuse), silence),
        }
        None
    }

    /// Returns the finding for a panic of one of `nodes`, unless the scenario ignores crashes.
    pub(super) fn reportable_panic_among(&self, nodes: &[NodeName]) -> Option<Finding> {
        if !self.rules.crash {
            return None;
        }
        self.panics.crash_among(nodes)
    }

    /// Tells the user which nodes the run is waiting for, unless there is a notice already.
    fn tell_user_of_wait(&mut self, nodes: &[NodeName], limit: Duration) {
        let notice = format!(
            "still waiting for {} to serve again; the limit is {}",
            listed(nodes),
            span::format(limit)
        );
        self.notice.get_or_insert(Notice::new(notice));
    }

    /// The reason why the system may not be to blame for this node's silence.
    fn excuse_of(&self, node: &NodeName, silence: &Silence) -> Option<Excuse> {
        let all = self.nodes.len();
        // Being outside the members excuses a node only if other nodes serve. Otherwise the outage
        // is why it could not be added again.
        if silence.nodes.len() < all && self.members.may_be_outside(node) {
            return Some(Excuse::NoMember);
        }
        if !self.is_real || self.required.recovery.is_some() {
            return None;
        }
        self.service.excuse_of(node, silence, &self.faults, all)
    }

    fn report_silence(
        &mut self,
        now: Nanos,
        nodes: Vec<NodeName>,
        limit: Duration,
        excuse: Option<Excuse>,
        silence: &Silence,
    ) {
        let symptom = |node| self.service.symptom(node, silence);
        let lines = nodes.iter().map(symptom).collect();
        let mut finding = Finding::of_silence(now, nodes, limit);
        finding.lines = lines;
        self.report(finding.with_any(excuse));
    }
}
