//! Draws the settings of one seed: those of the system, and those of the lab around it.

use std::collections::BTreeMap;

use testimony_history::Model;

use super::Hunt;
use super::recipe::CallMix;
use super::run::Run;
use crate::chance::Chance;
use crate::cluster::disk::DiskRules;
use crate::fault::FaultKind;
use crate::labs::{Capability, NodeSource};
use crate::plan::draft::Draft;
use crate::plan::{RunSpec, Scenario};

/// How many of a hundred seeds draw a setting that has declared choices.
const SETTING_DRAWN: u32 = 67;
/// The least and the most bytes of a large value.
const VALUE_SIZE_MIN: u32 = 200;
const VALUE_SIZE_MAX: u32 = 60_000;
/// About the most bytes that all values of a run may have together.
const ALL_VALUES_MAX: u64 = 20_000_000;

/// Where a target promises more or less than its faults say. A hunt draws nothing beyond that.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Promises {
    /// Whether the target keeps its data on every disk that POSIX allows.
    pub survives_posix_disk: bool,
    /// The settings that may make the target rely on its clocks.
    pub settings_that_need_clocks: Vec<String>,
    /// Whether the target's locks are leases, which a fault may take from their holders.
    pub locks_expire: bool,
}

impl Hunt {
    /// Tells the hunt what its target promises.
    pub fn set_promises(&mut self, promises: Promises) {
        if promises.locks_expire {
            self.load.leave_out(Model::Mutex);
        }
        self.promises = promises;
    }

    /// Everything that a hunt might vary in the system and its lab, with its value in this plan.
    /// Secrets are left out.
    pub fn settings_in(&self, plan: &RunSpec) -> BTreeMap<String, String> {
        let mut all = plan.listed_settings();
        let secrets = plan.secret_names();
        all.extend(
            plan.variables()
                .into_iter()
                .filter(|(name, _)| !secrets.contains(name)),
        );
        for name in self.keys.settings.keys() {
            all.entry(name.clone()).or_default();
        }
        all.insert("nodes".to_owned(), plan.nodes.to_string());
        if self.has_power() {
            all.insert("disk".to_owned(), plan.keys().disk.clone().into());
        }
        if self.usual.takes_large_values() {
            let size = plan.keys().value_size.map(|size| size.to_string());
            all.insert("value_size".to_owned(), size.unwrap_or_default());
        }
        if self.usual.can_spare_children() {
            all.insert(
                "kill_children".to_owned(),
                plan.keys().kill_children.unwrap_or(true).to_string(),
            );
        }
        all
    }

    /// Draws each declared setting and variable with a chance of so many `percent`.
    pub(super) fn choose_settings(&self, scenario: &mut Scenario, percent: u32, seed: u64) {
        let draft = &mut scenario.draft;
        let chance = &mut Chance::new(seed, "hunt settings");
        for (name, choices) in &self.keys.settings {
            let is_unpromised =
                self.promises.settings_that_need_clocks.contains(name) && may_skew_clocks(draft);
            if chance.percent(percent) && !is_unpromised {
                draft.settings.insert(name.clone(), choices.draw(chance));
            }
        }
        for (name, choices) in &self.keys.variables {
            if chance.percent(percent) {
                scenario.keys.set(name, &choices.draw(chance));
            }
        }
    }

    fn has_power(&self) -> bool {
        !self.is_simulated() && self.usual.lab_kind().can(Capability::Power)
    }
}

impl Run<'_> {
    /// Draws the settings of the system and of its lab. The scenario must have its faults already.
    pub(super) fn draw_settings(&self, scenario: &mut Scenario) {
        let hunt = self.hunt;
        let chance = &mut self.chance("hunt lab");
        hunt.choose_settings(scenario, SETTING_DRAWN, self.seed);
        let value_size = self.value_size(&scenario.draft, chance);
        let spares_children = chance.percent(25) && hunt.usual.can_spare_children();
        let keys = &mut scenario.keys;
        keys.value_size = keys.value_size.or(value_size);
        keys.kill_children = keys.kill_children.or(spares_children.then_some(false));
        keys.sim.shuffle_after_pause |= chance.percent(75) && hunt.is_simulated();
        let may_be_strict = hunt.promises.survives_posix_disk && hunt.has_power();
        if chance.percent(50) && may_be_strict && keys.disk.is_empty() {
            keys.disk = DiskRules::posix();
        }
    }

    /// Draws the size of large values, if the run has any. An external cluster would keep them
    /// after the run, so it gets none.
    fn value_size(&self, draft: &Draft, chance: &mut Chance) -> Option<u32> {
        let usual = &self.hunt.usual;
        let is_possible =
            usual.takes_large_values() && usual.lab_kind().row().nodes != NodeSource::Running;
        let has_writes =
            self.recipe.calls == CallMix::Mixed && self.recipe.opening.row().allows_large_values;
        let operations = u64::from(draft.rate?) * self.time.as_secs().max(1);
        let affordable = u32::try_from(ALL_VALUES_MAX / operations).ok()?;
        let size = chance
            .log_uniform_u32(VALUE_SIZE_MIN, VALUE_SIZE_MAX)
            .min(affordable);
        (is_possible && has_writes && size >= VALUE_SIZE_MIN && chance.percent(50)).then_some(size)
    }
}

fn may_skew_clocks(draft: &Draft) -> bool {
    let skew = FaultKind::ClockSkew;
    let kinds = draft
        .nemesis
        .as_ref()
        .and_then(|nemesis| nemesis.kinds.as_ref());
    match &draft.injections {
        Some(listed) => listed.iter().any(|injection| injection.kind == skew),
        None => kinds.is_none_or(|kinds| kinds.contains(&skew)),
    }
}
