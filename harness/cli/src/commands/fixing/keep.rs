//! `testimony keep`: writes the plan of a finding where `run` and `hunt` try it first.

use std::fs;
use std::io::Write;

use testimony_report::{RunOutcome, counted};

use super::red_run::RedRun;
use crate::campaign::regressions;
use crate::commands::args::KeepArguments;
use crate::commands::terminal;
use crate::files::disk::write_to;
use crate::search::shrink::{self, ShrinkOptions};
use crate::shell::console;
use crate::shell::failure::Failure;

/// How often a plan is run whose rate is unknown, and at most in real time.
const FEW_RUNS: u64 = 5;
/// How often a plan is run at most in virtual time.
const RUNS_MAX: u64 = 200;

pub(crate) fn run(arguments: &KeepArguments) -> Result<RunOutcome, Failure> {
    let red = smallest(RedRun::open(&arguments.run, &arguments.limits)?, arguments)?;
    let plan = &red.plan;
    let most = match plan.lab_kind().row().repeatable {
        true => RUNS_MAX,
        false => FEW_RUNS,
    };
    let rate = red.measured(&red.plan).rate;
    let runs = rate.runs_to_see_it().map_or(FEW_RUNS, |it| it.min(most));
    let (path, text) = regressions::file_of(plan, &red.what, runs);
    fs::create_dir_all(regressions::FOLDER)?;
    write_to(&path, |out| out.write_all(text.as_bytes()))?;
    let (path, runs, run) = (path.display(), counted(runs, "run"), red.word());
    let (rate, next) = match rate.hits {
        0 => ("unknown".to_owned(), format!("testimony confirm {run}")),
        _ => (
            rate.to_string(),
            format!("fix the bug, and then testimony confirm {run} --fixed"),
        ),
    };
    terminal::verdict(&format!(
        "KEPT  {path}\n  commit it: `run` and `hunt` now begin with {runs} of this plan, whose rate \
         is {rate}\nnext: {next}\n"
    ));
    Ok(RunOutcome::Pass)
}

/// The run with the smallest plan of this finding. A plan with a measured rate stays as it is,
/// because the rate would not hold for another.
fn smallest(red: RedRun, arguments: &KeepArguments) -> Result<RedRun, Failure> {
    if red.measured(&red.plan).rate.hits > 0 {
        return Ok(red);
    }
    let shrink = || {
        let path = red.folder.path();
        console::progress(&format!("shrinking {}", path.display()));
        let shrinking = ShrinkOptions::of(path, &arguments.out, &arguments.limits);
        let shrunk = shrink::shrink(&shrinking);
        let warn = |it: &Failure| console::tell(&format!("{it}\nthe plan is kept as it is"));
        Some(shrunk.inspect_err(warn).ok()?.folder)
    };
    let is_quick = red.plan.lab_kind().row().repeatable;
    match red
        .folder
        .shrunk()
        .or_else(|| is_quick.then(shrink).flatten())
    {
        Some(shrunk) => RedRun::open(&shrunk, &arguments.limits),
        None => Ok(red),
    }
}
