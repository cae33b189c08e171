//! Fits the recipe of a seed to the scenario, and puts its run together.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::deck::Dealer;
use super::dimensions::{Dimensions, Kinds, Overlap, UpdateCount};
use super::openings::{OPENINGS, Opening, Sizes, Timing, WITHOUT_TRIGGERS};
use super::recipe::{CallMix, Length, RunRecipe, StrikeAt, TIME_MAX};
use super::{Hunt, failover};
use crate::chance::Chance;
use crate::fault::FaultKind;
use crate::plan::Plan;
use crate::plan::draft::NemesisDraft;
use crate::plan::{PlanError, Scenario};
use crate::trigger::Strike;
use crate::units::span::SpanRange;

const SHORT_WARM_UP: Duration = Duration::from_secs(1);
/// A run with a `calm_rate` is cheap for each second, so it lasts long enough to pay for the start
/// of its cluster: this many failovers, within the range of times.
const CALM_FAILOVERS: u32 = 24;
const CALM_TIME: RangeInclusive<Duration> = Duration::from_secs(12)..=Duration::from_secs(60);
/// A run of real servers is lengthened until its schedule has this many faults.
const FAULTS_MIN: usize = 4;
/// Faults that come one at a time need this many failovers for about three dozen of them. A short
/// run of a system with slow elections has fewer, so that a short hunt ends it.
const SERIES_FAILOVERS: u32 = 72;
const SHORT_SERIES_MAX: Duration = Duration::from_secs(60);
const SERIES_MAX: Duration = Duration::from_secs(180);
/// A run with the most updates lasts this many times as long as `testimony run`.
const MOST_UPDATES_FACTOR: RangeInclusive<u32> = 3..=8;
/// A simulated majority gets this many failovers to serve. If only one of three nodes can win an
/// election, that leaves a correct protocol a chance below 1 in 10^8 to lose all of them.
const PATIENT_FAILOVERS: u32 = 50;

/// The inputs for drawing the parts of one run.
#[derive(Clone, Copy)]
pub(super) struct Run<'a> {
    pub(super) hunt: &'a Hunt,
    pub(super) seed: u64,
    pub(super) recipe: RunRecipe,
    pub(super) nodes: u32,
    /// The length of the run's fault phase.
    pub(super) time: Duration,
    /// The weighted fault that is the run's only kind, if it is dealt one.
    pub(super) weighted_fault: Option<FaultKind>,
}

impl<'a> Run<'a> {
    /// Chooses the cluster size, length, style of faults and client load of a seed's run.
    pub(super) fn new(hunt: &'a Hunt, seed: u64) -> Self {
        let mut recipe = RunRecipe::dealt(hunt.dealer(seed));
        let weighted_fault = hunt.weighted_fault_of(seed);
        if weighted_fault.is_some() {
            recipe.opening = Opening::Schedule;
            recipe.calls = CallMix::Mixed;
            recipe.dimensions = Dimensions {
                kinds: Kinds::Few,
                ..Dimensions::MODERATE
            };
        }
        let time_needed = hunt.bounds.time_needed().max(hunt.load.time_needed());
        let default_time = recipe.length.time(hunt.failover()).max(time_needed);
        let sizes = recipe.opening.row().sizes;
        let mut run = Run {
            hunt,
            seed,
            recipe,
            nodes: nodes(hunt, sizes, seed),
            time: hunt.scenario.time.unwrap_or(default_time),
            weighted_fault,
        };
        if weighted_fault.is_some_and(|kind| run.nodes < kind.nodes_min()) {
            run.nodes = hunt.largest_size();
        }
        run.replace_impossible_choices();
        if hunt.scenario.time.is_none() {
            run.time = run.time_for_recipe().max(time_needed);
        }
        run
    }

    /// The length of a run whose scenario leaves that open.
    fn time_for_recipe(&self) -> Duration {
        let hunt = self.hunt;
        let RunRecipe {
            dimensions, length, ..
        } = self.recipe;
        let mut time = self.time;

        if hunt.has_lengths() && dimensions.kinds == Kinds::None {
            // No leader is replaced here, so slow elections are no reason for a longer run.
            time = length.time(Duration::ZERO);
        } else if hunt.has_lengths() && dimensions.overlap == Overlap::None {
            let most = match length {
                Length::Short => SHORT_SERIES_MAX,
                Length::Medium | Length::Long => SERIES_MAX,
            };
            time = time.max(hunt.failover().saturating_mul(SERIES_FAILOVERS).min(most));
        }

        // A run that is not steady lowers its rate between faults, and may then last longer.
        if hunt.has_lengths() && !self.recipe.is_steady {
            let failovers = hunt.failover().saturating_mul(CALM_FAILOVERS);
            time = time.max(failovers.clamp(*CALM_TIME.start(), *CALM_TIME.end()));
        }

        match dimensions.count {
            UpdateCount::Moderate => time,
            UpdateCount::Usual => time.max(hunt.usual.time),
            UpdateCount::Most => {
                let chance = &mut self.chance("hunt updates");
                let factor = chance.log_uniform_u32_in(MOST_UPDATES_FACTOR);
                time.max(hunt.usual.time.saturating_mul(factor).min(TIME_MAX))
            }
        }
    }

    /// Replaces each choice of the recipe that the scenario rules out by a common one.
    fn replace_impossible_choices(&mut self) {
        // A scenario that chooses its faults has them in every run.
        let scenario = &self.hunt.scenario;
        let has_chosen_faults = scenario.injections.is_some() || scenario.nemesis.is_some();
        if has_chosen_faults && self.recipe.dimensions.kinds == Kinds::None {
            self.recipe.dimensions.kinds = Kinds::Moderate;
        }

        let opening = self.fitting_opening();
        *self = self.sized_for(opening);

        let mut recipe = self.recipe;
        recipe.opening = opening;
        // A backlog allows no appends. On real servers it has watches in their place, whose streams
        // stay open while their node falls behind and gets a snapshot.
        let is_real_backlog = opening == Opening::Backlog && !self.hunt.is_simulated();
        if is_real_backlog && recipe.calls == CallMix::Appends {
            recipe.calls = CallMix::Watches;
        }
        recipe.calls = match self.further_workload() {
            Some(_) => CallMix::Other,
            None => self.hunt.load.nearest(recipe.calls),
        };
        recipe.fit_to_opening(|moment| self.can_strike_at(moment));
        self.recipe = recipe;

        if self.has_only_planned_faults() {
            self.recipe.opening = WITHOUT_TRIGGERS;
            self.recipe.moment = StrikeAt::Never;
        }
        if !self.may_calm() {
            self.recipe.is_steady = true;
        }
    }

    /// Whether the run may lower its rate between faults. It needs drawn calls and drawn faults.
    fn may_calm(&self) -> bool {
        let hunt = self.hunt;
        let has_faults = !hunt.repertoire.kinds(self.nodes).is_empty();
        has_faults && hunt.load.may_calm()
    }

    /// Whether the run lowers its rate between faults, so that each further second costs little.
    pub(super) fn is_calm(&self) -> bool {
        !self.recipe.is_steady && self.may_calm()
    }

    /// The dealt opening or its fallback, unless another opening takes the run over.
    fn fitting_opening(&self) -> Opening {
        let dealt = self.recipe.opening;
        if self.weighted_fault.is_some() {
            return dealt;
        }
        let opening = if (dealt.row().fits)(self) {
            dealt
        } else {
            dealt.row().fallback
        };
        for &other in OPENINGS {
            if let Some(takeover) = &other.row().takes_over
                && takeover.from.contains(&opening)
                && (takeover.is_wanted)(self)
                && (other.row().fits)(&self.sized_for(other))
            {
                return other;
            }
        }
        opening
    }

    /// This run on the largest cluster, if the opening needs that one.
    fn sized_for(&self, opening: Opening) -> Self {
        let mut run = *self;
        if opening.row().sizes == Sizes::Largest {
            run.nodes = self.hunt.largest_size();
        }
        run
    }

    /// Whether the run gets a schedule of faults in place of its triggers. A planned fault ends the
    /// triggered ones in its way and waits for none, so a run cannot have both if the scenario
    /// limits lengths or gaps.
    pub(super) fn has_only_planned_faults(&self) -> bool {
        let needs_schedule = match self.recipe.opening.row().timing {
            Timing::Own => return false,
            Timing::Schedule => true,
            Timing::Triggers => {
                self.recipe.calls == CallMix::Watches
                    || self.hunt.usual.workload_program().is_some()
                    || (self.needs_power_losses() && self.recipe.moment != StrikeAt::DiskCall)
            }
        };
        !self.hunt.may_add_triggers() || (needs_schedule && !self.hunt.bounds.are_unrestricted())
    }

    /// Faults at answers need leaders to depose, and no limits on their times, because each ends
    /// the one before. Faults before disk calls need a lab that can hold those.
    fn can_strike_at(&self, moment: StrikeAt) -> bool {
        match moment {
            StrikeAt::Service => {
                self.nodes >= 3
                    && self.hunt.bounds.are_unrestricted()
                    && !self.hunt.target.leaderless
                    && self.allows(Strike::Isolate)
            }
            StrikeAt::DiskCall => {
                self.hunt.repertoire.sees_syncs
                    && self.hunt.usual.can_hold_calls()
                    && self.allows(Strike::Kill)
            }
            StrikeAt::Rare | StrikeAt::Never => true,
        }
    }

    /// Builds the test scenario for this run, by filling in the user's scenario with a random
    /// cluster size, client load, faults and server settings.
    pub(super) fn scenario(&self) -> Result<Scenario, PlanError> {
        let style = self.recipe.opening.row();
        let mut scenario = self.hunt.scenario.clone();
        scenario.seed = Some(self.seed);
        self.set_duration_and_warm_up(&mut scenario);

        // Some styles of run keep the default cluster size, load and settings.
        if style.is_varied {
            self.vary_cluster_size_and_load(&mut scenario);
        }
        if self.hunt.is_simulated() {
            self.set_simulation_timeouts(&mut scenario);
        }

        // Add the faults, and adjust the run to the system's speed and the user's limits.
        if self.recipe.dimensions.kinds == Kinds::None {
            scenario.nemesis = Some(NemesisDraft::only([]));
        } else {
            (style.draw)(self, &mut scenario);
        }
        self.hunt.fit_to_pace(&mut scenario);
        self.lengthen_schedule(&mut scenario);
        self.fit_schedule(&mut scenario)?;

        self.lower_rate_between_faults(&mut scenario);
        if style.is_varied {
            self.draw_subscribers(&mut scenario);
            self.draw_settings(&mut scenario);
        }
        self.draw_take_away(&mut scenario);
        Ok(scenario)
    }

    /// Sets how long the run lasts, unless the scenario lists its faults or calls. Their times were
    /// written for the usual run.
    fn set_duration_and_warm_up(&self, scenario: &mut Scenario) {
        if scenario.injections.is_some() || scenario.script.is_some() {
            return;
        }
        scenario.time = Some(self.time);
        if self.recipe.length == Length::Short || !self.recipe.is_steady {
            scenario.warm_up.get_or_insert(SHORT_WARM_UP);
        }
    }

    /// Gives the scenario this run's number of nodes, and a random client load.
    fn vary_cluster_size_and_load(&self, scenario: &mut Scenario) {
        scenario.nodes = Some(self.nodes);
        let chance = &mut self.chance("hunt load");
        self.hunt.load.draw(scenario, self.recipe, chance);
        if self.recipe.calls == CallMix::Other
            && let Some(further) = self.further_workload()
        {
            scenario.workload = Some(further);
        }
    }

    /// Gives a simulated cluster the time of many failovers to serve, unless the user set another.
    fn set_simulation_timeouts(&self, scenario: &mut Scenario) {
        let failovers = self.hunt.failover().saturating_mul(PATIENT_FAILOVERS);
        let timeout = failovers.max(self.hunt.usual.recovery);
        scenario.keys.sim.patience.get_or_insert(timeout);

        // A cluster that can no longer change its members shows that only if a request lasts.
        if self.allows(Strike::Remove) || self.allows(Strike::Replace) {
            scenario.verify_timeout.get_or_insert(timeout);
        }
    }

    /// Draws a lower rate of calls for the times without faults, unless the load has to be steady.
    fn lower_rate_between_faults(&self, scenario: &mut Scenario) {
        if !self.recipe.is_steady {
            let chance = &mut self.chance("hunt calm rate");
            self.hunt.load.draw_calm_rate(scenario, chance);
        }
    }

    /// Lengthens a run whose faults all come from its nemesis, until that plans enough of them.
    fn lengthen_schedule(&self, scenario: &mut Scenario) {
        let has_other_faults = scenario.injections.is_some() || !scenario.keys.triggers.is_empty();
        if has_other_faults || !self.hunt.has_lengths() {
            return;
        }

        while let Ok(plan) = Plan::resolve(scenario.clone(), &self.hunt.target)
            && (1..FAULTS_MIN).contains(&plan.injections.len())
            && plan.time < TIME_MAX
        {
            scenario.time = Some((plan.time * 3 / 2).min(TIME_MAX));
        }
    }

    /// If the scenario limits the lengths or gaps of faults, draws the schedule now and adjusts it
    /// to those limits. A nemesis alone keeps them only roughly: a series has its own lengths, and
    /// `overlap` is a chance.
    fn fit_schedule(&self, scenario: &mut Scenario) -> Result<(), PlanError> {
        let bounds = &self.hunt.bounds;
        if scenario.injections.is_none() && !bounds.are_unrestricted() {
            let plan = Plan::resolve(scenario.clone(), &self.hunt.target)?;
            let fitted = bounds.fit_injections(plan.injections.clone(), plan.time);
            scenario.injections = Some(fitted);
            // Keep the plan's `[tempo]`: without it, listed faults would not be prolonged to the
            // failover time.
            scenario.keys.tempo.clone_from(&plan.keys.tempo);
        }
        self.hunt.keep_simulated_gaps(scenario);
        Ok(())
    }

    pub(super) fn chance(&self, name: &str) -> Chance {
        Chance::new(self.seed, name)
    }

    pub(super) fn dealer(&self) -> Dealer {
        self.hunt.dealer(self.seed)
    }

    pub(super) fn allows(&self, strike: Strike) -> bool {
        self.hunt.repertoire.allows(strike, self.nodes)
    }

    /// How long the run's faults last, unless that is left to its opening. None lasts longer than a
    /// third of the run.
    pub(super) fn fault_lengths(&self) -> Option<SpanRange> {
        let dealt = self.range(self.recipe.dimensions.length.thousandths()?);
        let max = dealt.max.min(self.time / 3);
        let min = dealt.min.min(max / 2);
        Some(SpanRange { min, max })
    }

    /// Converts thousandths of the failover time to a duration.
    pub(super) fn span(&self, thousandths: u64) -> Duration {
        failover::scaled(self.hunt.failover(), thousandths)
    }

    /// Converts a range in thousandths of the failover time to one of durations.
    pub(super) fn range(&self, thousandths: RangeInclusive<u64>) -> SpanRange {
        SpanRange {
            min: self.span(*thousandths.start()),
            max: self.span(*thousandths.end()),
        }
    }
}

fn nodes(hunt: &Hunt, wanted: Sizes, seed: u64) -> u32 {
    let mut sizes = hunt.sizes();
    let largest = hunt.largest_size();
    match wanted {
        Sizes::Largest => return largest,
        Sizes::WithMajority => {
            sizes.retain(|nodes| *nodes >= largest.min(3));
            sizes.dedup();
        }
        Sizes::Any => {}
    }
    let dealt = hunt.size_of(seed).filter(|size| sizes.contains(size));
    dealt.unwrap_or_else(|| Chance::new(seed, "hunt nodes").one_of(&sizes))
}
