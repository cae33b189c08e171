//! Turns a scenario and the command line into a plan.

#[cfg(feature = "cli")]
pub(crate) mod offered;
#[cfg(feature = "cli")]
pub(crate) mod targets;
#[cfg(feature = "cli")]
pub(crate) mod today;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use testimony_engine::plan::ServerProgram;
use testimony_engine::{NemesisDraft, Plan, Scenario, TargetInfo};

use crate::shell::console;
use crate::shell::failure::{Failure, placed};

/// The values of `--set` and `--program`, which override a plan.
#[derive(Debug, Default)]
pub(crate) struct Overrides {
    pub(crate) variables: Vec<String>,
    pub(crate) server: Option<PathBuf>,
}

/// Resolves a draft into a plan. A mistake in the scenario is reported with its line. If the
/// planted bug belongs to another target, the hint names that target.
pub(crate) fn resolved(
    draft: Scenario,
    info: &TargetInfo,
    scenario: Option<&Path>,
) -> Result<Plan, Failure> {
    let bug = draft.bug.clone();
    let plan = Plan::resolve(draft, info);
    #[cfg(feature = "cli")]
    let plan =
        plan.and_then(|mut plan| testimony_systems::settle_isolation(&mut plan).map(|()| plan));
    plan.map_err(|error| {
        let hint = None::<String>;
        #[cfg(feature = "cli")]
        let hint = hint.or(targets::hint(&error, info, bug));
        let scenario = scenario.and_then(|path| Some((path, fs::read_to_string(path).ok()?)));
        let error = match scenario {
            Some((path, text)) => placed(error, &path.display().to_string(), &text),
            None => error.into(),
        };
        Failure::usage_with_hint(error, hint.as_deref())
    })
}

/// Refuses a command that could never have a fault, unless its `scenario` asks for none. `plan` is
/// any of its plans.
pub(crate) fn require_faults(
    scenario: &Scenario,
    plan: &Plan,
    info: &TargetInfo,
) -> Result<(), Failure> {
    let is_waived = scenario.injections.is_some()
        || scenario.nemesis.as_ref().is_some_and(NemesisDraft::is_none);
    if is_waived || !info.faults.is_empty() || plan.fault_kinds().next().is_some() {
        return Ok(());
    }
    let hint = "declare one in [system.faults], or set `nemesis` to none to test without faults";
    Err(Failure::usage_with_hint(
        anyhow!(
            "the {} lab has no fault for {}",
            plan.lab,
            plan.system_name()
        ),
        Some(hint),
    ))
}

/// Applies the command-line options `--set` and `--program` to a plan.
pub(crate) fn overridden(mut plan: Plan, overrides: &Overrides) -> Result<Plan, Failure> {
    let mut overridden_names = Vec::new();
    for assignment in &overrides.variables {
        overridden_names.push(apply_assignment(&mut plan, assignment)?);
    }
    warn_of_ignored_environment(&plan, &overridden_names);

    if let Some(path) = &overrides.server {
        let path = std::path::absolute(path)
            .context("--program")
            .map_err(Failure::usage)?;
        plan.keys.server.program = Some(path.display().to_string());
    }
    #[cfg(feature = "cli")]
    targets::refuse_unused_server(&plan)?;
    Ok(plan)
}

/// Applies one `NAME=VALUE` of `--set` to the plan, and returns the name.
fn apply_assignment<'a>(plan: &mut Plan, assignment: &'a str) -> Result<&'a str, Failure> {
    // The error does not quote the argument, which may be a secret.
    let (name, value) = assignment
        .split_once('=')
        .context("--set takes NAME=VALUE")
        .map_err(Failure::usage)?;

    let hint = "--set changes only variables and secrets; a setting goes into [settings]";
    plan.set_variable(name, value)
        .context("--set")
        .map_err(|error| Failure::usage_with_hint(error, Some(hint)))?;
    Ok(name)
}

/// Warns of each variable that has another value in the environment, unless `--set` gave it.
fn warn_of_ignored_environment(plan: &Plan, overridden_names: &[&str]) {
    for (name, value) in plan.variables() {
        let differs =
            std::env::var(&name).is_ok_and(|exported| !exported.is_empty() && exported != value);
        if differs && !overridden_names.contains(&name.as_str()) {
            console::warn(&format!(
                "this run takes {name} from its plan and not from the environment; \
                 --set {name}=VALUE changes it"
            ));
        }
    }
}

/// Warns of the scenario's keys that this plan's lab or workload ignores.
pub(crate) fn warn_of_unused_keys(plan: &Plan, scenario: &Scenario) {
    let unused = [
        plan.keys_of_other_labs(scenario),
        plan.keys_of_other_workloads(),
    ];
    for sentence in unused.concat() {
        console::warn(&sentence);
    }
}

/// A server's path and version.
pub(crate) fn server_line(program: &ServerProgram) -> String {
    let version = program.version.as_deref().unwrap_or("unknown");
    format!("{} (version {version})", program.path)
}
