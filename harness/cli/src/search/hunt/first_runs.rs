//! Makes the runs that prepare the seeds: one without faults, which measures the pace, those
//! that measure the failover, and, if the hunt is in virtual time, one that is single-stepped and
//! one in real time.

use std::sync::OnceLock;
use std::time::Duration;

use testimony_engine::hunt::pace_in;
use testimony_engine::{CodeSample, Draft, span};
use testimony_report::RunOutcome;

use super::cost::CostMeter;
use super::remembered::Remembered;
use super::repeating::FIRST_RUNS_SEED;
use super::runs::{FIRST_RUNS_MIN, HuntRuns};
use super::setup::HuntSetup;
use super::{Hunter, SeedShare, tell};
use crate::campaign::account::hunt_facts::{NoFailover, RaceFacts};
use crate::campaign::account::trials::TrialKind;
use crate::campaign::races::Candidates;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{FirstRun, RunId};
use crate::shell::console::{self, PROGRESS_SECONDS};
use crate::shell::failure::Failure;
use crate::shell::pool;
use crate::shell::stopwatch::Stopwatch;

/// The measurements before a hunt's first seed may take one part in this many of its time.
const BEFORE_SEEDS_PARTS: u32 = 5;
/// With the runs that measure the failover, the start of a hunt takes about this many times as
/// long as its run without faults.
const WITH_FAILOVER_FACTOR: f64 = 3.0;

impl Hunter {
    /// Makes the preliminary runs that calibrate a hunt: they measure the system's pace and
    /// failover time, sample its code for the race search, and try a real-time lab. What an earlier
    /// hunt has measured is reused.
    ///
    /// A hunt with a time limit runs a few seeds before the slow measurements, because their plain
    /// faults find more bugs.
    pub(super) fn make_first_runs(
        &mut self,
        setup: &mut HuntSetup<'_>,
        runs: &HuntRuns<'_, '_>,
    ) -> Result<(), Failure> {
        let without_faults = self.measure_pace(setup, runs)?;
        let mut cache = Remembered::read(setup, without_faults.as_ref());
        if let Some(run) = without_faults {
            runs.control.get_or_init(|| run.proofs.clone());
            self.count(setup, run);
        }

        let is_failover_postponed = cache.failover().is_none() && self.is_slow_to_start(setup);
        if !is_failover_postponed {
            self.measure_failover(setup, runs, &mut cache)?;
        }
        let needs_sample = setup.sample_steps() > 0 && !self.recall_sample(setup, runs, &cache);

        if self.runs_seeds_early(setup) && (is_failover_postponed || needs_sample) {
            self.run_seeds(setup, runs, SeedShare::OneForEachJob)?;
        }

        if is_failover_postponed {
            self.measure_failover(setup, runs, &mut cache)?;
        }
        if needs_sample {
            self.take_sample(setup, runs, &mut cache)?;
        }
        if setup.covers_real_time {
            self.try_real_time(setup, runs)?;
        }
        Ok(())
    }

    /// Whether seeds come before the costly measurements. Without faults they would only repeat
    /// the first run, and a hunt of certain seeds has to draw each as it did before.
    fn runs_seeds_early(&self, setup: &HuntSetup<'_>) -> bool {
        let has_faults = !setup.hunt.fault_kinds().is_empty();
        has_faults && self.sweep.seeds().count.is_none() && !setup.lab.is_simulated()
    }

    /// Whether measuring the failover now would probably keep the first seed waiting too long.
    fn is_slow_to_start(&self, setup: &HuntSetup<'_>) -> bool {
        let Some(duration) = self.sweep.stop.duration else {
            return false;
        };
        let allowed = (duration / BEFORE_SEEDS_PARTS).max(FIRST_RUNS_MIN);
        let expected = self.sweep.watch.seconds() * WITH_FAILOVER_FACTOR;
        self.runs_seeds_early(setup) && expected > allowed.as_secs_f64()
    }

    /// Makes the run without faults. If the system is too slow for it to test enough, a second run
    /// at the system's pace takes its place.
    fn measure_pace(
        &mut self,
        setup: &mut HuntSetup<'_>,
        runs: &HuntRuns<'_, '_>,
    ) -> Result<Option<RunResult>, Failure> {
        let cost = CostMeter::start();
        let Some(run) = self.make_run_without_faults(setup, runs)? else {
            return Ok(None);
        };
        cost.tell(setup, &run);

        let has_ended = !run.is_interrupted && !run.is_unfinished;
        if has_ended && let Some(pace) = pace_in(&run.summary) {
            setup.hunt.set_pace(pace);
        }
        let Some(pace) = setup.hunt.pace() else {
            return Ok(Some(run));
        };
        console::tell(&format!(
            "the system is slow, so the hunt lowers its rate to {pace} and makes longer runs; set \
             `rate` to choose another"
        ));

        let tested_too_little = run.outcome == RunOutcome::Broken && run.proofs.open.is_none();
        if tested_too_little && let Some(paced) = self.make_run_without_faults(setup, runs)? {
            runs.note_trial(TrialKind::TooFast, &run);
            return Ok(Some(paced));
        }
        Ok(Some(run))
    }

    fn make_run_without_faults(
        &mut self,
        setup: &HuntSetup<'_>,
        runs: &HuntRuns<'_, '_>,
    ) -> Result<Option<RunResult>, Failure> {
        let Some(draft) = setup.hunt.first_run_without_faults(FIRST_RUNS_SEED) else {
            return Ok(None);
        };
        self.make_first_run(setup, runs, &draft, FirstRun::WithoutFaults)
    }

    /// Sets the time that the cluster takes to replace its leader. It comes from an earlier hunt,
    /// or else from the first measuring run in which another node takes over.
    fn measure_failover(
        &mut self,
        setup: &mut HuntSetup<'_>,
        runs: &HuntRuns<'_, '_>,
        cache: &mut Remembered,
    ) -> Result<(), Failure> {
        let drafts = setup.hunt.first_runs(FIRST_RUNS_SEED);
        if !drafts.is_empty()
            && let Some(failover) = cache.failover()
        {
            console::progress(
                "taking the failover from an earlier hunt; `hunt.failover` sets another",
            );
            setup.hunt.set_failover(failover);
            return Ok(());
        }

        let mut no_failover = None;
        for (draft, name) in drafts.into_iter().zip(FirstRun::MEASURING) {
            let longest_fault = draft
                .injections
                .iter()
                .flatten()
                .map(|fault| fault.duration)
                .max();
            let Some(run) = self.make_first_run(setup, runs, &draft, name)? else {
                return Ok(());
            };

            let failover = run.failover;
            let has_fault_ended = run.summary.all_injections().healed > 0 && !run.is_unfinished;
            no_failover = has_fault_ended.then(|| NoFailover {
                within: span::format(longest_fault.unwrap_or(Duration::ZERO)),
                folder: run.folder().map(str::to_owned),
            });
            self.count(setup, run);

            if let Some(failover) = failover {
                setup.hunt.set_failover(failover);
                cache.keep_failover(failover);
                return Ok(());
            }
        }

        if no_failover.is_some() && self.sweep.results().count(RunOutcome::Violation) == 0 {
            console::progress(&format!(
                "no other node was seen to take over, so the hunt assumes a failover of {}; set \
                 `hunt.failover` to give that time and to skip the measuring",
                span::format(setup.hunt.failover())
            ));
            self.note(|facts| facts.no_failover = no_failover);
        }
        Ok(())
    }

    /// Uses the sample of an earlier hunt, and returns whether there is one.
    fn recall_sample(
        &mut self,
        setup: &HuntSetup<'_>,
        runs: &HuntRuns<'_, '_>,
        memory: &Remembered,
    ) -> bool {
        let Some(sample) = memory.sample(setup.sample_steps(), setup.sample_time()) else {
            return false;
        };
        self.use_sample(runs, sample);
        true
    }

    /// Single-steps a run without faults, so that the seeds can get breakpoints.
    fn take_sample(
        &mut self,
        setup: &HuntSetup<'_>,
        runs: &HuntRuns<'_, '_>,
        memory: &mut Remembered,
    ) -> Result<(), Failure> {
        let Some(draft) = setup.hunt.control_run(FIRST_RUNS_SEED) else {
            return Ok(());
        };
        let Some(run) = self.make_first_run(setup, runs, &draft, FirstRun::Sample)? else {
            return Ok(());
        };

        if let Some(sample) = &run.sample
            && run.has_answered()
        {
            self.use_sample(runs, sample);
            // A run that was cut short has only a part of its sample.
            if run.outcome == RunOutcome::Pass {
                memory.keep_sample(sample, setup.sample_steps(), setup.sample_time());
            }
        }

        self.count(setup, run);
        Ok(())
    }

    fn use_sample(&mut self, runs: &HuntRuns<'_, '_>, sample: &CodeSample) {
        let races = RaceFacts {
            instructions: sample.candidates.len() as u64,
            has_generated_code: sample.has_generated_code,
            lacks_debug_registers: sample.lacks_debug_registers,
        };
        if let Some(obstacle) = races.obstacle() {
            console::warn(obstacle);
        }
        self.note(|facts| facts.races = Some(races));

        let mut candidates = Candidates::default();
        candidates.add(sample);
        runs.candidates.get_or_init(|| candidates);
    }

    /// Tries a run without faults in each real-time lab, until the system answers in one. Only that
    /// run is counted.
    fn try_real_time(
        &mut self,
        setup: &HuntSetup<'_>,
        runs: &HuntRuns<'_, '_>,
    ) -> Result<(), Failure> {
        if self.is_decided(setup.options) {
            return Ok(());
        }

        for lab in runs.real_time.all(&setup.hunt) {
            let Some(draft) = lab.setup.hunt.control_run(FIRST_RUNS_SEED) else {
                continue;
            };
            let Some(run) = self.make_first_run(&lab.setup, runs, &draft, FirstRun::RealTime)?
            else {
                return Ok(());
            };

            let works = run.has_answered();
            lab.control
                .get_or_init(|| works.then(|| run.proofs.clone()));
            if works || run.is_interrupted || run.is_unfinished {
                self.count(setup, run);
                return Ok(());
            }

            runs.note_trial(TrialKind::UnusableLab, &run);
            let why = run.cause.map(|(_, why)| why).unwrap_or_default();
            let name = lab.setup.lab;
            console::tell(&format!("the system does not run in the {name} lab: {why}"));
        }
        Ok(())
    }

    /// Makes one of the first runs. `None` if the hunt is already decided, or its time is over.
    fn make_first_run(
        &mut self,
        setup: &HuntSetup<'_>,
        runs: &HuntRuns<'_, '_>,
        draft: &Draft,
        name: FirstRun,
    ) -> Result<Option<RunResult>, Failure> {
        if self.is_decided(setup.options) || runs.is_too_late() {
            return Ok(None);
        }

        // The runs that measure a failover end as soon as they have seen one.
        let length = match name {
            FirstRun::RealTime => draft.time.unwrap_or_default(),
            _ => Duration::ZERO,
        };
        if name != FirstRun::WithoutFaults && runs.is_time_for_seeds(length) {
            self.note(|facts| facts.lacks_first_runs = true);
            return Ok(None);
        }

        let activity = match name {
            FirstRun::WithoutFaults if setup.hunt.pace().is_some() => {
                "trying that rate without faults".to_owned()
            }
            FirstRun::WithoutFaults => "trying the full rate without faults".to_owned(),
            FirstRun::Sample => "preparing the search for races".to_owned(),
            FirstRun::RealTime => format!("trying real time, in the {} lab", setup.lab),
            FirstRun::Failover | FirstRun::LongFailover => {
                "measuring how long the cluster takes to replace its leader".to_owned()
            }
        };
        console::progress(&activity);
        let id = RunId::of_first(name, FIRST_RUNS_SEED);
        let result = OnceLock::new();
        let mut since_progress = Stopwatch::start();
        let work = || drop(result.set(runs.perform(setup, id, draft)));
        pool::run_on_threads(1, &work, &mut || {
            if since_progress.seconds() >= PROGRESS_SECONDS {
                since_progress = Stopwatch::start();
                let seconds = self.sweep.watch.seconds();
                console::progress(&format!("{seconds:.0} s: still {activity}"));
            }
        });
        result.into_inner().expect("the job has set it").map(Some)
    }

    pub(super) fn count(&mut self, setup: &HuntSetup<'_>, run: RunResult) {
        self.sweep.count(&run);
        tell(setup, self.sweep.results(), &run);
        self.examples.offer(self.sweep.results(), run);
    }
}
