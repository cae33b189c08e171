//! A run with one fault of each allowed kind in turn, so that a short hunt tries every kind.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::fault::draw::Recipe;
use crate::fault::{FaultKind, PlannedInjection};
use crate::hunt::recipe::Length;
use crate::hunt::run::Run;
use crate::hunt::schedule::end_of;
use crate::plan::Scenario;
use crate::plan::draft::NemesisDraft;

/// The kinds are split over this many runs.
pub(super) const PARTS: usize = 3;
/// The length of each fault, and the pause before it, in thousandths of a failover.
const DURATION: RangeInclusive<u64> = 1_000..=2_000;
const GAP: RangeInclusive<u64> = 300..=600;
/// The time in which one such fault is sure to be drawn, in thousandths of a failover.
const FAULT_TIME: u64 = 3_000;
/// The time for a series of faults, such as a rolling restart.
const SERIES_TIME: Duration = Duration::from_millis(1_500);
/// The longest time for a tour, if its scenario asks for long faults or gaps.
const TIME_MAX: Duration = Duration::from_secs(180);

/// The kinds of faults that one run goes through.
#[derive(Clone, Copy)]
pub(super) enum Share {
    All,
    /// One of the [`PARTS`], from 0.
    Part(usize),
}

pub(super) fn fits(run: &Run<'_>) -> bool {
    has_room_for(run, Share::Part(run.recipe.opening_card))
}

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    draw_share(run, Share::Part(run.recipe.opening_card), scenario);
}

pub(super) fn has_room_for(run: &Run<'_>, share: Share) -> bool {
    let draft = &run.hunt.scenario.draft;
    if draft.injections.is_some() {
        return false;
    }
    let tour = injections(run, share);
    !tour.is_empty() && draft.time.is_none_or(|time| end_of(&tour) < time)
}

pub(super) fn draw_share(run: &Run<'_>, share: Share, scenario: &mut Scenario) {
    let failover = run.hunt.failover();
    let tour = injections(run, share);
    let needed = (end_of(&tour) + failover).max(Length::Short.time(failover));
    let draft = &mut scenario.draft;
    draft.time = run.hunt.scenario.draft.time.or(Some(needed));
    draft.nemesis = None;
    draft.injections = Some(tour);
}

/// Plans one fault of each kind in the share, in a random order.
fn injections(run: &Run<'_>, share: Share) -> Vec<PlannedInjection> {
    let kinds = run.hunt.repertoire.kinds(run.nodes).into_iter();
    // A lost node or an upgrade would change the cluster for all later faults of the tour.
    let kinds = kinds.filter(|kind| !kind.is_for_good() && *kind != FaultKind::RollingUpgrade);
    let mut kinds = match share {
        Share::All => Vec::from_iter(kinds),
        Share::Part(part) => Vec::from_iter(kinds.skip(part).step_by(PARTS)),
    };
    run.chance("hunt tour").shuffle(&mut kinds);
    let mut tour = Vec::new();
    for kind in kinds {
        let start = end_of(&tour);
        for injection in one_fault(run, kind) {
            tour.push(PlannedInjection {
                id: 0,
                at: start + injection.at,
                ..injection
            });
        }
    }
    let time = run.hunt.scenario.draft.time.unwrap_or(TIME_MAX);
    run.hunt.bounds.fit_injections(tour, time)
}

/// The beginning of a schedule that has only this kind.
fn one_fault(run: &Run<'_>, kind: FaultKind) -> Vec<PlannedInjection> {
    let is_series = matches!(kind.row().draw, Recipe::Series(..));
    let mut scenario = run.hunt.scenario.clone();
    let draft = &mut scenario.draft;
    draft.seed = Some(run.seed);
    draft.nodes = Some(run.nodes);
    draft.time = Some(if is_series {
        SERIES_TIME
    } else {
        run.span(FAULT_TIME)
    });
    draft.nemesis = Some(NemesisDraft {
        duration: Some(run.range(DURATION)),
        gap: Some(run.range(GAP)),
        ..NemesisDraft::only([kind])
    });
    let Ok(plan) = scenario.resolve(&run.hunt.target) else {
        return Vec::new();
    };
    let mut injections = plan.into_plan().injections;
    if !is_series {
        injections.truncate(1);
    }
    injections
}
