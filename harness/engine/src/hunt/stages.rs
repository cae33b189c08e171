//! Draws the faults of a staged run: long cuts around the leader, each with a second fault in it.
//!
//! Strikes are brief and follow each other fast, so they find races. Other bugs need a state that
//! lasts: a leader that still reaches one voter, a bare majority with logs of different ages, or a
//! node that lags while nothing is written. Times are in thousandths of a failover.

use std::time::Duration;

use super::run::Run;
use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::fault::{Fault, PlannedInjection, Selector};
use crate::trigger::Strike;

/// The time between two faults that are meant to come together, in thousandths of a failover.
const STEP_GAP: u64 = 200;
/// The time that must be left for another long partition to begin, in thousandths of a failover.
const STAGE_MAX: u64 = 12_000;

/// The shape of a network partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cut {
    /// The leader reaches no node.
    LeaderAlone,
    /// The leader reaches one follower, which reaches all nodes.
    LeaderWithOneLink,
    /// The leader is heard, but hears nothing.
    LeaderDeaf,
    /// The leader is in the largest minority.
    LeaderInMinority,
    /// The largest minority of followers falls behind, and may raise its term.
    FollowersBehind,
}

/// Each cut with its weight.
const CUTS: [(Cut, u64); 5] = [
    (Cut::LeaderAlone, 3),
    (Cut::LeaderWithOneLink, 3),
    (Cut::LeaderDeaf, 1),
    (Cut::LeaderInMinority, 1),
    (Cut::FollowersBehind, 2),
];

const REQUESTS: [Strike; 2] = [Strike::Transfer, Strike::Remove];

/// A second fault during a long partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SecondFault {
    /// Followers are down throughout, so that every vote of the rest counts.
    BareMajority,
    /// The present leader goes down and the cut ends, so that the two sides have to agree alone.
    LoseLeaderAndHeal,
    /// The leader or all nodes restart quickly.
    Restart,
    /// An operator asks for something just after the cut has begun, before the cluster has noticed.
    Request,
    Nothing,
}

/// The planned faults of a run that consists of long partitions, each with a second fault.
#[derive(Clone, Debug, Default)]
pub(super) struct Stages {
    pub(super) injections: Vec<PlannedInjection>,
    /// When the clients stop updating, if they do.
    pub(super) updates_until: Option<Duration>,
}

impl Run<'_> {
    /// Draws as many stages, each a long partition with a second fault, as fit into the run. With
    /// `ends_quietly`, clients stop updating during the last. There are none if no partition is
    /// allowed.
    pub(super) fn stages(&self, ends_quietly: bool) -> Stages {
        let chance = &mut self.chance("hunt stages");
        let mut stages = Stages::default();
        let mut at = 0;
        let fits = |start: u64| self.span(start + STAGE_MAX) <= self.time;
        while self.nodes >= 3 && fits(at) {
            let is_quiet = ends_quietly && !fits(at + STAGE_MAX);
            let Some(cut) = self.draw_cut(is_quiet, chance) else {
                break;
            };
            at = self.stage(&mut stages, at, cut, is_quiet, chance);
            at += chance.between(500, 2_000);
            if is_quiet {
                break;
            }
        }
        stages.injections.sort_by_key(|injection| injection.at);
        let bounds = &self.hunt.bounds;
        stages.injections = bounds.fit_injections(stages.injections, self.time);
        stages
    }

    fn may_request(&self) -> bool {
        REQUESTS.iter().any(|strike| self.allows(*strike))
    }

    pub(super) fn always_requests(&self) -> bool {
        self.recipe.staging.always_requests && self.may_request()
    }

    /// Whether the followers that fall behind before clients stop updating are killed, and not cut
    /// off. The leader restarts meanwhile, so the system has to survive the loss of a majority.
    fn kills_laggards(&self) -> bool {
        self.recipe.staging.kills_laggards
            && self.allows(Strike::Kill)
            && self.hunt.repertoire.max_down().is_none()
    }

    /// Draws the cut of a stage. A stage without updates tests whether nodes catch up by
    /// themselves, so its cut mostly leaves followers behind.
    fn draw_cut(&self, is_quiet: bool, chance: &mut Chance) -> Option<Cut> {
        let allowed = CUTS.iter().filter(|(cut, _)| self.allows(cut.strike()));
        let weighted = allowed.map(|&(cut, weight)| match cut {
            Cut::FollowersBehind if is_quiet => (cut, 10 * weight),
            _ => (cut, weight),
        });
        chance.weighted(&Vec::from_iter(weighted))
    }

    /// Draws the second fault during a partition. `spare` is the number of nodes that the majority
    /// side can lose.
    fn second(&self, spare: usize, is_quiet: bool, chance: &mut Chance) -> SecondFault {
        let drawn = chance.weighted(&[
            (SecondFault::BareMajority, 6 * u64::from(spare > 0)),
            (SecondFault::LoseLeaderAndHeal, 4),
            (SecondFault::Restart, 2),
            (SecondFault::Request, 3 * u64::from(self.may_request())),
            (SecondFault::Nothing, 1),
        ]);
        match drawn {
            _ if self.always_requests() => SecondFault::Request,
            Some(second) if !is_quiet => second,
            _ => SecondFault::Restart,
        }
    }

    /// Plans one partition and a second fault during it, from `start` on. Returns when both are
    /// over, in thousandths of a failover.
    fn stage(
        &self,
        stages: &mut Stages,
        start: u64,
        cut: Cut,
        is_quiet: bool,
        chance: &mut Chance,
    ) -> u64 {
        let order = self.order(chance);
        let minority = (order.len() - 1) / 2;
        let spare = match cut {
            Cut::LeaderInMinority | Cut::FollowersBehind => 0,
            _ => minority - 1,
        };
        let second = self.second(spare, is_quiet, chance);
        let kills_laggards = is_quiet && cut == Cut::FollowersBehind && self.kills_laggards();
        let killed = if kills_laggards { minority } else { 0 };
        let (living, dead) = order.split_at(order.len() - killed);
        // The second fault comes late enough for another node to lead, if the partition has deposed
        // the leader.
        let mut second_at = start + STEP_GAP + chance.log_uniform(1_500, 4_000);
        if is_quiet {
            stages.updates_until = Some(self.span(second_at));
            second_at += 3_000;
        }
        let cut_end = second_at
            + match second {
                SecondFault::LoseLeaderAndHeal => STEP_GAP,
                SecondFault::Restart => 3_000,
                SecondFault::BareMajority | SecondFault::Request | SecondFault::Nothing => 2_000,
            };
        let second_step = match second {
            SecondFault::BareMajority => {
                self.down(&order[order.len() - spare..], start, cut_end, chance)
            }
            SecondFault::LoseLeaderAndHeal => {
                self.down(&order[..minority], second_at, second_at + 4_000, chance)
            }
            SecondFault::Restart => self.restart(living, second_at, chance),
            SecondFault::Request => {
                self.request(&order, start + 2 * STEP_GAP, second_at + 3_000, chance)
            }
            SecondFault::Nothing => None,
        };
        let cut_start = start + STEP_GAP;
        let cut_step = if kills_laggards {
            let nodes = dead.to_vec();
            StageFault::new(Strike::Kill, Fault::Kill { nodes }, cut_start, cut_end)
        } else {
            StageFault::new(cut.strike(), cut.fault(&order), cut_start, cut_end)
        };
        let mut last = 0;
        for step in second_step.into_iter().chain([cut_step]) {
            last = last.max(step.to);
            stages.injections.push(PlannedInjection {
                id: 0,
                at: self.span(step.from),
                duration: self.span(step.to) - self.span(step.from),
                kind: step.strike.kind(),
                fault: step.fault,
            });
        }
        last
    }

    /// The leader, or a node in its place, and then the others in a drawn order.
    fn order(&self, chance: &mut Chance) -> Vec<Selector> {
        let mut order = Vec::from_iter((0..self.nodes).map(|place| match place {
            _ if self.hunt.target.leaderless => Selector::Node(NodeName::numbered(place + 1)),
            0 => Selector::Leader,
            _ => Selector::Follower(place),
        }));
        chance.shuffle(&mut order[usize::from(!self.hunt.target.leaderless)..]);
        order
    }

    /// Pauses or kills as many of the nodes as the system claims to survive.
    fn down(
        &self,
        nodes: &[Selector],
        from: u64,
        to: u64,
        chance: &mut Chance,
    ) -> Option<StageFault> {
        let most = self.hunt.repertoire.max_down().unwrap_or(u32::MAX) as usize;
        let nodes = Vec::from_iter(nodes.iter().take(most).cloned());
        let strike = self.one_of(&[Strike::Pause, Strike::Kill], chance)?;
        let fault = match strike {
            Strike::Pause => Fault::Pause { nodes },
            _ => Fault::Kill { nodes },
        };
        Some(StageFault::new(strike, fault, from, to))
    }

    fn restart(&self, living: &[Selector], at: u64, chance: &mut Chance) -> Option<StageFault> {
        let strike = if living.len() == self.nodes as usize {
            self.one_of(&[Strike::Kill, Strike::KillAll], chance)?
        } else {
            Strike::Kill
        };
        let by_name = |number| Selector::Node(NodeName::numbered(number));
        let nodes = match strike {
            Strike::Kill => living[..1].to_vec(),
            _ => (1..=self.nodes).map(by_name).collect(),
        };
        let back = at + chance.log_uniform(80, 600);
        Some(StageFault::new(strike, Fault::Kill { nodes }, at, back))
    }

    /// Draws an admin request about the last node of `order`, which every cut parts from the
    /// leader.
    fn request(
        &self,
        order: &[Selector],
        from: u64,
        to: u64,
        chance: &mut Chance,
    ) -> Option<StageFault> {
        let strike = self.one_of(&REQUESTS, chance)?;
        let node = order.last()?.clone();
        Some(match strike {
            Strike::Transfer => StageFault::new(strike, Fault::Transfer { to: node }, from, from),
            _ => StageFault::new(strike, Fault::Remove { node }, from, to),
        })
    }

    fn one_of(&self, strikes: &[Strike], chance: &mut Chance) -> Option<Strike> {
        let allowed = strikes.iter().filter(|strike| self.allows(**strike));
        chance.weighted(&Vec::from_iter(allowed.map(|strike| (*strike, 1))))
    }
}

/// One fault of a stage. Its times are in thousandths of a failover.
struct StageFault {
    /// Gives the kind of fault under which the injection is counted.
    strike: Strike,
    fault: Fault,
    from: u64,
    to: u64,
}

impl StageFault {
    fn new(strike: Strike, fault: Fault, from: u64, to: u64) -> Self {
        StageFault {
            strike,
            fault,
            from,
            to,
        }
    }
}

impl Cut {
    /// The trigger fault that does the same harm as this partition. A run can have the partition if
    /// it allows that fault.
    fn strike(self) -> Strike {
        match self {
            Cut::LeaderAlone => Strike::Isolate,
            Cut::LeaderWithOneLink => Strike::CutPair,
            Cut::LeaderDeaf => Strike::Deafen,
            Cut::LeaderInMinority | Cut::FollowersBehind => Strike::Split,
        }
    }

    /// The fault that makes this cut. The first node of `order` is the leader.
    fn fault(self, order: &[Selector]) -> Fault {
        let minority = (order.len() - 1) / 2;
        let (leader_side, other_side) = match self {
            Cut::LeaderAlone | Cut::LeaderDeaf => order.split_at(1),
            Cut::LeaderWithOneLink => (&order[..1], &order[2..]),
            Cut::LeaderInMinority => order.split_at(minority),
            Cut::FollowersBehind => order.split_at(order.len() - minority),
        };
        let leader_side = leader_side.to_vec();
        let other_side = other_side.to_vec();
        match self {
            Cut::LeaderDeaf => Fault::OneWay {
                from: other_side,
                to: leader_side,
            },
            _ => Fault::Partition {
                groups: vec![leader_side, other_side],
            },
        }
    }
}
