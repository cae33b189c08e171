//! Decides which keys of today's scenario a stored plan takes.
//!
//! It takes only what has changed in the file since its run. A value from `--set`, or one that a
//! hunt drew, differs from the scenario too, and without it an unfixed system would pass.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::anyhow;
use testimony_engine::plan::Values;
use testimony_engine::scenario::Description;
use testimony_engine::{Plan, Scenario};

use crate::running::planning::{resolved, targets};
use crate::running::scenario_file::written::{
    COMPOSE_TABLE, EXTERNAL_TABLE, VIRTUAL_TABLE, WrittenKeys,
};
use crate::shell::failure::Failure;

/// What a key of a scenario is about.
#[derive(Clone, Copy, PartialEq)]
enum KeyRole {
    /// It says how the system is started or called, and only a file sets it.
    Description,
    /// It says that too, but an option, the environment or a hunt may have set it for the run.
    Setting,
    /// It belongs to the faults, the load or the checks. So does any key that is not listed.
    Test,
}

impl KeyRole {
    fn of(key: &str) -> Self {
        match key.split_once('.').unwrap_or((key, "")) {
            (COMPOSE_TABLE | "secrets", _)
            | ("system", "client" | "connection" | "http" | "ready")
            | ("system", "start" | "first" | "roles" | "upgrade" | "unprivileged")
            | ("system", "setup" | "members" | "services") => KeyRole::Description,
            ("settings", "level" | "promise") => KeyRole::Test,
            ("bug" | "mode" | "program" | "server" | "settings" | "variables", _)
            | (EXTERNAL_TABLE, "nodes") => KeyRole::Setting,
            (VIRTUAL_TABLE, name) if name.starts_with("environment.") => KeyRole::Setting,
            _ => KeyRole::Test,
        }
    }
}

/// A stored plan with the system of today's scenario.
pub(super) struct UpdatedPlan {
    pub(super) plan: Plan,
    /// The keys in which it now differs from the stored plan.
    pub(super) taken: Vec<String>,
    /// The keys in which it still differs from the scenario.
    pub(super) kept: Vec<String>,
}

pub(super) struct ScenarioChanges<'a> {
    plan: &'a Plan,
    stored: WrittenKeys,
    today: &'a WrittenKeys,
    /// The hashes of the scenario at the time of the run. Plans of older releases have none.
    hashes: BTreeMap<String, String>,
}

impl<'a> ScenarioChanges<'a> {
    pub(super) fn since(plan: &'a Plan, today: &'a WrittenKeys) -> Self {
        let origin = plan.keys.origin.clone();
        ScenarioChanges {
            plan,
            stored: WrittenKeys::parse(&plan.to_toml()),
            today,
            hashes: origin.map(|origin| origin.hashes).unwrap_or_default(),
        }
    }

    /// # Errors
    /// If today's system cannot make the plan's calls, or would be checked for less.
    pub(super) fn apply(&self) -> Result<UpdatedPlan, Failure> {
        let mut keys = BTreeSet::from_iter(self.stored.0.keys().chain(self.today.0.keys()));
        keys.extend(self.hashes.keys());
        // With the default in place of a value from the environment, a kept bug could pass.
        for name in self.plan.names_from_environment() {
            keys.remove(&format!("variables.{name}"));
        }
        let mut taken = Vec::new();
        let mut kept = Vec::new();
        for key in keys {
            if self.has_changed(key) && !self.must_stay(key) {
                taken.push(key.clone());
            } else if self.differs(key) {
                kept.push(key.clone());
            }
        }

        let plan = self.plan_with(&taken)?;
        let updated = WrittenKeys::parse(&plan.to_toml());
        taken.retain(|key| updated.text(key) != self.stored.text(key));
        Ok(UpdatedPlan { plan, taken, kept })
    }

    fn has_changed(&self, key: &str) -> bool {
        if !self.hashes.is_empty() {
            return self.today.hash(key).as_ref() != self.hashes.get(key);
        }
        let is_new_variable = key.starts_with("variables.") && !self.stored.0.contains_key(key);
        is_new_variable || KeyRole::of(key) == KeyRole::Description
    }

    fn must_stay(&self, key: &str) -> bool {
        let is_unused = key == "settings.isolation" && !self.plan.workload.name.is_transactional();
        KeyRole::of(key) == KeyRole::Test
            || is_unused
            || self.is_still_drawn(key)
            || self.is_variable_of_test(key)
    }

    /// Whether a hunt of today's scenario may still draw the plan's value.
    fn is_still_drawn(&self, key: &str) -> bool {
        match (self.choices(key), self.stored.text(key)) {
            (Some(choices), Some(value)) => choices.contains(&value),
            _ => false,
        }
    }

    fn choices(&self, key: &str) -> Option<Values> {
        let (table, name) = key.split_once('.')?;
        let choices = self.today.0.get("hunt")?.get(table)?.get(name)?;
        choices.clone().try_into().ok()
    }

    /// Whether the user's own faults, workload or check name this variable, which could thus switch
    /// them off.
    fn is_variable_of_test(&self, key: &str) -> bool {
        let Some(name) = key.strip_prefix("variables.") else {
            return false;
        };
        if self.plan.declared_secrets().contains(name) {
            return false;
        }
        let texts = self.plan.texts_of_own_test().join("\n");
        let mut words = texts.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        words.any(|word| word == name) || texts.contains(&format!("{{var.{name}}}"))
    }

    /// Whether the user may expect another value than the plan's. Only plain values are compared,
    /// since a plan spells out the defaults of a table.
    fn differs(&self, key: &str) -> bool {
        if key == "hunt" || self.today.text(key) == self.stored.text(key) {
            return false;
        }
        let is_plain = self.today.0.get(key).is_some_and(|value| !value.is_table());
        self.has_changed(key) || (is_plain && KeyRole::of(key) == KeyRole::Setting)
    }

    /// Returns the stored plan, with the current scenario's values for `changed_keys`.
    fn plan_with(&self, changed_keys: &[String]) -> Result<Plan, Failure> {
        if changed_keys.is_empty() {
            return Ok(self.plan.clone());
        }

        let draft = self.draft_with(changed_keys)?;
        let target = targets::info(&draft)?;
        let mut plan = resolved(draft, &target, None)?;
        self.require_same_checks(&plan)?;

        // Update the hashes too, because this plan may be compared with the scenario in its turn.
        let mut origin = self.plan.keys.origin.clone();
        if let Some(origin) = &mut origin
            && !origin.hashes.is_empty()
        {
            origin.hashes = self.hashes_with(changed_keys);
        }
        plan.keys.origin = origin;
        Ok(plan)
    }

    /// The stored plan as a scenario, with `changed_keys` replaced or removed as in the scenario.
    fn draft_with(&self, changed_keys: &[String]) -> Result<Scenario, Failure> {
        let mut written = self.stored.clone();
        for key in changed_keys {
            written.0.remove(key);
            if let Some(value) = self.today.0.get(key) {
                written.0.insert(key.clone(), value.clone());
            }
        }

        // The environment may override only the variables that have changed.
        let mut scenario = Scenario::from_toml(&written.into_toml())?;
        scenario.take_variables(&|name| {
            if changed_keys.contains(&format!("variables.{name}")) {
                std::env::var(name).ok()
            } else {
                None
            }
        });
        Ok(scenario)
    }

    /// The stored hashes, with those of `changed_keys` brought up to date.
    fn hashes_with(&self, changed_keys: &[String]) -> BTreeMap<String, String> {
        let mut hashes = self.hashes.clone();
        for key in changed_keys {
            hashes.remove(key);
            if let Some(hash) = self.today.hash(key) {
                hashes.insert(key.clone(), hash);
            }
        }
        hashes
    }

    /// Fails if `updated` checks another property, or no longer knows the system's leader.
    fn require_same_checks(&self, updated: &Plan) -> Result<(), Failure> {
        if updated.property() != self.plan.property() {
            return Err(Failure::usage(anyhow!(
                "its system promises another property"
            )));
        }
        if is_led(self.plan) && !is_led(updated) {
            return Err(Failure::usage(anyhow!(
                "its client no longer names the leader"
            )));
        }
        Ok(())
    }
}

fn is_led(plan: &Plan) -> bool {
    plan.system.as_ref().is_some_and(Description::is_led)
}
