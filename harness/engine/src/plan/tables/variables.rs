//! `[variables]`, `secrets` and `from_environment`.
//!
//! A variable is a secret if the scenario declares it as one, or if its value is
//! [private](is_private) because it came from the environment. A plan in memory may hold the value
//! of a secret. Its file never does: [`Plan::to_toml`](crate::Plan::to_toml) writes it
//! [without its secrets](Plan::without_secrets).

use std::collections::{BTreeMap, BTreeSet};

use super::shared_keys::{SharedKeys, VariableName, VariableValue};
use crate::plan::Plan;
use crate::plan::PlanError;
use crate::plan::Scenario;
use crate::plan::virtual_lab::SEARCH_PATHS;
use crate::scenario::secrets::{self, Secrets};
use crate::scenario::{Description, External, variables_in};

/// Gives the value of an environment variable.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Whether a value of the environment is recorded by its name alone. `scenario` has the texts that
/// a plan records anyway.
fn is_private(name: &str, value: &str, scenario: &[String]) -> bool {
    let is_spelt_out = scenario.iter().any(|text| secrets::spells_out(text, value));
    !SEARCH_PATHS.contains(&name) && !is_spelt_out
}

/// Appends every text, number and boolean in a value of TOML to `texts`.
fn collect_texts(value: toml::Value, texts: &mut Vec<String>) {
    let parts = match value {
        toml::Value::Table(table) => table.into_iter().map(|(_, part)| part).collect(),
        toml::Value::Array(parts) => parts,
        toml::Value::String(text) => return texts.push(text),
        other => return texts.push(other.to_string()),
    };
    for part in parts {
        collect_texts(part, texts);
    }
}

impl Scenario {
    /// Lets the `environment` override the scenario's variables and secrets. A plan records only
    /// the name of such a variable, unless the scenario itself contains the value.
    pub fn take_variables(&mut self, environment: Environment<'_>) {
        let mut texts = Vec::new();
        if let Ok(written) = toml::Value::try_from(&*self) {
            collect_texts(written, &mut texts);
        }

        let system = self.system.as_ref();
        let external = self.external.as_ref();
        let defaults = self.keys.values();
        let declared_secrets = self.keys.declared_secrets(system, external);
        for name in self.keys.declared(system, external) {
            let Some(value) = environment(&name).filter(|value| !value.is_empty()) else {
                continue;
            };
            self.keys.set(&name, &value);

            // A declared secret is asked for anyway, unless a default could take its place.
            let has_default = defaults.get(&name).is_some_and(|text| !text.is_empty());
            let is_asked_for = declared_secrets.contains(&name) && !has_default;
            if !is_asked_for && is_private(&name, &value, &texts) {
                self.keys.from_environment.insert(VariableName(name));
            }
        }
    }
}

impl Plan {
    /// The `[variables]` that are no secrets, with the values of this run.
    pub fn variables(&self) -> BTreeMap<String, String> {
        let mut variables = self.keys.values();
        let secrets = self.secret_names();
        variables.retain(|name, _| !secrets.contains(name));
        variables
    }

    /// The variables that are stored by name alone: those in `secrets`, those that a header or a
    /// node's address uses, and those whose values came from the environment.
    pub fn secret_names(&self) -> BTreeSet<String> {
        &self.declared_secrets() | &self.names_from_environment()
    }

    /// The variables that are secrets wherever their values come from.
    pub fn declared_secrets(&self) -> BTreeSet<String> {
        self.keys
            .declared_secrets(self.system.as_ref(), self.external.as_ref())
    }

    /// The variables whose values came from the environment, and for which no default may stand in.
    pub fn names_from_environment(&self) -> BTreeSet<String> {
        let names = self.keys.from_environment.iter();
        names.map(|name| name.0.clone()).collect()
    }

    /// Makes a variable of a value that the run's programs get from the environment, so that no
    /// replay goes without it. A value that the plan has for the name stays.
    pub fn inherit(&mut self, name: &str, value: &str) {
        let is_recorded = self.virtual_lab.environment.contains_key(name);
        let is_known = is_recorded || self.check_declared(name).is_ok();
        if is_known || value.is_empty() || SEARCH_PATHS.contains(&name) {
            return;
        }
        let mut scenario = self.texts_of_system();
        scenario.extend(self.variables().into_values());
        let is_private = is_private(name, value, &scenario);
        self.keys.set(name, value);
        if is_private {
            self.keys
                .from_environment
                .insert(VariableName(name.to_owned()));
        }
    }

    /// Gives a variable or a secret a value, as `--set` does. The plan records that value, unless
    /// the scenario declares the secret.
    ///
    /// # Errors
    /// If the plan does not declare the name.
    pub fn set_variable(&mut self, name: &str, value: &str) -> Result<(), PlanError> {
        self.check_declared(name)?;
        let is_declared_secret = self.declared_secrets().contains(name);
        if is_declared_secret {
            self.keys.hold(name, value);
        } else {
            self.keys.set(name, value);
        }
        Ok(())
    }

    /// The same run with one more variable, which a lab defines for the user's programs.
    #[must_use]
    pub fn with_variable(mut self, name: &str, value: &str) -> Plan {
        self.keys.set(name, value);
        self
    }

    /// The plan's secrets, with the values that it holds or else those of the `environment`.
    ///
    /// # Errors
    /// If one has no value; the error names all that have none.
    pub fn secrets(&self, environment: Environment<'_>) -> Result<Secrets, PlanError> {
        let held = self.keys.values();
        let mut values = BTreeMap::new();
        let mut missing = Vec::new();
        for name in self.secret_names() {
            let sources = [
                held.get(&name).cloned(),
                environment(&name),
                // Earlier versions recorded a secret that the virtual lab inherited.
                self.virtual_lab.environment.get(&name).cloned(),
            ];
            match sources
                .into_iter()
                .flatten()
                .find(|value| !value.is_empty())
            {
                Some(value) => drop(values.insert(name, value)),
                None => missing.push(name),
            }
        }
        if missing.is_empty() {
            let undeclared = &self.names_from_environment() - &self.declared_secrets();
            Ok(Secrets::with_undeclared(values, &undeclared))
        } else {
            Err(PlanError::MissingSecrets { names: missing })
        }
    }

    /// The variables and secrets, which programs get in their environment and as `{var.NAME}`.
    pub fn variables_with(&self, secrets: &Secrets) -> BTreeMap<String, String> {
        let mut variables = self.variables();
        variables.extend(secrets.values().clone());
        variables
    }

    /// Makes a secret of a variable, and holds its value in memory.
    pub fn add_secret(&mut self, name: &str, value: &str) {
        if !self.keys.secrets.iter().any(|secret| secret.0 == name) {
            self.keys.secrets.push(VariableName(name.to_owned()));
        }
        self.keys.hold(name, value);
    }

    /// Turns each password in `[external.nodes]` into a secret, which is named after the first
    /// node that has it: `N1_PASSWORD`.
    pub fn name_passwords(&mut self) {
        let mut names = BTreeMap::new();
        for (node, endpoint) in self
            .external
            .iter_mut()
            .flat_map(|external| &mut external.nodes)
        {
            if let Some(password) = endpoint.literal_password() {
                let name = format!("{}_PASSWORD", node.as_str().to_uppercase());
                endpoint.name_password(names.entry(password).or_insert(name));
            }
        }
        for (password, name) in names {
            self.add_secret(&name, &password);
        }
    }

    /// The run as its file has it, with the names of its secrets and none of their values.
    #[must_use]
    pub fn without_secrets(mut self) -> Plan {
        self.name_passwords();
        let names = self.secret_names();
        let declared = self.declared_secrets();
        self.keys
            .variables
            .retain(|name, _| !names.contains(&name.0));
        if !declared.is_empty() {
            self.keys.forget_hashes_of(&declared);
        }
        let inherited = &mut self.virtual_lab.environment;
        inherited.retain(|name, _| !names.contains(name));
        self
    }

    /// Checks that every `{var.NAME}` is declared.
    pub(in crate::plan) fn check_variables(&self) -> Result<(), PlanError> {
        let texts = self.texts_of_system();
        let mut used = texts.iter().flat_map(|text| variables_in(text));
        used.try_for_each(|name| self.check_declared(&name))
    }

    /// The texts of `[system]`, with all its commands and requests.
    pub fn texts_of_system(&self) -> Vec<String> {
        let mut texts = Vec::from_iter(self.system.as_ref().map(Description::to_toml));
        texts.extend(self.texts_of_own_test());
        texts
    }

    /// The commands and requests of the user's own faults, workload and check.
    pub fn texts_of_own_test(&self) -> Vec<String> {
        let mut texts = Vec::new();
        for (_, fault) in self.declared_faults().iter() {
            texts.extend(fault.steps().map(|(_, step)| step.to_string()));
        }
        let workload = self
            .workload_program()
            .and_then(|workload| workload.program());
        for program in workload.iter().chain(&self.keys.own_test.check) {
            texts.extend_from_slice(program.words());
        }
        texts
    }

    fn check_declared(&self, name: &str) -> Result<(), PlanError> {
        let declared = self
            .keys
            .declared(self.system.as_ref(), self.external.as_ref());
        if declared.contains(name) {
            Ok(())
        } else {
            Err(PlanError::UndeclaredVariable {
                name: name.to_owned(),
                known_words: declared.into_iter().collect(),
            })
        }
    }
}

impl SharedKeys {
    fn values(&self) -> BTreeMap<String, String> {
        let variables = self.variables.clone().into_iter();
        variables.map(|(name, value)| (name.0, value.0)).collect()
    }

    /// Removes the hashes of the values that the scenario has for `secrets`, since a short password
    /// could be guessed from its hash.
    fn forget_hashes_of(&mut self, secrets: &BTreeSet<String>) {
        let Some(origin) = &mut self.origin else {
            return;
        };
        origin.hashes.remove("external.nodes");
        for name in secrets {
            origin.hashes.remove(&format!("variables.{name}"));
            origin.hashes.remove(&format!("virtual.environment.{name}"));
        }
    }

    /// Gives a variable a value that does not come from the environment.
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.from_environment.retain(|taken| taken.0 != name);
        self.hold(name, value);
    }

    fn hold(&mut self, name: &str, value: &str) {
        let name = VariableName(name.to_owned());
        self.variables.insert(name, VariableValue(value.to_owned()));
    }

    fn declared_secrets(
        &self,
        system: Option<&Description>,
        external: Option<&External>,
    ) -> BTreeSet<String> {
        let headers = system.into_iter().flat_map(Description::header_values);
        let addresses = external.iter().flat_map(|external| external.nodes.values());
        let texts = headers.chain(addresses.map(|endpoint| endpoint.url()));
        let listed = self.secrets.iter().map(|secret| secret.0.as_str());
        let names = texts.flat_map(secrets::names_in).chain(listed);
        names.map(str::to_owned).collect()
    }

    fn declared(
        &self,
        system: Option<&Description>,
        external: Option<&External>,
    ) -> BTreeSet<String> {
        let mut names = self.declared_secrets(system, external);
        names.extend(self.from_environment.iter().map(|name| name.0.clone()));
        names.extend(self.values().into_keys());
        names
    }
}
