//! Shrinks the plan of a run on real programs, in virtual or in real time.
//!
//! Every try is a whole run, in which a race may not happen again. So the faults that the report
//! names come first, and then the likely cuts. When none shows the finding they are all tried more
//! often, unless the finding does not depend on the interleaving. The virtual lab then goes on with
//! single operations, as the simulator does. The finding's rate among interleavings decides how
//! often each of those plans is tried.

use std::collections::BTreeSet;
use std::time::Duration;

use testimony_engine::Plan;
use testimony_engine::shrink::{CutKind, likely_cuts, with_only_injections};

use super::symptom::Symptom;
use super::tries::Tries;
use super::{
    ShrinkOptions, ShrinkSummary, Shrunk, Size, TryResult, breakpoints, conclude, guesses,
    held_calls, result_with_story, smallest, with_strikes,
};
use crate::campaign::subject::caller::Caller;
use crate::files::disk;
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::judge::rate::Rate;
use crate::shell::failure::Failure;
use crate::shell::{console, interrupts};

const DEFAULT_TIME_LIMIT: Duration = Duration::from_secs(600);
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
/// The fewest and the most candidate plans in a row that may gain nothing before a stage ends.
const PATIENCE_MIN: u64 = 10;
const PATIENCE_MAX: u64 = 100;

/// Minimises a failed test run of real programs: runs ever smaller versions of the test, and
/// returns the smallest one that still fails in the same way.
pub(super) fn run(options: &ShrinkOptions, red_run: &RunFolder) -> Result<Shrunk, Failure> {
    let budget = options.start_budget(DEFAULT_TIME_LIMIT);
    let original = DecidedRun::load(red_run.clone(), &options.limits)?;
    let symptom = Symptom::of(&original)?;
    let size_before = size_of(&original);
    let is_deterministic = replays_exactly(&original);

    // Each try is slow, so resume from an earlier attempt at shrinking if there is one.
    let start = load_earlier_best(red_run, &symptom, options).unwrap_or(original);
    let mut tries = Tries::new(options, red_run, symptom, start, budget)?;

    // Only shrinking in virtual time may add a note on how often the failure shows.
    let mut failure_rate_note = String::new();
    if is_deterministic {
        failure_rate_note = shrink_in_virtual_time(&mut tries)?;
    } else {
        shrink_in_real_time(&mut tries)?;
    }
    let mut summary = summarize(&tries, &size_before);
    summary.text += &failure_rate_note;

    // If nothing smaller was found, there is no new run to save.
    if !tries.has_shrunk {
        return Ok(result_with_story(summary, &tries.best));
    }

    // Only a deterministic run can be confirmed by repeating it.
    let was_interrupted = interrupts::count() > 0;
    if is_deterministic && !was_interrupted {
        confirm_and_save_best(&tries, options, summary)
    } else {
        save_best(&mut tries, options, summary)
    }
}

/// Whether the lab of `run` gives the same run each time for the same plan.
fn replays_exactly(run: &DecidedRun) -> bool {
    run.plan().lab_kind().row().repeatable
}

/// Shrinks in coarse steps only, because each try runs the cluster in real time.
fn shrink_in_real_time(tries: &mut Tries<'_>) -> Result<(), Failure> {
    console::progress("shrinking in real time: each try runs the cluster (--tries, --within)");
    try_named_faults(tries)?;
    shrink_coarsely(tries, &REAL_ROUNDS)
}

/// Says how much smaller the best plan is, and how many tries that took.
fn summarize(tries: &Tries<'_>, size_before: &Size) -> ShrinkSummary {
    let size_after = size_of(&tries.best);
    let finding = &tries.symptom.signature;
    let caller = Caller::of(tries.best.plan());
    ShrinkSummary::new(finding, size_before, &size_after, &tries.allowance, caller)
}

/// Runs the best plan once more, to see whether it is repeatable, and keeps only the new run.
fn confirm_and_save_best(
    tries: &Tries<'_>,
    options: &ShrinkOptions,
    summary: ShrinkSummary,
) -> Result<Shrunk, Failure> {
    let shrunk = conclude(options, &tries.best_folder()?, tries.best.plan(), summary)?;
    console::warn_on_error(disk::remove(tries.best.folder()));
    Ok(shrunk)
}

/// Writes the report of the best run, and marks that run as the latest.
fn save_best(
    tries: &mut Tries<'_>,
    options: &ShrinkOptions,
    summary: ShrinkSummary,
) -> Result<Shrunk, Failure> {
    tries.best.write();
    tries.best_folder()?.point_latest_here(&options.out);
    Ok(result_with_story(summary, &tries.best))
}

/// The smallest run of an earlier `shrink`, from which this one can go on.
fn load_earlier_best(
    earlier: &RunFolder,
    symptom: &Symptom,
    options: &ShrinkOptions,
) -> Option<DecidedRun> {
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

/// Goes through the stages of the virtual lab. Returns a line about the finding's rate, if that is
/// worth one.
fn shrink_in_virtual_time(tries: &mut Tries<'_>) -> Result<String, Failure> {
    try_named_faults(tries)?;
    // A finding that needs no breakpoint would recur with any, which would then get the blame.
    if let Some(without) = breakpoints::without_any(&tries.best) {
        tries.try_candidates(&[without], TRIES_WITHOUT_BREAKPOINTS)?;
    }

    // If every interleaving shows the finding, a second try of a plan would only repeat the first.
    let (first_round, further_rounds) = VIRTUAL_ROUNDS.split_at(1);
    shrink_coarsely(tries, first_round)?;
    let has_breakpoints = !tries.best.plan().virtual_lab.breakpoints().is_empty();
    let always_shows = !has_breakpoints && tries.rate(HITS, HITS)?.hits == HITS;
    if !always_shows {
        shrink_coarsely(tries, further_rounds)?;
    }

    // A plan cannot list the calls that a workload program makes.
    let mut remark = String::new();
    if tries.best.plan().workload_program().is_none() {
        if always_shows {
            shrink_operations(tries, 1)?;
        } else {
            remark = shrink_operations_by_rate(tries)?;
        }
    }

    single_out_hold(tries)?;
    Ok(remark)
}

/// Tries the plan with only the faults that its report names.
fn try_named_faults(tries: &mut Tries<'_>) -> Result<(), Failure> {
    let named = tries.best.named_injections();
    let log = tries.best.strike_log.as_ref();

    // A strike just before a system call would miss at a fixed time, so it stays a trigger.
    let mut plans = Vec::new();
    let mut strikes = log.iter().flat_map(|log| &log.injections);
    if strikes.any(|strike| named.contains(&strike.id)) {
        plans.extend(held_calls::cuts(tries.best.plan()).into_iter().next());
    }

    let listed = with_strikes(&until_finding(tries), log);
    plans.extend(with_only_injections(&listed, &named).map(|plan| (CutKind::Injections, plan)));
    tries.try_candidates(&plans, 1)?;
    Ok(())
}

/// The best plan, ending soon after its finding.
fn until_finding(tries: &Tries<'_>) -> Plan {
    let best = tries.best.plan();
    match tries.symptom.end_in(&tries.best) {
        Some(end) => best.until(end),
        None => Plan::clone(best),
    }
}

/// How many tries in a row may gain nothing, if each candidate is tried so many `times`. Delta
/// debugging takes about two candidates for each part of a plan to show that all are needed.
fn patience(best: &DecidedRun, times: u64) -> u64 {
    let size = size_of(best);
    let parts = size.operations.unwrap_or(0) + size.injections + size.breakpoints;
    (PATIENCE_MIN + 2 * parts as u64).min(PATIENCE_MAX) * times
}

/// Shrinks the best plan in coarse steps, such as fewer faults or less time. Whenever no candidate
/// fails, each is tried as often as the next entry of `rounds` says, until those run out.
fn shrink_coarsely(tries: &mut Tries<'_>, rounds: &[u64]) -> Result<(), Failure> {
    let mut round = 0;
    // The kinds of cuts that have lost the finding go last, or each gain would cost them again.
    let mut fruitless = BTreeSet::new();
    while let Some(&times) = rounds.get(round)
        && !tries.allowance.is_spent()
    {
        let mut cuts = coarse_cuts(tries)?;
        cuts.sort_by_key(|(kind, _)| fruitless.contains(kind));

        tries.allowance.begin_stage(patience(&tries.best, times));
        let Some(index) = tries.try_candidates(&cuts, times)? else {
            round += 1;
            continue;
        };
        round = round.saturating_sub(1);

        let (missed, rest) = cuts.split_at(index);
        for (kind, _) in missed {
            if rest.iter().all(|(other, _)| other != kind) {
                fruitless.insert(*kind);
            }
        }
    }
    Ok(())
}

/// The candidates for one coarse step, the likeliest first.
fn coarse_cuts(tries: &Tries<'_>) -> Result<Vec<(CutKind, Plan)>, Failure> {
    let best = tries.best.plan();
    let brief = until_finding(tries);
    let listed = with_strikes(&brief, tries.best.strike_log.as_ref());

    let mut cuts = breakpoints::cuts(&tries.best);
    cuts.extend(held_calls::cuts(best));
    cuts.extend(
        without_failed_faults(&listed, &tries.best).map(|plan| (CutKind::Injections, plan)),
    );
    cuts.extend(likely_cuts(&listed));
    cuts.extend((listed != brief).then_some((CutKind::Triggers, listed)));
    cuts.extend((brief.time + best.call_timeout < best.time).then_some((CutKind::Time, brief)));
    Ok(cuts)
}

/// Looks for one held thread that is enough for the finding. Its hold lasts for another time in
/// each interleaving.
fn single_out_hold(tries: &mut Tries<'_>) -> Result<(), Failure> {
    let plans = breakpoints::single_holds(&tries.best);
    // Only one of the plans may have the right hold, so the misses of the others say nothing.
    tries.allowance.begin_stage(u64::MAX);
    for times in VIRTUAL_ROUNDS {
        if plans.is_empty() || tries.is_over() || tries.try_candidates(&plans, times)?.is_some() {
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
fn shrink_operations_by_rate(tries: &mut Tries<'_>) -> Result<String, Failure> {
    let Rate {
        hits,
        runs: samples,
    } = tries.rate(HITS, SAMPLES)?;
    let remark = format!("  {hits} of {samples} other interleavings showed it");
    if hits == 0 {
        if tries.allowance.is_spent() {
            return Ok(String::new());
        }
        let why = "that rate is too low to go on, since a smaller plan would not show it either";
        return Ok(format!("{remark}: {why}\n"));
    }
    let times = (EXPECTED_HITS * samples).div_ceil(hits);
    shrink_operations(tries, times)?;
    Ok(format!(
        "{remark}, so each plan was tried with up to {times}\n"
    ))
}

/// Shrinks the best plan by removing single operations, and tries each candidate so many `times`.
fn shrink_operations(tries: &mut Tries<'_>, times: u64) -> Result<(), Failure> {
    tries.allowance.begin_stage(patience(&tries.best, times));

    // Once the plan lists its operations, each can be removed without moving the others.
    tries.best.recall_all()?;
    let report = tries.best.report();
    let events = report.recording.events.as_slice();
    let likely_subsets = guesses(report.counterexample(), events);
    let with_listed_calls = tries.symptom.listing(tries.best.plan(), events);
    tries.try_candidates(&[("list of operations", with_listed_calls)], times)?;

    remove_unneeded_parts(tries, &likely_subsets, times)
}

/// Runs delta debugging on the best plan. `likely_subsets` of its operations may suffice.
fn remove_unneeded_parts(
    tries: &mut Tries<'_>,
    likely_subsets: &[Vec<usize>],
    times: u64,
) -> Result<(), Failure> {
    let start = Plan::clone(tries.best.plan());
    // The callback cannot return an error, so keep it for afterwards.
    let mut outcome = Ok(());
    smallest(start, likely_subsets, |plan, step| {
        let reproducing = match tries.try_candidates(&[(step, plan.clone())], times) {
            Ok(Some(_)) => Some(Plan::clone(tries.best.plan())),
            Ok(None) => None,
            Err(error) => {
                outcome = Err(error);
                None
            }
        };
        tries.allowance.patience = patience(&tries.best, times);
        TryResult {
            reproducing,
            is_last: tries.is_over(),
        }
    });
    outcome
}
