//! What a scenario says of its faults: their kinds, their lengths and the time between them.
//!
//! A system may rely on that, as one with a lease relies on brief pauses. The rest of the hunt
//! draws its faults by the failover, and then has them fitted here: `injections` fits the planned
//! ones, and `triggers` the strikes. If the scenario says nothing, nothing changes.

mod injections;
pub(super) mod repertoire;
mod triggers;

use std::collections::BTreeMap;
use std::time::Duration;

use self::repertoire::Repertoire;
use crate::fault::FaultKind;
use crate::nemesis::NemesisParams;
use crate::plan::Scenario;
use crate::units::span::SpanRange;

/// If the scenario gives no time, a run is lengthened to fit this many faults, but not beyond
/// `LENGTHENED_MAX`.
const FAULTS_MIN: u32 = 3;
const LENGTHENED_MAX: Duration = Duration::from_secs(60);

/// The `duration`, `durations`, `gap` and `overlap` of a scenario's nemesis.
#[derive(Clone, Debug, Default)]
pub(super) struct Bounds {
    /// The allowed duration of each kind of fault for which the scenario gives one.
    durations: BTreeMap<FaultKind, SpanRange>,
    /// The least time between two faults that do not overlap.
    gap: Duration,
    /// The most faults in a hundred that begin during another, if the scenario says that.
    overlap: Option<u32>,
}

impl Bounds {
    pub(super) fn new(scenario: &Scenario, repertoire: &Repertoire) -> Self {
        let (Some(nemesis), None) = (&scenario.nemesis, &scenario.injections) else {
            return Bounds::default();
        };
        let mut own_ranges = nemesis.durations.clone();
        // A hunt adds power losses because the system survives `kill-all`, but only for so long.
        if let (None, Some(range)) = (&nemesis.kinds, nemesis.durations.get(&FaultKind::KillAll)) {
            own_ranges.entry(FaultKind::PowerLoss).or_insert(*range);
        }
        let named = |kind: FaultKind| own_ranges.get(&kind).copied().or(nemesis.duration);
        let mut durations = BTreeMap::new();
        for kind in FaultKind::known() {
            let ranges = repertoire
                .kinds_allowing(kind)
                .into_iter()
                .filter_map(named);
            if let Some(range) = ranges.min_by_key(|range| range.max) {
                durations.insert(kind, range);
            }
        }
        Bounds {
            durations,
            gap: nemesis.gap.map(|gap| gap.min).unwrap_or_default(),
            overlap: nemesis.overlap,
        }
    }

    /// Whether the hunt may time its faults as it likes.
    pub(super) fn are_unrestricted(&self) -> bool {
        self.durations.is_empty() && !self.keep_faults_apart()
    }

    pub(super) fn keep_faults_apart(&self) -> bool {
        !self.gap.is_zero() || self.overlap.is_some_and(|percent| percent < 100)
    }

    pub(super) fn gap(&self) -> Duration {
        self.gap
    }

    pub(super) fn limit_length_of(&self, kind: FaultKind) -> bool {
        self.durations.contains_key(&kind)
    }

    /// The length nearest to `wanted` that a fault of this kind may have.
    pub(super) fn nearest(&self, kind: FaultKind, wanted: Duration) -> Duration {
        match self.durations.get(&kind) {
            Some(range) => wanted.max(range.min).min(range.max),
            None => wanted,
        }
    }

    /// The run time that `FAULTS_MIN` faults of the longest kind need with their gaps, up to
    /// `LENGTHENED_MAX`.
    pub(super) fn time_needed(&self) -> Duration {
        let ranges = self.durations.values();
        let means = ranges.map(|range| range.min.saturating_add(range.max) / 2);
        let cycle = means.max().unwrap_or_default().saturating_add(self.gap);
        cycle.saturating_mul(FAULTS_MIN).min(LENGTHENED_MAX)
    }

    /// The highest percentage of planned faults that may overlap. Such a fault has no gap before
    /// it, so a scenario with a gap gets no more of them than `testimony run` has by default.
    fn planned_overlap(&self) -> u32 {
        match self.overlap {
            Some(percent) => percent,
            None if self.gap.is_zero() => 100,
            None => NemesisParams::of([]).overlap,
        }
    }
}
