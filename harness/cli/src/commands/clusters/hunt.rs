//! `testimony hunt`: chooses the lab, and prints the hunt.

mod lab;

use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use anyhow::Context;
use testimony_engine::RunSpec;
use testimony_report::RunOutcome;

use super::output::{self, Output};
use super::{dry_run, namespaces, next_test};
use crate::campaign::review::Review;
use crate::campaign::views::json::Lists;
use crate::commands::args::HuntArguments;
use crate::commands::terminal;
use crate::running::scenario_file;
use crate::search::hunt::findings::FirstFinding;
use crate::search::hunt::setup::HuntSetup;
use crate::search::hunt::{self, FinishedHunt};
use crate::shell::failure::Failure;
use crate::shell::{chance, console, program};
use lab::LabChoice;

/// Runs `testimony hunt`, and returns the exit code. The command starts again in another process if
/// its lab needs namespaces that this process is not in, or if the system answers no call and
/// another lab can be tried.
pub(crate) fn run(arguments: &HuntArguments, is_in_namespaces: bool) -> Result<u8, Failure> {
    let mut output = Output::new("hunt", arguments);
    let lab_choice = LabChoice::read(arguments, is_in_namespaces)?;
    let mut setup = lab_choice.first()?;
    if arguments.dry_run {
        setup.announce();
        let draft = setup
            .hunt
            .draft(setup.first_seed.unwrap_or_else(chance::seed))?;
        if !setup.hunt.first_runs(0).is_empty() {
            console::progress("a hunt measures the failover first, and its times may then differ");
        }
        return dry_run::describe(setup.plan(draft)?, arguments.format(), None)
            .map(RunOutcome::exit_code);
    }
    if setup.lab.row().has_addresses && !is_in_namespaces {
        return match arguments.lab {
            Some(_) => namespaces::enter(&namespaces::folders_of_hunt(arguments)),
            None => start_again_in(&setup),
        };
    }

    setup.longer_hunt = next_test::longer_hunt(arguments, &setup.usual);
    let base_plan = setup.usual.clone();
    let finished = hunt::run(
        &mut setup,
        &|| lab_choice.in_real_time(&base_plan),
        &mut |review, finding| {
            write_for_ci(&mut output, review, Some(finding));
            if arguments.json {
                console::tell(&format!(
                    "the finding is recorded in {}",
                    finding.run.folder
                ));
            } else {
                terminal::verdict(&format!("{}\n", finding.run.text));
            }
        },
    )?;

    if let Some(trouble) = &finished.why_nothing_ran
        && let Some(fallback) = lab_choice.after(&setup, trouble)
    {
        console::tell(&format!(
            "no call was answered in the {} lab; in case that lab is the cause, the hunt moves to \
             the {} lab",
            setup.lab, fallback.lab
        ));
        console::detail(&trouble.why);
        return start_again_in(&fallback);
    }

    let review = Review::new(&finished.results);
    if finished.first.is_none() {
        write_for_ci(&mut output, &review, None);
    }
    if !setup.names_a_system {
        output.warn(scenario_file::BUNDLED);
    }
    let lists = match arguments.shard {
        Some(_) => Lists::OfRuns,
        None => Lists::OfCauses,
    };
    let answer = review.to_answer(lists, &finished.files);
    let text = closing_text(&review, &finished);
    Ok(terminal::conclude(arguments.format(), &text, &answer).exit_code())
}

/// What a hunt prints at its end. The report of its first finding has the banner, if there is one.
fn closing_text(review: &Review<'_>, finished: &FinishedHunt) -> String {
    let layout = console::installed().layout();
    let mut text = String::new();
    if let Some(shrunk) = &finished.shrunk {
        let told = if layout.is_brief() {
            &shrunk.brief_text
        } else {
            &shrunk.text
        };
        text += &format!("{}\n\n", told.trim_end());
    }

    let heading = match finished.first {
        Some(_) => review.title(),
        None => review.headline(),
    };
    format!(
        "{text}{heading}\n{}{}",
        review.to_rows(layout),
        finished.files.to_line()
    )
}

/// Writes the JUnit file, and the summary and the annotations of a job on GitHub.
fn write_for_ci(output: &mut Output, review: &Review<'_>, first: Option<&FirstFinding>) {
    output::summarise_step(review);
    output.annotate_doubt(review);
    if let Some(first) = first {
        output.annotate(first.found.seed, &first.run);
    }
    output.add(review.to_junit(first.map(|first| &first.run)));
    output.close();
}

/// A plan of the hunt with its first seed, and the scenario. It serves to find mistakes before a
/// campaign is submitted.
pub(crate) fn sample(arguments: &HuntArguments) -> Result<(RunSpec, Option<PathBuf>), Failure> {
    let mut choice = LabChoice::read(arguments, false)?;
    choice.runs_elsewhere = true;
    let setup = choice.first()?;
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
