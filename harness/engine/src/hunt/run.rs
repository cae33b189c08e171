//! Fits the recipe of a seed to the scenario, and puts its run together.

use std::time::Duration;

use super::recipe::{CallMix, Length, Opening, RunRecipe, StrikeAt};
use super::schedule::end_of;
use super::{Hunt, failover};
use crate::chance::Chance;
use crate::plan::draft::{Draft, NemesisDraft};
use crate::plan::{Plan, PlanError, RunSpec, Until};
use crate::trigger::Strike;
use crate::units::span::SpanRange;

/// The percentage of runs with long partitions in which clients only read towards the end.
const ENDS_QUIETLY: u32 = 67;
const SHORT_WARM_UP: Duration = Duration::from_secs(1);

/// The inputs for drawing the parts of one run.
pub(super) struct Run<'a> {
    pub(super) hunt: &'a Hunt,
    pub(super) seed: u64,
    pub(super) recipe: RunRecipe,
    pub(super) nodes: u32,
    /// The length of the run's fault phase.
    pub(super) time: Duration,
}

impl<'a> Run<'a> {
    /// Deals the recipe of a seed. A choice that the scenario rules out is replaced by a common
    /// one.
    pub(super) fn new(hunt: &'a Hunt, seed: u64) -> Self {
        let recipe = RunRecipe::of(seed, hunt.is_simulated());
        let drawn_time = time(recipe.length, hunt.failover()).max(hunt.bounds.time_needed());
        let time = hunt.scenario.time.unwrap_or(drawn_time);
        let nodes = nodes(hunt, recipe.opening, &mut Chance::new(seed, "hunt nodes"));
        let mut run = Run {
            hunt,
            seed,
            recipe,
            nodes,
            time,
        };
        if !run.has_room_for(recipe.opening) {
            run.recipe.opening = match recipe.opening {
                Opening::Stages | Opening::Tour(_) => Opening::Schedule,
                _ => Opening::Cut,
            };
        }
        // If the scenario sets `hunt.backlog`, its author cares about lagging nodes, so more runs
        // keep a node away until it lags.
        if run.recipe.opening == Opening::Cut
            && hunt.keys.backlog.is_some()
            && run.has_room_for(Opening::Backlog)
            && run.chance("hunt backlog").percent(60)
        {
            run.recipe.opening = Opening::Backlog;
        }
        run.recipe.moment = run.moment();
        run.recipe.calls = hunt.load.nearest(recipe.calls);
        run.recipe = run.recipe.reconciled();
        if run.has_only_planned_faults() {
            run.recipe.opening = Opening::Schedule;
            run.recipe.moment = StrikeAt::Never;
        }
        run
    }

    /// Whether the run gets a schedule of faults in place of its triggers. A planned fault ends the
    /// triggered ones in its way and waits for none, so a run cannot have both if the scenario
    /// limits lengths or gaps.
    pub(super) fn has_only_planned_faults(&self) -> bool {
        let needs_schedule = match self.recipe.opening {
            Opening::Stages | Opening::Tour(_) | Opening::Usual | Opening::Nothing => return false,
            Opening::Schedule => true,
            Opening::Cut | Opening::Request | Opening::Backlog => {
                self.recipe.calls == CallMix::Watches
                    || self.hunt.usual.workload_program().is_some()
                    || (self.needs_power_losses() && self.recipe.moment != StrikeAt::DiskCall)
            }
        };
        !self.hunt.may_add_triggers() || (needs_schedule && !self.hunt.bounds.are_open())
    }

    /// The events at which the run's triggers inject faults. Faults at answers need leaders to
    /// depose, and no limits on their times, because each ends the one before. Otherwise faults
    /// come before disk calls if the lab can hold those, and else at rare events.
    fn moment(&self) -> StrikeAt {
        let may_depose = self.nodes >= 3
            && self.hunt.bounds.are_open()
            && !self.hunt.target.leaderless
            && self.allows(Strike::Isolate)
            && self.recipe.opening != Opening::Backlog;
        let may_hold = self.hunt.usual.can_hold_calls() && self.allows(Strike::Kill);
        match self.recipe.moment {
            StrikeAt::Service if may_depose => StrikeAt::Service,
            StrikeAt::Service | StrikeAt::DiskCall if may_hold => StrikeAt::DiskCall,
            StrikeAt::Never => StrikeAt::Never,
            _ => StrikeAt::Rare,
        }
    }

    /// Whether the scenario, the cluster's size and the run's time allow this way of disturbing the
    /// cluster.
    fn has_room_for(&self, opening: Opening) -> bool {
        let Hunt {
            scenario,
            repertoire,
            load,
            keys,
            ..
        } = self.hunt;
        let may_list = scenario.injections.is_none();
        match opening {
            Opening::Cut | Opening::Schedule | Opening::Usual => true,
            Opening::Request => !repertoire.requests(self.nodes).is_empty(),
            Opening::Stages => may_list && !self.stages(false).injections.is_empty(),
            Opening::Tour(part) => {
                let tour = if may_list {
                    self.tour(part)
                } else {
                    Vec::new()
                };
                !tour.is_empty() && scenario.time.is_none_or(|time| end_of(&tour) < time)
            }
            // A run that keeps a node away until it lags has its own time and rate, so a scenario
            // that sets those has to ask for it.
            Opening::Backlog => {
                let is_open = scenario.time.is_none() && scenario.rate.is_none();
                let is_wanted = keys.backlog.map_or(is_open, |updates| updates > 0);
                is_wanted
                    && self.hunt.may_add_triggers()
                    && load.is_drawn
                    && self.backlog_strike().is_some()
            }
            Opening::Nothing => may_list && scenario.nemesis.is_none(),
        }
    }

    /// Builds the scenario of this seed's run: the user's scenario with the drawn size, load,
    /// faults and settings.
    pub(super) fn draft(&self) -> Result<Draft, PlanError> {
        let hunt = self.hunt;
        let recipe = self.recipe;
        let mut draft = Draft {
            seed: Some(self.seed),
            ..hunt.scenario.clone()
        };
        // The times of listed faults and calls were written for the usual run.
        if draft.injections.is_none() && draft.script.is_none() {
            draft.time = Some(self.time);
            draft.warm_up = draft
                .warm_up
                .or((recipe.length == Length::Short).then_some(SHORT_WARM_UP));
        }
        if recipe.opening == Opening::Usual {
            self.fit_schedule(&mut draft)?;
            return Ok(draft);
        }
        draft.nodes = Some(self.nodes);
        hunt.load
            .draw(&mut draft, recipe, &mut self.chance("hunt load"));
        match recipe.opening {
            Opening::Nothing => draft.nemesis = Some(NemesisDraft::only([])),
            Opening::Stages => self.add_stages(&mut draft)?,
            Opening::Tour(part) => {
                let tour = self.tour(part);
                let needed =
                    (end_of(&tour) + hunt.failover()).max(time(Length::Short, hunt.failover()));
                draft.time = hunt.scenario.time.or(Some(needed));
                draft.nemesis = None;
                draft.injections = Some(tour);
            }
            _ => {
                let chains = self.chains();
                draft.nemesis = self.nemesis(!chains.is_empty());
                draft.change_keys(|keys| keys.triggers.extend(chains))?;
            }
        }
        self.fit_schedule(&mut draft)?;
        self.draw_settings(&mut draft)?;
        Ok(draft)
    }

    /// If the scenario limits the lengths or gaps of faults, draws the schedule now and adjusts it
    /// to those limits. A nemesis alone keeps them only roughly: a series has its own lengths, and
    /// `overlap` is a chance.
    fn fit_schedule(&self, draft: &mut Draft) -> Result<(), PlanError> {
        let bounds = &self.hunt.bounds;
        if draft.injections.is_none() && !bounds.are_open() {
            let plan = RunSpec::try_from(Plan::resolve(draft.clone(), &self.hunt.target)?)?;
            draft.injections = Some(bounds.fit_injections(plan.injections.clone(), plan.time));
            // Keep the plan's `[tempo]`: without it, listed faults would not be prolonged to the
            // failover time.
            draft.change_keys(|keys| keys.tempo.clone_from(&plan.keys().tempo))?;
        }
        self.hunt.keep_simulated_gaps(draft)
    }

    /// Replaces the draft's nemesis by long partitions, each with a second fault during it. In some
    /// runs the clients stop updating during the last one.
    fn add_stages(&self, draft: &mut Draft) -> Result<(), PlanError> {
        let usual = &self.hunt.usual;
        let has_reads =
            usual.can_only_read() && matches!(self.recipe.calls, CallMix::Appends | CallMix::Mixed);
        let bounds = &self.hunt.bounds;
        // An end without updates needs a restart during a long partition, which limits on lengths
        // and gaps would separate or shorten.
        let may_be_quiet = has_reads
            && !self.always_requests()
            && usual.keys().updates_until.is_none()
            && bounds.are_open();
        let mut stages = self.stages(may_be_quiet && self.chance("hunt end").percent(ENDS_QUIETLY));
        usual.name_nodes_of(&mut stages.injections);
        draft.time = self
            .hunt
            .scenario
            .time
            .or(Some(end_of(&stages.injections) + self.hunt.failover()));
        draft.change_keys(|keys| {
            keys.updates_until = keys.updates_until.or(stages.updates_until);
            // Prolong the faults while no update completes. A stall shows only if its faults stay,
            // and a healthy run loses no time.
            if keys.require_progress.is_some() && !self.hunt.is_simulated() {
                let until = &mut keys.tempo.get_or_insert_default().until;
                for injection in &stages.injections {
                    if !bounds.limit_length_of(injection.kind) {
                        until.entry(injection.kind).or_insert(Until::Progress);
                    }
                }
            }
        })?;
        draft.nemesis = None;
        draft.injections = Some(stages.injections);
        Ok(())
    }

    pub(super) fn chance(&self, name: &str) -> Chance {
        Chance::new(self.seed, name)
    }

    pub(super) fn allows(&self, strike: Strike) -> bool {
        self.hunt.repertoire.allows(strike, self.nodes)
    }

    /// Converts thousandths of the failover time to a duration.
    pub(super) fn span(&self, thousandths: u64) -> Duration {
        failover::scaled(self.hunt.failover(), thousandths)
    }

    pub(super) fn range(&self, min: u64, max: u64) -> SpanRange {
        SpanRange {
            min: self.span(min),
            max: self.span(max),
        }
    }
}

fn nodes(hunt: &Hunt, opening: Opening, chance: &mut Chance) -> u32 {
    let mut sizes = hunt.sizes();
    let largest = sizes.iter().copied().max().unwrap_or(1);
    match opening {
        // Some kinds of faults need many nodes.
        Opening::Tour(_) => return largest,
        // A larger cluster allows more shapes of partitions, so make each size equally likely.
        Opening::Stages | Opening::Backlog => {
            sizes.retain(|nodes| *nodes >= largest.min(3));
            sizes.dedup();
        }
        _ => {}
    }
    chance.one_of(&sizes)
}

/// The time of faults for a run of this length. A short run has room for one stage or two episodes.
/// Only in a long one does a node with a wrong state often become the leader.
fn time(length: Length, failover: Duration) -> Duration {
    let (failovers, least, most) = match length {
        Length::Short => (12, 6, 60),
        Length::Medium => (36, 15, 120),
        Length::Long => (100, 30, 180),
    };
    failover
        .saturating_mul(failovers)
        .clamp(Duration::from_secs(least), Duration::from_secs(most))
}
