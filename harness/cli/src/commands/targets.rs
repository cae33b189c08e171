//! `testimony targets`: what can be tested, and which mistakes can be planted.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::Serialize;
use testimony_engine::{LabKind, TargetInfo};
use testimony_report::RunOutcome;
use testimony_systems::targets;

use crate::answer::{Answer, NextStep};
use crate::commands::args::TargetsArguments;
use crate::commands::terminal;
use crate::shell::failure::Failure;

/// Lists every target.
pub(crate) fn run(arguments: &TargetsArguments) -> Result<RunOutcome, Failure> {
    let mut all = targets();
    all.push(testimony_lab::maelstrom::info());
    let text = if arguments.json {
        as_json(&all)
    } else {
        as_text(&all)
    };
    terminal::answer(&text)?;
    Ok(RunOutcome::Pass)
}

#[derive(Serialize)]
struct TargetJson<'a> {
    /// The name that `--target` takes.
    name: &'a str,
    /// The modes for `--target NAME:MODE`.
    modes: &'a [String],
    /// The labs that the target runs in.
    labs: &'a [String],
    /// The models of the target's workloads.
    models: Vec<&'static str>,
    /// The bugs that `--bug` can plant.
    bugs: Vec<&'a str>,
    /// The faults that the target supports.
    faults: Vec<&'static str>,
    /// The target's settings, with their defaults.
    settings: &'a BTreeMap<String, String>,
}

fn as_json(targets: &[TargetInfo]) -> String {
    let entries = targets.iter().map(|target| {
        let fields = TargetJson {
            name: &target.name,
            modes: &target.modes,
            labs: &target.labs,
            models: target.models.iter().map(|model| model.name()).collect(),
            bugs: target.bugs.iter().map(|bug| bug.name.as_str()).collect(),
            faults: target.faults.iter().map(|kind| kind.name()).collect(),
            settings: &target.settings,
        };
        // Suggest a command only for bundled targets, since the others need a scenario or an
        // installed server.
        let is_bundled = target
            .labs
            .iter()
            .any(|lab| LabKind::of(lab).is_simulated());
        let next = is_bundled.then(|| NextStep::new(format!("run --target {}", target.name)));
        Answer::with_own_outcome(RunOutcome::Pass, fields, next)
    });
    Answer::list_to_line(&Vec::from_iter(entries))
}

fn as_text(targets: &[TargetInfo]) -> String {
    let mut text = String::new();
    for target in targets {
        describe(&mut text, target);
    }
    text
}

fn describe(text: &mut String, target: &TargetInfo) {
    let models: Vec<&str> = target.models.iter().map(|model| model.name()).collect();
    // Writing to a string cannot fail.
    let _ = writeln!(text, "{}: {}", target.name, target.summary);
    let _ = writeln!(text, "  labs      {}", target.labs.join(", "));
    let _ = writeln!(text, "  models    {}", models.join(", "));
    if !target.modes.is_empty() {
        let _ = writeln!(text, "  modes     {}", target.modes.join(", "));
    }
    for (name, value) in &target.settings {
        let _ = writeln!(text, "  setting   {name} = {value:?}");
    }
    let width = target
        .bugs
        .iter()
        .map(|bug| bug.name.len())
        .max()
        .unwrap_or(0);
    for bug in &target.bugs {
        let _ = writeln!(text, "  --bug     {:width$}  {}", bug.name, bug.summary);
    }
}
