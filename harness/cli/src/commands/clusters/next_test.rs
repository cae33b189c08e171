//! The way from a new scenario to a hunt: a dry run, the check of a client program, a run without
//! faults, a run under faults, a hunt, and longer hunts.

use std::path::Path;
use std::time::Duration;

use testimony_engine::RunSpec;

use crate::answer::NextStep;
use crate::commands::args::{HuntArguments, RunArguments, SharedArguments};
use crate::running::scenario_file;
use crate::search::hunt::USUAL_DURATION;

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

/// The same hunt for twice the time, and for the usual time at least. A shard has none, since its
/// pass says nothing about the other shards.
pub(super) fn longer_hunt(arguments: &HuntArguments, plan: &RunSpec) -> Option<NextStep> {
    if arguments.shard.is_some() {
        return None;
    }

    let mut hunt = on_same_system("hunt", arguments, plan)?;
    if let Some(faults) = &arguments.nemesis {
        hunt.option("nemesis", &faults.join(","));
    }
    if let Some(time) = arguments.time {
        hunt.option("time", &as_option(time));
    }
    if let Some(jobs) = arguments.jobs {
        hunt.option("jobs", &jobs.to_string());
    }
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

    let doubled = arguments
        .duration
        .unwrap_or(USUAL_DURATION)
        .saturating_mul(2);
    hunt.option("for", &as_option(doubled.max(USUAL_DURATION)));
    Some(hunt)
}

/// A duration as one word, such as `1h20m`.
fn as_option(duration: Duration) -> String {
    humantime::format_duration(duration)
        .to_string()
        .replace(' ', "")
}

/// The command with those options that say what is tested. `None` if the arguments name a stored
/// plan, which stands for one run.
fn on_same_system(command: &str, arguments: &SharedArguments, plan: &RunSpec) -> Option<NextStep> {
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
