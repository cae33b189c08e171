//! Collects what a run shows of its nodes, and turns it into findings.

mod ending;
mod members;
mod panics;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::excuses::{Excusable, ExcusesInForce};
use super::exits::{self, Circumstances, Ended, Exit, STOP_SIGNALS, Shortage};
use super::faults::{Faults, restarted};
use super::leaders::Leaders;
use super::output::{LINE_MAX, Stream, Tail, is_unfinished, shortened, without_numbers};
use super::patience::{Patience, Scheduling, Wait};
use super::record::{Finding, FindingKind, Severity, Symptom};
use super::replicas::{ReplicaState, Replicas};
use super::rules::{FindingRules, PanicRule, Required};
use super::stalls::outages::{Downtime, FROZEN_FOR};
use super::stalls::{Progress, Service};
use crate::cluster::node::NodeName;
use crate::cluster::status::{ClusterStatus, NodeStatus};
use crate::fault::action::Action;
use crate::fault::{DeclaredFaults, FaultKind};
use crate::proof::EndRecord;
use crate::units::nanos::Nanos;
use members::RemovedNodes;
use panics::Panics;

/// How long the lab waits before it restarts a node that exits again and again.
const RESTART_DELAY: Duration = Duration::from_millis(200);
/// The monitor keeps at most this many different lines from the nodes' start-up.
const STARTUP_LINES_MAX: usize = 1_000;

/// The findings of one run. The [`Conductor`](crate::Conductor) tells it of faults and calls, and
/// the lab tells it of the nodes.
#[derive(Clone, Debug, Default)]
pub struct Monitor {
    nodes: Vec<NodeName>,
    rules: FindingRules,
    required: Required,
    /// Whether the nodes are real programs, and not simulated.
    is_real: bool,
    faults: Faults,
    excuses: ExcusesInForce,
    /// The latest known leader. `is_led` says whether any node leads at present.
    leader: Option<NodeName>,
    is_led: bool,
    leaders: Leaders,
    tails: BTreeMap<NodeName, Tail>,
    /// The lines with a text that could explain an exit, but that a node logged before it first
    /// served. The node kept running after them, so they explain no exit.
    startup_lines: BTreeSet<String>,
    ended: Vec<Ended>,
    /// The nodes to start again after an explained exit, and when.
    restarts: BTreeMap<NodeName, Nanos>,
    interrupted_at: Option<Nanos>,
    panics: Panics,
    patience: Patience,
    /// When a fault last began or ended, or an update last completed, in the time of faults.
    last_event: Option<Nanos>,
    service: Service,
    progress: Option<Progress>,
    /// Whether a client has called an update, from when on the cluster has to make progress.
    has_called: bool,
    outage: Option<Downtime>,
    members: RemovedNodes,
    /// The wait for recovery, from the last heal on.
    recovery: Option<Wait>,
    replicas: Replicas,
    statuses: Option<Replicas>,
    /// The message about the current wait, if that makes the run longer than planned.
    notice: Option<Notice>,
    /// The findings that no later event changes.
    found: Vec<Finding>,
    end: EndRecord,
}

/// A message that tells the user why the run takes longer than planned.
#[derive(Clone, Debug)]
struct Notice {
    text: String,
    /// Whether the lab has already taken the message.
    is_taken: bool,
}

impl Notice {
    fn new(text: String) -> Self {
        Notice {
            text,
            is_taken: false,
        }
    }
}

/// The lab's interface to the monitor.
impl Monitor {
    /// All findings so far. Violations come first, and the earliest of them leads.
    pub fn findings(&self) -> Vec<Finding> {
        let mut all = self.found.clone();
        all.extend(exits::findings(&self.ended));
        all.extend(self.leaders.found().cloned());
        // A panic that ends its node is a crash, or has the excuse of that exit.
        let has_ended = |panic: &Finding| {
            let is_of = |ended: &Ended| {
                panic.nodes[0] == ended.node && ended.lines.contains(&panic.lines[0])
            };
            self.ended.iter().any(is_of)
        };
        let is_crash = |panic: &Finding| {
            self.found
                .iter()
                .any(|finding| finding.lines == panic.lines)
        };
        let panics = self.panics.all().iter();
        all.extend(
            panics
                .filter(|panic| !has_ended(panic) && !is_crash(panic))
                .cloned(),
        );
        all.sort_by_key(|finding| (finding.severity, finding.time));
        all
    }

    /// The rules that define a finding in this run.
    pub fn rules(&self) -> &FindingRules {
        &self.rules
    }

    /// Adds a finding that the lab has made by looking inside the nodes.
    pub fn report(&mut self, finding: Finding) {
        if !self.found.iter().any(|known| known.cause == finding.cause) {
            self.found.push(finding);
        }
    }

    /// Checks a line of a node's log for the scenario's patterns, for texts that can explain an
    /// exit, and for panics.
    pub fn logged(&mut self, now: Nanos, node: &NodeName, stream: Stream, line: &str) {
        if let Some(pattern) = self.rules.log.iter().find(|pattern| pattern.is_in(line))
            && !self.excuses.cover(Excusable::Log, now)
        {
            let text = format!("{node} logged a line that matches `{pattern}`.");
            let mut finding = Finding::new(FindingKind::Log, now, vec![node.clone()], text);
            finding.lines.push(shortened(line, LINE_MAX));
            self.report(finding.because(&pattern.to_string()));
        }
        self.note_exit_texts(now, node, line);
        let tail = self.tails.entry(node.clone()).or_default();
        let Some(lines) = tail
            .push(now, stream, line)
            .filter(|panic| !is_unfinished(panic))
        else {
            return;
        };
        let since = now - self.patience.aftermath();
        let is_explained = self.faults.has_failed_disk(node, since)
            || self.faults.damaged.contains(node)
            || self.excuses.cover(Excusable::Panic, now)
            || self.faults.explains_panic(node, lines, since);
        if is_explained || self.rules.panic == PanicRule::Ignore {
            return;
        }
        self.panics.logged(now, node, lines, self.rules.panic);
    }

    /// A node has ended by itself after its last [`logged`](Self::logged) line. A simulated node
    /// has no `exit`. Returns whether the scenario or a fault explains it.
    pub fn exited(&mut self, now: Nanos, node: &NodeName, exit: Option<Exit>) -> bool {
        self.exited_with(now, node, exit, Shortage::default())
    }

    /// Like [`exited`](Self::exited), with the lab's measurement of memory and disk space.
    #[doc(hidden)]
    pub fn exited_with(
        &mut self,
        now: Nanos,
        node: &NodeName,
        exit: Option<Exit>,
        shortage: Shortage,
    ) -> bool {
        let since = now - self.patience.aftermath();
        let tail = self.tails.remove(node).unwrap_or_default();
        let mut ended = Ended {
            time: now,
            node: node.clone(),
            exit,
            lines: tail.last_lines(since),
            excuse: None,
        };
        let logged_texts = tail.exit_texts_since(since);
        let is_declared = self
            .faults
            .explains_exit(node, &ended.cause(), &logged_texts, since);
        ended.excuse = ended.excuse_in(&Circumstances {
            is_declared,
            is_excused: self.excuses.cover(Excusable::Crash, now),
            rules: &self.rules,
            nodes: &self.nodes,
            leader: self.leader.as_ref(),
            faults: &self.faults,
            since,
            logged_texts: &logged_texts,
            shortage,
        });
        if let Some(interrupt) = self.interrupted_at {
            ended.excuse_if_near(interrupt);
        }
        let is_expected = ended.is_expected();
        if is_expected && !self.faults.damaged.contains(node) {
            let earlier = self.ended.iter().rfind(|earlier| earlier.node == *node);
            let is_retry = earlier.is_some_and(|earlier| earlier.time >= since);
            let delay = if is_retry {
                RESTART_DELAY
            } else {
                Duration::ZERO
            };
            self.restarts.insert(node.clone(), now + delay);
        }
        self.ended.push(ended);
        self.panics.restarted(node);
        self.leaders.end_claim(node);
        self.progress = None;
        self.outage = None;
        is_expected
    }

    /// Notes which of the texts that can explain an exit a line has.
    fn note_exit_texts(&mut self, now: Nanos, node: &NodeName, line: &str) {
        let expected = self.rules.expected_exits.iter();
        let expected = expected.filter_map(|exit| exit.log.as_deref());
        let declared = self.faults.declared.iter();
        let declared = declared.filter_map(|(_, fault)| fault.exit_log.as_deref());
        for text in expected.chain(declared).chain(STOP_SIGNALS) {
            if !line.contains(text) {
                continue;
            }
            let shape = without_numbers(&shortened(line, LINE_MAX));
            if self.is_real && self.startup_lines.contains(&shape) {
                return;
            }
            if !self.is_real && self.startup_lines.len() < STARTUP_LINES_MAX {
                self.startup_lines.insert(shape);
            }
            let tail = self.tails.entry(node.clone()).or_default();
            tail.note_exit_text(now, text);
        }
    }

    /// The nodes that the lab has to start now, as a supervisor would after an explained exit.
    pub fn take_restarts(&mut self, now: Nanos) -> Vec<NodeName> {
        let faults = &self.faults;
        let is_due = |node: &NodeName, at: &mut Nanos| {
            *at <= now
                && !faults
                    .in_effect()
                    .any(|action| restarted(action).contains(node))
        };
        let due = self.restarts.extract_if(.., is_due);
        due.map(|(node, _)| node).collect()
    }

    /// Takes a new status answer of a real server that promises one leader in each term.
    pub fn answered(&mut self, now: Nanos, node: &NodeName, status: &NodeStatus) {
        if self.compares_leaders(now) {
            self.leaders.answered(now, node, status);
        }
    }

    fn compares_leaders(&self, now: Nanos) -> bool {
        // A node that has lost its data may vote twice.
        let is_excused =
            !self.faults.damaged.is_empty() || self.excuses.cover(Excusable::TwoLeaders, now);
        self.rules.two_leaders && !is_excused
    }

    /// Records whether the [awaited nodes](crate::Conductor::awaited_nodes) were starved of CPU or
    /// disk in the last `span`, and which have no process.
    pub fn scheduled(&mut self, span: Duration, nodes: &BTreeMap<NodeName, Scheduling>) {
        if nodes
            .values()
            .any(|scheduling| *scheduling == Scheduling::Starved)
        {
            self.patience.add_starved_time(span);
        }
        let absent = nodes
            .iter()
            .filter(|(_, scheduling)| **scheduling == Scheduling::Absent);
        self.service.absent = Some(absent.map(|(node, _)| node.clone()).collect());
    }

    /// Compares the states that the nodes have reported at about the same time.
    pub fn compare(&mut self, now: Nanos, mut states: BTreeMap<NodeName, ReplicaState>) {
        if self.excuses.cover(Excusable::Divergence, now) {
            return;
        }
        states.retain(|node, _| !self.faults.damaged.contains(node));
        if let Some(finding) = self.replicas.compare(now, &states, &self.patience) {
            self.report(finding);
        }
    }

    /// Messages that are queued on a healed link arrive until `time`. The timer of
    /// `require_progress` begins no earlier, because they can disturb the nodes like the fault.
    #[doc(hidden)]
    pub fn expect_messages_until(&mut self, time: Nanos) {
        self.faults.expect_messages_until(time);
    }

    /// The lab is running at `now`. A long time without this call or a signal counts as starved.
    pub fn tick(&mut self, now: Nanos) {
        if self.is_real {
            self.patience.note_report(now);
        }
    }

    /// Why the run takes longer than planned, once for each wait.
    pub fn take_notice(&mut self) -> Option<String> {
        let notice = self.notice.as_mut()?;
        if notice.is_taken {
            return None;
        }
        notice.is_taken = true;
        Some(notice.text.clone())
    }

    /// Ends the observation, so that the claims of the present leaders are judged too.
    pub fn finish(&mut self) {
        self.leaders.finish();
    }
}

/// The conductor's interface to the monitor.
impl Monitor {
    pub(crate) fn new(nodes: Vec<NodeName>, rules: FindingRules, required: Required) -> Self {
        Monitor {
            nodes,
            rules,
            required,
            ..Monitor::default()
        }
    }

    pub(crate) fn with_faults(mut self, declared: DeclaredFaults) -> Self {
        self.faults.declared = declared;
        self
    }

    /// Notes that the nodes are real programs, and that their cluster took `first_start` to serve.
    pub(crate) fn in_real_time(&mut self, first_start: Duration) {
        self.is_real = true;
        self.patience.measure_first_start(first_start);
        self.tails.values_mut().for_each(Tail::forget_exit_texts);
    }

    pub(crate) fn status(&mut self, now: Nanos, status: &ClusterStatus) {
        self.panics.status(status);
        self.service.status(status);
        let leader = status.leader();
        let was_led = std::mem::replace(&mut self.is_led, leader.is_some());
        let is_new = leader.is_some() && leader != self.leader.as_ref();
        if let Some(outage) = &mut self.outage
            && (is_new || (self.is_led && !was_led))
        {
            outage.note_election(now);
        }
        if is_new {
            self.leader = leader.cloned();
            self.service.disturb();
        }
        self.judge_outage(now, status);
        if !self.is_real && self.compares_leaders(now) {
            for (node, status) in &status.nodes {
                self.leaders.seen_exactly(now, node, status);
            }
        }
    }

    /// Lets the excuses of a fault begin, before the monitor is told of [its
    /// injection](Self::injecting).
    pub(crate) fn excusing(
        &mut self,
        now: Nanos,
        injection: u64,
        kind: FaultKind,
        action: &Action,
    ) {
        self.excuses.begin(injection, kind, &self.rules.excuses);
        if action.is_instant() {
            self.excuses.end(now, injection);
        }
    }

    pub(crate) fn injecting(&mut self, now: Nanos, injection: u64, action: &Action) {
        self.faults.asked(now, injection, action);
        if let Action::Remove { node } | Action::Replace { node } = action {
            self.members.note_removal(node);
        }
        self.disturb(now);
    }

    /// Notes that the injection is never healed, so that its node stays down.
    pub(crate) fn never_heals(&mut self, injection: u64) {
        self.faults.lasting.insert(injection);
    }

    pub(crate) fn injected(&mut self, now: Nanos, injection: u64) {
        self.faults.verified(injection);
        self.disturb(now);
    }

    /// Notes that the heal of an injection begins. Forgets the log and the leadership of each node
    /// that it restarts, and discounts a pause from the age of logged exit messages.
    pub(crate) fn healing(&mut self, now: Nanos, injection: u64) {
        if let Some((nodes, since)) = self.faults.paused_by(injection) {
            let paused = self
                .tails
                .iter_mut()
                .filter(|(node, _)| nodes.contains(node));
            paused.for_each(|(_, tail)| tail.postpone_exit_texts(now.since(since)));
        }
        let action = self.faults.healing(now, injection);
        for node in action.map(restarted).unwrap_or_default() {
            self.tails.remove(node);
            self.panics.restarted(node);
            self.leaders.end_claim(node);
        }
        self.disturb(now);
    }

    pub(crate) fn healed(&mut self, now: Nanos, injection: u64) {
        self.excuses.end(now, injection);
        let times = self.faults.healed(now, injection).unwrap_or_default();
        self.patience.measure(times.heal);
        self.patience.measure_fault(times.fault);
        self.disturb(now);
    }

    /// The run was interrupted. A signal to the whole job may have reached the nodes too.
    pub(crate) fn interrupted(&mut self, now: Nanos) {
        self.interrupted_at = Some(now);
        self.ended
            .iter_mut()
            .for_each(|ended| ended.excuse_if_near(now));
    }

    /// Notes that a client has called an update, and starts timing an outage. Only randomly
    /// generated calls (`is_drawn`) go on for as long as an outage lasts, and so can show a stall.
    pub(crate) fn called(&mut self, now: Nanos, is_drawn: bool) {
        if !std::mem::replace(&mut self.has_called, true) {
            self.expect_progress(now);
        }
        let is_watched = is_drawn && self.is_real && self.rules.stall && self.recovery.is_none();
        if is_watched && self.outage.is_none() && self.service.has_any_served() {
            self.outage = Some(Downtime::new(self.patience.begin(now)));
        }
    }

    /// An update through this node has completed.
    pub(crate) fn served(&mut self, now: Nanos, node: &NodeName) {
        self.outage = None;
        self.service.served(node, self.nodes.len());
        self.panics.served(node);
        if let Some(last) = self.last_event.take() {
            self.patience.measure(now.since(last));
        }
        if let Some(Progress { majority, .. }) = self.progress.take() {
            self.progress = Some(self.await_progress(majority, now));
        }
    }

    /// An update of a client at `home` through `node` has failed, or its outcome is unknown.
    pub(crate) fn refused(
        &mut self,
        called: Nanos,
        now: Nanos,
        home: &NodeName,
        node: &NodeName,
        error: &str,
    ) {
        if self.recovery.is_some() {
            self.service.refused(node, error);
        }
        if let Some(outage) = &mut self.outage {
            outage.note_failure();
        }
        let (Some(progress), Some(limit)) = (&mut self.progress, self.required.progress) else {
            return;
        };
        progress.failed(called, home, node);
        if let Some(finding) = progress.judge(now, limit, &self.patience) {
            let is_milder = |known: &Finding| known.cause == finding.cause && !known.is_violation();
            self.found.retain(|known| !is_milder(known));
            self.report(finding);
        }
    }

    /// The nodes that have to serve now, in the time of faults.
    pub(crate) fn majority(&self, now: Nanos) -> Vec<NodeName> {
        if let Some(progress) = &self.progress {
            return progress.majority.clone();
        }
        match self.long_outage(now) {
            Some(_) => self.obliged_majority().unwrap_or_default(),
            None => Vec::new(),
        }
    }

    /// Whether planned faults have to wait. They do while the cluster has stopped serving under no
    /// fault, because a fault could cure that stall and hide it.
    pub(crate) fn holds_faults(&self, now: Nanos) -> bool {
        self.long_outage(now).is_some() && !self.is_under_fault()
    }

    /// The current outage, if it is long enough to become a stall. `None` once the run cannot pass,
    /// after damage to data, which allows a cluster to refuse service, and under an excuse.
    fn long_outage(&self, now: Nanos) -> Option<&Downtime> {
        let outage = self.outage.as_ref().filter(|outage| outage.is_long(now))?;
        let is_excused =
            !self.faults.damaged.is_empty() || self.excuses.cover(Excusable::Stall, now);
        (!is_excused && !self.is_decided()).then_some(outage)
    }

    /// Reports a stall if the cluster has completed no update for too long under no fault, or if a
    /// connected majority has stopped answering during a fault.
    fn judge_outage(&mut self, now: Nanos, status: &ClusterStatus) {
        let Some(outage) = self.long_outage(now) else {
            return;
        };
        let finding = if self.holds_faults(now) {
            let finding = outage.judge_without_fault(now, self.limit(), &self.patience);
            let are_all_mute = status.nodes.values().all(|node| !node.alive);
            match self.service.lab_excuse(are_all_mute) {
                Some(excuse) => finding.map(|finding| finding.with_excuse(excuse)),
                None => finding,
            }
        } else {
            let majority = self.obliged_majority();
            let limit = self.rules.patience.unwrap_or(FROZEN_FOR);
            let outage = self.outage.as_mut().zip(majority);
            outage.and_then(|(outage, majority)| {
                outage.judge_majority(now, &majority, status, limit, &self.patience)
            })
        };
        if let Some(finding) = finding {
            self.report(finding);
        }
    }

    /// Since when the connected majority has completed no update. Returns `None` once a longer wait
    /// cannot show a stall.
    pub(crate) fn stalled_since(&self, now: Nanos) -> Option<Nanos> {
        let (progress, limit) = self.progress.as_ref().zip(self.required.progress)?;
        let is_stall =
            |finding: &Finding| finding.kind == FindingKind::Stall && finding.is_violation();
        let is_judged = self.found.iter().any(is_stall);
        if is_judged {
            return None;
        }
        progress.since(now, limit)
    }

    /// The clients only read from now on, so no update can be required.
    pub(crate) fn end_updates(&mut self) {
        self.required.progress = None;
        self.progress = None;
    }

    /// Whether the node has ended by itself, and nothing expects that.
    pub(crate) fn has_died(&self, node: &NodeName) -> bool {
        let is_death = |ended: &Ended| ended.node == *node && !ended.is_expected();
        self.ended.iter().any(is_death)
    }

    /// Whether a fault has damaged the node's data, or has taken the node down permanently.
    pub(crate) fn is_damaged_or_lost(&self, node: &NodeName) -> bool {
        self.faults.is_damaged_or_lost(node)
    }

    fn has_any_died(&self) -> bool {
        !self.ended.iter().all(Ended::is_expected)
    }

    /// The real nodes that have exited after a fault damaged their data. They stay down.
    pub(crate) fn refusing(&self) -> impl Iterator<Item = &NodeName> {
        let ended = self.ended.iter().filter(|ended| ended.exit.is_some());
        let nodes = ended.map(|ended| &ended.node);
        nodes.filter(|node| self.faults.damaged.contains(*node))
    }

    /// How long a node may take to restart. Only a node that takes longer could be said to stall.
    pub(crate) fn restart_patience(&self) -> Duration {
        let is_judged = self.is_real && self.rules.stall && self.required.recovery.is_none();
        if is_judged && self.interrupted_at.is_none() && !self.has_crash() {
            self.patience.limit(self.rules.patience)
        } else {
            Duration::ZERO
        }
    }

    /// How long after the final reads the replicas were seen to be equal.
    pub(crate) fn replicas_equal_after(&self) -> Option<Duration> {
        self.replicas.equal_after
    }

    /// Whether a node has crashed.
    pub(crate) fn has_crash(&self) -> bool {
        self.ended.iter().any(|ended| ended.excuse.is_none())
    }

    /// Whether further faults would only hide the cause of a violation.
    pub(crate) fn has_seen_enough(&self) -> bool {
        let ends_faults = |finding: &Finding| {
            let is_outage = matches!(finding.symptom(), Some(Symptom::Outage | Symptom::Frozen));
            finding.kind.is_own() || is_outage
        };
        self.found.iter().any(ends_faults)
            || self.has_crash()
            || self.panics.all().iter().any(Finding::is_violation)
    }

    /// Whether the run cannot pass any more, so that no long wait is worth its time.
    #[doc(hidden)]
    pub fn is_decided(&self) -> bool {
        let findings = self.findings();
        findings
            .iter()
            .any(|finding| finding.severity != Severity::Warning)
    }

    /// A fault begins or ends, so the cluster may need a new leader.
    fn disturb(&mut self, now: Nanos) {
        self.last_event = Some(now);
        self.faults.last_change = Some(now);
        self.service.disturb();
        self.outage = None;
        self.expect_progress(now);
    }

    /// Restarts the clock of `require_progress`. It runs only for a connected majority, before the
    /// last heal, and while no node has ended by itself.
    fn expect_progress(&mut self, now: Nanos) {
        let is_whole = self.ended.is_empty() && self.recovery.is_none();
        self.progress = None;
        if self.required.progress.is_some() && is_whole {
            let majority = self.obliged_majority();
            self.progress = majority.map(|nodes| self.await_progress(nodes, now));
        }
    }

    /// The connected majority, unless a fault that is in effect excuses a stall.
    fn obliged_majority(&self) -> Option<Vec<NodeName>> {
        if self.excuses.is_open(Excusable::Stall) {
            return None;
        }
        self.faults.connected_majority(&self.nodes)
    }

    fn await_progress(&self, majority: Vec<NodeName>, now: Nanos) -> Progress {
        let undisturbed_from = now
            .max(self.faults.delayed_until)
            .max(self.excuses.until(Excusable::Stall));
        Progress::new(majority, self.patience.begin(now), undisturbed_from)
    }
}

#[cfg(test)]
mod cases;
#[cfg(test)]
mod tests;
