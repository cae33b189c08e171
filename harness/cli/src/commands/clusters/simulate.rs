//! `testimony simulate`: many seeds in virtual time, on all cores.
//!
//! Each seed is a run of its own: a plan, a simulated cluster, a recording, a verdict. A run's
//! result depends only on its seed, so the number of threads does not change what a campaign finds.

use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::{LabKind, Plan, Scenario, TargetInfo};
use testimony_report::RunOutcome;
use testimony_sim::Simulator;
use testimony_systems::targets;

use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Method, Subject};
use crate::campaign::sweep::{Jobs, Place, StopRule, Sweep};
use crate::campaign::views::files::ResultFiles;
use crate::commands::args::{FormatArgs, SimulateArguments};
use crate::commands::terminal;
use crate::files::runs::Runs;
use crate::judge::decided_run::DecidedRun;
use crate::running::runner::Runner;
use crate::running::{planning, scenario_file};
use crate::shell::failure::Failure;
use crate::shell::{console, interrupts, limits};

/// Runs `testimony simulate`: simulates each seed in memory, writes folders for the runs that are
/// kept, and prints the results.
pub(crate) fn run(arguments: &SimulateArguments) -> Result<RunOutcome, Failure> {
    arguments.choice().remark();
    let draft = draft(arguments)?;

    let target = simulated(&planning::targets::target_name(&draft))?;
    let scenario = arguments.choice().scenario();
    let plan_for = |seed| plan(&draft, &target, seed, scenario.as_deref());
    // Report the plan's mistakes once before the start, since they are the same for every seed.
    planning::warn_of_unused_keys(&plan_for(arguments.seeds.start)?, &draft);

    let mut sweep = schedule_runs(arguments, &draft)?;
    let other_seeds = simulate_all(&mut sweep, &plan_for, arguments)?;

    // The runs were made in memory, so those that are to have a folder are simulated again.
    let saved = sweep.amend(|results| save_runs(arguments, &plan_for, &other_seeds, results));
    console::warn_on_error(saved);

    print_summary(sweep.results(), arguments);
    Ok(sweep.results().outcome())
}

/// The folder that receives the results and the runs.
fn output_folder(arguments: &SimulateArguments) -> &Path {
    arguments.out.as_deref().unwrap_or(Path::new("runs"))
}

/// Decides how many of the runs go on at once, when they stop, and where their results go.
fn schedule_runs(arguments: &SimulateArguments, draft: &Scenario) -> Result<Sweep, Failure> {
    let seeds = Seeds::of(&arguments.seeds, arguments.shard);
    let threads = arguments.jobs.unwrap_or_else(limits::cores).max(1);
    let jobs = Jobs::new(threads, Place::Memory);
    let stop = StopRule {
        duration: None,
        outcome: (!arguments.keep_going).then_some(RunOutcome::Violation),
    };
    let files = ResultFiles::claim_for_shard(output_folder(arguments), arguments.shard)?;
    Ok(Sweep::new(
        subject(arguments, draft),
        seeds,
        jobs,
        stop,
        files,
    ))
}

/// Simulates the seeds in memory. Returns those without a violation that `--out` asks to save.
fn simulate_all(
    sweep: &mut Sweep,
    plan_for: &(dyn Fn(u64) -> Result<Plan, Failure> + Sync),
    arguments: &SimulateArguments,
) -> Result<Vec<u64>, Failure> {
    let run_one = |id: RunId| Ok(simulate_one(id, plan_for(id.seed), arguments));
    let mut other_seeds = Vec::new();
    sweep.run(&run_one, &mut |results, run| {
        if let Some(cause) = results.cause_of(&run)
            && run.outcome == RunOutcome::Violation
        {
            // Print each finding at once, since a long campaign may be killed before its summary.
            if arguments.keep_going {
                console::tell(&cause.smallest.to_string());
            }
        } else if arguments.out.is_some() {
            other_seeds.push(run.id.seed);
        }
        true
    })?;
    Ok(other_seeds)
}

/// Simulates one run in memory, or records why it could not be planned.
fn simulate_one(
    id: RunId,
    plan: Result<Plan, Failure>,
    arguments: &SimulateArguments,
) -> RunResult {
    let measures_failover = false;
    match plan {
        Ok(plan) => RunResult::simulated(
            Simulator::BUNDLED,
            id,
            plan,
            &arguments.limits,
            measures_failover,
        ),
        Err(failure) => RunResult::broken(id, failure.to_string()),
    }
}

/// Prints the results, and after Ctrl-C also what is missing from them.
fn print_summary(results: &Results, arguments: &SimulateArguments) {
    let format = FormatArgs {
        json: arguments.json,
    };
    terminal::conclude(format, &results.to_list(), &results.to_answer());
    if results.is_interrupted() {
        for gap in results.missing() {
            console::tell(&gap);
        }
    }
}

/// One of the command's plans, for finding mistakes before a campaign is submitted.
pub(crate) fn sample(arguments: &SimulateArguments) -> Result<Plan, Failure> {
    let draft = draft(arguments)?;
    let info = simulated(&planning::targets::target_name(&draft))?;
    plan(&draft, &info, 0, arguments.choice().scenario().as_deref())
}

/// The plan of one seed.
fn plan(
    draft: &Scenario,
    info: &TargetInfo,
    seed: u64,
    scenario: Option<&Path>,
) -> Result<Plan, Failure> {
    let draft = Scenario {
        seed: Some(seed),
        ..draft.clone()
    };
    planning::resolved(draft, info, scenario)
}

/// Looks up a target by name, and refuses one that cannot be simulated.
fn simulated(name: &str) -> Result<TargetInfo, Failure> {
    let mut all = targets();
    all.push(testimony_lab::maelstrom::info());
    let is_simulated =
        |info: &TargetInfo| info.labs.iter().any(|lab| LabKind::of(lab).is_simulated());
    match all.iter().find(|info| info.name == name) {
        Some(info) if is_simulated(info) => Ok(info.clone()),
        Some(_) => {
            let able = all.iter().filter(|info| is_simulated(info));
            let able: Vec<&str> = able.map(|info| info.name.as_str()).collect();
            Err(Failure::usage(anyhow!(
                "{name} cannot be simulated, only run (`testimony run`); these can: {}",
                able.join(", ")
            )))
        }
        None => Err(Failure::usage(testimony_systems::unknown(name))),
    }
}

fn subject(arguments: &SimulateArguments, draft: &Scenario) -> Subject {
    let target = draft.target.clone();
    Subject {
        method: Method::Simulate,
        target: target.unwrap_or_else(|| planning::targets::target_name(draft)),
        bug: draft.bug.clone(),
        lab: LabKind::Sim.to_string(),
        with: typed_words(arguments),
        ..Subject::default()
    }
}

/// Simulates the failing seeds again to write their run folders, and then the `other_seeds`.
fn save_runs(
    arguments: &SimulateArguments,
    plan_for: &dyn Fn(u64) -> Result<Plan, Failure>,
    other_seeds: &[u64],
    results: &mut Results,
) -> Result<(), Failure> {
    let mut runner = quiet_runner(arguments);
    let failing_seeds = failing_seeds_to_save(results, arguments);

    // An interrupted campaign still writes its runs. Only a further Ctrl-C ends that.
    let earlier_interrupts = interrupts::count();
    for &seed in failing_seeds.iter().chain(other_seeds) {
        let run = runner.perform(&plan_for(seed)?)?;
        if run.outcome() == RunOutcome::Violation {
            link_saved_run(results, seed, &run);
        }
        if interrupts::count() > earlier_interrupts {
            break;
        }
    }
    Ok(())
}

/// A runner that does not announce its plans. With `--out`, it keeps any number of run folders.
fn quiet_runner(arguments: &SimulateArguments) -> Runner<'_> {
    let folder = output_folder(arguments);
    let runs = match &arguments.out {
        Some(_) => Runs::unlimited(folder),
        None => Runs::usual(folder),
    };
    Runner {
        announces: false,
        ..Runner::new(runs, &arguments.limits)
    }
}

/// The seeds with a violation that get a folder: all with `--out`, and otherwise the first few.
fn failing_seeds_to_save(results: &Results, arguments: &SimulateArguments) -> Vec<u64> {
    let mut causes = results.causes();
    causes.retain(|cause| cause.outcome == RunOutcome::Violation);
    let mut seeds: Vec<u64> = causes
        .iter()
        .flat_map(|cause| cause.seeds.clone())
        .collect();

    // A shard writes the smallest run of each cause first, since `merge` shows that.
    seeds.sort_by_cached_key(|&seed| {
        let can_wait =
            arguments.shard.is_some() && !causes.iter().any(|cause| cause.smallest.seed == seed);
        (can_wait, seed)
    });
    if arguments.out.is_none() {
        seeds.truncate(arguments.keep);
    }
    seeds
}

/// Enters the folder and the summary of a saved run into the result of its seed.
fn link_saved_run(results: &mut Results, seed: u64, run: &DecidedRun) {
    let folder = run.folder().display().to_string();
    let id = RunId {
        seed,
        ..RunId::default()
    };
    results.change_run(id, &|found| {
        found.folder = folder.clone();
        found.what = run.report().in_a_sentence();
    });
}

/// The command-line options that all seeds have in common.
fn typed_words(arguments: &SimulateArguments) -> String {
    let scenario = arguments.scenario.as_ref();
    let scenario = scenario.map(|path| testimony_engine::quoted(&path.display().to_string()));
    let mut words: Vec<String> = scenario.into_iter().collect();
    let mut add_option = |name: &str, value: Option<String>| {
        words.extend(value.map(|value| format!("--{name} {}", testimony_engine::quoted(&value))));
    };
    add_option("time", arguments.time.map(testimony_engine::span::format));
    add_option("target", arguments.target.clone());
    add_option("bug", arguments.bug.clone());
    add_option("nodes", arguments.nodes.map(|nodes| nodes.to_string()));
    add_option(
        "clients",
        arguments.clients.map(|clients| clients.to_string()),
    );
    add_option("rate", arguments.rate.map(|rate| rate.to_string()));
    add_option("workload", arguments.workload.clone());
    add_option("isolation", arguments.property_args.isolation.clone());
    add_option("level", arguments.property_args.level.clone());
    add_option("promise", arguments.property_args.promise.clone());
    add_option(
        "nemesis",
        arguments.nemesis.as_ref().map(|kinds| kinds.join(",")),
    );
    words.join(" ")
}

/// The default virtual time for which a run injects faults.
const TIME: Duration = Duration::from_secs(60);

fn draft(arguments: &SimulateArguments) -> Result<Scenario, Failure> {
    let typed = Scenario {
        lab: Some(LabKind::Sim.to_string()),
        nodes: arguments.nodes,
        clients: arguments.clients,
        rate: arguments.rate,
        ..arguments.choice().draft()?
    };
    let mut draft = scenario_file::over(arguments.choice().scenario().as_deref(), typed)?;
    draft.time.get_or_insert(TIME);
    Ok(draft)
}
