//! `testimony hunt`: searches for bugs that it knows nothing about, for as long as it may.
//!
//! The engine draws each run. Here the lab is chosen, the runs are made and summed up, and the
//! first finding is shrunk.

mod ground;
mod runs;
mod search;
mod tally;

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use anyhow::Context;
use testimony_engine::labs::LabKind;
use testimony_engine::{RunSpec, quoted};
use testimony_report::RunOutcome;

use crate::campaign::results::Results;
use crate::campaign::sweep::Sweep;
use crate::commands::clusters::shrink_run::{self, Shrunk};
use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::running::runner::Runner;
use crate::running::{namespaces, scenario_file};
use crate::shell::args::{HuntArguments, ShrinkArguments};
use crate::shell::failure::Failure;
use crate::shell::{chance, interrupts, terminal};
use ground::Ground;
use search::Hunted;
use tally::Tally;

/// So many causes get a recording and are shown in full.
const CAUSES_KEPT: usize = 10;

/// Hunts, here or in a process of the lab's own, and returns the exit code. `inside` says that this
/// process is in namespaces of its own already.
pub(crate) fn run(arguments: &HuntArguments, inside: bool) -> Result<u8, Failure> {
    let mut ground = Ground::choose(arguments, inside)?;
    if ground.lab.row().has_addresses && !inside {
        return match arguments.lab {
            Some(_) => namespaces::enter(),
            None => start_again_in(ground.lab),
        };
    }
    ground.announce();
    let Hunted {
        sweep,
        mut results,
        mut tally,
    } = search::run(&mut ground)?;
    if let Some(why) = tally.why_nothing_ran(&results)
        && let Some(lab) = ground.next_lab()
    {
        let failed = ground.lab;
        terminal::tell(&format!(
            "the system does not run in the {failed} lab, so the hunt moves to the {lab} lab: {why}"
        ));
        return start_again_in(lab);
    }
    let seconds = results.seconds;
    let first = keep_findings(&ground, &mut results, &mut tally);
    // The finding is in a shard's file also if the shard is killed while it shrinks.
    sweep.save(&mut results);
    let next = first.map(|first| tell_and_shrink(&ground, &sweep, &mut results, &first));
    // How soon a hunt finds a bug does not include the shrinking.
    results.seconds = seconds;
    terminal::verdict(&match (arguments.json, arguments.shard) {
        (true, Some(_)) => results.to_json(),
        (true, None) => tally.to_json(&results),
        (false, _) => tally.to_text(&results) + &next.unwrap_or_default(),
    });
    if !ground.names_a_system() {
        terminal::tell(scenario_file::BUNDLED);
    }
    Ok(results.outcome().exit_code())
}

/// Tells the finding before it shrinks it, which may take minutes. Returns the line that names the
/// next command.
fn tell_and_shrink(
    ground: &Ground<'_>,
    sweep: &Sweep<'_>,
    results: &mut Results,
    first: &KeptFinding,
) -> String {
    let arguments = ground.arguments;
    match arguments.json {
        true => terminal::tell(&format!("the finding is recorded in {}", first.folder)),
        false => terminal::verdict(&format!("{}\n", first.report)),
    }
    let Some(Shrunk { folder, text }) = shrink(ground, sweep, &first.folder) else {
        return shrink_run::next_after(&first.folder);
    };
    let folder = folder.display().to_string();
    results.change_run(first.seed, &|found| found.shrunk = Some(folder.clone()));
    sweep.save(results);
    if !arguments.json {
        terminal::verdict(&format!("{text}\n"));
    }
    format!("next: testimony confirm {}\n", quoted(&folder))
}

/// A plan of the hunt with its first seed, and the scenario. What is wrong with that plan is wrong
/// with all.
pub(crate) fn sample(arguments: &HuntArguments) -> Result<(RunSpec, Option<PathBuf>), Failure> {
    let ground = Ground::choose(arguments, false)?;
    let mut plan = ground.usual.into_plan();
    plan.seed = ground.first_seed.unwrap_or_else(chance::seed);
    Ok((plan.try_into()?, ground.scenario))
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

/// The smallest run of a cause.
struct KeptFinding {
    seed: u64,
    folder: String,
    report: String,
}

/// Records the smallest run of each cause, and returns that of the first.
fn keep_findings(
    ground: &Ground<'_>,
    results: &mut Results,
    tally: &mut Tally,
) -> Option<KeptFinding> {
    let arguments = ground.arguments;
    let mut runner = Runner {
        announces: false,
        ..Runner::new(Runs::new(&arguments.output_args), &arguments.limits)
    };
    let mut causes = results.own().causes.clone();
    causes.retain(|it| it.outcome == RunOutcome::Violation);
    let mut first = None;
    // The first comes last, so that `latest` points to it.
    for cause in causes.iter().take(CAUSES_KEPT).rev() {
        let (seed, run) = (cause.smallest.seed, tally.take_smallest_run(cause));
        first = match run.map(|it| (it.rendered, it.plan)) {
            Some((Some(rendered), _)) => Some((seed, rendered.folder, rendered.text)),
            Some((None, Some(plan))) => {
                let judged = runner.perform(&plan);
                let judged = judged.inspect_err(|it| terminal::tell(&it.to_string()));
                let kept = judged.map(|it| (seed, it.folder().display().to_string(), it.text()));
                kept.ok()
            }
            _ => None,
        };
        if let Some((_, folder, _)) = &first {
            results.change_run(seed, &|found| found.folder.clone_from(folder));
        }
    }
    let (seed, folder, report) = first?;
    if let Ok(recorded) = RunFolder::open(folder.as_ref()) {
        recorded.point_latest_here(&arguments.output_args.out);
    }
    Some(KeptFinding {
        seed,
        folder,
        report,
    })
}

/// Shrinks a run of a repeatable lab, with the hunt's jobs and in what is left of its time.
fn shrink(ground: &Ground<'_>, sweep: &Sweep<'_>, folder: &str) -> Option<Shrunk> {
    if ground.arguments.no_shrink || !ground.lab.row().repeatable || interrupts::count() > 0 {
        return None;
    }
    let time_left = sweep.duration.map(|it| sweep.watch.left_of(it));
    if time_left.is_some_and(|it| it.is_zero()) {
        terminal::progress("the time of --for is used up, so the finding is not shrunk");
        return None;
    }
    terminal::progress(&format!("shrinking {folder}; --no-shrink leaves that out"));
    let arguments = ground.arguments;
    let shrinking = ShrinkArguments {
        time_left,
        jobs: arguments.jobs,
        ..ShrinkArguments::of(folder.as_ref(), sweep.out, &arguments.limits)
    };
    let shrunk = shrink_run::shrink(&shrinking);
    shrunk
        .inspect_err(|it| terminal::tell(&it.to_string()))
        .ok()
}
