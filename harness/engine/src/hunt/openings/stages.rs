//! Draws the faults of a staged run: long cuts around the leader, each with a second fault in it.
//!
//! Strikes are brief and follow each other fast, so they find races. Other bugs need a state that
//! lasts: a leader that still reaches one voter, a bare majority with logs of different ages, or a
//! node that lags while nothing is written. Times are in thousandths of a failover.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::fault::{Fault, PlannedInjection, Selector};
use crate::hunt::deck::Cards;
use crate::hunt::recipe::{CallMix, TIME_MAX};
use crate::hunt::run::Run;
use crate::hunt::schedule::end_of;
use crate::plan::{Scenario, Until};
use crate::trigger::Strike;

/// The time between two faults that are meant to come together.
const STEP_GAP: u64 = 200;
/// The time between two stages.
const STAGE_GAP: RangeInclusive<u64> = 500..=2_000;
/// The time that must be left for another stage to begin.
const STAGE_MAX: u64 = 12_000;
/// The times in which two stages begin, and three or more.
const TWO_STAGES: u64 = 2 * STAGE_MAX;
const SEVERAL_STAGES: u64 = 36_000;
/// A run with an even load pays for each second, so a third stage has to fit into this time.
const STEADY_TIME_MAX: Duration = Duration::from_secs(120);
/// The second fault comes late enough for another node to lead, if the partition has deposed the
/// leader.
const SECOND_AFTER: RangeInclusive<u64> = 1_500..=4_000;
/// How long the partition lasts beyond the time of the second fault, and beyond a restart.
const CUT_AFTER_SECOND: u64 = 2_000;
const CUT_AFTER_RESTART: u64 = 3_000;
/// How long the leader's side stays down when the partition ends, so that the others elect alone.
const LEADER_DOWNTIME: u64 = 4_000;
const RESTART_DOWNTIME: RangeInclusive<u64> = 80..=600;
/// How long a removed node stays away beyond the time of the second fault.
const REQUEST_AFTER_SECOND: u64 = 3_000;
/// The percentage of runs in which clients only read towards the end, as `openraft-1828` needs.
const ENDS_QUIETLY_PERCENT: u32 = 67;
/// How long the clients only read before the second fault of such an end.
const QUIET_TIME: u64 = 3_000;
/// The factor on the weight of a cut that leaves followers behind, in such an end.
const QUIET_BEHIND_FACTOR: u64 = 10;

/// Whether a run makes an admin request during every partition. A simulation needs no such run,
/// because enough of its many partitions draw a request by chance.
const ALWAYS_REQUESTS: &[(bool, Cards)] = &[(true, Cards::new(7, 0)), (false, Cards::new(13, 20))];
/// Whether the followers that fall behind before clients stop updating are killed, and not cut off.
/// They then return without a higher term, so no election helps them to catch up.
const KILLS_LAGGARDS: &[(bool, Cards)] = &[(true, Cards::new(14, 0)), (false, Cards::new(6, 20))];

/// The shape of a network partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cut {
    /// The leader reaches no node.
    LeaderAlone,
    /// The leader reaches one follower, which reaches all nodes, as `openraft-2080` needs.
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

/// Each second fault with its weight.
const SECOND_FAULTS: [(SecondFault, u64); 5] = [
    (SecondFault::BareMajority, 6),
    (SecondFault::LoseLeaderAndHeal, 4),
    (SecondFault::Restart, 2),
    (SecondFault::Request, 3),
    (SecondFault::Nothing, 1),
];

pub(super) fn fits(run: &Run<'_>) -> bool {
    let may_list = run.hunt.scenario.injections.is_none();
    may_list && !Staging { run }.stages(false).injections.is_empty()
}

/// Replaces the scenario's nemesis by long partitions, each with a second fault during it. In some
/// runs the clients stop updating during the last one.
pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    let hunt = run.hunt;
    let ends_quietly =
        may_end_without_updates(run) && run.chance("hunt end").percent(ENDS_QUIETLY_PERCENT);
    let mut stages = Staging { run }.stages(ends_quietly);
    hunt.usual.name_nodes_of(&mut stages.injections);

    scenario.keys.updates_until = scenario.keys.updates_until.or(stages.updates_until);
    if scenario.keys.require_progress.is_some() && !hunt.is_simulated() {
        prolong_faults_until_progress(run, &stages.injections, scenario);
    }

    let time_needed = end_of(&stages.injections) + hunt.failover();
    scenario.time = hunt.scenario.time.or(Some(time_needed));
    scenario.nemesis = None;
    scenario.injections = Some(stages.injections);
}

/// Whether the clients may stop updating towards the end of the run. Such an end needs a restart
/// during a long partition, which limits on lengths and gaps would separate or shorten.
fn may_end_without_updates(run: &Run<'_>) -> bool {
    let usual = &run.hunt.usual;
    usual.can_only_read()
        && matches!(run.recipe.calls, CallMix::Appends | CallMix::Mixed)
        && !Staging { run }.always_requests()
        && usual.keys.updates_until.is_none()
        && run.hunt.bounds.are_unrestricted()
}

/// Prolongs the faults while no update completes. A stall shows only if its faults stay, and a
/// healthy run loses no time.
fn prolong_faults_until_progress(
    run: &Run<'_>,
    faults: &[PlannedInjection],
    scenario: &mut Scenario,
) {
    let until = &mut scenario.keys.tempo.get_or_insert_default().until;
    for fault in faults {
        if !run.hunt.bounds.limit_length_of(fault.kind) {
            until.entry(fault.kind).or_insert(Until::Progress);
        }
    }
}

/// The planned faults of a run that consists of long partitions, each with a second fault.
#[derive(Clone, Debug, Default)]
struct Stages {
    injections: Vec<PlannedInjection>,
    /// When the clients stop updating, if they do.
    updates_until: Option<Duration>,
}

/// Draws the stages of one run.
struct Staging<'a> {
    run: &'a Run<'a>,
}

impl Staging<'_> {
    /// Draws as many stages, each a long partition with a second fault, as fit into the run. With
    /// `ends_quietly`, clients stop updating during the last. There are none if no partition is
    /// allowed.
    fn stages(&self, ends_quietly: bool) -> Stages {
        let chance = &mut self.run.chance("hunt stages");
        let mut stages = Stages::default();
        let mut at = 0;
        let time = self.time();
        let fits = |start: u64| self.run.span(start + STAGE_MAX) <= time;
        while self.run.nodes >= 3 && fits(at) {
            let is_quiet = ends_quietly && !fits(at + STAGE_MAX);
            let Some(cut) = self.draw_cut(is_quiet, chance) else {
                break;
            };
            at = self.stage(&mut stages, at, cut, is_quiet, chance);
            at += chance.between_in(STAGE_GAP);
            if is_quiet {
                break;
            }
        }
        stages.injections.sort_by_key(|injection| injection.at);
        let bounds = &self.run.hunt.bounds;
        stages.injections = bounds.fit_injections(stages.injections, time);
        stages
    }

    /// The time for the stages. A short run of real servers is lengthened, since a single stage
    /// would not pay for the start of its cluster.
    fn time(&self) -> Duration {
        let run = self.run;
        if !run.hunt.has_lengths() {
            return run.time;
        }
        let mut wanted = run.span(SEVERAL_STAGES);
        if !run.is_calm() {
            wanted = wanted.min(STEADY_TIME_MAX).max(run.span(TWO_STAGES));
        }
        wanted.min(TIME_MAX).max(run.time)
    }

    fn may_request(&self) -> bool {
        REQUESTS.iter().any(|strike| self.run.allows(*strike))
    }

    fn always_requests(&self) -> bool {
        self.run.dealer().deal(ALWAYS_REQUESTS, "hunt requests") && self.may_request()
    }

    /// The leader restarts while the laggards are dead, so the system has to survive the loss of a
    /// majority.
    fn kills_laggards(&self) -> bool {
        self.run.dealer().deal(KILLS_LAGGARDS, "hunt lag")
            && self.run.allows(Strike::Kill)
            && self.run.hunt.repertoire.max_down().is_none()
    }

    /// Draws the cut of a stage. A stage without updates tests whether nodes catch up by
    /// themselves, so its cut mostly leaves followers behind.
    fn draw_cut(&self, is_quiet: bool, chance: &mut Chance) -> Option<Cut> {
        let allowed = CUTS.iter().filter(|(cut, _)| self.run.allows(cut.strike()));
        let weighted = allowed.map(|&(cut, weight)| match cut {
            Cut::FollowersBehind if is_quiet => (cut, QUIET_BEHIND_FACTOR * weight),
            _ => (cut, weight),
        });
        chance.weighted(&Vec::from_iter(weighted))
    }

    /// Draws the second fault during a partition. `spare` is the number of nodes that the majority
    /// side can lose.
    fn draw_second_fault(&self, spare: usize, is_quiet: bool, chance: &mut Chance) -> SecondFault {
        let mut possible = Vec::from(SECOND_FAULTS);
        possible.retain(|(second, _)| match second {
            SecondFault::BareMajority => spare > 0,
            SecondFault::Request => self.may_request(),
            _ => true,
        });
        let drawn = chance.weighted(&possible);
        match drawn {
            _ if self.always_requests() => SecondFault::Request,
            Some(second) if !is_quiet => second,
            _ => SecondFault::Restart,
        }
    }

    /// Adds one stage to a schedule of faults: a network partition of the shape `cut`, and a second
    /// fault during it. With `stops_updates`, the clients stop writing before that second fault.
    ///
    /// Returns when the stage ends. All times are in thousandths of the cluster's failover time.
    fn stage(
        &self,
        schedule: &mut Stages,
        start: u64,
        cut: Cut,
        stops_updates: bool,
        rng: &mut Chance,
    ) -> u64 {
        // Which second faults are possible depends on how many nodes the majority can still lose.
        let nodes = self.order(rng);
        let spare_nodes = cut.spare_nodes(nodes.len());
        let second_fault = self.draw_second_fault(spare_nodes, stops_updates, rng);
        let mut stage = StageLayout::with_random_timing(nodes, cut, second_fault, start, rng);

        if stops_updates {
            self.add_read_only_period(&mut stage, schedule);
        }

        // The user may have ruled out the second fault, which leaves just the partition.
        let mut end = stage.partition_end();
        if let Some(fault) = self.plan_second_fault(&stage, rng) {
            end = end.max(fault.to);
            schedule.injections.push(self.injection_of(fault));
        }
        schedule
            .injections
            .push(self.injection_of(stage.partition()));
        end
    }

    /// Makes the clients stop updating some time before the stage's second fault. The followers
    /// that are to fall behind may then be killed instead of being cut off.
    fn add_read_only_period(&self, stage: &mut StageLayout, schedule: &mut Stages) {
        schedule.updates_until = Some(self.run.span(stage.second_at));
        stage.second_at += QUIET_TIME;

        if stage.cut == Cut::FollowersBehind && self.kills_laggards() {
            let majority = stage.nodes.len() - largest_minority(stage.nodes.len());
            stage.killed = stage.nodes[majority..].to_vec();
        }
    }

    /// Chooses the victims and times of a stage's second fault, if it has one that is allowed.
    fn plan_second_fault(&self, stage: &StageLayout, chance: &mut Chance) -> Option<StageFault> {
        let nodes = &stage.nodes;
        let second_at = stage.second_at;
        match stage.second_fault {
            SecondFault::BareMajority => {
                let spare = &nodes[nodes.len() - stage.cut.spare_nodes(nodes.len())..];
                self.pause_or_kill(spare, stage.start, stage.partition_end(), chance)
            }
            SecondFault::LoseLeaderAndHeal => {
                let leader_side = &nodes[..largest_minority(nodes.len())];
                self.pause_or_kill(leader_side, second_at, second_at + LEADER_DOWNTIME, chance)
            }
            SecondFault::Restart => {
                let living = &nodes[..nodes.len() - stage.killed.len()];
                self.restart(living, second_at, chance)
            }
            SecondFault::Request => {
                let from = stage.partition_start + STEP_GAP;
                self.request(nodes, from, second_at + REQUEST_AFTER_SECOND, chance)
            }
            SecondFault::Nothing => None,
        }
    }

    /// Converts a fault's times from thousandths of a failover to durations.
    fn injection_of(&self, planned: StageFault) -> PlannedInjection {
        let at = self.run.span(planned.from);
        PlannedInjection {
            id: 0,
            at,
            duration: self.run.span(planned.to) - at,
            kind: planned.strike.kind(),
            fault: planned.fault,
        }
    }

    /// The leader, or a node in its place, and then the others in a drawn order.
    fn order(&self, chance: &mut Chance) -> Vec<Selector> {
        let mut order = Vec::from_iter((0..self.run.nodes).map(|place| match place {
            _ if self.run.hunt.target.leaderless => Selector::Node(NodeName::numbered(place + 1)),
            0 => Selector::Leader,
            _ => Selector::Follower(place),
        }));
        chance.shuffle(&mut order[usize::from(!self.run.hunt.target.leaderless)..]);
        order
    }

    /// Pauses or kills as many of the nodes as the system claims to survive.
    fn pause_or_kill(
        &self,
        nodes: &[Selector],
        from: u64,
        to: u64,
        chance: &mut Chance,
    ) -> Option<StageFault> {
        let most = self.run.hunt.repertoire.max_down().unwrap_or(u32::MAX) as usize;
        let nodes = Vec::from_iter(nodes.iter().take(most).cloned());
        let strike = self.one_of(&[Strike::Pause, Strike::Kill], chance)?;
        let fault = match strike {
            Strike::Pause => Fault::Pause { nodes },
            _ => Fault::Kill { nodes },
        };
        Some(StageFault::new(strike, fault, from, to))
    }

    fn restart(&self, living: &[Selector], at: u64, chance: &mut Chance) -> Option<StageFault> {
        let strike = if living.len() == self.run.nodes as usize {
            self.one_of(&[Strike::Kill, Strike::KillAll], chance)?
        } else {
            Strike::Kill
        };
        let by_name = |number| Selector::Node(NodeName::numbered(number));
        let nodes = match strike {
            Strike::Kill => living[..1].to_vec(),
            _ => (1..=self.run.nodes).map(by_name).collect(),
        };
        let back = at + chance.log_uniform_in(RESTART_DOWNTIME);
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
        let allowed = strikes.iter().filter(|strike| self.run.allows(**strike));
        chance.weighted(&Vec::from_iter(allowed.map(|strike| (*strike, 1))))
    }
}

/// The choices for one stage. Its times are in thousandths of a failover.
struct StageLayout {
    /// All nodes, with the leader first.
    nodes: Vec<Selector>,
    /// The last of the `nodes`, if those are killed instead of being cut off.
    killed: Vec<Selector>,
    cut: Cut,
    second_fault: SecondFault,
    start: u64,
    partition_start: u64,
    second_at: u64,
}

impl StageLayout {
    /// A stage whose second fault comes a random time after its partition begins.
    fn with_random_timing(
        nodes: Vec<Selector>,
        cut: Cut,
        second_fault: SecondFault,
        start: u64,
        chance: &mut Chance,
    ) -> Self {
        let partition_start = start + STEP_GAP;
        StageLayout {
            nodes,
            killed: Vec::new(),
            cut,
            second_fault,
            start,
            partition_start,
            second_at: partition_start + chance.log_uniform_in(SECOND_AFTER),
        }
    }

    /// When the partition is healed.
    fn partition_end(&self) -> u64 {
        let after_second = match self.second_fault {
            SecondFault::LoseLeaderAndHeal => STEP_GAP,
            SecondFault::Restart => CUT_AFTER_RESTART,
            SecondFault::BareMajority | SecondFault::Request | SecondFault::Nothing => {
                CUT_AFTER_SECOND
            }
        };
        self.second_at + after_second
    }

    /// The partition, or the kill that takes its place.
    fn partition(&self) -> StageFault {
        let from = self.partition_start;
        let to = self.partition_end();
        if self.killed.is_empty() {
            StageFault::new(self.cut.strike(), self.cut.fault(&self.nodes), from, to)
        } else {
            let nodes = self.killed.clone();
            StageFault::new(Strike::Kill, Fault::Kill { nodes }, from, to)
        }
    }
}

/// The most nodes that are fewer than half of a cluster, such as 2 of 5.
fn largest_minority(cluster_size: usize) -> usize {
    (cluster_size - 1) / 2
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
    /// How many nodes the majority side of this partition can lose and still be a majority.
    fn spare_nodes(self, cluster_size: usize) -> usize {
        match self {
            Cut::LeaderInMinority | Cut::FollowersBehind => 0,
            _ => largest_minority(cluster_size) - 1,
        }
    }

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
        let minority = largest_minority(order.len());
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
