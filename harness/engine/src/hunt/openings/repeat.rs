//! A run that aims one fault at the leader dozens of times, with its delay and length varied.
//!
//! A bug with a narrow window needs many tries of the same fault, and a run that mixes its faults
//! has only a few of each. Times are in thousandths of a failover.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::hunt::chains::Chain;
use crate::hunt::recipe::Length;
use crate::hunt::run::Run;
use crate::plan::Scenario;
use crate::trigger::{EventPattern, Strike, Trigger};

/// For each card of the opening, the faults of which its run takes one.
pub(super) const STRIKES: [&[Strike]; 3] = [
    &[Strike::Pause],
    &[
        Strike::Isolate,
        Strike::Isolate,
        Strike::Mute,
        Strike::Split,
    ],
    &[
        Strike::Kill,
        Strike::Kill,
        Strike::PowerLoss,
        Strike::PowerLossAll,
    ],
];
/// The least time between two faults. The next one also waits until the cluster serves.
const CALM: RangeInclusive<u64> = 50..=500;
/// The delay from the leader's event to the fault.
const AFTER: RangeInclusive<u64> = 0..=100;
/// A fault ends just before the election, during it, or after the new leader's first updates.
const DURATION: RangeInclusive<u64> = 800..=2_500;
/// The time for about three dozen faults.
const TIME: u64 = 72_000;
/// A short run of a system with slow elections has fewer faults, so that a short hunt ends it.
const SHORT_TIME_MAX: Duration = Duration::from_secs(60);
const TIME_MAX: Duration = Duration::from_secs(180);

pub(super) fn fits(run: &Run<'_>) -> bool {
    run.nodes > 1 && run.hunt.may_add_triggers() && !allowed_strikes(run).is_empty()
}

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    let mut chain = Chain::new(run);
    let strike = chain.chance.one_of(&allowed_strikes(run));
    let calm = run.span(chain.chance.log_uniform_in(CALM));
    let repeated = Trigger {
        on: EventPattern::Calm(calm),
        percent: 100,
        peer: 0,
        after: run.range(AFTER),
        duration: run.range(DURATION),
        ..chain.after_calm(vec![strike])
    };

    let triggers = chain.following(repeated);
    scenario.draft.nemesis = run.nemesis_beside(&triggers);
    scenario.keys.triggers.extend(triggers);

    if run.hunt.has_lengths() {
        let most = match run.recipe.length {
            Length::Short => SHORT_TIME_MAX,
            Length::Medium | Length::Long => TIME_MAX,
        };
        scenario.draft.time = Some(run.span(TIME).min(most).max(run.time));
    }
}

/// The allowed faults of the run's card, or else those of any card.
fn allowed_strikes(run: &Run<'_>) -> Vec<Strike> {
    let mut strikes = STRIKES[run.recipe.opening_card].to_vec();
    if !strikes.iter().any(|strike| run.allows(*strike)) {
        strikes = STRIKES.concat();
    }
    strikes.retain(|strike| run.allows(*strike));
    strikes
}
