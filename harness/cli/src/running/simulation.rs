//! One run in the simulated lab, and the files that it leaves.

use anyhow::anyhow;
use testimony_engine::Plan;
use testimony_engine::Recovery;
use testimony_engine::finding::Finding;
use testimony_engine::proof::EndRecord;
use testimony_engine::trigger::StrikeLog;
use testimony_sim::{SimError, SimOptions, SimRun, Simulator};

use crate::files::run_folder::{RunEnd, RunFolder, Unsaved};
use crate::judge::decided_run::REPLAY;
use crate::judge::simulated::{self, Assessed};
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

/// Runs the plan in the simulator, and writes the run's history and logs to `folder`.
pub(crate) fn perform(
    simulator: Simulator,
    plan: &Plan,
    folder: &RunFolder,
) -> Result<RunEnd, Failure> {
    let options = SimOptions {
        story: true,
        ..SimOptions::default()
    };
    let mut run = simulator.run(plan, options).map_err(|error| match error {
        SimError::UnknownTarget(name) if name == Simulator::OWN_TARGET => Failure::usage(anyhow!(
            "this plan's protocol exists only in a Rust test; {REPLAY}=FOLDER cargo test repeats it"
        )),
        error => Failure::Broken(error.into()),
    })?;

    // The faults come first, since without their excuses the history may accuse a correct system.
    let saved = folder
        .write("injections.jsonl", &run.injections)
        .and_then(|()| folder.write("history.jsonl", &run.history));
    write_optional_files(&run, folder);
    let Err(failure) = saved else {
        return Ok(run_end(run));
    };

    // A full disk must not hide a violation, so the run is judged from memory.
    let unsaved = Some(Unsaved {
        history: std::mem::take(&mut run.history),
        injections: simulated::injections(&run),
    });
    console::tell_failure(&failure);
    run.deaths.push(failure.in_a_sentence());
    Ok(RunEnd {
        unsaved,
        ..run_end(run)
    })
}

/// Writes the files that a run can be judged without, and warns of those that cannot be written.
fn write_optional_files(run: &SimRun, folder: &RunFolder) {
    console::warn_on_error(folder.write(EndRecord::FILE, run.ending.to_json().as_bytes()));
    if let Some(strikes) = &run.strikes {
        console::warn_on_error(folder.write(StrikeLog::FILE, strikes.to_json().as_bytes()));
    }
    if !run.findings.is_empty() {
        console::warn_on_error(folder.write(Finding::FILE, &Finding::to_lines(&run.findings)));
    }
    console::warn_on_error(folder.write("status.jsonl", &run.status));
    console::warn_on_error(folder.write("story.jsonl", &run.story));
}

/// Judges a simulated run that has no folder.
pub(crate) fn judge(plan: &Plan, mut run: SimRun, limits: &Limits) -> Assessed {
    let history = std::mem::take(&mut run.history);
    let injections = simulated::injections(&run);
    simulated::judge(plan, history, &run_end(run), &injections, limits)
}

/// What the harness knows of a simulated run.
fn run_end(run: SimRun) -> RunEnd {
    let has_silence = matches!(run.summary.recovery, Recovery::NotRecovered { .. });
    RunEnd {
        silence_is_excused: has_silence && run.findings.is_empty(),
        summary: run.summary,
        findings: run.findings,
        why_broken: run.deaths,
        broke_off: run.broke_off,
        ending: Some(run.ending),
        breach: run.breach,
        costs: Some(run.costs),
        ..RunEnd::default()
    }
}

/// Whether two runs of the plan give the same answers, states and faults at the same times.
pub(crate) fn repeats(simulator: Simulator, plan: &Plan) -> Result<bool, Failure> {
    let run = || {
        let run = simulator.run(plan, SimOptions::default());
        run.map_err(|error| Failure::Broken(error.into()))
    };
    let first = run()?;
    let second = run()?;
    Ok(first.history == second.history
        && first.status == second.status
        && first.injections == second.injections)
}
#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Duration;

    use testimony_engine::{Plan, Scenario};
    use testimony_report::{Report, RunOutcome};

    use super::*;
    use crate::judge::decided_run::DecidedRun;

    fn judged(out: &std::path::Path, bug: Option<&str>) -> DecidedRun {
        let scenario = Scenario {
            seed: Some(1),
            lab: Some("sim".to_owned()),
            time: Some(Duration::from_secs(5)),
            bug: bug.map(str::to_owned),
            ..Scenario::default()
        };
        let plan = Plan::resolve(scenario, &testimony_systems::bundled::raft::info()).unwrap();
        let folder = RunFolder::make(out, &plan).unwrap();
        let end = perform(Simulator::BUNDLED, &plan, &folder).unwrap();
        folder.close(&end).unwrap();
        DecidedRun::load(folder, &Limits::default()).unwrap()
    }

    fn files(report: &Report<'_>) -> [String; 2] {
        [report.to_json(), report.to_html(&Default::default())]
    }

    #[test]
    fn a_run_in_memory_has_the_counterexample_of_its_folder() {
        for bug in ["stale-leader-read", "txn-write-skew"] {
            let out = tempfile::tempdir().unwrap();
            let stored = judged(out.path(), Some(bug));
            let run = Simulator::BUNDLED.run(stored.plan(), SimOptions::default());
            let in_memory = judge(stored.plan(), run.unwrap(), &Limits::default());
            assert_eq!(in_memory.outcome, RunOutcome::Violation, "{bug}");
            assert_eq!(in_memory.cause, stored.report().cause());
        }
    }

    #[test]
    fn an_interrupt_at_any_moment_neither_passes_nor_accuses() {
        static POLLS_LEFT: AtomicU64 = AtomicU64::new(0);
        let simulator =
            Simulator::BUNDLED.interrupted_by(|| POLLS_LEFT.fetch_sub(1, Ordering::Relaxed) == 0);
        for seed in prerequisites::seeds(8) {
            let scenario = Scenario {
                seed: Some(seed),
                lab: Some("sim".to_owned()),
                rate: Some(20),
                time: Some(Duration::from_secs(60)),
                ..Scenario::default()
            };
            let plan = Plan::resolve(scenario, &testimony_systems::bundled::raft::info()).unwrap();
            POLLS_LEFT.store(seed * 13 % 200, Ordering::Relaxed);
            let run = simulator.run(&plan, SimOptions::default()).unwrap();
            assert!(run.summary.interrupted, "seed {seed}");
            let outcome = judge(&plan, run, &Limits::default()).outcome;
            assert_eq!(outcome, RunOutcome::Broken, "seed {seed}");
        }
    }

    #[test]
    fn a_run_holds_few_of_its_events_and_reports_as_with_all() {
        for (bug, outcome, kept_one_in) in [
            (None, RunOutcome::Pass, 20),
            (Some("ack-before-fsync"), RunOutcome::Violation, 2),
            (Some("txn-write-skew"), RunOutcome::Violation, 20),
        ] {
            let out = tempfile::tempdir().unwrap();
            let mut run = judged(out.path(), bug);
            assert_eq!(run.outcome(), outcome, "{bug:?}");
            let kept = run.report().recording.events.len();
            let abridged = files(&run.report());

            run.recall_all().unwrap();
            let mut whole = run.report();
            whole.figures = None;
            let all = whole.recording.events.len();
            assert!(kept * kept_one_in < all, "{bug:?}: {kept} of {all}");
            assert!(abridged == files(&whole), "{bug:?}");
        }
    }
}
