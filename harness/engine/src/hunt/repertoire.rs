//! The faults that a hunt may use: those that the system claims to survive, the lab can inject, and
//! the scenario allows. A strike beyond them would accuse a correct system.

use std::collections::BTreeSet;
use std::time::Duration;

use super::chains::{range, scaled};
use crate::chance::Chance;
use crate::fault::{Fault, FaultKind, Selector};
use crate::labs::Capability;
use crate::plan::draft::{Draft, NemesisDraft};
use crate::plan::{Plan, TargetInfo};
use crate::trigger::Strike;
use crate::units::span::SpanRange;

/// The weight of compactions under watches, for each kind of fault in the run. It is several times
/// the usual weight of a kind.
const COMPACTION_WEIGHT: u32 = 10;

/// The kinds of faults of a hunt.
#[derive(Clone, Debug)]
pub(super) struct Repertoire {
    /// The kinds that the scenario or the target chooses.
    chosen: BTreeSet<FaultKind>,
    /// The kinds that a plan may have.
    supported: BTreeSet<FaultKind>,
    /// The scenario's nemesis settings.
    nemesis: Option<NemesisDraft>,
    /// Whether a late message can arrive behind newer ones. On a TCP connection it cannot.
    reorders: bool,
    /// Whether a trigger can wait for a sync in this lab.
    pub(super) sees_syncs: bool,
    /// The kinds of the faults in `[system.faults]`, as far as they are chosen.
    declared: BTreeSet<FaultKind>,
    /// The declared faults that the nemesis names one by one.
    pub(super) commands: Vec<String>,
}

impl Repertoire {
    pub(super) fn new(scenario: &Draft, target: &TargetInfo, usual: &Plan) -> Self {
        let profile = target.profile_of(usual.mode.as_deref()).nemesis;
        let named = scenario.nemesis.clone().unwrap_or_default();
        let nemesis = profile.overlay(&named);
        let offered = target.faults.union(&target.beyond).copied();
        let declared = scenario.declared_faults();
        let supported =
            BTreeSet::from_iter(offered.filter(|it| declared.can_inject(*it, &usual.lab)));
        let mut chosen = nemesis.kinds.unwrap_or_else(|| target.faults.clone());
        if named.kinds.is_none() && chosen.contains(&FaultKind::KillAll) {
            chosen.insert(FaultKind::PowerLoss);
        }
        chosen.retain(|it| supported.contains(it) && nemesis.weights.get(it) != Some(&0));
        Repertoire {
            declared: &declared.kinds() & &chosen,
            commands: scenario.chosen_faults(),
            chosen,
            supported,
            nemesis: scenario.nemesis.clone(),
            reorders: usual.lab_kind().is_simulated(),
            sees_syncs: usual.lab_kind().can(Capability::Disks),
        }
    }

    /// Whether a strike does no more than some chosen kind of fault does.
    pub(super) fn allows(&self, strike: Strike, nodes: u32) -> bool {
        use FaultKind::{
            Flapping, IsolateLeader, KillLeader, KillMinority, PauseLeader, PowerLoss,
            RollingRestart,
        };
        let alike: &[FaultKind] = match strike {
            Strike::Kill => &[KillLeader, KillMinority, RollingRestart],
            Strike::PowerLoss | Strike::PowerLossAll => &[PowerLoss],
            Strike::Pause => &[PauseLeader],
            Strike::Isolate => &[IsolateLeader, Flapping],
            Strike::Delay if !self.reorders => return false,
            _ => &[],
        };
        let kind = strike.kind();
        let is_chosen = alike
            .iter()
            .chain([&kind])
            .any(|it| self.chosen.contains(it));
        is_chosen && self.supported.contains(&kind) && kind.nodes_min() <= nodes
    }

    pub(super) fn declared_strikes(&self, nodes: u32) -> Vec<Strike> {
        let mut strikes = vec![Strike::Command, Strike::Transfer, Strike::Snapshot];
        strikes.retain(|it| self.declared.contains(&it.kind()) && self.allows(*it, nodes));
        strikes
    }

    /// Whether a cut may reset connections, as it must to lose a message that TCP carries.
    pub(super) fn may_reset(&self, nodes: u32) -> bool {
        let kind = FaultKind::DropConnections;
        !self.reorders && self.chosen.contains(&kind) && kind.nodes_min() <= nodes
    }

    /// A system that does not claim to survive the death of all nodes loses one at a time.
    pub(super) fn max_down(&self) -> Option<u32> {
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

    /// A fault after which another node should lead.
    pub(super) fn deposing(&self, nodes: u32) -> Option<(FaultKind, Fault)> {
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
        let (_, kind, fault) = faults.into_iter().find(|(strike, kind, _)| {
            nodes > 1 && self.allows(*strike, nodes) && self.supported.contains(kind)
        })?;
        Some((kind, fault))
    }

    /// The planned faults of a sharp run, which has none unless it has a single node. That has no
    /// elections and no messages to strike at. Its disk alone keeps its promises, and only a power
    /// loss tests that.
    pub(super) fn beside_strikes(&self, nodes: u32, failover: Duration) -> NemesisDraft {
        if nodes > 1 || !self.chosen.contains(&FaultKind::PowerLoss) {
            return NemesisDraft::only([]);
        }
        let named = self.nemesis.clone().unwrap_or_default();
        NemesisDraft {
            duration: named.duration.or(Some(range(failover, 100, 500))),
            gap: named.gap.or(Some(range(failover, 1_000, 3_000))),
            ..NemesisDraft::only([FaultKind::PowerLoss])
        }
    }

    /// Two to seven kinds at a tempo of their own, as far as the scenario leaves that open.
    pub(super) fn nemesis(
        &self,
        nodes: u32,
        failover: Duration,
        chance: &mut Chance,
    ) -> Option<NemesisDraft> {
        let fitting = self.chosen.iter().filter(|kind| kind.nodes_min() <= nodes);
        let mut kinds = Vec::from_iter(fitting.copied());
        if kinds.is_empty() {
            return self.nemesis.clone();
        }
        chance.shuffle(&mut kinds);
        kinds.truncate(chance.log_uniform_u32(2, 7) as usize);
        kinds.extend(self.declared_strikes(nodes).into_iter().map(Strike::kind));
        let mut around = |min, max| {
            let middle = chance.log_uniform(min, max);
            SpanRange {
                min: scaled(failover, middle / 2),
                max: scaled(failover, middle * 2),
            }
        };
        let (duration, gap) = (around(400, 6_000), around(40, 2_000));
        let named = self.nemesis.clone().unwrap_or_default();
        Some(NemesisDraft {
            kinds: Some(kinds.into_iter().collect()),
            duration: named.duration.or(Some(duration)),
            gap: named.gap.or(Some(gap)),
            overlap: named.overlap.or(Some(chance.one_of(&[0, 30, 60, 90]))),
            ..named
        })
    }

    /// The same with brief faults, of which most are compactions if the system has those. A watch
    /// reads the history that they cut short, and each gives it only one edge to get wrong.
    pub(super) fn compactions(
        &self,
        nodes: u32,
        failover: Duration,
        chance: &mut Chance,
    ) -> Option<NemesisDraft> {
        let mut drawn = self.nemesis(nodes, failover, chance)?;
        let named = self.nemesis.clone().unwrap_or_default();
        drawn.duration = named.duration.or(Some(range(failover, 500, 3_000)));
        drawn.gap = named.gap.or(Some(range(failover, 250, 1_000)));
        let compaction = FaultKind::SnapshotNow;
        if let Some(kinds) = &mut drawn.kinds
            && self.chosen.contains(&compaction)
        {
            kinds.insert(compaction);
            let weight = COMPACTION_WEIGHT * u32::try_from(kinds.len()).unwrap_or(1);
            drawn.weights.entry(compaction).or_insert(weight);
        }
        Some(drawn)
    }
}
