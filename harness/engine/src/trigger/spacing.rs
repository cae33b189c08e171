//! Keeps strikes as far apart as the `gap` and the `overlap` of their triggers say.

use std::time::Duration;

use crate::units::nanos::Nanos;

/// The least gap and the most overlap that a triggered fault may have with earlier ones. The
/// default allows everything.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Spacing {
    pub(crate) gap: Option<Duration>,
    pub(crate) overlap: Option<u32>,
}

/// Counts the faults that have begun, and those among them that began during another.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Overlaps {
    begun: u64,
    overlapping: u64,
}

/// How the earlier triggered faults of a run overlapped, and when the latest ended.
#[derive(Clone, Debug, Default)]
pub(crate) struct EarlierStrikes {
    overlaps: Overlaps,
    is_one_in_effect: bool,
    /// When the heal of the latest triggered fault was verified.
    ended_at: Option<Nanos>,
}

impl Overlaps {
    /// Whether the share of overlapping faults stays within `percent` if one more overlaps.
    pub(crate) fn have_room_within(self, percent: u32) -> bool {
        (self.overlapping + 1) * 100 <= (self.begun + 1) * u64::from(percent)
    }

    pub(crate) fn count(&mut self, is_overlapping: bool) {
        self.begun += 1;
        self.overlapping += u64::from(is_overlapping);
    }
}

impl EarlierStrikes {
    /// Notes whether any strike is in effect now. One that is being healed still is.
    pub(crate) fn note(&mut self, now: Nanos, is_one_in_effect: bool) {
        if self.is_one_in_effect && !is_one_in_effect {
            self.ended_at = Some(now);
        }
        self.is_one_in_effect = is_one_in_effect;
    }

    /// Notes that a strike begins.
    pub(crate) fn begin(&mut self) {
        self.overlaps.count(self.is_one_in_effect);
        self.is_one_in_effect = true;
    }

    /// Whether a strike with this spacing may begin now.
    pub(crate) fn admit(&self, spacing: Spacing, now: Nanos) -> bool {
        if self.is_one_in_effect {
            let percent = spacing.overlap.unwrap_or(100);
            return self.overlaps.have_room_within(percent);
        }
        let gap = spacing.gap.unwrap_or_default();
        self.ended_at.is_none_or(|end| now.since(end) >= gap)
    }
}
