//! Shrinks the plan of a run on real programs, in virtual or in real time.
//!
//! Every try is a whole run, in which a race may not happen again. So the likely cuts come first,
//! and when none shows the finding they are all tried more often. The virtual lab then goes on with
//! single operations, as the simulator does. The finding's rate among interleavings decides how
//! often each of those plans is tried.

use std::time::Duration;

use testimony_engine::shrink::likely_cuts;
use testimony_engine::{Plan, RunSpec};

use super::symptom::Symptom;
use super::tries::Tries;
use super::{
    Allowance, ShrinkOptions, Shrunk, Size, TryResult, breakpoints, conclude, guesses, held_calls,
    smallest, with_story, with_strikes,
};
use crate::files::disk;
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::judge::rate::Rate;
use crate::shell::failure::Failure;
use crate::shell::{console, interrupts};

const WITHIN: Duration = Duration::from_secs(600);
/// How often each candidate plan is tried in each successive round. A round in real time takes
/// minutes.
const VIRTUAL_ROUNDS: [u64; 4] = [1, 2, 4, 8];
const REAL_ROUNDS: [u64; 2] = [1, 2];
/// How often a plan is tried without its breakpoints, before any of them is tried alone. A finding
/// that needs none would as soon recur with any one of them, which would then get the blame.
const TRIES_WITHOUT_BREAKPOINTS: u64 = 4;
/// The finding's rate is measured until `HITS` interleavings have shown it, or `SAMPLES` have run.
const HITS: u64 = 3;
const SAMPLES: u64 = 20;
/// Each candidate plan is run often enough to expect this many failures at the measured rate.
const EXPECTED_HITS: u64 = 2;

pub(super) fn run(options: &ShrinkOptions, earlier: &RunFolder) -> Result<Shrunk, Failure> {
    let allowance = Allowance::new(options, &earlier.plan().map_err(Failure::usage)?, WITHIN);
    let decided = DecidedRun::load(earlier.clone(), &options.limits)?;
    let symptom = Symptom::of(&decided)?;
    let before = size_of(&decided);
    let is_virtual = decided.plan().lab_kind().row().repeatable;
    let start = resumed(earlier, &symptom, options).unwrap_or(decided);
    let mut tries = Tries::new(options, earlier, symptom, start, allowance)?;

    let mut remark = String::new();
    if is_virtual {
        // A finding that needs no breakpoint would recur with any, which would then get the blame.
        if let Some(without) = breakpoints::without_any(&tries.best) {
            tries.first_of(&[without], TRIES_WITHOUT_BREAKPOINTS)?;
        }
        cut(&mut tries, &VIRTUAL_ROUNDS)?;
        // A plan cannot list the calls that a workload program makes.
        if tries.best.plan().workload_program().is_none() {
            remark = shrink_operations(&mut tries)?;
        }
        single_out_hold(&mut tries)?;
    } else {
        console::progress("shrinking in real time: each try runs the cluster (--tries, --within)");
        cut(&mut tries, &REAL_ROUNDS)?;
    }

    let after = size_of(&tries.best);
    let text = tries
        .allowance
        .summary(&tries.symptom.signature, &before, &after)
        + &remark;
    if !tries.has_shrunk {
        return Ok(with_story(text, &tries.best));
    }
    if !is_virtual || interrupts::count() > 0 {
        tries.best.write();
        tries.best_folder()?.point_latest_here(&options.out);
        return Ok(with_story(text, &tries.best));
    }

    // Run the smallest plan once more, to see whether it is repeatable.
    let shrunk = conclude(options, &tries.best_folder()?, tries.best.plan(), text)?;
    console::warn_on_error(disk::remove(tries.best.folder()));
    Ok(shrunk)
}

/// The smallest run of an earlier `shrink`, from which this one can go on.
fn resumed(earlier: &RunFolder, symptom: &Symptom, options: &ShrinkOptions) -> Option<DecidedRun> {
    let path = earlier.shrunk()?;
    let run = DecidedRun::load(RunFolder::open(&path).ok()?, &options.limits).ok()?;
    symptom.is_shown_by(&run).then(|| {
        console::progress(&format!("going on from {}", path.display()));
        run
    })
}

pub(super) fn size_of(run: &DecidedRun) -> Size {
    let mut size = Size::of(run.plan());
    size.injections += run.strikes();
    size
}

/// Shrinks the best plan in coarse steps, such as fewer faults or less time. Whenever no candidate
/// fails, each is tried as often as the next entry of `rounds` says, until those run out.
fn cut(tries: &mut Tries<'_>, rounds: &[u64]) -> Result<(), Failure> {
    let mut round = 0;
    while let Some(times) = rounds.get(round)
        && !tries.is_over()
    {
        let best = Plan::clone(tries.best.plan());
        let end = tries.symptom.end_in(&tries.best);
        let brief = end.map_or(best.clone(), |end| best.until(end));
        let listed = with_strikes(&RunSpec::try_from(&brief)?, tries.best.strike_log.as_ref());
        let mut cuts = breakpoints::cuts(&tries.best);
        cuts.extend(held_calls::cuts(tries.best.plan()));
        cuts.extend(without_failed_faults(&listed, &tries.best).map(|plan| ("injections", plan)));
        cuts.extend(likely_cuts(&listed));
        cuts.extend((listed != brief).then_some(("triggers", listed)));
        cuts.extend((brief.time + best.call_timeout < best.time).then_some(("time", brief)));
        if tries.first_of(&cuts, *times)? {
            round = round.saturating_sub(1);
        } else {
            round += 1;
        }
    }
    Ok(())
}

/// Looks for one held thread that is enough for the finding. Its hold lasts for another time in
/// each interleaving.
fn single_out_hold(tries: &mut Tries<'_>) -> Result<(), Failure> {
    let plans = breakpoints::single_holds(&tries.best);
    for times in VIRTUAL_ROUNDS {
        if plans.is_empty() || tries.is_over() || tries.first_of(&plans, times)? {
            break;
        }
    }
    Ok(())
}

/// The plan without the faults that took no effect in its run, if there are any. They can block all
/// other shrinking, since even a fixed system would not pass with them.
fn without_failed_faults(plan: &Plan, run: &DecidedRun) -> Option<Plan> {
    let records = run.report().run?.injections;
    let has_failed = |id| {
        let mut tries = records.iter();
        tries.any(|record| record.injection == id && !record.verified)
    };
    let mut cut = plan.clone();
    cut.injections.retain(|injection| !has_failed(injection.id));
    (cut != *plan).then_some(cut)
}

/// Shrinks the best plan by removing single operations, and tries each candidate as often as the
/// finding's rate requires. Returns a line about that rate.
fn shrink_operations(tries: &mut Tries<'_>) -> Result<String, Failure> {
    let Rate {
        hits,
        runs: samples,
    } = tries.rate(HITS, SAMPLES)?;
    let remark = format!("  {hits} of {samples} other interleavings showed it");
    if hits == 0 {
        if tries.is_over() {
            return Ok(String::new());
        }
        let why = "that rate is too low to go on, since a smaller plan would not show it either";
        return Ok(format!("{remark}: {why}\n"));
    }
    let times = (EXPECTED_HITS * samples).div_ceil(hits);

    // Once the plan lists its operations, each can be removed without moving the others.
    tries.best.recall_all()?;
    let report = tries.best.report();
    let events = report.recording.events.as_slice();
    let guesses = guesses(report.counterexample(), events);
    let listed = tries.symptom.listing(tries.best.plan(), events);
    tries.first_of(&[("list of operations", listed)], times)?;

    let start = Plan::clone(tries.best.plan());
    let mut failure = None;
    smallest(start, &guesses, |plan, what| {
        let shown = match tries.first_of(&[(what, plan.clone())], times) {
            Ok(shown) => shown,
            Err(error) => {
                failure = Some(error);
                false
            }
        };
        TryResult {
            reproducing: shown.then(|| Plan::clone(tries.best.plan())),
            is_last: tries.is_over(),
        }
    });

    match failure {
        Some(failure) => Err(failure),
        None => Ok(format!(
            "{remark}, so each plan was tried with up to {times}\n"
        )),
    }
}
