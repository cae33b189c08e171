//! Demands what a protocol guarantees while its faults last: that a connected majority serves, that
//! its replicas catch up, and that the members can change.

pub(crate) mod majority;

use std::time::Duration;

use testimony_consensus::audit::{Cuts, Guarantees};
use testimony_engine::finding::{Finding, FindingKind, Symptom, listed};
use testimony_engine::{Nanos, NodeName, span};

use crate::translation::{Reply, Request};
use majority::{Majority, Situation};

/// A stall needs at least this many requests that the majority did not serve.
const ATTEMPTS_MIN: u32 = 10;
/// A majority has shown that it serves only after this part of the patience. Before that, a leader
/// that is about to lose its place may still answer.
const SETTLING_PARTS: u32 = 16;
/// Updates are going on if one has completed within this time.
const RECENT: Duration = Duration::from_secs(1);

/// Watches the cluster from one change of its faults to the next.
pub(crate) struct Liveness {
    patience: Duration,
    survives: Cuts,
    /// `None` if the protocol does not say whether its replicas catch up.
    catches_up: Option<bool>,
    names: Vec<NodeName>,
    /// When a node or a link last went down or came back.
    disturbed_at: Nanos,
    looked_at: Nanos,
    /// The nodes that have to serve now.
    obliged: Vec<usize>,
    updates: Service,
    reads: Service,
    lags: Vec<Lag>,
    /// The position that every replica has to reach before the faults may end.
    goal: Option<u64>,
    is_awaited: bool,
    has_demanded_under_fault: bool,
    /// For how long the leader has been asked in vain to add a node, and to remove one.
    additions: Duration,
    removals: Duration,
    has_removed: bool,
}

/// How one kind of request has fared.
#[derive(Clone, Copy, Default)]
struct Service {
    served_at: Option<Nanos>,
    /// Since when the majority has been obliged, and has served no such request.
    owed_since: Nanos,
    attempts: u32,
    asked_at: Nanos,
}

/// A replica's position, and for how long it has been stuck there although it had to go on.
#[derive(Clone, Copy, Default)]
struct Lag {
    applied: u64,
    stuck_for: Duration,
}

/// What the simulator knows besides the situation.
pub(crate) struct Demands {
    /// Whether no fault but a cut, a kill or a pause is at work, nor its late messages.
    pub(crate) is_exact: bool,
    /// Whether the time of faults goes on. After it, the conductor demands service.
    pub(crate) is_under_test: bool,
    pub(crate) compares_replicas: bool,
    /// The node that the leader is asked to add, if any.
    pub(crate) adding: Option<usize>,
    /// The follower that the leader is asked to remove, if all other nodes are members.
    pub(crate) removing: Option<usize>,
}

impl Liveness {
    pub(crate) fn new(patience: Duration, guarantees: &Guarantees, names: &[NodeName]) -> Self {
        Liveness {
            patience,
            survives: guarantees.cuts(),
            catches_up: guarantees.catching_up(),
            names: names.to_vec(),
            disturbed_at: Nanos::ZERO,
            looked_at: Nanos::ZERO,
            obliged: Vec::new(),
            updates: Service::default(),
            reads: Service::default(),
            lags: vec![Lag::default(); names.len()],
            goal: None,
            is_awaited: false,
            has_demanded_under_fault: false,
            additions: Duration::ZERO,
            removals: Duration::ZERO,
            has_removed: false,
        }
    }

    /// Whether the present faults should stay, because the majority has yet to show that it works.
    pub(crate) fn is_awaited(&self) -> bool {
        self.is_awaited
    }

    /// Whether a majority ever had to serve while other nodes were down or cut off.
    pub(crate) fn has_demanded_under_fault(&self) -> bool {
        self.has_demanded_under_fault
    }

    /// A node or a link has gone down or has come back, so every wait begins anew.
    pub(crate) fn disturb(&mut self, now: Nanos) {
        self.disturbed_at = now;
        self.obliged.clear();
        self.updates.restart(now);
        self.reads.restart(now);
        self.lags.fill(Lag::default());
        self.goal = None;
        self.is_awaited = true;
        self.additions = Duration::ZERO;
        self.removals = Duration::ZERO;
    }

    pub(crate) fn asked(&mut self, now: Nanos, place: usize, request: &Request) {
        if !self.obliged.contains(&place) {
            return;
        }
        let service = match request {
            Request::Call { asked, .. } if asked.is_pure() => &mut self.reads,
            _ => &mut self.updates,
        };
        service.attempts += 1;
        service.asked_at = now;
    }

    pub(crate) fn answered(&mut self, now: Nanos, reply: &Reply) {
        let service = match reply {
            Reply::Applied(_) => &mut self.updates,
            Reply::Answer(_) => &mut self.reads,
            _ => return,
        };
        service.served_at = Some(now);
        service.restart(now);
    }

    pub(crate) fn added(&mut self) {
        self.additions = Duration::ZERO;
    }

    pub(crate) fn removed(&mut self) {
        self.removals = Duration::ZERO;
        self.has_removed = true;
    }

    /// Looks at the cluster, and returns the stall that it shows.
    pub(crate) fn judge(
        &mut self,
        now: Nanos,
        situation: &Situation,
        demands: &Demands,
    ) -> Option<Finding> {
        let passed = now.since(std::mem::replace(&mut self.looked_at, now));
        let majority = situation
            .majority()
            .filter(|majority| majority.needs <= self.survives);

        // A cluster without any fault has to serve even while a change of its members spreads.
        let serving = majority.as_ref().filter(|majority| {
            majority.needs == Cuts::None || situation.agrees_on_voters(majority)
        });
        let followers = match &majority {
            Some(_) if demands.compares_replicas => self.obliged_followers(situation),
            _ => Vec::new(),
        };
        self.is_awaited = serving.is_some() && !self.has_worked(now, situation, &followers);

        let is_judged = demands.is_exact && demands.is_under_test;
        let judged = if is_judged { serving } else { None };
        self.has_demanded_under_fault |= judged.is_some_and(|majority| majority.needs > Cuts::None);
        if let Some(stall) = self.judge_service(now, judged) {
            return Some(stall);
        }

        let has_updates = self
            .updates
            .served_at
            .is_some_and(|at| now.since(at) < RECENT);
        if !demands.is_exact || !has_updates {
            return None;
        }
        if let Some(stall) = self.judge_lags(now, passed, situation, &followers) {
            return Some(stall);
        }
        if !situation.is_whole() {
            return None;
        }
        self.judge_members(now, passed, demands)
    }

    /// The voters that reach the leader, and so have to catch up with it.
    fn obliged_followers(&self, situation: &Situation) -> Vec<usize> {
        let (Some(leader), Some(sets)) = (situation.leader(), situation.present_voters()) else {
            return Vec::new();
        };
        let mut followers: Vec<usize> = sets.iter().flatten().flatten().copied().collect();
        followers.sort_unstable();
        followers.dedup();
        followers.retain(|place| *place != leader && situation.are_connected(leader, *place));

        // If the protocol does not say, a node at position 0 may keep no replica at all.
        match self.catches_up {
            Some(true) => {}
            Some(false) => followers.clear(),
            None => followers.retain(|place| situation.view(*place).applied > 0),
        }
        followers
    }

    /// Whether the majority has served and caught up since the faults last changed, or has had all
    /// the time for it that a finding needs.
    fn has_worked(&mut self, now: Nanos, situation: &Situation, followers: &[usize]) -> bool {
        if now.since(self.disturbed_at) >= self.patience.saturating_mul(2) {
            return true;
        }
        let settled_at = self.disturbed_at + self.patience / SETTLING_PARTS;
        let has_updated = self.updates.served_at.is_some_and(|at| at >= settled_at);
        let has_read = self.reads.served_at.is_none_or(|at| at >= settled_at);
        if !has_updated || !has_read {
            return false;
        }

        let Some(leader) = situation.leader() else {
            return true;
        };
        let goal = *self.goal.get_or_insert(situation.view(leader).applied);
        let mut positions = followers.iter().map(|place| situation.view(*place).applied);
        positions.all(|applied| applied >= goal)
    }

    fn judge_service(&mut self, now: Nanos, majority: Option<&Majority>) -> Option<Finding> {
        let nodes = majority.map_or(&[][..], |majority| &majority.nodes);
        if nodes.is_empty() || nodes != self.obliged {
            self.obliged = nodes.to_vec();
            self.updates.restart(now);
            self.reads.restart(now);
            return None;
        }

        let (service, what) = if self.updates.is_overdue(self.patience) {
            (self.updates, "completed no update")
        } else if self.reads.is_overdue(self.patience) {
            (self.reads, "answered no read")
        } else {
            return None;
        };
        let promise = match majority?.needs {
            Cuts::None => "No fault was in effect.".to_owned(),
            _ => format!(
                "The protocol promises to survive `Cuts::{:?}`.",
                self.survives
            ),
        };
        let nodes: Vec<NodeName> = nodes
            .iter()
            .map(|place| self.names[*place].clone())
            .collect();
        let text = format!(
            "{} ran and reached each other from {} on, but {what} within {}, in {} attempts. \
             {promise}",
            listed(&nodes),
            service.owed_since,
            span::format(self.patience),
            service.attempts
        );
        Some(Finding::new(FindingKind::Stall, now, nodes, text).showing(Symptom::NoProgress))
    }

    fn judge_lags(
        &mut self,
        now: Nanos,
        passed: Duration,
        situation: &Situation,
        followers: &[usize],
    ) -> Option<Finding> {
        let leader = situation.leader()?;
        let ahead = situation.view(leader).applied;

        for &place in followers {
            let applied = situation.view(place).applied;
            let lag = &mut self.lags[place];
            if applied != lag.applied || applied >= ahead {
                lag.applied = applied;
                lag.stuck_for = Duration::ZERO;
                continue;
            }
            lag.stuck_for += passed;
            if lag.stuck_for < self.patience {
                continue;
            }

            let node = self.names[place].clone();
            let text = format!(
                "{node} stayed at entry {applied} for {}, although it reached the leader {}, which \
                 went on to entry {ahead}.",
                span::format(self.patience),
                self.names[leader]
            );
            let finding = Finding::new(FindingKind::Stall, now, vec![node], text);
            return Some(finding.showing(Symptom::Behind));
        }
        None
    }

    /// A change needs no election, so it gets only half of the patience. A protocol may refuse
    /// every change, so one is demanded only after a removal has worked.
    fn judge_members(
        &mut self,
        now: Nanos,
        passed: Duration,
        demands: &Demands,
    ) -> Option<Finding> {
        if !self.has_removed {
            return None;
        }

        let limit = self.patience / 2;
        let (place, waited, what) = match (demands.adding, demands.removing) {
            (Some(place), _) => (place, &mut self.additions, "add"),
            (None, Some(place)) => (place, &mut self.removals, "remove"),
            _ => return None,
        };
        *waited += passed;
        if *waited < limit {
            return None;
        }

        let node = self.names[place].clone();
        let text = format!(
            "All nodes ran and reached each other, and updates completed, but the leader did not \
             {what} {node} within {}.",
            span::format(limit)
        );
        let finding = Finding::new(FindingKind::Stall, now, vec![node], text);
        Some(finding.showing(Symptom::MembersStuck))
    }
}

impl Service {
    fn restart(&mut self, now: Nanos) {
        self.owed_since = now;
        self.attempts = 0;
    }

    /// Whether requests have still come, in vain, when the patience was over.
    fn is_overdue(&self, patience: Duration) -> bool {
        self.attempts >= ATTEMPTS_MIN && self.asked_at >= self.owed_since + patience
    }
}
