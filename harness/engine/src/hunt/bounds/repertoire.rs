//! The faults that a hunt may use: those that the system claims to survive, the lab can inject, and
//! the scenario allows. A strike beyond them would accuse a correct system.

use std::collections::BTreeSet;

use crate::fault::{Fault, FaultKind, Selector};
use crate::plan::{RunSpec, Scenario, TargetInfo};
use crate::trigger::Strike;

/// The kinds of faults of a hunt.
#[derive(Clone, Debug)]
pub(in crate::hunt) struct Repertoire {
    /// The kinds that the scenario or the target chooses.
    chosen: BTreeSet<FaultKind>,
    /// The kinds to which the scenario gives the weight 0.
    excluded: BTreeSet<FaultKind>,
    /// The kinds that would be chosen, if the machine could inject them.
    pub(in crate::hunt) left_out: BTreeSet<FaultKind>,
    /// The kinds that a plan may have.
    supported: BTreeSet<FaultKind>,
    /// Whether a late message can arrive behind newer ones. On a TCP connection it cannot.
    reorders: bool,
    /// Whether a trigger can wait for a sync in this lab.
    pub(in crate::hunt) sees_syncs: bool,
    /// The kinds of the faults in `[system.faults]` and of services, as far as they are chosen.
    declared: BTreeSet<FaultKind>,
    /// The declared faults that the nemesis names one by one.
    pub(in crate::hunt) commands: Vec<String>,
}

impl Repertoire {
    /// Works out which kinds of faults a hunt may draw. They are those that the scenario chooses,
    /// or else the target, as far as the target, the lab and this machine support them. `usual` is
    /// the scenario's plan without any variation.
    pub(in crate::hunt) fn new(scenario: &Scenario, target: &TargetInfo, usual: &RunSpec) -> Self {
        let profile = target.profile_of(usual.mode.as_deref()).nemesis;
        let scenario_nemesis = scenario.draft.nemesis.clone().unwrap_or_default();
        let nemesis = profile.overlay(&scenario_nemesis);

        let declared = scenario.declared_faults();
        let supported: BTreeSet<FaultKind> = target
            .faults
            .union(&target.beyond)
            .copied()
            .filter(|kind| declared.can_inject(*kind, &usual.lab))
            .collect();

        let mut chosen = nemesis.kinds.unwrap_or_else(|| target.faults.clone());
        if scenario_nemesis.kinds.is_none() && chosen.contains(&FaultKind::KillAll) {
            chosen.insert(FaultKind::PowerLoss);
        }
        chosen.retain(|kind| supported.contains(kind) && nemesis.weights.get(kind) != Some(&0));
        // Listed injections are all the faults that a scenario wants.
        if scenario.draft.injections.is_some() {
            chosen.clear();
        }

        // This machine cannot inject the kinds in `left_out`.
        let impossible = &scenario.keys.left_out;
        let left_out = &chosen & impossible;
        let chosen = &chosen - impossible;

        let excluded = scenario_nemesis
            .weights
            .iter()
            .filter(|(_, weight)| **weight == 0)
            .map(|(kind, _)| *kind)
            .collect();
        Repertoire {
            excluded,
            declared: &declared.kinds() & &chosen,
            commands: scenario.chosen_faults.clone(),
            chosen,
            left_out,
            supported: &supported - impossible,
            reorders: usual.lab_kind().is_simulated(),
            sees_syncs: usual.sees_syncs(),
        }
    }

    /// Whether a trigger may inject this fault in a cluster of `nodes`: it must do no more harm
    /// than some kind that the scenario or the target has chosen.
    pub(in crate::hunt) fn allows(&self, strike: Strike, nodes: u32) -> bool {
        let kind = strike.kind();
        let is_chosen = match strike {
            Strike::Delay | Strike::Duplicate if !self.reorders => false,
            // A split needs `halves` itself to be chosen, since it cuts off more nodes than
            // `isolate-leader` does.
            Strike::Split => self.chosen.contains(&kind),
            _ => !self.kinds_allowing(kind).is_empty(),
        };
        is_chosen && self.may_record(kind) && kind.nodes_min() <= nodes
    }

    /// The chosen kinds that allow a fault which is counted as this kind: the kind itself, or else
    /// those that do as much.
    pub(in crate::hunt) fn kinds_allowing(&self, kind: FaultKind) -> Vec<FaultKind> {
        if self.chosen.contains(&kind) {
            return vec![kind];
        }
        let chosen = kind
            .alike()
            .iter()
            .filter(|other| self.chosen.contains(other));
        chosen.copied().collect()
    }

    fn may_record(&self, kind: FaultKind) -> bool {
        self.supported.contains(&kind) && !self.excluded.contains(&kind)
    }

    /// The chosen kinds that a cluster of this size can have.
    pub(in crate::hunt) fn kinds(&self, nodes: u32) -> Vec<FaultKind> {
        Vec::from_iter(
            self.chosen
                .iter()
                .copied()
                .filter(|kind| kind.nodes_min() <= nodes),
        )
    }

    /// The allowed strikes that are admin requests, or that the scenario declares.
    pub(in crate::hunt) fn requests(&self, nodes: u32) -> Vec<Strike> {
        use Strike::{Command, CutService, Remove, Replace, Snapshot, Transfer};
        let mut strikes = vec![Command, Transfer, Snapshot, Remove, Replace, CutService];
        strikes.retain(|strike| self.allows(*strike, nodes));
        strikes
    }

    /// The [`requests`](Self::requests) that only the scenario makes possible.
    pub(in crate::hunt) fn declared_strikes(&self, nodes: u32) -> Vec<Strike> {
        let mut strikes = self.requests(nodes);
        strikes.retain(|strike| self.declared.contains(&strike.kind()));
        strikes
    }

    /// Whether a cut may reset connections, as it must to lose a message that TCP carries.
    pub(in crate::hunt) fn may_reset(&self, nodes: u32) -> bool {
        let kind = FaultKind::DropConnections;
        !self.reorders && self.chosen.contains(&kind) && kind.nodes_min() <= nodes
    }

    /// The most nodes that strikes may take down at once: one, unless the system claims to survive
    /// the loss of all.
    pub(in crate::hunt) fn max_down(&self) -> Option<u32> {
        let of_all = [
            FaultKind::KillAll,
            FaultKind::PowerLoss,
            FaultKind::PowerLossAll,
        ];
        of_all
            .iter()
            .all(|kind| !self.chosen.contains(kind))
            .then_some(1)
    }

    /// The faults after which another node should lead, the best first.
    pub(in crate::hunt) fn deposing(&self, nodes: u32) -> Vec<(FaultKind, Fault)> {
        let leader = || vec![Selector::Leader];
        let groups = vec![leader(), (1..nodes).map(Selector::Follower).collect()];
        let faults = [
            (
                Strike::Isolate,
                FaultKind::IsolateLeader,
                Fault::Partition { groups },
            ),
            (
                Strike::Pause,
                FaultKind::PauseLeader,
                Fault::Pause { nodes: leader() },
            ),
            (
                Strike::Kill,
                FaultKind::KillLeader,
                Fault::Kill { nodes: leader() },
            ),
        ];
        let mut allowed = Vec::new();
        for (strike, kind, fault) in faults {
            if nodes > 1 && self.allows(strike, nodes) && self.may_record(kind) {
                allowed.push((kind, fault));
            }
        }
        allowed
    }
}
