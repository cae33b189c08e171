//! Searches for a race anew in each run of a repetition.
//!
//! A rebuild moves every instruction, so the breakpoints of the red run would miss the race, and an
//! unfixed program would look fixed. The runs therefore get breakpoints from fresh samples, both
//! when the rate is measured and when a fix is tested. A sample may miss the race's instruction, so
//! further ones are taken as the runs go on.

use std::path::Path;
use std::sync::{Mutex, PoisonError};

use anyhow::anyhow;
use testimony_engine::RunSpec;
use testimony_report::RunOutcome;

use crate::campaign::races::{self, Candidates, SAMPLE_STEPS};
use crate::campaign::run_result::RunResult;
use crate::files::disk;
use crate::shell::failure::Failure;

/// The second sample comes after this many runs, and each further one after twice as many.
const FIRST_SAMPLE_SERVES: u64 = 16;

#[derive(Default)]
pub(super) struct RaceSearch(Mutex<Progress>);

#[derive(Default)]
struct Progress {
    candidates: Candidates,
    runs: u64,
    /// After how many runs the next sample is taken.
    sample_due: u64,
}

impl RaceSearch {
    /// Makes the run with this number. If its plan has breakpoints, it gets others, and a sample may
    /// be taken first. A sample that does not pass takes the place of the run.
    pub(super) fn perform(
        &self,
        plan: RunSpec,
        number: u64,
        perform: &dyn Fn(RunSpec) -> Result<RunResult, Failure>,
    ) -> Result<RunResult, Failure> {
        if plan.virtual_lab().breakpoints().is_empty() {
            return perform(plan);
        }
        let plan = races::searching(plan)?;
        // The other jobs wait for the sample, since they have nothing to deal without it.
        let mut progress = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if progress.runs >= progress.sample_due {
            let run = perform(races::sampling(&plan, SAMPLE_STEPS))?;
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
            progress.sample_due = FIRST_SAMPLE_SERVES.max(2 * progress.runs);
            if run.outcome != RunOutcome::Pass {
                return Ok(run);
            }
            if let Some(folder) = run.folder() {
                disk::remove(Path::new(folder))?;
            }
        }
        progress.runs += 1;
        let dealt = progress.candidates.deal(&plan, number);
        drop(progress);
        perform(dealt)
    }
}
