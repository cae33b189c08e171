//! Draws the planned faults of one seed. Times are in thousandths of a failover.

use std::time::Duration;

use super::recipe::{CallMix, Opening, TOUR_PARTS};
use super::run::Run;
use crate::fault::draw::Recipe;
use crate::fault::{FaultKind, PlannedInjection};
use crate::plan::Plan;
use crate::plan::draft::{Draft, NemesisDraft};
use crate::trigger::Strike;

/// The weight of compactions under watches, for each kind of fault in the run. It is several times
/// the usual weight of a kind.
const COMPACTION_WEIGHT: u32 = 10;
/// The time for a series of faults, such as a rolling restart, in a run that injects each kind
/// once.
const SERIES_TIME: Duration = Duration::from_millis(1_500);
/// The longest time for a run that injects each kind of fault once, if its scenario asks for long
/// faults or gaps.
const TOUR_MAX: Duration = Duration::from_secs(180);

impl Run<'_> {
    /// The nemesis that draws the run's planned faults. If the run has triggers (`has_strikes`) and
    /// relies on them, it mostly plans none.
    pub(super) fn nemesis(&self, has_strikes: bool) -> Option<NemesisDraft> {
        // The lab does not see a workload program's calls, so triggers may never fire.
        let relies_on_strikes = has_strikes && self.hunt.usual.workload_program().is_none();
        match self.recipe.opening {
            _ if self.recipe.calls == CallMix::Watches => self.compactions(),
            Opening::Cut | Opening::Request | Opening::Backlog if relies_on_strikes => {
                Some(self.beside_strikes())
            }
            _ => self.few_kinds(),
        }
    }

    /// Plans one fault of each allowed kind in turn, in a random order. The kinds are split over
    /// `TOUR_PARTS` runs, and `part` selects this run's share.
    pub(super) fn tour(&self, part: usize) -> Vec<PlannedInjection> {
        let kinds = self.hunt.repertoire.kinds(self.nodes).into_iter();
        // A lost node or an upgrade would change the cluster for all later faults of the tour.
        let kinds = kinds.filter(|kind| !kind.is_for_good() && *kind != FaultKind::RollingUpgrade);
        let mut kinds = Vec::from_iter(kinds.skip(part).step_by(TOUR_PARTS));
        self.chance("hunt tour").shuffle(&mut kinds);
        let mut tour = Vec::new();
        for kind in kinds {
            let start = end_of(&tour);
            tour.extend(
                self.one_fault(kind)
                    .into_iter()
                    .map(|injection| PlannedInjection {
                        id: 0,
                        at: start + injection.at,
                        ..injection
                    }),
            );
        }
        let time = self.hunt.scenario.time.unwrap_or(TOUR_MAX);
        self.hunt.bounds.fit_injections(tour, time)
    }

    /// The beginning of a schedule that has only this kind.
    fn one_fault(&self, kind: FaultKind) -> Vec<PlannedInjection> {
        let is_series = matches!(kind.row().draw, Recipe::Series(..));
        let draft = Draft {
            seed: Some(self.seed),
            nodes: Some(self.nodes),
            time: Some(if is_series {
                SERIES_TIME
            } else {
                self.span(3_000)
            }),
            nemesis: Some(NemesisDraft {
                duration: Some(self.range(1_000, 2_000)),
                gap: Some(self.range(300, 600)),
                ..NemesisDraft::only([kind])
            }),
            ..self.hunt.scenario.clone()
        };
        let plan = Plan::resolve(draft, &self.hunt.target);
        let mut injections = plan.map(|plan| plan.injections).unwrap_or_default();
        if !is_series {
            injections.truncate(1);
        }
        injections
    }

    /// Whether the run needs planned power losses. A single node has no elections and no messages
    /// to strike at. Its promises rest on its disk alone, and only a power loss tests that.
    pub(super) fn needs_power_losses(&self) -> bool {
        self.nodes == 1 && self.may_have(FaultKind::PowerLoss)
    }

    /// The planned faults of a run that relies on triggers: none, or power losses if it has a
    /// single node and the scenario does not limit the times of faults.
    fn beside_strikes(&self) -> NemesisDraft {
        if !self.needs_power_losses() || !self.hunt.bounds.are_open() {
            return NemesisDraft::only([]);
        }
        let named = self.named_nemesis();
        NemesisDraft {
            duration: named.duration.or(Some(self.range(100, 500))),
            gap: named.gap.or(Some(self.range(1_000, 3_000))),
            ..NemesisDraft::only([FaultKind::PowerLoss])
        }
    }

    /// Draws a nemesis of two to seven kinds, with the durations and gaps that the scenario leaves
    /// open.
    fn few_kinds(&self) -> Option<NemesisDraft> {
        let repertoire = &self.hunt.repertoire;
        let chance = &mut self.chance("hunt schedule");
        let mut kinds = repertoire.kinds(self.nodes);
        if kinds.is_empty() {
            return self.hunt.scenario.nemesis.clone();
        }
        chance.shuffle(&mut kinds);
        kinds.truncate(chance.log_uniform_u32(2, 7) as usize);
        kinds.extend(
            repertoire
                .declared_strikes(self.nodes)
                .into_iter()
                .map(Strike::kind),
        );
        if self.needs_power_losses() && self.has_only_planned_faults() {
            kinds.push(FaultKind::PowerLoss);
        }
        let mut around = |min, max| {
            let middle = chance.log_uniform(min, max);
            self.range(middle / 2, middle * 2)
        };
        let duration = around(400, 6_000);
        let gap = around(40, 2_000);
        let named = self.named_nemesis();
        Some(NemesisDraft {
            kinds: Some(kinds.into_iter().collect()),
            duration: named.duration.or(Some(duration)),
            gap: named.gap.or(Some(gap)),
            overlap: named.overlap.or(Some(chance.one_of(&[0, 30, 60, 90]))),
            ..named
        })
    }

    /// Like [`few_kinds`](Self::few_kinds), but the faults are brief, and mostly compactions if the
    /// system has those. A watch reads the history that they cut, and each tests only one boundary.
    fn compactions(&self) -> Option<NemesisDraft> {
        let mut drawn = self.few_kinds()?;
        let named = self.named_nemesis();
        drawn.duration = named.duration.or(Some(self.range(500, 3_000)));
        drawn.gap = named.gap.or(Some(self.range(250, 1_000)));
        let compaction = FaultKind::SnapshotNow;
        if let Some(kinds) = &mut drawn.kinds
            && self.may_have(compaction)
        {
            kinds.insert(compaction);
            let weight = COMPACTION_WEIGHT * u32::try_from(kinds.len()).unwrap_or(1);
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
