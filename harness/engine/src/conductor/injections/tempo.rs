//! Makes faults last as long as the system needs to react to them; see [`Tempo`].
//!
//! A system that elects after ten seconds never fails over during a cut of two, and would pass
//! untested. A fault is only ever prolonged, and the rest of the schedule waits for it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Injection, Injections, State};
use crate::cluster::node::{Link, NodeName};
use crate::cluster::status::ClusterStatus;
use crate::fault::action::Action;
use crate::plan::{Tempo, Until};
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
}

impl Injections {
    /// From now on the faults follow `tempo`, and wait for a new leader for `patience` at most.
    pub(in crate::conductor) fn follow(&mut self, tempo: Tempo, patience: Duration) {
        self.pacing = Some(Pacing {
            tempo,
            patience,
            leader: None,
            first_failover: None,
            keeps_its_leader: false,
            watches: BTreeMap::new(),
        });
    }

    /// How long the first leader that a fault deposed took to be replaced.
    pub(in crate::conductor) fn first_failover(&self) -> Option<Duration> {
        self.pacing.as_ref()?.first_failover
    }

    /// Watches for failovers, and prolongs the faults that would otherwise end too early.
    pub(super) fn keep_tempo(&mut self, now: Nanos, status: Option<&ClusterStatus>) {
        if self.closing {
            return;
        }
        let Some(mut pacing) = self.pacing.take() else {
            return;
        };

        // Only the watches of the faults that are still in effect are put back.
        let mut old_watches = std::mem::take(&mut pacing.watches);
        for index in 0..self.list.len() {
            let injection = &self.list[index];
            let is_in_effect = matches!(injection.state, State::Requested(_) | State::Active(_));
            if !is_in_effect || !injection.is_under_way() {
                continue;
            }

            let id = injection.planned.id;
            let mut watch = old_watches.remove(&id).unwrap_or_else(|| FailoverWatch {
                leader: pacing.leader.clone(),
                ..FailoverWatch::default()
            });
            if let Some(took) = self.watch_failover(injection, &mut watch, now, status) {
                pacing.first_failover.get_or_insert(took);
                pacing.keeps_its_leader = false;
            }

            // A fault whose time is up may get a later end, and the rest of the schedule waits.
            if let State::Active(until) = injection.state {
                let planned_end = *watch.planned_end.get_or_insert(until);
                if until <= now {
                    let end = self.prolonged_end(injection, &watch, planned_end, &mut pacing, now);
                    self.allow_lag(end.since(until));
                    self.list[index].state = State::Active(end);
                }
            }
            pacing.watches.insert(id, watch);
        }

        let down = self.down();
        pacing.leader = status.and_then(|status| leadership(status, |node| !down.contains(node)));
        self.pacing = Some(pacing);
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
        // A leader that is cut off still says that it leads, and so may one from an earlier term.
        let new = status.and_then(|status| leadership(status, |node| *node != old.node));
        let is_new = new.is_some_and(|new| match (new.term, old.term) {
            (Some(new_term), Some(old_term)) => new_term > old_term,
            _ => true,
        });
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

    /// When an injection ends, as far as that is known now. It lasts beyond `planned_end` if
    /// failovers are slow, or while it waits for a restarted node, an update or a new leader.
    fn prolonged_end(
        &self,
        injection: &Injection,
        watch: &FailoverWatch,
        planned_end: Nanos,
        pacing: &mut Pacing,
        now: Nanos,
    ) -> Nanos {
        let conditions = &pacing.tempo.until;
        let end_condition = conditions.get(&injection.planned.kind).copied();

        // The default lengths assume a quick failover, so a slower one adds its excess.
        let follows_failover = pacing.tempo.measures(&injection.planned);
        let end = match pacing.first_failover {
            Some(failover) if follows_failover => {
                planned_end + failover.saturating_sub(USUAL_FAILOVER)
            }
            _ => planned_end,
        };

        // While a fault waits for something, its end stays one `STEP` ahead of the present.
        if end_condition == Some(Until::NodeBack) && self.is_restart_pending(pacing) {
            return end.max(now + STEP);
        }

        if end_condition == Some(Until::Progress)
            && let Some(since) = self.stalled_since
            && since + STALL_MIN <= end
        {
            return end.max(now + STEP);
        }

        let needs_leader = end_condition == Some(Until::NewLeader)
            || (follows_failover && !pacing.keeps_its_leader);
        if !needs_leader {
            return end;
        }
        match (watch.replaced_at, watch.deposed_since) {
            // The fault goes on under the new leader, so that both leaders get calls.
            (Some(at), _) => end.max(at + AFTER_FAILOVER.min(injection.planned.duration)),
            (None, Some(since)) if now < since + pacing.patience => end.max(now + STEP),
            (None, Some(_)) => {
                // No node took over in time, so later faults wait only if their `until` says so.
                pacing.keeps_its_leader = true;
                end
            }
            (None, None) => end,
        }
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

fn leadership(status: &ClusterStatus, eligible: impl Fn(&NodeName) -> bool) -> Option<Leadership> {
    let leader = status.leader_among(eligible)?;
    Some(Leadership {
        node: leader.clone(),
        term: status.nodes.get(leader)?.term,
    })
}

/// Whether, under these actions, some node reaches a majority that no longer hears the leader, or
/// the leader is cut off from a service.
fn can_replace(leader: &NodeName, actions: &[&Action], nodes: &[NodeName]) -> bool {
    let mut down = BTreeSet::new();
    let mut is_cut_from_service = false;
    for action in actions {
        down.extend(action.lives());
        match action {
            Action::Command { node, .. } => {
                down.insert(node);
            }
            // A link to anything but a node leads to a service.
            Action::Cut { links } => {
                is_cut_from_service |= links
                    .iter()
                    .any(|link| link.from == *leader && !nodes.contains(&link.to));
            }
            _ => {}
        }
    }
    if nodes.len() > 1 && is_cut_from_service {
        return true;
    }

    // Only a running node that no longer hears the leader would vote for another.
    let voters: Vec<&NodeName> = nodes
        .iter()
        .filter(|node| *node != leader && !down.contains(node))
        .filter(|node| down.contains(leader) || is_cut(actions, leader, node))
        .collect();

    voters.iter().any(|candidate| {
        let votes = voters
            .iter()
            .filter(|voter| {
                !is_cut(actions, candidate, voter) && !is_cut(actions, voter, candidate)
            })
            .count();
        votes > nodes.len() / 2
    })
}

/// Whether one of the actions cuts the link in this direction.
fn is_cut(actions: &[&Action], from: &NodeName, to: &NodeName) -> bool {
    let link = Link::new(from, to);
    actions
        .iter()
        .any(|action| matches!(action, Action::Cut { links } if links.contains(&link)))
}
