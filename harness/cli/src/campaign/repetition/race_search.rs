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
use testimony_engine::Plan;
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

type PlanRunner<'a> = &'a dyn Fn(Plan) -> Result<RunResult, Failure>;

pub(super) struct RaceSearch {
    looks_nearby: bool,
    state: Mutex<SearchState>,
}

#[derive(Default)]
struct SearchState {
    candidates: Candidates,
    runs: u64,
    /// After how many runs the next sample is taken.
    next_sample_at: u64,
}

impl RaceSearch {
    pub(super) fn new(goal: Goal) -> Self {
        RaceSearch {
            looks_nearby: !matches!(goal, Goal::Rate(_)),
            state: Mutex::default(),
        }
    }

    /// Runs a test plan once. If the plan pauses threads at breakpoints to provoke a data race, it
    /// gets new breakpoints first, because rebuilding the program moves every instruction.
    ///
    /// Choosing them can take extra runs. If one of those fails, it is returned instead.
    pub(super) fn run_with_fresh_breakpoints(
        &self,
        plan: Plan,
        run_number: u64,
        execute: PlanRunner<'_>,
    ) -> Result<RunResult, Failure> {
        let sandbox_settings = &plan.virtual_lab;
        let old_breakpoints = sandbox_settings.breakpoints().to_vec();
        if old_breakpoints.is_empty() {
            return execute(plan);
        }

        // A short, scripted plan would reach few breakpoints, so make it longer and random.
        let search_plan = races::searching(plan);

        // Now and then, sample which instructions the program executes, to find candidates for
        // breakpoints. Hold the lock meanwhile, because parallel runs need those candidates too.
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.runs >= state.next_sample_at {
            let is_first_sample = state.next_sample_at == 0;
            if let Some(red_run) = state.sample_instructions(&search_plan, execute)? {
                return Ok(red_run);
            }

            // The race may have moved only a little, so begin near its old address.
            if is_first_sample
                && let Some(red_run) =
                    self.try_near(&old_breakpoints, &search_plan, &state, execute)?
            {
                return Ok(red_run);
            }
        }

        // Give each run its own share of the candidates, so that all get tried in turn.
        state.runs += 1;
        let plan_with_new_breakpoints = state.candidates.deal(&search_plan, run_number);
        drop(state);
        execute(plan_with_new_breakpoints)
    }

    /// Looks for the race near the old breakpoint, if there is only one and a single finding would
    /// end the repetition. Returns the first run that has a violation or was interrupted.
    fn try_near(
        &self,
        old_breakpoints: &[CodeAddress],
        plan: &Plan,
        state: &SearchState,
        run_plan: PlanRunner<'_>,
    ) -> Result<Option<RunResult>, Failure> {
        match old_breakpoints {
            [address] if self.looks_nearby => {
                look_nearby(plan, address, &state.candidates, run_plan)
            }
            _ => Ok(None),
        }
    }
}

impl SearchState {
    /// Single-steps the program in an extra run, to collect candidates for breakpoints. Returns
    /// that run if it did not pass or gave no sample.
    fn sample_instructions(
        &mut self,
        plan: &Plan,
        run_plan: PlanRunner<'_>,
    ) -> Result<Option<RunResult>, Failure> {
        console::progress("preparing the search for races");
        let run = run_plan(races::sampling(plan, SAMPLE_STEPS, None))?;
        let Some(sample) = &run.sample else {
            return Ok(Some(run));
        };
        if sample.lacks_debug_registers {
            return Err(Failure::Broken(anyhow!(
                "this plan shows a race at a breakpoint, but this machine has no debug \
                 registers, so no run could show it; use another machine"
            )));
        }

        self.candidates.add(sample);
        self.next_sample_at = FIRST_SAMPLE_SERVES.max(2 * self.runs);
        if run.outcome != RunOutcome::Pass {
            return Ok(Some(run));
        }
        discard(&run)?;
        Ok(None)
    }
}

/// Holds threads near the one breakpoint of a shrunk plan. Returns the first run that has a
/// violation or was interrupted.
fn look_nearby(
    plan: &Plan,
    old: &CodeAddress,
    candidates: &Candidates,
    perform: PlanRunner<'_>,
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
