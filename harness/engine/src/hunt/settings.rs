//! Draws the settings of one seed: those of the system, and those of the lab around it.

pub(super) mod debts;
mod majorities;
pub(super) mod operations;
mod subscribers;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use testimony_core::Model;

use super::Hunt;
use super::deck::Cards;
use super::dimensions::UpdateShare;
use super::recipe::{CallMix, ROUND};
use super::run::Run;
use crate::chance::Chance;
use crate::fault::FaultKind;
use crate::labs::NodeSource;
use crate::plan::Scenario;
use crate::plan::{DrawRoom, LargeValues, Plan, Values, draw_keys, drawn_values};
use crate::scenario::secrets::placeholder;
use debts::Dealt;

/// How many of a hundred seeds draw a setting that has declared choices.
const SETTING_DRAWN: u32 = 67;
/// A server's other timers do not shrink with its election timeout, so they fire in another order
/// under a short one. Some runs therefore keep the server's own.
const HAS_OWN_TIMEOUTS: &[(bool, Cards)] = &[(true, Cards::new(3, 0)), (false, Cards::new(17, 20))];
/// Such a run is long, so none is among this many first seeds of a round.
const QUICK_SEEDS: u64 = 4;

/// Where a target promises more or less than its faults say. A hunt draws nothing beyond that.
#[derive(Clone, Debug, Default)]
pub struct Promises {
    /// Whether the target keeps its data on every disk that POSIX allows.
    pub survives_posix_disk: bool,
    /// The settings that may make the target rely on its clocks.
    pub settings_that_need_clocks: Vec<String>,
    /// Whether the target's locks are leases, which a fault may take from their holders.
    pub locks_expire: bool,
    /// Whether the target may be asked to change its members while another change is under way.
    pub guards_member_changes: bool,
    /// The supported settings under which the target replaces its leader soonest.
    pub quick_failover: BTreeMap<String, String>,
    /// The same settings as the server has them by default. Redis gives none: by default its
    /// Sentinels may wait six minutes between two failovers (twice `failover-timeout` in
    /// sentinel.conf), and a run would have to wait as long before it could judge the recovery.
    pub own_timeouts: BTreeMap<String, String>,
    /// How much longer a failover takes under `own_timeouts` than under `quick_failover`.
    pub own_failover_excess: Duration,
    /// Whether the target takes a watch from a revision that does not exist yet.
    pub takes_future_watches: bool,
}

impl Hunt {
    /// Tells the hunt what its target promises.
    pub fn set_promises(&mut self, promises: Promises) {
        if promises.locks_expire {
            self.load.leave_out(Model::Mutex);
        }
        self.promises = promises;

        // Times that the scenario gives were written for the target's usual failover.
        let scenario = &self.scenario;
        let mut names = self.promises.quick_failover.keys();
        let has_own_times = self.keys.failover.is_some()
            || !self.has_lengths()
            || !self.bounds.are_unrestricted()
            || names.any(|name| {
                scenario.settings.contains_key(name) || self.keys.settings.contains_key(name)
            });
        if has_own_times || self.usual.lab_kind().row().nodes != NodeSource::Started {
            self.promises.quick_failover.clear();
            self.promises.own_timeouts.clear();
        }
    }

    /// The hunt that draws this seed's run: itself, or one with the server's own timeouts and the
    /// longer failover that they give.
    pub(super) fn with_timeouts_of(&self, seed: u64) -> Cow<'_, Hunt> {
        let is_dealt = self.dealer(seed).deal(HAS_OWN_TIMEOUTS, "hunt timeouts");
        if !is_dealt || seed % ROUND < QUICK_SEEDS || self.promises.own_timeouts.is_empty() {
            return Cow::Borrowed(self);
        }
        let mut hunt = self.clone();
        hunt.set_failover(self.failover() + self.promises.own_failover_excess);
        hunt.promises.quick_failover = self.promises.own_timeouts.clone();
        Cow::Owned(hunt)
    }

    /// Has the target elect as soon as it can. Faults last some failovers each, so more of them
    /// then fit into a second.
    pub(super) fn quicken_failover(&self, scenario: &mut Scenario) {
        scenario
            .settings
            .extend(self.promises.quick_failover.clone());
    }

    /// Everything that a hunt might vary in the system and its lab, with its value in this plan.
    /// Declared secrets are left out, and `${NAME}` stands for a value from the environment.
    pub fn settings_in(&self, plan: &Plan) -> BTreeMap<String, String> {
        let mut all = plan.listed_settings();
        all.extend(plan.variables());
        for name in plan.names_from_environment() {
            all.insert(name.clone(), placeholder(&name));
        }
        for name in self.keys.settings.keys() {
            all.entry(name.clone()).or_default();
        }
        all.insert("nodes".to_owned(), plan.nodes.to_string());
        all.extend(drawn_values(&self.usual, plan));
        all
    }

    /// The keys of the clients' load in which this plan differs from the scenario's usual one.
    pub fn drawn_load(&self, plan: &Plan) -> BTreeMap<String, String> {
        let usual = load_in(&self.usual);
        let drawn = load_in(plan).into_iter().zip(usual);
        drawn
            .filter(|(drawn, usual)| drawn != usual)
            .map(|((name, value), _)| (name.to_owned(), value))
            .collect()
    }

    /// Draws each declared setting and variable with a chance of so many `percent`.
    pub(super) fn choose_settings(&self, scenario: &mut Scenario, percent: u32, seed: u64) {
        let chance = &mut Chance::new(seed, "hunt settings");
        for (name, choices) in &self.keys.settings {
            let is_unpromised =
                self.promises.settings_that_need_clocks.contains(name) && may_skew_clocks(scenario);
            let drawn = (chance.percent(percent) && !is_unpromised).then(|| choices.draw(chance));
            if !is_unpromised && let Some(value) = self.dealt_or(drawn, name, choices, seed) {
                scenario.set(name, value);
            }
        }
        for (name, choices) in &self.keys.variables {
            let drawn = chance.percent(percent).then(|| choices.draw(chance));
            if let Some(value) = self.dealt_or(drawn, name, choices, seed) {
                scenario.keys.set(name, &value);
            }
        }
    }

    /// The value that the seed is dealt from a list in `[hunt]`, or else the `drawn` one.
    fn dealt_or(
        &self,
        drawn: Option<String>,
        name: &str,
        choices: &Values,
        seed: u64,
    ) -> Option<String> {
        match self.deal_from_list(name, seed) {
            Dealt::Nothing => drawn,
            Dealt::Own => None,
            Dealt::Entry(place) => {
                let fitting =
                    drawn.filter(|value| Values::entry_has(&choices.texts()[place], value));
                let chance = &mut Chance::new(seed, &format!("hunt value {name}"));
                fitting.or_else(|| Some(choices.draw_from(place, chance)))
            }
        }
    }
}

impl Run<'_> {
    /// Draws the settings of the system and of its lab. The scenario must have its faults already.
    pub(super) fn draw_settings(&self, scenario: &mut Scenario) {
        let hunt = self.hunt;
        hunt.quicken_failover(scenario);
        hunt.choose_settings(scenario, SETTING_DRAWN, self.seed);
        let recipe = self.recipe;
        let is_mixed =
            recipe.calls == CallMix::Mixed && recipe.dimensions.share != UpdateShare::Most;
        let room = DrawRoom {
            usual: &hunt.usual,
            seconds: self.time.as_secs(),
            large_values: if is_mixed {
                recipe.opening.row().large_values
            } else {
                LargeValues::Never
            },
            survives_posix_disk: hunt.promises.survives_posix_disk,
        };
        draw_keys(scenario, &room, &mut self.chance("hunt lab"));
    }
}

/// Each key of the clients' load that a hunt may draw, with its value in this plan.
fn load_in(plan: &Plan) -> [(&'static str, String); 8] {
    let workload = &plan.workload;
    let weights = workload.mix.weights();
    let made = weights.iter().filter(|(_, weight)| *weight > 0);
    let mix = Vec::from_iter(made.map(|(f, weight)| format!("{} = {weight}", f.name())));
    let calm_rate = plan.keys.calm_rate.map(|rate| rate.to_string());
    let updates_until = plan.keys.updates_until.map(crate::span::format);
    [
        ("clients", plan.clients.to_string()),
        ("subscribers", plan.subscribers().to_string()),
        ("rate", plan.rate.to_string()),
        ("calm_rate", calm_rate.unwrap_or_default()),
        ("updates_until", updates_until.unwrap_or_default()),
        ("workload.name", workload.name.to_string()),
        ("workload.keys", workload.keys.to_string()),
        ("workload.mix", format!("{{ {} }}", mix.join(", "))),
    ]
}

fn may_skew_clocks(scenario: &Scenario) -> bool {
    let skew = FaultKind::ClockSkew;
    let kinds = scenario
        .nemesis
        .as_ref()
        .and_then(|nemesis| nemesis.kinds.as_ref());
    match &scenario.injections {
        Some(listed) => listed.iter().any(|injection| injection.kind == skew),
        None => kinds.is_none_or(|kinds| kinds.contains(&skew)),
    }
}
