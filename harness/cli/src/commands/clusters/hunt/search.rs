//! Measures the failover, and then runs the seeds of a hunt until it is decided or its time is up.

use std::time::Duration;

use testimony_engine::{Plan, span};
use testimony_report::RunOutcome;

use super::ground::Ground;
use super::tally::Tally;
use crate::campaign::regressions::Regressions;
use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{Seeds, Turn};
use crate::campaign::subject::{Method, Subject};
use crate::campaign::sweep::Sweep;
use crate::campaign::workers::{self, Workers};
use crate::files::runs::Runs;
use crate::running::runner::Runner;
use crate::shell::args::HuntArguments;
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{chance, terminal};

const USUAL_DURATION: Duration = Duration::from_secs(600);
/// The runs that measure the failover have this seed, so that a seed gives the same plan wherever
/// the hunt begins.
const MEASURING_SEED: u64 = 0;

/// A hunt and what it has come to.
pub(super) struct Hunted<'a> {
    pub(super) sweep: Sweep<'a>,
    pub(super) results: Results,
    pub(super) tally: Tally,
}

pub(super) fn run<'a>(ground: &mut Ground<'a>) -> Result<Hunted<'a>, Failure> {
    let mut hunted = Hunted::new(ground)?;
    hunted.try_regressions(ground)?;
    if !is_decided(ground.arguments, &hunted.results, &hunted.tally) {
        hunted.measure(ground)?;
    }
    let Hunted {
        sweep,
        results,
        tally,
    } = &mut hunted;
    tally.failover = span::format(ground.hunt.failover());
    if is_decided(ground.arguments, results, tally) {
        sweep.save(results);
        return Ok(hunted);
    }
    let (first_seed, failover) = (tally.first_seed, &tally.failover);
    terminal::progress(&format!(
        "seeds from {first_seed}, for a failover of {failover}"
    ));
    let (ground, workers) = (&*ground, workers(ground.arguments, sweep.jobs));
    let make = |turn: Turn| {
        let draft = ground.hunt.draft(turn.seed).map_err(Failure::usage);
        match draft.and_then(|draft| ground.plan(draft)) {
            Ok(plan) => perform(ground, &workers, turn, plan, false),
            // The draws of this seed gave no possible plan.
            Err(failure) => Ok(RunResult::lost(turn, failure.to_string())),
        }
    };
    let swept = sweep.run(results, &make, &mut |results, run| {
        let (seed, is_recorded) = (run.turn.seed, run.rendered.is_some());
        let style = ground.hunt.style(seed);
        let line = format!("seed {seed} ({style}): {}", run.in_brief());
        if tally.add(results, run) {
            // A hunt may take hours and be killed: what it has found by then is known.
            terminal::tell(&line);
        } else if is_recorded || results.count(RunOutcome::Pass) == 0 {
            terminal::progress(&line);
        } else {
            terminal::detail(&line);
        }
        !tally.is_hopeless(results)
    });
    tally.is_interrupted |= swept.is_interrupted;
    if let Some(failure) = swept.failure {
        terminal::unless_violation(failure, results.outcome())?;
    }
    Ok(hunted)
}

impl<'a> Hunted<'a> {
    fn new(ground: &Ground<'a>) -> Result<Self, Failure> {
        let arguments = ground.arguments;
        // Shards that each drew a seed would not be of one campaign.
        let drawn = || arguments.shard.map_or_else(chance::seed, |_| 0);
        let usual_duration = arguments.runs.is_none().then_some(USUAL_DURATION);
        let sweep = Sweep {
            seeds: Seeds {
                first: ground.first_seed.unwrap_or_else(drawn),
                count: arguments.runs,
                interleavings: None,
                shard: arguments.shard,
            },
            duration: arguments.duration.or(usual_duration),
            stops_at: (!arguments.keep_going).then_some(RunOutcome::Violation),
            jobs: workers::jobs(arguments.jobs, ground.lab, true)?,
            in_memory: ground.lab.is_simulated(),
            out: &arguments.output_args.out,
            watch: Stopwatch::start(),
        };
        let subject = Subject::here(Method::Hunt, &ground.usual, ground.scenario.as_deref());
        let mut tally = Tally::default();
        tally.first_seed = sweep.seeds.first;
        Ok(Hunted {
            results: Results::new(subject, &sweep.seeds),
            sweep,
            tally,
        })
    }

    fn try_regressions(&mut self, ground: &Ground<'_>) -> Result<(), Failure> {
        let arguments = ground.arguments;
        let regressions = Regressions {
            usual: &ground.usual,
            overrides: &arguments.overrides,
            jobs: arguments.jobs,
            shard: arguments.shard,
            limits: &arguments.limits,
            out: &arguments.output_args.out,
        };
        if !arguments.no_regressions
            && let Some(red) = regressions.first_red()?
        {
            self.tally.add(&mut self.results, red);
        }
        Ok(())
    }

    /// The first runs are counted only if they decide something: they have too few faults to be a
    /// test.
    fn measure(&mut self, ground: &mut Ground<'_>) -> Result<(), Failure> {
        let turn = Turn {
            seed: MEASURING_SEED,
            interleaving: None,
        };
        for draft in ground.hunt.first_runs(turn.seed) {
            terminal::progress("measuring how long the cluster takes to replace its leader");
            let workers = workers(ground.arguments, 1);
            let mut run = perform(ground, &workers, turn, ground.plan(draft)?, true)?;
            let failover = run.failover;
            run.is_extra = true;
            self.tally.has_answered |= run.summary.completed() > 0;
            let is_finding = run.outcome == RunOutcome::Violation;
            if is_finding || run.is_interrupted || !self.tally.has_answered {
                self.tally.add(&mut self.results, run);
            }
            if let Some(failover) = failover {
                ground.hunt.set_failover(failover);
            }
            if failover.is_some() || is_decided(ground.arguments, &self.results, &self.tally) {
                break;
            }
        }
        let is_open = !is_decided(ground.arguments, &self.results, &self.tally);
        let draft = ground.hunt.first_run_of_transactions(turn.seed);
        if let Some(draft) = draft.filter(|_| is_open) {
            terminal::progress("trying transactions");
            let workers = workers(ground.arguments, 1);
            let mut run = perform(ground, &workers, turn, ground.plan(draft)?, false)?;
            run.is_extra = true;
            if run.outcome == RunOutcome::Violation || run.is_interrupted {
                self.tally.add(&mut self.results, run);
            }
        }
        Ok(())
    }
}

fn is_decided(arguments: &HuntArguments, results: &Results, tally: &Tally) -> bool {
    let has_found = results.count(RunOutcome::Violation) > 0 && !arguments.keep_going;
    has_found || tally.is_interrupted || tally.is_hopeless(results)
}

fn workers(arguments: &HuntArguments, jobs: usize) -> Workers<'_> {
    let runner = Runner {
        announces: false,
        ..Runner::new(Runs::new(&arguments.output_args), &arguments.limits)
    };
    Workers::new(runner, None, jobs)
}

/// A simulated run is recorded only later, if it is kept.
fn perform(
    ground: &Ground<'_>,
    workers: &Workers<'_>,
    turn: Turn,
    plan: Plan,
    measures: bool,
) -> Result<RunResult, Failure> {
    let limits = &ground.arguments.limits;
    match ground.lab.is_simulated() {
        true => Ok(RunResult::simulated(turn, plan, limits, measures)),
        false => workers.perform(turn, plan),
    }
}
