//! Draws the runs of a search that knows no bug.
//!
//! Each seed fills what the scenario leaves open: the size of the cluster, settings, workload,
//! kinds of faults, and chains of strikes. What the scenario says stays as it is.

mod chains;
mod failover;
mod load;
mod repertoire;

use std::fmt;
use std::time::Duration;

use crate::chance::Chance;
use crate::plan::draft::{Draft, NemesisDraft};
use crate::plan::{Choices, HuntKeys, Plan, PlanError, RunProfile, RunSpec, TargetInfo};
use load::Load;
use repertoire::Repertoire;

pub use failover::failover_in;

/// The time to replace a leader that is assumed where none can be measured.
const USUAL_FAILOVER: Duration = Duration::from_millis(250);
/// A run with strikes lasts so many failovers, within the two bounds. In shorter runs a node that
/// is silently wrong rarely gets to lead.
const FAILOVERS_IN_A_RUN: u32 = 100;
const TIME_MIN: Duration = Duration::from_secs(30);
const TIME_MAX: Duration = Duration::from_secs(180);
/// How many of a hundred seeds draw a setting that has declared choices.
const SETTING_DRAWN: u32 = 67;

/// The kind of run that a seed makes. No one kind finds every bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Style {
    /// Strikes alone, on three nodes, with updates that stay visible.
    Sharp,
    /// Strikes beside a few kinds of planned faults, with any size and workload.
    Wide,
    /// The plan that `testimony run` makes of the seed.
    Usual,
}

impl Style {
    /// The style of a seed: of four in a row, two are sharp, one is wide and one is usual.
    pub fn of(seed: u64) -> Style {
        match seed % 4 {
            1 => Style::Wide,
            3 => Style::Usual,
            _ => Style::Sharp,
        }
    }
}

impl fmt::Display for Style {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Style::Sharp => "sharp",
            Style::Wide => "wide",
            Style::Usual => "usual",
        })
    }
}

/// A scenario, and all that can be drawn for it.
#[derive(Clone, Debug)]
pub struct Hunt {
    scenario: Draft,
    target: TargetInfo,
    /// The scenario's usual plan, which shows how its gaps are filled.
    usual: Plan,
    /// Three, unless the scenario or the target needs another size. Among three, each vote counts.
    few_nodes: u32,
    keys: HuntKeys,
    load: Load,
    repertoire: Repertoire,
}

impl Hunt {
    /// A hunt for the bugs of `target`. The target declares `choices` for its settings, and the
    /// scenario's `[hunt]` may declare more.
    ///
    /// # Errors
    /// If the scenario describes no possible run, or `[hunt]` names what it does not have.
    pub fn new(
        mut scenario: Draft,
        mut target: TargetInfo,
        mut choices: Choices,
    ) -> Result<Hunt, PlanError> {
        Hunt::blind(&mut target);
        scenario.seed = Some(0);
        let mut keys = scenario.change_keys(|keys| std::mem::take(&mut keys.hunt))?;
        let usual = Plan::resolve(scenario.clone(), &target)?;
        let profile = target.profile_of(usual.mode.as_deref());
        choices.retain(|name, _| {
            !scenario.settings.contains_key(name) && !profile.settings.contains_key(name)
        });
        choices.append(&mut keys.settings);
        keys.settings = choices;
        let small = Draft {
            nodes: scenario.nodes.or(profile.nodes).or(Some(3)),
            ..scenario.clone()
        };
        let hunt = Hunt {
            few_nodes: Plan::resolve(small, &target).map_or(usual.nodes, |plan| plan.nodes),
            load: Load::new(&scenario, &target, &usual),
            repertoire: Repertoire::new(&scenario, &target, &usual),
            scenario,
            target,
            usual,
            keys,
        };
        for name in hunt.keys.variables.keys() {
            RunSpec::of(&hunt.usual).set_variable(name, "")?;
        }
        let mut with_all_choices = hunt.scenario.clone();
        hunt.choose_settings(&mut with_all_choices, 100, 0)?;
        Plan::resolve(with_all_choices, &hunt.target)?;
        Ok(hunt)
    }

    /// Makes the target's planted bugs select no faults, workload, size or settings.
    pub fn blind(target: &mut TargetInfo) {
        for bug in &mut target.bugs {
            bug.profile = RunProfile::default();
        }
    }

    /// How many events a simulated run of the plan may have: ten times as many as the bundled
    /// protocols need. Some bugs cause loops of messages, on which a hunt must not spend its time.
    pub fn events_max(plan: &Plan) -> u64 {
        let per_second = u64::from(plan.nodes) * (5 * u64::from(plan.rate) + 400);
        let seconds = (plan.warm_up + plan.time + plan.recovery).as_secs();
        per_second.saturating_mul(seconds).saturating_mul(10)
    }

    /// The target to resolve this hunt's drafts against. Its planted bugs select nothing.
    pub fn target(&self) -> &TargetInfo {
        &self.target
    }

    /// The time that the cluster takes to replace a leader. All times of strikes follow it.
    pub fn failover(&self) -> Duration {
        self.keys.failover.unwrap_or(USUAL_FAILOVER)
    }

    /// Sets the time to replace a leader, as a [first run](Self::first_runs) has shown it.
    pub fn set_failover(&mut self, failover: Duration) {
        self.keys.failover = Some(failover);
    }

    /// The runs that measure the time to replace a leader, each more patient than the one before.
    /// There are none if the scenario gives that time, or if no fault can depose a leader.
    pub fn first_runs(&self, seed: u64) -> Vec<Draft> {
        let fault = self.repertoire.deposing(self.few_nodes);
        let is_needed = self.keys.failover.is_none() && !self.target.leaderless;
        let mut scenario = Draft {
            seed: Some(seed),
            nodes: Some(self.few_nodes),
            ..self.scenario.clone()
        };
        // `new` has read the same keys.
        let _ = scenario.change_keys(|keys| keys.triggers.clear());
        let fault = fault.filter(|_| is_needed);
        fault.map_or_else(Vec::new, |fault| {
            failover::runs(&scenario, &self.usual, &fault)
        })
    }

    /// The run of a seed.
    ///
    /// # Errors
    /// If the scenario's settings hold a table that cannot be read.
    pub fn draft(&self, seed: u64) -> Result<Draft, PlanError> {
        let mut draft = Draft {
            seed: Some(seed),
            ..self.scenario.clone()
        };
        let style = Style::of(seed);
        if style == Style::Usual {
            return Ok(draft);
        }
        let chance = &mut Chance::new(seed, "hunt");
        let nodes = match style == Style::Wide && chance.percent(33) {
            true => self.usual.nodes,
            false => self.few_nodes,
        };
        draft.nodes = Some(nodes);
        let time = self.failover().saturating_mul(FAILOVERS_IN_A_RUN);
        draft.time.get_or_insert(time.clamp(TIME_MIN, TIME_MAX));
        self.choose_settings(&mut draft, SETTING_DRAWN, seed)?;
        self.load.draw(&mut draft, style, chance);
        let chains = chains::draw(&self.repertoire, nodes, style, self.failover(), chance);
        draft.nemesis = match style == Style::Sharp && !chains.is_empty() {
            true => Some(NemesisDraft::only([])),
            false => self.repertoire.nemesis(nodes, self.failover(), chance),
        };
        draft.change_keys(|keys| keys.triggers.extend(chains))?;
        Ok(draft)
    }

    /// Draws each declared setting and variable with a chance of so many `percent`.
    fn choose_settings(&self, draft: &mut Draft, percent: u32, seed: u64) -> Result<(), PlanError> {
        let chance = &mut Chance::new(seed, "hunt settings");
        for (name, choices) in &self.keys.settings {
            if chance.percent(percent) {
                draft.settings.insert(name.clone(), choices.draw(chance));
            }
        }
        for (name, choices) in &self.keys.variables {
            if chance.percent(percent) {
                draft.change_keys(|keys| keys.set(name, &choices.draw(chance)))?;
            }
        }
        Ok(())
    }
}
