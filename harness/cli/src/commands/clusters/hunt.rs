//! `testimony hunt`: searches for bugs that it knows nothing about, for as long as it may.
//!
//! The engine draws each run. Here the lab is chosen, the runs are made and summed up, and the
//! first finding is shrunk.

mod ground;
mod search;
mod tally;
mod trial;

use std::ffi::OsString;
use std::os::unix::process::CommandExt;

use anyhow::Context;
use testimony_engine::labs::LabKind;

use crate::commands::clusters::shrink_run;
use crate::files::runs::Runs;
use crate::running::runner::Runner;
use crate::running::{namespaces, scenario_file};
use crate::shell::args::{HuntArguments, Reading, SHRINK_TRIES, ShrinkArguments};
use crate::shell::failure::Failure;
use crate::shell::terminal;
use ground::Ground;
use tally::Tally;

/// So many causes get a recording and are shown in full.
const CAUSES_KEPT: usize = 10;

/// Hunts, here or in a process of the lab's own, and returns the exit code. `inside` says that this
/// process is in namespaces of its own already.
pub(crate) fn run(arguments: &HuntArguments, inside: bool) -> Result<u8, Failure> {
    let (mut ground, next_lab) = Ground::choose(arguments, inside)?;
    if ground.lab.row().has_addresses && !inside {
        return match arguments.lab {
            Some(_) => namespaces::enter(),
            None => start_again_in(ground.lab),
        };
    }
    ground.announce();
    let mut tally = search::run(&mut ground)?;
    if let (Some(why), Some(lab)) = (tally.why_nothing_ran(), next_lab) {
        let failed = ground.lab;
        terminal::tell(&format!(
            "the system does not run in the {failed} lab, so the hunt moves to the {lab} lab: {why}"
        ));
        return start_again_in(lab);
    }
    let story = keep_findings(&ground, &mut tally);
    match arguments.json {
        true => terminal::verdict(&tally.to_json()),
        false => terminal::verdict(&(story + &tally.to_text())),
    }
    if !ground.names_a_system() {
        terminal::tell(scenario_file::BUNDLED);
    }
    Ok(tally.outcome().exit_code())
}

/// Replaces this process by the same command in another lab. A process that has had threads cannot
/// enter namespaces.
fn start_again_in(lab: LabKind) -> Result<u8, Failure> {
    let mut words: Vec<OsString> = std::env::args_os().skip(1).collect();
    let end_of_options = words.iter().position(|word| word == "--");
    words.insert(
        end_of_options.unwrap_or(words.len()),
        format!("--lab={lab}").into(),
    );
    #[expect(clippy::disallowed_methods, reason = "it is this program")]
    let error = std::process::Command::new(std::env::current_exe()?)
        .args(words)
        .exec();
    Err(error)
        .context("testimony cannot be started again")
        .map_err(Failure::Broken)
}

/// Records the first run of each cause, and shrinks that of the first. Returns what is to be shown
/// of that finding.
fn keep_findings(ground: &Ground<'_>, tally: &mut Tally) -> String {
    let arguments = ground.arguments;
    let mut runner = Runner {
        announces: false,
        ..Runner::new(Runs::new(&arguments.output_args), &arguments.limits)
    };
    // The first comes last, so that `latest` points to it.
    for cause in tally.causes.iter_mut().take(CAUSES_KEPT).rev() {
        if let (None, Some(plan)) = (&cause.folder, &cause.plan) {
            terminal::survive(runner.perform(plan).map(|judged| {
                cause.folder = Some(judged.folder().display().to_string());
                cause.report = judged.text();
            }));
        }
    }
    let Some(first) = tally.causes.first_mut() else {
        return String::new();
    };
    let shrinks = ground.lab.row().repeatable && !arguments.no_shrink && !tally.is_interrupted;
    if let Some(folder) = first.folder.as_deref().filter(|_| shrinks) {
        terminal::progress(&format!("shrinking {folder}; --no-shrink leaves that out"));
        let shrinking = ShrinkArguments {
            input: folder.into(),
            key: None,
            output: None,
            tries: SHRINK_TRIES,
            within: None,
            out: arguments.output_args.out.clone(),
            reading: Reading::default(),
            limits: arguments.limits.clone(),
        };
        match shrink_run::shrink(&shrinking) {
            Ok(shrunk) => {
                first.shrunk = Some(shrunk.folder.display().to_string());
                return format!("{}\n{}\n", first.report, shrunk.text);
            }
            Err(failure) => terminal::tell(&failure.to_string()),
        }
    }
    format!("{}\n", first.report)
}
