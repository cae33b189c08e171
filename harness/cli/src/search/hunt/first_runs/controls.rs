//! Makes the controls of a hunt, which show that its faults reach the system.
//!
//! No system has promised anything under their faults. So their runs are recorded in a temporary
//! folder, and neither their verdicts nor their warnings reach the results.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context, anyhow};
use testimony_engine::hunt::{Control, ControlOutcome, ControlRecording};
use testimony_engine::{FaultKind, Scenario};
use testimony_history::{Event, EventReader};

use crate::campaign::results::controls;
use crate::campaign::schedule::RunId;
use crate::campaign::workers::Workers;
use crate::files::disk::scratch::ScratchFolder;
use crate::files::history_file::history_in;
use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::running::runner::Runner;
use crate::search::hunt::Hunter;
use crate::search::hunt::repeating::FIRST_RUNS_SEED;
use crate::search::hunt::runs::HuntRuns;
use crate::search::hunt::setup::HuntSetup;
use crate::shell::failure::Failure;
use crate::shell::{console, interrupts};

impl Hunter {
    /// Makes the controls, and leaves out the faults that the system has no use for. The hunt goes
    /// on after a failed one, since its other faults may still find a bug.
    pub(super) fn make_controls(&mut self, setup: &mut HuntSetup<'_>, runner: &HuntRuns<'_, '_>) {
        let mut left_out = BTreeSet::new();
        for control in setup.hunt.controls() {
            if self.should_stop_searching(setup.options) || runner.is_past_deadline() {
                break;
            }
            let outcome = match setup.hunt.draft_of_control(control, FIRST_RUNS_SEED) {
                Ok(draft) => self.run_with_progress(describe_activity(control), || {
                    perform(setup, runner, control, draft.clone())
                        .unwrap_or_else(|failure| not_made(&failure))
                }),
                Err(outcome) => outcome,
            };
            if interrupts::count() > 0 {
                self.sweep.amend(|results| results.own().interrupted = true);
                break;
            }

            let sentence = controls::in_words(control, &outcome);
            match outcome {
                ControlOutcome::Failed { .. } => console::tell(&sentence),
                ControlOutcome::LeftOut { .. } => {
                    console::progress(&format!("leaving out {sentence}"));
                    left_out.extend(FaultKind::known().filter(|kind| control.covers(*kind)));
                }
                ControlOutcome::Held | ControlOutcome::Unchecked { .. } => {}
            }
            self.note(|facts| drop(facts.controls.insert(control, outcome)));
        }

        if !left_out.is_empty() {
            setup.hunt.leave_out(&left_out);
            let is_left_out = |name: &String| left_out.iter().any(|kind| kind.name() == name);
            self.note(|facts| facts.faults.retain(|name| !is_left_out(name)));
            runner.left_out.get_or_init(|| left_out);
        }
    }
}

/// Runs a control in a cluster of its own, and judges it.
fn perform(
    setup: &HuntSetup<'_>,
    runner: &HuntRuns<'_, '_>,
    control: Control,
    scenario: Scenario,
) -> Result<ControlOutcome, Failure> {
    let plan = setup.plan(scenario)?;
    let scratch = ScratchFolder::new_in(&setup.options.storage.out)?;
    let recorder = Runner {
        runs: Runs::unlimited(scratch.path()),
        to_the_end: true,
        repeats_findings: false,
        ..setup.options.runner()
    };
    let workers = Workers::in_processes(recorder, None, 1).without_warnings();
    let id = RunId::default();
    let run = workers.perform_until(id, plan.clone(), &|| runner.stop_request(setup, id))?;

    let Some(folder) = run.folder().map(Path::new) else {
        let (_, why) = run.cause.unwrap_or_default();
        return Err(Failure::Broken(anyhow!(why)));
    };
    let artifacts = RunFolder::open(folder)?.artifacts()?;
    let ending = artifacts.run_end.ending;
    Ok(control.judge(&ControlRecording {
        plan: &plan,
        events: &read_events(folder).map_err(Failure::Broken)?,
        injection: artifacts.injections.first(),
        is_cut_short: run.is_interrupted || !run.summary.left_out.is_zero(),
        has_unused_links: ending.is_some_and(|ending| ending.observations.has_unused_links),
    }))
}

fn read_events(folder: &Path) -> anyhow::Result<Vec<Event>> {
    let mut reader = EventReader::default();
    reader.feed(&fs::read(history_in(folder)).context("its history cannot be read")?);
    let mut events = Vec::new();
    while let Some(placed) = reader.next_event()? {
        events.push(placed.event);
    }
    Ok(events)
}

/// A control whose run broke off has shown nothing. If the system is at fault, the seeds say so.
fn not_made(failure: &impl ToString) -> ControlOutcome {
    let text = failure.to_string();
    let first_line = text.lines().next().unwrap_or_default();
    ControlOutcome::unchecked(format!("its control broke off ({first_line})"))
}

fn describe_activity(control: Control) -> &'static str {
    match control {
        Control::Cut => "checking that cuts reach the system",
        Control::Wipe => "checking that the system keeps its data in {data}",
    }
}
