//! Runs one plan many times with different randomness, and counts how often it shows a finding.
//!
//! Any change to a server changes its random numbers and the order of its threads. So the runs
//! differ in both: in the seed, which also aims the triggers anew, and in the interleaving. A rate
//! over such runs still holds for a server that was only rebuilt. For the same reason, a plan with
//! breakpoints gets new ones in each run.

mod brief_ending;
mod race_search;

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::finding::FindingKind;
use testimony_engine::proof::{Blame, Proof};
use testimony_engine::{RunSpec, Shortcoming};
use testimony_report::{RunOutcome, counted};
use testimony_sim::Simulator;

use crate::campaign::account::cause::Cause;
use crate::campaign::decision::FORGIVEN_SHARE;
use crate::campaign::decision::repeats::Settlement;
use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Subject, Variety};
use crate::campaign::sweep::{Jobs, Place, StopRule, Sweep, Wanted};
use crate::campaign::views::files::ResultFiles;
use crate::campaign::workers::{self, StopRequest, Workers};
use crate::files::disk;
use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::judge::decided_run::DecidedRun;
use crate::judge::rate::Rate;
use crate::running::runner::Runner;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use race_search::RaceSearch;

/// How many runs may test nothing before the repetition gives up, in addition to the share that a
/// hunt tolerates.
const UNTESTED_SPARE: u64 = 3;
/// One run in this many has the plan's whole length, even if the others end early.
const WHOLE_RUNS_APART: u64 = 4;

/// A plan that is to be repeated.
pub(crate) struct Repetition<'a> {
    pub(crate) plan: &'a RunSpec,
    /// The signature of the finding; `None` if every finding counts.
    pub(crate) finding: Option<&'a str>,
    /// The original run. Its saved copy of the project's files is used if they are missing here.
    pub(crate) earlier: Option<RunFolder>,
    /// How long after its first call a run may end, because the finding has come by then. Some runs
    /// still go on, since a change may only have delayed the finding.
    pub(crate) early_end: Option<Duration>,
    /// The number of the first run. Run 0 is the plan as it stands.
    pub(crate) first: u64,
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
pub(crate) struct Repeated {
    pub(crate) rate: Rate,
    /// How many runs were made, whatever became of them.
    pub(crate) made: u64,
    /// How many runs had a finding other than the one that is looked for.
    pub(crate) others: u64,
    /// The description of the first finding other than the one that is looked for.
    pub(crate) other_finding: Option<String>,
    /// The first run with a violation that is not merely counted. It has ended the repetition,
    /// unless that measures a rate: then it is a run with another finding.
    pub(crate) red: Option<DecidedRun>,
    pub(crate) is_interrupted: bool,
    /// Whether a run had a symptom that nothing explains. No number of passes outweighs that.
    pub(crate) has_open_run: bool,
    /// How many runs have tested nothing.
    pub(crate) untested: u64,
    why_untested: String,
    /// A panic that a node survived.
    panic: Option<String>,
}

impl Repetition<'_> {
    /// Repeats the plan until the goal is reached or the time is up.
    ///
    /// # Errors
    /// If too many runs test nothing, or on a usage error.
    pub(crate) fn until(&self, goal: Goal) -> Result<Repeated, Failure> {
        let mut sweep = self.sweep()?;
        fs::create_dir_all(self.out)?;
        let scratch = tempfile::tempdir_in(self.out)?;
        let runner = Runner {
            simulator: self.simulator,
            announces: false,
            // Only the count matters, and a second run or a backtrace would not change it.
            repeats_findings: false,
            ..Runner::new(Runs::unlimited(scratch.path()), self.limits)
        };
        let jobs = sweep.jobs.count;
        let workers = Workers::in_processes(runner, self.earlier.clone(), jobs);
        let watch = sweep.watch;
        let hard_time_limit = self.duration.map(|time| time.saturating_add(self.grace));
        let stop_request = || StopRequest::at(watch, hard_time_limit, self.plan.lab_kind());

        if let Goal::Rate(earlier) = goal {
            sweep.wanted = Some(Wanted::Findings(earlier.hits_missing()));
        }
        let race_search = RaceSearch::new(goal);
        let make_run = |id: RunId| {
            self.run_once(id, goal, &race_search, &|plan| {
                workers.perform_until(id, plan, &stop_request)
            })
        };

        let mut kept_violation = None;
        let ends_at_violation = !matches!(goal, Goal::Rate(_));
        let has_ended = |kept: &Option<DecidedRun>| ends_at_violation && kept.is_some();
        let mut repeated = self.summarize(sweep.results(), goal);
        // Runs that test nothing are made up for in a further round.
        while !has_ended(&kept_violation) && !repeated.is_over(goal) && !sweep.is_late() {
            if let Some(passes) = repeated.passes_wanted(goal) {
                sweep.end_after(passes - repeated.rate.runs);
            }

            let mut failure = None;
            sweep.run(&make_run, &mut |results, run| {
                let so_far = self.summarize(results, goal);
                if jobs == 1 {
                    console::progress(&format!("run {}: {}", so_far.made, run.in_brief()));
                }
                if let Err(error) = self.keep_or_remove(&run, goal, &mut kept_violation) {
                    failure.get_or_insert(error);
                }
                // The sweep goes on while this is true.
                failure.is_none() && !has_ended(&kept_violation) && !so_far.is_over(goal)
            })?;
            if let Some(failure) = failure {
                return Err(failure);
            }
            repeated = self.summarize(sweep.results(), goal);
        }

        if repeated.is_hopeless() && !has_ended(&kept_violation) && !repeated.is_interrupted {
            return Err(Failure::Broken(anyhow!("{}", repeated.remarks().trim())));
        }
        repeated.red = kept_violation;
        Ok(repeated)
    }

    /// Makes one repeat with `perform`. A run that only measures the rate of a finding may end
    /// early.
    fn run_once(
        &self,
        id: RunId,
        goal: Goal,
        race_search: &RaceSearch,
        perform: &dyn Fn(RunSpec) -> Result<RunResult, Failure>,
    ) -> Result<RunResult, Failure> {
        let plan = self.plan_of(id.seed)?;
        let mut run = if let (Goal::Rate(_), Some(finding)) = (goal, self.finding) {
            race_search.perform(plan, id.seed, &|plan| {
                brief_ending::perform(plan, finding, perform)
            })?
        } else {
            race_search.perform(plan, id.seed, perform)?
        };
        run.settlement = self.settlement(&run);
        run.is_unfinished = run.is_interrupted && !run.is_judged();
        Ok(run)
    }

    /// The plan of the run with this number.
    fn plan_of(&self, number: u64) -> Result<RunSpec, Failure> {
        let mut plan = interleaved(self.plan, number).into_plan();
        plan.seed = plan.seed.wrapping_add(number);
        if let Some(end) = self.early_end
            && !number.is_multiple_of(WHOLE_RUNS_APART)
        {
            plan = plan.until(end);
        }
        Ok(plan.try_into()?)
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
        self.finding.is_none() || self.finding == signature
    }

    /// Keeps the first run whose violation is not merely counted, and stores it in `red`. Deletes
    /// the folder of any other run.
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
        if run.outcome != RunOutcome::Violation || !is_wanted || red.is_some() {
            return disk::remove(folder);
        }
        let kept = RunFolder::open(folder)?.move_into(self.out)?;
        red.insert(DecidedRun::load(kept, self.limits)?).write();
        Ok(())
    }

    /// Sums up the runs so far: the finding's rate, other findings, and the runs that tested
    /// nothing.
    fn summarize(&self, results: &Results, goal: Goal) -> Repeated {
        let is_other_finding = |cause: &&Cause| {
            cause.outcome == RunOutcome::Violation && !self.is_the_finding(Some(&cause.signature))
        };
        let is_untested = |cause: &&Cause| {
            let may_hide_finding = matches!(goal, Goal::Absence(_)) && is_other_finding(cause);
            cause.outcome != RunOutcome::Violation || may_hide_finding
        };

        let other_findings = results.count_where(is_other_finding);
        let untested = results.count_where(is_untested);
        let hits = results.count(RunOutcome::Violation) - other_findings;
        let mut rate = Rate::of(hits, results.runs() - untested);
        if let Goal::Rate(earlier) = goal {
            rate = rate.and(earlier);
        }

        // Under another seed a fault may keep the few calls of a shrunk plan from completing. Such
        // a run is tolerated, for up to half of all. It cannot show the finding, so it is no
        // evidence of a fix.
        let runs_with_failed_calls = results.sum(|account| account.unserved).min(rate.runs);
        if matches!(goal, Goal::Rate(_) | Goal::Passes(_)) {
            rate.runs += runs_with_failed_calls;
        }

        // Report the main reason for untested runs: an unexplained symptom if there is one, or else
        // the most frequent reason.
        let causes = results.accounts.iter().flat_map(|account| &account.causes);
        let main_untested_cause = causes
            .clone()
            .filter(is_untested)
            .max_by_key(|cause| (cause.open, cause.count));
        let other_run = causes
            .clone()
            .find(is_other_finding)
            .map(|cause| &cause.smallest);

        Repeated {
            rate,
            made: results.runs() + results.unfinished().len() as u64,
            others: other_findings,
            other_finding: other_run.map(|run| format!("{}: {}", run.finding, run.brief())),
            red: None,
            is_interrupted: results.is_interrupted(),
            has_open_run: main_untested_cause.is_some_and(|cause| cause.open),
            untested: untested - runs_with_failed_calls,
            why_untested: main_untested_cause
                .map(|cause| cause.smallest.what.clone())
                .unwrap_or_default(),
            panic: results.panics().into_iter().next(),
        }
    }
}

impl Repeated {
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
        self.red.is_none() && needed.is_some_and(|needed| self.rate.runs >= needed)
    }

    /// How many passes reach the goal. If untested runs make a proof impossible, the usual number
    /// of runs is still made, since one may show the violation.
    fn passes_wanted(&self, goal: Goal) -> Option<u64> {
        match goal {
            Goal::Rate(_) => None,
            Goal::Passes(passes) => Some(passes),
            Goal::Fix(was) | Goal::Absence(was) => self.passes_needed(was).or(was.passes_needed()),
        }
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
    fn is_hopeless(&self) -> bool {
        self.untested > UNTESTED_SPARE + self.made / FORGIVEN_SHARE
    }
}

/// Deletes the folder of a run that does not count.
fn discard(run: &RunResult) -> Result<(), Failure> {
    match run.folder() {
        Some(folder) => disk::remove(Path::new(folder)),
        None => Ok(()),
    }
}

/// The plan in another order of threads, if its lab decides that order.
pub(crate) fn interleaved(plan: &RunSpec, more: u64) -> RunSpec {
    if plan.lab_kind().row().has_interleavings {
        plan.interleaved(plan.virtual_lab().interleaving.wrapping_add(more))
    } else {
        plan.clone()
    }
}

#[cfg(all(test, feature = "cli"))]
mod tests {
    use testimony_engine::{Draft, Plan};

    use super::*;

    #[test]
    fn a_run_whose_listed_calls_failed_is_no_evidence_of_a_fix() {
        let draft = Draft::from_toml("seed = 1").unwrap();
        let plan = Plan::resolve(draft, &testimony_systems::bundled::raft::info()).unwrap();
        let repetition = Repetition {
            plan: &RunSpec::of(&plan),
            finding: None,
            earlier: None,
            early_end: None,
            first: 0,
            jobs: None,
            duration: None,
            grace: Duration::ZERO,
            limits: &Limits::default(),
            simulator: Simulator::BUNDLED,
            out: Path::new(""),
        };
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

        let fix = Goal::Fix(Rate::of(6, 6));
        assert!(!repetition.summarize(&results, fix).is_over(fix));
        let regression = Goal::Passes(6);
        assert!(
            repetition
                .summarize(&results, regression)
                .is_over(regression)
        );
    }
}
