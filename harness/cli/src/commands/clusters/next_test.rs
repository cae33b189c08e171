//! The way from a new scenario to a hunt: a dry run, the check of a client program, a run without
//! faults, a run under faults, and the hunt.

use std::path::Path;

use testimony_engine::RunSpec;

use crate::answer::NextStep;
use crate::commands::args::RunArguments;
use crate::running::scenario_file;

pub(super) fn after_dry_run(arguments: &RunArguments, plan: &RunSpec) -> Option<NextStep> {
    let has_client = plan
        .description()
        .is_some_and(|system| system.client.is_some());
    if has_client && arguments.has_only_scenario() {
        return Some(NextStep::on(
            "client --check",
            &arguments.choice().scenario()?,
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

pub(super) fn after_pass(arguments: &RunArguments, plan: &RunSpec) -> Option<NextStep> {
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

/// The command with those options that say what is tested. `None` if the arguments name a stored
/// plan, which stands for one run.
fn on_same_system(command: &str, arguments: &RunArguments, plan: &RunSpec) -> Option<NextStep> {
    let mut step = match arguments.choice().scenario() {
        Some(path) if scenario_file::is_plan(&path) => return None,
        Some(path) => NextStep::on(command, &path),
        None => NextStep::new(command.to_owned()),
    };

    let property = &arguments.property_args;
    let server = arguments.overrides.server.as_deref();
    let out = &arguments.storage.out;
    let options = [
        ("target", arguments.target.clone()),
        ("bug", arguments.bug.clone()),
        ("lab", arguments.lab.clone()),
        ("nodes", arguments.nodes.map(|count| count.to_string())),
        ("clients", arguments.clients.map(|count| count.to_string())),
        (
            "clients-at",
            arguments.clients_at.map(|place| place.to_string()),
        ),
        ("rate", arguments.rate.map(|rate| rate.to_string())),
        ("workload", arguments.workload.clone()),
        ("isolation", property.isolation.clone()),
        ("level", property.level.clone()),
        ("promise", property.promise.clone()),
        ("program", server.map(|path| path.display().to_string())),
        (
            "out",
            (out != Path::new("runs")).then(|| out.display().to_string()),
        ),
    ];
    for (name, value) in options {
        if let Some(value) = value {
            step.option(name, &value);
        }
    }

    // The value of a secret is never printed.
    let secrets = plan.secret_names();
    let mut withheld = Vec::new();
    for pair in &arguments.overrides.variables {
        match pair.split_once('=') {
            Some((name, _)) if secrets.contains(name) => withheld.push(name),
            _ => step.option("set", pair),
        }
    }
    if !withheld.is_empty() {
        step = step.after(&format!("export {}", withheld.join(" and ")));
    }
    Some(step.with_program(&arguments.program))
}
