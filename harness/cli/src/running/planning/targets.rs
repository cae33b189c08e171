//! Looks up the targets that come with Testimony, and the programs of their servers.

use std::path::Path;

use testimony_engine::{FaultKind, LabKind, Plan, PlanError, Scenario, TargetInfo};
use testimony_lab::maelstrom;
use testimony_systems::{scenario, targets};

use super::{resolved, server_line};
use crate::files::run_folder::RunFolder;
use crate::running::scenario_file;
use crate::shell::console;
use crate::shell::failure::Failure;

/// Looks up the scenario's target, with its labs, models and faults.
pub(crate) fn info(scenario: &Scenario) -> Result<TargetInfo, Failure> {
    let name = target_name(scenario);
    match &scenario.system {
        Some(system) if name == scenario::NAME => Ok(scenario::info_of(system, scenario)),
        _ => {
            let mut all = targets().into_iter().chain([maelstrom::info()]);
            let info = all.find(|info| info.name == name);
            info.ok_or_else(|| Failure::usage(testimony_systems::unknown(&name)))
        }
    }
}

pub(crate) fn target_name(scenario: &Scenario) -> String {
    let usual = match &scenario.system {
        Some(_) => scenario::NAME,
        None if scenario_file::runs_a_program(scenario) => &maelstrom::info().name,
        None => testimony_systems::bundled::raft::NAME,
    };
    let target = scenario.target.as_deref().unwrap_or(usual);
    target
        .split_once(':')
        .map_or(target, |(name, _)| name)
        .to_owned()
}

/// Records the program that a third-party target will run, and says if an earlier run had another.
pub(crate) fn find_server(plan: &mut Plan) -> Result<(), Failure> {
    let server = &plan.keys.server;
    // A plan of the virtual lab stores the `PATH` of its first run, so reuse the server that was
    // found then.
    let keeps_path = plan.virtual_lab.environment.contains_key("PATH");
    let recorded = server.ran.as_ref().map(|ran| Path::new(&ran.path));
    let recorded = recorded.filter(|path| keeps_path && path.is_file());
    let chosen = server.program.as_deref().map(Path::new).or(recorded);
    let found = testimony_systems::server_program(&plan.target, chosen);
    let Some(found) = found.map_err(Failure::usage)? else {
        return Ok(());
    };
    if let Some(earlier) = plan.keys.server.ran.as_ref().filter(|ran| **ran != found) {
        let earlier = server_line(earlier);
        let found = server_line(&found);
        console::warn(&format!("this plan ran {earlier}, and now runs {found}"));
    }
    plan.keys.server.ran = Some(found);
    Ok(())
}

/// Names the labs that have a refused fault, or the target that has a refused bug or lab.
pub(super) fn hint(error: &PlanError, info: &TargetInfo, bug: Option<String>) -> Option<String> {
    if let PlanError::Unsupported { kind, lab, .. } = error
        && !kind.is_possible_in(lab)
    {
        return labs_with_fault(*kind, info);
    }
    let missing = bug.filter(|bug| info.bug(bug).is_none());
    let has_bug = |info: &TargetInfo| missing.as_ref().is_some_and(|bug| info.bug(bug).is_some());
    let other = targets().into_iter().find(has_bug);
    let hint = other.map(|info| format!("{} has that bug: --target {0}", info.name));
    let lacks_lab = matches!(error, PlanError::Unknown { what: "lab", .. });
    hint.or((lacks_lab && info.name == scenario::NAME).then(|| {
        "to test the Raft that comes with Testimony instead, give --target raft".to_owned()
    }))
}

/// Names the labs of the target that can inject a kind of fault, if there are any.
fn labs_with_fault(kind: FaultKind, info: &TargetInfo) -> Option<String> {
    let labs = info.labs.iter().filter(|lab| kind.is_possible_in(lab));
    let options = Vec::from_iter(labs.map(|lab| format!("--lab {lab}")));
    (!options.is_empty()).then(|| format!("`{kind}` needs {}", options.join(" or ")))
}

/// Checks `--program` for a simulated run, which starts no server and would otherwise ignore it.
pub(super) fn refuse_unused_server(plan: &Plan) -> Result<(), Failure> {
    if let Some(path) = plan.keys.server.program.as_ref()
        && plan.lab_kind().is_simulated()
    {
        testimony_systems::server_program(&plan.target, Some(path.as_ref()))
            .map_err(Failure::usage)?;
    }
    Ok(())
}

/// The plan of an earlier run in real time, moved to the virtual lab.
pub(crate) fn for_the_virtual_lab(earlier: &RunFolder) -> Result<Plan, Failure> {
    let path = earlier.file("plan.toml");
    let lab = Some(LabKind::Virtual.to_string());
    let draft = scenario_file::over(
        Some(&path),
        Scenario {
            lab,
            ..Scenario::default()
        },
    )?;
    let info = info(&draft)?;
    resolved(draft, &info, Some(&path))
}
