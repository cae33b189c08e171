//! Measures the failover, and then runs the seeds of a hunt until it is decided or its time is up.

mod checkout;
mod cost;
mod evidence;
mod examples;
mod first_runs;
pub(crate) mod real_time;
mod remembered;
mod repeating;
mod runs;
mod scope;
pub(crate) mod setup;

use std::time::Duration;

use chrono::{SecondsFormat, Utc};
use testimony_engine::hunt::Hunt;
use testimony_engine::span;
use testimony_report::RunOutcome;

use crate::campaign::account::cause::Found;
use crate::campaign::account::hunt_facts::HuntFacts;
use crate::campaign::regressions::Regressions;
use crate::campaign::results::Results;
use crate::campaign::review::Review;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Method, Subject};
use crate::campaign::sweep::{Jobs, Place, StopRule, Sweep};
use crate::campaign::views::files::ResultFiles;
use crate::campaign::workers::{self, GRACE};
use crate::files::run_folder::RunFolder;
use crate::running::rendered::Rendered;
use crate::running::runner::Runner;
use crate::shell::failure::Failure;
use crate::shell::{chance, console, limits};
use examples::Examples;
use real_time::FindLabs;
use runs::HuntRuns;
use setup::{HuntOptions, HuntSetup};

/// The most causes whose smallest run gets a recording after a hunt in the simulator.
const CAUSES_KEPT: usize = 10;
const USUAL_DURATION: Duration = Duration::from_secs(600);
/// The most runs in real time that go on at once. Their clusters mostly wait, but each needs
/// memory.
const REAL_TIME_JOBS_MAX: usize = 8;

/// A hunt's state and its results so far.
pub(crate) struct Hunted {
    pub(crate) sweep: Sweep,
    examples: Examples,
    /// Whether a stored regression plan has failed again.
    pub(crate) is_regression: bool,
}

/// The run whose report a hunt shows.
pub(crate) struct FirstFinding {
    pub(crate) found: Found,
    pub(crate) run: Rendered,
}

impl Hunted {
    /// A hunt that has not begun.
    pub(crate) fn new(setup: &HuntSetup<'_>, files: ResultFiles) -> Result<Self, Failure> {
        evidence::check_known(setup)?;
        let options = setup.options;
        // Shards start from seed 0 and not from a random one, so that they belong to one campaign.
        let drawn = || options.shard.map_or_else(chance::seed, |_| 0) / Hunt::ROUND * Hunt::ROUND;
        let seeds = Seeds {
            first: setup.first_seed.unwrap_or_else(drawn),
            count: options.runs,
            interleavings: None,
            shard: options.shard,
        };
        let usual_duration = options.runs.is_none().then_some(USUAL_DURATION);
        let stop = StopRule {
            duration: options.duration.or(usual_duration),
            outcome: (!options.keep_going).then_some(RunOutcome::Violation),
        };
        let subject = Subject::here(options.method, &setup.usual, setup.scenario.as_deref());
        let mut sweep = Sweep::new(subject, seeds, jobs(setup)?, stop, files);
        sweep.results.own().hunt = Some(facts(setup));
        Ok(Hunted {
            sweep,
            examples: Examples::default(),
            is_regression: false,
        })
    }

    pub(crate) fn run<'a>(
        &mut self,
        setup: &mut HuntSetup<'a>,
        real_time: &FindLabs<'a>,
    ) -> Result<(), Failure> {
        let runs = HuntRuns::new(setup.options, &self.sweep, real_time);
        self.sweep.listen_for_interrupts();
        // Write the files now, so that a killed hunt does not leave those of an earlier pass.
        self.sweep.save();
        self.try_regressions(setup)?;
        if setup.options.method == Method::Hunt {
            self.make_first_runs(setup, &runs)?;
        }
        self.facts().failover = span::format(setup.hunt.failover());
        let mut swept = Ok(());
        if !self.is_decided(setup.options) && !runs.is_too_late() {
            swept = self.run_seeds(setup, &runs);
        }
        self.facts().is_out_of_time = runs.is_too_late();
        self.facts().dropped = runs.dropped().iter().map(ToString::to_string).collect();
        self.sweep.save();
        let outcome = self.sweep.results.outcome();
        swept.or_else(|failure| console::unless_violation(failure, outcome).map(drop))
    }

    fn run_seeds(&mut self, setup: &HuntSetup<'_>, runs: &HuntRuns<'_, '_>) -> Result<(), Failure> {
        console::progress(&format!(
            "seeds from {}, with faults timed for a failover of {}",
            self.sweep.seeds().first,
            span::format(setup.hunt.failover())
        ));
        let make = |id: RunId| runs.perform_seed(setup, id);
        self.sweep.run(&make, &mut |results, run| {
            tell(setup, results, &run);
            self.examples.offer(results, run);
            !self.examples.is_hopeless(results)
        })
    }

    /// Why the system has not answered a single call in the runs that were made.
    pub(crate) fn why_nothing_ran(&self) -> Option<&str> {
        self.examples.why_nothing_ran(&self.sweep.results)
    }

    /// Records the smallest run of each finding and of each unexplained symptom, for the page to
    /// link to. Returns the first finding.
    pub(crate) fn keep_findings(&mut self, options: &HuntOptions<'_>) -> Option<FirstFinding> {
        let review = Review::of(&self.sweep.results);
        let has_finding = !review.findings.is_empty();
        let open = review
            .troubles
            .into_iter()
            .filter(|trouble| trouble.cause.open);
        let groups = review.findings.into_iter().chain(open).chain(review.known);
        let smallest = Vec::from_iter(groups.take(CAUSES_KEPT).map(|group| group.cause.smallest));
        let mut runner = options.runner();
        let mut first = None;
        // Record the first finding last, so that pruning for the others cannot remove it.
        for found in smallest.into_iter().rev() {
            first = self
                .record(&found, &mut runner)
                .map(|run| FirstFinding { found, run });
        }
        self.sweep.save();
        if !has_finding {
            return None;
        }
        if let Ok(recorded) = RunFolder::open(first.as_ref()?.run.folder.as_ref()) {
            recorded.point_latest_here(&options.storage.out);
        }
        first
    }

    /// The rendered report of a failed run. A simulated run has no folder yet, and is run again to
    /// write one.
    fn record(&mut self, found: &Found, runner: &mut Runner<'_>) -> Option<Rendered> {
        let run = self.examples.take(found.id(), &found.folder)?;
        if run.rendered.is_some() {
            return run.rendered;
        }
        let plan = run.plan.filter(|plan| plan.lab_kind().is_simulated())?;
        let judged = runner.perform(&plan);
        let judged = judged.inspect_err(|failure| console::tell(&failure.to_string()));
        let rendered = Rendered::of(&judged.ok()?);
        self.sweep.results.change_run(found.id(), &|kept| {
            if kept.folder.is_empty() {
                kept.folder.clone_from(&rendered.folder);
            }
        });
        Some(rendered)
    }

    fn try_regressions(&mut self, setup: &HuntSetup<'_>) -> Result<(), Failure> {
        let options = setup.options;
        let duration = self.sweep.stop.duration;
        let regressions = Regressions {
            usual: &setup.usual,
            overrides: options.overrides,
            jobs: options.jobs,
            shard: options.shard,
            time_limit: duration.map(|time| (self.sweep.watch, time.saturating_add(GRACE))),
            limits: options.limits,
            simulator: options.simulator,
            out: &options.storage.out,
        };
        if !options.no_regressions
            && let Some(red) = regressions.first_red()?
        {
            self.is_regression = true;
            self.sweep.count(&red);
            self.examples.regression = Some(red);
        }
        Ok(())
    }

    fn facts(&mut self) -> &mut HuntFacts {
        self.sweep.results.own().hunt.get_or_insert_default()
    }

    fn is_decided(&self, options: HuntOptions<'_>) -> bool {
        let results = &self.sweep.results;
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
        commits: checkout::commit().into_iter().collect(),
        scope: scope::of(setup),
        weaker_lab: setup.weaker_lab.clone(),
        known_entries: hunt
            .known_findings()
            .iter()
            .map(ToString::to_string)
            .collect(),
        ..HuntFacts::default()
    };
    if setup.options.method == Method::Hunt {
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
    } else if is_seed && setup.options.method == Method::Hunt {
        name += &format!(" ({})", run.faults_in_words());
    }
    let line = format!("{name}: {}", run.in_brief());
    let alike = results.count_where(|cause| Some(&cause.signature) == run.signature.as_ref());
    let own_pass = u64::from(run.outcome == RunOutcome::Pass);
    let has_passed_before = results.count(RunOutcome::Pass) > own_pass;
    if run.counts_as() == RunOutcome::Violation && alike == 1 {
        // Print each new finding at once, since a long hunt may be killed before its summary.
        console::tell(&line);
    } else if run.rendered.is_some() || (is_seed && !has_passed_before) {
        console::progress(&line);
    } else {
        console::detail(&line);
    }
}
