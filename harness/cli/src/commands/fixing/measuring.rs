//! Measures the rate of a finding for `confirm`, and narrows a plan that seldom shows it.

use std::time::Duration;

use testimony_engine::Plan;

use super::red_run::RedRun;
use crate::campaign::repetition::{Goal, Repetition, RerunResults, passes_of_original};
use crate::commands::args::ConfirmArguments;
use crate::judge::decided_run::DecidedRun;
use crate::judge::rate::Rate;
use crate::search::shrink::ShrinkOptions;
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, interrupts};

/// For how long the finding's rate is measured, unless `--for` gives another time.
const USUAL_DURATION: Duration = Duration::from_secs(600);
/// The run's own plan gets one part in this many of the time, before narrower ones are tried.
const OWN_PLAN_PARTS: u32 = 6;

/// Measures how often `plan` shows the finding, and stores the counts. Afterwards `red_run` and
/// `plan` have a narrower plan, if a fix of that one is proved sooner.
pub(super) fn measure(
    red_run: &mut RedRun,
    decided: DecidedRun,
    plan: &mut Plan,
    arguments: &ConfirmArguments,
) -> Result<RerunResults, Failure> {
    let watch = Stopwatch::start();
    let time = arguments.duration.unwrap_or(USUAL_DURATION);
    let limits = &arguments.repeating.limits;
    let is_over = |reruns: &RerunResults| {
        reruns.rate.is_known() || interrupts::count() > 0 || watch.left_of(time).is_zero()
    };

    let stored_rate = red_run.measured(plan).rate;
    if !stored_rate.is_known() {
        console::progress(&format!("measuring the rate of: {}", red_run.what));
    }
    // An earlier command that has seen the finding has had its chance, so this one only measures.
    let narrowing = match stored_rate.hits {
        0 => red_run.narrowing(decided, plan)?,
        _ => None,
    };
    let Some(narrowing) = narrowing else {
        return add_runs(red_run, plan, time, arguments);
    };
    let own_time = time / OWN_PLAN_PARTS;
    console::progress(&format!(
        "the run's own plan gets the first {:.0} s of at most {:.0} s",
        own_time.as_secs_f64(),
        time.as_secs_f64()
    ));
    let mut reruns = add_runs(red_run, plan, own_time, arguments)?;
    if is_over(&reruns) {
        return Ok(reruns);
    }

    // A search in vain takes runs from a plan that does show the finding, so it is briefer then.
    let parts = if reruns.rate.hits == 0 { 2 } else { 4 };
    let (found, tries) = narrowing.search(&ShrinkOptions {
        within: Some(watch.left_of(time) / parts),
        jobs: arguments.repeating.jobs,
        ..ShrinkOptions::of(red_run.folder.path(), &arguments.repeating.out, limits)
    })?;
    reruns.made += tries;

    // The search has picked its plan for its hits, so only fresh runs can tell which is better.
    if let Some(narrower) = found
        && !is_over(&reruns)
    {
        console::progress(&format!("measuring a plan with {}", in_words(&narrower)));
        let mut narrowed = red_run.narrowed_to(narrower.clone());
        let trial = repetition(&narrowed, &narrower, watch.left_of(time) / 2, arguments);
        let mut trial =
            trial.until_reached_or_hopeless(Goal::Rate(narrowed.measured(&narrower).rate))?;
        narrowed.count(&narrower, &trial);

        // The run's own plan still has to pass, which a shrunk run's original has to either way.
        let own = red_run.measured(plan);
        let narrow = narrowed.measured(&narrower);
        let mut to_beat = own.seconds_of_proof().unwrap_or(f64::INFINITY);
        if !plan.keys.shrunk {
            let passes = passes_of_original(plan, narrow.rate.passes_needed().unwrap_or_default());
            to_beat -= passes as f64 * own.seconds_per_pass.unwrap_or_default();
        }
        let is_sooner = narrow
            .seconds_of_proof()
            .is_some_and(|after| after < to_beat);
        if is_sooner && !trial.is_hopeless() {
            narrowed.store()?;
            *red_run = narrowed;
            *plan = narrower;
            std::mem::swap(&mut reruns, &mut trial);
        }
        reruns.add_remarks_of(trial);
    }
    if is_over(&reruns) {
        return Ok(reruns);
    }

    let which = match red_run.wider {
        Some(_) => "the narrower plan",
        None => "the run's own plan",
    };
    let Rate { hits, runs } = reruns.rate;
    console::progress(&format!(
        "adding further runs to the {hits} of {runs} of {which}"
    ));
    let mut last = add_runs(red_run, plan, watch.left_of(time), arguments)?;
    last.add_remarks_of(reruns);
    Ok(last)
}

/// Repeats `plan` until its rate is known or the `time` is over, and stores the counts.
fn add_runs(
    red_run: &mut RedRun,
    plan: &Plan,
    time: Duration,
    arguments: &ConfirmArguments,
) -> Result<RerunResults, Failure> {
    let goal = Goal::Rate(red_run.measured(plan).rate);
    let reruns = repetition(red_run, plan, time, arguments).until(goal)?;
    red_run.count(plan, &reruns);
    red_run.store()?;
    Ok(reruns)
}

fn repetition<'a>(
    red_run: &'a RedRun,
    plan: &'a Plan,
    time: Duration,
    arguments: &'a ConfirmArguments,
) -> Repetition<'a> {
    Repetition {
        earlier: Some(red_run.folder.clone()),
        duration: Some(time),
        ..red_run.repetition(plan, &arguments.repeating)
    }
}

/// The faults of a narrowed plan and their time, such as "only kill-all and a length of 6 s".
pub(super) fn in_words(plan: &Plan) -> String {
    let mut kinds = Vec::from_iter(plan.fault_kinds().map(|kind| kind.name()));
    kinds.sort_unstable();
    kinds.dedup();
    let seconds = plan.time.as_secs_f64();
    if kinds.is_empty() {
        return format!("no fault and a length of {seconds:.0} s");
    }
    format!("only {} and a length of {seconds:.0} s", kinds.join(", "))
}
