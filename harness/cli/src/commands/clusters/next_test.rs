//! The way from a new scenario to a hunt: a dry run, the check of a client program, a run without
//! faults, a run under faults, a hunt, and longer hunts.

use std::path::Path;
use std::time::Duration;

use testimony_engine::Plan;

use crate::answer::NextStep;
use crate::commands::args::{HuntArguments, RunArguments, SharedArguments};
use crate::running::scenario_file;
use crate::search::hunt::USUAL_DURATION;

pub(super) fn after_dry_run(arguments: &RunArguments, plan: &Plan) -> Option<NextStep> {
    let has_client = plan
        .system
        .as_ref()
        .is_some_and(|system| system.client.is_some());
    if has_client && arguments.has_only_scenario() {
        return Some(NextStep::on(
            "client --check",
            &arguments.chosen_scenario()?,
        ));
    }
    on_same_system("run", arguments, plan).map(without_faults)
}

/// Makes a run the first trial of a scenario, which any correct system passes.
pub(super) fn without_faults(mut run: NextStep) -> NextStep {
    run.option("nemesis", "none");
    run.option("time", "5s");
    run
}

pub(super) fn after_pass(arguments: &RunArguments, plan: &Plan) -> Option<NextStep> {
    let nemesis = arguments.nemesis.as_ref().map(|words| words.join(","));
    if nemesis.as_deref() == Some("none") {
        return on_same_system("run", arguments, plan);
    }

    let mut hunt = on_same_system("hunt", arguments, plan)?;
    if let Some(faults) = nemesis {
        hunt.option("nemesis", &faults);
    }
    Some(hunt)
}

/// The command to suggest after a pass: the same hunt for twice the time, and for the usual time
/// at least. A shard gets none, since its pass says nothing about the other shards.
pub(super) fn longer_hunt(arguments: &HuntArguments, plan: &Plan) -> Option<NextStep> {
    if arguments.shard.is_some() {
        return None;
    }

    let mut hunt = on_same_system("hunt", arguments, plan)?;
    copy_hunt_options(&mut hunt, arguments);

    let previous = arguments.duration.unwrap_or(USUAL_DURATION);
    let longer = previous.saturating_mul(2).max(USUAL_DURATION);
    hunt.option("for", &as_option(longer));
    Some(hunt)
}

/// Copies the user's options that say how to hunt.
fn copy_hunt_options(hunt: &mut NextStep, arguments: &HuntArguments) {
    if let Some(faults) = &arguments.nemesis {
        hunt.option("nemesis", &faults.join(","));
    }
    add_if_set(hunt, "time", arguments.time.map(as_option));
    add_if_set(hunt, "jobs", arguments.jobs);
    for (name, is_set) in [
        ("keep-going", arguments.keep_going),
        ("no-audit", arguments.no_audit),
        ("no-regressions", arguments.no_regressions),
        ("no-shrink", arguments.no_shrink),
    ] {
        if is_set {
            hunt.switch(name);
        }
    }
}

/// A duration as one word, such as `1h20m`.
fn as_option(duration: Duration) -> String {
    humantime::format_duration(duration)
        .to_string()
        .replace(' ', "")
}

/// Builds a `command` that tests the same system as `arguments` do. `None` if they name a stored
/// plan, which stands for one run.
fn on_same_system(command: &str, arguments: &SharedArguments, plan: &Plan) -> Option<NextStep> {
    let mut step = match arguments.chosen_scenario() {
        Some(path) if scenario_file::is_plan(&path) => return None,
        Some(path) => NextStep::on(command, &path),
        None => NextStep::new(command.to_owned()),
    };
    copy_system_options(&mut step, arguments);

    // Copy the variables too. A secret is never printed, so ask the user to export it instead.
    let secret_names = plan.secret_names();
    let mut to_export = Vec::new();
    for assignment in &arguments.overrides.variables {
        match assignment.split_once('=') {
            Some((name, _)) if secret_names.contains(name) => to_export.push(name),
            _ => step.option("set", assignment),
        }
    }
    if !to_export.is_empty() {
        step = step.after(&format!("export {}", to_export.join(" and ")));
    }
    Some(step.with_program(&arguments.program))
}

/// Copies the user's options that say what is tested, and where it is recorded.
fn copy_system_options(step: &mut NextStep, arguments: &SharedArguments) {
    let property = &arguments.property_args;
    let server = arguments.overrides.server.as_deref();
    add_if_set(step, "target", arguments.target.as_ref());
    add_if_set(step, "bug", arguments.bug.as_ref());
    add_if_set(step, "lab", arguments.lab.as_ref());
    add_if_set(step, "nodes", arguments.nodes);
    add_if_set(step, "clients", arguments.clients);
    add_if_set(step, "clients-at", arguments.clients_at);
    add_if_set(step, "rate", arguments.rate);
    add_if_set(step, "workload", arguments.workload.as_ref());
    add_if_set(step, "isolation", property.isolation.as_ref());
    add_if_set(step, "level", property.level.as_ref());
    add_if_set(step, "promise", property.promise.as_ref());
    add_if_set(step, "program", server.map(Path::display));

    let out = &arguments.storage.out;
    if out != Path::new("runs") {
        step.option("out", &out.display().to_string());
    }
}

/// Adds the option `--name` to the command, if it has a value.
fn add_if_set(step: &mut NextStep, name: &str, value: Option<impl ToString>) {
    if let Some(value) = value {
        step.option(name, &value.to_string());
    }
}
