//! `testimony hunt`: chooses the lab, hunts, and shrinks the first finding.

mod lab;
mod virtual_repeat;

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use testimony_engine::{LabKind, RunSpec};
use testimony_report::RunOutcome;
use testimony_report::junit::Case;

use super::output::{self, Output};
use super::{dry_run, namespaces};
use crate::answer::NextStep;
use crate::campaign::merging::earlier;
use crate::campaign::review::Review;
use crate::campaign::sweep::Sweep;
use crate::campaign::views::files::ResultFiles;
use crate::campaign::views::json::Lists;
use crate::commands::args::HuntArguments;
use crate::commands::terminal;
use crate::running::rendered::Rendered;
use crate::running::runner::Runner;
use crate::running::scenario_file;
use crate::search::hunt::setup::HuntSetup;
use crate::search::hunt::{FirstFinding, Hunted};
use crate::search::shrink::{self, ShrinkOptions, Shrunk};
use crate::shell::failure::Failure;
use crate::shell::{chance, console, interrupts, program};
use lab::LabChoice;

/// Hunts, here or in a process of the lab's own, and returns the exit code. `inside` says that this
/// process is in namespaces of its own already.
pub(crate) fn run(arguments: &HuntArguments, inside: bool) -> Result<u8, Failure> {
    let mut output = Output::new("hunt", arguments);
    let choice = LabChoice::of(arguments, inside)?;
    let mut setup = choice.first()?;
    if arguments.dry_run {
        setup.announce();
        let draft = setup
            .hunt
            .draft(setup.first_seed.unwrap_or_else(chance::seed))?;
        if !setup.hunt.first_runs(0).is_empty() {
            console::progress("a hunt measures the failover first, and its times may then differ");
        }
        return dry_run::describe(setup.plan(draft)?).map(RunOutcome::exit_code);
    }
    if setup.lab.row().has_addresses && !inside {
        return match arguments.lab {
            Some(_) => namespaces::enter(),
            None => start_again_in(&setup),
        };
    }
    setup.announce();
    let usual = setup.usual.clone();
    let files = ResultFiles::of_hunt(&arguments.storage.out, arguments.shard);
    let mut hunted = Hunted::new(&setup, files)?;
    earlier::add_to(&mut hunted.sweep.results, &arguments.earlier);
    hunted.run(&mut setup, &|| choice.in_real_time(&usual))?;
    if let Some(why) = hunted.why_nothing_ran()
        && let Some(next) = choice.after(&setup, why)
    {
        console::tell(&format!(
            "the system does not run in the {} lab, so the hunt moves to the {} lab: {why}",
            setup.lab, next.lab
        ));
        return start_again_in(&next);
    }
    let first = hunted.keep_findings(&setup.options);
    let mut sweep = hunted.sweep;
    // Write the CI outputs before shrinking, so that they have the finding even if the hunt is
    // killed meanwhile.
    let review = Review::of(&sweep.results);
    output::summarise_step(&review);
    output.annotate_doubt(&review);
    if let Some(first) = &first {
        output.annotate(first.found.seed, &first.run);
    }
    output.add(case(&review, first.as_ref().map(|first| &first.run)));
    output.close();
    if let Some(first) = &first {
        tell_and_shrink(arguments, setup.options.runner(), &mut sweep, first);
    }
    terminal::verdict(&answer(arguments, &sweep));
    if !setup.names_a_system {
        output.warn(scenario_file::BUNDLED);
    }
    Ok(sweep.results.outcome().exit_code())
}

fn answer(arguments: &HuntArguments, sweep: &Sweep) -> String {
    let review = Review::of(&sweep.results);
    if !arguments.json {
        review.to_summary() + &sweep.files.to_line() + &NextStep::line_of(review.next().as_ref())
    } else if arguments.shard.is_some() {
        review.to_json(Lists::OfRuns, &sweep.files)
    } else {
        review.to_json(Lists::OfCauses, &sweep.files)
    }
}

/// Reports a whole hunt as one JUnit case, since it may pass although a few runs tested nothing.
/// GitLab shows the message as the job's summary, so it begins with the counts of new and ongoing
/// findings.
fn case(review: &Review<'_>, finding: Option<&Rendered>) -> Case {
    let results = review.results;
    let summary = review.to_summary();
    let headline = summary.lines().next().unwrap_or_default();
    let mut message = finding.map_or(headline, |run| &run.case.message).to_owned();
    if let Some(marks) = review.marks_in_words() {
        message = format!("{marks}: {message}");
    }
    let mut text = summary;
    text.extend(finding.map(|run| format!("\n{}", run.case.text)));
    Case {
        name: format!("hunt of {}", results.subject.system()),
        seconds: results.seconds,
        outcome: results.outcome(),
        message,
        text,
        properties: vec![("first seed".to_owned(), results.first_seed().to_string())],
    }
}

/// Prints the finding and only then shrinks it, since shrinking may take minutes. A finding in real
/// time is shrunk if the virtual lab repeats it.
fn tell_and_shrink(
    arguments: &HuntArguments,
    runner: Runner<'_>,
    sweep: &mut Sweep,
    first: &FirstFinding,
) {
    let FirstFinding { found, run } = first;
    if arguments.json {
        console::tell(&format!("the finding is recorded in {}", run.folder));
    } else {
        terminal::verdict(&format!("{}\n", run.text));
    }
    if arguments.no_shrink || interrupts::count() > 0 {
        return;
    }
    let lab = found.lab.as_ref().unwrap_or(&sweep.results.subject.lab);
    let repeatable = if LabKind::of(lab).row().repeatable {
        Some(run.folder.clone())
    } else {
        virtual_repeat::folder(runner, &sweep.results, &run.folder, time_left(sweep))
    };
    let Some(shrunk) = repeatable.and_then(|folder| shrink(arguments, sweep, &folder)) else {
        return;
    };
    let folder = shrunk.folder.display().to_string();
    sweep
        .results
        .change_run(found.id(), &|kept| kept.shrunk = Some(folder.clone()));
    sweep.save();
    if !arguments.json {
        terminal::verdict(&format!("{}\n", shrunk.text));
    }
}

/// What is left of `--for`.
fn time_left(sweep: &Sweep) -> Option<Duration> {
    sweep.stop.duration.map(|limit| sweep.watch.left_of(limit))
}

/// Shrinks a run with the hunt's jobs, and in what is left of its time.
fn shrink(arguments: &HuntArguments, sweep: &Sweep, folder: &str) -> Option<Shrunk> {
    let time_left = time_left(sweep);
    if time_left.is_some_and(|left| left.is_zero()) {
        console::progress("the time of --for is used up, so the finding is not shrunk");
        return None;
    }
    console::progress(&format!("shrinking {folder}; --no-shrink leaves that out"));
    let shrunk = shrink::shrink(&ShrinkOptions {
        time_left,
        jobs: arguments.jobs,
        ..ShrinkOptions::of(folder.as_ref(), &arguments.storage.out, &arguments.limits)
    });
    shrunk
        .inspect_err(|failure| console::tell(&failure.to_string()))
        .ok()
}

/// A plan of the hunt with its first seed, and the scenario. It serves to find mistakes before a
/// campaign is submitted.
pub(crate) fn sample(arguments: &HuntArguments) -> Result<(RunSpec, Option<PathBuf>), Failure> {
    let setup = LabChoice::of(arguments, false)?.first()?;
    let mut plan = setup.usual.into_plan();
    plan.seed = setup.first_seed.unwrap_or_else(chance::seed);
    Ok((plan.try_into()?, setup.scenario))
}

/// Replaces this process by the same command in another lab. A process that has had threads cannot
/// enter namespaces.
fn start_again_in(setup: &HuntSetup<'_>) -> Result<u8, Failure> {
    let mut words = program::words();
    let end_of_options = words.iter().position(|word| word == "--");
    let end_of_options = end_of_options.unwrap_or(words.len());
    let mut options = vec![format!("--lab={}", setup.lab)];
    options.extend(
        setup
            .weaker_lab
            .iter()
            .map(|why| format!("--weaker-lab={why}")),
    );
    words.splice(
        end_of_options..end_of_options,
        options.into_iter().map(Into::into),
    );
    #[expect(clippy::disallowed_methods, reason = "it is this program")]
    let error = std::process::Command::new(program::path()?)
        .args(words)
        .exec();
    Err(error)
        .context("testimony cannot be started again")
        .map_err(Failure::Broken)
}
