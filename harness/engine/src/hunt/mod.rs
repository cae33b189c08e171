//! Draws the runs of a search that knows no bug.
//!
//! Each seed fills what the scenario leaves open: the size of the cluster, settings, workload,
//! kinds of faults, and chains of strikes or stages of long cuts. What the scenario says stays as
//! it is.

mod chains;
mod failover;
mod load;
mod repertoire;
mod stages;

use std::fmt;
use std::time::Duration;

use crate::chance::Chance;
use crate::plan::draft::{Draft, NemesisDraft};
use crate::plan::{Choices, HuntKeys, Plan, PlanError, RunProfile, RunSpec, TargetInfo, Until};
use crate::trigger::Strike;
use crate::workload::WorkloadKind;
use load::Load;
use repertoire::Repertoire;
use stages::Director;

pub use failover::failover_in;

/// The time to replace a leader that is assumed where none can be measured.
const USUAL_FAILOVER: Duration = Duration::from_millis(250);
/// A run with strikes lasts so many failovers, within the two bounds. In shorter runs a node that
/// is silently wrong rarely gets to lead.
const FAILOVERS_IN_A_RUN: u32 = 100;
/// A staged run has room for about six stages.
const FAILOVERS_IN_STAGES: u32 = 50;
const TIME_MIN: Duration = Duration::from_secs(30);
const TIME_MAX: Duration = Duration::from_secs(180);
const CALM_TIME: Duration = Duration::from_secs(3);
/// How many of a hundred seeds draw a setting that has declared choices.
const SETTING_DRAWN: u32 = 67;
/// How many of a hundred staged runs end without updates.
const ENDS_QUIETLY: u32 = 67;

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
    /// Long cuts around the leader, each with a second fault in it.
    Staged,
    /// The workload `watch`, under frequent compactions and a few other kinds of faults.
    Watching,
    /// Each new leader is cut off as soon as it serves.
    Deposing,
}

impl Style {
    /// The style of a seed in a simulation: of four in a row, two are sharp, one is wide and one is
    /// usual. [`Hunt::style`] knows every lab.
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
            Style::Staged => "staged",
            Style::Watching => "watching",
            Style::Deposing => "deposing",
        })
    }
}

/// A scenario, and all that can be drawn for it.
#[derive(Clone, Debug)]
pub struct Hunt {
    scenario: Draft,
    target: TargetInfo,
    /// The scenario's usual plan, which shows how its gaps are filled.
    usual: RunSpec,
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
        scenario.add_own_test(&mut target);
        scenario.seed = Some(0);
        let mut keys = scenario.change_keys(|keys| std::mem::take(&mut keys.hunt))?;
        let usual = RunSpec::try_from(Plan::resolve(scenario.clone(), &target)?)?;
        let profile = target.profile_of(usual.mode.as_deref());
        choices.retain(|name, _| {
            !scenario.settings.contains_key(name) && !profile.settings.contains_key(name)
        });
        if scenario.nodes.is_some() {
            keys.nodes.clear();
        }
        choices.append(&mut keys.settings);
        keys.settings = choices;
        let declared = keys.nodes.iter().copied().min_by_key(|it| it.abs_diff(3));
        let small = Draft {
            nodes: scenario.nodes.or(declared).or(profile.nodes).or(Some(3)),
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
            hunt.usual.clone().set_variable(name, "")?;
        }
        hunt.check_sizes()?;
        let mut with_all_choices = hunt.scenario.clone();
        hunt.choose_settings(&mut with_all_choices, 100, 0)?;
        Plan::resolve(with_all_choices, &hunt.target)?;
        Ok(hunt)
    }

    fn check_sizes(&self) -> Result<(), PlanError> {
        self.keys.nodes.iter().try_for_each(|nodes| {
            let draft = Draft {
                nodes: Some(*nodes),
                nemesis: Some(NemesisDraft::only([])),
                ..self.scenario.clone()
            };
            Plan::resolve(draft, &self.target).map(drop)
        })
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
        match self.keys.failover.is_none() && !self.target.leaderless {
            true => self.deposing_runs(seed),
            false => Vec::new(),
        }
    }

    /// A brief run of real servers at the full rate and without faults, which some bugs need none
    /// of. A simulation makes so many runs that their warm-ups do the same.
    pub fn first_run_without_faults(&self, seed: u64) -> Option<Draft> {
        let is_open = self.scenario.injections.is_none() && self.scenario.script.is_none();
        let mut draft = Draft {
            seed: Some(seed),
            nodes: Some(self.few_nodes),
            time: Some(self.usual.time.min(CALM_TIME)),
            nemesis: Some(NemesisDraft::only([])),
            ..self.scenario.clone()
        };
        let changed =
            draft.change_keys(|keys| (keys.triggers, keys.updates_until) = (vec![], None));
        let is_due = is_open && changed.is_ok() && !self.usual.lab_kind().is_simulated();
        is_due.then_some(draft)
    }

    /// A brief run of transactions, if real servers get them only from some seeds. They run through
    /// other code than single operations do, and a short hunt might never draw them.
    pub fn first_run_of_transactions(&self, seed: u64) -> Option<Draft> {
        let is_due = self.load.may_draw(WorkloadKind::Txn) && !self.usual.lab_kind().is_simulated();
        let mut draft = self.deposing_runs(seed).into_iter().find(|_| is_due)?;
        draft.workload.get_or_insert_default().name = Some(WorkloadKind::Txn);
        draft.rate = self.scenario.rate;
        Some(draft)
    }

    fn deposing_runs(&self, seed: u64) -> Vec<Draft> {
        let fault = self.repertoire.deposing(self.few_nodes);
        let mut scenario = Draft {
            seed: Some(seed),
            nodes: Some(self.few_nodes),
            ..self.scenario.clone()
        };
        // `new` has read the same keys.
        let _ = scenario.change_keys(|keys| keys.triggers.clear());
        fault.map_or_else(Vec::new, |fault| {
            failover::runs(&scenario, &self.usual, &fault)
        })
    }

    /// The kind of run that a seed makes. On real programs, one seed in four is staged instead of
    /// wide or usual. A simulation makes so many runs that its wide ones come upon such faults.
    /// Of the four sharp seeds in eight, one deposes leaders instead and one tests watches, if the
    /// programs have those.
    pub fn style(&self, seed: u64) -> Style {
        match seed % 8 {
            _ if self.usual.lab_kind().is_simulated() => Style::of(seed),
            3 | 5 if self.staged(seed).is_ok_and(|it| it.is_some()) => Style::Staged,
            2 if self.load.may_draw(WorkloadKind::Watch) => Style::Watching,
            6 if self.may_depose() => Style::Deposing,
            _ => Style::of(seed),
        }
    }

    fn may_depose(&self) -> bool {
        let nodes = self.few_nodes;
        nodes >= 3 && !self.target.leaderless && self.repertoire.allows(Strike::Isolate, nodes)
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
        let style = match self.style(seed) {
            Style::Usual => return Ok(draft),
            Style::Staged => return Ok(self.staged(seed)?.unwrap_or(draft)),
            style => style,
        };
        let chance = &mut Chance::new(seed, "hunt");
        let nodes = match self.keys.nodes[..] {
            _ if style == Style::Deposing => self.few_nodes,
            [] if style == Style::Wide && chance.percent(33) => self.usual.nodes,
            [] => self.few_nodes,
            ref declared => chance.one_of(declared),
        };
        draft.nodes = Some(nodes);
        let time = self.failover().saturating_mul(FAILOVERS_IN_A_RUN);
        let time = *draft.time.get_or_insert(time.clamp(TIME_MIN, TIME_MAX));
        self.choose_settings(&mut draft, SETTING_DRAWN, seed)?;
        if style == Style::Watching {
            draft.workload.get_or_insert_default().name = Some(WorkloadKind::Watch);
            draft.nemesis = self.repertoire.compactions(nodes, self.failover(), chance);
            return Ok(draft);
        }
        self.load.draw(&mut draft, style, chance);
        let mut chains = match style {
            Style::Deposing => chains::deposing(&self.repertoire, nodes, self.failover(), chance),
            _ => chains::draw(&self.repertoire, nodes, style, self.failover(), chance),
        };
        if !self.usual.lab_kind().is_simulated() {
            chains::add_declared(&mut chains, &self.repertoire, nodes, chance);
            chains::add_rests(&mut chains, self.failover(), time, chance);
        }
        // The lab does not see a workload program's calls, so triggers may never fire.
        let strikes_alone = style != Style::Wide && self.usual.workload_program().is_none();
        draft.nemesis = match strikes_alone && !chains.is_empty() {
            true => Some(self.repertoire.beside_strikes(nodes, self.failover())),
            false => self.repertoire.nemesis(nodes, self.failover(), chance),
        };
        draft.change_keys(|keys| keys.triggers.extend(chains))?;
        Ok(draft)
    }

    /// The staged run of a seed, unless the scenario leaves no room for one.
    fn staged(&self, seed: u64) -> Result<Option<Draft>, PlanError> {
        let chance = &mut Chance::new(seed, "hunt stages");
        let mut sizes = match self.keys.nodes[..] {
            [] => vec![self.few_nodes, self.usual.nodes],
            ref declared => declared.to_vec(),
        };
        sizes.retain(|nodes| *nodes >= 3);
        if sizes.is_empty() || self.scenario.injections.is_some() {
            return Ok(None);
        }
        let director = Director {
            repertoire: &self.repertoire,
            nodes: chance.one_of(&sizes),
            is_leaderless: self.target.leaderless,
            failover: self.failover(),
        };
        let mut draft = Draft {
            seed: Some(seed),
            nodes: Some(director.nodes),
            ..self.scenario.clone()
        };
        self.choose_settings(&mut draft, SETTING_DRAWN, seed)?;
        self.load.draw(&mut draft, Style::Staged, chance);
        let room = self.failover().saturating_mul(FAILOVERS_IN_STAGES);
        let usual = &self.usual;
        let may_be_quiet = usual.can_only_read() && usual.keys().updates_until.is_none();
        let ends_quietly = chance.percent(ENDS_QUIETLY) && may_be_quiet;
        let mut stages = director.draw(
            draft.time.unwrap_or(room.min(TIME_MAX)),
            ends_quietly,
            chance,
        );
        if stages.injections.is_empty() {
            return Ok(None);
        }
        self.usual.name_nodes_of(&mut stages.injections);
        draft.time.get_or_insert(stages.end);
        draft.change_keys(|keys| {
            keys.updates_until = keys.updates_until.or(stages.updates_until);
            // A stall shows only if its faults stay, and they cost no time while updates complete.
            if keys.require_progress.is_some() {
                let until = &mut keys.tempo.get_or_insert_default().until;
                for injection in &stages.injections {
                    until.entry(injection.kind).or_insert(Until::Progress);
                }
            }
        })?;
        (draft.nemesis, draft.injections) = (None, Some(stages.injections));
        Ok(Some(draft))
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
