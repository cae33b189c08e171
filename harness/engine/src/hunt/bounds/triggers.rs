//! Adjusts the triggers that a hunt has drawn to the scenario's limits on fault lengths and gaps.

use std::time::Duration;

use super::Bounds;
use crate::chance::Chance;
use crate::fault::Lane;
use crate::trigger::{Backlog, EventPattern, Strike, Trigger};
use crate::units::span::SpanRange;

/// A trigger's `duration` cannot begin at zero, though that of a nemesis can.
const STRIKE_MIN: Duration = Duration::from_millis(1);

impl Bounds {
    /// Gives the triggers the lengths and the spacing that the bounds allow.
    pub(in crate::hunt) fn fit_triggers(&self, triggers: &mut [Trigger], chance: &mut Chance) {
        if self.are_unrestricted() {
            return;
        }
        for trigger in triggers {
            // With `moves`, a new fault would end the earlier ones too soon, and follow them
            // without a gap.
            trigger.moves = 0;
            if let Some(allowed) = self.keep_strikes_of_one_length(trigger, chance) {
                fit_duration(trigger, allowed);
            }
            if self.keep_faults_apart() {
                self.space(trigger);
            }
        }
    }

    /// Picks one of the trigger's lasting faults at random, and drops those with another allowed
    /// duration, since a trigger has one duration for all. Returns that allowed duration.
    fn keep_strikes_of_one_length(
        &self,
        trigger: &mut Trigger,
        chance: &mut Chance,
    ) -> Option<SpanRange> {
        let lasts = |strike: &Strike| strike.kind().row().lane != Lane::Instant;
        let bound = |strike: &Strike| self.durations.get(&strike.kind()).copied();
        let lasting = Vec::from_iter(trigger.strike.iter().copied().filter(lasts));
        let kept = bound(lasting.get(chance.index(lasting.len()))?);
        trigger
            .strike
            .retain(|strike| !lasts(strike) || bound(strike) == kept);
        kept
    }

    /// Makes the trigger's faults keep the scenario's gap and overlap.
    fn space(&self, trigger: &mut Trigger) {
        // A reset of connections during a partition would be a second, overlapping fault.
        trigger.resets = 0;
        // Triggered faults can take several nodes down at once, as a schedule never does. So they
        // overlap only if the scenario says that faults may.
        trigger.overlap = Some(self.overlap.unwrap_or(0));
        trigger.gap = Some(self.gap);
        if let EventPattern::Calm(calm) = trigger.on {
            // This trigger's fault-free wait begins only after the gap. The other triggers can fire
            // during that wait, so their episode has to last until then.
            trigger.gap = Some(self.gap + calm);
            let wait = trigger.duration.max + self.gap;
            trigger.episode = trigger.episode.map(|episode| episode + wait);
            // Few faults fit into a run with gaps, so the trigger fires at every chance.
            trigger.percent = 100;
        }
    }
}

fn fit_duration(trigger: &mut Trigger, allowed: SpanRange) {
    let allowed = SpanRange {
        min: allowed.min.max(STRIKE_MIN).min(allowed.max),
        max: allowed.max,
    };
    let min = trigger.duration.min.max(allowed.min).min(allowed.max);
    let max = trigger.duration.max.max(allowed.min).min(allowed.max);
    if let Some(backlog) = &mut trigger.until {
        lengthen(backlog, allowed.min);
        trigger.duration = SpanRange { min, max };
    } else if min < max {
        trigger.duration = SpanRange { min, max };
    } else {
        trigger.duration = allowed;
    }
}

/// Raises the number of updates that a node must miss, so that the fault which waits for them lasts
/// at least `least`. The clients' pace varies, but never reaches twice their rate.
fn lengthen(backlog: &mut Backlog, least: Duration) {
    let per_second = 2 * backlog.rate.unwrap_or(0);
    let updates = least.saturating_mul(per_second).as_secs();
    backlog.updates = backlog.updates.max(updates);
}
