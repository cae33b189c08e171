//! Draws the triggers of one seed: one that opens episodes, and two that strike within them.
//!
//! Restarts and cuts are separate triggers. A bug of persistence needs a restart at one event and a
//! cut at another, and a single list of strikes rarely gives both. Times are in thousandths of the
//! time that the cluster takes to replace a leader.

use std::time::Duration;

use super::Style;
use super::repertoire::Repertoire;
use crate::chance::Chance;
use crate::trigger::{EventPattern, Strike, Trigger};
use crate::units::span::SpanRange;

/// Each strike besides kills, with the weights that a seed may give it.
const CUTS: [(Strike, &[usize]); 8] = [
    (Strike::Isolate, &[4]),
    (Strike::Pause, &[0, 2]),
    (Strike::Mute, &[0, 2]),
    (Strike::Deafen, &[0, 0, 0, 1]),
    (Strike::CutPair, &[0, 0, 2]),
    (Strike::CutOneWay, &[0, 0, 0, 1]),
    (Strike::Split, &[0, 2]),
    (Strike::Delay, &[0, 2, 4]),
];

/// The triggers of a run that strikes at rare events; none if it can have no strike at all.
pub(super) fn draw(
    repertoire: &Repertoire,
    nodes: u32,
    style: Style,
    failover: Duration,
    chance: &mut Chance,
) -> Vec<Trigger> {
    let allows = |strike: &Strike| repertoire.allows(*strike, nodes);
    let (cuts, kills) = (cuts(allows, chance), kills(allows, chance));
    let Some(opening) = [&cuts, &kills].into_iter().find(|it| !it.is_empty()) else {
        return Vec::new();
    };
    let span = |thousandths| scaled(failover, thousandths);
    let range = |min, max| range(failover, min, max);
    let opening = Trigger {
        percent: 25,
        duration: range(1_000, 4_000),
        max_down: repertoire.max_down(),
        ..Trigger::new(
            EventPattern::Calm(span(chance.log_uniform(100, 1_200))),
            opening.clone(),
        )
    };
    let chained = Trigger {
        times: Some(chance.log_uniform_u32(12, 192)),
        max_down: repertoire.max_down(),
        ..Trigger::new(EventPattern::Rare(failover), Vec::new())
    };
    let (down, cut) = (chance.log_uniform(80, 600), chance.log_uniform(800, 3_000));
    let restart = Trigger {
        strike: kills,
        percent: chance.one_of(match style {
            Style::Sharp => &[10, 20],
            _ => &[0, 10, 10, 20],
        }),
        duration: range(down, 4 * down),
        ..chained.clone()
    };
    let moving_cut = Trigger {
        strike: cuts,
        percent: chance.log_uniform_u32(12, 40),
        after: range(0, chance.one_of(&[0, 8, 64])),
        duration: range(cut, 4 * cut),
        peer: chance.one_of(&[0, 25, 50]),
        defer: chance.one_of(&[0, 30, 60]),
        moves: chance.one_of(&[70, 100]),
        resets: match repertoire.may_reset(nodes) {
            true => chance.one_of(&[0, 50, 100, 100]),
            false => 0,
        },
        ..chained
    };
    let mut triggers = vec![opening, restart, moving_cut];
    triggers.retain(|trigger| !trigger.strike.is_empty() && trigger.percent > 0);
    triggers
}

/// The triggers of a run in which no leader lasts. The repertoire must allow an isolation.
///
/// A node is cut off right after it has answered or synced, and the cut before that ends. The cut
/// thus moves on until it hits the node without which the cluster cannot serve, and again when
/// another one begins to serve. Rare events alone seldom give three such leaders in a row, because
/// most of their strikes hit candidates and voters, and so prevent the next election.
pub(super) fn deposing(
    repertoire: &Repertoire,
    nodes: u32,
    failover: Duration,
    chance: &mut Chance,
) -> Vec<Trigger> {
    let mut cuts = cuts(|strike| repertoire.allows(*strike, nodes), chance);
    cuts.retain(|it| matches!(it, Strike::Isolate | Strike::Pause | Strike::Mute));
    let resets = chance.one_of(&[50, 100]) * u32::from(repertoire.may_reset(nodes));
    let trigger = |on, percent| Trigger {
        percent,
        duration: range(failover, 2_000, 4_000),
        resets,
        max_down: repertoire.max_down(),
        ..Trigger::new(on, cuts.clone())
    };
    let times = Some(chance.log_uniform_u32(24, 96));
    let moving = |on, percent| Trigger {
        times,
        moves: 100,
        ..trigger(on, percent)
    };
    let mut triggers = vec![
        trigger(EventPattern::Calm(failover), 25),
        moving(EventPattern::Answer, chance.one_of(&[25, 50, 100])),
    ];
    let at_syncs = moving(EventPattern::Sync, chance.one_of(&[5, 15]));
    triggers.extend(repertoire.sees_syncs.then_some(at_syncs));
    triggers
}

/// Lets the faults that the scenario declares open about half of the episodes, and strike within
/// them at rare events.
pub(super) fn add_declared(
    triggers: &mut Vec<Trigger>,
    repertoire: &Repertoire,
    nodes: u32,
    chance: &mut Chance,
) {
    let strikes = repertoire.declared_strikes(nodes);
    let Some(opening) = triggers.first_mut().filter(|_| !strikes.is_empty()) else {
        return;
    };
    opening
        .strike
        .extend(strikes.repeat(opening.strike.len().div_ceil(strikes.len())));
    opening.faults.clone_from(&repertoire.commands);
    let opening = opening.clone();
    if let Some(rare) = triggers
        .iter()
        .find(|it| matches!(it.on, EventPattern::Rare(_)))
    {
        triggers.push(Trigger {
            strike: strikes,
            percent: chance.one_of(&[5, 15]),
            times: rare.times,
            on: rare.on.clone(),
            ..opening
        });
    }
}

/// Gives real servers time to serve between the episodes of a run that lasts for `time`.
///
/// They do many rare things while they restart, so each kill provokes the next. An endless episode
/// keeps the cluster down for the whole run, and the clients see nothing that could be wrong.
pub(super) fn add_rests(
    triggers: &mut [Trigger],
    failover: Duration,
    time: Duration,
    chance: &mut Chance,
) {
    let mut span = |min, max| scaled(failover, chance.log_uniform(min, max)).min(time / 4);
    for trigger in triggers {
        if let EventPattern::Calm(calm) = &mut trigger.on {
            *calm = span(1_500, 4_000);
            trigger.episode = Some(span(5_000, 16_000));
        }
    }
}

/// So many thousandths of a failover, in whole milliseconds.
pub(super) fn scaled(failover: Duration, thousandths: u64) -> Duration {
    let millis = (failover.as_millis() * u128::from(thousandths)).div_ceil(1_000);
    Duration::from_millis(u64::try_from(millis).unwrap_or(u64::MAX))
}

/// A range in thousandths of a failover.
pub(super) fn range(failover: Duration, min: u64, max: u64) -> SpanRange {
    SpanRange {
        min: scaled(failover, min),
        max: scaled(failover, max),
    }
}

fn cuts(allows: impl Fn(&Strike) -> bool, chance: &mut Chance) -> Vec<Strike> {
    let weighted = CUTS.map(|(strike, weights)| vec![strike; chance.one_of(weights)]);
    let drawn = Vec::from_iter(weighted.concat().into_iter().filter(&allows));
    match drawn.is_empty() {
        true => CUTS
            .map(|(strike, _)| strike)
            .into_iter()
            .filter(allows)
            .collect(),
        false => drawn,
    }
}

fn kills(allows: impl Fn(&Strike) -> bool, chance: &mut Chance) -> Vec<Strike> {
    let (one, all) = match chance.percent(50) && allows(&Strike::PowerLoss) {
        true => (Strike::PowerLoss, Strike::PowerLossAll),
        false => (Strike::Kill, Strike::KillAll),
    };
    let mut kills = match chance.percent(33) || !allows(&one) {
        true => vec![one, one, all],
        false => vec![one],
    };
    kills.retain(allows);
    kills
}
