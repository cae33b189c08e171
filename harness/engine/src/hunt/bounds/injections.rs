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
    /// The injections, which are sorted by their beginning, with the lengths and gaps that the
    /// bounds allow. Two that were apart stay apart. Those that no longer fit into `time` are left
    /// out, and the last may be cut short as in any schedule.
    pub(in crate::hunt) fn fit_injections(
        &self,
        drawn: Vec<PlannedInjection>,
        time: Duration,
    ) -> Vec<PlannedInjection> {
        if self.are_open() {
            return drawn;
        }

        let mut timeline = Timeline::default();
        let mut fitted: Vec<PlannedInjection> = Vec::new();
        for injection in drawn {
            let previous_kind = fitted.last().map(|previous| previous.kind);
            let at = match timeline.recent.last() {
                None => injection.at,
                // A series, such as a rolling restart, is one fault with a rhythm of its own.
                Some(previous)
                    if is_series(&injection) && previous_kind == Some(injection.kind) =>
                {
                    previous.fitted.end + injection.at.saturating_sub(previous.drawn.end)
                }
                Some(previous) => self.start_after(*previous, injection.at, &timeline),
            };

            // Only the first injection may be cut to less than a third of its length.
            let length = self.length_of(&injection);
            let room = nemesis::last_end(time).saturating_sub(at);
            if room.is_zero() || (room < length / 3 && !fitted.is_empty()) {
                break;
            }

            let moved = PlannedInjection {
                id: 0,
                at,
                duration: length.min(room),
                ..injection.clone()
            };
            timeline.add(Placed {
                drawn: Interval::of(&injection),
                fitted: Interval::of(&moved),
            });
            fitted.push(moved);
        }
        fitted
    }

    /// The injection's duration, clamped to the scenario's limits. Instant faults and the steps of
    /// a series are brief by nature, so they are only ever shortened.
    fn length_of(&self, injection: &PlannedInjection) -> Duration {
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

impl Interval {
    fn of(injection: &PlannedInjection) -> Self {
        Interval {
            start: injection.at,
            end: injection.at + injection.duration,
        }
    }
}

impl Timeline {
    fn add(&mut self, placed: Placed) {
        self.overlaps.count(placed.fitted.start < self.fitted_end());
        self.others_end = self.fitted_end_of_those_over_at(placed.drawn.start);
        self.recent
            .retain(|earlier| earlier.drawn.end > placed.drawn.start);
        self.recent.push(placed);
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
