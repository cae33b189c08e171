//! `testimony shrink` on a run.

use serde::Serialize;
use testimony_report::RunOutcome;

use crate::answer::{Answer, NextStep};
use crate::commands::args::ShrinkArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::search::shrink::{ShrinkOptions, shrink};
use crate::shell::failure::Failure;

#[derive(Default, Serialize)]
pub(crate) struct ShrinkJson {
    /// The folder of the shrunk run, or the file of `--output`.
    pub(crate) path: Option<String>,
    /// How many operations are left.
    pub(crate) operations: Option<u64>,
    /// How many faults are left in a shrunk run.
    pub(crate) faults: Option<u64>,
    /// The text of a shrunk history, unless `--output` names a file for it.
    pub(crate) history: Option<String>,
}

/// Whether `shrink` should reduce a plan instead of a history. It does for the folder of a run in
/// virtual time, or of a run with a finding but no counterexample.
pub(crate) fn is_for(arguments: &ShrinkArguments) -> bool {
    arguments.output.is_none()
        && arguments.key.is_none()
        && arguments.input.is_dir()
        && RunFolder::open(&arguments.input).is_ok_and(|folder| {
            folder
                .plan()
                .is_ok_and(|plan| plan.lab_kind().row().repeatable)
                || folder.has_only_a_finding()
        })
}

/// Shrinks a failing run's plan, runs the smaller plan, and prints what happens in it.
pub(crate) fn run(arguments: &ShrinkArguments) -> Result<RunOutcome, Failure> {
    let shrunk = shrink(&ShrinkOptions {
        tries: arguments.tries,
        within: arguments.within,
        jobs: arguments.jobs,
        ..ShrinkOptions::of(&arguments.input, &arguments.out, &arguments.limits)
    })?;
    let plan = RunFolder::open(&shrunk.folder)?
        .plan()
        .map_err(Failure::usage)?;
    let next = NextStep::after_shrinking(&plan, &shrunk.folder, shrunk.ending);
    let fields = ShrinkJson {
        path: Some(shrunk.folder.display().to_string()),
        operations: Some(shrunk.operations),
        faults: Some(shrunk.faults),
        history: None,
    };
    let object = Answer::new(RunOutcome::Violation, fields, Some(next)).about(shrunk.what);
    Ok(terminal::conclude(arguments.format, &shrunk.text, &object))
}
