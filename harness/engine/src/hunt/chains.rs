//! Draws the triggers of one seed: one that begins an episode of faults, and those that add faults
//! during it.
//!
//! Restarts, cuts and requests are separate triggers. A bug of persistence needs a restart at one
//! event and a cut at another, and a single list of strikes rarely gives both. Times are in
//! thousandths of the time that the cluster takes to replace a leader.

use std::time::Duration;

use super::recipe::{Opening, StrikeAt};
use super::run::Run;
use crate::chance::Chance;
use crate::trigger::{Awaited, Backlog, CallPattern, DiskCall, EventPattern, Strike, Trigger};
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
/// etcd keeps 5,000 entries beyond a snapshot (`DefaultSnapshotCatchUpEntries` in its source). Only
/// a node that has missed more gets the snapshot.
const USUAL_BACKLOG: u64 = 6_000;
/// The clients' operations per second while a node is kept away to fall behind.
const BACKLOG_RATE: u32 = 2_000;
/// The longest time for which a node is kept away to fall behind, however slow the system is.
const BACKLOG_TIME: SpanRange = SpanRange::millis(30_000, 30_000);

const BRIEF: Duration = Duration::from_secs(15);

impl Run<'_> {
    /// Draws the run's triggers: one that injects a first fault, and those that follow it up at
    /// events of the nodes. Empty if the run can have no triggered fault.
    pub(super) fn chains(&self) -> Vec<Trigger> {
        if self.has_only_planned_faults() {
            return Vec::new();
        }
        let chance = &mut self.chance("hunt chains");
        let allows = |strike: &Strike| self.allows(*strike);
        let mut cuts = cuts(allows, chance);
        let kills = kills(allows, chance);
        if self.recipe.moment == StrikeAt::Service {
            cuts.retain(|cut| matches!(cut, Strike::Isolate | Strike::Pause | Strike::Mute));
        }
        let requests = self.requests(chance);
        let usual = if cuts.is_empty() || (chance.percent(20) && !kills.is_empty()) {
            &kills
        } else {
            &cuts
        };
        let opening = match self.recipe.opening {
            Opening::Backlog => self.backlog(),
            // Half of these runs begin episodes only with admin requests. The others mix in faults,
            // since a request during a failover is as likely to go wrong.
            Opening::Request if chance.percent(50) => self.opening(requests.clone(), chance),
            _ => self.opening(evenly(usual, &requests), chance),
        };
        if opening.strike.is_empty() {
            return Vec::new();
        }
        let mut triggers = vec![opening];
        match self.recipe.moment {
            StrikeAt::Rare => triggers.extend(self.at_rare_events(kills, cuts, requests, chance)),
            StrikeAt::Service => triggers.extend(self.at_service(&cuts, chance)),
            StrikeAt::DiskCall => triggers.extend(self.before_disk_calls(kills, chance)),
            StrikeAt::Never => {}
        }
        triggers.retain(|trigger| !trigger.strike.is_empty() && trigger.percent > 0);
        let bounds = &self.hunt.bounds;
        bounds.fit_triggers(&mut triggers, &mut self.chance("hunt bounds"));
        triggers
    }

    /// The fault that keeps a node away while it falls behind. A dead node costs no time, but the
    /// syncs of its restart would use up the triggers on disk calls that are meant for its catching
    /// up.
    pub(super) fn backlog_strike(&self) -> Option<Strike> {
        let preferred = match self.recipe.moment {
            StrikeAt::DiskCall => [Strike::Isolate, Strike::Pause, Strike::Kill],
            _ => [Strike::Kill, Strike::Isolate, Strike::Pause],
        };
        let millis = self.backlog_updates().saturating_mul(1_000) / u64::from(BACKLOG_RATE);
        let needed = Duration::from_millis(millis).min(BACKLOG_TIME.max);
        preferred.into_iter().find(|strike| {
            let may_last = self.hunt.bounds.nearest(strike.kind(), needed) >= needed;
            self.nodes >= 3 && self.allows(*strike) && may_last
        })
    }

    fn backlog_updates(&self) -> u64 {
        self.hunt.keys.backlog.unwrap_or(USUAL_BACKLOG)
    }

    /// Draws the admin requests and declared faults with which the run strikes. The declared faults
    /// are what the scenario's author cares about, so a run without requests still has them.
    fn requests(&self, chance: &mut Chance) -> Vec<Strike> {
        let repertoire = &self.hunt.repertoire;
        if self.recipe.opening != Opening::Request {
            return repertoire.declared_strikes(self.nodes);
        }
        let mut requests = repertoire.requests(self.nodes);
        chance.shuffle(&mut requests);
        requests.truncate(1 + chance.index(requests.len()));
        requests
    }

    fn trigger(&self, on: EventPattern, strike: Vec<Strike>) -> Trigger {
        let repertoire = &self.hunt.repertoire;
        Trigger {
            faults: if strike.contains(&Strike::Command) {
                repertoire.commands.clone()
            } else {
                Vec::new()
            },
            duration: self.range(1_000, 4_000),
            max_down: repertoire.max_down(),
            // `chain` tells the hunt's triggers from the scenario's, so it is set only if the
            // scenario has any.
            chain: !self.hunt.usual.keys().triggers.is_empty(),
            ..Trigger::new(on, strike)
        }
    }

    /// Draws the trigger that begins an episode of faults after a time without any. On real servers
    /// an episode has a time limit: they have many rare events while they restart, so each kill
    /// would provoke the next and keep them down.
    fn opening(&self, strike: Vec<Strike>, chance: &mut Chance) -> Trigger {
        let mut span = |min, max, most: Duration| self.span(chance.log_uniform(min, max)).min(most);
        let calm;
        let episode;
        if self.hunt.is_simulated() {
            calm = span(100, 1_200, self.time / 8);
            episode = self
                .recipe
                .catches_up
                .then(|| span(1_000, 16_000, self.time));
        } else {
            calm = span(1_000, 3_000, self.time / 8);
            episode = Some(span(4_000, 16_000, self.time / 4));
        }
        let awaits = if self.recipe.catches_up {
            Some(Awaited::CatchUp)
        } else {
            episode.map(|_| Awaited::Update)
        };
        Trigger {
            // In a brief run the trigger fires at every chance, since there may be few.
            percent: if self.time < BRIEF { 100 } else { 25 },
            // Some runs hit the event's peer, so that the leader stays and has to bring its
            // followers back by itself.
            peer: chance.one_of(&[0, 0, 50, 100]),
            episode,
            awaits: if self.hunt.load.is_drawn {
                awaits
            } else {
                None
            },
            ..self.trigger(EventPattern::Calm(calm), strike)
        }
    }

    /// The trigger that, once in a run, keeps a node away until it has missed many updates.
    fn backlog(&self) -> Trigger {
        Trigger {
            times: Some(1),
            duration: BACKLOG_TIME,
            until: Some(Backlog {
                updates: self.backlog_updates(),
                rate: Some(BACKLOG_RATE),
            }),
            ..self.trigger(
                EventPattern::Calm(self.time / 8),
                Vec::from_iter(self.backlog_strike()),
            )
        }
    }

    /// Draws three triggers that fire at rare events of nodes: one for kills, one for network
    /// faults and pauses, and one for admin requests.
    fn at_rare_events(
        &self,
        kills: Vec<Strike>,
        cuts: Vec<Strike>,
        requests: Vec<Strike>,
        chance: &mut Chance,
    ) -> [Trigger; 3] {
        // A brief chain of faults hits the first events of an episode, and leaves time for many
        // episodes. A long one reaches the states that only many faults in a row build.
        let is_brief = chance.percent(if self.recipe.opening == Opening::Request {
            60
        } else {
            15
        });
        let times = Some(if is_brief {
            chance.log_uniform_u32(1, 3)
        } else {
            chance.log_uniform_u32(12, 192)
        });
        let percent_factor = if is_brief { 2 } else { 1 };
        let chained = |strike| Trigger {
            times,
            ..self.trigger(EventPattern::Rare(self.hunt.failover()), strike)
        };
        let down = chance.log_uniform(80, 600);
        let cut = chance.log_uniform(800, 3_000);
        let restart = Trigger {
            percent: chance
                .one_of(&[0, 10, 10, 10, 20, 20])
                .max(10 * u32::from(cuts.is_empty())),
            duration: self.range(down, 4 * down),
            // Only a system that survives the death of all nodes may lose several at once.
            group: chance.one_of(&[0, 0, 30])
                * u32::from(self.hunt.repertoire.max_down().is_none()),
            ..chained(kills)
        };
        let moving_cut = Trigger {
            percent: percent_factor * chance.log_uniform_u32(12, 40),
            after: self.range(0, chance.one_of(&[0, 8, 64])),
            duration: self.range(cut, 4 * cut),
            peer: chance.one_of(&[0, 25, 50]),
            defer: chance.one_of(&[0, 30, 60]),
            moves: chance.one_of(&[70, 100]),
            resets: self.resets(&[0, 50, 100, 100], chance),
            group: chance.one_of(&[0, 0, 30]) * u32::from(self.allows(Strike::Split)),
            ..chained(cuts)
        };
        let request = Trigger {
            percent: chance.one_of(&[5, 15]),
            peer: 50,
            ..chained(requests)
        };
        [restart, moving_cut, request]
    }

    /// A node is cut off right after it has answered or synced, and the cut before that ends. The
    /// cut thus moves on until it hits the node without which the cluster cannot serve, and again
    /// when another one begins to serve. Rare events alone seldom give three such leaders in a row,
    /// because most of their strikes hit candidates and voters, and so prevent the next election.
    fn at_service(&self, cuts: &[Strike], chance: &mut Chance) -> Vec<Trigger> {
        let times = Some(chance.log_uniform_u32(24, 96));
        let resets = self.resets(&[50, 100], chance);
        let moving = |on, percent| Trigger {
            percent,
            duration: self.range(2_000, 4_000),
            times,
            resets,
            moves: 100,
            ..self.trigger(on, cuts.to_vec())
        };
        let mut triggers = vec![moving(EventPattern::Answer, chance.one_of(&[25, 50, 100]))];
        let at_syncs = moving(EventPattern::Sync, chance.one_of(&[5, 15]));
        triggers.extend(self.hunt.repertoire.sees_syncs.then_some(at_syncs));
        triggers
    }

    /// Draws the triggers on held disk calls. Servers sync all the time and seldom rename, so each
    /// kind of call has a trigger of its own.
    fn before_disk_calls(&self, mut strikes: Vec<Strike>, chance: &mut Chance) -> [Trigger; 2] {
        // A kill would hide how the server handles a failed call, so a run has only one of the two.
        if self.allows(Strike::FailCall) && chance.percent(50) {
            strikes = vec![Strike::FailCall];
        }
        // A node that catches up makes only a few disk calls, and each is worth a fault.
        let (at_syncs, at_renames) = match self.recipe.opening {
            Opening::Backlog => (30, 15),
            _ => (chance.log_uniform_u32(4, 30), 50),
        };
        [(DiskCall::Sync, at_syncs), (DiskCall::Rename, at_renames)].map(|(call, percent)| {
            let pattern = CallPattern {
                call: Some(call),
                ..CallPattern::default()
            };
            Trigger {
                percent,
                times: Some(8),
                duration: self.range(100, 1_000),
                ..self.trigger(EventPattern::Before(pattern), strikes.clone())
            }
        })
    }

    /// Draws the percentage of cuts that also reset connections. Seeded runs depend on the draw, so
    /// it is made even if the scenario allows no reset.
    fn resets(&self, percentages: &[u32], chance: &mut Chance) -> u32 {
        chance.one_of(percentages) * u32::from(self.hunt.repertoire.may_reset(self.nodes))
    }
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
    let (one_node, all_nodes) = if chance.percent(50) && allows(&Strike::PowerLoss) {
        (Strike::PowerLoss, Strike::PowerLossAll)
    } else {
        (Strike::Kill, Strike::KillAll)
    };
    let mut kills = if chance.percent(33) || !allows(&one_node) {
        vec![one_node, one_node, all_nodes]
    } else {
        vec![one_node]
    };
    kills.retain(allows);
    kills
}
