//! Reads and writes the files of plans and scenarios, in which no table is hidden in a string.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer, Error, ValueDeserializer};

use super::{KEYS, PROMISE, SYSTEM, Settings, VIRTUAL};
use super::{put_chosen, put_table, to_toml};
use crate::fault::DeclaredFaults;
use crate::plan::draft::Draft;
use crate::plan::keys::advised;
use crate::plan::spec::RunSpec;
use crate::plan::spec::keys::ScenarioKeys;
use crate::plan::virtual_lab::Virtual;
use crate::plan::{Plan, PlanError, Scenario, VERSION};
use crate::scenario::own_test::OwnTest;
use crate::scenario::{Description, External, OwnSystem};
use crate::workload::WorkloadKind;

const EXTERNAL: &str = crate::labs::LabKind::External.name();

impl Plan {
    /// The text of `plan.toml`. Reading it gives the same plan, but
    /// [without its secrets](RunSpec::without_secrets).
    pub fn to_toml(&self) -> String {
        let spec = RunSpec::of(self).without_secrets();
        let mut plan = spec.plan;
        let mut tables = Settings::new();
        if let Some(system) = spec.system
            && plan.settings.remove(SYSTEM).is_some()
        {
            plan.system = None;
            put_table(SYSTEM, &system, &mut tables);
        }
        tables.extend(plan.settings.remove_entry(VIRTUAL));
        let tables = String::from_iter(tables.into_values().map(|table| format!("\n{table}")));
        // Plain keys must stand before the first table of the file.
        let keys = format!("\n{}", plan.settings.remove(KEYS).unwrap_or_default());
        let (keys, more) = keys.split_at(keys.find("\n[").unwrap_or(keys.len()));
        let gap = if keys.is_empty() { "\n" } else { "" };
        let head = "# A Testimony plan: `testimony run FILE` does the same again.";
        format!("{head}{keys}{gap}{}{more}{tables}", to_toml(&plan))
    }

    /// Reads `plan.toml`. A scenario with gaps is read by [`Draft::from_toml`].
    ///
    /// # Errors
    /// If the text is no TOML, has an unknown key, lacks one, or describes an impossible run.
    pub fn from_toml(text: &str) -> Result<Self, PlanError> {
        let plan = read(text, |plan: &mut Plan| {
            (&mut plan.system, &mut plan.settings)
        });
        let plan = plan.map_err(|error| quoting(advised(error, text), text))?;
        check_version(plan.version)?;
        let spec = RunSpec::try_from(plan)?;
        spec.validate()?;
        Ok(spec.plan)
    }
}

impl Draft {
    /// Reads a scenario or a plan.
    ///
    /// # Errors
    /// If the text is no TOML, has an unknown key, or a value of the wrong kind; the error shows
    /// the place.
    pub fn from_toml(text: &str) -> Result<Self, PlanError> {
        let draft = read(text, |draft: &mut Draft| {
            (&mut draft.system, &mut draft.settings)
        });
        let draft = draft.map_err(|error| quoting(advised(error, text), text))?;
        check_version(draft.version.unwrap_or(VERSION))?;
        Ok(draft)
    }
}

fn check_version(version: u32) -> Result<(), PlanError> {
    match version {
        VERSION => Ok(()),
        version => Err(PlanError::Version { version }),
    }
}

/// Reads a plan or a draft. Keys for which the struct has no field are stored as hidden settings;
/// `fields` gives access to its `system` and its `settings`.
fn read<T: DeserializeOwned>(
    text: &str,
    fields: fn(&mut T) -> (&mut Option<OwnSystem>, &mut Settings),
) -> Result<T, Error> {
    let mut file = DeTable::parse(text)?;
    move_promise(file.get_mut());
    rename_weights(file.get_mut());

    // `T` refuses unknown keys, so those for which it has no field are taken out first.
    let mut extras = take_extra_keys(&mut file)?;
    let chosen_faults = std::mem::take(&mut extras.chosen_faults);
    let mut value = T::deserialize(Deserializer::from(file))?;

    let (system, settings) = fields(&mut value);
    *system = extras.hide_tables(settings);
    put_chosen(&chosen_faults, settings);
    Ok(value)
}

/// Removes from the file all that a plan has no field for, and returns it as a scenario.
fn take_extra_keys(file: &mut Spanned<DeTable<'_>>) -> Result<Scenario, Error> {
    let mut system: Option<Description> = take_optional(file, SYSTEM)?;
    let own_test = split_off_own_test(&mut system);

    // The names of the user's faults have to become kinds before the nemesis and triggers are read.
    let external = read_external(file.get_ref())?;
    let declared = DeclaredFaults::new(&own_test, external.as_ref());
    let chosen = rename_faults(file.get_mut(), &declared);

    let virtual_lab: Option<Virtual> = take_optional(file, VIRTUAL)?;
    let mut keys: ScenarioKeys = take(file, ScenarioKeys::NAMES)?;
    keys.own_test = own_test;
    for (trigger, names) in keys.triggers.iter_mut().zip(chosen.triggers) {
        trigger.faults.extend(names);
    }
    Ok(Scenario {
        keys,
        system,
        virtual_lab,
        chosen_faults: chosen.nemesis,
        ..Scenario::default()
    })
}

/// Takes the user's own test out of `[system]`. A table that held only that describes no system,
/// and becomes `None`.
fn split_off_own_test(system: &mut Option<Description>) -> OwnTest {
    let Some(description) = system else {
        return OwnTest::default();
    };
    let own_test = description.take_test();
    if own_test != OwnTest::default() && *description == Description::default() {
        *system = None;
    }
    own_test
}

/// Reads `[external]`, and leaves it in the file.
fn read_external(file: &DeTable<'_>) -> Result<Option<External>, Error> {
    let Some(table) = file.get(EXTERNAL) else {
        return Ok(None);
    };
    External::deserialize(ValueDeserializer::from(table.clone())).map(Some)
}

/// Removes one top-level key from the file, and reads its value if it was there.
fn take_optional<T: DeserializeOwned>(
    file: &mut Spanned<DeTable<'_>>,
    name: &str,
) -> Result<Option<T>, Error> {
    let mut entries: BTreeMap<String, T> = take(file, &[name])?;
    Ok(entries.remove(name))
}

/// Removes these top-level keys from the file, and reads them.
fn take<T: DeserializeOwned>(file: &mut Spanned<DeTable<'_>>, names: &[&str]) -> Result<T, Error> {
    let span = file.span();
    let entries = names
        .iter()
        .filter_map(|name| file.get_mut().remove_entry(*name));
    T::deserialize(Deserializer::from(Spanned::new(span, entries.collect())))
}

/// A scenario's top-level `promise` is read as if it stood under `[settings]`.
fn move_promise(file: &mut DeTable<'_>) {
    let Some((name, promise)) = file.remove_entry(PROMISE) else {
        return;
    };
    let none = Spanned::new(name.span(), DeValue::Table(DeTable::new()));
    let settings = file
        .entry(Spanned::new(name.span(), "settings".into()))
        .or_insert(none);
    if let DeValue::Table(settings) = settings.get_mut() {
        settings.insert(name, promise);
    }
}

/// Renames the keys of `workload.mix` from the workload's own names to the fields of `Mix`.
fn rename_weights(file: &mut DeTable<'_>) -> Option<()> {
    let DeValue::Table(workload) = file.get_mut("workload")?.get_mut() else {
        return None;
    };
    let kind = WorkloadKind::from_name(workload.get("name")?.get_ref().as_str()?)?;
    let DeValue::Table(mix) = workload.get_mut("mix")?.get_mut() else {
        return None;
    };
    for &(name, field) in kind.row().weight_names {
        if !mix.contains_key(field)
            && let Some((name, weight)) = mix.remove_entry(name)
        {
            mix.insert(Spanned::new(name.span(), field.into()), weight);
        }
    }
    Some(())
}

/// The declared faults that a file names in its nemesis, and in each trigger.
#[derive(Default)]
struct ChosenFaults {
    nemesis: Vec<String>,
    triggers: Vec<Vec<String>>,
}

/// Replaces the names of declared faults, in the nemesis and the triggers, by those of their kinds.
/// Returns the names that were chosen.
fn rename_faults(file: &mut DeTable<'_>, declared: &DeclaredFaults) -> ChosenFaults {
    let mut chosen = ChosenFaults::default();
    if let Some(nemesis) = file.get_mut("nemesis") {
        rename_faults_in(nemesis.get_mut(), "kinds", declared, &mut chosen.nemesis);
    }

    if let Some(DeValue::Array(triggers)) = file.get_mut("triggers").map(Spanned::get_mut) {
        for trigger in triggers.iter_mut() {
            let mut names = Vec::new();
            rename_faults_in(trigger.get_mut(), "strike", declared, &mut names);
            chosen.triggers.push(names);
        }
    }
    chosen
}

/// Renames the declared faults in a string, in the items of an array, or under `key` in a table.
/// Adds their names to `names`.
fn rename_faults_in(
    value: &mut DeValue<'_>,
    key: &str,
    declared: &DeclaredFaults,
    names: &mut Vec<String>,
) {
    match value {
        DeValue::String(words) => *words = declared.to_kinds(words, names).into(),
        DeValue::Array(items) => {
            for item in items.iter_mut() {
                rename_faults_in(item.get_mut(), key, declared, names);
            }
        }
        DeValue::Table(table) => {
            if let Some(inner) = table.get_mut(key) {
                rename_faults_in(inner.get_mut(), key, declared, names);
            }
        }
        _ => {}
    }
}

/// Makes the error quote its line of `text`, with stars in place of anything that may be a secret.
fn quoting(mut error: Error, text: &str) -> Error {
    let at = error.span().map_or(0, |span| span.start);
    let before = text.get(..at).unwrap_or_default();
    let start = before.rfind('\n').map_or(0, |end| end + 1);
    let line = text[start..].lines().next().unwrap_or_default();
    let mut shown = text.to_owned();
    for range in secret_parts(line, text) {
        // Mask the secret with as many stars as it has bytes, so that the error's position stays
        // right.
        let stars = "*".repeat(range.len());
        shown.replace_range(start + range.start..start + range.end, &stars);
    }
    error.set_input(Some(&shown));
    error
}

/// Where a line of `text` has the credentials of an address, or the value of a secret. The text
/// may be no TOML, so a name counts as a secret's if `${NAME}` occurs or `secrets` lists it.
fn secret_parts(line: &str, text: &str) -> Vec<Range<usize>> {
    if let Some((key, _)) = line.split_once('=') {
        let name = key.trim().trim_start_matches("variables.");
        let is_listed = |text: &str| {
            let list = text.split(']').next().unwrap_or_default();
            list.split(['"', '\'']).any(|word| word == name)
        };
        if text.contains(&format!("${{{name}}}")) || text.split("secrets").skip(1).any(is_listed) {
            return std::iter::once(key.len() + 1..line.len()).collect();
        }
    }
    let credentials = line.match_indices("://").filter_map(|(at, scheme)| {
        let start = at + scheme.len();
        let address = line[start..].split("://").next()?;
        Some(start..start + address.rfind('@')?)
    });
    credentials.collect()
}
