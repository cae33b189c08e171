//! Measures the failover, and then runs the seeds of a hunt until it is decided or its time is up.

use std::sync::OnceLock;
use std::time::Duration;

use testimony_engine::{Draft, span};
use testimony_report::RunOutcome;

use super::ground::Ground;
use super::runs::HuntRuns;
use super::tally::Tally;
use crate::campaign::regressions::Regressions;
use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Method, Subject};
use crate::campaign::sweep::{Place, Sweep};
use crate::campaign::workers;
use crate::campaign::workers::GRACE;
use crate::shell::args::HuntArguments;
use crate::shell::failure::Failure;
use crate::shell::interrupts::{self, Second};
use crate::shell::stopwatch::Stopwatch;
use crate::shell::terminal::{self, TOLD_EVERY};
use crate::shell::{chance, pool};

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
    let runs = HuntRuns::new(ground.arguments, &hunted.sweep);
    if hunted.sweep.place == Place::Workers {
        interrupts::listen(Second::IsCounted);
    }
    hunted.try_regressions(ground)?;
    hunted.make_first_runs(ground, &runs)?;
    let Hunted {
        sweep,
        results,
        tally,
    } = &mut hunted;
    tally.failover = span::format(ground.hunt.failover());
    if is_decided(ground.arguments, results, tally) || runs.is_too_late() {
        tally.is_out_of_time |= runs.is_too_late();
        sweep.save(results);
        return Ok(hunted);
    }
    let (first_seed, failover) = (tally.first_seed, &tally.failover);
    terminal::progress(&format!(
        "seeds from {first_seed}, for a failover of {failover}"
    ));
    let ground = &*ground;
    let make = |id: RunId| {
        let mut run = match ground.hunt.draft(id.seed) {
            Ok(draft) => runs.perform(ground, id, draft, false)?,
            Err(error) => RunResult::lost(id, error.to_string()),
        };
        mark_if_cut_short(&mut run, &runs);
        Ok(run)
    };
    let swept = sweep.run(results, &make, &mut |results, run| {
        if run.is_extra {
            tally.pass_over(results, &run);
            tally.is_out_of_time = true;
            return true;
        }
        let (seed, is_recorded) = (run.id.seed, run.rendered.is_some());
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
    tally.dropped = runs.dropped();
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
            place: if ground.lab.is_simulated() {
                Place::Memory
            } else {
                Place::Workers
            },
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
            time_limit: self
                .sweep
                .duration
                .map(|it| (self.sweep.watch, it.saturating_add(GRACE))),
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

    fn make_first_runs(
        &mut self,
        ground: &mut Ground<'_>,
        runs: &HuntRuns<'_>,
    ) -> Result<(), Failure> {
        let calm = ground.hunt.first_run_without_faults(MEASURING_SEED);
        self.make_first_run(ground, runs, calm, "trying the full rate without faults")?;
        for draft in ground.hunt.first_runs(MEASURING_SEED) {
            let what = "measuring how long the cluster takes to replace its leader";
            if let Some(failover) = self.make_first_run(ground, runs, Some(draft), what)? {
                ground.hunt.set_failover(failover);
                break;
            }
        }
        let transactions = ground.hunt.first_run_of_transactions(MEASURING_SEED);
        self.make_first_run(ground, runs, transactions, "trying transactions")
            .map(drop)
    }

    /// Returns the failover that the run shows. It is counted only if it decides something, since
    /// it has too few faults to be a test.
    fn make_first_run(
        &mut self,
        ground: &Ground<'_>,
        runs: &HuntRuns<'_>,
        draft: Option<Draft>,
        what: &str,
    ) -> Result<Option<Duration>, Failure> {
        let is_open = !is_decided(ground.arguments, &self.results, &self.tally);
        let Some(draft) = draft.filter(|_| is_open && !runs.is_too_late()) else {
            return Ok(None);
        };
        terminal::progress(what);
        let (seed, interleaving) = (MEASURING_SEED, None);
        let (made, mut silence) = (OnceLock::new(), Stopwatch::start());
        let work = || {
            drop(made.set(runs.perform(ground, RunId { seed, interleaving }, draft.clone(), true)));
        };
        pool::side_by_side(1, &work, &mut || {
            if silence.seconds() >= TOLD_EVERY {
                silence = Stopwatch::start();
                terminal::progress(&format!(
                    "{:.0} s: still {what}",
                    self.sweep.watch.seconds()
                ));
            }
        });
        let mut run = made.into_inner().expect("the job has set it")?;
        mark_if_cut_short(&mut run, runs);
        let (failover, is_cut_short) = (run.failover, std::mem::replace(&mut run.is_extra, true));
        self.tally.pass_over(&mut self.results, &run);
        let is_dead = !self.tally.has_answered && !is_cut_short;
        if run.outcome == RunOutcome::Violation || run.is_interrupted || is_dead {
            self.tally.add(&mut self.results, run);
        }
        Ok(failover)
    }
}

/// A run that the hunt's time has ended is none of its seeds, unless it has found something.
fn mark_if_cut_short(run: &mut RunResult, runs: &HuntRuns<'_>) {
    if runs.is_too_late() && interrupts::count() == 0 {
        let is_cut_short = std::mem::take(&mut run.is_interrupted) || run.rendered.is_none();
        run.is_extra = is_cut_short && run.outcome == RunOutcome::Broken;
    }
}

fn is_decided(arguments: &HuntArguments, results: &Results, tally: &Tally) -> bool {
    let has_found = results.count(RunOutcome::Violation) > 0 && !arguments.keep_going;
    has_found || tally.is_interrupted || tally.is_hopeless(results)
}
