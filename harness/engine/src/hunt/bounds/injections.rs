//! Adjusts planned injections to the scenario's limits on fault lengths and gaps, and changes them
//! as little as it can.

use std::time::Duration;

use super::Bounds;
use crate::fault::draw::Recipe;
use crate::fault::{Fault, PlannedInjection};
use crate::nemesis;
use crate::trigger::Overlaps;

/// When an injection begins and ends.
#[derive(Clone, Copy)]
struct Interval {
    start: Duration,
    end: Duration,
}

/// An injection's interval as it was drawn, and after it was adjusted to the scenario's limits.
#[derive(Clone, Copy)]
struct Placed {
    drawn: Interval,
    fitted: Interval,
}

/// The injections that have been adjusted to the scenario's limits so far.
#[derive(Default)]
struct Timeline {
    /// The earlier injections whose original intervals may overlap that of the next one, in order.
    recent: Vec<Placed>,
    /// When the last of the injections that are not in `recent` ends.
    others_end: Duration,
    overlaps: Overlaps,
}

impl Bounds {
    /// Adjusts a random schedule of faults to the user's limits on how long faults last and how far
    /// apart they are. Faults that did not overlap before still do not.
    ///
    /// `schedule` must be sorted by start time. Whatever no longer fits into `run_time` is cut off.
    pub(in crate::hunt) fn fit_injections(
        &self,
        schedule: Vec<PlannedInjection>,
        run_time: Duration,
    ) -> Vec<PlannedInjection> {
        if self.are_unrestricted() {
            return schedule;
        }

        let mut timeline = Timeline::default();
        let mut new_schedule = Vec::new();
        for original in schedule {
            let start = self.adjusted_start(&original, new_schedule.last(), &timeline);
            let duration = self.adjusted_duration(&original);

            // Stop at the end of the run. Less than a third of a fault is only worth keeping if the
            // schedule would otherwise be empty.
            let latest_fault_end = nemesis::last_end(run_time);
            let time_left = latest_fault_end.saturating_sub(start);
            let is_worth_keeping = time_left >= duration / 3 || new_schedule.is_empty();
            if time_left.is_zero() || !is_worth_keeping {
                break;
            }

            // Remember how the fault has moved, because later ones are placed relative to it.
            let adjusted = rescheduled(&original, start, duration.min(time_left));
            timeline.record_move(&original, &adjusted);
            new_schedule.push(adjusted);
        }
        new_schedule
    }

    /// When `injection` has to start, now that the earlier ones have moved.
    fn adjusted_start(
        &self,
        injection: &PlannedInjection,
        previous: Option<&PlannedInjection>,
        timeline: &Timeline,
    ) -> Duration {
        let Some(previous_times) = timeline.recent.last() else {
            return injection.at;
        };

        // A series, such as a rolling restart, is one fault with a rhythm of its own.
        if is_series(injection) && previous.is_some_and(|other| other.kind == injection.kind) {
            let original_gap = injection.at.saturating_sub(previous_times.drawn.end);
            return previous_times.fitted.end + original_gap;
        }
        self.start_after(*previous_times, injection.at, timeline)
    }

    /// The injection's duration, clamped to the scenario's limits. Instant faults and the steps of
    /// a series are brief by nature, so they are only ever shortened.
    fn adjusted_duration(&self, injection: &PlannedInjection) -> Duration {
        let nearest = self.nearest(injection.kind, injection.duration);
        let is_step = is_series(injection) && !matches!(injection.fault, Fault::Ambush { .. });
        if is_step || injection.fault.is_instant() {
            nearest.min(injection.duration)
        } else {
            nearest
        }
    }

    /// The new start of an injection that was drawn to begin at `drawn_at`, so that it keeps the
    /// scenario's gap and overlap with the earlier ones.
    fn start_after(&self, previous: Placed, drawn_at: Duration, timeline: &Timeline) -> Duration {
        let fitted_end = timeline.fitted_end();
        if let Some(pause) = drawn_at.checked_sub(timeline.drawn_end()) {
            return fitted_end + pause.max(self.gap);
        }
        let shifted = previous.fitted.start + drawn_at.saturating_sub(previous.drawn.start);
        let start = shifted.max(timeline.fitted_end_of_those_over_at(drawn_at));
        if start < fitted_end && timeline.overlaps.have_room_within(self.planned_overlap()) {
            start
        } else {
            start.max(fitted_end + self.gap)
        }
    }
}

/// An unnumbered copy of `original` with another start and duration.
fn rescheduled(original: &PlannedInjection, at: Duration, duration: Duration) -> PlannedInjection {
    PlannedInjection {
        id: 0,
        at,
        duration,
        ..original.clone()
    }
}

impl Interval {
    fn of(injection: &PlannedInjection) -> Self {
        Interval {
            start: injection.at,
            end: injection.at + injection.duration,
        }
    }
}

impl Timeline {
    /// Adds an injection with its times before and after the adjustment.
    fn record_move(&mut self, original: &PlannedInjection, adjusted: &PlannedInjection) {
        let drawn = Interval::of(original);
        let fitted = Interval::of(adjusted);
        self.overlaps.count(fitted.start < self.fitted_end());
        self.others_end = self.fitted_end_of_those_over_at(drawn.start);
        self.recent
            .retain(|earlier| earlier.drawn.end > drawn.start);
        self.recent.push(Placed { drawn, fitted });
    }

    fn drawn_end(&self) -> Duration {
        let ends = self.recent.iter().map(|placed| placed.drawn.end);
        ends.max().unwrap_or_default()
    }

    fn fitted_end(&self) -> Duration {
        self.fitted_end_of_those_over_at(Duration::MAX)
    }

    /// The latest adjusted end among the injections whose original end is not after `drawn_at`.
    fn fitted_end_of_those_over_at(&self, drawn_at: Duration) -> Duration {
        let recent = self.recent.iter();
        let over = recent.filter(|placed| placed.drawn.end <= drawn_at);
        over.map(|placed| placed.fitted.end)
            .fold(self.others_end, Duration::max)
    }
}

fn is_series(injection: &PlannedInjection) -> bool {
    matches!(injection.kind.row().draw, Recipe::Series(..))
}
