//! The loop over the seeds of one shard, which `run`, `hunt` and `simulate` share. It makes several
//! runs at a time, counts them, shows the progress, and keeps the shard's file up to date.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use testimony_report::{RunOutcome, counted};

use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Schedule, Seeds};
use crate::files::disk::write_to;
use crate::shell::console::{Bar, TOLD_EVERY};
use crate::shell::failure::Failure;
use crate::shell::interrupts::{self, Second};
use crate::shell::processor::Processor;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, pool};

/// So many violations reach the shard's file at once. Later ones wait for a second or so.
const SAVED_AT_ONCE: u64 = 100;
const BAR_STEPS: u32 = 1_000;
/// How often a job that waits for the processor looks again.
const POLL: Duration = Duration::from_millis(100);

/// Which runs to make, and how.
pub(crate) struct Sweep<'a> {
    pub(crate) seeds: Seeds,
    /// No run but the first begins after this time.
    pub(crate) duration: Option<Duration>,
    /// A run with this outcome or a worse one ends the sweep.
    pub(crate) stops_at: Option<RunOutcome>,
    pub(crate) jobs: usize,
    /// Whether a run begins beside others only while the processor has room.
    pub(crate) follows_load: bool,
    pub(crate) place: Place,
    /// Where a shard keeps its file.
    pub(crate) out: &'a Path,
    pub(crate) watch: Stopwatch,
}

/// Where the runs are made.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// They are simulated and leave no folder, and count in the order of their seeds.
    Memory,
    /// One after the other in this process. Each has its own bar and its own way to be interrupted.
    Here,
    /// Each in a process of its own.
    Workers,
}

/// Makes the run of a seed. An error ends the sweep.
pub(crate) type Perform<'a> = dyn Fn(RunId) -> Result<RunResult, Failure> + Sync + 'a;
/// Adds a run to the results, and does what else the command does with it. Returns whether the
/// sweep is to go on.
pub(crate) type Count<'a> = dyn FnMut(&mut Results, RunResult) -> bool + Send + 'a;

/// How a sweep ended, if not by itself.
#[derive(Default)]
pub(crate) struct Swept {
    pub(crate) is_interrupted: bool,
    pub(crate) failure: Option<Failure>,
}

/// What the jobs share.
struct Shared<'a, 'b> {
    sweep: &'a Sweep<'a>,
    schedule: Schedule<Result<RunResult, Failure>>,
    results: &'a mut Results,
    count: &'a mut Count<'b>,
    swept: Swept,
    /// Whether the time ended the sweep.
    is_timed_out: bool,
    /// How many runs are in progress.
    running: usize,
    processor: Processor,
    bar: Option<Bar>,
    /// When the sweep began, when a line is next due, and when the shard's file is, in seconds.
    begun_at: f64,
    line_due: f64,
    file_due: f64,
}

impl Sweep<'_> {
    /// Makes the runs until the seeds or the time are used up, or something ends the sweep.
    pub(crate) fn run(
        &self,
        results: &mut Results,
        make: &Perform<'_>,
        count: &mut Count<'_>,
    ) -> Swept {
        let (is_alone, in_memory) = (self.place == Place::Here, self.place == Place::Memory);
        if in_memory {
            interrupts::listen(Second::Exits);
        } else if self.seeds.planned() != Some(1) || !is_alone {
            interrupts::listen(Second::IsCounted);
        }
        let (bar, now) = (|| Bar::of(BAR_STEPS.into()), self.watch.seconds());
        let shared = Mutex::new(Shared {
            sweep: self,
            schedule: Schedule::new(self.seeds.clone(), in_memory),
            results,
            count,
            swept: Swept::default(),
            is_timed_out: false,
            running: 0,
            processor: Processor::watch(),
            bar: (!is_alone).then(bar).flatten(),
            begun_at: now,
            line_due: if is_alone { f64::MAX } else { now + TOLD_EVERY },
            file_due: 0.0,
        });
        lock(&shared).tick();
        let planned = self.seeds.planned().and_then(|it| usize::try_from(it).ok());
        let (jobs, work) = (self.jobs.min(planned.unwrap_or(usize::MAX)), || {
            work(&shared, make);
        });
        match is_alone {
            true => work(),
            false => pool::side_by_side(jobs, &work, &mut || lock(&shared).tick()),
        }
        shared
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner)
            .end()
    }

    /// Writes the shard's file, if this is a shard. A reader never sees half of it.
    pub(crate) fn save(&self, results: &mut Results) {
        results.seconds = self.watch.seconds();
        let Some(path) = self.file() else { return };
        let fresh = path.with_extension("part");
        let write = || {
            fs::create_dir_all(self.out)?;
            write_to(&fresh, |out| out.write_all(results.to_json().as_bytes()))?;
            Ok(fs::rename(&fresh, &path)?)
        };
        console::survive(write());
    }

    fn file(&self) -> Option<PathBuf> {
        Some(self.out.join(self.seeds.shard?.file_name()))
    }
}

fn work(shared: &Mutex<Shared<'_, '_>>, make: &Perform<'_>) {
    let begin = || loop {
        let mut shared = lock(shared);
        if shared.has_room() {
            return shared.begin();
        }
        drop(shared);
        std::thread::park_timeout(POLL);
    };
    while let Some((ticket, id)) = begin() {
        let result = make(id);
        lock(shared).finish(ticket, result);
    }
}

fn lock<'m, 'a, 'b>(shared: &'m Mutex<Shared<'a, 'b>>) -> MutexGuard<'m, Shared<'a, 'b>> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Shared<'_, '_> {
    fn has_room(&mut self) -> bool {
        !self.sweep.follows_load || self.running == 0 || self.processor.has_room()
    }

    fn begin(&mut self) -> Option<(u64, RunId)> {
        self.hear_interrupts();
        let is_over = |time: Duration| self.sweep.watch.seconds() >= time.as_secs_f64();
        let is_late = self.schedule.begun() > 0 && self.sweep.duration.is_some_and(is_over);
        if is_late {
            self.is_timed_out |= !self.schedule.is_closed();
            self.schedule.close();
        }
        self.schedule.begin().inspect(|_| self.running += 1)
    }

    fn hear_interrupts(&mut self) {
        if interrupts::count() == 0 || self.swept.is_interrupted {
            return;
        }
        self.swept.is_interrupted = true;
        self.schedule.close();
        if self.sweep.place != Place::Here {
            console::tell(
                "interrupted: ending the runs that have begun; press Ctrl-C again to stop at once",
            );
        }
    }

    fn finish(&mut self, ticket: u64, result: Result<RunResult, Failure>) {
        self.running -= 1;
        let stops = |run: &RunResult| self.sweep.stops_at.is_some_and(|it| run.counts_as() >= it);
        let is_last = result.as_ref().map_or(true, stops);
        for result in self.schedule.finish(ticket, result, is_last) {
            match result {
                Ok(run) => self.count(run),
                Err(failure) => drop(self.swept.failure.get_or_insert(failure)),
            }
        }
        self.tick();
    }

    fn count(&mut self, run: RunResult) {
        let (is_interrupted, is_red) =
            (run.is_interrupted, run.counts_as() == RunOutcome::Violation);
        let causes = self.results.own().causes.len();
        if !(self.count)(self.results, run) || is_interrupted {
            self.schedule.close();
        }
        self.swept.is_interrupted |= is_interrupted;
        let is_new = self.results.own().causes.len() > causes;
        if is_red && (is_new || self.results.count(RunOutcome::Violation) <= SAVED_AT_ONCE) {
            self.file_due = 0.0;
        }
    }

    /// Shows the progress and saves the results, as far as either is due.
    fn tick(&mut self) {
        self.hear_interrupts();
        let now = self.sweep.watch.seconds();
        if let Some(bar) = &self.bar {
            let (share, words) = self.progress(now);
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "the share is between 0 and 1"
            )]
            bar.show((share * f64::from(BAR_STEPS)) as u64, words);
        } else if now >= self.line_due {
            self.line_due = now + TOLD_EVERY;
            console::progress(&format!("{now:.0} s: {}", self.progress(now).1));
        }
        if now >= self.file_due {
            self.sweep.save(self.results);
            // However long the file gets, a twentieth of the time goes into writing it.
            self.file_due = now + (20.0 * (self.sweep.watch.seconds() - now)).max(1.0);
        }
    }

    /// The share of the work that is done, and the same in words.
    fn progress(&self, now: f64) -> (f64, String) {
        let (runs, planned) = (self.results.runs(), self.sweep.seeds.planned());
        let spent = now - self.begun_at;
        let by_runs = planned.filter(|_| runs > 0);
        let by_runs = by_runs.map(|it| spent * it.saturating_sub(runs) as f64 / runs as f64);
        let by_time = self
            .sweep
            .duration
            .map(|it| (it.as_secs_f64() - now).max(0.0));
        let left = by_runs.into_iter().chain(by_time).reduce(f64::min);
        let done = match planned {
            Some(planned) => format!("{runs} of {}", counted(planned, "run")),
            None => counted(runs, "run"),
        };
        let findings = counted(self.results.count(RunOutcome::Violation), "finding");
        if self.running > 0 && (self.schedule.is_closed() || by_time.is_some_and(|it| it <= 0.0)) {
            return (
                1.0,
                format!("{done}, {findings}; waiting for the runs that have begun"),
            );
        }
        match left.and_then(|it| Duration::try_from_secs_f64(it.ceil()).ok()) {
            Some(left) => (
                spent / (spent + left.as_secs_f64()).max(f64::MIN_POSITIVE),
                format!(
                    "{done}, {findings}, {} left",
                    humantime::format_duration(left)
                ),
            ),
            None => (0.0, format!("{done}, {findings}")),
        }
    }

    fn end(self) -> Swept {
        let account = self.results.own();
        let has_made_all = account.planned.is_some_and(|it| account.runs >= it);
        let is_cut_short = self.swept.failure.is_some() || self.swept.is_interrupted;
        account.finished = (has_made_all || self.is_timed_out) && !is_cut_short;
        self.sweep.save(self.results);
        self.swept
    }
}
