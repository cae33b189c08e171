//! Which scenario a call is about, and what was typed over it.
//!
//! A run that was meant for a system of one's own and tests another is green for ever. So a
//! scenario that is here is not passed over, one that says nothing is refused, and where nothing
//! names a system it is said which one was tested.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use testimony_engine::{ClientPlace, Draft, LabKind, NodeSource, Plan};

use crate::files::run_folder::RunFolder;
use crate::files::run_folder::model::{self, SCENARIO as USUAL};
use crate::shell::console;
use crate::shell::failure::Failure;

/// Said first and last where nothing names a system.
pub(crate) const BUNDLED: &str = "no target was given, so this run tests the Raft that comes with \
    Testimony; `testimony init` writes a scenario \
                                  for yours";

/// The scenario that was typed, or the usual one if it is here.
pub(crate) fn or_usual(typed: Option<&Path>) -> Option<PathBuf> {
    typed
        .map(Path::to_owned)
        .or_else(|| is_here().then(|| USUAL.into()))
}

fn is_here() -> bool {
    Path::new(USUAL).is_file()
}

/// Whether the user said what to test. A planted bug belongs to one target, so it names that
/// target.
pub(crate) fn names_a_system(draft: &Draft) -> bool {
    draft.target.is_some() || draft.bug.is_some() || draft.system.is_some() || runs_a_program(draft)
}

/// Whether the draft's lab runs the program after `--`, and so needs no target.
pub(crate) fn runs_a_program(draft: &Draft) -> bool {
    let lab = draft.lab.as_deref().map(LabKind::of);
    lab.is_some_and(|lab| lab.row().nodes == NodeSource::Stdio)
}

/// What was typed, over what a scenario says, if there is one.
pub(crate) fn over(path: Option<&Path>, typed: Draft) -> Result<Draft, Failure> {
    let (mut draft, written_for) = as_written(path, typed)?;
    let (Some(old), Some(lab)) = (written_for, draft.lab.clone()) else {
        return Ok(draft);
    };
    let (old, new) = (LabKind::of(&old), LabKind::of(&lab));
    if old.is_simulated() && !new.is_simulated() {
        return Ok(outside(draft, &lab));
    }
    if old.row().has_addresses && new.row().has_interleavings {
        // A place for the clients is how a system of the user's own asks for addresses.
        let usual = draft.system.as_ref().map(|_| ClientPlace::default());
        draft.clients_at = draft.clients_at.or(usual);
        draft = only_possible(draft, &lab, &format!("only the {old} lab can do that"));
    }
    Ok(draft)
}

/// The same as it was written, and the lab that the scenario names.
pub(crate) fn as_written(
    path: Option<&Path>,
    typed: Draft,
) -> Result<(Draft, Option<String>), Failure> {
    let Some(path) = path else {
        return Ok((typed, None));
    };
    let name = path.display().to_string();
    let text = fs::read_to_string(path).with_context(|| format!("{name} cannot be read"));
    let is_plan = text.as_ref().is_ok_and(|it| Plan::from_toml(it).is_ok());
    let scenario = text.and_then(|text| Draft::from_toml(&text).context(name.clone()));
    let mut scenario = scenario.map_err(|error| Failure::usage(mistaken(path).unwrap_or(error)))?;
    if scenario == Draft::default() {
        return Err(Failure::usage(anyhow!(
            "{name} has no settings; remove it, and `testimony init {name}` \
             writes one to start from"
        )));
    }
    // The environment overrides the defaults of a scenario. A plan has none: it repeats a run.
    if !is_plan {
        let taken = scenario.take_variables(&|name| std::env::var(name).ok());
        taken.map_err(Failure::usage)?;
    }
    let lab = scenario.lab.clone();
    Ok((scenario.overlay(typed), lab))
}

/// Refuses to judge a run by a model program that only its folder names. The folder may be a
/// stranger's, and a command that only reads it must run nothing from it.
pub(crate) fn check_model_program(folder: &RunFolder) -> Result<(), Failure> {
    let Some(command) = folder
        .plan()
        .ok()
        .and_then(|it| it.model_program().map(str::to_owned))
    else {
        return Ok(());
    };
    if model::is_trusted(&command) {
        return Ok(());
    }
    let [run, command] =
        [folder.path().display().to_string(), command].map(|it| testimony_engine::quoted(&it));
    let hint = format!("if you trust it: testimony check {run} --model-program {command}");
    Err(Failure::usage_with_hint(
        anyhow!("{run} is judged by a model program that {USUAL} does not name"),
        Some(&hint),
    ))
}

/// Whether the file is a whole plan, which leaves nothing open.
pub(crate) fn is_plan(path: &Path) -> bool {
    fs::read_to_string(path).is_ok_and(|text| Plan::from_toml(&text).is_ok())
}

/// What to type for something that is no scenario, if another command takes it.
fn mistaken(path: &Path) -> Option<anyhow::Error> {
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

/// A plan that was found in simulation, for another lab: without what only a simulation can do.
/// It says so, and that the timing is not fixed there.
fn outside(mut draft: Draft, lab: &str) -> Draft {
    console::tell(
        "this plan was made for the simulated lab; real messages, disks and clocks have other \
         timings, so the result may differ",
    );
    if draft.site_delays.take().is_some() {
        console::tell("left out: the latency between sites: only a simulation has it");
    }
    only_possible(draft, lab, "only a simulation can do that")
}

/// The draft without the listed injections that the lab cannot do. It says which, and why.
fn only_possible(mut draft: Draft, lab: &str, why: &str) -> Draft {
    if let Some(injections) = &mut draft.injections {
        let (kept, left): (Vec<_>, Vec<_>) = std::mem::take(injections)
            .into_iter()
            .partition(|injection| injection.kind.is_possible_in(lab));
        *injections = kept;
        for injection in left {
            console::tell(&format!(
                "left out: injection {}, {}: {why}",
                injection.id, injection.kind
            ));
        }
    }
    draft
}
