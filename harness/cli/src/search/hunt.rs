//! Measures the failover, and then runs the seeds of a hunt until it is decided or its time is up.

mod first_runs;
mod reach;
pub(crate) mod real_time;
mod remembered;
mod repeating;
mod runs;
pub(crate) mod setup;
mod tally;

use std::time::Duration;

use crate::campaign::account::Found;
use testimony_engine::hunt::Hunt;
use testimony_engine::span;
use testimony_report::RunOutcome;

use crate::campaign::regressions::Regressions;
use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Method, Subject};
use crate::campaign::sweep::{Place, Sweep};
use crate::campaign::workers;
use crate::campaign::workers::GRACE;
use crate::files::run_folder::RunFolder;
use crate::running::rendered::Rendered;
use crate::shell::failure::Failure;
use crate::shell::interrupts::{self, Second};
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{chance, console, limits};
use real_time::FindLabs;
use runs::HuntRuns;
use setup::{HuntOptions, HuntSetup};
use tally::Tally;

/// So many causes get a recording and are shown in full.
const CAUSES_KEPT: usize = 10;
const USUAL_DURATION: Duration = Duration::from_secs(600);
/// Clusters in real time mostly wait, but each needs its memory.
const REAL_TIME_JOBS_MAX: usize = 8;

/// A hunt and what it has come to.
pub(crate) struct Hunted<'a> {
    pub(crate) sweep: Sweep<'a>,
    pub(crate) results: Results,
    pub(crate) tally: Tally,
    /// Whether a kept regression is red again.
    pub(crate) is_regression: bool,
}

pub(crate) fn run<'a>(
    setup: &mut HuntSetup<'a>,
    real_time: &FindLabs<'a>,
) -> Result<Hunted<'a>, Failure> {
    let mut hunted = Hunted::new(setup)?;
    let runs = HuntRuns::new(setup.options, &hunted.sweep, real_time);
    if hunted.sweep.place == Place::Workers {
        interrupts::listen(Second::IsCounted);
    }
    hunted.try_regressions(setup)?;
    if setup.options.method == Method::Hunt {
        hunted.make_first_runs(setup, &runs)?;
    }
    let Hunted {
        sweep,
        results,
        tally,
        ..
    } = &mut hunted;
    tally.failover = span::format(setup.hunt.failover());
    if is_decided(setup.options, results, tally) || runs.is_too_late() {
        tally.is_out_of_time |= runs.is_too_late();
        sweep.save(results);
        return Ok(hunted);
    }
    let (first_seed, failover) = (tally.first_seed, &tally.failover);
    console::progress(&format!(
        "seeds from {first_seed}, with faults timed for a failover of {failover}"
    ));
    let setup = &*setup;
    let make = |id: RunId| runs.perform_seed(setup, id);
    let swept = sweep.run(results, &make, &mut |results, run| {
        count(setup, tally, results, run);
        !tally.is_hopeless(results)
    });
    tally.dropped = runs.dropped();
    tally.is_interrupted |= swept.is_interrupted;
    if let Some(failure) = swept.failure {
        console::unless_violation(failure, results.outcome())?;
    }
    Ok(hunted)
}

impl<'a> Hunted<'a> {
    fn new(setup: &HuntSetup<'a>) -> Result<Self, Failure> {
        let options = setup.options;
        // Shards that each drew a seed would not be of one campaign.
        let drawn = || options.shard.map_or_else(chance::seed, |_| 0) / Hunt::ROUND * Hunt::ROUND;
        let follows_load = options.jobs.is_none() && setup.can_share_real_time();
        let usual_duration = options.runs.is_none().then_some(USUAL_DURATION);
        let sweep = Sweep {
            seeds: Seeds {
                first: setup.first_seed.unwrap_or_else(drawn),
                count: options.runs,
                interleavings: None,
                shard: options.shard,
            },
            duration: options.duration.or(usual_duration),
            stops_at: (!options.keep_going).then_some(RunOutcome::Violation),
            jobs: match follows_load {
                true => (2 * limits::cores()).min(REAL_TIME_JOBS_MAX),
                false => workers::jobs(options.jobs, setup.lab, true)?,
            },
            follows_load,
            place: if setup.lab.is_simulated() {
                Place::Memory
            } else {
                Place::Workers
            },
            out: &options.storage.out,
            watch: Stopwatch::start(),
        };
        let subject = Subject::here(options.method, &setup.usual, setup.scenario.as_deref());
        let mut tally = Tally::default();
        tally.first_seed = sweep.seeds.first;
        tally.weaker_lab.clone_from(&setup.weaker_lab);
        Ok(Hunted {
            results: Results::new(subject, &sweep.seeds),
            sweep,
            tally,
            is_regression: false,
        })
    }

    /// Records the smallest run of each cause, and returns that of the first.
    pub(crate) fn keep_findings(&mut self, options: &HuntOptions<'_>) -> Option<(Found, Rendered)> {
        let (mut runner, mut first) = (options.runner(), None);
        let mut causes = self.results.own().causes.clone();
        causes.retain(|it| it.outcome == RunOutcome::Violation);
        // The first comes last, so that `latest` points to it.
        for cause in causes.iter().take(CAUSES_KEPT).rev() {
            let run = self.tally.take_smallest_run(cause);
            let recorded = run.and_then(|run| {
                run.rendered.or_else(|| {
                    let judged = runner.perform(&run.plan?);
                    let judged = judged.inspect_err(|it| console::tell(&it.to_string()));
                    Some(Rendered::of(&judged.ok()?))
                })
            });
            first = recorded.map(|run| (cause.smallest.clone(), run));
            if let Some((smallest, run)) = &first {
                self.results
                    .change_run(smallest.id(), &|found| found.folder.clone_from(&run.folder));
            }
        }
        if let Ok(recorded) = RunFolder::open(first.as_ref()?.1.folder.as_ref()) {
            recorded.point_latest_here(self.sweep.out);
        }
        first
    }

    fn try_regressions(&mut self, setup: &HuntSetup<'_>) -> Result<(), Failure> {
        let options = setup.options;
        let regressions = Regressions {
            usual: &setup.usual,
            overrides: options.overrides,
            jobs: options.jobs,
            shard: options.shard,
            time_limit: self
                .sweep
                .duration
                .map(|it| (self.sweep.watch, it.saturating_add(GRACE))),
            limits: options.limits,
            simulator: options.simulator,
            out: &options.storage.out,
        };
        if !options.no_regressions
            && let Some(red) = regressions.first_red()?
        {
            self.is_regression = true;
            self.tally.add(&mut self.results, red);
        }
        Ok(())
    }
}

/// Counts one of the hunt's runs, and tells what became of it.
fn count(setup: &HuntSetup<'_>, tally: &mut Tally, results: &mut Results, run: RunResult) {
    if run.is_unfinished {
        return tally.add_unfinished(results, &run);
    }
    let is_hunt = setup.options.method == Method::Hunt;
    let mut name = run.id.to_string();
    if run
        .plan
        .as_ref()
        .is_some_and(|plan| plan.lab_kind() != setup.lab)
    {
        tally.real_time_runs += u64::from(run.has_answered());
        name.extend(run.id.first_run.is_none().then_some(", in real time"));
    } else if is_hunt && run.id.first_run.is_none() {
        name += &format!(" ({})", setup.hunt.describe(run.id.seed));
    }
    let line = format!("{name}: {}", run.in_brief());
    let is_first = results.count(RunOutcome::Pass) == 0 && run.id.first_run.is_none();
    let is_told = run.rendered.is_some() || is_first;
    if is_hunt {
        tally.reach.add(setup, &run);
        results.own().lacks_faults = tally.reach.lacks_all_faults();
    }
    if tally.add(results, run) {
        // A hunt may take hours and be killed: what it has found by then is known.
        console::tell(&line);
    } else if is_told {
        console::progress(&line);
    } else {
        console::detail(&line);
    }
}

fn is_decided(options: HuntOptions<'_>, results: &Results, tally: &Tally) -> bool {
    let has_found = results.count(RunOutcome::Violation) > 0 && !options.keep_going;
    has_found || tally.is_interrupted || tally.is_hopeless(results)
}
