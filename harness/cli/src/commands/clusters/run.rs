//! `testimony run`: a plan, a cluster under faults, a recording, a verdict.

use std::ops::{Range, RangeInclusive};
use std::path::Path;

use testimony_engine::Draft;
use testimony_report::{RunOutcome, counted};

use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::judge::judged_run::JudgedRun;
use crate::running::output::Output;
use crate::running::planning::{info, overridden, resolved, typed};
use crate::running::runner::Runner;
use crate::running::scenario_file;
use crate::shell::args::RunArguments;
use crate::shell::failure::Failure;
use crate::shell::{chance, terminal};

/// Said after a single pass.
const ONE_SEED: &str =
    "one pass says little, rare bugs need more seeds: --seeds 20 (`testimony manual ci` says why)";

/// One run, or one for each seed and interleaving.
pub(crate) fn run(arguments: &RunArguments) -> Result<RunOutcome, Failure> {
    let mut output = Output::new(arguments);
    let scenario = scenario_file::of(arguments);
    let draft = scenario_file::over(scenario.as_deref(), typed(arguments)?);
    let is_named = draft.as_ref().map_or(true, scenario_file::names_a_system);
    if !is_named {
        terminal::tell(scenario_file::BUNDLED);
    }
    if let Some(remark) = scenario_file::remark(arguments) {
        terminal::tell(remark);
    }
    let draft = draft?;
    let seeds = match &arguments.seeds {
        Some(seeds) => seeds.start..=seeds.end - 1,
        None => {
            let seed = draft.seed.unwrap_or_else(chance::seed);
            seed..=seed
        }
    };
    let mut runner = Runner {
        to_the_end: arguments.to_the_end,
        require_recovery: arguments.require_recovery,
        ..Runner::new(Runs::new(&arguments.output_args), &arguments.limits)
    };
    let mut outcome = RunOutcome::Pass;
    for (seed, interleaving, left) in schedule(seeds, arguments.interleavings.clone()) {
        let draft = Draft {
            seed: Some(seed),
            ..draft.clone()
        };
        let judged = match run_once(
            draft,
            interleaving,
            scenario.as_deref(),
            arguments,
            &mut runner,
        ) {
            Err(failure @ Failure::Broken(_)) => {
                output.lose(seed, &failure);
                return terminal::unless_violation(failure, outcome);
            }
            judged => judged?,
        };
        output.show(&judged);
        outcome = outcome.worse(judged.outcome);
        if judged.is_interrupted() && left > 0 {
            let what = interleaving.map_or("seed", |_| "run");
            output.leave_out(&format!("{} left out", counted(left, what)));
            outcome = outcome.worse(RunOutcome::Broken);
            break;
        }
        if judged.outcome != RunOutcome::Pass && !arguments.keep_going {
            break;
        }
    }
    output.close();
    if outcome == RunOutcome::Pass && arguments.seeds.is_none() && arguments.interleavings.is_none()
    {
        terminal::progress(ONE_SEED);
    }
    if !is_named {
        output.warn(scenario_file::BUNDLED);
    }
    Ok(outcome)
}

/// Every seed with every interleaving, and how many runs follow each.
fn schedule(
    seeds: RangeInclusive<u64>,
    interleavings: Option<Range<u64>>,
) -> impl Iterator<Item = (u64, Option<u64>, u64)> {
    let (last, is_typed) = (*seeds.end(), interleavings.is_some());
    let Range { start, end } = interleavings.unwrap_or(0..1);
    seeds.flat_map(move |seed| {
        let later = (last - seed).saturating_mul(end - start);
        (start..end).map(move |it| {
            (
                seed,
                is_typed.then_some(it),
                later.saturating_add(end - 1 - it),
            )
        })
    })
}

fn run_once(
    draft: Draft,
    interleaving: Option<u64>,
    scenario: Option<&Path>,
    arguments: &RunArguments,
    runner: &mut Runner<'_>,
) -> Result<JudgedRun, Failure> {
    let info = info(&draft)?;
    let plan = overridden(resolved(draft, &info, scenario)?, &arguments.overrides)?;
    let plan = interleaving.map(|it| plan.interleaved(it)).unwrap_or(plan);
    match scenario.and_then(|path| RunFolder::open(path.parent()?).ok()) {
        Some(earlier) => runner.repeat(&plan, &earlier),
        None => runner.perform(&plan),
    }
}
