//! A run in which the members change all the time, with cuts, kills, transfers and snapshots aimed
//! into each change.
//!
//! A change is over within a few messages, so a fault at any other time misses it. Times are in
//! thousandths of a failover.

use std::ops::RangeInclusive;

use super::chains::Chain;
use crate::hunt::deck::Cards;
use crate::hunt::dimensions::Overlap;
use crate::hunt::run::Run;
use crate::plan::Scenario;
use crate::trigger::{Awaited, EventPattern, Strike, Trigger};

/// Only the simulator sees when a request reaches the leader.
const IS_DUE: &[(bool, Cards)] = &[(true, Cards::new(0, 6)), (false, Cards::new(20, 14))];
/// How long a node stays outside the members.
const TIME_OUTSIDE: RangeInclusive<u64> = 200..=3_000;
/// For how long after an episode's first removal other faults may follow.
const EPISODE: RangeInclusive<u64> = 2_000..=10_000;
/// The percentage of removals that hit another node than the one whose message fires them, which
/// is mostly the leader.
const PEER_PERCENT: u32 = 75;
/// Three of five nodes are outside while one of three voters is swapped. Only then do the old and
/// the new voters have majorities that share no node.
const REMOVED_MAX: u32 = 3;

pub(super) fn is_due(run: &Run<'_>) -> bool {
    run.dealer().deal(IS_DUE, "hunt members") && run.recipe.dimensions.overlap != Overlap::None
}

pub(super) fn fits(run: &Run<'_>) -> bool {
    run.allows(Strike::Remove) && run.hunt.may_add_triggers() && run.hunt.bounds.are_unrestricted()
}

/// Adds triggers to the scenario that keep changing the cluster's members. Each episode of faults
/// begins with the removal of a node, and further faults are aimed into each change.
pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    let mut chain = Chain::new(run);
    let removals = weighted_removals(run);

    let mut during_changes = into_each_change(run, &mut chain);
    if run.hunt.promises.guards_member_changes {
        during_changes.push(further_removals(run, &mut chain, &removals));
    }
    during_changes.retain(|trigger| !trigger.strike.is_empty() && trigger.percent > 0);

    let first = first_removal(run, &mut chain, removals);
    let mut triggers = chain.following(first);
    triggers.extend(during_changes);

    scenario.nemesis = run.nemesis_beside(&triggers);
    scenario.keys.triggers.extend(triggers);
}

/// The ways to take a node out of the cluster. A trigger draws evenly from the list, so three
/// removals come for one replacement.
fn weighted_removals(run: &Run<'_>) -> Vec<Strike> {
    let mut removals = vec![Strike::Remove; 3];
    if run.allows(Strike::Replace) {
        removals.push(Strike::Replace);
    }
    removals
}

/// The trigger that begins each episode of faults with one of the `removals`.
fn first_removal(run: &Run<'_>, chain: &mut Chain<'_>, removals: Vec<Strike>) -> Trigger {
    let mut trigger = chain.after_calm(removals);
    trigger.percent = 100;
    trigger.peer = PEER_PERCENT;
    trigger.duration = run.range(TIME_OUTSIDE);
    trigger.episode = Some(run.span(chain.chance.log_uniform_in(EPISODE)));
    if run.hunt.load.is_drawn {
        trigger.awaits.get_or_insert(Awaited::Update);
    }
    trigger
}

/// The triggers that disturb a change of members with a network cut, a kill or an admin request.
fn into_each_change(run: &Run<'_>, chain: &mut Chain<'_>) -> Vec<Trigger> {
    const CUT_PERCENTS: &[u32] = &[20, 40, 60];
    const KILL_PERCENTS: &[u32] = &[0, 10, 25];
    const REQUEST_PERCENTS: &[u32] = &[0, 20, 40];
    const DOWNTIME: RangeInclusive<u64> = 100..=2_000;

    let cut = at_member_change(run, chain.cuts.clone(), CUT_PERCENTS, chain);

    let mut kill = at_member_change(run, chain.kills.clone(), KILL_PERCENTS, chain);
    kill.duration = run.range(DOWNTIME);

    let mut requests = vec![Strike::Transfer, Strike::Snapshot];
    requests.retain(|request| run.allows(*request));
    let request = at_member_change(run, requests, REQUEST_PERCENTS, chain);

    vec![cut, kill, request]
}

/// Draws a trigger that hits the leader, or the node that comes or goes, with one of `faults` just
/// after a change of members is requested.
fn at_member_change(
    run: &Run<'_>,
    faults: Vec<Strike>,
    percents: &[u32],
    chain: &mut Chain<'_>,
) -> Trigger {
    /// A change is appended, committed and applied within a few hundredths of a failover.
    const AFTER: RangeInclusive<u64> = 0..=40;
    const TIMES: u32 = 6;
    const PEER_PERCENTS: &[u32] = &[20, 50];
    const DEFER_PERCENTS: &[u32] = &[0, 30, 60];

    Trigger {
        percent: chain.chance.one_of(percents),
        after: run.range(AFTER),
        times: Some(TIMES),
        peer: chain.chance.one_of(PEER_PERCENTS),
        defer: chain.chance.one_of(DEFER_PERCENTS),
        ..chain.trigger(EventPattern::MemberChange, faults)
    }
}

/// The trigger that asks for another removal during an episode. If that ends the one before, one
/// node comes as the other goes, and a protocol that takes swaps is asked for one.
fn further_removals(run: &Run<'_>, chain: &mut Chain<'_>, removals: &[Strike]) -> Trigger {
    const AFTER: RangeInclusive<u64> = 50..=4_000;
    const TIMES: u32 = 8;
    /// Nodes send hundreds of messages in a failover, and any of them will do.
    const PERCENT: u32 = 2;

    Trigger {
        percent: PERCENT,
        after: run.range(AFTER),
        duration: run.range(TIME_OUTSIDE),
        times: Some(TIMES),
        peer: PEER_PERCENT,
        moves: chain.chance.one_of(&[20, 50]),
        max_removed: REMOVED_MAX.min(run.nodes - 1),
        ..chain.trigger(EventPattern::Send, removals.to_vec())
    }
}
