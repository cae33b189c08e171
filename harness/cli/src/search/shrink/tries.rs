//! Runs smaller plans side by side, and keeps the last run that shows the finding.

use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use tempfile::TempDir;
use testimony_engine::{Plan, RunSpec};

use super::fairness;
use super::recorded::size_of;
use super::symptom::Symptom;
use super::{Allowance, ShrinkOptions};
use crate::campaign::repetition::interleaved;
use crate::campaign::schedule::RunId;
use crate::campaign::workers::{StopRequest, Workers};
use crate::files::disk;
use crate::files::run_folder::RunFolder;
use crate::files::runs::{Hold, Runs};
use crate::judge::judged_run::JudgedRun;
use crate::running::runner::Runner;
use crate::shell::console::PROGRESS_SECONDS;
use crate::shell::failure::Failure;
use crate::shell::interrupts::{self, OnSecondInterrupt};
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, limits, pool};

pub(super) struct Tries<'a> {
    options: &'a ShrinkOptions,
    /// The run that is being shrunk. It notes each better one, so that a later call can go on.
    original: &'a RunFolder,
    pub(super) symptom: Symptom,
    pub(super) best: JudgedRun,
    /// Whether that run is one of these tries.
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
    /// The place of its plan among those that were tried.
    place: usize,
    folder: RunFolder,
    seconds: f64,
}

impl<'a> Tries<'a> {
    pub(super) fn new(
        options: &'a ShrinkOptions,
        original: &'a RunFolder,
        symptom: Symptom,
        best: JudgedRun,
        allowance: Allowance,
    ) -> Result<Self, Failure> {
        interrupts::listen(OnSecondInterrupt::Count);
        fs::create_dir_all(&options.out)?;
        let scratch = tempfile::tempdir_in(&options.out)?;
        let mut runner = Runner::new(Runs::unlimited(scratch.path()), &options.limits);
        runner.repeats_findings = false;
        // Real time does not wait for a busy core, so there each node gets one.
        let cores_each = match best.plan().lab_kind().row().repeatable {
            true => 1,
            false => best.plan().nodes as usize,
        };
        let jobs = options
            .jobs
            .map_or((limits::cores() / cores_each).max(1), usize::from);
        Ok(Tries {
            options,
            original,
            symptom,
            workers: Workers::apart(runner, Some(RunFolder::open(best.folder())?), jobs),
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
        self.allowance.is_spent()
    }

    /// Tries each plan so many `times`, and takes the first that shows the finding as the best.
    /// Returns whether one did.
    pub(super) fn first_of(&mut self, plans: &[(&str, Plan)], times: u64) -> Result<bool, Failure> {
        let first = self.more_interleavings(times);
        // A run in its own interleaving is the same up to the first change.
        let varied = |plan: &RunSpec, time| match time {
            0 => plan.clone(),
            _ => interleaved(plan, first + time),
        };
        let mut names = Vec::new();
        let mut fitted = Vec::new();
        for (what, plan) in plans {
            if let Some(plan) = self.symptom.original.fit(plan) {
                names.push(what);
                fitted.push(plan);
            }
        }
        let all = fitted
            .iter()
            .flat_map(|plan| (0..times).map(move |time| varied(plan, time)));
        let hits = self.run(all, 1)?;
        let mut hits = hits.into_iter();
        let Some(hit) = hits.next() else {
            return Ok(false);
        };
        hits.try_for_each(|other| disk::remove(other.folder.path()))?;
        let kept = hit.folder.move_into(&self.options.out)?;
        self.original.note_shrunk(kept.path());
        let better = JudgedRun::of(kept, &self.options.limits)?;
        let worse = std::mem::replace(&mut self.best, better);
        if std::mem::replace(&mut self.has_shrunk, true) {
            disk::remove(worse.folder())?;
        }
        if self.best.plan().lab_kind().row().repeatable {
            self.reserve = hit.seconds;
        }
        let what = names[hit.place / usize::try_from(times).unwrap_or(1)];
        console::progress(&format!("{what}: {}", size_of(&self.best)));
        self.silence = Stopwatch::start();
        Ok(true)
    }

    /// How many other interleavings of the best plan show the finding, of how many.
    pub(super) fn rate(&mut self, enough: u64, most: u64) -> Result<(u64, u64), Failure> {
        let (first, made) = (self.more_interleavings(most), self.allowance.made);
        let best = self.best.plan().clone();
        let plans = (1..=most).map(|more| interleaved(&best, first + more));
        let hits = self.run(plans, usize::try_from(enough).unwrap_or(usize::MAX))?;
        hits.iter()
            .try_for_each(|hit| disk::remove(hit.folder.path()))?;
        Ok((hits.len() as u64, self.allowance.made - made))
    }

    fn more_interleavings(&mut self, count: u64) -> u64 {
        self.interleavings += count;
        self.interleavings - count
    }

    /// Runs the plans in order until `enough` have shown the finding, and returns those in order.
    fn run(
        &mut self,
        plans: impl Iterator<Item = RunSpec> + Send,
        enough: usize,
    ) -> Result<Vec<Hit>, Failure> {
        let (watch, seconds) = (
            self.allowance.watch,
            self.allowance.seconds_max - self.reserve,
        );
        let is_late = || watch.seconds() > seconds || interrupts::count() > 0;
        let stop_request = || {
            if is_late() {
                StopRequest::Kill
            } else {
                StopRequest::None
            }
        };
        let (workers, symptom) = (&self.workers, &self.symptom);
        let state = Mutex::new((plans.enumerate(), &mut self.allowance, Vec::new(), Ok(())));
        let lock = || state.lock().unwrap_or_else(PoisonError::into_inner);
        let next = || {
            let (plans, allowance, hits, worked) = &mut *lock();
            let next = plans
                .next()
                .filter(|_| hits.len() < enough && worked.is_ok())?;
            (!is_late() && allowance.take()).then_some(next)
        };
        let try_one = |place, plan: RunSpec| {
            let watch = Stopwatch::start();
            let run = workers.perform_until(RunId::default(), plan.clone(), &stop_request)?;
            let Some(folder) = run.folder().map(Path::new) else {
                return Ok(());
            };
            let findings = RunFolder::open(folder).map(|it| it.findings().unwrap_or_default());
            let findings = findings.unwrap_or_default();
            let is_shown = symptom.is_shown(run.signature.as_deref(), &findings, || run.harm);
            if is_shown && fairness::could_pass(&plan, &run.proofs, &run.summary) {
                lock().2.push(Hit {
                    place,
                    folder: RunFolder::open(folder)?,
                    seconds: watch.seconds(),
                });
            } else {
                disk::remove(folder)?;
            }
            Ok::<(), Failure>(())
        };
        let work = || {
            while let Some((place, plan)) = next() {
                if let Err(failure) = try_one(place, plan) {
                    lock().3 = Err(failure);
                }
            }
        };
        let (silence, best) = (&mut self.silence, size_of(&self.best));
        pool::run_on_threads(self.jobs, &work, &mut || {
            if silence.seconds() > PROGRESS_SECONDS {
                let (made, now) = (lock().1.made, watch.seconds());
                console::progress(&format!(
                    "{now:.0} s: {made} tries; the smallest so far has {best}"
                ));
                *silence = Stopwatch::start();
            }
        });
        let (_, allowance, mut hits, worked) =
            state.into_inner().unwrap_or_else(PoisonError::into_inner);
        if worked.is_err() || is_late() {
            allowance.give_up();
        }
        hits.sort_by_key(|hit| hit.place);
        worked.map(|()| hits)
    }
}
