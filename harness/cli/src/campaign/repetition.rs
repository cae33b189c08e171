//! Runs one plan many times with different randomness, and counts how often it shows a finding.
//!
//! Any change to a server changes its random numbers and the order of its threads. So the runs
//! differ in both: in the seed, which also aims the triggers anew, and in the interleaving. A rate
//! over such runs still holds for a server that was only rebuilt. For the same reason, a plan with
//! breakpoints gets new ones in each run.

mod brief_ending;
pub(crate) mod occurrences;
mod race_search;
mod run_times;

use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::finding::FindingKind;
use testimony_engine::finding::signature::is_within;
use testimony_engine::proof::{Blame, Proof};
use testimony_engine::{Plan, Shortcoming};
use testimony_report::{RunOutcome, counted};
use testimony_sim::Simulator;

use crate::campaign::account::cause::Cause;
use crate::campaign::decision::repeats::Settlement;
use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Subject, Variety};
use crate::campaign::sweep::{Jobs, Perform, Place, StopRule, Sweep, Wanted};
use crate::campaign::views::files::ResultFiles;
use crate::campaign::workers::{self, StopRequest, Workers};
use crate::files::disk;
use crate::files::disk::scratch::ScratchFolder;
use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::judge::decided_run::DecidedRun;
use crate::judge::rate::Rate;
use crate::running::runner::Runner;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;
use occurrences::{Occurrences, RunsWith};
use race_search::RaceSearch;
use run_times::{RunTimes, TimedRun};

/// How many runs may test nothing before the repetition gives up.
const UNTESTED_SPARE: u64 = 3;
/// Beyond those, one run in this many may test nothing.
const UNTESTED_SHARE: u64 = 5;
/// One run in this many has the plan's whole length, even if the others end early.
const WHOLE_RUNS_APART: u64 = 4;
/// While needed occurrences are missing, the passes may grow to this multiple, plus the spare ones.
const PASSES_FACTOR_MAX: u64 = 3;
const PASSES_SPARE: u64 = 20;
/// The most passes of the plan from before shrinking, in real time and in a repeatable lab.
const UNSHRUNK_PASSES_MAX: [u64; 2] = [2, 10];

/// A plan that is to be repeated.
pub(crate) struct Repetition<'a> {
    pub(crate) plan: &'a Plan,
    /// The signature of the finding; `None` if every finding counts.
    pub(crate) finding: Option<&'a str>,
    /// The original run. Its saved copy of the project's files is used if they are missing here.
    pub(crate) earlier: Option<RunFolder>,
    /// How long after its first call a run may end, because the finding has come by then. Some runs
    /// still go on, since a change may only have delayed the finding.
    pub(crate) early_end: Option<Duration>,
    /// The number of the first run. Run 0 is the plan as it stands.
    pub(crate) first: u64,
    /// How many of the passes must have each of these occurrences.
    pub(crate) needs: RunsWith,
    pub(crate) jobs: Option<u16>,
    /// No run begins after this time.
    pub(crate) duration: Option<Duration>,
    /// How long after `duration` the runs in progress are ended.
    pub(crate) grace: Duration,
    pub(crate) limits: &'a Limits,
    pub(crate) simulator: Simulator,
    /// Where a run with a violation is kept.
    pub(crate) out: &'a Path,
}

/// What ends a repetition.
#[derive(Clone, Copy)]
pub(crate) enum Goal {
    /// Stop once the finding has shown often enough to estimate its rate. Holds the counts of
    /// earlier runs, which are included.
    Rate(Rate),
    /// Stop after this many passes, or at the first violation.
    Passes(u64),
    /// Stop once the passes show that this rate has fallen, or at the first violation.
    Fix(Rate),
    /// Like `Fix`, but a run with another finding counts as untested and does not end the
    /// repetition.
    Absence(Rate),
}

/// The result of repeating a plan.
pub(crate) struct RerunResults {
    pub(crate) rate: Rate,
    /// How many runs were made, whatever became of them.
    pub(crate) made: u64,
    /// How many runs had a finding other than the one that is looked for.
    pub(crate) others: u64,
    /// The description of the first finding other than the one that is looked for.
    pub(crate) other_finding: Option<String>,
    /// The first run with a violation that is not merely counted. It has ended the repetition,
    /// unless that measures a rate: then it is a run with another finding.
    pub(crate) red_run: Option<DecidedRun>,
    pub(crate) is_interrupted: bool,
    /// Whether a run had a symptom that nothing explains. No number of passes outweighs that.
    pub(crate) has_open_run: bool,
    /// How many runs have tested nothing.
    pub(crate) untested: u64,
    why_untested: String,
    /// A panic that a node survived.
    panic: Option<String>,
    pub(crate) occurrences: Occurrences,
    needs: RunsWith,
    /// How much longer the command takes for each further pass. `None` if no run was judged.
    pub(crate) seconds_per_pass: Option<f64>,
}

impl Repetition<'_> {
    /// Repeats the plan in worker processes until the goal is reached or the time is up.
    ///
    /// # Errors
    /// If too many runs test nothing, or on a usage error.
    pub(crate) fn until(&self, goal: Goal) -> Result<RerunResults, Failure> {
        let reruns = self.until_reached_or_hopeless(goal)?;
        let is_red = reruns.red_run.is_some() && goal.ends_at_violation();
        if reruns.is_hopeless() && !reruns.is_interrupted && !is_red {
            return Err(Failure::Broken(anyhow!("{}", reruns.remarks().trim())));
        }
        Ok(reruns)
    }

    /// Repeats the plan from before shrinking, beside so many `passes` of the shrunk one. A change
    /// may only have moved the finding away from the few calls that are left in that, or have made
    /// the system refuse them all. Returns the runs, and how many of them have to pass.
    pub(crate) fn beside_shrunk_plan(&self, passes: u64) -> Result<(RerunResults, u64), Failure> {
        let passes = passes_of_original(self.plan, passes);
        let runs = counted(passes, "run");
        console::progress(&format!("trying the original plan: {runs}"));
        let reruns = self.until_reached_or_hopeless(Goal::Passes(passes))?;
        Ok((reruns, passes))
    }

    /// Like [`until`](Self::until), but too many runs that test nothing are no error.
    pub(crate) fn until_reached_or_hopeless(&self, goal: Goal) -> Result<RerunResults, Failure> {
        let mut sweep = self.sweep()?;
        if let Goal::Rate(earlier) = goal {
            sweep.wanted = Some(Wanted::Findings(earlier.hits_missing()));
        }

        // At most one run is kept, so record them in a temporary folder.
        disk::make_out(self.out)?;
        let scratch = ScratchFolder::new_in(self.out)?;
        let runner = self.quiet_runner(scratch.path());
        let workers = Workers::in_processes(runner, self.earlier.clone(), sweep.jobs.count);

        let stopwatch = sweep.watch;
        let hard_time_limit = self.duration.map(|time| time.saturating_add(self.grace));
        let stop_request = || StopRequest::at(stopwatch, hard_time_limit, self.plan.lab_kind());
        let race_search = RaceSearch::new(goal);
        let times = RunTimes::default();
        let make_run = |id: RunId| {
            let watch = Stopwatch::start();
            let run = self.run_once(id, goal, &race_search, &|plan| {
                workers.perform_until(id, plan, &stop_request)
            })?;
            if !run.is_unfinished {
                times.add(TimedRun {
                    outcome: run.outcome,
                    seconds: watch.seconds(),
                    planned: self.planned_seconds(id.seed),
                });
            }
            Ok(run)
        };
        let mut reruns = self.run_batches(&mut sweep, goal, &make_run)?;

        let each_length = (0..WHOLE_RUNS_APART).map(|number| self.planned_seconds(number));
        let planned = each_length.sum::<f64>() / WHOLE_RUNS_APART as f64;
        let of_a_pass = times.of_a_pass(planned, !self.plan.lab_kind().row().repeatable);
        reruns.seconds_per_pass = of_a_pass.map(|seconds| seconds / sweep.jobs.count as f64);
        Ok(reruns)
    }

    /// For how long the run with this number calls the nodes.
    fn planned_seconds(&self, number: u64) -> f64 {
        let plan = self.plan_of(number);
        (plan.warm_up + plan.time).as_secs_f64()
    }

    /// A runner that records its runs in `folder` without announcing them.
    fn quiet_runner(&self, folder: &Path) -> Runner<'_> {
        Runner {
            simulator: self.simulator,
            announces: false,
            // Only the count matters, and a second run or a backtrace would not change it.
            repeats_findings: false,
            ..Runner::new(Runs::unlimited(folder), self.limits)
        }
    }

    /// Makes batches of runs until the goal is reached or the time is up. Each further batch makes
    /// up for runs that tested nothing.
    fn run_batches(
        &self,
        sweep: &mut Sweep,
        goal: Goal,
        make_run: &Perform<'_>,
    ) -> Result<RerunResults, Failure> {
        let mut violation = None;
        let mut occurrences = Occurrences::default();
        let mut summary = self.summarize(sweep.results(), goal, &occurrences);
        while !summary.is_over(goal) && !sweep.is_late() {
            if let Some(passes) = summary.passes_wanted(goal) {
                sweep.end_after(passes - summary.rate.runs);
            }
            self.run_batch(sweep, goal, make_run, &mut violation, &mut occurrences)?;
            summary = self.summarize(sweep.results(), goal, &occurrences);
            if violation.is_some() && goal.ends_at_violation() {
                break;
            }
        }
        summary.red_run = violation;
        Ok(summary)
    }

    /// Makes the scheduled runs, and stops early if the goal allows it. The first failed run that
    /// is worth keeping goes into `violation`.
    fn run_batch(
        &self,
        sweep: &mut Sweep,
        goal: Goal,
        make_run: &Perform<'_>,
        violation: &mut Option<DecidedRun>,
        occurrences: &mut Occurrences,
    ) -> Result<(), Failure> {
        let is_sequential = sweep.jobs.count == 1;
        let mut first_error = None;
        sweep.run(make_run, &mut |results, run| {
            let has_finding = run.outcome == RunOutcome::Violation
                && self.is_the_finding(run.signature.as_deref());
            if has_finding || run.counts_as() == RunOutcome::Pass {
                occurrences.add(&run, has_finding);
            }
            let summary = self.summarize(results, goal, occurrences);
            if is_sequential {
                console::progress(&format!("run {}: {}", summary.made, run.in_brief()));
            }
            if let Err(error) = self.keep_or_remove(&run, goal, violation) {
                first_error.get_or_insert(error);
            }
            let has_failed = violation.is_some() && goal.ends_at_violation();
            let should_stop = first_error.is_some() || has_failed || summary.is_over(goal);
            !should_stop
        })?;
        first_error.map_or(Ok(()), Err)
    }

    /// Makes one repeat with `perform`. A run that only measures the rate of a finding may end
    /// early.
    fn run_once(
        &self,
        id: RunId,
        goal: Goal,
        race_search: &RaceSearch,
        perform: &dyn Fn(Plan) -> Result<RunResult, Failure>,
    ) -> Result<RunResult, Failure> {
        let plan = self.plan_of(id.seed);
        let mut run = if let (Goal::Rate(_), Some(finding)) = (goal, self.finding) {
            race_search.run_with_fresh_breakpoints(plan, id.seed, &|plan| {
                brief_ending::perform(plan, finding, perform)
            })?
        } else {
            race_search.run_with_fresh_breakpoints(plan, id.seed, perform)?
        };
        run.settlement = self.settlement(&run);
        run.is_unfinished = run.is_interrupted && !run.is_judged();
        Ok(run)
    }

    /// The plan of the run with this number.
    fn plan_of(&self, number: u64) -> Plan {
        let mut plan = interleaved(self.plan, number);
        plan.seed = plan.seed.wrapping_add(number);
        if let Some(end) = self.early_end
            && !number.is_multiple_of(WHOLE_RUNS_APART)
        {
            plan = plan.until(end);
        }
        plan
    }

    fn sweep(&self) -> Result<Sweep, Failure> {
        let seeds = Seeds {
            first: self.first,
            count: None,
            interleavings: None,
            shard: None,
        };
        let jobs = Jobs::new(
            workers::jobs(self.jobs, self.plan.lab_kind(), true)?,
            Place::Workers,
        );
        let stop = StopRule {
            duration: self.duration,
            outcome: None,
        };
        let subject = Subject::here(Variety::Seeds, self.plan, None);
        Ok(Sweep::new(
            subject,
            seeds,
            jobs,
            stop,
            ResultFiles::default(),
        ))
    }

    /// Why a run of the repetition is counted differently from its own outcome: it lacked the
    /// assertion SDK, completed too few scripted calls, or was disturbed by the machine.
    fn settlement(&self, run: &RunResult) -> Option<Settlement> {
        let blame = run.proofs.open.map(|open| open.blame);
        if self.lacks_sdk(run) {
            Some(Settlement::LacksSdk)
        } else if self.is_only_unserved(run) {
            Some(Settlement::Unserved)
        } else if run.is_open() && blame == Some(Blame::Machine) {
            Some(Settlement::Replaced)
        } else {
            None
        }
    }

    /// Whether a run may have passed only because it was built without the SDK that reports the
    /// failed assertion.
    fn lacks_sdk(&self, run: &RunResult) -> bool {
        let kind = self.finding.and_then(FindingKind::of_cause);
        let needs_sdk = kind == Some(FindingKind::Assertion);
        needs_sdk && run.outcome == RunOutcome::Pass && !run.coverage.has_sdk
    }

    /// Whether all that is wrong with a run is that too few of its listed calls have completed.
    fn is_only_unserved(&self, run: &RunResult) -> bool {
        let shortcomings = run.summary.shortcomings_of(self.plan);
        let is_unserved = matches!(shortcomings[..], [Shortcoming::FewListedCompleted { .. }]);
        let has_faults =
            run.proofs.seen.contains(&Proof::Faults) || self.plan.injections.is_empty();
        run.outcome == RunOutcome::Broken && !run.is_open() && is_unserved && has_faults
    }

    fn is_the_finding(&self, signature: Option<&str>) -> bool {
        self.finding
            .is_none_or(|finding| signature.is_some_and(|own| is_within(own, finding)))
    }

    /// Keeps the first run whose violation is not merely counted, and stores it in `red`. Deletes
    /// the folder of any other run. The runs in progress end in any order, so one with the finding
    /// takes the place of one with another.
    fn keep_or_remove(
        &self,
        run: &RunResult,
        goal: Goal,
        red: &mut Option<DecidedRun>,
    ) -> Result<(), Failure> {
        let Some(folder) = run.folder().map(Path::new) else {
            return Ok(());
        };
        let is_the_finding = self.is_the_finding(run.signature.as_deref());
        let is_wanted = match goal {
            Goal::Rate(_) => !is_the_finding,
            Goal::Absence(_) => is_the_finding,
            Goal::Passes(_) | Goal::Fix(_) => true,
        };
        let is_settled = red.as_ref().is_some_and(|kept| {
            !is_the_finding || self.is_the_finding(kept.report().signature().as_deref())
        });
        if run.outcome != RunOutcome::Violation || !is_wanted || is_settled {
            return disk::remove(folder);
        }
        let kept = RunFolder::open(folder)?.move_into(self.out)?;
        red.insert(DecidedRun::load(kept, self.limits)?).write();
        Ok(())
    }

    /// Sums up the runs so far: how many showed the finding that is looked for, how many showed
    /// another, and how many tested nothing.
    fn summarize(&self, results: &Results, goal: Goal, occurred: &Occurrences) -> RerunResults {
        let other_findings = results.count_where(|cause| self.is_other_finding(cause));
        let untested = results.count_where(|cause| self.is_untested(cause, goal));
        let hits = results.count(RunOutcome::Violation) - other_findings;

        let mut rate = Rate::of(hits, results.runs() - untested);
        if let Goal::Rate(earlier) = goal {
            rate = rate.and(earlier);
        }
        let tolerated = tolerate_runs_with_failed_calls(results, goal, &mut rate);
        let main_cause = self.main_untested_cause(results, goal);

        RerunResults {
            rate,
            made: results.runs() + results.unfinished().len() as u64,
            others: other_findings,
            other_finding: self.describe_other_finding(results),
            red_run: None,
            is_interrupted: results.is_interrupted(),
            has_open_run: main_cause.is_some_and(|cause| cause.open),
            untested: untested - tolerated,
            why_untested: main_cause
                .map(|cause| cause.smallest.what.clone())
                .unwrap_or_default(),
            panic: results.panics().into_iter().next(),
            occurrences: occurred.clone(),
            needs: self.needs.clone(),
            seconds_per_pass: None,
        }
    }

    /// Whether these runs had a violation other than the one that is looked for.
    fn is_other_finding(&self, cause: &Cause) -> bool {
        cause.outcome == RunOutcome::Violation && !self.is_the_finding(Some(&cause.signature))
    }

    /// Whether these failed runs say nothing about the finding that is looked for.
    fn is_untested(&self, cause: &Cause, goal: Goal) -> bool {
        let may_hide_finding = matches!(goal, Goal::Absence(_)) && self.is_other_finding(cause);
        cause.outcome != RunOutcome::Violation || may_hide_finding
    }

    /// Why runs tested nothing: an unexplained symptom if there is one, or else the most frequent
    /// cause.
    fn main_untested_cause<'r>(&self, results: &'r Results, goal: Goal) -> Option<&'r Cause> {
        let causes = results.accounts.iter().flat_map(|account| &account.causes);
        causes
            .filter(|cause| self.is_untested(cause, goal))
            .max_by_key(|cause| (cause.open, cause.count))
    }

    /// Describes the first violation other than the one that is looked for.
    fn describe_other_finding(&self, results: &Results) -> Option<String> {
        let mut causes = results.accounts.iter().flat_map(|account| &account.causes);
        let example = &causes.find(|cause| self.is_other_finding(cause))?.smallest;
        Some(format!("{}: {}", example.finding, example.brief()))
    }
}

/// Returns how many runs with too few completed calls are tolerated, which is up to half of all.
/// Under another seed, a fault may well keep the few calls of a shrunk plan from completing.
///
/// They are added to `rate` unless the goal is to prove a fix, since they cannot show the finding.
fn tolerate_runs_with_failed_calls(results: &Results, goal: Goal, rate: &mut Rate) -> u64 {
    let tolerated = results.sum(|account| account.unserved).min(rate.runs);
    if matches!(goal, Goal::Rate(_) | Goal::Passes(_)) {
        rate.runs += tolerated;
    }
    tolerated
}

impl Goal {
    /// Whether the repetition stops once it has kept a run with a violation.
    fn ends_at_violation(self) -> bool {
        !matches!(self, Goal::Rate(_))
    }
}

impl RerunResults {
    /// Adds what `other` runs of the same command have shown besides their rate.
    #[cfg(feature = "cli")]
    pub(crate) fn add_remarks_of(&mut self, other: RerunResults) {
        self.made += other.made;
        self.others += other.others;
        self.untested += other.untested;
        self.is_interrupted |= other.is_interrupted;
        self.other_finding = self.other_finding.take().or(other.other_finding);
        self.red_run = self.red_run.take().or(other.red_run);
        self.panic = self.panic.take().or(other.panic);
        if self.why_untested.is_empty() {
            self.why_untested = other.why_untested;
        }
    }

    /// How many passes show that the finding's rate has fallen below `was`. `None` if the runs that
    /// tested nothing could hide the finding.
    pub(crate) fn passes_needed(&self, was: Rate) -> Option<u64> {
        if self.has_open_run {
            return None;
        }
        was.passes_needed_beside(self.untested)
    }

    /// Whether the runs show that the rate `was` has fallen.
    pub(crate) fn has_fallen_from(&self, was: Rate) -> bool {
        let needed = self.passes_needed(was);
        self.red_run.is_none() && needed.is_some_and(|needed| self.rate.runs >= needed)
    }

    /// How many passes reach the goal. If untested runs make a proof impossible, the usual number
    /// of runs is still made, since one may show the violation.
    fn passes_wanted(&self, goal: Goal) -> Option<u64> {
        let usual = match goal {
            Goal::Rate(_) => return None,
            Goal::Passes(passes) => passes,
            Goal::Fix(was) | Goal::Absence(was) => {
                self.passes_needed(was).or(was.passes_needed())?
            }
        };
        let with_occurrences = self.rate.runs + self.occurrences.runs_missing(&self.needs);
        let most = usual
            .saturating_mul(PASSES_FACTOR_MAX)
            .saturating_add(PASSES_SPARE);
        Some(with_occurrences.clamp(usual, most))
    }

    /// Says what the red runs had, and too few of these runs. `None` if nothing is missing.
    pub(crate) fn missing_occurrence(&self) -> Option<String> {
        self.occurrences.lack_in_words(&self.needs, self.rate.runs)
    }

    /// Lines about the runs that did not count and about a panic, if there were any.
    pub(crate) fn remarks(&self) -> String {
        let count = self.untested;
        let why = &self.why_untested;
        let all = counted(self.made, "run");
        let untested =
            format!("{count} of {all} tested nothing, and may have hidden the finding: {why}");
        let lines = (count > 0)
            .then_some(&untested)
            .into_iter()
            .chain(&self.panic);
        lines.map(|line| format!("  {line}\n")).collect()
    }

    fn is_over(&self, goal: Goal) -> bool {
        let is_reached = match self.passes_wanted(goal) {
            Some(passes) => self.rate.runs >= passes,
            None => self.rate.is_known(),
        };
        is_reached || self.is_interrupted || self.is_hopeless()
    }

    /// Whether so many runs have tested nothing that the repetition should give up.
    pub(crate) fn is_hopeless(&self) -> bool {
        self.untested > UNTESTED_SPARE + self.made / UNTESTED_SHARE
    }
}

/// How often the `original` plan has to pass, beside so many `passes` of a shrunk or narrower one.
pub(crate) fn passes_of_original(original: &Plan, passes: u64) -> u64 {
    let most = UNSHRUNK_PASSES_MAX[usize::from(original.lab_kind().row().repeatable)];
    passes.div_ceil(WHOLE_RUNS_APART).min(most)
}

/// Deletes the folder of a run that does not count.
fn discard(run: &RunResult) -> Result<(), Failure> {
    match run.folder() {
        Some(folder) => disk::remove(Path::new(folder)),
        None => Ok(()),
    }
}

/// The plan in another order of threads, if its lab decides that order.
pub(crate) fn interleaved(plan: &Plan, more: u64) -> Plan {
    if plan.lab_kind().row().has_interleavings {
        plan.interleaved(plan.virtual_lab.interleaving.wrapping_add(more))
    } else {
        plan.clone()
    }
}

#[cfg(test)]
#[cfg(feature = "cli")]
mod tests {
    use testimony_engine::{Plan, Scenario};

    use super::*;

    #[test]
    fn a_run_whose_listed_calls_failed_is_no_evidence_of_a_fix() {
        let results = three_passes_and_three_runs_with_failed_calls();

        assert!(!ends_repetition(&results, Goal::Fix(Rate::of(6, 6))));
        assert!(ends_repetition(&results, Goal::Passes(6)));
    }

    fn three_passes_and_three_runs_with_failed_calls() -> Results {
        let mut results = Results::new(Subject::default(), &Seeds::of(&(0..6), None));
        for seed in 0..6 {
            let mut run = RunResult::without_plan(RunId::default(), String::new());
            run.id.seed = seed;
            if seed < 3 {
                run.outcome = RunOutcome::Pass;
            } else {
                run.settlement = Some(Settlement::Unserved);
            }
            results.add(&run);
        }
        results
    }

    /// Whether a repetition with this goal stops after these results.
    fn ends_repetition(results: &Results, goal: Goal) -> bool {
        let scenario = Scenario::from_toml("seed = 1").unwrap();
        let plan = Plan::resolve(scenario, &testimony_systems::bundled::raft::info()).unwrap();
        let repetition = Repetition {
            plan: &plan,
            finding: None,
            earlier: None,
            early_end: None,
            first: 0,
            needs: RunsWith::new(),
            jobs: None,
            duration: None,
            grace: Duration::ZERO,
            limits: &Limits::default(),
            simulator: Simulator::BUNDLED,
            out: Path::new(""),
        };
        let summary = repetition.summarize(results, goal, &Occurrences::default());
        summary.is_over(goal)
    }
}
