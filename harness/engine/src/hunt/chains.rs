//! Draws the triggers of one seed: one that begins an episode of faults, and those that add faults
//! during it.
//!
//! Restarts, cuts and requests are separate triggers. A bug of persistence, such as
//! `vote-not-persisted`, needs a restart at one event and a cut at another, and a single list of
//! strikes rarely gives both. Times are in thousandths of the time that the cluster takes to
//! replace a leader. A run takes one entry of each list of percentages.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::recipe::StrikeAt;
use super::run::Run;
use crate::chance::Chance;
use crate::trigger::{Awaited, CallPattern, DiskCall, EventPattern, Strike, Trigger};
use crate::units::span::SpanRange;

/// The network faults and pauses that a trigger can inject, each with the weights that a seed may
/// give it.
const CUTS: [(Strike, &[usize]); 9] = [
    (Strike::Isolate, &[4]),
    (Strike::Pause, &[0, 2]),
    (Strike::Mute, &[0, 2]),
    (Strike::Deafen, &[0, 0, 0, 1]),
    (Strike::CutPair, &[0, 0, 2]),
    (Strike::CutOneWay, &[0, 0, 0, 1]),
    (Strike::Split, &[0, 2]),
    (Strike::Delay, &[0, 2, 4]),
    (Strike::Duplicate, &[0, 0, 2]),
];
/// The percentage of runs whose kills are power losses, which alone show `write-without-sync`.
const POWER_LOSS_PERCENT: u32 = 50;
/// The percentage of runs in which some kills hit all nodes, as `ack-before-fsync` needs.
const KILL_ALL_PERCENT: u32 = 33;
/// The percentage of runs whose episodes begin with a kill, and not with a cut.
const STARTS_WITH_KILL_PERCENT: u32 = 20;
/// The length of a strike, unless its trigger has another. It is long enough to depose a leader.
const DURATION: RangeInclusive<u64> = 1_000..=4_000;
/// The cuts that a run adds if it holds its faults. A heal cures most stalls, and most of those
/// need a bare majority, or a node that is heard and hears nothing.
const LASTING_CUTS: [Strike; 5] = [
    Strike::Split,
    Strike::Deafen,
    Strike::Deafen,
    Strike::CutOneWay,
    Strike::CutPair,
];
const HOLD_PERCENTS: &[u32] = &[15, 30, 60];
/// The percentage of runs with brief chains, unless the opening has another.
const BRIEF_PERCENT: u32 = 15;

/// The percentages of syncs and of renames before which a trigger strikes.
#[derive(Clone, Copy)]
pub(super) struct DiskCallPercents {
    pub(super) syncs: u32,
    pub(super) renames: u32,
}

/// The faults from which a run's triggers draw. An opening may change the fields that it sees, and
/// then asks for the triggers.
pub(super) struct Chain<'a> {
    run: &'a Run<'a>,
    pub(super) chance: Chance,
    pub(super) cuts: Vec<Strike>,
    pub(super) kills: Vec<Strike>,
    /// The admin requests and declared faults with which the run strikes.
    pub(super) requests: Vec<Strike>,
    starts_with_kill: bool,
    /// The percentage of strikes at whose end the faults stay.
    hold_percent: u32,
    /// The percentage of runs in which only a few faults follow the first of an episode.
    pub(super) brief_percent: u32,
    /// How often to strike before disk calls, if that is not drawn.
    pub(super) at_disk_calls: Option<DiskCallPercents>,
}

impl<'a> Chain<'a> {
    /// A chain without admin requests. It still has the declared faults, since the scenario's
    /// author cares about those.
    pub(super) fn new(run: &'a Run<'a>) -> Self {
        Chain::with_requests(run, |_| run.hunt.repertoire.declared_strikes(run.nodes))
    }

    /// Draws the faults from which a run's triggers choose: cuts of the network, kills, and the
    /// admin requests that `draw_requests` gives.
    pub(super) fn with_requests(
        run: &'a Run<'a>,
        draw_requests: impl FnOnce(&mut Chance) -> Vec<Strike>,
    ) -> Self {
        let mut chance = run.chance("hunt chains");
        let allows = |strike: &Strike| run.allows(*strike);
        let mut cuts = cuts(allows, &mut chance);
        let kills = kills(allows, &mut chance);
        if run.recipe.moment == StrikeAt::Service {
            cuts.retain(|cut| matches!(cut, Strike::Isolate | Strike::Pause | Strike::Mute));
        }

        // A held fault outlasts its duration, so a scenario that limits durations has none.
        let mut hold_percent = 0;
        if run.recipe.holds && run.hunt.bounds.are_open() {
            hold_percent = chance.one_of(HOLD_PERCENTS);
            cuts.extend(LASTING_CUTS.into_iter().filter(allows));
        }

        let requests = draw_requests(&mut chance);
        let starts_with_kill =
            cuts.is_empty() || (chance.percent(STARTS_WITH_KILL_PERCENT) && !kills.is_empty());
        Chain {
            run,
            chance,
            cuts,
            kills,
            requests,
            starts_with_kill,
            hold_percent,
            brief_percent: BRIEF_PERCENT,
            at_disk_calls: None,
        }
    }

    /// The triggers of a run whose episodes begin with a cut or a kill, or with one of its
    /// requests.
    pub(super) fn with_usual_start(self) -> Vec<Trigger> {
        let faults = if self.starts_with_kill {
            &self.kills
        } else {
            &self.cuts
        };
        let strikes = evenly(faults, &self.requests);
        self.starting_with(strikes)
    }

    /// The triggers of a run whose episodes begin with one of these strikes.
    pub(super) fn starting_with(mut self, strikes: Vec<Strike>) -> Vec<Trigger> {
        let first = self.after_calm(strikes);
        self.following(first)
    }

    /// The `first` trigger, and those that follow it up at events of the nodes. Empty if the first
    /// has no fault to inject.
    pub(super) fn following(self, first: Trigger) -> Vec<Trigger> {
        if first.strike.is_empty() {
            return Vec::new();
        }
        self.following_any(vec![first])
    }

    /// The `triggers` that begin episodes, and those that follow them up at events of the nodes.
    pub(super) fn following_any(mut self, mut triggers: Vec<Trigger>) -> Vec<Trigger> {
        let run = self.run;
        match run.recipe.moment {
            StrikeAt::Rare => triggers.extend(self.at_rare_events()),
            StrikeAt::Service => triggers.extend(self.at_service()),
            StrikeAt::DiskCall => triggers.extend(self.before_disk_calls()),
            StrikeAt::Never => {}
        }
        triggers.retain(|trigger| !trigger.strike.is_empty() && trigger.percent > 0);
        let bounds = &run.hunt.bounds;
        bounds.fit_triggers(&mut triggers, &mut run.chance("hunt bounds"));
        triggers
    }

    /// A trigger with the values that all those of the run share.
    pub(super) fn trigger(&self, on: EventPattern, strike: Vec<Strike>) -> Trigger {
        let hunt = self.run.hunt;
        Trigger {
            faults: if strike.contains(&Strike::Command) {
                hunt.repertoire.commands.clone()
            } else {
                Vec::new()
            },
            duration: self.run.range(DURATION),
            max_down: hunt.repertoire.max_down(),
            holds: self.hold_percent,
            // `chain` tells the hunt's triggers from the scenario's, so it is set only if the
            // scenario has any.
            chain: !hunt.usual.keys().triggers.is_empty(),
            ..Trigger::new(on, strike)
        }
    }

    /// Draws the trigger that begins an episode of faults after a time without any. On real servers
    /// an episode has a time limit: they have many rare events while they restart, so each kill
    /// would provoke the next and keep them down.
    ///
    /// Times without a unit are in thousandths of a failover.
    pub(super) fn after_calm(&mut self, strike: Vec<Strike>) -> Trigger {
        const SIMULATED_CALM: RangeInclusive<u64> = 100..=1_200;
        const SIMULATED_EPISODE: RangeInclusive<u64> = 1_000..=16_000;
        const REAL_CALM: RangeInclusive<u64> = 300..=1_500;
        const REAL_EPISODE: RangeInclusive<u64> = 4_000..=16_000;
        /// A calm, and an episode on real servers, last at most this part of the run.
        const CALM_PARTS: u32 = 8;
        const EPISODE_PARTS: u32 = 4;
        /// The percentage of its chances at which the trigger fires. In a run that is shorter than
        /// `BRIEF_RUN` it fires at all of them, since there may be few.
        const PERCENT: u32 = 25;
        const BRIEF_RUN: Duration = Duration::from_secs(15);
        /// Some runs hit the event's peer, so that the leader stays and has to bring its followers
        /// back by itself. A new leader would cure a follower that is stuck.
        const PEER_PERCENTS: &[u32] = &[0, 0, 50, 100];
        /// Under a `calm_rate` the calls begin when a fault is announced, and this delay lets the
        /// fault meet them.
        const TIME_FOR_CALLS: SpanRange = SpanRange::millis(1, 20);

        let run = self.run;
        let mut span =
            |range, most: Duration| run.span(self.chance.log_uniform_in(range)).min(most);
        let calm;
        let episode;
        if run.hunt.is_simulated() {
            calm = span(SIMULATED_CALM, run.time / CALM_PARTS);
            let catches_up = run.recipe.catches_up;
            episode = catches_up.then(|| span(SIMULATED_EPISODE, run.time));
        } else {
            calm = span(REAL_CALM, run.time / CALM_PARTS);
            episode = Some(span(REAL_EPISODE, run.time / EPISODE_PARTS));
        }

        // An episode may also wait for the cluster to recover, but only if the conductor draws the
        // calls that show it.
        let awaits = if !run.hunt.load.is_drawn {
            None
        } else if run.recipe.catches_up {
            Some(Awaited::CatchUp)
        } else {
            episode.map(|_| Awaited::Update)
        };

        let mut trigger = Trigger {
            percent: if run.time < BRIEF_RUN { 100 } else { PERCENT },
            peer: self.chance.one_of(PEER_PERCENTS),
            episode,
            awaits,
            ..self.trigger(EventPattern::Calm(calm), strike)
        };
        if !run.recipe.is_steady {
            trigger.after = TIME_FOR_CALLS;
        }
        trigger
    }

    /// Draws three triggers that fire at rare events of nodes: one for kills, one for network
    /// faults and pauses, and one for admin requests.
    ///
    /// The ranges of time are in thousandths of a failover.
    fn at_rare_events(&mut self) -> [Trigger; 3] {
        /// A brief chain of faults hits the first events of an episode, and leaves time for many
        /// episodes. A long one reaches the states that only many faults in a row build.
        const BRIEF_TIMES: RangeInclusive<u32> = 1..=3;
        const LONG_TIMES: RangeInclusive<u32> = 12..=192;
        /// `vote-not-persisted` needs a node that is back before the election is over.
        const SHORTEST_DOWNTIME: RangeInclusive<u64> = 80..=600;
        const SHORTEST_CUT: RangeInclusive<u64> = 800..=3_000;
        /// A trigger's longest fault lasts this many times as long as its shortest.
        const SPREAD: u64 = 4;
        const KILL_PERCENTS: &[u32] = &[0, 10, 10, 10, 20, 20];
        /// A run that can have no cut kills at this percentage of the events or more.
        const KILL_PERCENT_MIN: u32 = 10;
        const GROUP_PERCENTS: &[u32] = &[0, 0, 30];
        /// A brief chain cuts at twice this percentage.
        const CUT_PERCENT: RangeInclusive<u32> = 12..=40;
        const LONGEST_CUT_DELAYS: &[u64] = &[0, 8, 64];
        const CUT_PEER_PERCENTS: &[u32] = &[0, 25, 50];
        const DEFER_PERCENTS: &[u32] = &[0, 30, 60];
        const MOVE_PERCENTS: &[u32] = &[70, 100];
        const RESET_PERCENTS: &[u32] = &[0, 50, 100, 100];
        const REQUEST_PERCENTS: &[u32] = &[5, 15];
        const REQUEST_PEER_PERCENT: u32 = 50;

        let run = self.run;
        let is_brief = self.chance.percent(self.brief_percent);
        let times = if is_brief { BRIEF_TIMES } else { LONG_TIMES };
        let times = Some(self.chance.log_uniform_u32_in(times));
        let chained = |strikes: &[Strike]| Trigger {
            times,
            ..self.trigger(EventPattern::Rare(run.hunt.failover()), strikes.to_vec())
        };
        let mut restart = chained(&self.kills);
        let mut cut = chained(&self.cuts);
        let mut request = chained(&self.requests);
        let chance = &mut self.chance;
        let downtime = chance.log_uniform_in(SHORTEST_DOWNTIME);
        let cut_time = chance.log_uniform_in(SHORTEST_CUT);

        restart.percent = chance.one_of(KILL_PERCENTS);
        if self.cuts.is_empty() {
            restart.percent = restart.percent.max(KILL_PERCENT_MIN);
        }
        restart.duration = run.range(downtime..=SPREAD * downtime);
        // Only a system that survives the death of all nodes may lose several at once.
        let survives_all = run.hunt.repertoire.max_down().is_none();
        restart.group = percent_if(survives_all, GROUP_PERCENTS, chance);

        cut.percent = chance.log_uniform_u32_in(CUT_PERCENT) * if is_brief { 2 } else { 1 };
        cut.after = run.range(0..=chance.one_of(LONGEST_CUT_DELAYS));
        cut.duration = run.range(cut_time..=SPREAD * cut_time);
        cut.peer = chance.one_of(CUT_PEER_PERCENTS);
        cut.defer = chance.one_of(DEFER_PERCENTS);
        cut.moves = chance.one_of(MOVE_PERCENTS);
        let may_reset = run.hunt.repertoire.may_reset(run.nodes);
        cut.resets = percent_if(may_reset, RESET_PERCENTS, chance);
        cut.group = percent_if(run.allows(Strike::Split), GROUP_PERCENTS, chance);

        request.percent = chance.one_of(REQUEST_PERCENTS);
        request.peer = REQUEST_PEER_PERCENT;
        [restart, cut, request]
    }

    /// A node is cut off right after it has answered or synced, and the cut before that ends. The
    /// cut thus moves on until it hits the node without which the cluster cannot serve, and again
    /// when another one begins to serve. `commit-earlier-term` needs three such leaders in a row.
    /// Rare events alone seldom give those, because most of their strikes hit candidates and
    /// voters, and so prevent the next election.
    fn at_service(&mut self) -> Vec<Trigger> {
        const TIMES: RangeInclusive<u32> = 24..=96;
        const CUT_TIME: RangeInclusive<u64> = 2_000..=4_000;
        const RESET_PERCENTS: &[u32] = &[50, 100];
        const ANSWER_PERCENTS: &[u32] = &[25, 50, 100];
        const SYNC_PERCENTS: &[u32] = &[5, 15];

        let run = self.run;
        let times = Some(self.chance.log_uniform_u32_in(TIMES));
        let may_reset = run.hunt.repertoire.may_reset(run.nodes);
        let resets = percent_if(may_reset, RESET_PERCENTS, &mut self.chance);
        let at_answers = self.chance.one_of(ANSWER_PERCENTS);
        let at_syncs = self.chance.one_of(SYNC_PERCENTS);
        let moving = |on, percent| Trigger {
            percent,
            duration: run.range(CUT_TIME),
            times,
            resets,
            moves: 100,
            ..self.trigger(on, self.cuts.clone())
        };
        let mut triggers = vec![moving(EventPattern::Answer, at_answers)];
        if run.hunt.repertoire.sees_syncs {
            triggers.push(moving(EventPattern::Sync, at_syncs));
        }
        triggers
    }

    /// Draws two triggers that strike just before a node's disk call, one for syncs and one for
    /// renames. They are separate because servers sync all the time and seldom rename.
    fn before_disk_calls(&mut self) -> [Trigger; 2] {
        /// The percentage of runs that fail calls, as `postgres-fsync` needs. A kill would hide how
        /// the server handles a failed call, so a run has only one of the two.
        const FAIL_CALL_PERCENT: u32 = 50;
        const SYNC_PERCENT: RangeInclusive<u32> = 4..=30;
        const RENAME_PERCENT: u32 = 50;
        const TIMES: u32 = 8;
        const DOWNTIME: RangeInclusive<u64> = 100..=1_000;

        let fails_calls =
            self.run.allows(Strike::FailCall) && self.chance.percent(FAIL_CALL_PERCENT);
        let strikes = if fails_calls {
            vec![Strike::FailCall]
        } else {
            self.kills.clone()
        };
        let percents = self.at_disk_calls.unwrap_or_else(|| DiskCallPercents {
            syncs: self.chance.log_uniform_u32_in(SYNC_PERCENT),
            renames: RENAME_PERCENT,
        });

        let trigger_before = |call, percent| {
            let pattern = CallPattern {
                call: Some(call),
                ..CallPattern::default()
            };
            Trigger {
                percent,
                times: Some(TIMES),
                duration: self.run.range(DOWNTIME),
                ..self.trigger(EventPattern::Before(pattern), strikes.clone())
            }
        };
        [
            trigger_before(DiskCall::Sync, percents.syncs),
            trigger_before(DiskCall::Rename, percents.renames),
        ]
    }
}

/// One of the percentages if the run `is_allowed` any, and else 0. The later draws of a seed depend
/// on this one, so it is made in either case.
fn percent_if(is_allowed: bool, percentages: &[u32], chance: &mut Chance) -> u32 {
    let drawn = chance.one_of(percentages);
    if is_allowed { drawn } else { 0 }
}

/// Joins two lists of strikes. It repeats a shorter second list, so that both are drawn about
/// equally often.
fn evenly(first: &[Strike], second: &[Strike]) -> Vec<Strike> {
    let copies = (first.len() / second.len().max(1)).max(1);
    [first, &second.repeat(copies)].concat()
}

/// Draws weights for the allowed network faults and pauses, and lists each as often as its weight.
/// If that leaves none, it lists each allowed one once.
fn cuts(allows: impl Fn(&Strike) -> bool, chance: &mut Chance) -> Vec<Strike> {
    let weighted = CUTS.map(|(strike, weights)| vec![strike; chance.one_of(weights)]);
    let drawn = Vec::from_iter(weighted.concat().into_iter().filter(&allows));
    if drawn.is_empty() {
        CUTS.map(|(strike, _)| strike)
            .into_iter()
            .filter(allows)
            .collect()
    } else {
        drawn
    }
}

fn kills(allows: impl Fn(&Strike) -> bool, chance: &mut Chance) -> Vec<Strike> {
    let (one_node, all_nodes) = if chance.percent(POWER_LOSS_PERCENT) && allows(&Strike::PowerLoss)
    {
        (Strike::PowerLoss, Strike::PowerLossAll)
    } else {
        (Strike::Kill, Strike::KillAll)
    };
    let mut kills = if chance.percent(KILL_ALL_PERCENT) || !allows(&one_node) {
        vec![one_node, one_node, all_nodes]
    } else {
        vec![one_node]
    };
    kills.retain(allows);
    kills
}
