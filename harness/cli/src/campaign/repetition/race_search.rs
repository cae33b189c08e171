//! Searches for a race anew in each run of a repetition.
//!
//! A rebuild moves every instruction, so the breakpoints of the red run would miss the race, and an
//! unfixed program would look fixed. The runs therefore get breakpoints from fresh samples, both
//! when the rate is measured and when a fix is tested. A sample may miss the race's instruction, so
//! further ones are taken as the runs go on.
//!
//! Where one finding settles the matter, a few runs first look near the old address. Their passes
//! never count, because the race may have moved far.

use std::sync::{Mutex, PoisonError};

use anyhow::anyhow;
use testimony_engine::RunSpec;
use testimony_engine::plan::virtual_lab::CodeAddress;
use testimony_report::RunOutcome;

use super::{Goal, discard, interleaved};
use crate::campaign::races::{self, Candidates, SAMPLE_STEPS};
use crate::campaign::run_result::RunResult;
use crate::shell::console;
use crate::shell::failure::Failure;

/// The second sample comes after this many runs, and each further one after twice as many.
const FIRST_SAMPLE_SERVES: u64 = 16;
/// How many of the instructions near the old address each of those first runs gets.
const NEARBY: [usize; 6] = [4, 8, 16, 4, 8, 16];

type Perform<'a> = &'a dyn Fn(RunSpec) -> Result<RunResult, Failure>;

pub(super) struct RaceSearch {
    looks_nearby: bool,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    candidates: Candidates,
    runs: u64,
    /// After how many runs the next sample is taken.
    next_sample_at: u64,
}

impl RaceSearch {
    pub(super) fn new(goal: Goal) -> Self {
        RaceSearch {
            looks_nearby: !matches!(goal, Goal::Rate(_)),
            progress: Mutex::default(),
        }
    }

    /// Makes repeat `number` of a plan. If the plan provokes a race with breakpoints, they are
    /// chosen anew, because a rebuild moves every instruction.
    ///
    /// The candidates come from sampling runs, which single-step the program and are made at
    /// growing intervals. A sampling run that does not pass is returned in place of the repeat.
    pub(super) fn perform(
        &self,
        plan: RunSpec,
        number: u64,
        perform: Perform<'_>,
    ) -> Result<RunResult, Failure> {
        if plan.virtual_lab().breakpoints().is_empty() {
            return perform(plan);
        }

        let old_breakpoints = plan.virtual_lab().breakpoints().to_vec();
        let plan = races::searching(plan)?;

        // The other jobs wait for the sample, since they have no breakpoints without it.
        let mut progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        if progress.runs >= progress.next_sample_at {
            console::progress("preparing the search for races");
            let run = perform(races::sampling(&plan, SAMPLE_STEPS, None))?;
            let Some(sample) = &run.sample else {
                return Ok(run);
            };
            if sample.lacks_debug_registers {
                return Err(Failure::Broken(anyhow!(
                    "this plan shows a race at a breakpoint, but this machine has no debug \
                     registers, so no run could show it; use another machine"
                )));
            }

            progress.candidates.add(sample);
            let is_first_sample = progress.next_sample_at == 0;
            progress.next_sample_at = FIRST_SAMPLE_SERVES.max(2 * progress.runs);
            if run.outcome != RunOutcome::Pass {
                return Ok(run);
            }
            discard(&run)?;

            // Where one finding settles the matter, first look near the old address.
            if is_first_sample
                && self.looks_nearby
                && let [old_address] = &old_breakpoints[..]
                && let Some(failed_run) =
                    look_nearby(&plan, old_address, &progress.candidates, perform)?
            {
                return Ok(failed_run);
            }
        }

        progress.runs += 1;
        let with_breakpoints = progress.candidates.deal(&plan, number);
        drop(progress);
        perform(with_breakpoints)
    }
}

/// Holds threads near the one breakpoint of a shrunk plan. Returns the first run that has a
/// violation or was interrupted.
fn look_nearby(
    plan: &RunSpec,
    old: &CodeAddress,
    candidates: &Candidates,
    perform: Perform<'_>,
) -> Result<Option<RunResult>, Failure> {
    for (number, count) in (0..).zip(NEARBY) {
        let nearest = candidates.nearest_to(old, count);
        let run = perform(races::with_breakpoints(&interleaved(plan, number), nearest))?;
        if run.outcome == RunOutcome::Violation || run.is_interrupted {
            return Ok(Some(run));
        }
        discard(&run)?;
    }
    Ok(None)
}
