//! Fits the triggers that a hunt has drawn into the bounds.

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
        if self.are_open() {
            return;
        }
        for trigger in triggers {
            // A strike that moves would end the earlier ones too soon, and follow them at once.
            trigger.moves = 0;
            if let Some(allowed) = self.keep_strikes_of_one_length(trigger, chance) {
                fit_duration(trigger, allowed);
            }
            if self.keep_faults_apart() {
                self.space(trigger);
            }
        }
    }

    /// A trigger has one duration for all its strikes, so it keeps those that share their bound
    /// with a drawn one. Returns that bound.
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

    fn space(&self, trigger: &mut Trigger) {
        // A reset is a second fault during its cut.
        trigger.resets = 0;
        // Strikes take several nodes down at once, as a schedule never does. So they overlap only
        // if the scenario says that faults may.
        trigger.overlap = Some(self.overlap.unwrap_or(0));
        trigger.gap = Some(self.gap);
        if let EventPattern::Calm(calm) = trigger.on {
            // The calm follows the gap. The other triggers get their turn in it, so the episode has
            // to last until then.
            trigger.gap = Some(self.gap + calm);
            let wait = trigger.duration.max + self.gap;
            trigger.episode = trigger.episode.map(|episode| episode + wait);
            // Few strikes fit into such a run, so none can be spared.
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

/// Enlarges a backlog so that it takes at least `least` to build, because its strike ends with it.
/// The clients' pace varies, but never reaches twice their rate.
fn lengthen(backlog: &mut Backlog, least: Duration) {
    let per_second = 2 * backlog.rate.unwrap_or(0);
    let updates = least.saturating_mul(per_second).as_secs();
    backlog.updates = backlog.updates.max(updates);
}
