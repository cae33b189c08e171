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

/// The time between two steps that are meant to come together.
const MOMENT: u64 = 200;
/// The stages of a run leave this much time for the last one.
const STAGE_MAX: u64 = 12_000;

/// The shape of a cut.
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

/// Each cut with its weight, and the strike that does as much.
const CUTS: [(Cut, u64, Strike); 5] = [
    (Cut::LeaderAlone, 3, Strike::Isolate),
    (Cut::LeaderWithOneLink, 3, Strike::CutPair),
    (Cut::LeaderDeaf, 1, Strike::Deafen),
    (Cut::LeaderInMinority, 1, Strike::Split),
    (Cut::FollowersBehind, 2, Strike::Split),
];

const REQUESTS: [Strike; 2] = [Strike::Transfer, Strike::Remove];

/// A second fault during a cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Second {
    /// Followers are down throughout, so that every vote of the rest counts.
    BareMajority,
    /// The present leader goes down and the cut ends, so that the two sides have to agree alone.
    Relay,
    /// The leader or all nodes restart quickly.
    Restart,
    /// An operator asks for something just after the cut has begun, before the cluster has noticed.
    Request,
    Nothing,
}

/// The faults of a staged run.
#[derive(Clone, Debug, Default)]
pub(super) struct Stages {
    pub(super) injections: Vec<PlannedInjection>,
    /// When the clients stop updating, if they do.
    pub(super) updates_until: Option<Duration>,
}

impl Run<'_> {
    /// The stages that fit into the run. There are none if it can have no cut.
    pub(super) fn stages(&self, ends_quietly: bool) -> Stages {
        let chance = &mut self.chance("hunt stages");
        let (mut stages, mut at) = (Stages::default(), 0);
        let fits = |start: u64| self.span(start + STAGE_MAX) <= self.time;
        while self.nodes >= 3 && fits(at) {
            let is_quiet = ends_quietly && !fits(at + STAGE_MAX);
            let Some(cut) = self.cut(is_quiet, chance) else {
                break;
            };
            at = self.stage(&mut stages, (at, cut), is_quiet, chance);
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

    fn may_ask(&self) -> bool {
        REQUESTS.iter().any(|it| self.allows(*it))
    }

    pub(super) fn always_asks(&self) -> bool {
        self.recipe.staging.always_asks && self.may_ask()
    }

    /// The leader restarts meanwhile, so the system has to survive the death of a majority.
    fn lags_dead(&self) -> bool {
        self.recipe.staging.lags_dead
            && self.allows(Strike::Kill)
            && self.hunt.repertoire.max_down().is_none()
    }

    /// A quiet end tests whether nodes catch up by themselves, so it mostly leaves some behind.
    fn cut(&self, is_quiet: bool, chance: &mut Chance) -> Option<(Cut, Strike)> {
        let allowed = CUTS.iter().filter(|(.., strike)| self.allows(*strike));
        let weighted = allowed.map(|&(cut, weight, strike)| match cut {
            Cut::FollowersBehind if is_quiet => ((cut, strike), 10 * weight),
            _ => ((cut, strike), weight),
        });
        chance.weighted(&Vec::from_iter(weighted))
    }

    /// The second fault of a stage whose majority can do without so many `spare` nodes.
    fn second(&self, spare: usize, is_quiet: bool, chance: &mut Chance) -> Second {
        let drawn = chance.weighted(&[
            (Second::BareMajority, 6 * u64::from(spare > 0)),
            (Second::Relay, 4),
            (Second::Restart, 2),
            (Second::Request, 3 * u64::from(self.may_ask())),
            (Second::Nothing, 1),
        ]);
        match drawn {
            _ if self.always_asks() => Second::Request,
            Some(second) if !is_quiet => second,
            _ => Second::Restart,
        }
    }

    /// Adds the stage that begins at `start`, and returns its end.
    fn stage(
        &self,
        stages: &mut Stages,
        (start, (cut, strike)): (u64, (Cut, Strike)),
        is_quiet: bool,
        chance: &mut Chance,
    ) -> u64 {
        let cast = self.cast(chance);
        let minority = (cast.len() - 1) / 2;
        let spare = match cut {
            Cut::LeaderInMinority | Cut::FollowersBehind => 0,
            _ => minority - 1,
        };
        let second = self.second(spare, is_quiet, chance);
        let lags_dead = is_quiet && cut == Cut::FollowersBehind && self.lags_dead();
        let (living, dead) = cast.split_at(cast.len() - minority * usize::from(lags_dead));
        // By then another node leads, if the cut has deposed the leader.
        let mut turn = start + MOMENT + chance.log_uniform(1_500, 4_000);
        if is_quiet {
            stages.updates_until = Some(self.span(turn));
            turn += 3_000;
        }
        let (cut_end, down) = match second {
            Second::BareMajority => {
                let end = turn + 2_000;
                (
                    end,
                    self.down(&cast[cast.len() - spare..], start, end, chance),
                )
            }
            Second::Relay => {
                let end = turn + 4_000;
                (
                    turn + MOMENT,
                    self.down(&cast[..minority], turn, end, chance),
                )
            }
            Second::Restart => (turn + 3_000, self.restart(living, turn, chance)),
            Second::Request => (
                turn + 2_000,
                self.request(&cast, start + 2 * MOMENT, turn + 3_000, chance),
            ),
            Second::Nothing => (turn + 2_000, None),
        };
        let (strike, fault) = match dead.to_vec() {
            nodes if lags_dead => (Strike::Kill, Fault::Kill { nodes }),
            _ => (strike, cut.fault(&cast)),
        };
        let cut = (strike, fault, start + MOMENT, cut_end);
        let mut last = 0;
        for (strike, fault, from, to) in down.into_iter().chain([cut]) {
            last = last.max(to);
            stages.injections.push(PlannedInjection {
                id: 0,
                at: self.span(from),
                duration: self.span(to) - self.span(from),
                kind: strike.kind(),
                fault,
            });
        }
        last
    }

    /// The leader, or a node in its place, and then the others in a drawn order.
    fn cast(&self, chance: &mut Chance) -> Vec<Selector> {
        let mut cast = Vec::from_iter((0..self.nodes).map(|place| match place {
            _ if self.hunt.target.leaderless => Selector::Node(NodeName::numbered(place + 1)),
            0 => Selector::Leader,
            _ => Selector::Follower(place),
        }));
        chance.shuffle(&mut cast[usize::from(!self.hunt.target.leaderless)..]);
        cast
    }

    /// Pauses or kills as many of the nodes as the system claims to survive.
    fn down(&self, nodes: &[Selector], from: u64, to: u64, chance: &mut Chance) -> Option<Step> {
        let most = self.hunt.repertoire.max_down().unwrap_or(u32::MAX) as usize;
        let nodes = Vec::from_iter(nodes.iter().take(most).cloned());
        let strike = self.one_of(&[Strike::Pause, Strike::Kill], chance)?;
        let fault = match strike {
            Strike::Pause => Fault::Pause { nodes },
            _ => Fault::Kill { nodes },
        };
        Some((strike, fault, from, to))
    }

    fn restart(&self, living: &[Selector], at: u64, chance: &mut Chance) -> Option<Step> {
        let strike = match living.len() == self.nodes as usize {
            true => self.one_of(&[Strike::Kill, Strike::KillAll], chance)?,
            false => Strike::Kill,
        };
        let by_name = |number| Selector::Node(NodeName::numbered(number));
        let nodes = match strike {
            Strike::Kill => living[..1].to_vec(),
            _ => (1..=self.nodes).map(by_name).collect(),
        };
        let back = at + chance.log_uniform(80, 600);
        Some((strike, Fault::Kill { nodes }, at, back))
    }

    /// It is about the last node, which every cut parts from the leader.
    fn request(&self, cast: &[Selector], from: u64, to: u64, chance: &mut Chance) -> Option<Step> {
        let (strike, node) = (self.one_of(&REQUESTS, chance)?, cast.last()?.clone());
        Some(match strike {
            Strike::Transfer => (strike, Fault::Transfer { to: node }, from, from),
            _ => (strike, Fault::Remove { node }, from, to),
        })
    }

    fn one_of(&self, strikes: &[Strike], chance: &mut Chance) -> Option<Strike> {
        let allowed = strikes.iter().filter(|it| self.allows(**it));
        chance.weighted(&Vec::from_iter(allowed.map(|it| (*it, 1))))
    }
}

/// A fault with the strike that does as much, its start and its end.
type Step = (Strike, Fault, u64, u64);

impl Cut {
    /// The fault for nodes of which the first leads.
    fn fault(self, cast: &[Selector]) -> Fault {
        let minority = (cast.len() - 1) / 2;
        let (one, other) = match self {
            Cut::LeaderAlone | Cut::LeaderDeaf => cast.split_at(1),
            Cut::LeaderWithOneLink => (&cast[..1], &cast[2..]),
            Cut::LeaderInMinority => cast.split_at(minority),
            Cut::FollowersBehind => cast.split_at(cast.len() - minority),
        };
        let (one, other) = (one.to_vec(), other.to_vec());
        match self {
            Cut::LeaderDeaf => Fault::OneWay {
                from: other,
                to: one,
            },
            _ => Fault::Partition {
                groups: vec![one, other],
            },
        }
    }
}
