//! One run in the simulated lab, and the files that it leaves.

use testimony_engine::RunSpec;
use testimony_engine::finding::Finding;
use testimony_engine::trigger::StrikeLog;
use testimony_sim::{self as sim, SimOptions, SimRun, Simulated};

use crate::files::run_folder::{RunEnd, RunFolder};
use crate::judge::simulated::{self, Assessed};
use crate::shell::args::Limits;
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// Carries the plan out in virtual time, and leaves in `folder` what any run leaves, and the story
/// of what went on inside.
pub(crate) fn perform(plan: &RunSpec, folder: &RunFolder) -> Result<RunEnd, Failure> {
    let run = sim::run(
        plan,
        SimOptions {
            story: true,
            ..SimOptions::default()
        },
    );
    let run = run.map_err(|error| Failure::Broken(error.into()))?;
    let ended = run.simulated;
    folder.write("history.jsonl", &ended.history)?;
    if let Some(strikes) = run.strikes {
        terminal::survive(folder.write(StrikeLog::FILE, strikes.to_json().as_bytes()));
    }
    if !run.findings.is_empty() {
        terminal::survive(folder.write(Finding::FILE, &Finding::to_lines(&run.findings)));
    }
    terminal::survive(folder.write("injections.jsonl", &ended.injections));
    terminal::survive(folder.write("status.jsonl", &ended.status));
    terminal::survive(folder.write("story.jsonl", &ended.story));
    Ok(run_end(ended, run.findings))
}

/// Judges a simulated run that has no folder.
pub(crate) fn judge(plan: &RunSpec, mut run: SimRun, limits: &Limits) -> Assessed {
    let history = std::mem::take(&mut run.simulated.history);
    simulated::judge(plan, history, run_end(run.simulated, run.findings), limits)
}

/// What the harness knows of a simulated run.
fn run_end(ended: Simulated, findings: Vec<Finding>) -> RunEnd {
    RunEnd {
        summary: ended.summary,
        findings,
        deaths: ended.deaths,
        stopped_early: None,
        spinning: None,
        called_in: None,
        breach: ended.breach,
        costs: Some(ended.costs),
    }
}
