//! `testimony simulate`: many seeds in virtual time, on all cores.
//!
//! Each seed is a run of its own: a plan, a simulated cluster, a recording, a verdict. What a seed
//! comes to depends on nothing but the seed; so neither does what a campaign finds, however many
//! threads it has.

use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::{Draft, LabKind, RunSpec, TargetInfo};
use testimony_report::RunOutcome;
use testimony_sim::Simulator;
use testimony_systems::targets;

use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{RunId, Seeds};
use crate::campaign::subject::{Method, Subject};
use crate::campaign::sweep::{Jobs, Place, StopRule, Sweep};
use crate::campaign::views::files::ResultFiles;
use crate::commands::args::SimulateArguments;
use crate::commands::terminal;
use crate::files::runs::Runs;
use crate::running::runner::Runner;
use crate::running::{planning, scenario_file};
use crate::shell::failure::Failure;
use crate::shell::{console, interrupts, limits};

/// Runs the seeds.
pub(crate) fn run(arguments: &SimulateArguments) -> Result<RunOutcome, Failure> {
    arguments.choice().remark();
    let draft = draft(arguments)?;
    let is_named = scenario_file::names_a_system(&draft);
    if !is_named {
        console::tell(scenario_file::BUNDLED);
    }
    let info = simulated(&planning::targets::target_name(&draft))?;
    let scenario = arguments.choice().scenario();
    let plan = |seed| plan(&draft, &info, seed, scenario.as_deref());
    // What is wrong with the plan is wrong with that of every seed: say it once, before the start.
    planning::warn_of_unused_keys(&plan(arguments.seeds.start)?, &draft);
    let out = arguments.out.as_deref().unwrap_or(Path::new("runs"));
    let seeds = Seeds::of(&arguments.seeds, arguments.shard);
    let jobs = Jobs::new(
        arguments.jobs.unwrap_or_else(limits::cores).max(1),
        Place::Memory,
    );
    let stop = StopRule {
        duration: None,
        outcome: (!arguments.keep_going).then_some(RunOutcome::Violation),
    };
    let files = ResultFiles::of_shard(out, arguments.shard);
    let mut sweep = Sweep::new(subject(arguments, &draft), seeds, jobs, stop, files);
    let make = |id: RunId| {
        Ok(match plan(id.seed) {
            Ok(plan) => {
                RunResult::simulated(Simulator::BUNDLED, id, plan, &arguments.limits, false)
            }
            Err(failure) => RunResult::lost(id, failure.to_string()),
        })
    };
    let mut others = Vec::new();
    sweep.run(&make, &mut |results, run| {
        match results.cause_of(&run) {
            // A campaign may take hours, and be killed: what it has found by then is known.
            Some(cause) if run.outcome == RunOutcome::Violation => {
                if arguments.keep_going {
                    console::tell(&cause.smallest.to_string());
                }
            }
            _ => others.extend(arguments.out.as_ref().map(|_| run.id.seed)),
        }
        true
    })?;
    console::warn_on_error(keep(arguments, out, &plan, &others, &mut sweep.results));
    sweep.save();
    let results = &sweep.results;
    terminal::verdict(&match arguments.json {
        true => results.to_json(),
        false => results.to_list(),
    });
    if results.is_interrupted() {
        results.missing().iter().for_each(|it| console::tell(it));
    }
    if !is_named {
        console::tell(scenario_file::BUNDLED);
    }
    Ok(results.outcome())
}

/// One of the command's plans. What is wrong with it is wrong with all.
pub(crate) fn sample(arguments: &SimulateArguments) -> Result<RunSpec, Failure> {
    let draft = draft(arguments)?;
    let info = simulated(&planning::targets::target_name(&draft))?;
    plan(&draft, &info, 0, arguments.choice().scenario().as_deref())
}

/// The plan of one seed.
fn plan(
    draft: &Draft,
    info: &TargetInfo,
    seed: u64,
    scenario: Option<&Path>,
) -> Result<RunSpec, Failure> {
    let draft = Draft {
        seed: Some(seed),
        ..draft.clone()
    };
    planning::resolved(draft, info, scenario)
}

/// A target that can be simulated.
fn simulated(name: &str) -> Result<TargetInfo, Failure> {
    let mut all = targets();
    all.push(testimony_lab::maelstrom::info());
    let can = |info: &TargetInfo| info.labs.iter().any(|lab| LabKind::of(lab).is_simulated());
    match all.iter().find(|info| info.name == name) {
        Some(info) if can(info) => Ok(info.clone()),
        Some(_) => {
            let able = all.iter().filter(|info| can(info));
            let able: Vec<&str> = able.map(|info| info.name.as_str()).collect();
            Err(Failure::usage(anyhow!(
                "{name} cannot be simulated, only run (`testimony run`); these can: {}",
                able.join(", ")
            )))
        }
        None => Err(Failure::usage(testimony_systems::unknown(name))),
    }
}

fn subject(arguments: &SimulateArguments, draft: &Draft) -> Subject {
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

/// Leaves the folders of some findings, and then of the `others`. If a folder was named, all runs
/// are kept. A shard keeps the smallest run of each cause first, since `merge` shows that.
fn keep(
    arguments: &SimulateArguments,
    out: &Path,
    plan: &dyn Fn(u64) -> Result<RunSpec, Failure>,
    others: &[u64],
    results: &mut Results,
) -> Result<(), Failure> {
    let (runs, most) = match &arguments.out {
        Some(_) => (Runs::unlimited(out), usize::MAX),
        None => (Runs::usual(out), arguments.keep),
    };
    let mut runner = Runner {
        announces: false,
        ..Runner::new(runs, &arguments.limits)
    };
    let mut causes = results.causes();
    causes.retain(|it| it.outcome == RunOutcome::Violation);
    let mut red = Vec::from_iter(causes.iter().flat_map(|it| it.seeds.clone()));
    let is_smallest = |seed: &u64| causes.iter().any(|it| it.smallest.seed == *seed);
    red.sort_by_cached_key(|seed| (arguments.shard.is_some() && !is_smallest(seed), *seed));
    let interrupts = interrupts::count();
    for &seed in red.iter().take(most).chain(others) {
        let judged = runner.perform(&plan(seed)?)?;
        if judged.outcome() == RunOutcome::Violation {
            let folder = judged.folder().display().to_string();
            let id = RunId {
                seed,
                ..RunId::default()
            };
            results.change_run(id, &|found| {
                (found.folder, found.what) = (folder.clone(), judged.report().in_a_sentence());
            });
        }
        if interrupts::count() > interrupts {
            break;
        }
    }
    Ok(())
}

/// What every seed has in common, as it was typed.
fn typed_words(arguments: &SimulateArguments) -> String {
    let scenario = arguments.scenario.as_ref();
    let scenario = scenario.map(|path| testimony_engine::quoted(&path.display().to_string()));
    let mut words: Vec<String> = scenario.into_iter().collect();
    let mut say = |name: &str, value: Option<String>| {
        words.extend(value.map(|value| format!("--{name} {}", testimony_engine::quoted(&value))));
    };
    say("time", arguments.time.map(testimony_engine::span::format));
    say("target", arguments.target.clone());
    say("bug", arguments.bug.clone());
    say("nodes", arguments.nodes.map(|nodes| nodes.to_string()));
    say(
        "clients",
        arguments.clients.map(|clients| clients.to_string()),
    );
    say("rate", arguments.rate.map(|rate| rate.to_string()));
    say("workload", arguments.workload.clone());
    say("isolation", arguments.property_args.isolation.clone());
    say("level", arguments.property_args.level.clone());
    say("promise", arguments.property_args.promise.clone());
    say(
        "nemesis",
        arguments.nemesis.as_ref().map(|kinds| kinds.join(",")),
    );
    words.join(" ")
}

/// The usual time under faults.
const TIME: Duration = Duration::from_secs(60);

fn draft(arguments: &SimulateArguments) -> Result<Draft, Failure> {
    let typed = Draft {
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
