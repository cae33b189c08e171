//! Records the findings of a hunt whose runs are over, and shrinks the first.

mod harm;
#[cfg(feature = "cli")]
mod virtual_repeat;

use std::time::Duration;

use testimony_engine::LabKind;
use testimony_report::RunOutcome;
use testimony_sim::Simulator;

use super::Hunter;
use super::setup::{HuntOptions, Shrinking};
use crate::answer::ShrinkEnding;
use crate::campaign::account::cause::Found;
use crate::campaign::review::Review;
use crate::files::run_folder::RunFolder;
use crate::running::rendered_run::RenderedRun;
use crate::running::runner::Runner;
use crate::running::simulation;
use crate::search::shrink::{self, ShrinkOptions, Shrunk};
use crate::shell::failure::Failure;
use crate::shell::{console, interrupts};

/// The most causes whose smallest run gets a recording after a hunt in the simulator.
const CAUSES_KEPT: usize = 10;

/// The run whose report a hunt shows.
pub(crate) struct FirstFinding {
    pub(crate) found: Found,
    pub(crate) run: RenderedRun,
    /// Whether a stored regression plan has failed again.
    pub(crate) is_regression: bool,
    /// Whether a user's protocol gave another run for the same plan. The finding can then be
    /// neither repeated nor shrunk.
    pub(crate) is_erratic: bool,
}

impl Hunter {
    /// Records the smallest run of each finding and of each unexplained symptom, for the page to
    /// link to. Returns the first finding.
    pub(super) fn keep_findings(
        &mut self,
        options: &HuntOptions<'_>,
    ) -> Result<Option<FirstFinding>, Failure> {
        let review = Review::new(self.sweep.results());
        let has_finding = !review.findings.is_empty();
        let unexplained = review
            .troubles
            .into_iter()
            .filter(|trouble| trouble.cause.open);
        let groups = review
            .findings
            .into_iter()
            .chain(unexplained)
            .chain(review.known);
        let smallest: Vec<Found> = groups
            .take(CAUSES_KEPT)
            .map(|group| group.cause.smallest)
            .collect();

        // Record the first finding last, so that pruning for the others cannot remove it.
        let mut runner = options.runner();
        let mut first = None;
        for found in smallest.into_iter().rev() {
            first = self.record(&found, &mut runner).map(|run| (found, run));
        }
        if !has_finding {
            return Ok(None);
        }
        let Some((found, run)) = first else {
            return Ok(None);
        };

        let mut is_erratic = false;
        if let Ok(recorded) = RunFolder::open(run.folder.as_ref()) {
            recorded.point_latest_here(&options.storage.out);
            is_erratic = self::is_erratic(options.simulator, &recorded, &run)?;
        }
        Ok(Some(FirstFinding {
            found,
            run,
            is_regression: self.is_regression,
            is_erratic,
        }))
    }

    /// The rendered report of a failed run. A simulated run has no folder yet, and is run again to
    /// write one.
    fn record(&mut self, found: &Found, runner: &mut Runner<'_>) -> Option<RenderedRun> {
        let run = self.examples.take(found.id(), &found.folder)?;
        if run.rendered.is_some() {
            return run.rendered;
        }
        let plan = run.plan.filter(|plan| plan.lab_kind().is_simulated())?;
        let decided = runner.perform(&plan);
        let decided = decided.inspect_err(console::tell_failure);
        let rendered = RenderedRun::render(&decided.ok()?);
        self.sweep.amend(|results| {
            results.change_run(found.id(), &|kept| {
                if kept.folder.is_empty() {
                    kept.folder.clone_from(&rendered.folder);
                    kept.harm.clone_from(&rendered.harm);
                }
            });
        });
        Some(rendered)
    }

    /// Shrinks the first finding, if the options ask for that and there is time.
    pub(super) fn shrink(
        &mut self,
        options: &HuntOptions<'_>,
        first: &FirstFinding,
    ) -> Option<Shrunk> {
        let within = match options.shrinking {
            Shrinking::Never => return None,
            Shrinking::IfNew(_) if first.is_regression => return None,
            Shrinking::IfNew(within) => Some(within),
            Shrinking::InTimeLeft => None,
        };
        if first.is_erratic || interrupts::count() > 0 {
            return None;
        }

        let folder = self.repeatable_folder(options, first)?;
        let mut time_left = None;
        if within.is_some() {
            console::progress(&format!("shrinking {folder}"));
        } else {
            time_left = self.time_left();
            if time_left.is_some_and(|left| left.is_zero()) {
                console::progress("the time of --for is used up, so the finding is not shrunk");
                return None;
            }
            console::progress(&format!("shrinking {folder}; skip this with --no-shrink"));
        }

        let shrunk = shrink::shrink(&ShrinkOptions {
            within,
            time_left,
            jobs: options.jobs,
            simulator: options.simulator,
            ..ShrinkOptions::of(folder.as_ref(), &options.storage.out, options.limits)
        });
        let shrunk = shrunk
            .inspect_err(console::tell_failure)
            .ok()?;
        self.sweep.amend(|results| {
            results.change_run(first.found.id(), &|kept| {
                kept.shrunk_faults = Some(shrunk.fault_names.clone());
            });
        });

        let folder = shrunk.folder.display().to_string();
        self.sweep.amend(|results| {
            results.change_run(first.found.id(), &|kept| {
                kept.shrunk = Some(folder.clone());
                kept.is_partly_shrunk = shrunk.ending != ShrinkEnding::Finished;
            });
        });
        Some(shrunk)
    }

    /// The folder of a run that has the finding, and replays exactly. For a finding in real time,
    /// the virtual lab is searched for one.
    fn repeatable_folder(&self, options: &HuntOptions<'_>, first: &FirstFinding) -> Option<String> {
        let results = self.sweep.results();
        let lab = first.found.lab.as_ref().unwrap_or(&results.subject.lab);
        if LabKind::of(lab).row().repeatable {
            return Some(first.run.folder.clone());
        }
        #[cfg(feature = "cli")]
        return virtual_repeat::folder(
            options.runner(),
            results,
            &first.run.folder,
            self.time_left(),
        );
        #[cfg(not(feature = "cli"))]
        None
    }

    /// What is left of the hunt's time.
    fn time_left(&self) -> Option<Duration> {
        let limit = self.sweep.stop.duration?;
        Some(self.sweep.watch.left_of(limit))
    }
}

/// Whether the recorded run is of a user's protocol that is not deterministic. Our tests show that
/// the bundled ones are.
fn is_erratic(
    simulator: Simulator,
    recorded: &RunFolder,
    run: &RenderedRun,
) -> Result<bool, Failure> {
    let plan = match recorded.plan() {
        Ok(plan) if plan.target == Simulator::OWN_TARGET => plan,
        _ => return Ok(false),
    };
    Ok(run.case.outcome != RunOutcome::Violation || !simulation::repeats(simulator, &plan)?)
}
