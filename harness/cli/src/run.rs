//! `testimony run`: a plan, a cluster under faults, a recording, a verdict.

use std::fs;
use std::path::Path;

use anyhow::{Context, anyhow};
use testimony_engine::{Draft, NemesisDraft, Plan, TargetInfo, WorkloadDraft, WorkloadKind};
use testimony_lab::maelstrom;
use testimony_report::{RunOutcome, counted};
use testimony_systems::{own, targets};

use crate::args::RunArguments;
use crate::failure::{Failure, placed};
use crate::outlet::Outlet;
use crate::performer::Performer;
use crate::run_folder::RunFolder;
use crate::runs::Runs;
use crate::verdict_of_run::JudgedRun;
use crate::{chance, scenario, terminal};

/// Said after a single pass.
const ONE_SEED: &str =
    "one pass says little, rare bugs need more seeds: --seeds 20 (`testimony manual ci` says why)";

/// One run, or one for each seed.
pub(crate) fn run(arguments: &RunArguments) -> Result<RunOutcome, Failure> {
    let mut outlet = Outlet::new(arguments);
    let scenario = scenario::of(arguments);
    let draft = scenario::over(scenario.as_deref(), typed(arguments)?);
    let is_named = draft.as_ref().map_or(true, scenario::names_a_system);
    if !is_named {
        terminal::tell(scenario::BUNDLED);
    }
    if let Some(remark) = scenario::remark(arguments) {
        terminal::tell(remark);
    }
    let draft = draft?;
    let seeds = match &arguments.seeds {
        Some(seeds) => seeds.start..=seeds.end - 1,
        None => {
            let seed = draft.seed.unwrap_or_else(chance::seed);
            seed..=seed
        }
    };
    let mut performer = Performer {
        to_the_end: arguments.to_the_end,
        require_recovery: arguments.require_recovery,
        ..Performer::new(Runs::new(&arguments.keeping), &arguments.limits)
    };
    let mut outcome = RunOutcome::Pass;
    for seed in seeds.clone() {
        let draft = Draft {
            seed: Some(seed),
            ..draft.clone()
        };
        let judged = match run_once(draft, scenario.as_deref(), &mut performer) {
            Err(failure @ Failure::Broken(_)) => {
                outlet.lose(seed, &failure);
                return failure.unless_violation(outcome);
            }
            judged => judged?,
        };
        outlet.show(&judged);
        outcome = outcome.worse(judged.outcome);
        let left = seeds.end() - seed;
        if judged.is_interrupted() && left > 0 {
            outlet.leave_out(&format!("{} left out", counted(left, "seed")));
            outcome = outcome.worse(RunOutcome::Broken);
            break;
        }
        if judged.outcome != RunOutcome::Pass && !arguments.keep_going {
            break;
        }
    }
    outlet.close();
    if outcome == RunOutcome::Pass && arguments.seeds.is_none() {
        terminal::progress(ONE_SEED);
    }
    if !is_named {
        outlet.warn(scenario::BUNDLED);
    }
    Ok(outcome)
}

/// The plan. A mistake of the scenario is told with its line, and whoever asks for a planted bug of
/// another target is told which has it.
pub(crate) fn resolved(
    draft: Draft,
    info: &TargetInfo,
    scenario: Option<&Path>,
) -> Result<Plan, Failure> {
    let bug = draft.bug.clone();
    Plan::resolve(draft, info).map_err(|error| {
        let missing = bug.filter(|bug| info.bug(bug).is_none());
        let has_it =
            |info: &TargetInfo| missing.as_ref().is_some_and(|bug| info.bug(bug).is_some());
        let other = targets().into_iter().find(has_it);
        let hint = other.map(|info| format!("{} has that bug: --target {0}", info.name));
        let scenario = scenario.and_then(|path| Some((path, fs::read_to_string(path).ok()?)));
        let error = match scenario {
            Some((path, text)) => placed(error, &path.display().to_string(), &text),
            None => error.into(),
        };
        Failure::usage_with_hint(error, hint.as_deref())
    })
}

fn run_once(
    draft: Draft,
    scenario: Option<&Path>,
    performer: &mut Performer<'_>,
) -> Result<JudgedRun, Failure> {
    let info = info(&draft)?;
    let plan = resolved(draft, &info, scenario)?;
    match scenario.and_then(|path| RunFolder::open(path.parent()?).ok()) {
        Some(earlier) => performer.repeat(&plan, &earlier),
        None => performer.perform(&plan),
    }
}

/// The lab that a call asks for, as far as it is understood: what is not is told when it is
/// carried out.
pub(crate) fn lab(arguments: &RunArguments) -> Option<String> {
    let scenario = scenario::of(arguments);
    let (draft, _) = scenario::as_written(scenario.as_deref(), typed(arguments).ok()?).ok()?;
    let name = target_name(&draft);
    let info = targets().into_iter().find(|info| info.name == name)?;
    draft.lab.or_else(|| info.labs.first().cloned())
}

/// What can be tested of the target that a draft is about.
fn info(draft: &Draft) -> Result<TargetInfo, Failure> {
    let name = target_name(draft);
    if name == maelstrom::LAB {
        return Ok(maelstrom::info());
    }
    match &draft.system {
        Some(system) if name == own::NAME => Ok(own::info(system, draft.external.as_ref())),
        _ => {
            let info = targets().into_iter().find(|info| info.name == name);
            info.ok_or_else(|| Failure::usage(testimony_systems::unknown(&name)))
        }
    }
}

pub(crate) fn target_name(draft: &Draft) -> String {
    let usual = match &draft.system {
        Some(_) => own::NAME,
        None if draft.lab.as_deref() == Some(maelstrom::LAB) => maelstrom::LAB,
        None => testimony_systems::bundled::raft::NAME,
    };
    let target = draft.target.as_deref().unwrap_or(usual);
    target
        .split_once(':')
        .map_or(target, |(name, _)| name)
        .to_owned()
}

fn typed(arguments: &RunArguments) -> Result<Draft, Failure> {
    let nodes = arguments.nodes.map(u32::try_from).transpose();
    let clients = arguments.clients.map(u32::try_from).transpose();
    Ok(Draft {
        seed: arguments.seed,
        target: arguments.target.clone(),
        bug: arguments.bug.clone(),
        lab: arguments.lab.clone(),
        nodes: nodes
            .context("--nodes is too large")
            .map_err(Failure::usage)?,
        clients: clients
            .context("--clients is too large")
            .map_err(Failure::usage)?,
        clients_at: arguments.clients_at,
        rate: arguments.rate,
        time: arguments.time,
        workload: arguments.workload.as_deref().map(workload).transpose()?,
        nemesis: nemesis(arguments.nemesis.as_ref())?,
        program: (!arguments.program.is_empty()).then(|| arguments.program.clone()),
        ..Draft::default()
    })
}

pub(crate) fn workload(word: &str) -> Result<WorkloadDraft, Failure> {
    let known = WorkloadKind::ALL.map(WorkloadKind::name).join(", ");
    let unknown = || Failure::usage(anyhow!("no workload is called {word:?}; there are {known}"));
    let name = WorkloadKind::from_name(word).ok_or_else(unknown)?;
    Ok(WorkloadDraft {
        name: Some(name),
        ..WorkloadDraft::default()
    })
}

pub(crate) fn nemesis(words: Option<&Vec<String>>) -> Result<Option<NemesisDraft>, Failure> {
    let Some(words) = words else {
        return Ok(None);
    };
    NemesisDraft::from_words(&words.join(","))
        .map(Some)
        .map_err(Failure::usage)
}
