//! A run with one fault of each allowed kind in turn, so that a short hunt tries every kind.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::fault::draw::Recipe;
use crate::fault::{FaultKind, PlannedInjection};
use crate::hunt::recipe::Length;
use crate::hunt::run::Run;
use crate::hunt::schedule::end_of;
use crate::plan::Plan;
use crate::plan::Scenario;
use crate::plan::draft::NemesisDraft;

/// The kinds are split over this many runs.
pub(super) const PARTS: usize = 3;
/// The length of each fault, and the pause before it, in thousandths of a failover.
const DURATION: RangeInclusive<u64> = 1_000..=2_000;
const GAP: RangeInclusive<u64> = 300..=600;
/// The same for a plain fault. A new leader gets updates during it, and reads follow its heal.
const PLAIN_DURATION: RangeInclusive<u64> = 1_800..=2_600;
const PLAIN_GAP: RangeInclusive<u64> = 1_000..=1_500;
/// With this much time beyond its pause and its length, a fault is sure to be drawn.
const SPARE_TIME: u64 = 400;
/// The plain kinds, best first. A run takes the first few that it may have.
const PLAIN_KINDS: [FaultKind; 8] = [
    FaultKind::KillAll,
    FaultKind::IsolateLeader,
    FaultKind::PowerLoss,
    FaultKind::PauseLeader,
    FaultKind::KillLeader,
    FaultKind::Halves,
    FaultKind::KillOne,
    FaultKind::PauseOne,
];
const PLAIN_KINDS_MAX: usize = 4;
/// How often a tour goes through its kinds at most.
const LAPS_MAX: u64 = 50;
/// A slow system completes hardly a call between two faults of a tour. So it gets further laps only
/// up to this many faults, and the rest of the run for its calls.
const SLOW_FAULTS: usize = 3;
/// The time for a series of faults, such as a rolling restart.
const SERIES_TIME: Duration = Duration::from_millis(1_500);
/// The longest time for a tour, if its scenario asks for long faults or gaps.
const TIME_MAX: Duration = Duration::from_secs(180);

/// The kinds of faults that one run goes through.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Share {
    All,
    /// One of the [`PARTS`], from 0.
    Part(usize),
    /// The few kinds that find most bugs.
    Plain,
}

pub(super) fn fits(run: &Run<'_>) -> bool {
    has_room_for(run, Share::Part(run.recipe.opening_card))
}

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    draw_share(run, Share::Part(run.recipe.opening_card), scenario);
}

pub(super) fn has_room_for(run: &Run<'_>, share: Share) -> bool {
    let scenario = &run.hunt.scenario;
    if scenario.injections.is_some() {
        return false;
    }
    let tour = injections(run, share);
    !tour.is_empty() && scenario.time.is_none_or(|time| end_of(&tour) < time)
}

pub(super) fn draw_share(run: &Run<'_>, share: Share, scenario: &mut Scenario) {
    let failover = run.hunt.failover();
    let tour = injections(run, share);
    let needed = (end_of(&tour) + failover).max(Length::Short.time(failover));
    scenario.time = run.hunt.scenario.time.or(Some(needed));
    scenario.nemesis = None;
    scenario.injections = Some(tour);
    if waits_for_failovers(run, share) {
        scenario.keys.tempo.clone_from(&run.hunt.usual.keys.tempo);
    }
}

/// The plain faults may come before the hunt has measured the failover. As in `testimony run`, they
/// then last until a slow system has reacted.
fn waits_for_failovers(run: &Run<'_>, share: Share) -> bool {
    let hunt = run.hunt;
    share == Share::Plain && hunt.keys.failover.is_none() && hunt.usual.keys.tempo.is_some()
}

/// Schedules one fault after another, one for each kind that `share` selects, within the scenario's
/// limits on their lengths and gaps.
fn injections(run: &Run<'_>, share: Share) -> Vec<PlannedInjection> {
    let tour = faults_in_turn(run, share);
    run.hunt.bounds.fit_injections(tour, time_limit(run))
}

/// Goes through the kinds of faults. On real servers further laps follow while time is left.
fn faults_in_turn(run: &Run<'_>, share: Share) -> Vec<PlannedInjection> {
    let kinds = kinds_in_order(run, share);
    let laps = if run.hunt.is_simulated() || waits_for_failovers(run, share) {
        1
    } else if run.hunt.pace().is_some() {
        SLOW_FAULTS.div_ceil(kinds.len().max(1)) as u64
    } else {
        LAPS_MAX
    };

    let mut tour = Vec::new();
    for lap in 0..laps {
        for &kind in &kinds {
            let start = end_of(&tour);
            let fault = one_fault(run, share, kind, lap);
            if ends_too_late(run, share, lap, start + end_of(&fault)) {
                return tour;
            }
            for injection in fault {
                tour.push(PlannedInjection {
                    id: 0,
                    at: start + injection.at,
                    ..injection
                });
            }
        }
    }
    tour
}

/// Whether the tour has to stop before a fault that would last until `end`.
fn ends_too_late(run: &Run<'_>, share: Share, lap: u64, end: Duration) -> bool {
    // Only the first lap may lengthen the run.
    if lap > 0 {
        return end >= run.time;
    }
    // The plain faults never outlast the scenario's time, since the first of them are worth a run
    // by themselves.
    share == Share::Plain && end >= time_limit(run)
}

/// The longest time that a tour may take.
fn time_limit(run: &Run<'_>) -> Duration {
    run.hunt.scenario.time.unwrap_or(TIME_MAX)
}

fn kinds_in_order(run: &Run<'_>, share: Share) -> Vec<FaultKind> {
    let mut allowed = run.hunt.repertoire.kinds(run.nodes);
    // A lost node or an upgrade would change the cluster for all later faults of the tour.
    allowed.retain(|kind| !kind.is_for_good() && *kind != FaultKind::RollingUpgrade);

    let mut kinds: Vec<FaultKind> = match share {
        Share::All => allowed,
        Share::Part(part) => allowed.into_iter().skip(part).step_by(PARTS).collect(),
        Share::Plain => {
            let plain = PLAIN_KINDS
                .into_iter()
                .filter(|kind| allowed.contains(kind));
            return plain.take(PLAIN_KINDS_MAX).collect();
        }
    };
    run.chance("hunt tour").shuffle(&mut kinds);
    kinds
}

/// Draws the injections of one fault of `kind`, by planning a run with only that kind. The result
/// is empty if the kind is impossible.
fn one_fault(run: &Run<'_>, share: Share, kind: FaultKind, lap: u64) -> Vec<PlannedInjection> {
    let mut scenario = scenario_with_only(run, share, kind);
    scenario.seed = Some(run.seed.wrapping_add(lap));

    // A series, such as a rolling restart, is one fault that consists of several injections.
    let is_series = matches!(kind.row().draw, Recipe::Series(..));
    if is_series {
        scenario.time = Some(SERIES_TIME);
    }

    let Ok(plan) = Plan::resolve(scenario, &run.hunt.target) else {
        return Vec::new();
    };
    let mut injections = plan.injections;
    if !is_series {
        injections.truncate(1);
    }
    injections
}

/// The hunt's scenario with only one kind of fault, and enough time for one injection.
fn scenario_with_only(run: &Run<'_>, share: Share, kind: FaultKind) -> Scenario {
    let is_plain = share == Share::Plain;
    let duration = if is_plain { PLAIN_DURATION } else { DURATION };
    let gap = if is_plain { PLAIN_GAP } else { GAP };

    let mut scenario = run.hunt.scenario.clone();
    scenario.nodes = Some(run.nodes);
    scenario.time = Some(run.span(duration.end() + gap.end() + SPARE_TIME));
    scenario.nemesis = Some(NemesisDraft {
        duration: Some(run.range(duration)),
        gap: Some(run.range(gap)),
        ..NemesisDraft::only([kind])
    });
    scenario
}
