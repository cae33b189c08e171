//! Draws the nemesis of one seed, which plans its faults. Times are in thousandths of a failover.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::dimensions::{Kinds, Overlap};
use super::recipe::CallMix;
use super::run::Run;
use crate::chance::Chance;
use crate::fault::{FaultKind, PlannedInjection};
use crate::plan::draft::NemesisDraft;
use crate::trigger::{Strike, Trigger};
use crate::units::span::SpanRange;

impl Run<'_> {
    /// The nemesis of a run that has planned faults.
    pub(super) fn nemesis(&self) -> Option<NemesisDraft> {
        if self.recipe.calls == CallMix::Watches {
            self.compactions()
        } else {
            self.few_kinds()
        }
    }

    /// The nemesis of a run that relies on these triggers. It mostly plans no faults.
    pub(super) fn nemesis_beside(&self, triggers: &[Trigger]) -> Option<NemesisDraft> {
        // The lab does not see a workload program's calls, so triggers may never fire.
        let may_not_strike = triggers.is_empty() || self.hunt.usual.workload_program().is_some();
        if may_not_strike || self.recipe.calls == CallMix::Watches {
            self.nemesis()
        } else if self.needs_power_losses() && self.hunt.bounds.are_unrestricted() {
            Some(self.power_losses())
        } else {
            Some(NemesisDraft::only([]))
        }
    }

    /// Whether the run needs planned power losses. A single node has no elections and no messages
    /// to strike at. Its promises rest on its disk alone, and only a power loss tests that.
    pub(super) fn needs_power_losses(&self) -> bool {
        self.nodes == 1 && self.may_have(FaultKind::PowerLoss)
    }

    /// Many brief power losses, since `etcd-14370` loses a write only within a brief window.
    fn power_losses(&self) -> NemesisDraft {
        const DURATION: RangeInclusive<u64> = 100..=500;
        const GAP: RangeInclusive<u64> = 1_000..=3_000;

        let named = self.named_nemesis();
        NemesisDraft {
            duration: named.duration.or(Some(self.range(DURATION))),
            gap: named.gap.or(Some(self.range(GAP))),
            ..NemesisDraft::only([FaultKind::PowerLoss])
        }
    }

    /// Picks random fault-injection settings for one test run: which kinds of faults to inject, how
    /// long they last, and how far apart they are.
    fn few_kinds(&self) -> Option<NemesisDraft> {
        const TYPICAL_DURATIONS: RangeInclusive<u64> = 400..=6_000;
        const TYPICAL_GAPS: RangeInclusive<u64> = 40..=2_000;
        /// Among few kinds, each fault may depose the leader. The next one then leaves about the
        /// time for an election, or the clients would complete nothing.
        const SPARSE_GAPS: RangeInclusive<u64> = 500..=2_000;

        let user_settings = self.hunt.scenario.nemesis.clone();
        let available_kinds = self.hunt.repertoire.kinds(self.nodes);
        if available_kinds.is_empty() {
            return user_settings;
        }

        let chance = &mut self.chance("hunt schedule");
        let kinds = self.select_fault_kinds(available_kinds, chance);
        let moderate_duration = self.random_time_range(TYPICAL_DURATIONS, chance);
        let duration = self.fault_lengths().unwrap_or(moderate_duration);
        let dimensions = self.recipe.dimensions;
        let gaps = if dimensions.is_sparse() {
            SPARSE_GAPS
        } else {
            TYPICAL_GAPS
        };
        let gap = self.random_time_range(gaps, chance);
        let overlap = match dimensions.overlap {
            Overlap::None => 0,
            Overlap::Moderate => chance.one_of(&[30, 60, 90]),
            Overlap::Full => 100,
        };

        // Use the random timing only where the user has not configured any.
        let mut settings = user_settings.unwrap_or_default();
        settings.duration.get_or_insert(duration);
        settings.gap.get_or_insert(gap);
        settings.overlap.get_or_insert(overlap);
        settings.kinds = Some(kinds.into_iter().collect());
        Some(settings)
    }

    /// Keeps some of `kinds` at random, and adds those that the user declared or the run needs.
    fn select_fault_kinds(&self, mut kinds: Vec<FaultKind>, chance: &mut Chance) -> Vec<FaultKind> {
        if let Some(kind) = self.weighted_fault {
            return vec![kind];
        }
        chance.shuffle(&mut kinds);
        let count = match self.recipe.dimensions.kinds {
            Kinds::All => kinds.len(),
            Kinds::Moderate => chance.log_uniform_u32(2, 7) as usize,
            Kinds::Few => chance.one_of(&[2, 3, 4]),
            Kinds::One(_) => 1,
            Kinds::None => 0,
        };
        kinds.truncate(count);

        let declared = self.hunt.repertoire.declared_strikes(self.nodes);
        kinds.extend(declared.into_iter().map(Strike::kind));
        if self.needs_power_losses() && self.has_only_planned_faults() {
            kinds.push(FaultKind::PowerLoss);
        }
        kinds
    }

    /// Draws a time in thousandths of a failover, and returns the range from half to twice that.
    fn random_time_range(&self, typical: RangeInclusive<u64>, chance: &mut Chance) -> SpanRange {
        let middle = chance.log_uniform_in(typical);
        self.range(middle / 2..=middle * 2)
    }

    /// Like [`few_kinds`](Self::few_kinds), but the faults are brief, and mostly compactions if the
    /// system has those. A watch reads the history that they cut, and each tests only one boundary,
    /// such as the one at which `etcd-18089` loses a removal.
    fn compactions(&self) -> Option<NemesisDraft> {
        const DURATION: RangeInclusive<u64> = 500..=3_000;
        const GAP: RangeInclusive<u64> = 250..=1_000;
        /// The weight of compactions for each kind of fault in the run. It is several times the
        /// usual weight of a kind.
        const WEIGHT: u32 = 10;

        let mut drawn = self.few_kinds()?;
        let named = self.named_nemesis();
        drawn.duration = named.duration.or(Some(self.range(DURATION)));
        drawn.gap = named.gap.or(Some(self.range(GAP)));
        let compaction = FaultKind::SnapshotNow;
        if let Some(kinds) = &mut drawn.kinds
            && self.may_have(compaction)
        {
            kinds.insert(compaction);
            let weight = WEIGHT * u32::try_from(kinds.len()).unwrap_or(1);
            drawn.weights.entry(compaction).or_insert(weight);
        }
        Some(drawn)
    }

    fn may_have(&self, kind: FaultKind) -> bool {
        self.hunt.repertoire.kinds(self.nodes).contains(&kind)
    }

    fn named_nemesis(&self) -> NemesisDraft {
        self.hunt.scenario.nemesis.clone().unwrap_or_default()
    }
}

/// When the last of the injections is over.
pub(super) fn end_of(injections: &[PlannedInjection]) -> Duration {
    injections
        .iter()
        .map(|injection| injection.at + injection.duration)
        .max()
        .unwrap_or_default()
}
