//! Hunts, simulates and shrinks a user's protocol.

use std::env;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow};
use testimony_consensus::Replica;
use testimony_engine::finding::FindingKind;
use testimony_engine::plan::Choices;
use testimony_engine::{Draft, RunSpec, quoted};
use testimony_report::{RunOutcome, counted};
use xxhash_rust::xxh64::xxh64;

use super::operations::Testable;
use super::options::Options;
use super::protocol::Protocol;
use super::report::{Error, Report, passed};
use super::tracing;
use super::watchdog::{self, PATIENCE};
use crate::campaign::regressions;
use crate::campaign::results::{ForcedOutcome, Results};
use crate::campaign::review::Review;
use crate::campaign::subject::Method;
use crate::campaign::subject::caller::{Caller, SEED};
use crate::campaign::views::files::ResultFiles;
use crate::files::run_folder::RunFolder;
use crate::files::runs::{Runs, Storage};
use crate::judge::judged_run::{JudgedRun, REPLAY};
use crate::running::planning::Overrides;
use crate::running::runner::Runner;
use crate::search;
use crate::search::hunt::setup::{HuntOptions, HuntSetup};
use crate::search::hunt::{FirstFinding, Hunted};
use crate::search::shrink::ShrinkOptions;
use crate::shell::console;
use crate::shell::failure::Failure;

/// The variable that has a replay print the inputs and outputs of its nodes.
const TRACE: &str = "TESTIMONY_TRACE";
const USUAL_RUNS: u64 = 256;
/// The fewest runs that a test needs to pass when its time limit ends it.
const RUNS_MIN: u64 = 64;
const SHRINKING: Duration = Duration::from_secs(30);
/// The time under faults of the run that shows whether a protocol is deterministic.
const TRIAL_TIME: Duration = Duration::from_secs(10);
/// How often a regression is run. One seed is not enough, since any change of the code changes its
/// timing.
const REGRESSION_RUNS: u64 = 50;

/// Searches for bugs with many different runs, as `testimony hunt` does, after the plans in
/// `testimony-regressions/`. The first finding is shrunk for up to 30 s.
///
/// `TESTIMONY_SEED=N` runs only that seed, and `TESTIMONY_REPLAY=FOLDER` only that run, whose
/// messages and records `TESTIMONY_TRACE=1` prints.
///
/// # Errors
/// On a finding; if too many runs tested nothing; if the options describe no possible run; if
/// the protocol is not deterministic; or if a call of a node has not returned after 10 s.
pub fn hunt<R: Replica<Machine: Testable>>(options: &Options) -> Result<Report, Error> {
    watched::<R>(options, |protocol, options| {
        test(protocol, Method::Hunt, options)
    })
}

/// Runs the scenario as it is under many seeds, as `testimony run --lab sim` does. Only faults and
/// operations are drawn, and a finding is recorded but not shrunk.
///
/// # Errors
/// As [`hunt`], but every run has to pass.
pub fn simulate<R: Replica<Machine: Testable>>(options: &Options) -> Result<Report, Error> {
    watched::<R>(options, |protocol, options| {
        test(protocol, Method::Run, options)
    })
}

/// Shrinks the red run in a [folder](Report::folder), for the options' duration at most.
///
/// # Errors
/// If the run still fails. The error then holds the report of the smallest plan.
pub fn shrink<R: Replica<Machine: Testable>>(
    run: &Path,
    options: &Options,
) -> Result<Report, Error> {
    let run = run.to_owned();
    watched::<R>(options, move |protocol, options| {
        shrink_again(protocol, &run, options)
    })
}

/// Does the `work` of a test under the watchdog.
fn watched<R: Replica<Machine: Testable>>(
    options: &Options,
    work: impl FnOnce(Protocol, &Options) -> Result<Report, Failure> + Send + 'static,
) -> Result<Report, Error> {
    // A function pointer can be sent to another thread even if the protocol's type is not
    // `'static`.
    let protocol_with: fn(_) -> Protocol = Protocol::of::<R>;
    let simulator = R::Machine::simulator::<R>();
    let out = options.out_folder();
    let options = options.clone();
    passed(watchdog::guard(
        PATIENCE,
        simulator,
        &out,
        move |watchdog| work(protocol_with(watchdog), &options),
    ))
}

fn shrink_again(protocol: Protocol, run: &Path, options: &Options) -> Result<Report, Failure> {
    let out = options.out_folder();
    let within = options.duration.unwrap_or(SHRINKING);
    let again = replay(protocol, &plan_in(run)?, &out)?;
    match again.folder() {
        Some(folder) if again.outcome == RunOutcome::Violation => {
            shrunk(protocol, folder, within, &out)
        }
        _ => Ok(again),
    }
}

fn test(protocol: Protocol, method: Method, options: &Options) -> Result<Report, Failure> {
    let (mut draft, info) = protocol.target(options)?;
    let seeds = seeds(options)?;
    draft.seed = seeds.first.or(draft.seed);
    let storage = Storage {
        out: options.out_folder(),
        ..Storage::default()
    };
    let hunting = HuntOptions {
        method,
        duration: options.duration,
        runs: seeds.count,
        keep_going: false,
        no_regressions: variable(SEED).is_some(),
        no_audit: false,
        jobs: None,
        shard: None,
        overrides: &Overrides::default(),
        storage: &storage,
        limits: &protocol.limits(),
        simulator: protocol.simulator,
    };
    let mut setup = HuntSetup::new(hunting, None, draft.clone(), info, Choices::default())?;
    // `TESTIMONY_REPLAY` applies to every test of the crate. Tests of other protocols ignore it,
    // and run as usual.
    let replayed = variable(REPLAY)
        .map(|folder| plan_in(folder.as_ref()))
        .transpose()?;
    if let Some(plan) = replayed {
        if regressions::is_same_system(&plan, &setup.usual) {
            if variable(TRACE).is_some_and(|value| value != "0") {
                protocol.watchdog.trace_next_run();
            }
            return testimony_sim::with_panics_printed(|| replay(protocol, &plan, &storage.out));
        }
        console::tell(&format!(
            "{REPLAY} names a run of another protocol or mode, so this test runs as usual"
        ));
    }
    let trial = setup.plan(Draft {
        seed: Some(0),
        time: draft.time.or(Some(TRIAL_TIME)),
        ..draft
    });
    if !protocol.repeats(trial.as_ref().unwrap_or(&setup.usual))? {
        return Err(Failure::usage(anyhow!(protocol.not_deterministic())));
    }
    if !(protocol.can_show_losses)() {
        return Err(Failure::usage(anyhow!(
            "this test would pass a state machine that forgets every command. Let `generate` make \
             several operations for each key, with responses that depend on the earlier ones, and \
             let the model reject wrong responses"
        )));
    }
    search(protocol, &mut setup)
}

fn search(protocol: Protocol, setup: &mut HuntSetup<'_>) -> Result<Report, Failure> {
    setup.announce();
    let out = &setup.options.storage.out;
    let mut hunted = Hunted::new(setup, result_files(setup))?;
    hunted.run(setup, &Vec::new)?;
    require_enough_runs(&mut hunted.sweep.results, setup.options.runs);
    let first = hunted.keep_findings(&setup.options);
    let results = &hunted.sweep.results;
    let mut report = Report {
        outcome: results.outcome(),
        text: Review::of(results).to_summary() + &hunted.sweep.files.to_line(),
        folder: None,
    };
    if report.outcome == RunOutcome::Pass {
        let runs = counted(results.count(RunOutcome::Pass), "run");
        let name = setup.usual.system_name();
        let seed = results.first_seed();
        console::tell_past_capture(&format!("testimony: {name} passed {runs} from seed {seed}"));
    }
    let Some(FirstFinding { found, run }) = first else {
        let troubled = results.troubles.keys().next();
        if let Some(&seed) = troubled
            && report.outcome != RunOutcome::Pass
            && let Ok(run) = setup
                .plan(setup.draft(seed)?)
                .and_then(|plan| replay(protocol, &plan, out))
        {
            report.text += &format!("\n{}", run.text);
            report.folder = run.folder;
        }
        return Ok(report);
    };
    let folder = Path::new(&run.folder);
    if run.case.outcome != RunOutcome::Violation || !protocol.repeats(&plan_in(folder)?)? {
        report.text += &format!("\nwarning: {}\n", protocol.not_deterministic());
        return Ok(report);
    }
    let is_new = !hunted.is_regression;
    let shrinks = is_new && setup.options.method == Method::Hunt;
    let small = if shrinks {
        shrunk(protocol, folder, SHRINKING, out)
            .inspect_err(|failure| console::tell(&failure.to_string()))
            .ok()
    } else {
        None
    };
    let Report { text, folder, .. } = match small {
        Some(small) => small,
        None => report_of(
            protocol,
            &JudgedRun::of(RunFolder::open(folder)?, &protocol.limits())?,
        ),
    };
    report.text += &format!("\n{text}");
    if is_new {
        let seed = found.seed;
        report.text += &format!("find it again, on any machine: {SEED}={seed} cargo test\n");
    }
    Ok(Report { folder, ..report })
}

/// The result files of a hunt, named by a hash of its plan, since a crate's tests run at once in
/// one folder.
fn result_files(setup: &HuntSetup<'_>) -> ResultFiles {
    if setup.options.method != Method::Hunt {
        return ResultFiles::default();
    }
    let hash = xxh64(setup.usual.to_toml().as_bytes(), 0) >> u32::BITS;
    ResultFiles::beside(
        setup
            .options
            .storage
            .out
            .join(format!("hunt-{hash:08x}.json")),
    )
}

/// The seeds that a test runs.
struct ChosenSeeds {
    /// The first seed. A random one if `None`.
    first: Option<u64>,
    /// The number of seeds. `None` if only the time ends the test.
    count: Option<u64>,
}

fn seeds(options: &Options) -> Result<ChosenSeeds, Failure> {
    if let Some(text) = variable(SEED) {
        let seed = text
            .parse()
            .with_context(|| format!("{SEED} is {text:?}, which is no seed"));
        return Ok(ChosenSeeds {
            first: Some(seed.map_err(Failure::usage)?),
            count: Some(1),
        });
    }
    if let Some(seeds) = &options.seeds {
        return Ok(ChosenSeeds {
            first: Some(seeds.start),
            count: Some(seeds.end.saturating_sub(seeds.start)),
        });
    }
    let usual = options.duration.is_none().then_some(USUAL_RUNS);
    Ok(ChosenSeeds {
        first: None,
        count: options.runs.or(usual),
    })
}

/// Marks a passing test as broken if its time was up after too few runs.
fn require_enough_runs(results: &mut Results, asked: Option<u64>) {
    let needed = asked.unwrap_or(RUNS_MIN).min(RUNS_MIN);
    if results.outcome() == RunOutcome::Pass && results.runs() < needed {
        let runs = counted(results.runs(), "run");
        let why = format!(
            "the time was up after {runs}, and a pass needs {needed}: give a longer \
             `.duration(..)`, set `opt-level = 2` under `[profile.test]`, or ask for fewer \
             `.runs(..)`"
        );
        results.doubts.push(ForcedOutcome {
            outcome: RunOutcome::Broken,
            why,
        });
    }
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// Reads the plan of a simulated run. A plan of another lab is refused, since it would test
/// programs and not the protocol.
fn plan_in(folder: &Path) -> Result<RunSpec, Failure> {
    let plan = RunFolder::open(folder)?.plan().map_err(Failure::usage)?;
    if !plan.lab_kind().is_simulated() {
        let why = anyhow!("{} is no simulated run", folder.display());
        return Err(Failure::usage(why));
    }
    Ok(plan)
}

fn replay(protocol: Protocol, plan: &RunSpec, out: &Path) -> Result<Report, Failure> {
    let limits = protocol.limits();
    let mut runner = Runner::new(Runs::usual(out), &limits);
    runner.simulator = protocol.simulator;
    Ok(report_of(protocol, &runner.perform(plan)?))
}

/// The report of a run, with the input on which a node has panicked.
fn report_of(protocol: Protocol, run: &JudgedRun) -> Report {
    let mut report = Report::of_run(run);
    let facts = run.report().run;
    let mut findings = facts.iter().flat_map(|facts| &facts.findings);
    if findings.any(|finding| matches!(finding.kind, FindingKind::Crash | FindingKind::Panic))
        && let Some(input) = tracing::input_of_panic(protocol.simulator, run.plan())
    {
        report.text += &format!("the input of the panic: {input}\n");
    }
    report
}

/// Shrinks the failed run in `red`. Returns the report of the smallest plan, with the commands that
/// replay it and keep it as a regression.
fn shrunk(protocol: Protocol, red: &Path, within: Duration, out: &Path) -> Result<Report, Failure> {
    console::progress(&format!("shrinking {}", red.display()));
    let limits = protocol.limits();
    let shrunk = search::shrink::shrink(&ShrinkOptions {
        within: Some(within),
        caller: Caller::RustTest,
        simulator: protocol.simulator,
        ..ShrinkOptions::of(red, out, &limits)
    })?;
    let folder = RunFolder::open(&shrunk.folder)?;
    let run = JudgedRun::of(folder.clone(), &limits)?;
    let explanation = report_of(protocol, &run).text;
    let finding = run.report().in_a_sentence();
    let (kept, plan) = regressions::file_of(run.plan(), &finding, REGRESSION_RUNS);
    folder.write("regression.toml", plan.as_bytes())?;
    // Print absolute paths: a test runs in its package's folder, but the user's shell may be
    // elsewhere.
    let word =
        |path: &Path| std::path::absolute(path).map(|path| quoted(&path.display().to_string()));
    let run = word(&shrunk.folder)?;
    let all = word(regressions::FOLDER.as_ref())?;
    let kept = word(&kept)?;
    let text = format!(
        "{}\n{explanation}\nrepeat it: {REPLAY}={run} cargo test\n\
         print its messages: {TRACE}=1 {REPLAY}={run} cargo test\n\
         keep it: mkdir -p {all} && cp {run}/regression.toml {kept}\n",
        shrunk.text
    );
    Ok(Report {
        outcome: RunOutcome::Violation,
        text,
        folder: Some(shrunk.folder),
    })
}
