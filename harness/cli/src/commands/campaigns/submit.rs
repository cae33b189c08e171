//! `testimony campaign`: writes the job, submits it, watches it, and merges its results.

mod request;

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::quoted;
use testimony_report::{RunOutcome, counted};

use crate::campaign::cluster::engine::{Engine, Logs, call};
use crate::campaign::cluster::folder::{CampaignFolder, LOGS};
use crate::campaign::cluster::job::{EngineKind, Job};
use crate::campaign::cluster::kubernetes::Kubernetes;
use crate::campaign::cluster::slurm::Slurm;
use crate::campaign::cluster::watch::Watch;
use crate::campaign::views::files::ResultFiles;
use crate::commands::args::CampaignArguments;
use crate::commands::campaigns::merge;
use crate::commands::terminal;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::interrupts::{self, OnSecondInterrupt};

/// How often `--cancel` retries a failed query of the engine, and the pause between queries.
const POLL_RETRIES: u32 = 2;
const POLL_PAUSE: Duration = Duration::from_secs(1);

/// Runs `testimony campaign`: submits a job to Kubernetes or Slurm, and waits for its results.
pub(crate) fn run(arguments: &CampaignArguments) -> Result<RunOutcome, Failure> {
    // These two options act on a job that was submitted earlier.
    if let Some(path) = &arguments.cancel {
        return cancel(path, arguments.json);
    }
    if let Some(path) = &arguments.attach {
        let (mut folder, job) = CampaignFolder::open(path)?;
        interrupts::listen(OnSecondInterrupt::Exit);
        return attach(&job, &mut folder, arguments.json);
    }

    let (job, path) = request::job(arguments)?;
    let engine = engine_of(&job);
    if arguments.print {
        // Print the job verbatim, since escaping for the terminal would change it.
        terminal::answer_with(|out| out.write_all(engine.text(None).as_bytes()))?;
        console::progress(&format!("not submitted: {}", typed(&engine.submitter())));
        return Ok(RunOutcome::Pass);
    }

    let mut folder = CampaignFolder::make(path, &job)?;
    interrupts::listen(OnSecondInterrupt::Exit);
    submit(&*engine, &job, &folder.path)?;
    attach(&job, &mut folder, arguments.json)
}

/// Submits the job, and tells the user. If it is rejected, its folder is removed.
fn submit(engine: &dyn Engine, job: &Job, folder: &Path) -> Result<(), Failure> {
    if let Err(error) = engine.submit(None) {
        if interrupts::count() > 0 {
            // Keep the folder, since `kubectl` or `sbatch` may have submitted before the Ctrl-C.
            say_how_to_go_on(folder);
        } else {
            let _ = fs::remove_dir_all(folder);
        }
        return Err(Failure::Broken(error));
    }

    let shards = counted(job.shards, "shard");
    let command = typed(&job.words);
    console::progress(&format!("submitted {} with {shards}: {command}", job.name));
    console::progress(&format!("folder: {}", folder.display()));
    Ok(())
}

fn engine_of(job: &Job) -> Box<dyn Engine + '_> {
    match job.engine {
        EngineKind::Kubernetes => Box::new(Kubernetes::new(job)),
        EngineKind::Slurm => Box::new(Slurm(job)),
    }
}

/// Follows a submitted campaign to its end, and prints its results. If following ends early, it
/// prints how to attach again.
fn attach(job: &Job, folder: &mut CampaignFolder, json: bool) -> Result<RunOutcome, Failure> {
    let _lock = folder.lock()?;
    let path = folder.path.clone();
    let mut engine = engine_of(job);
    let mut watch = Watch::new(job, folder);

    let is_over = watch.follow(&mut *engine);
    match is_over {
        Ok(true) => {
            let outcome = conclude(&watch, &path, json);
            print_cleanup_advice(&*engine, &path);
            outcome
        }
        Ok(false) => {
            say_how_to_go_on(&path);
            Ok(outcome_so_far(&watch))
        }
        Err(failure) => {
            say_how_to_go_on(&path);
            console::unless_violation(failure, outcome_so_far(&watch))
        }
    }
}

/// The outcome of a campaign that is not over. It cannot pass, but a finding of it stands.
fn outcome_so_far(watch: &Watch<'_>) -> RunOutcome {
    match watch.results() {
        Ok(results) if results.outcome() == RunOutcome::Violation => RunOutcome::Violation,
        _ => RunOutcome::Broken,
    }
}

/// Tells the user how to remove the ended job from the cluster, or why to keep it.
fn print_cleanup_advice(engine: &dyn Engine, path: &Path) {
    if engine.logs() == Logs::OutOfReach {
        let folder = quoted(&path.display().to_string());
        console::tell(&format!(
            "some logs are unread and may hold findings, so keep the job, and try again: testimony \
             campaign --attach {folder}"
        ));
    } else if engine.keeps_jobs() {
        let command = typed(&engine.canceller());
        console::progress(&format!("this removes the job from the cluster: {command}"));
    }
}

/// Cancels a campaign, and merges what it has found. The folder is marked first, so that an
/// attached process submits no retries.
fn cancel(path: &Path, json: bool) -> Result<RunOutcome, Failure> {
    let (mut folder, job) = CampaignFolder::open(path)?;
    folder.mark_cancelled()?;
    let lock = folder.lock();
    let mut engine = engine_of(&job);
    let mut watch = Watch::new(&job, &mut folder);
    if lock.is_ok() && engine.keeps_jobs() {
        read_all_logs(&mut watch, &mut *engine)?;
    }
    if engine.has_jobs().map_err(Failure::Broken)? {
        call(&engine.canceller(), "").map_err(Failure::Broken)?;
        console::progress(&format!("cancelled {}", job.name));
    } else {
        let name = &job.name;
        console::tell(&format!(
            "{name} was not found: it is over, or on another cluster"
        ));
    }
    if lock.is_err() {
        console::progress("the process that is attached to it merges the results");
        return Ok(RunOutcome::Broken);
    }
    interrupts::listen(OnSecondInterrupt::Exit);
    watch.follow(&mut *engine)?;
    conclude(&watch, path, json)
}

/// Fetches the logs of all ended pods. Deleting the job would delete them, with any findings in
/// them.
fn read_all_logs(watch: &mut Watch<'_>, engine: &mut dyn Engine) -> Result<(), Failure> {
    let mut failures = 0;
    loop {
        let looked = watch.look(engine).and_then(|()| match engine.logs() {
            Logs::OutOfReach => Err(anyhow!("the logs of some pods cannot be fetched")),
            logs => Ok(logs),
        });
        match looked {
            Ok(Logs::Pending) => std::thread::sleep(POLL_PAUSE),
            Ok(_) => return Ok(()),
            Err(error) if failures < POLL_RETRIES => {
                failures += 1;
                console::warn(&format!("{error:#}"));
                std::thread::sleep(POLL_PAUSE);
            }
            Err(error) => {
                return Err(Failure::Broken(anyhow!(
                    "{error:#}\nnothing was deleted, since unread logs may hold findings\nhint: \
                     try again; this removes the job with its logs: {}",
                    typed(&engine.canceller())
                )));
            }
        }
    }
}

fn conclude(watch: &Watch<'_>, path: &Path, json: bool) -> Result<RunOutcome, Failure> {
    let logs = path.join(LOGS);
    let refusal = || {
        let why = "the shards cannot carry out their command";
        Failure::usage(anyhow!("{why}; their logs are in {}", logs.display()))
    };
    let results = watch.results().map_err(|_| {
        if watch.is_refused() {
            refusal()
        } else {
            Failure::Broken(anyhow!(
                "no shard has sent results; the logs, if there are any, are in {}. Was the job \
             cancelled, or is it on another cluster? Under Slurm, do the nodes see that folder?",
                logs.display()
            ))
        }
    })?;
    let outcome = merge::present(&results, &ResultFiles::claim_for_hunt(path, None)?, json);
    if watch.is_refused() {
        console::unless_violation(refusal(), outcome)
    } else {
        Ok(outcome)
    }
}

fn say_how_to_go_on(folder: &Path) {
    let folder = quoted(&folder.display().to_string());
    console::tell(&format!(
        "the campaign goes on without this process\n  attach again: testimony campaign --attach \
         {folder}\n  cancel it:    testimony campaign --cancel {folder}"
    ));
}

fn typed(words: &[String]) -> String {
    Vec::from_iter(words.iter().map(|word| quoted(word))).join(" ")
}
