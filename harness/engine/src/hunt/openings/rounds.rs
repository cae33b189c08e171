//! A simulated run in rounds: each cuts some nodes off, has a chosen node elected, and disturbs it.
//!
//! The elections under changing cuts do most of the work, whereas a timed run spends its effort on
//! the calls and heartbeats in between. Each run has its own mix of the other steps and lacks some
//! kinds, since one often cures the harm of another.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::fault::Selector;
use crate::hunt::deck::Cards;
use crate::hunt::dimensions::UpdateCount;
use crate::hunt::run::Run;
use crate::plan::{Act, Round, RoundStep, Scenario};
use crate::trigger::Strike;

/// Only the simulator can tell when a cluster is quiet.
const IS_DUE: &[(bool, Cards)] = &[(true, Cards::new(0, 10)), (false, Cards::new(20, 10))];
/// A run of so many costs two or three timed ones, which gives rounds over half of a hunt's time.
const ROUNDS: u32 = 800;
/// The time of faults is only a limit, which leaves each round this many failovers.
const FAILOVERS_PER_ROUND: u32 = 4;
/// A scenario's own `time` has room for one round in this many failovers, which few rounds need.
const FAILOVERS_PER_OWN_ROUND: u32 = 2;
/// With fewer rounds than this, a timed run of the same length tests more.
const ROUNDS_MIN: u32 = 32;
/// How long a step waits for a node's timer, in failovers.
const TIMER_FAILOVERS: u32 = 3;
const WARM_UP: Duration = Duration::from_millis(100);
/// The most disturbances that follow an election in a run. Few are more likely than many, since
/// each further one may repair what the last leader has left behind.
const DISTURBANCES_MAX: &[u64] = &[3, 3, 5, 8];
/// The usual weight of each act, and the percentage of runs that lack it.
const WEIGHTS: [(Act, u64, u32); 11] = [
    (Act::Wait, 30, 12),
    (Act::Update, 30, 0),
    (Act::Read, 20, 25),
    (Act::Isolate, 15, 12),
    (Act::Mute, 3, 50),
    (Act::Deafen, 3, 50),
    (Act::Restart, 8, 40),
    (Act::Campaign, 5, 50),
    (Act::Remove, 10, 40),
    (Act::Transfer, 5, 50),
    (Act::Snapshot, 3, 50),
];
/// A run's weights are these percentages of the usual ones.
const WEIGHT_PERCENT: RangeInclusive<u64> = 25..=400;
/// How many updates are called together.
const BURSTS: &[u32] = &[1, 1, 1, 2, 4];
/// The percentages of a run's steps that do not wait until the cluster is quiet. An entry is
/// replicated and committed within the range of events.
const INTERRUPTED_PERCENTS: &[u32] = &[10, 30, 50, 80];
/// A new leader's first messages matter most, so its election is interrupted that much more often.
const NEW_LEADER_PERCENT: u32 = 25;
const EVENTS: RangeInclusive<u64> = 0..=24;
/// The percentages of a run's cuts that hold their messages.
const HOLDING_PERCENTS: &[u32] = &[0, 10, 50, 100];
/// The percentages of a run's elections that keep the cut before them. Only so does a node miss
/// several terms, and an answer wait until its leader leads again.
const KEPT_CUT_PERCENTS: &[u32] = &[0, 30, 60];
/// The percentages of a run's elections for which the other nodes are paused.
const ALONE_PERCENTS: &[u32] = &[30, 70, 100, 100];
/// The percentages of calls that go to the leader of the round before, which may not know yet that
/// it is deposed.
const OLD_LEADER_UPDATES_PERCENT: u32 = 15;
const OLD_LEADER_READS_PERCENT: u32 = 40;
/// The percentage of elections that may choose a node outside the members.
const OUTSIDER_PERCENT: u32 = 15;
/// Three of five nodes are outside while one of three voters is swapped. Only then do the old and
/// the new voters have majorities that share no node.
const OUTSIDE_MAX: usize = 3;
const REPLACE_PERCENT: u32 = 25;

/// Runs with the most updates are too rare to give one away.
pub(super) fn is_due(run: &Run<'_>) -> bool {
    run.recipe.dimensions.count != UpdateCount::Most && run.dealer().deal(IS_DUE, "hunt rounds")
}

/// Rounds have faults all the time and hardly any calls, so they cannot keep a scenario's own
/// times, nor its demands on the load.
pub(super) fn fits(run: &Run<'_>) -> bool {
    let hunt = run.hunt;
    let keys = &hunt.scenario.keys;
    let is_free = hunt.may_add_triggers()
        && hunt.bounds.are_unrestricted()
        && hunt.load.is_drawn
        && keys.triggers.is_empty()
        && keys.updates_until.is_none()
        && keys.require_availability.is_none()
        && count(run) >= ROUNDS_MIN;
    is_free && run.nodes >= 3 && (allows(run, Act::Elect) || allows(run, Act::Remove))
}

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    let own = &run.hunt.scenario;
    let failover = run.hunt.failover();
    let limit = failover.saturating_mul(ROUNDS * FAILOVERS_PER_ROUND);
    scenario.time = own.time.or(Some(limit));
    scenario.warm_up = own.warm_up.or(Some(WARM_UP));
    let timer = failover.saturating_mul(TIMER_FAILOVERS);
    scenario.start_wait = own.start_wait.or(Some(timer));

    scenario.injections = Some(Vec::new());
    scenario.keys.rounds = run.draw_rounds(count(run), run.chance("hunt rounds"));
}

/// How many rounds a run has.
fn count(run: &Run<'_>) -> u32 {
    let Some(time) = run.hunt.scenario.time else {
        return ROUNDS;
    };
    let round = run.hunt.failover().saturating_mul(FAILOVERS_PER_OWN_ROUND);
    let fitting = time.as_nanos() / round.as_nanos().max(1);
    u32::try_from(fitting).map_or(ROUNDS, |fitting| fitting.min(ROUNDS))
}

/// Whether the scenario allows the fault of an act.
fn allows(run: &Run<'_>, act: Act) -> bool {
    if act.is_election() && !run.hunt.requires_failover() {
        return false;
    }
    act.strike().is_none_or(|strike| allows_strike(run, strike))
}

fn allows_strike(run: &Run<'_>, strike: Strike) -> bool {
    // A fault with an excuse would leave no time to judge.
    let mut excuses = run.hunt.scenario.keys.findings.excuses.iter();
    let is_excused = excuses.any(|excuse| strike.kind().is_among(&excuse.faults));
    // Rounds pause several nodes at once, and restart one before the last has recovered.
    let is_too_many =
        matches!(strike, Strike::Kill | Strike::Pause) && run.hunt.repertoire.max_down().is_some();
    run.allows(strike) && !is_excused && !is_too_many
}

impl Run<'_> {
    pub(in crate::hunt) fn draw_rounds(&self, count: u32, mut chance: Chance) -> Vec<Round> {
        let mut weights = Vec::new();
        for (act, usual, absent_percent) in WEIGHTS {
            // A run without elections tests only its changes of the members.
            let is_needed = act == Act::Remove && !allows(self, Act::Elect);
            if allows(self, act) && (is_needed || !chance.percent(absent_percent)) {
                weights.push((act, usual * chance.log_uniform_in(WEIGHT_PERCENT)));
            }
        }

        let mut share = |strike, percents| {
            let percent = chance.one_of(percents);
            percent * u32::from(allows_strike(self, strike))
        };
        let guards_changes = self.hunt.promises.guards_member_changes;
        let mut drawer = Drawer {
            holding_percent: share(Strike::Delay, HOLDING_PERCENTS),
            alone_percent: share(Strike::Pause, ALONE_PERCENTS),
            replace_percent: share(Strike::Replace, &[REPLACE_PERCENT]),
            disturbances_max: chance.one_of(DISTURBANCES_MAX),
            interrupted_percent: chance.one_of(INTERRUPTED_PERCENTS),
            kept_cut_percent: chance.one_of(KEPT_CUT_PERCENTS),
            elects: allows(self, Act::Elect),
            may_split: allows_strike(self, Strike::Split),
            may_swap: guards_changes,
            outside_max: if guards_changes {
                1 + chance.index(OUTSIDE_MAX.min(self.nodes as usize - 1))
            } else {
                1
            },
            names: (1..=self.nodes).map(NodeName::numbered).collect(),
            leader: 0,
            old_leader: 0,
            outside: Vec::new(),
            apart: Vec::new(),
            steps: Vec::new(),
            weights,
            chance,
        };
        (0..count).map(|_| drawer.round()).collect()
    }
}

/// Draws the rounds of one run. It knows the nodes by their places, and what it has asked of them,
/// but not what they have done.
struct Drawer {
    chance: Chance,
    names: Vec<NodeName>,
    weights: Vec<(Act, u64)>,
    disturbances_max: u64,
    interrupted_percent: u32,
    holding_percent: u32,
    kept_cut_percent: u32,
    alone_percent: u32,
    replace_percent: u32,
    elects: bool,
    /// Whether a cut may take off several nodes.
    may_split: bool,
    /// Whether a change of the members may be asked for while another is under way.
    may_swap: bool,
    outside_max: usize,
    leader: usize,
    old_leader: usize,
    /// The nodes that are to be outside the members.
    outside: Vec<usize>,
    /// The nodes that the present cut takes off.
    apart: Vec<usize>,
    /// The steps of the present round.
    steps: Vec<RoundStep>,
}

impl Drawer {
    fn round(&mut self) -> Round {
        if self.elects {
            self.elect();
        }

        for _ in 0..self.chance.log_uniform(0, self.disturbances_max) {
            match self.chance.weighted(&self.weights).unwrap_or(Act::Update) {
                Act::Update => {
                    let node = self.called_node(OLD_LEADER_UPDATES_PERCENT);
                    for _ in 1..self.chance.one_of(BURSTS) {
                        self.push(Act::Update, vec![node.clone()]).events = Some(0);
                    }
                    self.push(Act::Update, vec![node]);
                }
                Act::Read => {
                    let node = self.called_node(OLD_LEADER_READS_PERCENT);
                    self.push(Act::Read, vec![node]);
                }
                Act::Wait => {
                    self.push(Act::Wait, vec![Selector::Leader]);
                }
                Act::Transfer => {
                    let number = self.chance.between(1, self.names.len() as u64 - 1);
                    let follower = Selector::Follower(u32::try_from(number).unwrap_or(1));
                    self.push(Act::Transfer, vec![follower]);
                }
                Act::Campaign => {
                    let rival = self.candidate();
                    self.push(Act::Campaign, vec![self.named(rival)]);
                }
                Act::Remove => self.change_members(),
                act if act.is_cut() => self.recut(act),
                act => {
                    let place = self.leader_or_any();
                    self.push(act, vec![self.named(place)]);
                }
            }
        }
        Round {
            steps: std::mem::take(&mut self.steps),
        }
    }

    /// Has a node elected that reaches all others, or a bare majority of the members.
    fn elect(&mut self) {
        let chosen = self.candidate();
        let mut apart = self.members();
        let largest_minority = (apart.len() - 1) / 2;
        let may_keep = self.apart.len() <= largest_minority && !self.apart.contains(&chosen);
        if !may_keep || self.apart.is_empty() || !self.chance.percent(self.kept_cut_percent) {
            apart.retain(|place| *place != chosen);
            self.chance.shuffle(&mut apart);
            apart.truncate(largest_minority);
            if self.chance.percent(50) {
                apart.clear();
            }
            self.cut(Act::Isolate, apart);
        }

        self.push(Act::Elect, vec![self.named(chosen)]);
        self.old_leader = std::mem::replace(&mut self.leader, chosen);
    }

    /// A node that does not lead, and is mostly a member.
    fn candidate(&mut self) -> usize {
        let mut places = self.members();
        if places.len() < 2 || self.chance.percent(OUTSIDER_PERCENT) {
            places = Vec::from_iter(0..self.names.len());
        }
        places.retain(|place| *place != self.leader);
        self.chance.one_of(&places)
    }

    /// Cuts off no node, one or two.
    fn recut(&mut self, act: Act) {
        let mut places = vec![self.leader_or_any(), self.chance.index(self.names.len())];
        places.dedup();
        places.truncate(self.chance.one_of(&[0, 1, 1, 1, 2, 2, 2]));
        self.cut(act, places);
    }

    fn cut(&mut self, act: Act, mut places: Vec<usize>) {
        if !self.may_split {
            places.truncate(1);
        }
        places.sort_unstable();
        let nodes = Vec::from_iter(places.iter().map(|place| self.named(*place)));
        self.apart = places;
        self.push(if nodes.is_empty() { Act::Heal } else { act }, nodes);
    }

    /// Removes a node, or adds one, or does both at once, which asks for a swap.
    fn change_members(&mut self) {
        let members = self.members();
        let is_full = self.outside.len() >= self.outside_max;
        if is_full || (!self.outside.is_empty() && self.chance.percent(75)) {
            let place = self.outside.remove(self.chance.index(self.outside.len()));
            let swaps = self.may_swap && self.chance.percent(40);
            let addition = self.push(Act::Add, vec![self.named(place)]);
            if !swaps {
                return;
            }
            addition.events = Some(0);
        }

        let place = self.chance.one_of(&members);
        self.outside.push(place);
        let act = if self.chance.percent(self.replace_percent) {
            Act::Replace
        } else {
            Act::Remove
        };
        self.push(act, vec![self.named(place)]);
    }

    fn push(&mut self, act: Act, nodes: Vec<Selector>) -> &mut RoundStep {
        let mut step = RoundStep::new(act, nodes);
        step.is_holding = act.is_cut() && self.chance.percent(self.holding_percent);
        step.is_alone = act.is_election() && self.chance.percent(self.alone_percent);
        let more = NEW_LEADER_PERCENT * u32::from(act == Act::Elect);
        if self.chance.percent(self.interrupted_percent + more) {
            step.events = u32::try_from(self.chance.log_uniform_in(EVENTS)).ok();
        }
        self.steps.push_mut(step)
    }

    fn called_node(&mut self, old_leader_percent: u32) -> Selector {
        if self.chance.percent(old_leader_percent) {
            return self.named(self.old_leader);
        }
        Selector::Leader
    }

    fn leader_or_any(&mut self) -> usize {
        if self.chance.percent(40) {
            return self.leader;
        }
        self.chance.index(self.names.len())
    }

    fn members(&self) -> Vec<usize> {
        let mut places = Vec::from_iter(0..self.names.len());
        places.retain(|place| !self.outside.contains(place));
        places
    }

    fn named(&self, place: usize) -> Selector {
        Selector::Node(self.names[place].clone())
    }
}
