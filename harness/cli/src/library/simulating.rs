//! Hunts, simulates and shrinks a user's protocol.

use std::env;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow};
use testimony_consensus::Replica;
use testimony_consensus::machine::store::Store;
use testimony_engine::plan::Choices;
use testimony_engine::{Draft, RunSpec, quoted};
use testimony_report::RunOutcome;
use xxhash_rust::xxh64::xxh64;

use super::options::Options;
use super::protocol::{NOT_DETERMINISTIC, Protocol};
use super::report::{Error, Report, passed};
use super::watchdog::{self, PATIENCE};
use crate::campaign::regressions;
use crate::campaign::review::Review;
use crate::campaign::subject::Method;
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
use crate::shell::limits::Limits;

/// The variable that has a test run one seed.
const SEED: &str = "TESTIMONY_SEED";
const USUAL_DURATION: Duration = Duration::from_secs(30);
const SHRINKING: Duration = Duration::from_secs(30);
/// The time under faults of the run that shows whether a protocol is deterministic.
const TRIAL_TIME: Duration = Duration::from_secs(10);
/// How often a regression is run. Any change of the code moves the timing of its first seed.
const REGRESSION_RUNS: u64 = 50;

/// Searches for bugs with many different runs, as `testimony hunt` does, after the plans in
/// `testimony-regressions/`. The first finding is shrunk for up to 30 s.
///
/// `TESTIMONY_SEED=N` runs only that seed, and `TESTIMONY_REPLAY=FOLDER` only that run.
///
/// # Errors
/// On a finding; if too many runs tested nothing; if the options describe no possible run; if
/// the protocol is not deterministic; or if a call of a node has not returned after 10 s.
pub fn hunt<R: Replica<Machine = Store>>(options: &Options) -> Result<Report, Error> {
    watched::<R>(options, |protocol, options| {
        test(protocol, Method::Hunt, options)
    })
}

/// Runs the scenario as it is under many seeds, as `testimony run --lab sim` does. Only faults and
/// operations are drawn, and a finding is recorded but not shrunk.
///
/// # Errors
/// As [`hunt`], but every run has to pass.
pub fn simulate<R: Replica<Machine = Store>>(options: &Options) -> Result<Report, Error> {
    watched::<R>(options, |protocol, options| {
        test(protocol, Method::Run, options)
    })
}

/// Shrinks the red run in a [folder](Report::folder), for the options' duration at most.
///
/// # Errors
/// With the report of the smallest plan. It passes only if the protocol now passes that run.
pub fn shrink<R: Replica<Machine = Store>>(run: &Path, options: &Options) -> Result<Report, Error> {
    let run = run.to_owned();
    watched::<R>(options, move |protocol, options| {
        shrink_again(protocol, &run, options)
    })
}

/// Does the `work` of a test under the watchdog.
fn watched<R: Replica<Machine = Store>>(
    options: &Options,
    work: impl FnOnce(Protocol, &Options) -> Result<Report, Failure> + Send + 'static,
) -> Result<Report, Error> {
    // A pointer to the function may go to another thread even if the protocol's type borrows.
    let protocol_with: fn(_) -> Protocol = Protocol::of::<R>;
    let out = options.out_folder();
    let options = options.clone();
    passed(watchdog::guard(PATIENCE, &out, move |watchdog| {
        work(protocol_with(watchdog), &options)
    }))
}

fn shrink_again(protocol: Protocol, run: &Path, options: &Options) -> Result<Report, Failure> {
    let (out, within) = (options.out_folder(), options.duration.unwrap_or(SHRINKING));
    let again = replay(protocol, &plan_in(run)?, &out)?;
    match again
        .folder()
        .filter(|_| again.outcome == RunOutcome::Violation)
    {
        Some(folder) => shrunk(protocol, folder, within, &out),
        None => Ok(again),
    }
}

fn test(protocol: Protocol, method: Method, options: &Options) -> Result<Report, Failure> {
    let (mut draft, info) = protocol.target(options)?;
    let (first, runs) = seeds(options)?.unzip();
    draft.seed = first.or(draft.seed);
    let storage = Storage {
        out: options.out_folder(),
        ..Storage::default()
    };
    let hunting = HuntOptions {
        method,
        duration: options
            .duration
            .or(runs.is_none().then_some(USUAL_DURATION)),
        runs,
        keep_going: false,
        no_regressions: variable(SEED).is_some(),
        no_audit: false,
        jobs: None,
        shard: None,
        overrides: &Overrides::default(),
        storage: &storage,
        limits: &Limits::default(),
        simulator: protocol.simulator,
    };
    let mut setup = HuntSetup::new(hunting, None, draft.clone(), info, Choices::default())?;
    // The variable reaches every test, and those of other protocols run as usual.
    let replayed = variable(REPLAY)
        .map(|it| plan_in(it.as_ref()))
        .transpose()?;
    if let Some(plan) = replayed {
        if regressions::is_same_system(&plan, &setup.usual) {
            return replay(protocol, &plan, &storage.out);
        }
        console::tell(&format!(
            "{REPLAY} names a run of another protocol or mode, so this test runs as usual"
        ));
    }
    let (seed, time) = (Some(0), draft.time.or(Some(TRIAL_TIME)));
    let trial = setup.plan(Draft {
        seed,
        time,
        ..draft
    });
    if !protocol.repeats(trial.as_ref().unwrap_or(&setup.usual))? {
        return Err(Failure::usage(anyhow!(NOT_DETERMINISTIC)));
    }
    search(protocol, &mut setup)
}

fn search(protocol: Protocol, setup: &mut HuntSetup<'_>) -> Result<Report, Failure> {
    setup.announce();
    let out = &setup.options.storage.out;
    let mut hunted = Hunted::new(setup, result_files(setup))?;
    hunted.run(setup, &Vec::new)?;
    let first = hunted.keep_findings(&setup.options);
    let results = &hunted.sweep.results;
    let mut report = Report {
        outcome: results.outcome(),
        text: Review::of(results).to_summary() + &hunted.sweep.files.to_line(),
        folder: None,
    };
    let Some(FirstFinding { found, run }) = first else {
        let troubled = results.troubles.keys().next();
        if let Some(&seed) = troubled.filter(|_| report.outcome != RunOutcome::Pass)
            && let Ok(run) = setup
                .plan(setup.draft(seed)?)
                .and_then(|it| replay(protocol, &it, out))
        {
            report.text += &format!("\n{}", run.text);
            report.folder = run.folder;
        }
        return Ok(report);
    };
    let folder = Path::new(&run.folder);
    if run.case.outcome != RunOutcome::Violation || !protocol.repeats(&plan_in(folder)?)? {
        report.text += &format!("\nwarning: {NOT_DETERMINISTIC}\n");
        return Ok(report);
    }
    let is_new = !hunted.is_regression;
    let shrinks = is_new && setup.options.method == Method::Hunt;
    let small = shrinks.then(|| shrunk(protocol, folder, SHRINKING, out));
    let small = small.and_then(|it| it.inspect_err(|it| console::tell(&it.to_string())).ok());
    let (text, folder) = small.map_or((run.text, Some(folder.into())), |it| (it.text, it.folder));
    report.text += &format!("\n{text}");
    if is_new {
        let seed = found.seed;
        report.text += &format!("find it again, on any machine: {SEED}={seed} cargo test\n");
    }
    Ok(Report { folder, ..report })
}

/// The tests of a crate share their folder and run at once, so each scenario has files of its own.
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

/// The first seed and the number of seeds, if they are given.
fn seeds(options: &Options) -> Result<Option<(u64, u64)>, Failure> {
    let Some(text) = variable(SEED) else {
        return Ok(options
            .seeds
            .as_ref()
            .map(|it| (it.start, it.end.saturating_sub(it.start))));
    };
    let seed = text
        .parse()
        .with_context(|| format!("{SEED} is {text:?}, which is no seed"));
    Ok(Some((seed.map_err(Failure::usage)?, 1)))
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|it| !it.is_empty())
}

/// A plan of another lab would start programs, and test those instead of the protocol.
fn plan_in(folder: &Path) -> Result<RunSpec, Failure> {
    let plan = RunFolder::open(folder)?.plan().map_err(Failure::usage)?;
    let refusal = || Failure::usage(anyhow!("{} is no simulated run", folder.display()));
    Some(plan)
        .filter(|it| it.lab_kind().is_simulated())
        .ok_or_else(refusal)
}

fn replay(protocol: Protocol, plan: &RunSpec, out: &Path) -> Result<Report, Failure> {
    let limits = Limits::default();
    let mut runner = Runner::new(Runs::usual(out), &limits);
    runner.simulator = protocol.simulator;
    Ok(Report::of_run(&runner.perform(plan)?))
}

/// The story of the smallest plan, and the commands that repeat it and keep it.
fn shrunk(protocol: Protocol, red: &Path, within: Duration, out: &Path) -> Result<Report, Failure> {
    console::progress(&format!("shrinking {}", red.display()));
    let limits = Limits::default();
    let shrunk = search::shrink::shrink(&ShrinkOptions {
        within: Some(within),
        simulator: protocol.simulator,
        ..ShrinkOptions::of(red, out, &limits)
    })?;
    let folder = RunFolder::open(&shrunk.folder)?;
    let run = JudgedRun::of(folder.clone(), &limits)?;
    let finding = run.report().in_a_sentence();
    let (kept, plan) = regressions::file_of(run.plan(), &finding, REGRESSION_RUNS);
    folder.write("regression.toml", plan.as_bytes())?;
    // A test runs in its package's folder, and the user may stand elsewhere in the workspace.
    let word = |path: &Path| std::path::absolute(path).map(|it| quoted(&it.display().to_string()));
    let (run, all, kept) = (
        word(&shrunk.folder)?,
        word(regressions::FOLDER.as_ref())?,
        word(&kept)?,
    );
    let text = format!(
        "{}repeat it: {REPLAY}={run} cargo test\n\
         keep it: mkdir -p {all} && cp {run}/regression.toml {kept}\n",
        shrunk.text
    );
    Ok(Report {
        outcome: RunOutcome::Violation,
        text,
        folder: Some(shrunk.folder),
    })
}
