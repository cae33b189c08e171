//! Finds a command's scenario, and overlays it with the options of the command line.
//!
//! A test that is meant for the user's system but runs another would always pass. So a scenario in
//! the current folder is never ignored, and an empty one is refused, as is a command that names no
//! system.

pub(super) mod written;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use testimony_engine::{ClientPlace, LabKind, NodeSource, Plan, Scenario};

use crate::files::run_folder::RunFolder;
use crate::files::run_folder::model::{self, SCENARIO as USUAL};
use crate::shell::console;
use crate::shell::failure::Failure;
use written::WrittenKeys;

/// The scenario on the command line, or else `scenario.toml` if the working directory has one.
pub(crate) fn or_usual(typed: Option<&Path>) -> Option<PathBuf> {
    typed
        .map(Path::to_owned)
        .or_else(|| is_here().then(|| USUAL.into()))
}

fn is_here() -> bool {
    Path::new(USUAL).is_file()
}

/// Refuses a command that does not say what to test, as after a wrong working directory. A planted
/// bug belongs to one target, and the simulator runs only the bundled protocols.
pub(crate) fn require_system(draft: &Scenario) -> Result<(), Failure> {
    let is_simulated = draft
        .lab
        .as_deref()
        .map(LabKind::of)
        .is_some_and(LabKind::is_simulated);
    let is_bundled = draft.bug.is_some() || is_simulated;
    let is_own = draft.system.is_some() || draft.program.is_some() || runs_a_program(draft);
    if draft.target.is_some() || is_bundled || is_own {
        return Ok(());
    }
    let hint = "name your scenario, or write one with `testimony init`; --target raft tests the \
                Raft that comes with Testimony";
    Err(Failure::usage_with_hint(
        anyhow!("neither an option nor a scenario names a system to test"),
        Some(hint),
    ))
}

/// Whether the scenario's lab runs the program after `--`, and so needs no target.
pub(crate) fn runs_a_program(scenario: &Scenario) -> bool {
    let lab = scenario.lab.as_deref().map(LabKind::of);
    lab.is_some_and(|lab| lab.row().nodes == NodeSource::Stdio)
}

/// Overlays the scenario, if any, with the command line's options. If these choose another lab,
/// what that lab cannot do is left out.
pub(crate) fn over(path: Option<&Path>, typed: Scenario) -> Result<Scenario, Failure> {
    let (mut draft, written_for) = as_written(path, typed)?;
    let (Some(old), Some(lab)) = (written_for, draft.lab.clone()) else {
        return Ok(draft);
    };
    let old = LabKind::of(&old);
    let new = LabKind::of(&lab);
    if old.is_simulated() && !new.is_simulated() {
        return Ok(for_real_lab(draft, &lab));
    }
    if old.row().has_addresses && new.row().has_interleavings {
        // Set `clients_at`, since a user's own system gets separate IP addresses in the virtual lab
        // only with it.
        let usual = draft.system.as_ref().map(|_| ClientPlace::default());
        draft.clients_at = draft.clients_at.or(usual);
        draft = only_possible(draft, &lab, &format!("only the {old} lab can do that"));
    }
    Ok(draft)
}

/// Overlays the scenario with the command line's options, without adapting it to another lab. Also
/// returns the lab that the scenario names.
pub(crate) fn as_written(
    path: Option<&Path>,
    command_line: Scenario,
) -> Result<(Scenario, Option<String>), Failure> {
    let Some(path) = path else {
        return Ok((command_line, None));
    };
    let (mut scenario, text) = read_scenario(path)?;

    // Environment variables override a scenario's defaults, but not a complete plan, which has to
    // repeat its run.
    let is_complete_plan = Plan::from_toml(&text).is_ok();
    if !is_complete_plan {
        scenario.take_variables(&|name| std::env::var(name).ok());
        let written = WrittenKeys::parse(&text);
        scenario.keys.origin = Some(written.origin(path));
    }

    let lab = scenario.lab.clone();
    Ok((scenario.overlay(command_line), lab))
}

/// Reads a scenario file, and returns its settings and its text. Fails if it has no settings.
fn read_scenario(path: &Path) -> Result<(Scenario, String), Failure> {
    let name = path.display().to_string();
    let usage_error = |error| Failure::usage(wrong_command_error(path).unwrap_or(error));
    let text = fs::read_to_string(path)
        .with_context(|| format!("{name} cannot be read"))
        .map_err(usage_error)?;
    let scenario = Scenario::from_toml(&text)
        .context(name.clone())
        .map_err(usage_error)?;
    if scenario == Scenario::default() {
        return Err(Failure::usage(anyhow!(
            "{name} has no settings; remove it, and `testimony init {name}` \
             writes one to start from"
        )));
    }
    Ok((scenario, text))
}

/// Refuses to judge a run by a model program that only its folder names. The folder may be a
/// stranger's, and a command that only reads it must run nothing from it.
pub(crate) fn check_model_program(folder: &RunFolder) -> Result<(), Failure> {
    let Some(command) = folder
        .plan()
        .ok()
        .and_then(|plan| plan.model_program().map(str::to_owned))
    else {
        return Ok(());
    };
    if model::is_trusted(&command) {
        return Ok(());
    }
    let [run, command] =
        [folder.path().display().to_string(), command].map(|word| testimony_engine::quoted(&word));
    let hint = format!("if you trust it: testimony check {run} --model-program {command}");
    Err(Failure::usage_with_hint(
        anyhow!("{run} is judged by a model program that {USUAL} does not name"),
        Some(&hint),
    ))
}

/// Whether the file is a complete plan, and not a scenario with values left to choose.
pub(crate) fn is_plan(path: &Path) -> bool {
    fs::read_to_string(path).is_ok_and(|text| Plan::from_toml(&text).is_ok())
}

/// An error that names the right command, if `path` is a run's folder or a history and not a
/// scenario.
fn wrong_command_error(path: &Path) -> Option<anyhow::Error> {
    const HISTORIES: [&str; 8] = ["jsonl", "json", "edn", "csv", "txt", "log", "zst", "gz"];
    let name = testimony_engine::quoted(&path.display().to_string());
    if path.join("plan.toml").is_file() {
        return Some(anyhow!(
            "{name} is a run's folder: `testimony replay {name}` runs it again"
        ));
    }
    let is_history = path.is_file() && HISTORIES.contains(&path.extension()?.to_str()?);
    is_history.then(|| {
        anyhow!(
            "{name} is not a scenario: `testimony check {name}` checks a \
        history"
        )
    })
}

/// Adapts a simulated plan to a real lab: removes what only a simulation can do, and warns that the
/// timing will differ.
fn for_real_lab(mut scenario: Scenario, lab: &str) -> Scenario {
    console::warn(
        "this plan was made for the simulated lab; real messages, disks and clocks have other \
         timings, so the result may differ",
    );
    if scenario.site_delays.take().is_some() {
        console::warn("left out: the latency between sites: only a simulation has it");
    }
    only_possible(scenario, lab, "only a simulation can do that")
}

/// The scenario without the listed injections that the lab cannot do. It says which, and why.
fn only_possible(mut scenario: Scenario, lab: &str, why: &str) -> Scenario {
    if let Some(injections) = &mut scenario.injections {
        let (kept, left): (Vec<_>, Vec<_>) = std::mem::take(injections)
            .into_iter()
            .partition(|injection| injection.kind.is_possible_in(lab));
        *injections = kept;
        for injection in left {
            console::warn(&format!(
                "left out: injection {}, {}: {why}",
                injection.id, injection.kind
            ));
        }
    }
    scenario
}
