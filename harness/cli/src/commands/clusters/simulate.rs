//! `testimony simulate`: many seeds in virtual time, on all cores.
//!
//! Each seed is a run of its own: a plan, a simulated cluster, a recording, a verdict. What a seed
//! comes to depends on nothing but the seed; so neither does what a campaign finds, however many
//! threads it has.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::anyhow;
use indicatif::ProgressBar;
use testimony_engine::{Draft, LabKind, Plan, TargetInfo};
use testimony_lab::sim::{self, SimOptions};
use testimony_report::RunOutcome;
use testimony_systems::targets;

use crate::files::runs::Runs;
use crate::judge::simulated::Assessed;
use crate::running::campaign::{Campaign, Found, Part};
use crate::running::runner::Runner;
use crate::running::{planning, scenario_file, simulation};
use crate::shell::args::{Shard, SimulateArguments};
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{limits, terminal};

/// Troubles that are told.
const TROUBLES_TOLD: usize = 10;

/// Runs the seeds.
pub(crate) fn run(arguments: &SimulateArguments) -> Result<RunOutcome, Failure> {
    let draft = draft(arguments)?;
    let is_named = scenario_file::names_a_system(&draft);
    if !is_named {
        terminal::tell(scenario_file::BUNDLED);
    }
    let name = planning::target_name(&draft);
    let info = simulated(&name)?;
    // What is wrong with the plan is wrong with that of every seed: say it once, before the start.
    let scenario = arguments.scenario.as_deref();
    plan(&draft, &info, arguments.seeds.start, scenario)?;
    let watch = Stopwatch::start();
    let trials = Crew::new(arguments, &draft, &info).work();
    let mut campaign = sum(arguments, &draft, &trials);
    let plan = |seed| plan(&draft, &info, seed, scenario);
    terminal::survive(keep(arguments, plan, &trials, &mut campaign));
    campaign.seconds = watch.seconds();
    terminal::survive(campaign.tell(arguments.json));
    if !is_named {
        terminal::tell(scenario_file::BUNDLED);
    }
    Ok(campaign.outcome())
}

/// The plan of one seed.
fn plan(
    draft: &Draft,
    info: &TargetInfo,
    seed: u64,
    scenario: Option<&Path>,
) -> Result<Plan, Failure> {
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

/// What one seed came to.
struct SeedResult {
    seed: u64,
    outcome: RunOutcome,
    operations: u64,
    length: Duration,
    /// What was found, and in which words; or why it means nothing.
    said: Option<(&'static str, String)>,
}

/// The threads, and what they share.
struct Crew<'a> {
    arguments: &'a SimulateArguments,
    draft: &'a Draft,
    info: &'a TargetInfo,
    seeds: Vec<u64>,
    next: AtomicU64,
    /// The place of the first seed with a finding: no later one is begun, unless asked to go on.
    last: AtomicU64,
    /// By the place of the seed.
    done: Mutex<BTreeMap<u64, SeedResult>>,
    bar: Option<ProgressBar>,
}

impl<'a> Crew<'a> {
    fn new(arguments: &'a SimulateArguments, draft: &'a Draft, info: &'a TargetInfo) -> Self {
        let first = arguments.seeds.start;
        let is_mine = |seed: &u64| {
            arguments
                .shard
                .is_none_or(|shard| shard.holds(seed - first))
        };
        let seeds: Vec<u64> = arguments.seeds.clone().filter(is_mine).collect();
        Crew {
            bar: terminal::bar(seeds.len() as u64, "{pos} of {len} seeds, {eta} left"),
            arguments,
            draft,
            info,
            seeds,
            next: AtomicU64::new(0),
            last: AtomicU64::new(u64::MAX),
            done: Mutex::new(BTreeMap::new()),
        }
    }

    /// What the seeds came to, in their order, up to the last that counts.
    fn work(self) -> Vec<SeedResult> {
        let jobs = self.arguments.jobs.unwrap_or_else(limits::cores).max(1);
        std::thread::scope(|scope| {
            for _ in 0..jobs {
                scope.spawn(|| while self.one() {});
            }
        });
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
        let last = self.last.into_inner();
        let done = self.done.into_inner().unwrap_or_default();
        let counted = done.into_iter().filter(|(place, _)| *place <= last);
        counted.map(|(_, trial)| trial).collect()
    }

    /// Runs the next seed, if there is one.
    fn one(&self) -> bool {
        let place = self.next.fetch_add(1, Ordering::Relaxed);
        let seed = self.seeds.get(usize::try_from(place).unwrap_or(usize::MAX));
        let Some(seed) = seed
            .copied()
            .filter(|_| place <= self.last.load(Ordering::Relaxed))
        else {
            return false;
        };
        let trial = self.trial(seed);
        if trial.outcome == RunOutcome::Violation && !self.arguments.keep_going {
            self.last.fetch_min(place, Ordering::Relaxed);
        }
        if self.arguments.keep_going {
            self.tell_at_once(&trial);
        }
        if let Some(bar) = &self.bar {
            bar.inc(1);
        }
        if let Ok(mut done) = self.done.lock() {
            done.insert(place, trial);
        }
        true
    }

    /// A campaign may take hours, and be interrupted: what it has found by then is known.
    fn tell_at_once(&self, trial: &SeedResult) {
        let Some(found) = found(self.arguments, trial) else {
            return;
        };
        match &self.bar {
            Some(bar) => bar.suspend(|| terminal::tell(&found.to_string())),
            None => terminal::tell(&found.to_string()),
        }
    }

    fn trial(&self, seed: u64) -> SeedResult {
        let scenario = self.arguments.scenario.as_deref();
        let ran = plan(self.draft, self.info, seed, scenario).map_err(|it| Assessed::broken(&it));
        let ran = ran.and_then(|plan| {
            let ended = sim::run(&plan, SimOptions::default());
            let ended = ended.map_err(|error| Assessed::broken(&error))?;
            let (operations, length) = (
                ended.simulated.summary.completed(),
                ended.simulated.costs.length.into(),
            );
            let assessed = simulation::judge(&plan, ended, &self.arguments.limits);
            Ok((assessed, operations, length))
        });
        let (assessed, operations, length) = ran.unwrap_or_else(|it| (it, 0, Duration::ZERO));
        SeedResult {
            seed,
            outcome: assessed.outcome,
            operations,
            length,
            said: assessed.cause,
        }
    }
}

fn part(arguments: &SimulateArguments) -> Part {
    let shard = arguments.shard.unwrap_or(Shard { part: 0, parts: 1 });
    Part {
        first: arguments.seeds.start,
        end: arguments.seeds.end,
        of: shard.parts,
        part: shard.part + 1,
    }
}

fn sum(arguments: &SimulateArguments, draft: &Draft, trials: &[SeedResult]) -> Campaign {
    let mut campaign = Campaign {
        target: draft
            .target
            .clone()
            .unwrap_or_else(|| planning::target_name(draft)),
        bug: draft.bug.clone(),
        with: typed_words(arguments),
        parts: vec![part(arguments)],
        ..Campaign::default()
    };
    for trial in trials {
        campaign.seeds += 1;
        campaign.operations += trial.operations;
        campaign.virtual_seconds += trial.length.as_secs_f64();
        match trial.outcome {
            RunOutcome::Pass => campaign.passed += 1,
            RunOutcome::Undecided => campaign.undecided += 1,
            RunOutcome::Broken => campaign.broken += 1,
            RunOutcome::Violation => {}
        }
        if let Some(found) = found(arguments, trial) {
            campaign.findings.push(found);
        } else if let Some((word, why)) = &trial.said
            && campaign.troubles.len() < TROUBLES_TOLD
        {
            campaign
                .troubles
                .insert(trial.seed, format!("{word}: {why}"));
        }
    }
    campaign
}

/// What a seed found, if it did; not where it is recorded.
fn found(arguments: &SimulateArguments, trial: &SeedResult) -> Option<Found> {
    let (finding, what) = trial.said.as_ref()?;
    (trial.outcome == RunOutcome::Violation).then(|| Found {
        seed: trial.seed,
        finding: (*finding).to_owned(),
        what: what.clone(),
        command: again(arguments, trial.seed),
        folder: String::new(),
    })
}

/// Leaves the folders of the first findings; of all runs, if a folder was named.
fn keep(
    arguments: &SimulateArguments,
    plan: impl Fn(u64) -> Result<Plan, Failure>,
    trials: &[SeedResult],
    campaign: &mut Campaign,
) -> Result<(), Failure> {
    let (runs, kept, others) = match &arguments.out {
        Some(out) => (Runs::unlimited(out), usize::MAX, trials),
        None => (Runs::usual(Path::new("runs")), arguments.keep, &[][..]),
    };
    let mut runner = Runner {
        announces: false,
        ..Runner::new(runs, &arguments.limits)
    };
    for found in campaign.findings.iter_mut().take(kept) {
        let judged = runner.perform(&plan(found.seed)?)?;
        found.folder = judged.folder().display().to_string();
        found.what = judged.report().in_a_sentence();
    }
    for trial in others
        .iter()
        .filter(|trial| trial.outcome != RunOutcome::Violation)
    {
        runner.perform(&plan(trial.seed)?)?;
    }
    Ok(())
}

/// The command that repeats one seed.
fn again(arguments: &SimulateArguments, seed: u64) -> String {
    let seeds = format!("--seeds {seed}..{}", seed.saturating_add(1));
    let words = ["testimony simulate", &seeds, &typed_words(arguments)];
    words.join(" ").trim_end().to_owned()
}

/// What every seed has in common, as it was typed.
fn typed_words(arguments: &SimulateArguments) -> String {
    let scenario = arguments.scenario.as_ref();
    let scenario = scenario.map(|path| testimony_lab::quoted(&path.display().to_string()));
    let mut words: Vec<String> = scenario.into_iter().collect();
    let mut say = |name: &str, value: Option<String>| {
        words.extend(value.map(|value| format!("--{name} {}", testimony_lab::quoted(&value))));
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
    let mut draft = scenario_file::over(arguments.scenario.as_deref(), typed(arguments)?)?;
    draft.time.get_or_insert(TIME);
    Ok(draft)
}

fn typed(arguments: &SimulateArguments) -> Result<Draft, Failure> {
    Ok(Draft {
        target: arguments.target.clone(),
        bug: arguments.bug.clone(),
        lab: Some(LabKind::Sim.to_string()),
        nodes: arguments.nodes,
        clients: arguments.clients,
        rate: arguments.rate,
        time: arguments.time,
        settings: arguments.property_args.settings(),
        workload: arguments
            .workload
            .as_deref()
            .map(planning::workload)
            .transpose()?,
        nemesis: planning::nemesis(arguments.nemesis.as_ref())?,
        ..Draft::default()
    })
}
