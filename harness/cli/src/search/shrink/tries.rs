//! Runs smaller plans side by side, and keeps the last run that shows the finding.

use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use tempfile::TempDir;
use testimony_engine::{Plan, RunSpec};

use super::ShrinkOptions;
use super::allowance::Allowance;
use super::fairness;
use super::recorded::size_of;
use super::symptom::Symptom;
use crate::campaign::repetition::interleaved;
use crate::campaign::schedule::RunId;
use crate::campaign::workers::{StopRequest, Workers};
use crate::files::disk;
use crate::files::run_folder::RunFolder;
use crate::files::runs::{Hold, Runs};
use crate::judge::decided_run::DecidedRun;
use crate::judge::rate::Rate;
use crate::running::runner::Runner;
use crate::shell::console::PROGRESS_SECONDS;
use crate::shell::failure::Failure;
use crate::shell::interrupts::{self, OnSecondInterrupt};
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, limits, pool};

pub(super) struct Tries<'a> {
    options: &'a ShrinkOptions,
    /// The folder of the run being shrunk. Each better run is noted there, so that a later `shrink`
    /// can resume.
    original: &'a RunFolder,
    pub(super) symptom: Symptom,
    pub(super) best: DecidedRun,
    /// Whether a smaller plan has been found, so that `best` is no longer the starting run.
    pub(super) has_shrunk: bool,
    pub(super) allowance: Allowance,
    /// The seconds that are kept back for a second run of the best plan.
    reserve: f64,
    /// How many interleavings have been tried besides a plan's own.
    interleavings: u64,
    workers: Workers<'a>,
    jobs: usize,
    silence: Stopwatch,
    _scratch: TempDir,
    _hold: Hold,
}

/// A run that shows the finding.
struct Hit {
    /// The index of this run's plan among the plans that were tried.
    place: usize,
    folder: RunFolder,
    seconds: f64,
}

/// The state that the threads share while they try a list of plans.
struct Batch<'a, P> {
    plans: P,
    allowance: &'a mut Allowance,
    hits: Vec<Hit>,
    failure: Option<Failure>,
}

impl<'a> Tries<'a> {
    pub(super) fn new(
        options: &'a ShrinkOptions,
        original: &'a RunFolder,
        symptom: Symptom,
        best: DecidedRun,
        allowance: Allowance,
    ) -> Result<Self, Failure> {
        interrupts::listen(OnSecondInterrupt::Count);

        fs::create_dir_all(&options.out)?;
        let scratch = tempfile::tempdir_in(&options.out)?;
        let mut runner = Runner::new(Runs::unlimited(scratch.path()), &options.limits);
        runner.repeats_findings = false;

        // A busy machine disturbs runs in real time, so there each node gets a core.
        let cores_each = if best.plan().lab_kind().row().repeatable {
            1
        } else {
            best.plan().nodes as usize
        };
        let jobs = match options.jobs {
            Some(jobs) => usize::from(jobs),
            None => (limits::cores() / cores_each).max(1),
        };

        Ok(Tries {
            options,
            original,
            symptom,
            workers: Workers::in_processes(runner, Some(RunFolder::open(best.folder())?), jobs),
            best,
            has_shrunk: false,
            allowance,
            reserve: 0.0,
            interleavings: 0,
            jobs,
            silence: Stopwatch::start(),
            _scratch: scratch,
            _hold: Hold::on(original.path()),
        })
    }

    pub(super) fn best_folder(&self) -> Result<RunFolder, Failure> {
        RunFolder::open(self.best.folder())
    }

    pub(super) fn is_over(&self) -> bool {
        self.allowance.is_stage_over()
    }

    /// Runs each plan up to `times` times, and makes the first run that shows the finding the new
    /// best. Returns the index of its plan, if there was one.
    pub(super) fn try_candidates(
        &mut self,
        plans: &[(&str, Plan)],
        times: u64,
    ) -> Result<Option<usize>, Failure> {
        let mut plan_indexes = Vec::new();
        let mut candidates = Vec::new();
        for (index, (_, plan)) in plans.iter().enumerate() {
            if let Some(plan) = self.symptom.original.fit(plan) {
                plan_indexes.push(index);
                candidates.push(plan);
            }
        }

        // Try the plan's own interleaving first, which repeats the run up to the first change.
        let first_unused = self.reserve_interleavings(times);
        let attempts = candidates.iter().flat_map(|plan| {
            (0..times).map(move |attempt| match attempt {
                0 => plan.clone(),
                _ => interleaved(plan, first_unused + attempt),
            })
        });
        let mut hits = self.run(attempts, 1)?.into_iter();
        let Some(hit) = hits.next() else {
            return Ok(None);
        };
        for other in hits {
            disk::remove(other.folder.path())?;
        }

        // Each plan had `times` attempts in a row.
        let index = plan_indexes[hit.place / usize::try_from(times).unwrap_or(1)];
        self.replace_best(&hit)?;

        self.allowance.note_gain();
        let (what, _) = plans[index];
        console::progress(&format!("shrunk to {} (step: {what})", size_of(&self.best)));
        self.silence = Stopwatch::start();
        Ok(Some(index))
    }

    /// Makes the run of `hit` the best one, and removes the folder of the previous best.
    fn replace_best(&mut self, hit: &Hit) -> Result<(), Failure> {
        let kept = hit.folder.move_into(&self.options.out)?;
        self.original.note_shrunk(kept.path());
        let better = DecidedRun::load(kept, &self.options.limits)?;
        let worse = std::mem::replace(&mut self.best, better);
        // The run from which shrinking started is never removed.
        if std::mem::replace(&mut self.has_shrunk, true) {
            disk::remove(worse.folder())?;
        }

        // Keep back the time that the best plan needs for its second run.
        if self.best.plan().lab_kind().row().repeatable {
            self.reserve = hit.seconds;
        }
        Ok(())
    }

    /// Measures how often other interleavings of the best plan show the finding. Stops after
    /// `enough` hits or `most` runs.
    pub(super) fn rate(&mut self, enough: u64, most: u64) -> Result<Rate, Failure> {
        self.allowance.begin_stage(most);
        let first = self.reserve_interleavings(most);
        let made = self.allowance.made;
        let best = self.best.plan().clone();
        let plans = (1..=most).map(|more| interleaved(&best, first + more));
        let hits = self.run(plans, usize::try_from(enough).unwrap_or(usize::MAX))?;
        hits.iter()
            .try_for_each(|hit| disk::remove(hit.folder.path()))?;
        Ok(Rate {
            hits: hits.len() as u64,
            runs: self.allowance.made - made,
        })
    }

    /// Reserves `count` unused interleaving numbers, and returns the offset at which they begin.
    fn reserve_interleavings(&mut self, count: u64) -> u64 {
        self.interleavings += count;
        self.interleavings - count
    }

    /// Runs the plans in order until `enough` have shown the finding, and returns those in order.
    fn run(
        &mut self,
        plans: impl Iterator<Item = RunSpec> + Send,
        enough: usize,
    ) -> Result<Vec<Hit>, Failure> {
        let watch = self.allowance.watch;
        let seconds = self.allowance.seconds_max - self.reserve;
        let is_late = || watch.seconds() > seconds || interrupts::count() > 0;
        let stop_request = || {
            if is_late() {
                StopRequest::Kill
            } else {
                StopRequest::None
            }
        };

        let workers = &self.workers;
        let symptom = &self.symptom;
        let state = Mutex::new(Batch {
            plans: plans.enumerate(),
            allowance: &mut self.allowance,
            hits: Vec::new(),
            failure: None,
        });
        let lock = || state.lock().unwrap_or_else(PoisonError::into_inner);

        let work = || loop {
            let Some((place, plan)) = lock().next_plan(enough, is_late) else {
                break;
            };
            match try_plan(workers, symptom, place, &plan, &stop_request) {
                Ok(Some(hit)) => lock().hits.push(hit),
                Ok(None) => {}
                Err(failure) => lock().failure = Some(failure),
            }
        };

        let silence = &mut self.silence;
        let best = size_of(&self.best);
        pool::run_on_threads(self.jobs, &work, &mut || {
            if silence.seconds() > PROGRESS_SECONDS {
                let made = lock().allowance.made;
                let now = watch.seconds();
                console::progress(&format!(
                    "{now:.0} s: {made} tries; the smallest so far has {best}"
                ));
                *silence = Stopwatch::start();
            }
        });

        let mut batch = state.into_inner().unwrap_or_else(PoisonError::into_inner);
        if batch.failure.is_some() || is_late() {
            batch.allowance.give_up();
        }
        if let Some(failure) = batch.failure {
            return Err(failure);
        }
        batch.hits.sort_by_key(|hit| hit.place);
        Ok(batch.hits)
    }
}

impl<P: Iterator> Batch<'_, P> {
    /// Takes the next plan and one try of the allowance, unless the batch is over.
    fn next_plan(&mut self, enough: usize, is_late: impl Fn() -> bool) -> Option<P::Item> {
        let next = self.plans.next()?;
        if self.hits.len() >= enough || self.failure.is_some() || is_late() {
            return None;
        }
        self.allowance.take().then_some(next)
    }
}

/// Runs one plan. Its folder is kept only if it shows the finding, and a fixed system could pass.
fn try_plan(
    workers: &Workers<'_>,
    symptom: &Symptom,
    place: usize,
    plan: &RunSpec,
    stop_request: &dyn Fn() -> StopRequest,
) -> Result<Option<Hit>, Failure> {
    let watch = Stopwatch::start();
    let run = workers.perform_until(RunId::default(), plan.clone(), stop_request)?;
    let Some(folder) = run.folder().map(Path::new) else {
        return Ok(None);
    };

    let findings = match RunFolder::open(folder) {
        Ok(folder) => folder.findings().unwrap_or_default(),
        Err(_) => Vec::new(),
    };
    let is_shown = symptom.is_shown(run.signature.as_deref(), &findings, || run.harm);
    if !is_shown || !fairness::could_pass(plan, &run.proofs, &run.summary) {
        disk::remove(folder)?;
        return Ok(None);
    }

    Ok(Some(Hit {
        place,
        folder: RunFolder::open(folder)?,
        seconds: watch.seconds(),
    }))
}
