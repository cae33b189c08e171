//! `[variables]` and `secrets`.
//!
//! A plan in memory may hold the value of a secret, from its scenario or from `--set`. Its file
//! never does: [`Plan::to_toml`] writes the plan [without its secrets](Plan::without_secrets).

use std::collections::{BTreeMap, BTreeSet};

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use super::{Carried, Settings};
use crate::plan::draft::Draft;
use crate::plan::{Plan, PlanError};
use crate::scenario::secrets::{self, Secrets};
use crate::scenario::{Description, External, compat, variables_in};

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Variables(BTreeMap<Name, Text>);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(transparent)]
struct Name(String);

/// A value as programs get it: `w = 1` and `w = "1"` are the same.
#[derive(Clone, PartialEq, Serialize)]
#[serde(transparent)]
struct Text(String);

impl Variables {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn into_map(self) -> BTreeMap<String, String> {
        self.0
            .into_iter()
            .map(|(name, it)| (name.0, it.0))
            .collect()
    }
}

impl Draft {
    /// The `[variables]` that are no secrets.
    pub fn variables(&self) -> BTreeMap<String, String> {
        recorded(&self.settings, &self.secret_names())
    }

    /// Gives a variable or a secret a value, as `--set` does.
    ///
    /// # Errors
    /// If the draft does not declare the name.
    pub fn set_variable(&mut self, name: &str, value: &str) -> Result<(), PlanError> {
        let secrets = self.secret_names();
        set(&mut self.settings, secrets, name, value)
    }

    /// See [`Plan::secret_names`].
    pub fn secret_names(&self) -> BTreeSet<String> {
        let system = self.description();
        secret_names(&self.settings, system.as_ref(), self.external.as_ref())
    }
}

impl Plan {
    /// The `[variables]` that are no secrets, with the values of this run.
    pub fn variables(&self) -> BTreeMap<String, String> {
        recorded(&self.settings, &self.secret_names())
    }

    /// The variables that are stored by name alone: those in `secrets`, and those that a header or
    /// a node's address uses.
    pub fn secret_names(&self) -> BTreeSet<String> {
        let system = self.description();
        secret_names(&self.settings, system.as_ref(), self.external.as_ref())
    }

    /// Gives a variable or a secret a value, as `--set` does.
    ///
    /// # Errors
    /// If the plan does not declare the name.
    pub fn set_variable(&mut self, name: &str, value: &str) -> Result<(), PlanError> {
        let secrets = self.secret_names();
        set(&mut self.settings, secrets, name, value)
    }

    /// The plan's secrets, with the values that it holds or else those of the `environment`.
    ///
    /// # Errors
    /// If one has no value; the error names all that have none.
    pub fn secrets(
        &self,
        environment: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Secrets, PlanError> {
        let held = Carried::of(&self.settings).variables.into_map();
        // Earlier versions recorded a secret that the virtual lab inherited.
        let inherited = self.virtual_lab().environment;
        let (mut values, mut missing) = (BTreeMap::new(), Vec::new());
        for name in self.secret_names() {
            let sources = [
                held.get(&name).cloned(),
                environment(&name),
                inherited.get(&name).cloned(),
            ];
            match sources.into_iter().flatten().find(|it| !it.is_empty()) {
                Some(value) => drop(values.insert(name, value)),
                None => missing.push(name),
            }
        }
        match missing.is_empty() {
            true => Ok(Secrets::new(values)),
            false => Err(PlanError::MissingSecrets { names: missing }),
        }
    }

    /// What programs get in their environment and as `{var.NAME}`: the variables and the secrets.
    pub fn variables_with(&self, secrets: &Secrets) -> BTreeMap<String, String> {
        let mut variables = self.variables();
        variables.extend(secrets.values().clone());
        variables
    }

    /// Makes a secret of a variable, and holds its value in memory.
    pub fn add_secret(&mut self, name: &str, value: &str) {
        Carried::change(&mut self.settings, |carried| {
            carried.declare_secret(name);
            let (name, value) = (Name(name.to_owned()), Text(value.to_owned()));
            carried.variables.0.insert(name, value);
        });
    }

    /// Turns each password in `[external.nodes]` into a secret, which is named after the first
    /// node that has it: `N1_PASSWORD`.
    pub fn name_passwords(&mut self) {
        let mut names = BTreeMap::new();
        for (node, endpoint) in self.external.iter_mut().flat_map(|it| &mut it.nodes) {
            if let Some(password) = endpoint.literal_password() {
                let name = format!("{}_PASSWORD", node.as_str().to_uppercase());
                endpoint.name_password(names.entry(password).or_insert(name));
            }
        }
        for (password, name) in names {
            self.add_secret(&name, &password);
        }
    }

    /// The plan as its file has it, with the names of its secrets and none of their values.
    #[must_use]
    pub fn without_secrets(&self) -> Plan {
        let mut plan = self.clone();
        plan.name_passwords();
        let names = plan.secret_names();
        if names.is_empty() {
            return plan;
        }
        Carried::change(&mut plan.settings, |carried| {
            carried.variables.0.retain(|it, _| !names.contains(&it.0));
        });
        let inherited = plan.virtual_lab().environment;
        match inherited.keys().any(|name| names.contains(name)) {
            true => {
                plan.with_virtual_lab(|it| it.environment.retain(|name, _| !names.contains(name)))
            }
            false => plan,
        }
    }

    /// That every `{var.NAME}` is declared.
    pub(in crate::plan) fn check_variables(&self) -> Result<(), PlanError> {
        let mut texts = Vec::from_iter(self.description().map(compat::write));
        for fault in self.external.iter().flat_map(|it| it.faults.values()) {
            let commands = [&fault.inject, &fault.heal, &fault.verify];
            let commands = commands.into_iter().chain(&fault.verify_heal);
            texts.extend(commands.map(ToString::to_string));
        }
        let mut used = texts.iter().flat_map(|text| variables_in(text)).peekable();
        if used.peek().is_none() {
            return Ok(());
        }
        let declared = declared(&self.settings, self.secret_names());
        match used.find(|name| !declared.contains(name)) {
            Some(name) => Err(undeclared(&name, declared)),
            None => Ok(()),
        }
    }
}

impl Carried {
    fn declare_secret(&mut self, name: &str) {
        if !self.secrets.iter().any(|it| it == name) {
            self.secrets.push(name.to_owned());
        }
    }
}

fn secret_names(
    settings: &Settings,
    system: Option<&Description>,
    external: Option<&External>,
) -> BTreeSet<String> {
    let headers = system.into_iter().flat_map(Description::header_values);
    let addresses = external.iter().flat_map(|it| it.nodes.values());
    let texts = headers.chain(addresses.map(|it| it.url()));
    let used = texts.flat_map(secrets::names_in).map(str::to_owned);
    used.chain(Carried::of(settings).secrets).collect()
}

fn recorded(settings: &Settings, secrets: &BTreeSet<String>) -> BTreeMap<String, String> {
    let mut variables = Carried::of(settings).variables.into_map();
    variables.retain(|name, _| !secrets.contains(name));
    variables
}

fn declared(settings: &Settings, mut secrets: BTreeSet<String>) -> BTreeSet<String> {
    secrets.extend(Carried::of(settings).variables.into_map().into_keys());
    secrets
}

fn set(
    settings: &mut Settings,
    secrets: BTreeSet<String>,
    name: &str,
    value: &str,
) -> Result<(), PlanError> {
    let declared = declared(settings, secrets);
    if !declared.contains(name) {
        return Err(undeclared(name, declared));
    }
    Carried::change(settings, |carried| {
        let (name, value) = (Name(name.to_owned()), Text(value.to_owned()));
        carried.variables.0.insert(name, value);
    });
    Ok(())
}

fn undeclared(name: &str, declared: BTreeSet<String>) -> PlanError {
    PlanError::UndeclaredVariable {
        name: name.to_owned(),
        known_words: declared.into_iter().collect(),
    }
}

pub(super) fn names<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    let names = Vec::<Name>::deserialize(from)?;
    Ok(names.into_iter().map(|name| name.0).collect())
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let name = String::deserialize(from)?;
        match name.is_empty() || name.contains(|it: char| it == '=' || it.is_control()) {
            true => Err(D::Error::custom(
                "the name of a variable is not empty, and has no `=` and no control character",
            )),
            false => Ok(Name(name)),
        }
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        use serde_json::Value::{Bool, Number, String};
        let problem = match serde_json::Value::deserialize(from)? {
            String(text) if text.contains('\0') => "a variable cannot hold a NUL character",
            String(text) => return Ok(Text(text)),
            Bool(flag) => return Ok(Text(flag.to_string())),
            Number(number) if !number.is_f64() => return Ok(Text(number.to_string())),
            // A version such as 3.10 would reach programs as 3.1.
            _ => "a variable is a text, a whole number, true or false: put this value in quotes",
        };
        Err(D::Error::custom(problem))
    }
}
