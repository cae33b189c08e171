//! `testimony hunt`: chooses the lab, hunts, and shrinks the first finding.

mod lab;

use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use crate::campaign::account::Found;
use crate::search::hunt::setup::HuntSetup;
use anyhow::Context;
use testimony_engine::{LabKind, RunSpec, quoted};
use testimony_report::RunOutcome;
use testimony_report::junit::Case;

use super::output::Output;
use super::{dry_run, namespaces, shrink_run};
use crate::campaign::sweep::Sweep;
use crate::commands::args::HuntArguments;
use crate::commands::terminal;
use crate::running::rendered::Rendered;
use crate::running::scenario_file;
use crate::search::hunt::{self, Hunted};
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
    let mut hunted = hunt::run(&mut setup, &|| choice.in_real_time(&usual))?;
    if let Some(why) = hunted.tally.why_nothing_ran(&hunted.results)
        && let Some(next) = choice.after(&setup, why)
    {
        console::tell(&format!(
            "the system does not run in the {} lab, so the hunt moves to the {} lab: {why}",
            setup.lab, next.lab
        ));
        return start_again_in(&next);
    }
    let seconds = hunted.results.seconds;
    let first = hunted.keep_findings(&setup.options);
    // The finding is in the files also if the hunt is killed while it shrinks.
    hunted.sweep.save(&mut hunted.results);
    if let Some((found, run)) = &first {
        output.annotate(found.seed, run);
    } else if hunted.tally.why_no_pass(&hunted.results).is_some() {
        output.annotate_doubt(&hunted.results, &hunted.tally.to_text(&hunted.results));
    }
    output.add(case(&hunted, first.as_ref().map(|it| &it.1)));
    output.close();
    let next = first.map(|first| tell_and_shrink(arguments, &mut hunted, &first));
    let Hunted {
        mut results, tally, ..
    } = hunted;
    // How soon a hunt finds a bug does not include the shrinking.
    results.seconds = seconds;
    terminal::verdict(&match (arguments.json, arguments.shard) {
        (true, Some(_)) => results.to_json(),
        (true, None) => tally.to_json(&results),
        (false, _) => tally.to_text(&results) + &next.unwrap_or_default(),
    });
    if !setup.names_a_system {
        output.warn(scenario_file::BUNDLED);
    }
    Ok(results.outcome().exit_code())
}

/// A hunt is one test case, since it passes although a few of its runs have tested nothing.
fn case(hunted: &Hunted<'_>, finding: Option<&Rendered>) -> Case {
    let (results, summary) = (&hunted.results, hunted.tally.to_text(&hunted.results));
    let headline = summary.lines().next().unwrap_or_default();
    Case {
        name: format!("hunt of {}", results.subject.system()),
        seconds: results.seconds,
        outcome: results.outcome(),
        message: finding.map_or(headline, |it| &it.case.message).to_owned(),
        text: finding.map_or("", |it| &it.case.text).to_owned() + &summary,
        properties: vec![("first seed".to_owned(), hunted.tally.first_seed.to_string())],
    }
}

/// Tells the finding before it shrinks it, which may take minutes. Returns the line that names the
/// next command.
fn tell_and_shrink(
    arguments: &HuntArguments,
    hunted: &mut Hunted<'_>,
    (found, first): &(Found, Rendered),
) -> String {
    match arguments.json {
        true => console::tell(&format!("the finding is recorded in {}", first.folder)),
        false => terminal::verdict(&format!("{}\n", first.text)),
    }
    let Hunted { sweep, results, .. } = hunted;
    let lab = found.lab.as_ref().unwrap_or(&results.subject.lab);
    let is_repeatable = LabKind::of(lab).row().repeatable;
    let shrunk = is_repeatable.then(|| shrink(arguments, sweep, &first.folder));
    let Some(Shrunk { folder, text }) = shrunk.flatten() else {
        return shrink_run::next_after(&first.folder);
    };
    let folder = folder.display().to_string();
    results.change_run(found.id(), &|kept| kept.shrunk = Some(folder.clone()));
    sweep.save(results);
    if !arguments.json {
        terminal::verdict(&format!("{text}\n"));
    }
    format!("next: testimony confirm {}\n", quoted(&folder))
}

/// Shrinks a run with the hunt's jobs, and in what is left of its time.
fn shrink(arguments: &HuntArguments, sweep: &Sweep<'_>, folder: &str) -> Option<Shrunk> {
    if arguments.no_shrink || interrupts::count() > 0 {
        return None;
    }
    let time_left = sweep.duration.map(|it| sweep.watch.left_of(it));
    if time_left.is_some_and(|it| it.is_zero()) {
        console::progress("the time of --for is used up, so the finding is not shrunk");
        return None;
    }
    console::progress(&format!("shrinking {folder}; --no-shrink leaves that out"));
    let shrunk = shrink::shrink(&ShrinkOptions {
        time_left,
        jobs: arguments.jobs,
        ..ShrinkOptions::of(folder.as_ref(), sweep.out, &arguments.limits)
    });
    shrunk.inspect_err(|it| console::tell(&it.to_string())).ok()
}

/// A plan of the hunt with its first seed, and the scenario. A mistake in that plan is one in all.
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
