//! `testimony run`: a plan, a cluster under faults, a recording, a verdict.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::{NemesisDraft, Plan, PlanError, Scenario};
use testimony_report::{RunOutcome, counted};
use testimony_sim::Simulator;

use crate::answer::NextStep;
use crate::campaign::account::counts::Counts;
use crate::campaign::regressions::Regressions;
use crate::campaign::results::Results;
use crate::campaign::review::Review;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Subject, Variety};
use crate::campaign::sweep::{Jobs, Perform, Place, StopRule, Sweep};
use crate::campaign::views::files::ResultFiles;
use crate::campaign::views::json::ListFormat;
use crate::campaign::workers::{self, Workers};
use crate::commands::args::RunArguments;
use crate::commands::clusters::next_test;
use crate::commands::clusters::output::Output;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::running::machine::{self, Draws};
use crate::running::planning::offered::ask_client;
use crate::running::planning::targets::info;
use crate::running::planning::{overridden, require_faults, resolved, warn_of_unused_keys};
use crate::running::runner::Runner;
use crate::running::scenario_file;
use crate::shell::console::warnings::{self, Warning};
use crate::shell::failure::Failure;
use crate::shell::{chance, console};

/// The hint that is printed after a single passing run.
const ONE_SEED: &str = "one pass says little, since rare bugs need more runs";
/// How many seeds are planned, and for how long a run at most, to learn which faults a scenario can
/// draw.
const SEEDS_SAMPLED: u64 = 100;
const TIME_SAMPLED: Duration = Duration::from_secs(60);

/// One run, or one for each seed and interleaving.
pub(crate) fn run(arguments: &RunArguments) -> Result<RunOutcome, Failure> {
    let mut output = Output::new("run", arguments)?;
    let scenario = arguments.chosen_scenario();
    arguments.remark_on_scenario();
    let mut draft = scenario_file::over(scenario.as_deref(), arguments.draft()?)?;
    scenario_file::require_system(&draft)?;
    ask_client(&mut draft, scenario.as_deref(), &arguments.overrides);
    arguments.warn_of_time_limit();
    sweep(
        arguments,
        &draft,
        scenario.as_deref(),
        &mut output,
        next_test::after_pass,
    )
}

/// One of the command's plans, for finding mistakes before a campaign is submitted.
pub(crate) fn sample(arguments: &RunArguments) -> Result<Plan, Failure> {
    let scenario = arguments.chosen_scenario();
    let draft = scenario_file::over(scenario.as_deref(), arguments.draft()?)?;
    scenario_file::require_system(&draft)?;
    let seeds = seeds(arguments, &draft);
    Ok(SeedPlanner::new(arguments, &draft, scenario.as_deref(), &seeds)?.first_plan)
}

/// Runs a test once for each requested random seed, and prints the results.
///
/// `config` is a partial test plan, which is completed for each seed. If all runs pass,
/// `suggest_next_command` chooses what the user should try next.
pub(crate) fn sweep(
    arguments: &RunArguments,
    config: &Scenario,
    scenario_path: Option<&Path>,
    output: &mut Output,
    suggest_next_command: fn(&RunArguments, &Plan) -> Option<NextStep>,
) -> Result<RunOutcome, Failure> {
    // Plan the first run now, so that mistakes in the configuration show before anything starts.
    let config = fit_to_this_machine(config)?;
    let seeds = seeds(arguments, &config);
    let planner = SeedPlanner::new(arguments, &config, scenario_path, &seeds)?;
    let first_plan = &planner.first_plan;
    warn_of_unused_keys(first_plan, &config);

    let mut batch = schedule_runs(arguments, first_plan, scenario_path, seeds)?;
    let runner = new_runner(arguments);

    // If the scenario comes from a recorded run, that run's folder must be kept from cleanup.
    let folder_to_keep = scenario_path.and_then(run_folder_containing);

    // Run the saved regression tests first, because they have found bugs before.
    if let Some(red_run) = first_failed_regression(arguments, first_plan, scenario_path)? {
        count_and_show(red_run, &mut batch, output);
        if !arguments.keep_going {
            let error = None;
            let next_command = None;
            return conclude(arguments, &batch, error, next_command, output);
        }
    }

    // Run all seeds, and print each result as it arrives.
    let pool_size = batch.jobs.count;
    let pool = Workers::new(runner, folder_to_keep, pool_size);
    let run_one = |id| pool.perform(id, planner.plan_for(id)?);
    let error = run_and_show_each(&mut batch, &run_one, output);

    // A pass is no proof, so say what is still untested. A shard, which runs only its share of the
    // seeds, sees too few runs to tell.
    let all_passed = error.is_none() && batch.results().outcome() == RunOutcome::Pass;
    let mut next_command = None;
    if all_passed && arguments.shard.is_none() {
        warn_of_coverage_gaps(arguments, &config, first_plan, batch.results());
        next_command = suggest_next_command(arguments, first_plan);
    }
    conclude(arguments, &batch, error, next_command, output)
}

/// Makes the plan of each run. It caches the first one in which a fault fits, so that a single run
/// does not print the warnings of planning twice.
struct SeedPlanner<'a> {
    arguments: &'a RunArguments,
    draft: &'a Scenario,
    scenario: Option<&'a Path>,
    first_id: RunId,
    first_plan: Plan,
}

impl<'a> SeedPlanner<'a> {
    fn new(
        arguments: &'a RunArguments,
        draft: &'a Scenario,
        scenario: Option<&'a Path>,
        seeds: &Seeds,
    ) -> Result<Self, Failure> {
        // The command owes some fault, and not one in each seed.
        let count = seeds.count.unwrap_or(1).min(SEEDS_SAMPLED);
        let mut candidates = (0..count).map(|number| seeds.first.wrapping_add(number));
        let with_room = candidates.find(|seed| !lacks_room_for_faults(draft, *seed));
        let first_id = RunId {
            seed: with_room.unwrap_or(seeds.first),
            ..RunId::default()
        };
        let first_plan = plan(arguments, draft, scenario, first_id)?;
        require_faults(draft, &first_plan, &info(draft)?)?;
        Ok(SeedPlanner {
            arguments,
            draft,
            scenario,
            first_id,
            first_plan,
        })
    }

    fn plan_for(&self, id: RunId) -> Result<Plan, Failure> {
        if id == self.first_id {
            return Ok(self.first_plan.clone());
        }
        if !lacks_room_for_faults(self.draft, id.seed) {
            return plan(self.arguments, self.draft, self.scenario, id);
        }

        console::tell(&format!("no fault fits into {id}, so it runs without any"));
        let calm = Scenario {
            // The faults that this run lacks may have chosen the lab.
            lab: Some(self.first_plan.lab.clone()),
            nemesis: Some(NemesisDraft::only([])),
            ..self.draft.clone()
        };
        plan(self.arguments, &calm, self.scenario, id)
    }
}

/// Whether the seed draws only faults that are too long for the run, or too large for its cluster.
fn lacks_room_for_faults(scenario: &Scenario, seed: u64) -> bool {
    let Ok(info) = info(scenario) else {
        return false;
    };
    let seeded = Scenario {
        seed: Some(seed),
        ..scenario.clone()
    };
    matches!(
        Plan::resolve(seeded, &info),
        Err(PlanError::NoFaultFits { .. })
    )
}

/// Adapts a copy of `scenario` to what this machine supports.
fn fit_to_this_machine(scenario: &Scenario) -> Result<Scenario, Failure> {
    let mut fitted = scenario.clone();
    machine::fit(&mut fitted, &info(scenario)?, Draws::OfRun)?;
    Ok(fitted)
}

/// Decides how many of the runs go on at once, when they stop, and where their results go.
fn schedule_runs(
    arguments: &RunArguments,
    first_plan: &Plan,
    scenario: Option<&Path>,
    seeds: Seeds,
) -> Result<Sweep, Failure> {
    let jobs = choose_jobs(arguments, first_plan, &seeds)?;
    let stop = StopRule {
        duration: None,
        outcome: (!arguments.keep_going).then_some(RunOutcome::Broken),
    };
    let subject = Subject::here(Variety::Seeds, first_plan, scenario);
    let files = ResultFiles::claim_for_shard(&arguments.storage.out, arguments.shard)?;
    Ok(Sweep::new(subject, seeds, jobs, stop, files))
}

/// Configures a runner from the command line.
fn new_runner(arguments: &RunArguments) -> Runner<'_> {
    Runner {
        to_the_end: arguments.to_the_end,
        require_recovery: arguments.require_recovery,
        interrupts_simulations: true,
        ..Runner::new(Runs::new(&arguments.storage), &arguments.limits)
    }
}

/// The recorded run in whose folder `file` lies, if there is one.
fn run_folder_containing(file: &Path) -> Option<RunFolder> {
    RunFolder::open(file.parent()?).ok()
}

/// Adds a run that was made outside of `sweep` to its results, and prints it.
fn count_and_show(run: RunResult, sweep: &mut Sweep, output: &mut Output) {
    sweep.count(&run);
    if let Some(rendered) = run.rendered {
        output.show(run.id.seed, None, rendered);
    }
}

/// Tells the user what the passing runs have left untested.
fn warn_of_coverage_gaps(
    arguments: &RunArguments,
    scenario: &Scenario,
    first_plan: &Plan,
    results: &Results,
) {
    if results.runs() > 1 {
        tell_untried(scenario, first_plan, &results.activity().faults);
    } else if arguments.seeds.is_none() && arguments.interleavings.is_none() {
        tell_limits_of_one_pass(&results.activity().faults);
    }
}

/// Chooses how many runs go on at once. A single job or run needs no worker process.
fn choose_jobs(arguments: &RunArguments, plan: &Plan, seeds: &Seeds) -> Result<Jobs, Failure> {
    let count = workers::jobs(arguments.jobs, plan.lab_kind(), seeds.shard.is_some())?;
    if count == 1 || seeds.planned() == Some(1) {
        return Ok(Jobs::new(1, Place::Here));
    }
    Ok(Jobs::new(count, Place::Workers))
}

/// Makes the runs and shows them. Returns the failure that ended them, if one did.
fn run_and_show_each(
    sweep: &mut Sweep,
    make: &Perform<'_>,
    output: &mut Output,
) -> Option<Failure> {
    let mut lost = None;
    let swept = sweep.run(make, &mut |_, run: RunResult| {
        let RunId {
            seed, interleaving, ..
        } = run.id;
        let Some(rendered) = run.rendered else {
            let (_, why) = run.cause.unwrap_or_default();
            let failure = Failure::Broken(anyhow!(why));
            output.lose(seed, interleaving, &failure);
            lost.get_or_insert(failure);
            return false;
        };
        output.show(seed, interleaving, rendered);
        true
    });
    swept.err().or(lost)
}

/// Says how little a single run has tested. That holds for every such run, so `--quiet` hides it.
fn tell_limits_of_one_pass(tried: &Counts) {
    let mut sentence = ONE_SEED.to_owned();
    if !tried.is_empty() {
        let kinds = Vec::from_iter(tried.keys().map(String::as_str)).join(", ");
        sentence += &format!("; this run tried {kinds}, and no other kind of fault");
    }
    console::progress(&sentence);
    warnings::keep(Warning::new(sentence));
}

/// Warns of the kinds of faults that no run has tried. Each seed draws only some, so a few seeds
/// may miss the one that matters.
fn tell_untried(scenario: &Scenario, usual: &Plan, tried: &Counts) {
    let Ok(info) = info(scenario) else { return };
    let drawn = (0..SEEDS_SAMPLED).filter_map(|seed| {
        let sampled = Scenario {
            seed: Some(seed),
            time: Some(usual.time.min(TIME_SAMPLED)),
            ..scenario.clone()
        };
        Plan::resolve(sampled, &info).ok()
    });
    let kinds = BTreeSet::from_iter(
        drawn
            .flat_map(|plan| plan.injections)
            .map(|fault| fault.kind),
    );
    let names = kinds.iter().map(|kind| kind.name());
    let untried = Vec::from_iter(names.filter(|name| !tried.contains_key(*name))).join(", ");
    if !untried.is_empty() {
        console::warn(&format!(
            "these seeds never tried {untried}; more --seeds or a longer --time would"
        ));
    }
}

/// Runs the stored regression plans, and returns the first run that fails. They are skipped if the
/// scenario is a complete plan, which asks for one particular run.
fn first_failed_regression(
    arguments: &RunArguments,
    usual: &Plan,
    scenario: Option<&Path>,
) -> Result<Option<RunResult>, Failure> {
    let regressions = Regressions {
        usual,
        scenario,
        overrides: &arguments.overrides,
        jobs: arguments.jobs,
        shard: arguments.shard,
        time_limit: None,
        simulator: Simulator::BUNDLED,
        limits: &arguments.limits,
        out: &arguments.storage.out,
    };
    if arguments.no_regressions || scenario.is_some_and(scenario_file::is_plan) {
        Ok(None)
    } else {
        regressions.first_red()
    }
}

/// Prints the closing summary of `testimony run`, and returns its outcome. A `failure` is returned
/// as the error unless a run had a violation.
fn conclude(
    arguments: &RunArguments,
    sweep: &Sweep,
    failure: Option<Failure>,
    after_pass: Option<NextStep>,
    output: &mut Output,
) -> Result<RunOutcome, Failure> {
    let results = sweep.results();
    report_runs_skipped_by_interrupt(arguments, sweep, output);
    if let Some(next) = &after_pass {
        output.lead_to(next);
    }
    if failure.is_none() || results.runs() > 0 {
        output.close();
    }

    point_latest_at_failed_run(arguments, sweep);
    print_summary(arguments, sweep, after_pass);
    match failure {
        Some(failure) => console::unless_violation(failure, results.outcome()),
        None => Ok(results.outcome()),
    }
}

/// After Ctrl-C, says how many of the planned runs were not made.
fn report_runs_skipped_by_interrupt(arguments: &RunArguments, sweep: &Sweep, output: &mut Output) {
    let results = sweep.results();
    let planned = sweep.seeds().planned().unwrap_or(0);
    let skipped = planned.saturating_sub(results.runs());
    if results.is_interrupted() && skipped > 0 {
        let unit = if arguments.interleavings.is_some() {
            "run"
        } else {
            "seed"
        };
        output.leave_out(&format!("{} left out", counted(skipped, unit)));
    }
}

/// Points `latest` back at the failed run, since runs that began after it have moved the link.
fn point_latest_at_failed_run(arguments: &RunArguments, sweep: &Sweep) {
    if sweep.jobs.count > 1
        && !arguments.keep_going
        && let Some(failed) = sweep.results().causes().first()
        && let Ok(folder) = RunFolder::open(failed.smallest.folder.as_ref())
    {
        folder.point_latest_here(&arguments.storage.out);
    }
}

/// Prints the totals of a shard or of parallel runs, and the command to try next.
fn print_summary(arguments: &RunArguments, sweep: &Sweep, after_pass: Option<NextStep>) {
    let results = sweep.results();
    let review = Review::new(results);
    if arguments.shard.is_some() {
        let answer = review.to_answer(ListFormat::OfRuns, &sweep.files);
        terminal::conclude(arguments.format(), &results.to_text(), &answer);
    } else if !arguments.json {
        if sweep.jobs.count > 1 {
            terminal::verdict(&results.to_text());
        }
        terminal::verdict(&NextStep::line_of(after_pass.or(review.next()).as_ref()));
    }
}

fn seeds(arguments: &RunArguments, scenario: &Scenario) -> Seeds {
    // Shards use seed 0 and not a random one, so that they belong to one campaign.
    let drawn = || arguments.shard.map_or_else(chance::seed, |_| 0);
    let range = arguments.seeds.as_ref();
    Seeds {
        first: range.map_or_else(|| scenario.seed.unwrap_or_else(drawn), |range| range.start),
        count: Some(range.map_or(1, |range| range.end - range.start)),
        interleavings: arguments.interleavings.clone(),
        shard: arguments.shard,
    }
}

fn plan(
    arguments: &RunArguments,
    draft: &Scenario,
    scenario: Option<&Path>,
    id: RunId,
) -> Result<Plan, Failure> {
    let draft = Scenario {
        seed: Some(id.seed),
        ..draft.clone()
    };
    let info = info(&draft)?;
    let plan = overridden(resolved(draft, &info, scenario)?, &arguments.overrides)?;
    let interleaved = id.interleaving.map(|number| plan.interleaved(number));
    Ok(interleaved.unwrap_or(plan))
}
