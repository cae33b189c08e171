//! Runs one plan many times, each time with other chances, and counts how often it shows a finding.
//!
//! Any change to a server changes its random numbers and the order of its threads. So the runs
//! differ in both: in the seed, which also aims the triggers anew, and in the interleaving. A rate
//! over such runs still holds for a server that was only rebuilt.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::finding::FindingKind;
use testimony_engine::proof::{Blame, Proof};
use testimony_engine::{RunSpec, Shortcoming};
use testimony_report::{RunOutcome, counted};
use testimony_sim::Simulator;

use crate::campaign::decision::FORGIVEN_SHARE;
use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Method, Subject};
use crate::campaign::sweep::{Place, Sweep};
use crate::campaign::workers::{self, Urge, Workers};
use crate::files::disk;
use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::judge::judged_run::JudgedRun;
use crate::judge::rate::Rate;
use crate::running::runner::Runner;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::interrupts::{self, Second};
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;

/// So many runs may test nothing, beyond the share that a hunt allows.
const UNTESTED_SPARE: u64 = 3;
const NO_SDK: &str =
    "no program wrote to its file for assertions: build with the SDK, and initialise it";

/// A plan that is to be repeated.
pub(crate) struct Repetition<'a> {
    pub(crate) plan: &'a RunSpec,
    /// The signature of the finding; `None` if every finding counts.
    pub(crate) finding: Option<&'a str>,
    /// The run whose copy of the project stands in for a missing one.
    pub(crate) earlier: Option<RunFolder>,
    /// The number of the first run. Run 0 is the plan as it stands.
    pub(crate) first: u64,
    pub(crate) jobs: Option<u16>,
    /// No run begins after this time.
    pub(crate) duration: Option<Duration>,
    /// So much later, the runs in progress are ended.
    pub(crate) grace: Duration,
    pub(crate) limits: &'a Limits,
    pub(crate) simulator: Simulator,
    /// Where the run that ends the repetition is kept.
    pub(crate) out: &'a Path,
}

/// What ends a repetition.
#[derive(Clone, Copy)]
pub(crate) enum Goal {
    /// The rate is known, these earlier runs included.
    Rate(Rate),
    /// So many runs have passed, or one is red.
    Passes(u64),
    /// The passes show that this rate has fallen, or a run is red.
    Fix(Rate),
    /// The same, but a run with another finding tests nothing.
    Absence(Rate),
}

/// What the runs came to.
#[derive(Default)]
pub(crate) struct Repeated {
    pub(crate) rate: Rate,
    /// How many runs were made, whatever became of them.
    pub(crate) made: u64,
    /// How many runs had another finding, and the first of those findings.
    pub(crate) others: (u64, Option<String>),
    /// The red run that ended it.
    pub(crate) red: Option<JudgedRun>,
    pub(crate) is_interrupted: bool,
    /// Whether a run had a symptom that nothing explains. No number of passes outweighs that.
    pub(crate) has_open_run: bool,
    /// How many runs have tested nothing, and why the last did not.
    untested: (u64, String),
    /// How many runs count although too few of their listed calls have completed.
    unserved: u64,
    /// The first panic that a node survived.
    panic: Option<String>,
}

impl Repetition<'_> {
    /// # Errors
    /// If too many runs test nothing, or the user has to change something.
    pub(crate) fn until(&self, goal: Goal) -> Result<Repeated, Failure> {
        // Even a single run has a process of its own, which this one has to outlive.
        interrupts::listen(Second::IsCounted);
        fs::create_dir_all(self.out)?;
        let scratch = tempfile::tempdir_in(self.out)?;
        let spec = self.plan;
        let jobs = workers::jobs(self.jobs, spec.lab_kind(), true)?;
        let runner = Runner {
            simulator: self.simulator,
            announces: false,
            ..Runner::new(Runs::unlimited(scratch.path()), self.limits)
        };
        let workers = Workers::apart(runner, self.earlier.clone(), jobs);
        let (mut repeated, watch) = (Repeated::default(), Stopwatch::start());
        let end = self.duration.map(|it| it.saturating_add(self.grace));
        let urge = || Urge::at(watch, end, spec.lab_kind());
        let make = |id: RunId| workers.perform_until(id, varied(spec, id.seed)?, &urge);
        if let Goal::Rate(earlier) = goal {
            repeated.rate = earlier;
        }
        let is_late = || {
            self.duration
                .is_some_and(|it| watch.seconds() >= it.as_secs_f64())
        };
        // Runs that test nothing are made up for in a further round.
        while !repeated.is_over(goal) && (repeated.made == 0 || !is_late()) {
            let sweep = Sweep {
                follows_load: false,
                seeds: Seeds {
                    first: self.first + repeated.made,
                    count: repeated
                        .passes_wanted(goal)
                        .map(|it| it - repeated.rate.runs),
                    interleavings: None,
                    shard: None,
                },
                duration: self.duration,
                stops_at: None,
                jobs,
                place: Place::Workers,
                out: self.out,
                watch,
            };
            let mut results = Results::new(Subject::here(Method::Run, spec, None), &sweep.seeds);
            let mut failure = None;
            let swept = sweep.run(&mut results, &make, &mut |results, run| {
                results.add(&run);
                if jobs == 1 {
                    console::progress(&format!("run {}: {}", repeated.made + 1, run.in_brief()));
                }
                failure = failure
                    .take()
                    .or(self.count(&run, goal, &mut repeated).err());
                failure.is_none() && !repeated.is_over(goal)
            });
            repeated.is_interrupted |= swept.is_interrupted;
            failure.or(swept.failure).map_or(Ok(()), Err)?;
        }
        match repeated.is_hopeless() && repeated.red.is_none() && !repeated.is_interrupted {
            true => Err(Failure::Broken(anyhow!("{}", repeated.remarks().trim()))),
            false => Ok(repeated),
        }
    }

    /// A build without the SDK passes every run, and has not fixed a failed assertion.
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

    /// Counts a run, and removes its folder unless it ends the repetition.
    fn count(&self, run: &RunResult, goal: Goal, repeated: &mut Repeated) -> Result<(), Failure> {
        let is_red = run.outcome == RunOutcome::Violation;
        let is_same = |finding| run.signature.as_deref() == Some(finding);
        let is_hit = is_red && self.finding.is_none_or(is_same);
        repeated.made += 1;
        let panic = run.panics.first().map(|it| it.1.clone());
        repeated.panic = repeated.panic.take().or(panic);
        if is_red && !is_hit {
            repeated.others.0 += 1;
            repeated.others.1.get_or_insert_with(|| run.in_brief());
        }
        let is_hidden = is_red && !is_hit && matches!(goal, Goal::Absence(_));
        // Under another seed a fault may keep the few calls of a shrunk plan from completing. Such
        // a run was judged whole, but a system that serves in fewer than half is not tested.
        let is_unserved = self.is_only_unserved(run) && 2 * repeated.unserved < repeated.rate.runs;
        repeated.unserved += u64::from(is_unserved);
        if self.lacks_sdk(run) {
            repeated.untested = (repeated.untested.0 + 1, NO_SDK.to_owned());
        } else if run.outcome == RunOutcome::Pass || is_unserved || (is_red && !is_hidden) {
            repeated.rate.runs += 1;
            repeated.rate.hits += u64::from(is_hit);
        } else if !run.is_interrupted {
            repeated.untested.0 += 1;
            // The reason that keeps the goal from being reached is the one to tell.
            if !repeated.has_open_run {
                repeated.untested.1 = run.cause.clone().unwrap_or_default().1;
            }
            // The further runs are the repeats of one that a measurement blames on the machine.
            let blame = run.proofs.open.map(|open| open.blame);
            repeated.has_open_run |= run.is_open() && blame != Some(Blame::Machine);
        }
        let Some(folder) = run.folder().map(Path::new) else {
            return Ok(());
        };
        if !is_red || is_hidden || matches!(goal, Goal::Rate(_)) || repeated.red.is_some() {
            return disk::remove(folder);
        }
        let kept = RunFolder::open(folder)?.move_into(self.out)?;
        let mut judged = JudgedRun::of(kept, self.limits)?;
        judged.write();
        repeated.red = Some(judged);
        Ok(())
    }
}

impl Repeated {
    /// How many passes show that the rate `was` has fallen. `None` if the runs that tested nothing
    /// could hide it.
    pub(crate) fn passes_needed(&self, was: Rate) -> Option<u64> {
        if self.has_open_run {
            return None;
        }
        was.passes_needed_beside(self.untested.0)
    }

    /// Whether the runs show that the rate `was` has fallen.
    pub(crate) fn has_fallen_from(&self, was: Rate) -> bool {
        let needed = self.passes_needed(was);
        self.red.is_none() && needed.is_some_and(|it| self.rate.runs >= it)
    }

    /// After how many passes the goal is reached. If no number of them is a proof, the usual ones
    /// are still made, since one of those runs may be red.
    fn passes_wanted(&self, goal: Goal) -> Option<u64> {
        match goal {
            Goal::Rate(_) => None,
            Goal::Passes(passes) => Some(passes),
            Goal::Fix(was) | Goal::Absence(was) => self.passes_needed(was).or(was.passes_needed()),
        }
    }

    /// Lines about the runs that did not count and about a panic, if there were any.
    pub(crate) fn remarks(&self) -> String {
        let (count, why) = &self.untested;
        let all = counted(self.made, "run");
        let untested =
            format!("{count} of {all} tested nothing, and may have hidden the finding: {why}");
        let lines = (*count > 0)
            .then_some(&untested)
            .into_iter()
            .chain(&self.panic);
        lines.map(|it| format!("  {it}\n")).collect()
    }

    fn is_over(&self, goal: Goal) -> bool {
        let is_reached = match self.passes_wanted(goal) {
            Some(passes) => self.rate.runs >= passes || self.red.is_some(),
            None => self.rate.is_known(),
        };
        is_reached || self.is_interrupted || self.is_hopeless()
    }

    fn is_hopeless(&self) -> bool {
        self.untested.0 > UNTESTED_SPARE + self.made / FORGIVEN_SHARE
    }
}

/// The plan of the run with this number.
fn varied(plan: &RunSpec, number: u64) -> Result<RunSpec, Failure> {
    let mut plan = interleaved(plan, number).into_plan();
    plan.seed = plan.seed.wrapping_add(number);
    Ok(plan.try_into()?)
}

/// The plan in another order of threads, if its lab decides that order.
pub(crate) fn interleaved(plan: &RunSpec, more: u64) -> RunSpec {
    match plan.lab_kind().row().has_interleavings {
        true => plan.interleaved(plan.virtual_lab().interleaving.wrapping_add(more)),
        false => plan.clone(),
    }
}
