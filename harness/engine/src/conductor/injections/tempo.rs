//! Makes faults last as long as the system needs to react to them; see [`Tempo`].
//!
//! A system that elects after ten seconds never fails over during a cut of two, and would pass
//! untested. A fault is only ever prolonged, and the rest of the schedule waits for it. A
//! simulation does that only for the first failover, which its run owes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Injection, Injections, State};
use crate::cluster::node::{Link, NodeName};
use crate::cluster::status::ClusterStatus;
use crate::fault::PlannedInjection;
use crate::fault::action::Action;
use crate::plan::{Plan, Tempo, Until};
use crate::proof::FailoverRecord;
use crate::units::nanos::Nanos;

/// The default lengths of faults are meant for a failover that takes at most this long.
const USUAL_FAILOVER: Duration = Duration::from_secs(1);
/// How long a fault goes on under the new leader, so that both leaders get calls.
const AFTER_FAILOVER: Duration = Duration::from_secs(1);
/// A fault waits for progress only after this long without any, so that a brief one stays brief.
const STALL_MIN: Duration = Duration::from_millis(500);
/// A fault that waits is prolonged by this much at a time.
const STEP: Duration = Duration::from_millis(100);

/// A leader and its term.
#[derive(Clone, Debug)]
struct Leadership {
    node: NodeName,
    /// `None` if the system reports no terms.
    term: Option<u64>,
}

/// The measured failovers of a run, by which its faults are prolonged.
#[derive(Clone, Debug)]
pub(super) struct Pacing {
    tempo: Tempo,
    /// How long a fault waits for a new leader.
    patience: Duration,
    /// The leader at the previous step.
    leader: Option<Leadership>,
    first_failover: Option<Duration>,
    /// Whether a fault has waited for a new leader in vain, and none has taken over since.
    keeps_its_leader: bool,
    /// Whether a fault waits for a new leader until the run has had a failover.
    awaits_first: bool,
    record: Option<FailoverRecord>,
    /// The last leader that was not replaced during its fault, and when that ended. Another node
    /// may still win the election that the fault has caused.
    spared: Option<(Leadership, Nanos)>,
    watches: BTreeMap<u64, FailoverWatch>,
}

/// Tracks whether one injection has deposed the leader, and when another node took over.
#[derive(Clone, Debug, Default)]
struct FailoverWatch {
    /// The leader when the injection was asked for.
    leader: Option<Leadership>,
    /// When the fault would end if it were not prolonged.
    planned_end: Option<Nanos>,
    /// Since when the fault has cut the old leader off from a majority that could elect another.
    deposed_since: Option<Nanos>,
    replaced_at: Option<Nanos>,
    /// Whether the fault has been prolonged for the run's first failover.
    awaits_first: bool,
}

impl Injections {
    /// From now on the faults follow `tempo`, and wait for a new leader for `patience` at most.
    pub(in crate::conductor) fn follow(&mut self, tempo: Tempo, patience: Duration) {
        if let Some(pacing) = &mut self.pacing {
            pacing.tempo = tempo;
            pacing.patience = patience;
        }
    }

    pub(in crate::conductor) fn failover(&self) -> Option<FailoverRecord> {
        self.pacing.as_ref()?.record
    }

    /// How long the first leader that a fault deposed took to be replaced.
    pub(in crate::conductor) fn first_failover(&self) -> Option<Duration> {
        self.pacing.as_ref()?.first_failover
    }

    /// Watches for failovers, and prolongs the faults that would otherwise end too early.
    pub(super) fn keep_tempo(&mut self, now: Nanos, status: Option<&ClusterStatus>) {
        let Some(mut pacing) = self.pacing.take_if(|pacing| pacing.has_work()) else {
            return;
        };
        pacing.watch_spared_leader(now, status);
        if self.closing {
            self.pacing = Some(pacing);
            return;
        }
        self.pace_faults_in_effect(&mut pacing, now, status);

        // Remember the leader, because the next fault may depose it.
        let down = self.down();
        pacing.leader = status.and_then(|status| leadership(status, |node| !down.contains(node)));
        self.pacing = Some(pacing);
    }

    /// Checks each fault in effect for a failover, and prolongs it if need be.
    fn pace_faults_in_effect(
        &mut self,
        pacing: &mut Pacing,
        now: Nanos,
        status: Option<&ClusterStatus>,
    ) {
        // Only the watches of the faults that are still in effect are put back.
        let mut old_watches = std::mem::take(&mut pacing.watches);
        for index in 0..self.list.len() {
            let injection = &self.list[index];
            let is_in_effect = matches!(injection.state, State::Requested(_) | State::Active(_));
            if is_in_effect && injection.is_under_way() {
                let id = injection.planned.id;
                let mut watch = old_watches
                    .remove(&id)
                    .unwrap_or_else(|| pacing.new_watch());
                if let Some(took) = self.watch_failover(injection, &mut watch, now, status) {
                    pacing.record_failover(took);
                }
                self.prolong_if_due(index, &mut watch, pacing, now);
                pacing.watches.insert(id, watch);
            }
        }
    }

    /// May give the fault at `index` a later end if its time is up. The rest of the schedule waits.
    fn prolong_if_due(
        &mut self,
        index: usize,
        watch: &mut FailoverWatch,
        pacing: &mut Pacing,
        now: Nanos,
    ) {
        let injection = &self.list[index];
        let State::Active(current_end) = injection.state else {
            return;
        };
        let planned_end = *watch.planned_end.get_or_insert(current_end);
        if current_end <= now {
            if Tempo::can_prolong(&injection.planned) {
                pacing.note_if_not_replaced(watch, now);
            }
            let new_end = self.prolonged_end(injection, watch, planned_end, pacing, now);
            self.postpone(new_end.since(current_end));
            self.list[index].state = State::Active(new_end);
        }
    }

    /// Returns how long the failover took if a node has just replaced the leader that the injection
    /// deposed.
    fn watch_failover(
        &self,
        injection: &Injection,
        watch: &mut FailoverWatch,
        now: Nanos,
        status: Option<&ClusterStatus>,
    ) -> Option<Duration> {
        if watch.replaced_at.is_some() {
            return None;
        }
        let old = watch.leader.as_ref()?;
        let is_new = status.is_some_and(|status| old.is_replaced_in(status));
        if is_new && let Some(since) = watch.deposed_since {
            watch.replaced_at = Some(now);
            return Some(now.since(since));
        }
        // This injection alone must depose the leader, and no other fault may prevent an election.
        let all = Vec::from_iter(self.in_effect().map(|(_, _, action)| action));
        let is_deposed = can_replace(&old.node, &[injection.action.as_ref()?], &self.nodes)
            && can_replace(&old.node, &all, &self.nodes);
        watch.deposed_since = (is_deposed && !is_new).then(|| watch.deposed_since.unwrap_or(now));
        None
    }

    /// Decides when an injected fault should end. That is later than `planned_end` if the cluster
    /// needs more time to react to it, for example to elect a new leader.
    fn prolonged_end(
        &self,
        injection: &Injection,
        watch: &FailoverWatch,
        planned_end: Nanos,
        pacing: &mut Pacing,
        now: Nanos,
    ) -> Nanos {
        let fault = &injection.planned;

        // Default durations assume a quick failover, so give a slower cluster extra time.
        let end = planned_end + pacing.extra_failover_time(fault);

        // If the fault has to last until something happens, extend it a little and look again.
        let is_still_waiting = match pacing.end_condition(fault) {
            Some(Until::NodeBack) => self.is_restart_pending(pacing),
            Some(Until::Progress) => self.is_stalled_at(end),
            _ => false,
        };
        if is_still_waiting {
            return end.max(now + STEP);
        }

        if pacing.should_await_new_leader(fault) || watch.awaits_first {
            return pacing.extend_for_election(fault, watch, end, now);
        }
        end
    }

    /// Whether the cluster's present lack of progress lasts for [`STALL_MIN`] by `time`.
    fn is_stalled_at(&self, time: Nanos) -> bool {
        self.stalled_since
            .is_some_and(|since| since + STALL_MIN <= time)
    }

    /// Whether a node is down and worth waiting for. Only its first attempt to restart counts,
    /// because the restart may need the waiting fault to end.
    fn is_restart_pending(&self, pacing: &Pacing) -> bool {
        self.list.iter().any(|other| {
            let takes_down = other
                .action
                .as_ref()
                .is_some_and(|action| !action.lives().is_empty());
            let waits_too = pacing.tempo.until.get(&other.planned.kind) == Some(&Until::NodeBack);
            takes_down && other.is_under_way() && other.heals <= 1 && !waits_too
        })
    }
}

impl Leadership {
    /// A leader that is cut off still says that it leads, and so may one from an earlier term.
    fn is_replaced_in(&self, status: &ClusterStatus) -> bool {
        let new = leadership(status, |node| *node != self.node);
        new.is_some_and(|new| match (new.term, self.term) {
            (Some(new_term), Some(old_term)) => new_term > old_term,
            _ => true,
        })
    }
}

impl Pacing {
    /// `None` if the plan lists no fault.
    pub(super) fn of(plan: &Plan) -> Option<Pacing> {
        (!plan.injections.is_empty()).then(|| Pacing {
            tempo: Tempo::default(),
            patience: plan.recovery,
            leader: None,
            first_failover: None,
            keeps_its_leader: false,
            awaits_first: plan.keys.awaits_failover,
            record: None,
            spared: None,
            watches: BTreeMap::new(),
        })
    }

    /// Without a tempo, only the first failover matters, and the fault that has waited for it.
    fn has_work(&self) -> bool {
        self.record != Some(FailoverRecord::Seen)
            || self.tempo != Tempo::default()
            || self.watches.values().any(|watch| watch.awaits_first)
    }

    /// Notes that a fault's time is up, if the leader that it deposed has not been replaced.
    fn note_if_not_replaced(&mut self, watch: &mut FailoverWatch, now: Nanos) {
        let mut longest = match self.record {
            Some(FailoverRecord::Seen) => return,
            Some(FailoverRecord::Missed(longest)) => longest,
            None => Nanos::ZERO,
        };
        let (Some(leader), Some(since)) = (&watch.leader, watch.deposed_since) else {
            return;
        };

        longest = longest.max(now.since(since).into());
        self.record = Some(FailoverRecord::Missed(longest));
        self.spared = Some((leader.clone(), now));
        watch.awaits_first = self.awaits_first && !self.keeps_its_leader;
    }

    /// Counts a failover that ends only after its fault, as when a killed leader comes back as a
    /// follower.
    fn watch_spared_leader(&mut self, now: Nanos, status: Option<&ClusterStatus>) {
        let (Some((leader, since)), Some(status)) = (&self.spared, status) else {
            return;
        };
        if leader.is_replaced_in(status) {
            self.record = Some(FailoverRecord::Seen);
            self.spared = None;
        } else if status.leader() == Some(&leader.node) && now > *since + USUAL_FAILOVER {
            self.spared = None;
        }
    }

    /// Begins to watch whether the present leader is replaced.
    fn new_watch(&self) -> FailoverWatch {
        FailoverWatch {
            leader: self.leader.clone(),
            ..FailoverWatch::default()
        }
    }

    /// Notes that a new leader has taken over, and how long that took.
    fn record_failover(&mut self, took: Duration) {
        self.first_failover.get_or_insert(took);
        self.keeps_its_leader = false;
        self.record = Some(FailoverRecord::Seen);
    }

    /// What has to happen before `fault` ends, if anything.
    fn end_condition(&self, fault: &PlannedInjection) -> Option<Until> {
        self.tempo.until.get(&fault.kind).copied()
    }

    /// How much longer `fault` lasts because the first failover was slower than usual.
    fn extra_failover_time(&self, fault: &PlannedInjection) -> Duration {
        match self.first_failover {
            Some(failover) if self.tempo.measures(fault) => failover.saturating_sub(USUAL_FAILOVER),
            _ => Duration::ZERO,
        }
    }

    /// Whether `fault` has to last until a leader that it deposes is replaced.
    fn should_await_new_leader(&self, fault: &PlannedInjection) -> bool {
        self.end_condition(fault) == Some(Until::NewLeader)
            || (self.tempo.measures(fault) && !self.keeps_its_leader)
    }

    /// Postpones the `end` of a fault that has deposed the leader, until another has led a while.
    fn extend_for_election(
        &mut self,
        fault: &PlannedInjection,
        watch: &FailoverWatch,
        end: Nanos,
        now: Nanos,
    ) -> Nanos {
        // The fault goes on under the new leader, so that both leaders get calls.
        if let Some(replaced_at) = watch.replaced_at {
            return end.max(replaced_at + AFTER_FAILOVER.min(fault.duration));
        }
        let Some(deposed_since) = watch.deposed_since else {
            return end;
        };
        if now < deposed_since + self.patience {
            return end.max(now + STEP);
        }

        // No node took over in time, so later faults wait only if their `until` says so.
        self.keeps_its_leader = true;
        end
    }
}

fn leadership(status: &ClusterStatus, eligible: impl Fn(&NodeName) -> bool) -> Option<Leadership> {
    let leader = status.leader_among(eligible)?;
    Some(Leadership {
        node: leader.clone(),
        term: status.nodes.get(leader)?.term,
    })
}

/// Whether the cluster could elect a node in place of `leader` while `faults` are in effect.
fn can_replace(leader: &NodeName, faults: &[&Action], nodes: &[NodeName]) -> bool {
    if nodes.len() > 1 && is_cut_from_service(leader, faults, nodes) {
        return true;
    }

    // Only a running node that no longer hears the leader would vote for another.
    let down = nodes_taken_down(faults);
    let voters: Vec<&NodeName> = nodes
        .iter()
        .filter(|node| *node != leader && !down.contains(node))
        .filter(|node| down.contains(leader) || is_cut(faults, leader, node))
        .collect();

    let majority = nodes.len() / 2 + 1;
    voters
        .iter()
        .any(|candidate| count_reachable(candidate, &voters, faults) >= majority)
}

/// Whether a fault cuts a link from `node` to a service, which is anything but one of `nodes`.
fn is_cut_from_service(node: &NodeName, faults: &[&Action], nodes: &[NodeName]) -> bool {
    let leads_to_service = |link: &Link| link.from == *node && !nodes.contains(&link.to);
    faults.iter().any(|fault| match fault {
        Action::Cut { links } => links.iter().any(leads_to_service),
        _ => false,
    })
}

/// The nodes that the faults stop, kill or remove, or on which they run a command.
fn nodes_taken_down<'a>(faults: &[&'a Action]) -> BTreeSet<&'a NodeName> {
    let mut down = BTreeSet::new();
    for &fault in faults {
        down.extend(fault.lives());
        if let Action::Command { node, .. } = fault {
            down.insert(node);
        }
    }
    down
}

/// Counts the `voters` that are connected with `candidate` in both directions.
fn count_reachable(candidate: &NodeName, voters: &[&NodeName], faults: &[&Action]) -> usize {
    voters
        .iter()
        .filter(|voter| !is_cut(faults, candidate, voter) && !is_cut(faults, voter, candidate))
        .count()
}

/// Whether one of the actions cuts the link in this direction.
fn is_cut(actions: &[&Action], from: &NodeName, to: &NodeName) -> bool {
    let link = Link::new(from, to);
    actions
        .iter()
        .any(|action| matches!(action, Action::Cut { links } if links.contains(&link)))
}
