//! The one loop that makes many runs. A command gives it a source of runs and a rule for stopping.
//! It makes several at a time, enters them into the ledger, shows the progress, and keeps the files
//! of the results up to date.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use testimony_report::{RunOutcome, counted};

use crate::campaign::results::Results;
use crate::campaign::review::Review;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Schedule, Seeds};
use crate::campaign::subject::Subject;
use crate::campaign::views::files::ResultFiles;
use crate::shell::console::{Bar, PROGRESS_SECONDS, activity, warnings};
use crate::shell::failure::Failure;
use crate::shell::interrupts::{self, OnSecondInterrupt};
use crate::shell::processor::Processor;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, pool};

/// Up to this many violations, the result files are written right after each one. Later ones wait
/// for a few seconds.
const SAVED_AT_ONCE: u64 = 100;
const BAR_STEPS: u32 = 1_000;
/// How often a waiting job checks whether the CPU has spare capacity.
const POLL: Duration = Duration::from_millis(100);

/// The runs of one shard: those that are made, and those that are left. Its results change only
/// through its methods, which also write the files.
pub(crate) struct Sweep {
    results: Results,
    pub(crate) jobs: Jobs,
    pub(crate) stop: StopRule,
    pub(crate) files: ResultFiles,
    pub(crate) watch: Stopwatch,
    /// How many runs or findings the caller will be content with, if the seeds do not say so. It
    /// serves only to estimate the time that is left.
    pub(crate) wanted: Option<Wanted>,
    schedule: Schedule<Result<RunResult, Failure>>,
    /// Whether the warning that the result files cannot be written was printed already.
    has_complained: bool,
}

/// The count in the results at which a caller ends a sweep.
#[derive(Clone, Copy)]
pub(crate) enum Wanted {
    Runs(u64),
    Findings(u64),
}

/// How many runs go on at once, and where.
#[derive(Clone, Copy)]
pub(crate) struct Jobs {
    pub(crate) count: usize,
    place: Place,
    /// Whether a run begins beside others only while the processor has room.
    follows_load: bool,
}

/// What ends a sweep before its last seed.
#[derive(Clone, Copy)]
pub(crate) struct StopRule {
    /// No run but the first begins after this time.
    pub(crate) duration: Option<Duration>,
    /// The sweep stops after a run with this outcome or a worse one.
    pub(crate) outcome: Option<RunOutcome>,
}

/// Where the runs are made.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// The runs are simulated in memory, leave no folder, and are counted in seed order.
    Memory,
    /// The runs are made one after the other in this process. Each shows its own progress bar and
    /// handles interrupts itself.
    Here,
    /// Each run has a worker process of its own.
    Workers,
}

/// Makes the run of a seed. An error ends the sweep.
pub(crate) type Perform<'a> = dyn Fn(RunId) -> Result<RunResult, Failure> + Sync + 'a;
/// Gets each run once the results have counted it. Returns whether the sweep is to go on.
pub(crate) type AfterRun<'a> = dyn FnMut(&Results, RunResult) -> bool + Send + 'a;

/// The state that the threads of a sweep share.
struct Shared<'a, 'b> {
    sweep: &'a mut Sweep,
    after_run: &'a mut AfterRun<'b>,
    failure: Option<Failure>,
    /// Whether the time ended the sweep.
    is_timed_out: bool,
    /// How many runs are in progress.
    running: usize,
    processor: Processor,
    bar: Option<Bar>,
    /// How many runs the results had when the jobs began.
    runs_before: u64,
    /// When the jobs began, when the next progress line is due, and when the next save is due, in
    /// seconds.
    begun_at: f64,
    line_due: f64,
    file_due: f64,
}

impl Jobs {
    pub(crate) fn new(count: usize, place: Place) -> Self {
        Jobs {
            count,
            place,
            follows_load: false,
        }
    }

    /// Runs up to `count` worker processes at once, while the CPU has spare capacity.
    pub(crate) fn while_idle(count: usize) -> Self {
        Jobs {
            count,
            place: Place::Workers,
            follows_load: true,
        }
    }
}

impl Sweep {
    /// Prepares a sweep, and starts the clock of its time limit.
    pub(crate) fn new(
        subject: Subject,
        seeds: Seeds,
        jobs: Jobs,
        stop: StopRule,
        files: ResultFiles,
    ) -> Self {
        Sweep {
            results: Results::new(subject, &seeds),
            schedule: Schedule::new(seeds, jobs.place == Place::Memory),
            jobs,
            stop,
            files,
            watch: Stopwatch::start(),
            wanted: None,
            has_complained: false,
        }
    }

    pub(crate) fn results(&self) -> &Results {
        &self.results
    }

    pub(crate) fn into_results(self) -> Results {
        self.results
    }

    pub(crate) fn seeds(&self) -> &Seeds {
        self.schedule.seeds()
    }

    /// Limits the next call of [`run`](Self::run) to `more` runs.
    pub(crate) fn end_after(&mut self, more: u64) {
        self.schedule.end_after(more);
        self.wanted = Some(Wanted::Runs(self.results.runs() + more));
    }

    /// How many runs the sweep will probably have made at its end.
    fn expected_runs(&self) -> Option<u64> {
        match self.wanted {
            None => self.seeds().planned(),
            Some(Wanted::Runs(runs)) => Some(runs),
            Some(Wanted::Findings(findings)) => {
                let found = self.results.count(RunOutcome::Violation);
                (findings * self.results.runs()).checked_div(found)
            }
        }
    }

    /// Whether the run of any seed has begun.
    pub(crate) fn has_begun(&self) -> bool {
        self.schedule.begun() > 0
    }

    /// Whether the sweep's time is up. Always false before the first run has begun.
    pub(crate) fn is_late(&self) -> bool {
        let is_over = |time: Duration| self.watch.left_of(time).is_zero();
        self.has_begun() && self.stop.duration.is_some_and(is_over)
    }

    /// Adds a run that is outside the range of seeds.
    pub(crate) fn count(&mut self, run: &RunResult) {
        self.enter(run);
        self.save();
    }

    /// Changes the results otherwise than by a run.
    pub(crate) fn amend<T>(&mut self, change: impl FnOnce(&mut Results) -> T) -> T {
        let changed = change(&mut self.results);
        self.save();
        changed
    }

    fn enter(&mut self, run: &RunResult) {
        self.results.add(run);
        self.results.seconds = self.watch.seconds();
    }

    /// From now on a Ctrl-C lets the runs in progress end. A single run handles interrupts itself.
    pub(crate) fn listen_for_interrupts(&self) {
        match self.jobs.place {
            Place::Memory => interrupts::listen(OnSecondInterrupt::Exit),
            Place::Here if self.seeds().planned() == Some(1) => {}
            Place::Here | Place::Workers => interrupts::listen(OnSecondInterrupt::Count),
        }
    }

    /// Calls `make` for each seed, until the seeds or the time run out, or the sweep is stopped.
    ///
    /// # Errors
    /// The first failure of `make`. The results still have the other runs.
    pub(crate) fn run(
        &mut self,
        make: &Perform<'_>,
        after_run: &mut AfterRun<'_>,
    ) -> Result<(), Failure> {
        self.listen_for_interrupts();
        self.schedule.open();

        let thread_count = self.thread_count();
        let is_sequential = self.jobs.place == Place::Here;
        let shared = Mutex::new(self.shared_state(after_run));
        let mut report_progress = || lock(&shared).tick();

        report_progress();
        if is_sequential {
            work(&shared, make);
        } else {
            pool::run_on_threads(thread_count, &|| work(&shared, make), &mut report_progress);
        }

        let final_state = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
        final_state.end()
    }

    /// One thread for each job, but no more threads than runs.
    fn thread_count(&self) -> usize {
        match self.seeds().planned().map(usize::try_from) {
            Some(Ok(runs)) => self.jobs.count.min(runs),
            _ => self.jobs.count,
        }
    }

    /// Creates the state that the threads share, and starts to show the progress.
    fn shared_state<'a, 'b>(&'a mut self, after_run: &'a mut AfterRun<'b>) -> Shared<'a, 'b> {
        const NEVER: f64 = f64::MAX;

        let now = self.watch.seconds();
        let mut shared = Shared {
            runs_before: self.results.runs(),
            sweep: self,
            after_run,
            failure: None,
            is_timed_out: false,
            running: 0,
            processor: Processor::watch(),
            bar: None,
            begun_at: now,
            line_due: NEVER,
            file_due: 0.0,
        };

        // A run in this process shows its own progress, so the sweep then shows none.
        if shared.sweep.jobs.place != Place::Here {
            shared.bar = Bar::of(BAR_STEPS.into());
            shared.line_due = now + PROGRESS_SECONDS;
        }
        shared
    }

    /// Writes the files of the results. If that fails, the outcome stays as it is.
    fn save(&mut self) {
        if self.files.is_empty() {
            return;
        }
        self.results.own().warnings.add_all(&warnings::printed());
        let written = self.files.write(&Review::new(&self.results));
        if !self.has_complained {
            self.has_complained = !console::warn_on_error(written);
        }
    }
}

fn work(shared: &Mutex<Shared<'_, '_>>, make: &Perform<'_>) {
    let begin = || loop {
        let mut shared = lock(shared);
        if shared.has_room() {
            return shared.begin();
        }
        drop(shared);
        std::thread::sleep(POLL);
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
        !self.sweep.jobs.follows_load || self.running == 0 || self.processor.has_room()
    }

    fn begin(&mut self) -> Option<(u64, RunId)> {
        self.check_interrupts();
        if self.sweep.is_late() {
            self.is_timed_out |= !self.sweep.schedule.is_closed();
            self.sweep.schedule.close();
        }
        self.sweep.schedule.begin().inspect(|_| self.running += 1)
    }

    fn check_interrupts(&mut self) {
        if interrupts::count() == 0 {
            return;
        }
        self.sweep.schedule.close();
        let was_heard = std::mem::replace(&mut self.sweep.results.own().interrupted, true);
        if !was_heard && self.sweep.jobs.place != Place::Here {
            console::tell(
                "interrupted: ending the runs that have begun; press Ctrl-C again to stop at once",
            );
        }
    }

    fn finish(&mut self, ticket: u64, result: Result<RunResult, Failure>) {
        self.running -= 1;
        let stops_at = self.sweep.stop.outcome;
        let stops = |run: &RunResult| stops_at.is_some_and(|outcome| run.counts_as() >= outcome);
        let is_last = result.as_ref().map_or(true, stops);
        for result in self.sweep.schedule.finish(ticket, result, is_last) {
            match result {
                Ok(run) => self.count(run),
                Err(failure) => drop(self.failure.get_or_insert(failure)),
            }
        }
        self.tick();
    }

    fn count(&mut self, run: RunResult) {
        let is_red = run.counts_as() == RunOutcome::Violation;
        let causes_before = self.sweep.results.own().causes.len();
        self.sweep.enter(&run);
        let is_new = self.sweep.results.own().causes.len() > causes_before;
        let results = &self.sweep.results;
        if !(self.after_run)(results, run) || results.is_interrupted() {
            self.sweep.schedule.close();
        }
        if is_red && (is_new || results.count(RunOutcome::Violation) <= SAVED_AT_ONCE) {
            self.file_due = 0.0;
        }
    }

    /// Shows the progress and saves the results, as far as either is due.
    fn tick(&mut self) {
        self.check_interrupts();
        let now = self.sweep.watch.seconds();
        if let Some(bar) = &self.bar {
            let (share, words) = self.progress(now);
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "the share is between 0 and 1"
            )]
            bar.show(
                (share * f64::from(BAR_STEPS)) as u64,
                words + &activity::describe_oldest_run(),
            );
        } else if now >= self.line_due {
            self.line_due = now + PROGRESS_SECONDS;
            let (_, words) = self.progress(now);
            console::progress(&format!(
                "{now:.0} s: {words}{}",
                activity::describe_oldest_run()
            ));
        }
        if now >= self.file_due {
            self.sweep.save();
            // Space the saves so that writing takes at most 1% of the time, however large the files
            // get.
            self.file_due = now + (100.0 * (self.sweep.watch.seconds() - now)).max(1.0);
        }
    }

    /// The fraction of the work done, and a label such as "3 of 9 runs, 1 finding, 8s left".
    fn progress(&self, now: f64) -> (f64, String) {
        let findings = counted(self.sweep.results.count(RunOutcome::Violation), "finding");
        let counts = format!("{}, {findings}", self.describe_run_count());

        let is_time_up = self
            .seconds_to_time_limit(now)
            .is_some_and(|seconds| seconds <= 0.0);
        let is_ending = self.sweep.schedule.is_closed() || is_time_up;
        if is_ending && self.running > 0 {
            return (1.0, format!("{counts}; waiting for the last runs to end"));
        }

        let Some(left) = self.estimate_time_left(now) else {
            return (0.0, counts);
        };
        let spent = now - self.begun_at;
        let fraction = spent / (spent + left.as_secs_f64()).max(f64::MIN_POSITIVE);
        let time = humantime::format_duration(left);
        (fraction, format!("{counts}, {time} left"))
    }

    /// Says how many runs are done, such as "3 of about 9 runs".
    fn describe_run_count(&self) -> String {
        let runs = self.sweep.results.runs();
        let is_estimate = matches!(self.sweep.wanted, Some(Wanted::Findings(_)));
        match self.sweep.expected_runs() {
            Some(all) if is_estimate => format!("{runs} of about {}", counted(all, "run")),
            Some(all) => format!("{runs} of {}", counted(all, "run")),
            None => counted(runs, "run"),
        }
    }

    /// The time until the last run ends or the time limit is reached, whichever comes first.
    fn estimate_time_left(&self, now: f64) -> Option<Duration> {
        let estimates = [
            self.seconds_for_remaining_runs(now),
            self.seconds_to_time_limit(now),
        ];
        let seconds = estimates.into_iter().flatten().reduce(f64::min)?;
        Duration::try_from_secs_f64(seconds.ceil()).ok()
    }

    /// How long the remaining runs take at the pace so far, if their number and the pace are known.
    fn seconds_for_remaining_runs(&self, now: f64) -> Option<f64> {
        let runs = self.sweep.results.runs();
        let remaining = self.sweep.expected_runs()?.saturating_sub(runs);
        let made = runs - self.runs_before;
        if made == 0 {
            return None;
        }
        Some((now - self.begun_at) * remaining as f64 / made as f64)
    }

    /// What is left of the time limit, if there is one.
    fn seconds_to_time_limit(&self, now: f64) -> Option<f64> {
        let limit = self.sweep.stop.duration?;
        Some((limit.as_secs_f64() - now).max(0.0))
    }

    fn end(self) -> Result<(), Failure> {
        let account = self.sweep.results.own();
        let has_made_all = account
            .planned
            .is_some_and(|planned| account.runs >= planned);
        let is_cut_short = self.failure.is_some() || account.interrupted;
        account.finished = (has_made_all || self.is_timed_out) && !is_cut_short;
        self.sweep.save();
        self.failure.map_or(Ok(()), Err)
    }
}
