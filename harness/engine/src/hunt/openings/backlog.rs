//! A run that keeps a node away until it has missed thousands of updates, and then strikes while
//! the node catches up.
//!
//! A server sends a snapshot only to a node that is far behind. `etcd-10219` and `etcd-9775` are
//! bugs of the node that receives one.

use std::time::Duration;

use super::chains::{Chain, DiskCallPercents};
use crate::hunt::recipe::{CallMix, StrikeAt};
use crate::hunt::run::Run;
use crate::plan::Scenario;
use crate::plan::draft::NemesisDraft;
use crate::trigger::{Awaited, Backlog, EventPattern, Strike, Trigger};
use crate::units::span::SpanRange;

/// etcd keeps 5,000 entries beyond a snapshot (`DefaultSnapshotCatchUpEntries` in its source). Only
/// a node that has missed more gets the snapshot.
const USUAL_UPDATES: u64 = 6_000;
/// The clients' operations per second while the node is away.
const RATE: u32 = 2_000;
/// The percentage of reads among the calls. Only updates make a node fall behind.
pub(super) const READ_PERCENT: u64 = 10;
/// The longest time for which the node is away, however slow the system is.
const TIME_AWAY: SpanRange = SpanRange::millis(30_000, 30_000);
/// The node goes away after this part of the run's time without a fault.
const CALM_PARTS: u32 = 8;
/// Each later episode of faults begins after this part.
const LATER_CALM_PARTS: u32 = 6;
/// The percentage of the runs with cuts that get a backlog instead, if the scenario asks for one.
const ASKED_FOR_PERCENT: u32 = 60;
/// A node that catches up makes only a few disk calls, and each is worth a fault.
const AT_DISK_CALLS: DiskCallPercents = DiskCallPercents {
    syncs: 30,
    renames: 15,
};

/// A backlog has its own time and rate, so a scenario that sets those has to ask for one. So does
/// that of a slow system.
pub(super) fn fits(run: &Run<'_>) -> bool {
    let hunt = run.hunt;
    let scenario = &hunt.scenario;
    let is_open = scenario.time.is_none() && scenario.rate.is_none() && hunt.pace().is_none();
    let is_wanted = hunt.keys.backlog.map_or(is_open, |updates| updates > 0);
    is_wanted && hunt.may_add_triggers() && hunt.load.is_drawn && strike(run).is_some()
}

/// If the scenario sets `hunt.backlog`, its author cares about lagging nodes, so more runs have
/// one.
pub(super) fn is_asked_for(run: &Run<'_>) -> bool {
    run.hunt.keys.backlog.is_some() && run.chance("hunt backlog").percent(ASKED_FOR_PERCENT)
}

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    let mut chain = Chain::new(run);
    chain.disk_call_percents = Some(AT_DISK_CALLS);
    let calm = EventPattern::Calm(run.time / CALM_PARTS);
    let keeps_away = Trigger {
        times: Some(1),
        duration: TIME_AWAY,
        until: Some(Backlog {
            updates: updates(run),
            rate: Some(RATE),
        }),
        ..chain.trigger(calm, Vec::from_iter(strike(run)))
    };

    let openers = vec![keeps_away, later_episodes(run, &mut chain)];
    scenario.keys.triggers.extend(chain.following_any(openers));

    // A planned fault would bring the node back too early.
    scenario.nemesis = Some(NemesisDraft::only([]));
}

/// The trigger that disturbs the cluster again once the node has caught up. A wrong snapshot often
/// shows only when its node restarts or leads. The longer calm lets the backlog come first.
fn later_episodes(run: &Run<'_>, chain: &mut Chain<'_>) -> Trigger {
    let strikes = [chain.cuts.as_slice(), &chain.kills].concat();
    Trigger {
        on: EventPattern::Calm(run.time / LATER_CALM_PARTS),
        awaits: Some(Awaited::CatchUp),
        ..chain.after_calm(strikes)
    }
}

/// The fault that keeps the node away. A dead node costs no time, but the syncs of its restart
/// would use up the triggers on disk calls that are meant for its catching up. Its death would also
/// end the watches that are open on it.
fn strike(run: &Run<'_>) -> Option<Strike> {
    let watches =
        run.recipe.calls == CallMix::Watches || run.hunt.usual.workload.name.row().has_subscribers;
    let has_open_watches = watches && !run.hunt.is_simulated();
    let preferred = if run.recipe.moment == StrikeAt::DiskCall || has_open_watches {
        [Strike::Isolate, Strike::Pause, Strike::Kill]
    } else {
        [Strike::Kill, Strike::Isolate, Strike::Pause]
    };
    let millis = updates(run).saturating_mul(1_000) / u64::from(RATE);
    let needed = Duration::from_millis(millis).min(TIME_AWAY.max);
    preferred.into_iter().find(|strike| {
        let may_last = run.hunt.bounds.nearest(strike.kind(), needed) >= needed;
        run.nodes >= 3 && run.allows(*strike) && may_last
    })
}

fn updates(run: &Run<'_>) -> u64 {
    run.hunt.keys.backlog.unwrap_or(USUAL_UPDATES)
}
