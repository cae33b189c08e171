//! Runs the seeds of a hunt on several threads until the time is over, and shows how it goes.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use indicatif::ProgressBar;
use testimony_engine::hunt::Style;
use testimony_engine::span;
use testimony_report::RunOutcome;

use super::ground::Ground;
use super::tally::Tally;
use super::trial::{HuntRunner, HuntedRun};
use crate::shell::args::HuntArguments;
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{chance, limits, terminal};

const USUAL_DURATION: Duration = Duration::from_secs(600);
/// Where no bar can be shown, a line tells the progress of simulated runs after so many seconds.
const TOLD_EVERY: f64 = 15.0;
/// The runs that measure the failover have this seed, so that a seed gives the same plan wherever
/// the hunt begins.
const MEASURING_SEED: u64 = 0;

/// A hunt that is under way. Its threads share it.
struct Search<'a> {
    arguments: &'a HuntArguments,
    duration: Option<Duration>,
    watch: Stopwatch,
    tally: Tally,
    /// How many seeds were begun.
    begun: u64,
    /// A mistake of the user's, after which no run is begun.
    failure: Option<Failure>,
    bar: Option<ProgressBar>,
    /// When the progress was last told, in seconds.
    told_at: f64,
}

/// Measures the failover, and then runs seeds until the time is over or the hunt is decided.
pub(super) fn run(ground: &mut Ground<'_>) -> Result<Tally, Failure> {
    let arguments = ground.arguments;
    let first_seed = ground.first_seed.unwrap_or_else(chance::seed);
    let mut search = Search {
        arguments,
        duration: arguments
            .duration
            .or(arguments.runs.is_none().then_some(USUAL_DURATION)),
        watch: Stopwatch::start(),
        tally: Tally::new(&ground.usual, first_seed),
        begun: 0,
        failure: None,
        bar: None,
        told_at: 0.0,
    };
    search.measure(ground)?;
    search.tally.failover = span::format(ground.hunt.failover());
    if !search.is_decided() {
        let failover = &search.tally.failover;
        terminal::progress(&format!(
            "seeds from {first_seed}, for a failover of {failover}"
        ));
    }
    let usual_jobs = if ground.lab.row().repeatable {
        limits::cores()
    } else {
        1
    };
    let jobs = arguments.jobs.map_or(usual_jobs, usize::from).max(1);
    if ground.lab.is_simulated() || jobs > 1 {
        search.bar = terminal::sole_bar(100, "{msg}");
    }
    let search = Mutex::new(search);
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| work(ground, &search));
        }
    });
    search
        .into_inner()
        .unwrap_or_else(PoisonError::into_inner)
        .end()
}

fn work(ground: &Ground<'_>, search: &Mutex<Search<'_>>) {
    let mut trials = HuntRunner::new(ground, false);
    let next_seed = || lock(search).next_seed();
    while let Some(seed) = next_seed() {
        let draft = ground.hunt.draft(seed).map_err(Failure::usage);
        match draft
            .and_then(|draft| ground.plan(draft))
            .map(|plan| trials.run(plan))
        {
            Ok(Ok(trial)) => lock(search).count(trial),
            Ok(Err(failure)) => lock(search).failure = Some(failure),
            Err(failure) => lock(search).tally.add_unplanned(seed, &failure),
        }
    }
}

fn lock<'a, 'b>(search: &'a Mutex<Search<'b>>) -> MutexGuard<'a, Search<'b>> {
    search.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Search<'_> {
    /// A measuring run is counted only if it decides something: it has too few faults to be a test.
    fn measure(&mut self, ground: &mut Ground<'_>) -> Result<(), Failure> {
        for draft in ground.hunt.first_runs(MEASURING_SEED) {
            terminal::progress("measuring how long the cluster takes to replace its leader");
            let trial = HuntRunner::new(ground, true).run(ground.plan(draft)?)?;
            let failover = trial.failover;
            let is_finding = trial.assessed.outcome == RunOutcome::Violation;
            self.tally.has_answered |= trial.summary.completed() > 0;
            if is_finding || trial.is_interrupted || !self.tally.has_answered {
                self.tally.add(trial);
            }
            failover
                .into_iter()
                .for_each(|it| ground.hunt.set_failover(it));
            if failover.is_some() || self.is_decided() {
                break;
            }
        }
        Ok(())
    }

    fn is_decided(&self) -> bool {
        let has_found = !self.tally.causes.is_empty() && !self.arguments.keep_going;
        has_found || self.failure.is_some() || self.tally.is_interrupted || self.tally.is_hopeless()
    }

    /// The first seed is run however short the time is.
    fn next_seed(&mut self) -> Option<u64> {
        if self.is_decided() || (self.begun > 0 && self.percent() >= 100.0) {
            return None;
        }
        self.begun += 1;
        Some(self.tally.first_seed.wrapping_add(self.begun - 1))
    }

    /// How much of the time or of the seeds is spent.
    fn percent(&self) -> f64 {
        let of_time = self
            .duration
            .map(|it| self.watch.seconds() / it.as_secs_f64());
        let of_seeds = self.arguments.runs.map(|it| self.begun as f64 / it as f64);
        100.0 * of_time.unwrap_or(0.0).max(of_seeds.unwrap_or(0.0))
    }

    fn count(&mut self, trial: HuntedRun) {
        let (seed, is_recorded) = (trial.plan.seed, trial.recording.is_some());
        let line = format!("seed {seed} ({}): {}", Style::of(seed), trial.in_brief());
        let causes = self.tally.causes.len();
        self.tally.add(trial);
        let seconds = self.watch.seconds();
        if self.tally.causes.len() > causes {
            // A hunt may take hours and be killed: what it has found by then is known.
            self.beside_the_bar(|| terminal::tell(&line));
        } else if is_recorded || !self.tally.has_passes() {
            self.beside_the_bar(|| terminal::progress(&line));
        } else {
            self.beside_the_bar(|| terminal::detail(&line));
        }
        if let Some(bar) = &self.bar {
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "0 to 100"
            )]
            bar.set_position(self.percent().min(100.0) as u64);
            bar.set_message(self.tally.in_brief());
        } else if !is_recorded && seconds >= self.told_at + TOLD_EVERY {
            self.told_at = seconds;
            terminal::progress(&format!("{seconds:.0} s: {}", self.tally.in_brief()));
        }
    }

    fn beside_the_bar(&self, write: impl FnOnce()) {
        match &self.bar {
            Some(bar) => bar.suspend(write),
            None => write(),
        }
    }

    fn end(mut self) -> Result<Tally, Failure> {
        self.bar.iter().for_each(terminal::end_sole_bar);
        self.tally.seconds = self.watch.seconds();
        match self.failure {
            Some(failure) if self.tally.causes.is_empty() => return Err(failure),
            Some(failure) => terminal::tell(&failure.to_string()),
            None => {}
        }
        Ok(self.tally)
    }
}
