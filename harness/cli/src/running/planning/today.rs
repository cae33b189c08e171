//! Finds the scenario of a stored plan as it is today, since a fix may be one of its lines.

mod changes;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};

use testimony_engine::{Plan, Scenario};

use super::targets::target_name;
use crate::files::disk;
use crate::files::run_folder::model::SCENARIO;
use crate::running::scenario_file::written::WrittenKeys;
use crate::running::scenario_file::{as_written, is_plan};
use crate::shell::failure::Failure;
use changes::{ScenarioChanges, UpdatedPlan};

/// A stored plan that starts and calls the system as its scenario now says.
pub(crate) struct TodaysPlan {
    pub(crate) plan: Plan,
    /// Sentences that name the keys which differ.
    pub(crate) remarks: Vec<String>,
    /// Why the plan could not be compared with a scenario.
    pub(crate) warning: Option<String>,
}

impl TodaysPlan {
    /// `in_use` is the scenario of the command, if that has one.
    ///
    /// # Errors
    /// If the plan's own scenario cannot be read, or no longer fits the plan.
    pub(crate) fn load(stored: &Plan, in_use: Option<&Path>) -> Result<Self, Failure> {
        let origin = stored.keys.origin.as_ref();
        let own = origin.map(|origin| Path::new(&origin.scenario));
        if let Some(path) = own
            && is_scenario_of(stored, path)?
        {
            return TodaysPlan::from_scenario(stored, path);
        }

        // Of several scenarios, the wrong one may be a variant that never had the bug.
        let why = match (&scenarios_of(stored, in_use)[..], own) {
            ([only], _) => match TodaysPlan::from_scenario(stored, only) {
                Ok(today) => return Ok(today),
                Err(Failure::Usage { error, .. } | Failure::Broken(error)) => format!("{error:#}"),
            },
            ([], None) if stored.system.is_none() => return Ok(TodaysPlan::as_stored(stored)),
            ([], None) => "no scenario here describes it".to_owned(),
            (_, None) => "several scenarios here describe it".to_owned(),
            (_, Some(path)) => format!("{} is gone, or describes another", path.display()),
        };
        let mut today = TodaysPlan::as_stored(stored);
        today.warning = Some(format!(
            "the plan keeps its recorded system, since {why}; set `origin.scenario` in \
             the plan to its scenario"
        ));
        Ok(today)
    }

    fn as_stored(stored: &Plan) -> Self {
        TodaysPlan {
            plan: stored.clone(),
            remarks: Vec::new(),
            warning: None,
        }
    }

    /// Updates the plan of an earlier run with the edits made to its `scenario` file since.
    fn from_scenario(stored: &Plan, scenario: &Path) -> Result<Self, Failure> {
        let current_keys = WrittenKeys::parse(&fs::read_to_string(scenario)?);
        match ScenarioChanges::since(stored, &current_keys).apply() {
            Ok(updated) => Ok(TodaysPlan {
                remarks: describe_differences(&updated, scenario),
                plan: updated.plan,
                warning: None,
            }),
            Err(Failure::Usage { error, .. } | Failure::Broken(error)) => {
                let context = format!("{} does not fit the plan", scenario.display());
                Err(Failure::usage(error.context(context)))
            }
        }
    }
}

/// Tells the user which differing keys of `scenario` were applied, and which were not.
fn describe_differences(updated: &UpdatedPlan, scenario: &Path) -> Vec<String> {
    let name = scenario.display();
    let mut remarks = Vec::new();
    if !updated.taken.is_empty() {
        let keys = updated.taken.join(", ");
        remarks.push(format!(
            "{name} differs in {keys}, so these runs follow that file"
        ));
    }
    if !updated.kept.is_empty() {
        let keys = updated.kept.join(", ");
        remarks.push(format!(
            "{name} differs in {keys}, which the plan keeps as recorded"
        ));
    }
    remarks
}

/// The scenarios of the plan's system that lie beside the one in use, or else in this folder.
fn scenarios_of(plan: &Plan, in_use: Option<&Path>) -> Vec<PathBuf> {
    let beside = Path::new(".").join(in_use.unwrap_or(Path::new(SCENARIO)));
    let mut found = Vec::new();
    for path in disk::entries(beside.parent().unwrap_or(&beside)) {
        let is_toml = path
            .extension()
            .is_some_and(|extension| extension == "toml");
        if is_toml && is_scenario_of(plan, &path).unwrap_or(false) {
            found.push(path.strip_prefix(".").unwrap_or(&path).to_owned());
        }
    }
    found
}

fn is_scenario_of(plan: &Plan, path: &Path) -> Result<bool, Failure> {
    if !path.is_file() || is_plan(path) {
        return Ok(false);
    }
    let (draft, _) = as_written(Some(path), Scenario::default())?;
    // A scenario may leave its target to the command line.
    let is_open = draft.target.is_none() && draft.system.is_none() && plan.system.is_none();
    Ok(draft.keys.name == plan.keys.name && (is_open || target_name(&draft) == plan.target))
}
