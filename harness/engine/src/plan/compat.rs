//! Converts between the released [`Plan`] and [`Draft`] and the typed [`RunSpec`] and
//! [`Scenario`].
//!
//! Programs construct those two structs, so they cannot gain fields. What came later is hidden
//! among their `settings`, and only this folder reads it there.

mod file;
pub(super) mod released;

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use testimony_core::{Level, Promise, Property};

use super::draft::{Draft, NemesisDraft};
use super::spec::RunSpec;
use super::spec::keys::ScenarioKeys;
use super::virtual_lab::Virtual;
use super::{Plan, PlanError, Scenario, TargetInfo};
use crate::fault::UnknownFaultKind;
use crate::scenario::{Description, OwnSystem, SETTING as SYSTEM};
use crate::workload::WorkloadKind;
use released::boxed::VIRTUAL;
use released::isolation::{ISOLATION, LEVEL, is_setting};
use released::promise::PROMISE;

/// The setting that holds the [`ScenarioKeys`]. No setting of a target has a space in its name.
const KEYS: &str = "scenario keys";
/// The setting of a draft that lists the declared faults which its nemesis names.
const CHOSEN: &str = "chosen faults";
/// The settings that hold TOML. A file shows that text in their place.
const TABLES: [&str; 3] = [SYSTEM, VIRTUAL, KEYS];

/// How long a run waits before its final reads, if its promise has a quiet time and names none.
const QUIET_TIME: Duration = Duration::from_secs(5);

type Settings = BTreeMap<String, String>;

impl TryFrom<Plan> for RunSpec {
    type Error = PlanError;

    fn try_from(plan: Plan) -> Result<Self, PlanError> {
        Ok(RunSpec {
            property: property(&plan)?,
            isolation: plan.isolation().map(str::to_owned),
            system: description(plan.system.as_ref(), &plan.settings)?,
            virtual_lab: table(&plan.settings, VIRTUAL)?,
            keys: read(&plan.settings, KEYS)?,
            plan,
        })
    }
}

impl TryFrom<&Plan> for RunSpec {
    type Error = PlanError;

    fn try_from(plan: &Plan) -> Result<Self, PlanError> {
        plan.clone().try_into()
    }
}

impl Scenario {
    /// Takes the tables out of a draft's settings. One that cannot be read stays there, and
    /// [`check_readable`](Self::check_readable) reports it.
    pub(crate) fn from_draft(mut draft: Draft) -> Self {
        let settings = &mut draft.settings;
        let keys = take(settings, KEYS, read);
        let virtual_lab = take(settings, VIRTUAL, table);
        let system = draft.system.take().map(|system| {
            let rest: Option<Description> = take(settings, SYSTEM, table);
            rest.unwrap_or_default().with_system(system)
        });
        let chosen = settings.remove(CHOSEN);
        let chosen = chosen.iter().flat_map(|names| names.split(','));
        Scenario {
            chosen_faults: chosen.map(str::to_owned).collect(),
            keys: keys.unwrap_or_default(),
            system,
            virtual_lab,
            draft,
        }
    }

    /// Refuses a scenario whose settings hold a table that cannot be read.
    pub(crate) fn check_readable(&self) -> Result<(), PlanError> {
        let has_system = self.system.is_some();
        let is_left =
            |name: &&str| self.draft.settings.contains_key(*name) && is_hidden(name, has_system);
        match TABLES.into_iter().find(is_left) {
            Some(name) => Err(reserved(name)),
            None => Ok(()),
        }
    }

    /// The run that has this scenario's tables, and else what `plan` says.
    pub(super) fn spec_with(&self, mut plan: Plan) -> Result<RunSpec, PlanError> {
        plan.system = self.hide_tables(&mut plan.settings);
        Ok(RunSpec {
            property: property(&plan)?,
            isolation: plan.isolation().map(str::to_owned),
            system: self.system.clone(),
            virtual_lab: self.virtual_lab.clone().unwrap_or_default(),
            keys: self.keys.clone(),
            plan,
        })
    }

    /// Writes the tables into `settings`, and returns the part of `[system]` that has a field.
    fn hide_tables(&self, settings: &mut Settings) -> Option<OwnSystem> {
        put_keys(&self.keys, settings);
        if let Some(virtual_lab) = &self.virtual_lab {
            put_table(VIRTUAL, virtual_lab, settings);
        }
        let system = self.system.clone();
        system.map(|system| put_description(system, settings))
    }
}

impl From<Scenario> for Draft {
    fn from(scenario: Scenario) -> Draft {
        let mut settings = Settings::new();
        let system = scenario.hide_tables(&mut settings);
        put_chosen(&scenario.chosen_faults, &mut settings);
        // A table that could not be read is still among these, and must not get lost.
        settings.extend(scenario.draft.settings);
        Draft {
            system,
            settings,
            ..scenario.draft
        }
    }
}

impl RunSpec {
    /// The same as `try_from`, for a released function that cannot fail: a setting that cannot be
    /// read counts as absent. A plan that was resolved or read from a file has no such setting.
    pub fn of(plan: &Plan) -> Self {
        RunSpec {
            property: property(plan).unwrap_or_else(|_| strongest(plan)),
            isolation: plan.isolation().map(str::to_owned),
            system: plan.description(),
            virtual_lab: plan.boxed(),
            keys: read(&plan.settings, KEYS).unwrap_or_default(),
            plan: plan.clone(),
        }
    }

    /// Changes the [`keys`](Self::keys).
    pub fn change_keys(&mut self, change: impl FnOnce(&mut ScenarioKeys)) {
        change(&mut self.keys);
        put_keys(&self.keys, &mut self.plan.settings);
    }

    /// The same run with its `[virtual]` changed.
    #[must_use]
    pub fn with_virtual_lab(&self, change: impl FnOnce(&mut Virtual)) -> RunSpec {
        let mut spec = self.clone();
        change(&mut spec.virtual_lab);
        put_table(VIRTUAL, &spec.virtual_lab, &mut spec.plan.settings);
        spec
    }

    /// Keeps of `[virtual]` what has a meaning in the plan's lab. A plan for real processes keeps
    /// the variables that its programs need, for a later search in the virtual lab.
    pub(super) fn fit_virtual_lab(mut self, is_new: bool) -> RunSpec {
        let lab = self.lab_kind();
        let inherit = self.virtual_lab.inherit.clone();
        if lab.row().has_interleavings {
            let has_exits = self.declared_faults().iter().any(|(_, fault)| fault.exits);
            return self.with_virtual_lab(|settings| {
                if is_new {
                    settings.switch_on_for_new_plan(has_exits);
                }
            });
        }
        self.virtual_lab = Virtual::default();
        self.plan.settings.remove(VIRTUAL);
        if lab.is_simulated() || inherit.is_empty() {
            self
        } else {
            self.with_virtual_lab(|settings| settings.inherit = inherit)
        }
    }

    /// Whether the plan names its level, and does not leave it to the default.
    pub fn names_its_level(&self) -> bool {
        self.settings.contains_key(LEVEL)
    }

    /// Records what the database is asked for, and the level that its history must keep.
    pub fn set_isolation(&mut self, isolation: Option<String>, level: Level) {
        let settings = &mut self.plan.settings;
        settings.remove(ISOLATION);
        settings.extend(isolation.clone().map(|name| (ISOLATION.to_owned(), name)));
        settings.insert(LEVEL.to_owned(), level.to_string());
        self.isolation = isolation;
        self.property = Property::Isolation(Some(level));
    }

    /// The `[settings]` of the plan's file: those of the target, and those of the property.
    pub fn listed_settings(&self) -> Settings {
        let mut settings = self.settings.clone();
        settings.retain(|name, _| !TABLES.contains(&name.as_str()));
        settings
    }

    /// The settings that are the target's own.
    pub fn target_settings(&self) -> Settings {
        let mut settings = self.settings.clone();
        settings.retain(|name, _| !is_hidden(name, true));
        settings
    }
}

impl Plan {
    /// Fills the gaps of `draft`: from the profiles of the target, its mode and the bug (that of
    /// the bug only if the user chose no nemesis), and else with the usual values. Draws the
    /// schedule from the seed, unless injections are listed.
    ///
    /// # Errors
    /// If a word is unknown to the target, a size is impossible, or an injection is.
    pub fn resolve(draft: Draft, target: &TargetInfo) -> Result<Plan, PlanError> {
        Scenario::from_draft(draft)
            .resolve(target)
            .map(RunSpec::into_plan)
    }
}

impl Draft {
    /// This draft, with whatever `over` says in place of what this one says. A nemesis in `over`
    /// also takes the place of injections that were listed one by one.
    #[must_use]
    pub fn overlay(self, over: Draft) -> Draft {
        Scenario::from_draft(self)
            .overlay(Scenario::from_draft(over))
            .into()
    }

    /// The table `[virtual]` as it was written.
    pub(super) fn virtual_lab(&self) -> Virtual {
        table(&self.settings, VIRTUAL).unwrap_or_default()
    }

    /// Changes the draft's [`ScenarioKeys`].
    ///
    /// # Errors
    /// If the draft's settings hold a table that cannot be read.
    pub fn change_keys<T>(
        &mut self,
        change: impl FnOnce(&mut ScenarioKeys) -> T,
    ) -> Result<T, PlanError> {
        let mut keys = read(&self.settings, KEYS)?;
        let result = change(&mut keys);
        put_keys(&keys, &mut self.settings);
        Ok(result)
    }

    /// The operations that the client program has announced, if it was asked.
    #[doc(hidden)]
    pub fn offered(&self) -> Option<std::collections::BTreeSet<String>> {
        let keys: ScenarioKeys = read(&self.settings, KEYS).ok()?;
        keys.offered
    }

    /// Sets the nemesis as `--nemesis` does. The words may name faults that `scenario` declares.
    ///
    /// # Errors
    /// If a word names no fault.
    pub fn choose_faults(&mut self, words: &str, scenario: &Draft) -> Result<(), UnknownFaultKind> {
        let mut chosen = Vec::new();
        let declared = Scenario::from_draft(scenario.clone()).declared_faults();
        let kinds = declared.to_kinds(words, &mut chosen);
        self.nemesis = Some(NemesisDraft::from_words(&kinds)?);
        put_chosen(&chosen, &mut self.settings);
        Ok(())
    }

    /// Drops the level if it belongs to an isolation or a target that `over` replaces. Otherwise
    /// `run plan.toml --isolation read-committed` would still be judged as serializable.
    pub(super) fn forget_outdated_level(&mut self, over: &Draft) {
        let has_other_isolation =
            self.differs_from(over, |draft| draft.settings.get(ISOLATION).cloned());
        let has_other_mode = self.differs_from(over, |draft| match (&draft.target, &draft.mode) {
            (Some(name), Some(mode)) => Some(format!("{name}:{mode}")),
            (name, _) => name.clone(),
        });
        if has_other_isolation || (has_other_mode && self.settings.contains_key(ISOLATION)) {
            self.settings.remove(LEVEL);
        }
    }

    /// Whether the draft names an isolation or a level, which only transactions have.
    pub(super) fn asks_for_isolation(&self) -> bool {
        self.settings.keys().any(|name| is_setting(name))
    }

    /// Whether the draft says what the system promises, or at which level.
    pub(crate) fn names_a_promise(&self) -> bool {
        self.asks_for_isolation() || self.settings.contains_key(PROMISE)
    }
}

/// Whether a setting belongs to the plan, so that no target lists it among its own.
pub(super) fn is_hidden(name: &str, has_system: bool) -> bool {
    let is_system = has_system && name == SYSTEM;
    is_system || is_setting(name) || [PROMISE, VIRTUAL, KEYS, CHOSEN].contains(&name)
}

fn property(plan: &Plan) -> Result<Property, PlanError> {
    let kind = plan.workload.name;
    let named = plan.settings.keys().find(|name| is_setting(name));
    if let Some(name) = named
        && !kind.is_transactional()
    {
        return Err(PlanError::Isolation(format!(
            "workload `{kind}` has no transactions: remove `{name}`, or use --workload txn"
        )));
    }
    let level = plan.settings.get(LEVEL).map(|name| name.parse::<Level>());
    let level = level.transpose().map_err(PlanError::Isolation)?;
    let promise = promise(plan).map_err(PlanError::Isolation)?;
    Ok(match (level, promise.and_then(Promise::if_weaker)) {
        (Some(level), _) => Property::Isolation(Some(level)),
        (None, Some(promise)) => Property::Promise(promise),
        (None, None) => strongest(plan),
    })
}

/// The promise that a plan names, or else that of its workload.
fn promise(plan: &Plan) -> Result<Option<Promise>, String> {
    let kind = plan.workload.name;
    let named = plan.settings.get(PROMISE).map(|name| name.parse());
    let named: Option<Promise> = named.transpose()?;
    let usual = kind.row().promise;
    if let Some(example @ (Promise::Lease(_) | Promise::Semaphore(_))) = usual
        && named.is_none_or(|promise| discriminant(&promise) != discriminant(&example))
    {
        return Err(format!(
            "workload `{kind}` needs to know what the system promises, as in --promise \"{example}\""
        ));
    }
    let promise = named
        .or(usual)
        .map(|promise| promise.or_quiet_for(QUIET_TIME));
    let Some(promise) = promise else {
        return Ok(None);
    };

    // The promise was chosen and the default workload was not, so the workload has to change.
    let fits = |workload: &WorkloadKind| promise.fitting(workload.model()).is_ok();
    let fitting = Vec::from_iter(WorkloadKind::all().filter(fits));
    match (promise.fitting(plan.model()), &fitting[..]) {
        (Err(_), [first, others @ ..]) if kind == WorkloadKind::default() => {
            let mut advice = format!("pass --workload {first}");
            if !others.is_empty() {
                let names = Vec::from_iter(others.iter().map(ToString::to_string));
                advice += &format!(", or one of {}", names.join(", "));
            }
            Err(format!(
                "the promise `{promise}` does not fit the workload `{kind}`: {advice}"
            ))
        }
        (fitted, _) => fitted.map(Some),
    }
}

/// The property of a plan that names none.
fn strongest(plan: &Plan) -> Property {
    if plan.workload.name.is_transactional() {
        Property::Isolation(Some(Level::StrictSerializable))
    } else {
        Property::Linearizable
    }
}

fn description(
    system: Option<&OwnSystem>,
    settings: &Settings,
) -> Result<Option<Description>, PlanError> {
    let whole = |system: &OwnSystem| {
        Ok(table::<Description>(settings, SYSTEM)?.with_system(system.clone()))
    };
    system.map(whole).transpose()
}

/// Returns the part of `description` that [`OwnSystem`] can hold, and hides the rest.
fn put_description(mut description: Description, settings: &mut Settings) -> OwnSystem {
    let system = description.take_system();
    if description != Description::default() {
        put_table(SYSTEM, &description, settings);
    }
    system
}

fn put_chosen(chosen: &[String], settings: &mut Settings) {
    if !chosen.is_empty() {
        settings.insert(CHOSEN.to_owned(), chosen.join(","));
    }
}

fn put_keys(keys: &ScenarioKeys, settings: &mut Settings) {
    if *keys == ScenarioKeys::default() {
        settings.remove(KEYS);
    } else {
        settings.insert(KEYS.to_owned(), to_toml(keys));
    }
}

/// Removes a hidden setting and returns what it holds, if it is there and can be read.
fn take<T>(
    settings: &mut Settings,
    name: &str,
    read: fn(&Settings, &str) -> Result<T, PlanError>,
) -> Option<T> {
    let value = read(settings, name).ok()?;
    settings.remove(name).map(|_| value)
}

/// The table `[name]`, which is the text of the setting of that name.
fn table<T: DeserializeOwned + Default>(settings: &Settings, name: &str) -> Result<T, PlanError> {
    let mut tables: BTreeMap<String, T> = read(settings, name)?;
    let table = tables.remove(name);
    if !tables.is_empty() {
        return Err(reserved(name));
    }
    Ok(table.unwrap_or_default())
}

fn put_table(name: &str, table: &impl Serialize, settings: &mut Settings) {
    settings.insert(name.to_owned(), to_toml(&BTreeMap::from([(name, table)])));
}

fn read<T: DeserializeOwned + Default>(settings: &Settings, name: &str) -> Result<T, PlanError> {
    match settings.get(name) {
        // The parser's error would quote the text, which may hold a secret.
        Some(text) => toml::from_str(text).map_err(|_| reserved(name)),
        None => Ok(T::default()),
    }
}

fn reserved(name: &str) -> PlanError {
    PlanError::Own(format!(
        "remove `{name}` from [settings]: that name is reserved, and its value is not a valid \
         [{name}] table"
    ))
}

fn to_toml(value: &impl Serialize) -> String {
    toml::to_string(value).expect("a plan is tables, words and 64-bit numbers")
}
