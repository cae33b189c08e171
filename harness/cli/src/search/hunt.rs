//! A hunt from its setup to its end: regressions, first runs, seeds, and the shrinking of its first
//! finding.

mod checkout;
mod cost;
mod evidence;
pub(crate) mod examples;
pub(crate) mod findings;
mod first_runs;
pub(crate) mod real_time;
mod remembered;
mod repeating;
mod runs;
mod scope;
pub(crate) mod setup;

use std::time::Duration;

use chrono::{SecondsFormat, Utc};
use testimony_engine::span;
use testimony_report::{RunOutcome, counted};

use crate::answer::NextStep;
use crate::campaign::account::hunt_facts::HuntFacts;
use crate::campaign::merging::earlier::EarlierHunts;
use crate::campaign::regressions::Regressions;
use crate::campaign::results::{ForcedOutcome, Results};
use crate::campaign::review::Review;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Subject, Variety};
use crate::campaign::sweep::{Jobs, Place, StopRule, Sweep};
use crate::campaign::views::files::ResultFiles;
use crate::campaign::workers::{self, GRACE};
use crate::search::shrink::Shrunk;
use crate::shell::failure::Failure;
use crate::shell::{console, limits};
use cost::CostMeter;
use examples::{Examples, RunTrouble};
use findings::FirstFinding;
use real_time::FindLabs;
use runs::HuntRuns;
use setup::{HuntOptions, HuntSetup, RunsMin};

pub(crate) const USUAL_DURATION: Duration = Duration::from_secs(600);
/// The most runs in real time that go on at once. Their clusters mostly wait, but each needs
/// memory.
const REAL_TIME_JOBS_MAX: usize = 8;

/// A hunt that is over, and whose files are written.
pub(crate) struct FinishedHunt {
    pub(crate) results: Results,
    pub(crate) files: ResultFiles,
    pub(crate) first: Option<FirstFinding>,
    /// The smallest plan with the first finding, if that was shrunk.
    pub(crate) shrunk: Option<Shrunk>,
    /// Why the system has not answered a single call, if it has not.
    pub(crate) why_nothing_ran: Option<RunTrouble>,
}

/// Gets the first finding before it is shrunk. That may take minutes, in which the hunt may be
/// killed.
pub(crate) type ShowFinding<'a> = dyn FnMut(&Review<'_>, &FirstFinding) + 'a;

/// Makes a hunt, keeps its findings, and shrinks the first. The files of its results are up to date
/// after each step.
pub(crate) fn run<'a>(
    setup: &mut HuntSetup<'a>,
    real_time: &FindLabs<'a>,
    show_finding: &mut ShowFinding<'_>,
) -> Result<FinishedHunt, Failure> {
    setup.announce();
    let options = setup.options;
    let mut hunter = Hunter::new(setup)?;
    hunter.make_runs(setup, real_time)?;
    hunter.require_enough_runs(options.runs_min);

    let why_nothing_ran = hunter
        .examples
        .why_nothing_ran(hunter.sweep.results())
        .cloned();
    let first = hunter.keep_findings(&options)?;
    let mut shrunk = None;
    if let Some(first) = &first {
        hunter.look_for_harm(setup, first);
        show_finding(&Review::new(hunter.sweep.results()), first);
        shrunk = hunter.shrink(&options, first);
    }
    hunter.conclude(setup.longer_hunt.clone());

    Ok(FinishedHunt {
        files: hunter.sweep.files.clone(),
        results: hunter.sweep.into_results(),
        first,
        shrunk,
        why_nothing_ran,
    })
}

/// The state of a hunt that is going on.
struct Hunter {
    sweep: Sweep,
    examples: Examples,
    /// Whether a stored regression plan has failed again.
    is_regression: bool,
}

/// How many of a hunt's seeds are run in one go.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SeedShare {
    OneForEachJob,
    AllThatAreLeft,
}

impl Hunter {
    /// Sets up a hunt's seeds, stop rule and result files, and loads the results of earlier hunts.
    fn new(setup: &HuntSetup<'_>) -> Result<Self, Failure> {
        let files = setup.result_files();
        evidence::check_known(setup)?;
        let options = setup.options;
        let usual_duration = options.runs.is_none().then_some(USUAL_DURATION);
        let stop = StopRule {
            duration: options.duration.or(usual_duration),
            outcome: (!options.keep_going).then_some(RunOutcome::Violation),
        };
        let subject = Subject::here(options.variety, &setup.usual, setup.scenario.as_deref());
        let earlier = EarlierHunts::read(options.earlier, &subject);
        let last = earlier.as_ref().and_then(EarlierHunts::last);
        let seeds = Seeds {
            first: setup.first_seed_after(last, stop.duration),
            count: options.runs,
            interleavings: None,
            shard: options.shard,
        };
        let mut sweep = Sweep::new(subject, seeds, jobs(setup)?, stop, files);

        // This also writes the files, so that a killed hunt leaves none of an earlier pass.
        sweep.listen_for_interrupts();
        sweep.amend(|results| {
            results.own().hunt = Some(facts(setup));
            if let Some(earlier) = earlier {
                earlier.add_to(results);
            }
        });
        Ok(Hunter {
            sweep,
            examples: Examples::default(),
            is_regression: false,
        })
    }

    /// Makes all runs of a hunt: the regressions, the preliminary measurements, and then the seeds.
    /// It records their statistics even after an error, which it returns unless a run had a
    /// violation.
    fn make_runs<'a>(
        &mut self,
        setup: &mut HuntSetup<'a>,
        real_time: &FindLabs<'a>,
    ) -> Result<(), Failure> {
        let mut runs = HuntRuns::new(setup.options, &self.sweep, real_time);
        self.try_regressions(setup)?;

        let cost = CostMeter::start();
        let mut result = match setup.options.variety {
            Variety::Drawn => self.make_first_runs(setup, &runs),
            Variety::Seeds => Ok(()),
        };
        self.note(|facts| facts.failover = span::format(setup.hunt.failover()));
        if result.is_ok() {
            result = self.run_seeds(setup, &runs, SeedShare::AllThatAreLeft);
        }

        if let Some(run) = runs.failed_control.take() {
            self.count(setup, run);
        }
        self.note(|facts| {
            facts.processor_seconds = cost.processor_seconds(setup);
            facts.trials = runs.trials().clone();
            facts.is_out_of_time = runs.is_too_late();
            facts.dropped = runs.dropped().iter().map(ToString::to_string).collect();
        });

        if let Err(failure) = result {
            console::unless_violation(failure, self.sweep.results().outcome())?;
        }
        Ok(())
    }

    fn run_seeds(
        &mut self,
        setup: &HuntSetup<'_>,
        runs: &HuntRuns<'_, '_>,
        share: SeedShare,
    ) -> Result<(), Failure> {
        if self.is_decided(setup.options) {
            return Ok(());
        }
        if !self.sweep.has_begun() {
            if runs.is_too_late() {
                return Ok(());
            }
            console::progress(&format!(
                "seeds from {}; the hunt assumes that a failover takes {}",
                self.sweep.seeds().first,
                span::format(setup.hunt.failover())
            ));
        }

        let make = |id: RunId| runs.perform_seed(setup, id);
        self.sweep.run(&make, &mut |results, run| {
            tell(setup, results, &run);
            self.examples.offer(results, run);
            share == SeedShare::AllThatAreLeft && !self.examples.is_hopeless(results)
        })
    }

    fn try_regressions(&mut self, setup: &HuntSetup<'_>) -> Result<(), Failure> {
        let options = setup.options;
        let duration = self.sweep.stop.duration;
        let regressions = Regressions {
            usual: &setup.usual,
            scenario: setup.scenario.as_deref(),
            overrides: options.overrides,
            jobs: options.jobs,
            shard: options.shard,
            time_limit: duration.map(|time| (self.sweep.watch, time.saturating_add(GRACE))),
            limits: options.limits,
            simulator: options.simulator,
            out: &options.storage.out,
        };
        if !options.no_regressions
            && let Some(mut red) = regressions.first_red()?
        {
            self.is_regression = true;
            red.kind_of_regression = evidence::kind_of_regression(setup, &red);
            self.sweep.count(&red);
            self.examples.regression = Some(red);
        }
        Ok(())
    }

    /// Marks a passing hunt as broken if its time was up after too few runs.
    fn require_enough_runs(&mut self, runs_min: Option<RunsMin>) {
        let Some(RunsMin { count, advice }) = runs_min else {
            return;
        };
        let results = self.sweep.results();
        if results.outcome() != RunOutcome::Pass || results.runs() >= count {
            return;
        }
        let runs = counted(results.runs(), "run");
        let doubt = ForcedOutcome {
            outcome: RunOutcome::Broken,
            why: format!("the time was up after {runs}, and a pass needs {count}: {advice}"),
        };
        self.sweep.amend(|results| results.doubts.push(doubt));
    }

    /// Saves the results for the last time, with the command that goes on after a pass.
    fn conclude(&mut self, mut longer_hunt: Option<NextStep>) {
        if let Some(step) = &mut longer_hunt {
            let results = self.sweep.results();
            let first_unjudged = match results.unfinished().first() {
                Some(seed) => *seed,
                None => results.first_seed().wrapping_add(results.runs()),
            };
            step.option("seed", &first_unjudged.to_string());
        }
        self.sweep.amend(|results| results.after_pass = longer_hunt);
    }

    fn note(&mut self, change: impl FnOnce(&mut HuntFacts)) {
        self.sweep
            .amend(|results| change(results.own().hunt.get_or_insert_default()));
    }

    fn is_decided(&self, options: HuntOptions<'_>) -> bool {
        let results = self.sweep.results();
        let has_found = results.count(RunOutcome::Violation) > 0 && !options.keep_going;
        has_found || results.is_interrupted() || self.examples.is_hopeless(results)
    }
}

fn jobs(setup: &HuntSetup<'_>) -> Result<Jobs, Failure> {
    if setup.options.jobs.is_none() && setup.can_share_real_time() {
        let most = (2 * limits::cores()).min(REAL_TIME_JOBS_MAX);
        return Ok(Jobs::while_idle(most));
    }
    let count = workers::jobs(setup.options.jobs, setup.lab, true)?;
    let place = if setup.lab.is_simulated() {
        Place::Memory
    } else {
        Place::Workers
    };
    Ok(Jobs::new(count, place))
}

#[expect(
    clippy::disallowed_methods,
    reason = "hunts are ordered by their starts"
)]
fn facts(setup: &HuntSetup<'_>) -> HuntFacts {
    let hunt = &setup.hunt;
    let mut facts = HuntFacts {
        started: Utc::now().to_rfc3339_opts(SecondsFormat::Micros, true),
        unnamed_scenario: setup.unnamed_scenario(),
        commits: checkout::commit().into_iter().collect(),
        scope: scope::fingerprint_keys(setup),
        left_out: hunt.left_out().iter().map(ToString::to_string).collect(),
        weaker_lab: setup.weaker_lab.clone(),
        known_entries: hunt
            .known_findings()
            .iter()
            .map(ToString::to_string)
            .collect(),
        ..HuntFacts::default()
    };
    if setup.options.variety == Variety::Drawn {
        let mut kinds = hunt.fault_kinds();
        kinds.sort_unstable();
        facts.faults = kinds.iter().map(ToString::to_string).collect();
        // The summary has to say that those which the hunt leaves out never ran.
        let mut workloads = hunt.workloads();
        workloads.extend(setup.left_out_workloads());
        facts.workloads = workloads.iter().map(ToString::to_string).collect();
    }
    facts
}

/// Prints a line about a finished run. A new finding is always shown, and other runs only as
/// progress or detail.
fn tell(setup: &HuntSetup<'_>, results: &Results, run: &RunResult) {
    if run.is_unfinished {
        return;
    }
    let is_seed = run.id.first_run.is_none();
    let is_in_real_time = run
        .plan
        .as_ref()
        .is_some_and(|plan| plan.lab_kind() != setup.lab);
    let mut name = run.id.to_string();
    if is_seed && is_in_real_time {
        name += ", in real time";
    } else if is_seed && setup.options.variety == Variety::Drawn {
        name += &format!(" ({})", run.faults_in_words());
    }
    let line = format!("{name}: {}", run.in_brief());

    // The results already include this run.
    let runs_with_signature =
        results.count_where(|cause| Some(&cause.signature) == run.signature.as_ref());
    let passes = results.count(RunOutcome::Pass);
    let has_passed_before = match run.outcome {
        RunOutcome::Pass => passes > 1,
        _ => passes > 0,
    };

    if run.counts_as() == RunOutcome::Violation && runs_with_signature == 1 {
        // Print each new finding at once, since a long hunt may be killed before its summary.
        console::tell(&line);
    } else if !is_seed && run.outcome == RunOutcome::Pass {
        console::detail(&line);
    } else if run.rendered.is_some() || (is_seed && !has_passed_before) {
        console::progress(&line);
    } else {
        console::detail(&line);
    }
}
