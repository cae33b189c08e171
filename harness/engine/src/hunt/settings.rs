//! Draws the settings of one seed: those of the system, and those of the lab around it.

use std::collections::BTreeMap;

use super::Hunt;
use super::run::Run;
use crate::chance::Chance;
use crate::cluster::disk::DiskRules;
use crate::fault::FaultKind;
use crate::labs::Capability;
use crate::plan::draft::Draft;
use crate::plan::{PlanError, RunSpec};

/// How many of a hundred seeds draw a setting that has declared choices.
const SETTING_DRAWN: u32 = 67;

/// Where a target promises more or less than its faults say. A hunt draws nothing beyond that.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Promises {
    /// Whether it keeps its data on every disk that POSIX allows.
    pub survives_posix_disk: bool,
    /// The settings that may make it rely on its clocks.
    pub settings_that_need_clocks: Vec<String>,
}

impl Hunt {
    /// Tells the hunt what its target promises.
    pub fn set_promises(&mut self, promises: Promises) {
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
        all
    }

    /// Draws each declared setting and variable with a chance of so many `percent`.
    pub(super) fn choose_settings(
        &self,
        draft: &mut Draft,
        percent: u32,
        seed: u64,
    ) -> Result<(), PlanError> {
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
                draft.change_keys(|keys| keys.set(name, &choices.draw(chance)))?;
            }
        }
        Ok(())
    }

    fn has_power(&self) -> bool {
        !self.is_simulated() && self.usual.lab_kind().can(Capability::Power)
    }
}

impl Run<'_> {
    /// The draft must have its faults already.
    pub(super) fn draw_settings(&self, draft: &mut Draft) -> Result<(), PlanError> {
        let (hunt, chance) = (self.hunt, &mut self.chance("hunt lab"));
        hunt.choose_settings(draft, SETTING_DRAWN, self.seed)?;
        draft.change_keys(|keys| {
            keys.sim.shuffle_after_pause |= chance.percent(75) && hunt.is_simulated();
            let may_be_strict = hunt.promises.survives_posix_disk && hunt.has_power();
            if chance.percent(50) && may_be_strict && keys.disk.is_empty() {
                keys.disk = DiskRules::posix();
            }
        })
    }
}

fn may_skew_clocks(draft: &Draft) -> bool {
    let skew = FaultKind::ClockSkew;
    let kinds = draft.nemesis.as_ref().and_then(|it| it.kinds.as_ref());
    match &draft.injections {
        Some(listed) => listed.iter().any(|it| it.kind == skew),
        None => kinds.is_none_or(|kinds| kinds.contains(&skew)),
    }
}
